#include "cli/vm_disk_text.h"

#include "cli/size_text.h"

#include "lib/base/text.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

PRINTF_LIKE(1, 2) static struct disk_text text_make(const char *format, ...)
{
    struct disk_text made;
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(made.text, sizeof made.text, format, arguments);
    va_end(arguments);
    return made;
}

static bool is_in(const Tccp__VmStatus *vm, const char *condition)
{
    return strcmp(vm->disk_condition, condition) == 0;
}

/* What follows the refusal's name in the detail; all of it where that is not there. */
static const char *words_of_node(const Tccp__VmStatus *vm)
{
    const char *at = strstr(vm->detail, vm->disk_condition);

    if (!at) {
        return vm->detail;
    }
    at += strlen(vm->disk_condition);
    return at + strspn(at, ": ");
}

static const char *next_after(enum refusal_code code)
{
    if (code == REFUSAL_DISK_OLDER) {
        return "have its last files brought back and `tccpctl vm start` it, or `tccpctl vm disk "
               "accept`";
    }
    if (code == REFUSAL_DISK_NEWER) {
        return "if the coordinator was recovered, `tccpctl vm disk accept`";
    }
    return code == REFUSAL_DISK_CHANGED || code == REFUSAL_DISK_MISSING
               ? "have its last files brought back, and `tccpctl vm start` it"
               : NULL;
}

bool vm_disk_refusal(const Tccp__VmStatus *vm, struct refusal *ret_refusal)
{
    const enum refusal_code code = refusal_of_name(vm->disk_condition);
    const char *words = words_of_node(vm);

    if (!next_after(code)) {
        return false;
    }
    *ret_refusal = refusal_make(code, "%s%s%s", vm->disk_condition, *words ? ": " : "", words);
    return true;
}

struct disk_text disk_copying_show(uint64_t copied_size, uint64_t size)
{
    return text_make("%s of %s", size_show_rounded(copied_size).text,
                     size_show_rounded(size > copied_size ? size : copied_size).text);
}

/* "`what`: 1G of 3G", where its node has said that. */
static struct disk_text copying_remark(const Tccp__VmStatus *vm, const char *what)
{
    return vm->copy_size
               ? text_make("%s: %s", what, disk_copying_show(vm->copied_size, vm->copy_size).text)
               : text_make("%s", what);
}

/* Only who asks for one VM is told which snapshot it is. */
static struct disk_text restore_remark(const Tccp__VmStatus *vm)
{
    const char *name = vm->disk ? vm->disk->restore : "";
    const struct disk_text what =
        text_make("its disk goes back to %s%s", *name ? "the snapshot " : "a snapshot", name);

    return strcmp(vm->state, "launching") == 0 ? copying_remark(vm, what.text)
                                               : text_make("%s at its next start", what.text);
}

bool vm_disk_remark(const Tccp__VmStatus *vm, struct disk_text *ret_remark)
{
    const char *behind = *vm->detail ? "; " : "";
    struct refusal refusal;

    if (*vm->disk_condition == '\0') {
        /* The whole list has no room for what each one waits for. */
        if (!vm->disk_lasts || vm->disk || strcmp(vm->state, "lost") != 0) {
            return false;
        }
        *ret_remark = text_make("%s%s`tccpctl vm get` says how it goes on", vm->detail, behind);
    } else if (is_in(vm, "waits-for-node")) {
        *ret_remark = text_make("%s%swaits for a node that reaches its disk: an operator has to "
                                "bring one back",
                                vm->detail, behind);
    } else if (is_in(vm, "node-gone")) {
        *ret_remark = text_make(
            "%s%sits disk lies on a node that is out of the perimeter: %s", vm->detail, behind,
            strcmp(vm->state, "deleted") == 0 ? "an operator has to wipe it"
                                              : "`tccpctl vm delete` gives it up");
    } else if (is_in(vm, "waits-for-disk")) {
        *ret_remark = text_make("stands still: %s; it goes on by itself once an operator has "
                                "mended that",
                                vm->disk_problem);
    } else if (is_in(vm, "growing")) {
        *ret_remark = text_make("%s%sits disk is growing to %s", vm->detail, behind,
                                size_show(vm->disk_size).text);
    } else if (is_in(vm, "erasing")) {
        *ret_remark = text_make("its disk's files are erased as soon as a node reaches them");
    } else if (is_in(vm, "moving")) {
        *ret_remark = copying_remark(vm, "its disk is being copied");
    } else if (is_in(vm, "taking-snapshot")) {
        *ret_remark = text_make("%s%s%s", vm->detail, behind,
                                copying_remark(vm, "a snapshot is being taken").text);
    } else if (is_in(vm, "restoring")) {
        /* Only of a start that failed does the detail say more than that. */
        *ret_remark = strcmp(vm->state, "lost") == 0
                          ? text_make("%s%s%s", vm->detail, behind, restore_remark(vm).text)
                          : restore_remark(vm);
    } else if (is_in(vm, "snapshot-failed")) {
        *ret_remark = text_make("%s%sa snapshot has failed: see `tccpctl vm snapshot list`",
                                vm->detail, behind);
    } else if (vm_disk_refusal(vm, &refusal)) {
        *ret_remark = text_make("%s%s%s", vm->detail, behind, next_after(refusal.code));
    } else {
        return false;
    }
    return true;
}

struct disk_text disk_state_show(const struct disk_state *state)
{
    if (state->sequence == 0) {
        return text_make("nothing was written");
    }
    return text_make("write %" PRIu64 " of generation %" PRIu64 ", %s, chain %s", state->sequence,
                     state->writer, state->closed ? "closed" : "not closed",
                     hex_short(digest_view(&state->chain)).text);
}

struct disk_text disk_accept_price(const struct disk_state *remembered,
                                   const struct disk_state *found, enum refusal_code refused_as)
{
    if (found->sequence < remembered->sequence) {
        return text_make("These files lack the last writes (%s%" PRIu64 "). All that the guest "
                         "saved in them is lost, changed passwords too.",
                         remembered->closed ? "" : "at least ",
                         remembered->sequence - found->sequence);
    }
    if (found->sequence == remembered->sequence &&
        digest_equal(&found->chain, &remembered->chain)) {
        return text_make(
            "These files have the remembered writes. A start that the coordinator does "
            "not remember has taken them since.");
    }
    /* More writes are no sign of the later disk: a history that was given up may be the longer. */
    if (found->sequence == remembered->sequence || refused_as != REFUSAL_DISK_NEWER) {
        return text_make("These files have another history. All that the guest saved since the "
                         "two parted is lost, changed passwords too.");
    }
    return text_make("These files have writes that the coordinator does not remember (%" PRIu64
                     "). That is to be expected only after it was recovered, and nobody can tell "
                     "whether others are lost.",
                     found->sequence - remembered->sequence);
}
