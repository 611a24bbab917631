/* The UEFI variables in tccp-disk, as a process on real files. The test plays QEMU's flash. */
#include "tests/support/disk/disk_world.h"

#include "nodeagent/helpers/disk/disk_variables.h"

#include <errno.h>
#include <limits.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    BLOCK = STORE_BLOCK_SIZE,
    SECTOR = DISK_VARIABLES_SECTOR_SIZE,
    MIB = 1 << 20,
    DISK_SIZE = 64 * MIB,
    FLASH_SIZE = 132 * BLOCK, /* OVMF's */
    AT = 3 * BLOCK + 100,
    HEADER_VALID = 0x7f, /* a variable's states */
    ADDED = 0x3f,
};

static const struct disk_state untaken;
static uv_loop_t loop;
static char folder[DISK_FOLDER_SIZE];
static bool is_mounted;
static struct test_store store, other;
static uint8_t initial[MIB], flash[MIB]; /* the second is what QEMU has in memory */

static int each_open(UNUSED void **state)
{
    assert_int_equal(uv_loop_init(&loop), 0);
    disk_folder_make(folder);
    memset(initial, 0xff, sizeof initial);
    memcpy(initial, "keys", sizeof "keys");
    memcpy(flash, initial, sizeof flash);
    return 0;
}

static int each_close(UNUSED void **state)
{
    assert_int_equal(test_store_end(&store), 0);
    assert_int_equal(test_store_end(&other), 0);
    assert_true(!TAKE(is_mounted) || umount(folder) == 0);
    disk_folder_remove(folder);
    return uv_loop_close(&loop);
}

TESTS_HAVE(.before_each = each_open, .after_each = each_close, .needs_root = true);

static enum status open_sized(struct test_store *which, size_t size,
                              const struct disk_state *remembered)
{
    (void)test_store_end(which);
    test_store_start_uefi(which, &loop, (struct view){initial, size});
    TRY(test_store_setup(which, folder, DISK_SIZE, remembered));
    test_store_greet(which);
    test_store_greet(&(struct test_store){.nbd_fd = which->variables_fd});
    return STATUS_OK;
}

static enum status reopen(struct disk_state remembered)
{
    return open_sized(&store, FLASH_SIZE, &remembered);
}

static void begin(void)
{
    assert_ok(reopen(untaken));
    assert_ok(test_store_run(&store, untaken, 1, DISK_SIZE));
}

static int flash_ask(const struct test_store *which, uint32_t command, uint64_t offset, void *data,
                     uint32_t size)
{
    return test_store_ask(&(struct test_store){.nbd_fd = which->variables_fd}, command, offset,
                          data, size);
}

static int program(size_t at, uint8_t value)
{
    const size_t sector = at - at % SECTOR;

    flash[at] = value;
    return flash_ask(&store, NBD_WRITE, sector, flash + sector, SECTOR);
}

/* As firmware does it. Returns the error of the step that makes it valid. */
static int variable_add(size_t at, const char *text)
{
    (void)program(at, HEADER_VALID);
    for (size_t i = 0; text[i]; i++) {
        (void)program(at + 1 + i, (uint8_t)text[i]);
    }
    return program(at, ADDED);
}

static void assert_shows(const struct test_store *which, const uint8_t *wanted)
{
    static uint8_t shown[FLASH_SIZE];

    assert_int_equal(flash_ask(which, NBD_READ, 0, shown, sizeof shown), 0);
    assert_memory_equal(shown, wanted, sizeof shown);
}

static int disk_write(uint64_t offset)
{
    uint8_t data[BLOCK] = {1};

    return test_store_ask(&store, NBD_WRITE, offset, data, sizeof data);
}

static struct disk_state noted(void)
{
    assert_ok(test_store_note(&store));
    return store.state;
}

static struct disk_state released(void)
{
    assert_ok(test_store_release(&store));
    return store.state;
}

static void kill_store(void)
{
    assert_int_equal(kill(store.pid, SIGKILL), 0);
    assert_int_equal(test_store_end(&store), SIGKILL);
}

static void in_folder(const char *command)
{
    char line[PATH_MAX];

    (void)snprintf(line, sizeof line, "cd '%s' && %s", folder, command);
    assert_int_equal(system(line), 0);
}

TEST(the_template_is_shown_at_first_and_is_the_vms_own_after_its_first_run)
{
    assert_ok(reopen(untaken));
    assert_shows(&store, initial);
    assert_int_equal(flash_ask(&store, NBD_WRITE, 0, flash, SECTOR), EPERM);
    assert_int_equal(flash_ask(&store, NBD_FLUSH, 0, NULL, 0), 0);
    in_folder("test -z \"$(find . -type f -size +0)\"");
    assert_ok(test_store_run(&store, untaken, 1, DISK_SIZE));
    initial[0] = 'K';
    assert_ok(reopen(released()));
    assert_shows(&store, flash);
}

TEST(a_variable_is_durable_once_it_is_valid_and_costs_one_write)
{
    struct disk_state before;

    begin();
    before = noted();
    assert_int_equal(variable_add(AT, "a text that nobody else may read"), 0);
    kill_store();
    assert_ok(reopen(before));
    assert_int_equal(store.state.sequence, before.sequence + 1);
    assert_shows(&store, flash);
    in_folder("! grep -qr 'nobody else' .");
}

TEST(the_disk_is_never_ahead_of_the_variables_and_does_not_reach_them)
{
    uint8_t data[BLOCK];
    struct disk_state before;

    begin();
    before = noted();
    assert_int_equal(program(FLASH_SIZE - 1, 1), 0);
    assert_int_equal(program(AT, 2), 0);
    assert_int_equal(disk_write(0), 0);
    assert_int_equal(disk_write(BLOCK), 0);
    kill_store();
    assert_ok(reopen(before));
    assert_shows(&store, flash);
    assert_int_equal(flash_ask(&store, NBD_READ, FLASH_SIZE, data, SECTOR), EINVAL);
    assert_int_equal(flash_ask(&store, NBD_READ, 0, initial, FLASH_SIZE + SECTOR), EINVAL);
    assert_int_equal(flash_ask(&store, NBD_WRITE, FLASH_SIZE - SECTOR, flash, 2 * SECTOR), ENOSPC);
    assert_int_equal(flash_ask(&store, NBD_WRITE, 1, flash, SECTOR), EINVAL);
}

TEST(files_that_lack_nothing_but_a_variable_are_older)
{
    struct disk_state first, last;

    begin();
    first = released();
    in_folder("mkdir old && cp 0.* old");
    assert_ok(test_store_run(&store, first, 1, DISK_SIZE));
    assert_int_equal(variable_add(AT, "dbx"), 0);
    last = released();
    in_folder("cp old/* .");
    assert_refused(reopen(last), store.refusal, REFUSAL_DISK_OLDER);
    /* As for a snapshot that is restored. */
    assert_ok(reopen(first));
    assert_shows(&store, initial);
}

TEST(variables_that_were_changed_are_refused_and_not_replaced_by_the_template)
{
    uint8_t data[BLOCK];
    struct disk_state last;
    off_t at;
    int log;

    begin();
    (void)noted();
    assert_int_equal(variable_add(AT, "dbx"), 0);
    last = released();
    log = disk_folder_open(folder, STORE_FILE_LOG);
    at = lseek(log, 0, SEEK_END);
    do {
        at -= BLOCK;
        assert_int_equal(pread(log, data, BLOCK, at), BLOCK);
    } while (view_is_zero(VIEW_OF_ARRAY(data)));
    data[BLOCK - 1] ^= 1;
    assert_int_equal(pwrite(log, data, BLOCK, at), BLOCK);
    (void)close(log);
    assert_refused(reopen(last), store.refusal, REFUSAL_DISK_CHANGED);
    assert_non_null(strstr(store.refusal.detail, "UEFI variables"));
}

TEST(a_template_of_another_size_is_refused_and_changes_nothing)
{
    const size_t wrong[] = {0, BLOCK + SECTOR, DISK_VARIABLES_SIZE_MAX + BLOCK};
    struct disk_state last;

    assert_ok(open_sized(&store, DISK_VARIABLES_SIZE_MAX, &untaken));
    assert_ok(test_store_run(&store, untaken, 1, DISK_SIZE));
    assert_int_equal(variable_add(AT, "dbx"), 0);
    last = released();
    assert_refused(reopen(last), store.refusal, REFUSAL_VERSION);
    assert_int_equal(store.state.sequence, 0);
    for (unsigned i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_status(open_sized(&store, wrong[i], &last), STATUS_CLOSED);
        assert_int_equal(test_store_end(&store), W_EXITCODE(1, 0));
    }
    assert_ok(open_sized(&store, DISK_VARIABLES_SIZE_MAX, &last));
    assert_shows(&store, flash);
}

TEST(a_destination_takes_them_with_the_disk_and_writes_nothing_that_it_has)
{
    struct disk_state handed;

    begin();
    assert_ok(open_sized(&other, FLASH_SIZE, NULL));
    assert_int_equal(variable_add(AT, "dbx"), 0);
    /* In the middle of the next one. */
    assert_int_equal(program(AT + BLOCK, HEADER_VALID), 0);
    handed = released();
    assert_shows(&other, initial);
    assert_ok(test_store_run(&other, handed, 2, DISK_SIZE));
    assert_shows(&other, flash);
    assert_int_equal(flash_ask(&other, NBD_WRITE, 0, flash, FLASH_SIZE), 0);
    assert_ok(test_store_release(&other));
    assert_int_equal(other.state.sequence, handed.sequence);
}

/* Leaves the store with a variable for which it had no room. */
static void folder_overfill(void)
{
    assert_int_equal(unshare(CLONE_NEWNS), 0);
    assert_int_equal(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    assert_int_equal(mount("tmpfs", folder, "tmpfs", 0, "size=64m"), 0);
    is_mounted = true;
    begin();
    (void)noted();
    in_folder("! cat /dev/zero >filler 2>/dev/null");
    /* The files may have room of their own left. */
    for (unsigned i = 0; variable_add(AT + i * 8, "dbx") != ENOSPC; i++) {
        assert_true(i < FLASH_SIZE / 16);
    }
}

TEST(a_full_folder_holds_up_the_disk_until_it_has_taken_the_variables)
{
    struct disk_state before;

    folder_overfill();
    assert_int_equal(test_store_ask(&store, NBD_FLUSH, 0, NULL, 0), ENOSPC);
    before = noted();
    assert_string_equal(store.problem, "the disk's directory is full");
    in_folder("rm filler");
    (void)noted();
    assert_string_equal(store.problem, "");
    kill_store();
    assert_ok(reopen(before));
    assert_shows(&store, flash);
}

TEST(a_vm_leaves_a_full_folder_and_its_flash_brings_what_the_store_lacks)
{
    struct disk_state handed;

    folder_overfill();
    handed = released();
    in_folder("rm filler");
    assert_ok(open_sized(&other, FLASH_SIZE, NULL));
    assert_ok(test_store_run(&other, handed, 2, DISK_SIZE));
    assert_int_equal(flash_ask(&other, NBD_WRITE, 0, flash, FLASH_SIZE), 0);
    assert_ok(test_store_release(&other));
    assert_ok(reopen(other.state));
    assert_shows(&store, flash);
}
