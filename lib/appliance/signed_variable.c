#include "lib/appliance/signed_variable.h"

enum {
    TIME_SIZE = 16,
    GUID_SIZE = 16,
    CERTIFICATE_HEADER_SIZE = 8,
    CERTIFICATE_REVISION = 0x0200,
    CERTIFICATE_WITH_GUID = 0x0ef1,
    LIST_HEADER_SIZE = GUID_SIZE + 12,
};

enum status signed_variable_parse(struct view file, struct signed_variable *ret_variable)
{
    struct reader reader = reader_of(file);
    uint32_t size;

    (void)reader_view(&reader, TIME_SIZE);
    size = reader_u32_le(&reader);
    reader_require(&reader, size >= CERTIFICATE_HEADER_SIZE + GUID_SIZE);
    reader_require(&reader, reader_u16_le(&reader) == CERTIFICATE_REVISION);
    reader_require(&reader, reader_u16_le(&reader) == CERTIFICATE_WITH_GUID);
    (void)reader_view(&reader, size - CERTIFICATE_HEADER_SIZE);
    reader_require(&reader, reader.left > LIST_HEADER_SIZE);
    if (reader.bad) {
        return STATUS_MALFORMED;
    }
    ret_variable->header = (struct view){file.data, file.size - reader.left};
    ret_variable->lists = reader_rest(&reader);
    return STATUS_OK;
}

void signature_list_write_digest(struct writer *lists, const struct digest *digest)
{
    static const uint8_t type_sha256[GUID_SIZE] = {0x26, 0x16, 0xc4, 0xc1, 0x4c, 0x50, 0x92, 0x40,
                                                   0xac, 0xa9, 0x41, 0xf9, 0x36, 0x93, 0x43, 0x28};
    /* The sizes of the list, of its own header and of an entry, and then the entry's owner. */
    static const uint8_t sizes_and_owner[12 + GUID_SIZE] = {
        [0] = LIST_HEADER_SIZE + GUID_SIZE + SHA256_SIZE, [8] = GUID_SIZE + SHA256_SIZE};

    writer_view(lists, VIEW_OF_ARRAY(type_sha256));
    writer_view(lists, VIEW_OF_ARRAY(sizes_and_owner));
    writer_view(lists, digest_view(digest));
}
