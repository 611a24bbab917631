/*
 * bench/vtpm: the time of TPM commands on QEMU's socket, for a vTPM and for a plain swtpm. Run it
 * in the build directory. The disk and the plain swtpm's state are in $TMPDIR.
 *
 * The two take turns, and each line has the medians in microseconds. A plain swtpm never syncs its
 * state. So the command that changes the state has two more baselines: swtpm with its file and
 * directory synced, and the drive alone, which overwrites as many bytes in place and syncs them.
 */
#include "bench/meter.h"
#include "tests/support/tpm/vtpm_world.h"

#include "lib/base/descriptor.h"

#include <stdlib.h>

enum { ROUNDS = 1000, TURN_ROUNDS = 100 };
/* The store logs a header and the state, which has two blocks. */
enum { RECORD_SIZE = 3 * STORE_BLOCK_SIZE };

/* An ECDSA key on P-256 that is exempt from lockout, and a quote of PCRs 0 to 7 with it. */
#define KEY_CREATE                                                                                 \
    "8002"                                                                                         \
    "00000131"                                                                                     \
    "40000001" VTPM_PASSWORD "000400000000"                                                        \
    "00180023000b00050472000000100018000b0003001000000000"                                         \
    "000000000000"
#define QUOTE                                                                                      \
    "8002"                                                                                         \
    "00000158"                                                                                     \
    "80000000" VTPM_PASSWORD "0000001000000001000b03ff0000"

enum side { VTPM, SWTPM, SWTPM_SYNCED, DRIVE, SIDE_COUNT };

static struct test_vtpm ours, plain;
static int directory, raw_file;

static void execute(struct test_vtpm *tpm, const char *command)
{
    if (test_vtpm_command(tpm, command) != 0) {
        meter_fail("the TPM refuses", command);
    }
}

static void drive_write(unsigned round)
{
    static _Alignas(STORE_BLOCK_SIZE) uint8_t record[RECORD_SIZE] = {1};

    ASSERT(pwrite(raw_file, record, sizeof record, (off_t)round * RECORD_SIZE) == sizeof record);
}

static double time_us(enum side side, const char *command, unsigned round)
{
    const double start_s = meter_now_s();

    if (side == DRIVE) {
        drive_write(round);
        ASSERT(fdatasync(raw_file) == 0);
    } else {
        execute(side == VTPM ? &ours : &plain, command);
    }
    if (side == SWTPM_SYNCED) {
        OWN(fd) int file = openat(directory, "tpm2-00.permall", O_RDONLY);

        ASSERT(fdatasync(file) == 0 && fsync(directory) == 0);
    }
    return (meter_now_s() - start_s) * 1e6;
}

static int time_compare(const void *left, const void *right)
{
    return (*(const double *)left > *(const double *)right) -
           (*(const double *)left < *(const double *)right);
}

static void compare(const char *name, const char *command, enum side last)
{
    static const char *const labels[SIDE_COUNT] = {"vtpm", "swtpm", "swtpm_synced", "drive"};
    double times_us[SIDE_COUNT][ROUNDS];

    for (unsigned first = 0; first < ROUNDS; first += TURN_ROUNDS) {
        for (enum side side = VTPM; side <= last; side++) {
            /* No side is to pay for what the one before it has left unsynced. */
            ASSERT(syncfs(directory) == 0);
            for (unsigned i = first; i < first + TURN_ROUNDS; i++) {
                times_us[side][i] = time_us(side, command, i);
            }
        }
    }
    (void)printf("%-13s", name);
    for (enum side side = VTPM; side <= last; side++) {
        qsort(times_us[side], ROUNDS, sizeof **times_us, time_compare);
        (void)printf(" %s_us=%.1f", labels[side], times_us[side][ROUNDS / 2]);
    }
    (void)printf(" ratio=%.2f\n", times_us[VTPM][ROUNDS / 2] / times_us[SWTPM][ROUNDS / 2]);
}

static void prepare(struct test_vtpm *tpm)
{
    ASSERT(test_vtpm_power_on(tpm) == 0);
    execute(tpm, VTPM_STARTUP);
    execute(tpm, VTPM_COUNTER_DEFINE);
    execute(tpm, KEY_CREATE);
}

int main(void)
{
    char folder[DISK_FOLDER_SIZE];
    uv_loop_t loop;

    ASSERT(setenv("TOP_BUILDDIR", ".", 0) == 0 && uv_loop_init(&loop) == 0);
    disk_folder_make(folder);
    directory = open(folder, O_RDONLY | O_CLOEXEC);
    raw_file = openat(directory, "raw", O_WRONLY | O_CREAT | O_DIRECT | O_CLOEXEC, 0600);
    for (unsigned i = 0; i < ROUNDS; i++) {
        drive_write(i);
    }
    assert_ok(test_vtpm_start(&ours, &loop, folder, &(struct disk_state){0}, TEST_VTPM_SECRET));
    assert_ok(test_store_run(&ours.store, ours.opened, 1, TEST_VTPM_DISK_SIZE));
    test_vtpm_start_plain(&plain, folder);
    prepare(&ours);
    prepare(&plain);
    compare("PCR_Read", VTPM_PCR_READ, SWTPM);
    compare("PCR_Event", VTPM_PCR_EVENT, SWTPM);
    compare("Quote", QUOTE, SWTPM);
    compare("NV_Increment", VTPM_COUNTER_INCREMENT, DRIVE);
    test_vtpm_kill(&ours);
    test_vtpm_kill(&plain);
    disk_folder_remove(folder);
    return 0;
}
