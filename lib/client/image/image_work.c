#include "lib/client/image/image_work.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/meter.h"
#include "lib/client/image/image_protection.h"
#include "lib/client/image/wrapped_key.h"
#include "lib/crypto/entropy.h"
#include "lib/image/image_copy.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

enum { FOLDER_MODE = 0755, WORK_MODE = 0700 };
/* The sticky bit, which has no other effect on a private directory, says that its maker has locked
 * it. */
enum { LOCKED_MARK = S_ISVTX };

enum exit_code image_fail_cancelled(const struct client_context *client)
{
    return client_fail(client, EXIT_FAILED, "", "interrupted: nothing was sealed");
}

void image_work_discard(const char *path)
{
    DIR *folder = opendir(path);
    const struct dirent *entry;

    while (folder && (entry = readdir(folder))) {
        (void)unlinkat(dirfd(folder), entry->d_name, 0);
    }
    if (folder) {
        (void)closedir(folder);
    }
    (void)rmdir(path);
}

void image_work_free(struct image_work *work)
{
    if (work->folder[0]) {
        image_work_discard(work->folder);
        fd_close(&work->lock_fd);
    }
    if (work->folder[0] && work->has_key_elsewhere) {
        (void)unlink(work->key_path);
    }
    secret_free(&work->key);
}

/* Returns the directory's descriptor, or -1 if it is in use, or cannot be locked on this storage.
 */
static int directory_lock(const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);

    if (fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) != 0) {
        fd_close(&fd);
    }
    return fd;
}

/* Work goes on in a directory that cannot be locked or marked, but no other command deletes it. */
static int directory_claim(const char *path)
{
    const int fd = directory_lock(path);
    struct stat info;

    if (fd >= 0 && fstat(fd, &info) == 0) {
        (void)fchmod(fd, (info.st_mode & ALLPERMS) | LOCKED_MARK);
    }
    return fd;
}

static bool is_own_marked_directory(const char *path)
{
    struct stat info;

    return lstat(path, &info) == 0 && S_ISDIR(info.st_mode) && info.st_uid == geteuid() &&
           (info.st_mode & (ACCESSPERMS | LOCKED_MARK)) == (WORK_MODE | LOCKED_MARK);
}

/* Whether `entry` is NAME.PID.new. */
static bool is_work_on(const char *entry, const char *name)
{
    const size_t length = strlen(name);
    size_t digit_count;

    if (strncmp(entry, name, length) != 0 || entry[length] != '.') {
        return false;
    }
    digit_count = strspn(entry + length + 1, "0123456789");
    return digit_count > 0 && strcmp(entry + length + 1 + digit_count, ".new") == 0;
}

/* What a killed command has left can be as large as a disk, and can hold plaintext. */
static void leftovers_discard(const struct client_context *client, const char *parent,
                              const char *name)
{
    DIR *directory = opendir(parent);

    for (const struct dirent *entry; directory && (entry = readdir(directory));) {
        char path[IMAGE_PATH_SIZE];
        OWN(fd) int fd = -1;

        if (is_work_on(entry->d_name, name) &&
            snprintf(path, sizeof path, "%s/%s", parent, entry->d_name) < (int)sizeof path &&
            is_own_marked_directory(path)) {
            fd = directory_lock(path);
        }
        if (fd >= 0) {
            client_note(client, "deleting %s, which a killed command has left behind", path);
            image_work_discard(path);
        }
    }
    if (directory) {
        (void)closedir(directory);
    }
}

static enum exit_code folder_begin(const struct client_context *client, const char *what,
                                   const char *out, struct image_work *work)
{
    const char *key_file = work->key_file;
    char parent[IMAGE_PATH_SIZE], beside[IMAGE_PATH_SIZE], *name;
    size_t length;

    (void)snprintf(work->out, sizeof work->out, "%s", out);
    for (length = strlen(work->out); length > 1 && work->out[length - 1] == '/'; length--) {
        work->out[length - 1] = '\0';
    }
    if (file_exists(work->out)) {
        return client_fail(client, EXIT_FAILED, "name a directory that does not exist yet",
                           "cannot %s: %s exists already", what, work->out);
    }
    if (key_file && file_exists(key_file)) {
        return client_fail(client, EXIT_FAILED, "each image has its own key; name another file",
                           "cannot %s: %s exists already", what, key_file);
    }
    path_beside(work->out, ".", sizeof beside, beside);
    if (!realpath(beside, parent)) {
        return client_fail(client, EXIT_NOT_FOUND, "", "cannot open the directory %s: %s", beside,
                           strerror(errno));
    }
    name = strrchr(work->out, '/');
    (void)snprintf(beside, sizeof beside, "%s", name ? name + 1 : work->out);
    if (snprintf(work->out, sizeof work->out, "%s/%s", parent, beside) >= (int)sizeof work->out ||
        snprintf(work->folder, sizeof work->folder, "%s/%s.%ld.new", parent, beside,
                 (long)getpid()) >= (int)sizeof work->folder) {
        work->folder[0] = '\0';
        return client_fail_usage(client, "the path %s is too long", out);
    }
    leftovers_discard(client, parent, beside);
    if (mkdir(work->folder, WORK_MODE) != 0) {
        enum exit_code exit_code = client_fail_errno(client, "make", work->out);

        work->folder[0] = '\0';
        return exit_code;
    }
    work->lock_fd = directory_claim(work->folder);
    return EXIT_DONE;
}

enum exit_code image_work_begin(const struct client_context *client, const char *what,
                                const char *out, struct image_work *work)
{
    const char *key_file = work->key_file;

    CLIENT_TRY(folder_begin(client, what, out, work));
    CLIENT_TRY(path_in(client, work->folder, "disk", work->disk_path));
    CLIENT_TRY(key_file ? path_extend(client, key_file, "", work->key_path)
                        : path_in(client, work->out, IMAGE_KEY_FILE, work->key_path));
    CLIENT_TRY(client_check(client, "make a key", secret_new(VM_KEY_SIZE, &work->key)));
    entropy_fill(work->key.data, work->key.size);
    return EXIT_DONE;
}

enum status image_work_scratch(const struct image_work *work, int *ret_fd)
{
    *ret_fd = file_open_scratch(work->folder);
    return *ret_fd >= 0 ? STATUS_OK : STATUS_IO;
}

/* Kernel and initrd may be the same file. */
enum exit_code image_work_store(const struct client_context *client, const struct image_work *work,
                                const char *name, struct view content)
{
    char path[IMAGE_PATH_SIZE];

    CLIENT_TRY(path_in(client, work->folder, name, path));
    return file_store(client, path, IMAGE_BLOB_MODE, content);
}

enum exit_code image_work_store_blob(const struct client_context *client,
                                     const struct image_work *work, struct view content,
                                     struct image_blob *ret_blob)
{
    *ret_blob = (struct image_blob){sha256(content), content.size};
    return image_work_store(client, work, hex_digest(&ret_blob->digest).text, content);
}

static enum exit_code sealed_hash(const struct client_context *client, const char *path,
                                  struct image_blob *ret_blob)
{
    OWN(fd) int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct meter meter;
    enum status status;

    if (fd < 0) {
        return client_fail_errno(client, "open", path);
    }
    client_note(client, "hashing it ...");
    status =
        image_digest_showing(fd, meter_begin(client, &meter), &ret_blob->digest, &ret_blob->size);
    meter_end(&meter);
    if (status == STATUS_CLOSED) {
        return image_fail_cancelled(client);
    }
    CLIENT_TRY(client_check(client, "read the encrypted disk", status));
    return fsync(fd) == 0 ? EXIT_DONE : client_fail_errno(client, "write", path);
}

enum exit_code image_work_take_disk(const struct client_context *client,
                                    const struct image_work *work, struct image_blob *ret_blob)
{
    char target[IMAGE_PATH_SIZE];

    CLIENT_TRY(sealed_hash(client, work->disk_path, ret_blob));
    CLIENT_TRY(path_in(client, work->folder, hex_digest(&ret_blob->digest).text, target));
    if (chmod(work->disk_path, IMAGE_BLOB_MODE) != 0 || rename(work->disk_path, target) != 0) {
        return client_fail_errno(client, "write", target);
    }
    return EXIT_DONE;
}

enum exit_code image_work_sign(const struct client_context *client, struct image_work *work,
                               const struct private_key *key, const struct digest *perimeter_id)
{
    OWN(bytes) struct bytes document = {0}, signature = {0};
    const struct signer signer = signer_of_key(key);
    enum status status = image_manifest_build(&work->manifest, &document);

    if (status == STATUS_OK) {
        status = image_manifest_sign(bytes_view(&document), perimeter_id, &signer, &signature);
    }
    CLIENT_TRY(client_check(client, "make the image's manifest", status));
    work->signer = key;
    work->perimeter_id = *perimeter_id;
    work->image = image_manifest_digest(bytes_view(&document));
    CLIENT_TRY(image_work_store(client, work, IMAGE_SIGNATURE_FILE, bytes_view(&signature)));
    return image_work_store(client, work, IMAGE_MANIFEST_FILE, bytes_view(&document));
}

static enum exit_code key_write(const struct client_context *client, struct image_work *work)
{
    const bool is_elsewhere = work->key_file != NULL;
    const struct view trailer = image_key_trailer(secret_view(&work->key));
    OWN(bytes) struct bytes wrapped = {0};
    OWN(secret) struct secret plain = {0};
    struct view content = secret_view(&work->key);
    char inside[IMAGE_PATH_SIZE];

    if (work->wraps_key) {
        CLIENT_TRY(
            client_check(client, "encrypt the image's key",
                         wrapped_key_add((struct view){0}, content, work->signer, &wrapped)));
        content = bytes_view(&wrapped);
    } else {
        CLIENT_TRY(client_check(client, "write the image's key",
                                secret_new(content.size + trailer.size, &plain)));
        memcpy(mempcpy(plain.data, content.data, content.size), trailer.data, trailer.size);
        content = secret_view(&plain);
    }
    CLIENT_TRY(path_in(client, work->folder, IMAGE_KEY_FILE, inside));
    CLIENT_TRY(file_create(client, is_elsewhere ? work->key_path : inside, 0600, content));
    work->has_key_elsewhere = is_elsewhere;
    return EXIT_DONE;
}

/* Its owner may delete what it was made of next. */
static void name_sync(const char *path)
{
    char parent[IMAGE_PATH_SIZE];
    int fd;

    path_beside(path, ".", sizeof parent, parent);
    fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd >= 0) {
        (void)fsync(fd);
        (void)close(fd);
    }
}

enum exit_code image_work_publish(const struct client_context *client, struct image_work *work,
                                  unsigned mode)
{
    if (client_is_cancelled(client)) {
        return image_fail_cancelled(client);
    }
    /* rename() would take the place of an empty folder, and of nothing else. */
    if (chmod(work->folder, mode) != 0 || rename(work->folder, work->out) != 0) {
        return client_fail(client, EXIT_FAILED, "", "cannot make %s: %s", work->out,
                           strerror(errno));
    }
    work->folder[0] = '\0';
    fd_close(&work->lock_fd);
    name_sync(work->out);
    return EXIT_DONE;
}

enum exit_code image_work_end(const struct client_context *client, struct image_work *work)
{
    CLIENT_TRY(key_write(client, work));
    default_user_store(client, &work->image, work->default_user);
    CLIENT_TRY(image_work_publish(client, work, FOLDER_MODE));
    if (work->wraps_key) {
        return EXIT_DONE;
    }
    client_note(
        client,
        "keep %s secret and back it up, because whoever has it can read the image; publish only "
        "the other files",
        work->key_path);
    return EXIT_DONE;
}
