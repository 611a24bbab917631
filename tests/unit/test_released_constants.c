/*
 * Constants that one release sends to another, or leaves on disk for it. A launcher and its helpers
 * outlive an upgrade of the agent, so even programs on one host can be of different releases.
 *
 * If a test here fails, restore the old value and put the new constant at the end of its list. Add
 * new constants here when they are released. test_level.c covers the replicated state.
 */
#include "appliance/init/drive_mark.h"
#include "lib/appliance/drive.h"
#include "lib/base/refusal.h"
#include "lib/base/status.h"
#include "lib/crypto/x509.h"
#include "lib/disk/store.h"
#include "lib/disk/store_format.h"
#include "lib/health/finding.h"
#include "lib/health/host_trait.h"
#include "lib/health/property.h"
#include "lib/health/verdict.h"
#include "lib/owners/owner_table.h"
#include "lib/protocol/audit/audit_fact.h"
#include "lib/protocol/console/console_frame.h"
#include "lib/protocol/console/console_message.h"
#include "lib/protocol/console/vm_usage.h"
#include "lib/protocol/disk/backup_description.h"
#include "lib/protocol/disk/copy_area.h"
#include "lib/protocol/disk/drive_condition.h"
#include "lib/protocol/disk/storage_role.h"
#include "lib/protocol/disk/stored_copy.h"
#include "lib/protocol/types/guest_format.h"
#include "lib/protocol/types/guest_platform.h"
#include "nodeagent/disk/disk_control.h"
#include "nodeagent/health/monitor_message.h"
#include "nodeagent/helpers/disk/disk_frame.h"
#include "nodeagent/image/fetch_call.h"
#include "nodeagent/launcher/message.h"
#include "nodeagent/net/port_message.h"
#include "nodeagent/pool/pool_message.h"
#include "tcd/core/records.h"
#include "tcd/state/state_anchor.h"
#include "tests/support/base/test.h"

/* The constants have consecutive values, beginning with `first`. */
#define assert_numbered_from(first, ...)                                                           \
    do {                                                                                           \
        const int values[] = {__VA_ARGS__};                                                        \
        for (size_t i = 0; i < ARRAY_SIZE(values); i++) {                                          \
            assert_int_equal(values[i], (first) + i);                                              \
        }                                                                                          \
    } while (0)

/* The launcher and tccp-disk send a status to the agent as one byte. */
TEST(statuses_keep_their_numbers)
{
    assert_numbered_from(0, STATUS_OK, STATUS_MALFORMED, STATUS_TOO_LARGE, STATUS_NO_MEMORY,
                         STATUS_IO, STATUS_NOT_FOUND, STATUS_EXISTS, STATUS_DENIED, STATUS_REFUSED,
                         STATUS_UNTRUSTED, STATUS_EXPIRED, STATUS_CONFLICT, STATUS_NOT_LEADER,
                         STATUS_NOT_READY, STATUS_UNKNOWN, STATUS_TIMEOUT, STATUS_CLOSED,
                         STATUS_BUSY, STATUS_CRYPTO, STATUS_TPM, STATUS_UNSUPPORTED, STATUS_FULL);
}

TEST(the_launcher_protocol_keeps_its_numbers)
{
    assert_numbered_from(1, LAUNCHER_TRUST, LAUNCHER_LEASE, LAUNCHER_START, LAUNCHER_GRANT,
                         LAUNCHER_SETTLE, LAUNCHER_FREEZE, LAUNCHER_DESTROY, LAUNCHER_LIST,
                         LAUNCHER_PROLONG, LAUNCHER_INSPECT, LAUNCHER_MONITOR, LAUNCHER_SWITCHES,
                         LAUNCHER_KEEP_DISK, LAUNCHER_TOKEN_PORT);
    assert_numbered_from(1, LAUNCHER_ANSWER, LAUNCHER_INVENTORY, LAUNCHER_STATE, LAUNCHER_GONE);
    assert_numbered_from(0, GUEST_PREPARING, GUEST_RUNNING, GUEST_SETTLING, GUEST_FROZEN,
                         GUEST_STOPPED, GUEST_KILLED);
    assert_numbered_from(0, FIRMWARE_BIOS, FIRMWARE_UEFI, FIRMWARE_UEFI_SECURE_BOOT);
    assert_numbered_from(0, CPU_HOST, CPU_V2, CPU_V2_AES, CPU_V3, CPU_V4);
    assert_numbered_from(0, BOARD_I440FX_7_2, BOARD_Q35_7_2);
    assert_numbered_from(0, VM_FD_QMP, VM_FD_MEMORY, VM_FD_SECRETS, VM_FD_CONSOLE, VM_FD_NOTES,
                         VM_FD_DISK);
    assert_int_equal(START_FLAG_INCOMING, 1);
    assert_int_equal(START_FLAG_KERNEL, 2);
    assert_int_equal(START_FLAG_SETUP, 4);
    assert_int_equal(START_FLAG_DISK, 8);
    assert_int_equal(START_FLAG_VERSION, 16);
    assert_int_equal(START_FLAG_TOKEN_PORT, 32);
    assert_int_equal(START_FLAG_TPM, 64);
    assert_int_equal(START_FLAG_CPU, 128);
}

TEST(the_helper_protocols_keep_their_numbers)
{
    assert_numbered_from(
        1, DISK_REQUEST_SETUP, DISK_REQUEST_RUN, DISK_REQUEST_NOTE, DISK_REQUEST_RELEASE,
        DISK_REQUEST_COPY, DISK_REQUEST_LOOK, DISK_REQUEST_CUT, DISK_REQUEST_CANCEL,
        DISK_REQUEST_ADD, DISK_REQUEST_SEND, DISK_REQUEST_RECEIVE, DISK_REQUEST_LIST,
        DISK_REQUEST_DROP, DISK_REQUEST_CUT_ALL, DISK_REQUEST_TPM, DISK_REQUEST_MEMORY_RESERVE,
        DISK_REQUEST_MEMORY_SAVE, DISK_REQUEST_MEMORY_WATCH, DISK_REQUEST_MEMORY_SEAL,
        DISK_REQUEST_MEMORY_FIND, DISK_REQUEST_MEMORY_LOAD, DISK_REQUEST_MEMORY_DROP,
        DISK_REQUEST_RUN_EPHEMERAL, DISK_REQUEST_MARK, DISK_REQUEST_THIN);
    assert_numbered_from(0, DISK_COPY_NONE, DISK_COPY_UNDER_WAY, DISK_COPY_IN_STEP,
                         DISK_COPY_FAILED, DISK_COPY_ARRIVED);
    assert_numbered_from(1, MONITOR_SETUP, MONITOR_SCAN, MONITOR_REGISTERS);
    assert_numbered_from(1, MONITOR_WANTS_REGISTERS, MONITOR_RESULT);
    assert_numbered_from(1, PORT_ASK_HELLO, PORT_MAKE, PORT_KEEP);
    assert_numbered_from(1, PORT_HELLO, PORT_TAPS, PORT_REFUSED, PORT_STATUS);
    assert_int_equal(FETCH_WHOLE, 0);
    assert_int_equal(FETCH_FAILED, 1);
    assert_numbered_from(3, FETCH_OTHER_SIZE, FETCH_UNAVAILABLE, FETCH_DENIED);
}

TEST(the_pool_protocol_keeps_its_numbers)
{
    assert_numbered_from(
        1, POOL_REQUEST_READ, POOL_REQUEST_WRITE, POOL_REQUEST_DISCARD, POOL_REQUEST_FIND,
        POOL_REQUEST_LOCK, POOL_REQUEST_UNLOCK, POOL_REQUEST_SNAPSHOT, POOL_REQUEST_CONNECT,
        POOL_REQUEST_SEAL, POOL_REQUEST_CREATE, POOL_REQUEST_OPEN, POOL_REQUEST_INSPECT,
        POOL_REQUEST_CLOSE, POOL_REQUEST_MEASURE, POOL_REQUEST_SNAPSHOTS, POOL_REQUEST_FORGET,
        POOL_REQUEST_ROLL_BACK, POOL_REQUEST_COPY, POOL_REQUEST_RENAME, POOL_REQUEST_REMOVE,
        POOL_REQUEST_LIST, POOL_REQUEST_GET, POOL_REQUEST_PUT, POOL_REQUEST_DELETE,
        POOL_REQUEST_SPACE);
    assert_numbered_from(0, POOL_LOCK_IF_FREE, POOL_LOCK_FENCE_IF_SILENT, POOL_LOCK_FENCE);
    assert_numbered_from(3, POOL_SOCKET_FD, POOL_MEMORY_FD);
    assert_numbered_from(128, POOL_SLOT_CALL, POOL_SLOT_SNAPSHOT);
}

TEST(disk_files_and_disk_transfers_keep_their_numbers)
{
    assert_numbered_from(0, STORE_FILE_DATA, STORE_FILE_LEAVES, STORE_FILE_TREE, STORE_FILE_LOG);
    assert_numbered_from(1, STORE_RECORD_MARK, STORE_RECORD_WRITE, STORE_RECORD_DISCARD);
    assert_numbered_from(1, DISK_FRAME_DATA, DISK_FRAME_SYNC, DISK_FRAME_WHOLE, DISK_FRAME_SYNCED,
                         DISK_FRAME_ARRIVED, DISK_FRAME_NO_ROOM, DISK_FRAME_STATE);
    assert_numbered_from(0, COPY_AREA_LIVE, COPY_AREA_DELETED, COPY_AREA_SET_ASIDE);
    assert_int_equal(STORED_COPY_KEYS_FILE, 4);
}

TEST(the_console_protocol_keeps_its_numbers)
{
    assert_numbered_from(1, CONSOLE_OPEN, CONSOLE_OPENED, CONSOLE_DATA, CONSOLE_CREDIT,
                         CONSOLE_CLOSE, CONSOLE_PING);
    assert_numbered_from(0, CONSOLE_AGAIN, CONSOLE_BUSY, CONSOLE_NODE_AWAY, CONSOLE_NODE_OUT,
                         CONSOLE_ABSENT, CONSOLE_REFUSED);
    assert_numbered_from(1, CONSOLE_PROOF, CONSOLE_ATTACH, CONSOLE_OUTPUT, CONSOLE_INPUT,
                         CONSOLE_TYPED, CONSOLE_CAUGHT_UP, CONSOLE_ENDED, CONSOLE_PIECE,
                         CONSOLE_LAST_PIECE, CONSOLE_QUERY, CONSOLE_ANSWER);
    assert_numbered_from(0, QUERY_NONE, QUERY_USAGE, QUERY_SCREENSHOT);
    assert_numbered_from(0, USAGE_CPU_MS, USAGE_DISK_READ, USAGE_DISK_WRITTEN,
                         USAGE_NETWORK_RECEIVED, USAGE_NETWORK_SENT);
}

TEST(certificates_and_health_records_keep_their_numbers)
{
    assert_numbered_from(0, ROLE_NONE, ROLE_MEMBER, ROLE_NODE, ROLE_CUSTOMER, ROLE_OPERATOR,
                         ROLE_AUDITOR);
    assert_numbered_from(0, PROPERTY_STARTUP, PROPERTY_RUNTIME, PROPERTY_CPU, PROPERTY_MEMORY,
                         PROPERTY_MIGRATION, PROPERTY_COVERT);
    assert_numbered_from(0, VERDICT_NONE, VERDICT_HEALTHY, VERDICT_UNKNOWN, VERDICT_UNHEALTHY);
    assert_numbered_from(0, TRAIT_SECURE_BOOT, TRAIT_HARDWARE_TPM, TRAIT_ISOLATION,
                         TRAIT_HOST_PROFILE);
}

TEST(the_records_of_a_closed_host_keep_their_places)
{
    assert_numbered_from(0, DRIVE_RECORD_SLOTS, DRIVE_RECORD_CONFIG, DRIVE_RECORD_LABEL,
                         DRIVE_RECORD_SEED, DRIVE_RECORD_TRIAL);
    assert_numbered_from(0, ANCHORED_MEMBER, ANCHORED_RECOVERY);
    assert_numbered_from(0, DRIVE_SINGLE, DRIVE_ALONE, DRIVE_PAIRED, DRIVE_SPARE);
    assert_int_equal(DRIVE_MIRROR_OFFSET, 352 * DRIVE_MIB);
    assert_int_equal(DRIVE_SLOT_OPTION, 0x7cc0);
}

TEST(storage_and_suspension_keep_their_numbers)
{
    assert_numbered_from(0, STORAGE_SHARED, STORAGE_LOCAL, STORAGE_EXPORTS);
    assert_numbered_from(0, DISK_HOSTS_ANY, DISK_HOSTS_CLOSED);
    assert_numbered_from(0, SUSPENSION_NONE, SUSPENSION_REQUESTED, SUSPENSION_SAVED,
                         SUSPENSION_DISCARDED);
    assert_numbered_from(0, WAKE_ON_REQUEST, WAKE_WHEN_PLACED, WAKE_AFTER_SHUTDOWN);
    assert_numbered_from(0, DOUBT_NONE, DOUBT_FOUND_MEMORY, DOUBT_LAST_RUN);
    assert_numbered_from(0, DRIVE_WORKS, DRIVE_DEGRADED, DRIVE_FAILED);
}

TEST(vm_formats_keep_their_numbers_and_their_options)
{
    assert_numbered_from(1, GUEST_VERSION_FIRST, GUEST_VERSION_SETUP, GUEST_VERSION_DISPLAY,
                         GUEST_VERSION_INTEGRITY);
    assert_int_equal(MACHINE_VTPM, 1);
    assert_int_equal(MACHINE_WATCHDOG, 2);
    assert_int_equal(guest_format_options(GUEST_VERSION_SETUP), 0);
    assert_int_equal(guest_format_options(GUEST_VERSION_DISPLAY), MACHINE_VTPM);
    assert_int_equal(guest_format_options(GUEST_VERSION_INTEGRITY),
                     MACHINE_VTPM | MACHINE_WATCHDOG);
}

TEST(owner_lists_backups_and_recoveries_keep_their_numbers)
{
    assert_numbered_from(0, OWNER_NONE, OWNER_VIEWER, OWNER_POWER, OWNER_ADMIN);
    assert_int_equal(BACKUP_IS_RESCUE, 1);
    assert_int_equal(BACKUP_LACKS_BOOT_DISK, 2);
    assert_int_equal(BACKUP_LACKS_VTPM, 4);
    assert_int_equal(BACKUP_LACKS_KERNEL_PROFILE, 8);
    assert_numbered_from(0, FACT_MANIFEST, FACT_NODE_REVOKED, FACT_USER_REMOVED, FACT_USER_ADDED,
                         FACT_OWNERS, FACT_VM_HELD, FACT_FIREWALL, FACT_POLICY, FACT_VM_DELETED,
                         FACT_NODE_CORDONED, FACT_NODE_ADMITTED, FACT_VM_RELEASED, FACT_MANUAL);
}

/* Refusals are sent by name, and the agent rejects a message with a name that it does not know. */
TEST(refusals_keep_their_names)
{
    /* clang-format off */
    static const char *const names[] = {
        "none", "malformed", "too-large", "out-of-order", "version", "rate", "wrong-perimeter",
        "bad-signature", "too-few-signatures", "duplicate-signer", "unknown-signer",
        "undeclared-replacement", "old-version", "old-epoch", "old-succession", "epoch-mismatch",
        "manifest-expired", "not-yet-valid", "endorsement-expired", "endorsement-missing",
        "version-signed", "epoch-endorsed", "era-begun", "recovery-void", "certificate-chain",
        "certificate-role", "certificate-expired", "not-authorized", "ek-not-in-manifest",
        "ek-certificate", "ek-chain", "ek-mismatch", "ak-attributes", "ak-name", "credential",
        "key-possession", "key-reused", "quote-not-a-quote", "quote-signature", "quote-scheme",
        "quote-binding", "quote-bank", "quote-selection", "quote-digest", "reset", "clock",
        "firmware", "event-log", "ima-log", "event-unexpected", "event-missing", "secure-boot",
        "file-not-allowed", "ima-violation", "pcr-not-allowed", "policy-missing", "not-predictable",
        "unreadable", "reference-missing", "reference-ended", "reference-digest", "stale-version",
        "level", "unknown-request", "not-found", "already-exists", "no-lease", "node-revoked",
        "node-quarantined", "wrong-state", "generation", "registration", "tombstone",
        "no-placement", "limit", "not-ready", "ticket", "ticket-expired", "no-disk-image",
        "no-room", "image-digest", "order", "proof", "grant-expired", "development", "node-absent",
        "other-seed", "members-dropped", "member-unfit", "no-operator", "nodes-too-old", "quota",
        "network-unknown", "network-full", "network-in-use", "card", "no-console", "image-source",
        "disk-older", "disk-newer", "disk-changed", "disk-missing", "export", "backup-damaged",
        "share-damaged", "too-few-shares", "request-not-fresh", "quorum-loss", "stranded-disks",
        "displaced-customers", "storage-unavailable", "disk-unreachable", "image-store",
        "audit-altered", "audit-fork", "audit-rollback", "audit-gap", "policy-change",
        "policy-outdated", "not-closed", "members-full", "backup-part", "owners-outdated",
        "disk-may-exist",
    };
    /* clang-format on */

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        assert_string_equal(refusal_name(refusal_of_name(names[i])), names[i]);
    }
}

TEST(health_findings_keep_their_names)
{
    /* clang-format off */
    static const char *const names[] = {
        "not-running", "no-answer", "node-too-old", "node-not-good", "node-unfit",
        "node-not-believed", "kernel-moved", "moved-by-bad-node", "startup-differs",
        "constants-changed", "cpu-starved", "host-swaps", "qemu-traced", "host-unreadable",
        "two-peaks", "few-intervals", "cpus-contended", "switches-lost", "no-perf", "no-monitor",
        "no-registers", "no-profile", "kernel-not-in-profile", "booting", "no-types", "unprotected",
        "structure-broken", "unsettled", "syscall-hooked", "code-patched", "table-patched",
        "kernel-remapped", "entry-hooked", "interrupt-hooked", "protection-off", "unowned-code",
        "writable-code", "hidden-module", "hidden-task", "ftrace-hook", "kprobe-hook", "call-hook",
        "traced",
    };
    /* clang-format on */
    enum health_finding finding;

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        if (!health_finding_by_name(names[i], &finding)) {
            fail_msg("the finding %s is gone", names[i]);
        }
    }
}
