/* tools/sim/impact/impact_report.h - a result of impact.h as a table and as JSON. Any thread. */
#ifndef TOOLS_SIM_IMPACT_IMPACT_REPORT_H
#define TOOLS_SIM_IMPACT_IMPACT_REPORT_H

#include "tools/sim/impact/impact_result.h"
#include <jansson.h>
#include <stdio.h>

/* Returns NULL if out of memory. docs/reference/results.md describes the fields. */
json_t *impact_json(const struct impact_result *result);
/* `ms` is the name of the unit of time. */
void impact_print(const struct impact_result *result, const char *ms, FILE *out);

/* The same for the requests, with which a report starts. */
json_t *impact_requests_json(const struct impact_requests *requests);
void impact_requests_print(const struct impact_requests *requests, const char *ms, FILE *out);

#endif
