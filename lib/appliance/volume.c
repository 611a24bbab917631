#include "lib/appliance/volume.h"

#include "lib/appliance/init_link.h"
#include "lib/crypto/aead.h"
#include "lib/crypto/entropy.h"

#include <inttypes.h>
#include <stdio.h>

#define MAGIC "TCCPVOL1"
#define LAST_RESORT "`tccpctl host wipe` erases the volume and all data on it"

enum {
    HEADER_SIZE = sizeof MAGIC - 1 + sizeof(uint64_t) + SHA256_SIZE + AEAD_NONCE_SIZE,
    WRAPPED_SIZE = VOLUME_KEY_SIZE + AEAD_TAG_SIZE,
};

enum status volume_label_parse(struct view record, struct volume_label *ret_label)
{
    struct reader reader = reader_of(record);

    reader_require(&reader, view_equal(reader_view(&reader, sizeof MAGIC - 1), view_string(MAGIC)));
    ret_label->epoch = reader_u64(&reader);
    reader_copy(&reader, ret_label->ek.bytes, SHA256_SIZE);
    ret_label->nonce = reader_view(&reader, AEAD_NONCE_SIZE);
    ret_label->header = (struct view){record.data, HEADER_SIZE};
    ret_label->wrapped_key = reader_view(&reader, WRAPPED_SIZE);
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

static enum status label_write(int link, uint64_t epoch, const struct volume_wrapping *wrapping,
                               const struct secret *key, char *ret_sentence)
{
    OWN(writer) struct writer label = writer_new(HEADER_SIZE + WRAPPED_SIZE);
    OWN(bytes) struct bytes wrapped = {0};
    uint8_t nonce[AEAD_NONCE_SIZE];

    entropy_fill(nonce, sizeof nonce);
    writer_view(&label, view_string(MAGIC));
    writer_u64(&label, epoch);
    writer_view(&label, digest_view(&wrapping->ek));
    writer_view(&label, VIEW_OF_ARRAY(nonce));
    TRY(aead_seal(wrapping->key, nonce, (struct view){label.data, label.size}, secret_view(key),
                  &wrapped));
    writer_view(&label, bytes_view(&wrapped));
    TRY(label.status);
    return init_link_call(link, INIT_LABEL_WRITE, (struct view){label.data, label.size}, NULL,
                          ret_sentence);
}

static enum status volume_create(int link, uint64_t epoch, const struct volume_wrapping *wrapping,
                                 char *ret_sentence)
{
    OWN(secret) struct secret key = {0};

    TRY(secret_new(VOLUME_KEY_SIZE, &key));
    entropy_fill(key.data, key.size);
    TRY(init_link_call(link, INIT_VOLUME_FORMAT, secret_view(&key), NULL, ret_sentence));
    return label_write(link, epoch, wrapping, &key, ret_sentence);
}

static enum status label_open(const struct volume_label *label, uint64_t epoch,
                              const struct volume_wrapping *wrappings, size_t count,
                              struct secret *ret_key, char *ret_sentence)
{
    if (label->epoch != epoch) {
        (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE,
                       "the volume belongs to epoch %" PRIu64 ", and the coordinator is in epoch "
                       "%" PRIu64 "; if no approved image accepts the volume's epoch, " LAST_RESORT,
                       label->epoch, epoch);
        return STATUS_UNTRUSTED;
    }
    for (size_t i = 0; i < count; i++) {
        if (digest_equal(&label->ek, &wrappings[i].ek)) {
            (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE,
                           "the volume's label was changed, or was written in another perimeter "
                           "or role; if you cannot restore it, " LAST_RESORT);
            return aead_open_secret(wrappings[i].key, label->nonce.data, label->header,
                                    label->wrapped_key, ret_key);
        }
    }
    (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE,
                   "the volume belongs to another TPM; put the drive back into that "
                   "machine, or, for a node, have the manifest say that it `replaces` its EK");
    return STATUS_UNTRUSTED;
}

uint64_t volume_epoch(int link)
{
    OWN(bytes) struct bytes record = {0};
    struct volume_label label;

    return init_link_call(link, INIT_LABEL_READ, (struct view){0}, &record, NULL) == STATUS_OK &&
                   volume_label_parse(bytes_view(&record), &label) == STATUS_OK
               ? label.epoch
               : 0;
}

enum status volume_unlock(int link, uint64_t epoch, const struct volume_wrapping *wrappings,
                          size_t count, char *ret_sentence)
{
    OWN(bytes) struct bytes record = {0};
    OWN(secret) struct secret key = {0};
    struct volume_label label;
    enum status status =
        init_link_call(link, INIT_LABEL_READ, (struct view){0}, &record, ret_sentence);

    ASSERT(count > 0);
    if (status == STATUS_NOT_FOUND) {
        return volume_create(link, epoch, &wrappings[0], ret_sentence);
    }
    if (status == STATUS_OK) {
        status = volume_label_parse(bytes_view(&record), &label);
    }
    if (status == STATUS_MALFORMED) {
        (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE,
                       "the volume's label is damaged; if you cannot restore it, " LAST_RESORT);
    }
    TRY(status);
    TRY(label_open(&label, epoch, wrappings, count, &key, ret_sentence));
    if (!digest_equal(&label.ek, &wrappings[0].ek)) {
        TRY(label_write(link, epoch, &wrappings[0], &key, ret_sentence));
    }
    return init_link_call(link, INIT_VOLUME_MOUNT, secret_view(&key), NULL, ret_sentence);
}
