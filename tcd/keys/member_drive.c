#include "tcd/keys/member_drive.h"

#include "lib/appliance/volume.h"
#include "lib/base/log.h"
#include "lib/perimeter/endorsement_request.h"
#include "tcd/keys/seed_store.h"

#include <stdio.h>

#define MAGIC "TCCPSRC1"

static enum status ask(struct member_drive *drive, enum init_request request, struct view payload,
                       struct bytes *ret_reply)
{
    enum status status;

    (void)pthread_mutex_lock(&drive->lock);
    status = init_link_call(drive->link, request, payload, ret_reply, NULL);
    (void)pthread_mutex_unlock(&drive->lock);
    return status;
}

void seed_record_free(struct seed_record *record)
{
    bytes_free(&record->owned);
}

enum status seed_record_parse(struct view content, struct seed_record *ret_record)
{
    struct reader reader = reader_of(content);
    struct seed_record record = {0};

    reader_require(&reader, view_equal(reader_view(&reader, sizeof MAGIC - 1), view_string(MAGIC)));
    record.seed = reader_sized32(&reader, SEED_FILE_SIZE_MAX);
    record.bundle = reader_sized32(&reader, BUNDLE_SIZE_MAX);
    record.request = reader_sized32(&reader, ENDORSEMENT_REQUEST_SIZE_MAX);
    record.mark = reader_sized32(&reader, 2 * sizeof(struct digest));
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    *ret_record = record;
    return STATUS_OK;
}

enum status seed_record_read(struct member_drive *drive, struct seed_record *ret_record)
{
    OWN(bytes) struct bytes content = {0};

    TRY(ask(drive, INIT_SEED_READ, (struct view){0}, &content));
    TRY(seed_record_parse(bytes_view(&content), ret_record));
    ret_record->owned = TAKE(content);
    return STATUS_OK;
}

enum status seed_record_write(struct member_drive *drive, const struct seed_record *record)
{
    OWN(writer) struct writer writer = writer_new(INIT_PAYLOAD_SIZE_MAX);

    writer_view(&writer, view_string(MAGIC));
    writer_sized32(&writer, record->seed);
    writer_sized32(&writer, record->bundle);
    writer_sized32(&writer, record->request);
    writer_sized32(&writer, record->mark);
    TRY(writer.status);
    return ask(drive, INIT_SEED_WRITE, (struct view){writer.data, writer.size}, NULL);
}

bool member_drive_is_blank(struct member_drive *drive)
{
    return ask(drive, INIT_LABEL_READ, (struct view){0}, NULL) == STATUS_NOT_FOUND;
}

static enum status label_erase(struct member_drive *drive)
{
    if (member_drive_is_blank(drive)) {
        return STATUS_OK;
    }
    log_event(LOG_NOTICE, "volume-replaced", "reason=\"this member starts with an empty state\"");
    return ask(drive, INIT_LABEL_WRITE, (struct view){0}, NULL);
}

/* The label may be under any EK of this TPM, because their order depends on the configuration. */
static enum status volume_open(struct member_drive *drive, const struct authority *authority,
                               const struct tpm_identity *identity, char *ret_sentence)
{
    struct volume_wrapping wrappings[TPM_EK_COUNT_MAX] = {0};
    struct secret keys[TPM_EK_COUNT_MAX] = {0};
    enum status status = STATUS_OK;

    (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE, "there is no memory for the volume's key");
    for (size_t i = 0; i < identity->ek_count && status == STATUS_OK; i++) {
        wrappings[i].ek = sha256(bytes_view(&identity->eks[i].name));
        status = authority_volume_key(authority, IMAGE_MEMBER, &wrappings[i].ek, &keys[i]);
        wrappings[i].key = secret_view(&keys[i]);
    }
    if (status == STATUS_OK) {
        (void)pthread_mutex_lock(&drive->lock);
        status = volume_unlock(drive->link, authority_scope(authority)->epoch, wrappings,
                               identity->ek_count, ret_sentence);
        (void)pthread_mutex_unlock(&drive->lock);
    }
    for (size_t i = 0; i < identity->ek_count; i++) {
        secret_free(&keys[i]);
    }
    return status;
}

enum status member_drive_unlock(struct member_drive *drive, const struct authority *authority,
                                const struct bundle *bundle, const struct tpm_identity *identity,
                                enum volume_formatting formatting, char *ret_sentence)
{
    enum status status = STATUS_UNTRUSTED;

    if (!bundle->has_endorsement ||
        authority_require_keys(authority, perimeter_key_view(&bundle->endorsement.tc_sign),
                               VIEW_OF_ARRAY(bundle->endorsement.tc_kem)) != STATUS_OK) {
        (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE, "the seed is not the endorsed one");
    } else if (formatting == FORMAT_NEVER && member_drive_is_blank(drive)) {
        (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE,
                       "the volume's label is blank, although this member had a state");
    } else if (formatting == FORMAT_ALWAYS && label_erase(drive) != STATUS_OK) {
        (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE,
                       "the volume's label cannot be written; check the drive");
    } else {
        status = volume_open(drive, authority, identity, ret_sentence);
    }
    if (status != STATUS_OK) {
        log_event(LOG_ERROR, "volume-locked", "text=\"%s\"", ret_sentence);
    }
    return status;
}
