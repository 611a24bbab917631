#include "appliance/init/memory_reset.h"

#include "lib/base/descriptor.h"

#include <linux/fs.h>
#include <string.h>
#include <sys/ioctl.h>

enum {
    ATTRIBUTES = 7, /* Non-volatile, for boot and run time. */
    CLEAR_MEMORY = 0x01,
    /* The kernel's EFI stub sets only the first bit. Without this one, firmware may skip the
     * clearing after what it takes for an orderly shutdown, which the operator can cause. */
    DISABLE_AUTO_DETECT = 0x10,
};

bool memory_reset_request(int variables)
{
    static const uint8_t request[] = {ATTRIBUTES, 0, 0, 0, CLEAR_MEMORY | DISABLE_AUTO_DETECT};
    OWN(fd) int reading = openat(variables, MEMORY_RESET_VARIABLE, O_RDONLY | O_CLOEXEC);
    OWN(fd) int writing = -1;
    uint8_t stored[sizeof request + 1];

    /* efivarfs makes this variable immutable. Only the last step decides, so errors can pass. */
    (void)ioctl(reading, FS_IOC_SETFLAGS, &(int){0});
    writing = openat(variables, MEMORY_RESET_VARIABLE, O_WRONLY | O_CLOEXEC);
    (void)!write(writing, request, sizeof request);
    return read(reading, stored, sizeof stored) == sizeof request &&
           memcmp(stored, request, sizeof request) == 0;
}
