/*
 * Command levels: which part of proto/command.proto a perimeter's log and state may use
 * (docs/internals/protocol.md, section 11). The state holds the level in use, and all that applying
 * a command does depends on it; it rises by LEVEL_RAISED, once every member knows the next one.
 */
#ifndef TCCP_CORE_LEVEL_H
#define TCCP_CORE_LEVEL_H

#include <protobuf-c/protobuf-c.h>
#include <stdint.h>

enum {
    LEVEL_FIRST = 1,
    LEVEL_GUESTS = 4, /* networks, quotas, and VMs of guest version 2 */
    LEVEL_SECOND_DISKS = 5,
    LEVEL_HEALTH = 5, /* the health of VMs */
    LEVEL_COVERT_CHANNEL = 6,
    LEVEL_DISK_BACKUPS = 6,  /* second disks in backups */
    LEVEL_OWNER_RIGHTS = 7,  /* limits on operators and on records of deleted VMs; VM actions */
    LEVEL_CRASH_RESTART = 7, /* a VM is restarted when its QEMU or its disk engine dies */
    LEVEL_EXPIRED_READOPTION = 7, /* nodes keep their VMs under an expired manifest */
    LEVEL_DISK_RESCUE = 7,        /* disks outlive a node's TPM, and what a recovery forgets */
    LEVEL_RENUMBERING = 7,        /* members follow each other to new addresses */
    LEVEL_MEMBER_PCRS = 7,    /* members report their PCRs; older ones refuse a report that long */
    LEVEL_STORAGE_MARKS = 7,  /* nodes report directories that lack their mark */
    LEVEL_DISPLAY = 7,        /* VMs of guest version 3 */
    LEVEL_EXAMINATION = 7,    /* snapshots of suspended VMs, and grace periods */
    LEVEL_HOST_PROFILE = 7,   /* that trait, and the statement on closed members */
    LEVEL_RESTORE = 7,        /* fetched backups are recorded, and a restored state catches up */
    LEVEL_AUDIT_LINKS = 7,    /* audit entries are salted, and linked for each VM */
    LEVEL_ROTATION = 7,       /* the seed can be replaced */
    LEVEL_SUSPEND = 7,        /* VMs can be suspended to disk */
    LEVEL_MAX_PAUSE = 7,      /* a policy can bound the pause of a migration */
    LEVEL_POLICY_CHANGES = 7, /* owners change the policies of stopped VMs */
    LEVEL_AUDIT_PRUNING = 8,  /* audit entries can be pruned, and backups hold the newest ones */
    LEVEL_ROLLBACKS = 8,      /* closed members record that they may have been rolled back */
    LEVEL_LOST_EPOCHS = 8,    /* a backup from before a rotation can be restored */
    LEVEL_LOST_HISTORY = 8,   /* a recovery restores lost decisions, and users review it */
    LEVEL_INTEGRITY = 8,      /* VMs of format 4 */
    LEVEL_EXPORT_QUOTA = 8,   /* the snapshots of an export may exceed the quota */
    LEVEL_STOPPED_LAUNCH = 8, /* a VM can be created without starting it */
    LEVEL_DISK_LOCATION = 8,  /* disks follow their newest files after a recovery */
    LEVEL_FAILED_STARTS = 8,  /* an owner can stop an ephemeral VM whose start has failed */
    LEVEL_DISK_MOVES = 8,     /* detached disks move between nodes */
    LEVEL_POOL_MOVES = 8,     /* local disks move into a Ceph pool */
    LEVEL_LIVE_DETACH = 8,    /* data disks are detached from running VMs */
    LEVEL_VM_LABELS = 8,      /* owners label their VMs */
    LEVEL_VM_BACKUPS = 8,     /* scheduled incremental backups */
    LEVEL_DISPOSAL = 8,       /* nodes tell deleted snapshots from forgotten ones */
    LEVEL_CPU_RECORDS = 8,    /* the CPU features of nodes and guests */
    LEVEL_NODE_VERSIONS = 8,  /* the version and commit of each agent */
    LEVEL_DRIVES = 8,         /* nodes report failed drives and degraded mirrors */
    LEVEL_SEAL_COUNTER = 8,   /* closed members retire old copies of the seed */
    LEVEL_BOOT_CHANGES = 8,   /* owners change SSH keys and user data */
    LEVEL_OWNER_LISTS = 8,    /* owners change, and customers replace their keys */
    LEVEL_TOKEN_ISSUER = 8,   /* an owner can choose the issuer of a VM's tokens */
    LEVEL_SPREAD = 8,         /* VMs of a group are kept on different nodes */
    LEVEL_RESCUE_BOOTS = 8,   /* owners boot rescue images */
    LEVEL_LATE_ATTACH = 8,    /* a suspension gives up the attachment that it has overtaken */
    LEVEL_FINAL_STOPS = 8,    /* a VM that was asked to stop does not revert to another copy */
    LEVEL_BEGUN_RESTORES = 8, /* the snapshot of an interrupted restore cannot be deleted */
    LEVEL_ROLLBACK_MARKS = 9, /* VMs and disks record which rollbacks came before them */
    LEVEL_FORGOTTEN_RUNS = 9, /* the state catches up with nodes after a rollback */
    LEVEL_JOINT_CHANGES = 9,  /* one command deletes or restores the snapshots of several disks */
    LEVEL_DISK_REUSE = 9,     /* detached disks name their last VM; a launch can stay local */
    LEVEL_FORMER_OWNERS = 9,  /* VMs and disks record the keys that have lost a role */
    LEVEL_STRICT = 9,         /* the statement on strict mode */
    LEVEL_FIFTH_FORMAT = 9,   /* VMs of format 5 */
    LEVEL_DISK_REFUSALS = 9,  /* the refusal of a disk is recorded by its name */
    LEVEL_IN_PLACE = 9,       /* backups are restored into their own VM */
    LEVEL_BACKUP_PLACES = 9,  /* backups outlive a change of their destination or of owners */
    LEVEL_BACKUP_CHECKS = 9,  /* nodes authenticate backups, and check their chains */
    LEVEL_STEADY_CLOCK = 9,   /* a clock that cannot jump, and backups kept by periods */
    LEVEL_REKEYS = 9,         /* a copy with new keys replaces a VM */
    LEVEL_SHUTDOWNS = 9,      /* operators announce shutdowns for maintenance */
    LEVEL_KEY_SHARES = 9,     /* a customer holds a part of a VM's key */
    LEVEL_RETRIES = 9,        /* an automatic restart that has failed is tried again */
    LEVEL_PRIVATE_NETWORKS = 9, /* VMs join private networks */
    LEVEL_DEDICATED = 9,        /* nodes are reserved for one customer */
    LEVEL_TEAM_DOCUMENTS = 9,   /* EC2 endpoints share their records, and their teams' disks */
    LEVEL_FRESH_REBOOTS = 9,    /* a reboot clears the reason for a failed migration */
    LEVEL_DATED_NUMBERS = 9,    /* the numbers of requests to nodes keep up with the date */
    LEVEL_ENDED_SNAPSHOTS = 9,  /* nodes tell ended snapshots from those that a rollback forgot */
    LEVEL_DISK_WAITS = 9,       /* a shutdown can wait for a disk that has failed */
    LEVEL_BONDS = 9,            /* nodes report a bond of NICs that has lost a link */
    LEVEL_LEFTOVER_AGES = 9,    /* the record of a stale copy says since when it is one */
    LEVEL_LATEST = 9,           /* that this version knows */
};

/*
 * The lowest level at which all that the message holds exists: kinds of commands, fields and values
 * of enums, at any depth. 0 where it holds what this version does not know.
 */
uint32_t message_level(const ProtobufCMessage *message);
/* The level of one field of a message, or of one value of an enum. */
uint32_t level_of(const void *descriptor, uint32_t number);
/* The level from which a VM's policy may have this `after`. */
uint32_t level_of_after(uint64_t after_ms);
/* The level from which the state may name the property of this number (lib/health/property.h). */
uint32_t level_of_property(uint32_t property);

#endif
