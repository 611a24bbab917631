/* Steps through the verified entries of the whole log, to compare two copies of it. */
#ifndef TCCP_CLI_AUDIT_CURSOR_H
#define TCCP_CLI_AUDIT_CURSOR_H

#include "cli/audit/audit_source.h"

/* It starts as zeroes. */
struct audit_cursor {
    struct audit_source source;
    struct audit_verifier verifier;
    struct bytes bytes;
    struct audit_slice slice;
    uint64_t index; /* The present entry, or UINT64_MAX after the last one. */
    struct view entry;
};
void audit_cursor_close(struct audit_cursor *cursor);
DEFINE_OWN_VALUE(audit_cursor, audit_cursor_close)

/* Both leave the cursor at the first entry. An export of one VM is reported as an error. */
enum exit_code audit_cursor_open_file(struct audit_cursor *cursor, const struct cli *cli,
                                      const char *path);
enum exit_code audit_cursor_open(struct audit_cursor *cursor, const struct cli *cli,
                                 struct client_session *session);

/* Moves forward to the first entry from `index` on. What it passes in a file is verified too. */
enum exit_code audit_cursor_seek(struct audit_cursor *cursor, uint64_t index);

#endif
