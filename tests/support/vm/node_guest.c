#include "tests/support/vm/node_guest.h"

#include "lib/protocol/cloudinit/boot_volume.h"
#include "lib/protocol/image/image_manifest.h"

#include <fcntl.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

enum { TICK_MS = 10, MEMORY_MIB = 96, UEFI_MEMORY_MIB = 256 };

static int volume_make(const struct guest_plan *plan)
{
    const struct boot_volume_content content = {
        .key = view_string("0123456789abcdef0123456789abcdef"),
        .data = {.host_name = view_string("web"),
                 .user_data = view_string(plan->user_data ? plan->user_data : "tccp.shell")},
        .cards = plan->cards,
        .card_count = plan->card_count,
    };
    uint8_t *volume = calloc(1, BOOT_VOLUME_SIZE);
    int fd = memfd_create("volume", MFD_CLOEXEC | MFD_ALLOW_SEALING);

    assert_non_null(volume);
    assert_ok(boot_volume_make(&content, volume));
    assert_int_equal(write(fd, volume, BOOT_VOLUME_SIZE), BOOT_VOLUME_SIZE);
    assert_int_equal(
        fcntl(fd, F_ADD_SEALS, F_SEAL_SEAL | F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE), 0);
    free(volume);
    return fd;
}

struct launcher_request node_guest_request(const struct guest_files *files,
                                           const struct guest_plan *plan, int *ret_fds,
                                           int *ret_volume)
{
    static const struct image_manifest nothing;
    struct launcher_request request = {
        .kind = LAUNCHER_START,
        .generation = 1,
        .prepare_ms = 60000,
        .is_incoming = plan->is_incoming,
        .machine = guest_machine_with_setup(&nothing, plan->version, plan->cards, plan->card_count),
    };
    struct guest_machine *machine = &request.machine;

    machine->platform = plan->platform;
    machine->memory_mib = plan->platform.firmware == FIRMWARE_BIOS ? MEMORY_MIB : UEFI_MEMORY_MIB;
    machine->vcpus = 1;
    if (!plan->boots_from_disk) {
        machine->has_kernel = true;
        machine->command_line = bytes_view(&files->command_line);
        *ret_fds++ = files->kernel_fd;
        *ret_fds++ = files->initrd_fd;
    }
    *ret_fds++ = *ret_volume = volume_make(plan);
    for (unsigned i = 0; i < plan->card_count; i++) {
        *ret_fds++ = plan->taps[i];
    }
    return request;
}

void node_guest_start(struct node_vm *vm, struct node *node, const struct guest_files *files,
                      const struct digest *id, uint64_t generation, const struct guest_plan *plan)
{
    int fds[LAUNCHER_FDS_MAX], volume;
    struct launcher_request request = node_guest_request(files, plan, fds, &volume);

    request.vm = *id;
    request.generation = generation;
    assert_ok(node_request(node, &request, fds));
    (void)close(volume);
    node_vm_open(vm, node, id, node->reply_fds, QMP_FRESH);
    assert_ok(node_vm_attach(vm, &request.machine, files));
}

void world_run_guest(struct world *world, const struct guest_plan *plan)
{
    guest_files_renew_overlay(&world->files);
    node_guest_start(&world->vm, &world->node, &world->files, &world->vm_id, 1, plan);
    world->has_vm = true;
    assert_ok(world_grant(world, 1, WORLD_LONG_MS));
    assert_ok(node_vm_run(&world->vm, NULL));
}

void world_replace_agent(struct world *world)
{
    struct node *node = &world->node;

    node_vm_close(&world->vm);
    assert_int_equal(kill(process_child_named(node->launcher, "agent_stub"), SIGKILL), 0);
    node_accept_agent(node);
    assert_ok(node_ask(node, LAUNCHER_LIST, NULL));
    assert_int_equal(node->inventory_count, 1);
    node_vm_open(&world->vm, node, &world->vm_id, node->inventory_fds[0], QMP_RESUMED);
}

const char *node_guest_expect(struct node_vm *vm, const char *text)
{
    for (unsigned waited = 0; waited < GUEST_PATIENCE_MS; waited += TICK_MS) {
        const bool was_closed = vm->closed;
        const char *found;

        node_vm_read_socket(vm);
        found = memmem(vm->console + vm->console_seen, vm->console_size - vm->console_seen, text,
                       strlen(text));
        if (found) {
            vm->console_seen = (size_t)(found - vm->console) + strlen(text);
            return vm->console + vm->console_seen;
        }
        if (was_closed) {
            break;
        }
        loop_run_for(vm->node->loop, TICK_MS);
    }
    fail_msg("the guest never said \"%s\", but: %.1500s", text, vm->console + vm->console_seen);
    return NULL;
}

void node_guest_type(struct node_vm *vm, const char *line)
{
    assert_int_equal(write(vm->fds[VM_FD_CONSOLE], line, strlen(line)), strlen(line));
    assert_int_equal(write(vm->fds[VM_FD_CONSOLE], "\n", 1), 1);
}

static void on_reply(void *argument, const struct qmp_reply *reply)
{
    struct node_vm *vm = argument;

    vm->done = true;
    vm->status = reply->status;
}

void node_guest_command(struct node_vm *vm, const char *command, struct qmp_arguments *arguments)
{
    vm->done = false;
    qmp_execute(vm_qmp(vm->vm), command, arguments, -1, NODE_PATIENCE_MS, on_reply, vm);
    loop_wait(vm->node->loop, &vm->done, GUEST_PATIENCE_MS);
    assert_ok(vm->status);
}
