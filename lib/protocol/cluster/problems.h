/*
 * What somebody has to do something about, from what the coordinator answers to people
 * (proto/admin.proto). For a terminal, a page or an alert alike: each problem has a stable code and
 * the next command.
 *
 * Members of older releases say less: what is not known is no problem.
 */
#ifndef TCCP_PROTOCOL_PROBLEMS_H
#define TCCP_PROTOCOL_PROBLEMS_H

#include "lib/base/bytes.h"

#include "proto/admin.pb-c.h"

enum {
    PROBLEM_TEXT_SIZE = 512,
    /* So long before its end the perimeter's documents need somebody: key holders take time. */
    DOCUMENT_ENDS_SOON_S = 14 * 86400,
    REFERENCE_ENDS_SOON_S = 5 * 86400,
};

/* How urgently an operator has to act. The alert rules select problems by it. */
enum severity {
    SEVERITY_NONE,   /* it is intended, or only a VM's owner can fix it */
    SEVERITY_TICKET, /* within a working day */
    SEVERITY_PAGE,   /* now */
};
const char *severity_name(enum severity severity);

/* kind, stable code, severity */
#define PROBLEM_LIST(X)                                                                            \
    X(AUDIT_GAP, "audit-gap", TICKET)                                                              \
    X(BACKUP_OLD, "backup-old", TICKET)                                                            \
    X(CLOCK_WRONG, "clock-wrong", TICKET)                                                          \
    X(CLOCKS_DIFFER, "clocks-differ", TICKET)                                                      \
    X(DATE_WENT_BACK, "date-went-back", TICKET)                                                    \
    X(DEVELOPMENT, "development", NONE)                                                            \
    X(DISK_FILLING, "disk-filling", TICKET)                                                        \
    X(DISK_LOW, "disk-low", PAGE)                                                                  \
    X(DISK_RESERVE, "disk-reserve", PAGE)                                                          \
    X(DISKS_FORGOTTEN, "disks-forgotten", NONE)                                                    \
    X(DISKS_NOT_ERASED, "disks-not-erased", TICKET)                                                \
    X(ENDORSEMENT_ENDED, "endorsement-ended", PAGE)                                                \
    X(ENDORSEMENT_ENDS, "endorsement-ends", TICKET)                                                \
    X(MANIFEST_BEHIND, "manifest-behind", PAGE)                                                    \
    X(MANIFEST_ENDS, "manifest-ends", TICKET)                                                      \
    X(MANIFEST_EXPIRED, "manifest-expired", PAGE)                                                  \
    X(MEMBER_ABSENT, "member-absent", TICKET)                                                      \
    X(MEMBER_AUDIT_BEHIND, "member-audit-behind", TICKET)                                          \
    X(MEMBER_ADDRESS_UNBOUND, "member-address-unbound", TICKET)                                    \
    X(MEMBER_BEHIND, "member-behind", TICKET)                                                      \
    X(MEMBER_BOND_DEGRADED, "member-bond-degraded", TICKET)                                        \
    X(MEMBER_EK_ENDS, "member-ek-ends", TICKET)                                                    \
    X(MEMBER_HANDED_OVER, "member-handed-over", TICKET)                                            \
    X(MEMBER_LEAVING, "member-leaving", TICKET)                                                    \
    X(MEMBER_MIRROR_DEGRADED, "member-mirror-degraded", TICKET)                                    \
    X(MEMBER_REJOINING, "member-rejoining", TICKET)                                                \
    X(MEMBER_SILENT, "member-silent", TICKET)                                                      \
    X(NETWORK_NEARLY_FULL, "network-nearly-full", TICKET)                                          \
    X(NETWORK_WITHOUT_NODE, "network-without-node", TICKET)                                        \
    X(NO_FAILURE_TOLERATED, "no-failure-tolerated", PAGE)                                          \
    X(NO_LEADER, "no-leader", PAGE)                                                                \
    X(NODE_DISK_LOW, "node-disk-low", TICKET)                                                      \
    X(NODES_BOND_DEGRADED, "nodes-bond-degraded", TICKET)                                          \
    X(NODES_DRIVE_FAILED, "nodes-drive-failed", PAGE)                                              \
    X(NODES_EK_END, "nodes-ek-end", TICKET)                                                        \
    X(NODES_EXPIRED, "nodes-expired", TICKET)                                                      \
    X(NODES_MIRROR_DEGRADED, "nodes-mirror-degraded", TICKET)                                      \
    X(NODES_REVOKED, "nodes-revoked", TICKET)                                                      \
    X(NODES_UNMARKED, "nodes-unmarked", TICKET)                                                    \
    X(NODES_UNTRUSTED, "nodes-untrusted", TICKET)                                                  \
    X(RECOVERY_UNREVIEWED, "recovery-unreviewed", TICKET)                                          \
    X(REFERENCE_ENDS, "reference-ends", TICKET)                                                    \
    X(REFERENCES_UNKNOWN, "references-unknown", TICKET)                                            \
    X(STRICT_LAPSED, "strict-lapsed", TICKET)                                                      \
    X(STRICT_MISSING, "strict-missing", TICKET)                                                    \
    X(SEED_FORMER_HOLDERS, "seed-former-holders", TICKET)                                          \
    X(SEED_LOCKED, "seed-locked", TICKET)                                                          \
    X(SEED_REPLACED, "seed-replaced", PAGE)                                                        \
    X(SNAPSHOTS_FAILED, "snapshots-failed", NONE)                                                  \
    X(TPM_UNAVAILABLE, "tpm-unavailable", TICKET)                                                  \
    X(VMS_BACKUP_BLOCKED, "vms-backup-blocked", NONE)                                              \
    X(VMS_BACKUP_FAILED, "vms-backup-failed", NONE)                                                \
    X(VMS_BACKUP_OVERDUE, "vms-backup-overdue", NONE)                                              \
    X(VMS_DISK_REFUSED, "vms-disk-refused", TICKET)                                                \
    X(VMS_DISK_WAITING, "vms-disk-waiting", PAGE)                                                  \
    X(VMS_DOWN, "vms-down", TICKET)                                                                \
    X(VMS_FIREWALL_LOST, "vms-firewall-lost", NONE)                                                \
    X(VMS_HELD, "vms-held", NONE)                                                                  \
    X(VMS_LOST, "vms-lost", NONE)                                                                  \
    X(VMS_NETWORK_PROBLEM, "vms-network-problem", TICKET)                                          \
    X(VMS_NOT_ERASED, "vms-not-erased", TICKET)                                                    \
    X(VMS_PANICKED, "vms-panicked", NONE)                                                          \
    X(VMS_SHUTDOWN_ANNOUNCED, "vms-shutdown-announced", NONE)                                      \
    X(VMS_SOUGHT, "vms-sought", TICKET)                                                            \
    X(VMS_UNCONFIRMED, "vms-unconfirmed", TICKET)                                                  \
    X(VMS_UNHEALTHY, "vms-unhealthy", NONE)                                                        \
    X(VMS_UNKNOWN, "vms-unknown", TICKET)                                                          \
    X(VMS_UNRESPONSIVE, "vms-unresponsive", TICKET)                                                \
    X(VMS_WAITING_FOR_NODE, "vms-waiting-for-node", TICKET)                                        \
    X(VMS_WAITING_FOR_SHARE, "vms-waiting-for-share", NONE)

enum problem_kind {
#define X(kind, code, severity) PROBLEM_##kind,
    PROBLEM_LIST(X)
#undef X
        PROBLEM_KIND_COUNT
};
const char *problem_code(enum problem_kind kind);
enum severity problem_severity(enum problem_kind kind);

struct problem {
    enum problem_kind kind;
    enum severity severity;
    const char *code;             /* stable: "member-silent" */
    const char *subject;          /* which member, network or reference set, or "" */
    char text[PROBLEM_TEXT_SIZE]; /* what is wrong */
    char next[PROBLEM_TEXT_SIZE]; /* what to do */
};

typedef void (*problem_found)(void *argument, const struct problem *problem);

/* members: of the leader, or as the status has them. Each problem lasts for the call of `found`. */
void problems_find(const Tccp__StatusReply *status, const Tccp__MembersReply *members,
                   problem_found found, void *argument);
/* Enforced reference sets that expire soon or have expired. NULL: the leader did not list them. */
void problems_find_in_references(const Tccp__ReferencesReply *references, problem_found found,
                                 void *argument);
/* The same for one of those sets. */
void problems_find_in_reference(const Tccp__ReferencesReply *references,
                                const Tccp__ReferenceStatus *set, problem_found found,
                                void *argument);

/* How many voters there are and how many of them are not known to be silent or behind; how many
 * may fail now before nothing is decided any more. */
struct quorum {
    unsigned voters, answering, tolerance;
};
struct quorum quorum_of(const Tccp__MembersReply *members);

#endif
