#include "lib/client/vm/migration_text.h"

#include "lib/client/base/size_text.h"
#include "lib/protocol/migration/migration_failure.h"

#include <stdio.h>
#include <string.h>

const Tccp__MigrationProgress *migration_progress_of(const Tccp__VmStatus *vm)
{
    const Tccp__MigrationProgress *progress = vm->migration_progress;

    return progress && progress->migration == vm->migration ? progress : NULL;
}

struct phrase migration_progress_show(const Tccp__MigrationProgress *progress)
{
    char guest[48] = "";

    if (progress->paused) {
        (void)snprintf(guest, sizeof guest, ", guest paused");
    } else if (progress->throttle_percent) {
        (void)snprintf(guest, sizeof guest, ", guest throttled by %u%%",
                       progress->throttle_percent);
    }
    return phrase_of("memory pass %u: %s of %s left at %s/s%s", progress->pass,
                     size_show_rounded(progress->remaining_size).text,
                     size_show_rounded(progress->memory_size).text,
                     size_show_rounded(progress->bytes_per_s).text, guest);
}

struct phrase migration_failure_hint(const char *reason, const char *vm)
{
    if (strstr(reason, MIGRATION_TOO_BUSY)) {
        return phrase_of(
            "it stays on its node, at full speed; try again when it is less busy, or "
            "have an owner stop it and run `tccpctl vm policy set %s --max-pause DURATION`",
            vm);
    }
    return phrase_of("it stays on its node (see `tccpctl vm get %s`); %s, or choose another node "
                     "with --node",
                     vm,
                     strstr(reason, MIGRATION_LINK_SLOW)
                         ? "have the operator check the network between the nodes"
                         : "try again");
}
