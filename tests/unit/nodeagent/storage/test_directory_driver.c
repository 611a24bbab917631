/* The files of lasting disks and their snapshots: what is opened, copied and removed, and what
 * never is. */
#include "tests/support/base/test.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "nodeagent/storage/directory_driver.h"
#include "nodeagent/storage/export_directory.h"
#include "nodeagent/storage/kept_directory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

struct fixture {
    char folder[32], id[HEX_SIZE(SHA256_SIZE)];
    struct storage storage;
    struct disk_place place;
    struct refusal refusal;
    atomic_bool is_cancelled;
    struct disk_copying copying;
};

/* Does this succeed in the folder of all disks, with $vm the VM's own? */
static bool holds(const struct fixture *fixture, const char *command)
{
    char line[1024];

    (void)snprintf(line, sizeof line, "cd %s && vm=%s && %s", fixture->folder, fixture->id,
                   command);
    return system(line) == 0;
}

static enum status try_open(struct fixture *fixture, uint64_t number, enum disk_opening opening)
{
    OWN(disk_handle) struct disk_handle handle = {0};

    return fixture->storage.driver->open(&fixture->place, number, opening, &handle,
                                         &fixture->refusal);
}

static void assert_missing(const struct fixture *fixture, enum status status)
{
    assert_int_equal(status, STATUS_REFUSED);
    assert_int_equal(fixture->refusal.code, REFUSAL_DISK_MISSING);
    assert_null(strstr(fixture->refusal.detail, fixture->folder));
}

static enum status snapshot(struct fixture *fixture, uint64_t number)
{
    return fixture->storage.driver->snapshot(&fixture->place, number, &fixture->copying,
                                             &fixture->refusal);
}

static enum status restore(struct fixture *fixture, uint64_t number)
{
    return fixture->storage.driver->restore(&fixture->place, number, &fixture->copying,
                                            &fixture->refusal);
}

/* With a disk whose data has a hole of a gigabyte. */
static int set_up(void **state)
{
    struct fixture *fixture = calloc(1, sizeof *fixture);

    assert_non_null(fixture);
    strcpy(fixture->folder, "/tmp/tccp-disks-XXXXXX");
    assert_non_null(mkdtemp(fixture->folder));
    fixture->storage = storage_of_directory(fixture->folder, NULL);
    fixture->place =
        (struct disk_place){.storage = &fixture->storage, .disk = sha256(view_string("a VM"))};
    fixture->copying.is_cancelled = &fixture->is_cancelled;
    hex_encode(digest_view(&fixture->place.disk), fixture->id);
    assert_ok(try_open(fixture, 0, DISK_FILES_ANY));
    assert_true(holds(fixture, "echo first | tee $vm/0.tree $vm/0.log >$vm/0.data && "
                               "truncate -s 1G $vm/0.data && echo last >>$vm/0.data"));
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture *fixture = *state;

    assert_true(holds(fixture, "rm -r \"$PWD\""));
    free(fixture);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

TEST(files_that_are_missing_are_made_only_for_a_new_disk)
{
    struct fixture *fixture = *state;

    assert_true(holds(fixture, "rm $vm/0.leaves"));
    assert_missing(fixture, try_open(fixture, 0, DISK_FILES_EXISTING));
    assert_missing(fixture, try_open(fixture, 0, DISK_FILES_NEW));
    assert_ok(try_open(fixture, 0, DISK_FILES_ANY));
    assert_true(holds(fixture, "grep -q first $vm/0.tree"));
}

TEST(no_link_is_followed_and_no_pipe_is_waited_for)
{
    struct fixture *fixture = *state;

    assert_true(holds(fixture, "echo kept >other && ln -sf ../other $vm/0.log"));
    assert_missing(fixture, try_open(fixture, 0, DISK_FILES_ANY));
    assert_true(holds(fixture, "grep -q kept other && rm $vm/0.log && mkfifo $vm/0.log"));
    assert_missing(fixture, try_open(fixture, 0, DISK_FILES_EXISTING));
    assert_true(holds(fixture, "rm $vm/0.log && mv $vm elsewhere && ln -s elsewhere $vm"));
    assert_missing(fixture, try_open(fixture, 0, DISK_FILES_ANY));
    assert_ok(fixture->storage.driver->erase(&fixture->place, &fixture->refusal));
    assert_true(holds(fixture, "test -e elsewhere/0.data"));
}

TEST(a_snapshot_is_sparse_and_is_not_taken_again_from_a_disk_that_has_gone_on)
{
    struct fixture *fixture = *state;

    assert_ok(snapshot(fixture, 7));
    assert_true(holds(fixture,
                      "tail -c 5 $vm/7.data | grep -q last && cmp $vm/0.tree $vm/7.tree && "
                      "test $(du -k $vm/7.data | cut -f1) -lt 8192"));
    assert_true(holds(fixture, "echo second | tee $vm/0.tree >$vm/0.log"));
    assert_ok(snapshot(fixture, 7));
    assert_ok(restore(fixture, 7));
    assert_true(holds(fixture, "grep -q first $vm/0.tree && grep -q first $vm/0.log"));
}

TEST(a_snapshot_that_was_cut_short_is_taken_anew)
{
    struct fixture *fixture = *state;

    assert_true(holds(fixture, "echo half | tee $vm/7.log >$vm/7.tree.new"));
    fixture->is_cancelled = true;
    assert_int_equal(snapshot(fixture, 7), STATUS_CLOSED);
    fixture->is_cancelled = false;
    assert_ok(snapshot(fixture, 7));
    assert_true(holds(fixture, "cmp $vm/0.log $vm/7.log && test ! -e $vm/7.tree.new"));
}

TEST(the_disk_stays_if_the_snapshot_to_restore_is_not_all_there)
{
    struct fixture *fixture = *state;

    assert_ok(snapshot(fixture, 7));
    assert_true(holds(fixture, "rm $vm/7.log"));
    assert_missing(fixture, restore(fixture, 7));
    assert_true(holds(fixture, "grep -q first $vm/0.log"));
}

TEST(tidying_leaves_the_disk_what_is_ready_and_what_is_being_taken)
{
    struct fixture *fixture = *state;
    const struct disk_order kept = {.snapshot_count = 1, .snapshots = {2}};

    assert_true(holds(fixture, "cd $vm && touch 1.log 2.log 3.tree.new 4.log 01.log notes"));
    assert_ok(
        fixture->storage.driver->remove_snapshots(&fixture->place, 4, &kept, &fixture->refusal));
    assert_true(holds(fixture, "test \"$(LC_ALL=C ls $vm | xargs)\" = "
                               "'0.data 0.leaves 0.log 0.tree 01.log 2.log 4.log notes'"));
}

TEST(erasing_leaves_nothing_of_ours_and_is_not_claimed_without_the_folder)
{
    struct fixture *fixture = *state;

    assert_ok(snapshot(fixture, UINT64_MAX));
    assert_ok(fixture->storage.driver->erase(&fixture->place, &fixture->refusal));
    assert_true(holds(fixture, "test ! -e $vm"));
    assert_ok(fixture->storage.driver->erase(&fixture->place, &fixture->refusal));
}

static void assert_unavailable(const struct fixture *fixture, enum status status)
{
    assert_int_equal(status, STATUS_REFUSED);
    assert_int_equal(fixture->refusal.code, REFUSAL_STORAGE_UNAVAILABLE);
    assert_null(strstr(fixture->refusal.detail, fixture->folder));
}

TEST(nothing_is_made_missed_or_erased_in_a_directory_without_its_own_mark)
{
    struct fixture *fixture = *state;
    struct storage_directory directory, other;

    assert_true(holds(fixture, "rm -r $vm"));
    storage_directory_init(&directory, STORAGE_SHARED, fixture->folder, "nas");
    storage_directory_init(&other, STORAGE_SHARED, fixture->folder, "san");
    assert_ok(storage_mark(other.marked_path));
    fixture->storage = storage_of_directory(fixture->folder, directory.marked_path);
    assert_unavailable(fixture, try_open(fixture, 0, DISK_FILES_ANY));
    assert_unavailable(fixture, try_open(fixture, 0, DISK_FILES_ANY));
    assert_unavailable(fixture, try_open(fixture, 0, DISK_FILES_EXISTING));
    assert_unavailable(fixture, snapshot(fixture, 1));
    assert_unavailable(fixture, restore(fixture, 1));
    assert_unavailable(fixture, fixture->storage.driver->erase(&fixture->place, &fixture->refusal));
    assert_unavailable(fixture, fixture->storage.driver->remove_snapshots(&fixture->place, 2, NULL,
                                                                          &fixture->refusal));
    assert_true(holds(fixture, "test $(ls -A) = .tccp-shared-san"));
    assert_ok(storage_mark(directory.marked_path));
    assert_ok(try_open(fixture, 0, DISK_FILES_ANY));
}

TEST(a_directory_is_marked_by_the_disk_that_is_asked_for_and_by_no_other)
{
    struct fixture *fixture = *state;
    struct storage_directory directory;

    storage_directory_init(&directory, STORAGE_LOCAL, fixture->folder, "");
    fixture->storage = storage_of_directory(fixture->folder, directory.marked_path);
    fixture->place.disk.bytes[0] ^= 1;
    assert_unavailable(fixture, try_open(fixture, 0, DISK_FILES_ANY));
    fixture->place.disk.bytes[0] ^= 1;
    assert_ok(try_open(fixture, 0, DISK_FILES_EXISTING));
    assert_true(holds(fixture, "test -d .tccp-disks"));
}

/* --- exports, here into the folder of the disks --- */

static enum status export(struct fixture *fixture, uint64_t number) {
    return export_directory_add(fixture->folder, &fixture->place, number, &fixture->copying,
                                &fixture->refusal);
}

TEST(a_vm_has_one_export_which_is_sparse_and_readable_and_a_failed_one_leaves_nothing)
{
    struct fixture *fixture = *state;

    assert_ok(snapshot(fixture, 1));
    assert_ok(snapshot(fixture, 2));
    assert_ok(export(fixture, 1));
    assert_ok(export(fixture, 2));
    assert_true(holds(fixture,
                      "cd $vm.export && test -z \"$(ls | grep -v '^2')\" && "
                      "tail -c 5 2.data | grep -q last && test $(du -sm . | cut -f1) -lt 9 "
                      "&& test \"$(stat -c %a . 2.tree | xargs)\" = '755 644'"));
    assert_missing(fixture, export(fixture, 3));
    assert_true(holds(fixture, "cd $vm.export && test -z \"$(ls | grep -v '^2')\""));
    atomic_store(&fixture->is_cancelled, true);
    assert_status(export(fixture, 1), STATUS_CLOSED);
    assert_true(holds(fixture, "test ! -e $vm.export"));
}

TEST(an_export_goes_with_its_snapshot_or_by_its_age_and_no_disk_goes_with_it)
{
    struct fixture *fixture = *state;
    const struct disk_order kept = {.snapshot_count = 1, .snapshots = {1}};

    assert_ok(snapshot(fixture, 1));
    assert_ok(export(fixture, 1));
    assert_ok(export_directory_remove(fixture->folder, &fixture->place.disk, 1, 5, &kept,
                                      &fixture->refusal));
    assert_ok(export_directory_remove(fixture->folder, &fixture->place.disk, 2, 2, NULL,
                                      &fixture->refusal));
    assert_true(holds(fixture, "test -e $vm.export/1.tree && touch -d @1000 $vm $vm.export"));
    export_directory_sweep(fixture->folder, 1000);
    assert_true(holds(fixture, "test -e $vm.export/1.tree"));
    export_directory_sweep(fixture->folder, 1001);
    assert_true(holds(fixture, "test ! -e $vm.export"));
    assert_ok(export(fixture, 1));
    assert_ok(export_directory_remove(fixture->folder, &fixture->place.disk, 1, 5, NULL,
                                      &fixture->refusal));
    assert_true(holds(fixture, "test ! -e $vm.export -a -e $vm/0.tree -a -e $vm/1.tree"));
}

TEST(a_disk_that_cannot_be_moved_aside_stays_for_the_next_attempt)
{
    struct fixture *fixture = *state;

    assert_true(holds(fixture, "mkdir other && ln -s other deleted"));
    assert_missing(fixture, kept_directory_add(&fixture->place, KEPT_DELETED, &fixture->refusal));
    assert_true(holds(fixture, "test -e $vm/0.log && rm deleted"));
    assert_ok(kept_directory_add(&fixture->place, KEPT_DELETED, &fixture->refusal));
    assert_ok(kept_directory_add(&fixture->place, KEPT_DELETED, &fixture->refusal));
    assert_true(holds(fixture, "test ! -e $vm -a -e deleted/$vm/0.log"));
}

TEST(a_sweep_erases_no_more_kept_disks_than_the_space_requires)
{
    struct fixture *fixture = *state;
    OWN(fd) int all = open(fixture->folder, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    assert_true(holds(fixture, "mkdir deleted && mv $vm deleted && cd deleted && "
                               "cp -r $vm $(printf %064d 1) && touch -d yesterday $vm"));
    assert_int_equal(kept_directory_free_space(all, time(NULL), 0).displaced_count, 0);
    assert_int_equal(kept_directory_free_space(all, time(NULL), 1).displaced_count, 1);
    assert_true(holds(fixture, "cd deleted && test ! -e $vm -a -e $(printf %064d 1)/0.log"));
}
