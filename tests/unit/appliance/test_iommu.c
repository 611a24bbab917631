/* Machines that QEMU cannot show. tests/hosts/closed_iommu.bats boots one without an IOMMU. */
#include "appliance/init/iommu.h"
#include "lib/appliance/init_link.h"
#include "tests/support/base/test.h"

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static void attribute_write(const char *path, const char *value)
{
    FILE *file = fopen(path, "we");

    ASSERT(file);
    assert_true(fprintf(file, "%s\n", value) > 0);
    assert_int_equal(fclose(file), 0);
}

/* A type of NULL means that the device is in no IOMMU group. */
static void device_add(const char *address, const char *class, const char *type)
{
    assert_int_equal(mkdir(address, 0700), 0);
    assert_int_equal(chdir(address), 0);
    attribute_write("class", class);
    if (type) {
        assert_int_equal(mkdir("iommu_group", 0700), 0);
        attribute_write("iommu_group/type", type);
    }
    assert_int_equal(chdir(".."), 0);
}

static void expect(const char *words)
{
    char fault[INIT_SENTENCE_SIZE];

    iommu_check(".", fault);
    assert_true(words ? strstr(fault, words) != NULL : !fault[0]);
}

static int entry_remove(const char *path, UNUSED const struct stat *info, UNUSED int type,
                        UNUSED struct FTW *place)
{
    return remove(path);
}

TEST(every_device_outside_the_chipset_must_be_restricted)
{
    char directory[] = "/tmp/tccp-iommu-XXXXXX";

    assert_non_null(mkdtemp(directory));
    assert_int_equal(chdir(directory), 0);
    expect("no IOMMU");
    device_add("0000:00:00.0", "0x060000", NULL);
    device_add("0000:00:00.2", "0x080600", NULL);
    expect("no IOMMU");
    device_add("0000:01:00.0", "0x010802", "DMA");
    expect(NULL);
    device_add("0000:02:00.0", "0x020000", NULL);
    expect("device 0000:02:00.0;");
    device_add("0000:03:00.0", "0x088000", "identity");
    expect("device 0000:03:00.0;");
    assert_int_equal(nftw(directory, entry_remove, 4, FTW_DEPTH | FTW_PHYS), 0);
}
