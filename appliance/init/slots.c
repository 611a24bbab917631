#include "appliance/init/slots.h"

#include "appliance/init/efi_boot.h"
#include "lib/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/param.h>
#include <unistd.h>

#define VARIABLES_PATH "/sys/firmware/efi/efivars"
#define GLOBAL(name) name "-8be4df61-93ca-11d2-aa0d-00e098032b8c"
/* systemd-stub names the partition from which it was loaded. */
#define BOOTED_PARTITION "LoaderDevicePartUUID-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"

/* A file of efivarfs begins with the attributes: non-volatile, for boot and run time. */
static const uint8_t attributes[] = {7, 0, 0, 0};

static struct view variable_read(const struct boot_slots *slots, const char *name,
                                 uint8_t buffer[EFI_VARIABLE_SIZE_MAX])
{
    const int fd = openat(slots->variables, name, O_RDONLY | O_CLOEXEC);
    const ssize_t size = read(fd, buffer, EFI_VARIABLE_SIZE_MAX) - (ssize_t)sizeof attributes;

    (void)close(fd);
    return (struct view){buffer + sizeof attributes, size > 0 ? (size_t)size : 0};
}

static struct writer variable_begin(void)
{
    struct writer file = writer_new(EFI_VARIABLE_SIZE_MAX);

    writer_view(&file, VIEW_OF_ARRAY(attributes));
    return file;
}

static enum status variable_write(const struct boot_slots *slots, const char *name,
                                  const struct writer *file)
{
    bool is_written;
    int fd;

    TRY(file->status);
    fd = openat(slots->variables, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    is_written = fd >= 0 && write(fd, file->data, file->size) == (ssize_t)file->size;
    if (!is_written) {
        log_event(LOG_ERROR, "variable-not-written", "name=%s error=\"%s\"", name, strerror(errno));
    }
    (void)close(fd);
    return is_written ? STATUS_OK : STATUS_IO;
}

static enum status trial_forget(const struct boot_slots *slots)
{
    /* The variable goes first, so that no slot boots through it without being on trial. */
    if (unlinkat(slots->variables, GLOBAL("BootNext"), 0) != 0 && errno != ENOENT) {
        return STATUS_IO;
    }
    return drive_set_write(slots->drives, DRIVE_RECORD_TRIAL, (struct view){0});
}

enum status boot_slots_open(struct boot_slots *ret_slots)
{
    uint8_t text[EFI_VARIABLE_SIZE_MAX];

    if (mount("efivarfs", VARIABLES_PATH, "efivarfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, "") != 0) {
        return STATUS_UNSUPPORTED;
    }
    *ret_slots = (struct boot_slots){.variables = open(VARIABLES_PATH, O_DIRECTORY | O_CLOEXEC)};
    if (umount2(VARIABLES_PATH, MNT_DETACH) != 0) {
        return STATUS_IO;
    }
    return efi_guid_parse(variable_read(ret_slots, BOOTED_PARTITION, text), ret_slots->booted);
}

/* A part of the other slot. Its content is either given, or known by its size and digest. */
struct slot_part {
    off_t offset;
    struct view data;
    const struct digest *digest;
};

static struct slot_part other_part(const struct boot_slots *slots, uint64_t offset,
                                   struct view data, const struct digest *digest)
{
    return (struct slot_part){
        DRIVE_SLOTS_OFFSET + (slots->running ? 0 : DRIVE_SLOT_SIZE) + (off_t)offset, data, digest};
}

static enum status part_write(int drive, const void *argument)
{
    const struct slot_part *part = argument;

    return pwrite(drive, part->data.data, part->data.size, part->offset) == (ssize_t)part->data.size
               ? STATUS_OK
               : STATUS_IO;
}

static enum status part_write_durably(int drive, const void *argument)
{
    TRY(part_write(drive, argument));
    return fdatasync(drive) == 0 ? STATUS_OK : STATUS_IO;
}

/* If this fails, the next boot tries again. */
static void other_disable(const struct boot_slots *slots)
{
    static const uint8_t boot_sector[4096];
    const struct slot_part part = other_part(slots, 0, VIEW_OF_ARRAY(boot_sector), NULL);

    (void)!drive_set_apply(slots->drives, part_write_durably, &part);
}

static bool running_is_default(const struct boot_slots *slots)
{
    uint8_t buffer[EFI_VARIABLE_SIZE_MAX];
    struct reader order = reader_of(variable_read(slots, GLOBAL("BootOrder"), buffer));

    return reader_u16_le(&order) == DRIVE_SLOT_OPTION + slots->running;
}

static bool running_is_erased(const struct boot_slots *slots)
{
    uint8_t sector[512];

    return pread(slots->drives->drives[0].fd, sector, sizeof sector,
                 DRIVE_SLOTS_OFFSET + (slots->running ? DRIVE_SLOT_SIZE : 0)) == sizeof sector &&
           view_is_zero(VIEW_OF_ARRAY(sector));
}

void boot_slots_attach(struct boot_slots *slots, struct drive_set *drives)
{
    OWN(bytes) struct bytes trial = {0};

    slots->drives = drives;
    slots->running = memcmp(drives->mark.guids[1], slots->booted, DRIVE_GUID_SIZE) == 0;
    if (drive_set_read(drives, DRIVE_RECORD_TRIAL, &trial) == STATUS_OK) {
        slots->is_on_trial = trial.data[0] == slots->running;
        /* A mark that cannot be removed must not cause a reboot at every boot. */
        slots->has_missed_trial = trial_forget(slots) == STATUS_OK && !slots->is_on_trial;
    }
    slots->is_outdated = running_is_erased(slots);
    /* The other slot may hold an image that has failed its trial. */
    if (!slots->is_on_trial && !slots->is_outdated && running_is_default(slots)) {
        other_disable(slots);
    }
}

enum status boot_slots_keep(struct boot_slots *slots)
{
    OWN(writer) struct writer order = variable_begin();
    uint8_t old[EFI_VARIABLE_SIZE_MAX];

    if (slots->is_outdated) {
        return STATUS_NOT_READY;
    }
    for (unsigned slot = 0; slot < DRIVE_SLOT_COUNT; slot++) {
        OWN(writer) struct writer option = variable_begin();
        char name[64];

        (void)snprintf(name, sizeof name, GLOBAL("Boot%04X"), DRIVE_SLOT_OPTION + slot);
        efi_boot_option_write(&option, slot, VIEW_OF_ARRAY(slots->drives->mark.guids[slot]),
                              slots->drives->drives[0].about.sector_size);
        TRY(variable_write(slots, name, &option));
    }
    efi_boot_order_write(&order, slots->running, variable_read(slots, GLOBAL("BootOrder"), old));
    TRY(variable_write(slots, GLOBAL("BootOrder"), &order));
    if (TAKE(slots->is_on_trial)) {
        other_disable(slots);
    }
    return STATUS_OK;
}

/* Makes sure that the next boot is of the running slot, however this one came about. */
static enum status other_prepare(struct boot_slots *slots, uint64_t offset, uint64_t size)
{
    if (slots->is_on_trial) {
        return STATUS_BUSY;
    }
    if (offset > DRIVE_SLOT_SIZE || size > DRIVE_SLOT_SIZE - offset) {
        return STATUS_TOO_LARGE;
    }
    if (!slots->is_other_writable) {
        TRY(trial_forget(slots));
        TRY(boot_slots_keep(slots));
        slots->is_other_writable = true;
        log_event(LOG_NOTICE, "slot-writing", "slot=%d", !slots->running);
    }
    return STATUS_OK;
}

enum status boot_slots_write(struct boot_slots *slots, uint64_t offset, struct view data)
{
    struct slot_part part;

    TRY(other_prepare(slots, offset, data.size));
    part = other_part(slots, offset, data, NULL);
    return drive_set_apply(slots->drives, part_write, &part);
}

static enum status part_verify(int drive, const void *argument)
{
    const struct slot_part *part = argument;
    uint8_t data[1 << 16];
    struct sha256 hash;
    struct digest found;

    /* Dropping the cache makes this read what the drive has stored. */
    if (fdatasync(drive) != 0 || ioctl(drive, BLKFLSBUF, 0) != 0) {
        return STATUS_IO;
    }
    sha256_init(&hash);
    for (size_t at = 0; at < part->data.size; at += sizeof data) {
        const size_t size = MIN(part->data.size - at, sizeof data);

        if (pread(drive, data, size, part->offset + (off_t)at) != (ssize_t)size) {
            return STATUS_IO;
        }
        sha256_update(&hash, (struct view){data, size});
    }
    found = sha256_final(&hash);
    return digest_equal(&found, part->digest) ? STATUS_OK : STATUS_UNTRUSTED;
}

enum status boot_slots_try(struct boot_slots *slots, uint64_t size, const struct digest *digest)
{
    const uint8_t other = !slots->running;
    const struct slot_part part = other_part(slots, 0, (struct view){NULL, size}, digest);
    OWN(writer) struct writer next = variable_begin();

    TRY(other_prepare(slots, 0, size));
    TRY(drive_set_apply(slots->drives, part_verify, &part));
    slots->is_other_writable = false;
    TRY(drive_set_write(slots->drives, DRIVE_RECORD_TRIAL, (struct view){&other, 1}));
    writer_u8(&next, (uint8_t)(DRIVE_SLOT_OPTION + other));
    writer_u8(&next, DRIVE_SLOT_OPTION >> 8);
    TRY(variable_write(slots, GLOBAL("BootNext"), &next));
    log_event(LOG_NOTICE, "slot-ready", "slot=%d", other);
    return STATUS_OK;
}
