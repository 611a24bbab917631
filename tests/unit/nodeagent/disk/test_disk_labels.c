/* The records that an agent still has to write when it ends, on storage that is slow or hangs. */
#include "nodeagent/disk/disk_labels.h"

#include "tests/support/base/test.h"
#include "tests/support/transport/loop.h"

#include <stdatomic.h>
#include <unistd.h>

enum { DISK_COUNT = 8, WRITE_US = 2000, LONG_MS = 60000, SHORT_MS = 10 };

static struct {
    uv_loop_t loop;
    struct disk_labels *labels;
    atomic_bool hangs;
    atomic_uint written[DISK_RECORD_COUNT];
} world;

static enum status slow_write(UNUSED const struct disk_place *place, enum disk_record record,
                              UNUSED struct view content)
{
    do {
        (void)usleep(WRITE_US);
    } while (world.hangs);
    world.written[record]++;
    return STATUS_OK;
}

static void writes_queue(bool hangs)
{
    static const struct storage_driver driver = {.write_record = slow_write};
    static const struct storage storage = {.driver = &driver};
    const struct disk_task task = {.place.storage = &storage};

    world.hangs = hangs;
    world.written[DISK_RECORD_LABEL] = world.written[DISK_RECORD_KEYS] = 0;
    assert_int_equal(uv_loop_init(&world.loop), 0);
    assert_ok(disk_labels_open(&(struct disk_labels_config){.loop = &world.loop}, &world.labels));
    for (unsigned i = 0; i < DISK_COUNT; i++) {
        disk_labels_store(world.labels, &task, view_string("signed"));
        disk_labels_store_keys(world.labels, &task.place, &(struct disk_keys){.writer = 1});
    }
}

TEST(a_flush_gives_up_on_storage_that_hangs)
{
    writes_queue(true);
    disk_labels_flush(world.labels, SHORT_MS);
    assert_int_equal(world.written[DISK_RECORD_KEYS], 0);
    world.hangs = false;
    disk_labels_close(world.labels);
    assert_true(loop_finish(&world.loop));
}

TEST(all_queued_records_are_written_before_the_end)
{
    writes_queue(false);
    disk_labels_flush(world.labels, LONG_MS);
    disk_labels_close(world.labels);
    assert_true(loop_finish(&world.loop));
    assert_int_equal(world.written[DISK_RECORD_LABEL], DISK_COUNT);
    assert_int_equal(world.written[DISK_RECORD_KEYS], DISK_COUNT);
}
