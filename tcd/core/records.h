/*
 * The records that the state consists of, as its readers see them. They belong to the registry and
 * are valid until the next command is applied; only the core changes them.
 */
#ifndef TCCP_CORE_RECORDS_H
#define TCCP_CORE_RECORDS_H

#include "lib/owners/owner_table.h"
#include "tcd/core/clock.h"
#include "tcd/core/codec/command.h"

/* The epoch to which the state was handed over, and what its first command needs. */
struct successor {
    uint64_t epoch; /* 0: there is none. */
    struct bytes former_seeds, closed_members, strict;
};

/* What is in force (docs/internals/protocol.md, section 1). */
struct perimeter {
    bool adopted;
    struct digest id;
    struct bytes root; /* a PerimeterRoot */
    unsigned succession_count;
    struct bytes successions[CORE_SUCCESSION_COUNT_MAX]; /* SignedDocument messages */

    struct bytes manifest;         /* a SignedDocument; empty before the first */
    struct digest manifest_digest; /* of the document in it */
    uint64_t manifest_version, manifest_epoch;
    uint64_t not_before_s, not_after_s;
    uint32_t lease_s;
    bool development;
    uint64_t era;                  /* lib/perimeter/era.h */
    uint64_t manifest_version_min; /* by the last recovery: an older one counts as expired */
    bool expired;                  /* a committed event, not a look at a clock */
    struct digest member_policy;
    unsigned reference_count;
    struct digest *references; /* sets that its policies name */

    struct bytes endorsement; /* a SignedDocument; empty before the first */
    /* The last statement on closed members, or empty. Whoever uses it verifies it. */
    struct bytes closed_members;
    struct bytes strict;          /* The same holds for the last statement on strict mode. */
    uint64_t strict_lapsed_epoch; /* The last epoch in which strict mode lapsed, or 0. */
    struct bytes recovery_order;  /* The SignedDocument of the last recovery; it may be empty. */
    uint64_t epoch;               /* its epoch; 0 before the first */
    uint64_t endorsed_until_s;
    struct digest tc_keys; /* SHA-256 of tc_sign and tc_kem, each length-prefixed */

    /* The last backup that was fetched, according to whoever fetched it. */
    struct {
        uint64_t fetched_s, epoch, succession;
    } backup;
    uint64_t rollback_suspected_s; /* The time of the last ROLLBACK_SUSPECTED, or 0. */
    uint64_t succession_epoch;     /* The last epoch during which the key holders changed, or 0. */
    struct bytes former_seeds;     /* See tcd/keys/former_seeds.h. */
    struct successor successor;
    uint64_t handover_era;    /* The last era that a handover began, from LEVEL_LOST_EPOCHS on. */
    uint64_t lost_epoch;      /* The last epoch whose seed a recovery has declared lost, or 0. */
    struct lost_history lost; /* By the last recovery. */
    uint64_t unreviewed_s;    /* As for a user, until any operator has acknowledged it. */
};

/* The bytes of a reference set. They stay while anybody holds them, who may then read them on
 * another thread once the set is complete; holding and releasing is for the thread that applies
 * commands. */
struct reference_bytes {
    unsigned references;
    uint8_t data[];
};
struct reference_bytes *reference_bytes_hold(struct reference_bytes *bytes);
void reference_bytes_release(struct reference_bytes *bytes);

/* A reference set, by the SHA-256 of its bytes; to the state it is bytes and nothing else. */
struct reference_blob {
    struct digest digest;
    uint64_t size;
    uint64_t received;             /* bytes, from the first one on; see reference_is_complete() */
    struct reference_bytes *bytes; /* room for `size` */
    struct sha256 hash;            /* of those received */
};
static inline bool reference_is_complete(const struct reference_blob *reference)
{
    return reference->received == reference->size;
}

/* A member that the manifest names. */
struct member_entry {
    struct core_name name;
    struct tpm_name ek_name, ak_name;
    char address[CORE_ADDRESS_LENGTH_MAX + 1];
    char raft_address[CORE_ADDRESS_LENGTH_MAX + 1];
};

/* A member that has joined: a raft id is given once, a member that joins again gets another. */
struct member {
    uint64_t raft_id;
    struct core_name name;
    struct tpm_name ek_name, ak_name;
    struct digest key;
    struct boot_counters boot;
    uint64_t joined_at_s;
};

struct user {
    struct core_name name;
    enum user_role role;
    size_t key_size;
    uint8_t key[CORE_KEY_SIZE_MAX]; /* SubjectPublicKeyInfo */
    struct digest key_id;
    bool from_manifest;
    uint64_t added_at_s;
    struct digest sponsor; /* see sponsors.h; zero: none, or not known */
    uint64_t decided;      /* A position; see lost_history.h. */
    uint64_t unreviewed_s; /* Changes since then may be forgotten; 0 once that is acknowledged. */
};

enum node_standing { NODE_GOOD, NODE_QUARANTINED, NODE_REVOKED };

/* The nodes that a data disk's key may reach. The state stores these. */
enum disk_hosts { DISK_HOSTS_ANY, DISK_HOSTS_CLOSED };

/* Standing and lease as people see them: "never-seen", "live", "expired", "quarantined", "revoked".
 */
enum node_state { NODE_NEVER_SEEN, NODE_LIVE, NODE_EXPIRED, NODE_IN_QUARANTINE, NODE_OUT };
const char *node_state_name(enum node_state state);

struct registration {
    uint64_t id;      /* 0: never registered. Given once. */
    bool live;        /* its lease was not expired by a command */
    uint32_t lease_s; /* the longest that what rests on it was ever given, and may last */
    uint64_t renewal;
    uint64_t epoch, manifest_version;
    struct digest policy; /* by which its last evidence was appraised */
    struct tpm_name ak_name;
    size_t tk_sign_size;
    uint8_t tk_sign[CORE_KEY_SIZE_MAX];
    uint8_t tk_kem[CORE_KEM_KEY_SIZE];
    struct boot_counters boot;
    uint64_t firmware_version;
    uint64_t ek_not_after_s;       /* 0: not known */
    uint32_t traits;               /* that its evidence has shown */
    bool failed_isolation;         /* by a verdict on one of its VMs */
    uint64_t capabilities;         /* that its hello has stated; see node_has() */
    struct tenancy_record tenancy; /* of its boot, so the next registration may inherit it */
    struct appraisal_progress progress;
    struct digest evidence;
    uint64_t registered_at_s, renewed_at_s;
};

/* A host, by its EK. One that left the manifest is revoked, and kept while VMs or disks lie
 * on it. */
struct node {
    uint64_t id; /* within the state; never reused */
    struct core_name name;
    struct tpm_name ek_name;
    struct digest ek_id; /* SHA-256 of ek_name */
    bool in_manifest;
    struct core_name policy_name;
    struct digest policy;    /* that it must satisfy now, and since when */
    uint64_t policy_since_s; /* steady */
    bool host_profile;
    unsigned attribute_count;
    struct core_attribute *attributes;
    enum node_standing standing;
    bool cordoned;
    char reason[CORE_REASON_LENGTH_MAX + 1]; /* of its standing; a stable name */
    char detail[CORE_DETAIL_LENGTH_MAX + 1];
    struct finding finding; /* what its quarantine is about; empty texts where there is nothing */
    uint64_t standing_since_s; /* 0: it never was anything but good */
    /* These are positions; see lost_history.h. */
    uint64_t standing_decided, cordon_decided;
    struct registration registration;
    struct host_resources host;
    unsigned vm_count;        /* owned, or a copy of which lies there */
    const struct vm **vms;    /* those, in no particular order */
    unsigned dedicated_count; /* of those */
    uint64_t memory_taken;    /* bytes, by VMs and copies that have not ended */
    uint64_t disk_taken;      /* bytes, by local disks not deleted, their snapshots and leftovers */
};
enum node_state node_state(const struct node *node);
/* Bits of enum host_trait. */
uint32_t node_traits(const struct node *node);
/* Whether the state records all of these capabilities (lib/base/capability.h) for the node. */
bool node_has(const struct node *node, uint64_t capabilities);

enum { NETWORK_CARD_COUNT_MAX = 0xffffff }; /* three bytes of a MAC, and never zero */

struct network {
    struct network_settings settings;
    uint32_t number; /* the second and third byte of its cards' MACs; no other network has it */
    /* What was given out last. What follows it comes next, not what somebody has just left. */
    uint32_t last_card;
    struct ip_address last_addresses[FAMILY_COUNT];
    uint32_t card_count;
};

struct vm_card {
    struct core_name network;
    uint8_t mac[MAC_SIZE];
    struct ip_address addresses[FAMILY_COUNT]; /* none where the network has no such range */
};

/* All zeroes unless vm_has_setup(). */
struct vm_guest {
    struct guest_traits traits; /* with a disk_size of 0: the boot disk has the size */
    unsigned card_count;
    struct vm_card *cards;
    /* A copy that its node has lost sight of may run so long: even a tombstone keeps the cards. */
    uint64_t cards_held_until_s;             /* steady */
    char *allow;                             /* a firewall's text */
    uint64_t allow_number;                   /* rises with every change; 0: as it was launched */
    uint64_t stop_grace_ms;                  /* while stop_requested */
    bool reboot_requested;                   /* and its node has not carried that out yet */
    uint64_t reboot_number, reboot_grace_ms; /* of the last request */
    bool waits_for_disk;                     /* for the stop or reboot that was last requested */
    uint64_t rebooted_at_s;
    struct bytes last_words; /* sealed under K_VM; from its end to its next start */
};

/* Files of a local disk on another node than its own (disk_moves.h). */
struct disk_leftover {
    uint64_t node; /* id */
    uint64_t size; /* bytes that it counts for there */
    /* The disk's when this record was made, or 0 before LEVEL_LEFTOVER_AGES. Only a history that a
     * rollback has forgotten can have written these files in a later one. */
    uint64_t generation;
};

enum snapshot_status { SNAPSHOT_WANTED, SNAPSHOT_READY, SNAPSHOT_FAILED, SNAPSHOT_STATUS_COUNT };
const char *snapshot_status_name(enum snapshot_status status); /* "wanted", "ready", "failed" */

struct vm_snapshot {
    struct core_name name;
    enum snapshot_status status;
    uint64_t number; /* of its files; a wanted one gets another with each attempt */
    uint64_t taker;  /* id of the node whose attempt that is; 0 unless it is wanted */
    struct disk_state
        state;       /* in which its files open; while it is wanted, the least that may be */
    uint64_t size;   /* bytes: the disk's, when it was asked for */
    uint64_t time_s; /* since when it has its status */
    /* The steady time at which a replaced disk is deleted (in_place.h); 0 for other snapshots. */
    uint64_t expires_s;
    char detail[CORE_DETAIL_LENGTH_MAX + 1]; /* why it failed */
    bool is_thin;                            /* See thin_backups.h. */
};

/* Of a disk (disk_snapshots.h); all zeroes until the first is asked for. */
struct vm_snapshots {
    unsigned count;
    struct vm_snapshot *items; /* by rising number */
    uint64_t last_number;      /* that was given, or left out */
    /* Files that nobody needs may lie below the one number, and were removed below the other. */
    uint64_t untidy_below, tidy_below;
    uint64_t
        restore; /* number of the one that the disk is to become, until it is opened; 0: none */
    struct disk_state before_restore; /* what was remembered until then */
    /* A restore was dropped, so the state of a lower writer may not fit the files. */
    uint64_t unconfirmed_below;
    /* A start may have begun to overwrite the files, so this snapshot may be the only whole copy.
     * It is 0 again once the disk has been opened. */
    uint64_t begun_restore;
    /* While a restored backup ends with this write, the VM's vTPM is in the snapshot of this
     * number. */
    uint64_t tpm_sequence, tpm_snapshot;
    /* Snapshots that were deleted and attempts that have ended, until their files are removed
     * everywhere. Below LEVEL_ENDED_SNAPSHOTS, it has only deleted snapshots of earlier eras. */
    unsigned deleted_count;
    struct deleted_snapshot {
        uint64_t number;
    } deleted[DISK_SNAPSHOT_COUNT_MAX];
};

/* See owner_lists.h. Both are empty until the owners change, and the list is freed at a deletion.
 */
struct disk_owners {
    struct bytes list, table;
    struct bytes former; /* lib/owners/owner_table.h */
};

/*
 * A boot disk or a data disk (disks.h). The two kinds differ in their lifetime. A boot disk is part
 * of its VM: it is stored in the VM's record, and has the VM's id, owners and generation. A data
 * disk has a record of its own, and outlives its VM (second_disks.h).
 *
 * An ephemeral VM has a boot disk too, but that has no state and no files that are tracked here.
 */
struct disk {
    struct vm *vm; /* NULL: it is detached */
    struct digest id;
    bool is_data;
    struct digest customer;   /* key id; with `name`, which follows, the key of a table */
    struct core_name name;    /* empty for a boot disk */
    struct digest second_key; /* key id; zero: none */
    struct disk_owners owners;
    uint32_t slot;                     /* in its VM; 0 for a boot disk or a detached one */
    uint64_t size;                     /* bytes; 0: not known, of an ephemeral disk */
    char storage[NAME_LENGTH_MAX + 1]; /* the shared directory's name; "": it is local */
    uint64_t node; /* id, if it is local; of any deleted boot disk, the node that had it last */
    struct disk_state state; /* the remembered one */
    bool is_opening;         /* it was started or attached, and has no DISKS_OPENED yet */
    struct disk_state found; /* where it is closed: the last start was refused this one */
    bool is_to_erase;        /* it is deleted, and no node has said that its files are gone */
    bool keeps_files;        /* it is deleted, and its node is to keep the files for some days */
    unsigned leftover_count;
    struct disk_leftover leftovers[DISK_LEFTOVER_COUNT_MAX];
    /* The node of the leftover that was the disk until it moved, for as long as no store has opened
     * it on its new node; 0: none. It is kept, and the `found` of the VM's boot disk offers it to
     * the VM's owners. All disks of a VM have the same. */
    uint64_t spare;
    struct vm_snapshots snapshots;
    struct {
        uint64_t made, accepted;
    } marks; /* See rollback_marks.h. */
    /* Its key was made in strict mode in this epoch, and only strict VMs have had it. The key of a
     * boot disk is that of its VM. */
    bool is_strict;

    /* The rest is zero for a boot disk. */
    struct bytes deed;   /* its key, for its owners; empty: it was removed */
    struct bytes origin; /* what it began as, under its key; empty: as nothing, or it was removed */
    uint64_t generation; /* see disk_generation() */
    struct digest vm_id; /* of `vm` */
    struct bytes key_box;  /* its key, under K_VM, while it is attached */
    uint64_t held_until_s; /* steady; an unseen copy of its last VM may write it so long */
    uint64_t changed_at_s; /* when it was attached, detached or removed */
    char detail[CORE_DETAIL_LENGTH_MAX + 1]; /* why it is detached, where no owner asked for it */
    bool shares_name;       /* another disk had its name when it came to this customer */
    bool may_have_discards; /* Then a node needs CAPABILITY_READS_DISCARDS to open it. */
    enum disk_hosts hosts;
    uint64_t destination;     /* the node to which it is moving while it is detached; 0: none */
    uint64_t detach_grace_ms; /* not 0 while it is being detached; see live_detach.h */
    char last_vm_name[CORE_NAME_LENGTH_MAX + 1]; /* while it is detached; "": not known */
};
/* Is this key one of its administrators? */
bool disk_is_owned_by(const struct disk *disk, const struct digest *key_id);
bool disk_is_local(const struct disk *disk);
/* A boot disk is deleted with its VM, and a data disk when it is removed. */
bool disk_is_deleted(const struct disk *disk);
/* Rises with every decision on who has the disk's files, and numbers its writers. */
uint64_t disk_generation(const struct disk *disk);
/* It was attached to a VM that ran, and is not opened yet. */
bool disk_is_being_attached(const struct disk *disk);
/* An owner has asked a running guest to release it, and the node has not reported the outcome. */
bool disk_is_being_detached(const struct disk *disk);
/* Does a data disk reserve its name among its customer's disks? One from a backup does not: its
 * guest knows it by the name that the exported disk has, too. No VM has two disks of one name. */
bool second_disk_reserves_name(const struct disk *disk);

/* One property of a VM (health.h). */
struct health_watch {
    enum health_property property;
    uint32_t period_s;   /* of its owners' subscription; 0: there is none */
    struct digest nonce; /* likewise */
    uint32_t in_a_row;   /* bad verdicts */
    /* The last verdict; all zeroes before the first. */
    struct health_result last;
    struct bytes details; /* sealed under K_VM */
    uint64_t sequence, generation, time_s;
    struct digest measurement;
    uint8_t pseudonym[PSEUDONYM_SIZE];
};

/* A verdict that differed from the one before, or called for a response. */
struct health_event {
    enum health_property property;
    enum health_verdict verdict;
    enum health_response response;
    uint64_t sequence, time_s;
    char findings[128]; /* as many as fit */
};

struct vm_health {
    uint64_t sequence; /* of the last verdict */
    unsigned watch_count, event_count;
    struct health_watch *watches;
    struct health_event *events;   /* the oldest first */
    enum health_response response; /* that is in force; never HEALTH_NOTIFY */
    enum health_property cause;    /* of it */
    struct kernel_baseline baseline;
    struct added_profile profile;
    uint64_t exposed_generation; /* of the last migration that ended with a bad node; 0: none */
    uint64_t grace_until_s;      /* steady; no bad verdict is counted before it; 0: no grace */
};

enum vm_state {
    VM_LAUNCHING, /* its key was released, the node has not reported yet */
    VM_RUNNING,
    VM_MIGRATING,
    VM_PAUSED,   /* its grant was withdrawn, its node being quarantined or revoked: until that node
                    registers anew; or for its health: until an owner says so */
    VM_RESUMING, /* a decision on its migration was made, the owner has not reported yet */
    VM_STOPPED,
    VM_LOST,    /* the owner's copy is no more, or fenced for so long that it cannot run */
    VM_DELETED, /* a tombstone, until its ticket cannot be used any more and its files are gone */
    VM_STATE_COUNT
};
const char *vm_state_name(enum vm_state state);

enum vm_action_kind {
    ACTION_START,
    ACTION_STOP,
    ACTION_REBOOT,
    ACTION_MIGRATE,
    ACTION_DELETE,
    ACTION_SUSPEND,
    ACTION_KIND_COUNT
};
const char *vm_action_name(enum vm_action_kind kind); /* "start", "stop", ... */

/* Who asked for something to be done to a VM. The name is a copy, since the user may be removed. */
struct vm_action {
    enum vm_action_kind kind;
    bool by_operator;
    uint64_t time_s;
    struct digest actor; /* key id; zero: no user asked for it */
    char user[CORE_NAME_LENGTH_MAX + 1];
};

/* The state stores the numbers of these two enums. */
enum suspension_phase {
    SUSPENSION_NONE,
    SUSPENSION_REQUESTED, /* Its node is to save its memory. */
    SUSPENSION_SAVED,     /* Its boot disk holds its memory, which the next start must load. */
    SUSPENSION_DISCARDED, /* The next start must boot, whatever the disk holds. */
};
enum suspension_wake {
    WAKE_ON_REQUEST,
    WAKE_WHEN_PLACED,    /* It resumes as soon as a node takes it. */
    WAKE_AFTER_SHUTDOWN, /* The same, but its own node has to register again first. */
};

/* See suspension.h. */
/* What a suspected rollback of the members means for a VM's memory. These values are stored. */
enum suspension_doubt {
    DOUBT_NONE,
    DOUBT_FOUND_MEMORY, /* It has run since, but the lost history may have used the same labels. */
    DOUBT_LAST_RUN,     /* The memory of its last known run may have been resumed already. */
};

struct vm_suspension {
    enum suspension_phase phase;
    enum suspension_wake wake;
    enum suspension_doubt doubt;
    uint64_t size;         /* bytes of memory that count as disk space */
    uint64_t largest_size; /* The boot disk's files may extend this far beyond the disk. */
    uint64_t former_start; /* until a start's grant, the start_generation of the last run */
    uint64_t former_grant; /* from a resume's grant until the guest runs, the memory's label */
};

/* See lost_history.h. */
struct vm_recall {
    uint64_t policy_decided, hold_decided, deletion_decided; /* These are positions. */
    bool was_deleted;         /* The recovery has undone its deletion. */
    bool is_firewall_partial; /* Its owner's last rules may allow more than the record does. */
};

struct kept_backup {
    uint64_t time_s;
    uint64_t stored_size; /* bytes, without the image */
    bool is_full;
    uint32_t place; /* its number */
    /* The rest is zero below LEVEL_STEADY_CLOCK; see backup_retention.h. */
    struct moment began;
    uint64_t lag_s;          /* by how much the date had fallen behind the steady clock, in total */
    uint64_t spared_until_s; /* steady; 0 unless a change of the plan has dropped it */
    bool was_requested;
    bool is_authenticated; /* Its blocks were authenticated as they were uploaded. */
    bool is_damaged;       /* The destination has lost or changed a part of it. */
};

struct expired_backup {
    uint64_t time_s;
    uint32_t place;
};

/* A directory with backups of a VM; see backup_places.h. */
struct backup_place {
    uint32_t number;
    struct digest id; /* as `place` in a plan */
    struct bytes destination;
    char name[CORE_NAME_LENGTH_MAX + 1];
    struct digest salt;
    struct digest vm; /* that has made them: this one, or a predecessor */
    bool is_login_exposed;
    bool removal_has_failed;
};

struct backup_attempt {
    uint64_t time_s;     /* 0: none is under way */
    struct moment began; /* zero below LEVEL_STEADY_CLOCK */
    uint64_t answers;    /* the last request from before it began */
    uint32_t disk_count;
    uint64_t cut_generation;     /* at which its first snapshot was taken; 0: none was yet */
    uint64_t keyed_registration; /* that may have the keys of the disks; 0: none */
    bool is_interrupted;         /* It has to start again, which does not count as a failure. */
};

/* See vm_backups.h. Without a plan, all but last_s is zero. */
struct vm_backups {
    struct backup_plan plan;
    struct bytes destination;            /* sealed under K_VM; empty: the image store */
    struct digest chosen_by;             /* the key id of the owner who set that, or zero */
    char name[CORE_NAME_LENGTH_MAX + 1]; /* of the VM, when it got this destination */
    uint32_t place;                      /* the number of the present place */
    struct digest salt;                  /* the secret part of its path, or zero */
    bool needs_salt;                     /* A former administrator may know that path. */
    unsigned earlier_count;
    struct backup_place *earlier; /* the oldest first */
    struct bytes predecessors;    /* sealed under K_VM (backup_lineage.h) */
    uint64_t planned_at_s;        /* steady */
    uint32_t reported_problem;    /* the enum backup_problem of the last event */
    unsigned kept_count, expired_count, base_count;
    struct kept_backup *kept;       /* the oldest first */
    struct expired_backup *expired; /* and failed ones: their files are to be removed */
    struct backup_base *bases;      /* none: the next backup is a full one */
    bool removal_has_failed;        /* It is tried again after the next backup. */
    struct backup_attempt attempt;
    uint64_t last_s;              /* the name of the last attempt */
    uint64_t requested, answered; /* These count the owners' requests. */
    bool wants_full;
    bool needs_copies;      /* The last attempt has lost its thin snapshots. */
    uint32_t failure_count; /* since the last success */
    uint64_t failed_at_s;   /* steady */
    char failure[CORE_DETAIL_LENGTH_MAX + 1];
};

/* See rekeys.h. It is all zeroes unless a rekey is unfinished. */
struct vm_rekey {
    uint32_t phase;     /* enum rekey_phase */
    struct digest peer; /* the other VM; zero until the successor is launched */
    bool was_running;   /* The old VM ran when its rekey began. */
};

/* See shutdowns.h. It is all zeroes unless a shutdown is announced. */
struct vm_shutdown {
    struct moment at;
    uint64_t grace_ms;
    bool has_begun; /* The VM is stopping or stopped, and is to be started again. */
};

/* The VM's last restore of a backup into its own disks (in_place.h). */
struct in_place_restore {
    uint64_t number; /* This counts the restores. */
    uint64_t time_s; /* of the backup */
    char snapshot[CORE_NAME_LENGTH_MAX + 1];
    /* The disks and the chain are empty once it has ended. */
    unsigned disk_count;
    struct restored_disk *disks;
    struct bytes chain;
    char failure[CORE_DETAIL_LENGTH_MAX + 1];
};

struct vm_place {
    uint64_t node;         /* node.id; 0: nowhere */
    uint64_t registration; /* under which it got there */
};

struct vm {
    struct digest id;
    enum vm_state state;
    uint64_t generation;         /* raised by every decision on who may run it */
    uint64_t granted_generation; /* of the last run grant */
    uint64_t start_generation;   /* at which it was last started */
    uint64_t missed_generation;  /* at which a recovery lost track of it; 0: none did */
    struct core_name name;
    struct digest customer; /* key id */
    struct digest image;
    struct digest launch_key; /* zero unless the customer's key was replaced; see vm_launch_key() */
    struct bytes request;     /* as received; the ticket in it is sealed */
    uint64_t epoch;           /* of that request; 0: the current one */
    struct launch_policy policy;
    struct bytes policy_change;        /* an owner's latest, as received; see policy_changes.h */
    uint64_t policy_number;            /* of that change; 0: the VM is as it was launched */
    bool has_changed_boot_data;        /* That change has SSH keys and user data. */
    uint64_t forgotten_policy_number;  /* a higher one from its disk's label, or 0 */
    uint8_t pseudonym[PSEUDONYM_SIZE]; /* of the owner, in what the customer sees */
    uint64_t ticket_expiry_s;
    uint32_t vcpu_count;
    uint64_t memory_size;
    struct vm_place owner;
    struct vm_place peer; /* destination while migrating; afterwards holder of the losing copy */
    bool peer_complete;   /* the losing copy could run */
    uint8_t peer_pseudonym[PSEUDONYM_SIZE];
    bool stop_requested;
    uint64_t release_count; /* how often its key went to a node */
    uint64_t last_entry;    /* in the audit log; 0: none since LEVEL_AUDIT_LINKS */
    uint64_t deletion_rank; /* the audit log's size at its deletion, from LEVEL_FORMER_OWNERS on */
    struct digest measurement, proof;
    uint64_t changed_at_s;
    bool lost_with_node;    /* in VM_LOST: it ran until it crashed or its node was lost */
    uint32_t failure_count; /* since it last ran; see restarts.h */
    char detail[CORE_DETAIL_LENGTH_MAX + 1]; /* Set it with vm_explain(). */
    struct disk_refusal refused;

    /* the migration that is open in VM_MIGRATING; session and configuration stay afterwards */
    uint64_t migration;
    bool reported[SIDE_COUNT];
    struct digest session, configuration;
    struct digest source_nonce, destination_nonce;
    uint64_t lifetime_ms;
    /* The last one that was decided, and how; 0: none. Until RESUMED both nodes are to hear it. */
    uint64_t last_migration;
    bool last_migration_done;

    uint32_t guest_version; /* for guest_format_has() */
    struct vm_guest guest;
    struct disk disk; /* the boot disk */
    /* Its persistent disks by rising slot, so the boot disk comes first. An ephemeral VM has none.
     */
    unsigned disk_count;
    struct disk *disks[DISK_SLOT_COUNT];
    struct bytes labels;    /* as an owner has signed them; see labels.h */
    uint64_t labels_number; /* of those; 0: it has never had any, or is deleted */
    struct vm_rekey rekey;
    struct bytes origin; /* sealed; empty unless it has replaced another VM */
    struct vm_backups backups;
    struct in_place_restore in_place;
    struct vm_health health;
    struct vm_suspension suspension;
    struct vm_shutdown shutdown;
    struct bytes rescue; /* an owner's request for this run; see rescue_run.h */
    struct digest rescue_image;
    struct vm_recall recall;
    struct cpu_reference cpu; /* of the guest that runs, or that ran last */
    unsigned action_count;
    struct vm_action *actions; /* the last one of each kind, the oldest first */
};

/* Is this key one of its administrators? */
bool vm_is_owned_by(const struct vm *vm, const struct digest *key_id);
/* Was it launched with a GuestSetup, as every VM is from format 2 on? One that was not has no NICs,
 * console, power button, persistent disk or health checks, and its `guest` is all zeroes. */
bool vm_has_setup(const struct vm *vm);
/* Whether the customer holds a part of its key (docs/internals/share-protocol.md). */
static inline bool vm_has_share(const struct vm *vm)
{
    return !digest_is_zero(&vm->guest.traits.share_service);
}
/* Nothing of it is in its node's memory any more. */
bool vm_has_ended(const struct vm *vm);
/* It is lost, or stopped without its store having closed the disk: writes may be missing. */
bool vm_was_cut_off(const struct vm *vm);
/* What it writes outlives a stop; ... and lies on its node, not in a shared folder. */
bool vm_disk_lasts(const struct vm *vm);
bool vm_disk_is_local(const struct vm *vm);
/* Whether a migration copies its disks. An ephemeral disk is copied unless it is an overlay. */
bool vm_disk_is_copied(const struct vm *vm);
/* Its own key and those of its data disks are strict. */
bool vm_keys_are_strict(const struct vm *vm);
unsigned vm_data_disk_count(const struct vm *vm);
/* The boot disk for an id of zeroes, else a data disk that is attached to the VM, or NULL. */
const struct disk *vm_disk_by_id(const struct vm *vm, const struct digest *id);

#endif
