/* What an image store sends: the XML of listings, and the archive of an export. */
#include "lib/disk/store_archive.h"
#include "lib/objects/xml.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum status write_counted(void *argument, enum store_file file, uint64_t offset,
                                 struct view data)
{
    size_t *written = argument;

    ASSERT((unsigned)file < STORE_FILE_COUNT && offset + data.size < INT64_MAX);
    *written += data.size;
    return STATUS_OK;
}

/* How the bytes are cut into pieces makes no difference. */
static void archive_try(struct view input)
{
    size_t at_once = 0, bytewise = 0;
    struct store_unpacker first = {.write = write_counted, .argument = &at_once};
    struct store_unpacker second = {.write = write_counted, .argument = &bytewise};
    enum status status = STATUS_OK;

    for (size_t i = 0; status == STATUS_OK && i < input.size; i++) {
        status = store_archive_parse(&second, (struct view){input.data + i, 1});
    }
    ASSERT(store_archive_parse(&first, input) == status);
    ASSERT(at_once == bytewise && at_once <= input.size);
    ASSERT(store_archive_is_whole(&first) == store_archive_is_whole(&second));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char *const names[] = {"response", "Contents", "Part"};
    struct view element;
    uint64_t number;
    char text[32];

    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        for (struct view rest = {data, size}; xml_next(&rest, names[i], &element);) {
            ASSERT(element.data >= data && element.data + element.size <= data + size);
            ASSERT(!xml_text(element, "ETag", sizeof text, text) || strlen(text) < sizeof text);
            (void)xml_number(element, "Size", &number);
            (void)xml_has(element, "collection");
        }
    }
    archive_try((struct view){data, size});
    return 0;
}
