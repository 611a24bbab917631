/*
 * Commands: what is proposed, replicated and applied (docs/internals/protocol.md, sections 3 to 7).
 *
 * A command is a verdict that the proposer reached outside, with the digests of what it looked at
 * and the versions that it rests on. Applying it decides once more, from the state alone, whether
 * that still holds.
 *
 * Wire form: proto/command.proto, `Command`. Every field is bounded once, in schema.c.
 */
#ifndef TCCP_CORE_COMMAND_H
#define TCCP_CORE_COMMAND_H

#include "lib/attest/tpm_structures.h"
#include "lib/base/capability.h"
#include "lib/base/net/firewall.h"
#include "lib/base/net/ip_range.h"
#include "lib/base/refusal.h"
#include "lib/health/verdict.h"
#include "lib/protocol/audit/audit_fact.h"
#include "lib/protocol/disk/drive_condition.h"
#include "lib/protocol/disk/storage_role.h"
#include "lib/protocol/migration/migration_side.h"
#include "lib/protocol/net/guest_card.h"
#include "lib/protocol/types/backup_plan.h"
#include "lib/protocol/types/disk_state.h"
#include "lib/protocol/types/guest_platform.h"
#include "lib/protocol/vm/launch_policy.h"
#include "lib/protocol/vm/rekey.h"
#include "tcd/core/limits.h"

#include <stdbool.h>

/* kind, stable name (audit log, metrics), what it rests on, who may ask for it (0: nobody but the
 * coordinator itself) */
#define COMMAND_LIST(X)                                                                            \
    X(PERIMETER_ADOPTED, "perimeter-adopted", 0, 0)                                                \
    X(MANIFEST_APPLIED, "manifest-applied", RESTS_MANIFEST | RESTS_SUCCESSION, BY_OPERATOR)        \
    X(ENDORSEMENT_APPLIED, "endorsement-applied", RESTS_MANIFEST | RESTS_SUCCESSION, BY_OPERATOR)  \
    X(SUCCESSION_APPLIED, "succession-applied", RESTS_MANIFEST | RESTS_SUCCESSION, BY_OPERATOR)    \
    X(MANIFEST_EXPIRED, "manifest-expired", RESTS_MANIFEST, 0)                                     \
    X(MEMBER_JOINED, "member-joined", RESTS_MANIFEST | RESTS_EPOCH | RESTS_POLICY, 0)              \
    X(MEMBER_REMOVED, "member-removed", RESTS_MANIFEST, BY_OPERATOR)                               \
    X(SESSION_OPENED, "session-opened", 0, BY_ANYONE)                                              \
    X(AUDIT_NOTE, "audit-note", 0, BY_ANYONE)                                                      \
    X(AUDIT_PRUNED, "audit-pruned", 0, BY_OPERATOR)                                                \
    X(USER_ADDED, "user-added", RESTS_MANIFEST, BY_OPERATOR)                                       \
    X(USER_REMOVED, "user-removed", RESTS_MANIFEST, BY_OPERATOR)                                   \
    X(NODE_CORDONED, "node-cordoned", RESTS_MANIFEST, BY_OPERATOR)                                 \
    X(NODE_REVOKED, "node-revoked", RESTS_MANIFEST, BY_OPERATOR)                                   \
    X(REFERENCE_CHUNK, "reference-chunk", 0, BY_OPERATOR)                                          \
    X(LEVEL_RAISED, "level-raised", 0, BY_OPERATOR)                                                \
    X(RECOVERED, "recovered", 0, 0)                                                                \
    X(FACTS_RECALLED, "decision-restored", 0, BY_OPERATOR)                                         \
    X(RECOVERY_ACKNOWLEDGED, "recovery-acknowledged", 0, BY_USER)                                  \
    X(ROLLBACK_SUSPECTED, "rollback-suspected", 0, 0)                                              \
    X(HANDED_OVER, "handed-over", RESTS_MANIFEST | RESTS_EPOCH, BY_OPERATOR)                       \
    X(BACKUP_FETCHED, "backup-fetched", 0, BY_OPERATOR | BY_AUDITOR)                               \
    X(NETWORK_ADDED, "network-added", 0, BY_OPERATOR)                                              \
    X(NETWORK_REMOVED, "network-removed", 0, BY_OPERATOR)                                          \
    X(QUOTA_SET, "quota-set", 0, BY_OPERATOR)                                                      \
    X(QUOTA_REMOVED, "quota-removed", 0, BY_OPERATOR)                                              \
    X(NODE_REGISTERED, "node-registered", RESTS_MANIFEST | RESTS_EPOCH | RESTS_POLICY, 0)          \
    X(RENEWAL_BATCH, "renewal-batch", RESTS_EPOCH, 0)                                              \
    X(LEASE_EXPIRED, "lease-expired", RESTS_REGISTRATION | RESTS_RENEWAL, 0)                       \
    X(NODE_QUARANTINED, "node-quarantined", RESTS_REGISTRATION, BY_OPERATOR)                       \
    X(HOST_REPORTED, "host-reported", RESTS_REGISTRATION, 0)                                       \
    X(LAUNCH_AUTHORIZED, "launch-authorized", RESTS_RELEASE, BY_CUSTOMER)                          \
    X(RESTART_AUTHORIZED, "restart-authorized", RESTS_RELEASE | RESTS_GENERATION, BY_USER)         \
    X(KEY_REISSUED, "key-reissued", RESTS_RELEASE | RESTS_GENERATION, 0)                           \
    X(LAUNCHED, "launched", RESTS_REGISTRATION | RESTS_GENERATION, 0)                              \
    X(VM_STOP_REQUESTED, "vm-stop-requested", RESTS_GENERATION, BY_USER)                           \
    X(VM_STOPPED, "vm-stopped", RESTS_REGISTRATION | RESTS_GENERATION, 0)                          \
    X(VM_FENCED, "vm-fenced", RESTS_REGISTRATION | RESTS_RENEWAL | RESTS_GENERATION, 0)            \
    X(VM_DELETED, "vm-deleted", RESTS_GENERATION, BY_USER)                                         \
    X(VM_READOPTED, "vm-readopted", RESTS_RELEASE | RESTS_GENERATION, 0)                           \
    X(GRANT_ISSUED, "grant-issued", RESTS_REGISTRATION | RESTS_RENEWAL | RESTS_GENERATION, 0)      \
    X(GRANT_WITHDRAWN, "grant-withdrawn", RESTS_REGISTRATION | RESTS_GENERATION, 0)                \
    X(VM_LOCATED, "vm-located", RESTS_GENERATION, 0)                                               \
    X(VM_RUN_RECALLED, "vm-run-recalled", RESTS_REGISTRATION | RESTS_GENERATION, 0)                \
    X(VM_NUMBERS_RECALLED, "vm-numbers-recalled", RESTS_REGISTRATION | RESTS_GENERATION, 0)        \
    X(VM_REBOOT_REQUESTED, "vm-reboot-requested", RESTS_GENERATION, BY_USER)                       \
    X(VM_REBOOTED, "vm-rebooted", RESTS_REGISTRATION | RESTS_GENERATION, 0)                        \
    X(VM_ALLOWED, "vm-allowed", RESTS_GENERATION, BY_CUSTOMER)                                     \
    X(POLICY_CHANGED, "policy-changed", RESTS_GENERATION, BY_CUSTOMER)                             \
    X(OWNERS_CHANGED, "owners-changed", 0, BY_CUSTOMER)                                            \
    X(KEY_REPLACED, "key-replaced", 0, BY_CUSTOMER)                                                \
    X(TEAM_DOCUMENT_SET, "team-document-set", 0, BY_CUSTOMER)                                      \
    X(VM_LABELED, "vm-labeled", RESTS_GENERATION, BY_CUSTOMER)                                     \
    X(VM_REKEYED, "vm-rekeyed", RESTS_GENERATION, BY_CUSTOMER)                                     \
    X(VM_RESIZED, "vm-resized", RESTS_GENERATION, BY_CUSTOMER)                                     \
    X(VM_SUSPEND_REQUESTED, "vm-suspend-requested", RESTS_GENERATION, BY_USER)                     \
    X(VM_SUSPEND_FAILED, "vm-suspend-failed", RESTS_REGISTRATION | RESTS_GENERATION, 0)            \
    X(SHUTDOWN_ANNOUNCED, "shutdown-announced", RESTS_GENERATION, BY_OPERATOR)                     \
    X(SHUTDOWN_CANCELLED, "shutdown-cancelled", RESTS_GENERATION, BY_OPERATOR)                     \
    X(SHUTDOWN_BEGUN, "shutdown-begun", RESTS_GENERATION, 0)                                       \
    X(VM_CPU_REPORTED, "vm-cpu-reported", RESTS_REGISTRATION | RESTS_GENERATION, 0)                \
    X(VM_MEMORY_FOUND, "vm-memory-found", RESTS_REGISTRATION | RESTS_GENERATION, 0)                \
    X(COPY_DESTROYED, "copy-destroyed", RESTS_REGISTRATION | RESTS_GENERATION, 0)                  \
    X(TOMBSTONES_PURGED, "tombstones-purged", 0, 0)                                                \
    X(MIGRATION_AUTHORIZED, "migration-authorized",                                                \
      RESTS_MANIFEST | RESTS_EPOCH | RESTS_REGISTRATION | RESTS_RENEWAL | RESTS_GENERATION |       \
          RESTS_PEER,                                                                              \
      BY_USER)                                                                                     \
    X(MIGRATION_REPORTED, "migration-reported", RESTS_REGISTRATION | RESTS_GENERATION, 0)          \
    X(MIGRATION_DONE, "migration-done",                                                            \
      RESTS_MANIFEST | RESTS_EPOCH | RESTS_GENERATION | RESTS_PEER, 0)                             \
    X(MIGRATION_ABORTED, "migration-aborted", RESTS_GENERATION, BY_USER)                           \
    X(RESUMED, "resumed", RESTS_REGISTRATION | RESTS_GENERATION, 0)                                \
    X(OWNERSHIP_REVERTED, "ownership-reverted",                                                    \
      RESTS_MANIFEST | RESTS_EPOCH | RESTS_GENERATION | RESTS_PEER, BY_USER)                       \
    X(DISKS_OPENED, "disks-opened", RESTS_REGISTRATION | RESTS_GENERATION, 0)                      \
    X(DISKS_NOTED, "disks-noted", 0, 0)                                                            \
    X(DISK_ACCEPTED, "disk-accepted", RESTS_GENERATION, BY_CUSTOMER)                               \
    X(DISK_RESIZED, "disk-resized", RESTS_GENERATION, BY_CUSTOMER)                                 \
    X(DISK_ERASED, "disk-erased", RESTS_REGISTRATION | RESTS_GENERATION, 0)                        \
    X(SNAPSHOT_REQUESTED, "snapshot-requested", RESTS_GENERATION, BY_CUSTOMER)                     \
    X(SNAPSHOT_ASSIGNED, "snapshot-assigned", RESTS_REGISTRATION | RESTS_GENERATION, 0)            \
    X(SNAPSHOT_TAKEN, "snapshot-taken", RESTS_REGISTRATION | RESTS_GENERATION, 0)                  \
    X(SNAPSHOT_FAILED, "snapshot-failed", RESTS_REGISTRATION | RESTS_GENERATION, 0)                \
    X(SNAPSHOT_DELETED, "snapshot-deleted", RESTS_GENERATION, BY_CUSTOMER)                         \
    X(SNAPSHOT_RESTORED, "snapshot-restored", RESTS_GENERATION, BY_CUSTOMER)                       \
    X(RESTORE_CANCELLED, "restore-cancelled", RESTS_GENERATION, BY_CUSTOMER)                       \
    X(DISK_TIDIED, "disk-tidied", RESTS_REGISTRATION | RESTS_GENERATION, 0)                        \
    X(DISK_ADDED, "disk-added", RESTS_GENERATION, BY_CUSTOMER)                                     \
    X(DISK_ATTACHED, "disk-attached", RESTS_GENERATION, BY_CUSTOMER)                               \
    X(DISK_MOVE_REQUESTED, "disk-move-requested", RESTS_GENERATION, BY_CUSTOMER)                   \
    X(DISK_MOVE_ENDED, "disk-move-ended", 0, 0)                                                    \
    X(DISKS_MOVED_TO_POOL, "disks-moved-to-pool", RESTS_GENERATION, BY_CUSTOMER)                   \
    X(ATTACH_FAILED, "attach-failed", RESTS_REGISTRATION | RESTS_GENERATION, 0)                    \
    X(DISK_DETACHED, "disk-detached", RESTS_GENERATION, BY_CUSTOMER)                               \
    X(DETACH_REQUESTED, "detach-requested", RESTS_GENERATION, BY_CUSTOMER)                         \
    X(DISK_RELEASED, "disk-released", RESTS_REGISTRATION | RESTS_GENERATION, 0)                    \
    X(DETACH_FAILED, "detach-failed", RESTS_REGISTRATION | RESTS_GENERATION, 0)                    \
    X(DISK_REMOVED, "disk-removed", 0, BY_USER)                                                    \
    X(SECOND_DISK_ERASED, "second-disk-erased", RESTS_REGISTRATION, 0)                             \
    X(SNAPSHOTS_REQUESTED, "snapshots-requested", RESTS_GENERATION, BY_CUSTOMER)                   \
    X(VM_BACKUP_SCHEDULED, "vm-backup-scheduled", RESTS_GENERATION, BY_CUSTOMER)                   \
    X(VM_BACKUP_REQUESTED, "vm-backup-requested", RESTS_GENERATION, BY_CUSTOMER)                   \
    X(VM_BACKUP_BEGUN, "vm-backup-begun", RESTS_GENERATION, 0)                                     \
    X(VM_BACKUP_KEYS_RELEASED, "vm-backup-keys-released", RESTS_RELEASE | RESTS_GENERATION, 0)     \
    X(VM_BACKUP_MADE, "vm-backup-made", RESTS_GENERATION, 0)                                       \
    X(VM_BACKUP_FAILED, "vm-backup-failed", RESTS_GENERATION, 0)                                   \
    X(VM_BACKUP_REMOVED, "vm-backup-removed", RESTS_GENERATION, 0)                                 \
    X(IN_PLACE_REQUESTED, "in-place-requested", RESTS_GENERATION, BY_CUSTOMER)                     \
    X(IN_PLACE_ENDED, "in-place-ended", RESTS_GENERATION, BY_CUSTOMER)                             \
    X(SNAPSHOTS_EXPIRED, "snapshots-expired", RESTS_GENERATION, 0)                                 \
    X(VM_BACKUPS_REVIEWED, "vm-backups-reviewed", RESTS_GENERATION, 0)                             \
    X(DISK_INHERITED, "disk-inherited", RESTS_REGISTRATION, 0)                                     \
    X(DISK_FOUND, "disk-found", RESTS_REGISTRATION, 0)                                             \
    X(DISK_LOCATED, "disk-located", RESTS_REGISTRATION, 0)                                         \
    X(HEALTH_WATCHED, "health-watched", RESTS_GENERATION, BY_CUSTOMER)                             \
    X(HEALTH_JUDGED, "health-judged", RESTS_GENERATION, 0)                                         \
    X(HEALTH_RESUMED, "health-resumed", RESTS_GENERATION, BY_CUSTOMER)                             \
    X(HEALTH_PROFILED, "health-profiled", RESTS_GENERATION, BY_CUSTOMER)

enum command_kind {
#define X(kind, name, rests, roles) COMMAND_##kind,
    COMMAND_LIST(X)
#undef X
        COMMAND_KIND_COUNT
};

/* The versions of struct rests that a command carries, and that must not have moved. */
enum {
    RESTS_MANIFEST = 1 << 0,
    RESTS_SUCCESSION = 1 << 1,
    RESTS_EPOCH = 1 << 2,
    RESTS_REGISTRATION = 1 << 3,
    RESTS_RENEWAL = 1 << 4,
    RESTS_POLICY = 1 << 5,
    RESTS_GENERATION = 1 << 6,
    RESTS_PEER_REGISTRATION = 1 << 7,
    RESTS_PEER_RENEWAL = 1 << 8,
    RESTS_PEER_POLICY = 1 << 9,
    /* A key goes to the node of `registration`, or to the peer. */
    RESTS_RELEASE =
        RESTS_MANIFEST | RESTS_EPOCH | RESTS_REGISTRATION | RESTS_RENEWAL | RESTS_POLICY,
    RESTS_PEER = RESTS_PEER_REGISTRATION | RESTS_PEER_RENEWAL | RESTS_PEER_POLICY,
};

/* Roles, as bits: who may ask. */
enum {
    BY_OPERATOR = 1 << 0,
    BY_CUSTOMER = 1 << 1,
    BY_AUDITOR = 1 << 2,
    BY_USER = BY_OPERATOR | BY_CUSTOMER, /* a customer only for VMs of its own */
    BY_ANYONE = BY_OPERATOR | BY_CUSTOMER | BY_AUDITOR,
};

const char *command_kind_name(enum command_kind kind);
/* RESTS_... bits, BY_... bits. */
unsigned command_kind_rests(enum command_kind kind);
unsigned command_kind_roles(enum command_kind kind);

struct core_name {
    char text[CORE_NAME_LENGTH_MAX + 1];
};

/* What the proposer saw. Only the fields that the kind's RESTS_... bits name are looked at. */
struct rests {
    uint64_t manifest_version; /* 0: none yet */
    uint64_t succession;       /* number of the last one; 0: none yet */
    uint64_t epoch;            /* of the endorsement in force; 0: none yet */
    uint64_t registration;
    uint64_t renewal;
    struct digest policy;
    uint64_t generation;
    uint64_t peer_registration;
    uint64_t peer_renewal;
    struct digest peer_policy;
};

enum user_role { USER_OPERATOR, USER_CUSTOMER, USER_AUDITOR, USER_ROLE_COUNT };
const char *user_role_name(enum user_role role); /* "operator", "customer", "auditor" */

/* The TPM's counters in a quote. */
struct boot_counters {
    uint32_t reset_count, restart_count;
    uint64_t clock_ms;
};

/* What the next appraisal of the same boot goes on from. */
struct appraisal_progress {
    uint64_t ima_count;          /* entries of the log that led to the quoted PCR 10 */
    struct digest ima_aggregate; /* that PCR */
    struct digest boot_pcrs;     /* SHA-256 over the values of all other quoted PCRs */
    struct digest references;    /* names the reference sets that judged it; zero: none */
    uint32_t boot_pcr_mask;      /* those other PCRs */
};

struct core_attribute {
    char key[CORE_NAME_LENGTH_MAX + 1];
    char value[CORE_VALUE_LENGTH_MAX + 1];
};

/* A CPU (tcd/core/vm/cpus.h), or zeroes if it is not known. A command has only the description. */
struct cpu_reference {
    struct digest id;
    struct view description;
};

/* What a node says that it has for VMs. 0 and "": not known. */
struct host_resources {
    uint64_t memory_size; /* bytes that all VMs together may take */
    uint32_t cpu_count;
    char accelerator[CORE_NAME_LENGTH_MAX + 1]; /* "kvm", "tcg"; "none": no VM runs there */
    char cpu_model[CORE_VALUE_LENGTH_MAX + 1];
    /* From LEVEL_GUESTS on. Here 0 means that it has none of it. */
    uint32_t guest_version;
    enum cpu_level cpu_level;
    uint32_t firmwares; /* bit n: enum guest_firmware n */
    unsigned network_count;
    struct core_name *networks;
    char storage[NAME_LENGTH_MAX + 1]; /* the name of its shared folder */
    uint64_t disk_space;               /* bytes for its local disks together; 0: not counted */
    uint64_t capabilities;             /* its flags and bits; see node_has() */
    uint32_t health_version;           /* from LEVEL_HEALTH on */
    uint32_t unmarked;                 /* from LEVEL_STORAGE_MARKS on; bit n: enum storage_role n */
    uint32_t drive;                    /* from LEVEL_DRIVES on; enum drive_condition */
    bool bond_degraded;                /* from LEVEL_BONDS on */
    /* From LEVEL_CPU_RECORDS on. A node that checks CPUs may not know its own yet. */
    struct cpu_reference cpu;
    /* From LEVEL_NODE_VERSIONS on. */
    char version[CORE_VERSION_LENGTH_MAX + 1], commit[CORE_VERSION_LENGTH_MAX + 1];
};

enum ip_family { FAMILY_IP4, FAMILY_IP6, FAMILY_COUNT };

struct subnet {
    struct ip_range range; /* none: the coordinator gives out no address of this family */
    struct ip_address gateway;
};

/* What an operator says of a network; it stays so until the network is removed. */
struct network_settings {
    struct core_name name;
    struct subnet subnets[FAMILY_COUNT];
    unsigned dns_count;
    struct ip_address dns[CARD_DNS_COUNT_MAX];
    uint64_t rate; /* these three as in struct guest_card */
    uint32_t mtu;
    bool is_open;
    unsigned customer_count;                                  /* 0: it is for all */
    struct digest customers[CORE_NETWORK_CUSTOMER_COUNT_MAX]; /* key ids */
};

enum quota_bound {
    BOUND_VMS,
    BOUND_MEMORY,
    BOUND_VCPUS,
    BOUND_DISK,
    BOUND_ADDRESSES,
    BOUND_DEDICATED,
    BOUND_COUNT
};
const char *quota_bound_name(enum quota_bound bound); /* "vms", "memory", ... */

#define QUOTA_UNLIMITED UINT64_MAX
struct quota_limit {
    bool is_set; /* else the default's holds */
    uint64_t most;
};
struct quota {
    struct digest customer; /* key id; zero: the default */
    struct quota_limit limits[BOUND_COUNT];
};

/* What stays for the life of a VM of guest version 2; but a disk that lasts may grow. */
struct guest_traits {
    struct guest_platform platform;
    struct digest second_key;    /* key id; zero: none */
    uint64_t disk_size;          /* bytes; 0: not known */
    bool disk_lasts;             /* then disk_size_is_good(disk_size) */
    bool vtpm;                   /* only with a persistent disk and FEATURE_VTPM */
    bool image_has_disks;        /* its manifest names second disks, whether or not it has them */
    uint32_t version;            /* of guest_version_to_field() */
    uint32_t later_options;      /* the machine options other than the vTPM */
    struct digest share_service; /* key id; zero: the VM has no key share */
};
/* Level 7 stores the vTPM in a field of its own. These two convert a set of enum machine_option. */
static inline uint32_t guest_traits_options(const struct guest_traits *traits)
{
    return traits->later_options | (traits->vtpm ? MACHINE_VTPM : 0);
}

static inline void guest_traits_set_options(struct guest_traits *traits, uint32_t options)
{
    traits->vtpm = options & MACHINE_VTPM;
    traits->later_options = options & ~(uint32_t)MACHINE_VTPM;
}

static inline bool guest_traits_options_are_valid(const struct guest_traits *traits)
{
    return !(guest_traits_options(traits) & ~guest_format_options(traits->version)) &&
           !(traits->later_options & MACHINE_VTPM) && (!traits->vtpm || traits->disk_lasts) &&
           (digest_is_zero(&traits->share_service) ||
            guest_format_has(traits->version, FEATURE_KEY_SHARE));
}

/* Without a firewall's text there is none: the VM is of guest version 1. */
struct guest_launch {
    struct guest_traits traits;
    unsigned network_count;
    struct core_name networks[GUEST_CARD_COUNT_MAX];
    struct firewall_text allow;
};
static inline bool guest_launch_is_present(const struct guest_launch *guest)
{
    return guest->allow.text[0] != '\0';
}
static inline unsigned guest_launch_version(const struct guest_launch *guest)
{
    return guest_launch_is_present(guest) ? guest_version_of_field(guest->traits.version)
                                          : GUEST_VERSION_FIRST;
}

/* An owner's change, taken apart (policy_changes.h). */
struct new_policy {
    struct digest vm; /* It stands first, as in all commands about a VM. */
    uint64_t number, replaces;
    struct view signed_change;
    bool has_boot_data;
    struct digest digest;
    struct core_name name;
    struct launch_policy policy;
    unsigned network_count;
    struct core_name networks[GUEST_CARD_COUNT_MAX];
};

/* A second disk that is to be made. */
struct new_disk {
    struct digest id;
    struct core_name name;
    uint64_t size; /* bytes */
    struct view deed, key_box;
    struct view origin; /* empty: it begins empty */
    struct view owner_list;
};

struct disk_attachment {
    struct digest id;
    uint32_t slot;
    uint64_t writer;
    uint8_t key_box[CORE_KEY_BOX_SIZE];
};

/* What a VM consists of at one generation. All zeroes: not known. */
struct vm_hardware {
    uint64_t generation;
    uint32_t vcpu_count;
    uint64_t memory_size; /* bytes */
    unsigned disk_count;
    struct disk_attachment disks[SECOND_DISK_COUNT_MAX]; /* its open data disks */
    uint64_t policy_number;
};

struct label_snapshot {
    struct core_name name;
    uint64_t number;
    struct disk_state state;
    uint64_t size, time_s;
};

/* What the state knew of a disk at one of its generations (disk_labels.h). */
struct disk_label {
    struct digest id;
    uint64_t generation, size;
    struct disk_state state;
    char storage[NAME_LENGTH_MAX + 1];
    unsigned snapshot_count;
    struct label_snapshot snapshots[DISK_SNAPSHOT_COUNT_MAX];
    struct vm_hardware hardware; /* A boot disk has this, and a data disk the rest. */
    struct core_name name;
    struct digest customer, second_key;
    struct view deed, origin;
    bool may_have_discards;
    bool needs_closed_hosts;
    struct view allow; /* A boot disk has its VM's firewall, if that has changed. */
    uint64_t allow_number;
    struct view owner_list;
};

/* What is known of a disk's newest files (disk_location.h). Without a label it is only the id. */
struct disk_location {
    struct digest id;
    struct disk_state state;
    struct vm_hardware hardware;
};

/* Where a disk's next increment continues (vm_backups.h). */
struct backup_base {
    struct digest disk;
    uint64_t since;    /* It has to hold all writes after this one. */
    uint64_t sequence; /* of the last backup's snapshot */
};

struct restored_disk {
    struct digest id;
    struct disk_state state; /* in the backup */
};

enum stop_cause { STOP_ENDED, STOP_LOST, STOP_FAILED };

struct manifest_facts;
struct endorsement_facts;

/* Documents that take effect together. Views are of the bytes of SignedDocument messages. */
struct perimeter_change {
    unsigned succession_count;
    struct view successions[CORE_SUCCESSION_COUNT_MAX];
    uint64_t succession_number; /* of the last of them; they are consecutive */
    struct digest perimeter_id; /* that all the documents name */
    struct view manifest;       /* empty where there is none */
    struct manifest_facts *manifest_facts;
    struct view endorsement;
    struct endorsement_facts *endorsement_facts;
    struct view closed_members;
    struct view strict;
    uint64_t strict_epoch; /* These two are what that statement says. */
    bool strict_has_lapsed;
    struct view former_seeds; /* It counts only with the endorsement of a new epoch. */
    bool catches_up; /* The state comes from a backup, and may have missed earlier changes. */
};

/* See tcd/core/vm/dedication.h. */
struct tenancy_record {
    bool is_quoted; /* Until then, guests may be missing from it. */
    struct digest value;
};

struct renewal {
    uint64_t registration;
    uint64_t number;      /* one more than the last */
    struct digest policy; /* zero: by an older one, or older sets, and nothing new begins there */
    struct boot_counters boot;
    struct appraisal_progress progress;
    uint32_t traits_changed; /* bits of enum host_trait */
    struct tenancy_record tenancy;
};

struct disk_note {
    struct digest disk;    /* id */
    uint64_t registration; /* that said so */
    struct disk_state state;
};

struct health_subscription {
    struct digest vm;    /* first, as in all commands about a VM */
    uint32_t properties; /* bit n: enum health_property n */
    uint32_t period_s;   /* 0: it ends */
    struct digest nonce;
};

/* What a report says of one property. */
struct health_result {
    enum health_verdict verdict;
    struct finding_names findings;
    struct digest details; /* of what they are about; zero: there is nothing */
    uint32_t cpu_percent;
    struct digest nonce; /* of the subscription, when the look began; zero: there was none */
    uint32_t period_s;
};

struct health_item {
    enum health_property property;
    struct health_result result;
    struct view details; /* sealed under K_VM */
};

struct health_judgement {
    struct digest vm; /* first */
    unsigned count;
    struct health_item items[PROPERTY_COUNT];
    struct digest measurement; /* zero: no node was heard */
    uint64_t registration;     /* that signed it */
    struct kernel_baseline baseline;
};

/* The part of the history that a recovery has lost (tcd/core/cluster/lost_history.h). */
struct lost_history {
    uint64_t since_s, revision, epoch, first_era; /* These describe the recovered state. */
    uint64_t end_era; /* The recovery began this era. It is 0 if nothing was lost. */
};

struct fact_list {
    unsigned count;
    struct audit_fact *items;
};

/* See VmRunRecalled in proto/command.proto. */
struct recalled_run {
    uint64_t generation, grant_generation, start_generation;
    bool runs, precedes_start;
    uint32_t vcpu_count;
    uint64_t memory_size;
};

/* Why a disk has ended its VM, as its node has reported. No decision depends on it. */
struct disk_refusal {
    struct digest disk;
    char name[32]; /* from lib/base/refusal.h, or empty */
};

struct command {
    enum command_kind kind;
    uint64_t time_s, steady_s; /* the proposer's two clocks; see tcd/core/clock.h */
    uint64_t session, number;  /* 0, 0: nobody's request */
    struct digest actor;       /* key id of the user who asked; zero: the coordinator itself */
    struct rests rests;
    struct digest digest; /* SHA-256 of the command's bytes; command_decode() sets it */
    uint32_t level;       /* the lowest at which all of it exists; command_decode() sets it */
    union {
        struct {
            struct view root;
        } perimeter_adopted;
        /* also of ENDORSEMENT_APPLIED and SUCCESSION_APPLIED */
        struct perimeter_change manifest_applied;
        struct {
            struct core_name name;
            struct tpm_name ek_name, ak_name;
            struct digest key;   /* SHA-256 of tk_sign and tk_kem */
            struct digest nonce; /* zero for the first member, which nobody challenged */
            struct boot_counters boot;
        } member_joined;
        struct {
            uint64_t raft_id;
            char reason[CORE_DETAIL_LENGTH_MAX + 1];
        } member_removed;
        struct {
            char text[AUDIT_NOTE_LENGTH_MAX + 1];
        } audit_note;
        struct {
            uint64_t before, export_size;
            struct digest export_root;
        } audit_pruned;
        struct {
            struct core_name name;
            enum user_role role;
            struct view key;
        } user_added;
        struct {
            struct core_name name;
        } user_removed;
        struct {
            struct core_name node;
            bool cordoned;
        } node_cordoned;
        struct {
            struct core_name node;
            char reason[CORE_DETAIL_LENGTH_MAX + 1];
        } node_revoked;
        struct {
            struct digest digest;  /* of the whole set */
            uint64_t size, offset; /* offset + data.size <= size */
            struct view data;
        } reference_chunk;
        struct {
            uint32_t level; /* one more than that of the state */
            struct digest audit_salt;
        } level_raised;
        struct {
            uint64_t era, manifest_version, lost_epoch;
            struct core_name member;
            struct digest order;
            struct view signed_order;
            struct lost_history lost;
            struct fact_list facts;
        } recovered;
        struct fact_list facts_recalled;
        struct {
            struct digest id;
            uint64_t epoch, succession;
        } backup_fetched;
        struct {
            uint64_t term;
        } rollback_suspected;
        struct {
            uint64_t epoch;
            struct view former_seeds, closed_members, strict;
        } handed_over;
        struct network_settings network_added;
        struct {
            struct core_name name;
        } network_removed;
        struct quota quota; /* QUOTA_SET, QUOTA_REMOVED */
        struct {
            struct digest founder, replaces;
            unsigned member_count;
            struct digest members[CORE_TEAM_MEMBER_COUNT_MAX];
            struct view content;
        } team_document;
        struct {
            struct core_name node;
            struct tpm_name ek_name, ak_name;
            struct view tk_sign; /* SubjectPublicKeyInfo */
            struct view tk_kem;  /* CORE_KEM_KEY_SIZE bytes */
            struct digest nonce; /* n_TC */
            struct boot_counters boot;
            uint64_t firmware_version;
            uint64_t ek_not_after_s; /* 0: not known */
            uint32_t traits;         /* that its evidence has shown: bits of enum host_trait */
            uint64_t capabilities;   /* that its hello has stated */
            struct appraisal_progress progress;
            struct digest evidence;
            struct tenancy_record tenancy;
        } node_registered;
        struct {
            unsigned count;
            struct renewal *items;
        } renewal_batch;
        struct {
            char reason[CORE_REASON_LENGTH_MAX + 1];
            char detail[CORE_DETAIL_LENGTH_MAX + 1];
            struct finding finding;
        } node_quarantined;
        struct host_resources host_reported;
        struct {
            struct digest vm;
            struct core_name name;
            struct digest customer;
            struct view request;
            struct digest image;
            struct launch_policy policy;
            uint8_t pseudonym[PSEUDONYM_SIZE];
            uint64_t ticket_expiry_s;
            uint32_t vcpu_count;
            uint64_t memory_size;
            struct guest_launch guest;
            unsigned disk_count;
            struct new_disk disks[SECOND_DISK_COUNT_MAX]; /* each has an origin */
            bool stays_stopped, has_local_disk, is_strict;
            struct digest predecessor; /* zero unless it is the successor of a rekey */
            uint64_t exported_generation;
        } launch_authorized;
        struct new_policy policy_changed;
        struct {
            struct view list;
            uint64_t replaces;
            bool is_anchored;
        } owners_changed;
        struct {
            struct digest new_key;
        } key_replaced;
        /* All the others that concern one VM or one disk; each uses what it needs. The vm stands
         * first here and in launch_authorized. */
        struct {
            struct digest vm;
            uint8_t pseudonym[PSEUDONYM_SIZE];       /* RESTART, READOPTED, MIGRATION, REVERTED */
            bool destination;                        /* KEY_REISSUED */
            struct digest measurement, proof;        /* LAUNCHED */
            enum stop_cause cause;                   /* VM_STOPPED */
            char detail[CORE_DETAIL_LENGTH_MAX + 1]; /* STOPPED, MIGRATION, ..._FAILED */
            struct digest source_nonce, destination_nonce; /* MIGRATION_AUTHORIZED */
            uint64_t lifetime_ms;
            uint64_t node, start_generation;  /* VM_LOCATED; the second also with `rescue` */
            struct view rescue;               /* RESTART_AUTHORIZED */
            struct digest rescue_image;       /* likewise */
            bool accepts_rollback;            /* RESTART_AUTHORIZED, DISK_ATTACHED */
            struct vm_hardware hardware;      /* VM_LOCATED */
            uint64_t grace_ms;                /* VM_STOP_ and _REBOOT_REQUESTED, HEALTH_RESUMED */
            bool waits_for_disk;              /* VM_STOP_ and _REBOOT_REQUESTED */
            uint64_t reboot_number;           /* VM_REBOOTED, VM_NUMBERS_RECALLED */
            uint64_t allow_number;            /* VM_NUMBERS_RECALLED */
            struct recalled_run run;          /* VM_RUN_RECALLED */
            uint64_t saved_generation;        /* VM_STOPPED, VM_MEMORY_FOUND */
            bool resumes_by_itself;           /* VM_SUSPEND_REQUESTED */
            uint64_t notice_s;                /* SHUTDOWN_ANNOUNCED, with grace_ms */
            struct view cpu;                  /* VM_CPU_REPORTED */
            struct view last_words;           /* VM_STOPPED */
            struct firewall_text allow;       /* VM_ALLOWED */
            struct digest team, team_version; /* VM_ALLOWED */
            struct view labels;               /* VM_LABELED */
            uint64_t labels_number;           /* VM_LABELED */
            uint32_t rekey_step;              /* VM_REKEYED, with grace_ms and keeps_files */
            struct digest successor;          /* VM_REKEYED */
            struct view origin, heritage;     /* VM_REKEYED */
            uint32_t vcpu_count;              /* VM_RESIZED; 0: as it is */
            uint64_t memory_size;             /* VM_RESIZED; likewise */
            struct disk_state disk;           /* DISKS_OPENED; closed: VM_STOPPED, SNAPSHOT_TAKEN */
            struct disk_state found;          /* DISK_ACCEPTED; closed: VM_STOPPED */
            struct disk_refusal refused;      /* VM_STOPPED */
            uint64_t move_number;             /* DISKS_MOVED_TO_POOL */
            uint64_t disk_size;               /* DISK_RESIZED, DISK_ADDED; bytes */
            struct core_name snapshot;        /* SNAPSHOT_REQUESTED, _DELETED, _RESTORED */
            uint64_t snapshot_number;         /* SNAPSHOT_ASSIGNED, _TAKEN, _FAILED; DISK_TIDIED */
            /* The second disk that is meant, by VM_STOPPED with `found`; zero: the first. */
            struct digest disk_id;
            uint64_t disk_generation;          /* DISKS_OPENED, ATTACH_FAILED, SECOND_DISK_ERASED */
            struct second_disk_states seconds; /* beside `disk`: DISKS_OPENED, VM_STOPPED */
            struct core_name disk_name;        /* DISK_ADDED */
            struct view deed;                  /* DISK_ADDED */
            struct view owner_list;            /* DISK_ADDED */
            bool keeps_files;                  /* VM_DELETED, DISK_REMOVED */
            struct view key_box;               /* DISK_ADDED, DISK_ATTACHED */
            unsigned disk_count; /* SNAPSHOTS_REQUESTED, with `snapshot`: beside the first */
            struct digest disk_ids[SECOND_DISK_COUNT_MAX];
            unsigned more_count; /* SNAPSHOT_DELETED, _RESTORED, RESTORE_CANCELLED */
            struct digest more_disk_ids[SECOND_DISK_COUNT_MAX];
        } vm;
        struct {
            uint64_t migration;
            enum migration_side side;                /* REPORTED */
            struct digest session, configuration;    /* REPORTED */
            char reason[CORE_DETAIL_LENGTH_MAX + 1]; /* ABORTED */
            struct disk_state disk;                  /* REPORTED by a source whose disk lasts */
            struct second_disk_states seconds;       /* likewise */
        } migration;
        struct {
            unsigned count;
            struct disk_note *items;
        } disks_noted;
        struct {
            struct digest vm;              /* first */
            struct backup_plan plan;       /* SCHEDULED */
            struct view destination;       /* SCHEDULED */
            bool deletes_at_once;          /* SCHEDULED */
            uint32_t problem;              /* REVIEWED */
            bool keeps_destination;        /* SCHEDULED: neither that nor the plan's place counts */
            struct digest salt;            /* SCHEDULED, BEGUN */
            struct digest forgotten_place; /* SCHEDULED */
            bool is_full;                  /* REQUESTED; FAILED: the next one has to be */
            uint64_t time_s;               /* KEYS_RELEASED, MADE, FAILED, REMOVED */
            uint64_t stored_size;          /* MADE, like the bases */
            bool is_authenticated;         /* MADE */
            uint64_t damaged_s;            /* FAILED; 0: no backup is known to be damaged */
            unsigned base_count;
            struct backup_base bases[DISK_SLOT_COUNT];
            char detail[CORE_DETAIL_LENGTH_MAX + 1]; /* FAILED, REMOVED */
        } backup;
        struct {
            struct digest vm; /* first */
            uint64_t time_s;  /* REQUESTED, like the next four */
            struct core_name snapshot;
            unsigned disk_count;
            struct restored_disk disks[DISK_SLOT_COUNT];
            struct view chain;
            uint64_t number; /* ENDED, like the failure */
            char failure[CORE_DETAIL_LENGTH_MAX + 1];
        } in_place;
        struct disk_label disk_found;
        struct disk_location disk_located;
        struct health_subscription health_watched;
        struct health_judgement health_judged;
        struct {
            struct digest vm; /* first */
            struct added_profile profile;
        } health_profiled;
        struct {
            uint64_t horizon_s;
        } tombstones_purged;
    };
    void *message; /* What views and pointers above point into, if the command owns that. */
};

/*
 * Parses and checks one command; the caller frees it with command_free(). It owns all that it
 * points to: `bytes` may go away.
 *
 * STATUS_TOO_LARGE, STATUS_MALFORMED; STATUS_UNSUPPORTED for a kind or a field that this version
 * does not know (a member that meets one in its log halts); STATUS_NO_MEMORY.
 */
WARN_UNUSED enum status command_decode(struct view bytes, struct command **ret_command);
void command_free(struct command *command);
DEFINE_OWN_POINTER(command, command_free)

/*
 * command_decode() in two steps, for who reads the same bytes twice: the first takes most of the
 * time, and what it yields is small. The second fills a command that is all zeros, which then
 * points into the first's, and is cleaned up whether it succeeds or not.
 */
struct unpacked_command {
    void *message;
    struct digest digest;
    uint32_t level;
};
WARN_UNUSED enum status command_unpack(struct view bytes, struct unpacked_command *ret_unpacked);
void unpacked_command_cleanup(struct unpacked_command *unpacked);
WARN_UNUSED enum status command_read(const struct unpacked_command *unpacked,
                                     struct command *command);
void read_command_cleanup(struct command *command);

/* Whether the bytes hold a command that ends trust in somebody, or says who votes: one that a
 * member must never forget. False for anything that is no command. Cheap. */
bool command_takes_trust(struct view command);
/* Likewise for what else a closed member must never forget while its state is at this level. */
bool command_guards_replay(struct view command, uint32_t level);

/*
 * Serialises a command, which may be one on the stack whose views point anywhere; `digest`,
 * `message`, and the facts of documents are not looked at, only the documents. STATUS_TOO_LARGE,
 * STATUS_NO_MEMORY. What it yields command_decode() accepts, or the caller filled a field wrongly.
 */
WARN_UNUSED enum status command_encode(const struct command *command, struct bytes *ret_bytes);

#endif
