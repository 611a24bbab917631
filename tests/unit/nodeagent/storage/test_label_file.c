/* The label of a disk, in a directory that others can write to. */
#include "tests/support/base/test.h"

#include "lib/base/text.h"
#include "nodeagent/storage/directory_driver.h"
#include "nodeagent/storage/label_file.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct fixture {
    char directory[32];
    struct storage storage;
    struct disk_place place;
    unsigned count; /* of the labels that were found */
    uint64_t generation;
} fixture;

/* Runs in the directory of all disks, where $disk is the disk's own. */
static void shell(const char *command)
{
    char line[1024];

    (void)snprintf(line, sizeof line, "cd %s && disk=%s && %s", fixture.directory,
                   hex_digest(&fixture.place.disk).text, command);
    assert_int_equal(system(line), 0);
}

static int set_up(void **state)
{
    (void)state;
    fixture = (struct fixture){.directory = "/tmp/tccp-label-XXXXXX"};
    assert_non_null(mkdtemp(fixture.directory));
    fixture.storage = storage_of_directory(fixture.directory, NULL);
    fixture.place = (struct disk_place){.storage = &fixture.storage, .disk = {{0xab}}};
    shell("mkdir $disk && touch $disk/0.log");
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    shell("rm -r \"$PWD\"");
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static void on_found(UNUSED void *argument, const struct digest *disk, UNUSED time_t written_s,
                     struct view record)
{
    struct stored_label stored = {.generation = 0};

    assert_true(digest_equal(disk, &fixture.place.disk));
    if (label_file_parse(record, &stored) == STATUS_OK) {
        assert_true(view_equal(bytes_view(&stored.label), view_string("signed")));
        fixture.count++;
        fixture.generation = stored.generation;
        bytes_free(&stored.label);
    }
}

static unsigned found_count(void)
{
    fixture.count = 0;
    fixture.storage.driver->find_labels(&fixture.storage, on_found, NULL);
    return fixture.count;
}

static enum status write_at(uint64_t generation)
{
    return label_file_write(&fixture.place, generation, view_string("signed"));
}

TEST(the_last_label_is_found_until_the_disk_is_erased)
{
    assert_ok(write_at(1));
    assert_ok(write_at(2));
    assert_int_equal(found_count(), 1);
    assert_int_equal(fixture.generation, 2);
    assert_ok(fixture.storage.driver->erase(&fixture.place, NULL));
    shell("[ ! -e $disk ]");
}

TEST(a_disk_without_files_has_no_label)
{
    assert_ok(write_at(1));
    shell("rm $disk/0.log");
    assert_int_equal(found_count(), 0);
    assert_int_equal(write_at(2), STATUS_NOT_FOUND);
    shell("rm -r $disk");
    assert_int_equal(write_at(2), STATUS_NOT_FOUND);
    shell("[ ! -e $disk ]");
}

TEST(only_a_regular_file_of_a_possible_size_is_read)
{
    assert_ok(write_at(1));
    shell("mv $disk/label good && ln -s ../good $disk/label");
    assert_int_equal(found_count(), 0);
    shell("rm $disk/label && mkfifo $disk/label");
    assert_int_equal(found_count(), 0);
    shell("rm $disk/label && head -c 8 good >$disk/label");
    assert_int_equal(found_count(), 0);
    shell("truncate -s 1M $disk/label");
    assert_int_equal(found_count(), 0);
}

TEST(nothing_is_written_through_a_link)
{
    shell("touch other && ln -s ../other $disk/label && ln -s ../other $disk/label.new");
    assert_ok(write_at(1));
    shell("[ ! -s other ] && mv $disk moved && ln -s moved $disk");
    assert_int_equal(write_at(2), STATUS_NOT_FOUND);
    assert_int_equal(found_count(), 0);
}
