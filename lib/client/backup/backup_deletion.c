#include "lib/client/backup/backup_deletion.h"

#include "lib/client/backup/backup_schedule.h"

#include <libgen.h>

/* A directory keeps the name that its VM had at first, and that may be another VM's by now. */
static enum exit_code meaning_check(const struct backup_catalog *catalog, const char *name)
{
    const struct backup_query *query = catalog->query;
    const struct view id = digest_view(&catalog->vm.id);
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const Tccp__VmStatus *listed;

    CLIENT_TRY(vm_look_up_if_any(query->session, query->word, false, &response, &listed));
    if (listed && view_equal(protobuf_view(listed->vm), id)) {
        return EXIT_DONE;
    }
    return client_fail(
        query->client, EXIT_FAILED,
        phrase_of("if you mean those, name the VM by its id, %s", hex_short(id).text).text,
        "nothing was deleted: the backups named %s are those of the VM %s", query->word, name);
}

/* Two URLs can name the same bucket. */
static enum exit_code current_check(const struct backup_catalog *catalog,
                                    const Tccp__VmBackups *backups, bool only_present_place)
{
    for (size_t i = 0; i < catalog->count; i++) {
        const uint64_t time_s = catalog->entries[i].time_s;
        bool is_current = time_s == backups->running_s;

        for (size_t j = 0; j < backups->n_kept; j++) {
            is_current |= time_s == backups->kept[j]->time_s &&
                          (!only_present_place || backups->kept[j]->place == 0);
        }
        if (is_current) {
            return client_fail(
                catalog->client, EXIT_FAILED,
                "remove an older or a copied backup with the bucket's own tools, or "
                "leave out --from to delete all of them",
                "nothing was deleted: that directory holds the VM's current backup %s",
                backup_name_of(time_s).text);
        }
    }
    return EXIT_DONE;
}

/* Otherwise the next increment would continue a backup that is gone. */
static enum exit_code plan_forget(const struct backup_catalog *catalog)
{
    const struct view place = digest_view(&catalog->directories.at[0].id);
    const struct digest *id = &catalog->vm.id;
    struct client_session *session = catalog->query->session;
    OWN(admin_response) Tccp__AdminResponse *found = NULL, *status = NULL;
    const Tccp__VmBackups *backups;
    const Tccp__VmStatus *listed;
    bool is_earlier = false;

    session_begin_anew(session);
    CLIENT_TRY(vm_look_up_if_any(session, hex_digest(id).text, false, &found, &listed));
    if (!listed || vm_is_in(listed, WIRE_VM_DELETED)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(backup_status_ask(session, id, &status));
    CLIENT_TRY(meaning_check(catalog, listed->name));
    backups = status->vm_backups;
    if (!backups->plan) {
        return EXIT_DONE;
    }
    if (backup_directories_is_others(&catalog->directories, 0)) {
        return client_fail(catalog->client, EXIT_DENIED,
                           "ask that owner to delete them, or choose another destination with "
                           "`tccpctl vm backup schedule --to`",
                           "the backups are in another owner's directory of the image store");
    }
    if (view_equal(protobuf_view(backups->plan->place), place)) {
        return backup_schedule_forget(
            session, id, catalog->query->from && backups->n_earlier > 0 ? place : (struct view){0});
    }
    for (size_t i = 0; i < backups->n_earlier; i++) {
        is_earlier |= view_equal(protobuf_view(backups->earlier[i]->id), place);
    }
    CLIENT_TRY(current_check(catalog, backups, is_earlier));
    return is_earlier ? backup_schedule_forget(session, id, place) : EXIT_DONE;
}

static enum exit_code path_remove(struct backup_location *location, const char *path)
{
    struct refusal refusal;

    return backup_location_report(location, "remove", path,
                                  objects_remove_directory(location->store.objects, path, &refusal),
                                  &refusal);
}

/* The backups go last, because the command finds the VM's key in them if it has to be repeated. */
static enum exit_code directory_remove(struct backup_directories *directories)
{
    struct backup_location *location = &directories->location;
    struct object_path path = directories->path;
    OWN(object_list) struct object_list list = {0};
    struct refusal refusal;
    uint64_t time_s;
    char *parent;

    CLIENT_TRY(backup_location_report(location, "list", path.text,
                                      backup_location_list(location, path.text, &list, &refusal),
                                      &refusal));
    CLIENT_TRY(path_remove(location,
                           backup_directories_path(directories, BACKUP_IMAGE_DIRECTORY, "").text));
    for (size_t i = list.count; i-- > 0;) {
        if (backup_name_parse(list.entries[i].name, &time_s)) {
            CLIENT_TRY(path_remove(
                location, backup_directories_path(directories, list.entries[i].name, "").text));
        }
    }
    CLIENT_TRY(path_remove(location, path.text));
    parent = dirname(path.text);
    return backup_name_is_salted(basename(parent), NULL) ? path_remove(location, parent)
                                                         : EXIT_DONE;
}

static enum exit_code place_delete(struct backup_catalog *catalog, size_t place, size_t *count)
{
    struct backup_directories *directories = &catalog->directories;
    const char *obstacle = NULL;

    CLIENT_TRY(backup_directories_enter(directories, place));
    if (backup_directories_is_others(directories, place)) {
        obstacle = "only the owner of that directory can delete it";
    } else if (!backup_catalog_is_own(catalog, place) && !directories->at[place].is_recorded &&
               !backup_launcher_is_known(catalog->query, &catalog->vm)) {
        obstacle = "nothing proves that its VM was a predecessor: delete it by that VM's id";
    }
    if (obstacle) {
        client_alert(catalog->client, "backups-left-behind", "%s stays, because %s",
                     backup_location_show(&directories->location, directories->path.text).text,
                     obstacle);
        return EXIT_DONE;
    }
    for (size_t i = 0; i < catalog->count; i++) {
        *count += catalog->entries[i].place == place;
    }
    return directory_remove(directories);
}

enum exit_code backup_delete_all(struct backup_catalog *catalog, size_t *ret_count)
{
    enum exit_code result = EXIT_DONE;

    ASSERT(!catalog->directories.location.directory);
    CLIENT_TRY(plan_forget(catalog));
    *ret_count = 0;
    /* The predecessors' backups go first, because the VM's own have the keys to them. */
    for (int turn = 0; turn < 2; turn++) {
        for (size_t i = 0; i < catalog->directories.count; i++) {
            if (!catalog->directories.at[i].is_foreign &&
                backup_catalog_is_own(catalog, i) == (turn == 1)) {
                result = place_delete(catalog, i, ret_count) ?: result;
            }
        }
    }
    return result;
}
