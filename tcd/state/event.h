/*
 * PURE. Describes an entry of the audit log for people, with names in place of ids.
 *
 * Invariants:
 * - Only an accepted command about a VM or a disk has owners, and so can be seen by a customer.
 * - The text is made only of the entry's fields that event.c lists. The name of a VM's node is in
 *   `node` alone, which customers are not sent.
 */
#ifndef TCCP_TCD_EVENT_H
#define TCCP_TCD_EVENT_H

#include "lib/protocol/audit/audit_entry.h"
#include "tcd/core/registry.h"

enum { EVENT_TEXT_SIZE = 320 };

struct cluster_event {
    uint64_t era, index, revision, time_s;
    struct core_name kind;
    enum refusal_code refusal;
    bool is_warning;
    const char *subject_type;
    struct core_name subject, actor, node;
    struct digest subject_id;
    struct digest owners[2]; /* key ids; zeroes if the subject has an owner list */
    char text[EVENT_TEXT_SIZE];
};

/* The command that has the name of the entry's kind, or COMMAND_KIND_COUNT. That is usually
 * `cause`, the command that made the entry. */
enum command_kind event_command_of(const struct audit_entry *entry, enum command_kind cause);

/* Internal steps, such as sending a grant, are not events. */
bool event_is_routine(enum command_kind kind);

/* `registry` is the state just after the command, and `verdict` is the command's. */
void event_from_entry(const struct registry *registry, const struct audit_entry *entry,
                      enum command_kind kind, enum refusal_code verdict,
                      struct cluster_event *ret_event);

/* The subject's present owners count for as long as the state has its record. */
bool event_is_owned_by(const struct registry *registry, const struct cluster_event *event,
                       const struct digest *key_id);

#endif
