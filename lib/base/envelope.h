/*
 * PURE. Envelopes: messages that are a few fields, and then one oneof of messages, the kinds.
 *
 * protobuf-c walks all fields of a message whenever it unpacks, measures, packs or frees one. For
 * an envelope of eighty kinds that costs more than its content. Here it is shown only the kind
 * that is there, and a small message takes one piece of memory. Bytes and messages are the same as
 * with lib/base/protobuf.h.
 */
#ifndef TCCP_BASE_ENVELOPE_H
#define TCCP_BASE_ENVELOPE_H

#include "lib/base/protobuf.h"

enum { ENVELOPE_HEAD_MAX = 7 }; /* fields before the oneof */

/* As protobuf_unpack(), but the message is freed whole, by envelope_free() and nothing else. */
ProtobufCMessage *envelope_unpack(const ProtobufCMessageDescriptor *descriptor, struct view bytes,
                                  size_t size_max);
void envelope_free(ProtobufCMessage *message); /* NULL is ignored */
/* As protobuf_pack(), of any envelope. It is written to meanwhile, and left as it was. */
WARN_UNUSED enum status envelope_pack(ProtobufCMessage *message, size_t size_max,
                                      struct bytes *ret_bytes);

/* How many fields stand before the oneof. */
unsigned envelope_head_count(const ProtobufCMessageDescriptor *descriptor);
/* The field of the oneof that is set; NULL: none is. */
const ProtobufCFieldDescriptor *envelope_kind(const ProtobufCMessage *message);

/*
 * Of packed bytes, without unpacking them: the number of the next field, and what it holds if that
 * is bytes, a text or a message. 0 at their end, and where they are no envelope.
 */
uint32_t envelope_next_field(struct reader *reader, struct view *ret_content);

#endif
