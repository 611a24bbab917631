/*
 * usage: simulate [FIRST LAST [-v]]
 *
 * Runs the seeds from FIRST to LAST. With -v it prints all that happens, and stops as soon as data
 * is lost. Without arguments it is a test.
 */
#include "lib/base/format.h"
#include "lib/base/log.h"
#include "lib/protocol/vm/boot_data.h"
#include "tests/simulation/storage/world.h"
#include "tests/support/vm/vm.h"

#include <fcntl.h>
#include <inttypes.h>
#include <malloc.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    FAULTS_MS = 90000,
    /* This outlasts an outage, a fence, and the time after which a stalled move fails. */
    SETTLE_MAX_MS = 400000,
    SCHEDULE_MS = 140000, /* an interval of backups, its slack, and the time until it is late */
    STEP_MS = 2000,
    PLAIN_SEED_COUNT = 200,
    ALL_SEED_COUNT = 1000,
    BATCH_SEED_COUNT = 500, /* in one process, since a killed agent's threads leak memory */
};

/* The processes that run the seeds share this with their parent. */
static struct results {
    uint64_t seed, failure_count, tallies[TALLY_COUNT];
} * results;

static bool is_verbose;
static char failure[256];
static struct digest disk_ids[DISK_COUNT];
static struct bytes request;

/* --- for the parts --- */

void tally(enum tally what)
{
    results->tallies[what]++;
}

void trace(const char *format, ...)
{
    char line[LOG_LINE_SIZE_MAX];

    if (is_verbose) {
        FORMAT_ARGUMENTS(line, sizeof line, format);
        (void)printf("# %7" PRIu64 " %s\n", now_ms(), line);
    }
}

static void log_trace(UNUSED enum log_level level, const char *line)
{
    trace("    %s", line);
}

void violation(const char *format, ...)
{
    if (!failure[0]) {
        FORMAT_ARGUMENTS(failure, sizeof failure, format);
        trace("VIOLATION: %s", failure);
    }
}

const struct digest *disk_id(unsigned disk)
{
    return &disk_ids[disk];
}

unsigned disk_number(const struct digest *id)
{
    unsigned disk = 0;

    while (!digest_equal(&disk_ids[disk], id)) {
        disk++;
        ASSERT(disk < DISK_COUNT);
    }
    return disk;
}

struct view launch_request(void)
{
    return bytes_view(&request);
}

static void request_make(void)
{
    static const uint8_t passphrase[VM_PASSPHRASE_SIZE] = {'0'};
    static struct guest_setup setup = {
        .allow = "tcp/22", .disk_size = FIXTURE_DISK_SIZE, .disk_lasts = true};
    OWN(bytes) struct bytes boot_data = {0};
    const struct vm_fixture *vm;
    void *fixture;

    (void)vm_set_up(&fixture);
    vm = fixture;
    assert_ok(boot_data_build(&(struct boot_data){.host_name = view_string("vm")}, &boot_data));
    assert_ok(guest_setup_seal(&setup,
                               &(struct guest_secrets){.vm = vm->vm,
                                                       .nonce = VIEW_OF_ARRAY(vm->nonce),
                                                       .key = VIEW_OF_ARRAY(vm->key),
                                                       .image_key = VIEW_OF_ARRAY(passphrase),
                                                       .boot_data = bytes_view(&boot_data),
                                                       .owner_count = 1,
                                                       .owners = {vm->cust_public}},
                               &vm->scope, &(struct guest_entropy){.envelopes = {{1}}}));
    assert_ok(launch_request_make(
        &(struct launch_request_content){"vm", bytes_view(&vm->manifest_bytes),
                                         bytes_view(&vm->manifest_signature), view_string("ticket"),
                                         "/images", &setup},
        &vm->scope, &vm->by_customer, &request));
    (void)vm_tear_down(&fixture);
}

/* --- one seed --- */

static void run_for(uint64_t duration_ms)
{
    const uint64_t step_ms = is_verbose ? 100 : STEP_MS;

    for (uint64_t done_ms = 0; done_ms < duration_ms && !failure[0]; done_ms += step_ms) {
        scheduler_run_for(step_ms);
        if (is_verbose) {
            oracle_check_data();
        }
    }
}

static const char *unfinished(void)
{
    for (unsigned node = 0; node < NODE_COUNT; node++) {
        if (!network_is_open(node)) {
            return "the return of a node";
        }
    }
    return owner_awaits() ? owner_awaits() : oracle_unfinished_job();
}

/* Work may be on its way in a message, so the world has to be quiet at several checks in a row. */
static void settle(unsigned check_count)
{
    const uint64_t deadline_ms = now_ms() + SETTLE_MAX_MS;

    for (unsigned quiet_count = 0; quiet_count < check_count && !failure[0];) {
        const char *job;

        run_for(STEP_MS);
        job = unfinished();
        quiet_count = job ? 0 : quiet_count + 1;
        if (job && now_ms() > deadline_ms) {
            violation("%s neither ends nor fails", job);
        }
    }
}

static void seed_run(uint64_t seed)
{
    const int first_fd = fcntl(STDOUT_FILENO, F_DUPFD_CLOEXEC, 0);

    failure[0] = '\0';
    scheduler_begin(seed);
    oracle_begin();
    dates_begin();
    network_begin();
    drives_begin();
    bucket_begin();
    guests_begin();
    coordinator_begin();
    agents_begin();
    run_for(STEP_MS);
    owner_begin();
    faults_begin();
    run_for(FAULTS_MS);
    faults_end();
    owner_rest();
    settle(4);
    if (dates_need_check()) {
        const uint64_t since_ms = now_ms();

        run_for(SCHEDULE_MS);
        settle(4);
        dates_check(since_ms);
    }
    oracle_check_data();
    oracle_check_rest();
    owner_audit();
    settle(1);
    if (failure[0]) {
        (void)printf("# seed %" PRIu64 ": %s\n", seed, failure);
        results->failure_count++;
    }
    for (unsigned node = 0; node < NODE_COUNT; node++) {
        agent_end(node, AGENT_LOSES_POWER, 0);
    }
    coordinator_end();
    drives_end();
    scheduler_end();
    closefrom(first_fd);
}

/* --- many seeds --- */

/* A failed assertion of the product ends only its batch. */
static void seeds_run(uint64_t first, uint64_t last)
{
    for (results->seed = first; results->seed <= last;) {
        const pid_t child = fork();
        int status;

        if (child == 0) {
            for (unsigned i = 0; i < BATCH_SEED_COUNT && results->seed <= last; i++) {
                seed_run(results->seed);
                results->seed++;
            }
            _exit(0);
        }
        if (waitpid(child, &status, 0) != child || status != 0) {
            (void)printf("# seed %" PRIu64 ": it has crashed\n", results->seed++);
            results->failure_count++;
        }
    }
}

static bool tallies_print(void)
{
    static const char *const words[] = {
#define X(name, text) text,
        TALLY_LIST(X)
#undef X
    };
    bool has_all = true;

    for (unsigned i = 0; i < TALLY_COUNT; i++) {
        (void)printf("# %" PRIu64 " %s\n", results->tallies[i], words[i]);
        has_all &= results->tallies[i] > 0;
    }
    return has_all;
}

int main(int argc, char **argv)
{
    const char *level = getenv("TCCP_CHECK_LEVEL");
    const bool is_test = argc < 3;
    const uint64_t count = level && strcmp(level, "all") == 0 ? ALL_SEED_COUNT : PLAIN_SEED_COUNT;
    bool reaches_all;

    results =
        mmap(NULL, sizeof *results, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    ASSERT(results != MAP_FAILED);
    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    /* Otherwise most of the time goes into faulting the jobs' buffers in again. */
    (void)mallopt(M_MMAP_THRESHOLD, 32 << 20);
    (void)mallopt(M_TRIM_THRESHOLD, 256 << 20);
    is_verbose = argc > 3 && strcmp(argv[3], "-v") == 0;
    if (is_verbose) {
        log_set_sink(log_trace, LOG_NOTICE);
    }
    for (unsigned i = 0; i < DISK_COUNT; i++) {
        disk_ids[i] = i < VM_COUNT ? fixture_digest("vm", i) : fixture_disk_id(i);
        trace("disk %u is %s", i, hex_short(digest_view(&disk_ids[i])).text);
    }
    request_make();
    (void)printf("1..%d\n", is_test ? 2 : 1);
    seeds_run(is_test ? 1 : strtoull(argv[1], NULL, 10),
              is_test ? count : strtoull(argv[2], NULL, 10));
    reaches_all = tallies_print();
    (void)printf("%sok 1 - no_seed_violates_an_invariant\n", results->failure_count ? "not " : "");
    if (is_test) {
        (void)printf("%sok 2 - the_seeds_reach_every_job_and_fault\n", reaches_all ? "" : "not ");
    }
    return results->failure_count > 0;
}
