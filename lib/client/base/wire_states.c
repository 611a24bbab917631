/* The functions of wire.h that read the states of VMs, disks, nodes and users. */
#include "lib/client/base/wire.h"

#include "lib/protocol/cluster/member_status.h"
#include "lib/protocol/types/disk_state.h"

#include <string.h>

enum wire_vm_state wire_vm_state_of(const char *name)
{
    static const char *const names[] = {
        [WIRE_VM_LAUNCHING] = "launching", [WIRE_VM_RUNNING] = "running",
        [WIRE_VM_MIGRATING] = "migrating", [WIRE_VM_PAUSED] = "paused",
        [WIRE_VM_STOPPED] = "stopped",     [WIRE_VM_LOST] = "lost",
        [WIRE_VM_DELETED] = "deleted",     [WIRE_VM_RESUMING] = "resuming",
    };

    return wire_name_index(names, ARRAY_SIZE(names), name);
}

bool wire_detail_is_quarantine(const Tccp__VmStatus *vm)
{
    if (*vm->cause) {
        return strcmp(vm->cause, "quarantine") == 0;
    }
    return view_begins_with(view_string(vm->detail), "quarantine of node ") ||
           view_begins_with(view_string(vm->detail), "revocation of node ");
}

bool wire_detail_is_unconfirmed(const Tccp__VmStatus *vm)
{
    return strcmp(vm->cause, "unconfirmed") == 0;
}

bool wire_run_is_in_doubt(const Tccp__VmStatus *vm)
{
    return *vm->run_condition || wire_detail_is_unconfirmed(vm);
}

enum wire_disk_condition wire_disk_condition_of(const char *name)
{
    static const char *const names[] = {
        [WIRE_DISK_WAITS_FOR_NODE] = "waits-for-node",
        [WIRE_DISK_NODE_GONE] = "node-gone",
        [WIRE_DISK_WAITS_FOR_DISK] = "waits-for-disk",
        [WIRE_DISK_ATTACHING] = "attaching",
        [WIRE_DISK_DETACHING] = "detaching",
        [WIRE_DISK_GROWING] = "growing",
        [WIRE_DISK_ERASING] = "erasing",
        [WIRE_DISK_MOVING] = "moving",
        [WIRE_DISK_RESTORING] = "restoring",
        [WIRE_DISK_TAKING_SNAPSHOT] = "taking-snapshot",
        [WIRE_DISK_SNAPSHOT_FAILED] = "snapshot-failed",
    };

    if (view_begins_with(view_string(name), "disk-")) {
        return WIRE_DISK_REFUSED;
    }
    return wire_name_index(names, ARRAY_SIZE(names), name);
}

enum wire_suspension wire_suspension_of(const char *name)
{
    static const char *const names[] = {
        [WIRE_SUSPENSION_SAVING] = "saving",
        [WIRE_SUSPENSION_SAVED] = "saved",
        [WIRE_SUSPENSION_LOADING] = "loading",
    };

    return wire_name_index(names, ARRAY_SIZE(names), name);
}

enum wire_shutdown wire_shutdown_of(const char *name)
{
    static const char *const names[] = {
        [WIRE_SHUTDOWN_DUE] = "due",
        [WIRE_SHUTDOWN_DEFERRED] = "deferred",
        [WIRE_SHUTDOWN_BEGUN] = "begun",
    };

    return wire_name_index(names, ARRAY_SIZE(names), name);
}

enum wire_snapshot_state wire_snapshot_state_of(const char *name)
{
    static const char *const names[] = {
        [WIRE_SNAPSHOT_TAKING] = "taking",
        [WIRE_SNAPSHOT_READY] = "ready",
        [WIRE_SNAPSHOT_FAILED] = "failed",
    };

    return wire_name_index(names, ARRAY_SIZE(names), name);
}

enum wire_boot_condition wire_boot_condition_of(const char *name)
{
    static const char *const names[] = {
        [WIRE_BOOT_RESET_LOOP] = "reset-loop",
        [WIRE_BOOT_SILENT] = "silent",
    };

    return wire_name_index(names, ARRAY_SIZE(names), name);
}

enum wire_node_state wire_node_state_of(const char *name)
{
    static const char *const names[] = {
        [WIRE_NODE_LIVE] = "live",
        [WIRE_NODE_GOOD] = "good",
        [WIRE_NODE_REFUSED] = "refused",
        [WIRE_NODE_REVOKED] = "revoked",
        [WIRE_NODE_NEVER_SEEN] = "never-seen",
    };

    return wire_name_index(names, ARRAY_SIZE(names), name);
}

enum health_verdict wire_verdict_of(const char *name)
{
    enum health_verdict verdict = VERDICT_COUNT - 1;

    while (verdict != VERDICT_NONE && strcmp(name, health_verdict_name(verdict)) != 0) {
        verdict--;
    }
    return verdict;
}

enum health_response wire_health_response_of(const char *name)
{
    enum health_response response = HEALTH_RESPONSE_COUNT - 1;

    while (response != HEALTH_IGNORE && strcmp(name, health_response_name(response)) != 0) {
        response--;
    }
    return response;
}

enum health_property wire_property_of(const char *name)
{
    enum health_property property;

    return health_property_by_name(name, &property) ? property : PROPERTY_COUNT;
}

enum certificate_role wire_user_role_of(const char *name)
{
    static const enum certificate_role roles[] = {ROLE_CUSTOMER, ROLE_OPERATOR, ROLE_AUDITOR};

    for (size_t i = 0; i < ARRAY_SIZE(roles); i++) {
        if (strcmp(name, certificate_role_name(roles[i])) == 0) {
            return roles[i];
        }
    }
    return ROLE_NONE;
}

bool wire_member_answers(const Tccp__MemberStatus *member)
{
    return wire_contact_of(member->contact) == WIRE_CONTACT_ANSWERS;
}

const char *wire_disk_refusal_words(const char *detail, const char *condition)
{
    /* A disk's name cannot contain a colon. */
    const char *at = detail + strcspn(detail, ":");

    at += strspn(at, ": ");
    if (!view_begins_with(view_string(at), condition)) {
        return detail;
    }
    at += strlen(condition);
    return at + strspn(at, ": ");
}

bool wire_lacks_joint_snapshots(const Tccp__SnapshotStatus *snapshot)
{
    return wire_snapshot_state_of(snapshot->state) == WIRE_SNAPSHOT_FAILED &&
           strstr(snapshot->detail, DISK_NO_JOINT_SNAPSHOTS);
}

bool wire_refuses_joint_snapshots(const struct refusal *refusal)
{
    return refusal->code == REFUSAL_LEVEL || refusal->code == REFUSAL_VERSION ||
           (refusal->code == REFUSAL_NO_PLACEMENT &&
            strstr(refusal->detail, DISK_NO_JOINT_SNAPSHOTS));
}
