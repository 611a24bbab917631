#include "tcd/state/state_anchor.h"

#include "lib/crypto/entropy.h"
#include "lib/crypto/kdf.h"
#include "lib/daemon/file.h"
#include "tcd/state/member_state.h"

#include <limits.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>

#define MAGIC "TCCPNUM2"

enum {
    PART_SIZE_MAX = MEMBER_STATE_SIZE_MAX,
    FILE_SIZE_MAX = ANCHORED_COUNT * PART_SIZE_MAX + 1024
};

struct state_anchor {
    char path[PATH_MAX], mark_path[PATH_MAX];
    struct secret key;
    pthread_mutex_t lock; /* For the file, and all fields below. */
    uint64_t number;
    struct log_anchor log;
    struct digest mac; /* Of the file that was last written. */
    struct bytes files[ANCHORED_COUNT];
};

void state_anchor_free(struct state_anchor *anchor)
{
    if (anchor) {
        for (size_t i = 0; i < ANCHORED_COUNT; i++) {
            bytes_free(&anchor->files[i]);
        }
        secret_free(&anchor->key);
        (void)pthread_mutex_destroy(&anchor->lock);
        free(anchor);
    }
}

enum status state_anchor_new(const char *directory, struct view key, uint64_t number,
                             struct state_anchor **ret_anchor)
{
    OWN(state_anchor) struct state_anchor *anchor = malloc(sizeof *anchor);

    if (!anchor) {
        return STATUS_NO_MEMORY;
    }
    *anchor = (struct state_anchor){.lock = PTHREAD_MUTEX_INITIALIZER, .number = number};
    (void)snprintf(anchor->path, sizeof anchor->path, "%s/number", directory);
    (void)snprintf(anchor->mark_path, sizeof anchor->mark_path, "%s/stopped", directory);
    /* Nothing from an earlier log of this member continues a random link. */
    entropy_fill(anchor->log.link.bytes, SHA256_SIZE);
    TRY(secret_copy(key, &anchor->key));
    anchor->log.is_intact = true; /* Nothing was acknowledged under its new Raft id. */
    *ret_anchor = TAKE(anchor);
    return STATUS_OK;
}

enum status state_anchor_parse(struct view file, struct anchor_content *ret_content)
{
    struct reader reader = reader_of(file);
    struct log_anchor *log = &ret_content->log;

    reader_require(&reader, view_equal(reader_view(&reader, sizeof MAGIC - 1), view_string(MAGIC)));
    ret_content->number = reader_u64(&reader);
    reader_require(&reader, ret_content->number != 0);
    log->index = reader_u64(&reader);
    reader_copy(&reader, log->link.bytes, SHA256_SIZE);
    log->term = reader_u64(&reader);
    log->vote = reader_u64(&reader);
    reader_copy(&reader, log->run.bytes, SHA256_SIZE);
    log->installing_index = reader_u64(&reader);
    for (size_t i = 0; i < ANCHORED_COUNT; i++) {
        ret_content->files[i] = reader_sized32(&reader, PART_SIZE_MAX);
    }
    ret_content->mac = reader_view(&reader, SHA256_SIZE);
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

/* The caller holds the lock. */
static enum status save(struct state_anchor *anchor)
{
    OWN(writer) struct writer writer = writer_new(FILE_SIZE_MAX);

    writer_view(&writer, view_string(MAGIC));
    writer_u64(&writer, anchor->number);
    writer_u64(&writer, anchor->log.index);
    writer_view(&writer, digest_view(&anchor->log.link));
    writer_u64(&writer, anchor->log.term);
    writer_u64(&writer, anchor->log.vote);
    writer_view(&writer, digest_view(&anchor->log.run));
    writer_u64(&writer, anchor->log.installing_index);
    for (size_t i = 0; i < ANCHORED_COUNT; i++) {
        writer_sized32(&writer, bytes_view(&anchor->files[i]));
    }
    anchor->mac = hmac_sha256(secret_view(&anchor->key), (struct view){writer.data, writer.size});
    writer_view(&writer, digest_view(&anchor->mac));
    TRY(writer.status);
    return file_replace(anchor->path, (struct view){writer.data, writer.size});
}

static struct digest mark_of(const struct state_anchor *anchor, const struct digest *mac)
{
    const struct view pieces[] = {view_string("TCCPSTOP"), digest_view(mac)};

    return hmac_sha256_list(secret_view(&anchor->key), pieces, ARRAY_SIZE(pieces));
}

static bool is_marked(const struct state_anchor *anchor, const struct digest *mac)
{
    const struct digest mark = mark_of(anchor, mac);
    OWN(bytes) struct bytes file = {0};

    return file_read(anchor->mark_path, SHA256_SIZE, &file) == STATUS_OK &&
           secret_equal(digest_view(&mark), bytes_view(&file));
}

enum status state_anchor_load(const char *directory, struct view key,
                              struct state_anchor **ret_anchor)
{
    OWN(state_anchor) struct state_anchor *anchor = NULL;
    OWN(bytes) struct bytes file = {0};
    struct anchor_content content;
    enum status status;
    struct digest mac;

    TRY(state_anchor_new(directory, key, 0, &anchor));
    status = file_read(anchor->path, FILE_SIZE_MAX, &file);
    if (status == STATUS_NO_MEMORY) {
        return status;
    }
    if (status != STATUS_OK || state_anchor_parse(bytes_view(&file), &content) != STATUS_OK) {
        return STATUS_UNTRUSTED;
    }
    mac = hmac_sha256(key, (struct view){file.data, file.size - SHA256_SIZE});
    if (!secret_equal(digest_view(&mac), content.mac)) {
        return STATUS_UNTRUSTED;
    }
    anchor->number = content.number;
    anchor->log = content.log;
    anchor->log.is_intact = is_marked(anchor, &mac);
    for (size_t i = 0; i < ANCHORED_COUNT; i++) {
        TRY(bytes_copy(content.files[i], &anchor->files[i]));
    }
    *ret_anchor = TAKE(anchor);
    return STATUS_OK;
}

static void lock(struct state_anchor *anchor)
{
    (void)pthread_mutex_lock(&anchor->lock);
}

/* Passes on the result of what was done under the lock. */
static enum status unlock(struct state_anchor *anchor, enum status result)
{
    (void)pthread_mutex_unlock(&anchor->lock);
    return result;
}

enum status state_anchor_mark_stop(struct state_anchor *anchor)
{
    struct digest mark;
    enum status status;

    if (!anchor->log.is_intact) {
        return STATUS_OK;
    }
    lock(anchor);
    status = save(anchor);
    mark = mark_of(anchor, &anchor->mac);
    TRY(unlock(anchor, status));
    return file_replace(anchor->mark_path, digest_view(&mark));
}

uint64_t state_anchor_number(struct state_anchor *anchor)
{
    uint64_t number;

    lock(anchor);
    number = anchor->number;
    (void)unlock(anchor, STATUS_OK);
    return number;
}

enum status state_anchor_set_number(struct state_anchor *anchor, uint64_t number)
{
    if (number == 0) {
        return STATUS_CONFLICT;
    }
    lock(anchor);
    anchor->number = number;
    return unlock(anchor, save(anchor));
}

static enum status on_anchor(void *argument, const struct log_anchor *log, bool durably)
{
    struct state_anchor *anchor = argument;

    lock(anchor);
    anchor->log = *log;
    return unlock(anchor, durably ? save(anchor) : STATUS_OK);
}

/* Only the loop changes `log`, so it needs no lock to read it. */
struct replica_authentication state_anchor_authentication(struct state_anchor *anchor)
{
    if (!anchor) {
        return (struct replica_authentication){0};
    }
    return (struct replica_authentication){.key = secret_view(&anchor->key),
                                           .anchor = anchor->log,
                                           .on_anchor = on_anchor,
                                           .argument = anchor};
}

static enum status path_of(const char *directory, enum anchored_file file, char ret_path[PATH_MAX])
{
    const char *name = file == ANCHORED_MEMBER ? "member" : "recovery";

    return snprintf(ret_path, PATH_MAX, "%s/%s", directory, name) < PATH_MAX ? STATUS_OK
                                                                             : STATUS_TOO_LARGE;
}

enum status anchored_file_read(struct state_anchor *anchor, const char *state_directory,
                               enum anchored_file file, struct bytes *ret_content)
{
    char path[PATH_MAX];

    if (!anchor) {
        TRY(path_of(state_directory, file, path));
        return file_read(path, PART_SIZE_MAX, ret_content);
    }
    lock(anchor);
    return unlock(anchor, anchor->files[file].size == 0
                              ? STATUS_NOT_FOUND
                              : bytes_copy(bytes_view(&anchor->files[file]), ret_content));
}

enum status anchored_file_write(struct state_anchor *anchor, const char *state_directory,
                                enum anchored_file file, struct view content)
{
    char path[PATH_MAX];
    struct bytes copy;

    if (!anchor) {
        TRY(path_of(state_directory, file, path));
        return file_replace(path, content);
    }
    TRY(bytes_copy(content, &copy));
    lock(anchor);
    bytes_free(&anchor->files[file]);
    anchor->files[file] = copy;
    return unlock(anchor, save(anchor));
}
