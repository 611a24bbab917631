/* The nodes' agents. Each has the real disk service and the real transfers, and routes the leader's
 * messages to them as nodeagent/vm/vms.c does. */
#include "lib/base/capability.h"
#include "lib/base/message.h"
#include "lib/daemon/worker.h"
#include "nodeagent/migration/disk_transfers.h"
#include "tests/simulation/storage/world.h"

enum { TICK_MS = 1000, THREAD_COUNT = 2, QUEUE_MAX = 256, MESSAGE_SIZE_MAX = 1 << 20 };

static struct agent agents[NODE_COUNT];

static enum status uplink_identify(void *argument, struct registrant_identity *ret_identity)
{
    const struct agent *agent = argument;

    *ret_identity = (struct registrant_identity){.registration_id = agent->registration};
    return agent->registration != 0 ? STATUS_OK : STATUS_NOT_READY;
}

static enum status uplink_transmit(void *argument, Tccp__NodeMessageKind kind, struct view payload)
{
    return network_send_up(((const struct agent *)argument)->node, kind, payload);
}

/* --- the inventory --- */

static Tccp__HostReport host_report(void)
{
    static char *networks[1];
    Tccp__HostReport host = TCCP__HOST_REPORT__INIT;

    networks[0] = protobuf_string("lan");
    host.accelerator = protobuf_string("kvm");
    host.cpu_model = protobuf_string("one");
    host.guest_version = GUEST_VERSION_LATEST;
    host.cpu_level = CPU_V3;
    host.firmwares = (1U << FIRMWARE_COUNT) - 1;
    host.networks = networks;
    host.n_networks = ARRAY_SIZE(networks);
    host.storage = protobuf_string(POOL_NAME);
    host.has_pool = host.second_disks = host.disk_backups = true;
    return host;
}

static void inventory_send_with(void *argument, ProtobufCBinaryData *labels, size_t label_count)
{
    const struct agent *agent = argument;
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    Tccp__HostReport host = host_report();
    Tccp__VmCopy copies[VM_COUNT], *list[VM_COUNT];
    Tccp__VmHistory histories[VM_COUNT];

    for (unsigned vm = 0; vm < VM_COUNT; vm++) {
        const struct vm_record *record = guests_record(agent, disk_id(vm));

        if (record && record_survives(record)) {
            tccp__vm_history__init(&histories[vm]);
            histories[vm].grant_generation = record->granted_generation;
            tccp__vm_copy__init(&copies[vm]);
            copies[vm].vm = protobuf_data(digest_view(&record->vm));
            copies[vm].generation = record->generation;
            copies[vm].history = &histories[vm];
            list[inventory.n_copies++] = &copies[vm];
        }
    }
    inventory.copies = list;
    inventory.lists_copies = true;
    inventory.labels = labels;
    inventory.n_labels = label_count;
    /* The last node plays a release that does not authenticate backups. */
    host.capabilities |= agent->node < NODE_COUNT - 1 ? CAPABILITY_BACKUP_CHECKS : 0;
    inventory.host = &host;
    uplink_send_message(&agent->uplink, MESSAGE(VM_INVENTORY), &inventory.base, MESSAGE_SIZE_MAX);
}

/* --- an agent's life --- */

static void agent_start(struct agent *agent)
{
    static const struct download_settings download = {.program = "tccp-fetch", .networks = ""};
    struct process *process = scheduler_allocate(sizeof *process);
    struct disk_service_config config = {.loop = (struct uv_loop_s *)process,
                                         .uplink = &agent->uplink,
                                         .local_storage = drive_storage(agent->node),
                                         .shared_storage = drive_storage(POOL),
                                         .storage_name = POOL_NAME,
                                         .download = &download,
                                         .on_labels = inventory_send_with,
                                         .argument = agent};

    *agent = (struct agent){.node = agent->node,
                            .process = process,
                            .uplink = {uplink_identify, uplink_transmit, agent, false}};
    if (worker_open(config.loop, THREAD_COUNT, QUEUE_MAX, &agent->worker) != STATUS_OK) {
        violation("node %u has no threads", agent->node);
    }
    config.worker = agent->worker;
    if (disk_service_open(&config, &agent->disks) != STATUS_OK) {
        violation("node %u cannot open its disk service", agent->node);
    }
    /* network.c replaces all that would look into the port. */
    agent->transfers = disk_transfers_new(
        &(struct disk_transfers_config){&agent->uplink, agent->disks, config.local_storage,
                                        (struct migration_port *)agent, "port"});
    guests_adopt(agent);
}

void agent_end(unsigned node, enum agent_end how, uint64_t outage_ms)
{
    struct agent *agent = &agents[node];

    agent->down_until_ms = now_ms() + outage_ms;
    network_break(node, 0);
    if (!agent->process) {
        guests_abandon(agent, how == AGENT_LOSES_POWER);
        return;
    }
    agent->process->is_killed = how != AGENT_STOPS;
    agent->uplink.is_closing = true;
    disk_transfers_free(agent->transfers);
    disk_service_stop(agent->disks);
    worker_close(agent->worker);
    guests_abandon(agent, how == AGENT_LOSES_POWER);
    disk_service_free(agent->disks);
    agent->process = NULL;
}

void agent_lose_registration(unsigned node)
{
    agents[node].registration = 0;
}

static void agent_connect(struct agent *agent)
{
    const uint64_t former = agent->registration;
    const uint64_t registration = coordinator_admit(agent->node, former);

    if (registration == 0) {
        return;
    }
    agent->registration = registration;
    if (registration != former) {
        guests_registered(agent);
    }
    if (!disk_service_search_labels(agent->disks)) {
        inventory_send_with(agent, NULL, 0);
    }
    guests_report_all(agent);
}

static void on_tick(void *argument)
{
    struct agent *agent = argument;

    later(TICK_MS / 2 + draw(TICK_MS), on_tick, agent);
    if (!agent->process && now_ms() >= agent->down_until_ms) {
        agent_start(agent);
    }
    if (agent->process && network_is_open(agent->node)) {
        guests_tick(agent);
    } else if (agent->process && network_may_open(agent->node)) {
        agent_connect(agent);
    }
}

void agents_begin(void)
{
    for (unsigned node = 0; node < NODE_COUNT; node++) {
        agents[node] = (struct agent){.node = node};
        on_tick(&agents[node]);
    }
}

/* --- messages --- */

static void command_handle(struct agent *agent, struct view payload)
{
    OWN(message)
    Tccp__VmCommand *command = (Tccp__VmCommand *)protobuf_unpack(&tccp__vm_command__descriptor,
                                                                  payload, MESSAGE_SIZE_MAX);
    struct digest id;

    if (!command || !message_digest(command->vm, &id)) {
        violation("node %u gets a malformed command", agent->node);
        return;
    }
    trace("node %u gets %s for disk %u at %llu, number %llu", agent->node,
          protobuf_c_enum_descriptor_get_value(&tccp__vm_action__descriptor, (int)command->action)
              ->name,
          disk_number(&id), (unsigned long long)command->generation,
          (unsigned long long)command->number);
    if (command->action == ACTION(TRANSFER)) {
        disk_transfers_command(agent->transfers, &id, command);
    } else if (guests_command(agent, &id, command)) {
        return;
    } else if (disk_service_command(agent->disks, &id, guests_record(agent, &id), command)) {
        guests_destroy(agent, &id);
    }
}

void agent_receive(unsigned node, Tccp__NodeMessageKind kind, struct view payload)
{
    struct agent *agent = &agents[node];

    if (kind == MESSAGE(LAUNCH_ORDER)) {
        guests_order(agent, (const void *)payload.data);
    } else if (kind == MESSAGE(RUN_GRANT)) {
        guests_grant(agent, payload);
    } else if (kind == MESSAGE(VM_COMMAND)) {
        command_handle(agent, payload);
    } else if (kind == MESSAGE(COPY_REQUEST)) {
        disk_service_request_copies(agent->disks, payload);
    } else if (kind == MESSAGE(VM_BACKUP_ORDER)) {
        disk_service_order_backup(agent->disks, payload);
    } else {
        violation("node %u gets a message of kind %d", node, (int)kind);
    }
}
