/* For bench/vm_list: a coordinator's state with many VMs, and its own handler that lists them. */
#ifndef TCCP_BENCH_LISTED_VMS_H
#define TCCP_BENCH_LISTED_VMS_H

#include "lib/transport/connection.h"
#include "tcd/core/limits.h"

#include "proto/admin.pb-c.h"

void listed_vms_make(unsigned count);
void listed_vms_free(void);

/* Answers a VmsList as an operator's, through listed_vms_reply(), which the program defines. */
void listed_vms_answer(struct connection *connection, const Tccp__AdminRequest *request);
void listed_vms_reply(struct connection *connection, const Tccp__AdminRequest *request,
                      Tccp__AdminResponse *response);

#endif
