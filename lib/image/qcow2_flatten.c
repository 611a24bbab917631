#include "lib/image/qcow2_flatten.h"

#include "lib/base/fields.h"

#include <stdlib.h>
#include <string.h>

enum { REFCOUNTS_PER_CLUSTER = QCOW2_CLUSTER_SIZE / QCOW2_REFCOUNT_SIZE };
/* What one cluster of the table of reference counts reaches. */
#define FILE_CLUSTER_COUNT_MAX ((uint64_t)QCOW2_SPAN_CLUSTERS * REFCOUNTS_PER_CLUSTER)

/* The file grows a cluster at a time, and each is used once. */
struct flat_image {
    const struct qcow2_flattening *job;
    struct refusal *refusal;
    struct luks1_cipher *cipher;
    uint64_t l1_offset;
    uint64_t cluster_count; /* of the file */
    uint8_t table[QCOW2_CLUSTER_SIZE], data[QCOW2_CLUSTER_SIZE];
};

static void flat_image_free(struct flat_image *image)
{
    luks1_cipher_free(image->cipher);
    secret_wipe(image->data, sizeof image->data);
    free(image);
}
DEFINE_OWN_POINTER(flat_image, flat_image_free)

static enum status entry_write(const struct flat_image *image, uint64_t table_offset,
                               uint64_t index, uint64_t entry)
{
    uint8_t bytes[QCOW2_ENTRY_SIZE];

    big_endian_put(bytes, QCOW2_ENTRY_SIZE, entry);
    return image->job->write(image->job->argument, table_offset + index * QCOW2_ENTRY_SIZE,
                             VIEW_OF_ARRAY(bytes));
}

static enum status cluster_write(const struct flat_image *image, uint64_t offset,
                                 const uint8_t *data)
{
    return image->job->write(image->job->argument, offset, (struct view){data, QCOW2_CLUSTER_SIZE});
}

static uint64_t cluster_take(struct flat_image *image)
{
    return image->cluster_count++ * QCOW2_CLUSTER_SIZE;
}

static enum status head_write(struct flat_image *image)
{
    const struct qcow2_flattening *job = image->job;
    OWN(bytes) struct bytes head = {0};
    struct qcow2_header header;
    uint64_t size = 0;

    switch (job->form) {
    case FLAT_SEALED:
        TRY(qcow2_format(job->disk_size, job->passphrase, job->entropy, &head, &size));
        TRY(luks1_cipher_new(job->entropy->volume_key, true, &image->cipher));
        break;
    case FLAT_PLAIN_QCOW2:
        TRY(qcow2_lay_out(job->disk_size, (struct view){0}, &head, &size));
        break;
    case FLAT_PLAIN_RAW:
        return STATUS_OK;
    }
    TRY(qcow2_header_parse(bytes_view(&head), &header, image->refusal));
    image->l1_offset = header.l1_offset;
    image->cluster_count = size / QCOW2_CLUSTER_SIZE;
    TRY(job->write(job->argument, 0, bytes_view(&head)));
    /* Zeroes: the file has its length even if nothing follows. */
    return cluster_write(image, size - QCOW2_CLUSTER_SIZE, image->table);
}

/* Into image->data. */
static enum status cluster_show(struct flat_image *image, uint64_t cluster, bool *ret_has_data)
{
    const struct qcow2_flattening *job = image->job;
    enum qcow2_content content = QCOW2_ABSENT;

    if (job->top) {
        TRY(qcow2_reader_read(job->top, cluster, image->data, &content, image->refusal));
    }
    if (content == QCOW2_ABSENT && job->base) {
        TRY(qcow2_reader_read(job->base, cluster, image->data, &content, image->refusal));
    }
    *ret_has_data =
        content == QCOW2_DATA &&
        (image->data[0] != 0 || memcmp(image->data, image->data + 1, sizeof image->data - 1) != 0);
    return STATUS_OK;
}

static enum status cluster_copy(struct flat_image *image, uint64_t cluster)
{
    bool has_data;
    uint64_t offset;

    TRY(cluster_show(image, cluster, &has_data));
    if (!has_data) {
        return STATUS_OK;
    }
    if (image->job->form == FLAT_PLAIN_RAW) {
        return cluster_write(image, cluster * QCOW2_CLUSTER_SIZE, image->data);
    }
    offset = cluster_take(image);
    big_endian_put(image->table + cluster % QCOW2_SPAN_CLUSTERS * QCOW2_ENTRY_SIZE,
                   QCOW2_ENTRY_SIZE, offset | QCOW2_ENTRY_COPIED);
    if (image->job->form == FLAT_SEALED) {
        TRY(luks1_cipher_apply(image->cipher, offset / LUKS1_SECTOR_SIZE, image->data,
                               sizeof image->data));
    }
    return cluster_write(image, offset, image->data);
}

/* It is the one after `done` of `total`. */
static enum status span_copy(struct flat_image *image, uint64_t span, uint64_t done, uint64_t total)
{
    const uint64_t count_before = image->cluster_count;
    uint64_t offset;

    memset(image->table, 0, sizeof image->table);
    for (uint64_t i = 0; i < QCOW2_SPAN_CLUSTERS; i++) {
        TRY(cluster_copy(image, span * QCOW2_SPAN_CLUSTERS + i));
        image_progress_tell(image->job->progress, done * QCOW2_SPAN_CLUSTERS + i,
                            total * QCOW2_SPAN_CLUSTERS);
    }
    if (image->cluster_count == count_before) {
        return STATUS_OK;
    }
    offset = cluster_take(image);
    TRY(cluster_write(image, offset, image->table));
    return entry_write(image, image->l1_offset, span, offset | QCOW2_ENTRY_COPIED);
}

/* The clusters that hold the counts come last, but for the first, and are counted themselves. */
static enum status refcounts_write(struct flat_image *image)
{
    const uint64_t more = (image->cluster_count - 2) / (REFCOUNTS_PER_CLUSTER - 1);
    const uint64_t total = image->cluster_count + more;

    if (total > FILE_CLUSTER_COUNT_MAX) {
        return refuse(image->refusal, REFUSAL_TOO_LARGE, "the image would have more than 16 TiB");
    }
    for (uint64_t block = 0; block <= more; block++) {
        const uint64_t offset =
            block == 0 ? (uint64_t)QCOW2_AT_REFCOUNTS * QCOW2_CLUSTER_SIZE : cluster_take(image);

        memset(image->table, 0, sizeof image->table);
        for (uint64_t i = 0; i < REFCOUNTS_PER_CLUSTER; i++) {
            image->table[(i + 1) * QCOW2_REFCOUNT_SIZE - 1] =
                block * REFCOUNTS_PER_CLUSTER + i < total;
        }
        TRY(cluster_write(image, offset, image->table));
        TRY(entry_write(image, (uint64_t)QCOW2_AT_REFCOUNT_TABLE * QCOW2_CLUSTER_SIZE, block,
                        offset));
    }
    return STATUS_OK;
}

static bool has_span(const struct qcow2_flattening *job, uint64_t span)
{
    return (job->top && qcow2_reader_has_span(job->top, span)) ||
           (job->base && qcow2_reader_has_span(job->base, span));
}

enum status qcow2_flatten(const struct qcow2_flattening *job, struct refusal *ret_refusal)
{
    OWN(flat_image) struct flat_image *image = calloc(1, sizeof *image);
    const uint64_t span_count = qcow2_span_count(job->disk_size);
    uint64_t done = 0, total = 0;

    ASSERT(!job->base || qcow2_reader_disk_size(job->base) <= job->disk_size);
    ASSERT(!job->top || qcow2_reader_disk_size(job->top) <= job->disk_size);
    if (!image) {
        return STATUS_NO_MEMORY;
    }
    image->job = job;
    image->refusal = ret_refusal;
    TRY(head_write(image));
    for (uint64_t span = 0; span < span_count; span++) {
        total += has_span(job, span);
    }
    for (uint64_t span = 0; span < span_count; span++) {
        if (has_span(job, span)) {
            TRY(span_copy(image, span, done++, total));
        }
    }
    return job->form == FLAT_PLAIN_RAW ? STATUS_OK : refcounts_write(image);
}
