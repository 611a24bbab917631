#include "nodeagent/vm/vm_owners.h"

void vm_owners_init(struct vm_owners *owners, const struct digest *perimeter_id,
                    const struct digest *vm, const struct guest_setup *setup)
{
    const struct owner_table initial = owner_list_of_launch(vm, setup).table;

    vm_owners_free(owners);
    *owners =
        (struct vm_owners){.perimeter_id = *perimeter_id, .initial = initial, .table = initial};
}

void vm_owners_free(struct vm_owners *owners)
{
    bytes_free(&owners->list);
}

enum status vm_owners_take(struct vm_owners *owners, struct view bytes, struct refusal *refusal)
{
    OWN(bytes) struct bytes copy = {0};
    struct owner_list list;

    TRY(bytes_copy(bytes, &copy));
    TRY(owner_list_verify(bytes_view(&copy), &(struct owner_list){.table = owners->initial},
                          &owners->perimeter_id, &list, refusal));
    owners->is_ahead = list.table.number < owners->table.number;
    TRY(owner_list_check_successor(&list, &owners->table, refusal));
    bytes_free(&owners->list);
    owners->list = TAKE(copy);
    owners->table = list.table;
    return STATUS_OK;
}
