/* The functions of owner_table.h with which the coordinator and clients change owners. */
#include "lib/owners/owner_table.h"

#include "lib/base/text.h"

#include <string.h>
#include <strings.h>

static const char *const role_names[] = {[OWNER_NONE] = "none",
                                         [OWNER_VIEWER] = "viewer",
                                         [OWNER_POWER] = "power",
                                         [OWNER_ADMIN] = "admin"};

const char *owner_role_name(enum owner_role role)
{
    ASSERT(role <= OWNER_ADMIN);
    return role_names[role];
}

enum owner_role owner_role_of_name(const char *name)
{
    enum owner_role role = OWNER_ADMIN;

    while (role > OWNER_NONE && strcasecmp(name, role_names[role]) != 0) {
        role--;
    }
    return role;
}

enum status owner_table_of_list(struct view list, struct owner_table *ret_table)
{
    struct reader reader = reader_of(list);
    struct view document = {0};

    for (unsigned count = reader_u8(&reader); count > 0; count--) {
        document = reader_sized16(&reader, OWNER_TABLE_SIZE_MAX);
        (void)reader_sized16(&reader, UINT16_MAX);
    }
    return reader.bad ? STATUS_MALFORMED : owner_table_parse(document, ret_table);
}

bool owner_table_of_hex(struct view text, uint8_t room[OWNER_TABLE_SIZE_MAX],
                        struct owner_table *ret_table)
{
    char terminated[HEX_SIZE(OWNER_TABLE_SIZE_MAX)] = "";

    if (text.size == 0 || text.size >= sizeof terminated) {
        return false;
    }
    memcpy(terminated, text.data, text.size);
    return hex_decode(terminated, room, text.size / 2) == STATUS_OK &&
           owner_table_parse((struct view){room, text.size / 2}, ret_table) == STATUS_OK;
}

bool owner_table_has_admin_not_in(const struct owner_table *table, const struct owner_table *other)
{
    for (unsigned i = 0; i < table->count; i++) {
        if (table->owners[i].role == OWNER_ADMIN &&
            owner_table_find(other, &table->owners[i].key_id).role != OWNER_ADMIN) {
            return true;
        }
    }
    return false;
}

bool owner_table_same_roles(const struct owner_table *one, const struct owner_table *other)
{
    bool is_same = one->count == other->count;

    for (unsigned i = 0; is_same && i < one->count; i++) {
        is_same = owner_table_find(other, &one->owners[i].key_id).role == one->owners[i].role;
    }
    return is_same;
}

bool former_owners_have(struct view former, const struct digest *key_id)
{
    for (size_t at = 0; at + FORMER_OWNER_SIZE <= former.size; at += FORMER_OWNER_SIZE) {
        if (memcmp(former.data + at, key_id->bytes, FORMER_OWNER_SIZE) == 0) {
            return true;
        }
    }
    return false;
}

enum status former_owners_extend(struct view former, const struct owner_table *before,
                                 const struct owner_table *after, struct bytes *ret_former)
{
    OWN(writer) struct writer all = writer_new(SIZE_MAX);
    size_t excess;

    writer_view(&all, former);
    for (unsigned i = 0; i < before->count; i++) {
        const struct owner_entry *owner = &before->owners[i];

        if (owner_table_find(after, &owner->key_id).role < owner->role) {
            writer_view(&all, (struct view){owner->key_id.bytes, FORMER_OWNER_SIZE});
        }
    }
    excess = all.size > FORMER_OWNERS_SIZE_MAX ? all.size - FORMER_OWNERS_SIZE_MAX : 0;
    if (excess > 0) {
        all.size -= excess;
        memmove(all.data, all.data + excess, all.size);
    }
    return writer_take(&all, ret_former);
}
