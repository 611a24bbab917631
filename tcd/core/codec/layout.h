/*
 * Internal to the core: how one of our structs lies in a protobuf message. A layout has a row for
 * each field, and serves for reading and for writing. The layouts themselves are in schema.c.
 */
#ifndef TCCP_CORE_LAYOUT_H
#define TCCP_CORE_LAYOUT_H

#include "lib/base/protobuf.h"

/* What the member of the struct is, and what min and max bound. */
enum field_kind {
    FIELD_FLAG,            /* bool */
    FIELD_BIT,             /* uint64_t; the message has a bool for the bit `max` */
    FIELD_BITS,            /* uint64_t; the message has the bits `max` */
    FIELD_U32,             /* uint32_t; its value */
    FIELD_U64,             /* uint64_t; its value */
    FIELD_ENUM,            /* an index into `values`, up to max */
    FIELD_TEXT,            /* char[], see field_text(); its length */
    FIELD_STRING,          /* the same as a char *, a copy */
    FIELD_NAME,            /* struct core_name */
    FIELD_TPM_NAME,        /* struct tpm_name */
    FIELD_IP_ADDRESS,      /* struct ip_address; none is an empty field */
    FIELD_FIXED,           /* exactly `size` bytes */
    FIELD_OPTIONAL_DIGEST, /* struct digest; zero is an empty field */
    FIELD_VIEW,            /* struct view, into the message; its size */
    FIELD_BYTES,           /* struct bytes, a copy; its size */
    FIELD_PART,            /* a struct with a `layout` of its own; min 0: it may be absent */
    FIELD_BY_HAND,         /* none: the caller reads and writes the field */
};

struct field {
    enum field_kind kind;
    size_t in_message, in_object; /* offsets */
    size_t size;                  /* of the member, or of an item of a list */
    uint64_t min, max;
    const uint32_t *values;               /* FIELD_ENUM: what the message has for each of ours */
    const struct layout *(*layout)(void); /* FIELD_PART */
    bool (*is_empty)(const void *part);   /* FIELD_PART: then it is not written; may be NULL */
    /* Of a repeated field, whose items are as said above; max is 0 for all others. */
    struct {
        size_t min, max;
        size_t count_in_message, count_in_object; /* offsets of a size_t, of an unsigned */
        size_t item_size_in_message;
        bool is_allocated; /* the member is a pointer, not an array */
    } list;
};

struct layout {
    const ProtobufCMessageDescriptor *descriptor;
    const struct field *fields;
    size_t field_count;
};

/*
 * Fills an object of zeros. STATUS_MALFORMED for a field out of its bounds; STATUS_NO_MEMORY.
 * Copies and allocated lists belong to the object, after a failure too.
 */
WARN_UNUSED enum status layout_read(const struct layout *layout, const ProtobufCMessage *message,
                                    void *object);

/* The memory of messages that are being written. Begins as {0}. */
struct draft {
    struct draft_block *last;
};
void draft_cleanup(struct draft *draft);

/* Fills an initialised message, which then points into the object and the draft. Bounds are for the
 * reader to check. STATUS_NO_MEMORY. */
WARN_UNUSED enum status layout_write(const struct layout *layout, const void *object,
                                     struct draft *draft, ProtobufCMessage *message);
/* The same with a new message, in the draft. */
WARN_UNUSED enum status layout_write_new(const struct layout *layout, const void *object,
                                         struct draft *draft, ProtobufCMessage **ret_message);

#endif
