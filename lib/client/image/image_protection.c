#include "lib/client/image/image_protection.h"

#include "lib/base/descriptor.h"
#include "lib/client/base/files.h"
#include "lib/client/base/launch_record.h"
#include "lib/protocol/disk/backup_settings.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

/* A protected key begins with this prefix, and has 192 random bits after it. An image's key is
 * only ever an input of HKDF, which does not need a uniform one. */
static const char key_prefix[] = "closed1:";

struct marker_path {
    char text[IMAGE_PATH_SIZE + sizeof "/" IMAGE_KEY_FILE ".closed"];
};

static struct marker_path marker_path_of(const char *directory, const char *key_file)
{
    struct marker_path path;

    (void)snprintf(path.text, sizeof path.text, "%s%s.closed", key_file ? key_file : directory,
                   key_file ? "" : "/" IMAGE_KEY_FILE);
    return path;
}

void image_key_protect(struct secret *key)
{
    ASSERT(key->size == VM_KEY_SIZE);
    memcpy(key->data, key_prefix, sizeof key_prefix - 1);
}

static bool key_is_protected(struct view key)
{
    ASSERT(key.size == VM_KEY_SIZE);
    return secret_equal((struct view){key.data, sizeof key_prefix - 1}, view_string(key_prefix));
}

void image_protection_store(const struct client_context *client, const struct image_folder *image,
                            const char *key_file, struct view key)
{
    static const char text[] = "VMs that are launched with this key require the host profile.\n";
    /* Nothing lies beside standard input or a pipe. */
    const bool is_stream =
        key_file && (strcmp(key_file, "-") == 0 || strcmp(key_file, "/dev/stdin") == 0 ||
                     view_begins_with(view_string(key_file), "/dev/fd/"));
    const struct marker_path path = marker_path_of(image->path, is_stream ? NULL : key_file);

    if (!key_is_protected(key) && !file_exists(path.text) &&
        !file_try_store(path.text, 0644, view_string(text))) {
        client_alert(client, "protection-not-recorded",
                     "cannot write %s: %s; keep the launch record, which also reserves the image "
                     "for closed hosts",
                     path.text, strerror(errno));
    }
}

static enum status file_read(const char *directory, const char *name, size_t size_max,
                             struct bytes *ret_content)
{
    char path[IMAGE_PATH_SIZE + NAME_MAX + 1];

    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    return file_read_at(AT_FDCWD, path, size_max, ret_content);
}

static enum image_protection stricter(enum image_protection one, enum image_protection other)
{
    return one > other ? one : other;
}

static enum image_protection record_protection(const char *directory, const char *name)
{
    OWN(launch_record) struct launch_record record = {.name = ""};
    OWN(bytes) struct bytes file = {0};
    const enum status status = file_read(directory, name, LAUNCH_RECORD_SIZE_MAX, &file);

    /* A concurrent launch removes its record when it is refused. */
    if (status == STATUS_NOT_FOUND) {
        return PROTECTION_NONE;
    }
    if (status != STATUS_OK || launch_record_parse(bytes_view(&file), &record) != STATUS_OK) {
        return PROTECTION_UNKNOWN;
    }
    return record.closed_members.size > 0 ? PROTECTION_REQUIRED : PROTECTION_NONE;
}

enum image_protection image_protection_of_launches(const char *directory, const char *key_file)
{
    enum image_protection found = PROTECTION_NONE;
    const struct dirent *entry;
    DIR *entries;

    if (file_exists(marker_path_of(directory, key_file).text) ||
        file_exists(marker_path_of(directory, NULL).text)) {
        return PROTECTION_REQUIRED;
    }
    entries = opendir(directory);
    if (!entries) {
        return PROTECTION_UNKNOWN;
    }
    while (found != PROTECTION_REQUIRED && (entry = readdir(entries))) {
        const char *suffix = strrchr(entry->d_name, '.');

        if (suffix && strcmp(suffix, LAUNCH_RECORD_SUFFIX) == 0) {
            found = stricter(found, record_protection(directory, entry->d_name));
        }
    }
    (void)closedir(entries);
    return found;
}

static enum image_protection settings_protection(const struct image_folder *image, struct view key)
{
    OWN(bytes) struct bytes box = {0};
    struct vm_spec spec = {0};
    const enum status status =
        file_read(image->path, IMAGE_SETTINGS_FILE, BACKUP_SETTINGS_SIZE_MAX, &box);

    if (status == STATUS_NOT_FOUND) {
        return PROTECTION_NONE;
    }
    if (status != STATUS_OK ||
        backup_spec_open(bytes_view(&box), key, &image->image, &spec) != STATUS_OK) {
        return PROTECTION_UNKNOWN;
    }
    return launch_policy_needs_closed_hosts(&spec.settings.policy) ? PROTECTION_REQUIRED
                                                                   : PROTECTION_NONE;
}

enum image_protection image_protection_find(const struct image_folder *image, const char *key_file,
                                            struct view key)
{
    return key_is_protected(key) ? PROTECTION_REQUIRED
                                 : stricter(settings_protection(image, key),
                                            image_protection_of_launches(image->path, key_file));
}
