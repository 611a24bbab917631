/*
 * usage: backup [VMS]
 *
 * Measures how long a backup of 100,000 VMs, or of VMS, holds up a member's event loop. A timer
 * changes a VM every millisecond, and the longest gap between two of its turns is the stall. Each
 * round also shows two baselines: the longest gap without a backup, and the time that serializing
 * the same state on the loop takes. Every VM has a NIC, a persistent disk and a request of 1.5 KiB.
 * On a busy machine, look at the most CPU time that the loop used in one gap.
 */
#include "lib/transport/timer.h"
#include "tests/support/cluster/backup_fixture.h"
#include "tests/support/vm/guest_fixture.h"

#include <stdlib.h>
#include <sys/param.h>

enum { NODE_COUNT = 16, ROUND_COUNT = 5, REQUEST_SIZE = 1536, IDLE_MS = 1000, STRIDE = 7919 };

struct bench {
    struct fixture fixture;
    struct backup_member member;
    struct timer *timer;
    unsigned vm_count, next_vm;
    double turn_ms, gap_max_ms;
    double turn_cpu_ms, cpu_max_ms;
};

static double now_ms(void)
{
    return (double)uv_hrtime() / 1e6;
}

static double cpu_ms(void)
{
    struct timespec used;

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    return (double)used.tv_sec * 1e3 + (double)used.tv_nsec / 1e6;
}

static void vms_launch(struct fixture *fixture, unsigned count)
{
    static const uint8_t request[REQUEST_SIZE] = {1};

    fixture_start_guests(fixture, NODE_COUNT);
    fixture_must(fixture, fixture_network(fixture, "dmz", "10.64.0.0/10", "10.64.0.1"));
    for (unsigned vm = 1; vm <= count; vm++) {
        struct command launch = fixture_guest_launch(fixture, vm, vm % NODE_COUNT);

        launch.launch_authorized.request = VIEW_OF_ARRAY(request);
        launch.launch_authorized.guest.networks[0] = (struct core_name){"dmz"};
        launch.launch_authorized.guest.traits.disk_lasts = true;
        fixture_must(fixture, launch);
        fixture_bring_up(fixture, vm);
    }
}

static void gap_note(struct bench *bench)
{
    const double turn_ms = now_ms(), turn_cpu_ms = cpu_ms();

    bench->gap_max_ms = MAX(bench->gap_max_ms, turn_ms - bench->turn_ms);
    bench->cpu_max_ms = MAX(bench->cpu_max_ms, turn_cpu_ms - bench->turn_cpu_ms);
    bench->turn_ms = turn_ms;
    bench->turn_cpu_ms = turn_cpu_ms;
}

/* The change makes the loop pay for the pages that it shares with the child. */
static void on_turn(void *argument)
{
    struct bench *bench = argument;
    struct command change =
        fixture_vm_command(&bench->fixture, COMMAND_VM_ALLOWED, bench->next_vm + 1);

    change.vm.allow = (struct firewall_text){"none"};
    bench->next_vm = (bench->next_vm + STRIDE) % bench->vm_count;
    fixture_must(&bench->fixture, change);
    gap_note(bench);
    timer_start(bench->timer, 1);
}

static double serializing_ms(const struct registry *registry)
{
    OWN(snapshot) struct snapshot snapshot = {0};
    const double began_ms = now_ms();

    ASSERT(registry_snapshot_parts(registry, &snapshot) == STATUS_OK);
    return now_ms() - began_ms;
}

static void round_run(struct bench *bench)
{
    const double on_loop_ms = serializing_ms(bench->fixture.registry);
    double began_ms = bench->turn_ms = now_ms(), idle_gap_ms;
    struct stored_backup stored;
    struct refusal refusal;

    while (now_ms() < began_ms + IDLE_MS) {
        (void)uv_run(&bench->member.loop, UV_RUN_ONCE);
    }
    idle_gap_ms = TAKE(bench->gap_max_ms);
    bench->cpu_max_ms = 0;
    began_ms = now_ms();
    ASSERT(backup_member_write(&bench->member, &stored, &refusal) == STATUS_OK);
    gap_note(bench);
    printf("%7u %8.1f %10.0f %9.1f %13.1f %12.1f %15.0f\n", bench->vm_count,
           (double)stored.size / 1e6, now_ms() - began_ms, TAKE(bench->gap_max_ms),
           bench->cpu_max_ms, idle_gap_ms, on_loop_ms);
}

int main(int argc, char **argv)
{
    const unsigned long count = argc > 1 ? strtoul(argv[1], NULL, 10) : CORE_VM_COUNT_MAX;
    struct bench bench = {.vm_count = (unsigned)count};

    if (count == 0 || count > CORE_VM_COUNT_MAX) {
        (void)fprintf(stderr, "usage: backup [VMS], with 1 to %d VMs\n", CORE_VM_COUNT_MAX);
        return EXIT_FAILURE;
    }
    vms_launch(&bench.fixture, bench.vm_count);
    backup_member_start(&bench.member, &bench.fixture);
    ASSERT(timer_new(&bench.member.loop, on_turn, &bench, &bench.timer) == STATUS_OK);
    timer_start(bench.timer, 1);
    printf("    VMs  file MB  backup ms  stall ms  stall CPU ms  idle gap ms  on the loop ms\n");
    for (unsigned round = 0; round < ROUND_COUNT; round++) {
        round_run(&bench);
    }
    timer_free(bench.timer);
    backup_member_stop(&bench.member);
    fixture_stop(&bench.fixture);
    return EXIT_SUCCESS;
}
