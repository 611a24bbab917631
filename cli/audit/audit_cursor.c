#include "cli/audit/audit_cursor.h"

#include <sys/param.h>

void audit_cursor_close(struct audit_cursor *cursor)
{
    audit_source_close(&cursor->source);
    audit_verifier_free(&cursor->verifier);
    bytes_free(&cursor->bytes);
}

static enum exit_code cursor_begin(struct audit_cursor *cursor)
{
    cursor->verifier = audit_verifier_new(&cursor->source.signed_head.head, 0);
    return audit_cursor_seek(cursor, 0);
}

enum exit_code audit_cursor_open_file(struct audit_cursor *cursor, const struct cli *cli,
                                      const char *path)
{
    cursor->source.cli = cli;
    CLI_TRY(audit_source_open_file(&cursor->source, path));
    if (!digest_is_zero(&cursor->source.signed_head.head.subject.vm)) {
        return report(cli, EXIT_FAILED, "use an export of the whole log",
                      "%s has only the entries of one VM", path);
    }
    return cursor_begin(cursor);
}

enum exit_code audit_cursor_open(struct audit_cursor *cursor, const struct cli *cli,
                                 struct client_session *session)
{
    cursor->source.cli = cli;
    cursor->source.session = session;
    CLI_TRY(audit_source_open(&cursor->source, NULL, NULL));
    return cursor_begin(cursor);
}

enum exit_code audit_cursor_seek(struct audit_cursor *cursor, uint64_t index)
{
    struct audit_slice *slice = &cursor->slice;

    if (cursor->index == UINT64_MAX) {
        return EXIT_DONE;
    }
    cursor->source.next = MAX(cursor->source.next, index);
    while (slice->first + slice->count <= index) {
        bytes_free(&cursor->bytes);
        CLI_TRY(audit_source_read(&cursor->source, &cursor->verifier, &cursor->bytes));
        if (audit_slice_parse(bytes_view(&cursor->bytes), slice) != STATUS_OK) {
            cursor->index = UINT64_MAX;
            cursor->entry = (struct view){0};
            return EXIT_DONE;
        }
    }
    cursor->index = MAX(index, slice->first);
    cursor->entry = slice->entries[cursor->index - slice->first];
    return EXIT_DONE;
}
