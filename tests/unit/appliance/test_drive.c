#include "lib/appliance/drive.h"

#include "tests/support/base/test.h"

#include <signal.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

/* The first record's copies, and a byte of their content. */
enum { FIRST = DRIVE_RECORDS_OFFSET, SECOND = FIRST + DRIVE_COPY_SIZE, CONTENT = 17 };

static int drive_with(const char *text)
{
    const int drive = memfd_create("drive", 0);

    assert_ok(drive_record_write(drive, DRIVE_RECORD_SLOTS, view_string(text)));
    return drive;
}

static void assert_reads(int drive, enum status status, const char *text)
{
    OWN(bytes) struct bytes content = {0};

    assert_status(drive_record_read(drive, DRIVE_RECORD_SLOTS, &content), status);
    assert_true(view_equal(bytes_view(&content), view_string(text)));
}

static void damage(int drive, off_t copy)
{
    assert_int_equal(pwrite(drive, "!", 1, copy + CONTENT), 1);
}

/* The file size limit tears the write in the middle of that copy. */
static void write_torn(int drive, rlim_t copy)
{
    struct rlimit old;
    enum status status;

    (void)signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &old), 0);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &(struct rlimit){copy + CONTENT, old.rlim_max}), 0);
    status = drive_record_write(drive, DRIVE_RECORD_SLOTS, view_string("new"));
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &old), 0);
    assert_status(status, STATUS_IO);
}

TEST(two_damaged_copies_are_not_taken_for_a_blank_record)
{
    const int drive = drive_with("old");

    damage(drive, FIRST);
    assert_reads(drive, STATUS_OK, "old");
    damage(drive, SECOND);
    assert_reads(drive, STATUS_MALFORMED, "");
}

TEST(a_drive_that_cannot_be_read_is_not_blank)
{
    assert_reads(-1, STATUS_IO, "");
}

TEST(a_torn_write_spares_the_only_good_copy)
{
    const int one = drive_with("old"), other = drive_with("old");

    damage(one, SECOND);
    write_torn(one, FIRST);
    assert_reads(one, STATUS_OK, "old");
    damage(other, FIRST);
    write_torn(other, SECOND);
    assert_reads(other, STATUS_OK, "new");
}

TEST(a_record_is_blank_until_a_write_completes_and_after_an_empty_one)
{
    const int drive = memfd_create("drive", 0);

    write_torn(drive, FIRST);
    assert_reads(drive, STATUS_NOT_FOUND, "");
    assert_reads(drive_with(""), STATUS_NOT_FOUND, "");
}
