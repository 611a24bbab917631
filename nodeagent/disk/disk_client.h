/*
 * The agent's end of the control socket of one VM's tccp-disk. Requests are answered in their
 * order, from the loop, and have no time limit: a store that its launcher has stopped answers when
 * it goes on. Answers to an earlier agent's requests are overlooked.
 *
 * A client speaks to one store: the first disk's, or a second disk's. All that follows holds for
 * each store by itself, but the order of answers is one for all. A sync that fails in any of them
 * ends tccp-disk, but for that of a drop.
 */
#ifndef TCCP_NODEAGENT_DISK_CLIENT_H
#define TCCP_NODEAGENT_DISK_CLIENT_H

#include "nodeagent/disk/disk_control.h"

struct disk_client;
struct uv_loop_s;

struct disk_answer {
    struct disk_copy copy;           /* in every answer */
    enum status status;              /* STATUS_CLOSED: tccp-disk has ended */
    const struct refusal *refusal;   /* with STATUS_REFUSED */
    struct disk_state state;         /* with STATUS_OK; with a refusal what was found, or zeroes */
    const char *problem;             /* why it fails QEMU's requests at present; "": it does not */
    const struct disk_list *seconds; /* of DISK_REQUEST_LIST */
};
typedef void (*disk_on_answer)(void *argument, const struct disk_answer *answer);
/* Why the request or its copy has failed, for the disk's owner. */
const char *disk_answer_problem(const struct disk_answer *answer);

/* The first disk's. Takes `fd` when it succeeds. on_closed: tccp-disk has ended; after all answers,
 * also those to the clients of second disks. */
WARN_UNUSED enum status disk_client_open(struct uv_loop_s *loop, int fd,
                                         void (*on_closed)(void *argument), void *argument,
                                         struct disk_client **ret_client);
/*
 * That of the second disk with this id, which is not zeroes, over the socket of `other`. It sends
 * nothing: the store is made by disk_client_setup(), at any time, or an earlier agent has made it.
 * Where there is none, requests get STATUS_NOT_READY; an eighth is refused (LIMIT).
 */
WARN_UNUSED enum status disk_client_open_second(struct disk_client *other, const struct digest *id,
                                                struct disk_client **ret_client);
/* No callback of this client comes after it; also from inside one. Its store stays. Clients are
 * closed in any order, and the socket with the last. NULL is fine. */
void disk_client_close(struct disk_client *client);

/*
 * Sends a request that has no parameters. on_answer may be NULL.
 * - LOOK only answers.
 * - NOTE flushes, and answers with the state. RELEASE also refuses writes from now on, and its
 *   state is closed; it works after QEMU's end, and more than once. Both answer STATUS_NOT_READY if
 *   the store has not begun to write.
 * - CUT ends a copy that is in step, or answers STATUS_NOT_READY. The copy is then durable, and
 *   opens in the closed state of the answer. The store itself continues.
 * - CUT_ALL ends the copies of all stores that are in step, with no request of QEMU between them.
 *   Each is then DISK_COPY_NONE, and its CUT answers with the state in which it opens.
 * - CANCEL gives up any copy.
 * - LIST answers with the data disks that have a store.
 * - DROP flushes a data disk's store, if there is one, and gives up its copy, its key, its files
 *   and QEMU's socket. The state is closed only if a RELEASE came first.
 * - RUN_EPHEMERAL replaces disk_client_run() for a disk whose state no coordinator remembers. The
 *   store begins on empty files or, after a migration, in just the state that its source has sent.
 * An older tccp-disk answers LIST and CUT_ALL with STATUS_UNSUPPORTED, and keeps serving.
 */
void disk_client_ask(struct disk_client *client, enum disk_request_kind kind,
                     disk_on_answer on_answer, void *argument);

/* The stream socket between QEMU and tccp-disk. Its buffers hold several large requests if
 * net.core.wmem_max allows it, so that the two programs work at the same time. */
WARN_UNUSED enum status disk_socket_pair(int ret_ends[2]);

struct disk_setup {
    struct view key;             /* vm_disk_key() */
    int files[STORE_FILE_COUNT]; /* stay the caller's */
    int nbd_fd;                  /* tccp-disk's end of the stream socket to QEMU; likewise */
    uint64_t size;               /* bytes, of the disk as the guest sees it */
    /* NULL: a migration brings the VM, and another store still writes. Until disk_client_run() this
     * one shows an empty disk, and does not touch the files. */
    const struct disk_state *remembered;
};
/* Once, first. Answers with the state that it has opened. QEMU may read, and not write. */
void disk_client_setup(struct disk_client *client, const struct disk_setup *setup,
                       disk_on_answer on_answer, void *argument);

/* Once after the setup of the boot disk of a VM with a vTPM: hands tccp-tpm its secret and its
 * state. QEMU waits for that before it answers on QMP. */
void disk_client_start_tpm(struct disk_client *client, struct view secret, disk_on_answer on_answer,
                           void *argument);
/* Before that and before the first run, this replaces the vTPM's state by the one in the files of
 * the order's `tpm_snapshot`. Refusals: DISK_CHANGED. */
void disk_client_adopt_tpm(struct disk_client *client, const struct disk_order *order,
                           const int files[STORE_FILE_COUNT], disk_on_answer on_answer,
                           void *argument);

/*
 * Before each `cont` under a grant, with what the coordinator has committed; QEMU may write after
 * it. Doing it twice does no harm.
 * - A store that writes, or has written, as that writer or a later one goes on; after a release
 *   only if the files are as it left them.
 * - One that was opened has to be at just that sequence and chain, and begins as that writer.
 * - Any other opens the files anew, at just that sequence and chain, and begins as that writer.
 * `size` is the guest's, and raises the store's limit.
 */
void disk_client_run(struct disk_client *client, const struct disk_state *state, uint64_t size,
                     disk_on_answer on_answer, void *argument);

/*
 * Begins to copy the store's files to these, which are empty and stay the caller's, while QEMU goes
 * on. One copy at a time (STATUS_BUSY). A copy that fails costs the guest nothing.
 * STATUS_NOT_READY: it has not begun to write. STATUS_EXISTS: they are not empty.
 */
void disk_client_copy(struct disk_client *client, const int files[STORE_FILE_COUNT],
                      disk_on_answer on_answer, void *argument);
/* The same for a disk in a Ceph pool. The copy is in step at once, and its cut makes the RBD
 * snapshot with this number. */
void disk_client_mark(struct disk_client *client, uint64_t number, disk_on_answer on_answer,
                      void *argument);
/* The same for a thin snapshot with this side file. From its cut on it is no copy any more: the
 * store maintains it until it ends, or until the next is cut. An older tccp-disk answers
 * STATUS_MALFORMED. */
void disk_client_thin(struct disk_client *client, int side_fd, disk_on_answer on_answer,
                      void *argument);

/*
 * A disk that moves, as a copy like the above. At either end: the files of each snapshot that goes
 * along, by rising numbers; then the stream socket to the other end, and a key of DISK_KEY_SIZE
 * bytes that serves once. Descriptors stay the caller's. A cancel forgets what was added.
 *
 * At the source DISK_REQUEST_RELEASE ends it, and answers when it has failed, or with
 * DISK_COPY_ARRIVED. Releases that are asked for in a row wait side by side; any other request
 * waits for those before it. The destination's store was set up for a migration, all its files are
 * empty, and it refuses to run (DISK_CHANGED) unless they have arrived.
 */
void disk_client_add(struct disk_client *client, uint64_t number, const int files[STORE_FILE_COUNT],
                     disk_on_answer on_answer, void *argument);
void disk_client_send(struct disk_client *client, int fd, struct view key, disk_on_answer on_answer,
                      void *argument);
void disk_client_receive(struct disk_client *client, int fd, struct view key,
                         disk_on_answer on_answer, void *argument);

/*
 * The DISK_REQUEST_MEMORY_ requests, for the boot disk. `fd` stays the caller's.
 * - RESERVE follows the setup. Its number is the size of the largest memory that the disk may hold.
 * - SAVE stores what comes from the socket `fd`, up to its end.
 * - WATCH answers with that transfer as its copy, which is DISK_COPY_ARRIVED at the end.
 * - SEAL then gives the memory its label, and makes it durable.
 * - FIND answers STATUS_NOT_FOUND unless the disk holds memory with the label.
 * - LOAD does the same, and then sends the memory to `fd`. Both work only before the first run.
 * - DROP follows a run, and erases memory that was loaded.
 * A run gives up a save, and erases any other memory.
 */
void disk_client_memory(struct disk_client *client, const struct disk_request *request, int fd,
                        disk_on_answer on_answer, void *argument);

/* No answer to this client with this argument comes any more. */
void disk_client_forget(struct disk_client *client, const void *argument);

#endif
