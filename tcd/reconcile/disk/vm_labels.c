/*
 * Labels of disks (tcd/core/disk/disk_labels.h): the leader signs them for the nodes, and verifies
 * those that nodes return after a recovery. A label is an encoded COMMAND_DISK_FOUND.
 */
#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/protocol/disk/disk_message.h"
#include "tcd/core/disk/disk_labels.h"
#include "tcd/core/disk/disks.h"
#include "tcd/reconcile/vm_orders_internal.h"

enum { LABEL_COUNT_MAX = 2048 }; /* of one inventory: each may cost a signature check */

static enum status label_send(struct vm_orders *orders, const struct disk *disk,
                              const struct node *node)
{
    const struct signer signer = keyring_signer(orders->config.keyring);
    const struct disk_order order = disk_order_of(disk);
    struct command command = {.kind = COMMAND_DISK_FOUND};
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;
    struct disk_order_message room;
    OWN(bytes) struct bytes document = {0};
    OWN(bytes) struct bytes label = {0};

    disk_label_of(disk, &command.disk_found);
    TRY(command_encode(&command, &document));
    TRY(signed_message_make(SIGNED_DISK_LABEL, authority_scope(orders->config.keyring->authority),
                            bytes_view(&document), &signer, &label));
    message.action = TCCP__VM_ACTION__VM_ACTION_LABEL;
    message.generation = disk_generation(disk);
    message.disk = disk_order_to_message(&order, &room);
    message.label = protobuf_data(bytes_view(&label));
    return vm_orders_send_command(orders, &disk->id, node, &message);
}

void vm_labels_send(struct vm_orders *orders, const struct vm *vm, const struct node *node)
{
    if (!node || registry_level(vm_orders_registry(orders)) < LEVEL_DISK_RESCUE ||
        !node_link_reaches(&orders->config.nodes, node->registration.id)) {
        return;
    }
    /* The boot disk's label names the data disks, so theirs are stored first. */
    for (unsigned i = 1; i <= vm->disk_count; i++) {
        const struct disk *disk = vm->disks[i % vm->disk_count];
        const enum status status = disk->is_opening ? STATUS_OK : label_send(orders, disk, node);

        if (status != STATUS_OK) {
            vm_orders_log_failure("label-not-sent", &vm->id, status, NULL);
        }
    }
}

static void label_decided(void *argument, enum status status, const struct outcome *outcome)
{
    struct vm_orders *orders = argument;

    (void)status, (void)outcome;
    orders->undecided_label_count--;
}

static enum status label_take(struct vm_orders *orders, const struct node *node, struct view bytes,
                              struct refusal *refusal)
{
    const struct registry *registry = vm_orders_registry(orders);
    const struct authority *authority = orders->config.keyring->authority;
    OWN(signed_message) struct signed_message message = {{0}, {0}};
    OWN(public_key) struct public_key *tc_sign = NULL;
    OWN(command) struct command *command = NULL;
    struct sighting *sighting;
    bool is_news;

    TRY(signed_message_parse(SIGNED_DISK_LABEL, bytes, &message, refusal));
    TRY(command_decode(bytes_view(&message.document), &command));
    if (command->kind != COMMAND_DISK_FOUND) {
        return STATUS_MALFORMED;
    }
    /* Most labels repeat what the state knows, and are dropped without the cost of a check. */
    is_news = disk_label_is_news(registry, &command->disk_found);
    sighting = vm_search_sighting(orders, &command->disk_found.id, node);
    if (!is_news && !sighting) {
        return STATUS_OK;
    }
    TRY(public_key_parse(authority_tc_sign_public(authority), &tc_sign));
    TRY(document_signature_check(SIGNED_DISK_LABEL, authority_scope(authority),
                                 bytes_view(&message.document), bytes_view(&message.signature),
                                 tc_sign, refusal));
    if (sighting) {
        sighting->hardware = command->disk_found.hardware;
        sighting->disk_writer = command->disk_found.state.writer;
    }
    if (is_news) {
        log_event(LOG_NOTICE, "disk-found", "disk=%s node=%s",
                  hex_short(digest_view(&command->disk_found.id)).text, node->name.text);
        registry_rest_on_node(node, &command->rests);
        orders->undecided_label_count++;
        consensus_propose(orders->config.consensus, command, label_decided, orders);
    }
    return STATUS_OK;
}

void vm_labels_take(struct vm_orders *orders, const struct node *node,
                    const Tccp__VmInventory *inventory)
{
    struct refusal refusal = {0};
    size_t refused = 0;

    if (registry_level(vm_orders_registry(orders)) < LEVEL_DISK_RESCUE) {
        return;
    }
    for (size_t i = 0; i < inventory->n_labels && i < LABEL_COUNT_MAX; i++) {
        refused +=
            label_take(orders, node, protobuf_view(inventory->labels[i]), &refusal) != STATUS_OK;
    }
    if (refused > 0) {
        log_event(LOG_WARNING, "labels-refused", "node=%s count=%zu detail=\"%s\"", node->name.text,
                  refused, refusal.detail);
    }
}

bool vm_labels_are_awaited(const struct vm_orders *orders, const struct node *node)
{
    return registry_perimeter(vm_orders_registry(orders))->era > 0 &&
           (!table_find(&orders->shown, &node->id) || orders->undecided_label_count > 0);
}
