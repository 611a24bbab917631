#include "lib/client/backup/bucket_choice.h"

#include "lib/crypto/entropy.h"

/* This finds a wrong URL, CA or login now, and not in the night. */
static enum exit_code bucket_try(struct backup_location *location, const struct digest *vm)
{
    const struct phrase directory = phrase_of("test-%s", hex_short(digest_view(vm)).text);
    const struct phrase path = phrase_of("%s/file", directory.text);
    struct view content = view_string("tccpctl tests whether it can write here.\n");
    const struct object_source source = object_source_of_view(&content);
    struct objects *objects = location->store.objects;
    OWN(object_list) struct object_list list = {0};
    struct refusal refusal;
    enum status status;

    CLIENT_TRY(backup_location_report(
        location, "list", "", backup_location_list(location, "", &list, &refusal), &refusal));
    CLIENT_TRY(backup_location_report(
        location, "write to", "",
        objects_put(objects, path.text, &source, &(bool){false}, &refusal), &refusal));
    status = objects_remove_directory(objects, directory.text, &refusal);
    if (status == STATUS_REFUSED) {
        client_alert(location->store.client, "backups-not-removed",
                     "the login cannot delete files, so no backup will expire: %s", refusal.detail);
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
    uint8_t nonce[AEAD_NONCE_SIZE];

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
    entropy_fill(nonce, sizeof nonce);
    return client_check(
        client, "seal the bucket's login",
        backup_destination_seal(&destination, vm->secret.key, &vm->id, nonce, ret_box));
}
