#include "lib/client/disk/disk_find.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/words.h"
#include "lib/protocol/types/second_disk_name.h"

#include <stdio.h>
#include <stdlib.h>

enum exit_code disk_name_check(const struct client_context *client, const char *what,
                               const char *name)
{
    CLIENT_TRY(client_check_typed(client, what, TYPED_MANIFEST_NAME, name));
    return second_disk_name_is_valid(name)
               ? EXIT_DONE
               : client_fail_usage(
                     client,
                     "%s can have at most %d characters, because the guest sees it as the "
                     "disk's serial number",
                     what, SECOND_DISK_NAME_LENGTH_MAX);
}

/* --- among those of a VM --- */

enum exit_code vm_lasting_check(const struct client_context *client, const char *what,
                                const Tccp__VmStatus *vm)
{
    struct refusal refusal;

    if (vm->disk_lasts && vm->disk) {
        return EXIT_DONE;
    }
    refusal = refusal_make(REFUSAL_WRONG_STATE,
                           "%s has no persistent disk: it was launched with --ephemeral, or when "
                           "the client, members or nodes ran an earlier release",
                           vm->name);
    return client_refuse_with(
        client, what, &refusal,
        "a new VM gets one without --ephemeral, once all of them are upgraded");
}

enum exit_code vm_disk_named(const struct client_context *client, const Tccp__VmStatus *vm,
                             const char *name, struct listed_disk *ret_disk)
{
    char hint[sizeof(struct name_list) + 96];

    if (disk_name_check(client, "DISK", name) != EXIT_DONE) {
        return EXIT_USAGE;
    }
    if (listed_disk_named(vm, name, ret_disk)) {
        return EXIT_DONE;
    }
    (void)snprintf(hint, sizeof hint, "it has%s%s; `tccpctl vm disk list` shows where each is",
                   vm->n_second_disks ? ": " : " none", second_disk_names_of(vm).text);
    (void)client_fail(client, EXIT_NOT_FOUND, hint, "%s has no data disk %s", vm->name, name);
    return EXIT_NOT_FOUND;
}

enum exit_code vm_disk_choose(const struct client_context *client, const char *what,
                              const Tccp__VmStatus *vm, const char *name,
                              struct listed_disk *ret_disk)
{

    *ret_disk = listed_disk_at(vm, LISTED_BOOT_DISK);
    return name ? vm_disk_named(client, vm, name, ret_disk) : vm_lasting_check(client, what, vm);
}

enum exit_code vm_disk_again(const struct client_context *client, const struct listed_disk *disk,
                             const Tccp__VmStatus *vm, struct listed_disk *ret_disk)
{
    if (listed_disk_again(disk, vm, ret_disk)) {
        return EXIT_DONE;
    }
    (void)client_fail(client, EXIT_FAILED, "`tccpctl vm disk list` shows where it is",
                      "%s was detached meanwhile", listed_disk_title(disk).text);
    return EXIT_FAILED;
}

/* --- among all second disks --- */

static enum exit_code page_ask(struct client_session *session, const char *word,
                               ProtobufCBinaryData after, Tccp__AdminResponse **ret_response)
{
    static const char what[] = "list the data disks";
    Tccp__DisksList list = TCCP__DISKS_LIST__INIT;

    list.word = protobuf_string(word);
    list.after = after;
    return session_ask(session, SESSION_READ, what, ADMIN_REQUEST(disks_list, &list), ret_response);
}

/* Moves the disks of `more` to the end of `disks`. */
static enum exit_code page_append(const struct client_context *client, Tccp__DisksReply *disks,
                                  Tccp__DisksReply *more)
{
    Tccp__LastingDisk **all =
        reallocarray(disks->disks, disks->n_disks + more->n_disks, sizeof(Tccp__LastingDisk *));

    if (!all) {
        return client_fail_status(client, "list the data disks", STATUS_NO_MEMORY);
    }
    disks->disks = all;
    disks->has_more = more->has_more && more->n_disks > 0;
    for (size_t i = 0; i < more->n_disks; i++) {
        all[disks->n_disks++] = more->disks[i];
    }
    more->n_disks = 0;
    return EXIT_DONE;
}

enum exit_code disks_ask(struct client_session *session, const char *word,
                         Tccp__AdminResponse **ret_response)
{
    Tccp__DisksReply *disks;

    CLIENT_TRY(page_ask(session, word, (ProtobufCBinaryData){0}, ret_response));
    disks = (*ret_response)->disks;
    while (disks->has_more && disks->n_disks > 0) {
        OWN(admin_response) Tccp__AdminResponse *more = NULL;

        CLIENT_TRY(page_ask(session, word, disks->disks[disks->n_disks - 1]->id, &more));
        CLIENT_TRY(page_append(session_context(session), disks, more->disks));
    }
    return EXIT_DONE;
}

/* Those of the scope's preferred owner, or all the others. */
static size_t disks_match(const Tccp__DisksReply *disks, const char *word,
                          const struct name_scope *scope, bool is_preferred,
                          const Tccp__LastingDisk **ret_disk)
{
    size_t count = 0;

    for (size_t i = 0; i < disks->n_disks; i++) {
        const Tccp__LastingDisk *disk = disks->disks[i];
        const struct listed_owner owner = disk_listed_owner(disk);

        if (!disk->removed && name_scope_prefers(scope, owner) == is_preferred &&
            name_scope_matches(scope, word, disk->name, protobuf_view(disk->id), owner)) {
            *ret_disk = disk;
            count++;
        }
    }
    return count;
}

static enum exit_code report_no_disk(const struct client_context *client, const char *word)
{
    (void)client_fail(client, EXIT_NOT_FOUND, "`tccpctl vm disk list` lists the data disks",
                      "there is no disk %s", word);
    return EXIT_NOT_FOUND;
}

enum exit_code disk_look_up(struct client_session *session, const char *word,
                            const Tccp__VmStatus *vm, Tccp__AdminResponse **ret_response,
                            const Tccp__LastingDisk **ret_disk)
{
    const struct client_context *client = session_context(session);
    const Tccp__DisksReply *disks;
    struct name_scope scope;
    size_t count;

    if (!word_may_name(word)) {
        return report_no_disk(client, word);
    }
    CLIENT_TRY(disks_ask(session, word, ret_response));
    if (vm) {
        scope = name_scope_of_customer(protobuf_view(vm->customer));
    } else {
        CLIENT_TRY(name_scope_read(session, &scope));
    }
    disks = (*ret_response)->disks;
    count = disks_match(disks, word, &scope, true, ret_disk)
                ?: disks_match(disks, word, &scope, false, ret_disk);
    if (count == 1) {
        return EXIT_DONE;
    }
    if (count > 1) {
        (void)client_fail(client, EXIT_USAGE, "`tccpctl vm disk list -o wide` shows ids",
                          "%zu disks are named %s: give the id of one", count, word);
        return EXIT_USAGE;
    }
    for (size_t i = 0; !vm && i < disks->n_disks; i++) {
        if (!disks->disks[i]->removed && strcmp(disks->disks[i]->name, word) == 0) {
            return name_scope_report_other(client, "disk", word,
                                           disk_listed_owner(disks->disks[i]));
        }
    }
    return report_no_disk(client, word);
}
