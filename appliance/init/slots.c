#include "appliance/init/slots.h"

#include "appliance/init/efi_boot.h"
#include "lib/base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <glob.h>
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

static bool drive_is_booted(struct boot_slots *slots, const uint8_t booted[DRIVE_GUID_SIZE])
{
    struct boot_drive *drive = &slots->drive;
    OWN(bytes) struct bytes guids = {0};

    if (ioctl(drive->fd, BLKGETSIZE64, &drive->size) != 0 || drive->size < DRIVE_SIZE_MIN ||
        ioctl(drive->fd, BLKSSZGET, &drive->sector_size) != 0 ||
        drive_record_read(drive->fd, DRIVE_RECORD_SLOTS, &guids) != STATUS_OK ||
        guids.size != sizeof slots->guids) {
        return false;
    }
    memcpy(slots->guids, guids.data, guids.size);
    slots->running = memcmp(slots->guids[1], booted, DRIVE_GUID_SIZE) == 0;
    return memcmp(slots->guids[slots->running], booted, DRIVE_GUID_SIZE) == 0;
}

static enum status drive_find(struct boot_slots *slots)
{
    uint8_t text[EFI_VARIABLE_SIZE_MAX], booted[DRIVE_GUID_SIZE];
    enum status status = STATUS_NOT_FOUND;
    glob_t drives = {0};

    TRY(efi_guid_parse(variable_read(slots, BOOTED_PARTITION, text), booted));
    (void)glob("/sys/block/*", 0, NULL, &drives);
    for (size_t i = 0; i < drives.gl_pathc && status != STATUS_OK; i++) {
        char path[PATH_MAX];

        (void)snprintf(path, sizeof path, "/dev%s", strrchr(drives.gl_pathv[i], '/'));
        slots->drive.fd = open(path, O_RDWR | O_CLOEXEC);
        if (drive_is_booted(slots, booted)) {
            status = STATUS_OK;
        } else {
            (void)close(slots->drive.fd);
        }
    }
    globfree(&drives);
    return status;
}

static enum status trial_forget(const struct boot_slots *slots)
{
    /* The variable goes first, so that no slot boots through it without being on trial. */
    if (unlinkat(slots->variables, GLOBAL("BootNext"), 0) != 0 && errno != ENOENT) {
        return STATUS_IO;
    }
    return drive_record_write(slots->drive.fd, DRIVE_RECORD_TRIAL, (struct view){0});
}

enum status boot_slots_open(struct boot_slots *ret_slots)
{
    struct boot_slots slots = {0};
    OWN(bytes) struct bytes trial = {0};
    enum status status;

    if (mount("efivarfs", VARIABLES_PATH, "efivarfs", MS_NOSUID | MS_NODEV | MS_NOEXEC, "") != 0) {
        return STATUS_UNSUPPORTED;
    }
    slots.variables = open(VARIABLES_PATH, O_DIRECTORY | O_CLOEXEC);
    status = umount2(VARIABLES_PATH, MNT_DETACH) == 0 ? drive_find(&slots) : STATUS_IO;
    if (status != STATUS_OK) {
        (void)close(slots.variables);
        return status;
    }
    if (drive_record_read(slots.drive.fd, DRIVE_RECORD_TRIAL, &trial) == STATUS_OK) {
        slots.is_on_trial = trial.data[0] == slots.running;
        /* A mark that cannot be removed must not cause a reboot at every boot. */
        slots.has_missed_trial = trial_forget(&slots) == STATUS_OK && !slots.is_on_trial;
    }
    *ret_slots = slots;
    return STATUS_OK;
}

enum status boot_slots_keep(struct boot_slots *slots)
{
    OWN(writer) struct writer order = variable_begin();
    uint8_t old[EFI_VARIABLE_SIZE_MAX];

    for (unsigned slot = 0; slot < DRIVE_SLOT_COUNT; slot++) {
        OWN(writer) struct writer option = variable_begin();
        char name[64];

        (void)snprintf(name, sizeof name, GLOBAL("Boot%04X"), DRIVE_SLOT_OPTION + slot);
        efi_boot_option_write(&option, slot, VIEW_OF_ARRAY(slots->guids[slot]),
                              slots->drive.sector_size);
        TRY(variable_write(slots, name, &option));
    }
    efi_boot_order_write(&order, slots->running, variable_read(slots, GLOBAL("BootOrder"), old));
    TRY(variable_write(slots, GLOBAL("BootOrder"), &order));
    slots->is_on_trial = false;
    return STATUS_OK;
}

static off_t other_offset(const struct boot_slots *slots, uint64_t offset)
{
    return DRIVE_SLOTS_OFFSET + (slots->running ? 0 : DRIVE_SLOT_SIZE) + (off_t)offset;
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
    ssize_t written;

    TRY(other_prepare(slots, offset, data.size));
    written = pwrite(slots->drive.fd, data.data, data.size, other_offset(slots, offset));
    return written == (ssize_t)data.size ? STATUS_OK : STATUS_IO;
}

static enum status other_verify(const struct boot_slots *slots, uint64_t size,
                                const struct digest *expected)
{
    uint8_t data[1 << 16];
    struct sha256 hash;
    struct digest found;

    /* Dropping the cache makes this read what the drive has stored. */
    if (fdatasync(slots->drive.fd) != 0 || ioctl(slots->drive.fd, BLKFLSBUF, 0) != 0) {
        return STATUS_IO;
    }
    sha256_init(&hash);
    for (uint64_t at = 0; at < size; at += sizeof data) {
        const size_t part = MIN(size - at, sizeof data);

        if (pread(slots->drive.fd, data, part, other_offset(slots, at)) != (ssize_t)part) {
            return STATUS_IO;
        }
        sha256_update(&hash, (struct view){data, part});
    }
    found = sha256_final(&hash);
    return digest_equal(&found, expected) ? STATUS_OK : STATUS_UNTRUSTED;
}

enum status boot_slots_try(struct boot_slots *slots, uint64_t size, const struct digest *digest)
{
    const uint8_t other = !slots->running;
    OWN(writer) struct writer next = variable_begin();

    TRY(other_prepare(slots, 0, size));
    TRY(other_verify(slots, size, digest));
    slots->is_other_writable = false;
    TRY(drive_record_write(slots->drive.fd, DRIVE_RECORD_TRIAL, (struct view){&other, 1}));
    writer_u8(&next, (uint8_t)(DRIVE_SLOT_OPTION + other));
    writer_u8(&next, DRIVE_SLOT_OPTION >> 8);
    TRY(variable_write(slots, GLOBAL("BootNext"), &next));
    log_event(LOG_NOTICE, "slot-ready", "slot=%d", other);
    return STATUS_OK;
}
