#include "lib/client/image/image_kernels.h"

#include "lib/client/base/meter.h"
#include "lib/image/image_copy.h"
#include "lib/image/tool.h"

#include <fnmatch.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

enum {
    DEVICE_COUNT_MAX = 32,
    WORD_LENGTH_MAX = 127,
    LISTING_SIZE_MAX = 1 << 20, /* bytes */
    GRUB_MEMORY_SIZE_MAX = 1 << 30,
    GRUB_CPU_MAX_S = 10,
};

#define PLAIN_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789+-._~"

/* Where distributions keep kernels: on a partition of their own, below the root, below the root's
 * usual subvolumes of btrfs, and as unified images. A bare vmlinuz is mostly a link to another. */
static const struct place {
    const char *folder, *pattern;
    bool is_last_resort;
} places[] = {
    {"/", "vmlinuz-*", false},        {"/boot/", "vmlinuz-*", false},
    {"/@/boot/", "vmlinuz-*", false}, {"/@rootfs/boot/", "vmlinuz-*", false},
    {"/EFI/Linux/", "*.efi", false},  {"/", "vmlinuz", true},
    {"/boot/", "vmlinuz", true},
};

/* What `grub-fstest DISK VERB [PATH]` prints, and a NUL that does not count. */
static enum status grub_ask(const struct client_context *client, int disk_fd, const char *verb,
                            const char *path, size_t size_max, struct bytes *ret_answer)
{
    char output[TOOL_OUTPUT_SIZE], words[2][DISK_KERNEL_PATH_SIZE];
    char *const arguments[] = {(char[]){"grub-fstest"}, (char[]){TOOL_SOURCE_PATH}, words[0],
                               path ? words[1] : NULL, NULL};
    const struct tool_limits limits = {GRUB_CPU_MAX_S, GRUB_MEMORY_SIZE_MAX, size_max};
    const int fd = memfd_create("answer", MFD_CLOEXEC);
    OWN(bytes) struct bytes answer = {0};
    struct stat about;
    struct meter meter;
    enum status status;

    if (fd < 0) {
        return STATUS_IO;
    }
    (void)snprintf(words[0], sizeof words[0], "%s", verb);
    (void)snprintf(words[1], sizeof words[1], "%s", path ? path : "");
    status = tool_run(
        &(struct tool_call){arguments, -1, disk_fd, fd, meter_begin(client, &meter), true, &limits},
        output);
    meter_end(&meter);
    if (status == STATUS_OK && fstat(fd, &about) == 0) {
        answer = (struct bytes){calloc((size_t)about.st_size + 1, 1), (size_t)about.st_size};
    }
    if (status == STATUS_OK &&
        (!answer.data || pread(fd, answer.data, answer.size, 0) != (ssize_t)answer.size)) {
        status = STATUS_IO;
    }
    (void)close(fd);
    TRY(status);
    *ret_answer = TAKE(answer);
    return STATUS_OK;
}

static bool word_fits(const char *word, const char *pattern, const char *characters)
{
    const size_t length = strlen(word);

    return length <= WORD_LENGTH_MAX && strspn(word, characters) == length &&
           fnmatch(pattern, word, 0) == 0;
}

/* GRUB also offers the files of this machine as a device, "(host)". */
static bool device_is_in_disk(const char *word)
{
    return word_fits(word, "(loop0*)", PLAIN_CHARACTERS "(),") ||
           word_fits(word, "(lvm/*)", PLAIN_CHARACTERS "()/");
}

static int newer_first(const void *left, const void *right)
{
    return strverscmp(strrchr(((const struct disk_kernel *)right)->path, '/'),
                      strrchr(((const struct disk_kernel *)left)->path, '/'));
}

/* Where there are too many, the oldest goes. */
static void kernel_note(struct disk_kernels *found, const struct disk_kernel *kernel)
{
    if (found->count < DISK_KERNEL_COUNT_MAX) {
        found->kernels[found->count++] = *kernel;
    } else if (newer_first(kernel, &found->kernels[found->count - 1]) < 0) {
        found->kernels[found->count - 1] = *kernel;
    }
    qsort(found->kernels, found->count, sizeof *kernel, newer_first);
}

/* STATUS_IO where the folder has nothing to list. */
static enum status place_search(const struct client_context *client, int disk_fd,
                                const char *device, const struct place *place,
                                struct disk_kernels *found)
{
    OWN(bytes) struct bytes listing = {0};
    struct disk_kernel kernel;
    enum status status = STATUS_IO;
    char *rest;

    (void)snprintf(kernel.path, sizeof kernel.path, "%s%s", device, place->folder);
    TRY(grub_ask(client, disk_fd, "ls", kernel.path, LISTING_SIZE_MAX, &listing));
    for (const char *name = strtok_r((char *)listing.data, " \n", &rest); name;
         name = strtok_r(NULL, " \n", &rest)) {
        status = STATUS_OK;
        if (word_fits(name, place->pattern, PLAIN_CHARACTERS)) {
            (void)snprintf(kernel.path, sizeof kernel.path, "%s%s%s", device, place->folder, name);
            kernel_note(found, &kernel);
        }
    }
    return status;
}

/* What has no root folder has no file system. */
static enum status device_search(const struct client_context *client, int disk_fd,
                                 const char *device, bool is_last_resort,
                                 struct disk_kernels *found)
{
    for (size_t i = 0; i < ARRAY_SIZE(places); i++) {
        const enum status status = places[i].is_last_resort == is_last_resort
                                       ? place_search(client, disk_fd, device, &places[i], found)
                                       : STATUS_OK;

        if (status == STATUS_IO && strcmp(places[i].folder, "/") == 0) {
            break;
        }
        TRY(status == STATUS_IO ? STATUS_OK : status);
    }
    return STATUS_OK;
}

enum status disk_kernels_find(const struct client_context *client, int disk_fd,
                              struct disk_kernels *ret_kernels)
{
    OWN(bytes) struct bytes listing = {0};
    const char *devices[DEVICE_COUNT_MAX];
    size_t count = 0;
    char *rest;

    ret_kernels->count = 0;
    TRY(grub_ask(client, disk_fd, "ls", NULL, LISTING_SIZE_MAX, &listing));
    for (const char *word = strtok_r((char *)listing.data, " \n", &rest);
         word && count < DEVICE_COUNT_MAX; word = strtok_r(NULL, " \n", &rest)) {
        if (device_is_in_disk(word)) {
            devices[count++] = word;
        }
    }
    for (int is_last_resort = 0; is_last_resort <= 1 && ret_kernels->count == 0; is_last_resort++) {
        for (size_t i = 0; i < count; i++) {
            TRY(device_search(client, disk_fd, devices[i], is_last_resort, ret_kernels));
        }
    }
    return STATUS_OK;
}

/* UEFI 2.10, section 3.5.1.1: the loader that firmware starts from a disk that it does not know. */
const char *disk_foreign_loader(const struct client_context *client, int disk_fd)
{
    static const char *const loaders[][2] = {
        {"bootaa64.efi", "64-bit Arm"},
        {"bootarm.efi", "32-bit Arm"},
        {"bootriscv64.efi", "RISC-V"},
        {"bootloongarch64.efi", "LoongArch"},
    };
    OWN(bytes) struct bytes devices = {0};
    const char *architecture = NULL;
    size_t count = 0;
    char *rest;

    if (grub_ask(client, disk_fd, "ls", NULL, LISTING_SIZE_MAX, &devices) != STATUS_OK) {
        return NULL;
    }
    for (const char *device = strtok_r((char *)devices.data, " \n", &rest);
         device && count++ < DEVICE_COUNT_MAX; device = strtok_r(NULL, " \n", &rest)) {
        OWN(bytes) struct bytes names = {0};
        char path[DISK_KERNEL_PATH_SIZE];

        (void)snprintf(path, sizeof path, "%s/EFI/BOOT/", device);
        if (!device_is_in_disk(device) ||
            grub_ask(client, disk_fd, "ls", path, LISTING_SIZE_MAX, &names) != STATUS_OK) {
            continue;
        }
        if (strcasestr((const char *)names.data, "bootx64.efi")) {
            return NULL;
        }
        for (size_t i = 0; i < ARRAY_SIZE(loaders); i++) {
            if (strcasestr((const char *)names.data, loaders[i][0])) {
                architecture = loaders[i][1];
            }
        }
    }
    return architecture;
}

struct default_user disk_default_user(const struct client_context *client, int disk_fd)
{
    OWN(bytes) struct bytes devices = {0};
    struct default_user user = {.name = ""};
    bool has_root = false, has_config = false;
    size_t count = 0;
    char *rest;

    if (grub_ask(client, disk_fd, "ls", NULL, LISTING_SIZE_MAX, &devices) != STATUS_OK) {
        return user;
    }
    for (const char *device = strtok_r((char *)devices.data, " \n", &rest);
         device && !*user.name && count++ < DEVICE_COUNT_MAX;
         device = strtok_r(NULL, " \n", &rest)) {
        OWN(bytes) struct bytes config = {0}, accounts = {0};
        char path[DISK_KERNEL_PATH_SIZE];

        (void)snprintf(path, sizeof path, "%s/etc/cloud/cloud.cfg", device);
        if (!device_is_in_disk(device)) {
            continue;
        }
        if (grub_ask(client, disk_fd, "cat", path, LISTING_SIZE_MAX, &config) == STATUS_OK) {
            user = default_user_parse(bytes_view(&config));
            has_config = true;
            continue;
        }
        (void)snprintf(path, sizeof path, "%s/etc/passwd", device);
        has_root |=
            grub_ask(client, disk_fd, "cat", path, LISTING_SIZE_MAX, &accounts) == STATUS_OK;
    }
    user.lacks_cloud_init = has_root && !has_config;
    return user;
}

enum status disk_kernel_read(const struct client_context *client, int disk_fd,
                             const struct disk_kernel *kernel, struct bytes *ret_content)
{
    return grub_ask(client, disk_fd, "cat", kernel->path, IMAGE_KERNEL_SIZE_MAX, ret_content);
}
