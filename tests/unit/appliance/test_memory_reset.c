/* A directory stands in for efivarfs. tests/hosts/closed_iommu.bats boots real firmware. */
#include "appliance/init/memory_reset.h"
#include "lib/base/descriptor.h"
#include "tests/support/base/test.h"

#include <stdlib.h>

TEST(only_a_variable_that_exists_and_keeps_the_request_counts)
{
    char path[] = "/tmp/tccp-reset-XXXXXX";
    OWN(fd) int variables = mkdtemp(path) ? open(path, O_DIRECTORY | O_CLOEXEC) : -1;
    OWN(fd) int file = -1;
    uint8_t stored[8];

    assert_false(memory_reset_request(variables));
    assert_int_equal(faccessat(variables, MEMORY_RESET_VARIABLE, F_OK, 0), -1);

    /* This firmware accepts the request, but does not store it. */
    assert_int_equal(symlinkat("/dev/zero", variables, MEMORY_RESET_VARIABLE), 0);
    assert_false(memory_reset_request(variables));
    assert_int_equal(unlinkat(variables, MEMORY_RESET_VARIABLE, 0), 0);

    /* The kernel's stub has left the firmware's automatic detection on. */
    file = openat(variables, MEMORY_RESET_VARIABLE, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(write(file, "\7\0\0\0\1", 5), 5);
    assert_true(memory_reset_request(variables));
    assert_int_equal(pread(file, stored, sizeof stored, 0), 5);
    assert_int_equal(stored[4], 0x11);
    assert_int_equal(unlinkat(variables, MEMORY_RESET_VARIABLE, 0), 0);
    assert_int_equal(rmdir(path), 0);
}
