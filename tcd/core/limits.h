/* The limits of the replicated state and of what may be proposed to it. */
#ifndef TCCP_CORE_LIMITS_H
#define TCCP_CORE_LIMITS_H

enum {
    /* log entries */
    COMMAND_SIZE_MAX = 1024 * 1024,

    /* what the state holds */
    CORE_MEMBER_COUNT_MAX = 9,
    CORE_NODE_COUNT_MAX = 10000,        /* in a manifest */
    CORE_NODE_RECORD_COUNT_MAX = 40000, /* with those that left it and still hold VMs */
    CORE_POLICY_COUNT_MAX = 64,
    CORE_OPERATOR_COUNT_MAX = 256,
    CORE_USER_COUNT_MAX = 20000,
    CORE_SUCCESSION_COUNT_MAX = 64,
    CORE_VM_COUNT_MAX = 100000, /* tombstones are counted too */
    SESSION_COUNT_MAX = 10000,
    SESSION_RESULT_COUNT_MAX = 1024,             /* results that a session remembers */
    RESULT_SLOT_COUNT_MAX = 1024 * 1024,         /* over all sessions */
    SEEN_COUNT_MAX = 32768,                      /* nonces and trusted keys that are remembered */
    REFERENCE_COUNT_MAX = 64,                    /* reference sets, incomplete ones included */
    REFERENCE_UPLOAD_COUNT_MAX = 4,              /* incomplete ones */
    REFERENCE_SIZE_MAX = 16 * 1024 * 1024,       /* bytes of one */
    REFERENCE_TOTAL_SIZE_MAX = 64 * 1024 * 1024, /* of all, counted as large as they will be */
    RENEWAL_COUNT_MAX = CORE_NODE_COUNT_MAX,     /* in one batch of renewals */
    CORE_DISK_NOTE_COUNT_MAX = 4096,             /* in one batch of notes */
    CORE_DISK_SNAPSHOT_COUNT_MAX = 200000,       /* of all VMs */
    DISK_LEFTOVER_COUNT_MAX = 4,                 /* of one disk */
    CORE_SECOND_DISK_COUNT_MAX = 100000,         /* removed ones are counted too */
    CUSTOMER_SECOND_DISK_COUNT_MAX = 2000,
    HEALTH_EVENT_COUNT_MAX = 16, /* of one VM */
    CORE_NETWORK_COUNT_MAX = 4096,
    CORE_QUOTA_COUNT_MAX = CORE_USER_COUNT_MAX,
    /* What requests have beyond their ordinary size: of all VMs, of those of one customer. */
    REQUEST_ORDINARY_SIZE = 4096,
    REQUEST_EXCESS_SIZE_MAX = 64 * 1024 * 1024,
    REQUEST_EXCESS_OF_CUSTOMER_SIZE_MAX = 16 * 1024 * 1024,
    /* Last words, likewise; what does not fit is not kept. */
    LAST_WORDS_TOTAL_SIZE_MAX = 32 * 1024 * 1024,
    LAST_WORDS_OF_CUSTOMER_SIZE_MAX = 2 * 1024 * 1024,
    /* Beyond this total, a team's document can grow only to the ordinary size of a request. */
    TEAM_DOCUMENTS_SIZE_MAX = 64 * 1024 * 1024,

    /* fields; strings without their NUL */
    CORE_NAME_LENGTH_MAX = 63,
    CORE_VALUE_LENGTH_MAX = 63,
    CORE_ADDRESS_LENGTH_MAX = 255,
    CORE_REASON_LENGTH_MAX = 63,
    CORE_CPU_COUNT_MAX = 4096,    /* different descriptions, of nodes and VMs together */
    CORE_VERSION_LENGTH_MAX = 31, /* of a version number, or a commit */
    CORE_DETAIL_LENGTH_MAX = 255,
    CORE_ATTRIBUTE_COUNT_MAX = 16, /* of a node */
    CORE_KEY_SIZE_MAX = 512,       /* bytes of a SubjectPublicKeyInfo */
    CORE_KEM_KEY_SIZE = 65,        /* uncompressed P-256 point */
    CORE_ROOT_SIZE_MAX = 4096,
    CORE_DOCUMENT_SIZE_MAX = 968 * 1024, /* a signed document with its signatures */
    AUDIT_NOTE_LENGTH_MAX = 1024,
    LAUNCH_REQUEST_SIZE_MAX = 16 * 1024,
    CORE_GUEST_REQUEST_SIZE_MAX = 40 * 1024, /* one with a GuestSetup */
    CORE_POLICY_CHANGE_SIZE_MAX = 56 * 1024,
    CORE_RESCUE_BOOT_SIZE_MAX = 5224,
    CORE_LAST_WORDS_SIZE_MAX = 4200,
    CORE_LABELS_SIZE_MAX = 3584,
    CORE_TEAM_MEMBER_COUNT_MAX = 16,
    CORE_TEAM_DOCUMENT_SIZE_MAX = 968 * 1024,
    CORE_BACKUP_COUNT_MAX = 512, /* of one VM, kept or expired */
    CORE_DEED_SIZE_MAX = 1024,
    CORE_KEY_BOX_SIZE = 60,
    CORE_ORIGIN_SIZE_MAX = 1158,
    CORE_HEALTH_DETAILS_SIZE_MAX = 4200,
    CORE_GRACE_MAX_MS = 3600 * 1000,
    CORE_NOTICE_MAX_S = 90 * 86400, /* of an announced shutdown */
    CORE_HOST_NETWORK_COUNT_MAX = 256,
    CORE_NETWORK_CUSTOMER_COUNT_MAX = 64,
    PSEUDONYM_SIZE = 16,
    REFERENCE_CHUNK_SIZE_MAX = 256 * 1024, /* in one command */
    CORE_POLICY_REFERENCE_COUNT_MAX = 8,   /* that a policy names */

    SNAPSHOT_SIZE_MAX = 0x7fffffff,
    REFERENCE_PIECE_SIZE =
        64 * 1024, /* of a set's bytes in one record; a restored one may differ */
    SNAPSHOT_RECORD_SIZE_MAX = 2 * CORE_DOCUMENT_SIZE_MAX + 1024 * 1024,
};

/* Bytes; the disks of all VMs, and their snapshots, together still fit into 64 bits. */
#define CORE_DISK_SIZE_MAX (1ULL << 47)

#endif
