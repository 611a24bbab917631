/*
 * The way from this node's VMs, disks and jobs to the coordinator. Sending never fails for the
 * caller: the coordinator repeats its command until it has an answer, and the agent repeats its
 * reports on every new connection.
 */
#ifndef TCCP_NODEAGENT_UPLINK_H
#define TCCP_NODEAGENT_UPLINK_H

#include "nodeagent/common/vm_record.h"
#include "nodeagent/registration/registrant.h"

enum { UPLINK_REPORT_SIZE_MAX = 8192 }; /* bytes */

struct uplink {
    /* As registrant_identity() and registrant_send_vm(). */
    enum status (*identity)(void *argument, struct registrant_identity *ret_identity);
    enum status (*send)(void *argument, Tccp__NodeMessageKind kind, struct view payload);
    void *argument;
    /* The agent is shutting down, and its VMs go on without it. A job that completes from now on
     * only releases what it holds: it reports nothing and starts nothing. */
    bool is_closing;
};

/* Fails while the node is not registered. */
WARN_UNUSED enum status uplink_identity(const struct uplink *uplink,
                                        struct registrant_identity *ret_identity);
void uplink_send(const struct uplink *uplink, Tccp__NodeMessageKind kind, struct view payload);
/* Packs the message first, and drops it if it takes more than size_max bytes. */
void uplink_send_message(const struct uplink *uplink, Tccp__NodeMessageKind kind,
                         const ProtobufCMessage *message, size_t size_max);
/* Fills in the VM and the generation, and sends the report. */
void uplink_report(const struct uplink *uplink, const struct digest *vm, uint64_t generation,
                   Tccp__VmReport *report);

/* Logs that a message or a job about this VM was refused or has failed. */
void log_vm_refusal(const char *event, const struct digest *vm, enum status status,
                    const struct refusal *refusal);

/* Why something has failed, as a report says it. refusal may be NULL. */
struct failure_words {
    char text[RECORD_DETAIL_SIZE];
};
struct failure_words failure_words(enum status status, const struct refusal *refusal);

#endif
