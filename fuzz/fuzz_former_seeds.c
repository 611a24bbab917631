/* The list of earlier seeds, which a successor receives from members that it does not trust. */
#include "tcd/keys/former_seeds.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader reader = reader_of((struct view){data, size});
    uint64_t previous = 0;

    for (struct former_seed seed = {0}; former_seeds_next(&reader, &seed); previous = seed.epoch) {
        ASSERT(seed.epoch > previous && seed.sealed.size == CLUSTER_SEED_SIZE + HPKE_OVERHEAD);
    }
    ASSERT(reader.bad || size % FORMER_SEED_SIZE == 0);
    return 0;
}
