#include "lib/client/share/share_log.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"

#include <inttypes.h>
#include <string.h>

static bool is_printable(char character)
{
    return character >= ' ' && character <= '~';
}

char *share_text_clean(char *text)
{
    for (char *at = text; *at; at++) {
        if (!is_printable(*at)) {
            *at = '?';
        }
    }
    return text;
}

void share_log_format(struct writer *lines, uint64_t time_s, const struct share_log_entry *entry)
{
    struct phrase name = phrase_of("%s", entry->claim->name);
    struct phrase detail = phrase_of("%s", entry->denial ? entry->denial->detail : "");
    char ek[HEX_SIZE(TPM_NAME_SIZE_MAX)];

    ASSERT(entry->ek_name.size <= TPM_NAME_SIZE_MAX);
    hex_encode(entry->ek_name, ek);
    writer_format(lines, "%s\t%s\t%s\t%s\t%s\t%s\t", time_show(time_s).text,
                  entry->denial ? "denied" : "released", hex_digest(&entry->claim->vm).text,
                  share_text_clean(name.text), entry->node, ek);
    writer_format(lines, "%" PRIu64 "\t%s\t%" PRIu64 "\t%s\t%s\n", entry->manifest->version,
                  hex_digest(&entry->manifest->digest).text, entry->claim->policy_version.number,
                  entry->denial ? refusal_name(entry->denial->code) : "",
                  share_text_clean(detail.text));
}

static bool is_number(const char *text)
{
    return *text && !text[strspn(text, "0123456789")] && (text[0] != '0' || !text[1]);
}

bool share_log_parse(char *line, const char *ret_fields[SHARE_LOG_FIELD_COUNT])
{
    for (unsigned i = 0; i < SHARE_LOG_FIELD_COUNT; i++) {
        if (!line) {
            return false;
        }
        ret_fields[i] = share_text_clean(strsep(&line, "\t"));
    }
    return !line && is_number(ret_fields[SHARE_LOG_MANIFEST_VERSION]) &&
           is_number(ret_fields[SHARE_LOG_POLICY_NUMBER]);
}

/* The name of a new file is made durable before its first line is written. In an old one, a crash
 * or a full disk may have left half a line, which must not damage the next. */
static bool end_prepare(const struct share_state *state, int file, off_t size)
{
    char last;

    if (size == 0) {
        OWN(fd) int directory = open(state->directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        return directory >= 0 && fsync(directory) == 0;
    }
    return pread(file, &last, 1, size - 1) == 1 &&
           (last == '\n' || fd_write_all(file, view_string("\n")));
}

enum exit_code share_log_append(const struct share_state *state, const struct writer *lines,
                                size_t size_max)
{
    const struct share_path path = share_state_path(state, "log", NULL);
    OWN(fd) int file = -1;
    struct stat info;

    CLIENT_TRY(client_check(state->client, "write the log of shares", lines->status));
    folders_make(path.text);
    /* The file is opened each time, so that the user can move it away at any moment. */
    file = fd_open_regular(AT_FDCWD, path.text, O_RDWR | O_APPEND | O_CREAT);
    if (file < 0 || fstat(file, &info) != 0) {
        return client_fail_errno(state->client, "open", path.text);
    }
    if ((size_t)info.st_size >= size_max) {
        return client_fail(state->client, EXIT_FAILED, "move it elsewhere",
                           "%s has reached %zu MiB", path.text, size_max >> 20);
    }
    if (!end_prepare(state, file, info.st_size) ||
        !fd_write_all(file, (struct view){lines->data, lines->size}) || fdatasync(file) != 0) {
        return client_fail_errno(state->client, "write", path.text);
    }
    return EXIT_DONE;
}

void share_log_alert_incomplete(const struct share_state *state)
{
    client_alert(state->client, "share-log-incomplete",
                 "denials are not logged, because %s has reached %d MiB or cannot be written; move "
                 "it elsewhere",
                 share_state_path(state, "log", NULL).text, SHARE_LOG_DENIALS_SIZE_MAX >> 20);
}
