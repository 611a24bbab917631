#include "lib/protocol/disk/backup_layout.h"

#include "lib/base/character.h"
#include "lib/base/time_text.h"
#include "lib/protocol/disk/disk_message.h"

#include <inttypes.h>
#include <stdio.h>

/* --- names --- */

struct backup_name backup_name_of(uint64_t time_s)
{
    const struct time_shown time = time_show(time_s);
    struct backup_name name = {""};
    size_t length = 0;

    for (const char *at = time.text; *at; at++) {
        if (character_is_alphanumeric((uint8_t)*at)) {
            name.text[length++] = *at;
        }
    }
    return name;
}

struct backup_name backup_archive_name(uint64_t time_s, const struct digest *disk)
{
    struct backup_name name;

    (void)snprintf(name.text, sizeof name.text, "%.24s/%s", backup_name_of(time_s).text,
                   hex_short(digest_view(disk)).text);
    return name;
}

struct backup_name backup_part_name(const char *archive, uint32_t index)
{
    struct backup_name name;

    (void)snprintf(name.text, sizeof name.text, "%.48s.%" PRIu32, archive, index);
    return name;
}

bool backup_directory_is_valid(const char *directory)
{
    const size_t length = strlen(directory);

    for (size_t i = 0; i < length; i++) {
        const bool begins_name = i == 0 || directory[i - 1] == '/';

        if (!character_is_alphanumeric((uint8_t)directory[i]) &&
            !strchr(begins_name ? "-_" : "-_./", directory[i])) {
            return false;
        }
    }
    return length > 0 && length < sizeof(struct object_path) && directory[length - 1] != '/';
}

/* --- orders --- */

bool restored_chain_is_valid(const Tccp__VmBackupChain *chain)
{
    bool is_valid = chain && chain->n_disks > 0 && chain->n_disks <= DISK_SLOT_COUNT;

    for (size_t i = 0; is_valid && i < chain->n_disks; i++) {
        const Tccp__VmBackupChainDisk *disk = chain->disks[i];

        is_valid = disk->id.len == SHA256_SIZE && disk->digest.len == SHA256_SIZE &&
                   disk_state_of_message(disk->state, &(struct disk_state){0}) &&
                   disk->n_times_s > 0 && disk->n_part_counts == disk->n_times_s;
        for (size_t k = 0; is_valid && k < disk->n_times_s; k++) {
            is_valid = disk->times_s[k] <= TIME_TEXT_MAX_S;
        }
    }
    return is_valid;
}

bool backup_order_is_valid(const Tccp__VmBackupOrder *order)
{
    OWN(image_store) struct image_store store = {.url = ""};
    bool is_valid = order->time_s <= TIME_TEXT_MAX_S && order->store &&
                    image_store_of_message(order->image_store, &store) &&
                    image_store_of_message(order->store, &store) && *store.url &&
                    order->store->ca.len <= BACKUP_CA_SIZE_MAX &&
                    backup_directory_is_valid(order->directory) &&
                    order->n_disks <= DISK_SLOT_COUNT && order->n_bases <= 2 &&
                    order->n_blobs <= BACKUP_BLOB_COUNT_MAX;

    for (size_t i = 0; is_valid && i < order->n_disks; i++) {
        is_valid = order->disks[i]->id.len == SHA256_SIZE && order->disks[i]->number != 0 &&
                   order->disks[i]->since <= INT64_MAX;
    }
    for (size_t i = 0; is_valid && i < order->n_blobs; i++) {
        is_valid = order->blobs[i]->digest.len == SHA256_SIZE &&
                   order->blobs[i]->size <= INT64_MAX &&
                   protocol_text_good(order->blobs[i]->location, REQUEST_LOCATION_LENGTH_MAX);
    }
    return is_valid && (order->step != TCCP__VM_BACKUP_STEP__VM_BACKUP_STEP_RESTORE ||
                        restored_chain_is_valid(order->restored));
}
