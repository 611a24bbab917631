#include "lib/tpm/sealed_blob.h"

#include "lib/tpm/tpm.h"

#include <string.h>
#include <tss2/tss2_mu.h>

enum { FORMAT_FIRST = 1, FORMAT = 2, FORMAT_LIMITED = 3, CHOICE_COUNT_MIN = 2 };

void sealed_blob_free(struct sealed_blob *blob)
{
    seal_policy_free(&blob->policy);
}

enum status sealed_blob_write(const struct sealed_blob *blob, struct bytes *ret_bytes)
{
    OWN(writer) struct writer writer = writer_new(TPM_SEALED_BLOB_SIZE_MAX);
    const struct pcr_policy *choices = &blob->policy.choices;
    uint8_t public[sizeof(TPMT_PUBLIC)];
    size_t size = 0;

    if (Tss2_MU_TPMT_PUBLIC_Marshal(&blob->public.publicArea, public, sizeof public, &size) !=
        TSS2_RC_SUCCESS) {
        return STATUS_TPM;
    }
    writer_u32(&writer, blob->policy.limit != 0 ? FORMAT_LIMITED : FORMAT);
    if (blob->policy.limit != 0) {
        writer_u64(&writer, blob->policy.limit);
    }
    writer_u32(&writer, blob->policy.fixed);
    writer_u32(&writer, choices->listed);
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        if (choices->listed >> pcr & 1) {
            writer_u16(&writer, (uint16_t)choices->allowed[pcr].count);
            writer_view(&writer, (struct view){(const uint8_t *)choices->allowed[pcr].values,
                                               choices->allowed[pcr].count * SHA256_SIZE});
        }
    }
    writer_sized16(&writer, (struct view){public, size});
    writer_sized16(&writer, (struct view){blob->private.buffer, blob->private.size});
    return writer_take(&writer, ret_bytes);
}

static enum status choices_read(struct reader *reader, struct pcr_policy *choices)
{
    uint32_t mask = reader_u32(reader);

    reader_require(reader, mask >> PCR_COUNT == 0);
    for (unsigned pcr = 0; !reader->bad && pcr < PCR_COUNT; pcr++) {
        uint16_t count;

        if (!(mask >> pcr & 1)) {
            continue;
        }
        count = reader_u16(reader);
        reader_require(reader, count >= CHOICE_COUNT_MIN && count <= PCR_POLICY_VALUE_COUNT_MAX);
        for (uint16_t i = 0; !reader->bad && i < count; i++) {
            struct digest value;

            reader_copy(reader, value.bytes, SHA256_SIZE);
            TRY(pcr_policy_allow(choices, pcr, &value));
        }
    }
    return STATUS_OK;
}

enum status sealed_blob_parse(struct view bytes, struct sealed_blob *ret_blob)
{
    OWN(sealed_blob) struct sealed_blob blob = {0};
    struct seal_policy *policy = &blob.policy;
    struct reader reader = reader_of(bytes);
    struct view public, private;
    uint32_t format;
    size_t used = 0;

    reader_require(&reader, bytes.size <= TPM_SEALED_BLOB_SIZE_MAX);
    format = reader_u32(&reader);
    reader_require(&reader, format >= FORMAT_FIRST && format <= FORMAT_LIMITED);
    if (format == FORMAT_LIMITED) {
        policy->limit = reader_u64(&reader);
        reader_require(&reader, policy->limit != 0);
    }
    blob.is_first_format = format == FORMAT_FIRST;
    policy->fixed = reader_u32(&reader);
    if (!blob.is_first_format) {
        TRY(choices_read(&reader, &policy->choices));
    }
    reader_require(&reader, policy->fixed >> PCR_COUNT == 0 &&
                                (policy->fixed & policy->choices.listed) == 0 &&
                                (policy->fixed | policy->choices.listed) != 0);
    public = reader_sized16(&reader, sizeof(TPMT_PUBLIC));
    private = reader_sized16(&reader, sizeof blob.private.buffer);
    reader_require(&reader, public.size > 0 && private.size > 0);
    if (!reader_done(&reader) ||
        Tss2_MU_TPMT_PUBLIC_Unmarshal(public.data, public.size, &used, &blob.public.publicArea) !=
            TSS2_RC_SUCCESS ||
        used != public.size) {
        return STATUS_MALFORMED;
    }
    memcpy(blob.private.buffer, private.data, private.size);
    blob.private.size = (UINT16) private.size;
    *ret_blob = TAKE(blob);
    return STATUS_OK;
}
