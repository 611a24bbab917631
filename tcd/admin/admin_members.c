/* The coordinator's members, as one of them knows them. */
#include "tcd/admin/admin_members.h"

#include "lib/base/protobuf.h"
#include "tcd/members/ek_ends.h"
#include "tcd/members/leadership.h"

static size_t entry_count(const struct registry *registry)
{
    size_t cursor = 0, count = 0;

    while (registry_member_entry_next(registry, &cursor)) {
        count++;
    }
    return count;
}

static const char *contact_text(enum contact contact)
{
    switch (contact) {
    case CONTACT_ANSWERS:
        return "answers";
    case CONTACT_BEHIND:
        return "behind";
    case CONTACT_SILENT:
        return "silent";
    case CONTACT_UNKNOWN:
        break;
    }
    return "";
}

static void fill_condition(const struct condition *condition, uint64_t now_ms,
                           Tccp__MemberStatus *item)
{
    const struct peer_report *report = condition->report;

    item->role = protobuf_string(condition->is_voter ? "voter" : "standby");
    item->contact = protobuf_string(contact_text(condition->contact));
    if (condition->contact == CONTACT_SILENT) {
        item->silent_since_s = time_wall_s() - (now_ms - condition->silent_since_ms) / 1000;
    }
    item->level = condition->contact == CONTACT_ANSWERS ? 1 : 0; /* Who says nothing. */
    if (report) {
        item->reported = true;
        item->level = report->command_level;
        item->level_held = report->is_level_held;
        item->address_unbound = report->is_address_unbound;
        item->version = protobuf_string(report->version);
        item->commit = protobuf_string(report->commit);
        item->disk_free = report->disk_free;
        item->audit_missing = report->audit_missing;
        item->disk_low = report->is_disk_low;
        item->mirror_degraded = report->is_mirror_degraded;
        item->bond_degraded = report->is_bond_degraded;
        item->disk_filling = report->is_disk_filling;
        item->disk_in_reserve = report->is_disk_in_reserve;
        item->tpm_well = report->is_tpm_well;
        item->ek_not_after_s = report->ek_not_after_s;
        item->last_index = report->last_index;
        item->clock_ahead_s = condition->clock_ahead_s;
        item->clock_wrong = condition->clock_is_wrong;
    }
}

/* Voters that the manifest has dropped count towards the majority until they are removed. Returns
 * how many there are. */
static size_t fill_leaving(const struct registry *registry, const struct conditions *conditions,
                           uint64_t leader, uint64_t now_ms, Tccp__MemberStatus *items)
{
    size_t count = 0;

    for (size_t i = 0; i < conditions->count; i++) {
        const struct condition *condition = &conditions->members[i];
        const struct member *member = registry_member(registry, condition->raft_id);

        if (member && condition->is_voter && !registry_member_is_listed(registry, member)) {
            Tccp__MemberStatus *item = &items[count++];

            tccp__member_status__init(item);
            item->name = protobuf_string(member->name.text);
            item->ak_name = protobuf_data(tpm_name_view(&member->ak_name));
            item->raft_id = member->raft_id;
            item->leader = member->raft_id == leader;
            item->leaving = true;
            fill_condition(condition, now_ms, item);
        }
    }
    return count;
}

bool admin_members_fill(struct admin_call *call, struct admin_list *ret_list,
                        Tccp__MembersReply *reply)
{
    const struct admin *admin = call->session->admin;
    const struct registry *registry = admin_registry(admin);
    uint64_t now_ms = time_boot_ms(), leader = consensus_leader(admin->consensus);
    struct conditions conditions = {0};
    size_t count = entry_count(registry), cursor = 0;
    Tccp__MemberStatus *items;

    if (!admin_list_make(call, count + REPLICA_MEMBER_MAX, sizeof *items, ret_list)) {
        return false;
    }
    if (admin->consensus->replica) {
        conditions = leadership_conditions(admin->leadership, now_ms);
    }
    items = ret_list->items;
    for (size_t i = 0; i < count; i++) {
        const struct member_entry *entry = registry_member_entry_next(registry, &cursor);
        const struct member *member = registry_member_by_name(registry, entry->name.text);
        const struct condition *condition;

        if (member && !registry_member_is_listed(registry, member)) {
            member = NULL; /* It is the one that this entry replaces. */
        }
        condition = member ? conditions_find(&conditions, member->raft_id) : NULL;
        tccp__member_status__init(&items[i]);
        items[i].name = protobuf_string(entry->name.text);
        items[i].address = protobuf_string(entry->address);
        items[i].ak_name = protobuf_data(tpm_name_view(&entry->ak_name));
        items[i].raft_id = member ? member->raft_id : 0;
        items[i].leader = member && member->raft_id == leader;
        items[i].role = protobuf_string("absent");
        if (condition) {
            fill_condition(condition, now_ms, &items[i]);
            items[i].ek_needs_decision = ek_ends_need_decision(
                consensus_in_force(admin->consensus), &entry->ek_name, items[i].ek_not_after_s);
        }
    }
    reply->n_members = count + fill_leaving(registry, &conditions, leader, now_ms, items + count);
    reply->members = (Tccp__MemberStatus **)ret_list->pointers;
    reply->clocks_differ = conditions.clocks_differ;
    if (admin->audit && admin->audit->repair) {
        reply->audit_lost = audit_repair_lost_count(admin->audit->repair);
    }
    return true;
}

void admin_members_list(struct admin_call *call)
{
    Tccp__MembersReply reply = TCCP__MEMBERS_REPLY__INIT;
    OWN(admin_list) struct admin_list list = {0};

    if (!admin_members_fill(call, &list, &reply)) {
        return;
    }
    admin_answer(call, &reply.base);
}
