/*
 * The members of bench/scale: all of tcd, with two additions that the linker's --wrap puts in.
 *
 * - A long turn of the event loop is printed as `turn WALL_MS CPU_MS PAGE_FAULTS END_S`. Idle time
 *   does not count. END_S finds the turn in a profile from `perf record -k CLOCK_MONOTONIC`.
 * - Once the perimeter's only VM runs, the leader commits copies of it (vm_copies.h), each with a
 *   persistent disk, and subscribes to the health of one VM on each node. That takes a tenth of the
 *   CPU time of real launches. It prints `copied`, and reconciles again once a file `go` exists.
 *   If that VM is in a private network, the copies fill private networks of the largest size.
 */
#include "bench/vm_copies.h"
#include "tcd/reconcile/base/context.h"
#include "tcd/reconcile/reconciler.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>
#include <uv.h>

enum { TURN_SHOWN_MS = 3, NODES_AT_ONCE = 128, HEALTH_PERIOD_S = 30 };

int real_run(uv_loop_t *loop, uv_run_mode mode) __asm__("__real_uv_run");
int probed_run(uv_loop_t *loop, uv_run_mode mode) __asm__("__wrap_uv_run");
void real_tick(struct reconciler *reconciler, uint64_t now_ms) __asm__("__real_reconciler_tick");
void copying_tick(struct reconciler *reconciler, uint64_t now_ms) __asm__("__wrap_reconciler_tick");

/* --- turns of the loop --- */

static double busy_ms(uv_loop_t *loop)
{
    return (double)(uv_hrtime() - uv_metrics_idle_time(loop)) / 1e6;
}

static long fault_count(void)
{
    struct rusage usage;

    ASSERT(getrusage(RUSAGE_THREAD, &usage) == 0);
    return usage.ru_minflt;
}

static double cpu_ms(void)
{
    struct timespec now;

    ASSERT(clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now) == 0);
    return (double)now.tv_sec * 1e3 + (double)now.tv_nsec / 1e6;
}

static void on_turn(uv_prepare_t *prepare)
{
    static double last_busy, last_cpu;
    static long last_faults;
    const long faults = fault_count();
    const double busy = busy_ms(prepare->loop), cpu = cpu_ms();

    if (last_busy > 0 && busy - last_busy >= TURN_SHOWN_MS) {
        (void)fprintf(stderr, "turn %.0f %.0f %ld %.4f\n", busy - last_busy, cpu - last_cpu,
                      faults - last_faults, (double)uv_hrtime() / 1e9);
    }
    last_busy = busy;
    last_cpu = cpu;
    last_faults = faults;
}

int probed_run(uv_loop_t *loop, uv_run_mode mode)
{
    static uv_prepare_t prepare;

    if (!prepare.loop) {
        ASSERT(uv_loop_configure(loop, UV_METRICS_IDLE_TIME) == 0);
        ASSERT(uv_prepare_init(loop, &prepare) == 0 && uv_prepare_start(&prepare, on_turn) == 0);
        uv_unref((uv_handle_t *)&prepare);
    }
    return real_run(loop, mode);
}

/* --- copies --- */

struct copier {
    const struct consensus *consensus;
    const struct vm *original;
    size_t node_cursor, lane_count;
    bool has_failed, is_over;
};

/* It fills one node after the other, with one command at a time. */
struct lane {
    struct copier *copier;
    const struct node *node;
    unsigned number;
};

static void launch_fill(const struct lane *lane, struct command *command)
{
    const struct vm *original = lane->copier->original;
    __typeof__(command->launch_authorized) *launch = &command->launch_authorized;

    command->kind = COMMAND_LAUNCH_AUTHORIZED;
    command->actor = launch->customer = original->customer;
    (void)snprintf(launch->name.text, sizeof launch->name.text, "%.20s-%u", lane->node->name.text,
                   lane->number);
    launch->image = original->image;
    launch->request = bytes_view(&original->request);
    launch->policy = original->policy;
    launch->ticket_expiry_s = original->ticket_expiry_s;
    launch->vcpu_count = original->vcpu_count;
    launch->memory_size = original->memory_size;
    launch->guest =
        (struct guest_launch){.traits = original->guest.traits, .allow = {FIREWALL_DEFAULT}};
    launch->guest.traits.disk_lasts = true;
    launch->guest.traits.disk_size = COPY_DISK_SIZE;
    if (original->policy.private_network[0]) {
        launch->guest.networks[launch->guest.network_count++] = (struct core_name){COPY_NETWORK};
        (void)snprintf(
            launch->policy.private_network, sizeof launch->policy.private_network, "p%u",
            (unsigned)((lane->node->id - 1) * COPIES_PER_NODE / PRIVATE_MEMBER_COUNT_MAX));
    }
}

static void subscription_fill(const struct vm *vm, struct command *command)
{
    command->kind = COMMAND_HEALTH_WATCHED;
    command->actor = vm->customer;
    command->health_watched.period_s = HEALTH_PERIOD_S;
    command->health_watched.nonce = vm->id;
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        command->health_watched.properties |= (uint32_t)health_property_is_usual(property)
                                              << property;
    }
}

/* Returns false if the lane's current copy is complete. */
static bool command_fill(const struct lane *lane, struct command *command)
{
    const struct registry *registry = consensus_registry(lane->copier->consensus);
    const struct digest id = vm_copy_id(lane->node->registration.id, lane->number);
    const struct vm *vm = registry_vm(registry, &id);

    command->vm.vm = id;
    command->rests.generation = vm ? vm->generation : 0;
    registry_rest(registry, &command->rests);
    registry_rest_on_node(lane->node, &command->rests);
    if (!vm) {
        launch_fill(lane, command);
    } else if (vm->disk.is_opening) {
        command->kind = COMMAND_DISKS_OPENED;
        command->vm.disk = vm->disk.state;
    } else if (vm->granted_generation != vm->generation) {
        command->kind = COMMAND_GRANT_ISSUED;
    } else if (vm->state == VM_LAUNCHING) {
        command->kind = COMMAND_LAUNCHED;
        command->vm.measurement = lane->copier->original->measurement;
        command->vm.proof = lane->copier->original->proof;
    } else if (lane->number == 0 && vm->health.watch_count == 0) {
        subscription_fill(vm, command);
    } else {
        return false;
    }
    return true;
}

static void lane_advance(void *argument, enum status status, const struct outcome *outcome)
{
    struct lane *lane = argument;
    struct copier *copier = lane->copier;
    struct command command = {0};

    /* The next leader continues. */
    if (status != STATUS_OK) {
        copier->has_failed = true;
        copier->lane_count--;
        return;
    }
    /* A version is stale when the node has just renewed its lease. */
    if (outcome && outcome->verdict != REFUSAL_NONE && outcome->verdict != REFUSAL_STALE_VERSION) {
        (void)fprintf(stderr, "cannot copy: %s\n", outcome->detail);
        _exit(EXIT_FAILURE);
    }
    while (!lane->node || !command_fill(lane, &command)) {
        lane->number++;
        if (!lane->node ||
            lane->number + (lane->node->id == copier->original->owner.node) == COPIES_PER_NODE) {
            lane->number = 0;
            lane->node =
                registry_node_next(consensus_registry(copier->consensus), &copier->node_cursor);
        }
        if (!lane->node) {
            if (--copier->lane_count == 0 && !copier->has_failed) {
                (void)fputs("copied\n", stderr);
            }
            return;
        }
    }
    consensus_propose(copier->consensus, &command, lane_advance, lane);
}

void copying_tick(struct reconciler *reconciler, uint64_t now_ms)
{
    static struct copier copier;
    static struct lane lanes[NODES_AT_ONCE];
    const struct vm *first = registry_vm_next(context_registry(reconciler->context), &(size_t){0});

    copier.is_over = copier.is_over || access("go", F_OK) == 0;
    if (copier.is_over || !first || first->state != VM_RUNNING) {
        real_tick(reconciler, now_ms);
    } else if (!copier.original || (copier.has_failed && copier.lane_count == 0)) {
        copier = (struct copier){.consensus = reconciler->context->consensus,
                                 .original = first,
                                 .lane_count = NODES_AT_ONCE};
        for (size_t i = 0; i < NODES_AT_ONCE; i++) {
            lanes[i] = (struct lane){.copier = &copier};
            lane_advance(&lanes[i], STATUS_OK, NULL);
        }
    }
}
