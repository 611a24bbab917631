/* A backup of the coordinator, and the request and the order for a recovery from one. */
#include "lib/crypto/aead.h"
#include "lib/perimeter/restore_order.h"
#include "lib/perimeter/seed_shares.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void backup_try(struct view input)
{
    OWN(cluster_backup) struct cluster_backup whole = {0}, of_request = {0};
    OWN(bytes) struct bytes summary = {0};
    struct refusal refusal = {0};

    ASSERT(cluster_backup_verify(input, NULL, &whole, &refusal) == STATUS_OK ||
           refusal.code == REFUSAL_BACKUP_DAMAGED);
    if (recovery_request_summary(input, &summary) == STATUS_OK) {
        (void)!cluster_backup_verify_summary(bytes_view(&summary), NULL, &of_request, NULL);
    }
}

static void order_try(struct view input, const struct cluster_backup *backup,
                      const struct private_key *key)
{
    const struct holder_part part = {backup->bundle->root.keys[1].id,
                                     .share = view_string("share")};
    OWN(restore_order) struct restore_order order = {0}, extended = {0};
    OWN(secret) struct secret seed = {0};
    OWN(bytes) struct bytes file = {0};

    if (restore_order_parse(input, &order, NULL) == STATUS_OK &&
        restore_order_extend(&order, input, &part, &file) == STATUS_OK &&
        restore_order_parse(bytes_view(&file), &extended, NULL) == STATUS_OK) {
        ASSERT(seed_shares_join(backup, key, input, extended.message, &seed, NULL) ==
               STATUS_REFUSED);
    }
}

/* The fuzzer cannot sign, so the parts that lie behind the signature are given the input directly.
 */
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint8_t material[AEAD_KEY_SIZE] = {1};
    const struct view input = {data, size};
    struct manifest manifest = {.epoch = 1};
    struct bundle bundle = {.root = {.threshold = 2, .key_count = 2}, .manifest = &manifest};
    const struct cluster_backup backup = {
        .content.shares = input, .bundle = &bundle, .sealed_state = input};
    OWN(private_key) struct private_key *key = NULL;
    OWN(bytes) struct bytes state = {0};

    ASSERT(private_key_derive_p256(VIEW_OF_ARRAY(material), &key) == STATUS_OK);
    bundle.root.keys[1].id = sha256(private_key_spki(key));
    backup_try(input);
    order_try(input, &backup, key);
    ASSERT(seed_share_check(&backup, key, NULL) == STATUS_REFUSED);
    ASSERT(cluster_backup_open_state(&backup, VIEW_OF_ARRAY(material), &state) != STATUS_OK ||
           size == 0);
    return 0;
}
