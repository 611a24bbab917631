/*
 * What the coordinator remembers of a disk that lasts, and tells the node that is to open it
 * (docs/guide/disks.md). A store (lib/disk/store.h) takes files only if they agree with it. PURE.
 */
#ifndef TCCP_PROTOCOL_DISK_STATE_H
#define TCCP_PROTOCOL_DISK_STATE_H

#include "lib/base/sha256.h"
#include "lib/base/typed.h"

enum {
    DISK_SECTOR_SIZE = 512,
    DISK_SLOT_COUNT = 8, /* of one VM: 0 has its first disk, the others second disks */
    SECOND_DISK_COUNT_MAX = DISK_SLOT_COUNT - 1,
    DISK_SNAPSHOT_COUNT_MAX = 16, /* of one disk */
    DISK_NOTE_COUNT_MAX = 1024,   /* in one DiskNotes */
};
#define DISK_SIZE_MAX (UINT64_C(16) << 40) /* bytes */

/* All zeroes: a disk that nobody has taken yet. */
struct disk_state {
    uint64_t writer;     /* the generation at which the store that writes it took it */
    uint64_t sequence;   /* of its last write; 0: nothing was written */
    struct digest chain; /* over all writes up to that one; zeroes before the first */
    bool closed;         /* the writer has written its last */
};

/* Of a VM's second disks; none comes twice. */
struct second_disk_states {
    unsigned count;
    struct second_disk_state {
        struct digest id;
        struct disk_state state;
    } at[SECOND_DISK_COUNT_MAX];
};

/* NULL: that disk is not among them. */
static inline const struct disk_state *second_disk_state_of(const struct second_disk_states *states,
                                                            const struct digest *id)
{
    for (unsigned i = 0; i < states->count; i++) {
        if (digest_equal(&states->at[i].id, id)) {
            return &states->at[i].state;
        }
    }
    return NULL;
}

struct disk_order {
    struct disk_state state;
    uint64_t size;                     /* bytes, as the guest sees it */
    char storage[NAME_LENGTH_MAX + 1]; /* the shared folder's name; "": it lies on its node */
    unsigned snapshot_count;
    uint64_t
        snapshots[DISK_SNAPSHOT_COUNT_MAX]; /* numbers of those that are ready: rising, not 0 */
    uint64_t
        restore; /* one of them: its files take the disk's place before it is opened; 0: none */
    /* These are zero except for the boot disk of a VM that can be suspended. */
    uint64_t saved_generation; /* Memory that was saved under this grant may be resumed. */
    bool must_resume;          /* The start fails unless the disk holds that memory. */
    uint64_t memory_size;      /* bytes of the largest memory that it may hold, or has ever held */
    bool may_be_missing;       /* The snapshot that is wanted does not fail for lack of files. */
    /* If the disk opens at the write of `state`, it gets the vTPM of this snapshot. 0: it has its
     * own. */
    uint64_t tpm_snapshot;
    struct disk_state tpm_state; /* in which that opens */
};

static inline bool disk_order_has_snapshot(const struct disk_order *order, uint64_t number)
{
    for (unsigned i = 0; i < order->snapshot_count; i++) {
        if (order->snapshots[i] == number) {
            return true;
        }
    }
    return false;
}

static inline bool disk_size_is_good(uint64_t size)
{
    return size > 0 && size <= DISK_SIZE_MAX && size % DISK_SECTOR_SIZE == 0;
}

/* In the words of a snapshot that failed, where that of the first disk alone would not have. */
#define DISK_NO_JOINT_SNAPSHOTS "no snapshots of one instant"

#endif
