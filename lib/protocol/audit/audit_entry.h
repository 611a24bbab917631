/* Reads one entry of the audit log (docs/internals/audit.md). tcd/core/audit.h writes them. */
#ifndef TCCP_PROTOCOL_AUDIT_ENTRY_H
#define TCCP_PROTOCOL_AUDIT_ENTRY_H

#include "lib/base/canonical.h"

enum { AUDIT_ENTRY_SIZE_MAX = CANONICAL_SIZE_MAX };

/* The views point into the bytes that were parsed. */
struct audit_entry {
    struct scope scope;
    uint64_t index, revision, time_s;
    struct view kind, verdict;
    struct view actor;  /* A key id, or empty if the coordinator acted by itself. */
    struct view fields; /* Read them with audit_fields_next(). */
    struct digest vm;   /* Zeroes unless the entry is about a VM. */
    uint64_t previous;  /* The VM's preceding entry, or 0 if the entry names none. */
};

/* STATUS_MALFORMED. Success does not mean that the entry is authentic. */
WARN_UNUSED enum status audit_entry_parse(struct view bytes, struct audit_entry *ret_entry);

/* Start with reader_of(entry->fields). Returns false at the end. */
bool audit_fields_next(struct reader *fields, struct view *ret_name, struct view *ret_value);

/* The first field of that name. It is empty, 0 or zeroes if it is absent or of another type. */
struct view audit_entry_text(const struct audit_entry *entry, const char *name);
uint64_t audit_entry_number(const struct audit_entry *entry, const char *name);
struct digest audit_entry_digest(const struct audit_entry *entry, const char *name);

/* Whether it is the first entry of a VM, its last one, or one that gives its key to a node. */
bool audit_entry_is_launch(const struct audit_entry *entry);
bool audit_entry_is_purge(const struct audit_entry *entry);
bool audit_entry_is_release(const struct audit_entry *entry);
/* Whether it gives a node only the keys of the VM's disks, for a backup. A head does not count
 * these, because released clients would then miss them in the history. */
bool audit_entry_is_backup_release(const struct audit_entry *entry);

#endif
