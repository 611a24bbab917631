/* Turns audit entries and the result of a verification into output. */
#ifndef TCCP_CLI_AUDIT_SHOW_H
#define TCCP_CLI_AUDIT_SHOW_H

#include "cli/common/output.h"

#include "lib/protocol/audit/audit_verifier.h"

/* The columns for rows of audit_entry_value(). */
const struct column *audit_entry_columns(void);
/* `vm_name` is "" if it is not known. */
struct value *audit_entry_value(const struct cli *cli, const struct audit_entry *entry,
                                const char *vm_name);
struct value *audit_release_value(const struct audit_entry *entry);

/* Takes over the lists. */
enum exit_code audit_summary_show(const struct cli *cli, const struct audit_verifier *verifier,
                                  struct value *releases, struct value *backup_releases,
                                  struct value *gaps);

#endif
