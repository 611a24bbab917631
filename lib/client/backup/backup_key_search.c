#include "lib/client/backup/backup_key_search.h"

static struct digest launcher_of(const struct owned_vm *vm)
{
    return sha256(bytes_view(&vm->request.guest->owners[0].key));
}

static bool is_launched_by_caller(const struct backup_query *query, const struct owned_vm *vm)
{
    return view_equal(bytes_view(&vm->request.guest->owners[0].key),
                      private_key_spki(query->identity));
}

bool backup_launcher_is_known(const struct backup_query *query, const struct owned_vm *vm)
{
    const struct digest launcher = launcher_of(vm);

    return is_launched_by_caller(query, vm) || digest_equal(&launcher, &query->launched_by);
}

enum exit_code backup_launcher_confirm(const struct backup_query *query, const struct owned_vm *vm,
                                       bool is_contested)
{
    const struct digest launcher = launcher_of(vm);
    const struct refusal refusal =
        refusal_make(REFUSAL_NOT_AUTHORIZED,
                     "the VM was launched by the key %s, and anybody can name you as an owner",
                     hex_digest(&launcher).text);

    if (backup_launcher_is_known(query, vm)) {
        return EXIT_DONE;
    }
    if (query->trusts_launcher ? is_contested : !client_can_ask(query->client)) {
        return client_refuse_with(
            query->client, "open the backups", &refusal,
            is_contested ? "it claims to replace another VM of that name: if you know that key, "
                           "give its id to --launched-by, or else name the VM by its id"
                         : "if you know that key, give its id to --launched-by, or pass --yes");
    }
    client_alert(query->client, "launcher-unverified", "%s", refusal.detail);
    return client_confirm_step(query->client, "Trust this key");
}

/* STATUS_DENIED: the file has no key for the caller, or another launcher than the query names. */
static enum status keys_open(const struct backup_directories *directories, struct view file,
                             bool is_manifest, struct owned_vm *ret_vm)
{
    const struct backup_query *query = directories->query;
    OWN(owned_vm) struct owned_vm vm = {.owner = query->identity};
    struct refusal refusal;
    struct disk_keys keys;
    struct view box;
    const enum status status =
        is_manifest ? backup_manifest_split(file, &keys, &box) : disk_keys_parse(file, &keys);

    if (status != STATUS_OK || !backup_directory_is_of(directories->path.text, &keys.vm) ||
        launch_request_parse(keys.request, &vm.request, &refusal) != STATUS_OK ||
        !vm.request.guest) {
        return STATUS_UNTRUSTED;
    }
    if (!digest_is_zero(&query->launched_by) && !backup_launcher_is_known(query, &vm)) {
        return STATUS_DENIED;
    }
    vm.id = keys.vm;
    vm.scope = keys.scope;
    if (owned_vm_open_secret(&vm, &keys.scope, keys.owner_list, &refusal) != STATUS_OK) {
        return is_launched_by_caller(query, &vm) ? STATUS_UNTRUSTED : STATUS_DENIED;
    }
    *ret_vm = TAKE(vm);
    ret_vm->name = ret_vm->request.name;
    return STATUS_OK;
}

static enum exit_code failure_report(const struct backup_directories *directories,
                                     enum status failure, const char *path)
{
    const struct backup_query *query = directories->query;
    const struct backup_location *location = &directories->location;
    const char *id = strrchr(directories->path.text, '.');
    const struct refusal refusal =
        refusal_make(REFUSAL_NOT_AUTHORIZED, "they hold no key for your identity%s",
                     digest_is_zero(&query->launched_by)
                         ? ""
                         : ", or the key of --launched-by did not launch that VM");

    if (failure == STATUS_DENIED) {
        return client_refuse_with(query->client, "open the backups", &refusal,
                                  "use the --identity of one of the VM's administrators");
    }
    for (size_t i = 0; i < directories->count; i++) {
        if (strcmp(strrchr(directories->at[i].path.text, '.'), id) != 0) {
            return backup_directories_fail(directories);
        }
    }
    return failure != STATUS_NOT_FOUND
               ? backup_location_report_file(location, path, failure, &refusal)
               : client_fail(query->client, EXIT_NOT_FOUND,
                             "if its VM was deleted during the first upload, remove that directory "
                             "with the destination's own tools",
                             "%s holds no complete backup",
                             backup_location_show(location, directories->path.text).text);
}

/* The key is the same in all backups of a VM, so any envelope will do. The search goes through the
 * manifests from the newest, and then through the directories' files of keys. */
enum exit_code backup_key_find(struct backup_directories *directories,
                               const struct backup_entry *entries, size_t count, struct bytes *file,
                               struct owned_vm *ret_vm)
{
    struct backup_location *location = &directories->location;
    enum status failure = STATUS_NOT_FOUND;
    struct phrase failed_path = {""};

    CLIENT_TRY(client_check(directories->query->client, "read the backups",
                            bytes_new(BACKUP_MANIFEST_SIZE_MAX, file)));
    for (size_t i = 0; i < count + directories->count; i++) {
        const struct backup_entry *entry = i < count ? &entries[count - 1 - i] : NULL;
        struct refusal refusal;
        struct view content;
        struct phrase path;
        enum status status;

        CLIENT_TRY(backup_directories_enter(directories, entry ? entry->place : i - count));
        path = entry ? backup_directories_path(directories, backup_name_of(entry->time_s).text,
                                               BACKUP_MANIFEST_FILE)
                     : backup_directories_path(directories, DISK_KEYS_FILE, "");
        status = backup_location_read(location, path.text, file, &content, &refusal);
        if (status == STATUS_OK) {
            status = keys_open(directories, content, entry, ret_vm);
        }
        if (status == STATUS_OK || status == STATUS_CLOSED || (status == STATUS_REFUSED && entry)) {
            return backup_location_report(location, "read", path.text, status, &refusal);
        }
        if (failure == STATUS_NOT_FOUND && entry) {
            failure = status;
            failed_path = path;
        }
    }
    return failure_report(directories, failure, failed_path.text);
}
