#include "lib/protocol/audit/audit_entry.h"

#include "lib/base/text.h"

#include <stdckdint.h>
#include <string.h>

static uint64_t read_number(struct reader *reader)
{
    reader_require(reader, reader_u32(reader) == sizeof(uint64_t));
    return reader_u64(reader);
}

static struct view read_field(struct reader *reader)
{
    return reader_sized32(reader, AUDIT_ENTRY_SIZE_MAX);
}

bool audit_fields_next(struct reader *fields, struct view *ret_name, struct view *ret_value)
{
    if (fields->left == 0) {
        return false;
    }
    *ret_name = read_field(fields);
    *ret_value = read_field(fields);
    return !fields->bad;
}

static bool is_named(struct view name, const char *wanted)
{
    return name.size == strlen(wanted) && memcmp(name.data, wanted, name.size) == 0;
}

static uint64_t number_of_text(struct view text)
{
    uint64_t number = 0;

    for (size_t i = 0; text.data && i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || ckd_mul(&number, number, 10) ||
            ckd_add(&number, number, text.data[i] - '0')) {
            return 0;
        }
    }
    return number;
}

static struct digest digest_of_text(struct view value)
{
    char text[HEX_SIZE(SHA256_SIZE)] = "";
    struct digest digest;

    if (!value.data || value.size != sizeof text - 1) {
        return (struct digest){{0}};
    }
    memcpy(text, value.data, value.size);
    return hex_decode(text, digest.bytes, SHA256_SIZE) == STATUS_OK ? digest : (struct digest){{0}};
}

enum status audit_entry_parse(struct view bytes, struct audit_entry *ret_entry)
{
    struct reader reader = reader_of(bytes);
    struct audit_entry entry = {.index = 0};
    struct view name, value, vm = {0}, previous = {0};

    reader_require(&reader, bytes.size <= AUDIT_ENTRY_SIZE_MAX);
    reader_require(&reader, view_equal(read_field(&reader), view_string("tccp-audit-leaf")));
    reader_copy(&reader, entry.scope.perimeter_id.bytes, SHA256_SIZE);
    entry.scope.epoch = reader_u64(&reader);
    entry.index = read_number(&reader);
    entry.revision = read_number(&reader);
    entry.time_s = read_number(&reader);
    entry.kind = read_field(&reader);
    entry.verdict = read_field(&reader);
    entry.actor = reader_sized32(&reader, SHA256_SIZE);
    entry.fields = (struct view){reader.at, reader.left};
    while (audit_fields_next(&reader, &name, &value)) {
        if (!vm.data && is_named(name, "vm")) {
            vm = value;
        } else if (!previous.data && is_named(name, "previous")) {
            previous = value;
        }
    }
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    entry.vm = digest_of_text(vm);
    entry.previous = number_of_text(previous);
    *ret_entry = entry;
    /* Links point backwards, so following them always ends. */
    return entry.previous == 0 || entry.previous < entry.index ? STATUS_OK : STATUS_MALFORMED;
}

struct view audit_entry_text(const struct audit_entry *entry, const char *name)
{
    struct reader fields = reader_of(entry->fields);
    const struct view wanted = view_string(name);
    struct view found, value;

    while (audit_fields_next(&fields, &found, &value)) {
        if (found.size == wanted.size && view_equal(found, wanted)) {
            return value;
        }
    }
    return (struct view){0};
}

uint64_t audit_entry_number(const struct audit_entry *entry, const char *name)
{
    return number_of_text(audit_entry_text(entry, name));
}

struct digest audit_entry_digest(const struct audit_entry *entry, const char *name)
{
    return digest_of_text(audit_entry_text(entry, name));
}

/* A refused request has the same kind as an accepted one, but it names no VM. */
static bool is_decision(const struct audit_entry *entry, const char *kind)
{
    return view_equal(entry->kind, view_string(kind)) && !digest_is_zero(&entry->vm);
}

bool audit_entry_is_launch(const struct audit_entry *entry)
{
    return is_decision(entry, "launch-authorized");
}

bool audit_entry_is_purge(const struct audit_entry *entry)
{
    return is_decision(entry, "vm-purged");
}

bool audit_entry_is_release(const struct audit_entry *entry)
{
    return audit_entry_is_launch(entry) || is_decision(entry, "restart-authorized") ||
           is_decision(entry, "key-reissued") || is_decision(entry, "vm-readopted") ||
           is_decision(entry, "migration-authorized") || is_decision(entry, "ownership-reverted");
}

bool audit_entry_is_backup_release(const struct audit_entry *entry)
{
    return is_decision(entry, "vm-backup-keys-released");
}
