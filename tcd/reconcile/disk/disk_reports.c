#include "tcd/reconcile/disk/disk_reports.h"

#include "lib/base/message.h"
#include "lib/protocol/disk/second_disk_message.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/live_detach.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/reconcile/disk/disk_commands.h"

#include <stdio.h>

const struct disk *disk_reports_subject(const struct vm *vm, const Tccp__VmReport *report)
{
    struct digest id = {{0}};

    return report->disk_id.len == 0 ||
                   digest_of_view(protobuf_view(report->disk_id), &id) == STATUS_OK
               ? vm_disk_by_id(vm, &id)
               : NULL;
}

static void handle_start(struct reconcile_context *context, const struct vm *vm,
                         const struct node *node, const Tccp__VmReport *report)
{
    struct command opened = {.kind = COMMAND_DISKS_OPENED};
    struct command failed = {
        .kind = COMMAND_VM_STOPPED,
        .vm = {.cause = STOP_FAILED,
               .detail = "its node opened another disk than the one that is remembered"},
    };

    if (disk_state_of_message(report->disk, &opened.vm.disk) &&
        second_disk_states_of_message(report->second_disks, report->n_second_disks,
                                      &opened.vm.seconds) &&
        disks_may_open_as(vm, &opened)) {
        context_propose(context, vm, node, &opened);
        return;
    }
    /* Else its key would go there again and again. */
    context_send_action(context, &vm->id, vm->generation, node, TCCP__VM_ACTION__VM_ACTION_DESTROY);
    context_propose(context, vm, node, &failed);
}

static bool answers_attachment(const struct disk *disk, const struct node *node,
                               const Tccp__VmReport *report)
{
    return disk->vm->owner.registration == node->registration.id &&
           second_disk_awaits(disk, report->number);
}

/* What is not waited for is said again whenever the order comes again. */
void disk_reports_opened(struct reconcile_context *context, const struct disk *disk,
                         const struct node *node, const Tccp__VmReport *report)
{
    struct command opened = {.kind = COMMAND_DISKS_OPENED};
    const struct vm *vm = disk->vm;

    if (!disk->is_data) {
        if (disk->is_opening && vm->state == VM_LAUNCHING &&
            vm->owner.registration == node->registration.id) {
            handle_start(context, vm, node, report);
        }
    } else if (!disk_state_of_message(report->disk, &opened.vm.disk) ||
               !disk_may_open_as(disk, &opened.vm.disk)) {
        disk_reports_not_attached(context, disk, node, report,
                                  "its node opened another disk than the one that is remembered");
    } else if (answers_attachment(disk, node, report)) {
        disk_commands_propose(context, disk, node, &opened);
    }
}

void disk_reports_not_attached(struct reconcile_context *context, const struct disk *disk,
                               const struct node *node, const Tccp__VmReport *report,
                               const char *detail)
{
    struct command command = {.kind = COMMAND_ATTACH_FAILED};

    if (answers_attachment(disk, node, report)) {
        (void)snprintf(command.vm.detail, sizeof command.vm.detail, "%s", detail);
        disk_commands_propose(context, disk, node, &command);
    }
}

void disk_reports_detach_ended(struct reconcile_context *context, const struct disk *disk,
                               const struct node *node, const Tccp__VmReport *report,
                               const char *detail)
{
    const bool is_released = report->event == TCCP__VM_EVENT__VM_EVENT_DISK_RELEASED;
    struct command command = {.kind = is_released ? COMMAND_DISK_RELEASED : COMMAND_DETACH_FAILED};

    if (disk->vm->owner.registration == node->registration.id &&
        live_detach_awaits(disk, report->number)) {
        (void)disk_state_of_message(report->disk, &command.vm.disk);
        (void)snprintf(command.vm.detail, sizeof command.vm.detail, "%s", detail);
        disk_commands_propose(context, disk, node, &command);
    }
}

/* A state that is none does not cost the report. */
void disk_reports_ended(const struct registry *registry, const struct vm *vm,
                        const Tccp__VmReport *report, struct command *command)
{
    const struct disk *refused = disk_reports_subject(vm, report);

    if (!vm_disk_lasts(vm)) {
        return;
    }
    if (registry_level(registry) >= LEVEL_DISK_REFUSALS &&
        message_digest(report->refused_disk, &command->vm.refused.disk)) {
        node_text_copy(report->disk_refusal, command->vm.refused.name,
                       sizeof command->vm.refused.name);
    }
    (void)disk_state_of_message(report->disk, &command->vm.disk);
    if (vm_data_disk_count(vm) > 0) {
        (void)second_disk_states_of_message(report->second_disks, report->n_second_disks,
                                            &command->vm.seconds);
    }
    if (refused && disk_state_of_message(report->found, &command->vm.found) && refused->is_data) {
        command->vm.disk_id = refused->id;
    }
}
