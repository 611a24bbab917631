/* What nodes say that they have for VMs, until the state has it. See vm_orders.h. */
#include "lib/base/log.h"
#include "tcd/state/proposals.h"
#include "tcd/vms/vm_orders_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { PROPOSE_AGAIN_MS = 2000 };

struct reported_host {
    uint64_t registration; /* key */
    struct host_resources host;
    uint64_t proposed_ms;
};

void vm_hosts_init(struct vm_orders *orders)
{
    TABLE_INIT(&orders->hosts, struct reported_host, registration);
}

void vm_hosts_clear(struct vm_orders *orders)
{
    struct reported_host *report;

    while ((report = table_first(&orders->hosts))) {
        free(table_remove(&orders->hosts, &report->registration));
    }
}

/* Cut where it is too long; what is no text has no business in the state. */
static void take_text(const char *source, char *destination, size_t size)
{
    (void)snprintf(destination, size, "%s", source);
    for (char *at = destination; *at; at++) {
        if ((uint8_t)*at < 0x20 || (uint8_t)*at > 0x7e) {
            *at = '?';
        }
    }
}

static void ignore_outcome(void *argument, enum status status, const struct outcome *outcome)
{
    (void)argument;
    (void)status;
    (void)outcome;
}

static bool is_known(const struct node *node, const struct host_resources *host)
{
    return node->host.memory_size == host->memory_size && node->host.cpu_count == host->cpu_count &&
           strcmp(node->host.accelerator, host->accelerator) == 0 &&
           strcmp(node->host.cpu_model, host->cpu_model) == 0;
}

/* Not before all members understand it; until then VMs are placed there as ever. */
static void bring_in(struct vm_orders *orders, struct reported_host *report)
{
    const struct registry *registry = tcd_registry(orders->tcd);
    const struct node *node = registry_node_by_registration(registry, report->registration);
    struct command command = {.kind = COMMAND_HOST_REPORTED, .host_reported = report->host};

    if (!node || is_known(node, &report->host)) {
        free(table_remove(&orders->hosts, &report->registration));
    } else if (registry_level(registry) >= 2 &&
               (report->proposed_ms == 0 ||
                orders->now_ms - report->proposed_ms >= PROPOSE_AGAIN_MS)) {
        report->proposed_ms = orders->now_ms;
        registry_rest_on_node(node, &command.rests);
        propose(orders->tcd->replica, &command, ignore_outcome, NULL);
    }
}

void vm_hosts_take(struct vm_orders *orders, const struct node *node,
                   const Tccp__HostReport *message)
{
    struct reported_host *report = table_find(&orders->hosts, &node->registration.id);

    if (!report) {
        report = calloc(1, sizeof *report);
        ASSERT(report);
        report->registration = node->registration.id;
        table_insert(&orders->hosts, report);
    }
    report->host = (struct host_resources){.memory_size = message->memory_size,
                                           .cpu_count = message->cpu_count};
    take_text(message->accelerator, report->host.accelerator, sizeof report->host.accelerator);
    take_text(message->cpu_model, report->host.cpu_model, sizeof report->host.cpu_model);
    report->proposed_ms = 0;
    bring_in(orders, report);
}

void vm_hosts_tick(struct vm_orders *orders)
{
    struct reported_host *report;
    size_t cursor = 0;

    while ((report = table_next(&orders->hosts, &cursor))) {
        bring_in(orders, report);
    }
}
