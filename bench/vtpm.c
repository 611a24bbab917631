/*
 * bench/vtpm: the time of TPM commands on QEMU's socket, for a vTPM and for a plain swtpm. Run it
 * in the build directory. The disk and the plain swtpm's state are in $TMPDIR.
 *
 * The two take turns, and each line has the medians in microseconds. A plain swtpm never syncs its
 * state. For the last line, this program syncs that file and its directory after each command.
 */
#include "bench/meter.h"
#include "tests/support/tpm/vtpm_world.h"

#include "lib/base/descriptor.h"

#include <stdlib.h>

enum { ROUNDS = 1001 };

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

static struct test_vtpm ours, plain;

static double command_us(struct test_vtpm *tpm, const char *command, int directory_to_sync)
{
    const double start_s = meter_now_s();

    if (test_vtpm_command(tpm, command) != 0) {
        meter_fail("the TPM refuses", command);
    }
    if (directory_to_sync >= 0) {
        OWN(fd) int file = openat(directory_to_sync, "tpm2-00.permall", O_RDONLY);

        ASSERT(fdatasync(file) == 0 && fsync(directory_to_sync) == 0);
    }
    return (meter_now_s() - start_s) * 1e6;
}

static int time_compare(const void *left, const void *right)
{
    return (*(const double *)left > *(const double *)right) -
           (*(const double *)left < *(const double *)right);
}

static void compare(const char *name, const char *command, int directory_to_sync)
{
    double ours_us[ROUNDS], plain_us[ROUNDS];

    for (unsigned i = 0; i < ROUNDS; i++) {
        ours_us[i] = command_us(&ours, command, -1);
        plain_us[i] = command_us(&plain, command, directory_to_sync);
    }
    qsort(ours_us, ROUNDS, sizeof *ours_us, time_compare);
    qsort(plain_us, ROUNDS, sizeof *plain_us, time_compare);
    (void)printf("%-22s vtpm_us=%.1f swtpm_us=%.1f ratio=%.2f\n", name, ours_us[ROUNDS / 2],
                 plain_us[ROUNDS / 2], ours_us[ROUNDS / 2] / plain_us[ROUNDS / 2]);
}

static void prepare(struct test_vtpm *tpm)
{
    ASSERT(test_vtpm_power_on(tpm) == 0);
    (void)command_us(tpm, VTPM_STARTUP, -1);
    (void)command_us(tpm, VTPM_COUNTER_DEFINE, -1);
    (void)command_us(tpm, KEY_CREATE, -1);
}

int main(void)
{
    char folder[DISK_FOLDER_SIZE];
    OWN(fd) int directory = -1;
    uv_loop_t loop;

    ASSERT(setenv("TOP_BUILDDIR", ".", 0) == 0 && uv_loop_init(&loop) == 0);
    disk_folder_make(folder);
    directory = open(folder, O_RDONLY | O_CLOEXEC);
    assert_ok(test_vtpm_start(&ours, &loop, folder, &(struct disk_state){0}, TEST_VTPM_SECRET));
    assert_ok(test_store_run(&ours.store, ours.opened, 1, TEST_VTPM_DISK_SIZE));
    test_vtpm_start_plain(&plain, folder);
    prepare(&ours);
    prepare(&plain);
    compare("PCR_Read", VTPM_PCR_READ, -1);
    compare("PCR_Event", VTPM_PCR_EVENT, -1);
    compare("Quote", QUOTE, -1);
    compare("NV_Increment", VTPM_COUNTER_INCREMENT, -1);
    compare("NV_Increment, synced", VTPM_COUNTER_INCREMENT, directory);
    test_vtpm_kill(&ours);
    test_vtpm_kill(&plain);
    disk_folder_remove(folder);
    return 0;
}
