#include "nodeagent/helpers/disk/disk_pack.h"

#include "lib/disk/store_increment.h"
#include "nodeagent/storage/disk_reader.h"

#include <inttypes.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/socket.h>

struct packing {
    struct pack_order order;
    struct pack_result result;
    struct sha256 checksums;
    uint8_t *slots;
    uint32_t unconfirmed_count;
};

static enum status confirmations_await(struct packing *packing, uint32_t left_count)
{
    for (uint64_t size; packing->unconfirmed_count > left_count; packing->unconfirmed_count--) {
        if (recv(PACK_FD_PARTS, &size, sizeof size, 0) != sizeof size) {
            return STATUS_IO;
        }
    }
    return STATUS_OK;
}

static enum status on_part(void *argument, struct store_part *part, const struct store_files *files)
{
    struct packing *packing = argument;
    const char *archive = packing->order.archive.text;
    const uint32_t index = packing->result.part_count++;
    struct backup_name name;
    struct view bytes;

    /* This is backup_part_name(), but tccp-disk links none of the protocols. */
    (void)snprintf(name.text, sizeof name.text, "%.48s.%" PRIu32, archive, index);
    TRY(confirmations_await(packing, PACK_SLOT_COUNT - 1));
    TRY(store_part_pack(part, files, name.text,
                        packing->slots + (size_t)(index % PACK_SLOT_COUNT) * STORE_PART_SIZE_MAX,
                        &bytes));
    sha256_update(&packing->checksums, store_part_checksum(bytes));
    packing->result.stored_size += bytes.size;
    if (!*archive) {
        return STATUS_OK;
    }
    packing->unconfirmed_count++;
    return send(PACK_FD_PARTS, &(uint64_t){bytes.size}, sizeof(uint64_t), 0) > 0 ? STATUS_OK
                                                                                 : STATUS_IO;
}

static enum status parts_make(struct packing *packing)
{
    OWN(disk_reader) struct disk_reader *reader = NULL;
    int fds[DISK_BACKUP_FD_COUNT];

    for (int i = 0; i < DISK_BACKUP_FD_COUNT; i++) {
        fds[i] = PACK_FD_DISK + i;
    }
    packing->slots =
        mmap(NULL, PACK_MEMORY_SIZE, PROT_READ | PROT_WRITE, MAP_SHARED, PACK_FD_MEMORY, 0);
    if (packing->slots == MAP_FAILED) {
        return STATUS_NO_MEMORY;
    }
    TRY(disk_reader_for_backup(fds, &reader));
    sha256_init(&packing->checksums);
    TRY(store_increment_make(
        &(struct store_increment){.files = {.read = disk_reader_read, .argument = reader},
                                  .key = VIEW_OF_ARRAY(packing->order.key),
                                  .state = packing->order.state,
                                  .since = packing->order.since,
                                  .on_part = on_part,
                                  .argument = packing},
        &packing->result.next_since, &packing->result.refusal));
    packing->result.digest = sha256_final(&packing->checksums);
    return confirmations_await(packing, 0);
}

bool disk_pack_run(void)
{
    struct packing packing = {.slots = NULL};

    if (recv(PACK_FD_CONTROL, &packing.order, sizeof packing.order, MSG_TRUNC) !=
        sizeof packing.order) {
        return false;
    }
    packing.result.status = parts_make(&packing);
    secret_wipe(packing.order.key, sizeof packing.order.key);
    return send(PACK_FD_CONTROL, &packing.result, sizeof packing.result, 0) > 0;
}
