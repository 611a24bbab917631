#include "cli/doctor/redact.h"

#include "lib/base/text.h"
#include "lib/checkup/checkup.h"

#include <ctype.h>
#include <string.h>

#define REMOVED "[removed]"

static const char harmless_settings[] =
    " accelerator addr admin-socket agent agent-config agent-user bundle coordinators development"
    " disk-directory disk-helper disk-space-mib ek-certificate epoch-min event-log export-directory"
    " ceph-key-file ceph-monitors ceph-pool ceph-user"
    " fence-seconds ima-log image-ca image-cache-mib image-networks image-patience-s interval-s"
    " listen log-level member memory-mib-max migration-address monitor-helper networks page-listen"
    " perimeter port-helper prepare-seconds-max qemu qemu-messages raft-listen shared-directory"
    " shutdown-seconds state-directory storage-name succession-pin tcti verifier-threads"
    " customer-metrics vm-count-max vm-uid-first record-tenants require-verity volume-pin ";

static struct view from(struct view text, size_t offset)
{
    return (struct view){text.data + offset, text.size - offset};
}

/* Returns the offset of the first match, or the size of the text. */
static size_t offset_of(struct view text, const char *word)
{
    const uint8_t *found = memmem(text.data, text.size, word, strlen(word));

    return found ? (size_t)(found - text.data) : text.size;
}

/* Returns the offset of the quote that ends the current string, or the size of the text. */
static size_t string_end(struct view text)
{
    for (size_t i = 0; i < text.size; i += text.data[i] == '\\' ? 2 : 1) {
        if (text.data[i] == '"') {
            return i;
        }
    }
    return text.size;
}

/* A mistyped URL can contain spaces, so the whole rest of the string goes. */
static void write_without_urls(struct view line, struct writer *writer)
{
    size_t at;

    while ((at = offset_of(line, "://")) < line.size) {
        writer_view(writer, (struct view){line.data, at});
        writer_view(writer, view_string("://" REMOVED));
        line = from(line, at + string_end(from(line, at)));
    }
    writer_view(writer, line);
}

/* JSON has one key on each line. A log does not escape quotes, so there the line's rest goes. */
static void vm_line_write(struct view line, struct writer *writer)
{
    const size_t in_log = offset_of(line, " detail="), in_json = offset_of(line, "\"detail\": \"");

    if (in_json < in_log) {
        write_without_urls((struct view){line.data, in_json}, writer);
        writer_format(writer, "\"detail\": \"" REMOVED "\"%s",
                      line.data[line.size - 1] == ',' ? "," : "");
    } else if (in_log < line.size && offset_of(line, " vm=") < in_log) {
        write_without_urls((struct view){line.data, in_log}, writer);
        writer_view(writer, view_string(" detail=" REMOVED));
    } else {
        write_without_urls(line, writer);
    }
}

static size_t spaces_skip(struct view line, size_t at)
{
    while (at < line.size && isspace(line.data[at])) {
        at++;
    }
    return at;
}

/* Returns the line up to a comment or a second setting, or nothing if its key is not harmless. */
static struct view harmless_part(struct view line)
{
    static const char *const ends[] = {"#", "//", "/*", "\r"};
    size_t at = 0;

    line = from(line, spaces_skip(line, 0));
    for (size_t i = 0; i < ARRAY_SIZE(ends); i++) {
        line.size = offset_of(line, ends[i]);
    }
    while (at < line.size && (islower(line.data[at]) || line.data[at] == '-')) {
        at++;
    }
    if (!strstr(harmless_settings, CHECKUP_TEXT(" %.*s ", (int)at, (const char *)line.data)) ||
        !view_begins_with(from(line, spaces_skip(line, at)), "=")) {
        return view_string("");
    }
    for (at = spaces_skip(line, at) + 1; at < line.size && line.data[at] != '='; at++) {
        if (line.data[at] == '"') {
            at += 1 + string_end(from(line, at + 1));
        }
    }
    return (struct view){line.data, at < line.size ? at : line.size};
}

void redact(enum redaction kind, struct view text, struct writer *writer)
{
    while (text.size > 0) {
        const struct view line = checkup_split(&text, '\n');

        switch (kind) {
        case REDACT_URLS:
            write_without_urls(line, writer);
            break;
        case REDACT_VM_DETAILS:
            vm_line_write(line, writer);
            break;
        case REDACT_CONFIG:
            /* Removed lines stay as empty ones, so that line numbers in messages still match. */
            writer_view(writer, harmless_part(line));
            break;
        }
        writer_u8(writer, '\n');
    }
}
