#include "appliance/init/secure_boot.h"

#include "lib/appliance/signed_variable.h"
#include "lib/attest/event_log.h"
#include "lib/base/descriptor.h"
#include "lib/tpm/host_evidence.h"

#include <linux/fs.h>
#include <sys/ioctl.h>

#define GLOBAL(name) name "-8be4df61-93ca-11d2-aa0d-00e098032b8c"
#define DATABASE(name) name "-d719b2cb-3d3a-4596-a3bc-dad00e67656f"

enum {
    ATTRIBUTES_SIZE = 4,
    /* Non-volatile, for boot and run time, and with time-based authentication. */
    ATTRIBUTES_OF_KEYS = 0x27,
    ATTRIBUTE_APPEND = 0x40,
    VARIABLE_SIZE_MAX = 1 << 20,
    PCR_OF_OPTION_ROMS = 2,
};

static struct writer file_content(int directory, const char *path)
{
    OWN(fd) int file = openat(directory, path, O_RDONLY | O_CLOEXEC);
    struct writer content = writer_new(EVENT_LOG_SIZE_MAX);

    if (file >= 0) {
        (void)!fd_read_rest(file, &content);
    }
    return content;
}

/* The value follows the attributes. It is empty if the variable does not exist. */
static struct view value_of(const struct writer *content)
{
    return content->size > ATTRIBUTES_SIZE
               ? (struct view){content->data + ATTRIBUTES_SIZE, content->size - ATTRIBUTES_SIZE}
               : (struct view){0};
}

static bool is_in_setup_mode(int variables)
{
    OWN(writer) struct writer mode = file_content(variables, GLOBAL("SetupMode"));

    return view_equal(value_of(&mode), (struct view){(const uint8_t[]){1}, 1});
}

bool secure_boot_unlock(int variables)
{
    static const char *const names[] = {DATABASE("db"), DATABASE("dbx"), GLOBAL("KEK")};

    if (!is_in_setup_mode(variables)) {
        return false;
    }
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        OWN(fd) int file = openat(variables, names[i], O_RDONLY | O_CLOEXEC);

        (void)ioctl(file, FS_IOC_SETFLAGS, &(int){0});
    }
    return true;
}

/* In setup mode, the firmware checks only the platform key's signature. */
static bool keys_write(int variables, const char *name, uint8_t attributes, struct view header,
                       struct view lists)
{
    OWN(writer) struct writer update = writer_new(VARIABLE_SIZE_MAX);
    OWN(fd) int file = -1;

    writer_view(&update, (struct view){(const uint8_t[]){attributes, 0, 0, 0}, ATTRIBUTES_SIZE});
    writer_view(&update, header);
    writer_view(&update, lists);
    file = openat(variables, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    return update.status == STATUS_OK && file >= 0 &&
           write(file, update.data, update.size) == (ssize_t)update.size;
}

/* Entering setup mode often clears the vendor's keys. The firmware then still has their defaults.
 * Returns whether the variable has or gets any of them. */
static bool defaults_add(int variables, const char *name, const char *default_name,
                         struct writer *lists)
{
    OWN(writer) struct writer present = file_content(variables, name);
    OWN(writer) struct writer defaults = file_content(variables, default_name);

    if (value_of(&present).size == 0) {
        writer_view(lists, value_of(&defaults));
    }
    return value_of(&present).size > 0 || value_of(&defaults).size > 0;
}

/* db may lack the vendor's certificates, so the option ROMs of this boot are allowed by digest. */
static bool option_roms_add(struct writer *lists)
{
    OWN(writer) struct writer content = file_content(AT_FDCWD, EVENT_LOG_PATH);
    struct event_log log;
    struct event event;
    enum status status = event_log_open((struct view){content.data, content.size}, &log, NULL);

    while (status == STATUS_OK && (status = event_log_next(&log, &event, NULL)) == STATUS_OK) {
        if (event.pcr == PCR_OF_OPTION_ROMS && (event.type == EVENT_EFI_BOOT_SERVICES_DRIVER ||
                                                event.type == EVENT_EFI_RUNTIME_SERVICES_DRIVER)) {
            signature_list_write_digest(lists, &event.digest);
        }
    }
    return status == STATUS_NOT_FOUND;
}

static bool keys_append(int variables, const char *name, struct view header,
                        const struct writer *lists)
{
    return lists->status == STATUS_OK &&
           (lists->size == 0 || keys_write(variables, name, ATTRIBUTES_OF_KEYS | ATTRIBUTE_APPEND,
                                           header, (struct view){lists->data, lists->size}));
}

const char *secure_boot_enroll(int variables, struct view keys)
{
    OWN(writer) struct writer db = writer_new(VARIABLE_SIZE_MAX);
    OWN(writer) struct writer dbx = writer_new(VARIABLE_SIZE_MAX);
    OWN(writer) struct writer kek = writer_new(VARIABLE_SIZE_MAX);
    struct signed_variable platform;
    bool has_certificates;

    if (signed_variable_parse(keys, &platform) != STATUS_OK) {
        return "reading secure-boot-keys";
    }
    has_certificates = defaults_add(variables, DATABASE("db"), GLOBAL("dbDefault"), &db);
    if (!option_roms_add(&db) && !has_certificates) {
        return "finding the option ROMs in the TPM's event log";
    }
    (void)defaults_add(variables, DATABASE("dbx"), GLOBAL("dbxDefault"), &dbx);
    (void)defaults_add(variables, GLOBAL("KEK"), GLOBAL("KEKDefault"), &kek);
    writer_view(&db, platform.lists);
    writer_view(&kek, platform.lists);
    if (!keys_append(variables, DATABASE("db"), platform.header, &db) ||
        !keys_append(variables, DATABASE("dbx"), platform.header, &dbx) ||
        !keys_append(variables, GLOBAL("KEK"), platform.header, &kek)) {
        return "writing db, dbx and KEK";
    }
    if (!keys_write(variables, GLOBAL("PK"), ATTRIBUTES_OF_KEYS, platform.header, platform.lists)) {
        return "writing the platform key";
    }
    /* A reboot would otherwise lead to the same steps again. */
    return is_in_setup_mode(variables) ? "leaving setup mode" : NULL;
}
