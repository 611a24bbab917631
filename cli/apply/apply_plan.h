/*
 * Decides which actions make a VM match its file. Pure.
 *
 * Invariants:
 * - No action deletes or replaces a VM or a disk.
 * - A VM that its policy holds gets no action.
 * - A VM loses its memory only with --restart, or if it runs and its file says "stopped".
 * - After the first action of a plan, the new plan is the rest of the old one. That is why the next
 *   run finishes a run that was killed.
 */
#ifndef TCCP_CLI_APPLY_PLAN_H
#define TCCP_CLI_APPLY_PLAN_H

#include "lib/protocol/image/image_manifest.h"

enum apply_power {
    APPLY_ABSENT,
    APPLY_RUNNING, /* or starting, or migrating */
    APPLY_STOPPED, /* or stopping */
    APPLY_SAVED,   /* suspended to disk */
    APPLY_LOST,
    APPLY_HELD,
};

enum apply_disk_place {
    APPLY_DISK_ATTACHED,
    APPLY_DISK_ABSENT,
    APPLY_DISK_FREE,
    APPLY_DISK_IN_USE,
    APPLY_DISK_AMBIGUOUS,
    APPLY_DISK_OF_COPY, /* It is free, but was copied for another VM. */
};

struct apply_disk {
    const char *name; /* NULL for the boot disk */
    enum apply_disk_place place;
    uint64_t size, wanted_size; /* bytes */
    struct digest id;           /* of a free one */
    bool is_shared;             /* likewise */
};
enum { APPLY_DISK_COUNT_MAX = 1 + SECOND_DISK_COUNT_MAX };

/* How a VM differs from its file. An absent VM is described as its launch would create it. */
struct apply_difference {
    enum apply_power power;
    bool wants_stopped, is_ephemeral, plugs_disks;
    bool is_shared; /* Its boot disk is on shared storage, or will be so that its data disks fit. */
    bool awaits_first_boot; /* It is, or will be, launched without a start to get its disks. */
    const char *fixed_key;  /* a key that differs and cannot change, or NULL */
    bool name, networks, policy, boot_data, size, allow, owners, labels, schedule;
    unsigned disk_count;
    struct apply_disk disks[APPLY_DISK_COUNT_MAX];
};

enum apply_verb {
    APPLY_LAUNCH,
    APPLY_STOP,
    APPLY_SET_OWNERS,
    APPLY_SET_POLICY, /* also networks, name, SSH keys and user data */
    APPLY_RESIZE,
    APPLY_ALLOW,
    APPLY_LABEL,
    APPLY_ADD_DISK,
    APPLY_ATTACH_DISK,
    APPLY_GROW_DISK,
    APPLY_START,
    APPLY_FIRST_BOOT, /* The output counts it as a part of the launch. */
    APPLY_SCHEDULE,
};
/* The name in the output, such as "add-disk". */
const char *apply_verb_name(enum apply_verb verb);

struct apply_action {
    enum apply_verb verb;
    unsigned disk; /* for the verbs about a disk, its index in the difference */
};

enum apply_obstacle {
    APPLY_POSSIBLE,
    APPLY_KEY_IS_FIXED,
    APPLY_NEEDS_RESTART,
    APPLY_DISK_WOULD_SHRINK,
    APPLY_DISK_IS_IN_USE,
    APPLY_DISK_IS_AMBIGUOUS,
    APPLY_DISK_IS_OF_COPY,
    APPLY_DISK_IS_ELSEWHERE,
};

enum { APPLY_ACTION_COUNT_MAX = 9 + 2 * APPLY_DISK_COUNT_MAX };

struct apply_plan {
    enum apply_obstacle obstacle; /* A plan with an obstacle has no actions. */
    const char *subject;          /* the setting or disk that the obstacle is about */
    unsigned count;
    struct apply_action actions[APPLY_ACTION_COUNT_MAX];
};

bool apply_plan_has(const struct apply_plan *plan, enum apply_verb verb);

/* may_restart is --restart. */
struct apply_plan apply_plan_make(const struct apply_difference *difference, bool may_restart);

#endif
