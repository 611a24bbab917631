#include "tcd/nodes/shares.h"

#include <stdlib.h>

struct share {
    struct digest id;
    unsigned count;
};

void shares_init(struct shares *shares, unsigned count_max)
{
    shares->count_max = count_max;
    TABLE_INIT(&shares->table, struct share, id);
}

void shares_free(struct shares *shares)
{
    ASSERT(shares->table.count == 0);
    table_free(&shares->table);
}

struct share *share_take(struct shares *shares, const struct digest *id)
{
    struct share *share = table_find(&shares->table, id);

    if (!share) {
        share = calloc(1, sizeof *share);
        if (!share) {
            return NULL;
        }
        share->id = *id;
        table_insert(&shares->table, share);
    }
    if (share->count >= shares->count_max) {
        return NULL;
    }
    share->count++;
    return share;
}

void share_give_back(struct shares *shares, struct share *share)
{
    if (share && --share->count == 0) {
        ASSERT(table_remove(&shares->table, &share->id) == share);
        free(share);
    }
}
