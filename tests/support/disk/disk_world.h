/* The real tccp-disk and the real client, with files in a folder of the test's own. The test plays
 * QEMU, or runs one of QEMU's tools. Everything waits for its answer. */
#ifndef TCCP_TESTS_SUPPORT_DISK_WORLD_H
#define TCCP_TESTS_SUPPORT_DISK_WORLD_H

#include "tests/support/base/processes.h"
#include "tests/support/base/test.h"

#include "nodeagent/disk/disk_client.h"
#include "nodeagent/disk/disk_control.h"

#define TEST_DISK_KEY "a key that only this test knows."
enum { DISK_PATIENCE_MS = 120000, DISK_FOLDER_SIZE = 256 };

/* In $TMPDIR, or in /tmp. */
void disk_folder_make(char ret_path[DISK_FOLDER_SIZE]);
void disk_folder_remove(const char *path);
int disk_folder_open(const char *path, enum store_file file);

struct test_store {
    uv_loop_t *loop;
    pid_t pid;        /* 0: it is a launcher's, or has ended */
    int control_fd;   /* kept for the next client, as the launcher does */
    int nbd_fd;       /* QEMU's end */
    int variables_fd; /* likewise, of one that was started with UEFI */
    struct disk_client *client;
    struct view key; /* for its setup; TEST_DISK_KEY at first */
    bool is_closed;
    /* the last answer */
    bool is_answered;
    enum status status;
    struct refusal refusal;
    struct disk_state state;
    struct disk_copy copy;
    char problem[DISK_PROBLEM_SIZE];
    struct disk_list seconds;
};

/* Starts the program, without a launcher and its sandbox. */
void test_store_start(struct test_store *store, uv_loop_t *loop);
/* The same for a VM whose UEFI has this template of variables. */
void test_store_start_uefi(struct test_store *store, uv_loop_t *loop, struct view initial);
/* The same with a socket to a tccp-tpm, which it takes. */
void test_store_start_tpm(struct test_store *store, uv_loop_t *loop, int tpm_fd);
/* For one that a launcher started. Takes the descriptor. */
void test_store_adopt(struct test_store *store, uv_loop_t *loop, int control_fd);
/* For a second disk in the process of `first`, which ends only when both are ended. */
void test_store_join(struct test_store *store, struct test_store *first, const struct digest *id);
/* As a new agent: whatever the old one has asked is still answered on the same socket. */
void test_store_replace_client(struct test_store *store);
/* Closes its sockets. Returns what waitpid() says of one that was started here. Twice is fine. */
int test_store_end(struct test_store *store);

/* For a request that the test makes itself: the argument is the store. */
void test_store_on_answer(void *argument, const struct disk_answer *answer);
enum status test_store_wait(struct test_store *store);

enum status test_store_setup(struct test_store *store, const char *folder, uint64_t size,
                             const struct disk_state *remembered);
/* The same with files that are open, or with a link to a pool. It closes them. */
enum status test_store_setup_with(struct test_store *store, const int files[STORE_FILE_COUNT],
                                  uint64_t size, const struct disk_state *remembered);
/* At this sequence and chain. */
enum status test_store_run(struct test_store *store, struct disk_state state, uint64_t writer,
                           uint64_t size);
enum status test_store_note(struct test_store *store);
enum status test_store_release(struct test_store *store);

/* --- as QEMU --- */

enum {
    NBD_READ = 0,
    NBD_WRITE = 1,
    NBD_FLUSH = 3,
    NBD_TRIM = 4,
    NBD_FUA = 1 << 16,
    NBD_HEAD_SIZE = 28
};

/* What a client says from its flags to its choice of the export, and how long the answer is. */
struct view nbd_client_greeting(void);
enum { NBD_SERVER_GREETING_SIZE = 18 + 32 + 34 + 20 };
void nbd_head_make(uint32_t command, uint64_t offset, uint32_t size, uint8_t ret[NBD_HEAD_SIZE]);

void test_store_greet(struct test_store *store);
/* The request's errno; -1: the connection has ended. */
int test_store_ask(struct test_store *store, uint32_t command, uint64_t offset, void *data,
                   uint32_t size);

/* Runs a line of the shell, in which $IMAGE is what --image-opts takes for the store's qcow2, and
 * returns its exit status. It uses up the store's connection. */
int test_store_shell(struct test_store *store, const char *line);

#endif
