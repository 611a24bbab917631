#include "web/metrics.h"

#include "lib/base/protobuf.h"
#include "lib/base/table.h"
#include "lib/base/text.h"
#include "lib/client/vm/vm_state.h"
#include "lib/protocol/cluster/measures.h"
#include "lib/protocol/cluster/member_status.h"
#include "lib/protocol/cluster/problems.h"
#include "lib/protocol/disk/storage_role.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* --- the text format --- */

enum { LABEL_LENGTH_MAX = 64 };

struct exposition {
    struct writer *writer;
    const char *family; /* the one that is being written */
};

struct escaped {
    char text[3 * LABEL_LENGTH_MAX + 1];
};

/* Percent-encoding keeps different names apart, and is harmless wherever a label is shown later. */
static struct escaped escape(const char *value)
{
    struct escaped escaped = {0};
    size_t used = 0;

    for (size_t i = 0; i < LABEL_LENGTH_MAX && value[i]; i++) {
        const uint8_t byte = (uint8_t)value[i];

        if (byte < ' ' || byte > '~' || strchr("\"\\%<>&'`", byte)) {
            used += (size_t)snprintf(escaped.text + used, sizeof "%00", "%%%02X", byte);
        } else {
            escaped.text[used++] = value[i];
        }
    }
    return escaped;
}

static void family_begin(struct exposition *out, const char *family, const char *type,
                         const char *help)
{
    out->family = family;
    writer_format(out->writer, "# HELP tccp_%s %s\n# TYPE tccp_%s %s\n", family, help, family,
                  type);
}

static void gauge_begin(struct exposition *out, const char *family, const char *help)
{
    family_begin(out, family, "gauge", help);
}

static void gauge(struct exposition *out, const char *family, uint64_t value, const char *help)
{
    gauge_begin(out, family, help);
    writer_format(out->writer, "tccp_%s %" PRIu64 "\n", family, value);
}

static void sample(struct exposition *out, const char *key, const char *label, uint64_t value)
{
    writer_format(out->writer, "tccp_%s{%s=\"%s\"} %" PRIu64 "\n", out->family, key,
                  escape(label).text, value);
}

static void sample_two(struct exposition *out, const char *key, const char *label, const char *key2,
                       const char *label2, uint64_t value)
{
    writer_format(out->writer, "tccp_%s{%s=\"%s\",%s=\"%s\"} %" PRIu64 "\n", out->family, key,
                  escape(label).text, key2, escape(label2).text, value);
}

static void sample_real(struct exposition *out, const char *key, const char *label, double value)
{
    writer_format(out->writer, "tccp_%s{%s=\"%s\"} %.10g\n", out->family, key, escape(label).text,
                  value);
}

/* --- each member's own answers --- */

static uint64_t status_leads(const Tccp__StatusReply *status)
{
    return *status->leader && strcmp(status->leader, status->member) == 0;
}

static uint64_t status_term(const Tccp__StatusReply *status)
{
    return status->term;
}

static uint64_t status_applied_index(const Tccp__StatusReply *status)
{
    return status->applied_index;
}

static void members_write(struct exposition *out, const struct web_snapshot *snapshot)
{
    static const struct {
        const char *family, *help;
        uint64_t (*value)(const Tccp__StatusReply *status);
    } gauges[] = {
        {"raft_is_leader", "Whether the member leads.", status_leads},
        {"raft_term", "The member's term, which rises with each election.", status_term},
        {"raft_applied_index", "The last log entry that the member has applied.",
         status_applied_index},
    };
    const struct web_member *members = snapshot->members;

    gauge_begin(out, "member_up", "Whether tccp-web reaches and trusts the member.");
    for (size_t i = 0; i < snapshot->member_count; i++) {
        sample(out, "member", members[i].name, members[i].status != NULL);
    }
    gauge_begin(out, "build_info", "The version of the member's tcd.");
    for (size_t i = 0; i < snapshot->member_count; i++) {
        if (members[i].status) {
            sample_two(out, "member", members[i].name, "version", members[i].status->version, 1);
        }
    }
    for (size_t k = 0; k < ARRAY_SIZE(gauges); k++) {
        gauge_begin(out, gauges[k].family, gauges[k].help);
        for (size_t i = 0; i < snapshot->member_count; i++) {
            if (members[i].status) {
                sample(out, "member", members[i].name, gauges[k].value(members[i].status));
            }
        }
    }
}

static void histogram_write(struct exposition *out, const char *member,
                            const struct histogram *histogram)
{
    uint64_t count = 0;

    for (unsigned i = 0; i < HISTOGRAM_BUCKET_COUNT; i++) {
        char bound[24] = "+Inf";

        if (i + 1 < HISTOGRAM_BUCKET_COUNT) {
            (void)snprintf(bound, sizeof bound, "%g", (double)histogram_bound_us(i) / 1e6);
        }
        count += histogram->counts[i];
        writer_format(out->writer, "tccp_%s_bucket{member=\"%s\",le=\"%s\"} %" PRIu64 "\n",
                      out->family, member, bound, count);
    }
    writer_format(out->writer, "tccp_%s_sum{member=\"%s\"} %.6f\n", out->family, member,
                  (double)histogram->sum_us / 1e6);
    writer_format(out->writer, "tccp_%s_count{member=\"%s\"} %" PRIu64 "\n", out->family, member,
                  count);
}

static void measures_write(struct exposition *out, const struct web_snapshot *snapshot)
{
    struct measures measures[WEB_MEMBER_COUNT_MAX];
    struct escaped names[WEB_MEMBER_COUNT_MAX];
    size_t count = 0;

    for (size_t i = 0; i < snapshot->member_count; i++) {
        if (snapshot->members[i].metrics) {
            names[count] = escape(snapshot->members[i].name);
            measures_of_message(snapshot->members[i].metrics, &measures[count++]);
        }
    }
    for (enum measure measure = 0; measure < MEASURE_COUNT; measure++) {
        const struct measure_info *info = measure_info(measure);

        if (strcmp(info->family, out->family) != 0) {
            family_begin(out, info->family, info->is_gauge ? "gauge" : "counter", info->help);
        }
        for (size_t i = 0; i < count; i++) {
            writer_format(out->writer, "tccp_%s{member=\"%s\"%s} %" PRIu64 "\n", info->family,
                          names[i].text, info->labels, measures[i].values[measure]);
        }
    }
    for (enum timing timing = 0; timing < TIMING_COUNT; timing++) {
        family_begin(out, timing_info(timing)->family, "histogram", timing_info(timing)->help);
        for (size_t i = 0; i < count; i++) {
            histogram_write(out, names[i].text, &measures[i].timings[timing]);
        }
    }
}

/* --- the cluster --- */

/* A member that is leaving may have the name of the one that replaces it. */
static bool has_condition(const Tccp__MemberStatus *member)
{
    return member->reported && !member->leaving &&
           wire_contact_of(member->contact) != WIRE_CONTACT_SILENT;
}

static void membership_write(struct exposition *out, const Tccp__MembersReply *reply)
{
    const struct quorum quorum = quorum_of(reply);
    Tccp__MemberStatus *const *members = reply->members;

    gauge(out, "raft_voters", quorum.voters, "Members that vote.");
    gauge(out, "raft_tolerance", quorum.tolerance, "How many more members may fail.");
    gauge_begin(out, "tpm_up", "Whether the member's TPM works.");
    for (size_t i = 0; i < reply->n_members; i++) {
        if (has_condition(members[i])) {
            sample(out, "member", members[i]->name, members[i]->tpm_well != 0);
        }
    }
    gauge_begin(out, "clock_offset_seconds", "How far the member's clock is ahead of the others.");
    for (size_t i = 0; i < reply->n_members; i++) {
        if (has_condition(members[i])) {
            sample_real(out, "member", members[i]->name, (double)members[i]->clock_ahead_s);
        }
    }
    gauge_begin(out, "state_free_bytes", "Free space for the member's state directory.");
    for (size_t i = 0; i < reply->n_members; i++) {
        if (has_condition(members[i])) {
            sample(out, "member", members[i]->name, members[i]->disk_free);
        }
    }
}

static void problem_count(void *argument, const struct problem *problem)
{
    unsigned *counts = argument;

    counts[problem->kind]++;
}

static void problems_write(struct exposition *out, const struct web_snapshot *snapshot)
{
    unsigned counts[PROBLEM_KIND_COUNT] = {0};

    problems_find(snapshot->status, snapshot->membership, problem_count, counts);
    if (*snapshot->status->leader) {
        problems_find_in_references(snapshot->references, problem_count, counts);
    }
    gauge_begin(out, "problem", "How many problems with this code tccpctl status lists.");
    for (enum problem_kind kind = 0; kind < PROBLEM_KIND_COUNT; kind++) {
        sample_two(out, "code", problem_code(kind), "severity",
                   severity_name(problem_severity(kind)), counts[kind]);
    }
}

/* 0 stands for a date that is absent. */
static uint64_t earlier(uint64_t first_s, uint64_t second_s)
{
    return first_s == 0 || (second_s != 0 && second_s < first_s) ? second_s : first_s;
}

static void expiry_write(struct exposition *out, const char *family, uint64_t time_s,
                         const char *help)
{
    if (time_s != 0) {
        gauge(out, family, time_s, help);
    }
}

static void expiries_write(struct exposition *out, const struct web_snapshot *snapshot)
{
    uint64_t reference_s = 0, ek_s = 0;

    for (size_t i = 0; snapshot->references && i < snapshot->references->n_references; i++) {
        const Tccp__ReferenceStatus *set = snapshot->references->references[i];

        for (size_t k = 0; k < set->n_uses; k++) {
            if (!set->uses[k]->staged && set->uses[k]->node_count > 0) {
                reference_s = earlier(reference_s, set->uses[k]->not_after_s);
            }
        }
    }
    for (size_t i = 0; snapshot->nodes && i < snapshot->nodes->n_nodes; i++) {
        if (snapshot->nodes->nodes[i]->lease_left_ms > 0) {
            ek_s = earlier(ek_s, snapshot->nodes->nodes[i]->ek_not_after_s);
        }
    }
    for (size_t i = 0; snapshot->membership && i < snapshot->membership->n_members; i++) {
        ek_s = earlier(ek_s, snapshot->membership->members[i]->ek_not_after_s);
    }
    expiry_write(out, "manifest_expiry_timestamp_seconds", snapshot->status->manifest_not_after_s,
                 "When the manifest expires.");
    expiry_write(out, "endorsement_expiry_timestamp_seconds",
                 snapshot->status->endorsement_not_after_s, "When the endorsement expires.");
    expiry_write(out, "reference_expiry_timestamp_seconds", reference_s,
                 "When the first enforced reference set expires.");
    expiry_write(out, "ek_expiry_timestamp_seconds", ek_s,
                 "When the first EK certificate of a member or a live node expires.");
}

static void status_write(struct exposition *out, const Tccp__StatusReply *status)
{
    gauge(out, "command_level", status->level ? status->level : 1, "The command level in use.");
    gauge(out, "audit_leaves", status->audit_size, "Entries of the audit log.");
    gauge_begin(out, "vms", "VMs by state.");
    sample(out, "state", "running", status->vms_running);
    sample(out, "state", "changing", status->vms_changing);
    sample(out, "state", "paused", status->vms_paused);
    sample(out, "state", "stopped", status->vms_stopped - status->vms_paused);
    sample(out, "state", "lost", status->vms_lost);
    sample(out, "state", "unknown", status->vms_unknown);
    gauge_begin(out, "vms_impaired",
                "VMs with something wrong. One VM can have several conditions.");
    sample(out, "condition", "unhealthy", status->vms_unhealthy);
    sample(out, "condition", "held", status->vms_held);
    sample(out, "condition", "panicked", status->vms_panicked);
    sample(out, "condition", "network-problem", status->vms_network_problem);
    sample(out, "condition", "disk-refused", status->vms_disk_refused);
    sample(out, "condition", "disk-waiting", status->vms_disk_waiting);
    sample(out, "condition", "waiting-for-node", status->vms_waiting_for_node);
    sample(out, "condition", "not-erased", status->vms_not_erased);
    gauge_begin(out, "data_disks", "Data disks by state.");
    sample(out, "state", "attached", status->second_disks_attached);
    sample(out, "state", "detached", status->second_disks_detached);
    sample(out, "state", "not-erased", status->second_disks_not_erased);
}

/* --- nodes and networks --- */

static void free_ratio_write(struct exposition *out, const Tccp__NodesReply *nodes,
                             const char *directory)
{
    double least = 1;
    bool is_known = false;

    for (size_t i = 0; i < nodes->n_nodes; i++) {
        for (size_t k = 0; k < nodes->nodes[i]->n_space; k++) {
            const Tccp__NodeSpace *space = nodes->nodes[i]->space[k];

            if (space->size > 0 && strcmp(space->directory, directory) == 0) {
                const double ratio = (double)space->free / (double)space->size;

                least = ratio < least ? ratio : least;
                is_known = true;
            }
        }
    }
    if (is_known) {
        sample_real(out, "directory", directory, least);
    }
}

static void nodes_write(struct exposition *out, const Tccp__NodesReply *nodes)
{
    enum { GOOD = 1 };
    static const char *const verdicts[] = {"other",   [GOOD] = "good", "refused",   "quarantined",
                                           "expired", "revoked",       "never-seen"};
    uint64_t counts[ARRAY_SIZE(verdicts)] = {0};
    uint64_t cordoned = 0, memory_size = 0, memory_taken = 0, disk_taken = 0;

    for (size_t i = 0; i < nodes->n_nodes; i++) {
        const Tccp__NodeStatus *node = nodes->nodes[i];
        const unsigned verdict = wire_name_index(verdicts, ARRAY_SIZE(verdicts), node->verdict);

        counts[verdict]++;
        cordoned += node->cordoned != 0;
        disk_taken += node->disk_taken;
        if (verdict == GOOD) {
            memory_size += node->memory_size;
            memory_taken += node->memory_taken;
        }
    }
    gauge_begin(out, "nodes", "Nodes by verdict.");
    for (size_t i = 0; i < ARRAY_SIZE(verdicts); i++) {
        sample(out, "verdict", verdicts[i], counts[i]);
    }
    gauge(out, "nodes_cordoned", cordoned, "Nodes that get no new VMs.");
    gauge(out, "memory_capacity_bytes", memory_size, "Memory that good nodes offer to VMs.");
    gauge(out, "memory_allocated_bytes", memory_taken, "Memory of the VMs on good nodes.");
    gauge(out, "local_disk_allocated_bytes", disk_taken,
          "Size of the persistent disks in the nodes' own directories.");
    gauge_begin(out, "node_disk_free_ratio_min",
                "The free share of this directory's file system on the node where it is smallest.");
    for (enum storage_role role = 0; role < STORAGE_ROLE_COUNT; role++) {
        free_ratio_write(out, nodes, storage_role_key(role));
    }
    free_ratio_write(out, nodes, STORAGE_POOL_KEY);
}

static void networks_write(struct exposition *out, const Tccp__NetworksReply *reply)
{
    gauge_begin(out, "network_nodes", "Live nodes that have the network.");
    for (size_t i = 0; i < reply->n_networks; i++) {
        const Tccp__NetworkStatus *network = reply->networks[i];

        if (network->settings && network->use) {
            sample(out, "network", network->settings->name, network->use->node_count);
        }
    }
    gauge_begin(out, "network_nics", "NICs that the network has, and has room for.");
    for (size_t i = 0; i < reply->n_networks; i++) {
        const Tccp__NetworkStatus *network = reply->networks[i];

        if (network->settings && network->use) {
            sample_two(out, "network", network->settings->name, "state", "used",
                       network->use->cards_used);
            sample_two(out, "network", network->settings->name, "state", "free",
                       network->use->cards_free);
        }
    }
}

void web_metrics_write(struct writer *writer, const struct web_snapshot *snapshot)
{
    struct exposition out = {.writer = writer};

    gauge(&out, "up", snapshot->status != NULL, "Whether any member answered the last poll.");
    gauge(&out, "last_poll_timestamp_seconds", snapshot->polled_at_s,
          "When tccp-web last polled the coordinator.");
    members_write(&out, snapshot);
    measures_write(&out, snapshot);
    if (snapshot->status) {
        problems_write(&out, snapshot);
        expiries_write(&out, snapshot);
        status_write(&out, snapshot->status);
    }
    if (snapshot->membership) {
        membership_write(&out, snapshot->membership);
    }
    if (snapshot->nodes) {
        nodes_write(&out, snapshot->nodes);
    }
    if (snapshot->networks) {
        networks_write(&out, snapshot->networks);
    }
}

/* --- customers --- */

enum { BILLED_STATE_COUNT = 5, RESOURCE_COUNT = 3 };

static const char *const billed_states[BILLED_STATE_COUNT] = {"running", "paused", "suspended",
                                                              "stopped", "lost"};
static const struct {
    const char *family, *help;
    const char *bound; /* of the quota. The first RESOURCE_COUNT are sums over VMs instead. */
} allocated[] = {
    {"customer_vms", "The customer's VMs in this state.", NULL},
    {"customer_vcpus", "vCPUs of the customer's VMs in this state.", NULL},
    {"customer_memory_bytes", "Memory of the customer's VMs in this state.", NULL},
    {"customer_disk_bytes", "The customer's disks, as their quota counts them.", "disk"},
    {"customer_addresses", "The IP addresses of the customer's VMs.", "addresses"},
};

struct allocation {
    struct digest key_id; /* key */
    const Tccp__QuotaStatus *quota;
    uint64_t amounts[BILLED_STATE_COUNT][RESOURCE_COUNT];
};

/* Any other state, such as migrating, holds a node's memory and counts as running. */
static void vm_count(const struct table *customers, const Tccp__VmStatus *vm)
{
    const unsigned state = wire_name_index(billed_states, BILLED_STATE_COUNT, vm_state_word(vm));
    struct allocation *allocation =
        vm->customer.len == SHA256_SIZE ? table_find(customers, vm->customer.data) : NULL;

    if (allocation && !vm_is_in(vm, WIRE_VM_DELETED) && !vm_is_in(vm, WIRE_VM_OTHER)) {
        allocation->amounts[state][0]++;
        allocation->amounts[state][1] += vm->vcpu_count;
        allocation->amounts[state][2] += vm->memory_size;
    }
}

static void allocation_write(struct writer *writer, const struct allocation *allocation, size_t row)
{
    const Tccp__QuotaStatus *quota = allocation->quota;
    char series[512];

    (void)snprintf(series, sizeof series, "tccp_%s{customer=\"%s\",key_id=\"%s\"",
                   allocated[row].family, escape(quota->customer).text,
                   hex_digest(&allocation->key_id).text);
    for (size_t i = 0; row < RESOURCE_COUNT && i < BILLED_STATE_COUNT; i++) {
        writer_format(writer, "%s,state=\"%s\"} %" PRIu64 "\n", series, billed_states[i],
                      allocation->amounts[i][row]);
    }
    for (size_t i = 0; allocated[row].bound && i < quota->n_bounds; i++) {
        if (strcmp(quota->bounds[i]->name, allocated[row].bound) == 0) {
            writer_format(writer, "%s} %" PRIu64 "\n", series, quota->bounds[i]->used);
        }
    }
}

void web_customer_metrics_write(struct writer *writer, const struct web_snapshot *snapshot)
{
    struct exposition out = {.writer = writer};
    struct allocation *all, *next;
    struct table customers;

    if (!snapshot->vms || !snapshot->quotas) {
        return;
    }
    next = all = calloc(snapshot->quotas->n_quotas + 1, sizeof *all);
    ASSERT(all);
    TABLE_INIT(&customers, struct allocation, key_id);
    for (size_t i = 0; i < snapshot->quotas->n_quotas; i++) {
        /* The default quota has no key. */
        next->quota = snapshot->quotas->quotas[i];
        if (digest_of_view(protobuf_view(next->quota->key_id), &next->key_id) == STATUS_OK &&
            !table_find(&customers, &next->key_id)) {
            table_insert(&customers, next++);
        }
    }
    for (size_t i = 0; i < snapshot->vms->n_vms; i++) {
        vm_count(&customers, snapshot->vms->vms[i]);
    }
    for (size_t row = 0; row < ARRAY_SIZE(allocated); row++) {
        gauge_begin(&out, allocated[row].family, allocated[row].help);
        for (const struct allocation *allocation = all; allocation < next; allocation++) {
            allocation_write(writer, allocation, row);
        }
    }
    table_free(&customers);
    free(all);
}
