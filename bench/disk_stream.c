/*
 * The baseline of bench/suspend: how long tccp-disk takes to write so many MiB to a new disk and
 * flush them, and then to read them, in requests of 1 MiB. In the build directory:
 *
 *     TOP_BUILDDIR=. [TMPDIR=DIRECTORY] bench/disk_stream MIB
 */
#include "tests/support/disk/disk_world.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

enum { MIB = 1 << 20 };

/* The first MiB holds the empty qcow2 image. */
static uint64_t pass_ms(struct test_store *store, uint32_t command, uint64_t size)
{
    static uint8_t data[MIB];
    const uint64_t begin_ns = uv_hrtime();

    for (uint64_t offset = MIB; offset <= size; offset += MIB) {
        assert_int_equal(test_store_ask(store, command, offset, data, MIB), 0);
    }
    assert_int_equal(test_store_ask(store, NBD_FLUSH, 0, NULL, 0), 0);
    return (uv_hrtime() - begin_ns) / 1000000;
}

int main(int argc, char **argv)
{
    const uint64_t size = argc == 2 ? strtoull(argv[1], NULL, 10) * MIB : 0;
    char directory[DISK_FOLDER_SIZE];
    struct test_store store;

    if (size == 0) {
        (void)fprintf(stderr, "usage: disk_stream MIB\n");
        return EXIT_FAILURE;
    }
    disk_folder_make(directory);
    test_store_start(&store, uv_default_loop());
    assert_ok(test_store_setup(&store, directory, size, &(struct disk_state){0}));
    assert_ok(test_store_run(&store, store.state, 1, size));
    test_store_greet(&store);
    printf("store_write_ms: %" PRIu64 "\n", pass_ms(&store, NBD_WRITE, size));
    printf("store_read_ms: %" PRIu64 "\n", pass_ms(&store, NBD_READ, size));
    (void)test_store_end(&store);
    disk_folder_remove(directory);
    return EXIT_SUCCESS;
}
