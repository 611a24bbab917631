/*
 * replay FILE: applies the steps of an earlier release (README.md), and prints each one that this
 * core answers differently. The exit status is 0 only if there are steps, and none differs.
 */
#include "lib/base/sha256.h"
#include "lib/daemon/file.h"
#include "tcd/core/registry.h"

#include <stdio.h>

enum { PART_SIZE_MAX = 1024 * 1024, FILE_SIZE_MAX = 2000 * 1024 * 1024 };

struct step {
    struct view before, command, detail;
    struct digest digest, after;
};

static struct step step_read(struct reader *reader)
{
    struct step step;

    step.before = reader_sized32(reader, PART_SIZE_MAX);
    step.command = reader_sized32(reader, PART_SIZE_MAX);
    step.detail = reader_sized16(reader, PART_SIZE_MAX);
    reader_copy(reader, step.digest.bytes, sizeof step.digest.bytes);
    reader_copy(reader, step.after.bytes, sizeof step.after.bytes);
    return step;
}

static bool step_agrees(const struct step *step, size_t number)
{
    OWN(registry) struct registry *registry = NULL;
    OWN(command) struct command *command = NULL;
    OWN(bytes) struct bytes snapshot = {0};
    struct digest digest, after;
    struct outcome outcome;

    if (registry_restore(step->before, &registry) != STATUS_OK ||
        command_decode(step->command, &command) != STATUS_OK) {
        printf("step %zu: its %s is refused\n", number, registry ? "command" : "state");
        return false;
    }
    (void)registry_apply(registry, command, &outcome);
    ASSERT(registry_snapshot(registry, &snapshot) == STATUS_OK);
    digest = registry_digest(registry);
    after = sha256(bytes_view(&snapshot));
    if (digest_equal(&digest, &step->digest) && digest_equal(&after, &step->after)) {
        return true;
    }
    printf("step %zu: %s at level %u gives another %s; the detail was \"%.*s\", and is \"%s\"\n",
           number, command_kind_name(command->kind), registry_level(registry),
           digest_equal(&digest, &step->digest) ? "snapshot" : "digest", (int)step->detail.size,
           (const char *)step->detail.data, outcome.detail);
    return false;
}

int main(int argc, char **argv)
{
    OWN(bytes) struct bytes steps = {0};
    size_t count = 0, different_count = 0;
    struct reader reader;

    if (argc != 2 || file_read(argv[1], FILE_SIZE_MAX, &steps) != STATUS_OK) {
        (void)fprintf(stderr, "usage: replay FILE, which must be readable\n");
        return 64;
    }
    reader = reader_of(bytes_view(&steps));
    while (!reader_done(&reader)) {
        const struct step step = step_read(&reader);

        if (step.before.size == 0) {
            printf("the file is damaged after %zu steps\n", count);
            return 1;
        }
        different_count += !step_agrees(&step, ++count);
    }
    printf("%zu of %zu steps differ\n", different_count, count);
    return count == 0 || different_count > 0;
}
