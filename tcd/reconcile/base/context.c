#include "tcd/reconcile/base/context.h"

#include "lib/base/log.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/protocol/disk/disk_origin.h"

#include <stdio.h>
#include <stdlib.h>

enum {
    COMMAND_MESSAGE_SIZE_MAX = DISK_SLOT_COUNT * (1024 + DISK_ORIGIN_SIZE_MAX) +
                               FIREWALL_TEXT_LENGTH_MAX + OWNER_LIST_SIZE_MAX, /* bytes */
};

void *context_allocate(struct reconcile_context *context, size_t size)
{
    void *part = malloc(size);

    ASSERT(part && context->part_count < ARRAY_SIZE(context->parts));
    context->parts[context->part_count++] = part;
    return part;
}

void log_vm_failure(const char *event, const struct digest *vm, enum status status,
                    const struct refusal *refusal)
{
    log_event(LOG_WARNING, event, "vm=%s reason=%s detail=\"%s\"", hex_short(digest_view(vm)).text,
              refusal && status == STATUS_REFUSED ? refusal_name(refusal->code)
                                                  : status_text(status),
              refusal ? refusal->detail : "");
}

bool context_is_due(const struct reconcile_context *context, uint64_t *last_ms,
                    uint64_t interval_ms)
{
    if (*last_ms != 0 && context->now_ms - *last_ms < interval_ms) {
        return false;
    }
    *last_ms = context->now_ms;
    return true;
}

bool context_is_due_for(const struct reconcile_context *context, uint64_t generation,
                        struct last_attempt *sent, uint64_t number, uint64_t interval_ms)
{
    if (sent->number != number || sent->generation != generation) {
        *sent = (struct last_attempt){.number = number, .generation = generation};
    }
    return context_is_due(context, &sent->at_ms, interval_ms);
}

enum status context_send_command(struct reconcile_context *context, const struct digest *vm,
                                 const struct node *node, Tccp__VmCommand *message)
{
    OWN(bytes) struct bytes bytes = {0};
    enum status status;

    message->vm = protobuf_data(digest_view(vm));
    status = protobuf_pack(&message->base, COMMAND_MESSAGE_SIZE_MAX, &bytes);
    if (status == STATUS_OK) {
        status = node_link_send(&context->nodes, node->registration.id,
                                TCCP__NODE_MESSAGE_KIND__VM_COMMAND, bytes_view(&bytes));
    }
    if (status != STATUS_OK) {
        log_vm_failure("command-not-sent", vm, status, NULL);
    }
    return status;
}

void context_send_action(struct reconcile_context *context, const struct digest *vm,
                         uint64_t generation, const struct node *node, Tccp__VmAction action)
{
    Tccp__VmCommand message = TCCP__VM_COMMAND__INIT;

    message.generation = generation;
    message.action = action;
    (void)context_send_command(context, vm, node, &message);
}

struct vm_proposal {
    struct reconcile_context *context;
    struct digest vm;
    enum command_kind kind;
};

static void proposal_decided(void *argument, enum status status, const struct outcome *outcome)
{
    const struct vm_proposal proposal = *(struct vm_proposal *)argument;

    free(argument);
    proposal.context->on_decided(proposal.context->argument, &proposal.vm, proposal.kind, status,
                                 outcome);
}

void context_propose_as_is(struct reconcile_context *context, const struct vm *vm,
                           const struct node *node, struct command *command)
{
    struct vm_proposal *proposal = malloc(sizeof *proposal);

    if (!proposal) {
        return;
    }
    *proposal = (struct vm_proposal){context, vm->id, command->kind};
    registry_rest(context_registry(context), &command->rests);
    if (node) {
        registry_rest_on_node(node, &command->rests);
    }
    command->rests.generation = vm->generation;
    consensus_propose(context->consensus, command, proposal_decided, proposal);
}

void context_propose(struct reconcile_context *context, const struct vm *vm,
                     const struct node *node, struct command *command)
{
    command->vm.vm = vm->id;
    context_propose_as_is(context, vm, node, command);
}

void node_text_copy(const char *source, char *destination, size_t size)
{
    (void)snprintf(destination, size, "%s", source);
    for (char *at = destination; *at; at++) {
        if ((uint8_t)*at < 0x20 || (uint8_t)*at > 0x7e) {
            *at = '?';
        }
    }
}
