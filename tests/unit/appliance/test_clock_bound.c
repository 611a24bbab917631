/*
 * The launcher's fence against the leader's wait, with clocks as far apart as time servers can
 * drive them. tests/hosts/clock_rate.bats shows that chronyd keeps to that bound.
 */
#include "lib/appliance/host_files.h"
#include "lib/base/typed.h"
#include "lib/perimeter/manifest.h"
#include "nodeagent/launcher/fence.h"
#include "tcd/reconcile/fence/fencing.h"
#include "tests/support/base/test.h"

enum {
    MILLION = 1000000,
    OSCILLATOR_PPM = 500,
    CHRONY_DEFAULT_SLEW_PPM = 83333,
    KILL_MS = 5000, /* The default of fence-seconds, which a closed host cannot change. */
};

/* What a slow node has done to a VM when a fast leader starts it elsewhere. */
static enum fence_signal signal_at_restart(uint64_t lease_s, uint32_t after_s, uint64_t error_ppm)
{
    const struct vm vm = {.policy.after_ms = after_s * UINT64_C(1000)};
    const struct lease_mark lease = {.registration = 1, .renewed_ms = 1};
    const struct run_grant grant = {.generation = 1,
                                    .registration = lease.registration,
                                    .deadline_ms = lease_s * 1000 + vm.policy.after_ms,
                                    .action = ON_LOST_LEASE_STOP};
    const uint64_t elapsed_ms =
        fencing_delay_ms(&vm, lease_s) * (MILLION - error_ppm) / (MILLION + error_ppm);
    struct fence fence;

    fence_start(&fence, &vm.id, grant.generation, UINT64_MAX, KILL_MS);
    assert_int_equal(fence_grant(&fence, &grant, &lease, lease.renewed_ms), FENCE_CONTINUE);
    return fence_tick(&fence, lease.renewed_ms + elapsed_ms);
}

TEST(without_the_bound_a_vm_would_run_twice)
{
    assert_int_equal(signal_at_restart(60, 600, CHRONY_DEFAULT_SLEW_PPM), FENCE_NO_SIGNAL);
}

TEST(the_slowest_node_kills_a_vm_before_the_fastest_leader_restarts_it)
{
    const uint64_t error_ppm = HOST_CLOCK_ERROR_MAX_PPM + OSCILLATOR_PPM;

    assert_int_equal(signal_at_restart(LEASE_MIN_S, 0, error_ppm), FENCE_KILL);
    assert_int_equal(signal_at_restart(LEASE_MAX_S, 0, error_ppm), FENCE_KILL);
    assert_int_equal(signal_at_restart(LEASE_MIN_S, AFTER_MAX_S, error_ppm), FENCE_KILL);
    assert_int_equal(signal_at_restart(LEASE_MAX_S, AFTER_MAX_S, error_ppm), FENCE_KILL);
}
