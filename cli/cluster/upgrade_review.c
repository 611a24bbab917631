#include "cli/cluster/upgrade_review.h"

#include "cli/common/vm_command.h"

#include "lib/client/base/size_text.h"
#include "lib/client/base/wire.h"
#include "lib/protocol/cluster/member_status.h"
#include "lib/protocol/cluster/problems.h"

#include <stdarg.h>
#include <string.h>

__attribute__((format(printf, 5, 6))) static void finding_add(struct value *list, const char *code,
                                                              const char *subject, const char *next,
                                                              const char *format, ...)
{
    struct value *finding = value_object();
    char text[PROBLEM_TEXT_SIZE];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    value_set_string(finding, "code", code);
    value_set_string(finding, "subject", subject);
    value_set_string(finding, "text", text);
    value_set_string(finding, "next", next);
    value_add(list, finding);
}

/* --- members --- */

static bool is_current(const struct upgrade_facts *facts, const Tccp__MemberStatus *member)
{
    return wire_role_of(member->role) == WIRE_ROLE_VOTER && wire_member_answers(member) &&
           member->last_index >= facts->fresh_index;
}

unsigned upgrade_current_members(const struct upgrade_facts *facts)
{
    unsigned count = 0;

    for (size_t i = 0; i < facts->members->n_members; i++) {
        count += is_current(facts, facts->members->members[i]);
    }
    return count;
}

static bool majority_remains(const struct upgrade_facts *facts)
{
    bool loses_one = false;

    for (size_t i = 0; i < facts->members->n_members; i++) {
        const Tccp__MemberStatus *member = facts->members->members[i];

        loses_one |= is_current(facts, member) &&
                     (!facts->member || strcmp(member->name, facts->member) == 0);
    }
    return upgrade_current_members(facts) - loses_one > quorum_of(facts->members).voters / 2;
}

static void members_review(const struct upgrade_facts *facts,
                           const struct upgrade_findings *findings)
{
    struct value *list = majority_remains(facts) ? findings->warnings : findings->obstacles;

    if (facts->members->n_members < 3) {
        finding_add(findings->warnings, "few-members", "", "three members avoid that",
                    "the coordinator is unavailable while a member restarts");
    }
    for (size_t i = 0; i < facts->members->n_members; i++) {
        const Tccp__MemberStatus *member = facts->members->members[i];

        if (!is_current(facts, member)) {
            finding_add(list, "member-missing", member->name,
                        "bring it back first; see `tccpctl cluster members`",
                        "member %s does not replicate the log", member->name);
        }
    }
}

static void level_review(const struct upgrade_facts *facts, struct value *warnings)
{
    for (size_t i = 0; i < facts->members->n_members; i++) {
        if (facts->members->members[i]->level_held) {
            return;
        }
    }
    finding_add(warnings, "level-not-held", "", "`tccpctl cluster hold-level` keeps a way back",
                "the command level is not held, so an upgrade of all members may be final");
}

/* --- nodes and their VMs --- */

static bool is_live(const Tccp__NodeStatus *node)
{
    return wire_node_state_of(node->state) == WIRE_NODE_LIVE;
}

static uint64_t room_of(const Tccp__NodeStatus *node)
{
    return is_live(node) && !node->cordoned && node->memory_size > node->memory_taken
               ? node->memory_size - node->memory_taken
               : 0;
}

static void nodes_review(const Tccp__NodesReply *nodes, struct value *stops, struct value *warnings)
{
    uint64_t room = 0;

    for (size_t i = 0; i < nodes->n_nodes; i++) {
        room += room_of(nodes->nodes[i]);
    }
    for (size_t i = 0; i < nodes->n_nodes; i++) {
        const Tccp__NodeStatus *node = nodes->nodes[i];
        const uint64_t elsewhere = room - room_of(node);

        if (!is_live(node)) {
            finding_add(warnings, "node-not-live", node->name, "see `tccpctl node list`",
                        "node %s is %s", node->name, node->verdict);
        } else if (node->memory_taken > elsewhere) {
            finding_add(stops, "no-room", node->name, "add or uncordon a node, or stop some VMs",
                        "the VMs on %s need %s of memory, but the other nodes have %s free",
                        node->name, size_show(node->memory_taken).text, size_show(elsewhere).text);
        }
    }
}

static void vms_review(const Tccp__VmsReply *vms, struct value *stops, struct value *warnings)
{
    bool is_unknown = false;

    for (size_t i = 0; i < vms->n_vms; i++) {
        const Tccp__VmStatus *vm = vms->vms[i];

        if (vm_has_ended(vm)) {
            continue;
        }
        if (vm->may_suspend && vm->mobility != TCCP__MOBILITY__MOBILITY_MOVABLE &&
            !vm_is_in(vm, WIRE_VM_PAUSED)) {
            finding_add(warnings, "vm-will-be-suspended", vm->name,
                        "it resumes when its node is uncordoned",
                        "VM %s cannot leave %s, so a drain suspends it", vm->name, vm->node);
        } else if (vm->mobility == TCCP__MOBILITY__MOBILITY_FORBIDDEN) {
            finding_add(stops, "vm-may-not-migrate", vm->name,
                        "ask its owner to stop it; on an upgraded node, `tccpctl vm policy set "
                        "NAME --may-migrate` lets it move next time",
                        "VM %s of %s on %s may not migrate", vm->name,
                        *vm->customer_name ? vm->customer_name : "a removed user", vm->node);
        } else if (vm->mobility == TCCP__MOBILITY__MOBILITY_NO_DESTINATION) {
            finding_add(stops, "vm-has-no-destination", vm->name,
                        "`tccpctl vm migrate` gives each node's reason",
                        "no other node can take VM %s from %s", vm->name, vm->node);
        } else if (vm->mobility == TCCP__MOBILITY__MOBILITY_NO_SHARE_SERVICE) {
            finding_add(stops, "vm-share-unavailable", vm->name,
                        "ask its owner to run `tccp-share`",
                        "VM %s on %s cannot move without its key share", vm->name, vm->node);
        } else if (vm_is_in(vm, WIRE_VM_PAUSED)) {
            finding_add(stops, "vm-paused", vm->name, "`tccpctl vm get` says why",
                        "VM %s on %s is paused", vm->name, vm->node);
        } else {
            is_unknown |= vm->mobility != TCCP__MOBILITY__MOBILITY_MOVABLE;
        }
    }
    if (is_unknown) {
        finding_add(warnings, "mobility-unknown", "", "check again when the members are upgraded",
                    "the leader does not say whether every VM can move");
    }
}

struct upgrade_findings upgrade_review(const struct upgrade_facts *facts)
{
    const struct upgrade_findings findings = {value_list(), value_list()};
    struct value *stops = facts->may_stop_vms ? findings.warnings : findings.obstacles;

    members_review(facts, &findings);
    if (facts->member) {
        return findings;
    }
    if (facts->status->manifest_expired) {
        finding_add(findings.obstacles, "manifest-expired", "", "apply a new one first",
                    "the manifest has expired, so no VM can move and no empty node can register");
    }
    level_review(facts, findings.warnings);
    nodes_review(facts->nodes, stops, findings.warnings);
    vms_review(facts->vms, stops, findings.warnings);
    return findings;
}
