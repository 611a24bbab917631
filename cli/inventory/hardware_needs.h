/*
 * The hardware that a manifest lets hold a key: its CAs, its TPMs, and the firmware, drivers and
 * Secure Boot keys that its closed hosts may have. Pure.
 *
 * PCRs 1, 3, 5, 6 and dbx are left out. A policy need not judge them, so what it says about them
 * can only exclude hosts. They hold no code: all code is in PCRs 0, 2 and 4, by its digest.
 */
#ifndef TCCP_CLI_HARDWARE_NEEDS_H
#define TCCP_CLI_HARDWARE_NEEDS_H

#include "cli/inventory/inventory.h"

struct hardware_need {
    Tccp__InventoryKind kind;
    struct view value;
    bool is_events;   /* The value is to be compared with an entry's `events`. */
    unsigned roles;   /* Bit n stands for the enum image_role n. */
    const char *user; /* Who needs it, such as "node n1". */
};

/* A status other than STATUS_OK ends the walk, and becomes its result. */
struct hardware_visitor {
    enum status (*visit)(void *context, const struct hardware_need *need);
    void *context;
};

/* Visits the CAs, all hosts' TPMs and the members' firmware. */
WARN_UNUSED enum status hardware_needs_of_manifest(const struct manifest *manifest,
                                                   const struct hardware_visitor *visitor);

/* The set must have passed host_profile_check(). */
WARN_UNUSED enum status hardware_needs_of_set(const struct reference_set *set,
                                              const struct hardware_visitor *visitor,
                                              struct refusal *ret_refusal);

#endif
