#include "tests/support/base/test.h"

#include "nodeagent/launcher/fence.h"

enum { NOW = 100000, PREPARE = 5000, FENCE = 2000, LEASE = 1000 };

static const struct digest vm = {{1}};

static struct fence fence_new(void)
{
    struct fence fence;

    fence_start(&fence, &vm, 1, NOW + PREPARE, FENCE);
    return fence;
}

static const struct lease_mark lease = {7, NOW - 100};

static enum fence_signal grant_with(struct fence *fence, uint64_t generation, uint64_t deadline_ms,
                                    uint64_t now_ms, enum on_lost_lease action)
{
    const struct run_grant given = {.vm = vm,
                                    .generation = generation,
                                    .registration = lease.registration,
                                    .deadline_ms = deadline_ms - lease.renewed_ms,
                                    .action = action};

    return fence_grant(fence, &given, &lease, now_ms);
}

static enum fence_signal grant(struct fence *fence, uint64_t generation, uint64_t deadline_ms,
                               uint64_t now_ms)
{
    return grant_with(fence, generation, deadline_ms, now_ms, ON_LOST_LEASE_STOP);
}

TEST(a_vm_without_a_grant_is_killed_when_its_time_to_prepare_is_over)
{
    struct fence fence = fence_new();

    assert_int_equal(fence_next_ms(&fence), NOW + PREPARE);
    assert_int_equal(fence_tick(&fence, NOW + PREPARE - 1), FENCE_NO_SIGNAL);
    assert_int_equal(fence_tick(&fence, NOW + PREPARE), FENCE_KILL);
    assert_int_equal(fence.state, GUEST_KILLED);
}

TEST(only_the_time_to_prepare_can_be_prolonged)
{
    struct fence fence = fence_new();

    assert_ok(fence_prolong(&fence, NOW + 2 * PREPARE));
    assert_int_equal(fence_tick(&fence, NOW + 2 * PREPARE - 1), FENCE_NO_SIGNAL);
    assert_int_equal(fence_tick(&fence, NOW + 2 * PREPARE), FENCE_KILL);
    assert_int_equal(fence_prolong(&fence, NOW + 3 * PREPARE), STATUS_CONFLICT);
}

TEST(a_guest_that_runs_without_a_grant_is_stopped)
{
    struct fence fence = fence_new();

    assert_int_equal(fence_resumed(&fence), FENCE_STOP);
    assert_int_equal(fence.state, GUEST_FROZEN);
    assert_int_equal(fence_next_ms(&fence), UINT64_MAX);
}

TEST(a_guest_that_resumes_after_it_was_settled_is_stopped)
{
    struct fence fence = fence_new();

    assert_int_equal(grant(&fence, 1, NOW + LEASE, NOW), FENCE_CONTINUE);
    assert_int_equal(fence_resumed(&fence), FENCE_NO_SIGNAL);
    assert_ok(fence_settle(&fence));
    assert_int_equal(fence_resumed(&fence), FENCE_STOP);
    assert_int_equal(fence.state, GUEST_FROZEN);
    assert_true(fence.record.is_used_up);
}

TEST(a_deadline_stops_and_the_fence_time_kills)
{
    struct fence fence = fence_new();

    (void)grant(&fence, 1, NOW + LEASE, NOW);
    assert_int_equal(fence_next_ms(&fence), NOW + LEASE);
    assert_int_equal(fence_tick(&fence, NOW + LEASE - 1), FENCE_NO_SIGNAL);
    assert_int_equal(fence_tick(&fence, NOW + LEASE), FENCE_STOP);
    assert_int_equal(fence.state, GUEST_STOPPED);
    assert_int_equal(fence_next_ms(&fence), NOW + LEASE + FENCE);
    assert_int_equal(fence_tick(&fence, NOW + LEASE + FENCE - 1), FENCE_NO_SIGNAL);
    assert_int_equal(fence_tick(&fence, NOW + LEASE + FENCE), FENCE_KILL);
    assert_int_equal(fence_next_ms(&fence), UINT64_MAX);
}

TEST(the_fence_time_counts_from_the_deadline_however_late_we_wake)
{
    struct fence fence = fence_new(), sleeper = fence_new();

    (void)grant(&fence, 1, NOW + LEASE, NOW);
    assert_int_equal(fence_tick(&fence, NOW + LEASE + FENCE / 2), FENCE_STOP);
    assert_int_equal(fence_next_ms(&fence), NOW + LEASE + FENCE);
    (void)grant(&sleeper, 1, NOW + LEASE, NOW);
    assert_int_equal(fence_tick(&sleeper, NOW + 10 * LEASE + FENCE), FENCE_KILL);
}

TEST(a_vm_whose_policy_says_pause_is_stopped_and_never_killed)
{
    struct fence fence = fence_new();

    (void)grant_with(&fence, 1, NOW + LEASE, NOW, ON_LOST_LEASE_PAUSE);
    assert_int_equal(fence_tick(&fence, NOW + LEASE), FENCE_STOP);
    assert_int_equal(fence_next_ms(&fence), UINT64_MAX);
    assert_int_equal(fence_tick(&fence, UINT64_MAX - 1), FENCE_NO_SIGNAL);
}

TEST(a_renewed_lease_moves_the_deadline_and_lets_a_stopped_vm_go_on)
{
    const struct lease_mark renewed = {lease.registration, lease.renewed_ms + 3 * LEASE};
    const struct lease_mark other = {lease.registration + 1, lease.renewed_ms + 3 * LEASE};
    struct fence fence = fence_new();

    (void)grant(&fence, 1, NOW + LEASE, NOW);
    assert_int_equal(fence_tick(&fence, NOW + LEASE), FENCE_STOP);
    assert_int_equal(fence_renew(&fence, &other, NOW + LEASE), FENCE_NO_SIGNAL);
    assert_int_equal(fence.state, GUEST_STOPPED);
    assert_int_equal(fence_renew(&fence, &renewed, NOW + LEASE), FENCE_CONTINUE);
    assert_int_equal(fence.state, GUEST_RUNNING);
    assert_int_equal(fence_next_ms(&fence), NOW + 4 * LEASE);
}

TEST(a_renewed_lease_lets_nothing_go_on_that_waits_for_a_grant)
{
    const struct lease_mark renewed = {lease.registration, lease.renewed_ms + LEASE};
    struct fence fence = fence_new();
    enum fence_signal signal;

    assert_int_equal(fence_renew(&fence, &renewed, NOW), FENCE_NO_SIGNAL);
    assert_int_equal(fence.state, GUEST_PREPARING);
    (void)grant(&fence, 1, NOW + LEASE, NOW);
    assert_ok(fence_settle(&fence));
    assert_int_equal(fence_renew(&fence, &renewed, NOW), FENCE_NO_SIGNAL);
    assert_int_equal(fence.state, GUEST_SETTLING);
    assert_ok(fence_freeze(&fence, &signal));
    assert_int_equal(fence_renew(&fence, &renewed, NOW), FENCE_NO_SIGNAL);
    assert_int_equal(fence.state, GUEST_FROZEN);
    (void)fence_destroy(&fence);
    assert_int_equal(fence_renew(&fence, &renewed, NOW), FENCE_NO_SIGNAL);
    assert_int_equal(fence.state, GUEST_KILLED);
}

TEST(a_later_deadline_lets_a_stopped_vm_go_on)
{
    struct fence fence = fence_new();

    (void)grant(&fence, 1, NOW + LEASE, NOW);
    (void)fence_tick(&fence, NOW + LEASE);
    assert_int_equal(grant(&fence, 1, NOW + 3 * LEASE, NOW + LEASE + 1), FENCE_CONTINUE);
    assert_int_equal(fence.state, GUEST_RUNNING);
    assert_int_equal(fence_next_ms(&fence), NOW + 3 * LEASE);
}

TEST(a_grant_that_has_expired_when_it_is_taken_does_not_let_it_run)
{
    struct fence fence = fence_new();

    (void)grant(&fence, 1, NOW + LEASE, NOW);
    (void)fence_tick(&fence, NOW + LEASE);
    assert_int_equal(grant(&fence, 1, NOW + LEASE + 1, NOW + LEASE + 1), FENCE_NO_SIGNAL);
    assert_int_equal(fence.state, GUEST_STOPPED);
}

TEST(a_settled_vm_is_frozen_at_the_deadline_and_never_killed)
{
    struct fence fence = fence_new();

    (void)grant(&fence, 1, NOW + LEASE, NOW);
    assert_ok(fence_settle(&fence));
    assert_int_equal(fence_tick(&fence, NOW + LEASE), FENCE_STOP);
    assert_int_equal(fence.state, GUEST_FROZEN);
    assert_int_equal(fence_next_ms(&fence), UINT64_MAX);
}

TEST(what_does_not_run_cannot_be_settled)
{
    struct fence fence = fence_new();

    assert_status(fence_settle(&fence), STATUS_CONFLICT);
    (void)grant(&fence, 1, NOW + LEASE, NOW);
    (void)fence_tick(&fence, NOW + LEASE);
    assert_status(fence_settle(&fence), STATUS_CONFLICT);
}

TEST(a_frozen_source_needs_a_newer_generation_a_frozen_destination_does_not)
{
    struct fence source = fence_new(), destination = fence_new();
    enum fence_signal signal;

    (void)grant(&source, 1, NOW + LEASE, NOW);
    assert_ok(fence_freeze(&source, &signal));
    assert_int_equal(signal, FENCE_STOP);
    assert_true(source.record.is_used_up);
    assert_ok(fence_freeze(&destination, &signal));
    assert_int_equal(signal, FENCE_STOP);
    assert_false(destination.record.is_used_up);
    /* Once is enough. */
    assert_ok(fence_freeze(&destination, &signal));
    assert_int_equal(signal, FENCE_NO_SIGNAL);
    assert_int_equal(grant(&destination, 2, NOW + LEASE, NOW), FENCE_CONTINUE);
}

TEST(a_killed_vm_is_beyond_every_grant)
{
    struct fence fence = fence_new();
    enum fence_signal signal;

    assert_int_equal(fence_destroy(&fence), FENCE_KILL);
    assert_int_equal(grant(&fence, 9, NOW + LEASE, NOW), FENCE_NO_SIGNAL);
    assert_int_equal(fence.state, GUEST_KILLED);
    assert_status(fence_freeze(&fence, &signal), STATUS_CONFLICT);
    assert_int_equal(fence_tick(&fence, UINT64_MAX - 1), FENCE_NO_SIGNAL);
}

/* --- a VM's tccp-disk --- */

static void assert_disk(const struct fence *fence, struct disk_fence *disk, uint64_t now_ms,
                        enum fence_signal signal, uint64_t next_ms)
{
    uint64_t said_ms;

    assert_int_equal(fence_tick_disk(fence, disk, now_ms, &said_ms), signal);
    assert_int_equal(said_ms, next_ms);
}

TEST(the_store_of_a_frozen_vm_runs_until_the_deadline_and_again_after_a_renewal)
{
    struct fence fence = fence_new();
    struct disk_fence disk = {0};
    enum fence_signal signal;

    assert_disk(&fence, &disk, NOW, FENCE_NO_SIGNAL, UINT64_MAX);
    (void)grant(&fence, 1, NOW + LEASE, NOW);
    assert_ok(fence_freeze(&fence, &signal));
    assert_disk(&fence, &disk, NOW + LEASE - 1, FENCE_NO_SIGNAL, NOW + LEASE);
    assert_disk(&fence, &disk, NOW + LEASE, FENCE_STOP, UINT64_MAX);
    (void)fence_renew(&fence, &(struct lease_mark){8, NOW + LEASE}, NOW + LEASE);
    assert_disk(&fence, &disk, NOW + LEASE, FENCE_NO_SIGNAL, UINT64_MAX);
    (void)fence_renew(&fence, &(struct lease_mark){7, lease.renewed_ms + LEASE}, NOW + LEASE);
    assert_disk(&fence, &disk, NOW + LEASE, FENCE_CONTINUE, NOW + 2 * LEASE);
}

TEST(a_store_that_was_stopped_never_goes_on_for_a_vm_that_was_killed)
{
    struct fence fence = fence_new();
    struct disk_fence disk = {0};

    (void)grant(&fence, 1, NOW + LEASE, NOW);
    assert_disk(&fence, &disk, NOW + LEASE, FENCE_STOP, UINT64_MAX);
    (void)fence_destroy(&fence);
    (void)fence_renew(&fence, &(struct lease_mark){7, NOW + LEASE}, NOW + LEASE);
    assert_disk(&fence, &disk, NOW + LEASE, FENCE_NO_SIGNAL, UINT64_MAX);
    disk.kill_at_ms = NOW + DISK_GRACE_MS;
    assert_disk(&fence, &disk, NOW + LEASE, FENCE_KILL, UINT64_MAX);
}

TEST(a_store_outlives_its_qemu_until_the_grace_or_its_vms_time_is_over)
{
    static const struct {
        uint64_t deadline_ms, end_ms;
    } cases[] = {{NOW + LEASE, NOW + LEASE},
                 {NOW + 2 * DISK_GRACE_MS, NOW + DISK_GRACE_MS},
                 {0, NOW + PREPARE}};

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        struct fence fence = fence_new();
        struct disk_fence disk = {.kill_at_ms = NOW + DISK_GRACE_MS};

        if (cases[i].deadline_ms) {
            (void)grant(&fence, 1, cases[i].deadline_ms, NOW);
        }
        (void)fence_destroy(&fence);
        assert_disk(&fence, &disk, cases[i].end_ms - 1, FENCE_NO_SIGNAL, cases[i].end_ms);
        assert_disk(&fence, &disk, cases[i].end_ms, FENCE_KILL, UINT64_MAX);
    }
}

TEST(keeping_a_disk_never_prolongs_or_continues_a_guest)
{
    const struct lease_mark later = {lease.registration + 1, NOW + LEASE};
    const struct run_grant same_generation = {
        .vm = vm, .generation = 1, .registration = later.registration, .deadline_ms = LEASE};
    struct fence fence = fence_new();
    struct refusal refusal;

    assert_int_equal(fence_keep_disk(&fence, &later), STATUS_CONFLICT);
    (void)grant(&fence, 1, NOW + LEASE, NOW);
    assert_int_equal(fence_keep_disk(&fence, &later), STATUS_CONFLICT);
    assert_int_equal(fence_tick(&fence, NOW + LEASE), FENCE_STOP);
    assert_ok(fence_keep_disk(&fence, &later));
    assert_int_equal(fence_renew(&fence, &later, NOW + LEASE), FENCE_NO_SIGNAL);
    assert_refused(grant_check(&fence.record, &same_generation, &later, NOW + LEASE, &refusal),
                   refusal, REFUSAL_GENERATION);
    (void)fence_destroy(&fence);
    assert_int_equal(fence_keep_disk(&fence, &later), STATUS_CONFLICT);
}

TEST(the_kept_disk_of_a_frozen_guest_runs_until_the_new_lease_is_over)
{
    const struct lease_mark later = {lease.registration + 1, NOW + 2 * LEASE};
    const uint64_t end_ms = later.renewed_ms + (NOW + LEASE - lease.renewed_ms);
    struct fence fence = fence_new();
    struct disk_fence disk = {0};
    enum fence_signal signal;

    (void)grant(&fence, 1, NOW + LEASE, NOW);
    assert_ok(fence_freeze(&fence, &signal));
    (void)fence_renew(&fence, &later, later.renewed_ms);
    assert_disk(&fence, &disk, later.renewed_ms, FENCE_STOP, UINT64_MAX);
    assert_ok(fence_keep_disk(&fence, &later));
    assert_disk(&fence, &disk, later.renewed_ms, FENCE_CONTINUE, end_ms);
    assert_disk(&fence, &disk, end_ms, FENCE_STOP, UINT64_MAX);
}
