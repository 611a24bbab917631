/*
 * Converts the names and sentences in the coordinator's responses (proto/admin.proto) to enums, so
 * that the rest of tccpctl makes no decision by comparing text. Pure.
 *
 * Invariant: text that is not known here converts to a value such as ..._OTHER or ..._NONE, and is
 * never an error, because a newer member may send it. Each enum of this file lists only the values
 * that tccpctl acts on. To show a state, print the original text.
 */
#ifndef TCCP_CLIENT_WIRE_H
#define TCCP_CLIENT_WIRE_H

#include "lib/base/refusal.h"
#include "lib/crypto/x509.h"
#include "lib/health/verdict.h"

#include "proto/admin.pb-c.h"

#include <stdbool.h>

/* VmStatus.state. */
enum wire_vm_state {
    WIRE_VM_OTHER,
    WIRE_VM_LAUNCHING,
    WIRE_VM_RUNNING,
    WIRE_VM_MIGRATING,
    WIRE_VM_PAUSED,
    WIRE_VM_RESUMING,
    WIRE_VM_STOPPED,
    WIRE_VM_LOST,
    WIRE_VM_DELETED,
};
enum wire_vm_state wire_vm_state_of(const char *name);

/* Whether VmStatus.detail gives the quarantine or revocation of the VM's node as the cause. */
bool wire_detail_is_quarantine(const Tccp__VmStatus *vm);
/* Whether it says that a running VM's node is silent or no longer trusted. */
bool wire_detail_is_unconfirmed(const Tccp__VmStatus *vm);
/* The VM is listed as running, but it is unconfirmed or hangs. Its detail says which. */
bool wire_run_is_in_doubt(const Tccp__VmStatus *vm);

/* VmStatus.suspension. */
enum wire_suspension {
    WIRE_SUSPENSION_NONE,
    WIRE_SUSPENSION_SAVING,
    WIRE_SUSPENSION_SAVED,
    WIRE_SUSPENSION_LOADING,
};
enum wire_suspension wire_suspension_of(const char *name);

/* VmStatus.shutdown. */
enum wire_shutdown {
    WIRE_SHUTDOWN_OTHER,
    WIRE_SHUTDOWN_DUE,
    WIRE_SHUTDOWN_DEFERRED,
    WIRE_SHUTDOWN_BEGUN,
};
enum wire_shutdown wire_shutdown_of(const char *name);

/* VmStatus.disk_condition and LastingDisk.condition. */
enum wire_disk_condition {
    WIRE_DISK_OTHER,
    WIRE_DISK_WAITS_FOR_NODE,
    WIRE_DISK_NODE_GONE,
    WIRE_DISK_WAITS_FOR_DISK,
    WIRE_DISK_ATTACHING,
    WIRE_DISK_DETACHING,
    WIRE_DISK_GROWING,
    WIRE_DISK_ERASING,
    WIRE_DISK_MOVING,
    WIRE_DISK_RESTORING,
    WIRE_DISK_TAKING_SNAPSHOT,
    WIRE_DISK_SNAPSHOT_FAILED,
    WIRE_DISK_REFUSED, /* the name of a refusal, such as "disk-older" */
};
enum wire_disk_condition wire_disk_condition_of(const char *name);

/* SnapshotStatus.state. */
enum wire_snapshot_state {
    WIRE_SNAPSHOT_OTHER,
    WIRE_SNAPSHOT_TAKING,
    WIRE_SNAPSHOT_READY,
    WIRE_SNAPSHOT_FAILED,
};
enum wire_snapshot_state wire_snapshot_state_of(const char *name);

/* VmStatus.boot_condition. */
enum wire_boot_condition {
    WIRE_BOOT_OTHER,
    WIRE_BOOT_RESET_LOOP,
    WIRE_BOOT_SILENT,
};
enum wire_boot_condition wire_boot_condition_of(const char *name);

/* NodeStatus.state and NodeStatus.verdict. */
enum wire_node_state {
    WIRE_NODE_OTHER,
    WIRE_NODE_LIVE,
    WIRE_NODE_GOOD,
    WIRE_NODE_REFUSED,
    WIRE_NODE_REVOKED,
    WIRE_NODE_NEVER_SEEN,
};
enum wire_node_state wire_node_state_of(const char *name);

/* VmStatus.health and VmStatus.health_response. */
enum health_verdict wire_verdict_of(const char *name);
enum health_response wire_health_response_of(const char *name);

/* The name of a health property. An unknown one is PROPERTY_COUNT. */
enum health_property wire_property_of(const char *name);

/* UserStatus.role: ROLE_CUSTOMER, ROLE_OPERATOR or ROLE_AUDITOR. */
enum certificate_role wire_user_role_of(const char *name);

/* Whether MemberStatus.contact says that the member answers the leader. */
bool wire_member_answers(const Tccp__MemberStatus *member);

/* The values of Failure.reason that are about the leadership, and are not names of refusals. */
enum wire_failure {
    WIRE_FAILURE_OTHER,
    WIRE_FAILURE_NOT_LEADER,
    WIRE_FAILURE_NO_QUORUM,
    WIRE_FAILURE_OUTCOME_UNKNOWN,
};
enum wire_failure wire_failure_of(const char *reason);

/*
 * A few causes share a refusal code. Current members name them in Failure.cause, which
 * wire_refusal_of() keeps as the subject of the finding. Older ones differ only in their wording.
 */
enum wire_cause {
    WIRE_CAUSE_OTHER,
    WIRE_CAUSE_MEMBER_REPLACED,     /* the undeclared replacement is of a member, not of a node */
    WIRE_CAUSE_MIGRATION_FORBIDDEN, /* by the VM's policy */
    WIRE_CAUSE_RESTART_FORBIDDEN,   /* by the VM's policy */
    WIRE_CAUSE_POLICY_UNKNOWN,      /* the member does not know a field of the VM's policy */
    WIRE_CAUSE_CPU_LACKING,         /* nodes lack the vendor or features of the guest's CPU */
    WIRE_CAUSE_TRANSIENT, /* a node is finishing an earlier step, or has just registered again */
};
enum wire_cause wire_cause_of(const struct refusal *refusal);

/*
 * The node's own words in a VM's detail of the form "its disk NAME: CONDITION: WORDS". Returns the
 * whole detail if it has another form.
 */
const char *wire_disk_refusal_words(const char *detail, const char *condition);

/* Whether a snapshot failed because its node is too old to snapshot several disks at once. */
bool wire_lacks_joint_snapshots(const Tccp__SnapshotStatus *snapshot);
/* Whether snapshots of several disks were refused because the members or the node are too old. */
bool wire_refuses_joint_snapshots(const struct refusal *refusal);

/*
 * The refusal that a Failure stands for, with the code that a current member would have sent in
 * answer to a request of the kind `asked`. The code is REFUSAL_CODE_COUNT if the name is unknown.
 */
struct refusal wire_refusal_of(const Tccp__Failure *failure, Tccp__AdminRequest__KindCase asked);

#endif
