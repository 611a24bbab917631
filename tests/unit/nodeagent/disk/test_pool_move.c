/* Orders to move a disk into a pool that come again after the move has ended. */
#include "nodeagent/disk/disk_internal.h"

#include "tests/support/base/test.h"
#include "tests/support/disk/memory_storage.h"
#include "tests/support/transport/loop.h"

#include <stdlib.h>
#include <unistd.h>

enum { PATIENCE_MS = 20000, MOVE = 7 };

static struct world {
    uv_loop_t loop;
    struct uplink uplink;
    struct memory_storage *local, *pool;
    struct disk_service *service;
    bool has_reported, is_in_pool;
} world;

static enum status identify(UNUSED void *argument, struct registrant_identity *ret_identity)
{
    *ret_identity = (struct registrant_identity){.registration_id = 1};
    return STATUS_OK;
}

static enum status on_send(UNUSED void *argument, UNUSED Tccp__NodeMessageKind kind,
                           struct view payload)
{
    Tccp__VmReport *report = tccp__vm_report__unpack(NULL, payload.size, payload.data);

    world.has_reported = true;
    world.is_in_pool = report->is_in_pool;
    tccp__vm_report__free_unpacked(report, NULL);
    return STATUS_OK;
}

static struct disk_place place_in(const struct memory_storage *memory)
{
    return (struct disk_place){.storage = &memory->storage, .disk = {{1}}};
}

/* Opens the disk as a VM does. */
static void disk_use(const struct memory_storage *memory, enum disk_opening opening)
{
    const struct disk_place place = place_in(memory);
    OWN(disk_handle) struct disk_handle handle = {0};
    struct refusal refusal;

    assert_ok(disk_driver(&place)->open(&place, 0, opening, &handle, &refusal));
    assert_int_equal(pwrite(handle.fds[STORE_FILE_DATA], "x", 1, 0), 1);
}

static void move(uint64_t number)
{
    const struct disk_task task = {.place = place_in(world.local), .number = number};

    world.has_reported = false;
    assert_true(disk_task_start(world.service, DISK_JOB_POOL_MOVE, &task));
    assert_true(loop_until(&world.loop, &world.has_reported, PATIENCE_MS));
    assert_true(world.is_in_pool);
}

static void copy_count(void *counts, enum copy_area area, UNUSED uint64_t number,
                       UNUSED const struct disk_handle *files)
{
    ((unsigned *)counts)[area != COPY_AREA_LIVE]++;
}

static void assert_pool_has(unsigned set_aside_count)
{
    const struct disk_place place = place_in(world.pool);
    unsigned counts[2] = {0};

    memory_storage_visit(world.pool, &place.disk, copy_count, counts);
    assert_int_equal(counts[0], 1);
    assert_int_equal(counts[1], set_aside_count);
}

static int start(UNUSED void **state)
{
    world = (struct world){.uplink = {.identity = identify, .send = on_send},
                           .local = memory_storage_new(false),
                           .pool = memory_storage_new(true),
                           .service = calloc(1, sizeof *world.service)};
    ASSERT(world.service);
    assert_int_equal(uv_loop_init(&world.loop), 0);
    world.service->config.shared_storage = &world.pool->storage;
    world.service->jobs = disk_jobs_new(&world.loop, &world.uplink);
    TABLE_INIT(&world.service->pool_moves, struct pool_move, disk);
    disk_use(world.local, DISK_FILES_ANY);
    move(MOVE);
    disk_use(world.pool, DISK_FILES_EXISTING);
    return 0;
}

static int stop(UNUSED void **state)
{
    disk_service_stop(world.service);
    disk_service_free(world.service);
    memory_storage_free(world.local);
    memory_storage_free(world.pool);
    assert_true(loop_finish(&world.loop));
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

TEST(a_late_order_leaves_the_disk_that_another_node_has_opened)
{
    move(MOVE);
    assert_pool_has(0);
}

TEST(a_repeated_order_copies_the_disk_again_if_the_pool_has_lost_it)
{
    const struct disk_place place = place_in(world.pool);
    struct refusal refusal;

    assert_ok(disk_driver(&place)->erase(&place, &refusal));
    move(MOVE);
    assert_pool_has(0);
}

TEST(another_move_sets_aside_what_the_pool_has)
{
    move(MOVE + 1);
    assert_pool_has(1);
}
