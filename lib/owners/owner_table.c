#include "lib/owners/owner_table.h"

#include "lib/base/fields.h"
#include "lib/crypto/keys.h"

enum { FORMAT = 1 };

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
