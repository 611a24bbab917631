#include "tcd/nodes/console_routes.h"

#include "lib/crypto/entropy.h"

/* Bytes on a node's connection, behind which a challenge or an order would wait. */
enum { NODE_QUEUED_SIZE_MAX = 256 * 1024 };

static enum console_close_reason node_objection(const struct console_routes *routes,
                                                const struct node *node)
{
    /* What is typed is a secret like any other: a node that was found bad gets none. */
    if (!node || !node->registration.live || node->standing != NODE_GOOD) {
        return CONSOLE_NODE_OUT;
    }
    /* An older agent would end its connection at the first frame. */
    if (!node_has(node, CAPABILITY_CONSOLES)) {
        return CONSOLE_ABSENT;
    }
    return node_link_reaches(&routes->nodes, node->registration.id) ? CONSOLE_AGAIN
                                                                    : CONSOLE_NODE_AWAY;
}

static enum status route(void *argument, const struct digest *key_id, const struct digest *id,
                         struct console_route *ret_route, struct refusal *ret_refusal)
{
    const struct console_routes *routes = argument;
    const struct registry *registry = consensus_registry(routes->consensus);
    const struct user *user = registry_user_by_key(registry, key_id);
    const struct vm *vm = registry_vm(registry, id);
    const struct node *node;

    if (!consensus_leads(routes->consensus)) {
        return STATUS_NOT_LEADER;
    }
    if (!user || user->role != USER_CUSTOMER || !vm || !vm_is_owned_by(vm, key_id) ||
        vm->state == VM_DELETED) {
        return refuse(ret_refusal, REFUSAL_NOT_FOUND, "no such VM");
    }
    if (!vm_has_setup(vm)) {
        return refuse(ret_refusal, REFUSAL_NO_CONSOLE,
                      "it was launched without one: launch its image again with this release");
    }
    node = registry_node(registry, vm->owner.node);
    *ret_route = (struct console_route){
        .reason = node_objection(routes, node),
        .start_generation = vm->start_generation,
        .has_ended = vm->state == VM_STOPPED || vm->state == VM_LOST,
    };
    if (ret_route->reason == CONSOLE_AGAIN) {
        ret_route->registration = node->registration.id;
    }
    return STATUS_OK;
}

static enum status send_to_node(void *argument, uint64_t registration,
                                const struct console_frame *frame)
{
    const struct console_routes *routes = argument;
    OWN(bytes) struct bytes payload = {0};

    if (frame->kind != CONSOLE_CLOSE &&
        node_link_queued_size(&routes->nodes, registration) > NODE_QUEUED_SIZE_MAX) {
        return STATUS_BUSY;
    }
    TRY(console_frame_pack(frame, &payload));
    return node_link_send(&routes->nodes, registration, TCCP__NODE_MESSAGE_KIND__CONSOLE_FRAME,
                          bytes_view(&payload));
}

enum status console_routes_open(struct console_routes *routes, struct console_relay **ret_relay)
{
    struct console_relay_config config = {.route = route, .send = send_to_node, .argument = routes};

    entropy_fill(&config.first_number, sizeof config.first_number);
    return console_relay_new(&config, ret_relay);
}
