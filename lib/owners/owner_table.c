#include "lib/owners/owner_table.h"

#include "lib/base/fields.h"
#include "lib/base/text.h"
#include "lib/crypto/keys.h"

#include <strings.h>

enum { FORMAT = 1 };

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

enum status owner_table_parse(struct view document, struct owner_table *ret_table)
{
    struct reader reader = reader_of(document);
    struct owner_table table = {.document = document};
    unsigned count;

    reader_require(&reader, reader_u8(&reader) == FORMAT);
    reader_copy(&reader, table.subject.bytes, SHA256_SIZE);
    table.number = reader_u64(&reader);
    table.signer = reader_sized16(&reader, SPKI_SIZE_MAX);
    reader_copy(&reader, table.first.bytes, SHA256_SIZE);
    table.first_since = reader_u64(&reader);
    table.policy_number = reader_u64(&reader);
    reader_copy(&reader, table.policy.bytes, SHA256_SIZE);
    reader_copy(&reader, table.labels.bytes, SHA256_SIZE);
    reader_copy(&reader, table.grants.bytes, SHA256_SIZE);
    count = reader_u8_below(&reader, OWNER_COUNT_MAX + 1);
    while (table.count < count) {
        struct owner_entry owner;

        reader_copy(&reader, owner.key_id.bytes, SHA256_SIZE);
        owner.role = reader_u8_below(&reader, OWNER_ADMIN + 1);
        owner.since = reader_u64(&reader);
        reader_require(&reader, owner.role != OWNER_NONE && owner.since <= table.number &&
                                    !digest_is_zero(&owner.key_id) &&
                                    owner_table_find(&table, &owner.key_id).role == OWNER_NONE);
        table.owners[table.count++] = owner;
    }
    if (!reader_done(&reader) || table.number == 0 || table.first_since > table.number ||
        owner_table_admin_count(&table) == 0) {
        return STATUS_MALFORMED;
    }
    *ret_table = table;
    return STATUS_OK;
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

enum status owner_table_build(const struct owner_table *table, struct bytes *ret_document)
{
    OWN(writer) struct writer writer = writer_new(OWNER_TABLE_SIZE_MAX);
    struct owner_table again;

    writer_u8(&writer, FORMAT);
    writer_view(&writer, digest_view(&table->subject));
    writer_u64(&writer, table->number);
    writer_sized16(&writer, table->signer);
    writer_view(&writer, digest_view(&table->first));
    writer_u64(&writer, table->first_since);
    writer_u64(&writer, table->policy_number);
    writer_view(&writer, digest_view(&table->policy));
    writer_view(&writer, digest_view(&table->labels));
    writer_view(&writer, digest_view(&table->grants));
    writer_u8(&writer, (uint8_t)table->count);
    for (unsigned i = 0; i < table->count; i++) {
        writer_view(&writer, digest_view(&table->owners[i].key_id));
        writer_u8(&writer, (uint8_t)table->owners[i].role);
        writer_u64(&writer, table->owners[i].since);
    }
    TRY(owner_table_parse((struct view){writer.data, writer.size}, &again));
    return writer_take(&writer, ret_document);
}

struct owner_table owner_table_initial(const struct digest *subject, const struct digest *first,
                                       const struct digest *second)
{
    return (struct owner_table){.subject = *subject,
                                .first = *first,
                                .count = digest_is_zero(second) ? 1 : 2,
                                .owners = {{*first, OWNER_ADMIN, 0}, {*second, OWNER_ADMIN, 0}}};
}

static unsigned index_of(const struct owner_table *table, const struct digest *key_id)
{
    unsigned at = 0;

    while (at < table->count && !digest_equal(&table->owners[at].key_id, key_id)) {
        at++;
    }
    return at;
}

struct owner_entry owner_table_find(const struct owner_table *table, const struct digest *key_id)
{
    const unsigned at = index_of(table, key_id);

    return at < table->count ? table->owners[at] : (struct owner_entry){.role = OWNER_NONE};
}

unsigned owner_table_admin_count(const struct owner_table *table)
{
    unsigned count = 0;

    for (unsigned i = 0; i < table->count; i++) {
        count += table->owners[i].role == OWNER_ADMIN;
    }
    return count;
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

bool owner_table_set(struct owner_table *table, const struct digest *key_id, enum owner_role role)
{
    const unsigned at = index_of(table, key_id);

    if (role == OWNER_NONE) {
        if (at < table->count) {
            table->count--;
            memmove(&table->owners[at], &table->owners[at + 1],
                    (table->count - at) * sizeof table->owners[0]);
        }
        return true;
    }
    if (at == OWNER_COUNT_MAX) {
        return false;
    }
    table->owners[at] = (struct owner_entry){*key_id, role, 0};
    table->count += at == table->count;
    return true;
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
