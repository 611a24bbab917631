/* Compute nodes as people see them: the replicated state, and what this leader knows besides. */
#include "lib/base/protobuf.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_list.h"
#include "tcd/core/vm/dedication.h"
#include "tcd/members/ek_ends.h"
#include "tcd/nodes/leases.h"
#include "tcd/nodes/refusals.h"
#include "tcd/nodes/staged_verdicts.h"
#include "tcd/reconcile/host/host_reports.h"

#include <string.h>

static ProtobufCBinaryData digest_data(const struct digest *digest)
{
    return protobuf_data(digest_view(digest));
}

static const char *verdict_of(const struct admin *admin, const struct node *node)
{
    if (node_state(node) == NODE_LIVE) {
        return "good";
    }
    return refusals_keeping_out(admin->refusals, node) ? "refused"
                                                       : node_state_name(node_state(node));
}

static const char *reason_of(const struct admin *admin, const struct node *node)
{
    const struct refusal_record *record = refusals_keeping_out(admin->refusals, node);

    return record ? refusal_name(record->refusal.code) : node->reason;
}

static uint64_t lease_left_ms(const struct admin *admin, const struct node *node)
{
    const struct registration *registration = &node->registration;

    return registration->id != 0 && registration->live
               ? leases_left_ms(admin->leases, registration->id, time_boot_ms())
               : 0;
}

/* attributes, attribute_pointers: as many of each as the node has. */
static void fill_node(const struct admin *admin, Tccp__NodeStatus *item, const struct node *node,
                      Tccp__Attribute *attributes, Tccp__Attribute **attribute_pointers)
{
    const struct host_resources *reported = host_reports_latest(admin->reconciler->hosts, node);
    const struct vm *holder = dedication_holder(node);
    const struct user *customer =
        holder ? registry_user_by_key(admin_registry(admin), &holder->customer) : NULL;

    tccp__node_status__init(item);
    item->name = protobuf_string(node->name.text);
    item->registration_id = node->registration.id;
    item->state = protobuf_string(node_state_name(node_state(node)));
    item->reason = protobuf_string(reason_of(admin, node));
    item->renewal = node->registration.renewal;
    item->registered_at_s = node->registration.registered_at_s;
    item->ek_name = protobuf_data(tpm_name_view(&node->ek_name));
    item->ek_not_after_s = node->registration.ek_not_after_s;
    item->ek_needs_decision =
        ek_ends_node_needs_decision(consensus_in_force(admin->consensus), node);
    item->policy = protobuf_string(node->policy_name.text);
    item->cordoned = node->cordoned;
    item->dedication = protobuf_string(dedication_name(dedication_of(node)));
    item->reserved_for = protobuf_string(customer ? customer->name.text : "");
    item->verdict = protobuf_string(verdict_of(admin, node));
    item->lease_left_ms = lease_left_ms(admin, node);
    item->policy_digest = digest_data(&node->policy);
    if (node->registration.id != 0) {
        item->appraised_policy = digest_data(&node->registration.policy);
    }
    item->memory_size = node->host.memory_size;
    item->memory_taken = node->memory_taken;
    item->storage = protobuf_string(node->host.storage);
    item->disk_space = node->host.disk_space;
    item->disk_taken = node->disk_taken;
    item->version = protobuf_string(reported->version);
    item->commit = protobuf_string(reported->commit);
    item->cpu_count = node->host.cpu_count;
    item->accelerator = protobuf_string(node->host.accelerator);
    item->cpu_model = protobuf_string(node->host.cpu_model);
    for (unsigned i = 0; i < node->attribute_count; i++) {
        tccp__attribute__init(&attributes[i]);
        attributes[i].key = protobuf_string(node->attributes[i].key);
        attributes[i].value = protobuf_string(node->attributes[i].value);
        attribute_pointers[i] = &attributes[i];
    }
    item->n_attributes = node->attribute_count;
    item->attributes = attribute_pointers;
}

/* In a list of all nodes: so many names of their networks, which leaves room for the rest. */
enum { LISTED_NETWORK_COUNT_MAX = 20000 };

enum { FIXED_NAME_COUNT = FIRMWARE_COUNT + TRAIT_COUNT + STORAGE_ROLE_COUNT };

/* names: room for FIXED_NAME_COUNT, and for the node's networks where they are wanted. */
static void fill_guests(Tccp__NodeStatus *item, const struct node *node, bool with_networks,
                        char **names)
{
    const struct host_resources *host = &node->host;

    item->guest_version = host->guest_version;
    item->cpu_level = protobuf_string(host->cpu_level ? cpu_level_name(host->cpu_level) : "");
    item->vtpm = node_has(node, CAPABILITY_VTPM);
    item->drive = protobuf_string(drive_condition_name(host->drive));
    item->bond = protobuf_string(host->bond_degraded ? "degraded" : "");
    item->firmwares = names;
    for (enum guest_firmware firmware = 0; firmware < FIRMWARE_COUNT; firmware++) {
        if (host->firmwares & 1U << firmware) {
            item->firmwares[item->n_firmwares++] = protobuf_string(guest_firmware_name(firmware));
        }
    }
    item->traits = names + item->n_firmwares;
    for (enum host_trait trait = 0; trait < TRAIT_COUNT; trait++) {
        if (node_traits(node) & 1U << trait) {
            item->traits[item->n_traits++] = protobuf_string(host_trait_name(trait));
        }
    }
    item->unmarked = item->traits + item->n_traits;
    for (enum storage_role role = 0; role < STORAGE_ROLE_COUNT; role++) {
        if (host->unmarked & 1U << role) {
            item->unmarked[item->n_unmarked++] =
                protobuf_string(storage_key(role, node_has(node, CAPABILITY_CEPH_POOL)));
        }
    }
    item->networks = item->unmarked + item->n_unmarked;
    for (; with_networks && item->n_networks < host->network_count; item->n_networks++) {
        item->networks[item->n_networks] = protobuf_string(host->networks[item->n_networks].text);
    }
}

/* A longer list has only the directories that are nearly full, so that it fits into a frame. */
enum { ALL_SPACE_NODE_COUNT_MAX = 5000 };

struct space_messages {
    Tccp__NodeSpace messages[STORAGE_ROLE_COUNT], *pointers[STORAGE_ROLE_COUNT];
};

static void fill_space(const struct admin *admin, Tccp__NodeStatus *item, const struct node *node,
                       bool only_low, struct space_messages *parts)
{
    const struct storage_space space = node_server_space(admin->node_server, item->registration_id);

    item->space = parts->pointers;
    for (enum storage_role role = 0; role < STORAGE_ROLE_COUNT; role++) {
        Tccp__NodeSpace *message = &parts->messages[role];

        tccp__node_space__init(message);
        message->directory =
            protobuf_string(storage_key(role, node_has(node, CAPABILITY_CEPH_POOL)));
        message->size = space.directories[role].size;
        message->free = space.directories[role].free;
        message->low = directory_space_is_low(&space.directories[role]);
        if (only_low ? message->low : message->size != 0) {
            item->space[item->n_space++] = message;
        }
    }
}

static void count(const struct registry *registry, size_t *ret_nodes, size_t *ret_attributes,
                  size_t *ret_networks)
{
    const struct node *node;
    size_t cursor = 0;

    *ret_nodes = *ret_attributes = *ret_networks = 0;
    while ((node = registry_node_next(registry, &cursor))) {
        *ret_nodes += 1;
        *ret_attributes += node->attribute_count;
        *ret_networks += node->host.network_count;
    }
}

void admin_nodes_list(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    const struct registry *registry = admin_registry(admin);
    size_t node_count, attribute_count, network_count, cursor = 0, used = 0, named = 0;
    Tccp__NodesReply reply = TCCP__NODES_REPLY__INIT;
    OWN(admin_list) struct admin_list list = {0};
    OWN(admin_list) struct admin_list attributes = {0};
    OWN(admin_list) struct admin_list names = {0};
    OWN(admin_list) struct admin_list spaces = {0};
    Tccp__NodeStatus *items;

    count(registry, &node_count, &attribute_count, &network_count);
    network_count = network_count <= LISTED_NETWORK_COUNT_MAX ? network_count : 0;
    if (!admin_list_make(call, node_count * FIXED_NAME_COUNT + network_count, sizeof(char *),
                         &names) ||
        !admin_list_make(call, node_count, sizeof *items, &list) ||
        !admin_list_make(call, node_count, sizeof(struct space_messages), &spaces) ||
        !admin_list_make(call, attribute_count, sizeof(Tccp__Attribute), &attributes)) {
        return;
    }
    items = list.items;
    for (size_t i = 0; i < node_count; i++) {
        const struct node *node = registry_node_next(registry, &cursor);

        fill_node(admin, &items[i], node, (Tccp__Attribute *)attributes.items + used,
                  (Tccp__Attribute **)attributes.pointers + used);
        fill_space(admin, &items[i], node, node_count > ALL_SPACE_NODE_COUNT_MAX,
                   spaces.pointers[i]);
        used += node->attribute_count;
        fill_guests(&items[i], node, network_count > 0, (char **)names.items + named);
        named +=
            items[i].n_firmwares + items[i].n_traits + items[i].n_unmarked + items[i].n_networks;
    }
    reply.n_nodes = node_count;
    reply.nodes = (Tccp__NodeStatus **)list.pointers;
    admin_answer(call, &reply.base);
}

static Tccp__NodeFinding *fill_finding(Tccp__NodeFinding *message, const struct finding *finding)
{
    tccp__node_finding__init(message);
    message->subject = protobuf_string(finding->subject);
    message->expected = protobuf_string(finding->expected);
    message->seen = protobuf_string(finding->seen);
    return finding->subject[0] ? message : NULL;
}

/* Both belong to one answer. */
struct refusal_message {
    Tccp__NodeRefusal message;
    Tccp__NodeFinding finding;
};

static Tccp__NodeRefusal *fill_refusal(struct refusal_message *parts,
                                       const struct refusal_record *record)
{
    if (!record) {
        return NULL;
    }
    tccp__node_refusal__init(&parts->message);
    parts->message.at_s = record->at_s;
    parts->message.reason = protobuf_string(refusal_name(record->refusal.code));
    parts->message.detail = protobuf_string(record->refusal.detail);
    parts->message.finding = fill_finding(&parts->finding, &record->refusal.finding);
    parts->message.address = protobuf_string(record->address);
    parts->message.count = record->count;
    parts->message.proven = record->is_proven;
    return &parts->message;
}

/* All belong to one answer. */
struct staged_messages {
    Tccp__StagedVerdict messages[REFERENCE_LIST_COUNT_MAX];
    Tccp__StagedVerdict *pointers[REFERENCE_LIST_COUNT_MAX];
    Tccp__NodeFinding findings[REFERENCE_LIST_COUNT_MAX];
};

static size_t fill_staged(struct staged_messages *parts, const struct staged_node *node)
{
    for (size_t i = 0; node && i < node->count; i++) {
        const struct staged_verdict *verdict = &node->verdicts[i];
        Tccp__StagedVerdict *message = parts->pointers[i] = &parts->messages[i];

        tccp__staged_verdict__init(message);
        message->set = protobuf_data(digest_view(&verdict->set));
        message->at_s = verdict->at_s;
        if (verdict->refusal) {
            message->reason = protobuf_string(refusal_name(verdict->refusal->code));
            message->detail = protobuf_string(verdict->refusal->detail);
            message->finding = fill_finding(&parts->findings[i], &verdict->refusal->finding);
        }
    }
    return node ? node->count : 0;
}

/* By its name in the manifest; one that left it is found by the name that it had. */
static const struct node *find_node(const struct registry *registry, const char *name)
{
    const struct node *node = registry_node_by_name(registry, name), *candidate;
    size_t cursor = 0;

    while (!node && (candidate = registry_node_next(registry, &cursor))) {
        node = strcmp(candidate->name.text, name) == 0 ? candidate : NULL;
    }
    return node;
}

void admin_node_get(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    const char *name = call->request->node_get->node;
    const struct node *node = find_node(admin_registry(admin), name);
    Tccp__Attribute attributes[CORE_ATTRIBUTE_COUNT_MAX], *pointers[CORE_ATTRIBUTE_COUNT_MAX];
    char *names[FIXED_NAME_COUNT + CORE_HOST_NETWORK_COUNT_MAX];
    Tccp__NodeDetail detail = TCCP__NODE_DETAIL__INIT;
    Tccp__NodeStatus status;
    Tccp__NodeFinding finding;
    struct refusal_message last;
    struct staged_messages staged;
    struct space_messages space;

    if (!node) {
        admin_refuse_with(call, REFUSAL_NOT_FOUND, "no node %.100s", name);
        return;
    }
    fill_node(admin, &status, node, attributes, pointers);
    fill_guests(&status, node, true, names);
    status.cpu = protobuf_data(node->host.cpu.description);
    fill_space(admin, &status, node, false, &space);
    detail.status = &status;
    detail.detail = protobuf_string(node->detail);
    detail.finding = fill_finding(&finding, &node->finding);
    detail.standing_since_s = node->standing_since_s;
    detail.renewed_at_s = node->registration.renewed_at_s;
    detail.last_refusal = fill_refusal(
        &last, node->in_manifest ? refusals_find(admin->refusals, node->name.text) : NULL);
    detail.vm_count = node->vm_count;
    detail.n_staged =
        fill_staged(&staged, staged_verdicts_find(admin->staged_verdicts, node->name.text));
    detail.staged = staged.pointers;
    admin_answer(call, &detail.base);
}
