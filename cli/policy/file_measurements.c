#include "cli/policy/file_measurements.h"

void file_visitor_gather(const struct file_visitor *visitor, uint64_t offset, struct view chunk,
                         struct writer *content)
{
    if (offset == 0 ? visitor->inspect && elf_has_magic(chunk) : content->size > 0) {
        writer_view(content, chunk);
    }
}

enum status file_visitor_inspect(const struct file_visitor *visitor, struct view name,
                                 const struct writer *content)
{
    if (content->status == STATUS_NO_MEMORY) {
        return STATUS_NO_MEMORY;
    }
    return content->status == STATUS_OK && content->size > 0
               ? visitor->inspect(visitor->context, name,
                                  (struct view){content->data, content->size})
               : STATUS_OK;
}
