/*
 * A VM as the agent works with it over QMP: its disks and their keys go in by descriptor, and it is
 * let run. That it may run is the launcher's word: ask for the grant first, then vm_run().
 *
 * One sequence at a time: a second one that is asked for before the first has ended fails with
 * STATUS_BUSY.
 */
#ifndef TCCP_NODEAGENT_VM_H
#define TCCP_NODEAGENT_VM_H

#include "nodeagent/qmp/qmp_script.h"

#include "lib/protocol/types/disk_state.h"
#include "lib/protocol/vm/guest_machine.h"

struct vm_handle;

enum {
    VM_COMMAND_TIMEOUT_MS = 20000,
    VM_ABANDON_TIMEOUT_MS = 10000,
};

/* Takes `qmp_fd` when it succeeds. */
WARN_UNUSED enum status vm_open(struct uv_loop_s *loop, int qmp_fd, enum qmp_start start,
                                const struct qmp_handlers *handlers, void *argument,
                                struct vm_handle **ret_vm);
/* Ends the conversation, not the VM. No callback comes after it. NULL is fine. */
void vm_close(struct vm_handle *vm);
struct qmp *vm_qmp(struct vm_handle *vm);

typedef void (*vm_on_done)(void *argument, enum status status, const char *error);

/* The keys of the images from which data disks were created. */
struct vm_origin_keys {
    struct view of_slot[DISK_SLOT_COUNT]; /* empty: there is none */
};
/* Keys as LUKS in QEMU takes them: text. They go in memfds that are emptied after use. */
struct vm_keys {
    struct view base, overlay; /* the second is empty where a store encrypts what is written */
    struct vm_origin_keys origins;
};

/*
 * If an outgoing migration fails in its last step, QEMU reopens its images at once, and an image
 * whose key is missing then is unusable until QEMU ends. So the script that prepares a migration
 * lends it the keys. vm_run() takes them back, and so does the second function.
 */
void vm_script_lend_keys(struct vm_handle *vm, struct qmp_script *script,
                         const struct vm_keys *keys);
void vm_script_take_back_keys(struct qmp_script *script);

/* Whether QEMU reads and writes this file past the page cache, as two nodes have to that hand a VM
 * on: its file system has O_DIRECT. */
bool vm_disk_is_direct(int fd);

/*
 * Gives the guest its disk: `base_fd` (read-only, of the image that was verified) below
 * `overlay_fd` (read and write). Both stay the caller's, and the second gets O_DIRECT where its
 * file system has it. After it the keys are in QEMU's block layer only, as ciphers: not as text. An
 * incoming VM (is_incoming) opens the overlay without touching it; the source still has it.
 *
 * Without a key for the overlay, `overlay_fd` is a socket to a store that speaks NBD, and the guest
 * is paused where that fails a request.
 */
void vm_plug_disk(struct vm_handle *vm, const struct guest_machine *machine, int base_fd,
                  int overlay_fd, const struct vm_keys *keys, vm_on_done on_done, void *argument);

/*
 * A second disk, in two steps that wait for no other sequence. QEMU opens the store behind the
 * socket `fd`, which stays the caller's, in the place of whatever it had open for that slot; it
 * writes nothing. With an `origin_key` it rests on `origin_fd`, as a first disk on its image. Then
 * the guest gets it, with `name` as its serial number: at a start before vm_plug_disk(), later only
 * where guest_platform_plugs_disks().
 */
void vm_open_second_disk(struct vm_handle *vm, const struct guest_machine *machine, unsigned slot,
                         int fd, int origin_fd, struct view origin_key, vm_on_done on_done,
                         void *argument);
void vm_plug_second_disk(struct vm_handle *vm, const struct guest_machine *machine, unsigned slot,
                         const char *name, vm_on_done on_done, void *argument);
/* The first step for a rescue image. vm_plug_disk() then makes the guest boot from it, and plugs
 * the VM's boot disk like a data disk. */
void vm_open_rescue_disk(struct vm_handle *vm, const struct guest_machine *machine, int fd,
                         int image_fd, struct view image_key, vm_on_done on_done, void *argument);
/* Asks the guest to release the device. It may do so at any later time, or never. Asking again, or
 * for a device that is gone, does no harm. */
void vm_unplug_second_disk(struct vm_handle *vm, unsigned slot);
/* Takes back the first step, and writes what QEMU has cached. It does nothing if there was no such
 * step, or while the guest has the device. on_done may be NULL. */
void vm_close_second_disk(struct vm_handle *vm, unsigned slot, vm_on_done on_done, void *argument);

/*
 * Lets the guest run: `cont`. keys are needed (not NULL) where its images were given away or have
 * not been taken over yet, that is after a migration, at both ends, aborted or not: QEMU opens
 * them again then. A guest that is down in the middle of a reboot (power.h) is reset first. Ends
 * when the guest runs.
 */
void vm_run(struct vm_handle *vm, const struct vm_keys *keys, vm_on_done on_done, void *argument);
/* Whether an earlier agent left the guest paused, and it has not run since. Its images may then be
 * closed. This is known once vm_abandon_migration() has ended. */
bool vm_was_found_paused(const struct vm_handle *vm);
/* Tells QEMU to give up an outgoing migration. The reply may come before it has done so. */
void vm_cancel_migration(struct vm_handle *vm, unsigned timeout_ms, qmp_on_reply on_reply,
                         void *argument);
/* Ends a migration that an earlier agent may have left under way in QEMU; harmless where there is
 * none. Ends when QEMU says that it has given up, in VM_ABANDON_TIMEOUT_MS at the latest. */
void vm_abandon_migration(struct vm_handle *vm, vm_on_done on_done, void *argument);
/* Lets a guest go on that was paused at an error of its disk; the request is made again. */
void vm_retry_disk(struct vm_handle *vm);
/* QEMU drops a disk for good if it cannot read it when it opens it again after a migration. This
 * calls back only if that has happened. */
void vm_check_disks(struct vm_handle *vm, vm_on_done on_lost, void *argument);
/* Makes a slot's disk so large, and never smaller; `size` in the answer is what it has then.
 * STATUS_NOT_FOUND: the guest has none there. */
void vm_grow_disk(struct vm_handle *vm, unsigned slot, uint64_t size,
                  void (*on_size)(void *argument, enum status status, const char *error,
                                  uint64_t size),
                  void *argument);

/* Whether QEMU sees every write of the guest while it runs: with KVM, and not when it emulates the
 * CPU. False until QEMU has said so. */
bool vm_tracks_memory(const struct vm_handle *vm);

#endif
