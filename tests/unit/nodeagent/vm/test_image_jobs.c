/* Launches that fetch at the same time: what they share, and that none waits for another's server.
 */
#include "tests/support/image/image_place.h"

#include "lib/base/text.h"
#include "lib/image/image_copy.h"
#include "lib/image/luks_image.h"
#include "nodeagent/image/image_jobs.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>
#include <uv.h>

#define KEY "0123456789abcdef0123456789abcdef"
#define HAS_STALLED "[ \"$(cat cache/*.part 2>/dev/null | wc -c)\" = 100000 ]"

enum { LAUNCH_COUNT = 8 };

struct launch {
    struct place_text location;
    struct image_job *job; /* NULL when it is over */
    enum status status;
};

struct fixture {
    struct place *place;
    uv_loop_t loop;
    struct image_jobs *jobs;
    struct image_manifest manifest;
    struct launch launches[LAUNCH_COUNT];
};

static int set_up(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);
    struct image_blob *disk = &fixture->manifest.disk;
    struct refusal refusal;
    char path[64];
    int fd;

    assert_int_equal(place_open(state), 0);
    fixture->place = *state;
    image_cache_close(TAKE(fixture->place->cache));
    (void)snprintf(path, sizeof path, "%s/disk", fixture->place->folder);
    assert_ok(luks_image_create(path, 1 << 20, view_string(KEY), &refusal));
    fd = open(path, O_RDONLY | O_CLOEXEC);
    assert_ok(image_digest(fd, &disk->digest, &disk->size));
    (void)close(fd);
    assert_true(place_shell(fixture->place, "ln disk %s", hex_digest(&disk->digest).text));
    assert_int_equal(uv_loop_init(&fixture->loop), 0);
    assert_ok(image_jobs_open(&fixture->loop, &fixture->place->config, &fixture->jobs));
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;

    image_jobs_close(fixture->jobs);
    (void)uv_run(&fixture->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&fixture->loop), 0);
    *state = fixture->place;
    free(fixture);
    return place_close(state);
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static void on_done(void *argument, struct image_result *result)
{
    struct launch *launch = argument;

    launch->job = NULL;
    launch->status = result->status;
    image_set_close(&result->set);
}

static void launch_start(struct fixture *fixture, unsigned index, const char *way, const char *key)
{
    struct launch *launch = &fixture->launches[index];
    const struct image_order order = {.manifest = &fixture->manifest,
                                      .location = launch->location.text,
                                      .image_key = view_string(key),
                                      .folder = fixture->place->folder,
                                      .vm = {{(uint8_t)index}},
                                      .overlay_key = view_string(KEY)};

    launch->location = place_url(fixture->place, way);
    assert_ok(image_job_start(fixture->jobs, &order, on_done, launch, &launch->job));
}

static enum status launch_await(struct fixture *fixture, unsigned index)
{
    while (fixture->launches[index].job) {
        (void)uv_run(&fixture->loop, UV_RUN_ONCE);
    }
    return fixture->launches[index].status;
}

TEST(launches_of_one_image_share_one_download)
{
    struct fixture *fixture = *state;

    for (unsigned i = 0; i < LAUNCH_COUNT; i++) {
        launch_start(fixture, i, "stalls", "a key");
    }
    place_await(fixture->place, HAS_STALLED " && touch go");
    for (unsigned i = 0; i < LAUNCH_COUNT; i++) {
        assert_ok(launch_await(fixture, i));
    }
    assert_string_equal(place_requests(fixture->place).text, "stalls 0,");
}

TEST(silent_servers_hold_up_neither_another_launch_nor_a_stop_nor_the_end)
{
    static const char *const keys[LAUNCH_COUNT] = {"a", "b", "c", "d", "e", "f", "g", "h"};
    struct fixture *fixture = *state;

    for (unsigned i = 1; i < LAUNCH_COUNT; i++) {
        launch_start(fixture, i, "silent", keys[i]);
    }
    place_await(fixture->place, "[ $(wc -l <requests) = 7 ]");
    launch_start(fixture, 0, "plain", keys[0]);
    assert_ok(launch_await(fixture, 0));
    image_job_cancel(fixture->launches[1].job);
    assert_status(launch_await(fixture, 1), STATUS_CLOSED);
    assert_non_null(fixture->launches[2].job);
    image_jobs_close(TAKE(fixture->jobs));
    assert_status(launch_await(fixture, 2), STATUS_CLOSED);
}

TEST(profiles_that_do_not_come_take_no_launchs_place)
{
    struct fixture *fixture = *state;
    struct launch *waiting = &fixture->launches[1];
    const struct image_order order = {.profile = &fixture->place->blob.digest,
                                      .location = waiting->location.text,
                                      .image_key = view_string("a key")};

    waiting->location = place_url(fixture->place, "silent");
    for (unsigned i = 0; i < IMAGE_PROFILE_JOBS_MAX; i++) {
        assert_ok(image_job_start(fixture->jobs, &order, on_done, waiting, &waiting->job));
    }
    assert_status(image_job_start(fixture->jobs, &order, on_done, waiting, &waiting->job),
                  STATUS_BUSY);
    launch_start(fixture, 0, "plain", "a key");
    assert_ok(launch_await(fixture, 0));
}

TEST(a_blob_that_comes_from_another_location_ends_the_wait_for_a_slow_one)
{
    struct fixture *fixture = *state;

    launch_start(fixture, 0, "stalls", "a key");
    place_await(fixture->place, HAS_STALLED);
    launch_start(fixture, 1, "plain", "a key");
    assert_ok(launch_await(fixture, 1));
    assert_ok(launch_await(fixture, 0));
    assert_true(place_shell(fixture->place, "cmp disk cache/*"));
}

TEST(when_the_launch_that_downloads_is_stopped_another_goes_on)
{
    struct fixture *fixture = *state;

    launch_start(fixture, 0, "stalls", "a key");
    place_await(fixture->place, HAS_STALLED);
    launch_start(fixture, 1, "stalls", "a key");
    launch_start(fixture, 2, "stalls", "a key");
    image_job_cancel(fixture->launches[2].job);
    assert_status(launch_await(fixture, 2), STATUS_CLOSED);
    image_job_cancel(fixture->launches[0].job);
    assert_status(launch_await(fixture, 0), STATUS_CLOSED);
    assert_true(place_shell(fixture->place, "touch go"));
    assert_ok(launch_await(fixture, 1));
    assert_string_equal(place_requests(fixture->place).text, "stalls 0,stalls 100000,");
}
