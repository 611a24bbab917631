/* Internal to the core: bounded fields of protobuf-c's messages. */
#ifndef TCCP_CORE_FIELDS_H
#define TCCP_CORE_FIELDS_H

#include "lib/base/protobuf.h"
#include "tcd/core/codec/command.h"

/* Each copies a field and returns false when it is out of bounds. Text: no control characters, and
 * zeros after it up to its capacity (names are keys). Names: letters, digits, '-', '_', '.', '@';
 * not empty. */
bool field_text(const char *source, char *destination, size_t length_max);
bool field_name(const char *source, struct core_name *ret_name);
bool field_digest(ProtobufCBinaryData source, struct digest *ret_digest);
bool field_tpm_name(ProtobufCBinaryData source, struct tpm_name *ret_name);

static inline enum status malformed_unless(bool good)
{
    return good ? STATUS_OK : STATUS_MALFORMED;
}
/* The name of a shared folder, or "". */
bool field_is_storage(const char *text);

#endif
