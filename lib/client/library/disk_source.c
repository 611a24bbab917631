#include "lib/client/library/disk_source.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/meter.h"
#include "lib/objects/web_file.h"

#include <string.h>
#include <strings.h>

#define DEBIAN "https://cloud.debian.org/images/cloud"
#define UBUNTU "https://cloud-images.ubuntu.com/releases"
#define DOWNLOAD_SIZE_MAX (UINT64_C(256) << 30)

enum { LIST_SIZE_MAX = 1 << 20, CHUNK_SIZE = 1 << 20 };

/* The directories of the two publishers have different names, so one mirror can hold both. */
static const struct published_image {
    const char *name, *site, *directory, *list, *file;
} published_images[] = {
    {"debian-12", DEBIAN, "bookworm/latest", "SHA512SUMS", "debian-12-genericcloud-amd64.qcow2"},
    {"debian-13", DEBIAN, "trixie/latest", "SHA512SUMS", "debian-13-genericcloud-amd64.qcow2"},
    {"ubuntu-22.04", UBUNTU, "jammy/release", "SHA256SUMS",
     "ubuntu-22.04-server-cloudimg-amd64.img"},
    {"ubuntu-24.04", UBUNTU, "noble/release", "SHA256SUMS",
     "ubuntu-24.04-server-cloudimg-amd64.img"},
    {"ubuntu-26.04", UBUNTU, "resolute/release", "SHA256SUMS",
     "ubuntu-26.04-server-cloudimg-amd64.img"},
};

const char *published_image_at(size_t index)
{
    return index < ARRAY_SIZE(published_images) ? published_images[index].name : NULL;
}

struct phrase published_images_show(void)
{
    struct phrase names = {""};

    for (size_t i = 0; i < ARRAY_SIZE(published_images); i++) {
        names = phrase_of("%s%s%s", names.text, i > 0 ? ", " : "", published_images[i].name);
    }
    return names;
}

static const struct published_image *published_find(const char *word)
{
    for (size_t i = 0; i < ARRAY_SIZE(published_images); i++) {
        if (strcasecmp(word, published_images[i].name) == 0) {
            return &published_images[i];
        }
    }
    return NULL;
}

static bool has_scheme(const char *word, const char *scheme)
{
    return strncasecmp(word, scheme, strlen(scheme)) == 0;
}

bool disk_source_is_url(const char *word)
{
    return has_scheme(word, "https://") || has_scheme(word, "http://");
}

static const char *without_file_scheme(const char *word)
{
    return has_scheme(word, "file://") ? word + strlen("file://") : word;
}

bool disk_source_is_named(const char *word)
{
    struct stat about;

    if (stat(without_file_scheme(word), &about) == 0) {
        return !S_ISDIR(about.st_mode);
    }
    return published_find(word) || disk_source_is_url(word);
}

void disk_source_free(struct disk_source *source)
{
    fd_close(&source->fd);
}

static enum exit_code published_locate(const struct client_context *client, const char *mirror,
                                       struct disk_source *source)
{
    const struct published_image *image = source->published;
    const char *site = mirror ? without_file_scheme(mirror) : image->site;
    const int length = (int)strlen(site) - (*site && site[strlen(site) - 1] == '/');

    if (!has_scheme(site, "https://") && *site != '/') {
        return client_fail(client, EXIT_USAGE,
                           "the mirror supplies the checksums too, so plain HTTP will not do",
                           "the image mirror must be an https URL or an absolute path");
    }
    (void)snprintf(source->title, sizeof source->title, "%s", image->name);
    /* Both publishers name the account after the distribution. */
    (void)snprintf(source->user.name, sizeof source->user.name, "%.*s",
                   (int)strcspn(image->name, "-"), image->name);
    return snprintf(source->location, sizeof source->location, "%.*s/%s/%s", length, site,
                    image->directory, image->file) < (int)sizeof source->location
               ? EXIT_DONE
               : client_fail_usage(client, "the image mirror's name is too long");
}

/* People paste a whole line of sha256sum, with the file's name. */
static struct view first_word(const char *text)
{
    text += strspn(text, " \t");
    return (struct view){(const uint8_t *)text, strcspn(text, " \t\r\n")};
}

enum exit_code disk_source_open(const struct client_context *client,
                                const struct disk_source_request *request,
                                struct disk_source *source)
{
    const char *word = without_file_scheme(request->word);
    char path[PATH_MAX];
    bool has_name;

    source->ca_path = request->ca_path;
    if (request->checksum &&
        checksum_parse(first_word(request->checksum), &source->checksum) != STATUS_OK) {
        return client_fail_usage(client, "--checksum takes sha256: and 64 hexadecimal digits, or "
                                         "sha512: and 128");
    }
    source->published = file_exists(word) ? NULL : published_find(word);
    if (source->published) {
        return published_locate(client, request->mirror, source);
    }
    if (disk_source_is_url(word) && !request->checksum) {
        return client_fail(client, EXIT_USAGE,
                           "add --checksum sha256:HEX or sha512:HEX, as its publisher gives it",
                           "an image from a URL needs its checksum");
    }
    CLIENT_TRY(path_extend(client, word, "", source->location));
    (void)snprintf(path, sizeof path, "%.*s",
                   (int)strcspn(word, disk_source_is_url(word) ? "?#" : ""), word);
    /* In a URL without a path, the last part is the server with its login. */
    has_name =
        *basename(path) && (!disk_source_is_url(word) || strchr(strstr(path, "//") + 2, '/'));
    (void)snprintf(source->title, sizeof source->title, "%.*s", NAME_MAX,
                   has_name ? basename(path) : "the image");
    return EXIT_DONE;
}

/* --- reading --- */

static bool download_show(void *argument, uint64_t done, uint64_t total)
{
    struct meter *meter = argument;

    image_progress_tell(&meter->progress, done, total);
    return !client_is_cancelled(meter->client);
}

static enum exit_code download(const struct client_context *client, const char *title,
                               struct web_file file)
{
    char reason[WEB_FILE_REASON_SIZE];
    struct meter meter;
    enum status status;

    (void)meter_begin(client, &meter);
    file.on_progress = download_show;
    file.argument = &meter;
    status = web_file_download(&file, reason);
    meter_end(&meter);
    if (status == STATUS_CLOSED) {
        return client_fail(client, EXIT_FAILED, "", "interrupted: nothing was launched");
    }
    return status == STATUS_OK
               ? EXIT_DONE
               : client_fail(client, EXIT_FAILED, "", "cannot download %s: %s", title, reason);
}

static enum exit_code list_load(const struct client_context *client,
                                const struct disk_source *source, struct bytes *ret_list)
{
    OWN(fd) int fd = memfd_create("checksums", MFD_CLOEXEC);
    char location[PATH_MAX];

    path_beside(source->location, source->published->list, sizeof location, location);
    if (disk_source_is_url(location)) {
        CLIENT_TRY(download(client, location,
                            (struct web_file){.url = location,
                                              .ca_path = source->ca_path,
                                              .needs_tls = true,
                                              .size_max = LIST_SIZE_MAX,
                                              .fd = fd}));
        (void)snprintf(location, sizeof location, "/proc/self/fd/%d", fd);
    }
    return file_load(client, location, LIST_SIZE_MAX, ret_list);
}

static enum exit_code checksum_look_up(const struct client_context *client,
                                       struct disk_source *source)
{
    const struct published_image *image = source->published;
    OWN(bytes) struct bytes saved = {0}, list = {0};
    struct client_context silent = *client;
    struct client_failure failure;
    struct text_error error;

    silent.failure = &failure;
    if (list_load(&silent, source, &saved) != EXIT_DONE) {
        return client_fail(client, EXIT_NOT_READY,
                           "check your connection, set a reachable `image-mirror` in your context, "
                           "or launch a disk file",
                           "%s", failure.text);
    }
    if (plain_text_decode(bytes_view(&saved), &list, &error) != STATUS_OK ||
        checksum_find(bytes_view(&list), image->file, &source->checksum) != STATUS_OK) {
        return client_fail(
            client, EXIT_FAILED, "try again later, or set another `image-mirror` in your context",
            "%s/%s has no valid checksum for %s", image->directory, image->list, image->file);
    }
    return EXIT_DONE;
}

static enum status file_checksum(int fd, size_t size, const struct image_progress *progress,
                                 struct checksum *ret_checksum)
{
    const off_t total = lseek(fd, 0, SEEK_END);
    OWN(checksummer) struct checksummer *checksummer = NULL;
    OWN(bytes) struct bytes chunk = {0};

    TRY(checksummer_new(size, &checksummer));
    TRY(bytes_new(CHUNK_SIZE, &chunk));
    for (off_t done = 0; done < total;) {
        const ssize_t count = pread(fd, chunk.data, chunk.size, done);

        if (image_progress_is_cancelled(progress)) {
            return STATUS_CLOSED;
        }
        if (count <= 0) {
            return STATUS_IO;
        }
        TRY(checksummer_add(checksummer, (struct view){chunk.data, (size_t)count}));
        done += count;
        image_progress_tell(progress, (uint64_t)done, (uint64_t)total);
    }
    return total < 0 ? STATUS_IO : checksummer_finish(checksummer, ret_checksum);
}

static enum exit_code content_check(const struct client_context *client, struct disk_source *source)
{
    const struct checksum expected = source->checksum;
    char text[HEX_SIZE(SHA512_SIZE)];
    struct meter meter;
    struct stat about;
    enum status status;

    if (fstat(source->fd, &about) != 0 || (!S_ISREG(about.st_mode) && !S_ISBLK(about.st_mode))) {
        return client_fail(client, EXIT_FAILED, "save the disk in a file",
                           "%s is neither a file nor a block device", source->location);
    }
    source->changed_at = about.st_mtim;
    client_note(client, "checking %s ...", source->title);
    status = file_checksum(source->fd, expected.size ? expected.size : SHA256_SIZE,
                           meter_begin(client, &meter), &source->checksum);
    meter_end(&meter);
    if (status == STATUS_CLOSED) {
        return client_fail(client, EXIT_FAILED, "", "interrupted: nothing was launched");
    }
    CLIENT_TRY(client_check(client, phrase_of("read %s", source->title).text, status));
    if (expected.size && !view_equal(checksum_view(&expected), checksum_view(&source->checksum))) {
        hex_encode(checksum_view(&source->checksum), text);
        return client_fail(client, EXIT_UNTRUSTED,
                           "it is damaged or forged, or its publisher has just replaced it; "
                           "check --checksum if you gave it, or else try again later",
                           "%s does not have the expected checksum, but %s", source->title, text);
    }
    source->is_checked = true;
    return EXIT_DONE;
}

enum exit_code disk_source_fetch(const struct client_context *client, const char *directory,
                                 struct disk_source *source)
{
    if (source->is_checked) {
        return EXIT_DONE;
    }
    if (!disk_source_is_url(source->location)) {
        source->fd = open(source->location, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);
        return source->fd < 0 ? client_fail_errno(client, "open", source->location)
                              : content_check(client, source);
    }
    source->fd = file_open_scratch(directory);
    if (source->fd < 0) {
        return client_fail_errno(client, "create a file in", directory);
    }
    client_note(client, "downloading %s ...", source->title);
    CLIENT_TRY(download(client, source->title,
                        (struct web_file){.url = source->location,
                                          .ca_path = source->ca_path,
                                          .size_max = DOWNLOAD_SIZE_MAX,
                                          .fd = source->fd}));
    return content_check(client, source);
}

enum exit_code disk_source_identify(const struct client_context *client, struct disk_source *source)
{
    if (source->published) {
        return source->checksum.size > 0 ? EXIT_DONE : checksum_look_up(client, source);
    }
    if (disk_source_is_url(source->location)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(disk_source_fetch(client, NULL, source));
    if (source->checksum.size == SHA256_SIZE) {
        return EXIT_DONE;
    }
    /* A file must be recognized again, whichever checksum the user has given. */
    source->checksum.size = 0;
    return content_check(client, source);
}
