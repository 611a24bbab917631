#include "nodeagent/storage/label_file.h"

#include <endian.h>
#include <string.h>

enum status label_file_write(const struct disk_place *place, uint64_t generation, struct view label)
{
    const uint64_t head = htobe64(generation);
    uint8_t file[LABEL_FILE_SIZE_MAX];

    ASSERT(label.size > 0 && label.size <= LABEL_SIZE_MAX);
    memcpy(file, &head, sizeof head);
    memcpy(file + sizeof head, label.data, label.size);
    return disk_driver(place)->write_record(place, DISK_RECORD_LABEL,
                                            (struct view){file, sizeof head + label.size});
}

enum status label_file_parse(struct view file, struct stored_label *stored)
{
    struct reader reader = reader_of(file);

    stored->generation = reader_u64(&reader);
    return reader.bad || reader.left == 0 || reader.left > LABEL_SIZE_MAX
               ? STATUS_MALFORMED
               : bytes_copy(reader_rest(&reader), &stored->label);
}
