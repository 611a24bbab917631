#include "tcd/reconcile/vm/firewall_records.h"

#include "lib/base/protobuf.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/reconcile/disk/found_labels.h"

#include <stdlib.h>
#include <string.h>

enum { LABEL_COUNT_MAX = 2048 }; /* Each label of an inventory may cost a signature check. */

struct orphan {
    struct audit_fact fact;
    uint8_t allow[];
};

void firewall_records_init(struct firewall_records *records, struct reconcile_context *context)
{
    records->context = context;
    TABLE_INIT(&records->orphans, struct orphan, fact.id);
}

void firewall_records_clear(struct firewall_records *records)
{
    struct orphan *orphan;

    while ((orphan = table_first(&records->orphans))) {
        free(table_remove(&records->orphans, &orphan->fact.id));
    }
    table_free(&records->orphans);
}

struct bytes firewall_record_make(const struct reconcile_context *context, const struct vm *vm)
{
    struct audit_fact fact = {.kind = FACT_FIREWALL,
                              .id = vm->id,
                              .number = vm->guest.allow_number,
                              .allow = view_string(vm->guest.allow)};
    const struct command command = {.kind = COMMAND_FACTS_RECALLED, .facts_recalled = {1, &fact}};
    const struct signer signer = keyring_signer(context->keyring);
    OWN(bytes) struct bytes document = {0};
    struct bytes record = {0};
    enum status status;

    if (vm_disk_lasts(vm) || !firewall_needs_record(context_registry(context), vm)) {
        return record;
    }
    status = command_encode(&command, &document);
    if (status == STATUS_OK) {
        status =
            signed_message_make(SIGNED_DISK_LABEL, authority_scope(context->keyring->authority),
                                bytes_view(&document), &signer, &record);
    }
    if (status != STATUS_OK) {
        log_vm_failure("label-not-sent", &vm->id, status, NULL);
    }
    return record;
}

/* A node repeats its inventory and its statuses to the next leader. */
static void decided(UNUSED void *argument, UNUSED enum status status,
                    UNUSED const struct outcome *outcome)
{
}

static bool is_news(const struct reconcile_context *context, const struct audit_fact *fact)
{
    return fact->kind == FACT_FIREWALL && fact->number != 0 &&
           lost_history_fate(context_registry(context), fact) == FATE_NEW;
}

static uint64_t propose_if_news(struct reconcile_context *context, struct audit_fact fact)
{
    struct command command = {.kind = COMMAND_FACTS_RECALLED, .facts_recalled = {1, &fact}};

    if (!is_news(context, &fact)) {
        return 0;
    }
    consensus_propose(context->consensus, &command, decided, NULL);
    return fact.number;
}

static void orphan_keep(struct firewall_records *records, const struct audit_fact *fact,
                        const struct signed_message *message)
{
    struct orphan *orphan = table_find(&records->orphans, &fact->id);

    if (fact->allow.size == 0 || (orphan && orphan->fact.number >= fact->number) ||
        found_label_verify(records->context, message, NULL) != STATUS_OK) {
        return;
    }
    free(table_remove(&records->orphans, &fact->id));
    orphan = malloc(sizeof *orphan + fact->allow.size);
    ASSERT(orphan);
    orphan->fact = *fact;
    orphan->fact.allow.data = memcpy(orphan->allow, fact->allow.data, fact->allow.size);
    table_insert(&records->orphans, orphan);
}

bool firewall_records_adopt(struct firewall_records *records, const struct vm *vm)
{
    struct orphan *orphan = table_remove(&records->orphans, &vm->id);
    const bool has_proposed = orphan && propose_if_news(records->context, orphan->fact) != 0;

    free(orphan);
    return has_proposed;
}

/* Accepts a label or a record. Returns the number of the firewall that it has proposed, or 0. */
static uint64_t record_receive(struct firewall_records *records, const struct node *node,
                               struct view record)
{
    struct reconcile_context *context = records->context;
    OWN(signed_message) struct signed_message message = {{0}, {0}};
    OWN(command) struct command *command = NULL;
    struct audit_fact fact = {.kind = FACT_FIREWALL};

    if (signed_message_parse(SIGNED_DISK_LABEL, record, &message, NULL) != STATUS_OK ||
        command_decode(bytes_view(&message.document), &command) != STATUS_OK) {
        return 0;
    }
    if (command->kind == COMMAND_DISK_FOUND) {
        fact.id = command->disk_found.id;
        fact.number = command->disk_found.allow_number;
        fact.allow = command->disk_found.allow;
    } else if (command->kind == COMMAND_FACTS_RECALLED) {
        fact = command->facts_recalled.items[0];
    }
    /* Most records would add nothing even if they were genuine, and so need no check. */
    fact.is_trusted = true;
    if (!registry_vm(context_registry(context), &fact.id)) {
        orphan_keep(records, &fact, &message);
    }
    if (!is_news(context, &fact)) {
        return 0;
    }
    fact.is_trusted = found_label_verify(context, &message, NULL) == STATUS_OK;
    if (!fact.is_trusted &&
        registry_vm(context_registry(context), &fact.id)->owner.node != node->id) {
        return 0;
    }
    return propose_if_news(context, fact);
}

void firewall_records_receive(struct firewall_records *records, const struct node *node,
                              const Tccp__VmInventory *inventory)
{
    for (size_t i = 0; i < inventory->n_labels && i < LABEL_COUNT_MAX; i++) {
        (void)record_receive(records, node, protobuf_view(inventory->labels[i]));
    }
}

void firewall_records_compare(struct firewall_records *records, const struct vm *vm,
                              const struct node *node, const Tccp__GuestStatus *status)
{
    if (status->allow_number > vm->guest.allow_number &&
        record_receive(records, node, protobuf_view(status->allow_record)) < status->allow_number) {
        (void)propose_if_news(records->context,
                              (struct audit_fact){.kind = FACT_FIREWALL,
                                                  .id = vm->id,
                                                  .number = status->allow_number});
    }
}
