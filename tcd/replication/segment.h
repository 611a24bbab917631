/*
 * The files of libraft's log, as it writes them: "segments". Read here because libraft cuts an open
 * one at the first batch that is not whole, and says nothing: right after a write that a crash cut
 * off, wrong after damage, where entries that were acknowledged would be gone.
 *
 *     u64 format | batches...               numbers are little-endian
 *     batch: u32 checksum of the header | u32 checksum of the data | header | data
 *     header: u64 count | count times: u64 term, u8 type, 3 unused, u32 size of its data
 *
 * An open segment was made beforehand, of zeros, which follow the last batch.
 */
#ifndef TCCP_TCD_SEGMENT_H
#define TCCP_TCD_SEGMENT_H

#include "lib/base/bytes.h"

enum segment_end {
    SEGMENT_WHOLE,   /* zeros follow, or nothing */
    SEGMENT_CUT,     /* the last write did not reach the disk, or not all of it */
    SEGMENT_DAMAGED, /* no crash explains what follows */
};

struct segment {
    uint64_t entry_count; /* in the batches before the end */
    size_t size;          /* of these batches, with what stands before them */
    enum segment_end end;
};

/* Any bytes are a segment, be it a damaged one. Takes time in proportion to their number. */
void segment_parse(struct view bytes, struct segment *ret_segment);
/* A closed segment with one entry. The size of its content must be a multiple of 8. */
WARN_UNUSED enum status segment_of_entry(uint64_t term, uint8_t type, struct view content,
                                         struct bytes *ret_segment);

#endif
