#include "lib/client/image/image_protection.h"

#include "lib/base/descriptor.h"
#include "lib/client/base/files.h"
#include "lib/client/base/launch_record.h"
#include "lib/protocol/disk/backup_settings.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

enum { KEY_PREFIX_SIZE = 8 };

/* A protected key begins with the prefix, and has 192 random bits after it. An image's key is
 * only ever an input of HKDF, which does not need a uniform one. */
static const struct {
    const char *key_prefix, *marker_suffix, *marker_text;
} kinds[] = {
    [PROTECTION_REQUIRED] = {"closed1:", ".closed",
                             "VMs that are launched with this key require the host profile.\n"},
    [PROTECTION_NEEDS_SHARE] = {"shared1:", ".share",
                                "VMs that are launched with this key require a key share.\n"},
};

struct marker_path {
    char text[IMAGE_PATH_SIZE + sizeof "/" IMAGE_KEY_FILE ".closed"];
};

static struct marker_path marker_path_of(const char *directory, const char *key_file,
                                         enum image_protection kind)
{
    struct marker_path path;

    (void)snprintf(path.text, sizeof path.text, "%s%s%s", key_file ? key_file : directory,
                   key_file ? "" : "/" IMAGE_KEY_FILE, kinds[kind].marker_suffix);
    return path;
}

enum image_protection image_protection_of_spec(const struct vm_spec *spec)
{
    if (spec->has_share) {
        return PROTECTION_NEEDS_SHARE;
    }
    return launch_policy_needs_closed_hosts(&spec->settings.policy) ? PROTECTION_REQUIRED
                                                                    : PROTECTION_NONE;
}

void image_key_protect(struct secret *key, enum image_protection protection)
{
    ASSERT(key->size == VM_KEY_SIZE);
    if (protection >= PROTECTION_REQUIRED) {
        memcpy(key->data, kinds[protection].key_prefix, KEY_PREFIX_SIZE);
    }
}

static enum image_protection key_protection(struct view key)
{
    ASSERT(key.size == VM_KEY_SIZE);
    for (unsigned kind = PROTECTION_REQUIRED; kind < ARRAY_SIZE(kinds); kind++) {
        if (secret_equal((struct view){key.data, KEY_PREFIX_SIZE},
                         view_string(kinds[kind].key_prefix))) {
            return kind;
        }
    }
    return PROTECTION_NONE;
}

struct view image_key_trailer(struct view key)
{
    return view_string(key_protection(key) == PROTECTION_NEEDS_SHARE ? "needs-share" : "");
}

void image_protection_store(const struct client_context *client, const struct image_folder *image,
                            const char *key_file, struct view key, enum image_protection protection)
{
    /* Nothing lies beside standard input or a pipe. */
    const bool is_stream =
        key_file && (strcmp(key_file, "-") == 0 || strcmp(key_file, "/dev/stdin") == 0 ||
                     view_begins_with(view_string(key_file), "/dev/fd/"));

    for (unsigned kind = PROTECTION_REQUIRED; kind <= protection; kind++) {
        const struct marker_path path =
            marker_path_of(image->path, is_stream ? NULL : key_file, kind);

        if (key_protection(key) < kind && !file_exists(path.text) &&
            !file_try_store(path.text, 0644, view_string(kinds[kind].marker_text))) {
            client_alert(client, "protection-not-recorded",
                         "cannot write %s: %s; keep the launch record, which also reserves the "
                         "image for closed hosts",
                         path.text, strerror(errno));
            return;
        }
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

/* What the launch records in a directory show. */
struct launches {
    enum image_protection protection;
    bool some_lack_share;
};

static void record_examine(const char *directory, const char *name, struct launches *launches)
{
    OWN(launch_record) struct launch_record record = {.name = ""};
    OWN(bytes) struct bytes file = {0};
    const enum status status = file_read(directory, name, LAUNCH_RECORD_SIZE_MAX, &file);
    enum image_protection found = PROTECTION_NEEDS_SHARE;

    /* A concurrent launch removes its record when it is refused. */
    if (status == STATUS_NOT_FOUND) {
        return;
    }
    if (status != STATUS_OK || launch_record_parse(bytes_view(&file), &record) != STATUS_OK) {
        found = PROTECTION_UNKNOWN;
    } else if (!launch_record_has_share(&record)) {
        found = record.closed_members.size > 0 ? PROTECTION_REQUIRED : PROTECTION_NONE;
        launches->some_lack_share = true;
    }
    launches->protection = stricter(launches->protection, found);
}

static struct launches launches_examine(const char *directory)
{
    struct launches launches = {PROTECTION_NONE, false};
    DIR *entries = opendir(directory);
    const struct dirent *entry;

    if (!entries) {
        return (struct launches){PROTECTION_UNKNOWN, false};
    }
    while ((entry = readdir(entries))) {
        const char *suffix = strrchr(entry->d_name, '.');

        if (suffix && strcmp(suffix, LAUNCH_RECORD_SUFFIX) == 0) {
            record_examine(directory, entry->d_name, &launches);
        }
    }
    (void)closedir(entries);
    return launches;
}

bool image_was_launched_without_share(const char *directory)
{
    return launches_examine(directory).some_lack_share;
}

enum image_protection image_protection_of_launches(const char *directory, const char *key_file)
{
    enum image_protection found = launches_examine(directory).protection;

    for (unsigned kind = PROTECTION_REQUIRED; kind < ARRAY_SIZE(kinds); kind++) {
        if (file_exists(marker_path_of(directory, key_file, kind).text) ||
            file_exists(marker_path_of(directory, NULL, kind).text)) {
            found = stricter(found, kind);
        }
    }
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
    return image_protection_of_spec(&spec);
}

enum image_protection image_protection_find(const struct image_folder *image, const char *key_file,
                                            struct view key)
{
    return stricter(stricter(key_protection(key), settings_protection(image, key)),
                    image_protection_of_launches(image->path, key_file));
}
