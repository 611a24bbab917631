/*
 * When a VM may run (docs/internals/protocol.md, section 5): one state machine per VM, from inputs
 * and a clock that is handed in, to the signal that its QEMU gets. PURE. Times are CLOCK_BOOTTIME
 * in milliseconds.
 *
 *     PREPARING --grant--> RUNNING --settle--> SETTLING --freeze, deadline--> FROZEN
 *                             | deadline                                        |
 *                             v                                          newer grant -> RUNNING
 *                          STOPPED --fence time--> KILLED (if the VM's policy says stop)
 *
 * The deadline needs neither agent nor QEMU: SIGSTOP cannot be caught.
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_FENCE_H
#define TCCP_NODEAGENT_LAUNCHER_FENCE_H

#include "nodeagent/launcher/grants.h"

struct fence {
    struct grant_record record;
    enum guest_state state;
    uint64_t fence_ms; /* from the deadline to SIGKILL, where that is to be done */
    uint64_t prepare_until_ms;
    uint64_t kill_at_ms; /* in GUEST_STOPPED */
};

enum fence_signal { FENCE_NO_SIGNAL, FENCE_STOP, FENCE_CONTINUE, FENCE_KILL };

void fence_start(struct fence *fence, const struct digest *vm, uint64_t generation,
                 uint64_t prepare_until_ms, uint64_t fence_ms);

/* STATUS_CONFLICT but in GUEST_PREPARING: no other deadline moves without the coordinator. */
WARN_UNUSED enum status fence_prolong(struct fence *fence, uint64_t prepare_until_ms);

/* A grant that grant_check() accepted. */
enum fence_signal fence_grant(struct fence *fence, const struct run_grant *grant,
                              const struct lease_mark *lease, uint64_t now_ms);
/* The agent's lease was renewed. */
enum fence_signal fence_renew(struct fence *fence, const struct lease_mark *lease, uint64_t now_ms);
/* The guest is not to go on under this generation; QEMU may. STATUS_CONFLICT where there is nothing
 * to settle: it does not run. */
WARN_UNUSED enum status fence_settle(struct fence *fence);
/* QEMU is stopped until a newer grant. STATUS_CONFLICT in GUEST_STOPPED and GUEST_KILLED. */
WARN_UNUSED enum status fence_freeze(struct fence *fence, enum fence_signal *ret_signal);
/*
 * Lets the tccp-disk of a guest that does not run follow the present lease, so that its disks can
 * be copied after the agent has registered again. The VM is GUEST_FROZEN afterwards, so no renewal
 * and no grant of its generation continues QEMU. STATUS_CONFLICT unless it was frozen or stopped.
 */
WARN_UNUSED enum status fence_keep_disk(struct fence *fence, const struct lease_mark *lease);
/* QEMU said that its guest runs. Without a grant for that, it is stopped at once. */
enum fence_signal fence_resumed(struct fence *fence);
enum fence_signal fence_destroy(struct fence *fence);

/* What the time alone demands. */
enum fence_signal fence_tick(struct fence *fence, uint64_t now_ms);
/* When fence_tick() has to be called at the latest; UINT64_MAX: not before something else happens.
 */
uint64_t fence_next_ms(const struct fence *fence);

enum { DISK_GRACE_MS = 60 * 1000 }; /* for which a tccp-disk may outlive its QEMU */

/* Of a VM's tccp-disk; zeroes at first. */
struct disk_fence {
    bool is_stopped;
    uint64_t kill_at_ms; /* once QEMU has ended, and the VM is GUEST_KILLED; before that 0 */
};

/*
 * The signal for a VM's tccp-disk, after every change of `fence` and at *ret_next_ms. It is stopped
 * from the deadline on, in every state: that of a frozen VM runs until then, to be released. It
 * never goes on for a VM that was killed, and is itself killed once QEMU has ended: so the agent
 * hears first why the VM did.
 */
enum fence_signal fence_tick_disk(const struct fence *fence, struct disk_fence *disk,
                                  uint64_t now_ms, uint64_t *ret_next_ms);

#endif
