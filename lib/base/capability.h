/*
 * What a node can do. The coordinator asks with node_has() (tcd/core/records.h).
 *
 * Invariants:
 * - A released row never changes, and a capability counts only in the form that its row names.
 * - The state records a capability only from the command level of its row.
 * - A capability is the node's own word. What its evidence proves is an enum host_trait.
 */
#ifndef TCCP_BASE_CAPABILITY_H
#define TCCP_BASE_CAPABILITY_H

#include <protobuf-c/protobuf-c.h>
#include <stdint.h>

enum capability_form {
    /* The state has the node's last HostReport, which may date from an earlier registration. */
    FORM_FORMAT, /* Its guest_version is at least the argument. */
    FORM_HEALTH, /* Its health_version is at least the argument. */
    FORM_FLAG,   /* The argument is one of its fields. */
    FORM_BIT,    /* Its field `capabilities` has the row's bit. This is for new rows. */
    /* The activation MAC covers RegisterHello, and the state has it with the registration. */
    FORM_HELLO,
    /* Only the leader that receives the VmInventory knows this field. */
    FORM_INVENTORY,
};

/* name, bit, command level (0: never in the state), form, argument */
#define CAPABILITY_LIST(X)                                                                         \
    X(CONSOLES, 0, 4, FORMAT, 2)                                                                   \
    X(EXPORTS, 1, 4, FORMAT, 2)                                                                    \
    X(EARLIER_EPOCHS, 2, 4, FORMAT, 3) /* It runs VMs from before a rotation. */                   \
    X(POLICY_CHANGES, 3, 4, FORMAT, 3)                                                             \
    X(READS_DISCARDS, 4, 4, FORMAT, 3)                                                             \
    X(KEEPS_DELETED_FILES, 5, 4, FORMAT, 3)                                                        \
    X(BOOT_CHANGES, 6, 4, FORMAT, 4) /* It applies new SSH keys and user data. */                  \
    X(OWNER_LISTS, 7, 4, FORMAT, 4)                                                                \
    X(RESCUE_BOOTS, 8, 4, FORMAT, 4)                                                               \
    X(LIVE_DETACH, 9, 4, FORMAT, 4)                                                                \
    X(SCHEDULED_BACKUPS, 10, 4, FORMAT, 4)                                                         \
    X(DETACHED_MOVES, 11, 4, FORMAT, 4)                                                            \
    X(POOL_MOVES, 12, 4, FORMAT, 4)                                                                \
    X(HEALTH_CHECKS, 13, 5, HEALTH, 1)                                                             \
    X(COVERT_CHANNEL_CHECKS, 14, 5, HEALTH, 2)                                                     \
    X(SUSPENDED_SNAPSHOTS, 15, 5, HEALTH, 3)                                                       \
    X(DATA_DISKS, 16, 5, FLAG, second_disks)                                                       \
    X(DATA_DISK_EXPORTS, 17, 6, FLAG, disk_backups) /* with their imports and joint snapshots */   \
    X(VTPM, 18, 7, FLAG, vtpm)                                                                     \
    X(CPU_CHECKS, 19, 8, FLAG, checks_cpu)                                                         \
    X(CEPH_POOL, 20, 8, FLAG, has_pool)                                                            \
    X(KEYED_MIGRATION, 21, 8, HELLO, keyed_migration)                                              \
    X(LISTS_COPIES, 22, 0, INVENTORY, lists_copies)                                                \
    X(RESTORE_CHECKS, 23, 9, BIT, 0)                                                               \
    X(THIN_SNAPSHOTS, 24, 9, BIT, 0)                                                               \
    X(BACKUP_CHECKS, 25, 9, BIT, 0)                                                                \
    X(IN_PLACE_RESTORES, 26, 9, BIT, 0)                                                            \
    X(DEDICATED, 30, 9, BIT, 0) /* It keeps the record of lib/protocol/vm/tenancy.h. */            \
    X(KEY_SHARES, 27, 9, BIT, 0)

/* A set of capabilities is a uint64_t with these bits. */
#define CAPABILITY_VALUE(name, bit, ...) CAPABILITY_##name = UINT64_C(1) << (bit),
#define CAPABILITY_IF_BIT(name, bit, level, form, ...) | (uint64_t)(FORM_##form == FORM_BIT) << bit
enum { CAPABILITY_LIST(CAPABILITY_VALUE) CAPABILITY_BITS = 0 CAPABILITY_LIST(CAPABILITY_IF_BIT) };

/* Returns the set that this message's own flags and bits state. Unknown bits are left out. */
uint64_t capabilities_read(const ProtobufCMessage *message);
/* Sets the flags and bits that this message has for the set. */
void capabilities_write(uint64_t set, ProtobufCMessage *message);
/* Returns the set that these two numbers of a HostReport imply. */
uint64_t capabilities_of_versions(uint32_t guest_version, uint32_t health_version);
/* Returns the set that the state may record at this command level. */
uint64_t capabilities_at_level(uint32_t level);

#endif
