/* A segment's whole batches stay what they are when what follows them is gone, or is zeros. */
#include "tcd/replication/segment.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    enum { ZEROS = 512 };
    struct segment segment, again;
    uint8_t *copy;

    segment_parse((struct view){data, size}, &segment);
    ASSERT(segment.size <= size && segment.entry_count <= size);
    copy = calloc(1, segment.size + ZEROS);
    ASSERT(copy);
    memcpy(copy, data, segment.size);
    for (size_t zeros = 0; zeros <= ZEROS; zeros += ZEROS) {
        segment_parse((struct view){copy, segment.size + zeros}, &again);
        ASSERT(again.end == SEGMENT_WHOLE && again.size == segment.size &&
               again.entry_count == segment.entry_count);
    }
    free(copy);
    return 0;
}
