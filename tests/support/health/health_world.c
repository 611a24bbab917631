#include "tests/support/health/health_world.h"

#include "lib/base/text.h"
#include "lib/daemon/file.h"
#include "lib/profile/profile_maker.h"
#include "lib/transport/timer.h"
#include "nodeagent/helpers/monitor/monitor_server.h"
#include "nodeagent/launcher/agent_config.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static const struct scope scope = {.epoch = 1};
static const char vm_key[] = "0123456789abcdef0123456789abcdef";

static enum status identity_tell(void *argument, struct registrant_identity *ret_identity)
{
    const struct health_world *health = argument;

    *ret_identity = (struct registrant_identity){
        .registration_id = NODE_REGISTRATION, .scope = scope, .tk_sign = health->tk_sign};
    return STATUS_OK;
}

static enum status answer_take(void *argument, Tccp__NodeMessageKind kind, struct view payload)
{
    struct health_world *health = argument;

    assert_int_equal(kind, TCCP__NODE_MESSAGE_KIND__HEALTH_MEASUREMENT);
    health->is_answered = true;
    health->answer_count++;
    bytes_free(&health->answer);
    return bytes_copy(payload, &health->answer);
}

static void on_event(void *argument, const char *name, UNUSED const struct qmp_value *data)
{
    struct health_world *health = argument;
    const bool is_hidden = health_checker_on_event(health->checker, name);

    health->was_reset |= strcmp(name, "RESET") == 0;
    if (strcmp(name, "STOP") == 0) {
        ++*(is_hidden ? &health->hidden_stop_count : &health->stop_count);
    }
}

static void service_open(struct health_world *health)
{
    struct world *world = health->world;

    health->service = health_service_new(&(struct health_service_config){
        &world->loop, &health->uplink, world->node.client, health->image_jobs});
}

int health_world_open(void **state)
{
    struct health_world *health = calloc(1, sizeof *health);
    struct image_cache_config images = {.size_max = 1 << 30, .download.networks = ""};
    char cache[96];

    assert_int_equal(world_open(state), 0);
    assert_int_equal(setenv(AGENT_HEALTH_ENVIRONMENT, "2", 1), 0);
    health->world = *state;
    health->manifest.vcpu_count = 1;
    health->manifest.memory_size = 96 * IMAGE_MEMORY_UNIT;
    assert_ok(private_key_generate(KEY_ECDSA_P256, &health->tk_sign));
    health->uplink =
        (struct uplink){.identity = identity_tell, .send = answer_take, .argument = health};
    (void)snprintf(cache, sizeof cache, "%s/cache", health->world->files.folder);
    images.folder = cache;
    assert_ok(image_jobs_open(&health->world->loop, &images, &health->image_jobs));
    service_open(health);
    *state = health;
    return 0;
}

static void agent_end(struct health_world *health)
{
    health->uplink.is_closing = true;
    health->world->vm.on_event = NULL;
    health_checker_free(TAKE(health->checker));
    health_service_free(TAKE(health->service));
    health->uplink.is_closing = false;
}

int health_world_close(void **state)
{
    struct health_world *health = *state;
    struct world *world = health->world;
    char command[256];

    agent_end(health);
    /* The launcher's end would wait for the guest to shut down. */
    (void)node_ask(&world->node, LAUNCHER_DESTROY, &world->vm_id);
    image_jobs_close(health->image_jobs);
    private_key_free(health->tk_sign);
    bytes_free(&health->answer);
    health_measurement_free(&health->measurement);
    (void)snprintf(command, sizeof command, "cd %s && rm -rf cache %s", world->files.folder,
                   hex_digest(&health->published).text);
    assert_int_equal(system(command), 0);
    free(health);
    *state = world;
    return world_close(state);
}

static struct digest publish(struct health_world *health, struct view profile)
{
    char path[160];

    health->published = sha256(profile);
    (void)snprintf(path, sizeof path, "%s/%s", health->world->files.folder,
                   hex_digest(&health->published).text);
    assert_ok(file_replace(path, profile));
    return health->published;
}

void health_world_publish(struct health_world *health, struct view profile)
{
    health->manifest.kernel_profile = publish(health, profile);
}

struct added_profile health_world_add(struct health_world *health, struct view profile)
{
    const struct digest digest = publish(health, profile);
    OWN(secret) struct secret box_key = {0};

    assert_ok(vm_box_key(view_string(vm_key), BOX_HEALTH, &health->world->vm_id, &box_key));
    return (struct added_profile){digest, health_profile_mac(secret_view(&box_key), &digest)};
}

void health_world_publish_kernel(struct health_world *health)
{
    const struct view kernel = monitor_map(health->world->files.kernel_fd);
    OWN(bytes) struct bytes profile = {0};
    struct refusal refusal;

    assert_ok(kernel_profile_make(kernel, &profile, &refusal));
    (void)munmap((void *)(uintptr_t)kernel.data, kernel.size);
    health_world_publish(health, bytes_view(&profile));
}

/* As after an order and a grant. */
static void agent_begin(struct health_world *health)
{
    static const uint8_t nonce[AEAD_NONCE_SIZE];
    static const struct startup_measurement startup = {.disk = {{1}}, .configuration = {{2}}};
    struct world *world = health->world;
    struct guest_setup setup = {0};
    struct ordered_guest guest = {.request.guest = &setup};
    struct launch_order order = {.manifest = health->manifest, .guest = &guest};
    OWN(secret) struct secret box_key = {0};

    health->record = record_new(&world->vm_id, 1, NODE_REGISTRATION);
    health->record.state = RECORD_RUNNING;
    health->record.applying_generation = health->record.granted_generation = 1;
    health->qemu = (struct qemu_session){world->vm.vm, true};
    health->vm = (struct checked_vm){&health->record, &health->qemu, &startup};
    (void)snprintf(order.image_location, sizeof order.image_location, "%s", world->files.folder);
    assert_ok(vm_box_key(view_string(vm_key), BOX_IMAGE_KEY, &world->vm_id, &box_key));
    assert_ok(vm_box_seal(secret_view(&box_key), nonce, world->files.keys.base, &setup.image_key));
    health->checker = health_checker_new(health->service, &health->vm, &order, view_string(vm_key));
    bytes_free(&setup.image_key);
    world->vm.on_event = on_event;
    world->vm.argument = health;
}

void health_world_run(struct health_world *health, const struct guest_plan *plan)
{
    struct world *world = health->world;
    int fds[LAUNCHER_FDS_MAX], volume;
    struct launcher_request request = node_guest_request(&world->files, plan, fds, &volume);

    request.vm = world->vm_id;
    request.machine.vcpus = (uint16_t)health->manifest.vcpu_count;
    request.machine.memory_mib = (uint32_t)(health->manifest.memory_size / IMAGE_MEMORY_UNIT);
    health->manifest.platform = plan->platform;
    guest_files_renew_overlay(&world->files);
    assert_ok(node_request(&world->node, &request, fds));
    (void)close(volume);
    node_vm_open(&world->vm, &world->node, &world->vm_id, world->node.reply_fds, QMP_FRESH);
    world->has_vm = true;
    assert_ok(node_vm_attach(&world->vm, &request.machine, &world->files));
    assert_ok(world_grant(world, 1, WORLD_LONG_MS));
    assert_ok(node_vm_run(&world->vm, NULL));
    agent_begin(health);
}

void health_world_replace_agent(struct health_world *health)
{
    agent_end(health);
    world_replace_agent(health->world);
    service_open(health);
    agent_begin(health);
}

struct health_order health_world_order(struct health_world *health, enum health_property property)
{
    struct health_order order = {
        .vm = health->world->vm_id, .generation = 1, .registration = NODE_REGISTRATION};

    health->order_count++;
    order.wants[property] = true;
    order.nonce = sha256((struct view){(const uint8_t *)&health->order_count, sizeof(unsigned)});
    return order;
}

void health_world_send(struct health_world *health, const struct health_order *order)
{
    OWN(bytes) struct bytes message = {0};
    struct registrant_identity identity;
    struct health_order accepted;

    assert_ok(health_order_make(order, &message));
    assert_ok(identity_tell(health, &identity));
    health->is_answered = false;
    if (health_order_accept(bytes_view(&message), &identity, &accepted)) {
        const bool is_here = digest_equal(&accepted.vm, &health->record.vm);

        health_service_answer(health->service, &accepted, is_here ? &health->vm : NULL,
                              is_here ? health->checker : NULL);
    }
}

const struct health_measured *health_world_await(struct health_world *health,
                                                 const struct health_order *order,
                                                 enum health_property property)
{
    OWN(public_key) struct public_key *tk_sign = NULL;
    struct refusal refusal;

    loop_wait(&health->world->loop, &health->is_answered, GUEST_PATIENCE_MS);
    health->is_answered = false;
    health_measurement_free(&health->measurement);
    assert_ok(private_key_public(health->tk_sign, &tk_sign));
    assert_ok(health_measurement_check(bytes_view(&health->answer), order, &scope, tk_sign,
                                       &health->measurement, &refusal));
    return &health->measurement.readings[property];
}

const struct health_measured *health_world_measure(struct health_world *health,
                                                   enum health_property property)
{
    const struct health_order order = health_world_order(health, property);

    health_world_send(health, &order);
    return health_world_await(health, &order, property);
}

const struct health_measured *health_world_await_boot(struct health_world *health)
{
    const uint64_t until_ms = time_boot_ms() + GUEST_PATIENCE_MS;

    for (;;) {
        const struct health_measured *reading = health_world_measure(health, PROPERTY_RUNTIME);

        if (strcmp(reading->findings.text, "booting") != 0) {
            return reading;
        }
        assert_true(time_boot_ms() < until_ms);
        node_vm_read_socket(&health->world->vm);
        loop_run_for(&health->world->loop, 50);
    }
}

pid_t health_world_monitor(const struct health_world *health)
{
    char command[64];
    FILE *output;
    int pid = 0;

    (void)snprintf(command, sizeof command, "pgrep -nxP %d tccp-monitor",
                   (int)health->world->node.launcher);
    output = popen(command, "r");
    assert_non_null(output);
    (void)!fscanf(output, "%d", &pid);
    (void)pclose(output);
    return pid;
}
