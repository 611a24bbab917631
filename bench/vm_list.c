/*
 * How long `tccpctl vm list` takes: the coordinator's own handler over a state of so many running
 * VMs with a card each, in a thread; TLS on the loopback, with the verification of the perimeter;
 * and the client's own command, which prints to /dev/null. Left out are the start of the process
 * and the leader's one round to the other members for each answer.
 *
 *     bench/vm_list [COUNT]        10000
 *
 * Prints lines `name: value`: for each format the median of five runs in milliseconds, on the wall
 * and of the CPU, both threads together.
 */
#include "bench/listed_vms.h"

#include "cli/vm/vm_commands.h"
#include "tests/support/cluster/member.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

enum { RUN_COUNT = 5 };

void listed_vms_reply(struct connection *connection, const Tccp__AdminRequest *request,
                      Tccp__AdminResponse *response)
{
    member_reply(connection, request, response);
}

static void answer(struct member *member, struct connection *connection,
                   const Tccp__AdminRequest *request)
{
    (void)member;
    listed_vms_answer(connection, request);
}

static int compare(const void *one, const void *other)
{
    return (*(const uint64_t *)one > *(const uint64_t *)other) -
           (*(const uint64_t *)one < *(const uint64_t *)other);
}

static uint64_t now_ns(clockid_t clock)
{
    struct timespec now;

    ASSERT(clock_gettime(clock, &now) == 0);
    return (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
}

static double median_ms(uint64_t times_ns[RUN_COUNT])
{
    const size_t middle = RUN_COUNT / 2;

    qsort(times_ns, RUN_COUNT, sizeof *times_ns, compare);
    return (double)times_ns[middle] / 1e6;
}

static void measure(const struct world *world, enum output_format format, FILE *results)
{
    static const char *const names[] = {
        [FORMAT_TABLE] = "table", [FORMAT_WIDE] = "wide", [FORMAT_JSON] = "json",
        [FORMAT_YAML] = "yaml",   [FORMAT_NAME] = "name",
    };
    uint64_t wall_ns[RUN_COUNT], cpu_ns[RUN_COUNT];

    for (unsigned i = 0; i < RUN_COUNT; i++) {
        struct member member;
        struct run run;

        member_start(&member, world, answer, NULL, ROLE_MEMBER, world->perimeter->tc_sign);
        run_new(&run, world, member.address);
        run.cli.format = format;
        run.cli.client.timeout_s = 120;
        wall_ns[i] = now_ns(CLOCK_MONOTONIC);
        cpu_ns[i] = now_ns(CLOCK_PROCESS_CPUTIME_ID);
        ASSERT(vm_list(&run.cli) == EXIT_DONE);
        cpu_ns[i] = now_ns(CLOCK_PROCESS_CPUTIME_ID) - cpu_ns[i];
        wall_ns[i] = now_ns(CLOCK_MONOTONIC) - wall_ns[i];
        member_stop(&member);
    }
    (void)fprintf(results, "%s_ms: %.1f\n%s_cpu_ms: %.1f\n", names[format], median_ms(wall_ns),
                  names[format], median_ms(cpu_ns));
}

int main(int argc, char **argv)
{
    const unsigned long count = argc > 1 ? strtoul(argv[1], NULL, 10) : 10000;
    OWN(world) struct world *world = NULL;
    FILE *results = fdopen(dup(STDOUT_FILENO), "w");

    if (argc > 2 || count == 0 || count > CORE_VM_COUNT_MAX) {
        (void)fprintf(stderr, "usage: bench/vm_list [COUNT], from 1 to %d\n", CORE_VM_COUNT_MAX);
        return 64;
    }
    ASSERT(results && freopen("/dev/null", "w", stdout));
    world = world_new();
    listed_vms_make((unsigned)count);
    (void)fprintf(results, "vms: %lu\n", count);
    for (enum output_format format = FORMAT_TABLE; format <= FORMAT_NAME; format++) {
        measure(world, format, results);
    }
    listed_vms_free();
    return fclose(results) != 0;
}
