#include "lib/client/backup/backup_catalog.h"

#include "lib/base/message.h"
#include "lib/client/backup/backup_schedule.h"
#include "lib/client/backup/backup_spec.h"
#include "lib/client/backup/bucket_choice.h"
#include "lib/protocol/vm/rekey.h"

#include <stdio.h>
#include <stdlib.h>

void backup_catalog_free(struct backup_catalog *catalog)
{
    backup_directories_free(&catalog->directories);
    owned_vm_free(&catalog->vm);
    owned_vm_free(&catalog->predecessor);
    bytes_free(&catalog->keys_file);
    bytes_free(&catalog->manifest_file);
    free(catalog->entries);
    admin_response_cleanup(&catalog->status);
}

bool backup_catalog_is_own(const struct backup_catalog *catalog, size_t place)
{
    return backup_directory_is_of(catalog->directories.at[place].path.text, &catalog->vm.id);
}

/* --- entries --- */

static struct backup_entry *entry_find(const struct backup_catalog *catalog, uint64_t time_s)
{
    for (size_t i = 0; i < catalog->count; i++) {
        if (catalog->entries[i].time_s == time_s) {
            return &catalog->entries[i];
        }
    }
    return NULL;
}

static enum exit_code entry_add(struct backup_catalog *catalog, struct backup_entry entry)
{
    struct backup_entry *entries = reallocarray(catalog->entries, catalog->count + 1, sizeof entry);
    size_t index = catalog->count;

    if (!entries) {
        return client_fail_status(catalog->client, "list the backups", STATUS_NO_MEMORY);
    }
    for (; index > 0 && entries[index - 1].time_s > entry.time_s; index--) {
        entries[index] = entries[index - 1];
    }
    entries[index] = entry;
    catalog->entries = entries;
    catalog->count++;
    return EXIT_DONE;
}

static bool is_in_transit(const struct backup_catalog *catalog, uint64_t time_s)
{
    const Tccp__VmBackups *status = catalog->status ? catalog->status->vm_backups : NULL;

    for (size_t i = 0; status && i < status->n_expired; i++) {
        if (status->expired[i] == time_s) {
            return true;
        }
    }
    return status && status->running_s == time_s;
}

static enum exit_code entries_merge(struct backup_catalog *catalog, size_t place,
                                    const struct object_list *list)
{
    for (size_t i = 0; i < catalog->count; i++) {
        catalog->entries[i].is_missing |= catalog->entries[i].place == place;
    }
    for (size_t i = 0; i < list->count; i++) {
        struct backup_entry *entry;
        uint64_t time_s;

        if (!backup_name_parse(list->entries[i].name, &time_s) || is_in_transit(catalog, time_s)) {
            continue;
        }
        /* Until the VM's key is known, any of the backups with one time may be the real one. */
        entry = catalog->directories.lineage.count > 0 ? entry_find(catalog, time_s) : NULL;
        if (!entry) {
            CLIENT_TRY(entry_add(catalog, (struct backup_entry){time_s, .place = place}));
        } else if (entry->place == place ||
                   (!entry->record && !backup_catalog_is_own(catalog, entry->place))) {
            entry->place = place;
            entry->is_missing = false;
        }
    }
    return EXIT_DONE;
}

/* A real backup of a predecessor is older than the VM's own, and the coordinator has recorded it.
 */
static bool is_suspect(const struct backup_catalog *catalog, const struct backup_entry *entry)
{
    bool is_unexpected = catalog->directories.at[0].is_recorded;

    if (entry->record || backup_catalog_is_own(catalog, entry->place)) {
        return false;
    }
    for (const struct backup_entry *older = catalog->entries; older < entry; older++) {
        is_unexpected |= backup_catalog_is_own(catalog, older->place);
    }
    return is_unexpected;
}

/* --- manifests --- */

/* The manifest's keys are not authenticated yet, but the lineage is. */
static enum status predecessor_open(struct backup_catalog *catalog,
                                    const struct backup_maker *maker)
{
    const struct backup_lineage *lineage = &catalog->directories.lineage;
    const struct disk_keys keys = catalog->keys;
    struct owned_vm *vm = &catalog->predecessor;
    struct owner_list initial;
    struct refusal refusal;

    owned_vm_free(vm);
    *vm = (struct owned_vm){.id = maker->id, .name = vm->request.name};
    TRY(vm_secret_make((struct view){maker->nonce, VM_NONCE_SIZE},
                       VIEW_OF_ARRAY(lineage->vm_keys[maker - lineage->at]), (struct view){0},
                       &vm->secret));
    TRY(launch_request_parse(keys.request, &vm->request, &refusal));
    TRY(launch_request_authenticate(&vm->request, &keys.scope, &vm->id, vm->secret.nonce,
                                    &refusal));
    if (!vm->request.guest) {
        return STATUS_MALFORMED;
    }
    vm->scope = keys.scope;
    initial = owner_list_of_launch(&vm->id, vm->request.guest);
    return owner_list_verify(keys.owner_list, &initial, &keys.scope.perimeter_id, &vm->owners,
                             &refusal);
}

static struct phrase manifest_path(const struct backup_catalog *catalog, uint64_t time_s)
{
    return backup_directories_path(&catalog->directories, backup_name_of(time_s).text,
                                   BACKUP_MANIFEST_FILE);
}

enum status backup_catalog_read(struct backup_catalog *catalog, uint64_t time_s,
                                Tccp__VmBackupManifest **ret_manifest, struct refusal *ret_refusal)
{
    struct backup_directories *directories = &catalog->directories;
    const struct backup_maker *maker =
        backup_lineage_find(&directories->lineage, directories->path.text);
    struct view file, box;

    if (catalog->manifest_file.size == 0) {
        TRY(bytes_new(BACKUP_MANIFEST_SIZE_MAX, &catalog->manifest_file));
    }
    TRY(backup_location_read(&directories->location, manifest_path(catalog, time_s).text,
                             &catalog->manifest_file, &file, ret_refusal));
    catalog->maker = maker == directories->lineage.at ? &catalog->vm : &catalog->predecessor;
    if (!maker || backup_manifest_split(file, &catalog->keys, &box) != STATUS_OK ||
        (catalog->maker != &catalog->vm && predecessor_open(catalog, maker) != STATUS_OK)) {
        return STATUS_UNTRUSTED;
    }
    return backup_manifest_open(file, (struct view){maker->key, VM_KEY_SIZE}, &maker->id, time_s,
                                ret_manifest);
}

/* A successor without a share inherits only T, because the coordinator can read its lineage. */
enum exit_code backup_catalog_unlock(struct backup_catalog *catalog)
{
    struct owned_vm *vm = &catalog->predecessor;
    struct refusal refusal;

    if (catalog->maker != vm ||
        guest_setup_check_key(vm->request.guest, &vm->id, vm->secret.key) == STATUS_OK) {
        return EXIT_DONE;
    }
    vm_secret_free(&vm->secret);
    vm->owner = catalog->query->identity;
    if (owned_vm_open_secret(vm, &vm->scope, catalog->keys.owner_list, &refusal) == STATUS_OK) {
        return EXIT_DONE;
    }
    refusal = refusal_make(REFUSAL_NOT_AUTHORIZED,
                           "its VM had a key share, and a later VM without one has no key for it");
    return client_refuse_with(catalog->client, "open the backup", &refusal,
                              "use the --identity of an administrator of that time");
}

enum exit_code backup_catalog_load(struct backup_catalog *catalog, uint64_t time_s,
                                   Tccp__VmBackupManifest **ret_manifest)
{
    struct refusal refusal;
    const enum status status = backup_catalog_read(catalog, time_s, ret_manifest, &refusal);

    return backup_location_report_file(&catalog->directories.location,
                                       manifest_path(catalog, time_s).text, status, &refusal);
}

enum exit_code backup_catalog_select(struct backup_catalog *catalog, uint64_t time_s,
                                     Tccp__VmBackupManifest **ret_manifest)
{
    const struct backup_query *query = catalog->query;

    for (size_t i = catalog->count; i-- > 0;) {
        const struct backup_entry *entry = &catalog->entries[i];
        struct refusal refusal;
        enum status status;

        if (time_s != 0 ? entry->time_s != time_s : is_suspect(catalog, entry)) {
            continue;
        }
        CLIENT_TRY(backup_directories_enter(&catalog->directories, entry->place));
        status = backup_catalog_read(catalog, entry->time_s, ret_manifest, &refusal);
        if (status != STATUS_NOT_FOUND || entry->record || time_s != 0) {
            return backup_location_report_file(&catalog->directories.location,
                                               manifest_path(catalog, entry->time_s).text, status,
                                               &refusal);
        }
        client_alert(query->client, "backup-incomplete",
                     "the newer backup %s is skipped, because it has no manifest",
                     backup_name_of(entry->time_s).text);
    }
    if (time_s == 0) {
        return client_fail(query->client, EXIT_NOT_FOUND, "`tccpctl vm backup create` makes one",
                           "%s has no backup yet", query->word);
    }
    return client_fail(query->client, EXIT_NOT_FOUND,
                       "`tccpctl vm backup list` shows those that it has", "%s has no backup %s",
                       query->word, backup_name_of(time_s).text);
}

/* --- listing --- */

/* Whether the directory that was entered holds backups, of which none is known to be the VM's. */
static bool is_foreign(struct backup_catalog *catalog, const struct object_list *list)
{
    bool has_backups = false;

    for (size_t i = 0; i < list->count; i++) {
        OWN(message) Tccp__VmBackupManifest *manifest = NULL;
        struct refusal refusal;
        uint64_t time_s;

        if (backup_name_parse(list->entries[i].name, &time_s)) {
            if (backup_catalog_read(catalog, time_s, &manifest, &refusal) == STATUS_OK) {
                return false;
            }
            has_backups = true;
        }
    }
    return has_backups;
}

/* With a recorded directory, it also finds the others at its destination, which a recovery may have
 * forgotten. */
static enum exit_code place_scan(struct backup_catalog *catalog, size_t place, bool is_impatient)
{
    struct backup_directories *directories = &catalog->directories;
    struct backup_directory *directory = &directories->at[place];
    OWN(object_list) struct object_list list = {0};

    CLIENT_TRY(backup_directories_list(directories, place, is_impatient, &list));
    if (directory->is_unlisted) {
        return EXIT_DONE;
    }
    directory->is_foreign = !directory->is_recorded && directories->lineage.count > 0 &&
                            !backup_catalog_is_own(catalog, place) && is_foreign(catalog, &list);
    CLIENT_TRY(directory->is_foreign ? EXIT_DONE : entries_merge(catalog, place, &list));
    return directory->is_recorded ? backup_directories_search(directories) : EXIT_DONE;
}

/* Another administrator's directory cannot be listed. It names its last backup, whose manifest
 * leads to the rest of a chain that a recovery has forgotten. */
static enum exit_code latest_chain_scan(struct backup_catalog *catalog, size_t place)
{
    uint64_t time_s;

    CLIENT_TRY(backup_directories_latest(&catalog->directories, place, &time_s));
    for (unsigned i = 0; i < BACKUP_FULL_EVERY_MAX; i++) {
        OWN(message) Tccp__VmBackupManifest *manifest = NULL;
        struct refusal refusal;
        enum status status;

        if (time_s == 0 || entry_find(catalog, time_s) || is_in_transit(catalog, time_s)) {
            break;
        }
        status = backup_catalog_read(catalog, time_s, &manifest, &refusal);
        if (status != STATUS_OK) {
            backup_directories_warn_if_unread(&catalog->directories, place, status, &refusal);
            break;
        }
        CLIENT_TRY(entry_add(catalog, (struct backup_entry){time_s, .place = place}));
        time_s = manifest->base_s;
    }
    return EXIT_DONE;
}

/* Only the present destination is worth a long wait, and only if it has the newest backup. */
static enum exit_code places_scan(struct backup_catalog *catalog)
{
    const struct backup_directories *directories = &catalog->directories;
    const struct digest present = directories->at[0].id;
    const size_t newest = catalog->count > 0 ? catalog->entries[catalog->count - 1].place : 0;
    const bool has_moved = !digest_equal(&directories->at[newest].id, &present);
    const bool skips_earlier = catalog->query->is_for_one && catalog->query->time_s == 0;

    for (size_t i = 0; i < directories->count; i++) {
        const bool is_earlier = !digest_equal(&directories->at[i].id, &present);

        if (directories->at[i].is_unlisted || (is_earlier && skips_earlier)) {
            continue;
        }
        CLIENT_TRY(backup_directories_is_others(directories, i)
                       ? latest_chain_scan(catalog, i)
                       : place_scan(catalog, i, is_earlier || has_moved));
    }
    return EXIT_DONE;
}

/* --- a VM that has a plan --- */

/* The coordinator numbers the present place 0, and the earlier ones from 1. */
static enum exit_code recorded_place_add(struct backup_catalog *catalog, uint32_t number,
                                         const Tccp__VmBackupPlace *recorded)
{
    const Tccp__VmBackups *status = catalog->status->vm_backups;
    struct backup_directory directory = {.destination = protobuf_view(recorded->destination),
                                         .is_recorded = true};
    size_t place;

    if (!message_digest(recorded->id, &directory.id) ||
        !backup_directory_is_valid(recorded->directory)) {
        return client_fail_status(catalog->client, "list the backups", STATUS_MALFORMED);
    }
    (void)snprintf(directory.path.text, sizeof directory.path.text, "%s", recorded->directory);
    CLIENT_TRY(backup_directories_add(&catalog->directories, &directory, &place));
    for (size_t i = 0; i < status->n_kept; i++) {
        const Tccp__VmBackupEntry *kept = status->kept[i];

        if (kept->place == number) {
            CLIENT_TRY(
                entry_add(catalog, (struct backup_entry){kept->time_s, place, .record = kept}));
        }
    }
    return EXIT_DONE;
}

static enum exit_code planned_open(struct backup_catalog *catalog)
{
    const Tccp__VmBackups *status = catalog->status->vm_backups;

    CLIENT_TRY(recorded_place_add(catalog, 0,
                                  &(Tccp__VmBackupPlace){.id = status->plan->place,
                                                         .destination = status->plan->destination,
                                                         .directory = status->directory}));
    for (uint32_t i = 0; i < status->n_earlier; i++) {
        CLIENT_TRY(recorded_place_add(catalog, i + 1, status->earlier[i]));
    }
    /* A backup that is named and recorded needs no listing, so no other destination can delay it.
     */
    return entry_find(catalog, catalog->query->time_s) ? EXIT_DONE : places_scan(catalog);
}

/* --- any other VM --- */

static enum exit_code lineage_open(struct backup_catalog *catalog, struct view box)
{
    return client_check(
        catalog->client, "open the keys of the VM's predecessors",
        backup_lineage_open(box, owned_vm_holder(&catalog->vm), &catalog->directories.lineage));
}

static enum exit_code lineage_find(struct backup_catalog *catalog)
{
    CLIENT_TRY(lineage_open(catalog, (struct view){0}));
    for (size_t i = catalog->count; i-- > 0;) {
        OWN(message) Tccp__VmBackupManifest *manifest = NULL;
        struct refusal refusal;

        CLIENT_TRY(backup_directories_enter(&catalog->directories, catalog->entries[i].place));
        if (backup_catalog_read(catalog, catalog->entries[i].time_s, &manifest, &refusal) ==
            STATUS_OK) {
            struct vm_settings settings = {.name = ""};

            ASSERT(manifest);
            (void)!backup_spec_settings(catalog->maker, &catalog->keys, manifest, &settings);
            catalog->newest_name = phrase_of("%s", settings.name);
            return lineage_open(catalog, protobuf_view(manifest->predecessors));
        }
    }
    return EXIT_DONE;
}

/* The directories that match the word lead to the VM's key, and that to all the others. */
static enum exit_code unplanned_open(struct backup_catalog *catalog)
{
    struct backup_directories *directories = &catalog->directories;
    const bool exists = catalog->status != NULL;
    bool is_contested = false;
    size_t matched_count;

    CLIENT_TRY(backup_directories_search(directories));
    matched_count = directories->count;
    if (matched_count == 0 && exists) {
        return client_fail(catalog->client, EXIT_NOT_FOUND,
                           "`tccpctl vm backup create` makes one, and `vm backup schedule` regular "
                           "ones; name an earlier destination with --from",
                           "%s has no backup yet", catalog->query->word);
    }
    CLIENT_TRY(matched_count > 0 ? places_scan(catalog) : backup_directories_fail(directories));
    CLIENT_TRY(exists ? EXIT_DONE
                      : backup_key_find(directories, catalog->entries, catalog->count,
                                        &catalog->keys_file, &catalog->vm));
    CLIENT_TRY(lineage_find(catalog));
    catalog->count = 0;
    CLIENT_TRY(backup_directories_search(directories));
    CLIENT_TRY(places_scan(catalog));
    for (size_t i = 0; i < matched_count; i++) {
        struct backup_directory *directory = &directories->at[i];

        if (directory->is_foreign) {
            return backup_directories_fail(directories);
        }
        directory->is_foreign = !backup_lineage_find(&directories->lineage, directory->path.text);
        is_contested |= !directory->is_foreign && !backup_catalog_is_own(catalog, i);
    }
    return exists ? EXIT_DONE : backup_launcher_confirm(catalog->query, &catalog->vm, is_contested);
}

/* The search continues among the caller's deleted VMs, but a shared VM may be what was meant. */
static void shared_vm_suggest(const struct backup_query *query, const Tccp__VmsReply *vms)
{
    for (size_t i = 0; i < vms->n_vms; i++) {
        const Tccp__VmStatus *vm = vms->vms[i];

        if (strcmp(vm->name, query->word) == 0 && !vm_is_in(vm, WIRE_VM_DELETED)) {
            client_alert(query->client, "shared-vm-not-meant",
                         "%s has a VM %s; if you know that key and mean its VM, use --owner %s",
                         listed_owner_text(vm_listed_owner(vm)).text, vm->name,
                         hex_short(vm_listed_owner(vm).key_id).text);
            return;
        }
    }
}

/* `status` stays NULL unless the word means a VM that exists. */
static enum exit_code live_vm_open(struct backup_catalog *catalog)
{
    const struct backup_query *query = catalog->query;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *listed;
    struct digest old;

    CLIENT_TRY(vm_look_up_if_any(query->session, query->word, false, &response, &listed));
    if (!listed || vm_is_in(listed, WIRE_VM_DELETED)) {
        if (response) {
            shared_vm_suggest(query, response->vms);
        }
        return EXIT_DONE;
    }
    /* The old VM has the backups until the last step of a rekey. */
    if (listed->rekey_phase == REKEY_NEW_ACTIVE && message_digest(listed->rekey_peer, &old)) {
        CLIENT_TRY(vm_owner_open_by_id(query->session, &old, &catalog->vm));
    } else {
        CLIENT_TRY(vm_owner_open(query->session, query->word, &catalog->vm));
    }
    CLIENT_TRY(backup_status_ask(query->session, &catalog->vm.id, &catalog->status));
    return lineage_open(catalog, protobuf_view(catalog->status->vm_backups->predecessors));
}

enum exit_code backup_catalog_open(const struct backup_query *query, struct backup_catalog *catalog)
{
    catalog->client = query->client;
    catalog->query = catalog->directories.query = query;
    CLIENT_TRY(query->from ? EXIT_DONE : live_vm_open(catalog));
    /* The search for a directory goes by name, and would find the caller's own VM instead. */
    if (!catalog->status && query->client->owner) {
        return client_fail(query->client, EXIT_NOT_FOUND,
                           "leave out --owner, and name the backups of a deleted VM by its id",
                           "--owner selects only a VM that exists, and not with --from");
    }
    CLIENT_TRY(catalog->status && catalog->status->vm_backups->plan ? planned_open(catalog)
                                                                    : unplanned_open(catalog));
    for (size_t i = 0; i < catalog->count; i++) {
        if (is_suspect(catalog, &catalog->entries[i])) {
            client_alert(query->client, "backup-suspect",
                         "the backup %s is under a key that `vm rekey` has replaced, and may be "
                         "forged; it is used only if you name it",
                         backup_name_of(catalog->entries[i].time_s).text);
        }
    }
    return EXIT_DONE;
}
