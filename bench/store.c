/*
 * bench/store FOLDER: the store (lib/disk) and a plain file, both with O_DIRECT and one request at
 * a time, in files without a name. Each row is the time of one request, and the store's over the
 * plain one's. "take" is store_open() and store_begin() after that row, as in a migration's pause.
 */
#include "lib/disk/store.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { AREA_SIZE = 64 << 20, PLAIN = STORE_FILE_COUNT };

struct load {
    const char *name;
    size_t size, count;
    bool writes, jumps, flushes;
};

struct bench {
    int fds[PLAIN + 1];
    struct store *store;
    uint8_t *buffer;
};

static enum status read_file(void *argument, enum store_file file, uint64_t offset, void *ret_data,
                             size_t size)
{
    ssize_t done = pread(((int *)argument)[file], ret_data, size, (off_t)offset);

    if (done < 0) {
        return STATUS_IO;
    }
    memset((uint8_t *)ret_data + done, 0, size - (size_t)done);
    return STATUS_OK;
}

static enum status write_file(void *argument, enum store_file file, uint64_t offset,
                              const void *data, size_t size)
{
    ssize_t done = pwrite(((int *)argument)[file], data, size, (off_t)offset);

    return done == (ssize_t)size ? STATUS_OK : STATUS_IO;
}

static enum status sync_file(void *argument, enum store_file file)
{
    return fdatasync(((int *)argument)[file]) == 0 ? STATUS_OK : STATUS_IO;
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
    int *fd = &bench->fds[PLAIN];

    if (!load->writes) {
        return plain ? read_file(fd, 0, offset, bench->buffer, load->size)
                     : store_read(bench->store, offset, bench->buffer, load->size);
    }
    TRY(plain ? write_file(fd, 0, offset, bench->buffer, load->size)
              : store_write(bench->store, offset, (struct view){bench->buffer, load->size}));
    if (!flushes) {
        return STATUS_OK;
    }
    return plain ? sync_file(fd, 0) : store_flush(bench->store);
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
    struct store_config config = {.files = {read_file, write_file, sync_file, bench->fds},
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

static enum status run(struct bench *bench)
{
    static const struct load loads[] = {
        {"write 1M, new", 1 << 20, 64, true, false, false},
        {"write 64K", 64 << 10, 1024, true, false, false},
        {"read 1M", 1 << 20, 64, false, false, false},
        {"read 64K", 64 << 10, 1024, false, false, false},
        {"read 4K, random", 4096, 4096, false, true, false},
        {"write 4K, random", 4096, 4096, true, true, false},
        {"write 4K and flush", 4096, 2048, true, false, true},
    };

    TRY(take(bench));
    printf("%-20s %10s %10s %6s %8s\n", "", "plain, us", "store, us", "ratio", "take, ms");
    for (size_t i = 0; i < ARRAY_SIZE(loads); i++) {
        double plain, store, start;

        TRY(measure(bench, &loads[i], true, &plain));
        TRY(measure(bench, &loads[i], false, &store));
        start = now_us();
        TRY(take(bench));
        printf("%-20s %10.0f %10.0f %6.1f %8.1f\n", loads[i].name, plain, store, store / plain,
               (now_us() - start) / 1e3);
    }
    return STATUS_OK;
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
