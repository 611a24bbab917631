#include "lib/client/backup/backup_catalog.h"

#include "lib/base/message.h"
#include "lib/client/backup/backup_schedule.h"

#include <stdio.h>
#include <stdlib.h>

void backup_catalog_free(struct backup_catalog *catalog)
{
    backup_location_free(&catalog->location);
    owned_vm_free(&catalog->vm);
    bytes_free(&catalog->keys_file);
    free(catalog->entries);
}

struct phrase backup_catalog_path(const struct backup_catalog *catalog, const char *directory,
                                  const char *name)
{
    return phrase_of("%s/%s%s%s", catalog->directory.text, directory, *name ? "/" : "", name);
}

static struct phrase manifest_path(const struct backup_catalog *catalog, uint64_t time_s)
{
    return backup_catalog_path(catalog, backup_name_of(time_s).text, BACKUP_MANIFEST_FILE);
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

static int entries_compare(const void *one, const void *other)
{
    const struct backup_entry *left = one, *right = other;

    return (left->time_s > right->time_s) - (left->time_s < right->time_s);
}

static bool is_in_transit(const Tccp__VmBackups *status, uint64_t time_s)
{
    for (size_t i = 0; i < status->n_expired; i++) {
        if (status->expired[i] == time_s) {
            return true;
        }
    }
    return status->running_s == time_s;
}

/* `list` is NULL if the destination cannot be listed. */
static enum exit_code entries_merge(struct backup_catalog *catalog, const Tccp__VmBackups *status,
                                    const struct object_list *list)
{
    catalog->entries =
        calloc(status->n_kept + (list ? list->count : 0) + 1, sizeof *catalog->entries);
    if (!catalog->entries) {
        return client_fail_status(catalog->client, "list the backups", STATUS_NO_MEMORY);
    }
    for (size_t i = 0; i < status->n_kept; i++) {
        const Tccp__VmBackupEntry *kept = status->kept[i];

        catalog->entries[catalog->count++] =
            (struct backup_entry){kept->time_s, kept->stored_size, kept->is_full,
                                  .is_recorded = true, .is_missing = list};
    }
    for (size_t i = 0; list && i < list->count; i++) {
        struct backup_entry *entry;
        uint64_t time_s;

        if (!backup_name_parse(list->entries[i].name, &time_s) || is_in_transit(status, time_s)) {
            continue;
        }
        entry = entry_find(catalog, time_s) ?: &catalog->entries[catalog->count++];
        entry->time_s = time_s;
        entry->is_missing = false;
    }
    qsort(catalog->entries, catalog->count, sizeof *catalog->entries, entries_compare);
    return EXIT_DONE;
}

/* --- a VM that has a plan --- */

static enum exit_code planned_open(struct backup_catalog *catalog, const Tccp__VmBackups *status)
{
    OWN(object_list) struct object_list list = {0};
    struct refusal refusal;
    enum status listed;

    CLIENT_TRY(backup_plan_open(catalog->query->session, &catalog->vm, status, &catalog->location));
    (void)snprintf(catalog->directory.text, sizeof catalog->directory.text, "%s",
                   status->directory);
    /* In the image store, only the owner whose directory it is may list it. */
    if (status->plan->destination.len == 0 &&
        !view_equal(protobuf_view(status->plan->place),
                    digest_view(&catalog->location.store.customer))) {
        return entries_merge(catalog, status, NULL);
    }
    listed = backup_location_list(&catalog->location, status->directory, &list, &refusal);
    if (listed == STATUS_REFUSED) {
        client_warn(catalog->client, "backups-not-listed",
                    "%s cannot be listed (%s), so only the coordinator's record counts",
                    backup_location_show(&catalog->location, status->directory).text,
                    refusal.detail);
        return entries_merge(catalog, status, NULL);
    }
    CLIENT_TRY(
        backup_location_report(&catalog->location, "list", status->directory, listed, &refusal));
    return entries_merge(catalog, status, &list);
}

/* *ret_status stays NULL unless the word means a VM that exists. */
static enum exit_code live_vm_open(struct client_session *session, const char *word,
                                   struct owned_vm *vm, Tccp__AdminResponse **ret_status)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *listed;

    CLIENT_TRY(vm_look_up_if_any(session, word, false, &response, &listed));
    if (!listed || vm_is_in(listed, WIRE_VM_DELETED)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(vm_owner_open(session, word, vm));
    return backup_status_ask(session, &vm->id, ret_status);
}

/* --- any other VM --- */

/* Leaves the root of all VMs' directories in catalog->directory. */
static enum exit_code root_open(struct backup_catalog *catalog)
{
    const struct backup_query *query = catalog->query;
    struct store_client *store = &catalog->location.store;

    if (query->from) {
        return backup_location_open(catalog->client, query->from, &catalog->location);
    }
    CLIENT_TRY(store_client_open(query->session, store));
    catalog->directory = backup_store_root(&store->customer);
    return store_client_has_login(store)
               ? EXIT_DONE
               : client_fail(
                     catalog->client, EXIT_NOT_FOUND, "name the bucket with --from",
                     "the coordinator knows of no such backups, and you have no login to an "
                     "image store");
}

static bool list_has(const struct object_list *list, const char *name)
{
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->entries[i].name, name) == 0) {
            return true;
        }
    }
    return false;
}

/* --from may also name a customer's directory of the image store. */
static enum exit_code root_list(struct backup_catalog *catalog, struct object_list *list)
{
    char *root = catalog->directory.text;
    struct refusal refusal;
    enum status status = backup_location_list(&catalog->location, root, list, &refusal);

    if (status == STATUS_OK && !*root && list_has(list, BACKUP_STORE_DIRECTORY)) {
        bool has_vms = false;

        for (size_t i = 0; i < list->count; i++) {
            has_vms |= backup_directory_matches(list->entries[i].name, "");
        }
        if (!has_vms) {
            list->count = 0;
            memcpy(root, BACKUP_STORE_DIRECTORY, sizeof BACKUP_STORE_DIRECTORY);
            status = backup_location_list(&catalog->location, root, list, &refusal);
        }
    }
    return backup_location_report(&catalog->location, "list", root, status, &refusal);
}

enum exit_code backup_catalog_list_vms(const struct client_context *client,
                                       const struct backup_query *query,
                                       struct backup_catalog *catalog, struct object_list *list)
{
    size_t count = 0;

    catalog->client = client;
    catalog->query = query;
    CLIENT_TRY(root_open(catalog));
    CLIENT_TRY(root_list(catalog, list));
    for (size_t i = 0; i < list->count; i++) {
        if (backup_directory_matches(list->entries[i].name, catalog->vm.status
                                                                ? hex_digest(&catalog->vm.id).text
                                                                : query->word)) {
            list->entries[count++] = list->entries[i];
        }
    }
    list->count = count;
    return EXIT_DONE;
}

static enum exit_code directory_find(struct backup_catalog *catalog)
{
    const struct backup_query *query = catalog->query;
    OWN(object_list) struct object_list list = {0};
    struct object_path root;

    CLIENT_TRY(backup_catalog_list_vms(catalog->client, query, catalog, &list));
    root = catalog->directory;
    if (list.count == 0 && catalog->vm.status) {
        return client_fail(catalog->client, EXIT_NOT_FOUND,
                           "`tccpctl vm backup create` makes one, and `vm backup schedule` regular "
                           "ones; name an earlier destination with --from",
                           "%s has no backup yet", query->word);
    }
    if (list.count != 1) {
        return client_fail(catalog->client, list.count == 0 ? EXIT_NOT_FOUND : EXIT_FAILED,
                           query->from
                               ? "`tccpctl vm backup list` with the same options, and without a "
                                 "name, shows the VMs and their ids"
                               : "`tccpctl vm backup list` shows the VMs there and their ids; "
                                 "name another bucket with --from",
                           list.count == 0 ? "%s has no backups of %s"
                                           : "%s has backups of several VMs named %s: use an id",
                           backup_location_show(&catalog->location, root.text).text, query->word);
    }
    (void)snprintf(catalog->directory.text, sizeof catalog->directory.text, "%.80s%s%s", root.text,
                   *root.text ? "/" : "", list.entries[0].name);
    return EXIT_DONE;
}

/* STATUS_DENIED: somebody else has launched it. */
static enum status keys_open(struct backup_catalog *catalog, struct view file)
{
    const struct backup_query *query = catalog->query;
    const char *id = strrchr(catalog->directory.text, '.') + 1;
    OWN(owned_vm) struct owned_vm vm = {.owner = query->identity};
    struct refusal refusal;
    struct disk_keys keys;
    struct view box, launcher;

    if (backup_manifest_split(file, &keys, &box) != STATUS_OK ||
        strcmp(hex_short(digest_view(&keys.vm)).text, id) != 0 ||
        launch_request_parse(keys.request, &vm.request, &refusal) != STATUS_OK ||
        !vm.request.guest) {
        return STATUS_UNTRUSTED;
    }
    launcher = bytes_view(&vm.request.guest->owners[0].key);
    if (!view_equal(launcher, private_key_spki(query->identity)) &&
        !(query->launched_by && view_equal(launcher, public_key_spki(query->launched_by)))) {
        return STATUS_DENIED;
    }
    vm.id = keys.vm;
    vm.scope = keys.scope;
    if (owned_vm_open_secret(&vm, &keys.scope, keys.owner_list, &refusal) != STATUS_OK) {
        return view_equal(launcher, private_key_spki(query->identity)) ? STATUS_UNTRUSTED
                                                                       : STATUS_DENIED;
    }
    catalog->vm = TAKE(vm);
    catalog->vm.name = catalog->vm.request.name;
    return STATUS_OK;
}

/* The key is the same in all backups, and the newest one knows the most owners. */
static enum exit_code key_find(struct backup_catalog *catalog)
{
    enum status failure = STATUS_NOT_FOUND;
    uint64_t failed_s = 0;
    struct refusal refusal;

    CLIENT_TRY(client_check(catalog->client, "read the backups",
                            bytes_new(BACKUP_MANIFEST_SIZE_MAX, &catalog->keys_file)));
    for (size_t i = catalog->count; i-- > 0;) {
        const struct phrase path = manifest_path(catalog, catalog->entries[i].time_s);
        struct view file;
        enum status status = backup_location_read(&catalog->location, path.text,
                                                  &catalog->keys_file, &file, &refusal);

        status = status == STATUS_OK ? keys_open(catalog, file) : status;
        if (status == STATUS_OK || status == STATUS_REFUSED || status == STATUS_CLOSED) {
            return backup_location_report(&catalog->location, "read", path.text, status, &refusal);
        }
        if (failure == STATUS_NOT_FOUND) {
            failure = status;
            failed_s = catalog->entries[i].time_s;
        }
    }
    if (failure == STATUS_DENIED) {
        refusal = refusal_make(REFUSAL_NOT_AUTHORIZED, "%s",
                               catalog->query->launched_by
                                   ? "your identity did not administer that VM, or the key of "
                                     "--launched-by did not launch it"
                                   : "your identity did not launch that VM");
        return client_refuse_with(
            catalog->client, "open the backups", &refusal,
            "use the --identity that did, or an administrator's together with "
            "--launched-by and the public key that did");
    }
    return failure != STATUS_NOT_FOUND
               ? backup_location_report_file(
                     &catalog->location, manifest_path(catalog, failed_s).text, failure, &refusal)
               : client_fail(
                     catalog->client, EXIT_NOT_FOUND, "", "%s holds no complete backup",
                     backup_location_show(&catalog->location, catalog->directory.text).text);
}

enum exit_code backup_catalog_open(const struct client_context *client,
                                   const struct backup_query *query, struct backup_catalog *catalog)
{
    OWN(admin_response) Tccp__AdminResponse *status = NULL;
    OWN(object_list) struct object_list list = {0};
    const char *directory = catalog->directory.text;
    struct refusal refusal;

    catalog->client = client;
    catalog->query = query;
    if (!query->from) {
        CLIENT_TRY(live_vm_open(query->session, query->word, &catalog->vm, &status));
    }
    /* The search for a directory goes by name, and would find the caller's own VM instead. */
    if (!status && client->owner) {
        return client_fail(client, EXIT_NOT_FOUND,
                           "leave out --owner, and name the backups of a deleted VM by its id",
                           "--owner selects only a VM that exists, and not with --from");
    }
    if (status && status->vm_backups->plan) {
        return planned_open(catalog, status->vm_backups);
    }
    CLIENT_TRY(directory_find(catalog));
    CLIENT_TRY(backup_location_report(
        &catalog->location, "list", directory,
        backup_location_list(&catalog->location, directory, &list, &refusal), &refusal));
    CLIENT_TRY(entries_merge(catalog, &(Tccp__VmBackups)TCCP__VM_BACKUPS__INIT, &list));
    return status ? EXIT_DONE : key_find(catalog);
}

/* --- manifests --- */

enum status backup_catalog_try(struct backup_catalog *catalog, uint64_t time_s,
                               Tccp__VmBackupManifest **ret_manifest, struct refusal *ret_refusal)
{
    OWN(bytes) struct bytes buffer = {0};
    struct view file;

    TRY(bytes_new(BACKUP_MANIFEST_SIZE_MAX, &buffer));
    TRY(backup_location_read(&catalog->location, manifest_path(catalog, time_s).text, &buffer,
                             &file, ret_refusal));
    return backup_manifest_open(file, catalog->vm.secret.key, &catalog->vm.id, time_s,
                                ret_manifest);
}

enum exit_code backup_catalog_load(struct backup_catalog *catalog, uint64_t time_s,
                                   Tccp__VmBackupManifest **ret_manifest)
{
    enum status status = STATUS_NOT_FOUND;
    struct refusal refusal;

    if (time_s != 0) {
        status = backup_catalog_try(catalog, time_s, ret_manifest, &refusal);
    }
    for (size_t i = catalog->count; time_s == 0 && i-- > 0;) {
        const struct backup_entry *entry = &catalog->entries[i];

        status = backup_catalog_try(catalog, entry->time_s, ret_manifest, &refusal);
        if (status != STATUS_NOT_FOUND || entry->is_recorded) {
            time_s = entry->time_s;
        } else {
            client_alert(catalog->client, "backup-incomplete",
                         "the newer backup %s is skipped, because it has no manifest",
                         backup_name_of(entry->time_s).text);
        }
    }
    if (time_s == 0) {
        return client_fail(catalog->client, EXIT_NOT_FOUND, "`tccpctl vm backup create` makes one",
                           "%s has no backup yet", catalog->query->word);
    }
    return backup_location_report_file(&catalog->location, manifest_path(catalog, time_s).text,
                                       status, &refusal);
}

/* --- deleting --- */

/* A directory keeps the name that its VM had at first, and that may be another VM's by now. */
static enum exit_code meaning_check(struct backup_catalog *catalog, const struct owned_vm *vm)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *listed;

    CLIENT_TRY(vm_look_up_if_any(catalog->query->session, catalog->query->word, false, &response,
                                 &listed));
    return listed && view_equal(protobuf_view(listed->vm), digest_view(&vm->id))
               ? EXIT_DONE
               : client_fail(catalog->client, EXIT_FAILED,
                             phrase_of("if you mean those, name the VM by its id, %s",
                                       hex_short(digest_view(&vm->id)).text)
                                 .text,
                             "nothing was deleted: the backups named %s are those of the VM %s",
                             catalog->query->word, vm->name);
}

/* Two URLs can name the same bucket. */
static enum exit_code current_check(const struct backup_catalog *catalog,
                                    const Tccp__VmBackups *backups)
{
    for (size_t i = 0; i < catalog->count; i++) {
        bool is_current = catalog->entries[i].time_s == backups->running_s;

        for (size_t j = 0; j < backups->n_kept; j++) {
            is_current |= catalog->entries[i].time_s == backups->kept[j]->time_s;
        }
        if (is_current) {
            return client_fail(
                catalog->client, EXIT_FAILED,
                "remove an older or a copied backup with the bucket's own tools, or "
                "leave out --from to delete all of them",
                "nothing was deleted: that directory holds the VM's current backup %s",
                backup_name_of(catalog->entries[i].time_s).text);
        }
    }
    return EXIT_DONE;
}

/* Otherwise the next increment would continue a backup that is gone. */
static enum exit_code plan_forget(struct backup_catalog *catalog)
{
    const struct store_client *store = &catalog->location.store;
    const struct digest place =
        store->session ? store->customer : sha256(view_string(store->config.url));
    struct client_session *session = catalog->query->session;
    OWN(admin_response) Tccp__AdminResponse *status = NULL;
    OWN(owned_vm) struct owned_vm vm = {0};
    const Tccp__VmBackups *backups;

    session_begin_anew(session);
    CLIENT_TRY(live_vm_open(session, hex_digest(&catalog->vm.id).text, &vm, &status));
    backups = status ? status->vm_backups : NULL;
    CLIENT_TRY(status ? meaning_check(catalog, &vm) : EXIT_DONE);
    if (!backups || !backups->plan) {
        return EXIT_DONE;
    }
    if (view_equal(protobuf_view(backups->plan->place), digest_view(&place))) {
        return backup_schedule_forget(session, &vm.id);
    }
    return catalog->query->from
               ? current_check(catalog, backups)
               : client_fail(catalog->client, EXIT_DENIED,
                             "ask that owner to delete them, or choose another destination with "
                             "`tccpctl vm backup schedule --to`",
                             "the backups are in another owner's directory of the image store");
}

static enum exit_code directory_remove(struct backup_catalog *catalog, const char *path)
{
    struct refusal refusal;

    return backup_location_report(
        &catalog->location, "remove", path,
        objects_remove_directory(catalog->location.store.objects, path, &refusal), &refusal);
}

enum exit_code backup_catalog_delete(struct backup_catalog *catalog)
{
    const char *directory = catalog->directory.text;
    OWN(object_list) struct object_list list = {0};
    struct refusal refusal;

    ASSERT(!catalog->location.directory);
    CLIENT_TRY(plan_forget(catalog));
    CLIENT_TRY(backup_location_report(
        &catalog->location, "list", directory,
        backup_location_list(&catalog->location, directory, &list, &refusal), &refusal));
    /* The backups go last, because the command finds the VM's key in them if it has to be repeated.
     */
    CLIENT_TRY(
        directory_remove(catalog, backup_catalog_path(catalog, BACKUP_IMAGE_DIRECTORY, "").text));
    for (size_t i = list.count; i-- > 0;) {
        uint64_t time_s;

        if (backup_name_parse(list.entries[i].name, &time_s)) {
            CLIENT_TRY(directory_remove(
                catalog, backup_catalog_path(catalog, list.entries[i].name, "").text));
        }
    }
    return directory_remove(catalog, directory);
}
