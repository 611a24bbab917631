/*
 * Reads a signed head and its slices from an export or from the coordinator, and verifies them. All
 * audit commands read through this file, so none of them shows or stores an unverified entry.
 */
#ifndef TCCP_CLI_AUDIT_SOURCE_H
#define TCCP_CLI_AUDIT_SOURCE_H

#include "cli/audit/audit_file.h"
#include "cli/common/connect.h"

#include "lib/client/audit/audit_history.h"

/* It starts as zeroes but for `cli`, and `session` if it reads from the coordinator. */
struct audit_source {
    const struct cli *cli;
    struct client_session *session; /* Borrowed. */
    struct signed_head signed_head;
    struct audit_file file;
    uint64_t next; /* Of the whole log. A caller may raise it before it reads. */
    struct audit_history history;
};
void audit_source_close(struct audit_source *source);
DEFINE_OWN_VALUE(audit_source, audit_source_close)

enum exit_code audit_source_open_file(struct audit_source *source, const char *path);
/* `vm` and `since` are as for audit_head_ask(). */
enum exit_code audit_source_open(struct audit_source *source, const struct audit_vm *vm,
                                 const struct signed_head *since);

/* Gives the verifier the coordinator's proof of the last pruning, if there is one. */
enum exit_code audit_source_note_prune(const struct audit_source *source,
                                       struct audit_verifier *verifier);
/* Gives the next slice to the verifier, and then to the caller. It is empty at the end. */
enum exit_code audit_source_read(struct audit_source *source, struct audit_verifier *verifier,
                                 struct bytes *ret_slice);

#endif
