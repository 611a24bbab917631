/*
 * usage: cluster REPLICAS FIRST LAST [--break RULE | --disaster | --suspension | --membership] [-v]
 *
 * With -v it says what is committed and what happens to copies.
 *
 * Runs the seeds FIRST to LAST, those first that failed before (tests/simulation/seeds). Without
 * arguments: what `make check` runs. A seed that fails is printed and kept.
 */
#include "tests/simulation/world.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static struct world world;

static void keep(unsigned replicas, uint64_t seed)
{
    const char *top = getenv("TOP_SRCDIR");
    char path[1024];
    FILE *file;

    (void)snprintf(path, sizeof path, "%s/tests/simulation/seeds", top ? top : ".");
    file = fopen(path, "a");
    if (file) {
        (void)fprintf(file, "%u %llu\n", replicas, (unsigned long long)seed);
        (void)fclose(file);
    }
}

static bool passes(unsigned replicas, uint64_t seed, struct broken broken, bool verbose)
{
    const bool trace = verbose;
    bool good = world_run(&world, seed, replicas, broken, trace);

    if (!good) {
        printf("# %u replicas, seed %llu: %s\n", replicas, (unsigned long long)seed, world.failure);
    }
    if (verbose) {
        printf(
            "# seed %llu: %llu revisions, %llu refused, %llu repeated, %llu releases, "
            "%llu migrations, %llu reverts, %llu restarts, %llu readoptions, "
            "%llu withdrawals, %llu evacuations, %llu openings, %llu handovers, "
            "%llu acceptances, %llu erasures, %llu snapshots, "
            "%llu moves, %llu spares, %llu attachments, %llu plugs\n",
            (unsigned long long)seed, (unsigned long long)world.oracle.history_count,
            (unsigned long long)world.oracle.refusals, (unsigned long long)world.oracle.repeats,
            (unsigned long long)world.oracle.releases, (unsigned long long)world.oracle.migrations,
            (unsigned long long)world.oracle.reverts, (unsigned long long)world.oracle.restarts,
            (unsigned long long)world.oracle.readoptions,
            (unsigned long long)world.oracle.withdrawals,
            (unsigned long long)world.oracle.evacuations, (unsigned long long)world.oracle.openings,
            (unsigned long long)world.oracle.handovers,
            (unsigned long long)world.oracle.acceptances, (unsigned long long)world.oracle.erasures,
            (unsigned long long)world.oracle.snapshots, (unsigned long long)world.oracle.moves,
            (unsigned long long)world.oracle.spares, (unsigned long long)world.oracle.attachments,
            (unsigned long long)world.oracle.plugs);
    }
    return good;
}

static bool run_range(unsigned replicas, uint64_t first, uint64_t last, bool verbose)
{
    uint64_t disk_steps = 0, subscriptions = 0, verdicts = 0, holds = 0, releases = 0;
    uint64_t policy_changes = 0;
    unsigned failures = 0;

    for (uint64_t seed = first; seed <= last; seed++) {
        if (!passes(replicas, seed, (struct broken){0}, verbose)) {
            keep(replicas, seed);
            failures++;
        }
        policy_changes += world.oracle.policy_changes;
        disk_steps += world.oracle.disk_steps;
        subscriptions += world.oracle.subscriptions;
        verdicts += world.oracle.verdicts;
        holds += world.oracle.holds;
        releases += world.oracle.releases_of_held;
    }
    printf("# %llu commands about VMs whose disks last\n", (unsigned long long)disk_steps);
    printf("# %llu subscriptions, %llu verdicts, %llu VMs held, %llu let go by their owner\n",
           (unsigned long long)subscriptions, (unsigned long long)verdicts,
           (unsigned long long)holds, (unsigned long long)releases);
    printf("# %llu policy changes\n", (unsigned long long)policy_changes);
    return failures == 0;
}

static bool run_disasters(unsigned replicas, uint64_t first, uint64_t last, bool verbose)
{
    uint64_t located = 0;
    bool good = true;

    for (uint64_t seed = first; seed <= last; seed++) {
        good &= passes(replicas, seed, (struct broken){.loses_members = true}, verbose);
        located += world.oracle.located;
    }
    printf("# %llu VMs were found after a recovery\n", (unsigned long long)located);
    /* A single run may have no VM left to find. */
    return good && (located > 0 || first == last);
}

/* Every other seed has a handover instead of rotations in place. */
static bool run_rotations(unsigned replicas, uint64_t first, uint64_t last, bool verbose)
{
    uint64_t carried_over[2] = {0};
    bool good = true;

    for (uint64_t seed = first; seed <= last; seed++) {
        good &= passes(replicas, seed, (struct broken){.rotates = true, .loses_members = seed % 2},
                       verbose);
        carried_over[seed % 2] += world.oracle.carried_over;
    }
    printf("# %llu readoptions after a rotation in place, %llu after a handover\n",
           (unsigned long long)carried_over[0], (unsigned long long)carried_over[1]);
    return good && (first == last || (carried_over[0] > 0 && carried_over[1] > 0));
}

static bool run_suspensions(unsigned replicas, uint64_t first, uint64_t last, bool verbose)
{
    uint64_t resumes = 0;
    bool good = true;

    for (uint64_t seed = first; seed <= last; seed++) {
        good &= passes(replicas, seed, (struct broken){.suspends = true}, verbose);
        resumes += world.oracle.resumes;
    }
    printf("# %llu resumes from saved memory\n", (unsigned long long)resumes);
    return good && (resumes > 0 || first == last);
}

/* With three replicas, the leader falls before a standby has received its promotion. */
enum { SEED_MISSED_PROMOTION = 22 };

static bool run_memberships(unsigned replicas, uint64_t first, uint64_t last, bool verbose)
{
    uint64_t corrected = 0;
    bool good = true;

    for (uint64_t seed = first; seed <= last; seed++) {
        good &= passes(replicas, seed, (struct broken){.changes_voters = true}, verbose);
        corrected += world.corrected_configurations;
    }
    printf("# %llu configurations needed our correction of libraft\n",
           (unsigned long long)corrected);
    return good && (corrected > 0 || first == last);
}

static bool run_kept(unsigned replicas)
{
    const char *top = getenv("TOP_SRCDIR");
    char path[1024], line[256];
    bool good = true;
    FILE *file;

    (void)snprintf(path, sizeof path, "%s/tests/simulation/seeds", top ? top : ".");
    file = fopen(path, "r");
    while (file && fgets(line, sizeof line, file)) {
        unsigned of;
        unsigned long long seed;

        if (sscanf(line, "%u %llu", &of, &seed) == 2 && of == replicas) {
            good = passes(replicas, seed, (struct broken){0}, false) && good;
        }
    }
    if (file) {
        (void)fclose(file);
    }
    return good;
}

static bool set_broken(struct broken *broken, const char *rule)
{
    if (strcmp(rule, "a") == 0) {
        broken->generations = true;
    } else if (strcmp(rule, "b") == 0) {
        broken->local_resume = true;
    } else if (strcmp(rule, "c") == 0) {
        broken->early_destroy = true;
    } else if (strcmp(rule, "e") == 0) {
        broken->no_deadline = true;
    } else if (strcmp(rule, "pause") == 0) {
        broken->no_pause = true;
    } else if (strcmp(rule, "once") == 0) {
        broken->executes_again = true;
    } else if (strcmp(rule, "mark") == 0) {
        broken->early_mark = true;
    } else if (strcmp(rule, "label") == 0) {
        broken->suspends = broken->no_label = true;
    } else if (strcmp(rule, "look") == 0) {
        broken->no_first_look = true;
    } else if (strcmp(rule, "search") == 0) {
        broken->loses_members = broken->no_search = true;
    } else {
        return false;
    }
    return true;
}

/* A simulation that never finds anything proves nothing. */
static bool finds(unsigned replicas, const char *rule, uint64_t seeds)
{
    struct broken broken = {0};

    if (!set_broken(&broken, rule)) {
        return false;
    }
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        if (!world_run(&world, seed, replicas, broken, false)) {
            printf("# without rule %s, seed %llu: %s\n", rule, (unsigned long long)seed,
                   world.failure);
            return true;
        }
    }
    return false;
}

static void say(unsigned number, bool good, const char *claim)
{
    printf("%s %u - %s\n", good ? "ok" : "not ok", number, claim);
    (void)fflush(stdout);
}

static bool runs_all(void)
{
    const char *level = getenv("TCCP_CHECK_LEVEL");

    return level && strcmp(level, "all") == 0;
}

static uint64_t last_seed(void)
{
    return runs_all() ? CHECK_LAST : CHECK_FIRST + (CHECK_LAST - CHECK_FIRST) / 20;
}

int main(int argc, char **argv)
{
    unsigned replicas = CHECK_REPLICAS;
    bool verbose = argc > 1 && strcmp(argv[argc - 1], "-v") == 0;

    (void)setvbuf(stdout, NULL, _IOLBF, 0);
    if (argc >= 4) {
        replicas = (unsigned)strtoul(argv[1], NULL, 10);
        if (argc >= 6 && strcmp(argv[4], "--break") == 0) {
            printf("1..1\n");
            say(1, finds(replicas, argv[5], strtoull(argv[3], NULL, 10)), "the_fault_is_found");
            return 0;
        }
        printf("1..1\n");
        say(1,
            (argc >= 5 && strcmp(argv[4], "--disaster") == 0     ? run_disasters
             : argc >= 5 && strcmp(argv[4], "--rotation") == 0   ? run_rotations
             : argc >= 5 && strcmp(argv[4], "--suspension") == 0 ? run_suspensions
             : argc >= 5 && strcmp(argv[4], "--membership") == 0 ? run_memberships
                                                                 : run_range)(
                replicas, strtoull(argv[2], NULL, 10), strtoull(argv[3], NULL, 10), verbose),
            "no_seed_violates_an_invariant");
        return 0;
    }
    printf("1..%d\n", runs_all() ? 16 : 13);
    say(1, run_kept(replicas), "seeds_that_failed_before_hold");
    say(2, run_range(replicas, CHECK_FIRST, last_seed(), false), "no_seed_violates_an_invariant");
    say(3, finds(replicas, "a", 400), "a_launcher_without_generations_is_found");
    say(4, finds(replicas, "b", 400), "a_source_that_resumes_by_itself_is_found");
    say(5, finds(replicas, "c", 400), "a_losing_copy_destroyed_too_early_is_found");
    say(6, finds(replicas, "e", 400), "a_launcher_without_deadlines_is_found");
    say(7, finds(replicas, "pause", 400), "a_launcher_that_heeds_no_pause_is_found");
    say(8, finds(replicas, "once", 400), "a_request_executed_twice_is_found");
    say(9, finds(replicas, "look", 400), "a_new_leader_that_forgets_subscriptions_is_found");
    say(10, run_disasters(replicas, CHECK_FIRST, (CHECK_FIRST + last_seed()) / 2, false),
        "no_recovery_from_a_backup_violates_an_invariant");
    say(11, run_rotations(replicas, CHECK_FIRST, (CHECK_FIRST + last_seed()) / 2, false),
        "no_rotation_violates_an_invariant");
    say(12, run_suspensions(replicas, CHECK_FIRST, (3 * CHECK_FIRST + last_seed()) / 4, false),
        "no_suspension_violates_an_invariant");
    say(13,
        run_memberships(replicas, CHECK_FIRST, (7 * CHECK_FIRST + last_seed()) / 8, false) &&
            run_memberships(replicas, SEED_MISSED_PROMOTION, SEED_MISSED_PROMOTION, false),
        "no_change_of_voters_violates_an_invariant");
    if (runs_all()) {
        say(14, finds(replicas, "search", 400), "a_recovery_that_waits_for_no_host_is_found");
        say(15, finds(replicas, "mark", 400), "a_store_that_writes_before_its_commit_is_found");
        say(16, finds(replicas, "label", 400), "memory_that_is_resumed_twice_is_found");
    }
    return 0;
}
