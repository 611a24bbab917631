#include "nodeagent/disk/saved_memory.h"

#include "nodeagent/disk/disk_internal.h"

struct disk_client *disk_set_memory_store(const struct disk_set *set)
{
    return set->boot.store;
}

static void on_released(void *argument, const struct disk_answer *answer)
{
    struct attached_disk *disk = argument;

    disk->released = answer->status == STATUS_OK ? answer->state : (struct disk_state){0};
}

void disk_set_release_data(struct disk_set *set)
{
    for (struct attached_disk *disk = set->boot.next; disk; disk = disk->next) {
        disk->released = (struct disk_state){0};
        if (disk->store) {
            disk_client_ask(disk->store, DISK_REQUEST_RELEASE, on_released, disk);
        }
    }
}

bool disk_set_hash_data(const struct disk_set *set, bool as_released, struct sha256 *hash)
{
    struct digest slots[DISK_SLOT_COUNT] = {0};

    for (const struct attached_disk *disk = set->boot.next; disk; disk = disk->next) {
        const struct disk_state *state = as_released ? &disk->released : &disk->opened;

        if (as_released && !state->closed) {
            return false;
        }
        slots[disk->slot] = sha256_two(digest_view(&disk->id), digest_view(&state->chain));
    }
    for (unsigned slot = 1; slot < DISK_SLOT_COUNT; slot++) {
        sha256_update(hash, digest_view(&slots[slot]));
    }
    return true;
}
