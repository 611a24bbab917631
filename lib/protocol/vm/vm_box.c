#include "lib/protocol/vm/vm_box.h"

#include "lib/protocol/vm/vm_keys.h"

enum status vm_box_key(struct view key, enum vm_box kind, const struct digest *vm,
                       struct secret *ret_box_key)
{
    static const char *const tags[] = {
        [BOX_IMAGE_KEY] = "tccp-box-image-key",
        [BOX_BOOT_DATA] = "tccp-box-boot-data",
        [BOX_LAST_WORDS] = "tccp-box-last-words",
        [BOX_BACKUP] = "tccp-box-backup",
        [BOX_BACKUP_GAP] = "tccp-box-backup-gap",
        [BOX_DISK_KEY] = "tccp-box-disk-key",
        [BOX_HEALTH] = "tccp-box-health",
        [BOX_DISK_ORIGIN] = "tccp-box-disk-origin",
        [BOX_VM_ORIGIN] = "tccp-box-vm-origin",
        [BOX_BACKUP_OWNERS] = "tccp-box-backup-owners",
        [BOX_BACKUP_OWNER_LIST] = "tccp-box-backup-owner-list",
        [BOX_BACKUP_DESTINATION] = "tccp-box-backup-destination",
        [BOX_BACKUP_MANIFEST] = "tccp-box-backup-manifest",
        [BOX_BACKUP_EXTRAS] = "tccp-box-backup-extras",
        [BOX_BACKUP_LINEAGE] = "tccp-box-backup-lineage",
        [BOX_SHARE] = "tccp-box-share",
    };

    return vm_subkey(key, tags[kind], vm, ret_box_key);
}

enum status vm_box_seal(struct view box_key, const uint8_t nonce[AEAD_NONCE_SIZE],
                        struct view plaintext, struct bytes *ret_box)
{
    OWN(writer) struct writer writer = writer_new(plaintext.size + VM_BOX_OVERHEAD);
    OWN(bytes) struct bytes sealed = {0};

    TRY(aead_seal(box_key, nonce, (struct view){0}, plaintext, &sealed));
    writer_view(&writer, (struct view){nonce, AEAD_NONCE_SIZE});
    writer_view(&writer, bytes_view(&sealed));
    return writer_take(&writer, ret_box);
}

struct opening {
    struct secret key;
    uint8_t nonce[AEAD_NONCE_SIZE];
    struct view sealed;
};

static void opening_free(struct opening *opening)
{
    secret_free(&opening->key);
}
DEFINE_OWN_VALUE(opening, opening_free)

static enum status opening_begin(struct view key, enum vm_box kind, const struct digest *vm,
                                 struct view box, struct opening *opening)
{
    struct reader reader = reader_of(box);

    reader_copy(&reader, opening->nonce, sizeof opening->nonce);
    opening->sealed = reader_rest(&reader);
    return reader_done(&reader) ? vm_box_key(key, kind, vm, &opening->key) : STATUS_MALFORMED;
}

enum status vm_box_open(struct view key, enum vm_box kind, const struct digest *vm, struct view box,
                        struct bytes *ret_plaintext)
{
    OWN(opening) struct opening opening = {0};

    TRY(opening_begin(key, kind, vm, box, &opening));
    return aead_open(secret_view(&opening.key), opening.nonce, (struct view){0}, opening.sealed,
                     ret_plaintext);
}

enum status vm_box_open_secret(struct view key, enum vm_box kind, const struct digest *vm,
                               struct view box, struct secret *ret_plaintext)
{
    OWN(opening) struct opening opening = {0};

    TRY(opening_begin(key, kind, vm, box, &opening));
    return aead_open_secret(secret_view(&opening.key), opening.nonce, (struct view){0},
                            opening.sealed, ret_plaintext);
}
