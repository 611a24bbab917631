/*
 * The baseline of bench/suspend: how long tccp-disk takes to write so many MiB to a new disk and
 * flush them, and then to read them, in requests of 1 MiB with four in flight. A second read keeps
 * the data in new shared memory, as a resume has to. In the build directory:
 *
 *     TOP_BUILDDIR=. [TMPDIR=DIRECTORY] bench/disk_stream MIB
 */
#include "tests/support/disk/disk_world.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>

enum { MIB = 1 << 20, DEPTH = 4, REPLY_SIZE = 16 };

static void request_send(int fd, uint32_t command, uint64_t offset, const uint8_t *data)
{
    uint8_t head[NBD_HEAD_SIZE];

    nbd_head_make(command, offset, MIB, head);
    assert_int_equal(send(fd, head, sizeof head, 0), sizeof head);
    if (command == NBD_WRITE) {
        assert_int_equal(send(fd, data, MIB, 0), MIB);
    }
}

static void reply_receive(int fd, uint32_t command, uint8_t *ret_data)
{
    uint8_t reply[REPLY_SIZE];
    struct reader reader = reader_of(VIEW_OF_ARRAY(reply));

    assert_int_equal(recv(fd, reply, sizeof reply, MSG_WAITALL), sizeof reply);
    (void)reader_u32(&reader); /* The error follows the magic number. */
    assert_int_equal(reader_u32(&reader), 0);
    if (command == NBD_READ) {
        assert_int_equal(recv(fd, ret_data, MIB, MSG_WAITALL), MIB);
    }
}

/* The first MiB holds the empty qcow2 image. If `memory` is NULL, all reads go to one buffer. */
static uint64_t pass_ms(struct test_store *store, uint32_t command, uint64_t size, uint8_t *memory)
{
    static uint8_t data[MIB];
    const uint64_t begin_ns = uv_hrtime(), count = size / MIB;

    memset(data, 'y', sizeof data);
    for (uint64_t sent = 0, answered = 0; answered < count; answered++) {
        while (sent < count && sent < answered + DEPTH) {
            request_send(store->nbd_fd, command, ++sent * MIB, data);
        }
        reply_receive(store->nbd_fd, command, memory ? memory + answered * MIB : data);
    }
    assert_int_equal(test_store_ask(store, NBD_FLUSH, 0, NULL, 0), 0);
    return (uv_hrtime() - begin_ns) / 1000000;
}

int main(int argc, char **argv)
{
    const uint64_t size = argc == 2 ? strtoull(argv[1], NULL, 10) * MIB : 0;
    char directory[DISK_FOLDER_SIZE];
    struct test_store store;
    uint8_t *memory;

    if (size == 0) {
        (void)fprintf(stderr, "usage: disk_stream MIB\n");
        return EXIT_FAILURE;
    }
    disk_folder_make(directory);
    test_store_start(&store, uv_default_loop());
    assert_ok(test_store_setup(&store, directory, size, &(struct disk_state){0}));
    assert_ok(test_store_run(&store, store.state, 1, size));
    test_store_greet(&store);
    printf("store_write_ms: %" PRIu64 "\n", pass_ms(&store, NBD_WRITE, size, NULL));
    printf("store_read_ms: %" PRIu64 "\n", pass_ms(&store, NBD_READ, size, NULL));
    memory = mmap(NULL, size, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    assert_true(memory != MAP_FAILED);
    printf("store_load_ms: %" PRIu64 "\n", pass_ms(&store, NBD_READ, size, memory));
    (void)test_store_end(&store);
    disk_folder_remove(directory);
    return EXIT_SUCCESS;
}
