#include "lib/protocol/vm/owner_list.h"

#include "lib/base/arithmetic.h"
#include "lib/base/fields.h"
#include "lib/base/text.h"
#include "lib/protocol/wire/sealing.h"
#include "lib/protocol/wire/signed_message.h"

#include <inttypes.h>

enum { ENVELOPE_SIZE_MAX = HPKE_OVERHEAD + VM_SECRET_HEADER_SIZE };

struct link {
    struct owner_table table;
    struct view signature;
};

/* Returns false at the end, and for a malformed link, which also makes the reader bad. */
static bool link_next(struct reader *reader, struct link *ret_link)
{
    struct view document;

    if (reader->bad || reader_done(reader)) {
        return false;
    }
    document = reader_sized16(reader, OWNER_TABLE_SIZE_MAX);
    ret_link->signature = reader_sized16(reader, SIGNATURE_SIZE_MAX);
    if (owner_table_parse(document, &ret_link->table) != STATUS_OK) {
        reader_require(reader, false);
        return false;
    }
    return !reader->bad;
}

static bool is_admin(const struct owner_table *table, struct view key)
{
    const struct digest key_id = sha256(key);

    return owner_table_find(table, &key_id).role == OWNER_ADMIN;
}

/* --- reading --- */

struct owner_list owner_list_initial(const struct digest *subject, struct view first,
                                     struct view second)
{
    const struct digest first_id = sha256(first);
    const struct digest second_id = second.size > 0 ? sha256(second) : (struct digest){{0}};

    return (struct owner_list){.table = owner_table_initial(subject, &first_id, &second_id),
                               .keys = {first, second}};
}

struct owner_list owner_list_of_launch(const struct digest *vm, const struct guest_setup *setup)
{
    return owner_list_initial(vm, bytes_view(&setup->owners[0].key),
                              bytes_view(&setup->owners[1].key));
}

enum status owner_list_parse(struct view bytes, struct owner_list *ret_list)
{
    struct reader reader = reader_of(bytes), grants;
    struct owner_list list = {.bytes = bytes};
    const unsigned count = reader_u8(&reader);
    struct link link;

    reader_require(&reader, count > 0 && bytes.size <= OWNER_LIST_SIZE_MAX);
    for (unsigned i = 0; i < count; i++) {
        if (!link_next(&reader, &link)) {
            return STATUS_MALFORMED;
        }
        list.table = link.table;
    }
    if (reader.bad) {
        return STATUS_MALFORMED;
    }
    list.grants = reader_rest(&reader);
    list.links = (struct view){bytes.data + 1, bytes.size - 1 - list.grants.size};
    grants = reader_of(list.grants);
    for (unsigned i = 0; i < list.table.count; i++) {
        if (list.table.owners[i].role == OWNER_ADMIN) {
            list.keys[i] = reader_sized16(&grants, SPKI_SIZE_MAX);
            list.envelopes[i] = reader_sized16(&grants, ENVELOPE_SIZE_MAX);
        }
    }
    if (!reader_done(&grants)) {
        return STATUS_MALFORMED;
    }
    *ret_list = list;
    return STATUS_OK;
}

/* --- verifying --- */

static enum status link_verify(const struct link *link, const struct owner_table *previous,
                               const struct scope *scope, struct refusal *refusal)
{
    const struct owner_table *table = &link->table;
    const struct digest signer = sha256(table->signer);
    OWN(public_key) struct public_key *key = NULL;

    if (!digest_equal(&table->subject, &previous->subject) || table->number <= previous->number) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED,
                      "the owner list belongs to another VM or disk, or is out of order");
    }
    if (!is_admin(previous, table->signer) || public_key_parse(table->signer, &key) != STATUS_OK) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED,
                      "owner list %" PRIu64 " is not signed by an administrator", table->number);
    }
    if (digest_equal(&table->first, &previous->first)
            ? table->first_since != previous->first_since
            : !digest_equal(&signer, &previous->first) || table->first_since != table->number) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED,
                      "only the first owner can hand that position over");
    }
    return document_signature_check(SIGNED_OWNER_LIST, scope, table->document, link->signature, key,
                                    refusal);
}

static bool grants_match(const struct owner_list *list)
{
    const struct digest digest = sha256(list->grants);
    bool is_match = digest_equal(&digest, &list->table.grants);

    for (unsigned i = 0; is_match && i < list->table.count; i++) {
        const struct owner_entry *owner = &list->table.owners[i];
        const struct digest key_id = sha256(list->keys[i]);

        is_match = owner->role != OWNER_ADMIN || digest_equal(&key_id, &owner->key_id);
    }
    return is_match;
}

enum status owner_list_verify(struct view bytes, const struct owner_list *initial,
                              const struct digest *perimeter_id, struct owner_list *ret_list,
                              struct refusal *refusal)
{
    const struct scope scope = {.perimeter_id = *perimeter_id};
    struct owner_table previous = initial->table;
    struct owner_list list = *initial;
    struct reader reader;
    struct link link;

    if (bytes.size > 0 && (owner_list_parse(bytes, &list) != STATUS_OK || !grants_match(&list))) {
        return refuse(refusal, REFUSAL_MALFORMED, "owner list");
    }
    reader = reader_of(list.links);
    while (link_next(&reader, &link)) {
        TRY(link_verify(&link, &previous, &scope, refusal));
        previous = link.table;
    }
    *ret_list = list;
    return STATUS_OK;
}

bool owner_list_has_had_first(const struct owner_list *list, const struct digest *key_id)
{
    struct reader reader = reader_of(list->links);
    struct link link;

    while (link_next(&reader, &link)) {
        if (digest_equal(&link.table.first, key_id)) {
            return true;
        }
    }
    return false;
}

/* The signer of the first later table has been an administrator ever since the table before that
 * one in the chain. In an honest history, it therefore is one in the known table too. */
static bool continues(const struct owner_list *list, const struct owner_table *known)
{
    struct reader reader = reader_of(list->links);
    struct link link;

    while (link_next(&reader, &link)) {
        if (link.table.number > known->number) {
            return is_admin(known, link.table.signer) &&
                   (known->first_since == 0 || owner_list_has_had_first(list, &known->first));
        }
    }
    return view_equal(list->table.document, known->document);
}

enum status owner_list_check_successor(const struct owner_list *list,
                                       const struct owner_table *known, struct refusal *refusal)
{
    const struct owner_table *table = &list->table;

    if (table->number < known->number) {
        return refuse(refusal, REFUSAL_OWNERS_OUTDATED,
                      "it has list number %" PRIu64
                      ", but an administrator has signed number %" PRIu64,
                      table->number, known->number);
    }
    if (!continues(list, known)) {
        return refuse(refusal, REFUSAL_OWNERS_OUTDATED,
                      "list number %" PRIu64 " does not follow from the known number %" PRIu64,
                      table->number, known->number);
    }
    for (unsigned i = 0; i < table->count; i++) {
        const struct owner_entry *owner = &table->owners[i];

        if (owner->since <= known->number &&
            owner->role > owner_table_find(known, &owner->key_id).role) {
            return refuse(refusal, REFUSAL_OWNERS_OUTDATED,
                          "it brings back the key %s, which list number %" PRIu64
                          " had removed or restricted",
                          hex_short(digest_view(&owner->key_id)).text, known->number);
        }
    }
    return STATUS_OK;
}

/* --- the secret --- */

struct view owner_list_key(const struct owner_list *list, const struct digest *key_id)
{
    for (unsigned i = 0; i < list->table.count; i++) {
        if (digest_equal(&list->table.owners[i].key_id, key_id)) {
            return list->keys[i];
        }
    }
    return (struct view){0};
}

enum status owner_list_open(const struct owner_list *list, const struct digest *perimeter_id,
                            const struct private_key *owner, struct secret *ret_secret,
                            struct refusal *refusal)
{
    OWN(bytes) struct bytes info = {0};

    TRY(sealing_info(SEALING_LISTED, &(struct scope){.perimeter_id = *perimeter_id}, &info));
    for (unsigned i = 0; i < list->table.count; i++) {
        if (view_equal(list->keys[i], private_key_spki(owner))) {
            return hpke_open_by_identity(owner, bytes_view(&info),
                                         digest_view(&list->table.subject), list->envelopes[i],
                                         ret_secret) == STATUS_OK
                       ? STATUS_OK
                       : refuse(refusal, REFUSAL_TICKET, "your copy of the key does not open");
        }
    }
    return refuse(refusal, REFUSAL_NOT_AUTHORIZED, "your key is not an administrator's");
}

/* --- making --- */

static enum status grants_make(const struct owner_step *step, struct bytes *ret_grants)
{
    OWN(writer) struct writer writer = writer_new(OWNER_LIST_SIZE_MAX);
    OWN(bytes) struct bytes info = {0};

    TRY(sealing_info(SEALING_LISTED, &(struct scope){.perimeter_id = step->perimeter_id}, &info));
    for (unsigned i = 0; i < step->table.count; i++) {
        OWN(public_key) struct public_key *key = NULL;
        OWN(bytes) struct bytes envelope = {0};

        if (step->table.owners[i].role == OWNER_ADMIN) {
            TRY(public_key_parse(step->keys[i], &key));
            TRY(hpke_seal_to_identity(key, bytes_view(&info), digest_view(&step->table.subject),
                                      step->secret, step->entropy[i], &envelope));
            writer_sized16(&writer, step->keys[i]);
            writer_sized16(&writer, bytes_view(&envelope));
        }
    }
    return writer_take(&writer, ret_grants);
}

/* The links that show the signer's authority, and every change of the first owner. */
static struct view links_needed(const struct owner_step *step, unsigned *ret_count)
{
    const struct owner_list *previous = step->previous;
    const struct digest signer = sha256(private_key_spki(step->signer));
    const uint64_t until =
        max_u64(owner_table_find(&previous->table, &signer).since, previous->table.first_since);
    struct reader reader = reader_of(previous->links);
    struct link link = {.table.number = 0};

    *ret_count = 0;
    while (link.table.number < until && link_next(&reader, &link)) {
        ++*ret_count;
    }
    return (struct view){previous->links.data, previous->links.size - reader_rest(&reader).size};
}

enum status owner_list_make(const struct owner_step *step, struct bytes *ret_list)
{
    const struct signer signer = signer_of_key(step->signer);
    OWN(writer) struct writer writer = writer_new(OWNER_LIST_SIZE_MAX);
    OWN(bytes) struct bytes grants = {0}, document = {0}, signature = {0};
    struct owner_table table = step->table;
    unsigned count;
    const struct view links = links_needed(step, &count);

    TRY(grants_make(step, &grants));
    table.signer = private_key_spki(step->signer);
    table.grants = sha256(bytes_view(&grants));
    TRY(owner_table_build(&table, &document));
    TRY(document_signature_make(SIGNED_OWNER_LIST,
                                &(struct scope){.perimeter_id = step->perimeter_id},
                                bytes_view(&document), &signer, &signature));
    writer_u8(&writer, (uint8_t)(count + 1));
    writer_view(&writer, links);
    writer_sized16(&writer, bytes_view(&document));
    writer_sized16(&writer, bytes_view(&signature));
    writer_view(&writer, bytes_view(&grants));
    return writer_take(&writer, ret_list);
}
