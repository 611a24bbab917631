/* Which orders destroy a disk's files, and where the files go otherwise. */
#include "tests/support/base/test.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/perimeter/era.h"
#include "lib/protocol/disk/disk_keys.h"
#include "nodeagent/image/image_fetch.h"
#include "nodeagent/storage/directory_driver.h"
#include "nodeagent/storage/disk_directory.h"
#include "nodeagent/storage/disk_disposal.h"
#include "nodeagent/storage/kept_directory.h"

#include <stdlib.h>
#include <sys/fsuid.h>

static char directory[32];
static struct storage storage;
static struct disk_place place;
static struct disk_order recorded;
static struct disposal_grounds grounds;
static struct refusal refusal;

/* Runs the command in the directory of all disks, with $id naming the disk. */
static bool holds(const char *command)
{
    char line[1024];

    (void)snprintf(line, sizeof line, "cd %s && id=%s && %s", directory,
                   hex_digest(&place.disk).text, command);
    return system(line) == 0; // NOLINT(cert-env33-c)
}

static void disk_create(uint64_t writer)
{
    const struct disk_keys keys = {
        .vm = place.disk, .disk = place.disk, .writer = writer, .request = view_string("request")};
    OWN(bytes) struct bytes file = {0};

    assert_true(holds("mkdir $id && cd $id && echo precious | tee 0.data 0.leaves 0.tree >0.log"));
    assert_ok(disk_keys_build(&keys, &file));
    assert_ok(storage.driver->write_record(&place, DISK_RECORD_KEYS, bytes_view(&file)));
}

static void dispose(void)
{
    assert_ok(disk_dispose(&place, &recorded, &grounds, &refusal));
    assert_true(holds("test ! -e $id"));
}

static bool is_set_aside(void)
{
    return holds("grep -qs precious set-aside/$id/0.data && test -e set-aside/$id/keys");
}

/* The files were written before a recovery, and the coordinator knows a later writer. */
static int set_up(UNUSED void **state)
{
    (void)snprintf(directory, sizeof directory, "/tmp/tccp-disposal-XXXXXX");
    assert_non_null(mkdtemp(directory));
    storage = storage_of_directory(directory, NULL);
    place = (struct disk_place){.storage = &storage, .disk = sha256(view_string("a disk"))};
    recorded = (struct disk_order){.state.writer = ERA_SPAN + 1};
    grounds = (struct disposal_grounds){
        .era = 1, .generation = ERA_SPAN + 3, .lists_deleted_snapshots = true};
    disk_create(5);
    return 0;
}

static int tear_down(UNUSED void **state)
{
    return !holds("rm -r \"$PWD\"");
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static enum status receive(void)
{
    const struct image_order order = {.vm = place.disk,
                                      .disk_storage = &storage,
                                      .disk_opening = DISK_FILES_NEW,
                                      .move_generation = ERA_SPAN + 2};
    struct image_set files;

    TRY(image_fetch(&order, &files, &refusal));
    image_set_close(&files);
    return STATUS_OK;
}

TEST(nothing_is_destroyed_if_it_cannot_be_set_aside)
{
    assert_true(holds("touch set-aside"));
    assert_int_equal(receive(), STATUS_REFUSED);
    assert_int_equal(disk_dispose(&place, &recorded, &grounds, &refusal), STATUS_REFUSED);
    assert_true(holds("grep -q precious $id/0.data"));
}

/* Root may read any directory, so it lists them as another user. */
static enum status list_unprivileged(struct copy_page *ret_page)
{
    const int former = setfsuid(1);
    const enum status status =
        storage.driver->list(&storage, &(struct digest){{0}}, ret_page, &refusal);

    (void)setfsuid((uid_t)former);
    return status;
}

/* The linker sends the listing's reads of records here, so that a test can act between two disks.
 */
static const char *command_before_next_read;
typeof(disk_record_read) real_record_read __asm__("__real_disk_record_read");
typeof(disk_record_read) wrapped_record_read __asm__("__wrap_disk_record_read");

enum status wrapped_record_read(int files, enum disk_record record, struct bytes *ret_content,
                                struct refusal *ret_refusal)
{
    const char *command = TAKE(command_before_next_read);

    assert_true(!command || holds(command));
    return real_record_read(files, record, ret_content, ret_refusal);
}

TEST(a_disk_that_is_deleted_during_a_listing_is_not_silently_missing)
{
    static struct copy_page page;
    const struct digest none = {{0}};

    /* This other disk is listed first. */
    assert_true(holds("cp -a $id $(printf %064d 1)"));
    command_before_next_read = "mkdir deleted && mv $id deleted";
    assert_status(storage.driver->list(&storage, &none, &page, &refusal), STATUS_BUSY);
    assert_ok(storage.driver->list(&storage, &none, &page, &refusal));
    assert_int_equal(page.count, 2);
    assert_int_equal(page.copies[1].area, COPY_AREA_DELETED);
}

TEST(a_directory_that_cannot_be_read_is_not_listed_as_empty)
{
    static struct copy_page page;

    dispose();
    assert_true(holds("chmod -R a+rX . && ln -s set-aside deleted"));
    assert_ok(list_unprivileged(&page));
    assert_int_equal(page.count, 1);
    assert_true(holds("chmod a-x set-aside"));
    assert_status(list_unprivileged(&page), STATUS_IO);
    assert_true(holds("chmod 0 set-aside"));
    assert_status(list_unprivileged(&page), STATUS_IO);
    assert_true(holds("chmod 700 set-aside"));
}

TEST(an_incoming_copy_sets_files_aside_and_only_it_is_erased_after_an_abort)
{
    assert_ok(receive());
    assert_true(holds("test ! -s $id/0.data && echo part >$id/0.data"));
    dispose();
    assert_true(is_set_aside());
    assert_false(holds("grep -rq part ."));
}

TEST(a_move_that_never_began_here_erases_nothing)
{
    dispose();
    assert_true(is_set_aside());
}

TEST(a_failed_move_does_not_erase_the_result_of_a_forgotten_one)
{
    recorded.state.writer = 5;
    dispose();
    assert_true(is_set_aside());
}

TEST(a_move_of_an_earlier_era_proves_nothing)
{
    disk_mark_moving(&place, ERA_SPAN + 2);
    grounds = (struct disposal_grounds){.era = 2, .generation = 2 * ERA_SPAN + 1};
    dispose();
    assert_true(is_set_aside());
}

TEST(a_replayed_deletion_erases_only_the_files_that_it_meant)
{
    grounds = (struct disposal_grounds){.era = 1, .generation = 9, .is_deleted = true};
    recorded.state.writer = 5;
    dispose();
    assert_false(is_set_aside());
    disk_create(7);
    dispose();
    assert_true(is_set_aside());
}

TEST(a_state_that_was_rolled_back_does_not_erase_a_later_writer)
{
    grounds = (struct disposal_grounds){.generation = 3};
    dispose();
    assert_true(is_set_aside());
}

TEST(after_a_rollback_a_copy_that_is_newer_than_the_disk_is_not_erased_as_stale)
{
    grounds = (struct disposal_grounds){.generation = 6, .keeps_newer = true};
    recorded.state.writer = 6;
    dispose();
    assert_false(is_set_aside());
    recorded.state.writer = 3;
    disk_create(5);
    dispose();
    assert_true(is_set_aside());
}

TEST(a_copy_without_a_known_writer_is_not_erased_if_the_disks_node_has_none)
{
    grounds = (struct disposal_grounds){.generation = 6, .keeps_newer = true};
    recorded.state.writer = 0;
    assert_true(holds("rm $id/keys"));
    dispose();
    assert_true(holds("grep -qs precious set-aside/$id/0.data"));
}

TEST(a_late_import_does_not_displace_a_disk_that_was_used_in_the_pool)
{
    char path[sizeof directory + sizeof "/local"] = "";
    const struct storage local_storage = storage_of_directory(path, NULL);
    const struct disk_place local = {.storage = &local_storage, .disk = place.disk};
    bool is_in_pool;

    (void)snprintf(path, sizeof path, "%s/local", directory);
    recorded.state.writer = 3;
    assert_true(holds("mkdir local && cp -r $id local"));
    assert_ok(disk_check_import(place.storage, &local, &recorded, 0, &is_in_pool, &refusal));
    assert_true(holds("rm -r $id"));
    disk_create(6);
    assert_status(disk_check_import(place.storage, &local, &recorded, 0, &is_in_pool, &refusal),
                  STATUS_REFUSED);
    assert_ok(disk_check_import(place.storage, &local, &recorded, 1, &is_in_pool, &refusal));
}

TEST(an_owner_erases_a_disk_unless_the_coordinator_takes_it_for_blank)
{
    grounds.is_deleted = true;
    dispose();
    assert_false(is_set_aside());
    disk_create(5);
    recorded.state.writer = 0;
    dispose();
    assert_true(is_set_aside());
}

TEST(forgotten_snapshots_outlive_garbage_collection_and_a_move)
{
    assert_true(holds("for n in 1 2 3 9; do echo snapshot$n | tee $id/$n.tree >$id/$n.data; done"));
    recorded.snapshots[recorded.snapshot_count++] = 1;
    grounds.deleted_snapshots[grounds.deleted_count++] = 2;
    assert_ok(disk_dispose_snapshots(&place, 5, &recorded, &grounds, &refusal));
    assert_true(holds("test -e $id/1.data && grep -q snapshot3 set-aside/$id/0.data"));
    disk_mark_moving(&place, ERA_SPAN + 2);
    dispose();
    assert_true(holds("grep -q snapshot9 set-aside/1/$id/0.data && test -e set-aside/1/$id/keys"));
    assert_false(holds("grep -rqE 'precious|snapshot[12]' ."));
}

TEST(a_snapshot_of_this_era_is_set_aside_if_a_complete_list_lacks_it)
{
    static const char make[] =
        "for n in 1 2 3; do echo snapshot$n | tee $id/$n.tree >$id/$n.data; done";

    grounds.era = 0;
    assert_true(holds(make));
    assert_ok(disk_dispose_snapshots(&place, 5, &recorded, &grounds, &refusal));
    assert_false(holds("grep -rq snapshot ."));

    assert_true(holds(make));
    grounds.complete_from = 2;
    grounds.deleted_snapshots[grounds.deleted_count++] = 3;
    assert_ok(disk_dispose_snapshots(&place, 5, &recorded, &grounds, &refusal));
    assert_true(holds("test ! -e $id/2.data && grep -q snapshot2 set-aside/$id/0.data"));
    assert_false(holds("grep -rqE 'snapshot[13]' ."));
}

TEST(a_second_deletion_keeps_both_copies_and_only_deleted_disks_expire)
{
    OWN(fd) int all = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    dispose();
    grounds.is_deleted = grounds.keeps_files = true;
    for (unsigned i = 0; i < 2; i++) {
        disk_create(5);
        dispose();
    }
    assert_true(holds("test -s deleted/$id/0.data -a -s deleted/1/$id/0.data"));
    assert_int_equal(
        kept_directory_free_space(all, time(NULL) + 8L * 24 * 3600, UINT64_MAX).expired_count, 2);
    assert_true(is_set_aside());
}
