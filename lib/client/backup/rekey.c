#include "lib/client/backup/rekey.h"

#include "lib/client/backup/backup.h"
#include "lib/client/backup/backup_history.h"
#include "lib/client/backup/vm_extras.h"
#include "lib/client/base/files.h"
#include "lib/client/image/image_work.h"
#include "lib/client/image/store_client.h"
#include "lib/client/launch/launch.h"
#include "lib/client/launch/network_key.h"
#include "lib/client/vm/listed_disk.h"
#include "lib/client/vm/name_memory.h"
#include "lib/client/vm/vm_change.h"
#include "lib/crypto/entropy.h"

#include <dirent.h>
#include <unistd.h>

enum { SUFFIX_SIZE = 4 };

static const char what[] = "rekey the VM";

void rekey_free(struct rekey *rekey)
{
    owned_vm_free(&rekey->old);
    owned_vm_free(&rekey->successor);
}

/* --- the coordinator's state --- */

static enum exit_code vm_reload(struct client_session *session, struct digest id,
                                struct owned_vm *vm)
{
    owned_vm_free(vm);
    *vm = (struct owned_vm){0};
    session_restart_timeout(session);
    return vm_owner_open_by_id(session, &id, vm);
}

static struct digest peer_of(const struct owned_vm *vm)
{
    struct digest peer = {{0}};

    (void)!digest_of_view(protobuf_view(vm->status->rekey_peer), &peer);
    return peer;
}

enum exit_code rekey_open(struct rekey *rekey, const char *word)
{
    struct phrase name;
    uint32_t phase;

    CLIENT_TRY(session_require_level(rekey->session, what, REKEY_LEVEL, "a rekey needs",
                                     "ask the operator to upgrade, or use `tccpctl vm copy`"));
    CLIENT_TRY(vm_owner_open(rekey->session, word, &rekey->old));
    phase = rekey->old.status->rekey_phase;
    if (phase != REKEY_NEW_WAITING && phase != REKEY_NEW_ACTIVE) {
        return EXIT_DONE;
    }
    /* Only the coordinator links the two, and could divert --no-share to any other VM. */
    name = phrase_of("%s", rekey->old.name);
    CLIENT_TRY(vm_reload(rekey->session, peer_of(&rekey->old), &rekey->old));
    if (phase == REKEY_NEW_WAITING || rekey->old.status->rekey_phase != REKEY_OLD_REPLACED) {
        CLIENT_TRY(name_memory_check(rekey->session, name.text, rekey->old.status));
    }
    return strcmp(name.text, rekey->old.name) == 0
               ? EXIT_DONE
               : client_fail(session_context(rekey->session), EXIT_UNTRUSTED, "",
                             "the coordinator says that %s replaces %s, which has another name",
                             name.text, rekey->old.name);
}

/* `message` has the step, and what only that step needs. */
static enum exit_code step_send(struct rekey *rekey, Tccp__VmRekey message)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    message.base = (ProtobufCMessage)PROTOBUF_C_MESSAGE_INIT(&tccp__vm_rekey__descriptor);
    message.vm = rekey->old.status->vm;
    message.successor =
        rekey->successor.status ? rekey->successor.status->vm : rekey->old.status->rekey_peer;
    session_restart_timeout(rekey->session);
    return session_ask(rekey->session, SESSION_CHANGE, what, ADMIN_REQUEST(vm_rekey, &message),
                       &response);
}

static enum exit_code vm_stop(struct rekey *rekey, struct digest id)
{
    const struct hex_digest word = hex_digest(&id);
    const struct vm_target target = {word.text, .if_needed = true, .waits = true,
                                     .refuses_power_cut = true};
    OWN(vm_result) struct vm_result result = {0};

    session_restart_timeout(rekey->session);
    return client_vm_stop(rekey->session, &target, rekey->grace_ms, &result);
}

static enum exit_code vm_start(struct rekey *rekey, const struct owned_vm *vm)
{
    const struct hex_digest word = hex_digest(&vm->id);
    const struct vm_target target = {word.text, .if_needed = true, .waits = true};
    OWN(vm_result) struct vm_result result = {0};

    session_restart_timeout(rekey->session);
    return client_vm_start(rekey->session, &target, &(struct start_options){0}, &result);
}

/* --- the successor's image --- */

/* Chooses how the path of the new image begins. Without an image store, that goes beside the old
 * one, where nodes can read. */
static enum exit_code image_prefix_choose(const struct rekey *rekey, char ret_path[IMAGE_PATH_SIZE])
{
    const struct client_context *client = session_context(rekey->session);
    const char *old_image = location_folder(rekey->old.request.image_location);
    const struct phrase name =
        phrase_of("%s.rekey-%s-", rekey->old.name, hex_short(digest_view(&rekey->old.id)).text);
    OWN(store_client) struct store_client store = {0};
    char parent[PATH_MAX];

    CLIENT_TRY(store_client_open(rekey->session, &store));
    if (rekey->out) {
        return path_in(client, rekey->out, name.text, ret_path);
    }
    if (store_client_has_login(&store) && client_state_path(client, "rekey/", parent)) {
        folders_make(parent);
    } else if (old_image) {
        path_beside(old_image, ".", sizeof parent, parent);
    } else {
        return client_fail_usage(client, "--out is missing: a directory that nodes can read");
    }
    return path_in(client, parent, name.text, ret_path);
}

/* Removes the directories whose paths begin like this, which include those of killed runs. */
static void images_discard(const char *path)
{
    const char *name = strrchr(path, '/') + 1;
    char beside[IMAGE_PATH_SIZE];
    const struct dirent *entry;
    DIR *parent;

    path_beside(path, ".", sizeof beside, beside);
    parent = opendir(beside);
    if (!parent) {
        return;
    }
    while ((entry = readdir(parent))) {
        if (entry->d_type != DT_LNK && strncmp(entry->d_name, name, strlen(name)) == 0) {
            path_beside(path, entry->d_name, sizeof beside, beside);
            image_work_discard(beside);
        }
    }
    (void)closedir(parent);
}

/* --- the successor --- */

static enum exit_code export_open(const struct rekey *rekey, const char *word, const char *path,
                                  struct export_request *ret_request,
                                  struct backup_export **ret_backup)
{
    *ret_request = (struct export_request){
        .word = word, .out = path, .from = rekey->from, .image = rekey->image, .is_rekey = true};
    return backup_export_open(rekey->session, ret_request, ret_backup);
}

bool rekey_gives_share(const struct rekey *rekey)
{
    const struct vm_launch_request *launch = &rekey->launch;

    return !launch->share.is_declined && (launch->spec.has_share || launch->share.context_demands ||
                                          guest_setup_has_share(rekey->old.request.guest));
}

/* This alone decides what the successor is. The result points into the export and the old VM. */
static enum exit_code successor_specify(const struct rekey *rekey,
                                        const struct backup_export *backup,
                                        struct vm_launch_request *ret_request)
{
    struct vm_spec *spec = &ret_request->spec;

    *ret_request = rekey->launch;
    *spec = *backup_export_spec(backup);
    CLIENT_TRY(vm_extras_read(rekey->session, &rekey->old, spec, NULL));
    if (rekey->launch.spec.has_share || rekey->launch.share.is_declined) {
        spec->has_share = rekey->launch.spec.has_share;
        spec->share_key_size = rekey->launch.spec.share_key_size;
        memcpy(spec->share_key, rekey->launch.spec.share_key, sizeof spec->share_key);
    }
    if (network_key_is_withheld(session_context(rekey->session), &rekey->old)) {
        spec->settings.policy.private_network[0] = '\0';
    }
    /* The user data has run on these disks. */
    spec->boot.user_data = (struct view){0};
    /* The last step moves the schedule, together with the backups. */
    spec->schedule = (struct vm_spec_schedule){0};
    ret_request->names_restart = true;
    ret_request->stays_stopped = true;
    ret_request->needs_local_disk = !rekey->old.status->disk || !rekey->old.status->disk->shared;
    ret_request->predecessor = rekey->old.id;
    return EXIT_DONE;
}

enum exit_code rekey_foresee(struct rekey *rekey)
{
    const struct client_context *client = session_context(rekey->session);
    const struct hex_digest word = hex_digest(&rekey->old.id);
    OWN(backup_export) struct backup_export *backup = NULL;
    struct launch_source source = {.is_backup = true};
    struct vm_launch_request request;
    OWN(launch_job)
    struct launch_job launch = {.client = client, .source = &source, .request = &request};
    char path[IMAGE_PATH_SIZE], parent[IMAGE_PATH_SIZE];
    struct export_request export;

    CLIENT_TRY(image_prefix_choose(rekey, path));
    path_beside(path, ".", sizeof parent, parent);
    if (access(parent, W_OK) != 0) {
        return client_fail(client, EXIT_FAILED, "name another directory with --out",
                           "cannot write the new image to %s", parent);
    }
    CLIENT_TRY(export_open(rekey, word.text, path, &export, &backup));
    CLIENT_TRY(successor_specify(rekey, backup, &request));
    source.spec = request.spec;
    source.spec.has_share = guest_setup_has_share(rekey->old.request.guest);
    source.disk_size = request.spec.disk_size;
    return launch_foresee(rekey->session, &launch);
}

/* The VM's administrators open its disks with their own keys, so nobody needs that of the image. */
static enum exit_code image_tidy(const struct launch_job *launch)
{
    const char *path = launch->source->image.path;
    char key_path[IMAGE_PATH_SIZE];

    if (!location_folder(launch->location)) {
        images_discard(path);
        return EXIT_DONE;
    }
    client_note(launch->client, "%s is the new VM's image, so keep it", path);
    CLIENT_TRY(path_in(launch->client, path, IMAGE_KEY_FILE, key_path));
    (void)unlink(launch->record_path);
    return unlink(key_path) == 0 ? EXIT_DONE
                                 : client_fail_errno(launch->client, "remove", key_path);
}

static enum exit_code successor_make(struct rekey *rekey, const char *path)
{
    const struct client_context *client = session_context(rekey->session);
    const uint64_t generation = rekey->old.status->generation;
    const struct hex_digest word = hex_digest(&rekey->old.id);
    OWN(backup_export) struct backup_export *backup = NULL;
    OWN(launch_source) struct launch_source source = {.is_backup = true};
    struct vm_launch_request request;
    OWN(launch_job)
    struct launch_job launch = {.client = client, .source = &source, .request = &request};
    struct export_request export;
    struct backup_result result;

    CLIENT_TRY(export_open(rekey, word.text, path, &export, &backup));
    CLIENT_TRY(backup_export_write(backup, &result));
    if (result.manifest.second_disk_count != rekey->old.status->n_second_disks) {
        return client_fail(client, EXIT_FAILED, "", "cannot %s without all its data disks", what);
    }
    /* An owner may have been removed during the export. */
    CLIENT_TRY(vm_reload(rekey->session, rekey->old.id, &rekey->old));
    CLIENT_TRY(successor_specify(rekey, backup, &request));
    request.exported_generation = generation;
    CLIENT_TRY(launch_source_open(client, path, &source));
    CLIENT_TRY(launch_job_prepare(&launch));
    CLIENT_TRY(launch_perform(rekey->session, &launch));
    CLIENT_TRY(image_tidy(&launch));
    CLIENT_TRY(vm_extras_apply(rekey->session, &launch.record.vm, &request.spec));
    return vm_reload(rekey->session, launch.record.vm, &rekey->successor);
}

static enum exit_code hand_over(struct rekey *rekey)
{
    const struct client_context *client = session_context(rekey->session);
    char prefix[IMAGE_PATH_SIZE], path[IMAGE_PATH_SIZE];
    uint8_t suffix[SUFFIX_SIZE];
    enum exit_code exit_code;

    CLIENT_TRY(
        vm_shutdown_check(client,
                          &(struct vm_target){.word = hex_short(digest_view(&rekey->old.id)).text,
                                              .refuses_power_cut = true},
                          rekey->old.status, rekey->grace_ms));
    /* Each run has a directory of its own, so that its failure cannot remove another's image. */
    entropy_fill(suffix, sizeof suffix);
    CLIENT_TRY(image_prefix_choose(rekey, prefix));
    CLIENT_TRY(path_extend(client, prefix, hex_short(VIEW_OF_ARRAY(suffix)).text, path));
    CLIENT_TRY(step_send(rekey, (Tccp__VmRekey){.step = REKEY_BEGIN,
                                                .grace_ms = rekey->grace_ms,
                                                .gives_share = rekey_gives_share(rekey)}));
    client_note(client, "stopping %s ...", rekey->old.name);
    CLIENT_TRY(vm_stop(rekey, rekey->old.id));
    CLIENT_TRY(vm_reload(rekey->session, rekey->old.id, &rekey->old));
    /* The coordinator has repeated a handover that its recovery had forgotten. */
    if (rekey->old.status->rekey_phase == REKEY_OLD_REPLACED) {
        return EXIT_DONE;
    }
    if (rekey->old.status->rekey_peer.len == 0) {
        images_discard(prefix);
    }
    exit_code = successor_make(rekey, path);
    if (exit_code != EXIT_DONE) {
        images_discard(path);
        return exit_code;
    }
    CLIENT_TRY(step_send(rekey, (Tccp__VmRekey){.step = REKEY_HAND_OVER}));
    return vm_reload(rekey->session, rekey->old.id, &rekey->old);
}

/* --- the end --- */

struct vm_origin owned_vm_origin(const struct owned_vm *vm)
{
    struct vm_origin origin = {.image = vm->request.image};
    OWN(bytes) struct bytes plaintext = {0};

    if (vm_box_open(vm->secret.key, BOX_VM_ORIGIN, &vm->id, protobuf_view(vm->status->origin),
                    &plaintext) == STATUS_OK &&
        plaintext.size == sizeof origin) {
        memcpy(&origin, plaintext.data, sizeof origin);
    }
    return origin;
}

static enum status origin_seal(const struct rekey *rekey, struct bytes *ret_box)
{
    struct vm_origin origin = owned_vm_origin(&rekey->old);
    OWN(wiped_bytes) struct bytes plaintext = {0};
    OWN(secret) struct secret key = {0};
    uint8_t nonce[AEAD_NONCE_SIZE];
    struct boot_data boot;

    TRY(owned_vm_open_boot_data(&rekey->old, &plaintext, &boot));
    if (boot.user_data.size > 0) {
        origin.user_data = sha256(boot.user_data);
    }
    TRY(vm_box_key(rekey->successor.secret.key, BOX_VM_ORIGIN, &rekey->successor.id, &key));
    entropy_fill(nonce, sizeof nonce);
    return vm_box_seal(secret_view(&key), nonce, (struct view){(uint8_t *)&origin, sizeof origin},
                       ret_box);
}

/* Only the coordinator links the two VMs, and the successor gets the keys of the backups. */
static enum exit_code successor_open(struct rekey *rekey)
{
    struct digest launcher;

    CLIENT_TRY(vm_reload(rekey->session, peer_of(&rekey->old), &rekey->successor));
    launcher = sha256(bytes_view(&rekey->successor.request.guest->owners[0].key));
    if (owner_table_find(&rekey->old.owners.table, &launcher).role != OWNER_ADMIN ||
        strcmp(rekey->old.name, rekey->successor.name) != 0) {
        return client_fail(session_context(rekey->session), EXIT_UNTRUSTED, "",
                           "no present administrator of %s has launched its successor",
                           rekey->old.name);
    }
    if (rekey_gives_share(rekey) && !guest_setup_has_share(rekey->successor.request.guest)) {
        return client_fail(session_context(rekey->session), EXIT_UNTRUSTED,
                           "--cancel goes back to the old VM, and --no-share accepts the new one",
                           "the successor of %s has no key share", rekey->old.name);
    }
    return EXIT_DONE;
}

static enum exit_code finish(struct rekey *rekey)
{
    const struct client_context *client = session_context(rekey->session);
    const Tccp__VmStatus *old = rekey->old.status;
    OWN(bytes) struct bytes origin = {0}, heritage = {0};
    struct verified_proof proof;

    CLIENT_TRY(successor_open(rekey));
    if (guest_setup_has_share(rekey->successor.request.guest)) {
        CLIENT_TRY(share_service_report(rekey->session, &rekey->successor.id));
    }
    client_note(client, "starting the new VM, whose node verifies its disks ...");
    CLIENT_TRY(vm_start(rekey, &rekey->successor));
    CLIENT_TRY(client_proof_get(rekey->session, hex_digest(&rekey->successor.id).text, true,
                                rekey->launch.proof_demand, (struct digest){{0}}, &proof));
    if (!old->rekey_was_running) {
        CLIENT_TRY(vm_stop(rekey, rekey->successor.id));
    }
    CLIENT_TRY(client_check(client, what, origin_seal(rekey, &origin)));
    CLIENT_TRY(backup_heritage_make(rekey->session, &rekey->old, &rekey->successor, &heritage));
    return step_send(rekey,
                     (Tccp__VmRekey){.step = REKEY_FINISH,
                                     .keep_files = disk_is_kept(old->disk, rekey->erases_now),
                                     .origin = protobuf_data(bytes_view(&origin)),
                                     .heritage = protobuf_data(bytes_view(&heritage))});
}

enum exit_code rekey_run(struct rekey *rekey)
{
    if (rekey->old.status->rekey_phase != REKEY_OLD_REPLACED) {
        CLIENT_TRY(hand_over(rekey));
    }
    CLIENT_TRY(finish(rekey));
    name_memory_assign(rekey->session, rekey->successor.name, &rekey->successor);
    name_memory_forget(rekey->session, &rekey->old.id);
    return EXIT_DONE;
}

enum exit_code rekey_cancel(struct rekey *rekey)
{
    const Tccp__VmStatus *old = rekey->old.status;
    const bool has_run = old->rekey_phase == REKEY_OLD_REPLACED;
    const struct digest successor = peer_of(&rekey->old);
    char prefix[IMAGE_PATH_SIZE];

    CLIENT_TRY(image_prefix_choose(rekey, prefix));
    CLIENT_TRY(vm_stop(rekey, has_run ? successor : rekey->old.id));
    CLIENT_TRY(step_send(rekey, (Tccp__VmRekey){.step = REKEY_CANCEL}));
    name_memory_forget(rekey->session, &successor);
    name_memory_assign(rekey->session, rekey->old.name, &rekey->old);
    images_discard(prefix);
    return old->rekey_was_running ? vm_start(rekey, &rekey->old) : EXIT_DONE;
}
