/*
 * Every command carries the versions that it rests on, and is refused when any of them has moved
 * (docs/internals/protocol.md, section 5): a test for each version of each kind, and one for each
 * kind that shows that it is accepted when none has. The table in tcd/core/codec/command.h is
 * written down here once more, so that taking a version out of it fails.
 */
#include "tcd/core/disk/pool_moves.h"
#include "tests/support/base/test.h"
#include "tests/support/health/health_fixture.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const char *const version_names[] = {
    "manifest",   "succession",        "epoch",        "registration", "renewal", "policy",
    "generation", "peer-registration", "peer-renewal", "peer-policy",
};

static const char *const rests_of[COMMAND_KIND_COUNT] = {
    [COMMAND_PERIMETER_ADOPTED] = "",
    [COMMAND_MANIFEST_APPLIED] = "manifest succession",
    [COMMAND_ENDORSEMENT_APPLIED] = "manifest succession",
    [COMMAND_SUCCESSION_APPLIED] = "manifest succession",
    [COMMAND_MANIFEST_EXPIRED] = "manifest",
    [COMMAND_MEMBER_JOINED] = "manifest epoch policy",
    [COMMAND_MEMBER_REMOVED] = "manifest",
    [COMMAND_SESSION_OPENED] = "",
    [COMMAND_AUDIT_NOTE] = "",
    [COMMAND_AUDIT_PRUNED] = "",
    [COMMAND_USER_ADDED] = "manifest",
    [COMMAND_USER_REMOVED] = "manifest",
    [COMMAND_NODE_CORDONED] = "manifest",
    [COMMAND_NODE_REVOKED] = "manifest",
    [COMMAND_REFERENCE_CHUNK] = "",
    [COMMAND_LEVEL_RAISED] = "",
    [COMMAND_RECOVERED] = "",
    [COMMAND_BACKUP_FETCHED] = "",
    [COMMAND_ROLLBACK_SUSPECTED] = "",
    [COMMAND_FACTS_RECALLED] = "",
    [COMMAND_RECOVERY_ACKNOWLEDGED] = "",
    [COMMAND_HANDED_OVER] = "manifest epoch",
    [COMMAND_NETWORK_ADDED] = "",
    [COMMAND_NETWORK_REMOVED] = "",
    [COMMAND_QUOTA_SET] = "",
    [COMMAND_QUOTA_REMOVED] = "",
    [COMMAND_VM_REBOOT_REQUESTED] = "generation",
    [COMMAND_VM_CPU_REPORTED] = "registration generation",
    [COMMAND_VM_REBOOTED] = "registration generation",
    [COMMAND_VM_SUSPEND_REQUESTED] = "generation",
    [COMMAND_VM_SUSPEND_FAILED] = "registration generation",
    [COMMAND_VM_MEMORY_FOUND] = "registration generation",
    [COMMAND_VM_ALLOWED] = "generation",
    [COMMAND_VM_LABELED] = "generation",
    [COMMAND_VM_REKEYED] = "generation",
    [COMMAND_POLICY_CHANGED] = "generation",
    [COMMAND_OWNERS_CHANGED] = "",
    [COMMAND_KEY_REPLACED] = "",
    [COMMAND_TEAM_DOCUMENT_SET] = "",
    [COMMAND_VM_RESIZED] = "generation",
    [COMMAND_SHUTDOWN_ANNOUNCED] = "generation",
    [COMMAND_SHUTDOWN_CANCELLED] = "generation",
    [COMMAND_SHUTDOWN_BEGUN] = "generation",
    [COMMAND_VM_LOCATED] = "generation",
    [COMMAND_VM_RUN_RECALLED] = "registration generation",
    [COMMAND_VM_NUMBERS_RECALLED] = "registration generation",
    [COMMAND_NODE_REGISTERED] = "manifest epoch policy",
    [COMMAND_RENEWAL_BATCH] = "epoch",
    [COMMAND_LEASE_EXPIRED] = "registration renewal",
    [COMMAND_NODE_QUARANTINED] = "registration",
    [COMMAND_HOST_REPORTED] = "registration",
    [COMMAND_LAUNCH_AUTHORIZED] = "manifest epoch registration renewal policy",
    [COMMAND_RESTART_AUTHORIZED] = "manifest epoch registration renewal policy generation",
    [COMMAND_KEY_REISSUED] = "manifest epoch registration renewal policy generation",
    [COMMAND_LAUNCHED] = "registration generation",
    [COMMAND_VM_STOP_REQUESTED] = "generation",
    [COMMAND_VM_STOPPED] = "registration generation",
    [COMMAND_VM_FENCED] = "registration renewal generation",
    [COMMAND_VM_DELETED] = "generation",
    [COMMAND_VM_READOPTED] = "manifest epoch registration renewal policy generation",
    [COMMAND_GRANT_ISSUED] = "registration renewal generation",
    [COMMAND_GRANT_WITHDRAWN] = "registration generation",
    [COMMAND_COPY_DESTROYED] = "registration generation",
    [COMMAND_TOMBSTONES_PURGED] = "",
    [COMMAND_MIGRATION_AUTHORIZED] = "manifest epoch registration renewal generation "
                                     "peer-registration peer-renewal peer-policy",
    [COMMAND_MIGRATION_REPORTED] = "registration generation",
    [COMMAND_MIGRATION_DONE] = "manifest epoch generation peer-registration peer-renewal "
                               "peer-policy",
    [COMMAND_MIGRATION_ABORTED] = "generation",
    [COMMAND_RESUMED] = "registration generation",
    [COMMAND_OWNERSHIP_REVERTED] = "manifest epoch generation peer-registration peer-renewal "
                                   "peer-policy",
    [COMMAND_DISKS_OPENED] = "registration generation",
    [COMMAND_DISKS_NOTED] = "",
    [COMMAND_DISK_ACCEPTED] = "generation",
    [COMMAND_DISK_RESIZED] = "generation",
    [COMMAND_DISK_ERASED] = "registration generation",
    [COMMAND_SNAPSHOT_REQUESTED] = "generation",
    [COMMAND_SNAPSHOT_ASSIGNED] = "registration generation",
    [COMMAND_SNAPSHOT_TAKEN] = "registration generation",
    [COMMAND_SNAPSHOT_FAILED] = "registration generation",
    [COMMAND_SNAPSHOT_DELETED] = "generation",
    [COMMAND_SNAPSHOT_RESTORED] = "generation",
    [COMMAND_RESTORE_CANCELLED] = "generation",
    [COMMAND_DISK_TIDIED] = "registration generation",
    [COMMAND_SNAPSHOTS_REQUESTED] = "generation",
    [COMMAND_VM_BACKUP_SCHEDULED] = "generation",
    [COMMAND_VM_BACKUP_REQUESTED] = "generation",
    [COMMAND_VM_BACKUP_BEGUN] = "generation",
    [COMMAND_VM_BACKUP_KEYS_RELEASED] = "manifest epoch registration renewal policy generation",
    [COMMAND_VM_BACKUP_MADE] = "generation",
    [COMMAND_VM_BACKUP_FAILED] = "generation",
    [COMMAND_VM_BACKUP_REMOVED] = "generation",
    [COMMAND_IN_PLACE_REQUESTED] = "generation",
    [COMMAND_IN_PLACE_ENDED] = "generation",
    [COMMAND_SNAPSHOTS_EXPIRED] = "generation",
    [COMMAND_VM_BACKUPS_REVIEWED] = "generation",
    [COMMAND_DISK_ADDED] = "generation",
    [COMMAND_DISK_ATTACHED] = "generation",
    [COMMAND_ATTACH_FAILED] = "registration generation",
    [COMMAND_DISK_DETACHED] = "generation",
    [COMMAND_DETACH_REQUESTED] = "generation",
    [COMMAND_DISK_RELEASED] = "registration generation",
    [COMMAND_DETACH_FAILED] = "registration generation",
    [COMMAND_DISK_REMOVED] = "",
    [COMMAND_DISK_MOVE_REQUESTED] = "generation",
    [COMMAND_DISK_MOVE_ENDED] = "",
    [COMMAND_DISKS_MOVED_TO_POOL] = "generation",
    [COMMAND_SECOND_DISK_ERASED] = "registration",
    [COMMAND_DISK_INHERITED] = "registration",
    [COMMAND_DISK_FOUND] = "registration",
    [COMMAND_DISK_LOCATED] = "registration",
    [COMMAND_HEALTH_WATCHED] = "generation",
    [COMMAND_HEALTH_JUDGED] = "generation",
    [COMMAND_HEALTH_RESUMED] = "generation",
    [COMMAND_HEALTH_PROFILED] = "generation",
};

/* Two nodes with leases. VM 1 is brought to where the command is legal. */
static struct bytes documents[3];

static void must(struct fixture *fixture, struct command command)
{
    assert_string_equal(refusal_name(fixture_do(fixture, &command)), "none");
}

static void lose_in_resuming(struct fixture *fixture)
{
    struct command stopped;

    fixture_run(fixture, 1, 0);
    fixture_migrate(fixture, 1, 1);
    must(fixture, fixture_migration_command(fixture, COMMAND_MIGRATION_DONE, 1, 0));
    stopped = fixture_vm_command(fixture, COMMAND_VM_STOPPED, 1);
    stopped.vm.cause = STOP_LOST;
    must(fixture, stopped);
}

static struct command make_of_disk(struct fixture *fixture, enum command_kind kind)
{
    static struct disk_note note;
    struct command command;

    fixture_add_guests(fixture);
    must(fixture, fixture_lasting_launch(fixture, 1, 0));
    if (kind == COMMAND_DISK_ERASED) {
        fixture_delete(fixture, 1);
    } else if (kind == COMMAND_DISK_ACCEPTED) {
        command = fixture_vm_command(fixture, COMMAND_VM_STOPPED, 1);
        command.vm.cause = STOP_FAILED;
        command.vm.found.closed = true;
        must(fixture, command);
    }
    command = fixture_vm_command_at(fixture, kind, 1, 0);
    command.vm.disk_size = 2 * FIXTURE_DISK_SIZE;
    if (command_kind_roles(kind) != 0) {
        command.actor = fixture_key_id(FIXTURE_ALICE);
    } else if (kind == COMMAND_DISKS_NOTED) {
        command.disks_noted.count = 1;
        command.disks_noted.items = &note;
    }
    return command;
}

static struct command make_of_suspension(struct fixture *fixture, enum command_kind kind)
{
    struct command command;

    fixture_add_guests(fixture);
    command = fixture_node_command(fixture, COMMAND_HOST_REPORTED, 0);
    command.host_reported = fixture_node(fixture, 0)->host;
    command.host_reported.guest_version = GUEST_VERSION_DISPLAY;
    must(fixture, command);
    command = fixture_lasting_launch(fixture, 1, 0);
    command.launch_authorized.guest.traits.version = GUEST_VERSION_DISPLAY;
    command.launch_authorized.policy.may_suspend = true;
    must(fixture, command);
    fixture_bring_up(fixture, 1);
    if (kind == COMMAND_VM_MEMORY_FOUND) {
        must(fixture, fixture_vm_command(fixture, COMMAND_VM_STOPPED, 1));
        command = fixture_vm_command_at(fixture, COMMAND_RESTART_AUTHORIZED, 1, 0);
        command.actor = fixture_key_id(FIXTURE_ALICE);
        must(fixture, command);
    }
    command = fixture_vm_command(fixture, kind, 1);
    command.vm.saved_generation = fixture_vm(fixture, 1)->granted_generation;
    return command;
}

static struct command make_of_shutdown(struct fixture *fixture, enum command_kind kind)
{
    struct command command;

    fixture_add_guests(fixture);
    must(fixture, fixture_lasting_launch(fixture, 1, 0));
    fixture_bring_up(fixture, 1);
    command = fixture_command(fixture, COMMAND_NODE_CORDONED);
    command.node_cordoned.node = fixture_node_name(0);
    command.node_cordoned.cordoned = true;
    must(fixture, command);
    command = fixture_vm_command(fixture, COMMAND_SHUTDOWN_ANNOUNCED, 1);
    command.actor = fixture_key_id(FIXTURE_OPERATOR);
    command.vm.notice_s = command.vm.grace_ms = 1;
    if (kind == COMMAND_SHUTDOWN_ANNOUNCED) {
        return command;
    }
    must(fixture, command);
    command = fixture_vm_command(fixture, kind, 1);
    command.steady_s = fixture_vm(fixture, 1)->shutdown.at.steady_s;
    if (kind == COMMAND_SHUTDOWN_CANCELLED) {
        command.actor = fixture_key_id(FIXTURE_OPERATOR);
    }
    return command;
}

static struct command make_of_backup(struct fixture *fixture, enum command_kind kind)
{
    static const enum command_kind steps[] = {
        COMMAND_VM_BACKUP_SCHEDULED, COMMAND_VM_BACKUP_REQUESTED, COMMAND_VM_BACKUP_BEGUN,
        COMMAND_VM_BACKUP_FAILED,    COMMAND_VM_BACKUP_REMOVED,   COMMAND_VM_BACKUPS_REVIEWED};
    const enum command_kind last =
        kind == COMMAND_VM_BACKUP_MADE || kind == COMMAND_VM_BACKUP_KEYS_RELEASED
            ? COMMAND_VM_BACKUP_FAILED
            : kind;

    fixture_add_guests(fixture);
    fixture_upgrade(fixture, 0);
    must(fixture, fixture_lasting_launch(fixture, 1, 0));
    fixture_bring_up(fixture, 1);
    for (size_t i = 0; steps[i] != last; i++) {
        must(fixture, fixture_backup_command(fixture, steps[i], 1));
        if (steps[i] == COMMAND_VM_BACKUP_BEGUN) {
            struct command taken =
                fixture_snapshot_command(fixture, COMMAND_SNAPSHOT_TAKEN, 1, 0, "");

            taken.vm.disk = fixture_disk_state(fixture_vm(fixture, 1)->disk.state.writer, 1, true);
            must(fixture, taken);
        }
    }
    return fixture_backup_command(fixture, kind, 1);
}

static struct command make_of_in_place(struct fixture *fixture, enum command_kind kind)
{
    must(fixture, make_of_backup(fixture, COMMAND_VM_BACKUP_SCHEDULED));
    fixture_allow_in_place(fixture, 0);
    if (kind != COMMAND_IN_PLACE_REQUESTED) {
        must(fixture, fixture_in_place_command(fixture, COMMAND_IN_PLACE_REQUESTED, 1));
        must(fixture, fixture_vm_command(fixture, COMMAND_VM_STOPPED, 1));
        must(fixture, fixture_snapshot_command(fixture, COMMAND_SNAPSHOT_TAKEN, 1, 0, ""));
    }
    if (kind == COMMAND_SNAPSHOTS_EXPIRED) {
        must(fixture, fixture_in_place_command(fixture, COMMAND_IN_PLACE_ENDED, 1));
    }
    return fixture_in_place_command(fixture, kind, 1);
}

static struct command make_of_snapshot(struct fixture *fixture, enum command_kind kind)
{
    static const enum command_kind steps[] = {COMMAND_SNAPSHOT_REQUESTED, COMMAND_SNAPSHOT_ASSIGNED,
                                              COMMAND_DISK_TIDIED,        COMMAND_SNAPSHOT_TAKEN,
                                              COMMAND_SNAPSHOT_RESTORED,  COMMAND_RESTORE_CANCELLED,
                                              COMMAND_SNAPSHOT_DELETED};
    const enum command_kind last = kind == COMMAND_SNAPSHOT_FAILED ? COMMAND_SNAPSHOT_TAKEN : kind;

    fixture_add_guests(fixture);
    must(fixture, fixture_storage(fixture, 0, "nas", 0));
    must(fixture, fixture_storage(fixture, 1, "nas", 0));
    must(fixture, fixture_lasting_launch(fixture, 1, 0));
    must(fixture, fixture_vm_command(fixture, COMMAND_VM_STOPPED, 1));
    fixture_expire(fixture, 0);
    for (size_t i = 0; steps[i] != last; i++) {
        must(fixture, fixture_snapshot_command(fixture, steps[i], 1, 1, "a"));
    }
    return fixture_snapshot_command(fixture, kind, 1, 1, "a");
}

static struct command make_of_second_disk(struct fixture *fixture, enum command_kind kind)
{
    static const enum command_kind steps[] = {COMMAND_DISK_ADDED,    COMMAND_ATTACH_FAILED,
                                              COMMAND_DISK_ATTACHED, COMMAND_DISK_DETACHED,
                                              COMMAND_DISK_REMOVED,  COMMAND_SECOND_DISK_ERASED};

    fixture_add_guests(fixture);
    must(fixture, fixture_lasting_launch(fixture, 1, 0));
    fixture_bring_up(fixture, 1);
    for (size_t i = 0; steps[i] != kind; i++) {
        must(fixture, fixture_disk_command(fixture, steps[i], 1, 0, 1));
    }
    return fixture_disk_command(fixture, kind, 1, 0, 1);
}

static struct command make_of_live_detach(struct fixture *fixture, enum command_kind kind)
{
    struct command request;

    must(fixture, make_of_second_disk(fixture, COMMAND_DISK_ADDED));
    must(fixture, fixture_disk_command(fixture, COMMAND_DISKS_OPENED, 1, 0, 1));
    fixture_upgrade(fixture, 0);
    request = fixture_disk_command(fixture, COMMAND_DETACH_REQUESTED, 1, 0, 1);
    request.vm.grace_ms = 1000;
    if (kind == COMMAND_DETACH_REQUESTED) {
        return request;
    }
    must(fixture, request);
    return fixture_disk_command(fixture, kind, 1, 0, 1);
}

static struct command make_of_disk_move(struct fixture *fixture, enum command_kind kind)
{
    must(fixture, make_of_second_disk(fixture, COMMAND_DISK_DETACHED));
    must(fixture, fixture_lasting_launch(fixture, 2, 1));
    fixture_bring_up(fixture, 2);
    fixture_upgrade(fixture, 0);
    fixture_upgrade(fixture, 1);
    if (kind == COMMAND_DISK_MOVE_ENDED) {
        must(fixture, fixture_disk_command(fixture, COMMAND_DISK_MOVE_REQUESTED, 2, 1, 1));
    }
    return fixture_disk_command(fixture, kind, 2, 1, 1);
}

static struct command make_of_pool_move(struct fixture *fixture)
{
    struct command command;

    fixture_add_guests(fixture);
    must(fixture, fixture_lasting_launch(fixture, 1, 0));
    fixture_bring_up(fixture, 1);
    command = fixture_vm_command_at(fixture, COMMAND_VM_STOPPED, 1, 0);
    command.vm.cause = STOP_ENDED;
    must(fixture, command);
    must(fixture, fixture_storage(fixture, 0, "pool", 0));
    fixture_upgrade(fixture, 0);
    command = fixture_vm_command(fixture, COMMAND_DISKS_MOVED_TO_POOL, 1);
    command.actor = fixture_key_id(FIXTURE_ALICE);
    command.vm.move_number = pool_move_number(fixture->registry, fixture_vm(fixture, 1));
    return command;
}

static struct command make_inheritance(struct fixture *fixture)
{
    struct command command;

    fixture_add_guests(fixture);
    must(fixture, fixture_lasting_launch(fixture, 1, 0));
    must(fixture, fixture_vm_command(fixture, COMMAND_VM_STOPPED, 1));
    fixture_expire(fixture, 0);
    command = fixture_node_command(fixture, COMMAND_DISK_INHERITED, fixture_replace(fixture, 0));
    command.vm.disk_id = fixture_vm(fixture, 1)->id;
    return command;
}

static struct command make_finding(struct fixture *fixture)
{
    struct command command;

    must(fixture, fixture_recovery(fixture));
    fixture_register(fixture, 0);
    command = fixture_node_command(fixture, COMMAND_DISK_FOUND, 0);
    command.disk_found = (struct disk_label){.id = fixture_disk_id(1),
                                             .size = FIXTURE_DISK_SIZE,
                                             .name = {"data"},
                                             .customer = fixture_key_id(FIXTURE_ALICE),
                                             .deed = view_string("deed")};
    return command;
}

static struct command make_location(struct fixture *fixture)
{
    struct command command;

    must(fixture, make_finding(fixture));
    fixture_register(fixture, 1);
    command = fixture_node_command(fixture, COMMAND_DISK_LOCATED, 1);
    command.disk_located = (struct disk_location){.id = fixture_disk_id(1)};
    return command;
}

static struct command make_of_health(struct fixture *fixture, enum command_kind kind)
{
    struct command command;

    fixture_add_guests(fixture);
    fixture_host_measures(fixture, 0);
    command = fixture_guest_launch(fixture, 1, 0);
    command.launch_authorized.policy.health =
        (struct health_policy){.rule_count = 1, .rules = {{PROPERTY_RUNTIME, HEALTH_SUSPEND, 1}}};
    must(fixture, command);
    fixture_bring_up(fixture, 1);
    if (kind == COMMAND_HEALTH_WATCHED) {
        return fixture_subscription(fixture, 1, PROPERTY_CPU, 5);
    }
    command = fixture_verdict(fixture, 1, PROPERTY_RUNTIME, VERDICT_UNHEALTHY);
    if (kind == COMMAND_HEALTH_JUDGED) {
        return command;
    }
    must(fixture, command);
    command = fixture_vm_command(fixture, kind, 1);
    command.actor = fixture_key_id(FIXTURE_ALICE);
    if (kind == COMMAND_HEALTH_PROFILED) {
        command.health_profiled.profile =
            (struct added_profile){fixture_digest("profile", 1), fixture_digest("mac", 1)};
    }
    return command;
}

/* A command that would be accepted. */
static struct command make(struct fixture *fixture, enum command_kind kind)
{
    static uint8_t storage[CORE_KEY_SIZE_MAX];
    struct command command = fixture_command(fixture, kind);
    struct fixture_manifest manifest = fixture->manifest;

    switch (kind) {
    case COMMAND_PERIMETER_ADOPTED:
        registry_free(fixture->registry);
        fixture->registry = registry_new();
        documents[0] = fixture_root(0);
        command.perimeter_adopted.root = bytes_view(&documents[0]);
        break;
    case COMMAND_SUCCESSION_APPLIED:
        documents[1] = fixture_succession_document(1);
        documents[2] = fixture_endorsement_document(1, 1600000000, 1);
        command.manifest_applied.succession_count = 1;
        command.manifest_applied.successions[0] = bytes_view(&documents[1]);
        command.manifest_applied.endorsement = bytes_view(&documents[2]);
        documents[0] = fixture_manifest_document(&manifest);
        command.manifest_applied.manifest = bytes_view(&documents[0]);
        break;
    case COMMAND_MANIFEST_APPLIED:
        manifest.version++;
        documents[0] = fixture_manifest_document(&manifest);
        command.manifest_applied.manifest = bytes_view(&documents[0]);
        break;
    case COMMAND_ENDORSEMENT_APPLIED:
        documents[0] = fixture_endorsement_document(1, 1700000000, 1);
        command.manifest_applied.endorsement = bytes_view(&documents[0]);
        break;
    case COMMAND_MEMBER_JOINED:
    case COMMAND_MEMBER_REMOVED:
        command.kind = COMMAND_MEMBER_JOINED;
        command.rests.policy = registry_perimeter(fixture->registry)->member_policy;
        strcpy(command.member_joined.name.text, "tc-1");
        command.member_joined.ek_name = fixture_tpm_name(101);
        command.member_joined.ak_name = fixture_tpm_name(201);
        for (unsigned i = 0; kind == COMMAND_MEMBER_REMOVED && i < 2; i++) {
            command.member_joined.key = fixture_digest("member", i);
            must(fixture, command);
        }
        command.member_joined.key = fixture_digest("member", 9);
        if (kind == COMMAND_MEMBER_REMOVED) {
            command = fixture_command(fixture, kind);
            command.member_removed.raft_id = 1;
        }
        break;
    case COMMAND_USER_ADDED:
    case COMMAND_USER_REMOVED:
        command.kind = COMMAND_USER_ADDED;
        strcpy(command.user_added.name.text, "alice");
        command.user_added.role = USER_CUSTOMER;
        command.user_added.key = fixture_key(1, storage);
        if (kind == COMMAND_USER_REMOVED) {
            must(fixture, command);
            command = fixture_command(fixture, kind);
            strcpy(command.user_removed.name.text, "alice");
        }
        break;
    case COMMAND_NODE_REGISTERED:
        command = fixture_registration(fixture, 0);
        break;
    case COMMAND_NODE_CORDONED:
    case COMMAND_NODE_REVOKED:
    case COMMAND_NODE_QUARANTINED:
    case COMMAND_LEASE_EXPIRED:
        command = fixture_node_command(fixture, kind, 0);
        break;
    case COMMAND_HOST_REPORTED:
        fixture_raise_level(fixture->registry);
        command = fixture_node_command(fixture, kind, 0);
        command.host_reported.memory_size = 1 << 20;
        break;
    case COMMAND_LAUNCH_AUTHORIZED:
        command = fixture_launch(fixture, 1, 0);
        break;
    case COMMAND_RESTART_AUTHORIZED:
    case COMMAND_VM_DELETED:
        fixture_run(fixture, 1, 0);
        must(fixture, fixture_vm_command(fixture, COMMAND_VM_STOPPED, 1));
        command = fixture_vm_command(fixture, kind, 1);
        break;
    case COMMAND_LAUNCHED:
    case COMMAND_GRANT_ISSUED:
        must(fixture, fixture_launch(fixture, 1, 0));
        command = fixture_vm_command(fixture, kind, 1);
        break;
    case COMMAND_KEY_REISSUED:
    case COMMAND_VM_STOP_REQUESTED:
    case COMMAND_VM_STOPPED:
        fixture_run(fixture, 1, 0);
        command = fixture_vm_command(fixture, kind, 1);
        break;
    case COMMAND_GRANT_WITHDRAWN:
        command = fixture_launch(fixture, 1, 0);
        command.launch_authorized.policy.on_quarantine = ON_QUARANTINE_PAUSE;
        must(fixture, command);
        fixture_grant(fixture, 1);
        must(fixture, fixture_vm_command(fixture, COMMAND_LAUNCHED, 1));
        must(fixture, fixture_node_command(fixture, COMMAND_NODE_QUARANTINED, 0));
        command = fixture_vm_command(fixture, kind, 1);
        break;
    case COMMAND_VM_FENCED:
        fixture_run(fixture, 1, 0);
        fixture_expire(fixture, 0);
        command = fixture_vm_command(fixture, kind, 1);
        break;
    case COMMAND_VM_READOPTED:
        fixture_run(fixture, 1, 0);
        fixture_register(fixture, 0);
        command = fixture_vm_command(fixture, kind, 1);
        break;
    case COMMAND_COPY_DESTROYED:
    case COMMAND_RESUMED:
        fixture_run(fixture, 1, 0);
        fixture_migrate(fixture, 1, 1);
        must(fixture, fixture_migration_command(fixture, COMMAND_MIGRATION_DONE, 1, 0));
        fixture_grant(fixture, 1);
        command = fixture_vm_command(fixture, COMMAND_RESUMED, 1);
        if (kind == COMMAND_COPY_DESTROYED) {
            must(fixture, command);
            command = fixture_vm_command_at(fixture, kind, 1, 0);
        }
        break;
    case COMMAND_MIGRATION_AUTHORIZED:
        fixture_run(fixture, 1, 0);
        command = fixture_migration(fixture, 1, 1);
        break;
    case COMMAND_MIGRATION_REPORTED:
        fixture_run(fixture, 1, 0);
        must(fixture, fixture_migration(fixture, 1, 1));
        command = fixture_migration_command(fixture, kind, 1, SIDE_SOURCE);
        break;
    case COMMAND_MIGRATION_DONE:
    case COMMAND_MIGRATION_ABORTED:
        fixture_run(fixture, 1, 0);
        fixture_migrate(fixture, 1, 1);
        command = fixture_migration_command(fixture, kind, 1, SIDE_SOURCE);
        break;
    case COMMAND_OWNERSHIP_REVERTED:
        lose_in_resuming(fixture);
        command = fixture_vm_command(fixture, kind, 1);
        break;
    case COMMAND_TOMBSTONES_PURGED:
        command.tombstones_purged.horizon_s = 5;
        break;
    case COMMAND_REFERENCE_CHUNK: {
        static uint8_t set[FIXTURE_SET_SIZE];
        struct digest digest = fixture_set_digest(0);

        command = fixture_chunk(fixture, &digest, FIXTURE_SET_SIZE, 0, fixture_set(0, set));
        break;
    }
    case COMMAND_HANDED_OVER:
        fixture_raise_level(fixture->registry);
        command.handed_over.epoch = 9;
        command.handed_over.former_seeds = view_string("seeds");
        break;
    case COMMAND_ROLLBACK_SUSPECTED:
        fixture_raise_level(fixture->registry);
        break;
    case COMMAND_BACKUP_FETCHED:
        fixture_raise_level(fixture->registry);
        command.backup_fetched.id = sha256(view_string("backup"));
        break;
    case COMMAND_FACTS_RECALLED: {
        static struct audit_fact fact = {.kind = FACT_MANUAL};

        fixture_raise_level(fixture->registry);
        command.facts_recalled = (struct fact_list){1, &fact};
        break;
    }
    case COMMAND_RECOVERY_ACKNOWLEDGED:
        fixture_raise_level(fixture->registry);
        command.actor = fixture_key_id(FIXTURE_OPERATOR);
        break;
    case COMMAND_RECOVERED:
        command = fixture_recovery(fixture);
        break;
    case COMMAND_VM_RUN_RECALLED:
    case COMMAND_VM_NUMBERS_RECALLED:
        must(fixture, make_of_second_disk(fixture, COMMAND_DISK_ADDED));
        command = fixture_vm_command(fixture, kind, 1);
        command.vm.run.generation = kind == COMMAND_VM_RUN_RECALLED ? 9 : 0;
        command.vm.reboot_number = kind == COMMAND_VM_NUMBERS_RECALLED;
        break;
    case COMMAND_VM_LOCATED:
        fixture_run(fixture, 1, 0);
        must(fixture, fixture_recovery(fixture));
        command = fixture_vm_command(fixture, kind, 1);
        break;
    case COMMAND_NETWORK_ADDED:
    case COMMAND_NETWORK_REMOVED:
        fixture_add_guests(fixture);
        strcpy(command.network_added.name.text, kind == COMMAND_NETWORK_ADDED ? "dmz" : "lan");
        break;
    case COMMAND_QUOTA_SET:
    case COMMAND_QUOTA_REMOVED:
        fixture_add_guests(fixture);
        must(fixture, fixture_quota(fixture, 0, BOUND_VMS, 1));
        break;
    case COMMAND_VM_REBOOT_REQUESTED:
    case COMMAND_VM_REBOOTED:
    case COMMAND_VM_CPU_REPORTED:
    case COMMAND_VM_ALLOWED:
        fixture_add_guests(fixture);
        must(fixture, fixture_guest_launch(fixture, 1, 0));
        fixture_bring_up(fixture, 1);
        must(fixture, fixture_vm_command(fixture, COMMAND_VM_REBOOT_REQUESTED, 1));
        command = fixture_vm_command(fixture, kind, 1);
        command.vm.reboot_number = FIXTURE_NUMBER_FLOOR + 1;
        command.vm.cpu = view_string("AuthenticAMD,aes");
        strcpy(command.vm.allow.text, "none");
        break;
    case COMMAND_POLICY_CHANGED:
        fixture_add_guests(fixture);
        fixture_upgrade(fixture, 0);
        must(fixture, fixture_guest_launch(fixture, 1, 0));
        must(fixture, fixture_vm_command(fixture, COMMAND_VM_STOPPED, 1));
        command = fixture_policy_change(fixture_vm(fixture, 1));
        break;
    case COMMAND_OWNERS_CHANGED:
        fixture_add_guests(fixture);
        must(fixture, fixture_guest_launch(fixture, 1, 0));
        command =
            fixture_owners_change(&fixture_vm(fixture, 1)->disk,
                                  (const enum owner_role[]){OWNER_ADMIN, OWNER_POWER, OWNER_NONE});
        break;
    case COMMAND_KEY_REPLACED:
        fixture_add_guests(fixture);
        command.actor = fixture_key_id(FIXTURE_ALICE);
        command.key_replaced.new_key = fixture_key_id(FIXTURE_BOB);
        break;
    case COMMAND_TEAM_DOCUMENT_SET:
        fixture_add_guests(fixture);
        command.actor = command.team_document.founder = fixture_key_id(FIXTURE_ALICE);
        command.team_document.content = view_string("records");
        break;
    case COMMAND_VM_LABELED:
        fixture_add_guests(fixture);
        must(fixture, fixture_guest_launch(fixture, 1, 0));
        command = fixture_vm_command(fixture, kind, 1);
        command.actor = fixture_key_id(FIXTURE_ALICE);
        command.vm.labels = view_string("labels");
        command.vm.labels_number = 1;
        break;
    case COMMAND_VM_REKEYED:
        fixture_add_guests(fixture);
        must(fixture, fixture_lasting_launch(fixture, 1, 0));
        fixture_bring_up(fixture, 1);
        command = fixture_vm_command(fixture, kind, 1);
        command.actor = fixture_key_id(FIXTURE_ALICE);
        command.vm.rekey_step = REKEY_BEGIN;
        break;
    case COMMAND_VM_RESIZED:
        fixture_add_guests(fixture);
        must(fixture, fixture_guest_launch(fixture, 1, 0));
        fixture_bring_up(fixture, 1);
        command = fixture_vm_command(fixture, COMMAND_VM_STOPPED, 1);
        command.vm.cause = STOP_ENDED;
        must(fixture, command);
        command = fixture_vm_command(fixture, kind, 1);
        command.vm.vcpu_count = 2;
        command.vm.memory_size = UINT64_C(1) << 30;
        break;
    case COMMAND_SHUTDOWN_ANNOUNCED:
    case COMMAND_SHUTDOWN_CANCELLED:
    case COMMAND_SHUTDOWN_BEGUN:
        command = make_of_shutdown(fixture, kind);
        break;
    case COMMAND_VM_SUSPEND_REQUESTED:
    case COMMAND_VM_SUSPEND_FAILED:
    case COMMAND_VM_MEMORY_FOUND:
        command = make_of_suspension(fixture, kind);
        break;
    case COMMAND_DISKS_OPENED:
    case COMMAND_DISKS_NOTED:
    case COMMAND_DISK_ACCEPTED:
    case COMMAND_DISK_RESIZED:
    case COMMAND_DISK_ERASED:
        command = make_of_disk(fixture, kind);
        break;
    case COMMAND_SNAPSHOT_REQUESTED:
    case COMMAND_SNAPSHOT_ASSIGNED:
    case COMMAND_SNAPSHOT_TAKEN:
    case COMMAND_SNAPSHOT_FAILED:
    case COMMAND_SNAPSHOT_DELETED:
    case COMMAND_SNAPSHOT_RESTORED:
    case COMMAND_RESTORE_CANCELLED:
    case COMMAND_DISK_TIDIED:
        command = make_of_snapshot(fixture, kind);
        break;
    case COMMAND_SNAPSHOTS_REQUESTED:
        must(fixture, make_of_second_disk(fixture, COMMAND_DISK_ADDED));
        must(fixture, fixture_disk_command(fixture, COMMAND_DISKS_OPENED, 1, 0, 1));
        command = fixture_disk_command(fixture, kind, 1, 0, 1);
        command.vm.snapshot = (struct core_name){"a"};
        break;
    case COMMAND_VM_BACKUP_SCHEDULED:
    case COMMAND_VM_BACKUP_REQUESTED:
    case COMMAND_VM_BACKUP_BEGUN:
    case COMMAND_VM_BACKUP_KEYS_RELEASED:
    case COMMAND_VM_BACKUP_MADE:
    case COMMAND_VM_BACKUP_FAILED:
    case COMMAND_VM_BACKUP_REMOVED:
    case COMMAND_VM_BACKUPS_REVIEWED:
        command = make_of_backup(fixture, kind);
        break;
    case COMMAND_IN_PLACE_REQUESTED:
    case COMMAND_IN_PLACE_ENDED:
    case COMMAND_SNAPSHOTS_EXPIRED:
        command = make_of_in_place(fixture, kind);
        break;
    case COMMAND_DISK_ADDED:
    case COMMAND_DISK_ATTACHED:
    case COMMAND_ATTACH_FAILED:
    case COMMAND_DISK_DETACHED:
    case COMMAND_DISK_REMOVED:
    case COMMAND_SECOND_DISK_ERASED:
        command = make_of_second_disk(fixture, kind);
        break;
    case COMMAND_DETACH_REQUESTED:
    case COMMAND_DISK_RELEASED:
    case COMMAND_DETACH_FAILED:
        command = make_of_live_detach(fixture, kind);
        break;
    case COMMAND_DISK_MOVE_REQUESTED:
    case COMMAND_DISK_MOVE_ENDED:
        command = make_of_disk_move(fixture, kind);
        break;
    case COMMAND_DISKS_MOVED_TO_POOL:
        command = make_of_pool_move(fixture);
        break;
    case COMMAND_DISK_INHERITED:
        command = make_inheritance(fixture);
        break;
    case COMMAND_DISK_LOCATED:
        command = make_location(fixture);
        break;
    case COMMAND_DISK_FOUND:
        command = make_finding(fixture);
        break;
    case COMMAND_HEALTH_WATCHED:
    case COMMAND_HEALTH_JUDGED:
    case COMMAND_HEALTH_RESUMED:
    case COMMAND_HEALTH_PROFILED:
        command = make_of_health(fixture, kind);
        break;
    case COMMAND_LEVEL_RAISED:
        command.level_raised.level = LEVEL_FIRST + 1;
        break;
    case COMMAND_AUDIT_PRUNED:
        fixture_raise_level(fixture->registry);
        command.audit_pruned.before = command.audit_pruned.export_size = 1;
        command.audit_pruned.export_root = sha256(view_string("root"));
        break;
    case COMMAND_AUDIT_NOTE:
        strcpy(command.audit_note.text, "note");
        break;
    case COMMAND_RENEWAL_BATCH: {
        static struct renewal renewal;
        const struct node *node = fixture_node(fixture, 0);

        renewal = (struct renewal){.registration = node->registration.id,
                                   .number = 1,
                                   .policy = node->policy,
                                   .boot = node->registration.boot};
        renewal.boot.clock_ms += 100;
        command.renewal_batch.count = 1;
        command.renewal_batch.items = &renewal;
        break;
    }
    case COMMAND_SESSION_OPENED:
    case COMMAND_MANIFEST_EXPIRED:
    case COMMAND_KIND_COUNT:
        break;
    }
    return command;
}

static void move_version(struct rests *rests, const char *version)
{
    if (strcmp(version, "manifest") == 0) {
        rests->manifest_version++;
    } else if (strcmp(version, "succession") == 0) {
        rests->succession++;
    } else if (strcmp(version, "epoch") == 0) {
        rests->epoch++;
    } else if (strcmp(version, "registration") == 0) {
        rests->registration += 100;
    } else if (strcmp(version, "renewal") == 0) {
        rests->renewal++;
    } else if (strcmp(version, "policy") == 0) {
        rests->policy.bytes[0] ^= 1;
    } else if (strcmp(version, "generation") == 0) {
        rests->generation--;
    } else if (strcmp(version, "peer-registration") == 0) {
        rests->peer_registration += 100;
    } else if (strcmp(version, "peer-renewal") == 0) {
        rests->peer_renewal++;
    } else {
        rests->peer_policy.bytes[0] ^= 1;
    }
}

struct claim {
    enum command_kind kind;
    const char *version; /* NULL: none moved */
    char name[128];
};

static void claim_holds(void **state)
{
    const struct claim *claim = *state;
    struct fixture fixture;
    struct command command;
    enum refusal_code verdict;
    const char *expected = refusal_name(REFUSAL_NONE);

    fixture_start(&fixture, 2);
    fixture_register(&fixture, 0);
    fixture_register(&fixture, 1);
    command = make(&fixture, claim->kind);
    if (claim->version) {
        move_version(&command.rests, claim->version);
        expected =
            refusal_name(strstr(claim->version, "registration")      ? REFUSAL_REGISTRATION
                         : strcmp(claim->version, "generation") == 0 ? REFUSAL_GENERATION
                                                                     : REFUSAL_STALE_VERSION);
    }
    verdict = fixture_do(&fixture, &command);
    assert_string_equal(refusal_name(verdict), expected);
    fixture_stop(&fixture);
    for (size_t i = 0; i < ARRAY_SIZE(documents); i++) {
        bytes_free(&documents[i]);
    }
}

/* Is the word one of the words? */
static bool names(const char *words, const char *word)
{
    size_t length = strlen(word);

    for (const char *at = words; (at = strstr(at, word)); at += length) {
        if ((at == words || at[-1] == ' ') && (at[length] == ' ' || at[length] == '\0')) {
            return true;
        }
    }
    return false;
}

enum { CLAIM_COUNT_MAX = COMMAND_KIND_COUNT * 11 };

BEFORE_MAIN(add_claims)
{
    static struct claim claims[CLAIM_COUNT_MAX];
    size_t count = 0;

    for (unsigned kind = 0; kind < COMMAND_KIND_COUNT; kind++) {
        claims[count].kind = (enum command_kind)kind;
        (void)snprintf(claims[count].name, sizeof claims[count].name, "%s_is_accepted",
                       command_kind_name((enum command_kind)kind));
        count++;
        for (size_t i = 0; i < ARRAY_SIZE(version_names); i++) {
            if (names(rests_of[kind], version_names[i])) {
                claims[count].kind = (enum command_kind)kind;
                claims[count].version = version_names[i];
                (void)snprintf(claims[count].name, sizeof claims[count].name,
                               "%s_is_refused_when_the_%s_moved",
                               command_kind_name((enum command_kind)kind), version_names[i]);
                count++;
            }
        }
    }
    for (size_t i = 0; i < count; i++) {
        test_add((struct CMUnitTest){
            .name = claims[i].name, .test_func = claim_holds, .initial_state = &claims[i]});
    }
}
