#include "lib/protocol/cluster/problems.h"

#include "lib/attest/ek_certificate.h"
#include "lib/base/format.h"
#include "lib/base/protobuf.h"
#include "lib/base/refusal.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/protocol/cluster/member_status.h"

#include <stdio.h>
#include <string.h>

/* Nobody can log in to a closed host. */
#define BACKUP_REMEDY "`tccpctl vm list` names them, and `tccpctl vm backup schedule NAME` says why"
#define OR_HOST_LOG " (for a closed host, `tccpctl host log HOST`)"
#define OR_HOST_STATUS " (for a closed host, see `tccpctl host status HOST`)"
#define OR_RELAY " (for a closed one, with --addr relay:HOST)"

#define FREE_SPACE_REMEDY                                                                          \
    "free some space for its state directory, or run `tccpctl audit export --out FILE` and "       \
    "`tccpctl audit prune FILE`"

static const struct {
    const char *code;
    enum severity severity;
} kinds[PROBLEM_KIND_COUNT] = {
#define X(kind, code, severity) {code, SEVERITY_##severity},
    PROBLEM_LIST(X)
#undef X
};

const char *problem_code(enum problem_kind kind)
{
    return kinds[kind].code;
}

enum severity problem_severity(enum problem_kind kind)
{
    return kinds[kind].severity;
}

const char *severity_name(enum severity severity)
{
    static const char *const names[] = {
        [SEVERITY_NONE] = "none", [SEVERITY_TICKET] = "ticket", [SEVERITY_PAGE] = "page"};

    return names[severity];
}

struct finder {
    const Tccp__StatusReply *status;
    problem_found found;
    void *argument;
};

/* `next` is written as it is. build-aux/code-tables builds docs/reference/problem-codes.md from the
 * calls of this function, so `kind`, `next` and `format` have to be constants. */
PRINTF_LIKE(5, 6)
static void tell(const struct finder *finder, enum problem_kind kind, const char *subject,
                 const char *next, const char *format, ...)
{
    struct problem problem = {.kind = kind,
                              .code = problem_code(kind),
                              .severity = problem_severity(kind),
                              .subject = subject};

    FORMAT_ARGUMENTS(problem.text, sizeof problem.text, format);
    (void)snprintf(problem.next, sizeof problem.next, "%s", next);
    finder->found(finder->argument, &problem);
}

/* Of a time that a member said. */
static void time_said_print(uint64_t time_s, char ret_text[TIME_TEXT_SIZE])
{
    time_print(time_s <= TIME_TEXT_MAX_S ? time_s : 0, ret_text);
}

/* --- members --- */

struct quorum quorum_of(const Tccp__MembersReply *members)
{
    struct quorum quorum = {0};
    unsigned majority;

    for (size_t i = 0; members && i < members->n_members; i++) {
        const Tccp__MemberStatus *member = members->members[i];
        const enum wire_contact contact = wire_contact_of(member->contact);

        if (wire_role_of(member->role) == WIRE_ROLE_VOTER) {
            quorum.voters++;
            quorum.answering += contact != WIRE_CONTACT_SILENT && contact != WIRE_CONTACT_BEHIND;
        }
    }
    majority = quorum.voters / 2 + 1;
    quorum.tolerance = quorum.answering > majority ? quorum.answering - majority : 0;
    return quorum;
}

/* "40 days", for people. */
static void duration_print(uint64_t duration_s, char *ret_text, size_t size)
{
    static const struct {
        const char *name;
        unsigned length_s;
    } units[] = {{"days", 86400}, {"hours", 3600}, {"minutes", 60}, {"seconds", 1}};
    size_t i = 0;

    while (i + 1 < ARRAY_SIZE(units) && duration_s < 2 * (uint64_t)units[i].length_s) {
        i++;
    }
    (void)snprintf(ret_text, size, "%llu %s",
                   (unsigned long long)((duration_s + units[i].length_s / 2) / units[i].length_s),
                   units[i].name);
}

static void look_at_condition(const struct finder *finder, const Tccp__MemberStatus *member)
{
    uint64_t ahead_s = (uint64_t)member->clock_ahead_s;
    uint64_t off_s = member->clock_ahead_s < 0 ? 0 - ahead_s : ahead_s;
    char duration[32], end[TIME_TEXT_SIZE];

    if (wire_contact_of(member->contact) == WIRE_CONTACT_BEHIND) {
        tell(finder, PROBLEM_MEMBER_BEHIND, member->name,
             "check its disk, and that the leader can reach its `raft_address`",
             "member %s answers but does not replicate, so it does not count", member->name);
    }
    if (member->address_unbound) {
        tell(finder, PROBLEM_MEMBER_ADDRESS_UNBOUND, member->name,
             "give the machine that address before tcd restarts; `journalctl -u tcd`" OR_HOST_LOG
             " shows the error",
             "member %s cannot listen on its address in the manifest", member->name);
    }
    if (member->disk_low) {
        tell(finder, PROBLEM_DISK_LOW, member->name, FREE_SPACE_REMEDY,
             "member %s cannot lead: %llu MiB are left on its disk", member->name,
             (unsigned long long)(member->disk_free >> 20));
    } else if (member->disk_in_reserve) {
        tell(
            finder, PROBLEM_DISK_RESERVE, member->name, FREE_SPACE_REMEDY,
            "member %s has only its reserve of disk space left (%llu MiB); without a majority that "
            "has more, only essential changes are accepted",
            member->name, (unsigned long long)(member->disk_free >> 20));
    } else if (member->disk_filling) {
        tell(finder, PROBLEM_DISK_FILLING, member->name, FREE_SPACE_REMEDY,
             "the disk of member %s is filling up: %llu MiB are left", member->name,
             (unsigned long long)(member->disk_free >> 20));
    }
    if (member->mirror_degraded) {
        tell(finder, PROBLEM_MEMBER_MIRROR_DEGRADED, member->name,
             "`tccpctl host status NAME` names the drive to replace, or shows the rebuild's "
             "progress",
             "the mirror of member %s has only one complete drive", member->name);
    }
    if (member->bond_degraded) {
        tell(finder, PROBLEM_MEMBER_BOND_DEGRADED, member->name,
             "look for the NIC in /proc/net/bonding on that machine" OR_HOST_STATUS,
             "a bond of member %s has lost a link", member->name);
    }
    if (member->clock_wrong) {
        duration_print(off_s, duration, sizeof duration);
        tell(finder, PROBLEM_CLOCK_WRONG, member->name,
             "set that machine's clock with `timedatectl`" OR_HOST_STATUS,
             "the clock of member %s is %s %s", member->name, duration,
             member->clock_ahead_s < 0 ? "behind" : "ahead");
    }
    if (member->reported && !member->tpm_well) {
        tell(finder, PROBLEM_TPM_UNAVAILABLE, member->name,
             "`journalctl -u tcd`" OR_HOST_LOG " on that machine says why",
             "the TPM of member %s does not work, so it cannot register any host", member->name);
    }
    if (member->ek_needs_decision) {
        time_said_print(member->ek_not_after_s, end);
        tell(finder, PROBLEM_MEMBER_EK_ENDS, member->name, EK_EXPIRED_REMEDY,
             "the EK certificate of member %s is valid until %s: after that it cannot join again",
             member->name, end);
    }
}

static void look_at_audit_log(const struct finder *finder, const Tccp__MembersReply *members,
                              const Tccp__MemberStatus *member)
{
    for (size_t i = 0; i < members->n_members; i++) {
        const Tccp__MemberStatus *other = members->members[i];

        if (other->reported && other->audit_missing < member->audit_missing) {
            tell(finder, PROBLEM_MEMBER_AUDIT_BEHIND, member->name,
                 "replace no other member until it has fetched them; it must be able to reach "
                 "their `address`",
                 "member %s lacks entries of the audit log that %s has", member->name, other->name);
            return;
        }
    }
}

static void look_at_members(const struct finder *finder, const Tccp__MembersReply *members)
{
    struct quorum quorum = quorum_of(members);
    char since[TIME_TEXT_SIZE];

    for (size_t i = 0; i < members->n_members; i++) {
        const Tccp__MemberStatus *member = members->members[i];

        if (member->leaving) {
            tell(finder, PROBLEM_MEMBER_LEAVING, member->name,
                 "keep it running: it is removed as soon as a majority of the others replicates",
                 "member %s is no longer in the manifest, but still votes", member->name);
        } else if (wire_contact_of(member->contact) == WIRE_CONTACT_SILENT) {
            time_said_print(member->silent_since_s, since);
            tell(finder, PROBLEM_MEMBER_SILENT, member->name,
                 "run `systemctl status tcd` on that machine" OR_HOST_STATUS
                 "; if its disk is lost, it rejoins automatically",
                 "member %s has not answered since %s", member->name, since);
        } else if (wire_role_of(member->role) == WIRE_ROLE_ABSENT) {
            tell(finder, PROBLEM_MEMBER_ABSENT, member->name,
                 "start that member, with the bundle from `tccpctl perimeter show --out FILE`",
                 "member %s has not joined", member->name);
        } else {
            look_at_condition(finder, member);
            look_at_audit_log(finder, members, member);
        }
    }
    if (members->audit_lost > 0) {
        tell(
            finder, PROBLEM_AUDIT_GAP, "",
            "run `tccpctl audit import FILE` with each export, the newest first; if none has them, "
            "`tccpctl audit prune FILE` with a new export gives them up",
            "no member that answers has some entries of the audit log (%llu)",
            (unsigned long long)members->audit_lost);
    }
    if (finder->status->date_changed_at_s) {
        tell(finder, PROBLEM_DATE_WENT_BACK, "",
             "check each member's clock with `timedatectl`" OR_HOST_STATUS
             "; this is reported for a day",
             "the coordinator's date went back or stood still, so it was or is wrong");
    }
    if (members->clocks_differ) {
        tell(finder, PROBLEM_CLOCKS_DIFFER, "",
             "check each clock with `timedatectl`" OR_HOST_STATUS,
             "the members' clocks differ, and too few agree to tell whose is wrong");
    }
    if (quorum.voters >= 3 && quorum.tolerance == 0 && *finder->status->leader) {
        tell(finder, PROBLEM_NO_FAILURE_TOLERATED, "", "bring back the members that do not answer",
             "%u of %u members answer: if one more fails, the coordinator stops working",
             quorum.answering, quorum.voters);
    }
}

/* --- the perimeter's documents --- */

static bool is_past(const Tccp__StatusReply *status, uint64_t time_s)
{
    return time_s != 0 && time_s < status->now_s;
}

static bool is_waiting(const Tccp__StatusReply *status)
{
    return wire_phase_of(status->phase) == WIRE_PHASE_ENDORSEMENT_EXPIRED;
}

/* Has the endorsement that the member shows expired? Then nobody reaches it over the network. */
static bool is_cut_off(const Tccp__StatusReply *status)
{
    return is_past(status, status->endorsement_not_after_s) &&
           (!status->own || status->own->endorsement_not_after_s < status->now_s);
}

static void look_at_endorsement(const struct finder *finder)
{
    const Tccp__StatusReply *status = finder->status;
    char end[TIME_TEXT_SIZE];

    time_said_print(status->endorsement_not_after_s, end);
    if (is_waiting(status) && !is_cut_off(status)) {
        tell(finder, PROBLEM_CLOCK_WRONG, status->member,
             "set that machine's clock with `timedatectl`" OR_HOST_STATUS,
             "by the clock of member %s, its endorsement is not valid yet", status->member);
    } else if (is_cut_off(status)) {
        tell(finder, PROBLEM_ENDORSEMENT_ENDED, "",
             "check the clock, then " ENDORSEMENT_EXPIRED_REMEDY
             ". If the others were renewed already, this member only needs their bundle (`tccpctl "
             "perimeter show --out FILE`)",
             "the endorsement ended at %s", end);
    } else if (is_past(status, status->endorsement_not_after_s)) {
        tell(finder, PROBLEM_ENDORSEMENT_ENDED, "",
             "give a majority of the members that bundle, then run "
             "`tccpctl perimeter apply --endorsement FILE`, with the next manifest if that has "
             "expired too",
             "the endorsement ended at %s; the next one is in this member's bundle, but nodes "
             "cannot register until it is applied",
             end);
    } else if (status->endorsement_not_after_s &&
               status->endorsement_not_after_s < status->now_s + DOCUMENT_ENDS_SOON_S) {
        tell(finder, PROBLEM_ENDORSEMENT_ENDS, "",
             "get a challenge from a key holder (`tccpctl ete challenge`), run `tccpctl cluster "
             "request --challenge HEX`, and follow the steps that it prints",
             "the endorsement expires at %s", end);
    }
}

static void look_at_expired_manifest(const struct finder *finder)
{
    if (is_cut_off(finder->status)) {
        tell(finder, PROBLEM_MANIFEST_EXPIRED, "",
             "run `tccpctl perimeter edit MANIFEST --validity 365d`, sign it (`tccpctl ete sign "
             "MANIFEST --key KEY`), and use it in each step "
             "that renews the endorsement",
             "the manifest has expired, and so has the endorsement");
    } else {
        tell(finder, PROBLEM_MANIFEST_EXPIRED, "",
             "run `tccpctl perimeter edit MANIFEST --validity 365d`, sign it (`tccpctl ete sign "
             "MANIFEST --key KEY`), then run `tccpctl "
             "perimeter apply SIGNED`",
             "the manifest has expired, which blocks new nodes, launches, restarts and migrations");
    }
}

static void look_at_documents(const struct finder *finder)
{
    const Tccp__StatusReply *status = finder->status;
    uint64_t soon_s = status->now_s + DOCUMENT_ENDS_SOON_S;
    char end[TIME_TEXT_SIZE];

    if (status->manifest_version < status->manifest_version_min) {
        tell(
            finder, PROBLEM_MANIFEST_BEHIND, "",
            "apply that version or a newer one with `tccpctl perimeter apply SIGNED`",
            "nobody can register: the member that was recovered lacks version %llu of the manifest",
            (unsigned long long)status->manifest_version_min);
    } else if (status->manifest_expired || is_past(status, status->manifest_not_after_s)) {
        look_at_expired_manifest(finder);
    } else if (status->manifest_not_after_s && status->manifest_not_after_s < soon_s) {
        time_said_print(status->manifest_not_after_s, end);
        tell(finder, PROBLEM_MANIFEST_ENDS, "",
             "run `tccpctl perimeter edit MANIFEST --validity 365d`, sign it (`tccpctl ete sign "
             "MANIFEST --key KEY`), then run `tccpctl "
             "perimeter apply SIGNED`",
             "the manifest expires at %s", end);
    }
    look_at_endorsement(finder);
}

/* A recovery loses data, so it is named only where nothing else explains the missing leader. */
static void look_at_leader(const struct finder *finder)
{
    const Tccp__StatusReply *status = finder->status;
    const Tccp__OwnState *own = status->own;
    const bool is_rejoining = own && *own->rejoin_reason;

    if (is_rejoining && own->seed_locked) {
        tell(finder, PROBLEM_SEED_LOCKED, status->member,
             "keep its state directory, and reboot it into the approved boot that it last ran in; "
             "the coordinator resumes when a majority is back (docs/operate/emergencies.md)",
             "the state of member %s is intact, but %s", status->member, own->rejoin_reason);
    } else if (is_rejoining) {
        tell(finder, PROBLEM_MEMBER_REJOINING, status->member,
             "it rejoins by itself while another member leads; `journalctl -u tcd`" OR_HOST_LOG
             " shows its attempts",
             "member %s cannot continue from its state: %s", status->member, own->rejoin_reason);
    }
    if (*status->leader) {
        return;
    }
    if (wire_phase_of(status->phase) == WIRE_PHASE_EMPTY) {
        tell(finder, PROBLEM_NO_LEADER, "",
             "it joins by itself while another member leads. Only if all members are empty, run "
             "`tccpctl cluster recover --backup FILE` for a lost cluster, or `tccpctl cluster "
             "bootstrap` for a new one",
             "this member has no state, so it knows no leader");
    } else if (wire_phase_of(status->phase) == WIRE_PHASE_AWAITING_ENDORSEMENT) {
        tell(finder, PROBLEM_NO_LEADER, "",
             "have its request endorsed, and repeat the command that wrote it with --endorsement "
             "FILE",
             "this member has made a seed, and waits for its endorsement");
    } else if (is_rejoining || is_cut_off(status) || is_waiting(status)) {
        tell(finder, PROBLEM_NO_LEADER, "",
             "`tccpctl cluster status` on each other member" OR_RELAY " shows its state",
             "this member cannot take part in the coordinator, so it knows no leader");
    } else {
        tell(finder, PROBLEM_NO_LEADER, "",
             "a majority of the members must be running and connected: `tccpctl cluster status` on "
             "each" OR_RELAY " says what it needs; use `tccpctl cluster recover` only if a "
             "majority is lost for good",
             "no member leads");
    }
}

/* --- nodes and VMs --- */

static void look_at_nodes(const struct finder *finder)
{
    const Tccp__StatusReply *status = finder->status;

    if (status->nodes_untrusted) {
        tell(finder, PROBLEM_NODES_UNTRUSTED, "",
             "for operators, `tccpctl node list` names them, `tccpctl node explain NAME` says why",
             "nodes are not trusted (%u)", status->nodes_untrusted);
    }
    if (status->nodes_expired) {
        tell(finder, PROBLEM_NODES_EXPIRED, "",
             "for operators, `tccpctl node list` names them; run `systemctl status tccp-launcher "
             "nodeagent` on each" OR_HOST_STATUS,
             "nodes have lost their leases (%u)", status->nodes_expired);
    }
    if (status->nodes_drive_failed) {
        tell(
            finder, PROBLEM_NODES_DRIVE_FAILED, "",
            "for operators, `tccpctl node list` names them; look for `drive-failed` in `journalctl "
            "-u tccp-launcher -u nodeagent`" OR_HOST_STATUS,
            "nodes cannot write to their drives, and are given no VMs (%u)",
            status->nodes_drive_failed);
    }
    if (status->nodes_mirror_degraded) {
        tell(finder, PROBLEM_NODES_MIRROR_DEGRADED, "",
             "for operators, `tccpctl node list` names them; `tccpctl host status NAME` names the "
             "drive to replace, or shows the rebuild's progress",
             "nodes have a mirror with only one complete drive (%u)",
             status->nodes_mirror_degraded);
    }
    if (status->nodes_bond_degraded) {
        tell(finder, PROBLEM_NODES_BOND_DEGRADED, "",
             "for operators, `tccpctl node list` names them; look for the NIC in /proc/net/bonding "
             "on each" OR_HOST_STATUS,
             "nodes have a bond that has lost a link (%u)", status->nodes_bond_degraded);
    }
    if (status->nodes_unmarked) {
        tell(finder, PROBLEM_NODES_UNMARKED, "",
             "for operators, `tccpctl node list` names the keys in nodeagent.conf; "
             "for a pool, the node's log has the cause; "
             "mount a directory, and only if it is new, run `nodeagent --mark-storage PATH` as the "
             "agent's user",
             "nodes cannot use their Ceph pool, or have storage that is not mounted or not marked "
             "(%u)",
             status->nodes_unmarked);
    }
    if (status->nodes_revoked) {
        tell(finder, PROBLEM_NODES_REVOKED, "",
             "an operator removes them from the manifest; `tccpctl node explain NAME` says how to "
             "bring one back",
             "the manifest names nodes that were revoked (%u)", status->nodes_revoked);
    }
    if (status->nodes_ek_ending) {
        char end[TIME_TEXT_SIZE];

        time_said_print(status->nodes_ek_first_end_s, end);
        tell(finder, PROBLEM_NODES_EK_END, "",
             "for operators, `tccpctl node list -o wide` has the dates; " EK_EXPIRED_REMEDY,
             "nodes have EK certificates that expire soon or have expired (%u), the first at %s: "
             "after that they cannot register again",
             status->nodes_ek_ending, end);
    }
}

static void look_at_guests(const struct finder *finder)
{
    const Tccp__StatusReply *status = finder->status;

    if (status->vms_unconfirmed) {
        tell(finder, PROBLEM_VMS_UNCONFIRMED, "",
             "`tccpctl vm list` names them; unless an operator brings their nodes back, they are "
             "fenced when the lease and their --after are over",
             "VMs count as running, but their nodes are silent or no longer trusted (%u)",
             status->vms_unconfirmed);
    }
    if (status->vms_unresponsive) {
        tell(finder, PROBLEM_VMS_UNRESPONSIVE, "",
             "`tccpctl vm list` names them; an operator should check their nodes and storage, and "
             "`tccpctl vm stop NAME --force` ends one that does not recover",
             "VMs count as running, but hang or were halted (%u)", status->vms_unresponsive);
    }
    if (status->vms_down) {
        tell(finder, PROBLEM_VMS_DOWN, "",
             "`tccpctl vm list` says why; once the cause is fixed, `tccpctl vm start NAME` starts "
             "one without waiting for the next attempt",
             "VMs have failed, and their automatic restart has not succeeded yet (%u)",
             status->vms_down);
    }
    if (status->vms_lost) {
        tell(finder, PROBLEM_VMS_LOST, "",
             "`tccpctl vm list` says why, and `tccpctl vm get NAME` what one waits for; once a "
             "node can run it, its owner runs `tccpctl vm start NAME`",
             "VMs are lost (%u)", status->vms_lost);
    }
    if (status->vms_panicked) {
        tell(finder, PROBLEM_VMS_PANICKED, "",
             "`tccpctl vm list` names them; `tccpctl vm get NAME` shows an owner the console log",
             "the kernels of VMs have panicked (%u)", status->vms_panicked);
    }
    if (status->vms_unhealthy) {
        tell(finder, PROBLEM_VMS_UNHEALTHY, "",
             "`tccpctl vm list` names them; `tccpctl vm health NAME` shows an owner why",
             "VMs are unhealthy (%u)", status->vms_unhealthy);
    }
    if (status->vms_held) {
        tell(finder, PROBLEM_VMS_HELD, "",
             "an owner should read `tccpctl vm health NAME`, and can then run `tccpctl vm resume "
             "NAME` or start the VM",
             "VMs are held because of a health verdict (%u)", status->vms_held);
    }
    if (status->vms_network_problem) {
        tell(finder, PROBLEM_VMS_NETWORK_PROBLEM, "",
             "`tccpctl vm list` names them, `tccpctl vm get NAME` says what it is",
             "VMs have a problem with a NIC (%u)", status->vms_network_problem);
    }
    if (status->vms_sought) {
        tell(finder, PROBLEM_VMS_SOUGHT, "",
             "for operators, `tccpctl node list` says which nodes are not back",
             "after the recovery, VMs are waiting for all nodes to return, for at most a lease "
             "plus their --after (%u)",
             status->vms_sought);
    }
    if (status->disks_forgotten) {
        tell(finder, PROBLEM_DISKS_FORGOTTEN, "",
             "`tccpctl vm disk copies` lists them; their owners save them with `tccpctl vm rescue "
             "--from-nodes NAME --out DIR`, and then use `tccpctl vm disk discard COPY`",
             "nodes have disks that the recovered coordinator does not know (%u)",
             status->disks_forgotten);
    }
    if (status->vms_unknown) {
        tell(finder, PROBLEM_VMS_UNKNOWN, "",
             "`tccpctl vm list` names them; only the coordinator that launched them can resume "
             "them. If it is gone for good, let their owners use `tccpctl vm rescue --from-nodes "
             "NAME --out DIR` before `tccpctl vm delete NAME`",
             "nodes hold frozen VMs that this coordinator does not know (%u)", status->vms_unknown);
    }
}

static void look_at_disks(const struct finder *finder)
{
    const Tccp__StatusReply *status = finder->status;

    if (status->nodes_disk_low) {
        tell(finder, PROBLEM_NODE_DISK_LOW, "",
             "for operators, `tccpctl node list` names the directories; free some space, because "
             "guests are paused when theirs is full",
             "nodes have a directory with less than a tenth of its space free (%u)",
             status->nodes_disk_low);
    }
    if (status->vms_disk_refused) {
        tell(finder, PROBLEM_VMS_DISK_REFUSED, "",
             "`tccpctl vm list` says why; an operator should restore the latest files. Only if "
             "they are gone should an owner run `tccpctl vm disk accept NAME`",
             "the disks of VMs were refused (%u)", status->vms_disk_refused);
    }
    if (status->vms_disk_waiting) {
        tell(finder, PROBLEM_VMS_DISK_WAITING, "",
             "`tccpctl vm list` says why; they resume as soon as their storage has space and "
             "answers again",
             "guests are paused and wait for their disks (%u)", status->vms_disk_waiting);
    }
    if (status->vms_waiting_for_node) {
        tell(finder, PROBLEM_VMS_WAITING_FOR_NODE, "",
             "an operator has to bring the node back; `tccpctl vm disk list NAME -o wide` shows "
             "operators its name",
             "lost VMs wait for a node that reaches their disks (%u)",
             status->vms_waiting_for_node);
    }
    if (status->vms_waiting_for_share) {
        tell(finder, PROBLEM_VMS_WAITING_FOR_SHARE, "",
             "their owners have to run `tccp-share`; `tccpctl vm list` names the VMs, and `tccpctl "
             "vm get NAME` shows a denial",
             "VMs are waiting for their key shares (%u)", status->vms_waiting_for_share);
    }
    if (status->vms_not_erased) {
        tell(finder, PROBLEM_VMS_NOT_ERASED, "",
             "`tccpctl vm list --all -o wide` names them; bring back their nodes, or `tccpctl node "
             "revoke NAME` one that is gone for good",
             "the disks of deleted VMs cannot be erased yet (%u)", status->vms_not_erased);
    }
    if (status->second_disks_not_erased) {
        tell(finder, PROBLEM_DISKS_NOT_ERASED, "",
             "`tccpctl vm disk list --all -o wide` names them; bring back their nodes, or `tccpctl "
             "node revoke NAME` one that is gone for good",
             "removed disks cannot be erased yet (%u)", status->second_disks_not_erased);
    }
    if (status->vms_shutdown_announced) {
        tell(finder, PROBLEM_VMS_SHUTDOWN_ANNOUNCED, "",
             "`tccpctl vm list` shows the times; the VMs start again when an operator has "
             "uncordoned their nodes",
             "VMs have an announced shutdown for maintenance (%u)", status->vms_shutdown_announced);
    }
    if (status->vms_backup_blocked) {
        tell(finder, PROBLEM_VMS_BACKUP_BLOCKED, "", BACKUP_REMEDY,
             "the backups of VMs have stopped until somebody acts (%u)",
             status->vms_backup_blocked);
    }
    if (status->vms_backup_failed) {
        tell(finder, PROBLEM_VMS_BACKUP_FAILED, "", BACKUP_REMEDY,
             "the last backups of VMs have failed (%u)", status->vms_backup_failed);
    }
    if (status->vms_backup_overdue) {
        tell(finder, PROBLEM_VMS_BACKUP_OVERDUE, "", BACKUP_REMEDY,
             "the backups of VMs are overdue (%u)", status->vms_backup_overdue);
    }
    if (status->snapshots_failed) {
        tell(
            finder, PROBLEM_SNAPSHOTS_FAILED, "",
            "`tccpctl vm list` names the VMs, and `tccpctl vm snapshot list NAME` says why; create "
            "them again, or delete them",
            "snapshots have failed (%u)", status->snapshots_failed);
    }
}

static void look_at_networks(const struct finder *finder)
{
    const Tccp__StatusReply *status = finder->status;

    for (size_t i = 0; i < status->n_networks_without_node; i++) {
        tell(finder, PROBLEM_NETWORK_WITHOUT_NODE, status->networks_without_node[i],
             "bring its nodes back, or name its bridge under `networks` in the nodes' "
             "launcher.conf; `tccpctl network remove NAME` removes one that is not needed",
             "no live node has the network %s", status->networks_without_node[i]);
    }
    for (size_t i = 0; i < status->n_networks_nearly_full; i++) {
        tell(finder, PROBLEM_NETWORK_NEARLY_FULL, status->networks_nearly_full[i],
             "`tccpctl network list` shows what is left; add another network",
             "a tenth or less of the addresses of network %s is free",
             status->networks_nearly_full[i]);
    }
}

static void check_strict_mode(const struct finder *finder)
{
    if (finder->status->strict_statement_missing) {
        tell(finder, PROBLEM_STRICT_MISSING, "",
             "apply the .strict file of the current manifest with `tccpctl perimeter apply "
             "--strict FILE`",
             "no proof is strict, because the statement on strict mode is about an earlier "
             "manifest");
    } else if (strcmp(finder->status->strict, "lapsed") == 0) {
        tell(finder, PROBLEM_STRICT_LAPSED, "",
             "have a manifest with the next epoch signed, and replace the seed with `tccpctl "
             "cluster rotate MANIFEST --to HOST`",
             "no proof is strict, because the key holders have let strict mode lapse");
    }
}

static void look_at_backups(const struct finder *finder)
{
    const Tccp__StatusReply *status = finder->status;

    if (status->backup_outdated) {
        tell(finder, PROBLEM_BACKUP_OLD, "", "fetch one now with `tccpctl cluster backup FILE`",
             "no backup has been fetched since the seed or the key holders changed");
    } else if (status->backup_old) {
        tell(finder, PROBLEM_BACKUP_OLD, "",
             "run `tccpctl cluster backup FILE` every hour, and keep the files away from the "
             "members",
             "no backup of the coordinator has been fetched for more than a day");
    }
    if (status->seed_has_former_holders) {
        tell(finder, PROBLEM_SEED_FORMER_HOLDERS, "",
             "have a manifest with the next epoch signed, and replace the seed with `tccpctl "
             "cluster rotate MANIFEST`; closed members also need --to",
             "the key holders have changed, and the former ones can open this seed's earlier "
             "backups");
    }
}

static void check_recovery(const struct finder *finder)
{
    const Tccp__StatusReply *status = finder->status;
    char since[TIME_TEXT_SIZE];

    time_said_print(status->unreviewed_since_s, since);
    if (status->unreviewed_since_s && status->for_customer) {
        tell(finder, PROBLEM_RECOVERY_UNREVIEWED, "",
             "check your firewalls, policies, health checks, disks, snapshots and backup "
             "schedules, and look for VMs "
             "that are missing or were deleted; then run `tccpctl cluster acknowledge`",
             "the coordinator was recovered, and may have forgotten your changes since %s", since);
    } else if (status->unreviewed_since_s) {
        tell(finder, PROBLEM_RECOVERY_UNREVIEWED, "",
             "as an operator, run `tccpctl audit import FILE` with the latest export, check the "
             "manifest, users, revoked and cordoned nodes, networks and quotas, and then run "
             "`tccpctl cluster acknowledge`",
             "the coordinator was recovered, and may have forgotten changes since %s", since);
    }
    if (status->vms_firewall_partial) {
        tell(finder, PROBLEM_VMS_FIREWALL_LOST, "",
             "`tccpctl vm list` names the VMs, and their owners run `tccpctl vm allow NAME RULES`",
             "a recovery or a rollback has lost the latest firewall rules of VMs (%u)",
             status->vms_firewall_partial);
    }
}

void problems_find(const Tccp__StatusReply *status, const Tccp__MembersReply *members,
                   problem_found found, void *argument)
{
    const struct finder finder = {status, found, argument};

    if (status->development) {
        tell(&finder, PROBLEM_DEVELOPMENT, "",
             "for real VMs, sign a manifest without `development`",
             "this is a development perimeter: its PCRs protect nothing");
    }
    /* Its state is final, and a recovery of it would make a second coordinator. */
    if (wire_phase_of(status->phase) == WIRE_PHASE_HANDED_OVER) {
        tell(&finder, PROBLEM_MEMBER_HANDED_OVER, status->member,
             "if the rotation was interrupted, repeat its last command; otherwise fetch a backup "
             "from the successor, and replace this member",
             "member %s has handed the coordinator over", status->member);
        return;
    }
    look_at_leader(&finder);
    /* All else follows from this, and no other remedy works before the rotation. */
    if (status->rotation_epoch_min != 0 && !is_cut_off(status)) {
        tell(&finder, PROBLEM_SEED_REPLACED, "",
             "have a manifest with that epoch signed, and run `tccpctl cluster rotate MANIFEST "
             "--old-epoch`; closed members also need --to",
             "the restored seed had been replaced, so no host or customer is served until a "
             "rotation to epoch %llu",
             (unsigned long long)status->rotation_epoch_min);
        return;
    }
    if (members) {
        look_at_members(&finder, members);
    }
    look_at_documents(&finder);
    check_strict_mode(&finder);
    look_at_backups(&finder);
    check_recovery(&finder);
    look_at_nodes(&finder);
    look_at_guests(&finder);
    look_at_disks(&finder);
    look_at_networks(&finder);
}

/* --- reference sets --- */

/* Whether the policy enforces a set beyond that time. */
static bool is_enforced_after(const Tccp__ReferencesReply *references, const char *policy,
                              uint64_t time_s)
{
    for (size_t i = 0; i < references->n_references; i++) {
        const Tccp__ReferenceStatus *set = references->references[i];

        for (size_t k = 0; k < set->n_uses; k++) {
            const Tccp__ReferenceUse *use = set->uses[k];

            if (!use->staged && strcmp(use->policy, policy) == 0 &&
                (use->not_after_s == 0 || use->not_after_s > time_s)) {
                return true;
            }
        }
    }
    return false;
}

static void check_reference_use(const struct finder *finder,
                                const Tccp__ReferencesReply *references,
                                const Tccp__ReferenceStatus *set, const Tccp__ReferenceUse *use)
{
    const struct hex_short digest = hex_short(protobuf_view(set->digest));
    char end[TIME_TEXT_SIZE];

    time_said_print(use->not_after_s, end);
    if (use->not_after_s < references->now_s) {
        tell(finder, PROBLEM_REFERENCE_ENDS, digest.text,
             "`tccpctl policy list` shows what is enforced",
             "reference set %s ended at %s: nodes of policy %s (%u) %s", digest.text, end,
             use->policy, use->node_count,
             is_enforced_after(references, use->policy, references->now_s)
                 ? "must match another set; `tccpctl policy rollback POLICY SET --manifest FILE` "
                   "removes this one from the manifest"
                 : "are refused: no other set is enforced");
    } else {
        tell(finder, PROBLEM_REFERENCE_ENDS, digest.text,
             "`tccpctl policy list` shows what is enforced",
             "reference set %s ends at %s: nodes of policy %s (%u) %s", digest.text, end,
             use->policy, use->node_count,
             is_enforced_after(references, use->policy, use->not_after_s)
                 ? "must match another set by then; `tccpctl policy diff OLD NEW --nodes` shows "
                   "which do not"
                 : "will be refused: no other set is enforced then");
    }
}

void problems_find_in_reference(const Tccp__ReferencesReply *references,
                                const Tccp__ReferenceStatus *set, problem_found found,
                                void *argument)
{
    const struct finder finder = {NULL, found, argument};

    for (size_t i = 0; i < set->n_uses; i++) {
        const Tccp__ReferenceUse *use = set->uses[i];

        if (!use->staged && use->node_count != 0 && use->not_after_s != 0 &&
            use->not_after_s <= TIME_TEXT_MAX_S &&
            use->not_after_s <= references->now_s + REFERENCE_ENDS_SOON_S) {
            check_reference_use(&finder, references, set, use);
        }
    }
}

void problems_find_in_references(const Tccp__ReferencesReply *references, problem_found found,
                                 void *argument)
{
    const struct finder finder = {NULL, found, argument};

    if (!references) {
        tell(&finder, PROBLEM_REFERENCES_UNKNOWN, "", "`tccpctl policy list` says why",
             "the reference sets could not be read, so it is not known whether any expire soon");
        return;
    }
    for (size_t i = 0; i < references->n_references; i++) {
        problems_find_in_reference(references, references->references[i], found, argument);
    }
}
