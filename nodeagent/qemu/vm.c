#include "nodeagent/qemu/vm.h"

#include "lib/base/descriptor.h"
#include "lib/base/refusal.h"
#include "lib/protocol/vm/rescue_boot.h"
#include "lib/transport/timer.h"
#include "nodeagent/qemu/drive.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Sets of descriptors in QEMU, and slots of scripts. */
enum {
    FD_SET_KEY_BASE = 1,
    FD_SET_KEY_OVERLAY,
    FD_SET_IMAGE_BASE,
    FD_SET_IMAGE_OVERLAY,
    FD_SET_KEY_ORIGIN, /* to these two a second disk's slot is added */
    FD_SET_IMAGE_ORIGIN = FD_SET_KEY_ORIGIN + DRIVE_SLOT_RESCUE + 1,
    SLOT_KEY_BASE = 0,
    SLOT_KEY_OVERLAY,
    SLOT_IMAGE_BASE,
    SLOT_IMAGE_OVERLAY,
};

/* vm_run() has `cont`, and five steps for each key: one key for each disk, and the overlay's. */
_Static_assert(1 + 5 * (DISK_SLOT_COUNT + 1) <= QMP_SCRIPT_STEPS_MAX, "all keys fit into a script");

struct vm_handle {
    struct qmp *qmp;
    struct qmp_handlers handlers;
    void *argument;
    struct qmp_script *script; /* the one that runs */
    bool may_reset;            /* vm_run() is under way, and has not tried a reset */
    struct refusal run_error;  /* why QEMU refused vm_run() */
    vm_on_done on_done;
    void *done_argument;
    struct question *questions; /* that wait for an answer */
    bool tracks_memory, has_second_disks, has_rescue_disk, was_found_paused;
    bool may_have_keys; /* Keys may be on loan to QEMU, from this agent or an earlier one. */
    struct timer *abandon_timer;
    uint64_t abandon_until_ms;
    struct question *abandon; /* who waits for it */
};

/* Who is told of the answer to a single command. */
struct question {
    struct question *next;
    struct vm_handle *vm;
    enum status refusal; /* of a sequence that was refused at once */
    vm_on_done on_done;
    void (*on_size)(void *argument, enum status status, const char *error, uint64_t size);
    unsigned slot;             /* of a disk, */
    uint64_t size;             /* which is to be so large */
    struct qmp_script *script; /* of a second disk */
    void *argument;
};

static struct question *question_new(struct vm_handle *vm, void *argument)
{
    struct question *question = calloc(1, sizeof *question);

    /* Without these few bytes nobody could be told of anything. */
    ASSERT(question);
    *question = (struct question){.next = vm->questions, .vm = vm, .argument = argument};
    vm->questions = question;
    return question;
}

/* Copies it out and frees it: whom it tells may close the VM. */
static struct question question_take(struct question *question)
{
    struct question taken = *question;
    struct question **at = &taken.vm->questions;

    while (*at != question) {
        at = &(*at)->next;
    }
    *at = question->next;
    free(question);
    return taken;
}

static void kvm_answer(void *argument, const struct qmp_reply *reply)
{
    struct vm_handle *vm = argument;
    bool enabled = false;

    vm->tracks_memory =
        reply->status == STATUS_OK && qmp_value_flag(reply->value, "enabled", &enabled) && enabled;
}

bool vm_tracks_memory(const struct vm_handle *vm)
{
    return vm->tracks_memory;
}

static void first_status_answer(void *argument, const struct qmp_reply *reply)
{
    struct vm_handle *vm = argument;
    bool is_running = false;

    if (reply->status == STATUS_OK && qmp_value_flag(reply->value, "running", &is_running) &&
        is_running) {
        vm->was_found_paused = false;
    }
}

bool vm_was_found_paused(const struct vm_handle *vm)
{
    return vm->was_found_paused;
}

static void on_ready(void *argument)
{
    struct vm_handle *vm = argument;

    if (vm->was_found_paused) {
        qmp_execute(vm->qmp, "query-status", NULL, -1, VM_COMMAND_TIMEOUT_MS, first_status_answer,
                    vm);
    }
    qmp_execute(vm->qmp, "query-kvm", NULL, -1, VM_COMMAND_TIMEOUT_MS, kvm_answer, vm);
    if (vm->handlers.on_ready) {
        vm->handlers.on_ready(vm->argument);
    }
}

static void on_event(void *argument, const char *name, const struct qmp_value *data)
{
    struct vm_handle *vm = argument;

    if (vm->handlers.on_event) {
        vm->handlers.on_event(vm->argument, name, data);
    }
}

static void on_closed(void *argument, enum status status)
{
    struct vm_handle *vm = argument;

    if (vm->handlers.on_closed) {
        vm->handlers.on_closed(vm->argument, status);
    }
}

/* --- a migration that an earlier agent left --- */

enum { ABANDON_ASK_MS = 50 };

static void abandoned(struct vm_handle *vm, enum status status, const char *error)
{
    const struct question question = question_take(TAKE(vm->abandon));

    question.on_done(question.argument, status, error);
}

static bool is_over(const char *state)
{
    return !state || strcmp(state, "none") == 0 || strcmp(state, "completed") == 0 ||
           strcmp(state, "failed") == 0 || strcmp(state, "cancelled") == 0;
}

static void abandon_answer(void *argument, const struct qmp_reply *reply)
{
    struct vm_handle *vm = argument;

    if (reply->status != STATUS_OK) {
        abandoned(vm, reply->status, reply->error);
    } else if (is_over(qmp_value_string(reply->value, "status"))) {
        abandoned(vm, STATUS_OK, "");
    } else if (time_boot_ms() >= vm->abandon_until_ms) {
        abandoned(vm, STATUS_TIMEOUT, "QEMU does not give up its migration");
    } else {
        timer_start(vm->abandon_timer, ABANDON_ASK_MS);
    }
}

static void ask_again(void *argument)
{
    struct vm_handle *vm = argument;

    qmp_execute(vm->qmp, "query-migrate", NULL, -1, VM_COMMAND_TIMEOUT_MS, abandon_answer, vm);
}

static void cancel_answer(void *argument, const struct qmp_reply *reply)
{
    struct vm_handle *vm = argument;

    if (reply->status == STATUS_OK || reply->status == STATUS_REFUSED) {
        ask_again(vm);
    } else {
        abandoned(vm, reply->status, reply->error);
    }
}

void vm_cancel_migration(struct vm_handle *vm, unsigned timeout_ms, qmp_on_reply on_reply,
                         void *argument)
{
    qmp_execute(vm->qmp, "migrate_cancel", NULL, -1, timeout_ms, on_reply, argument);
    /* If that comes just before the state "pre-switchover", QEMU 7.2 still waits there, and the
     * guest can never run again. This wakes it. QEMU refuses the command in any other state than
     * the named one, and a later migration discards a wake-up that was not needed. */
    qmp_execute(vm->qmp, "migrate-continue", qmp_arguments_of("state", "cancelling"), -1,
                timeout_ms, NULL, NULL);
}

void vm_abandon_migration(struct vm_handle *vm, vm_on_done on_done, void *argument)
{
    ASSERT(!vm->abandon);
    vm->abandon = question_new(vm, argument);
    vm->abandon->on_done = on_done;
    vm->abandon_until_ms = time_boot_ms() + VM_ABANDON_TIMEOUT_MS;
    vm_cancel_migration(vm, VM_COMMAND_TIMEOUT_MS, cancel_answer, vm);
}

DEFINE_OWN_POINTER(vm_handle, vm_close)

enum status vm_open(struct uv_loop_s *loop, int qmp_fd, enum qmp_start start,
                    const struct qmp_handlers *handlers, void *argument, struct vm_handle **ret_vm)
{
    static const struct qmp_handlers qmp_handlers = {on_ready, on_event, on_closed};
    OWN(vm_handle) struct vm_handle *vm = calloc(1, sizeof *vm);

    if (!vm) {
        return STATUS_NO_MEMORY;
    }
    vm->handlers = *handlers;
    vm->argument = argument;
    vm->may_have_keys = vm->was_found_paused = start == QMP_RESUMED;
    TRY(timer_new(loop, ask_again, vm, &vm->abandon_timer));
    TRY(qmp_open(loop, qmp_fd, start, &qmp_handlers, vm, &vm->qmp));
    *ret_vm = TAKE(vm);
    return STATUS_OK;
}

void vm_close(struct vm_handle *vm)
{
    if (vm) {
        qmp_script_cancel(vm->script);
        for (struct question *question = vm->questions; question; question = question->next) {
            qmp_script_cancel(question->script);
        }
        qmp_close(vm->qmp);
        timer_free(vm->abandon_timer);
        while (vm->questions) {
            (void)question_take(vm->questions);
        }
        free(vm);
    }
}

struct qmp *vm_qmp(struct vm_handle *vm)
{
    return vm->qmp;
}

/* --- sequences --- */

static void script_done(void *argument, enum status status, const char *error);

/* QEMU refuses to continue from these run states. */
static bool needs_reset(const char *state)
{
    return state && (strcmp(state, "shutdown") == 0 || strcmp(state, "guest-panicked") == 0 ||
                     strcmp(state, "internal-error") == 0);
}

static void run_state_answer(void *argument, const struct qmp_reply *reply)
{
    struct vm_handle *vm = argument;

    vm->may_reset = false;
    if (reply->status != STATUS_OK || !needs_reset(qmp_value_string(reply->value, "status"))) {
        const struct refusal error = vm->run_error; /* The callback may free the VM. */

        vm->on_done(vm->done_argument, STATUS_REFUSED, error.detail);
        return;
    }
    /* The guest has run before, so its images are open and need no keys. */
    vm->script = qmp_script_new(VM_COMMAND_TIMEOUT_MS);
    qmp_script_add(vm->script, "system_reset", NULL);
    qmp_script_add(vm->script, "cont", NULL);
    qmp_script_run(vm->script, vm->qmp, script_done, vm);
}

static void script_done(void *argument, enum status status, const char *error)
{
    struct vm_handle *vm = argument;

    vm->script = NULL;
    if (vm->may_reset && status == STATUS_REFUSED) {
        vm->run_error = refusal_make(REFUSAL_WRONG_STATE, "%s", error);
        qmp_execute(vm->qmp, "query-status", NULL, -1, VM_COMMAND_TIMEOUT_MS, run_state_answer, vm);
        return;
    }
    if (status == STATUS_OK) {
        vm->may_have_keys = vm->was_found_paused = false;
    }
    vm->may_reset = false;
    vm->on_done(vm->done_argument, status, error);
}

/* One that was refused at once is answered like any other, from the loop. */
static void refused_answer(void *argument, const struct qmp_reply *reply)
{
    const struct question question = question_take(argument);

    (void)reply;
    question.on_done(question.argument, question.refusal, status_text(question.refusal));
}

static void vm_refuse(struct vm_handle *vm, enum status status, vm_on_done on_done, void *argument)
{
    struct question *question = question_new(vm, argument);

    question->on_done = on_done;
    question->refusal = status;
    qmp_execute(vm->qmp, "query-status", NULL, -1, VM_COMMAND_TIMEOUT_MS, refused_answer, question);
}

static void vm_run_script(struct vm_handle *vm, struct qmp_script *script, vm_on_done on_done,
                          void *argument)
{
    vm->script = script;
    vm->on_done = on_done;
    vm->done_argument = argument;
    qmp_script_run(script, vm->qmp, script_done, vm);
}

/* --- keys --- */

/* The key goes to QEMU as a memfd, which the script empties when it ends. Without a key or a free
 * descriptor, the script fails. */
static void script_add_key(struct qmp_script *script, const char *id, struct view key,
                           unsigned fd_set, unsigned slot)
{
    struct qmp_arguments *arguments;
    OWN(fd) int fd = key.size > 0 ? fd_of_view("key", key) : -1;

    qmp_script_add_secret_fd(script, fd, fd_set, slot);
    arguments = qmp_arguments_of("qom-type", "secret");
    qmp_arguments_string(arguments, "id", id);
    qmp_script_add(script, "object-add", arguments);
    qmp_script_use_slot(script, "file", slot);
    qmp_script_remove_fds(script, fd_set);
}

struct key_id {
    char text[32];
};

static struct key_id origin_key_id(unsigned slot)
{
    struct key_id id;

    (void)snprintf(id.text, sizeof id.text, "key-%s", drive_base_name(slot).text);
    return id;
}

static void script_add_origin_key(struct qmp_script *script, unsigned slot, struct view key)
{
    script_add_key(script, origin_key_id(slot).text, key, FD_SET_KEY_ORIGIN + slot, SLOT_KEY_BASE);
}

static void script_add_keys(struct qmp_script *script, const struct vm_keys *keys)
{
    script_add_key(script, "key-base", keys->base, FD_SET_KEY_BASE, SLOT_KEY_BASE);
    if (keys->overlay.size > 0) {
        script_add_key(script, "key-overlay", keys->overlay, FD_SET_KEY_OVERLAY, SLOT_KEY_OVERLAY);
    }
    for (unsigned slot = 1; slot < DISK_SLOT_COUNT; slot++) {
        if (keys->origins.of_slot[slot].size > 0) {
            script_add_origin_key(script, slot, keys->origins.of_slot[slot]);
        }
    }
}

static void script_remove_key(struct qmp_script *script, const char *id)
{
    qmp_script_add_cleanup(script, "object-del", qmp_arguments_of("id", id));
}

/* If `keys` is NULL, this removes all that QEMU could have. */
static void script_remove_keys(struct qmp_script *script, const struct vm_keys *keys)
{
    script_remove_key(script, "key-base");
    script_remove_key(script, "key-overlay");
    for (unsigned slot = 1; slot < DISK_SLOT_COUNT; slot++) {
        if (!keys || keys->origins.of_slot[slot].size > 0) {
            script_remove_key(script, origin_key_id(slot).text);
        }
    }
}

void vm_script_lend_keys(struct vm_handle *vm, struct qmp_script *script,
                         const struct vm_keys *keys)
{
    /* QEMU refuses an object that it already has. */
    if (vm->may_have_keys) {
        script_remove_keys(script, keys);
    }
    vm->may_have_keys = true;
    script_add_keys(script, keys);
}

void vm_script_take_back_keys(struct qmp_script *script)
{
    script_remove_keys(script, NULL);
}

/* --- disks --- */

/* Not every file system takes O_DIRECT. */
static bool set_direct(int fd)
{
    const int flags = fcntl(fd, F_GETFL);

    return flags >= 0 && fcntl(fd, F_SETFL, flags | O_DIRECT) == 0;
}

bool vm_disk_is_direct(int fd)
{
    const int flags = fcntl(fd, F_GETFL);

    return set_direct(fd) && fcntl(fd, F_SETFL, flags) == 0;
}

/* The file, then the format on it. `backing` NULL: it rests on nothing. `writer` is the machine
 * that writes to it; NULL: it is read-only. */
static void script_add_image(struct qmp_script *script, const char *name, int fd, unsigned fd_set,
                             unsigned slot, const char *key, const char *backing,
                             const struct guest_machine *writer)
{
    const bool writable = writer != NULL;
    struct qmp_arguments *arguments = qmp_arguments_new();

    qmp_script_add_fd(script, fd, fd_set, slot);
    qmp_arguments_format(arguments, "node-name", "%s-file", name);
    qmp_arguments_string(arguments, "driver", "file");
    qmp_arguments_format(arguments, "filename", "/dev/fdset/%u", fd_set);
    /* Who has the image is decided by the coordinator; locks would only tie the two ends of a
     * migration to one another. */
    qmp_arguments_string(arguments, "locking", "off");
    qmp_arguments_flag(arguments, "read-only", !writable);
    qmp_arguments_flag(arguments, "auto-read-only", false);
    /* The two ends of a migration share the file, and not their page caches: what one has written
     * the other would read too late. Nobody else writes to a base, and it lies in the cache since
     * its digest was computed. The flag stays on the descriptor: QEMU 10 takes one from a set only
     * if its O_DIRECT agrees with this option. */
    qmp_arguments_flag(arguments, "cache.direct", writable && set_direct(fd));
    if (writer) {
        drive_add_discard(arguments, writer);
    }
    qmp_script_add(script, "blockdev-add", arguments);

    arguments = qmp_arguments_of("node-name", name);
    qmp_arguments_string(arguments, "driver", "qcow2");
    qmp_arguments_format(arguments, "file", "%s-file", name);
    qmp_arguments_flag(arguments, "read-only", !writable);
    qmp_arguments_string(arguments, "encrypt.format", "luks");
    qmp_arguments_string(arguments, "encrypt.key-secret", key);
    if (backing) {
        qmp_arguments_string(arguments, "backing", backing);
    } else {
        qmp_arguments_null(arguments, "backing");
    }
    if (writer) {
        drive_add_discard(arguments, writer);
    }
    qmp_script_add(script, "blockdev-add", arguments);
}

void vm_plug_disk(struct vm_handle *vm, const struct guest_machine *machine, int base_fd,
                  int overlay_fd, const struct vm_keys *keys, vm_on_done on_done, void *argument)
{
    const bool has_store = keys->overlay.size == 0;
    OWN(qmp_script) struct qmp_script *script = NULL;

    if (vm->script || vm->may_reset) {
        vm_refuse(vm, STATUS_BUSY, on_done, argument);
        return;
    }
    script = qmp_script_new(VM_COMMAND_TIMEOUT_MS);
    script_add_keys(script, keys);
    script_add_image(script, drive_base_name(0).text, base_fd, FD_SET_IMAGE_BASE, SLOT_IMAGE_BASE,
                     "key-base", NULL, NULL);
    if (has_store) {
        drive_script_open(script, machine, 0, overlay_fd, true);
    } else {
        script_add_image(script, "overlay", overlay_fd, FD_SET_IMAGE_OVERLAY, SLOT_IMAGE_OVERLAY,
                         "key-overlay", drive_base_name(0).text, machine);
    }
    if (vm->has_rescue_disk) {
        drive_script_plug_second(script, machine, 0, RESCUE_BOOT_DISK_SERIAL);
    }
    drive_script_plug_first(script, machine, vm->has_rescue_disk ? DRIVE_SLOT_RESCUE : 0, has_store,
                            vm->has_second_disks);
    script_remove_keys(script, keys);
    vm_run_script(vm, TAKE(script), on_done, argument);
}

static void disk_script_done(void *argument, enum status status, const char *error)
{
    const struct question question = question_take(argument);

    if (question.on_done) {
        question.on_done(question.argument, status, error);
    }
}

static void disk_script_run(struct vm_handle *vm, struct qmp_script *script, vm_on_done on_done,
                            void *argument)
{
    struct question *question = question_new(vm, argument);

    question->on_done = on_done;
    question->script = script;
    qmp_script_run(script, vm->qmp, disk_script_done, question);
}

/* With what an agent may have left that ended in the middle of opening it. */
static void script_close_second(struct qmp_script *script, unsigned slot)
{
    drive_script_close(script, slot);
    script_remove_key(script, origin_key_id(slot).text);
    qmp_script_remove_fds(script, FD_SET_IMAGE_ORIGIN + slot);
}

void vm_open_second_disk(struct vm_handle *vm, const struct guest_machine *machine, unsigned slot,
                         int fd, int origin_fd, struct view origin_key, vm_on_done on_done,
                         void *argument)
{
    OWN(qmp_script) struct qmp_script *script = qmp_script_new(VM_COMMAND_TIMEOUT_MS);

    script_close_second(script, slot);
    if (origin_key.size > 0) {
        script_add_origin_key(script, slot, origin_key);
        script_add_image(script, drive_base_name(slot).text, origin_fd, FD_SET_IMAGE_ORIGIN + slot,
                         SLOT_IMAGE_BASE, origin_key_id(slot).text, NULL, NULL);
        script_remove_key(script, origin_key_id(slot).text);
    }
    drive_script_open(script, machine, slot, fd, origin_key.size > 0);
    disk_script_run(vm, TAKE(script), on_done, argument);
}

void vm_open_rescue_disk(struct vm_handle *vm, const struct guest_machine *machine, int fd,
                         int image_fd, struct view image_key, vm_on_done on_done, void *argument)
{
    vm->has_rescue_disk = true;
    vm_open_second_disk(vm, machine, DRIVE_SLOT_RESCUE, fd, image_fd, image_key, on_done, argument);
}

void vm_unplug_second_disk(struct vm_handle *vm, unsigned slot)
{
    qmp_execute(vm->qmp, "device_del", qmp_arguments_of("id", drive_device_id(slot).text), -1,
                VM_COMMAND_TIMEOUT_MS, NULL, NULL);
}

void vm_close_second_disk(struct vm_handle *vm, unsigned slot, vm_on_done on_done, void *argument)
{
    struct qmp_script *script = qmp_script_new(VM_COMMAND_TIMEOUT_MS);

    script_close_second(script, slot);
    disk_script_run(vm, script, on_done, argument);
}

void vm_plug_second_disk(struct vm_handle *vm, const struct guest_machine *machine, unsigned slot,
                         const char *name, vm_on_done on_done, void *argument)
{
    struct qmp_script *script = qmp_script_new(VM_COMMAND_TIMEOUT_MS);

    vm->has_second_disks = true;
    drive_script_plug_second(script, machine, slot, name);
    disk_script_run(vm, script, on_done, argument);
}

void vm_run(struct vm_handle *vm, const struct vm_keys *keys, vm_on_done on_done, void *argument)
{
    OWN(qmp_script) struct qmp_script *script = NULL;

    if (vm->script || vm->may_reset) {
        vm_refuse(vm, STATUS_BUSY, on_done, argument);
        return;
    }
    script = qmp_script_new(VM_COMMAND_TIMEOUT_MS);
    if (keys) {
        vm_script_lend_keys(vm, script, keys);
    }
    qmp_script_add(script, "cont", NULL);
    vm->may_reset = true;
    if (vm->may_have_keys) {
        script_remove_keys(script, keys);
    }
    vm_run_script(vm, TAKE(script), on_done, argument);
}

/* --- questions --- */

void vm_retry_disk(struct vm_handle *vm)
{
    qmp_execute(vm->qmp, "cont", NULL, -1, VM_COMMAND_TIMEOUT_MS, NULL, NULL);
}

/* A disk that the guest has ejected is not in the list at all. */
static void disks_answer(void *argument, const struct qmp_reply *reply)
{
    const struct question question = question_take(argument);
    const size_t count = reply->status == STATUS_OK ? qmp_value_count(reply->value, "") : 0;

    for (size_t i = 0; i < count; i++) {
        if (!qmp_value_string(qmp_value_item(reply->value, "", i), "inserted.node-name")) {
            question.on_done(question.argument, STATUS_IO, "QEMU could not open it again");
            return;
        }
    }
}

void vm_check_disks(struct vm_handle *vm, vm_on_done on_lost, void *argument)
{
    struct question *question = question_new(vm, argument);

    question->on_done = on_lost;
    qmp_execute(vm->qmp, "query-block", NULL, -1, VM_COMMAND_TIMEOUT_MS, disks_answer, question);
}

static void resize_answer(void *argument, const struct qmp_reply *reply)
{
    const struct question question = question_take(argument);

    question.on_size(question.argument, reply->status, reply->error, question.size);
}

/* Of the answer to query-block; 0: the disk is not in it. */
static uint64_t disk_size_of(const struct qmp_value *drives, unsigned slot)
{
    for (size_t i = 0; i < qmp_value_count(drives, ""); i++) {
        const struct qmp_value *drive = qmp_value_item(drives, "", i);
        const char *name = qmp_value_string(drive, "inserted.node-name");
        int64_t size;

        if (name && strcmp(name, drive_name(slot).text) == 0 &&
            qmp_value_number(drive, "inserted.image.virtual-size", &size) && size > 0) {
            return (uint64_t)size;
        }
    }
    return 0;
}

/* QEMU would cut a disk short as readily as it makes one longer. */
static void drives_answer(void *argument, const struct qmp_reply *reply)
{
    struct question *question = argument;
    const uint64_t size =
        reply->status == STATUS_OK ? disk_size_of(reply->value, question->slot) : 0;
    struct qmp_arguments *arguments;

    if (reply->status == STATUS_OK && size == 0) {
        resize_answer(question, &(struct qmp_reply){STATUS_NOT_FOUND, "QEMU has no disk", NULL});
    } else if (reply->status != STATUS_OK || size >= question->size) {
        question->size = size;
        resize_answer(question, reply);
    } else {
        arguments = qmp_arguments_of("node-name", drive_name(question->slot).text);
        qmp_arguments_number(arguments, "size", (int64_t)question->size);
        qmp_execute(question->vm->qmp, "block_resize", arguments, -1, VM_COMMAND_TIMEOUT_MS,
                    resize_answer, question);
    }
}

void vm_grow_disk(struct vm_handle *vm, unsigned slot, uint64_t size,
                  void (*on_size)(void *argument, enum status status, const char *error,
                                  uint64_t size),
                  void *argument)
{
    struct question *question = question_new(vm, argument);

    question->on_size = on_size;
    question->slot = slot;
    question->size = size;
    qmp_execute(vm->qmp, "query-block", NULL, -1, VM_COMMAND_TIMEOUT_MS, drives_answer, question);
}
