#include "tcd/core/vm/cpus.h"

#include "lib/base/cpu_description.h"
#include "tcd/core/codec/digest.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/core/vm/vms.h"

#include <stdlib.h>
#include <string.h>

static struct cpu_record *record_find(const struct registry *registry, struct view description)
{
    const struct digest id = sha256(description);

    return table_find(&registry->cpus, &id);
}

static struct cpu_record *record_add(struct registry *registry, struct view description)
{
    struct cpu_record *record = state_alloc(1, sizeof *record + description.size);

    record->id = sha256(description);
    record->size = description.size;
    memcpy(record->description, description.data, description.size);
    table_insert(&registry->cpus, record);
    return record;
}

static struct cpu_reference record_acquire(struct cpu_record *record)
{
    record->reference_count++;
    return (struct cpu_reference){record->id, {record->description, record->size}};
}

bool cpus_have_room(const struct registry *registry, struct view description)
{
    return registry->cpus.count < CORE_CPU_COUNT_MAX || description.size == 0 ||
           record_find(registry, description);
}

void cpu_reference_clear(struct registry *registry, struct cpu_reference *reference)
{
    struct cpu_record *record = table_find(&registry->cpus, &reference->id);

    if (record && --record->reference_count == 0) {
        free(table_remove(&registry->cpus, &reference->id));
    }
    *reference = (struct cpu_reference){0};
}

void cpu_reference_set(struct registry *registry, struct cpu_reference *reference,
                       struct view description)
{
    struct cpu_reference former = TAKE(*reference);

    if (description.size > 0 && cpus_have_room(registry, description)) {
        *reference =
            record_acquire(record_find(registry, description) ?: record_add(registry, description));
    }
    cpu_reference_clear(registry, &former);
}

enum refusal_code vm_cpu_report(struct registry *registry, const struct command *command)
{
    struct vm *vm = vm_of_command(registry, command);

    TRY_VERDICT(vm_check_owner(registry, vm, command));
    if (registry_node(registry, vm->owner.node)->standing != NODE_GOOD) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "its node is not trusted");
    }
    /* Until then, the record may belong to saved memory. */
    if (vm->granted_generation < vm->start_generation) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "it has had no grant since its start");
    }
    cpu_reference_set(registry, &vm->cpu, command->vm.cpu);
    digest_touch_vm(registry, vm);
    return REFUSAL_NONE;
}

void vm_cpu_grant(struct registry *registry, struct vm *vm, const struct node *node)
{
    const bool boots = vm->granted_generation < vm->start_generation && !suspension_is_saved(vm);

    /* An older node gives the guest all features that it has, and does not report them. */
    if (boots || !node_has(node, CAPABILITY_CPU_CHECKS)) {
        cpu_reference_clear(registry, &vm->cpu);
    }
}

struct view vm_cpu_for_order(const struct vm *vm, const struct node *node)
{
    return node_has(node, CAPABILITY_CPU_CHECKS) &&
                   (vm->state == VM_MIGRATING || suspension_is_saved(vm))
               ? vm->cpu.description
               : (struct view){0};
}

enum status cpu_record_restore(struct registry *registry, struct view description)
{
    if (!cpu_description_is_valid(description) || record_find(registry, description) ||
        !cpus_have_room(registry, description)) {
        return STATUS_MALFORMED;
    }
    (void)record_add(registry, description);
    return STATUS_OK;
}

enum status cpu_reference_restore(struct registry *registry, struct cpu_reference *reference)
{
    struct cpu_record *record = table_find(&registry->cpus, &reference->id);

    if (record) {
        *reference = record_acquire(record);
    }
    return record || digest_is_zero(&reference->id) ? STATUS_OK : STATUS_MALFORMED;
}

bool cpus_are_all_used(const struct registry *registry)
{
    const struct cpu_record *record;
    size_t cursor = 0;

    while ((record = table_next(&registry->cpus, &cursor))) {
        if (record->reference_count == 0) {
            return false;
        }
    }
    return true;
}
