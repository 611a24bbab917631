/* Asks a QEMU which vendor and features its guest's CPU has. */
#ifndef TCCP_NODEAGENT_CPU_QUERY_H
#define TCCP_NODEAGENT_CPU_QUERY_H

#include "lib/protocol/vm/guest_machine.h"
#include "nodeagent/qmp/qmp.h"

/* `machine` is the one with which this QEMU was started. */
void cpu_query_send(struct qmp *qmp, const struct guest_machine *machine, qmp_on_reply on_reply,
                    void *argument);

/* PURE. Turns the reply's value into a valid description (lib/base/cpu_description.h). */
WARN_UNUSED enum status cpu_query_parse(const struct qmp_value *value,
                                        struct bytes *ret_description);

#endif
