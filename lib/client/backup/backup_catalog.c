#include "lib/client/backup/backup_catalog.h"

#include "lib/base/message.h"
#include "lib/client/backup/backup_schedule.h"

#include <libgen.h>
#include <stdio.h>
#include <stdlib.h>

void backup_catalog_free(struct backup_catalog *catalog)
{
    backup_location_free(&catalog->location);
    owned_vm_free(&catalog->vm);
    bytes_free(&catalog->keys_file);
    free(catalog->entries);
    free(catalog->places);
    admin_response_cleanup(&catalog->status);
    backup_lineage_wipe(&catalog->lineage);
    owned_vm_free(&catalog->predecessor);
    bytes_free(&catalog->manifest_file);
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

static enum exit_code entry_add(struct backup_catalog *catalog, struct backup_entry entry)
{
    struct backup_entry *entries = reallocarray(catalog->entries, catalog->count + 1, sizeof entry);

    if (!entries) {
        return client_fail_status(catalog->client, "list the backups", STATUS_NO_MEMORY);
    }
    catalog->entries = entries;
    entries[catalog->count++] = entry;
    return EXIT_DONE;
}

static void entries_sort(struct backup_catalog *catalog)
{
    if (catalog->count > 0) {
        qsort(catalog->entries, catalog->count, sizeof *catalog->entries, entries_compare);
    }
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
        entry = entry_find(catalog, time_s);
        if (!entry) {
            CLIENT_TRY(entry_add(catalog, (struct backup_entry){time_s, .place = place}));
        } else if (entry->place == place) {
            entry->is_missing = false;
        }
    }
    return EXIT_DONE;
}

/* --- places --- */

/* Returns place_count if the catalog does not have it. */
static size_t place_find(const struct backup_catalog *catalog, const struct catalog_place *place)
{
    size_t index = 0;

    while (index < catalog->place_count &&
           (!digest_equal(&catalog->places[index].id, &place->id) ||
            strcmp(catalog->places[index].directory.text, place->directory.text) != 0)) {
        index++;
    }
    return index;
}

static enum exit_code place_add(struct backup_catalog *catalog, const struct catalog_place *place)
{
    struct catalog_place *places;

    if (place_find(catalog, place) < catalog->place_count) {
        return EXIT_DONE;
    }
    places = catalog->place_count < OBJECT_LIST_COUNT_MAX
                 ? reallocarray(catalog->places, catalog->place_count + 1, sizeof *place)
                 : NULL;
    if (!places) {
        return client_fail_status(catalog->client, "list the backups", STATUS_TOO_LARGE);
    }
    catalog->places = places;
    places[catalog->place_count++] = *place;
    return EXIT_DONE;
}

enum exit_code backup_catalog_enter(struct backup_catalog *catalog, size_t place)
{
    const struct view box = catalog->places[place].destination;
    OWN(backup_destination) struct backup_destination destination = {.ca = {0}};

    catalog->directory = catalog->places[place].directory;
    if (catalog->location.store.client && view_equal(box, catalog->opened)) {
        return EXIT_DONE;
    }
    backup_location_free(&catalog->location);
    catalog->location = (struct backup_location){.directory = NULL};
    catalog->opened = box;
    if (box.size == 0) {
        session_restart_timeout(catalog->query->session);
        return backup_store_open(catalog->query->session, &catalog->location);
    }
    CLIENT_TRY(client_check(catalog->client, "open the destination of the backups",
                            backup_lineage_open_destination(&catalog->lineage, box, &destination)));
    return backup_location_open_bucket(catalog->client, &destination, &catalog->location);
}

/* In the image store, only the owner whose directory it is may list it or delete from it. */
static bool is_another_owners(const struct backup_catalog *catalog, size_t place)
{
    struct digest caller;

    if (!catalog->places[place].is_recorded || catalog->places[place].destination.size > 0) {
        return false;
    }
    caller = session_caller(catalog->query->session);
    return !digest_equal(&catalog->places[place].id, &caller);
}

/* A destination that refuses does not hide what the coordinator has recorded. */
static enum exit_code listing_report(struct backup_catalog *catalog, const char *path,
                                     enum status status, const struct refusal *refusal)
{
    if (status == STATUS_REFUSED && catalog->place_count > 0 && catalog->places[0].is_recorded) {
        client_warn(catalog->client, "backups-not-listed",
                    "%s cannot be listed (%s), so only the coordinator's record counts",
                    backup_location_show(&catalog->location, path).text, refusal->detail);
        return EXIT_DONE;
    }
    return backup_location_report(&catalog->location, "list", path, status, refusal);
}

/* Until the VM's key is known, the query's word selects the directories. */
static bool directory_is_wanted(const struct backup_catalog *catalog, const char *name)
{
    return catalog->lineage.count > 0 ? backup_lineage_find(&catalog->lineage, name) != NULL
                                      : backup_directory_matches(name, catalog->query->word);
}

static bool salted_is_wanted(const struct backup_catalog *catalog, const char *name)
{
    bool is_wanted = catalog->lineage.count == 0 && backup_name_is_salted(name, NULL);

    for (size_t i = 0; i < catalog->lineage.count; i++) {
        is_wanted |= backup_name_is_salted(name, &catalog->lineage.at[i].id);
    }
    return is_wanted;
}

static struct catalog_place place_below(const struct catalog_place *parent, const char *name)
{
    struct catalog_place place = {.id = parent->id, .destination = parent->destination};

    (void)snprintf(place.directory.text, sizeof place.directory.text, "%.112s%s%.80s",
                   parent->directory.text, *parent->directory.text ? "/" : "", name);
    return place;
}

/* Adds the wanted directories in `parent`, whose listing it leaves in *list. */
static enum exit_code directories_add(struct backup_catalog *catalog,
                                      const struct catalog_place *parent, struct object_list *list)
{
    const char *path = parent->directory.text;
    struct refusal refusal;

    CLIENT_TRY(listing_report(
        catalog, path, backup_location_list(&catalog->location, path, list, &refusal), &refusal));
    for (size_t i = 0; i < list->count; i++) {
        const struct catalog_place place = place_below(parent, list->entries[i].name);

        if (directory_is_wanted(catalog, list->entries[i].name)) {
            CLIENT_TRY(place_add(catalog, &place));
        }
    }
    return EXIT_DONE;
}

/* Searches the destination that is open. --from may also name a customer's directory of the image
 * store, so the search continues in its directory of backups. */
static enum exit_code places_discover(struct backup_catalog *catalog, struct catalog_place root)
{
    OWN(object_list) struct object_list list = {0};
    const bool is_top = catalog->query->from && !*root.directory.text;
    bool has_vms = false, has_backups = false;

    CLIENT_TRY(directories_add(catalog, &root, &list));
    for (size_t i = 0; i < list.count; i++) {
        const char *name = list.entries[i].name;
        const struct catalog_place salted = place_below(&root, name);
        OWN(object_list) struct object_list inner = {0};

        has_vms |= backup_directory_matches(name, "") || backup_name_is_salted(name, NULL);
        has_backups |= strcmp(name, BACKUP_STORE_DIRECTORY) == 0;
        if (salted_is_wanted(catalog, name)) {
            CLIENT_TRY(directories_add(catalog, &salted, &inner));
        }
    }
    return is_top && has_backups && !has_vms
               ? places_discover(catalog, place_below(&root, BACKUP_STORE_DIRECTORY))
               : EXIT_DONE;
}

/* The directory of all VMs at the destination that is open. */
static struct catalog_place root_of(const struct backup_catalog *catalog)
{
    const struct store_client *store = &catalog->location.store;

    if (store->session) {
        return (struct catalog_place){backup_store_root(&store->customer), .id = store->customer};
    }
    return (struct catalog_place){.id = sha256(view_string(store->config.url)),
                                  .destination = catalog->opened};
}

/* --- manifests --- */

/* The manifest's keys are not authenticated yet, but the lineage is. */
static enum status predecessor_open(struct backup_catalog *catalog,
                                    const struct backup_maker *maker, struct view file)
{
    struct owned_vm *vm = &catalog->predecessor;
    struct owner_list initial;
    struct refusal refusal;
    struct disk_keys keys;
    struct view box;

    owned_vm_free(vm);
    *vm = (struct owned_vm){.id = maker->id, .name = vm->request.name};
    TRY(backup_manifest_split(file, &keys, &box));
    TRY(vm_secret_make((struct view){maker->nonce, VM_NONCE_SIZE},
                       (struct view){maker->key, VM_KEY_SIZE}, (struct view){0}, &vm->secret));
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

/* Of the place that was entered. */
static enum status manifest_read(struct backup_catalog *catalog, uint64_t time_s,
                                 Tccp__VmBackupManifest **ret_manifest, struct refusal *ret_refusal)
{
    const struct backup_maker *maker =
        backup_lineage_find(&catalog->lineage, catalog->directory.text);
    struct view file;

    if (catalog->manifest_file.size == 0) {
        TRY(bytes_new(BACKUP_MANIFEST_SIZE_MAX, &catalog->manifest_file));
    }
    TRY(backup_location_read(&catalog->location, manifest_path(catalog, time_s).text,
                             &catalog->manifest_file, &file, ret_refusal));
    catalog->maker = maker == catalog->lineage.at ? &catalog->vm : &catalog->predecessor;
    if (!maker ||
        (catalog->maker != &catalog->vm && predecessor_open(catalog, maker, file) != STATUS_OK)) {
        return STATUS_UNTRUSTED;
    }
    return backup_manifest_open(file, (struct view){maker->key, VM_KEY_SIZE}, &maker->id, time_s,
                                ret_manifest);
}

enum status backup_catalog_try(struct backup_catalog *catalog, uint64_t time_s,
                               Tccp__VmBackupManifest **ret_manifest, struct refusal *ret_refusal)
{
    const struct backup_entry *entry = entry_find(catalog, time_s);

    if (entry && backup_catalog_enter(catalog, entry->place) != EXIT_DONE) {
        return refuse(ret_refusal, REFUSAL_IMAGE_STORE, "its destination cannot be opened");
    }
    return manifest_read(catalog, time_s, ret_manifest, ret_refusal);
}

/* A former administrator has a predecessor's key, and could give a forged backup a later date. */
static size_t newest_end(const struct backup_catalog *catalog)
{
    for (size_t end = catalog->count; end > 0; end--) {
        if (backup_directory_is_of(catalog->places[catalog->entries[end - 1].place].directory.text,
                                   &catalog->vm.id)) {
            return end;
        }
    }
    return catalog->count;
}

enum exit_code backup_catalog_load(struct backup_catalog *catalog, uint64_t time_s,
                                   Tccp__VmBackupManifest **ret_manifest)
{
    enum status status = STATUS_NOT_FOUND;
    struct refusal refusal;

    if (time_s != 0) {
        status = backup_catalog_try(catalog, time_s, ret_manifest, &refusal);
    }
    for (size_t i = newest_end(catalog); time_s == 0 && i-- > 0;) {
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

/* --- the history --- */

/* Whether the place that was entered holds backups, of which none is known to be the VM's. */
static bool is_foreign(struct backup_catalog *catalog, const struct object_list *list)
{
    bool has_backups = false;

    for (size_t i = 0; i < list->count; i++) {
        OWN(message) Tccp__VmBackupManifest *manifest = NULL;
        struct refusal refusal;
        uint64_t time_s;

        if (backup_name_parse(list->entries[i].name, &time_s)) {
            if (manifest_read(catalog, time_s, &manifest, &refusal) == STATUS_OK) {
                return false;
            }
            has_backups = true;
        }
    }
    return has_backups;
}

/* Adds the backups in one place. With a recorded one, it also finds the others at its destination,
 * which a recovery may have forgotten. */
static enum exit_code place_scan(struct backup_catalog *catalog, size_t index)
{
    struct catalog_place *place = &catalog->places[index];
    const char *directory = catalog->directory.text;
    OWN(object_list) struct object_list list = {0};
    struct refusal refusal;
    enum status status;

    CLIENT_TRY(backup_catalog_enter(catalog, index));
    status = backup_location_list(&catalog->location, directory, &list, &refusal);
    if (status != STATUS_OK) {
        return listing_report(catalog, directory, status, &refusal);
    }
    if (!place->is_recorded && catalog->lineage.count > 0 &&
        !backup_directory_is_of(directory, &catalog->vm.id)) {
        place->is_foreign = is_foreign(catalog, &list);
    }
    CLIENT_TRY(place->is_foreign ? EXIT_DONE : entries_merge(catalog, index, &list));
    return place->is_recorded ? places_discover(catalog, root_of(catalog)) : EXIT_DONE;
}

static enum exit_code places_scan(struct backup_catalog *catalog)
{
    const struct backup_query *query = catalog->query;
    const bool skips_earlier =
        query->is_for_one && (query->time_s == 0 || entry_find(catalog, query->time_s));

    for (size_t i = 0; i < catalog->place_count; i++) {
        if (!is_another_owners(catalog, i) &&
            (!skips_earlier || digest_equal(&catalog->places[i].id, &catalog->places[0].id))) {
            CLIENT_TRY(place_scan(catalog, i));
        }
    }
    entries_sort(catalog);
    return EXIT_DONE;
}

/* --- a VM that has a plan --- */

/* The coordinator numbers the present place 0, and the earlier ones from 1. */
static enum exit_code recorded_place_add(struct backup_catalog *catalog, uint32_t number,
                                         const Tccp__VmBackupPlace *recorded)
{
    const Tccp__VmBackups *status = catalog->status->vm_backups;
    struct catalog_place place = {.destination = protobuf_view(recorded->destination),
                                  .is_recorded = true};

    if (!message_digest(recorded->id, &place.id) ||
        !backup_directory_is_valid(recorded->directory)) {
        return client_fail_status(catalog->client, "list the backups", STATUS_MALFORMED);
    }
    (void)snprintf(place.directory.text, sizeof place.directory.text, "%s", recorded->directory);
    CLIENT_TRY(place_add(catalog, &place));
    for (size_t i = 0; i < status->n_kept; i++) {
        const Tccp__VmBackupEntry *kept = status->kept[i];

        if (kept->place == number) {
            CLIENT_TRY(entry_add(
                catalog, (struct backup_entry){kept->time_s, kept->stored_size, kept->is_full,
                                               .is_recorded = true, .record = kept,
                                               .place = place_find(catalog, &place)}));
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
    CLIENT_TRY(places_scan(catalog));
    return backup_catalog_enter(catalog, 0);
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

static enum exit_code root_open(struct backup_catalog *catalog)
{
    const struct backup_query *query = catalog->query;
    struct store_client *store = &catalog->location.store;

    if (query->from) {
        return backup_location_open(catalog->client, query->from, &catalog->location);
    }
    CLIENT_TRY(store_client_open(query->session, store));
    return store_client_has_login(store)
               ? EXIT_DONE
               : client_fail(
                     catalog->client, EXIT_NOT_FOUND, "name the bucket with --from",
                     "the coordinator knows of no such backups, and you have no login to an "
                     "image store");
}

enum exit_code backup_catalog_list_vms(const struct client_context *client,
                                       const struct backup_query *query,
                                       struct backup_catalog *catalog)
{
    catalog->client = client;
    catalog->query = query;
    CLIENT_TRY(root_open(catalog));
    return places_discover(catalog, root_of(catalog));
}

static enum exit_code search_fail(const struct backup_catalog *catalog)
{
    const struct backup_query *query = catalog->query;
    const bool has_none = catalog->place_count == 0;

    if (catalog->vm.status) {
        return client_fail(catalog->client, EXIT_NOT_FOUND,
                           "`tccpctl vm backup create` makes one, and `vm backup schedule` regular "
                           "ones; name an earlier destination with --from",
                           "%s has no backup yet", query->word);
    }
    return client_fail(
        catalog->client, has_none ? EXIT_NOT_FOUND : EXIT_FAILED,
        query->from ? "`tccpctl vm backup list` with the same options, and without a "
                      "name, shows the VMs and their ids"
                    : "`tccpctl vm backup list` shows the VMs there and their ids; "
                      "name another bucket with --from",
        has_none ? "%s has no backups of %s" : "%s has backups of several VMs named %s: use an id",
        backup_location_show(&catalog->location, root_of(catalog).directory.text).text,
        query->word);
}

static struct digest launcher_of(const struct owned_vm *vm)
{
    return sha256(bytes_view(&vm->request.guest->owners[0].key));
}

/* Reads a manifest, or else a file of keys, in the place that was entered. STATUS_DENIED: it has no
 * key for the caller, or another launcher than the query names. */
static enum status keys_open(struct backup_catalog *catalog, const char *path, bool is_manifest,
                             struct refusal *ret_refusal)
{
    const struct backup_query *query = catalog->query;
    const struct digest caller = sha256(private_key_spki(query->identity));
    OWN(owned_vm) struct owned_vm vm = {.owner = query->identity};
    struct digest launcher;
    struct disk_keys keys;
    struct view file, box;
    enum status status;

    TRY(backup_location_read(&catalog->location, path, &catalog->keys_file, &file, ret_refusal));
    status = is_manifest ? backup_manifest_split(file, &keys, &box) : disk_keys_parse(file, &keys);
    if (status != STATUS_OK || !backup_directory_is_of(catalog->directory.text, &keys.vm) ||
        launch_request_parse(keys.request, &vm.request, ret_refusal) != STATUS_OK ||
        !vm.request.guest) {
        return STATUS_UNTRUSTED;
    }
    launcher = launcher_of(&vm);
    if (!digest_equal(&launcher, &caller) && !digest_is_zero(&query->launched_by) &&
        !digest_equal(&launcher, &query->launched_by)) {
        return STATUS_DENIED;
    }
    vm.id = keys.vm;
    vm.scope = keys.scope;
    if (owned_vm_open_secret(&vm, &keys.scope, keys.owner_list, ret_refusal) != STATUS_OK) {
        return digest_equal(&launcher, &caller) ? STATUS_UNTRUSTED : STATUS_DENIED;
    }
    catalog->vm = TAKE(vm);
    catalog->vm.name = catalog->vm.request.name;
    return STATUS_OK;
}

static enum exit_code key_failure_report(struct backup_catalog *catalog, enum status failure,
                                         const char *path)
{
    const char *id = strrchr(catalog->places[0].directory.text, '.');
    struct refusal refusal =
        refusal_make(REFUSAL_NOT_AUTHORIZED, "they hold no key for your identity%s",
                     digest_is_zero(&catalog->query->launched_by)
                         ? ""
                         : ", or the key of --launched-by did not launch that VM");

    for (size_t i = 1; i < catalog->place_count && failure != STATUS_DENIED; i++) {
        if (strcmp(strrchr(catalog->places[i].directory.text, '.'), id) != 0) {
            return search_fail(catalog);
        }
    }
    if (failure == STATUS_DENIED) {
        return client_refuse_with(catalog->client, "open the backups", &refusal,
                                  "use the --identity of one of the VM's administrators");
    }
    return failure != STATUS_NOT_FOUND
               ? backup_location_report_file(&catalog->location, path, failure, &refusal)
               : client_fail(
                     catalog->client, EXIT_NOT_FOUND, "", "%s holds no complete backup",
                     backup_location_show(&catalog->location, catalog->directory.text).text);
}

/* The key is the same in all backups of a VM, so any envelope will do. The search goes through the
 * manifests from the newest, and then through the places' files of keys. */
static enum exit_code key_find(struct backup_catalog *catalog)
{
    enum status failure = STATUS_NOT_FOUND;
    struct phrase failed_path = {""};
    struct refusal refusal;

    CLIENT_TRY(client_check(catalog->client, "read the backups",
                            bytes_new(BACKUP_MANIFEST_SIZE_MAX, &catalog->keys_file)));
    for (size_t i = 0; i < catalog->count + catalog->place_count; i++) {
        const struct backup_entry *entry =
            i < catalog->count ? &catalog->entries[catalog->count - 1 - i] : NULL;
        struct phrase path;
        enum status status;

        CLIENT_TRY(backup_catalog_enter(catalog, entry ? entry->place : i - catalog->count));
        path = entry ? manifest_path(catalog, entry->time_s)
                     : backup_catalog_path(catalog, DISK_KEYS_FILE, "");
        status = keys_open(catalog, path.text, entry, &refusal);
        if (status == STATUS_OK || status == STATUS_CLOSED || (status == STATUS_REFUSED && entry)) {
            return backup_location_report(&catalog->location, "read", path.text, status, &refusal);
        }
        if (failure == STATUS_NOT_FOUND && entry) {
            failure = status;
            failed_path = path;
        }
    }
    return key_failure_report(catalog, failure, failed_path.text);
}

static enum exit_code lineage_open(struct backup_catalog *catalog, struct view box)
{
    return client_check(
        catalog->client, "open the keys of the VM's predecessors",
        backup_lineage_open(box, &catalog->vm.id, &catalog->vm.secret, &catalog->lineage));
}

static enum exit_code lineage_find(struct backup_catalog *catalog)
{
    CLIENT_TRY(lineage_open(catalog, (struct view){0}));
    for (size_t i = catalog->count; i-- > 0;) {
        OWN(message) Tccp__VmBackupManifest *manifest = NULL;
        struct refusal refusal;

        if (backup_catalog_try(catalog, catalog->entries[i].time_s, &manifest, &refusal) ==
            STATUS_OK) {
            ASSERT(manifest);
            catalog->newest_name = phrase_of("%s", manifest->name);
            return lineage_open(catalog, protobuf_view(manifest->predecessors));
        }
    }
    return EXIT_DONE;
}

static enum exit_code launcher_confirm(const struct backup_catalog *catalog)
{
    const struct backup_query *query = catalog->query;
    const struct digest launcher = launcher_of(&catalog->vm);
    const struct digest caller = sha256(private_key_spki(query->identity));
    struct refusal refusal;

    if (digest_equal(&launcher, &caller) || digest_equal(&launcher, &query->launched_by)) {
        return EXIT_DONE;
    }
    refusal =
        refusal_make(REFUSAL_NOT_AUTHORIZED,
                     "the VM was launched by the key %s, and anybody can name you as an owner",
                     hex_digest(&launcher).text);
    if (!query->trusts_launcher && !client_can_ask(catalog->client)) {
        return client_refuse_with(
            catalog->client, "open the backups", &refusal,
            "if you know that key, give its id to --launched-by, or pass --yes");
    }
    client_alert(catalog->client, "launcher-unverified", "%s", refusal.detail);
    return client_confirm_step(catalog->client, "Trust this key");
}

/* The directories that match the word lead to the VM's key, and that to all the others. */
static enum exit_code unplanned_open(struct backup_catalog *catalog)
{
    size_t matched_count;

    CLIENT_TRY(backup_catalog_list_vms(catalog->client, catalog->query, catalog));
    matched_count = catalog->place_count;
    if (matched_count == 0) {
        return search_fail(catalog);
    }
    CLIENT_TRY(places_scan(catalog));
    CLIENT_TRY(catalog->vm.status ? EXIT_DONE : key_find(catalog));
    CLIENT_TRY(lineage_find(catalog));
    catalog->count = 0;
    CLIENT_TRY(places_discover(catalog, root_of(catalog)));
    CLIENT_TRY(places_scan(catalog));
    for (size_t i = 0; i < catalog->place_count; i++) {
        struct catalog_place *place = &catalog->places[i];

        if (place->is_foreign && i < matched_count) {
            return search_fail(catalog);
        }
        place->is_foreign |= !backup_lineage_find(&catalog->lineage, place->directory.text);
    }
    return catalog->vm.status ? EXIT_DONE : launcher_confirm(catalog);
}

enum exit_code backup_catalog_open(const struct client_context *client,
                                   const struct backup_query *query, struct backup_catalog *catalog)
{
    catalog->client = client;
    catalog->query = query;
    catalog->maker = &catalog->vm;
    if (!query->from) {
        CLIENT_TRY(live_vm_open(query->session, query->word, &catalog->vm, &catalog->status));
    }
    /* The search for a directory goes by name, and would find the caller's own VM instead. */
    if (!catalog->status && client->owner) {
        return client_fail(client, EXIT_NOT_FOUND,
                           "leave out --owner, and name the backups of a deleted VM by its id",
                           "--owner selects only a VM that exists, and not with --from");
    }
    if (!catalog->status) {
        return unplanned_open(catalog);
    }
    CLIENT_TRY(lineage_open(catalog, protobuf_view(catalog->status->vm_backups->predecessors)));
    return catalog->status->vm_backups->plan ? planned_open(catalog) : unplanned_open(catalog);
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
                                    const Tccp__VmBackups *backups, bool only_present_place)
{
    for (size_t i = 0; i < catalog->count; i++) {
        bool is_current = catalog->entries[i].time_s == backups->running_s;

        for (size_t j = 0; j < backups->n_kept; j++) {
            is_current |= catalog->entries[i].time_s == backups->kept[j]->time_s &&
                          (!only_present_place || backups->kept[j]->place == 0);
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
    const struct view place = digest_view(&catalog->places[0].id);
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
    if (is_another_owners(catalog, 0)) {
        return client_fail(catalog->client, EXIT_DENIED,
                           "ask that owner to delete them, or choose another destination with "
                           "`tccpctl vm backup schedule --to`",
                           "the backups are in another owner's directory of the image store");
    }
    if (view_equal(protobuf_view(backups->plan->place), place)) {
        return backup_schedule_forget(session, &vm.id, (struct view){0});
    }
    for (size_t i = 0; i < backups->n_earlier; i++) {
        if (view_equal(protobuf_view(backups->earlier[i]->id), place)) {
            CLIENT_TRY(current_check(catalog, backups, true));
            return backup_schedule_forget(session, &vm.id, place);
        }
    }
    return current_check(catalog, backups, false);
}

static enum exit_code directory_remove(struct backup_catalog *catalog, const char *path)
{
    struct refusal refusal;

    return backup_location_report(
        &catalog->location, "remove", path,
        objects_remove_directory(catalog->location.store.objects, path, &refusal), &refusal);
}

static enum exit_code place_delete(struct backup_catalog *catalog, size_t place)
{
    char *directory = catalog->directory.text, *parent;
    OWN(object_list) struct object_list list = {0};
    struct refusal refusal;

    CLIENT_TRY(backup_catalog_enter(catalog, place));
    if (is_another_owners(catalog, place)) {
        client_alert(catalog->client, "backups-left-behind",
                     "%s stays, because only the owner of that directory can delete it",
                     backup_location_show(&catalog->location, directory).text);
        return EXIT_DONE;
    }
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
    CLIENT_TRY(directory_remove(catalog, directory));
    parent = dirname(directory);
    return backup_name_is_salted(basename(parent), NULL) ? directory_remove(catalog, parent)
                                                         : EXIT_DONE;
}

static bool is_deleted_now(const struct backup_catalog *catalog, size_t place, bool is_own_turn)
{
    return !catalog->places[place].is_foreign &&
           backup_directory_is_of(catalog->places[place].directory.text, &catalog->vm.id) ==
               is_own_turn;
}

enum exit_code backup_catalog_delete(struct backup_catalog *catalog)
{
    enum exit_code result = EXIT_DONE;

    ASSERT(!catalog->location.directory);
    CLIENT_TRY(plan_forget(catalog));
    /* The predecessors' backups go first, because the VM's own have the keys to them. */
    for (int turn = 0; turn < 2; turn++) {
        for (size_t i = 0; i < catalog->place_count; i++) {
            if (is_deleted_now(catalog, i, turn == 1)) {
                result = place_delete(catalog, i) ?: result;
            }
        }
    }
    return result;
}
