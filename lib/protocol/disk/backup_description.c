#include "lib/protocol/disk/backup_description.h"

#include "lib/base/fields.h"
#include "lib/protocol/types/protocol_text.h"
#include "lib/protocol/vm/vm_box.h"

#include <string.h>

enum {
    FORMAT = 1,
    OWNERS_SIZE_MAX =
        SHA256_SIZE + sizeof(uint64_t) + REQUEST_SIZE_MAX + sizeof(uint16_t) + OWNER_LIST_SIZE_MAX
};

enum status backup_description_build(const struct backup_description *description,
                                     struct bytes *ret_document)
{
    OWN(writer) struct writer writer = writer_new(SIGNED_DOCUMENT_BYTES_MAX);
    struct backup_description again;

    writer_u8(&writer, FORMAT);
    writer_view(&writer, digest_view(&description->image));
    writer_view(&writer, digest_view(&description->settings));
    writer_view(&writer, digest_view(&description->vm));
    writer_u64(&writer, description->time_s);
    writer_u8(&writer, (uint8_t)description->flags);
    writer_sized16(&writer, view_string(description->name));
    writer_sized16(&writer, description->signer);
    writer_sized16(&writer, description->owners);
    writer_u8(&writer, (uint8_t)description->left_out_count);
    for (unsigned i = 0; i < description->left_out_count; i++) {
        writer_sized16(&writer, view_string(description->left_out[i]));
    }
    TRY(backup_description_parse((struct view){writer.data, writer.size}, &again));
    return writer_take(&writer, ret_document);
}

enum status backup_description_parse(struct view document,
                                     struct backup_description *ret_description)
{
    struct reader reader = reader_of(document);
    struct backup_description parsed = {.name = ""};

    reader_require(&reader, reader_u8(&reader) == FORMAT);
    reader_copy(&reader, parsed.image.bytes, SHA256_SIZE);
    reader_copy(&reader, parsed.settings.bytes, SHA256_SIZE);
    reader_copy(&reader, parsed.vm.bytes, SHA256_SIZE);
    parsed.time_s = reader_u64(&reader);
    parsed.flags = reader_u8_below(&reader, BACKUP_FLAGS_END);
    reader_text16(&reader, parsed.name, sizeof parsed.name);
    reader_require(&reader, protocol_text_good(parsed.name, REQUEST_NAME_LENGTH_MAX));
    parsed.signer = reader_sized16(&reader, SPKI_SIZE_MAX);
    parsed.owners = reader_sized16(&reader, OWNERS_SIZE_MAX + VM_BOX_OVERHEAD);
    parsed.left_out_count = reader_u8_below(&reader, SECOND_DISK_COUNT_MAX + 1);
    for (unsigned i = 0; !reader.bad && i < parsed.left_out_count; i++) {
        reader_text16(&reader, parsed.left_out[i], sizeof parsed.left_out[i]);
        reader_require(&reader, second_disk_name_is_valid(parsed.left_out[i]));
    }
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    *ret_description = parsed;
    return STATUS_OK;
}

enum status backup_owners_seal(const struct launch_request *request, struct view owner_list,
                               const struct scope *scope, struct view image_key,
                               const struct digest *image, const uint8_t nonce[AEAD_NONCE_SIZE],
                               struct bytes *ret_box)
{
    OWN(writer) struct writer writer = writer_new(OWNERS_SIZE_MAX);
    OWN(bytes) struct bytes packed = {0}, plaintext = {0};
    OWN(secret) struct secret key = {0};

    TRY(signed_message_pack(&request->message, &packed));
    writer_view(&writer, digest_view(&scope->perimeter_id));
    writer_u64(&writer, scope->epoch);
    if (owner_list.size > 0) {
        writer_sized16(&writer, owner_list);
    }
    writer_view(&writer, bytes_view(&packed));
    TRY(writer_take(&writer, &plaintext));
    TRY(vm_box_key(image_key, owner_list.size > 0 ? BOX_BACKUP_OWNER_LIST : BOX_BACKUP_OWNERS,
                   image, &key));
    return vm_box_seal(secret_view(&key), nonce, bytes_view(&plaintext), ret_box);
}

/* Succeeds only for a request that its first owner has signed, and a list that follows from it. */
static enum status owners_open(const struct backup_description *description, struct view image_key,
                               struct launch_request *request, struct owner_table *ret_owners)
{
    OWN(public_key) struct public_key *first = NULL;
    OWN(bytes) struct bytes plaintext = {0};
    const bool has_list = vm_box_open(image_key, BOX_BACKUP_OWNER_LIST, &description->image,
                                      description->owners, &plaintext) == STATUS_OK;
    struct view list = {0};
    struct owner_list owners;
    struct refusal refusal;
    struct reader reader;
    struct scope scope;

    if (!has_list) {
        TRY(vm_box_open(image_key, BOX_BACKUP_OWNERS, &description->image, description->owners,
                        &plaintext));
    }
    reader = reader_of(bytes_view(&plaintext));
    reader_copy(&reader, scope.perimeter_id.bytes, SHA256_SIZE);
    scope.epoch = reader_u64(&reader);
    if (has_list) {
        list = reader_sized16(&reader, OWNER_LIST_SIZE_MAX);
    }
    TRY(launch_request_parse(reader_rest(&reader), request, &refusal));
    if (!request->guest) {
        return STATUS_UNTRUSTED;
    }
    owners = owner_list_of_launch(&description->vm, request->guest);
    TRY(owner_list_verify(list, &owners, &scope.perimeter_id, &owners, &refusal));
    *ret_owners = owners.table;
    TRY(public_key_parse(bytes_view(&request->guest->owners[0].key), &first));
    return document_signature_check(SIGNED_LAUNCH_REQUEST, &scope,
                                    bytes_view(&request->message.document),
                                    bytes_view(&request->message.signature), first, &refusal);
}

enum backup_reader backup_reader_of(const struct backup_description *description,
                                    struct view image_key, struct view reader,
                                    char ret_name[REQUEST_NAME_LENGTH_MAX + 1])
{
    const struct digest reader_id = sha256(reader), signer_id = sha256(description->signer);
    OWN(launch_request) struct launch_request request = {0};
    struct owner_table owners;

    if (owners_open(description, image_key, &request, &owners) != STATUS_OK ||
        digest_equal(&reader_id, &signer_id) ||
        owner_table_find(&owners, &reader_id).role != OWNER_ADMIN ||
        owner_table_find(&owners, &signer_id).role != OWNER_ADMIN) {
        return BACKUP_READER_STRANGER;
    }
    memcpy(ret_name, request.name, sizeof request.name);
    return view_equal(bytes_view(&request.guest->owners[0].key), reader)
               ? BACKUP_READER_FIRST_OWNER
               : BACKUP_READER_SECOND_OWNER;
}
