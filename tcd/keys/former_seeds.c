#include "tcd/keys/former_seeds.h"

#include "lib/crypto/entropy.h"

#include <inttypes.h>
#include <stdio.h>

#define AAD "tccp-former-seed"

struct bound_aad {
    char text[sizeof AAD " until 18446744073709551615"];
};

static struct bound_aad aad_until(uint64_t last_epoch)
{
    struct bound_aad aad;

    (void)snprintf(aad.text, sizeof aad.text, AAD " until %" PRIu64, last_epoch);
    return aad;
}

bool former_seeds_next(struct reader *list, struct former_seed *seed)
{
    const uint64_t previous = seed->epoch;

    if (list->left == 0) {
        return false;
    }
    seed->epoch = reader_u64(list);
    seed->sealed = reader_view(list, FORMER_SEED_SIZE - sizeof seed->epoch);
    reader_require(list, seed->epoch > previous);
    return !list->bad;
}

enum status former_seeds_open(struct view list, const struct authority *current, uint64_t epoch,
                              struct authority **ret_authority)
{
    struct reader reader = reader_of(list);
    struct former_seed seed = {0};
    struct view sealed = {0};

    while (former_seeds_next(&reader, &seed)) {
        if (seed.epoch == epoch) {
            sealed = seed.sealed;
        }
    }
    if (reader.bad || sealed.size == 0) {
        return reader.bad ? STATUS_MALFORMED : STATUS_NOT_FOUND;
    }
    if (authority_open_former(current, epoch, view_string(AAD), sealed, ret_authority) ==
        STATUS_OK) {
        return STATUS_OK;
    }
    return authority_open_former(current, epoch, view_string(aad_until(seed.epoch).text), sealed,
                                 ret_authority);
}

static enum status item_write(struct writer *list, const struct authority *authority,
                              const struct endorsement *next, const char *aad)
{
    OWN(secret) struct secret entropy = {0};
    OWN(bytes) struct bytes sealed = {0};

    TRY(secret_new(HPKE_ENTROPY_SIZE, &entropy));
    entropy_fill(entropy.data, entropy.size);
    TRY(authority_seal_seed_for(authority, VIEW_OF_ARRAY(next->tc_kem), view_string(aad),
                                secret_view(&entropy), &sealed));
    writer_u64(list, authority_scope(authority)->epoch);
    writer_view(list, bytes_view(&sealed));
    return list->status;
}

static enum status list_make(struct view list, const struct authority *current,
                             const struct endorsement *next, const char *aad,
                             struct bytes *ret_list)
{
    OWN(writer) struct writer writer = writer_new(FORMER_SEEDS_SIZE_MAX);
    struct reader reader = reader_of(list);

    for (struct former_seed seed = {0}; former_seeds_next(&reader, &seed);) {
        OWN(authority) struct authority *former = NULL;

        TRY(former_seeds_open(list, current, seed.epoch, &former));
        TRY(item_write(&writer, former, next, aad));
    }
    if (reader.bad) {
        return STATUS_MALFORMED;
    }
    TRY(item_write(&writer, current, next, aad));
    return writer_take(&writer, ret_list);
}

enum status former_seeds_pass_on(struct view list, const struct authority *current,
                                 const struct endorsement *next, struct bytes *ret_list)
{
    return list_make(list, current, next, AAD, ret_list);
}

enum status former_seeds_hand_over(struct view list, const struct authority *current,
                                   const struct endorsement *next, struct bytes *ret_list)
{
    const uint64_t epoch = authority_scope(current)->epoch;
    const struct bound_aad bound = aad_until(epoch);

    return list_make(list, current, next, next->epoch > epoch + 1 ? bound.text : AAD, ret_list);
}
