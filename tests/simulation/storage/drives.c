/* The nodes' drives and the shared pool, all on the memory driver. A thread pauses before and after
 * each change, so that others can overtake it and its agent can be killed there. */
#include "tests/simulation/storage/world.h"
#include "tests/support/disk/memory_storage.h"

#include <string.h>
#include <unistd.h>

enum { FOUND_COUNT_MAX = 1024, FAILURE_PERCENT = 30 };

static struct drive {
    struct memory_storage *memory;
    enum drive_state state;
} drives[DRIVE_COUNT];

static bool step_fails(void *argument, const char *operation)
{
    const struct drive *drive = argument;

    /* In the middle of a copy the driver holds pointers that another thread could free. */
    if (strcmp(operation, "copy") != 0 && chance(50)) {
        thread_pause(draw_delay());
    }
    return drive->state == DRIVE_IS_FAILING && chance(FAILURE_PERCENT);
}

void drives_begin(void)
{
    for (unsigned i = 0; i < DRIVE_COUNT; i++) {
        drives[i] = (struct drive){.memory = memory_storage_new(i == POOL)};
        drives[i].memory->fails = step_fails;
        drives[i].memory->argument = &drives[i];
    }
}

void drives_end(void)
{
    for (unsigned i = 0; i < DRIVE_COUNT; i++) {
        memory_storage_free(drives[i].memory);
    }
}

const struct storage *drive_storage(unsigned drive)
{
    return &drives[drive].memory->storage;
}

void drive_set_state(unsigned drive, enum drive_state condition)
{
    static const char *const words[] = {"healthy", "full", "failing", "away"};

    if (drives[drive].state != condition) {
        trace("drive %u is %s", drive, words[condition]);
    }
    drives[drive].state = condition;
    drives[drive].memory->is_full = condition == DRIVE_IS_FULL;
    drives[drive].memory->is_unavailable = condition == DRIVE_IS_AWAY;
    if (condition == DRIVE_IS_FULL) {
        oracle_drive_filled(drive);
    }
}

enum drive_state drive_state(unsigned drive)
{
    return drives[drive].state;
}

/* --- the contents --- */

bool stamp_read(const struct disk_handle *files, struct stamp *ret_stamp)
{
    struct stamp stamps[STORE_FILE_COUNT] = {{0}};

    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        if (pread(files->fds[i], &stamps[i], sizeof stamps[i], 0) < 0 ||
            memcmp(&stamps[i], &stamps[0], sizeof stamps[0]) != 0) {
            return false;
        }
    }
    *ret_stamp = stamps[0];
    return true;
}

void stamp_write(const struct disk_handle *files, struct stamp stamp)
{
    for (unsigned i = 0; i < STORE_FILE_COUNT; i++) {
        if (pwrite(files->fds[i], &stamp, sizeof stamp, 0) != sizeof stamp) {
            violation("a memory file cannot be written");
        }
    }
}

struct search {
    struct found_files next;
    const uint64_t *only_snapshot; /* If it is set, only such files in use are read. */
    size_t count;
};

static struct found_files found[FOUND_COUNT_MAX];

static void on_found(void *argument, enum copy_area area, uint64_t number,
                     const struct disk_handle *files)
{
    struct search *search = argument;

    search->next.area = area;
    search->next.snapshot = number;
    if (!search->only_snapshot && stamp_read(files, &search->next.stamp)) {
        ASSERT(search->count < FOUND_COUNT_MAX);
        found[search->count++] = search->next;
    } else if (search->only_snapshot && area == COPY_AREA_LIVE &&
               number == *search->only_snapshot) {
        search->count += stamp_read(files, &search->next.stamp);
    }
}

bool drive_read(unsigned drive, unsigned disk, uint64_t snapshot, struct stamp *ret_stamp)
{
    struct search search = {.only_snapshot = &snapshot};

    memory_storage_visit(drives[drive].memory, disk_id(disk), on_found, &search);
    *ret_stamp = search.next.stamp;
    return search.count > 0;
}

const struct found_files *drives_search(size_t *ret_count)
{
    struct search search = {.count = 0};

    for (search.next.drive = 0; search.next.drive < DRIVE_COUNT; search.next.drive++) {
        for (search.next.disk = 0; search.next.disk < DISK_COUNT; search.next.disk++) {
            memory_storage_visit(drives[search.next.drive].memory, disk_id(search.next.disk),
                                 on_found, &search);
        }
    }
    *ret_count = search.count;
    return found;
}
