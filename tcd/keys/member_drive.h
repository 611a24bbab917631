/*
 * A closed member's drive, which it reaches through init: the seed record and the volume
 * (docs/internals/member-state.md). The record is
 *
 *     "TCCPSRC1" | sealed seed | bundle | founding request | founding mark     each with a u32 size
 *
 * Invariants:
 * - The operator can write the record. Whoever reads a part of it verifies that part.
 * - The volume is unlocked only with a seed whose keys the key holders have endorsed.
 * - All calls block, and any thread may make them.
 */
#ifndef TCCP_TCD_MEMBER_DRIVE_H
#define TCCP_TCD_MEMBER_DRIVE_H

#include "lib/appliance/init_link.h"
#include "lib/perimeter/bundle.h"
#include "tcd/keys/authority.h"

#include <pthread.h>

struct member_drive {
    int link;
    pthread_mutex_t lock; /* Held while the link is in use. */
    /* The terms under which this process last opened or sealed its seed (seed_store.h). Only
     * custody.c writes them, while it has the TPM. The loop reads retired_before. */
    uint64_t sealed_version;
    _Atomic uint64_t retired_before;
};

struct seed_record {
    struct view seed;          /* As in seed_store.h. */
    struct view bundle;        /* It endorses the seed. Empty until the key holders have done so. */
    struct view request, mark; /* Only during a founding (tcd/server/closed_member.h). */
    struct bytes owned;        /* What the views point into, if the record was read. */
};
void seed_record_free(struct seed_record *record);
DEFINE_OWN_VALUE(seed_record, seed_record_free)

/* The result points into `content`. */
WARN_UNUSED enum status seed_record_parse(struct view content, struct seed_record *ret_record);
/* Returns STATUS_NOT_FOUND if the record is blank, and STATUS_MALFORMED if it is damaged. */
WARN_UNUSED enum status seed_record_read(struct member_drive *drive,
                                         struct seed_record *ret_record);
/* Replaces the record as a whole, and durably. */
WARN_UNUSED enum status seed_record_write(struct member_drive *drive,
                                          const struct seed_record *record);

/* Whether the volume's label is blank, so that the volume holds nothing. */
bool member_drive_is_blank(struct member_drive *drive);

enum volume_formatting { FORMAT_NEVER, FORMAT_IF_BLANK, FORMAT_ALWAYS };

/* Has the volume mounted, if `bundle` endorses the authority, however long ago. A failure is logged
 * as volume-locked, with the text in ret_sentence (INIT_SENTENCE_SIZE characters). */
WARN_UNUSED enum status member_drive_unlock(struct member_drive *drive,
                                            const struct authority *authority,
                                            const struct bundle *bundle,
                                            const struct tpm_identity *identity,
                                            enum volume_formatting formatting, char *ret_sentence);

#endif
