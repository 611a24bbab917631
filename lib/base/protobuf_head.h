/* The head of a protobuf field that is a message, a string or bytes: its number and its size.
 * Writing it by hand saves large or signed bytes from being copied into a message. */
#ifndef TCCP_BASE_PROTOBUF_HEAD_H
#define TCCP_BASE_PROTOBUF_HEAD_H

#include "lib/base/bytes.h"

/* The field's number is from 1 to 15. */
void protobuf_write_head(struct writer *writer, uint8_t field, size_t size);
/* How many bytes that writes. */
size_t protobuf_head_size(size_t size);

#endif
