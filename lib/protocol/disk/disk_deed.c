/* The signed key grants of second_disk.h, which never reach a node. */
#include "lib/protocol/disk/second_disk.h"

#include "lib/perimeter/epoch.h"
#include "lib/protocol/wire/sealing.h"

enum { FORMAT = 1, FORMAT_WITH_SHARE = 2, ENVELOPE_SIZE_MAX = HPKE_OVERHEAD + VM_KEY_SIZE };

/* A hash, so that nobody can choose it, and so name the folder of another disk. */
static struct digest disk_id_make(const struct scope *scope, struct view maker, struct view salt)
{
    struct canonical canonical = canonical_begin("tccp-disk-id", scope);

    canonical_field(&canonical, maker);
    canonical_field(&canonical, salt);
    return canonical_hash(&canonical);
}

static enum status document_make(const struct disk_deed_content *content, const struct scope *scope,
                                 const struct disk_deed_entropy *entropy, const struct digest *id,
                                 struct bytes *ret_document)
{
    OWN(writer) struct writer writer = writer_new(DISK_DEED_SIZE_MAX);
    OWN(public_key) struct public_key *maker = NULL;
    OWN(bytes) struct bytes info = {0};
    const unsigned owner_count = content->other_owner ? 2 : 1;

    TRY(private_key_public(content->maker, &maker));
    TRY(sealing_info(SEALING_DISK, scope, &info));
    writer_u8(&writer, content->needs_share ? FORMAT_WITH_SHARE : FORMAT);
    writer_view(&writer, VIEW_OF_ARRAY(entropy->salt));
    writer_sized16(&writer, view_string(content->name));
    writer_u8(&writer, (uint8_t)owner_count);
    for (unsigned i = 0; i < owner_count; i++) {
        const struct public_key *owner = i == 0 ? maker : content->other_owner;
        OWN(bytes) struct bytes envelope = {0};

        TRY(hpke_seal_to_identity(owner, bytes_view(&info), digest_view(id), content->key,
                                  entropy->envelopes[i], &envelope));
        writer_sized16(&writer, public_key_spki(owner));
        writer_sized16(&writer, bytes_view(&envelope));
    }
    return writer_take(&writer, ret_document);
}

enum status disk_deed_make(const struct disk_deed_content *content, const struct scope *scope,
                           const struct disk_deed_entropy *entropy, struct bytes *ret_deed,
                           struct digest *ret_id)
{
    const struct signer signer = signer_of_key(content->maker);
    OWN(writer) struct writer writer = writer_new(DISK_DEED_SIZE_MAX);
    OWN(bytes) struct bytes document = {0}, signature = {0};

    ASSERT(content->key.size == VM_KEY_SIZE && second_disk_name_is_valid(content->name));
    *ret_id = disk_id_make(scope, private_key_spki(content->maker), VIEW_OF_ARRAY(entropy->salt));
    TRY(document_make(content, scope, entropy, ret_id, &document));
    TRY(document_signature_make(SIGNED_DISK_DEED, scope, bytes_view(&document), &signer,
                                &signature));
    writer_sized16(&writer, bytes_view(&document));
    writer_sized16(&writer, bytes_view(&signature));
    return writer_take(&writer, ret_deed);
}

static bool document_read(struct disk_deed *deed)
{
    struct reader reader = reader_of(deed->document);
    const uint8_t format = reader_u8(&reader);
    struct view name;

    deed->needs_share = format == FORMAT_WITH_SHARE;
    reader_require(&reader, format == FORMAT || deed->needs_share);
    deed->salt = reader_view(&reader, DISK_DEED_SALT_SIZE);
    name = reader_sized16(&reader, SECOND_DISK_NAME_LENGTH_MAX);
    if (name.size > 0) {
        memcpy(deed->name, name.data, name.size);
    }
    reader_require(&reader,
                   strlen(deed->name) == name.size && second_disk_name_is_valid(deed->name));
    deed->owner_count = reader_u8(&reader);
    reader_require(&reader, deed->owner_count >= 1 && deed->owner_count <= GUEST_OWNER_COUNT_MAX);
    for (unsigned i = 0; !reader.bad && i < deed->owner_count; i++) {
        deed->owners[i].key = reader_sized16(&reader, SPKI_SIZE_MAX);
        deed->owners[i].envelope = reader_sized16(&reader, ENVELOPE_SIZE_MAX);
        reader_require(&reader, i == 0 || !view_equal(deed->owners[i].key, deed->owners[0].key));
    }
    return reader_done(&reader);
}

enum status disk_deed_parse(struct view bytes, struct disk_deed *ret_deed)
{
    struct reader reader = reader_of(bytes);
    struct disk_deed deed = {.owner_count = 0};

    deed.document = reader_sized16(&reader, DISK_DEED_SIZE_MAX);
    deed.signature = reader_sized16(&reader, SIGNATURE_SIZE_MAX);
    if (!reader_done(&reader) || !document_read(&deed)) {
        return STATUS_MALFORMED;
    }
    *ret_deed = deed;
    return STATUS_OK;
}

enum status disk_deed_check(struct view bytes, const struct scope *scope,
                            struct disk_deed *ret_deed, struct digest *ret_id,
                            struct refusal *refusal)
{
    OWN(public_key) struct public_key *maker = NULL;
    struct disk_deed deed;

    if (disk_deed_parse(bytes, &deed) != STATUS_OK ||
        public_key_parse(deed.owners[0].key, &maker) != STATUS_OK) {
        return refuse(refusal, REFUSAL_MALFORMED, "%s", signed_kind_name(SIGNED_DISK_DEED));
    }
    TRY(document_signature_check(SIGNED_DISK_DEED, scope, deed.document, deed.signature, maker,
                                 refusal));
    *ret_deed = deed;
    *ret_id = disk_id_make(scope, deed.owners[0].key, deed.salt);
    return STATUS_OK;
}

struct scope disk_deed_scope(struct view bytes, struct view id, const struct scope *current)
{
    struct scope scope = *current;
    struct disk_deed deed;

    if (disk_deed_parse(bytes, &deed) != STATUS_OK) {
        return *current;
    }
    for (; scope.epoch > 0 && current->epoch - scope.epoch <= EPOCH_AGE_MAX; scope.epoch--) {
        const struct digest candidate = disk_id_make(&scope, deed.owners[0].key, deed.salt);

        if (view_equal(digest_view(&candidate), id)) {
            return scope;
        }
    }
    return *current;
}

struct owner_list owner_list_of_deed(const struct digest *id, const struct disk_deed *deed)
{
    return owner_list_initial(id, deed->owners[0].key, deed->owners[1].key);
}

enum status disk_deed_open(const struct disk_deed *deed, const struct scope *scope,
                           const struct private_key *owner, struct secret *ret_key,
                           struct refusal *refusal)
{
    const struct digest id = disk_id_make(scope, deed->owners[0].key, deed->salt);
    OWN(secret) struct secret key = {0};
    OWN(bytes) struct bytes info = {0};

    TRY(sealing_info(SEALING_DISK, scope, &info));
    for (unsigned i = 0; i < deed->owner_count; i++) {
        if (!view_equal(deed->owners[i].key, private_key_spki(owner))) {
            continue;
        }
        if (hpke_open_by_identity(owner, bytes_view(&info), digest_view(&id),
                                  deed->owners[i].envelope, &key) != STATUS_OK ||
            secret_view(&key).size != VM_KEY_SIZE) {
            return refuse(refusal, REFUSAL_TICKET,
                          "the owner's copy of the key of %s does not open", deed->name);
        }
        *ret_key = TAKE(key);
        return STATUS_OK;
    }
    return refuse(refusal, REFUSAL_NOT_AUTHORIZED, "this key is not one of the owners of %s",
                  deed->name);
}
