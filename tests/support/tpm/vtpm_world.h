/* The real tccp-tpm, swtpm and tccp-disk, without a launcher. The caller plays QEMU and the guest.
 */
#ifndef TCCP_TESTS_SUPPORT_VTPM_WORLD_H
#define TCCP_TESTS_SUPPORT_VTPM_WORLD_H

#include "tests/support/disk/disk_world.h"

#define TEST_VTPM_SECRET "the secret of this test's vTPM.."
#define TEST_VTPM_VM sha256(view_string("a VM"))
enum { TEST_VTPM_DISK_SIZE = 64 << 20, TEST_VTPM_BUFFER_SIZE = 64 * 1024 };

/* TPM commands in hexadecimal, without their size. All passwords are empty. */
#define VTPM_PASSWORD "00000009400000090000000000"
#define VTPM_STARTUP                                                                               \
    "8001"                                                                                         \
    "00000144"                                                                                     \
    "0000"
#define VTPM_COUNTER_DEFINE                                                                        \
    "8002"                                                                                         \
    "0000012a"                                                                                     \
    "40000001" VTPM_PASSWORD "0000000e01000001000b0202001200000008"
#define VTPM_COUNTER_INCREMENT                                                                     \
    "8002"                                                                                         \
    "00000134"                                                                                     \
    "4000000101000001" VTPM_PASSWORD
#define VTPM_COUNTER_READ                                                                          \
    "8002"                                                                                         \
    "0000014e"                                                                                     \
    "4000000101000001" VTPM_PASSWORD "00080000"
#define VTPM_PCR_EVENT                                                                             \
    "8002"                                                                                         \
    "0000013c"                                                                                     \
    "00000010" VTPM_PASSWORD "000178"
#define VTPM_PCR_READ                                                                              \
    "8001"                                                                                         \
    "0000017e"                                                                                     \
    "00000001000b03000001"

/* swtpm's control channel. */
enum vtpm_control {
    VTPM_CONTROL_INIT = 2,
    VTPM_CONTROL_GET_STATE = 12,
    VTPM_CONTROL_SET_STATE = 13,
    VTPM_CONTROL_SET_DATA_FD = 16,
};

struct test_vtpm {
    struct test_store store;
    struct disk_state opened;
    pid_t pid; /* leads a process group; 0: it has ended */
    char directory[DISK_FOLDER_SIZE];
    int control_fd, data_fd;
    uint8_t buffer[TEST_VTPM_BUFFER_SIZE];
    struct reader response; /* behind the result code of the last response */
};

/* As the agent does it. `remembered` is NULL for the destination of a migration. */
enum status test_vtpm_start(struct test_vtpm *tpm, uv_loop_t *loop, const char *folder,
                            const struct disk_state *remembered, const char *secret);
/* A plain swtpm with an encrypted state in `folder`, as libvirt would run it. */
void test_vtpm_start_plain(struct test_vtpm *tpm, const char *folder);
/* Kills all its processes at once. Twice is fine. */
void test_vtpm_kill(struct test_vtpm *tpm);

/* These return the result code. */
uint32_t test_vtpm_control(struct test_vtpm *tpm, enum vtpm_control command, struct view body);
uint32_t test_vtpm_power_on(struct test_vtpm *tpm);
uint32_t test_vtpm_command(struct test_vtpm *tpm, const char *hex);
/* The two halves of a command. */
void test_vtpm_send(struct test_vtpm *tpm, const char *hex);
uint32_t test_vtpm_receive(struct test_vtpm *tpm);

#endif
