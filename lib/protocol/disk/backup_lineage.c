#include "lib/protocol/disk/backup_lineage.h"

#include "lib/base/arithmetic.h"

#include <string.h>

_Static_assert(sizeof(struct backup_maker) == SHA256_SIZE + VM_NONCE_SIZE + VM_KEY_SIZE,
               "the struct is the stored form");
_Static_assert(BACKUP_PREDECESSOR_COUNT_MAX * sizeof(struct backup_maker) + VM_BOX_OVERHEAD <=
                   BACKUP_PREDECESSORS_SIZE_MAX,
               "the state has room for a full box");

void backup_lineage_wipe(struct backup_lineage *lineage)
{
    secret_wipe(lineage, sizeof *lineage);
}

enum status backup_lineage_open(struct view box, const struct digest *vm,
                                const struct vm_secret *secret, struct backup_lineage *ret_lineage)
{
    OWN(wiped_bytes) struct bytes plaintext = {0};
    struct reader reader;

    if (box.size > 0) {
        TRY(vm_box_open(secret->key, BOX_BACKUP_LINEAGE, vm, box, &plaintext));
    }
    ret_lineage->at[0].id = *vm;
    memcpy(ret_lineage->at[0].nonce, secret->nonce.data, VM_NONCE_SIZE);
    memcpy(ret_lineage->at[0].key, secret->key.data, VM_KEY_SIZE);
    ret_lineage->count =
        1 + min_u64(plaintext.size / sizeof(struct backup_maker), BACKUP_PREDECESSOR_COUNT_MAX);
    reader = reader_of(bytes_view(&plaintext));
    for (size_t i = 1; i < ret_lineage->count; i++) {
        reader_copy(&reader, &ret_lineage->at[i], sizeof(struct backup_maker));
    }
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

enum status backup_lineage_seal(const struct backup_lineage *lineage, struct view key,
                                const struct digest *successor,
                                const uint8_t nonce[AEAD_NONCE_SIZE], struct bytes *ret_box)
{
    const size_t size = min_u64(lineage->count, BACKUP_PREDECESSOR_COUNT_MAX) * sizeof *lineage->at;
    OWN(secret) struct secret box_key = {0};

    TRY(vm_box_key(key, BOX_BACKUP_LINEAGE, successor, &box_key));
    return vm_box_seal(secret_view(&box_key), nonce,
                       (struct view){(const uint8_t *)lineage->at, size}, ret_box);
}

const struct backup_maker *backup_lineage_find(const struct backup_lineage *lineage,
                                               const char *directory)
{
    for (size_t i = 0; i < lineage->count; i++) {
        if (backup_directory_is_of(directory, &lineage->at[i].id)) {
            return &lineage->at[i];
        }
    }
    return NULL;
}

enum status backup_lineage_open_destination(const struct backup_lineage *lineage, struct view box,
                                            struct backup_destination *ret_destination)
{
    enum status status = STATUS_UNTRUSTED;

    for (size_t i = 0; i < lineage->count && status == STATUS_UNTRUSTED; i++) {
        status = backup_destination_open(box, (struct view){lineage->at[i].key, VM_KEY_SIZE},
                                         &lineage->at[i].id, ret_destination);
    }
    return status;
}
