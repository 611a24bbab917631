#include "appliance/init/efi_boot.h"

#include "lib/base/text.h"

#define LOADER_PATH "\\EFI\\BOOT\\BOOTX64.EFI"

enum {
    OPTION_ACTIVE = 1,
    /* A node of a device path begins with its type, its subtype and its size. */
    NODE_PARTITION = 0x0401,
    NODE_FILE = 0x0404,
    NODE_END = 0x7fff,
    PARTITION_NODE_SIZE = 42,
    FILE_NODE_SIZE = 4 + 2 * sizeof LOADER_PATH,
    END_NODE_SIZE = 4,
    PARTITION_OF_GPT_BY_GUID = 0x0202,
    GUID_TEXT_LENGTH = 36,
};

static void little_endian_write(struct writer *writer, uint64_t value, unsigned size)
{
    for (unsigned i = 0; i < size; i++) {
        writer_u8(writer, (uint8_t)(value >> 8 * i));
    }
}

static void utf16_write(struct writer *writer, const char *text)
{
    do {
        little_endian_write(writer, (uint8_t)*text, 2);
    } while (*text++);
}

static void node_begin(struct writer *writer, uint16_t kind, unsigned size)
{
    writer_u16(writer, kind);
    little_endian_write(writer, size, 2);
}

void efi_boot_option_write(struct writer *writer, unsigned slot, struct view guid,
                           unsigned sector_size)
{
    little_endian_write(writer, OPTION_ACTIVE, 4);
    little_endian_write(writer, PARTITION_NODE_SIZE + FILE_NODE_SIZE + END_NODE_SIZE, 2);
    utf16_write(writer, slot == 0 ? "TCCP slot 0" : "TCCP slot 1");
    node_begin(writer, NODE_PARTITION, PARTITION_NODE_SIZE);
    little_endian_write(writer, slot + 1, 4);
    little_endian_write(writer, (DRIVE_SLOTS_OFFSET + slot * DRIVE_SLOT_SIZE) / sector_size, 8);
    little_endian_write(writer, DRIVE_SLOT_SIZE / sector_size, 8);
    writer_view(writer, guid);
    writer_u16(writer, PARTITION_OF_GPT_BY_GUID);
    node_begin(writer, NODE_FILE, FILE_NODE_SIZE);
    utf16_write(writer, LOADER_PATH);
    node_begin(writer, NODE_END, END_NODE_SIZE);
}

void efi_boot_order_write(struct writer *writer, unsigned slot, struct view old)
{
    little_endian_write(writer, DRIVE_SLOT_OPTION + slot, 2);
    little_endian_write(writer, DRIVE_SLOT_OPTION + !slot, 2);
    for (struct reader reader = reader_of(old); reader.left >= 2;) {
        const uint16_t option = reader_u16_le(&reader);

        if (option != DRIVE_SLOT_OPTION && option != DRIVE_SLOT_OPTION + 1) {
            little_endian_write(writer, option, 2);
        }
    }
}

enum status efi_guid_parse(struct view text, uint8_t ret_guid[DRIVE_GUID_SIZE])
{
    /* Where each byte's digits are in the text. The first three groups are little-endian. */
    static const uint8_t places[DRIVE_GUID_SIZE] = {6,  4,  2,  0,  11, 9,  16, 14,
                                                    19, 21, 24, 26, 28, 30, 32, 34};
    struct reader reader = reader_of(text);
    char ascii[GUID_TEXT_LENGTH];

    for (size_t i = 0; i < sizeof ascii; i++) {
        ascii[i] = (char)reader_u8(&reader);
        reader_require(&reader, reader_u8(&reader) == 0);
    }
    for (size_t i = 0; i < DRIVE_GUID_SIZE; i++) {
        TRY(hex_decode((char[]){ascii[places[i]], ascii[places[i] + 1], '\0'}, &ret_guid[i], 1));
    }
    return reader.bad ? STATUS_MALFORMED : STATUS_OK;
}
