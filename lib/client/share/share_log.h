/*
 * The customer's record of releases and denials. Each is one line of printable ASCII, with tabs
 * between the fields. Several programs may append at once. Invariants:
 *
 * - What has been appended successfully is on the disk.
 * - The file has a largest size, and denials cannot use up the room for releases.
 */
#ifndef TCCP_CLIENT_SHARE_LOG_H
#define TCCP_CLIENT_SHARE_LOG_H

#include "lib/client/share/share_state.h"
#include "lib/protocol/share/share_verifier.h"

enum share_log_field {
    SHARE_LOG_TIME,
    SHARE_LOG_EVENT, /* "released" or "denied" */
    SHARE_LOG_VM,
    SHARE_LOG_NAME,
    SHARE_LOG_NODE,
    SHARE_LOG_EK,
    SHARE_LOG_MANIFEST_VERSION,
    SHARE_LOG_MANIFEST,
    SHARE_LOG_POLICY_NUMBER,
    SHARE_LOG_REASON,
    SHARE_LOG_DETAIL,
    SHARE_LOG_FIELD_COUNT,
};
enum { SHARE_LOG_SIZE_MAX = 256 << 20, SHARE_LOG_DENIALS_SIZE_MAX = 64 << 20 };

struct share_log_entry {
    const struct share_claim *claim;
    const struct manifest *manifest;
    struct view ek_name;
    const char *node;             /* empty if the manifest does not list that EK */
    const struct refusal *denial; /* NULL for a release */
};
/* Adds the entry's line. Pure. */
void share_log_format(struct writer *lines, uint64_t time_s, const struct share_log_entry *entry);
/* Splits a line, without its newline, in place. Returns false if it is damaged. Pure. */
bool share_log_parse(char *line, const char *ret_fields[SHARE_LOG_FIELD_COUNT]);

/* Fails if the log has reached `size_max`. */
enum exit_code share_log_append(const struct share_state *state, const struct writer *lines,
                                size_t size_max);
/* Tells the user that denials are no longer logged. */
void share_log_alert_incomplete(const struct share_state *state);

/* Replaces every byte that is not printable ASCII, and returns the text. */
char *share_text_clean(char *text);

#endif
