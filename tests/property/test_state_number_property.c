/*
 * Random histories of three members whose power fails at any moment, also between the two steps of
 * tcd/state/state_number.h, and whose disks somebody copies and puts back, in any order: what was
 * committed and matters is never taken back.
 *
 * The replicated log is as simple as it can be: each turn some majority of those that run is led by
 * the one whose log is most up to date, in a term of its own. The others take over its log, and an
 * entry is committed when a majority has acknowledged it.
 */
#include "tests/support/base/test.h"

#include "tcd/state/state_number.h"

#include <stdio.h>
#include <string.h>

enum { SEEDS = 3000, STEPS = 300, MEMBERS = 3, MAJORITY = 2, LOG_MAX = STEPS, COPIES = 6 };

struct entry {
    unsigned term;
    bool matters;
};

struct disk {
    bool is_voter; /* not before it has caught up with those who let it in */
    unsigned count;
    struct entry log[LOG_MAX];
    bool is_numbered;
    uint64_t number;
};

struct member {
    struct disk disk;
    uint64_t tpm; /* its counter; 0: none yet */
    bool is_running;
    unsigned copy_count;
    struct disk copies[COPIES];
};

struct world {
    uint32_t seed;
    unsigned term;
    struct member members[MEMBERS];
    struct entry committed[LOG_MAX]; /* by index; term 0: nothing that matters */
    unsigned refused;
};

struct place {
    struct world *world;
    struct member *member;
};

static uint32_t next_random(struct world *world, uint32_t below)
{
    world->seed ^= world->seed << 13;
    world->seed ^= world->seed >> 17;
    world->seed ^= world->seed << 5;
    return world->seed % below;
}

static void copy_make(struct world *world, struct member *member)
{
    unsigned at = member->copy_count < COPIES ? member->copy_count++ : next_random(world, COPIES);

    member->copies[at] = member->disk;
}

/* Between any two steps a copy may be made, and the power may fail. */
static enum status interrupted(const struct place *place)
{
    if (next_random(place->world, 8) == 0) {
        copy_make(place->world, place->member);
    }
    return next_random(place->world, 12) == 0 ? STATUS_CLOSED : STATUS_OK;
}

static enum status read_folder(void *context, uint64_t *ret_number)
{
    const struct place *place = context;

    *ret_number = place->member->disk.number;
    return place->member->disk.is_numbered ? STATUS_OK : STATUS_NOT_FOUND;
}

static enum status write_folder(void *context, uint64_t number)
{
    const struct place *place = context;

    TRY(interrupted(place));
    place->member->disk.is_numbered = true;
    place->member->disk.number = number;
    return interrupted(place);
}

static enum status read_tpm(void *context, uint64_t *ret_number)
{
    const struct place *place = context;

    *ret_number = place->member->tpm;
    return place->member->tpm ? STATUS_OK : STATUS_NOT_FOUND;
}

static enum status raise_tpm(void *context, uint64_t *ret_number)
{
    const struct place *place = context;

    TRY(interrupted(place));
    place->member->tpm++;
    if (ret_number) {
        *ret_number = place->member->tpm;
    }
    return interrupted(place);
}

static struct state_number_store store_of(struct place *place)
{
    return (struct state_number_store){read_folder, write_folder, read_tpm, raise_tpm, place};
}

static bool is_behind(const struct disk *disk, const struct disk *other)
{
    unsigned term = disk->count ? disk->log[disk->count - 1].term : 0;
    unsigned other_term = other->count ? other->log[other->count - 1].term : 0;

    return term < other_term || (term == other_term && disk->count < other->count);
}

/* True when the member acknowledges all of the leader's log. */
static bool follow(struct world *world, struct member *member, const struct disk *leader)
{
    struct disk *disk = &member->disk;
    struct place place = {world, member};
    struct state_number_store store = store_of(&place);
    bool matters = false;

    for (unsigned i = 0; i < leader->count; i++) {
        if (i >= disk->count || disk->log[i].term != leader->log[i].term) {
            matters |= leader->log[i].matters;
        }
    }
    memcpy(disk->log, leader->log, leader->count * sizeof *leader->log);
    disk->count = leader->count;
    if (matters) {
        member->is_running = state_number_raise(&store) == STATUS_OK;
    }
    return member->is_running;
}

static void lead(struct world *world)
{
    unsigned absent = next_random(world, MEMBERS + 1), present = 0, acknowledged = 0;
    struct member *leader = NULL;
    struct disk log;

    for (unsigned i = 0; i < MEMBERS; i++) {
        struct member *member = &world->members[i];

        if (member->is_running && member->disk.is_voter && i != absent) {
            present++;
            leader = !leader || is_behind(&leader->disk, &member->disk) ? member : leader;
        }
    }
    if (present < MAJORITY || leader->disk.count == LOG_MAX) {
        return;
    }
    for (unsigned i = 0; i < LOG_MAX; i++) {
        if (world->committed[i].term != 0) {
            assert_true(i < leader->disk.count);
            assert_int_equal(leader->disk.log[i].term, world->committed[i].term);
        }
    }
    log = leader->disk;
    log.log[log.count++] = (struct entry){++world->term, next_random(world, 3) == 0};
    for (unsigned i = 0; i < MEMBERS; i++) {
        struct member *member = &world->members[i];

        if (member->is_running && member->disk.is_voter && i != absent &&
            next_random(world, 8) != 0) {
            acknowledged += follow(world, member, &log);
        }
    }
    if (acknowledged >= MAJORITY) {
        for (unsigned i = 0; i < log.count; i++) {
            if (log.log[i].matters) {
                world->committed[i] = log.log[i];
            }
        }
    }
}

/* A member whose disk is refused joins again, when all others run: they let it in, and bring it up
 * to date. */
static void join_again(struct world *world, struct member *member)
{
    struct place place = {world, member};
    struct state_number_store store = store_of(&place);
    const struct disk *latest = NULL;

    for (unsigned i = 0; i < MEMBERS; i++) {
        const struct member *other = &world->members[i];

        if (other != member) {
            if (!other->is_running || !other->disk.is_voter) {
                return;
            }
            latest = !latest || is_behind(latest, &other->disk) ? &other->disk : latest;
        }
    }
    member->disk = (struct disk){0};
    if (state_number_raise(&store) == STATUS_OK) {
        member->is_running = true;
        member->disk.is_voter = follow(world, member, latest);
    }
}

static void start(struct world *world, struct member *member)
{
    struct place place = {world, member};
    struct state_number_store store = store_of(&place);

    if (member->is_running) {
        return;
    }
    if (member->disk.is_voter && state_number_check(&store) == STATUS_OK) {
        member->is_running = state_number_raise(&store) == STATUS_OK;
    } else {
        world->refused++;
        join_again(world, member);
    }
}

static void step(struct world *world)
{
    struct member *member = &world->members[next_random(world, MEMBERS)];

    switch (next_random(world, 8)) {
    case 0:
        member->is_running = false;
        break;
    case 1:
        copy_make(world, member);
        break;
    case 2:
        if (!member->is_running && member->copy_count > 0) {
            member->disk = member->copies[next_random(world, member->copy_count)];
        }
        break;
    case 3:
    case 4:
        start(world, member);
        break;
    default: /* a number */
        lead(world);
    }
}

TEST(what_matters_is_never_taken_back)
{
    unsigned refused = 0, committed = 0;

    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        static struct world world;

        world = (struct world){.seed = seed * 2654435761u};
        for (unsigned i = 0; i < MEMBERS; i++) {
            world.members[i].tpm = 1;
            world.members[i].disk =
                (struct disk){.is_voter = true, .is_numbered = true, .number = 1};
            world.members[i].is_running = true;
        }
        for (unsigned i = 0; i < STEPS; i++) {
            step(&world);
        }
        refused += world.refused;
        for (unsigned i = 0; i < LOG_MAX; i++) {
            committed += world.committed[i].term != 0;
        }
    }
    /* The histories are worth something. */
    assert_true(refused > SEEDS && committed > SEEDS);
}

/* All lose their power at once, wherever they are, and nobody touches a disk: all come back. */
TEST(whoever_kept_its_disk_is_never_refused)
{
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        struct world world = {.seed = seed * 2654435761u};
        struct member *member = &world.members[0];
        struct place place = {&world, member};
        struct state_number_store store = store_of(&place);

        for (unsigned i = 0; i < 50; i++) {
            /* Of an old release at first: without any number. */
            while (state_number_raise(&store) == STATUS_OK) {
            }
            assert_ok(state_number_check(&store));
        }
    }
}

static enum status read_silent_tpm(void *context, uint64_t *ret_number)
{
    (void)context, (void)ret_number;
    return STATUS_TPM;
}

TEST(a_tpm_that_is_late_has_nobody_join_again)
{
    struct world world = {.seed = 1};
    struct member *member = &world.members[0];
    struct place place = {&world, member};
    struct state_number_store store = store_of(&place);

    member->tpm = 7;
    member->disk.is_numbered = true;
    member->disk.number = 5;
    assert_non_null(state_number_loss(state_number_check(&store)));
    store.read_tpm = read_silent_tpm;
    assert_status(state_number_check(&store), STATUS_TPM);
    assert_null(state_number_loss(state_number_check(&store)));
}
