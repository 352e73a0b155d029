/* The bodies of POST for jobs, pause, maintenance and settings: what operators do with a running cluster. */
#pragma once
#include "api/requests.h"

request_reader read_job, read_cancel, read_resume, read_stop, read_start, read_end_maintenance, read_settings;
