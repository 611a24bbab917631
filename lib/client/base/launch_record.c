#include "lib/client/base/launch_record.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/files.h"
#include "lib/client/base/proof_basis.h"
#include "lib/crypto/entropy.h"
#include "lib/protocol/vm/launch_request.h"
#include "lib/protocol/vm/vm_keys.h"

#include "proto/vm.pb-c.h"

#include <stdio.h>
#include <string.h>

enum { FORMAT = 1 };

static void launch_record_message_cleanup(Tccp__LaunchRecord **message)
{
    tccp__launch_record__free_unpacked(*message, NULL);
}

void launch_record_free(struct launch_record *record)
{
    bytes_free(&record->cust_sign);
    bytes_free(&record->image_manifest);
    bytes_free(&record->bundle);
    bytes_free(&record->later_bundle);
    bytes_free(&record->request);
    bytes_free(&record->key_salt);
    bytes_free(&record->unsigned_settings);
    bytes_free(&record->closed_members);
    bytes_free(&record->strict);
}

bool launch_name_good(const char *name)
{
    return protocol_text_good(name, REQUEST_NAME_LENGTH_MAX) && !strchr(name, '/') &&
           name[0] != '.';
}

enum status launch_record_build(const struct launch_record *record, struct bytes *ret_bytes)
{
    Tccp__LaunchRecord message = TCCP__LAUNCH_RECORD__INIT;

    message.format = FORMAT;
    message.name = protobuf_string(record->name);
    message.vm = protobuf_data(digest_view(&record->vm));
    message.nonce = protobuf_data(VIEW_OF_ARRAY(record->nonce));
    message.cust_sign = protobuf_data(bytes_view(&record->cust_sign));
    message.image_manifest = protobuf_data(bytes_view(&record->image_manifest));
    message.bundle = protobuf_data(bytes_view(&record->bundle));
    message.sealed_at_s = record->sealed_at_s;
    message.later_bundle = protobuf_data(bytes_view(&record->later_bundle));
    message.later_at_s = record->later_at_s;
    message.generation = record->generation;
    message.request = protobuf_data(bytes_view(&record->request));
    message.key_salt = protobuf_data(bytes_view(&record->key_salt));
    message.closed_members = protobuf_data(bytes_view(&record->closed_members));
    message.strict = protobuf_data(bytes_view(&record->strict));
    message.unsigned_settings = protobuf_data(bytes_view(&record->unsigned_settings));
    return protobuf_pack(&message.base, LAUNCH_RECORD_SIZE_MAX, ret_bytes);
}

enum status launch_record_parse(struct view bytes, struct launch_record *ret_record)
{
    OWN(launch_record_message)
    Tccp__LaunchRecord *message = (Tccp__LaunchRecord *)protobuf_unpack_strict(
        &tccp__launch_record__descriptor, bytes, LAUNCH_RECORD_SIZE_MAX);
    OWN(launch_record) struct launch_record record = {.name = ""};

    if (!message || message->format != FORMAT || !launch_name_good(message->name) ||
        message->nonce.len != sizeof record.nonce ||
        (message->key_salt.len != 0 && message->key_salt.len != VM_KEY_SALT_SIZE)) {
        return STATUS_MALFORMED;
    }
    TRY(digest_of_view(protobuf_view(message->vm), &record.vm));
    (void)snprintf(record.name, sizeof record.name, "%s", message->name);
    memcpy(record.nonce, message->nonce.data, sizeof record.nonce);
    TRY(bytes_copy(protobuf_view(message->cust_sign), &record.cust_sign));
    TRY(bytes_copy(protobuf_view(message->image_manifest), &record.image_manifest));
    TRY(bytes_copy(protobuf_view(message->bundle), &record.bundle));
    TRY(bytes_copy(protobuf_view(message->request), &record.request));
    TRY(bytes_copy(protobuf_view(message->key_salt), &record.key_salt));
    TRY(bytes_copy(protobuf_view(message->closed_members), &record.closed_members));
    TRY(bytes_copy(protobuf_view(message->strict), &record.strict));
    TRY(bytes_copy(protobuf_view(message->later_bundle), &record.later_bundle));
    TRY(bytes_copy(protobuf_view(message->unsigned_settings), &record.unsigned_settings));
    record.later_at_s = message->later_at_s;
    record.sealed_at_s = message->sealed_at_s;
    record.generation = message->generation;
    *ret_record = TAKE(record);
    return STATUS_OK;
}

/* The dates are those of the record, so that a proof outlasts its endorsement and its epoch. */
static enum status proof_bundle_check(const struct launch_record *record,
                                      const struct digest *perimeter_id, struct bundle **ret_bundle,
                                      struct refusal *ret_refusal)
{
    const bool is_later = record->later_bundle.size > 0;
    const struct bundle_expectation in_force = {
        .perimeter_id = *perimeter_id,
        .now_s = is_later ? record->later_at_s : record->sealed_at_s,
    };

    return bundle_check(bytes_view(is_later ? &record->later_bundle : &record->bundle), &in_force,
                        ret_bundle, ret_refusal);
}

uint64_t launch_record_proof_epoch(const struct launch_record *record,
                                   const struct digest *perimeter_id)
{
    OWN(bundle) struct bundle *bundle = NULL;

    return proof_bundle_check(record, perimeter_id, &bundle, NULL) == STATUS_OK
               ? bundle->manifest->epoch
               : 0;
}

enum status launch_record_prove(const struct launch_record *record,
                                const struct digest *perimeter_id, struct view key,
                                struct view proof, struct launch_verdict *ret_verdict,
                                struct refusal *ret_refusal)
{
    OWN(bundle) struct bundle *bundle = NULL;
    OWN(proof_basis) struct proof_basis basis = {0};

    TRY(proof_bundle_check(record, perimeter_id, &bundle, ret_refusal));
    TRY(proof_basis_make(bundle, bytes_view(&record->closed_members), bytes_view(&record->strict),
                         &basis));
    return proof_basis_check(&basis, record, key, proof, ret_verdict, ret_refusal);
}

bool launch_record_disk_lasts(const struct launch_record *record)
{
    OWN(launch_request) struct launch_request request = {0};
    struct refusal refusal;

    return launch_request_parse(bytes_view(&record->request), &request, &refusal) == STATUS_OK &&
           request.guest && request.guest->disk_lasts;
}

bool launch_record_has_share(const struct launch_record *record)
{
    OWN(launch_request) struct launch_request request = {0};
    struct refusal refusal;

    return launch_request_parse(bytes_view(&record->request), &request, &refusal) == STATUS_OK &&
           guest_setup_has_share(request.guest);
}

/* Earlier clients refuse a record with a field that they do not know. So a record with default
 * settings has no new field, and this beginning of its salt tells it from one of theirs. */
static const uint8_t complete_mark[] = {'s', 'p', 'e', 'c'};

enum status launch_record_draw_salt(struct launch_record *record)
{
    uint8_t salt[VM_KEY_SALT_SIZE];

    entropy_fill(salt, sizeof salt);
    memcpy(salt, complete_mark, sizeof complete_mark);
    return bytes_copy(VIEW_OF_ARRAY(salt), &record->key_salt);
}

bool launch_record_is_complete(const struct launch_record *record)
{
    /* A VM of the first format has no salt, and none of these settings. */
    return record->key_salt.size == 0 ||
           memcmp(record->key_salt.data, complete_mark, sizeof complete_mark) == 0;
}

enum exit_code launch_record_load(const struct client_context *client, const char *path,
                                  struct launch_record *ret_record)
{
    OWN(bytes) struct bytes bytes = {0};

    CLIENT_TRY(file_load(client, path, LAUNCH_RECORD_SIZE_MAX, &bytes));
    if (launch_record_parse(bytes_view(&bytes), ret_record) != STATUS_OK) {
        return client_fail(client, EXIT_FAILED, "", "%s is not a launch record", path);
    }
    return EXIT_DONE;
}

enum exit_code launch_record_store(const struct client_context *client, const char *path,
                                   bool is_new, const struct launch_record *record)
{
    OWN(bytes) struct bytes bytes = {0};
    enum status status = launch_record_build(record, &bytes);

    CLIENT_TRY(client_check(client, "save the launch record", status));
    return is_new ? file_create(client, path, 0600, bytes_view(&bytes))
                  : file_store(client, path, 0600, bytes_view(&bytes));
}
