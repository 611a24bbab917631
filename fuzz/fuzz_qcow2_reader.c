/*
 * The qcow2 in a disk's store, which a QEMU has written, and the header of an image's LUKS. So that
 * short inputs reach the tables, each 128 bytes of one are the beginning of a cluster.
 */
#include "lib/image/qcow2_reader.h"

#include <string.h>

enum { PIECE_SIZE = 128, ENTRY_COUNT = PIECE_SIZE / QCOW2_ENTRY_SIZE };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum status piece_read(void *argument, uint64_t offset, uint8_t ret_data[QCOW2_CLUSTER_SIZE])
{
    const struct view *input = argument;
    const size_t at = offset / QCOW2_CLUSTER_SIZE * PIECE_SIZE;

    ASSERT(offset % QCOW2_CLUSTER_SIZE == 0 && at + PIECE_SIZE <= input->size);
    memset(ret_data, 0, QCOW2_CLUSTER_SIZE);
    memcpy(ret_data, input->data + at, PIECE_SIZE);
    return STATUS_OK;
}

static void image_read(struct view input, const char *passphrase)
{
    static uint8_t cluster[QCOW2_CLUSTER_SIZE];
    const struct qcow2_source source = {piece_read, &input,
                                        input.size / PIECE_SIZE * QCOW2_CLUSTER_SIZE};
    OWN(qcow2_reader) struct qcow2_reader *reader = NULL;
    enum qcow2_content content;
    struct refusal refusal;

    if (qcow2_reader_open(&source, view_string(passphrase), &reader, &refusal) != STATUS_OK) {
        return;
    }
    ASSERT(qcow2_reader_disk_size(reader) <= QCOW2_DISK_SIZE_MAX);
    for (uint64_t span = 0; span < ENTRY_COUNT; span++) {
        for (uint64_t i = 0; i < ENTRY_COUNT && qcow2_reader_has_span(reader, span); i++) {
            (void)!qcow2_reader_read(reader, span * QCOW2_SPAN_CLUSTERS + i, cluster, &content,
                                     &refusal);
        }
    }
}

static void luks_read(struct view input)
{
    static uint8_t area[LUKS1_SIZE];
    struct luks1_header header;

    memset(area, 0, LUKS1_ALIGNMENT);
    memcpy(area, input.data, input.size < LUKS1_ALIGNMENT ? input.size : LUKS1_ALIGNMENT);
    if (luks1_parse(VIEW_OF_ARRAY(area), &header) == STATUS_OK) {
        ASSERT(header.material.size == LUKS1_MATERIAL_SIZE && header.slot_iterations > 0);
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct view input = {data, size};
    struct qcow2_header header;

    if (qcow2_header_parse(input, &header, NULL) == STATUS_OK && size >= PIECE_SIZE) {
        image_read(input, header.crypt_method == QCOW2_CRYPT_LUKS ? "a passphrase" : "");
    } else if (size > 0) {
        luks_read(input);
    }
    return 0;
}
