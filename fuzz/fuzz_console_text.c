/* Whatever a guest writes, a terminal gets UTF-8 text, tabs, line ends and colours. */
#include "cli/console/vm_console_text.h"

#include "lib/base/character.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_colour(struct reader *reader)
{
    uint8_t byte;

    ASSERT(reader_u8(reader) == '[');
    do {
        byte = reader_u8(reader);
    } while (byte >= '0' && byte <= ';');
    ASSERT(byte == 'm');
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    OWN(writer) struct writer output = writer_new(SIZE_MAX / 2);
    struct text_filter filter = {0};
    struct reader reader;

    text_filter_pass(&filter, (struct view){data, size}, &output);
    text_filter_rest(&filter, &output);
    reader = reader_of((struct view){output.data, output.size});
    while (reader.left > 0) {
        const size_t left = reader.left;
        const uint32_t character = character_read(&reader);

        if (character == '\033') {
            check_colour(&reader);
        } else if (character == '\r') {
            ASSERT(reader_u8(&reader) == '\n');
        } else if (left - reader.left == 1) {
            ASSERT(character == '\t' || (character >= ' ' && character < 0x7f));
        } else {
            ASSERT(character >= 0xa0);
        }
    }
    return 0;
}
