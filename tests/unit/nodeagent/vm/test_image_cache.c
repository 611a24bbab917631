/* What a node keeps of images, for whom, and what it believes of its own folder. */
#include "tests/support/image/image_place.h"

#include "lib/base/text.h"

#include <errno.h>
#include <linux/fsverity.h>
#include <sched.h>
#include <string.h>
#include <sys/mount.h>
#include <unistd.h>

enum { MIB = 1 << 20 };

TESTS_HAVE(.before_each = place_open, .after_each = place_close);

static enum status blob_get(const struct place *place, const struct image_blob *blob,
                            const char *location, struct refusal *ret_refusal)
{
    struct blob_request request = place_request(place, location);

    request.blob = blob;
    return place_get(place, request, ret_refusal);
}

static void blob_fetch(const struct place *place, const struct image_blob *blob)
{
    struct refusal refusal;

    assert_ok(blob_get(place, blob, place->folder, &refusal));
}

static bool is_kept(const struct place *place, const struct image_blob *blob)
{
    return place_shell(place, "[ -e cache/%s.* ]", hex_digest(&blob->digest).text);
}

static void cache_damage(const struct place *place)
{
    /* File times are coarse: until this one's has moved. */
    assert_true(place_shell(place, "f=$(ls cache/*) && before=$(stat -c %%z $f) && "
                                   "while [ \"$(stat -c %%z $f)\" = \"$before\" ]; do "
                                   "echo damage | dd of=$f conv=notrunc status=none; done"));
}

TEST(who_lacks_the_images_key_gets_nothing_learns_nothing_and_spoils_nothing)
{
    struct place *place = *state;
    struct blob_request stranger = place_request(place, "/nowhere");
    struct refusal before, after;

    stranger.image_key = view_string("another key");
    assert_refused(place_get(place, stranger, &before), before, REFUSAL_NOT_FOUND);
    place_expect_blob(place, place->folder);
    assert_refused(place_get(place, stranger, &after), after, REFUSAL_NOT_FOUND);
    assert_string_equal(before.detail, after.detail);
    assert_true(place_shell(place, "truncate -s 9 blob && truncate -s %d blob", PLACE_BLOB_SIZE));
    stranger.location = place->folder;
    assert_refused(place_get(place, stranger, &after), after, REFUSAL_IMAGE_DIGEST);
    place_expect_blob(place, "/nowhere");
}

TEST(a_blob_of_no_stated_size_comes_by_its_digest_alone_and_not_without_end)
{
    struct place *place = *state;
    struct image_blob first = {.digest = place->blob.digest};
    struct image_blob second = {.digest = place_blob_add(place, 2, 1000).digest};
    struct image_blob large = {.digest = {{1}}};
    struct refusal refusal;

    assert_refused(blob_get(place, &first, place_url(place, "no-length").text, &refusal), refusal,
                   REFUSAL_IMAGE_DIGEST);
    assert_refused(blob_get(place, &first, place_url(place, "endless").text, &refusal), refusal,
                   REFUSAL_IMAGE_DIGEST);
    assert_true(place_shell(place, "truncate -s %d %s", KERNEL_PROFILES_SIZE_MAX + 1,
                            hex_digest(&large.digest).text));
    assert_refused(blob_get(place, &large, place->folder, &refusal), refusal, REFUSAL_IMAGE_DIGEST);
    assert_non_null(strstr(refusal.detail, "longer"));
    assert_ok(blob_get(place, &first, place_url(place, "breaks").text, &refusal));
    blob_fetch(place, &second);
    place_reopen(place);
    assert_ok(blob_get(place, &first, "/nowhere", &refusal));
}

TEST(a_new_agent_believes_nothing_that_it_finds)
{
    struct place *place = *state;

    place_expect_blob(place, place->folder);
    cache_damage(place);
    place_reopen(place);
    place_expect_refusal(place, "/nowhere", REFUSAL_NOT_FOUND, "/nowhere");
    place_expect_blob(place, place->folder);
    assert_true(
        place_shell(place, "ln -sf ../blob cache/* && touch cache/stray && chmod 777 cache"));
    place_reopen(place);
    assert_true(place_shell(place, "[ -z \"$(ls cache)\" ] && [ $(stat -c %%a cache) = 700 ]"));
}

TEST(a_file_that_was_changed_or_removed_meanwhile_is_fetched_again)
{
    struct place *place = *state;
    const struct place_text url = place_url(place, "plain");

    place_expect_blob(place, url.text);
    cache_damage(place);
    place_expect_blob(place, url.text);
    assert_true(place_shell(place, "rm cache/*"));
    place_expect_blob(place, url.text);
    assert_string_equal(place_requests(place).text, "plain 0,plain 0,plain 0,");
}

TEST(a_blob_is_fetched_once_whatever_location_and_agent_come_next)
{
    struct place *place = *state;

    place_expect_blob(place, place_url(place, "plain").text);
    place_expect_blob(place, place_url(place, "plain").text);
    place_expect_blob(place, "/nowhere");
    place_reopen(place);
    place_expect_blob(place, place_url(place, "silent").text);
    assert_string_equal(place_requests(place).text, "plain 0,");
}

TEST(the_least_recently_used_goes_first)
{
    struct place *place = *state;
    const struct image_blob first = place_blob_add(place, 1, MIB),
                            second = place_blob_add(place, 2, MIB),
                            third = place_blob_add(place, 3, MIB);

    place->config.size_max = 2 * MIB;
    place_reopen(place);
    blob_fetch(place, &first);
    blob_fetch(place, &second);
    blob_fetch(place, &first);
    blob_fetch(place, &third);
    assert_true(is_kept(place, &first) && !is_kept(place, &second) && is_kept(place, &third));
    /* A new agent reads the order from the files' times. */
    assert_true(place_shell(place, "touch -d '1 hour ago' cache/*"));
    blob_fetch(place, &first);
    place->config.size_max = MIB;
    place_reopen(place);
    assert_true(is_kept(place, &first) && !is_kept(place, &third));
}

TEST(a_blob_beyond_the_bound_is_handed_out_and_drives_out_nothing)
{
    struct place *place = *state;
    const struct image_blob large = place_blob_add(place, 1, 2 * MIB);

    place->config.size_max = MIB;
    place_reopen(place);
    blob_fetch(place, &place->blob);
    blob_fetch(place, &large);
    assert_true(is_kept(place, &place->blob) && !is_kept(place, &large));
    place->config.size_max = 0;
    place_reopen(place);
    blob_fetch(place, &place->blob);
    assert_true(place_shell(place, "[ -z \"$(ls cache)\" ]"));
}

TEST(a_blob_that_no_disk_holds_is_refused_before_anything_is_asked_or_removed)
{
    struct place *place = *state;
    const struct image_blob huge = {.size = UINT64_C(1) << 60};
    struct refusal refusal;

    blob_fetch(place, &place->blob);
    assert_refused(blob_get(place, &huge, place_url(place, "endless").text, &refusal), refusal,
                   REFUSAL_NO_ROOM);
    assert_string_equal(place_requests(place).text, "");
    assert_true(is_kept(place, &place->blob));
}

TEST(a_small_disk_is_never_filled)
{
    struct place *place = *state;
    const struct image_blob first = place_blob_add(place, 1, 2 * MIB),
                            second = place_blob_add(place, 2, 2 * MIB),
                            all = place_blob_add(place, 3, 4 * MIB - 4096);
    struct refusal refusal;

    if (unshare(CLONE_NEWNS) != 0) {
        skip(); /* only root can have a file system of its own */
    }
    assert_int_equal(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    assert_int_equal(mount("cache", place->cache_folder, "tmpfs", 0, "size=4m"), 0);
    place_reopen(place);
    blob_fetch(place, &first);
    blob_fetch(place, &second);
    assert_true(!is_kept(place, &first) && is_kept(place, &second));
    assert_refused(blob_get(place, &all, place->folder, &refusal), refusal, REFUSAL_NO_ROOM);
    assert_true(is_kept(place, &second));
    assert_int_equal(umount2(place->cache_folder, MNT_DETACH), 0);
}

/* Unless these are 0, the kernel seems to fail the two calls of fs-verity with them. */
static int measure_error, enable_error;

int __real_ioctl(int fd, unsigned long request, void *argument);
int __wrap_ioctl(int fd, unsigned long request, void *argument);

int __wrap_ioctl(int fd, unsigned long request, void *argument)
{
    if (measure_error != 0 &&
        (request == FS_IOC_MEASURE_VERITY || request == FS_IOC_ENABLE_VERITY)) {
        errno = request == FS_IOC_MEASURE_VERITY ? measure_error : enable_error;
        return -1;
    }
    return __real_ioctl(fd, request, argument);
}

TEST(a_cache_that_requires_verity_hands_out_no_file_without_it)
{
    struct place *place = *state;
    struct refusal refusal;

    measure_error = enable_error = EOPNOTSUPP;
    place_expect_blob(place, place->folder);
    image_cache_close(TAKE(place->cache));
    place->config.requires_verity = true;
    assert_int_equal(image_cache_open(&place->config, &place->cache), STATUS_UNSUPPORTED);

    /* There is no room for the hash tree, either of the cached file or of a new one. */
    measure_error = ENODATA;
    enable_error = ENOSPC;
    place_reopen(place);
    place_expect_refusal(place, place->folder, REFUSAL_NO_ROOM, "fs-verity");
    assert_true(place_shell(place, "rm -f cache/*"));
    place_reopen(place);
    place_expect_refusal(place, place->folder, REFUSAL_NO_ROOM, "fs-verity");

    /* The file claims to be protected already, but has no digest. */
    enable_error = EEXIST;
    assert_int_not_equal(blob_get(place, &place->blob, place->folder, &refusal), STATUS_OK);
    measure_error = enable_error = 0;
}
