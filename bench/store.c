/*
 * bench/store FOLDER: the store (lib/disk) and a plain file, both with O_DIRECT and one request at
 * a time, in files without a name. Each row is the time of one request, and the store's over the
 * plain one's. "bytes" is what the store writes for each byte that it is given. "take" is
 * store_open() and store_begin() after that row, as in a migration's pause. The last line is the
 * most heap that a store has held after it wrote and read blocks all over 1 TiB.
 */
#include "lib/disk/store.h"

#include <fcntl.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { AREA_SIZE = 64 << 20, PLAIN = STORE_FILE_COUNT, SPREAD_COUNT = 4096 };

struct load {
    const char *name;
    size_t size, count;
    bool writes, jumps, flushes;
};

struct bench {
    int fds[PLAIN + 1];
    struct store *store;
    uint8_t *buffer;
    uint64_t written_size; /* bytes */
};

static enum status read_file(void *argument, enum store_file file, uint64_t offset, void *ret_data,
                             size_t size)
{
    ssize_t done = pread(((struct bench *)argument)->fds[file], ret_data, size, (off_t)offset);

    if (done < 0) {
        return STATUS_IO;
    }
    memset((uint8_t *)ret_data + done, 0, size - (size_t)done);
    return STATUS_OK;
}

static enum status write_file(void *argument, enum store_file file, uint64_t offset,
                              const void *data, size_t size)
{
    struct bench *bench = argument;
    ssize_t done = pwrite(bench->fds[file], data, size, (off_t)offset);

    bench->written_size += size;
    return done == (ssize_t)size ? STATUS_OK : STATUS_IO;
}

static enum status sync_file(void *argument, enum store_file file)
{
    return fdatasync(((struct bench *)argument)->fds[file]) == 0 ? STATUS_OK : STATUS_IO;
}

static double now_us(void)
{
    struct timespec time;

    (void)clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec * 1e6 + (double)time.tv_nsec / 1e3;
}

static enum status request(struct bench *bench, const struct load *load, bool plain, size_t number)
{
    uint64_t offset = (load->jumps ? number * 40503 : number) * load->size % AREA_SIZE;
    bool flushes = load->flushes || number + 1 == load->count;
    const enum store_file file = (enum store_file)PLAIN;

    if (!load->writes) {
        return plain ? read_file(bench, file, offset, bench->buffer, load->size)
                     : store_read(bench->store, offset, bench->buffer, load->size);
    }
    TRY(plain ? write_file(bench, file, offset, bench->buffer, load->size)
              : store_write(bench->store, offset, (struct view){bench->buffer, load->size}));
    if (!flushes) {
        return STATUS_OK;
    }
    return plain ? sync_file(bench, file) : store_flush(bench->store);
}

static enum status measure(struct bench *bench, const struct load *load, bool plain, double *ret_us)
{
    double start = now_us();

    for (size_t number = 0; number < load->count; number++) {
        TRY(request(bench, load, plain, number));
    }
    *ret_us = (now_us() - start) / (double)load->count;
    return STATUS_OK;
}

static enum status take(struct bench *bench)
{
    static const uint8_t key[STORE_KEY_SIZE], salt[STORE_SALT_SIZE];
    struct store_config config = {.files = {read_file, write_file, sync_file, bench},
                                  .key = VIEW_OF_ARRAY(key)};
    struct disk_state found;

    if (bench->store) {
        TRY(store_close(bench->store));
        config.remembered = store_state(bench->store);
        store_free(TAKE(bench->store));
    }
    TRY(store_open(&config, &bench->store, &found, NULL));
    return store_begin(bench->store, config.remembered.writer + 1, salt);
}

static size_t heap_in_use(void)
{
    struct mallinfo2 heap = mallinfo2();

    return heap.uordblks + heap.hblkhd;
}

/* More pages than the store keeps, so a full disk takes no more. */
static enum status measure_memory(struct bench *bench, size_t before)
{
    size_t most = 0;

    for (uint64_t i = 0; i < 2 * SPREAD_COUNT; i++) {
        uint64_t offset = i % SPREAD_COUNT * ((UINT64_C(1) << 40) / SPREAD_COUNT);

        TRY(i < SPREAD_COUNT
                ? store_write(bench->store, offset, (struct view){bench->buffer, STORE_BLOCK_SIZE})
                : store_read(bench->store, offset, bench->buffer, STORE_BLOCK_SIZE));
        most = heap_in_use() > most ? heap_in_use() : most;
    }
    printf("memory, 1 TiB: %.1f MiB\n", (double)(most - before) / (1 << 20));
    return STATUS_OK;
}

static enum status run(struct bench *bench)
{
    static const struct load loads[] = {
        {"first write 1M", 1 << 20, 64, true, false, false},
        {"overwrite 1M", 1 << 20, 256, true, false, false},
        {"overwrite 64K", 64 << 10, 1024, true, false, false},
        {"read 1M", 1 << 20, 64, false, false, false},
        {"read 64K", 64 << 10, 1024, false, false, false},
        {"read 4K, random", 4096, 4096, false, true, false},
        {"write 4K, random", 4096, 4096, true, true, false},
        {"write 4K and flush", 4096, 2048, true, false, true},
    };
    const size_t heap_before = heap_in_use();

    TRY(take(bench));
    printf("%-20s %10s %10s %6s %6s %8s\n", "", "plain, us", "store, us", "ratio", "bytes",
           "take, ms");
    for (size_t i = 0; i < ARRAY_SIZE(loads); i++) {
        double plain, store, start, bytes;

        TRY(measure(bench, &loads[i], true, &plain));
        bench->written_size = 0;
        TRY(measure(bench, &loads[i], false, &store));
        bytes = (double)bench->written_size / (double)(loads[i].size * loads[i].count);
        start = now_us();
        TRY(take(bench));
        printf("%-20s %10.0f %10.0f %6.1f %6.2f %8.1f\n", loads[i].name, plain, store,
               store / plain, bytes, (now_us() - start) / 1e3);
    }
    return measure_memory(bench, heap_before);
}

int main(int argc, char **argv)
{
    struct bench bench = {0};
    enum status status;

    if (argc != 2) {
        (void)fprintf(stderr, "usage: %s FOLDER\n", argv[0]);
        return EXIT_FAILURE;
    }
    for (size_t i = 0; i < ARRAY_SIZE(bench.fds); i++) {
        bench.fds[i] = open(argv[1], O_TMPFILE | O_RDWR | O_DIRECT | O_CLOEXEC, 0600);
        if (bench.fds[i] < 0) {
            perror(argv[1]);
            return EXIT_FAILURE;
        }
    }
    bench.buffer = aligned_alloc(STORE_BLOCK_SIZE, STORE_WRITE_SIZE_MAX);
    ASSERT(bench.buffer);
    memset(bench.buffer, 1, STORE_WRITE_SIZE_MAX);
    status = run(&bench);
    if (status != STATUS_OK) {
        (void)fprintf(stderr, "%s\n", status_text(status));
    }
    store_free(bench.store);
    free(bench.buffer);
    return status == STATUS_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}
