/* A VM's health as commands answer it. */
#ifndef TCCP_CLI_HEALTH_SHOW_H
#define TCCP_CLI_HEALTH_SHOW_H

#include "cli/common/vm_command.h"

#include "lib/client/health/health_reports.h"

/* {name, vm, verdict, properties}. name and answer: NULL for the reports of a file. */
struct value *health_value(const char *name, const struct health_reports *reports,
                           const Tccp__VmHealth *answer);
/* Adds {responses, history}. */
void health_value_add_past(struct value *object, const Tccp__VmHealth *answer);

/* For people: a table of the properties, what was found, and the past where the object has it. */
enum exit_code health_print(const struct cli *cli, const struct value *object);

#endif
