#include "appliance/init/drive_mark.h"

enum status drive_mark_parse(struct view content, struct drive_mark *ret_mark)
{
    struct reader reader = reader_of(content);
    struct drive_mark mark = {.role = DRIVE_SINGLE};

    reader_copy(&reader, mark.guids, sizeof mark.guids);
    if (reader.left > 0) {
        const uint8_t role = reader_u8(&reader);

        mark.position = reader_u8(&reader);
        mark.generation = reader_u64(&reader);
        mark.volume_size = reader_u64(&reader);
        mark.last_pair = reader_u64(&reader);
        reader_require(&reader, role != DRIVE_SINGLE && role < DRIVE_ROLE_COUNT &&
                                    mark.position < 2 && mark.volume_size > 0 &&
                                    mark.volume_size % DRIVE_MIB == 0);
        mark.role = reader.bad ? DRIVE_SINGLE : (enum drive_role)role;
    }
    *ret_mark = mark;
    return reader_done(&reader) ? STATUS_OK : STATUS_MALFORMED;
}

void drive_mark_write(const struct drive_mark *mark, struct writer *content)
{
    writer_view(content, VIEW_OF_ARRAY(mark->guids));
    if (mark->role != DRIVE_SINGLE) {
        writer_u8(content, (uint8_t)mark->role);
        writer_u8(content, (uint8_t)mark->position);
        writer_u64(content, mark->generation);
        writer_u64(content, mark->volume_size);
        writer_u64(content, mark->last_pair);
    }
}

bool drive_mark_is_better(const struct drive_mark *one, const struct drive_mark *other)
{
    if ((one->role == DRIVE_SPARE) != (other->role == DRIVE_SPARE)) {
        return other->role == DRIVE_SPARE;
    }
    return one->generation != other->generation ? one->generation > other->generation
                                                : one->position < other->position;
}

bool drive_marks_are_paired(const struct drive_mark *first, const struct drive_mark *second)
{
    return first->role == DRIVE_PAIRED && second->role == DRIVE_PAIRED &&
           first->generation == second->generation && first->position == 0 && second->position == 1;
}

bool drive_mark_is_obsolete(const struct drive_mark *mark, const struct drive_mark *in_use)
{
    return mark->role == DRIVE_SPARE ||
           (mark->role == DRIVE_PAIRED && mark->generation <= in_use->last_pair);
}
