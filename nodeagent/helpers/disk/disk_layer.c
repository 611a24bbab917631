#include "nodeagent/helpers/disk/disk_layer.h"

#include "lib/base/arithmetic.h"
#include "lib/image/qcow2.h"
#include "lib/protocol/disk/disk_layer_key.h"
#include "nodeagent/helpers/disk/disk_tpm.h"
#include "nodeagent/helpers/disk/disk_variables.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { LIMIT_SPARE_DIVISOR = 16, LIMIT_SPARE_SIZE = 64 << 20 };

enum access { ACCESS_READ, ACCESS_WRITE, ACCESS_FLUSH };

struct problem {
    const char *text; /* NULL: there is none */
    enum access access;
    uint64_t offset;
    bool is_told;
};

struct disk_layer {
    struct store_files files;
    struct secret key;
    struct store *store; /* NULL: a migration brings the VM, and has not ended */
    /* The start of the qcow2 that is shown in the store's place; none once the store has one. */
    struct bytes empty_image;
    struct disk_variables variables;
    uint64_t limit;  /* bytes, of the qcow2 */
    uint64_t writer; /* as which the store has begun; 0: it has not */
    bool is_closed;  /* the store is */
    bool may_write;  /* QEMU */
    bool has_run;    /* QEMU was allowed to write at some time */
    bool has_tpm;
    struct bytes adopted_tpm; /* the vTPM's part of another store, until this one has it */
    struct problem problem;
};

uint64_t disk_layer_limit(uint64_t size)
{
    return size + size / LIMIT_SPARE_DIVISOR + LIMIT_SPARE_SIZE;
}

/* --- problems --- */

static const char *problem_text(enum access access, enum status status)
{
    if (status == STATUS_FULL) {
        return "the disk's directory is full";
    }
    if (status == STATUS_UNTRUSTED) {
        return "a block of the disk was changed or damaged";
    }
    if (status == STATUS_NO_MEMORY) {
        return "the node is out of memory";
    }
    return access == ACCESS_READ ? "the disk's files cannot be read"
                                 : "the disk's files cannot be written";
}

/* Returns `status`. */
static enum status outcome_keep(struct disk_layer *layer, enum access access, uint64_t offset,
                                enum status status)
{
    struct problem *problem = &layer->problem;

    if (status != STATUS_OK) {
        *problem = (struct problem){problem_text(access, status), access, offset, false};
    } else if (problem->access == access && (problem->is_told || problem->offset == offset)) {
        problem->text = NULL;
    }
    return status;
}

static enum status write_refuse(struct disk_layer *layer, uint64_t offset, enum status status,
                                const char *text)
{
    layer->problem = (struct problem){text, ACCESS_WRITE, offset, false};
    return status;
}

const char *disk_layer_tell_problem(struct disk_layer *layer)
{
    layer->problem.is_told = true;
    return layer->problem.text ? layer->problem.text : "";
}

bool disk_layer_is_broken(const struct disk_layer *layer)
{
    return layer->store && store_is_broken(layer->store);
}

/* --- QEMU's side --- */

static enum status export_read(void *argument, uint64_t offset, void *ret_data, size_t size)
{
    struct disk_layer *layer = argument;
    const struct bytes *image = &layer->empty_image;

    if (!image->data) {
        return outcome_keep(layer, ACCESS_READ, offset,
                            store_read(layer->store, DISK_IMAGE_OFFSET + offset, ret_data, size));
    }
    memset(ret_data, 0, size);
    if (offset < image->size) {
        const size_t left = image->size - (size_t)offset;

        memcpy(ret_data, image->data + offset, left < size ? left : size);
    }
    return STATUS_OK;
}

static void export_announce(void *argument, uint64_t offset, size_t size, bool is_write)
{
    struct disk_layer *layer = argument;

    if (!layer->empty_image.data) {
        store_foresee_leaves(layer->store, DISK_IMAGE_OFFSET + offset, size, is_write);
    }
}

static void export_foresee(void *argument, uint64_t offset, size_t size)
{
    struct disk_layer *layer = argument;

    if (!layer->empty_image.data) {
        store_foresee(layer->store, DISK_IMAGE_OFFSET + offset, size);
    }
}

static enum status export_write(void *argument, uint64_t offset, struct view data)
{
    struct disk_layer *layer = argument;
    enum status status;

    if (!layer->may_write) {
        return write_refuse(layer, offset, STATUS_DENIED, "this node may not write to the disk");
    }
    if (offset + data.size > layer->limit) {
        return write_refuse(layer, offset, STATUS_FULL,
                            "the disk takes all the space that its size allows");
    }
    /* The disk is never ahead of the variables. */
    status = disk_variables_save(&layer->variables, layer->store);
    if (status == STATUS_OK) {
        status = store_write(layer->store, DISK_IMAGE_OFFSET + offset, data);
    }
    return outcome_keep(layer, ACCESS_WRITE, offset, status);
}

/* QEMU ignores a discard that fails, so the guest does not wait and there is no problem to report.
 */
static enum status export_discard(void *argument, uint64_t offset, size_t size)
{
    struct disk_layer *layer = argument;
    const uint64_t end = DISK_IMAGE_OFFSET + offset + size;

    if (!layer->may_write) {
        return STATUS_DENIED;
    }
    TRY(disk_variables_save(&layer->variables, layer->store));
    /* The parts end at multiples of their size, so that none of them divides a chunk. */
    for (uint64_t from = DISK_IMAGE_OFFSET + offset, to; from < end; from = to) {
        to = (from / STORE_WRITE_SIZE_MAX + 1) * STORE_WRITE_SIZE_MAX;
        TRY(store_discard(layer->store, from, (size_t)((to < end ? to : end) - from)));
    }
    return STATUS_OK;
}

bool disk_layer_can_reclaim(const struct disk_layer *layer)
{
    return layer->may_write && store_can_reclaim(layer->store);
}

void disk_layer_reclaim(struct disk_layer *layer)
{
    if (disk_layer_can_reclaim(layer)) {
        (void)!store_reclaim(layer->store);
    }
}

void disk_layer_settle(struct disk_layer *layer)
{
    if (layer->may_write) {
        (void)!store_settle(layer->store);
    }
}

/* What the store has is flushed even if it cannot take the variables. */
static enum status all_flush(struct disk_layer *layer)
{
    const enum status saved =
        layer->may_write ? disk_variables_save(&layer->variables, layer->store) : STATUS_OK;

    TRY(store_flush(layer->store));
    return saved;
}

static enum status export_flush(void *argument)
{
    struct disk_layer *layer = argument;

    if (layer->writer == 0 || layer->is_closed) {
        return STATUS_OK;
    }
    return outcome_keep(layer, ACCESS_FLUSH, 0, all_flush(layer));
}

static enum status export_flush_end(void *argument)
{
    struct disk_layer *layer = argument;
    const enum status status = store_flush_end(layer->store);

    return status == STATUS_BUSY ? status : outcome_keep(layer, ACCESS_FLUSH, 0, status);
}

static enum status export_flush_begin(void *argument)
{
    struct disk_layer *layer = argument;

    if (!layer->may_write || disk_variables_save(&layer->variables, layer->store) != STATUS_OK) {
        return export_flush(layer);
    }
    store_flush_begin(layer->store);
    return export_flush_end(layer);
}

struct nbd_export disk_layer_export(struct disk_layer *layer)
{
    return (struct nbd_export){.read = export_read,
                               .write = export_write,
                               .flush = export_flush,
                               .argument = layer,
                               .size = STORE_SIZE_MAX - DISK_IMAGE_OFFSET,
                               .block_size = STORE_BLOCK_SIZE,
                               .foresee = export_foresee,
                               .discard = export_discard,
                               .announce = export_announce,
                               .flush_begin = export_flush_begin,
                               .flush_end = export_flush_end};
}

static enum status variables_read(void *argument, uint64_t offset, void *ret_data, size_t size)
{
    const struct disk_layer *layer = argument;

    memcpy(ret_data, disk_variables_flash(&layer->variables).data + offset, size);
    return STATUS_OK;
}

/* Firmware writes byte by byte, and QEMU never flushes a flash. */
static enum status variables_write(void *argument, uint64_t offset, struct view data)
{
    struct disk_layer *layer = argument;
    const bool is_decisive = disk_variables_change(&layer->variables, offset, data);

    if (!layer->may_write) {
        return STATUS_DENIED;
    }
    return is_decisive ? all_flush(layer) : STATUS_OK;
}

struct nbd_export disk_layer_export_variables(struct disk_layer *layer)
{
    return (struct nbd_export){.read = variables_read,
                               .write = variables_write,
                               .flush = export_flush,
                               .argument = layer,
                               .size = disk_variables_flash(&layer->variables).size,
                               .block_size = DISK_VARIABLES_SECTOR_SIZE};
}

/* --- the vTPM --- */

void disk_layer_add_tpm(struct disk_layer *layer)
{
    layer->has_tpm = true;
}

enum status disk_layer_read_tpm(struct disk_layer *layer, void *ret_data, size_t size)
{
    if (layer->adopted_tpm.data) {
        memcpy(ret_data, layer->adopted_tpm.data, size);
        return STATUS_OK;
    }
    return store_read(layer->store, DISK_TPM_OFFSET, ret_data, size);
}

enum status disk_layer_adopt_tpm(struct disk_layer *layer, const struct store_files *snapshot,
                                 const struct disk_state *state, struct refusal *ret_refusal)
{
    const struct store_config config = {
        .files = *snapshot, .key = secret_view(&layer->key), .remembered = *state};
    OWN(store) struct store *store = NULL;
    OWN(bytes) struct bytes record = {0};
    struct disk_state found;
    enum status status;

    if (layer->writer != 0) {
        return STATUS_CONFLICT;
    }
    TRY(bytes_new(DISK_TPM_RECORD_SIZE_MAX, &record));
    status = store_open(&config, &store, &found, ret_refusal);
    if (status == STATUS_OK) {
        status = store_read(store, DISK_TPM_OFFSET, record.data, record.size);
    }
    if (status == STATUS_REFUSED || status == STATUS_UNTRUSTED) {
        return refuse(ret_refusal, REFUSAL_DISK_CHANGED, PHRASE_TPM_UNREADABLE);
    }
    TRY(status);
    bytes_free(&layer->adopted_tpm);
    layer->adopted_tpm = TAKE(record);
    return STATUS_OK;
}

static enum status adopted_tpm_write(struct disk_layer *layer)
{
    if (layer->adopted_tpm.data) {
        TRY(store_write(layer->store, DISK_TPM_OFFSET, bytes_view(&layer->adopted_tpm)));
        TRY(store_flush(layer->store));
        bytes_free(&layer->adopted_tpm);
    }
    return STATUS_OK;
}

enum status disk_layer_write_tpm(struct disk_layer *layer, struct view data)
{
    enum status status;

    if (!layer->may_write) {
        return layer->has_run ? STATUS_DENIED : STATUS_OK;
    }
    store_keep_reserve(layer->store, false);
    status = store_write(layer->store, DISK_TPM_OFFSET, data);
    store_keep_reserve(layer->store, true);
    return status == STATUS_OK ? store_flush(layer->store) : status;
}

bool disk_layer_is_on_hold(const struct disk_layer *layer)
{
    return layer->has_run && !layer->may_write;
}

/* --- the agent's side --- */

/* The store that it had stays unless this succeeds. */
static enum status files_open(struct disk_layer *layer, const struct disk_state *remembered,
                              struct disk_reply *reply)
{
    const struct store_config config = {
        .files = layer->files, .key = secret_view(&layer->key), .remembered = *remembered};
    struct store *store;

    TRY(store_open(&config, &store, &reply->state, &reply->refusal));
    store_free(layer->store);
    layer->store = store;
    layer->writer = 0;
    layer->is_closed = false;
    return STATUS_OK;
}

enum status disk_layer_setup(const struct disk_request *setup, const struct store_files *files,
                             struct view initial_variables, struct disk_layer **ret_layer,
                             struct disk_reply *reply)
{
    OWN(disk_layer) struct disk_layer *layer = calloc(1, sizeof *layer);
    uint64_t image_size;

    if (!layer) {
        return STATUS_NO_MEMORY;
    }
    layer->files = *files;
    layer->limit = disk_layer_limit(setup->size);
    TRY(disk_layer_key(setup->key, &layer->key));
    if (initial_variables.size > 0) {
        TRY(disk_variables_new(initial_variables, &layer->variables));
    }
    if (!setup->is_incoming) {
        TRY(files_open(layer, &setup->state, reply));
        TRY(disk_variables_load(&layer->variables, layer->store, &reply->refusal));
        reply->state = store_state(layer->store);
    }
    if (setup->is_incoming || reply->state.sequence == 0) {
        TRY(qcow2_lay_out(setup->size, (struct view){0}, &layer->empty_image, &image_size));
    }
    *ret_layer = TAKE(layer);
    return STATUS_OK;
}

void disk_layer_free(struct disk_layer *layer)
{
    if (layer) {
        store_free(layer->store);
        bytes_free(&layer->empty_image);
        bytes_free(&layer->adopted_tpm);
        disk_variables_free(&layer->variables);
        secret_free(&layer->key);
        free(layer);
    }
}

static enum status opened_check(const struct disk_layer *layer, const struct disk_state *committed,
                                struct disk_reply *reply)
{
    const struct disk_state opened = store_state(layer->store);

    if (opened.sequence != committed->sequence) {
        return refuse(&reply->refusal,
                      opened.sequence < committed->sequence ? REFUSAL_DISK_OLDER
                                                            : REFUSAL_DISK_NEWER,
                      "it was opened at write %" PRIu64 ", and is to run at %" PRIu64,
                      opened.sequence, committed->sequence);
    }
    if (!digest_equal(&opened.chain, &committed->chain)) {
        return refuse(&reply->refusal, REFUSAL_DISK_CHANGED,
                      "it was opened with other writes up to %" PRIu64, opened.sequence);
    }
    return STATUS_OK;
}

static enum status writer_begin(struct disk_layer *layer, const struct disk_state *committed,
                                const uint8_t salt[STORE_SALT_SIZE], struct disk_reply *reply)
{
    /* The old writer's last writes count when the files are judged. */
    layer->may_write = false;
    TRY(export_flush(layer));
    if (!layer->store || layer->writer != 0) {
        struct disk_state exactly = *committed;

        exactly.closed = true;
        TRY(files_open(layer, &exactly, reply));
    }
    TRY(opened_check(layer, committed, reply));
    TRY(disk_variables_load(&layer->variables, layer->store, &reply->refusal));
    TRY(store_begin(layer->store, committed->writer, salt));
    layer->writer = committed->writer;
    return STATUS_OK;
}

/* The very bytes that QEMU may have read, in one write: a crash leaves all of them or none. */
static enum status empty_image_write(struct disk_layer *layer)
{
    if (layer->empty_image.data && store_state(layer->store).sequence == 0) {
        TRY(store_write(layer->store, DISK_IMAGE_OFFSET, bytes_view(&layer->empty_image)));
        TRY(store_flush(layer->store));
    }
    bytes_free(&layer->empty_image);
    return STATUS_OK;
}

/* After a recovery of the cluster another node may have taken the files since the release. */
static enum status released_go_on(struct disk_layer *layer, struct disk_reply *reply)
{
    const struct store_config config = {.files = layer->files,
                                        .key = secret_view(&layer->key),
                                        .remembered = store_state(layer->store)};
    OWN(store) struct store *as_left = NULL;

    TRY(store_open(&config, &as_left, &reply->state, &reply->refusal));
    store_go_on(layer->store);
    layer->is_closed = false;
    return STATUS_OK;
}

static enum status run_do(struct disk_layer *layer, const struct disk_state *committed,
                          const uint8_t salt[STORE_SALT_SIZE], struct disk_reply *reply)
{
    if (layer->writer < committed->writer) {
        TRY(writer_begin(layer, committed, salt, reply));
    } else if (layer->is_closed) {
        TRY(released_go_on(layer, reply));
    }
    TRY(adopted_tpm_write(layer));
    return empty_image_write(layer);
}

/* This asks the files themselves, because the store may answer from memory. */
static void files_probe(struct disk_layer *layer)
{
    _Alignas(STORE_BLOCK_SIZE) uint8_t block[STORE_BLOCK_SIZE];

    (void)outcome_keep(
        layer, ACCESS_READ, 0,
        layer->files.read(layer->files.argument, STORE_FILE_TREE, 0, block, sizeof block));
}

enum status disk_layer_run(struct disk_layer *layer, const struct disk_request *run,
                           const uint8_t salt[STORE_SALT_SIZE], struct disk_reply *reply)
{
    const bool opens_files = layer->writer < run->state.writer || layer->is_closed;
    enum status status;

    if (run->state.writer == 0) {
        return STATUS_MALFORMED;
    }
    status = run_do(layer, &run->state, salt, reply);
    if (status == STATUS_FULL || status == STATUS_IO) {
        return outcome_keep(layer, ACCESS_WRITE, 0, status);
    }
    TRY(status);
    layer->limit = max_u64(layer->limit, disk_layer_limit(run->size));
    layer->may_write = layer->has_run = true;
    store_keep_reserve(layer->store, layer->has_tpm);
    layer->problem.text = NULL;
    if (!opens_files) {
        files_probe(layer);
    }
    reply->state = store_state(layer->store);
    return STATUS_OK;
}

enum status disk_layer_note(struct disk_layer *layer, struct disk_reply *reply)
{
    enum status status;

    if (layer->writer == 0) {
        return STATUS_NOT_READY;
    }
    /* The state covers only what is durable, so it holds whatever became of this flush. */
    status = export_flush(layer);
    if (disk_layer_is_broken(layer)) {
        return status;
    }
    reply->state = store_state(layer->store);
    return STATUS_OK;
}

enum status disk_layer_release(struct disk_layer *layer, struct disk_reply *reply)
{
    if (layer->writer == 0) {
        return STATUS_NOT_READY;
    }
    if (TAKE(layer->may_write)) {
        /* A full folder must not keep a VM from leaving it: a migration brings the flash along. */
        (void)outcome_keep(layer, ACCESS_FLUSH, 0,
                           disk_variables_save(&layer->variables, layer->store));
    }
    if (!layer->is_closed) {
        TRY(outcome_keep(layer, ACCESS_FLUSH, 0, store_close(layer->store)));
        layer->is_closed = true;
    }
    if (layer->files.unlock) {
        layer->files.unlock(layer->files.argument);
    }
    reply->state = store_state(layer->store);
    return STATUS_OK;
}

bool disk_layer_is_incoming(const struct disk_layer *layer)
{
    return !layer->store;
}

uint64_t disk_layer_present_limit(const struct disk_layer *layer)
{
    return DISK_IMAGE_OFFSET + layer->limit;
}

bool disk_layer_may_write(const struct disk_layer *layer)
{
    return layer->may_write;
}

struct store *disk_layer_store(const struct disk_layer *layer)
{
    return layer->store;
}

bool disk_layer_has_begun(const struct disk_layer *layer)
{
    return layer->writer != 0;
}

uint64_t disk_layer_writer(const struct disk_layer *layer)
{
    return layer->writer;
}

enum status disk_layer_cut(struct disk_layer *layer, struct disk_state *ret_state)
{
    if (!layer->is_closed) {
        TRY(outcome_keep(layer, ACCESS_FLUSH, 0, store_close(layer->store)));
    }
    *ret_state = store_state(layer->store);
    if (!layer->is_closed) {
        store_go_on(layer->store);
    }
    return STATUS_OK;
}
