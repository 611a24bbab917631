#include "tests/support/vm/agent_world.h"

#include "lib/base/descriptor.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/image/image_copy.h"
#include "lib/image/luks_image.h"
#include "lib/protocol/disk/second_disk_message.h"
#include "lib/protocol/share/share_keys.h"
#include "lib/protocol/vm/boot_data.h"
#include "lib/protocol/vm/vm_keys.h"
#include "lib/transport/timer.h"
#include "nodeagent/launcher/agent_config.h"
#include "nodeagent/launcher/channel.h"
#include "nodeagent/storage/directory_driver.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

enum { TICK_MS = 5, AGAIN_MS = 100, PATIENCE_MS = 180000 };
enum { PATH_CONFIG, PATH_OVERLAYS, PATH_CACHE, PATH_DISKS };

int agent_world_uid_first = 722000;

static const char passphrase[VM_PASSPHRASE_SIZE + 1] =
    "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

/* Turns the loop until it holds; `again` is done at first, and every AGAIN_MS. */
#define WAIT(world, condition, again)                                                              \
    for (unsigned waited_ms = 0; !(condition); waited_ms += TICK_MS) {                             \
        assert_true(waited_ms < PATIENCE_MS);                                                      \
        if (waited_ms % AGAIN_MS == 0) {                                                           \
            again;                                                                                 \
        }                                                                                          \
        loop_run_for(&(world)->loop, TICK_MS);                                                     \
    }

/* --- the agent --- */

static enum status identity(void *argument, struct registrant_identity *ret_identity)
{
    const struct agent_world *world = argument;

    *ret_identity = (struct registrant_identity){
        .registration_id = world->registration,
        .scope = world->vm->scope,
        .ek_name = view_string("n"),
        .tc_sign = private_key_spki(world->perimeter->tc_sign),
        .ca_certificate = bytes_view(&world->ca_certificate),
        .tk_sign = world->vm->tk_sign,
        .tk_kem = world->vm->tk_kem,
        .renewed_ms = time_boot_ms(),
    };
    return STATUS_OK;
}

static enum status take(void *argument, Tccp__NodeMessageKind kind, struct view payload)
{
    struct agent_world *world = argument;

    world->has_inventory |= kind == TCCP__NODE_MESSAGE_KIND__VM_INVENTORY;
    world->runs |= kind == TCCP__NODE_MESSAGE_KIND__LAUNCHED;
    world->evidence_count += kind == TCCP__NODE_MESSAGE_KIND__SHARE_EVIDENCE;
    world->health_answer_count += kind == TCCP__NODE_MESSAGE_KIND__HEALTH_MEASUREMENT;
    if (kind == TCCP__NODE_MESSAGE_KIND__VM_REPORT && world->report_count < AGENT_REPORTS_MAX) {
        world->reports[world->report_count++] =
            tccp__vm_report__unpack(NULL, payload.size, payload.data);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__GUEST_STATUS) {
        tccp__guest_status__free_unpacked(world->status, NULL);
        world->status = tccp__guest_status__unpack(NULL, payload.size, payload.data);
    } else if (kind == TCCP__NODE_MESSAGE_KIND__SHARE_ASK) {
        assert_ok(share_ask_parse(payload, &world->asked));
    }
    return STATUS_OK;
}

static void reports_drop(struct agent_world *world)
{
    while (world->report_count > 0) {
        tccp__vm_report__free_unpacked(world->reports[--world->report_count], NULL);
    }
    tccp__guest_status__free_unpacked(TAKE(world->status), NULL);
}

static void agent_start(struct agent_world *world)
{
    const struct vms_config config = {
        .loop = &world->loop,
        .host = world->host,
        .launcher_fd = fcntl(world->channel, F_DUPFD_CLOEXEC, 0),
        .port_fd = world->card_count > 0 ? world->port[0] : -1,
        .folder = world->paths[PATH_OVERLAYS],
        .images = {.folder = world->paths[PATH_CACHE], .download.networks = ""},
        .local_storage = &world->storage,
        .storage_name = "",
        .callbacks = {identity, take, NULL},
        .argument = world,
    };
    char error[256];

    world->storage = storage_of_directory(world->paths[PATH_DISKS], NULL);
    world->registration++;
    world->has_inventory = false;
    assert_ok(vms_open(&config, &world->vms, error));
    vms_registered(world->vms);
    WAIT(world, world->has_inventory, (void)0)
}

static void ca_make(struct agent_world *world)
{
    const struct perimeter_test *perimeter = world->perimeter;
    const uint64_t now_s = time_wall_s(), epoch = world->vm->scope.epoch;
    OWN(bytes) struct bytes document = perimeter_test_endorsement_at(perimeter, epoch, now_s);
    OWN(bytes) struct bytes extension = {0};
    Tccp__PerimeterBundle bundle = TCCP__PERIMETER_BUNDLE__INIT;

    bundle.root = protobuf_data(bytes_view(&perimeter->root_bytes));
    bundle.endorsement =
        perimeter_test_signed(perimeter, DOCUMENT_ENDORSEMENT, epoch, bytes_view(&document), 3);
    assert_ok(cluster_trust_extension(&bundle, &extension));
    assert_ok(certificate_make_authority(perimeter->tc_sign, bytes_view(&extension), now_s - 3600,
                                         now_s + 3600, &world->ca_certificate));
    tccp__signed_document__free_unpacked(bundle.endorsement, NULL);
}

static void launcher_start(struct agent_world *world)
{
    const char *build = getenv("TOP_BUILDDIR"), *config = world->paths[PATH_CONFIG];
    char id[PERIMETER_ID_TEXT_SIZE], program[600];
    FILE *file = fopen(config, "we");

    assert_non_null(file);
    node_listen(&world->node, &world->loop, (unsigned)agent_world_uid_first);
    (void)snprintf(program, sizeof program, "%d", GUEST_VERSION_LATEST);
    assert_int_equal(setenv(AGENT_VERSION_ENVIRONMENT, program, 1), 0);
    perimeter_id_print(&world->perimeter->root.id, id);
    (void)fprintf(file,
                  "perimeter = \"%s\"\nagent = {\"%s/tests/support/tools/agent_stub\", \"%s\"}\n"
                  "agent-config = \"%s\"\nagent-user = \"root\"\nvm-uid-first = %d\n"
                  "memory-mib-max = 512\naccelerator = \"tcg\"\nlog-level = \"error\"\n",
                  id, build, world->node.socket_path, config, agent_world_uid_first);
    (void)fclose(file);
    (void)snprintf(program, sizeof program, "%s/nodeagent/launcher/tccp-launcher", build);
    world->node.launcher = fork();
    if (world->node.launcher == 0) {
        (void)execl(program, program, "--config", config, NULL);
        _exit(127);
    }
    world->channel = node_accept_channel(&world->node);
}

/* --- the VM --- */

/* Gives the file its name as a blob of the world's folder. */
static struct image_blob blob_of(const struct agent_world *world, const char *path)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC);
    struct image_blob blob;
    char command[800];

    assert_ok(image_digest(fd, &blob.digest, &blob.size));
    (void)close(fd);
    (void)snprintf(command, sizeof command, "cp %s %s/%s", path, world->folder,
                   hex_digest(&blob.digest).text);
    assert_int_equal(system(command), 0);
    return blob;
}

static void demo_kernel_add(const struct agent_world *world, struct image_manifest *manifest)
{
    const char *build = getenv("TOP_BUILDDIR");
    char text[1200];

    (void)snprintf(text, sizeof text, "%s/guest/build-guest %s/guest/demo", getenv("TOP_SRCDIR"),
                   build);
    assert_int_equal(system(text), 0);
    (void)snprintf(text, sizeof text, "%s/guest/demo/kernel", build);
    manifest->kernel = blob_of(world, text);
    (void)snprintf(text, sizeof text, "%s/guest/demo/initrd", build);
    manifest->initrd = blob_of(world, text);
    strcpy(manifest->command_line, "console=ttyS0 quiet no_timer_check tccp.quiet");
    manifest->memory_size = 96 << 20;
}

void agent_world_sign_request(struct agent_world *world, const char *user_data, bool has_share)
{
    const struct vm_fixture *vm = world->vm;
    const struct boot_data data = {.host_name = view_string("web"),
                                   .user_data = view_string(user_data),
                                   .preshared_key = world->preshared_key};
    OWN(guest_setup) struct guest_setup *setup = calloc(1, sizeof *setup);
    OWN(bytes) struct bytes boot_data = {0}, policy = {0};
    struct launch_policy closed = vm->policy;
    struct guest_secrets secrets = {.vm = vm->vm,
                                    .nonce = VIEW_OF_ARRAY(vm->nonce),
                                    .key = VIEW_OF_ARRAY(vm->key),
                                    .image_key = view_string(passphrase),
                                    .owner_count = 1,
                                    .owners = {vm->cust_public}};

    assert_non_null(setup);
    *setup =
        (struct guest_setup){.allow = "tcp/22", .disk_size = AGENT_DISK_SIZE, .disk_lasts = true};
    setup->network_count = world->card_count;
    memcpy(setup->networks[0], world->card.network, sizeof world->card.network);
    assert_ok(boot_data_build(&data, &boot_data));
    secrets.boot_data = bytes_view(&boot_data);
    assert_ok(
        guest_setup_seal(setup, &secrets, &vm->scope, &(struct guest_entropy){.envelopes = {{1}}}));
    if (has_share) {
        closed.health.host_traits = 1U << TRAIT_HOST_PROFILE;
        assert_ok(launch_policy_build(&closed, &policy));
        assert_ok(share_seal(
            setup, &secrets,
            &(struct share_offer){vm->scope.perimeter_id, vm->peer_public, bytes_view(&policy)},
            vm_entropy));
    }
    secret_free(&world->part);
    assert_ok(share_ticket_key(setup, secrets.key, &vm->vm, &world->part));
    bytes_free(&world->request);
    assert_ok(launch_request_make(
        &(struct launch_request_content){"web", bytes_view(&vm->manifest_bytes),
                                         bytes_view(&vm->manifest_signature), view_string("ticket"),
                                         world->folder, setup},
        &vm->scope, &vm->by_customer, &world->request));
}

void agent_world_choose_vm(struct agent_world *world, enum board_type board, const char *user_data)
{
    struct vm_fixture *vm = world->vm;

    vm->manifest = (struct image_manifest){.disk = vm->manifest.disk,
                                           .vcpu_count = 1,
                                           .memory_size = 16 << 20,
                                           .platform.board = board};
    if (user_data) {
        demo_kernel_add(world, &vm->manifest);
    }
    bytes_free(&vm->manifest_bytes);
    bytes_free(&vm->manifest_signature);
    assert_ok(image_manifest_build(&vm->manifest, &vm->manifest_bytes));
    assert_ok(image_manifest_sign(bytes_view(&vm->manifest_bytes), &vm->scope.perimeter_id,
                                  &vm->by_customer, &vm->manifest_signature));
    vm->image = image_manifest_digest(bytes_view(&vm->manifest_bytes));
    vm->vm = vm_id_make(&vm->scope.perimeter_id, public_key_spki(vm->cust_public),
                        VIEW_OF_ARRAY(vm->nonce), &vm->image);
    agent_world_sign_request(world, user_data ? user_data : "", false);
}

void agent_world_join(struct agent_world *world, const char *network)
{
    struct vm_fixture *vm = world->vm;

    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, world->port), 0);
    world->card_count = 1;
    world->card = (struct guest_card){.network = "lan", .mac = {2, 0, 1, 0, 0, 1}};
    assert_true(ip_prefix_parse(view_string("10.9.0.10/24"), &world->card.ip4.own));
    (void)snprintf(vm->policy.private_network, sizeof vm->policy.private_network, "%s", network);
}

void agent_world_require_share(struct agent_world *world)
{
    char error[HOST_ERROR_SIZE];

    swtpm_new(world->folder, "tpm", "p256", &world->swtpm);
    assert_ok(host_open(&(struct host_config){.loop = &world->loop, .tcti = world->swtpm.tcti},
                        &world->host, error));
    assert_ok(share_derive(VIEW_OF_ARRAY(world->vm->key), &world->vm->vm, &world->share));
    world->format = GUEST_VERSION_LATEST;
    agent_world_sign_request(world, "", true);
    agent_world_restart_agent(world);
}

void agent_world_release(struct agent_world *world, struct view share)
{
    const struct vm_fixture *vm = world->vm;
    const struct share_vms vms = {1, {vm->vm}};
    const uint8_t nonce = (uint8_t)world->evidence_count;
    OWN(bytes) struct bytes challenge = share_sender_challenge(nonce, &vms);
    OWN(bytes)
    struct bytes release = share_sender_release(
        nonce, &vms, share, world->host, &vm->scope.perimeter_id, VIEW_OF_ARRAY(vm->tk_point));

    assert_true(
        vms_message(world->vms, TCCP__NODE_MESSAGE_KIND__SHARE_CHALLENGE, bytes_view(&challenge)));
    WAIT(world, world->evidence_count > nonce, (void)0)
    assert_true(
        vms_message(world->vms, TCCP__NODE_MESSAGE_KIND__SHARE_RELEASE, bytes_view(&release)));
}

int agent_world_open(void **state)
{
    static const char *const names[] = {"launcher.conf", "overlays", "cache", "disks"};
    struct agent_world *world = calloc(1, sizeof *world);
    struct refusal refusal;
    char image[64];

    assert_non_null(world);
    (void)vm_set_up(state);
    world->vm = *state;
    *state = world;
    strcpy(world->folder, "/tmp/tccp-agent-XXXXXX");
    assert_non_null(mkdtemp(world->folder));
    for (size_t i = 0; i < ARRAY_SIZE(names); i++) {
        (void)snprintf(image, sizeof image, "%s/%s", world->folder, names[i]);
        memcpy(world->paths[i], image, sizeof image);
    }
    assert_int_equal(uv_loop_init(&world->loop), 0);
    world->perimeter = perimeter_test_new();
    world->vm->scope.perimeter_id = world->perimeter->root.id;
    world->first.size = AGENT_DISK_SIZE;
    ca_make(world);
    assert_int_equal(mkdir(world->paths[PATH_DISKS], 0700), 0);
    (void)snprintf(image, sizeof image, "%s/image", world->folder);
    assert_ok(luks_image_create(image, AGENT_DISK_SIZE, view_string(passphrase), &refusal));
    world->vm->manifest.disk = blob_of(world, image);
    agent_world_choose_vm(world, BOARD_I440FX_7_2, NULL);
    launcher_start(world);
    agent_start(world);
    return 0;
}

int agent_world_close(void **state)
{
    struct agent_world *world = *state;
    Tccp__VmCommand destroy = TCCP__VM_COMMAND__INIT;
    char command[64];

    /* The launcher's end would wait for the guest to shut down. */
    destroy.action = TCCP__VM_ACTION__VM_ACTION_DESTROY;
    WAIT(world, !process_child_named(world->node.launcher, "qemu"),
         agent_world_command(world, destroy))
    vms_close(world->vms);
    if (world->host) {
        host_close(world->host);
        swtpm_free(&world->swtpm);
    }
    secret_free(&world->share);
    secret_free(&world->part);
    fd_close_all(world->port, 2 * world->card_count);
    (void)close(world->channel);
    node_close(&world->node);
    (void)uv_run(&world->loop, UV_RUN_DEFAULT);
    assert_int_equal(uv_loop_close(&world->loop), 0);
    (void)snprintf(command, sizeof command, "rm -r %s", world->folder);
    assert_int_equal(system(command), 0);
    reports_drop(world);
    tccp__vm_report__free_unpacked(world->taken, NULL);
    bytes_free(&world->ca_certificate);
    bytes_free(&world->request);
    perimeter_test_free(world->perimeter);
    *state = world->vm;
    free(world);
    return vm_tear_down(state);
}

/* --- the coordinator --- */

struct second_disk_order *agent_world_attach(struct agent_world *world, const char *name)
{
    struct second_disk_order *disk = &world->seconds.at[world->seconds.count++];
    const uint8_t nonce[AEAD_NONCE_SIZE] = {(uint8_t)world->seconds.count};
    OWN(secret) struct secret box_key = {0};
    OWN(bytes) struct bytes box = {0};

    *disk = (struct second_disk_order){.id = sha256(view_string(name)),
                                       .slot = world->seconds.count,
                                       .order.size = (1 + world->seconds.count) << 20,
                                       .opening = 1};
    (void)snprintf(disk->name, sizeof disk->name, "%s", name);
    assert_ok(vm_box_key(VIEW_OF_ARRAY(world->vm->key), BOX_DISK_KEY, &world->vm->vm, &box_key));
    assert_ok(disk_key_box_seal(secret_view(&box_key), &disk->id, name, (struct view){0},
                                digest_view(&disk->id), nonce, &box));
    memcpy(disk->key_box, box.data, sizeof disk->key_box);
    return disk;
}

static void state_commit(struct disk_state *state, const Tccp__DiskState *opened, uint64_t writer)
{
    assert_true(disk_state_of_message(opened, state));
    state->writer = writer;
    state->closed = false;
}

void agent_world_commit(struct second_disk_order *disk, const Tccp__DiskState *opened)
{
    state_commit(&disk->order.state, opened, disk->order.state.writer + 1);
    disk->opening = 0;
}

void agent_world_order(struct agent_world *world, enum order_purpose purpose)
{
    const struct vm_fixture *vm = world->vm;
    const struct signer tc_sign = signer_of_key(world->perimeter->tc_sign);
    const struct guest_order guest = {.request = bytes_view(&world->request),
                                      .card_count = world->card_count,
                                      .cards = {world->card},
                                      .allow = "tcp/22",
                                      .version = world->format,
                                      .disk = &world->first,
                                      .second_disks = world->seconds};
    struct order_content content = {
        .header = {.vm = vm->vm,
                   .node = "n",
                   .node_size = 1,
                   .registration = world->registration,
                   .generation = ++world->generation,
                   .image = vm->image,
                   .purpose = purpose},
        .nonce = VIEW_OF_ARRAY(vm->nonce),
        .key = world->false_key.size > 0 ? world->false_key : secret_view(&world->part),
        .policy = bytes_view(&vm->policy_bytes),
        .image_manifest = bytes_view(&vm->manifest_bytes),
        .image_location = world->folder,
        .guest = world->hides_request ? NULL : &guest,
    };
    OWN(bytes) struct bytes bytes = {0};

    if (purpose == ORDER_LAUNCH) {
        world->start_generation = world->generation;
    }
    content.header.start_generation = world->start_generation;
    world->runs = false;
    assert_ok(launch_order_make(&content, &vm->scope, VIEW_OF_ARRAY(vm->tk_point), &tc_sign,
                                vm_entropy, &bytes));
    assert_true(vms_message(world->vms, TCCP__NODE_MESSAGE_KIND__LAUNCH_ORDER, bytes_view(&bytes)));
}

void agent_world_command(struct agent_world *world, Tccp__VmCommand command)
{
    OWN(bytes) struct bytes bytes = {0};

    if (command.vm.len == 0) {
        command.vm = protobuf_data(digest_view(&world->vm->vm));
        command.generation = world->generation;
    }
    assert_ok(protobuf_pack(&command.base, 1 << 16, &bytes));
    assert_true(vms_message(world->vms, TCCP__NODE_MESSAGE_KIND__VM_COMMAND, bytes_view(&bytes)));
}

void agent_world_tell(struct agent_world *world)
{
    Tccp__VmCommand command = TCCP__VM_COMMAND__INIT;
    struct second_disk_orders_message seconds;
    struct disk_order_message first;

    command.action = TCCP__VM_ACTION__VM_ACTION_DISK;
    command.disk = disk_order_to_message(&world->first, &first);
    command.second_disks = second_disk_orders_to_message(&world->seconds, &seconds);
    command.n_second_disks = world->seconds.count;
    agent_world_command(world, command);
}

void agent_world_grant(struct agent_world *world)
{
    const struct signer tc_sign = signer_of_key(world->perimeter->tc_sign);
    const struct run_grant grant = {world->vm->vm, world->generation, world->registration,
                                    WORLD_LONG_MS, ON_LOST_LEASE_STOP};
    OWN(bytes) struct bytes bytes = {0};

    agent_world_tell(world);
    assert_ok(run_grant_make(&grant, &world->vm->scope, &tc_sign, &bytes));
    assert_true(vms_message(world->vms, TCCP__NODE_MESSAGE_KIND__RUN_GRANT, bytes_view(&bytes)));
}

static void assert_no_end(const Tccp__VmReport *report)
{
    if (report->event == TCCP__VM_EVENT__VM_EVENT_FAILED ||
        report->event == TCCP__VM_EVENT__VM_EVENT_ENDED) {
        fail_msg("it has ended: %s", report->detail);
    }
}

static bool lives(const struct agent_world *world)
{
    for (unsigned i = 0; i < world->report_count; i++) {
        assert_no_end(world->reports[i]);
    }
    return true;
}

const Tccp__VmReport *agent_world_expect(struct agent_world *world, Tccp__VmEvent event)
{
    for (;;) {
        WAIT(world, world->report_count > 0, (void)0)
        tccp__vm_report__free_unpacked(world->taken, NULL);
        world->taken = world->reports[0];
        memmove(world->reports, world->reports + 1,
                --world->report_count * sizeof(Tccp__VmReport *));
        if (world->taken->event == event) {
            return world->taken;
        }
        assert_no_end(world->taken);
    }
}

void agent_world_start(struct agent_world *world)
{
    agent_world_order(world, ORDER_LAUNCH);
    agent_world_finish_start(world);
}

void agent_world_finish_start(struct agent_world *world)
{
    const Tccp__VmReport *opened = agent_world_expect(world, TCCP__VM_EVENT__VM_EVENT_DISK_OPENED);

    state_commit(&world->first.state, opened->disk, world->generation);
    assert_int_equal(opened->n_second_disks, world->seconds.count);
    for (unsigned i = 0; i < world->seconds.count; i++) {
        agent_world_commit(&world->seconds.at[i], opened->second_disks[i]->state);
    }
    agent_world_grant(world);
    WAIT(world, lives(world) && world->runs, (void)0)
}

const Tccp__VmReport *agent_world_ended(struct agent_world *world)
{
    const Tccp__VmReport *ended = agent_world_expect(world, TCCP__VM_EVENT__VM_EVENT_ENDED);
    struct second_disk_states closed;

    assert_true(disk_state_of_message(ended->disk, &world->first.state));
    assert_true(second_disk_states_of_message(ended->second_disks, ended->n_second_disks, &closed));
    for (unsigned i = 0; i < world->seconds.count; i++) {
        struct second_disk_order *disk = &world->seconds.at[i];
        const struct disk_state *state = second_disk_state_of(&closed, &disk->id);

        ASSERT(state && state->closed && state->writer == disk->order.state.writer);
        disk->order.state = *state;
        disk->opening = state->writer + 1;
    }
    reports_drop(world);
    return ended;
}

void agent_world_stop(struct agent_world *world)
{
    Tccp__VmCommand stop = TCCP__VM_COMMAND__INIT;

    stop.action = TCCP__VM_ACTION__VM_ACTION_STOP;
    agent_world_command(world, stop);
    (void)agent_world_ended(world);
}

/* Discards what the launcher has sent, up to the answer with this tag. */
static bool is_answered(const struct agent_world *world, uint32_t tag)
{
    OWN(channel_message) struct channel_message message = {0};
    struct launcher_notice notice;

    assert_ok(channel_message_new(&message));
    while (channel_receive(world->channel, &message) == STATUS_OK) {
        channel_message_close_fds(&message);
        assert_ok(launcher_notice_parse((struct view){message.data, message.size}, &notice));
        if (notice.kind == LAUNCHER_ANSWER && notice.tag == tag) {
            return true;
        }
    }
    return false;
}

/* A real agent gets a new channel. These share one, so the next must not find the answers to the
 * last one's requests. The launcher answers in order. */
static void channel_drain(struct agent_world *world)
{
    const struct launcher_request request = {.kind = LAUNCHER_INSPECT, .tag = UINT32_MAX};
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(launcher_request_encode(&request, &bytes));
    assert_ok(channel_send(world->channel, bytes_view(&bytes), NULL, 0));
    WAIT(world, is_answered(world, request.tag), (void)0)
}

void agent_world_restart_agent(struct agent_world *world)
{
    vms_close(world->vms);
    channel_drain(world);
    reports_drop(world);
    agent_start(world);
}

void agent_world_replace_agent(struct agent_world *world)
{
    agent_world_restart_agent(world);
    agent_world_order(world, ORDER_READOPT);
    agent_world_grant(world);
}

static bool is_settled(const struct agent_world *world)
{
    const Tccp__GuestStatus *status = world->status;
    unsigned count = 0;

    for (size_t i = 0; status && i < status->n_second_disks; i++) {
        for (const struct second_disk_order *disk = world->seconds.at;
             disk < world->seconds.at + world->seconds.count; disk++) {
            count +=
                view_equal(protobuf_view(status->second_disks[i]->id), digest_view(&disk->id)) &&
                status->second_disks[i]->size == disk->order.size;
        }
    }
    return status && status->disk_size == world->first.size && count == world->seconds.count &&
           count == status->n_second_disks;
}

void agent_world_settle(struct agent_world *world)
{
    tccp__guest_status__free_unpacked(TAKE(world->status), NULL);
    WAIT(world, lives(world) && is_settled(world), agent_world_tell(world))
}

bool agent_world_has_files(const struct agent_world *world, const struct digest *disk)
{
    char path[160];

    (void)snprintf(path, sizeof path, "%s/%s", world->paths[PATH_DISKS], hex_digest(disk).text);
    return access(path, F_OK) == 0;
}
