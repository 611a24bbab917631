#include "lib/client/image/backup_info.h"

#include "lib/client/base/files.h"
#include "lib/client/base/name_list.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/disk/backup_settings.h"
#include "lib/protocol/vm/vm_spec_forms.h"

#include <fcntl.h>

static const char description_file[] = "description", left_out_file[] = "left-out";
static const char extras_file[] = "extras";

void backup_info_free(struct backup_info *info)
{
    signed_message_free(&info->message);
}

static struct name_list names_left_out(const struct backup_description *description)
{
    struct name_list names = {""};

    for (unsigned i = 0; i < description->left_out_count; i++) {
        name_list_add(&names, description->left_out[i]);
    }
    return names;
}

static enum status files_make(const struct image_work *work,
                              const struct backup_description *description,
                              struct bytes *ret_message, struct bytes *ret_left_out)
{
    const struct signer signer = signer_of_key(work->signer);
    const struct name_list names = names_left_out(description);
    OWN(bytes) struct bytes document = {0};
    OWN(secret) struct secret key = {0};
    uint8_t nonce[AEAD_NONCE_SIZE];

    TRY(backup_description_build(description, &document));
    TRY(signed_message_make(SIGNED_BACKUP_DESCRIPTION, &(struct scope){work->perimeter_id, 0},
                            bytes_view(&document), &signer, ret_message));
    entropy_fill(nonce, sizeof nonce);
    TRY(vm_box_key(secret_view(&work->key), BOX_BACKUP_GAP, &work->image, &key));
    return vm_box_seal(secret_view(&key), nonce, view_string(names.text), ret_left_out);
}

enum exit_code backup_info_store(const struct client_context *client, const struct image_work *work,
                                 const struct backup_description *description)
{
    OWN(bytes) struct bytes message = {0}, left_out = {0};

    CLIENT_TRY(client_check(client, "describe the backup",
                            files_make(work, description, &message, &left_out)));
    if (description->left_out_count > 0) {
        CLIENT_TRY(image_work_store(client, work, left_out_file, bytes_view(&left_out)));
    }
    return image_work_store(client, work, description_file, bytes_view(&message));
}

static enum status file_read(const struct image_folder *image, const char *name,
                             struct bytes *ret_content)
{
    char path[IMAGE_PATH_SIZE + NAME_MAX + 1];

    (void)snprintf(path, sizeof path, "%s/%s", image->path, name);
    return file_read_at(AT_FDCWD, path, SIGNED_MESSAGE_SIZE_MAX, ret_content);
}

static enum status left_out_read(const struct image_folder *image, struct view key,
                                 struct backup_info *info)
{
    struct backup_description *description = &info->description;
    OWN(bytes) struct bytes box = {0}, text = {0};
    struct name_list names;
    char *rest;

    TRY(file_read(image, left_out_file, &box));
    if (!backup_is_sealed_with(image, key)) {
        info->lacks_unnamed_disks = true;
        return STATUS_OK;
    }
    TRY(vm_box_open(key, BOX_BACKUP_GAP, &image->image, bytes_view(&box), &text));
    (void)snprintf(names.text, sizeof names.text, "%.*s", (int)text.size,
                   text.size > 0 ? (const char *)text.data : "");
    for (char *name = strtok_r(names.text, ", ", &rest); name; name = strtok_r(NULL, ", ", &rest)) {
        if (description->left_out_count == SECOND_DISK_COUNT_MAX ||
            !second_disk_name_is_valid(name)) {
            return STATUS_MALFORMED;
        }
        memcpy(description->left_out[description->left_out_count++], name, strlen(name) + 1);
    }
    return STATUS_OK;
}

static enum status description_read(const struct image_folder *image, struct backup_info *info)
{
    OWN(bytes) struct bytes file = {0};
    struct refusal refusal;

    TRY(file_read(image, description_file, &file));
    /* Earlier releases ignored this name, so the file may be the user's own text. */
    if (file.size > 0 && !memchr(file.data, 0, file.size)) {
        return STATUS_NOT_FOUND;
    }
    TRY(signed_message_parse(SIGNED_BACKUP_DESCRIPTION, bytes_view(&file), &info->message,
                             &refusal));
    TRY(backup_description_parse(bytes_view(&info->message.document), &info->description));
    info->is_backup = true;
    info->lacks_unnamed_disks = false;
    return digest_equal(&info->description.image, &image->image) ? STATUS_OK : STATUS_UNTRUSTED;
}

static enum exit_code reading_check(const struct client_context *client,
                                    const struct image_folder *image, const char *name,
                                    enum status status)
{
    if (status == STATUS_OK || status == STATUS_NOT_FOUND) {
        return EXIT_DONE;
    }
    if (status == STATUS_IO) {
        return client_fail_errno(client, "read", phrase_of("%s/%s", image->path, name).text);
    }
    return client_fail(
        client, EXIT_UNTRUSTED, "the file only describes the backup: remove it to continue",
        "cannot trust the backup: %s/%s or the manifest was changed", image->path, name);
}

enum exit_code backup_info_load(const struct client_context *client,
                                const struct image_folder *image, struct view key,
                                struct backup_info *info)
{
    OWN(bytes) struct bytes settings = {0};

    info->is_backup = file_read(image, IMAGE_SETTINGS_FILE, &settings) != STATUS_NOT_FOUND;
    CLIENT_TRY(reading_check(client, image, left_out_file, left_out_read(image, key, info)));
    return reading_check(client, image, description_file, description_read(image, info));
}

void backup_info_warn(const struct client_context *client, const struct backup_info *info)
{
    if (info->description.left_out_count > 0) {
        client_alert(client, "disk-left-out", "the backup lacks these data disks of its VM: %s",
                     names_left_out(&info->description).text);
    }
    if (info->lacks_unnamed_disks) {
        client_alert(client, "disk-left-out",
                     "the backup lacks data disks of its VM; `tccpctl image verify --key-file "
                     "FILE` names them");
    }
    if (info->description.flags & BACKUP_LACKS_BOOT_DISK) {
        client_alert(client, "disk-left-out",
                     "the backup lacks the boot disk of its VM, and has its image's instead");
    }
}

static enum status extras_seal(const struct image_work *work, const struct vm_spec *spec,
                               struct bytes *ret_box)
{
    OWN(bytes) struct bytes plaintext = {0};
    OWN(secret) struct secret key = {0};
    uint8_t nonce[AEAD_NONCE_SIZE];

    entropy_fill(nonce, sizeof nonce);
    TRY(vm_spec_extras_build(spec, &plaintext));
    TRY(vm_box_key(secret_view(&work->key), BOX_BACKUP_EXTRAS, &work->image, &key));
    return vm_box_seal(secret_view(&key), nonce, bytes_view(&plaintext), ret_box);
}

enum exit_code backup_extras_store(const struct client_context *client,
                                   const struct image_work *work, const struct vm_spec *spec)
{
    OWN(bytes) struct bytes box = {0};

    /* Every VM has an owner, so nobody has read the extras of this one. */
    if (spec->owner_count == 0) {
        return EXIT_DONE;
    }
    CLIENT_TRY(client_check(client, "seal the VM's settings", extras_seal(work, spec, &box)));
    return image_work_store(client, work, extras_file, bytes_view(&box));
}

void backup_extras_load(const struct client_context *client, const struct image_folder *image,
                        struct view key, struct bytes *ret_plaintext, struct vm_spec *spec)
{
    OWN(bytes) struct bytes box = {0};
    struct vm_spec loaded = *spec;

    if (file_read(image, extras_file, &box) == STATUS_OK &&
        vm_box_open(key, BOX_BACKUP_EXTRAS, &image->image, bytes_view(&box), ret_plaintext) ==
            STATUS_OK &&
        vm_spec_extras_parse(bytes_view(ret_plaintext), &loaded) == STATUS_OK) {
        *spec = loaded;
        return;
    }
    client_alert(client, "setting-not-carried",
                 "the backup has no intact record of its VM's labels, other owners and scheduled "
                 "backups: set them with `tccpctl vm label`, `vm owner add` and `vm backup "
                 "schedule`");
}

bool backup_is_sealed_with(const struct image_folder *image, struct view key)
{
    OWN(bytes) struct bytes box = {0}, plaintext = {0};

    return key.size > 0 && file_read(image, IMAGE_SETTINGS_FILE, &box) == STATUS_OK &&
           vm_box_open(key, BOX_BACKUP, &image->image, bytes_view(&box), &plaintext) == STATUS_OK;
}

enum exit_code backup_settings_verify(const struct client_context *client,
                                      const struct image_folder *image,
                                      const struct backup_info *info, struct view key)
{
    OWN(bytes) struct bytes box = {0};
    struct digest digest = {{0}};

    if (file_read(image, IMAGE_SETTINGS_FILE, &box) == STATUS_OK) {
        digest = sha256(bytes_view(&box));
    }
    if (backup_info_is_described(info) && !digest_equal(&digest, &info->description.settings)) {
        return client_fail(client, EXIT_UNTRUSTED, "`tccpctl vm launch` does not need that file",
                           "cannot trust the backup: %s/%s is missing or was changed", image->path,
                           IMAGE_SETTINGS_FILE);
    }
    if (info->is_backup && key.size > 0 && !backup_is_sealed_with(image, key)) {
        return client_fail(client, EXIT_UNTRUSTED, "name the backup's own key with --key-file",
                           "cannot trust the backup: the key does not open %s/%s", image->path,
                           IMAGE_SETTINGS_FILE);
    }
    return EXIT_DONE;
}
