/* Where each message of a node about its VMs goes. */
#include "tcd/reconcile/token/token_issuer.h"
#include "tcd/reconcile/vm_orders_internal.h"

static void token_request(struct vm_orders *orders, const struct node *node, struct view message)
{
    token_issuer_request(orders->config.tokens, node->registration.id, message);
}

static const struct {
    Tccp__NodeMessageKind kind;
    void (*handle)(struct vm_orders *orders, const struct node *node, struct view message);
} handlers[] = {
    {TCCP__NODE_MESSAGE_KIND__LAUNCHED, vm_orders_launched},
    {TCCP__NODE_MESSAGE_KIND__VM_REPORT, vm_orders_report},
    {TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, vm_orders_inventory},
    {TCCP__NODE_MESSAGE_KIND__GUEST_STATUS, vm_orders_guest_status},
    {TCCP__NODE_MESSAGE_KIND__DISK_NOTES, vm_orders_disk_notes},
    {TCCP__NODE_MESSAGE_KIND__FILE_FOUND, vm_orders_file_found},
    {TCCP__NODE_MESSAGE_KIND__HEALTH_MEASUREMENT, vm_orders_health_measurement},
    {TCCP__NODE_MESSAGE_KIND__MIGRATION_REPORT, vm_orders_migration_report},
    {TCCP__NODE_MESSAGE_KIND__MIGRATION_READY, vm_orders_migration_ready},
    {TCCP__NODE_MESSAGE_KIND__TOKEN_REQUEST, token_request},
};

static bool on_message(void *orders, const struct node *node, Tccp__NodeMessageKind kind,
                       struct view payload)
{
    for (size_t i = 0; i < ARRAY_SIZE(handlers); i++) {
        if (handlers[i].kind == kind) {
            handlers[i].handle(orders, node, payload);
            return true;
        }
    }
    return false;
}

static void on_resumed(void *orders, const struct node *node)
{
    vm_orders_resumed(orders, node);
}

static bool needs_connection(void *orders, uint64_t registration_id)
{
    return vm_orders_obliges(orders, registration_id);
}

struct node_vm_callbacks vm_orders_callbacks(struct vm_orders *orders)
{
    return (struct node_vm_callbacks){
        .on_message = on_message,
        .on_resumed = on_resumed,
        .needs_connection = needs_connection,
        .argument = orders,
    };
}
