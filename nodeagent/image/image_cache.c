#include "nodeagent/image/image_cache.h"

#include "nodeagent/image/image_shelf.h"
#include "nodeagent/image/verity.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/crypto/kdf.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>
#include <uv.h>

enum { HASH_STEP_SIZE = 256 * 1024, WAIT_STEP_NS = 100 * 1000 * 1000 };

struct image_cache {
    struct download_settings download;
    bool requires_verity;
    atomic_uint read_error_count;
    uv_mutex_t mutex; /* over the shelf and its records */
    uv_cond_t claim_ended;
    struct shelf shelf;
};

/* One call of image_cache_get(). */
struct errand {
    struct image_cache *cache;
    const struct blob_request *request;
    struct shelf_file *whole, *part; /* the blob, and its download from this location */
};

/* The tag is a one-way function of the key, and for a part of the location as well. */
static struct shelf_name name_make(const struct blob_request *request, bool is_part)
{
    const struct view pieces[] = {view_string("tccp-image-cache"),
                                  digest_view(&request->blob->digest),
                                  view_string(is_part ? request->location : "")};
    const struct digest tag = hmac_sha256_list(request->image_key, pieces, ARRAY_SIZE(pieces));
    char tag_text[HEX_SIZE(SHELF_TAG_SIZE)];
    struct shelf_name name = {{0}};

    hex_encode((struct view){tag.bytes, SHELF_TAG_SIZE}, tag_text);
    (void)snprintf(name.text, sizeof name.text, "%s.%s%s", hex_digest(&request->blob->digest).text,
                   tag_text, is_part ? SHELF_PART_SUFFIX : "");
    return name;
}

static bool errand_is_cancelled(const struct errand *errand)
{
    return errand->request->is_cancelled && atomic_load(errand->request->is_cancelled);
}

/* --- without the lock, on a file that is claimed --- */

/* The blob may have come from another location meanwhile. */
static bool download_is_needed(void *argument)
{
    const struct errand *errand = argument;
    bool is_here;

    uv_mutex_lock(&errand->cache->mutex);
    is_here = errand->whole->exists;
    uv_mutex_unlock(&errand->cache->mutex);
    return !is_here && !errand_is_cancelled(errand);
}

static enum status file_hash(const struct errand *errand, int fd, struct refusal *ret_refusal)
{
    const struct image_blob *blob = errand->request->blob;
    OWN(bytes) struct bytes chunk = {0};
    struct sha256 hash;
    struct digest seen;
    uint64_t total = 0;
    ssize_t size;

    TRY(bytes_new(HASH_STEP_SIZE, &chunk));
    sha256_init(&hash);
    while ((size = pread(fd, chunk.data, chunk.size, (off_t)total)) > 0 &&
           !errand_is_cancelled(errand)) {
        sha256_update(&hash, (struct view){chunk.data, (size_t)size});
        total += (uint64_t)size;
    }
    if (size != 0) {
        return size > 0 ? STATUS_CLOSED : STATUS_IO;
    }
    seen = sha256_final(&hash);
    return (blob->size == 0 || total == blob->size) && digest_equal(&seen, &blob->digest)
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_IMAGE_DIGEST, "SHA-256 %s..., expected %s...",
                        hex_short(digest_view(&seen)).text,
                        hex_short(digest_view(&blob->digest)).text);
}

static bool file_describe(struct image_cache *cache, int fd, struct hashed_file *ret_file)
{
    ret_file->read_error_count = atomic_load(&cache->read_error_count);
    ret_file->verity = verity_digest(fd);
    return fstat(fd, &ret_file->info) == 0;
}

/* Protects the file, and then hashes it. ret_hashed describes it between these two steps. */
static enum status file_verify(const struct errand *errand, int fd, struct hashed_file *ret_hashed,
                               struct refusal *ret_refusal)
{
    const int error = verity_enable(fd) ? 0 : errno;

    if (!file_describe(errand->cache, fd, ret_hashed)) {
        return STATUS_IO;
    }
    if (errand->cache->requires_verity &&
        digest_equal(&ret_hashed->verity, &(struct digest){{0}})) {
        return error == 0 || error == EIO
                   ? STATUS_IO
                   : refuse(ret_refusal, REFUSAL_NO_ROOM,
                            "the node cannot protect the file with fs-verity: %s", strerror(error));
    }
    return file_hash(errand, fd, ret_refusal);
}

static int file_open(const struct errand *errand, const struct shelf_file *file, int flags)
{
    return openat(errand->cache->shelf.folder_fd, file->name.text,
                  flags | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK, 0600);
}

/* The rest of the part. Only a descriptor that cannot read leaves this process. */
static enum status part_extend(struct errand *errand, struct refusal *ret_refusal)
{
    const struct image_interest interest = {download_is_needed, errand, errand->request->watch};
    OWN(fd) int fd = file_open(errand, errand->part, O_WRONLY | O_CREAT);

    /* A part that fs-verity protects is complete. Only its hashing was interrupted. */
    if (fd < 0 && errno == EPERM) {
        return STATUS_OK;
    }
    if (fd < 0) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "no storage for the image: %s",
                      strerror(errno));
    }
    return image_source_read(&errand->cache->download, errand->request->location,
                             errand->request->blob, fd, &interest, ret_refusal);
}

/* ret_hashed: the file as it was before its first byte was hashed. */
static enum status part_complete(struct errand *errand, bool goes_on,
                                 struct hashed_file *ret_hashed, struct refusal *ret_refusal)
{
    OWN(fd) int fd = -1;

    if (!goes_on) {
        (void)unlinkat(errand->cache->shelf.folder_fd, errand->part->name.text, 0);
    }
    TRY(part_extend(errand, ret_refusal));
    fd = file_open(errand, errand->part, O_RDONLY);
    return fd >= 0 ? file_verify(errand, fd, ret_hashed, ret_refusal) : STATUS_IO;
}

/* --- with the lock, which is given up for what takes long --- */

static void claim_begin(struct image_cache *cache, struct shelf_file *file)
{
    file->is_claimed = true;
    uv_mutex_unlock(&cache->mutex);
}

static void claim_end(struct image_cache *cache, struct shelf_file *file)
{
    uv_mutex_lock(&cache->mutex);
    file->is_claimed = false;
    uv_cond_broadcast(&cache->claim_ended);
}

/* Whoever writes to a file changes its ctime, and cannot set that back. */
static bool file_is_unchanged(const struct stat *before, const struct stat *now)
{
    return before->st_ino == now->st_ino && before->st_size == now->st_size &&
           before->st_ctim.tv_sec == now->st_ctim.tv_sec &&
           before->st_ctim.tv_nsec == now->st_ctim.tv_nsec;
}

static bool is_still_verified(const struct shelf_file *file, const struct hashed_file *now)
{
    return file->is_hashed && file_is_unchanged(&file->hashed.info, &now->info) &&
           digest_equal(&file->hashed.verity, &now->verity) &&
           file->hashed.read_error_count == now->read_error_count;
}

static bool is_bad_copy(enum status status, const struct refusal *refusal)
{
    return status == STATUS_IO ||
           (status == STATUS_REFUSED && refusal->code == REFUSAL_IMAGE_DIGEST);
}

/* STATUS_NOT_FOUND: it was not the blob, and is gone. */
static enum status whole_open(struct errand *errand, int *ret_fd, struct refusal *ret_refusal)
{
    struct shelf_file *whole = errand->whole;
    const uint64_t size = errand->request->blob->size;
    OWN(fd) int fd = file_open(errand, whole, O_RDONLY);
    enum status status = STATUS_OK;
    struct hashed_file now;

    /* Any other error is about the file. A damaged fs-verity descriptor gives one of several. */
    if (fd < 0 && (errno == EMFILE || errno == ENFILE || errno == ENOMEM)) {
        return STATUS_IO;
    }
    if (fd < 0 || !file_describe(errand->cache, fd, &now) || !S_ISREG(now.info.st_mode) ||
        fcntl(fd, F_SETFL, 0) != 0) {
        status = STATUS_IO;
    } else if (!is_still_verified(whole, &now) ||
               (size != 0 && (uint64_t)now.info.st_size != size)) {
        claim_begin(errand->cache, whole);
        status = file_verify(errand, fd, &now, ret_refusal);
        claim_end(errand->cache, whole);
    }
    if (status == STATUS_OK) {
        whole->hashed = now;
        /* The order of use, for the next agent. */
        whole->is_hashed = futimens(fd, NULL) == 0 && fstat(fd, &whole->hashed.info) == 0;
        *ret_fd = fd_take(&fd);
        return STATUS_OK;
    }
    if (!is_bad_copy(status, ret_refusal)) {
        return status;
    }
    log_event(LOG_WARNING, "image-cache-damaged", "blob=%s",
              hex_short(digest_view(&errand->request->blob->digest)).text);
    shelf_discard(&errand->cache->shelf, whole);
    return STATUS_NOT_FOUND;
}

/* The part was hashed, and becomes the blob. Renaming changes its ctime. */
static enum status part_promote(struct errand *errand, const struct hashed_file *hashed)
{
    struct shelf *shelf = &errand->cache->shelf;
    struct shelf_file *whole = errand->whole;
    const char *name = errand->part->name.text;
    struct stat info;

    if (fstatat(shelf->folder_fd, name, &info, AT_SYMLINK_NOFOLLOW) != 0 ||
        renameat(shelf->folder_fd, name, shelf->folder_fd, whole->name.text) != 0) {
        return STATUS_IO;
    }
    shelf_measure(shelf, whole);
    whole->hashed = *hashed;
    whole->is_hashed =
        file_is_unchanged(&hashed->info, &info) &&
        fstatat(shelf->folder_fd, whole->name.text, &whole->hashed.info, AT_SYMLINK_NOFOLLOW) == 0;
    log_event(LOG_INFO, "image-fetched", "blob=%s bytes=%" PRIu64,
              hex_short(digest_view(&errand->request->blob->digest)).text, whole->size);
    return STATUS_OK;
}

static enum status part_fetch(struct errand *errand, struct refusal *ret_refusal)
{
    struct shelf *shelf = &errand->cache->shelf;
    struct shelf_file *part = errand->part;
    const struct image_blob *blob = errand->request->blob;
    const bool goes_on = part->exists && part->size <= blob->size;
    struct hashed_file hashed = {0};
    enum status status;

    TRY(shelf_reserve(shelf, part, image_blob_size_max(blob), ret_refusal));
    part->watch = errand->request->watch;
    claim_begin(errand->cache, part);
    status = part_complete(errand, goes_on, &hashed, ret_refusal);
    /* The fault may lie in the beginning: a power cut, or a file that has been replaced since. */
    if (goes_on && is_bad_copy(status, ret_refusal)) {
        status = part_complete(errand, false, &hashed, ret_refusal);
    }
    claim_end(errand->cache, part);
    part->watch = NULL;
    if (status == STATUS_OK && !errand->whole->exists) {
        status = part_promote(errand, &hashed);
    }
    if (errand->whole->exists || is_bad_copy(status, ret_refusal)) {
        shelf_discard(shelf, part);
    } else {
        shelf_measure(shelf, part);
    }
    return status;
}

static enum status errand_run(struct errand *errand, int *ret_fd, struct refusal *ret_refusal)
{
    struct shelf_file *whole = errand->whole, *part = errand->part;
    const unsigned failure_count = part->failure_count;
    struct transfer_watch *watch = errand->request->watch;
    bool has_fetched = false;

    while (!errand_is_cancelled(errand)) {
        if (whole->exists && !whole->is_claimed) {
            const enum status status = whole_open(errand, ret_fd, ret_refusal);

            if (status != STATUS_NOT_FOUND || has_fetched) {
                return status;
            }
        } else if (!whole->exists && part->failure_count != failure_count) {
            *ret_refusal = part->refusal;
            return part->failure;
        } else if (!whole->exists && !part->is_claimed) {
            const enum status status = part_fetch(errand, ret_refusal);

            has_fetched = status == STATUS_OK;
            /* Another user may be willing to wait longer for the server. */
            if (status == STATUS_REFUSED && watch && !atomic_load(&watch->is_vital) &&
                !whole->exists) {
                return status;
            }
            if (status != STATUS_OK && status != STATUS_CLOSED) {
                part->failure_count++;
                part->failure = status;
                part->refusal = *ret_refusal;
            }
        } else {
            transfer_watch_set_reason(watch, transfer_watch_reason(part->watch).text);
            /* Who cancels is the loop, which takes no lock to tell. */
            (void)uv_cond_timedwait(&errand->cache->claim_ended, &errand->cache->mutex,
                                    WAIT_STEP_NS);
        }
    }
    return STATUS_CLOSED;
}

enum status image_cache_get(struct image_cache *cache, const struct blob_request *request,
                            int *ret_fd, struct refusal *ret_refusal)
{
    const struct shelf_name whole = name_make(request, false), part = name_make(request, true);
    struct errand errand = {.cache = cache, .request = request};
    enum status status = STATUS_NO_MEMORY;

    ASSERT(request->image_key.size > 0);
    *ret_refusal = (struct refusal){.code = REFUSAL_NONE};
    uv_mutex_lock(&cache->mutex);
    errand.whole = shelf_take(&cache->shelf, &whole);
    errand.part = shelf_take(&cache->shelf, &part);
    if (errand.whole && errand.part) {
        status = errand_run(&errand, ret_fd, ret_refusal);
    }
    transfer_watch_set_reason(request->watch, "");
    if (errand.part) {
        shelf_leave(&cache->shelf, errand.part);
    }
    if (errand.whole) {
        shelf_leave(&cache->shelf, errand.whole);
    }
    uv_mutex_unlock(&cache->mutex);
    return status;
}

void image_cache_note_read_error(struct image_cache *cache)
{
    atomic_fetch_add(&cache->read_error_count, 1);
}

enum status image_cache_open(const struct image_cache_config *config,
                             struct image_cache **ret_cache)
{
    struct image_cache *cache = calloc(1, sizeof *cache);
    enum status status;

    if (!cache) {
        return STATUS_NO_MEMORY;
    }
    status = shelf_open(&cache->shelf, config->folder, config->size_max);
    if (status == STATUS_OK && config->requires_verity &&
        !verity_is_available(cache->shelf.folder_fd)) {
        shelf_close(&cache->shelf);
        status = STATUS_UNSUPPORTED;
    }
    if (status != STATUS_OK) {
        free(cache);
        return status;
    }
    /* On Linux neither takes anything that could be lacking. */
    ASSERT(uv_mutex_init(&cache->mutex) == 0 && uv_cond_init(&cache->claim_ended) == 0);
    cache->download = config->download;
    cache->requires_verity = config->requires_verity;
    *ret_cache = cache;
    return STATUS_OK;
}

void image_cache_close(struct image_cache *cache)
{
    if (cache) {
        uv_cond_destroy(&cache->claim_ended);
        uv_mutex_destroy(&cache->mutex);
        shelf_close(&cache->shelf);
        free(cache);
    }
}
