#include "lib/protocol/disk/backup_lineage.h"

#include "lib/base/arithmetic.h"
#include "lib/protocol/share/share_keys.h"

#include <string.h>

enum { ENTRY_SIZE = sizeof(struct backup_maker) + VM_KEY_SIZE }; /* in both boxes together */

_Static_assert(sizeof(struct backup_maker) == SHA256_SIZE + VM_NONCE_SIZE + VM_KEY_SIZE,
               "the struct is the stored form");
_Static_assert(BACKUP_PREDECESSOR_COUNT_MAX * sizeof(struct backup_maker) + VM_BOX_OVERHEAD <=
                   BACKUP_PREDECESSORS_SIZE_MAX,
               "the state has room for a full box");
_Static_assert(BACKUP_PREDECESSOR_COUNT_WITH_SHARE_MAX *ENTRY_SIZE + 2 * VM_BOX_OVERHEAD <=
                   BACKUP_PREDECESSORS_SIZE_MAX,
               "the state has room for two full boxes");

void backup_lineage_wipe(struct backup_lineage *lineage)
{
    secret_wipe(lineage, sizeof *lineage);
}

/* The size of the first box. */
static size_t makers_size_of(struct view box, const struct guest_setup *setup)
{
    const size_t overhead = (size_t)2 * VM_BOX_OVERHEAD;

    if (!guest_setup_has_share(setup) || box.size < overhead) {
        return box.size;
    }
    return VM_BOX_OVERHEAD + (box.size - overhead) / ENTRY_SIZE * sizeof(struct backup_maker);
}

enum status backup_lineage_open_by_ticket(struct view box, struct lineage_holder vm,
                                          struct backup_lineage *ret_lineage)
{
    OWN(wiped_bytes) struct bytes plaintext = {0};
    struct reader reader;

    if (box.size > 0) {
        TRY(vm_box_open(vm.key, BOX_BACKUP_LINEAGE, vm.id,
                        (struct view){box.data, makers_size_of(box, vm.setup)}, &plaintext));
    }
    ret_lineage->at[0].id = *vm.id;
    memcpy(ret_lineage->at[0].nonce, vm.nonce.data, VM_NONCE_SIZE);
    memcpy(ret_lineage->at[0].key, vm.key.data, VM_KEY_SIZE);
    ret_lineage->count =
        1 + min_u64(plaintext.size / sizeof(struct backup_maker), BACKUP_PREDECESSOR_COUNT_MAX);
    reader = reader_of(bytes_view(&plaintext));
    for (size_t i = 1; i < ret_lineage->count; i++) {
        reader_copy(&reader, &ret_lineage->at[i], sizeof(struct backup_maker));
        memcpy(ret_lineage->vm_keys[i], ret_lineage->at[i].key, VM_KEY_SIZE);
    }
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

enum status backup_lineage_open(struct view box, struct lineage_holder vm,
                                struct backup_lineage *ret_lineage)
{
    const struct view vm_key = vm.key;
    OWN(secret) struct secret ticket_key = {0}, vm_keys = {0};
    struct reader reader = reader_of(box);
    const struct digest makers = sha256(reader_view(&reader, makers_size_of(box, vm.setup)));

    TRY(share_ticket_key(vm.setup, vm_key, vm.id, &ticket_key));
    vm.key = secret_view(&ticket_key);
    TRY(backup_lineage_open_by_ticket(box, vm, ret_lineage));
    memcpy(ret_lineage->vm_keys[0], vm_key.data, VM_KEY_SIZE);
    if (box.size == 0 || !guest_setup_has_share(vm.setup)) {
        return STATUS_OK;
    }
    TRY(vm_box_open_secret(vm_key, BOX_BACKUP_LINEAGE, &makers, reader_rest(&reader), &vm_keys));
    reader = reader_of(secret_view(&vm_keys));
    for (size_t i = 1; i < ret_lineage->count; i++) {
        reader_copy(&reader, ret_lineage->vm_keys[i], VM_KEY_SIZE);
    }
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

static enum status box_append(struct writer *writer, struct view key, const struct digest *subject,
                              const uint8_t nonce[AEAD_NONCE_SIZE], struct view plaintext)
{
    OWN(secret) struct secret box_key = {0};
    OWN(bytes) struct bytes box = {0};

    TRY(vm_box_key(key, BOX_BACKUP_LINEAGE, subject, &box_key));
    TRY(vm_box_seal(secret_view(&box_key), nonce, plaintext, &box));
    writer_view(writer, bytes_view(&box));
    return STATUS_OK;
}

/* The two boxes have different keys, so one nonce serves both. */
enum status backup_lineage_seal(const struct backup_lineage *lineage,
                                struct lineage_holder successor,
                                const uint8_t nonce[AEAD_NONCE_SIZE], struct bytes *ret_box)
{
    const bool has_share = guest_setup_has_share(successor.setup);
    const size_t count = min_u64(lineage->count, has_share ? BACKUP_PREDECESSOR_COUNT_WITH_SHARE_MAX
                                                           : BACKUP_PREDECESSOR_COUNT_MAX);
    OWN(writer) struct writer writer = writer_new(BACKUP_PREDECESSORS_SIZE_MAX);
    OWN(secret) struct secret ticket_key = {0};

    TRY(share_ticket_key(successor.setup, successor.key, successor.id, &ticket_key));
    TRY(box_append(&writer, secret_view(&ticket_key), successor.id, nonce,
                   (struct view){(const uint8_t *)lineage->at, count * sizeof *lineage->at}));
    if (has_share) {
        const struct digest makers = sha256((struct view){writer.data, writer.size});

        TRY(box_append(&writer, successor.key, &makers, nonce,
                       (struct view){(const uint8_t *)lineage->vm_keys, count * VM_KEY_SIZE}));
    }
    return writer_take(&writer, ret_box);
}

bool backup_lineage_has_shares_since(const struct backup_lineage *lineage,
                                     const struct backup_maker *maker)
{
    for (size_t i = 0; i <= (size_t)(maker - lineage->at); i++) {
        if (secret_equal(VIEW_OF_ARRAY(lineage->at[i].key), VIEW_OF_ARRAY(lineage->vm_keys[i]))) {
            return false;
        }
    }
    return true;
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
