/* Carries the rows of a database's unlogged tables. A pass copies each table that has changed since the last pass,
 * whatever its size. If that takes too long in the pause, the switch is called off. */
#pragma once
#include "upgrade/carry/pass.h"

status unlogged_carry(struct pass *pass, struct database *database, struct error *error) must_check;
