#include "lib/client/vm/vm_disk_text.h"

#include "lib/base/text.h"
#include "lib/client/base/size_text.h"
#include "lib/client/base/wire.h"

#include <inttypes.h>

static bool state_is(const struct listed_disk *disk, enum wire_vm_state state)
{
    return disk->vm && wire_vm_state_of(disk->vm->state) == state;
}

/* --- a disk that was refused --- */

bool disk_refusal(const struct listed_disk *disk, struct refusal *ret_refusal)
{
    const enum refusal_code code = refusal_of_name(disk->condition);
    const char *words = wire_disk_refusal_words(disk->vm ? disk->vm->detail : "", disk->condition);

    if (code != REFUSAL_DISK_OLDER && code != REFUSAL_DISK_NEWER && code != REFUSAL_DISK_CHANGED &&
        code != REFUSAL_DISK_MISSING) {
        return false;
    }
    *ret_refusal = refusal_make(code, "%s%s%s%s%s", disk->name, *disk->name ? ": " : "",
                                disk->condition, *words ? ": " : "", words);
    return true;
}

/* The arguments that name this disk in a command, after a space. */
static struct phrase arguments_of(const struct listed_disk *disk)
{
    const char *vm = disk->vm ? disk->vm->name : disk->status->vm_name;

    return phrase_of(" %s%s", *vm ? vm : "VM", listed_disk_option(disk).text);
}

static struct phrase next_after(const struct listed_disk *disk, enum refusal_code code)
{
    const struct phrase option = arguments_of(disk);

    if (code == REFUSAL_DISK_OLDER) {
        return phrase_of("have its latest files restored and `tccpctl vm start` it; only if they "
                         "are gone, `tccpctl vm disk accept%s`",
                         option.text);
    }
    if (code == REFUSAL_DISK_NEWER) {
        return phrase_of("if the coordinator was recovered, `tccpctl vm disk accept%s`",
                         option.text);
    }
    return phrase_of("have its latest files restored%s, and `tccpctl vm start` it",
                     *disk->name ? " or `tccpctl vm disk detach` that disk" : "");
}

struct phrase disk_refusal_hint(const struct listed_disk *disk, enum refusal_code code)
{
    if (*disk->status->restore) {
        return phrase_of("these are a snapshot's files: have them restored and `tccpctl vm start` "
                         "it, restore another snapshot, or `tccpctl vm snapshot cancel-restore%s`",
                         arguments_of(disk).text);
    }
    return *disk->name ? next_after(disk, code) : phrase_of("%s", refusal_hint(code));
}

/* --- what is going on --- */

struct phrase disk_copying_show(uint64_t copied_size, uint64_t size)
{
    return phrase_of("%s of %s", size_show_rounded(copied_size).text,
                     size_show_rounded(size > copied_size ? size : copied_size).text);
}

/* "`what`: 1G of 3G", where its node has said that. */
static struct phrase copying_remark(const struct listed_disk *disk, const char *what)
{
    return disk->copy_size ? phrase_of("%s: %s", what,
                                       disk_copying_show(disk->copied_size, disk->copy_size).text)
                           : phrase_of("%s", what);
}

/* "its disk", "its disk data"; "it" where no VM is spoken of. */
static struct phrase subject_of(const struct listed_disk *disk)
{
    return disk->vm ? phrase_of("its disk%s%s", *disk->name ? " " : "", disk->name)
                    : phrase_of("it");
}

/* Only who asks for one VM is told which snapshot it is. */
static struct phrase restore_remark(const struct listed_disk *disk)
{
    const char *name = disk->status->restore;
    const struct phrase what = phrase_of("%s goes back to %s%s", subject_of(disk).text,
                                         *name ? "the snapshot " : "a snapshot", name);

    return state_is(disk, WIRE_VM_LAUNCHING) ? copying_remark(disk, what.text)
                                             : phrase_of("%s at its next start", what.text);
}

static const char *next_after_node_gone(const struct listed_disk *disk)
{
    if (state_is(disk, WIRE_VM_DELETED) || disk->status->removed) {
        return "its files are erased if an operator brings that node back or replaces it";
    }
    return "it is usable again once an operator brings that node back or replaces it";
}

/* Returns "" for a condition that this release does not know. */
static struct phrase condition_remark(const struct listed_disk *disk,
                                      enum wire_disk_condition condition)
{
    struct refusal refusal;

    switch (condition) {
    case WIRE_DISK_WAITS_FOR_DISK:
        return phrase_of(
            "is paused: %s%s%s; it resumes automatically once an operator has fixed that",
            disk->name, *disk->name ? ": " : "", disk->problem);
    case WIRE_DISK_ERASING:
        return phrase_of("its %sfiles are erased as soon as a node reaches them",
                         disk->vm ? "disk's " : "");
    case WIRE_DISK_MOVING:
        return copying_remark(disk, !disk->vm                  ? "it is being copied"
                                    : disk->vm->n_second_disks ? "its disks are being copied"
                                                               : "its disk is being copied");
    case WIRE_DISK_WAITS_FOR_NODE:
        return phrase_of("waits for a node that reaches %s: an operator has to bring one back",
                         subject_of(disk).text);
    case WIRE_DISK_NODE_GONE:
        return phrase_of("%s is on a node that has left the perimeter: %s", subject_of(disk).text,
                         next_after_node_gone(disk));
    case WIRE_DISK_ATTACHING:
        return phrase_of("%s is being attached to the guest", subject_of(disk).text);
    case WIRE_DISK_DETACHING:
        return phrase_of("%s is being detached from the guest", subject_of(disk).text);
    case WIRE_DISK_GROWING:
        return phrase_of("%s is growing to %s", subject_of(disk).text, size_show(disk->size).text);
    case WIRE_DISK_TAKING_SNAPSHOT:
        return copying_remark(disk, "a snapshot is being taken");
    case WIRE_DISK_RESTORING:
        return restore_remark(disk);
    case WIRE_DISK_SNAPSHOT_FAILED:
        return phrase_of("a snapshot has failed: see `tccpctl vm snapshot list%s`",
                         arguments_of(disk).text);
    case WIRE_DISK_REFUSED:
        return disk_refusal(disk, &refusal) ? next_after(disk, refusal.code) : (struct phrase){""};
    case WIRE_DISK_OTHER:
        break;
    }
    return (struct phrase){""};
}

bool disk_remark(const struct listed_disk *disk, struct phrase *ret_remark)
{
    const enum wire_disk_condition condition = wire_disk_condition_of(disk->condition);
    const char *detail = disk->vm ? disk->vm->detail : disk->status->detail;
    /* During a restore, the detail says more than the remark only if the start has failed. */
    const bool replaces_detail =
        condition == WIRE_DISK_WAITS_FOR_DISK || condition == WIRE_DISK_ERASING ||
        condition == WIRE_DISK_MOVING ||
        (condition == WIRE_DISK_RESTORING && !state_is(disk, WIRE_VM_LOST));
    const struct phrase remark = condition_remark(disk, condition);

    if (*remark.text && *detail && !replaces_detail) {
        *ret_remark = phrase_of("%s; %s", detail, remark.text);
    } else {
        *ret_remark = *remark.text || disk->vm ? remark : phrase_of("%s", detail);
    }
    return *ret_remark->text != '\0';
}

bool vm_disk_remark(const Tccp__VmStatus *vm, struct phrase *ret_remark)
{
    const struct listed_disk disk = listed_disk_remarked(vm);

    if (vm->in_place_backup_s != 0) {
        *ret_remark = phrase_of(
            "a backup is being restored into its disks%s%s%s%s", vm->copy_size ? ": " : "",
            vm->copy_size ? disk_copying_show(vm->copied_size, vm->copy_size).text : "",
            *vm->in_place_detail ? "; " : "", vm->in_place_detail);
        return true;
    }
    /* The whole list has no room for what each one waits for. */
    if (!*disk.condition && vm->disk_lasts && !vm->disk && state_is(&disk, WIRE_VM_LOST)) {
        *ret_remark = phrase_of("%s%s`tccpctl vm get` shows the next steps", vm->detail,
                                *vm->detail ? "; " : "");
        return true;
    }
    return disk_remark(&disk, ret_remark);
}

/* --- states --- */

struct phrase disk_state_show(const struct disk_state *state)
{
    if (state->sequence == 0) {
        return phrase_of("nothing was written");
    }
    return phrase_of("write %" PRIu64 " of generation %" PRIu64 ", %s, chain %s", state->sequence,
                     state->writer, state->closed ? "closed" : "not closed",
                     hex_short(digest_view(&state->chain)).text);
}

struct phrase disk_accept_price(const struct disk_state *remembered, const struct disk_state *found,
                                enum refusal_code refused_as)
{
    if (found->sequence < remembered->sequence) {
        return phrase_of("These files lack the last writes (%s%" PRIu64 "). All that the guest "
                         "saved in them is lost, changed passwords too.",
                         remembered->closed ? "" : "at least ",
                         remembered->sequence - found->sequence);
    }
    if (found->sequence == remembered->sequence &&
        digest_equal(&found->chain, &remembered->chain)) {
        return phrase_of("These files have the remembered writes. Since then, a start that the "
                         "coordinator does not remember has opened them.");
    }
    /* More writes are no sign of the later disk: a history that was given up may be the longer. */
    if (found->sequence == remembered->sequence || refused_as != REFUSAL_DISK_NEWER) {
        return phrase_of("These files have a different history. All that the guest saved since the "
                         "two diverged is lost, changed passwords too.");
    }
    return phrase_of("These files have writes that the coordinator does not remember (%" PRIu64
                     "). That is to be expected only after it was recovered, and nobody can tell "
                     "whether others are lost.",
                     found->sequence - remembered->sequence);
}
