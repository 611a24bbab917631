#include "lib/client/library/image_library.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/launch_record.h"
#include "lib/client/image/image_work.h"
#include "lib/client/image/wrapped_key.h"

#include <ctype.h>
#include <glob.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>

enum { CONTENT_SIZE = 16, TITLE_LENGTH_MAX = 40, KIND_HASH_LENGTH = 8, LOCK_POLL_MS = 200 };

static void glob_cleanup(glob_t *found)
{
    globfree(found);
}

/* The directory's name is no pattern, whatever characters the user's home has. */
static void paths_find(const char *directory, const char *pattern, glob_t *ret_found)
{
    OWN(writer) struct writer text = writer_new(SIZE_MAX);

    for (const char *at = directory; *at; at++) {
        writer_format(&text, "%s%c", strchr("*?[\\", *at) ? "\\" : "", *at);
    }
    writer_format(&text, "/%s%c", pattern, '\0');
    if (text.status == STATUS_OK) {
        (void)glob((const char *)text.data, 0, NULL, ret_found);
    }
}

/* Sets the directory of the newest file that matches. Returns that file's time, or 0 for none. */
static uint64_t newest_find(const char *directory, const char *pattern, char ret_parent[PATH_MAX])
{
    OWN(glob) glob_t found = {0};
    struct timespec newest = {0};
    struct stat about;

    paths_find(directory, pattern, &found);
    for (size_t i = 0; i < found.gl_pathc; i++) {
        if (stat(found.gl_pathv[i], &about) == 0 &&
            (about.st_mtim.tv_sec > newest.tv_sec ||
             (about.st_mtim.tv_sec == newest.tv_sec && about.st_mtim.tv_nsec > newest.tv_nsec))) {
            newest = about.st_mtim;
            (void)snprintf(ret_parent, PATH_MAX, "%.*s",
                           (int)(strrchr(found.gl_pathv[i], '/') - found.gl_pathv[i]),
                           found.gl_pathv[i]);
        }
    }
    return (uint64_t)newest.tv_sec;
}

/* Without an identity, the result is a pattern for the directories of all. */
static struct phrase owner_show(const struct digest *perimeter_id,
                                const struct private_key *identity)
{
    const struct digest key_id = identity ? sha256(private_key_spki(identity)) : *perimeter_id;

    return phrase_of("%s-%s", hex_short(digest_view(perimeter_id)).text,
                     identity ? hex_short(digest_view(&key_id)).text : "*");
}

/* --- sealing --- */

struct entry_name {
    char title[TITLE_LENGTH_MAX + 1];
    char options[HEX_SIZE(8)];
    char content[HEX_SIZE(CONTENT_SIZE)];
};

static struct entry_name entry_name_of(const struct disk_source *source,
                                       const struct seal_request *seal)
{
    const struct guest_platform *platform = &seal->shape.platform;
    const struct phrase options =
        phrase_of("%s %s %s %s", seal->format ? seal->format : "",
                  seal->firmware_is_fixed ? guest_firmware_name(platform->firmware) : "",
                  cpu_level_name(platform->cpu), board_type_name(platform->board));
    const struct digest hash = sha256(view_string(options.text));
    struct entry_name name = {.title = ""};

    /* A file must not pass for a published image, which is found by its title when offline. */
    (void)snprintf(name.title, sizeof name.title, "%s%.32s", source->published ? "" : "file-",
                   source->title);
    for (char *at = name.title; *at; at++) {
        if (!isascii(*at) || (!isalnum((unsigned char)*at) && *at != '.')) {
            *at = '-';
        }
    }
    (void)snprintf(name.options, sizeof name.options, "%.*s", KIND_HASH_LENGTH,
                   hex_digest(&hash).text);
    hex_encode((struct view){source->checksum.bytes, CONTENT_SIZE}, name.content);
    return name;
}

static struct phrase entry_show(const char *title, enum image_protection kind, const char *options,
                                const char *content)
{
    static const char *const words[] = {[PROTECTION_NONE] = "ordinary",
                                        [PROTECTION_REQUIRED] = "closed",
                                        [PROTECTION_NEEDS_SHARE] = "share"};

    ASSERT(kind != PROTECTION_UNKNOWN);
    return phrase_of("%s-%s-%s-%s", title, words[kind], options, content);
}

/* Returns the time at which the newest image that matches was sealed, or 0. */
static uint64_t entry_find(const char *library, struct phrase pattern, char ret_directory[PATH_MAX])
{
    return newest_find(library, phrase_of("%s/" IMAGE_MANIFEST_FILE, pattern.text).text,
                       ret_directory);
}

/* Takes the lock, and removes the plaintext that a killed process may have left. */
static enum exit_code library_lock(const struct client_context *client, const char *library,
                                   int *ret_fd)
{
    OWN(glob) glob_t unfinished = {0};
    char path[PATH_MAX];

    CLIENT_TRY(path_in(client, library, "lock", path));
    *ret_fd = fd_open_regular(AT_FDCWD, path, O_RDWR | O_CREAT);
    for (bool has_waited = false; *ret_fd < 0 || flock(*ret_fd, LOCK_EX | LOCK_NB) != 0;) {
        if (*ret_fd < 0 || errno != EWOULDBLOCK) {
            return client_fail_errno(client, "lock", path);
        }
        if (client_is_cancelled(client)) {
            return image_fail_cancelled(client);
        }
        if (!has_waited) {
            client_note(client, "waiting for another launch, which is sealing an image ...");
            has_waited = true;
        }
        (void)poll(NULL, 0, LOCK_POLL_MS);
    }
    paths_find(library, "*.new", &unfinished);
    for (size_t i = 0; i < unfinished.gl_pathc; i++) {
        image_work_discard(unfinished.gl_pathv[i]);
    }
    return EXIT_DONE;
}

static enum exit_code entry_seal(const struct client_context *client, const char *library,
                                 struct disk_source *source, struct seal_request seal)
{
    OWN(image_summary) struct image_summary summary = {0};
    char path[32];

    CLIENT_TRY(disk_source_fetch(client, library, source));
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", source->fd);
    seal.disk = source->title;
    seal.disk_path = path;
    seal.disk_changed_at = &source->changed_at;
    seal.wraps_key = true;
    seal.finds_default_user = !source->published;
    CLIENT_TRY(image_seal(client, &seal, &summary));
    default_user_store(client, &summary.image, source->user);
    client_note(client, "back up your identity first, and then %s", client->state_directory);
    return EXIT_DONE;
}

/* A published image is no secret. The user's own disk may be one. */
static bool was_sealed_secretly(const char *library, const struct disk_source *source,
                                const struct seal_request *seal, enum image_protection kind)
{
    char other[PATH_MAX];

    return !source->published &&
           entry_find(library, entry_show("../*/*", kind, "*", entry_name_of(source, seal).content),
                      other);
}

static enum exit_code share_exposure_check(const struct client_context *client, const char *library,
                                           const struct disk_source *source,
                                           const struct seal_request *seal, bool has_consent)
{
    const bool has_share = seal->protection == PROTECTION_NEEDS_SHARE;
    const bool is_mixed = has_share
                              ? was_sealed_secretly(library, source, seal, PROTECTION_NONE) ||
                                    was_sealed_secretly(library, source, seal, PROTECTION_REQUIRED)
                              : was_sealed_secretly(library, source, seal, PROTECTION_NEEDS_SHARE);

    if (is_mixed && !has_share && !has_consent) {
        return client_fail(client, EXIT_USAGE,
                           "pass --share, or --no-share if the coordinator may read it",
                           "%s was sealed for a VM with a key share before", source->title);
    }
    if (is_mixed) {
        client_alert(client, "image-known-to-coordinator",
                     "%s is the source of VMs with and without a key share, so the coordinator can "
                     "read it",
                     source->title);
    }
    return EXIT_DONE;
}

static enum exit_code exposure_check(const struct client_context *client, const char *library,
                                     const struct disk_source *source,
                                     const struct seal_request *seal, bool allows_ordinary_hosts)
{
    const bool is_closed = seal->protection >= PROTECTION_REQUIRED;

    if (!was_sealed_secretly(library, source, seal,
                             is_closed ? PROTECTION_NONE : PROTECTION_REQUIRED)) {
        return EXIT_DONE;
    }
    if (!is_closed && !allows_ordinary_hosts) {
        return client_fail(client, EXIT_USAGE,
                           "pass --needs-host-profile, or --allow-ordinary-hosts if the operator "
                           "may read it",
                           "%s was sealed for closed hosts before", source->title);
    }
    client_alert(client, "disk-shared-with-ordinary-hosts",
                 "%s is the source of VMs on both closed and ordinary hosts, and root on an "
                 "ordinary host can read it",
                 source->title);
    return EXIT_DONE;
}

/* If the publisher cannot be reached, the last image is better than none. */
static enum exit_code source_identify(const struct client_context *client, const char *library,
                                      struct disk_source *source, const struct seal_request *seal,
                                      char ret_fallback[PATH_MAX])
{
    const struct entry_name name = entry_name_of(source, seal);
    const struct phrase pattern =
        entry_show(name.title, seal->protection, name.options, "????????????????????????????????");
    struct client_context silent = *client;
    struct client_failure failure;
    enum exit_code exit_code;
    uint64_t sealed_at_s;

    silent.failure = &failure;
    exit_code = disk_source_identify(&silent, source);
    if (exit_code == EXIT_DONE) {
        return EXIT_DONE;
    }
    if (exit_code != EXIT_NOT_READY || client_is_cancelled(client)) {
        return client_fail_again(client, exit_code, &failure, failure.hint);
    }
    sealed_at_s = entry_find(library, pattern, ret_fallback);
    if (sealed_at_s == 0) {
        return client_fail(client, EXIT_FAILED, failure.hint, "%s", failure.text);
    }
    client_alert(client, "image-not-checked", "using %s as of %s, which may lack updates: %s",
                 source->title, time_show(sealed_at_s).text, failure.text);
    return EXIT_DONE;
}

enum exit_code image_library_get(const struct client_context *client, struct disk_source *source,
                                 struct seal_request seal, struct exposure_consent consent,
                                 char ret_directory[PATH_MAX])
{
    OWN(fd) int lock = -1;
    struct entry_name name;
    struct phrase pattern;
    char library[PATH_MAX];

    *ret_directory = '\0';
    if (!client_state_path(
            client, phrase_of("images/%s", owner_show(&seal.perimeter_id, seal.signer).text).text,
            library)) {
        return client_fail(client, EXIT_FAILED, "set HOME or XDG_STATE_HOME",
                           "there is no state directory in which to keep the sealed image");
    }
    folders_make(phrase_of("%s/", library).text);
    CLIENT_TRY(source_identify(client, library, source, &seal, ret_directory));
    if (*ret_directory) {
        return EXIT_DONE;
    }
    CLIENT_TRY(share_exposure_check(client, library, source, &seal, consent.to_coordinator));
    CLIENT_TRY(exposure_check(client, library, source, &seal, consent.to_ordinary_hosts));
    name = entry_name_of(source, &seal);
    pattern = entry_show(name.title, seal.protection, name.options, name.content);
    if (!entry_find(library, pattern, ret_directory)) {
        CLIENT_TRY(library_lock(client, library, &lock));
    }
    if (entry_find(library, pattern, ret_directory)) {
        client_note(client, "%s is sealed already", source->title);
        return EXIT_DONE;
    }
    CLIENT_TRY(path_in(client, library,
                       entry_show(name.title, seal.protection, name.options, name.content).text,
                       ret_directory));
    seal.out = ret_directory;
    return entry_seal(client, library, source, seal);
}

/* --- using --- */

bool image_library_find_launch(const struct client_context *client,
                               const struct digest *perimeter_id,
                               const struct private_key *identity, const char *name,
                               char ret_record[PATH_MAX])
{
    const struct phrase pattern =
        phrase_of("%s/*/%s" LAUNCH_RECORD_SUFFIX, owner_show(perimeter_id, identity).text, name);
    char images[PATH_MAX], found[PATH_MAX], directory[PATH_MAX];

    return typed_is_valid(TYPED_NAME, name, NULL) && client_state_path(client, "images", images) &&
           newest_find(images, pattern.text, found) && realpath(found, directory) &&
           snprintf(ret_record, PATH_MAX, "%s/%s" LAUNCH_RECORD_SUFFIX, directory, name) < PATH_MAX;
}

enum exit_code image_library_share(const struct client_context *client,
                                   const struct private_key *old_key,
                                   const struct private_key *new_key)
{
    OWN(glob) glob_t found = {0};
    char images[PATH_MAX];

    if (client_state_path(client, "images", images)) {
        paths_find(images, "*/*/" IMAGE_KEY_FILE, &found);
    }
    for (size_t i = 0; i < found.gl_pathc; i++) {
        OWN(bytes) struct bytes former = {0}, file = {0};
        OWN(secret) struct secret key = {0};

        if (file_read_at(AT_FDCWD, found.gl_pathv[i], SECRET_SIZE_MAX, &former) != STATUS_OK ||
            wrapped_key_open(bytes_view(&former), old_key, &key) != STATUS_OK) {
            continue;
        }
        CLIENT_TRY(
            client_check(client, "encrypt an image's key",
                         wrapped_key_add(bytes_view(&former), secret_view(&key), new_key, &file)));
        CLIENT_TRY(file_store(client, found.gl_pathv[i], 0600, bytes_view(&file)));
    }
    return EXIT_DONE;
}
