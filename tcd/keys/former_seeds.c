#include "tcd/keys/former_seeds.h"

#include "lib/crypto/entropy.h"

#define AAD "tccp-former-seed"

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

    for (struct former_seed seed = {0}; former_seeds_next(&reader, &seed);) {
        if (seed.epoch == epoch) {
            return authority_open_former(current, epoch, view_string(AAD), seed.sealed,
                                         ret_authority);
        }
    }
    return reader.bad ? STATUS_MALFORMED : STATUS_NOT_FOUND;
}

static enum status item_write(struct writer *list, const struct authority *authority,
                              const struct endorsement *next)
{
    OWN(secret) struct secret entropy = {0};
    OWN(bytes) struct bytes sealed = {0};

    TRY(secret_new(HPKE_ENTROPY_SIZE, &entropy));
    entropy_fill(entropy.data, entropy.size);
    TRY(authority_seal_seed_for(authority, VIEW_OF_ARRAY(next->tc_kem), view_string(AAD),
                                secret_view(&entropy), &sealed));
    writer_u64(list, authority_scope(authority)->epoch);
    writer_view(list, bytes_view(&sealed));
    return list->status;
}

enum status former_seeds_pass_on(struct view list, const struct authority *current,
                                 const struct endorsement *next, struct bytes *ret_list)
{
    OWN(writer) struct writer writer = writer_new(FORMER_SEEDS_SIZE_MAX);
    struct reader reader = reader_of(list);

    for (struct former_seed seed = {0}; former_seeds_next(&reader, &seed);) {
        OWN(authority) struct authority *former = NULL;

        TRY(former_seeds_open(list, current, seed.epoch, &former));
        TRY(item_write(&writer, former, next));
    }
    if (reader.bad) {
        return STATUS_MALFORMED;
    }
    TRY(item_write(&writer, current, next));
    return writer_take(&writer, ret_list);
}
