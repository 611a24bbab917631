#include "tcd/reconcile/disk/found_labels.h"

#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/disk/disk_labels.h"
#include "tcd/core/disk/disk_location.h"
#include "tcd/core/disk/disks.h"
#include "tcd/keys/lost_signer.h"
#include "tcd/reconcile/base/record_map.h"

enum { LABEL_COUNT_MAX = 2048 }; /* of one inventory: each may cost a signature check */

enum sender { SENDER_CLOSED, SENDER_ORDINARY, SENDER_COUNT };

/* The newest verified labels of a boot disk whose VM the state does not know. Only the VM's policy
 * will tell whether an ordinary node counts, so its label must not displace a closed node's. */
struct orphan {
    struct digest disk;
    struct orphan_label {
        uint64_t node, generation;
        struct bytes label;
    } from[SENDER_COUNT];
};

static void orphan_finalize(void *record, UNUSED enum status status)
{
    struct orphan *orphan = record;

    for (unsigned i = 0; i < SENDER_COUNT; i++) {
        bytes_free(&orphan->from[i].label);
    }
}

struct found_labels {
    struct reconcile_context *context;
    struct vm_search *search;
    struct disk_search *disks;
    struct record_map *orphans;
    size_t undecided_count; /* of DISK_FOUND proposals */
};

struct found_labels *found_labels_new(struct reconcile_context *context, struct vm_search *search,
                                      struct disk_search *disks)
{
    struct found_labels *labels = context_allocate(context, sizeof *labels);

    *labels = (struct found_labels){.context = context, .search = search, .disks = disks};
    labels->orphans =
        record_map_new(context, RECORD_PER_DISK, sizeof(struct orphan), orphan_finalize);
    return labels;
}

static void label_decided(void *argument, enum status status, const struct outcome *outcome)
{
    struct found_labels *labels = argument;

    (void)status, (void)outcome;
    labels->undecided_count--;
}

static bool is_credible(const struct registry *registry, const struct node *node,
                        const struct disk_label *label)
{
    const struct disk *disk = registry_disk(registry, &label->id);

    return node_is_credible(node, disk ? disk_needs_closed_hosts(disk) : label->needs_closed_hosts);
}

static enum status orphan_keep(struct found_labels *labels, const struct node *node,
                               const struct disk_label *label, struct view bytes)
{
    struct orphan *orphan = record_map_get(labels->orphans, &label->id);
    struct orphan_label *kept =
        &orphan->from[node_is_credible(node, true) ? SENDER_CLOSED : SENDER_ORDINARY];

    if (label->generation <= kept->generation) {
        return STATUS_OK;
    }
    kept->node = node->id;
    kept->generation = label->generation;
    bytes_free(&kept->label);
    return bytes_copy(bytes, &kept->label);
}

enum status found_label_verify(const struct reconcile_context *context,
                               const struct signed_message *message, struct refusal *ret_refusal)
{
    const struct authority *authority = context->keyring->authority;
    const struct view document = bytes_view(&message->document);
    const struct view signature = bytes_view(&message->signature);
    OWN(public_key) struct public_key *tc_sign = NULL;

    if (lost_signer_has_signed(context->consensus, SIGNED_DISK_LABEL, document, signature)) {
        return STATUS_OK;
    }
    TRY(public_key_parse(authority_tc_sign_public(authority), &tc_sign));
    return document_signature_check(SIGNED_DISK_LABEL, authority_scope(authority), document,
                                    signature, tc_sign, ret_refusal);
}

static enum status handle_label(struct found_labels *labels, const struct node *node,
                                struct view bytes, struct refusal *refusal)
{
    const struct registry *registry = context_registry(labels->context);
    OWN(signed_message) struct signed_message message = {{0}, {0}};
    OWN(command) struct command *command = NULL;
    struct sighting *sighting;
    bool is_new, is_wanted, is_orphan;

    TRY(signed_message_parse(SIGNED_DISK_LABEL, bytes, &message, refusal));
    TRY(command_decode(bytes_view(&message.document), &command));
    if (command->kind != COMMAND_DISK_FOUND) {
        return STATUS_MALFORMED;
    }
    if (!is_credible(registry, node, &command->disk_found)) {
        return STATUS_OK;
    }
    /* Most labels repeat what the state knows, and are dropped without the cost of a check. */
    is_new = disk_label_is_news(registry, &command->disk_found);
    sighting = vm_search_sighting(labels->search, &command->disk_found.id, node);
    is_wanted = disk_search_wants_label(labels->disks, node, &command->disk_found);
    is_orphan =
        command->disk_found.deed.size == 0 && !registry_disk(registry, &command->disk_found.id);
    if (!is_new && !is_wanted && !is_orphan && !sighting) {
        return STATUS_OK;
    }
    TRY(found_label_verify(labels->context, &message, refusal));
    if (is_orphan) {
        return orphan_keep(labels, node, &command->disk_found, bytes);
    }
    if (sighting) {
        sighting->hardware = command->disk_found.hardware;
        sighting->disk_writer = command->disk_found.state.writer;
    }
    if (is_wanted) {
        disk_search_add_label(labels->disks, node, &command->disk_found);
    }
    if (is_new) {
        log_event(LOG_NOTICE, "disk-found", "disk=%s node=%s",
                  hex_short(digest_view(&command->disk_found.id)).text, node->name.text);
        registry_rest_on_node(node, &command->rests);
        labels->undecided_count++;
        consensus_propose(labels->context->consensus, command, label_decided, labels);
    }
    return STATUS_OK;
}

void found_labels_receive(struct found_labels *labels, const struct node *node,
                          const Tccp__VmInventory *inventory)
{
    struct refusal refusal = {0};
    size_t refused = 0;

    if (registry_level(context_registry(labels->context)) < LEVEL_DISK_RESCUE) {
        return;
    }
    for (size_t i = 0; i < inventory->n_labels && i < LABEL_COUNT_MAX; i++) {
        refused +=
            handle_label(labels, node, protobuf_view(inventory->labels[i]), &refusal) != STATUS_OK;
    }
    if (refused > 0) {
        log_event(LOG_WARNING, "labels-refused", "node=%s count=%zu detail=\"%s\"", node->name.text,
                  refused, refusal.detail);
    }
}

void found_labels_reconcile(struct found_labels *labels, const struct vm *vm)
{
    const struct orphan *orphan = record_map_find(labels->orphans, &vm->id);

    if (!orphan || !vm_has_ended(vm)) {
        return;
    }
    for (unsigned i = 0; i < SENDER_COUNT; i++) {
        const struct orphan_label *kept = &orphan->from[i];
        const struct node *node = registry_node(context_registry(labels->context), kept->node);
        struct refusal refusal;

        if (node) {
            (void)handle_label(labels, node, bytes_view(&kept->label), &refusal);
        }
    }
    record_map_remove(labels->orphans, &vm->id, STATUS_OK);
}

bool found_labels_are_awaited(const struct found_labels *labels, const struct node *node)
{
    return registry_perimeter(context_registry(labels->context))->era > 0 &&
           (!vm_search_has_inventory(labels->search, node) || labels->undecided_count > 0);
}
