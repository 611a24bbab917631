#include "cli/host/drive_format.h"

#include <string.h>

static void number_put(uint8_t *at, size_t size, uint64_t number)
{
    for (size_t i = 0; i < size; i++) {
        at[i] = (uint8_t)(number >> (8 * i));
    }
}

static void text_put(uint8_t *at, const char *text)
{
    while (*text) {
        *at++ = (uint8_t)*text++;
    }
}

/* --- the partition table --- */

enum {
    GPT_HEADER_SIZE = 92,
    GPT_ENTRY_SIZE = 128,
    GPT_ENTRY_COUNT = 128,
    GPT_ENTRIES_SIZE = GPT_ENTRY_COUNT * GPT_ENTRY_SIZE,
    BOOT_SIGNATURE = 0xaa55,
};

static uint32_t checksum_of(const uint8_t *data, size_t size)
{
    uint32_t crc = UINT32_MAX;

    for (size_t i = 0; i < size; i++) {
        crc ^= data[i];
        for (unsigned bit = 0; bit < 8; bit++) {
            crc = (crc >> 1) ^ (crc & 1 ? 0xedb88320 : 0);
        }
    }
    return ~crc;
}

static void partitions_put(uint8_t *entries, const struct drive_guids *guids, size_t sector_size)
{
    static const uint8_t esp_type[DRIVE_GUID_SIZE] = {0x28, 0x73, 0x2a, 0xc1, 0x1f, 0xf8,
                                                      0xd2, 0x11, 0xba, 0x4b, 0x00, 0xa0,
                                                      0xc9, 0x3e, 0xc9, 0x3b};

    for (size_t slot = 0; slot < DRIVE_SLOT_COUNT; slot++) {
        uint8_t *entry = entries + slot * GPT_ENTRY_SIZE;
        const size_t offset = DRIVE_SLOTS_OFFSET + slot * DRIVE_SLOT_SIZE;

        memcpy(entry, esp_type, DRIVE_GUID_SIZE);
        memcpy(entry + 16, guids->slots[slot], DRIVE_GUID_SIZE);
        number_put(entry + 32, 8, offset / sector_size);
        number_put(entry + 40, 8, (offset + DRIVE_SLOT_SIZE) / sector_size - 1);
    }
}

static void table_put(uint8_t *header, uint8_t *entries, const struct drive_guids *guids,
                      size_t sector_size, bool is_backup)
{
    const size_t last = DRIVE_VOLUME_OFFSET / sector_size - 1;
    const size_t entry_sectors = GPT_ENTRIES_SIZE / sector_size;

    partitions_put(entries, guids, sector_size);
    text_put(header, "EFI PART");
    number_put(header + 8, 4, 0x10000); /* Revision */
    number_put(header + 12, 4, GPT_HEADER_SIZE);
    number_put(header + 24, 8, is_backup ? last : 1);     /* MyLBA */
    number_put(header + 32, 8, is_backup ? 1 : last);     /* AlternateLBA */
    number_put(header + 40, 8, 2 + entry_sectors);        /* FirstUsableLBA */
    number_put(header + 48, 8, last - entry_sectors - 1); /* LastUsableLBA */
    memcpy(header + 56, guids->drive, DRIVE_GUID_SIZE);
    number_put(header + 72, 8, is_backup ? last - entry_sectors : 2); /* PartitionEntryLBA */
    number_put(header + 80, 4, GPT_ENTRY_COUNT);
    number_put(header + 84, 4, GPT_ENTRY_SIZE);
    number_put(header + 88, 4, checksum_of(entries, GPT_ENTRIES_SIZE));
    number_put(header + 16, 4, checksum_of(header, GPT_HEADER_SIZE));
}

enum status drive_format_table(const struct drive_guids *guids, size_t sector_size,
                               struct bytes *ret_primary, struct bytes *ret_backup)
{
    /* The protective MBR's only partition has the type 0xee, and covers a drive of any size. */
    static const uint8_t protective[] = {0, 0, 2, 0, 0xee, 0xff, 0xff, 0xff,
                                         1, 0, 0, 0, 0xff, 0xff, 0xff, 0xff};
    OWN(bytes) struct bytes primary = {0};

    TRY(bytes_new(2 * sector_size + GPT_ENTRIES_SIZE, &primary));
    TRY(bytes_new(GPT_ENTRIES_SIZE + sector_size, ret_backup));
    memcpy(primary.data + 446, protective, sizeof protective);
    number_put(primary.data + 510, 2, BOOT_SIGNATURE);
    table_put(primary.data + sector_size, primary.data + 2 * sector_size, guids, sector_size,
              false);
    table_put(ret_backup->data + GPT_ENTRIES_SIZE, ret_backup->data, guids, sector_size, true);
    *ret_primary = TAKE(primary);
    return STATUS_OK;
}

/* --- a slot --- */

enum {
    CLUSTER_SIZE = 4096,
    FAT_OFFSET = CLUSTER_SIZE,
    FAT_SIZE = DRIVE_SLOT_SIZE / CLUSTER_SIZE * 2,
    ENTRY_SIZE = 32,
    ROOT_OFFSET = FAT_OFFSET + 2 * FAT_SIZE,
    ROOT_ENTRY_COUNT = 512,
    /* The two directories and the program follow each other, from the first cluster on. */
    EFI_CLUSTER = 2,
    BOOT_CLUSTER = 3,
    PROGRAM_CLUSTER = 4,
    EFI_OFFSET = ROOT_OFFSET + ROOT_ENTRY_COUNT * ENTRY_SIZE,
    BOOT_OFFSET = EFI_OFFSET + CLUSTER_SIZE,
    PROGRAM_OFFSET = BOOT_OFFSET + CLUSTER_SIZE,
    MEDIA_FIXED = 0xf8,
    CHAIN_END = 0xffff,
    ATTRIBUTE_DIRECTORY = 0x10,
    FIRST_OF_JANUARY_1980 = 0x21,
};

static void boot_sector_put(uint8_t *sector, size_t sector_size)
{
    const size_t count = DRIVE_SLOT_SIZE / sector_size;

    text_put(sector, "\xeb\x3c\x90MSWIN4.1");
    number_put(sector + 11, 2, sector_size);
    number_put(sector + 13, 1, CLUSTER_SIZE / sector_size);
    number_put(sector + 14, 2, FAT_OFFSET / sector_size);
    number_put(sector + 16, 1, 2); /* BPB_NumFATs */
    number_put(sector + 17, 2, ROOT_ENTRY_COUNT);
    number_put(sector + 19, 2, count <= UINT16_MAX ? count : 0);
    number_put(sector + 21, 1, MEDIA_FIXED);
    number_put(sector + 22, 2, FAT_SIZE / sector_size);
    number_put(sector + 24, 2, 32); /* BPB_SecPerTrk */
    number_put(sector + 26, 2, 64); /* BPB_NumHeads */
    number_put(sector + 32, 4, count <= UINT16_MAX ? 0 : count);
    number_put(sector + 36, 1, 0x80); /* BS_DrvNum */
    number_put(sector + 38, 1, 0x29); /* BS_BootSig */
    text_put(sector + 43, "NO NAME    FAT16   ");
    number_put(sector + 510, 2, BOOT_SIGNATURE);
}

/* An entry without a size is a directory. Returns the place of the next entry. */
static uint8_t *entry_put(uint8_t *entry, const char *name, unsigned cluster, size_t size)
{
    memset(entry, ' ', 11);
    text_put(entry, name);
    number_put(entry + 11, 1, size == 0 ? ATTRIBUTE_DIRECTORY : 0);
    number_put(entry + 24, 2, FIRST_OF_JANUARY_1980);
    number_put(entry + 26, 2, cluster);
    number_put(entry + 28, 4, size);
    return entry + ENTRY_SIZE;
}

static uint8_t *directory_begin(uint8_t *directory, unsigned cluster, unsigned parent)
{
    return entry_put(entry_put(directory, ".", cluster, 0), "..", parent, 0);
}

enum status drive_format_slot(struct view program, size_t sector_size, struct bytes *ret_prefix)
{
    const size_t count = (program.size + CLUSTER_SIZE - 1) / CLUSTER_SIZE;
    const size_t last = PROGRAM_CLUSTER + count - 1;
    uint8_t *slot;

    if (program.size == 0 || program.size > SLOT_PROGRAM_SIZE_MAX ||
        (sector_size != 512 && sector_size != 4096)) {
        return STATUS_UNSUPPORTED;
    }
    TRY(bytes_new(PROGRAM_OFFSET + count * CLUSTER_SIZE, ret_prefix));
    slot = ret_prefix->data;
    boot_sector_put(slot, sector_size);
    for (size_t cluster = 0; cluster <= last; cluster++) {
        number_put(slot + FAT_OFFSET + 2 * cluster, 2,
                   cluster < PROGRAM_CLUSTER || cluster == last ? CHAIN_END : cluster + 1);
    }
    slot[FAT_OFFSET] = MEDIA_FIXED;
    memcpy(slot + FAT_OFFSET + FAT_SIZE, slot + FAT_OFFSET, FAT_SIZE);
    (void)entry_put(slot + ROOT_OFFSET, "EFI", EFI_CLUSTER, 0);
    (void)entry_put(directory_begin(slot + EFI_OFFSET, EFI_CLUSTER, 0), "BOOT", BOOT_CLUSTER, 0);
    (void)entry_put(directory_begin(slot + BOOT_OFFSET, BOOT_CLUSTER, EFI_CLUSTER), "BOOTX64 EFI",
                    PROGRAM_CLUSTER, program.size);
    memcpy(slot + PROGRAM_OFFSET, program.data, program.size);
    return STATUS_OK;
}
