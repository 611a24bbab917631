/*
 * Records the commands that a test applies, in the format of README.md. It is compiled against an
 * earlier release, and the linker puts it in the place of registry_apply().
 *
 * Each command is also recorded in the names of the other users, which reaches refusals that the
 * release's tests have missed.
 *
 * TCCP_STEPS names the file to append to, and TCCP_STEP_COUNT says how many steps of each sort are
 * wanted.
 */
#include "lib/base/sha256.h"
#include "tcd/core/registry.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>

enum {
    STATE_SIZE_MAX = 64 * 1024,
    STEP_SIZE_MAX = 1024 * 1024,
    TRY_COUNT_MAX = 100,
    USER_COUNT = 5,
    SORT_COUNT = 1 << 20,
};

enum refusal_code real_apply(struct registry *registry, const struct command *command,
                             struct outcome *ret_outcome) __asm__("__real_registry_apply");
enum refusal_code recording_apply(struct registry *registry, const struct command *command,
                                  struct outcome *ret_outcome) __asm__("__wrap_registry_apply");

/* Steps are of one sort if their command, their answer and the size of their effect are alike. */
static bool is_wanted(const struct command *command, const struct outcome *outcome, size_t growth)
{
    static uint32_t counts[SORT_COUNT];
    const char *wanted = getenv("TCCP_STEP_COUNT");
    size_t sort = (size_t)command->kind * 1009 + outcome->verdict;

    for (const char *at = outcome->detail; *at; at++) {
        sort = isxdigit((unsigned char)*at) ? sort : sort * 31 + (unsigned char)*at;
    }
    for (size_t i = 0; i < outcome->leaf_count; i++) {
        sort = sort * 31 + outcome->leaves[i].size / 16;
    }
    sort = sort * 31 + growth / 16;
    ASSERT(wanted);
    return counts[sort % SORT_COUNT]++ < strtoul(wanted, NULL, 10);
}

static void step_append(struct writer *step)
{
    const char *path = getenv("TCCP_STEPS");
    FILE *file = path ? fopen(path, "ae") : NULL;

    ASSERT(file && step->status == STATUS_OK);
    ASSERT(fwrite(step->data, 1, step->size, file) == step->size && fclose(file) == 0);
}

/* This works on a copy, because some tests hold states or commands that no member can have. */
static void step_record(struct view before, const struct command *original)
{
    OWN(writer) struct writer step = writer_new(STEP_SIZE_MAX);
    OWN(registry) struct registry *copy = NULL;
    OWN(command) struct command *command = NULL;
    OWN(bytes) struct bytes encoded = {0}, after = {0};
    struct digest digests[2];
    struct outcome outcome;

    if (command_encode(original, &encoded) != STATUS_OK || encoded.size > STATE_SIZE_MAX ||
        command_decode(bytes_view(&encoded), &command) != STATUS_OK ||
        registry_restore(before, &copy) != STATUS_OK) {
        return;
    }
    (void)real_apply(copy, command, &outcome);
    ASSERT(registry_snapshot(copy, &after) == STATUS_OK);
    if (!is_wanted(command, &outcome, after.size - before.size)) {
        return;
    }
    digests[0] = registry_digest(copy);
    digests[1] = sha256(bytes_view(&after));
    writer_sized32(&step, before);
    writer_sized32(&step, bytes_view(&encoded));
    writer_sized16(&step, view_string(outcome.detail));
    writer_view(&step, VIEW_OF_ARRAY(digests));
    step_append(&step);
}

static void others_record(const struct registry *registry, struct view before,
                          struct command command)
{
    const struct digest actor = command.actor;
    size_t cursor = 0;

    for (unsigned i = 0; i < USER_COUNT && !digest_is_zero(&actor); i++) {
        const struct user *user = registry_user_next(registry, &cursor);

        if (!user) {
            return;
        }
        command.actor = user->key_id;
        if (!digest_equal(&command.actor, &actor)) {
            step_record(before, &command);
        }
    }
}

enum refusal_code recording_apply(struct registry *registry, const struct command *command,
                                  struct outcome *ret_outcome)
{
    static size_t try_counts[COMMAND_KIND_COUNT];
    OWN(bytes) struct bytes before = {0};

    /* Some tests apply millions of commands, whose snapshots would take hours. */
    if (try_counts[command->kind]++ < TRY_COUNT_MAX &&
        registry_snapshot(registry, &before) == STATUS_OK && before.size <= STATE_SIZE_MAX) {
        step_record(bytes_view(&before), command);
        others_record(registry, bytes_view(&before), *command);
    }
    return real_apply(registry, command, ret_outcome);
}
