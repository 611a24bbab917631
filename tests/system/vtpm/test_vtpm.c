/* A vTPM's state in a disk's store, with real processes on real files. vtpm.bats has the guests. */
#include "tests/support/tpm/vtpm_world.h"

#include "lib/base/descriptor.h"
#include "nodeagent/helpers/disk/disk_tpm.h"

#include <limits.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>

enum { RC_FAILURE = 0x101, SILENCE_MS = 300 };
enum { BLOB_PERMANENT = 1, BLOB_VOLATILE = 2 };

#define OTHER_SECRET "the secret of another VM's vTPM."

static uv_loop_t loop;
static char folder[DISK_FOLDER_SIZE];
static bool is_mounted;
static struct test_vtpm tpm, other;
static struct disk_state recorded; /* what the coordinator would have */

static int each_open(UNUSED void **state)
{
    recorded = (struct disk_state){0};
    disk_folder_make(folder);
    return uv_loop_init(&loop);
}

static int each_close(UNUSED void **state)
{
    test_vtpm_kill(&tpm);
    test_vtpm_kill(&other);
    assert_true(!TAKE(is_mounted) || umount(folder) == 0);
    disk_folder_remove(folder);
    return uv_loop_close(&loop);
}

TESTS_HAVE(.before_each = each_open, .after_each = each_close, .needs_root = true);

/* Runs in the disk's directory. $TPM is swtpm's. */
static bool shell(const char *line)
{
    char whole[PATH_MAX];

    (void)snprintf(whole, sizeof whole, "cd '%s' && TPM='%s' && %s", folder, tpm.directory, line);
    return system(whole) == 0; /* NOLINT(cert-env33-c): the lines are this file's own. */
}

static enum status restart(const char *secret)
{
    test_vtpm_kill(&tpm);
    return test_vtpm_start(&tpm, &loop, folder, &recorded, secret);
}

static void grant(struct test_vtpm *which, struct disk_state state)
{
    assert_ok(test_store_run(&which->store, state, recorded.writer + 1, TEST_VTPM_DISK_SIZE));
    recorded = which->store.state;
}

static void boot(void)
{
    assert_ok(restart(TEST_VTPM_SECRET));
    assert_int_equal(test_vtpm_power_on(&tpm), 0);
    grant(&tpm, tpm.opened);
    assert_int_equal(test_vtpm_command(&tpm, VTPM_STARTUP), 0);
}

static void increment(struct test_vtpm *which)
{
    assert_int_equal(test_vtpm_command(which, VTPM_COUNTER_INCREMENT), 0);
}

static uint64_t counter(struct test_vtpm *which)
{
    assert_int_equal(test_vtpm_command(which, VTPM_COUNTER_READ), 0);
    (void)reader_u32(&which->response);
    (void)reader_u16(&which->response);
    return reader_u64(&which->response);
}

static void boot_and_count_to_one(void)
{
    boot();
    assert_int_equal(test_vtpm_command(&tpm, VTPM_COUNTER_DEFINE), 0);
    increment(&tpm);
}

static void checkpoint(void)
{
    assert_ok(test_store_note(&tpm.store));
    recorded = tpm.store.state;
}

/* That nothing arrives can only be shown by waiting. */
static bool stays_silent(void)
{
    return poll(&(struct pollfd){.fd = tpm.data_fd, .events = POLLIN}, 1, SILENCE_MS) == 0;
}

TEST(a_state_from_before_the_checkpoint_is_refused)
{
    boot_and_count_to_one();
    assert_true(shell("mkdir old && cp 0.* old"));
    increment(&tpm);
    checkpoint();
    assert_true(shell("cp old/* ."));
    assert_int_equal(restart(TEST_VTPM_SECRET), STATUS_REFUSED);
    assert_int_equal(tpm.store.refusal.code, REFUSAL_DISK_OLDER);
}

/* This is the window that docs/guide/vtpm.md describes. */
TEST(after_a_crash_a_state_from_the_checkpoint_is_accepted)
{
    boot_and_count_to_one();
    checkpoint();
    assert_true(shell("mkdir old && cp 0.* old"));
    increment(&tpm);
    assert_true(shell("cp old/* ."));
    boot();
    assert_int_equal(counter(&tpm), 1);
}

TEST(a_changed_state_is_refused_and_not_replaced)
{
    OWN(fd) int log = disk_folder_open(folder, STORE_FILE_LOG);
    uint8_t block[STORE_BLOCK_SIZE];
    off_t at;

    boot_and_count_to_one();
    assert_ok(test_store_release(&tpm.store));
    recorded = tpm.store.state;
    /* The last block that the log has got is a part of the state. */
    at = lseek(log, 0, SEEK_END);
    do {
        at -= STORE_BLOCK_SIZE;
        assert_int_equal(pread(log, block, sizeof block, at), sizeof block);
    } while (view_is_zero(VIEW_OF_ARRAY(block)));
    block[sizeof block - 1] ^= 1;
    assert_int_equal(pwrite(log, block, sizeof block, at), sizeof block);
    assert_int_equal(restart(TEST_VTPM_SECRET), STATUS_REFUSED);
    assert_int_equal(tpm.store.refusal.code, REFUSAL_DISK_CHANGED);
    assert_non_null(strstr(tpm.store.refusal.detail, "vTPM"));
}

TEST(the_key_of_the_disk_is_not_enough_to_run_its_tpm)
{
    boot_and_count_to_one();
    assert_ok(restart(OTHER_SECRET));
    assert_int_not_equal(test_vtpm_power_on(&tpm), 0);
    boot();
    assert_int_equal(counter(&tpm), 1);
}

TEST(a_record_of_a_wrong_size_ends_only_the_connection)
{
    static const uint8_t records[][6] = {{0xff, 0xff, 0xff, 0xff}, {0}, {0, 0, 0, 1, 7, 7}};

    for (size_t i = 0; i < ARRAY_SIZE(records); i++) {
        struct test_store store;
        int ends[2];

        assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends), 0);
        test_store_start_tpm(&store, &loop, ends[1]);
        assert_ok(test_store_setup(&store, folder, TEST_VTPM_DISK_SIZE, &recorded));
        disk_client_start_tpm(store.client, view_string(OTHER_SECRET), test_store_on_answer,
                              &store);
        assert_ok(test_store_wait(&store));
        assert_true(fd_write_all(ends[0], VIEW_OF_ARRAY(records[i])));
        assert_int_equal(fd_read_all(ends[0], tpm.buffer, sizeof tpm.buffer),
                         VTPM_SECRET_SIZE + 1 + DISK_TPM_HEAD_SIZE);
        assert_int_equal(test_store_end(&store), 0);
        fd_close(&ends[0]);
    }
}

TEST(on_a_full_file_system_changes_succeed_until_their_reserve_is_used_up)
{
    static uint8_t blocks[8 * STORE_BLOCK_SIZE];
    uint64_t count = 1, offset = 0;
    uint32_t result;

    assert_int_equal(unshare(CLONE_NEWNS), 0);
    assert_int_equal(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    assert_int_equal(mount("tmpfs", folder, "tmpfs", 0, "size=96m"), 0);
    is_mounted = true;
    boot_and_count_to_one();
    assert_false(shell("cat /dev/zero >ballast 2>/dev/null"));
    test_store_greet(&tpm.store);
    while (test_store_ask(&tpm.store, NBD_WRITE, offset, blocks, sizeof blocks) == 0) {
        offset += sizeof blocks;
    }
    while ((result = test_vtpm_command(&tpm, VTPM_COUNTER_INCREMENT)) == 0) {
        assert_true(++count < 2048);
    }
    assert_true(count > 150);
    assert_int_equal(result, RC_FAILURE);
    assert_true(shell("rm ballast"));
    assert_int_equal(test_vtpm_power_on(&tpm), 0);
    assert_int_equal(test_vtpm_command(&tpm, VTPM_STARTUP), 0);
    assert_int_equal(counter(&tpm), count);
}

TEST(nothing_is_written_before_the_grant)
{
    assert_ok(restart(TEST_VTPM_SECRET));
    assert_int_equal(test_vtpm_power_on(&tpm), 0);
    assert_true(shell("[ -s $TPM/tpm2-00.permall ] && [ $(cat 0.* | wc -c) = 0 ]"));
}

TEST(only_a_change_waits_for_the_store_and_an_answered_one_survives_a_kill)
{
    boot_and_count_to_one();
    assert_int_equal(kill(tpm.store.pid, SIGSTOP), 0);
    assert_int_equal(test_vtpm_command(&tpm, VTPM_PCR_READ), 0);
    test_vtpm_send(&tpm, VTPM_COUNTER_INCREMENT);
    assert_true(stays_silent());
    assert_int_equal(kill(tpm.store.pid, SIGCONT), 0);
    assert_int_equal(test_vtpm_receive(&tpm), 0);
    boot();
    assert_int_equal(counter(&tpm), 2);
}

/* A run reports the durable state without a flush of its own, and a checkpoint flushes. */
TEST(an_answered_change_has_been_flushed)
{
    uint64_t durable;

    boot_and_count_to_one();
    assert_ok(test_store_run(&tpm.store, recorded, recorded.writer, TEST_VTPM_DISK_SIZE));
    durable = tpm.store.state.sequence;
    assert_true(durable > recorded.sequence);
    checkpoint();
    assert_int_equal(recorded.sequence, durable);
}

/* The signal interrupts swtpm's rename, which it then repeats. */
TEST(a_change_survives_a_fence_in_its_middle)
{
    boot_and_count_to_one();
    assert_int_equal(kill(tpm.store.pid, SIGSTOP), 0);
    test_vtpm_send(&tpm, VTPM_COUNTER_INCREMENT);
    assert_true(stays_silent());
    assert_int_equal(killpg(tpm.pid, SIGSTOP), 0);
    assert_int_equal(kill(tpm.store.pid, SIGCONT), 0);
    assert_true(stays_silent());
    assert_int_equal(killpg(tpm.pid, SIGCONT), 0);
    assert_int_equal(test_vtpm_receive(&tpm), 0);
    increment(&tpm);
    boot();
    assert_int_equal(counter(&tpm), 3);
}

TEST(a_change_waits_while_the_disk_is_released)
{
    boot_and_count_to_one();
    assert_ok(test_store_release(&tpm.store));
    test_vtpm_send(&tpm, VTPM_COUNTER_INCREMENT);
    assert_true(stays_silent());
    grant(&tpm, tpm.store.state);
    assert_int_equal(test_vtpm_receive(&tpm), 0);
    boot();
    assert_int_equal(counter(&tpm), 2);
}

static void blob_move(uint8_t type)
{
    const uint8_t get[12] = {[3] = 1 /* without the state key */, [7] = type};
    OWN(writer) struct writer set = writer_new(TEST_VTPM_BUFFER_SIZE);
    struct view blob;

    assert_int_equal(test_vtpm_control(&tpm, VTPM_CONTROL_GET_STATE, VIEW_OF_ARRAY(get)), 0);
    writer_u32(&set, reader_u32(&tpm.response));
    writer_u32(&set, type);
    (void)reader_u32(&tpm.response);
    blob = reader_sized32(&tpm.response, TEST_VTPM_BUFFER_SIZE);
    assert_true(reader_done(&tpm.response));
    /* The EK certificates in the state have this text. */
    assert_false(view_contains(blob, "vTPM CA"));
    writer_sized32(&set, blob);
    assert_int_equal(
        test_vtpm_control(&other, VTPM_CONTROL_SET_STATE, (struct view){set.data, set.size}), 0);
}

TEST(it_migrates_with_its_pcrs_and_is_nowhere_in_the_clear)
{
    boot_and_count_to_one();
    assert_int_equal(test_vtpm_command(&tpm, VTPM_PCR_EVENT), 0);
    assert_ok(test_vtpm_start(&other, &loop, folder, NULL, TEST_VTPM_SECRET));
    blob_move(BLOB_PERMANENT);
    blob_move(BLOB_VOLATILE);
    assert_int_equal(test_vtpm_power_on(&other), 0);
    assert_ok(test_store_release(&tpm.store));
    grant(&other, tpm.store.state);
    assert_int_equal(test_vtpm_command(&tpm, VTPM_PCR_READ), 0);
    assert_int_equal(test_vtpm_command(&other, VTPM_PCR_READ), 0);
    assert_true(view_equal(reader_rest(&tpm.response), reader_rest(&other.response)));
    increment(&other);
    test_vtpm_kill(&other);
    boot();
    assert_int_equal(counter(&tpm), 2);
    assert_true(shell("grep -rqa 'vTPM CA' . $TPM; [ $? = 1 ]"));
}
