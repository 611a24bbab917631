#include "lib/client/backup/backup_history.h"

#include "lib/base/message.h"
#include "lib/client/backup/backup_directories.h"
#include "lib/client/backup/backup_schedule.h"
#include "lib/client/backup/bucket_choice.h"
#include "lib/client/vm/owner_memory.h"
#include "lib/crypto/entropy.h"

enum { PLACES_LEVEL = 9 };

static enum status destination_open(const struct owned_vm *vm, const Tccp__VmBackups *status,
                                    struct view box, struct backup_destination *ret_destination)
{
    return bucket_open(vm, protobuf_view(status->predecessors), box, ret_destination);
}

static bool has_places(struct client_session *session)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    session_restart_timeout(session);
    return session_ask_status(session, &response) == EXIT_DONE &&
           response->status->level >= PLACES_LEVEL;
}

/* --- a change of owners --- */

static enum status keys_write(const struct owned_vm *vm, const Tccp__VmBackups *status,
                              struct view box, const char *directory, struct refusal *ret_refusal)
{
    OWN(backup_destination) struct backup_destination destination = {.ca = {0}};
    OWN(backup_location)
    struct backup_location location = {.store = {.replaces = true, .is_impatient = true}};
    OWN(bytes) struct bytes list = {0};
    OWN(bytes) struct bytes file = {0};
    struct disk_keys keys = {.scope = {vm->scope.perimeter_id, vm->epoch ?: vm->scope.epoch},
                             .vm = vm->id,
                             .disk = vm->id,
                             .request = protobuf_view(vm->status->request)};
    struct owner_list parsed;

    TRY(owner_memory_load(vm->client, &vm->id, &list, &parsed, ret_refusal));
    keys.owner_list = parsed.table.number >= vm->owners.table.number
                          ? bytes_view(&list)
                          : protobuf_view(vm->status->owner_list);
    TRY(disk_keys_build(&keys, &file));
    TRY(destination_open(vm, status, box, &destination));
    if (!backup_directory_is_valid(directory) ||
        backup_location_open_bucket(vm->client, &destination, &location) != EXIT_DONE) {
        return STATUS_MALFORMED;
    }
    return store_client_save(&location.store, directory, DISK_KEYS_FILE, bytes_view(&file),
                             ret_refusal);
}

/* A bucket that has failed is not tried again for its next directory. */
static void keys_leave(const struct owned_vm *vm, const Tccp__VmBackups *status, struct view box,
                       const char *directory, struct view *failed)
{
    struct refusal refusal;
    const enum status written =
        box.size > 0 && !view_equal(box, *failed) && backup_directory_is_of(directory, &vm->id)
            ? keys_write(vm, status, box, directory, &refusal)
            : STATUS_OK;

    if (written != STATUS_OK) {
        *failed = box;
        client_warn(vm->client, "backup-keys-not-written",
                    "new administrators need the coordinator to open the backups of %s in an "
                    "earlier bucket, because their keys could not be written there: %s",
                    vm->name, written == STATUS_REFUSED ? refusal.detail : status_text(written));
    }
}

static void bucket_stop_report(const struct owned_vm *vm, const Tccp__VmBackups *status)
{
    OWN(backup_destination) struct backup_destination bucket = {.store.url = "URL"};

    (void)!destination_open(vm, status, protobuf_view(status->plan->destination), &bucket);
    client_alert(vm->client, "backups-stopped",
                 "the backups of %s have stopped, because a former administrator may know the "
                 "bucket's login. Revoke it, and give a new one: `tccpctl vm backup schedule %s "
                 "--to %s%s%s --login-file FILE%s`",
                 vm->name, hex_short(digest_view(&vm->id)).text, bucket.store.url,
                 *bucket.store.region ? " --region " : "", bucket.store.region,
                 bucket.ca.size > 0 ? " --ca FILE" : "");
}

/* This predicts what backup_places_note_owners() has decided, because the caller may have left. */
static void store_move_report(struct client_session *session, const struct owned_vm *vm,
                              const Tccp__VmBackups *status, const struct owner_table *owners,
                              bool replaces_key)
{
    const struct digest caller = session_caller(session);
    const bool moves = has_places(session);
    struct digest chooser = {{0}};
    bool chooser_stays;

    (void)message_digest(status->plan->place, &chooser);
    chooser_stays = owner_table_find(owners, &chooser).role == OWNER_ADMIN;
    if (moves && (chooser_stays || owner_table_find(owners, &caller).role == OWNER_ADMIN)) {
        client_note(vm->client, "the backups of %s continue in a new directory", vm->name);
    } else if (moves && replaces_key && digest_equal(&chooser, &caller)) {
        client_note(vm->client,
                    "the backups of %s continue with the new key's login to the image store",
                    vm->name);
    } else if (!chooser_stays) {
        client_alert(vm->client, "backups-stopped",
                     "the backups of %s have stopped, until an administrator runs `tccpctl vm "
                     "backup schedule %s --to image-store`",
                     vm->name, hex_short(digest_view(&vm->id)).text);
    }
}

static void owners_follow(struct client_session *session, const struct owned_vm *vm,
                          const Tccp__VmBackups *before, const struct owner_draft *draft,
                          bool replaces_key)
{
    const bool has_lost = owner_table_has_admin_not_in(&draft->shown, &draft->table);
    struct view failed = {0};

    if (owner_table_has_admin_not_in(&draft->table, &draft->shown)) {
        for (size_t i = 0; i < before->n_earlier; i++) {
            keys_leave(vm, before, protobuf_view(before->earlier[i]->destination),
                       before->earlier[i]->directory, &failed);
        }
        if (before->n_kept > 0 && (has_lost || before->needs_destination)) {
            keys_leave(vm, before, protobuf_view(before->plan->destination), before->directory,
                       &failed);
        }
        session_restart_timeout(session);
    }
    if (has_lost && before->plan->destination.len > 0) {
        bucket_stop_report(vm, before);
    } else if (has_lost) {
        store_move_report(session, vm, before, &draft->table, replaces_key);
    }
}

/* It asks first, because the caller may be among those who leave. A refusal of that question is no
 * reason to keep an owner. */
enum exit_code backup_history_send_owners(const struct owner_job *job, const struct owned_vm *vm,
                                          const struct owner_draft *draft)
{
    Tccp__VmBackupsGet request = TCCP__VM_BACKUPS_GET__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    enum exit_code asked;

    request.vm = protobuf_data(digest_view(&vm->id));
    asked = session_try(job->session, SESSION_READ, "ask for the VM's backups",
                        ADMIN_REQUEST(vm_backups_get, &request), &response);
    CLIENT_TRY(session_refusal(job->session) == REFUSAL_NONE ? asked : EXIT_DONE);
    CLIENT_TRY(owner_draft_send(job->session, draft, vm->name));
    if (asked == EXIT_DONE && response->vm_backups->plan) {
        owners_follow(job->session, vm, response->vm_backups, draft, job->replaces_key);
    }
    return EXIT_DONE;
}

/* --- a change of the destination --- */

static bool has_login(const struct owned_vm *vm, const Tccp__VmBackups *status,
                      ProtobufCBinaryData box, const char *login)
{
    OWN(backup_destination) struct backup_destination bucket = {.ca = {0}};

    return destination_open(vm, status, protobuf_view(box), &bucket) == STATUS_OK &&
           strcmp(bucket.store.login, login) == 0;
}

static enum exit_code login_check(const struct client_context *client, const struct owned_vm *vm,
                                  const Tccp__VmBackups *status, struct view box)
{
    OWN(backup_destination) struct backup_destination chosen = {.ca = {0}};
    bool is_exposed;

    CLIENT_TRY(client_check(client, "open the destination of the backups",
                            destination_open(vm, status, box, &chosen)));
    is_exposed = status->needs_destination &&
                 has_login(vm, status, status->plan->destination, chosen.store.login);
    for (size_t i = 0; i < status->n_earlier; i++) {
        is_exposed |= status->earlier[i]->is_login_exposed &&
                      has_login(vm, status, status->earlier[i]->destination, chosen.store.login);
    }
    return is_exposed ? client_fail(client, EXIT_FAILED,
                                    "revoke it at the bucket, and give --login-file a new one",
                                    "a former administrator of %s may know that login", vm->name)
                      : EXIT_DONE;
}

enum exit_code backup_history_check_move(struct client_session *session, const struct owned_vm *vm,
                                         const Tccp__VmBackups *status,
                                         const Tccp__VmBackupPlan *plan)
{
    const struct client_context *client = session_context(session);
    const char *forgotten = NULL;

    if (plan->destination.len > 0) {
        CLIENT_TRY(login_check(client, vm, status, protobuf_view(plan->destination)));
    }
    if (status->n_kept == 0 ||
        view_equal(protobuf_view(plan->place), protobuf_view(status->plan->place))) {
        return EXIT_DONE;
    }
    if (!has_places(session)) {
        forgotten = status->directory;
    } else if (status->n_earlier == BACKUP_EARLIER_PLACE_COUNT_MAX) {
        forgotten = status->earlier[0]->directory;
    }
    if (forgotten) {
        client_alert(
            client, "backups-left-behind",
            "the backups in the directory %s at an old destination stay there, but may no "
            "longer expire; `vm backup list`, `restore` and `delete` find them with --from",
            forgotten);
    }
    return EXIT_DONE;
}

enum exit_code backup_history_share_keys(const struct owned_vm *vm, const Tccp__VmBackups *status,
                                         struct view box)
{
    const struct backup_query query = {.client = vm->client, .word = vm->name};
    OWN(backup_directories) struct backup_directories found = {.query = &query};
    OWN(backup_destination) struct backup_destination bucket = {.ca = {0}};
    struct view failed = {0};

    if (vm->status->owner_list.len == 0) {
        return EXIT_DONE;
    }
    CLIENT_TRY(client_check(vm->client, "open the destination of the backups",
                            destination_open(vm, status, box, &bucket)));
    CLIENT_TRY(client_check(vm->client, "open the history of the backups",
                            backup_lineage_open(protobuf_view(status->predecessors),
                                                owned_vm_holder(vm), &found.lineage)));
    CLIENT_TRY(backup_location_open_bucket(vm->client, &bucket, &found.location));
    CLIENT_TRY(backup_directories_search(&found));
    for (size_t i = 0; i < found.count; i++) {
        keys_leave(vm, status, box, found.at[i].path.text, &failed);
    }
    return EXIT_DONE;
}

/* --- a successor --- */

/* The destination is sealed again, because earlier releases try only the VM's own key on it. */
static enum status heritage_build(const struct owned_vm *old, const Tccp__VmBackups *status,
                                  const struct owned_vm *successor, struct bytes *ret_heritage)
{
    const struct view former = protobuf_view(status->plan->destination);
    const struct digest former_digest = sha256(former);
    OWN(writer) struct writer writer = writer_new(BACKUP_HERITAGE_SIZE_MAX);
    OWN(backup_destination) struct backup_destination destination = {.ca = {0}};
    OWN(backup_lineage) struct backup_lineage lineage = {0};
    OWN(bytes) struct bytes predecessors = {0};
    OWN(bytes) struct bytes box = {0};
    uint8_t nonce[AEAD_NONCE_SIZE];

    entropy_fill(nonce, sizeof nonce);
    TRY(backup_lineage_open(protobuf_view(status->predecessors), owned_vm_holder(old), &lineage));
    TRY(backup_lineage_seal(&lineage, owned_vm_holder(successor), nonce, &predecessors));
    if (former.size > 0) {
        TRY(backup_lineage_open_destination(&lineage, former, &destination));
        TRY(bucket_seal(successor, &destination, &box));
    }
    writer_view(&writer, digest_view(&former_digest));
    writer_sized16(&writer, bytes_view(&predecessors));
    writer_sized16(&writer, bytes_view(&box));
    return writer_take(&writer, ret_heritage);
}

enum exit_code backup_heritage_make(struct client_session *session, const struct owned_vm *old,
                                    const struct owned_vm *successor, struct bytes *ret_heritage)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    *ret_heritage = (struct bytes){0};
    CLIENT_TRY(backup_status_ask(session, &old->id, &response));
    return response->vm_backups->plan
               ? client_check(session_context(session), "hand the backups over",
                              heritage_build(old, response->vm_backups, successor, ret_heritage))
               : EXIT_DONE;
}
