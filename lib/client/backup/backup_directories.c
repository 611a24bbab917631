#include "lib/client/backup/backup_directories.h"

#include "lib/client/backup/backup_schedule.h"

#include <stdio.h>
#include <stdlib.h>

void backup_directories_free(struct backup_directories *directories)
{
    backup_location_free(&directories->location);
    backup_lineage_wipe(&directories->lineage);
    free(directories->at);
}

enum exit_code backup_directories_add(struct backup_directories *directories,
                                      const struct backup_directory *directory, size_t *ret_index)
{
    struct backup_directory *at = directories->at;

    for (*ret_index = 0; *ret_index < directories->count; ++*ret_index) {
        if (digest_equal(&at[*ret_index].id, &directory->id) &&
            strcmp(at[*ret_index].path.text, directory->path.text) == 0) {
            return EXIT_DONE;
        }
    }
    at = *ret_index < OBJECT_LIST_COUNT_MAX ? reallocarray(at, *ret_index + 1, sizeof *at) : NULL;
    if (!at) {
        return client_fail_status(directories->query->client, "list the backups", STATUS_TOO_LARGE);
    }
    directories->at = at;
    at[directories->count++] = *directory;
    return EXIT_DONE;
}

bool backup_directories_is_others(const struct backup_directories *directories, size_t index)
{
    const struct backup_directory *directory = &directories->at[index];
    struct digest caller;

    if (!directory->is_recorded || directory->destination.size > 0) {
        return false;
    }
    caller = session_caller(directories->query->session);
    return !digest_equal(&directory->id, &caller);
}

struct phrase backup_directories_path(const struct backup_directories *directories,
                                      const char *directory, const char *name)
{
    return phrase_of("%s/%s%s%s", directories->path.text, directory, *name ? "/" : "", name);
}

/* --- entering and listing --- */

static enum exit_code enter(struct backup_directories *directories, size_t index, bool is_impatient)
{
    const struct view box = directories->at[index].destination;
    struct backup_location *location = &directories->location;

    directories->path = directories->at[index].path;
    if (location->store.client && view_equal(box, directories->destination) &&
        location->store.is_impatient == is_impatient) {
        return EXIT_DONE;
    }
    backup_location_free(location);
    *location = (struct backup_location){.store.is_impatient = is_impatient};
    directories->destination = box;
    return backup_sealed_open(directories->query->session, &directories->lineage, box, location);
}

enum exit_code backup_directories_enter(struct backup_directories *directories, size_t index)
{
    return enter(directories, index, false);
}

static enum exit_code path_list(struct backup_directories *directories, const char *path,
                                struct object_list *list, bool *ret_is_refused)
{
    struct refusal refusal;
    const enum status status = backup_location_list(&directories->location, path, list, &refusal);

    *ret_is_refused =
        status == STATUS_REFUSED && directories->count > 0 && directories->at[0].is_recorded;
    if (!*ret_is_refused) {
        return backup_location_report(&directories->location, "list", path, status, &refusal);
    }
    client_warn(directories->query->client, "backups-not-listed",
                "%s cannot be listed (%s), so only the coordinator's record counts",
                backup_location_show(&directories->location, path).text, refusal.detail);
    return EXIT_DONE;
}

enum exit_code backup_directories_list(struct backup_directories *directories, size_t index,
                                       bool is_impatient, struct object_list *list)
{
    struct backup_directory *at = directories->at;
    bool is_refused;

    CLIENT_TRY(enter(directories, index, is_impatient));
    CLIENT_TRY(path_list(directories, directories->path.text, list, &is_refused));
    for (size_t i = index; i < directories->count; i++) {
        at[i].is_unlisted |= is_refused && digest_equal(&at[i].id, &at[index].id);
    }
    return EXIT_DONE;
}

enum exit_code backup_directories_latest(struct backup_directories *directories, size_t index,
                                         uint64_t *ret_time_s)
{
    struct backup_name name = {""};
    struct bytes buffer = {(uint8_t *)name.text, sizeof name.text - 1};
    struct refusal refusal;
    struct view content;
    enum status status;

    CLIENT_TRY(enter(directories, index, true));
    status = backup_location_read(&directories->location,
                                  backup_directories_path(directories, BACKUP_LATEST_FILE, "").text,
                                  &buffer, &content, &refusal);
    backup_directories_warn_if_unread(directories, index, status, &refusal);
    if (status != STATUS_OK || !backup_name_parse(name.text, ret_time_s)) {
        *ret_time_s = 0;
    }
    return EXIT_DONE;
}

/* S3 also refuses a file that is missing, as all are in an earlier directory that has expired. */
void backup_directories_warn_if_unread(const struct backup_directories *directories, size_t index,
                                       enum status status, const struct refusal *refusal)
{
    if (status == STATUS_REFUSED && index == 0) {
        client_alert(directories->query->client, "backups-not-listed",
                     "the image store does not show whether there is a later backup (%s), so only "
                     "the coordinator's record counts",
                     refusal->detail);
    }
}

struct backup_sizes {
    uint64_t manifest, parts;
};

static enum status size_add(void *argument, const struct object_entry *entry)
{
    struct backup_sizes *sizes = argument;

    if (strcmp(entry->name, BACKUP_MANIFEST_FILE) == 0) {
        sizes->manifest = entry->size;
    } else {
        sizes->parts += entry->size;
    }
    return STATUS_OK;
}

bool backup_directories_hold(struct backup_directories *directories, uint64_t time_s,
                             uint64_t stored_size)
{
    const struct phrase path =
        backup_directories_path(directories, backup_name_of(time_s).text, "");
    struct backup_sizes sizes = {0};
    struct object_list list = {.visit = size_add, .argument = &sizes};
    struct refusal refusal;

    if (backup_location_list(&directories->location, path.text, &list, &refusal) != STATUS_OK) {
        return true;
    }
    /* The coordinator's size of an authenticated backup includes its manifest. */
    return sizes.manifest > 0 &&
           (sizes.parts >= stored_size || sizes.parts + sizes.manifest == stored_size);
}

/* --- searching --- */

/* The directory of all VMs at the destination that is open. */
static struct backup_directory root_of(const struct backup_directories *directories)
{
    const struct store_client *store = &directories->location.store;

    if (store->session) {
        return (struct backup_directory){backup_store_root(&store->customer),
                                         .id = store->customer};
    }
    return (struct backup_directory){.id = sha256(view_string(store->config.url)),
                                     .destination = directories->destination};
}

static bool is_wanted_salt(const struct backup_lineage *lineage, const char *name)
{
    bool is_wanted = lineage->count == 0 && backup_name_is_salted(name, NULL);

    for (size_t i = 0; i < lineage->count; i++) {
        is_wanted |= backup_name_is_salted(name, &lineage->at[i].id);
    }
    return is_wanted;
}

/* --from may also name a customer's directory of the image store, so the search continues in its
 * directory of backups. */
static enum exit_code search_in(struct backup_directories *directories,
                                struct backup_directory parent, bool is_salted)
{
    const struct backup_lineage *lineage = &directories->lineage;
    const char *path = parent.path.text;
    OWN(object_list) struct object_list list = {0};
    bool has_vms = false, has_backups = false, is_refused;

    CLIENT_TRY(path_list(directories, path, &list, &is_refused));
    for (size_t i = 0, index; i < list.count; i++) {
        const char *name = list.entries[i].name;
        struct backup_directory child = parent;

        (void)snprintf(child.path.text, sizeof child.path.text, "%.112s%s%.80s", path,
                       *path ? "/" : "", name);
        has_vms |= backup_directory_matches(name, "") || backup_name_is_salted(name, NULL);
        has_backups |= strcmp(name, BACKUP_STORE_DIRECTORY) == 0;
        if (lineage->count > 0 ? backup_lineage_find(lineage, name) != NULL
                               : backup_directory_matches(name, directories->query->word)) {
            CLIENT_TRY(backup_directories_add(directories, &child, &index));
        } else if (!is_salted && is_wanted_salt(lineage, name)) {
            CLIENT_TRY(search_in(directories, child, true));
        }
    }
    if (!directories->query->from || *path || !has_backups || has_vms) {
        return EXIT_DONE;
    }
    parent.path = (struct object_path){BACKUP_STORE_DIRECTORY};
    return search_in(directories, parent, false);
}

enum exit_code backup_directories_search(struct backup_directories *directories)
{
    const struct backup_query *query = directories->query;
    struct store_client *store = &directories->location.store;

    if (!store->client && query->from) {
        CLIENT_TRY(backup_location_open(query->client, query->from, &directories->location));
    } else if (!store->client) {
        CLIENT_TRY(store_client_open(query->session, store));
        if (!store_client_has_login(store)) {
            return client_fail(query->client, EXIT_NOT_FOUND, "name the bucket with --from",
                               "the coordinator knows of no such backups, and you have no login to "
                               "an image store");
        }
    }
    return search_in(directories, root_of(directories), false);
}

enum exit_code backup_directories_fail(const struct backup_directories *directories)
{
    const struct backup_query *query = directories->query;
    const bool has_none = directories->count == 0;

    return client_fail(
        query->client, has_none ? EXIT_NOT_FOUND : EXIT_FAILED,
        query->from ? "`tccpctl vm backup list` with the same options, and without a "
                      "name, shows the VMs and their ids"
                    : "`tccpctl vm backup list` shows the VMs there and their ids; "
                      "name another bucket with --from",
        has_none ? "%s has no backups of %s" : "%s has backups of several VMs named %s: use an id",
        backup_location_show(&directories->location, root_of(directories).path.text).text,
        query->word);
}
