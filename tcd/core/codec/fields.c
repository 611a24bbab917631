#include "tcd/core/codec/fields.h"

#include "lib/base/typed.h"

#include <string.h>

bool field_text(const char *source, char *destination, size_t length_max)
{
    size_t length = strlen(source);

    if (length > length_max || !typed_is_valid(TYPED_LINE, source, NULL)) {
        return false;
    }
    memset(destination, 0, length_max + 1);
    memcpy(destination, source, length);
    return true;
}

bool field_name(const char *source, struct core_name *ret_name)
{
    return typed_is_valid(TYPED_NAME, source, NULL) &&
           field_text(source, ret_name->text, CORE_NAME_LENGTH_MAX);
}

bool field_digest(ProtobufCBinaryData source, struct digest *ret_digest)
{
    return digest_of_view(protobuf_view(source), ret_digest) == STATUS_OK;
}

bool field_tpm_name(ProtobufCBinaryData source, struct tpm_name *ret_name)
{
    if (source.len < 3 || source.len > sizeof ret_name->bytes) {
        return false;
    }
    *ret_name = (struct tpm_name){.size = source.len};
    memcpy(ret_name->bytes, source.data, source.len);
    return true;
}

bool field_is_storage(const char *text)
{
    return text[0] == '\0' || typed_is_valid(TYPED_NAME, text, NULL);
}
