#include "lib/client/backup/bucket_choice.h"

#include "lib/crypto/entropy.h"
#include "lib/protocol/share/share_keys.h"

enum status bucket_seal(const struct owned_vm *vm, const struct backup_destination *destination,
                        struct bytes *ret_box)
{
    OWN(secret) struct secret key = {0};
    uint8_t nonce[AEAD_NONCE_SIZE];

    entropy_fill(nonce, sizeof nonce);
    TRY(share_ticket_key(vm->request.guest, vm->secret.key, &vm->id, &key));
    return backup_destination_seal(destination, secret_view(&key), &vm->id, nonce, ret_box);
}

enum status bucket_open(const struct owned_vm *vm, struct view predecessors, struct view box,
                        struct backup_destination *ret_destination)
{
    OWN(backup_lineage) struct backup_lineage lineage = {0};

    TRY(backup_lineage_open(predecessors, owned_vm_holder(vm), &lineage));
    return backup_lineage_open_destination(&lineage, box, ret_destination);
}

void bucket_versions_report(struct backup_location *location)
{
    struct object_prefix prefix;
    struct refusal refusal;
    const enum status status = objects_check_versions(location->store.objects, &prefix, &refusal);

    /* The image store's rules are the operator's concern. */
    if (!location->store.session && (status == STATUS_NOT_FOUND || status == STATUS_REFUSED)) {
        client_alert(location->store.client, "bucket-keeps-versions",
                     "the bucket keeps versions, so removed backups free their space only with a "
                     "lifecycle rule; %s: {\"Status\":\"Enabled\",\"Filter\":{\"Prefix\":\"%s\"},"
                     "\"NoncurrentVersionExpiration\":{\"NoncurrentDays\":30},"
                     "\"Expiration\":{\"ExpiredObjectDeleteMarker\":true}}",
                     status == STATUS_NOT_FOUND
                         ? "add this one"
                         : "the login cannot read its rules, so check that it has one like this",
                     prefix.text);
    }
}

static enum exit_code test_file_check(struct backup_location *location, const char *path,
                                      struct view written)
{
    uint8_t room[SHA256_SIZE];
    struct refusal refusal;
    struct view content;
    enum status status = backup_location_read(location, path, &(struct bytes){room, sizeof room},
                                              &content, &refusal);

    if (status == STATUS_NOT_FOUND || status == STATUS_TOO_LARGE ||
        (status == STATUS_OK && !view_equal(content, written))) {
        status = refuse(&refusal, REFUSAL_IMAGE_STORE, "it does not return the file as written");
    }
    return backup_location_report(location, "read back", path, status, &refusal);
}

/* This finds a wrong URL, CA or login now, and not in the night. The file's name is random, because
 * a lock may have kept the file of an earlier test. */
static enum exit_code bucket_try(struct backup_location *location, const struct digest *vm)
{
    const struct phrase directory = phrase_of("test-%s", hex_short(digest_view(vm)).text);
    uint8_t random[SHA256_SIZE];
    struct view content = VIEW_OF_ARRAY(random);
    const struct object_source source = object_source_of_view(&content);
    struct objects *objects = location->store.objects;
    OWN(object_list) struct object_list list = {0};
    struct refusal refusal;
    struct phrase path;
    enum exit_code checked;
    enum status status;

    entropy_fill(random, sizeof random);
    path = phrase_of("%s/%s", directory.text, hex_short(content).text);
    CLIENT_TRY(backup_location_report(
        location, "list", "", backup_location_list(location, "", &list, &refusal), &refusal));
    CLIENT_TRY(backup_location_report(
        location, "write to", "",
        objects_put(objects, path.text, &source, &(bool){false}, &refusal), &refusal));
    checked = test_file_check(location, path.text, content);
    status = objects_remove_directory(objects, directory.text, &refusal);
    CLIENT_TRY(checked);
    bucket_versions_report(location);
    if (status == STATUS_REFUSED) {
        client_alert(location->store.client, "backups-not-removed",
                     "the login cannot delete files, or the bucket locks them, so expired backups "
                     "stay until that changes: %s",
                     refusal.detail);
        return EXIT_DONE;
    }
    return backup_location_report(location, "remove", directory.text, status, &refusal);
}

enum exit_code bucket_choose(const struct client_context *client, const struct owned_vm *vm,
                             const struct bucket_options *options, struct digest *ret_place,
                             struct bytes *ret_box)
{
    OWN(backup_destination) struct backup_destination destination = {.ca = {0}};
    OWN(backup_location) struct backup_location location = {.directory = NULL};

    CLIENT_TRY(backup_destination_load(client, options, &destination));
    if (!*destination.store.login || *destination.store.token) {
        return client_fail_usage(client,
                                 "--to needs --login-file, with a login that does not expire");
    }
    CLIENT_TRY(backup_location_open_bucket(client, &destination, &location));
    CLIENT_TRY(bucket_try(&location, &vm->id));
    if (view_begins_with(view_string(destination.store.url), "http://")) {
        client_warn(
            client, "bucket-without-tls",
            "without HTTPS, anybody on the network can use the login or change its requests");
    }
    *ret_place = sha256(view_string(destination.store.url));
    return client_check(client, "seal the bucket's login", bucket_seal(vm, &destination, ret_box));
}
