/* An accepted table has one encoding, and no input becomes a list without the launcher's key. */
#include "fuzz/vm_fuzz.h"
#include "lib/protocol/vm/owner_list.h"

static void table_check(const struct owner_table *table)
{
    OWN(bytes) struct bytes again = {0};

    ASSERT(owner_table_admin_count(table) > 0 && owner_table_same_roles(table, table));
    ASSERT(owner_table_build(table, &again) == STATUS_OK);
    ASSERT(view_equal(bytes_view(&again), table->document));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct vm_fuzz *fuzz = vm_fuzz();
    const struct view input = {data, size};
    OWN(secret) struct secret secret = {0};
    uint8_t room[OWNER_TABLE_SIZE_MAX];
    struct owner_list list, initial;
    struct owner_table table;

    if (owner_table_parse(input, &table) == STATUS_OK || owner_table_of_hex(input, room, &table) ||
        owner_table_of_list(input, &table) == STATUS_OK) {
        table_check(&table);
    }
    if (owner_list_parse(input, &list) != STATUS_OK) {
        return 0;
    }
    table_check(&list.table);
    ASSERT(owner_table_of_list(input, &table) == STATUS_OK &&
           view_equal(table.document, list.table.document));
    (void)!owner_list_check_successor(&list, &list.table, NULL);
    ASSERT(owner_list_has_had_first(&list, &list.table.first));
    ASSERT(owner_list_open(&list, &fuzz->scope.perimeter_id, fuzz->key, &secret, NULL) !=
           STATUS_OK);
    initial = owner_list_initial(&list.table.subject, list.table.signer, (struct view){0});
    ASSERT(owner_list_verify(input, &initial, &fuzz->scope.perimeter_id, &list, NULL) != STATUS_OK);
    return 0;
}
