/* Keeps the materialized views of the side at least as fresh as those of the live server. A view that was refreshed
 * there is refreshed on the side, unless it has the same rows already. */
#pragma once
#include "upgrade/carry/pass.h"

status views_carry(struct pass *pass, struct database *database, struct error *error) must_check;
