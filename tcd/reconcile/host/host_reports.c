#include "tcd/reconcile/host/host_reports.h"

#include "lib/base/arithmetic.h"
#include "lib/base/cpu_description.h"
#include "lib/base/protobuf.h"
#include "lib/protocol/disk/storage_role.h"
#include "lib/transport/timer.h"
#include "tcd/core/vm/cpus.h"
#include "tcd/core/vm/placement.h"
#include "tcd/reconcile/disk/vm_storage.h"

#include <stdlib.h>
#include <string.h>

enum {
    PROPOSE_AGAIN_MS = 2000,
    REPORT_PATIENCE_S = 5, /* after a registration */
};

struct reported_host {
    uint64_t registration; /* key */
    struct host_resources host;
    struct bytes cpu; /* what host.cpu points to */
    uint64_t proposed_ms;
    bool was_proposed; /* this report, or one that it replaced */
};

struct host_waiter {
    struct host_waiter *next;
    hosts_awaited done;
    void *argument;
};

struct host_reports {
    struct reconcile_context *context;
    struct table reports;   /* of struct reported_host */
    size_t undecided_count; /* of HOST_REPORTED proposals */
    struct host_waiter *waiters;
};

struct host_reports *host_reports_new(struct reconcile_context *context)
{
    struct host_reports *hosts = context_allocate(context, sizeof *hosts);

    *hosts = (struct host_reports){.context = context};
    TABLE_INIT(&hosts->reports, struct reported_host, registration);
    return hosts;
}

static void report_drop(struct host_reports *hosts, struct reported_host *report)
{
    free(report->host.networks);
    bytes_free(&report->cpu);
    free(table_remove(&hosts->reports, &report->registration));
}

/* Those who wait again do so for the next time. */
static void wake_waiters(struct host_reports *hosts, enum status status)
{
    struct host_waiter *next = TAKE(hosts->waiters);

    while (next) {
        const struct host_waiter waiter = *next;

        free(next);
        next = waiter.next;
        waiter.done(waiter.argument, status);
    }
}

void host_reports_clear(struct host_reports *hosts, enum status status)
{
    struct reported_host *report;

    while ((report = table_first(&hosts->reports))) {
        report_drop(hosts, report);
    }
    table_free(&hosts->reports);
    wake_waiters(hosts, status);
}

static bool is_known(const struct node *node, const struct host_resources *host)
{
    const struct host_resources *known = &node->host;

    return known->memory_size == host->memory_size && known->cpu_count == host->cpu_count &&
           strcmp(known->accelerator, host->accelerator) == 0 &&
           strcmp(known->cpu_model, host->cpu_model) == 0 &&
           known->guest_version == host->guest_version && known->cpu_level == host->cpu_level &&
           known->firmwares == host->firmwares && known->network_count == host->network_count &&
           strcmp(known->storage, host->storage) == 0 && known->disk_space == host->disk_space &&
           known->capabilities == host->capabilities &&
           known->health_version == host->health_version && known->unmarked == host->unmarked &&
           known->drive == host->drive && known->bond_degraded == host->bond_degraded &&
           view_equal(known->cpu.description, host->cpu.description) &&
           strcmp(known->version, host->version) == 0 && strcmp(known->commit, host->commit) == 0 &&
           (host->network_count == 0 || memcmp(known->networks, host->networks,
                                               host->network_count * sizeof *host->networks) == 0);
}

static struct host_resources at_level(struct host_resources host, uint32_t level)
{
    if (level < LEVEL_BONDS) {
        host.bond_degraded = false;
    }
    if (level < LEVEL_CPU_RECORDS) {
        host.cpu = (struct cpu_reference){0};
    }
    if (level < LEVEL_NODE_VERSIONS) {
        host.version[0] = host.commit[0] = '\0';
    }
    if (level < LEVEL_DRIVES) {
        host.drive = DRIVE_WORKS;
    }
    if (level < LEVEL_STORAGE_MARKS) {
        host.unmarked = 0;
    }
    if (level < LEVEL_HEALTH) {
        host.health_version = 0;
    }
    if (level < LEVEL_GUESTS) {
        host.guest_version = host.firmwares = host.network_count = 0;
        host.cpu_level = CPU_HOST;
        host.disk_space = 0;
        memset(host.storage, 0, sizeof host.storage);
    }
    host.capabilities &= capabilities_at_level(level);
    return host;
}

static void report_decided(void *argument, UNUSED enum status status,
                           UNUSED const struct outcome *outcome)
{
    struct host_reports *hosts = argument;

    hosts->undecided_count--;
}

/* No more than all members understand; the rest is kept until they do. */
static void report_propose(struct host_reports *hosts, struct reported_host *report)
{
    const struct registry *registry = context_registry(hosts->context);
    const struct node *node = registry_node_by_registration(registry, report->registration);
    const struct host_resources host = at_level(report->host, registry_level(registry));
    /* An earlier report that is still on its way may yet overwrite what the state has now. */
    const bool is_settled = !report->was_proposed || hosts->undecided_count == 0;

    /* Otherwise the report would never count as known, and would be proposed for ever. */
    if (!cpus_have_room(registry, host.cpu.description)) {
        report->host.cpu = (struct cpu_reference){0};
    }
    if (!node || (is_settled && is_known(node, &report->host))) {
        report_drop(hosts, report);
    } else if (registry_level(registry) >= 2 && !is_known(node, &host) &&
               context_is_due(hosts->context, &report->proposed_ms, PROPOSE_AGAIN_MS)) {
        struct command command = {.kind = COMMAND_HOST_REPORTED, .host_reported = host};

        report->was_proposed = true;
        hosts->undecided_count++;
        registry_rest_on_node(node, &command.rests);
        consensus_propose(hosts->context->consensus, &command, report_decided, hosts);
    }
}

/* Of a later release's report, what this one knows. What is no name is no network's, and no
 * folder's. */
static void handle_resources(const Tccp__HostReport *message, struct host_resources *host)
{
    const size_t most = min_u64(message->n_networks, CORE_HOST_NETWORK_COUNT_MAX);

    host->guest_version = message->guest_version;
    host->cpu_level =
        message->cpu_level < CPU_LEVEL_COUNT ? message->cpu_level : CPU_LEVEL_COUNT - 1;
    host->firmwares = message->firmwares & ((1U << FIRMWARE_COUNT) - 1);
    host->disk_space = message->disk_space;
    host->capabilities = capabilities_read(&message->base);
    host->health_version = message->health_version;
    host->unmarked = message->unmarked & STORAGE_ROLES_ALL;
    host->drive = message->drive < DRIVE_CONDITION_COUNT ? message->drive : DRIVE_FAILED;
    host->bond_degraded = message->bond_degraded;
    if (typed_is_valid(TYPED_NAME, message->storage, NULL)) {
        node_text_copy(message->storage, host->storage, sizeof host->storage);
    }
    host->networks = calloc(most + 1, sizeof *host->networks);
    ASSERT(host->networks);
    for (size_t i = 0; i < most; i++) {
        if (typed_is_valid(TYPED_NAME, message->networks[i], NULL) &&
            !placement_has_network(host, message->networks[i])) {
            node_text_copy(message->networks[i], host->networks[host->network_count++].text,
                           sizeof host->networks->text);
        }
    }
}

static void handle_cpu(const Tccp__HostReport *message, struct reported_host *report)
{
    bytes_free(&report->cpu);
    if ((report->host.capabilities & CAPABILITY_CPU_CHECKS) &&
        cpu_description_is_valid(protobuf_view(message->cpu))) {
        ASSERT(bytes_copy(protobuf_view(message->cpu), &report->cpu) == STATUS_OK);
    }
    report->host.cpu.description = bytes_view(&report->cpu);
}

void host_reports_receive(struct host_reports *hosts, const struct node *node,
                          const Tccp__HostReport *message)
{
    struct reported_host *report = table_find(&hosts->reports, &node->registration.id);

    if (!report) {
        report = calloc(1, sizeof *report);
        ASSERT(report);
        report->registration = node->registration.id;
        table_insert(&hosts->reports, report);
    }
    free(report->host.networks);
    report->host = (struct host_resources){.memory_size = message->memory_size,
                                           .cpu_count = message->cpu_count};
    node_text_copy(message->accelerator, report->host.accelerator, sizeof report->host.accelerator);
    node_text_copy(message->cpu_model, report->host.cpu_model, sizeof report->host.cpu_model);
    node_text_copy(message->version, report->host.version, sizeof report->host.version);
    node_text_copy(message->commit, report->host.commit, sizeof report->host.commit);
    handle_resources(message, &report->host);
    handle_cpu(message, report);
    report->proposed_ms = 0;
    vm_storage_name_files(hosts->context, node, message);
    report_propose(hosts, report);
}

const struct host_resources *host_reports_latest(const struct host_reports *hosts,
                                                 const struct node *node)
{
    const struct reported_host *report = table_find(&hosts->reports, &node->registration.id);

    return report ? &report->host : &node->host;
}

void host_reports_tick(struct host_reports *hosts)
{
    struct reported_host *report;
    size_t cursor = 0;

    while ((report = table_next(&hosts->reports, &cursor))) {
        report_propose(hosts, report);
    }
    wake_waiters(hosts, STATUS_OK);
}

/* It has just registered for the first time, and its inventory is on its way. */
static bool is_about_to_report(const struct node *node, uint64_t now_s)
{
    return node->registration.live && node->host.accelerator[0] == '\0' &&
           date_is_recent(node->registration.registered_at_s, now_s, REPORT_PATIENCE_S - 1);
}

bool host_reports_await(struct host_reports *hosts, hosts_awaited done, void *argument)
{
    const uint64_t now_s = time_wall_s();
    bool is_coming = hosts->reports.count > 0;
    struct host_waiter *waiter;
    const struct node *node;
    size_t cursor = 0;

    while (!is_coming && (node = registry_node_next(context_registry(hosts->context), &cursor))) {
        is_coming = is_about_to_report(node, now_s);
    }
    waiter =
        is_coming && consensus_leads(hosts->context->consensus) ? malloc(sizeof *waiter) : NULL;
    if (waiter) {
        *waiter = (struct host_waiter){hosts->waiters, done, argument};
        hosts->waiters = waiter;
    }
    return waiter != NULL;
}
