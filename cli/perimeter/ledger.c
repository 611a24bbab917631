#include "cli/perimeter/ledger.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

static const struct {
    const char *name, *what;
    enum refusal_code refusal;
} kinds[] = {
    [LEDGER_MANIFEST] = {"manifest", "sign this manifest", REFUSAL_VERSION_SIGNED},
    [LEDGER_ENDORSEMENT] = {"endorsement", "endorse this seed", REFUSAL_EPOCH_ENDORSED},
    [LEDGER_RECOVERY] = {"recovery", "order this recovery", REFUSAL_ERA_BEGUN},
    [LEDGER_CLOSED] = {"closed", "state that the members are closed", REFUSAL_EPOCH_ENDORSED},
    [LEDGER_CHECKED] = {"checked", NULL, REFUSAL_NONE},
    [LEDGER_UNCHECKED] = {"unchecked", NULL, REFUSAL_NONE},
    [LEDGER_LOCKED] = {"locked", NULL, REFUSAL_NONE},
    [LEDGER_VERIFIED] = {"verified", NULL, REFUSAL_NONE},
    [LEDGER_PROBE] = {"probe", NULL, REFUSAL_NONE},
    [LEDGER_CONFIRMED] = {"confirmed", NULL, REFUSAL_NONE},
    [LEDGER_SUCCESSION] = {"succession", NULL, REFUSAL_NONE},
    [LEDGER_STRICT] = {"strict", NULL, REFUSAL_NONE},
    [LEDGER_LAPSED] = {"lapsed", NULL, REFUSAL_NONE},
    [LEDGER_PINNED] = {"pinned", NULL, REFUSAL_NONE},
    [LEDGER_MEMBER] = {"member", NULL, REFUSAL_NONE},
    [LEDGER_BOOT] = {"boot", NULL, REFUSAL_NONE},
    [LEDGER_RETIRED] = {"retired", NULL, REFUSAL_NONE},
};

static struct view ledger_line(struct reader *text)
{
    const uint8_t *end = memchr(text->at, '\n', text->left);
    const struct view line = reader_view(text, end ? (size_t)(end - text->at) : text->left);

    (void)reader_view(text, end ? 1 : 0);
    return line;
}

/* An entry is a line "KIND NUMBER HEX". */
bool ledger_next(struct reader *text, enum ledger_kind kind, uint64_t number,
                 struct digest *ret_what)
{
    char prefix[64], hex[HEX_SIZE(SHA256_SIZE)] = "";
    const size_t prefix_size =
        (size_t)snprintf(prefix, sizeof prefix, "%s %" PRIu64 " ", kinds[kind].name, number);

    while (text->left) {
        const struct view line = ledger_line(text);

        if (!view_begins_with(line, prefix)) {
            continue;
        }
        if (line.size - prefix_size == sizeof hex - 1) {
            memcpy(hex, line.data + prefix_size, sizeof hex - 1);
        }
        if (hex_decode(hex, ret_what->bytes, SHA256_SIZE) != STATUS_OK) {
            *ret_what = (struct digest){{0}};
        }
        return true;
    }
    return false;
}

bool ledger_has(struct view text, enum ledger_kind kind, uint64_t number, const struct digest *what)
{
    struct reader reader = reader_of(text);
    struct digest known;

    while (ledger_next(&reader, kind, number, &known)) {
        if (!what || digest_equal(&known, what)) {
            return true;
        }
    }
    return false;
}

bool ledger_has_kind(struct view text, enum ledger_kind kind)
{
    struct reader reader = reader_of(text);

    while (reader.left) {
        if (view_begins_with(ledger_line(&reader), kinds[kind].name)) {
            return true;
        }
    }
    return false;
}

uint64_t ledger_highest(struct view text, enum ledger_kind kind)
{
    struct reader reader = reader_of(text);
    uint64_t highest = 0;

    while (reader.left) {
        const struct view line = ledger_line(&reader);
        char start[48] = "";

        if (view_begins_with(line, kinds[kind].name)) {
            uint64_t number;

            memcpy(start, line.data, MIN(line.size, sizeof start - 1));
            number = strtoull(start + strlen(kinds[kind].name), NULL, 10);
            highest = MAX(highest, number);
        }
    }
    return highest;
}

enum exit_code ledger_load(const struct cli *cli, const char *key_path, struct bytes *ret_text)
{
    char path[PATH_MAX];

    CLI_TRY(path_extend(&cli->client, key_path, ".ledger", path));
    *ret_text = (struct bytes){0};
    return file_exists(path) ? file_load_text(&cli->client, path, LEDGER_SIZE_MAX, ret_text)
                             : EXIT_DONE;
}

enum exit_code ledger_note(const struct cli *cli, const char *key_path, enum ledger_kind kind,
                           uint64_t number, const struct digest *what)
{
    OWN(bytes) struct bytes before = {0}, after = {0};
    OWN(writer) struct writer writer = writer_new(LEDGER_SIZE_MAX);
    char path[PATH_MAX], hex[HEX_SIZE(SHA256_SIZE)];
    struct reader reader;
    struct digest known;

    CLI_TRY(path_extend(&cli->client, key_path, ".ledger", path));
    CLI_TRY(ledger_load(cli, key_path, &before));
    if (ledger_has(bytes_view(&before), kind, number, what)) {
        return EXIT_DONE;
    }
    reader = reader_of(bytes_view(&before));
    if (kinds[kind].refusal != REFUSAL_NONE && ledger_next(&reader, kind, number, &known)) {
        const struct refusal refusal =
            refusal_make(kinds[kind].refusal, "%s says %s %" PRIu64 " %.16s", path,
                         kinds[kind].name, number, hex_digest(&known).text);

        return report_refusal(cli, kinds[kind].what, &refusal);
    }
    writer_view(&writer, bytes_view(&before));
    /* An editor may have dropped the last line ending, which would hide the new entry. */
    if (before.size > 0 && before.data[before.size - 1] != '\n') {
        writer_u8(&writer, '\n');
    }
    hex_encode(digest_view(what), hex);
    writer_format(&writer, "%s %" PRIu64 " %s\n", kinds[kind].name, number, hex);
    if (writer_take(&writer, &after) != STATUS_OK) {
        return report(cli, EXIT_FAILED, "", "%s is full", path);
    }
    return file_store(&cli->client, path, 0600, bytes_view(&after));
}
