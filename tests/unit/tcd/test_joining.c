/* A former member that nobody admits. Who registers it is the test's. */
#include "tcd/server/joining.h"

#include "lib/attester/registrar.h"
#include "lib/transport/timer.h"
#include "tcd/server/lifecycle.h"

#include "tests/support/base/test.h"

#include <setjmp.h>
#include <string.h>

static struct {
    struct registrar_callbacks callbacks;
    jmp_buf halted;
} world;

enum status registrar_open(const struct registrar_config *config, struct registrar **ret_registrar)
{
    world.callbacks = config->callbacks;
    *ret_registrar = NULL;
    return STATUS_OK;
}

void registrar_close(struct registrar *registrar)
{
    (void)registrar;
}

enum status lifecycle_run(struct tcd *tcd, struct in_force *in_force, uint64_t raft_id, bool first,
                          struct refusal *ret_refusal)
{
    (void)tcd, (void)in_force, (void)raft_id, (void)first, (void)ret_refusal;
    return STATUS_IO;
}

enum status lifecycle_keep_member(const struct tcd *tcd, const struct in_force *in_force,
                                  uint64_t raft_id)
{
    (void)tcd, (void)in_force, (void)raft_id;
    return STATUS_IO;
}

_Noreturn void lifecycle_halt(const struct tcd *tcd, const char *reason, const char *detail)
{
    (void)tcd, (void)detail;
    assert_string_equal(reason, "join"); /* After which its unit starts it again. */
    longjmp(world.halted, 1);
}

/* Whether the process ended over an attempt that failed so long after its start. */
static bool ends_after(enum tcd_phase phase, uint64_t since_ms)
{
    struct manifest_member members[2] = {{.name = "tc-1"}, {.name = "tc-2"}};
    struct manifest manifest = {.members = members, .member_count = 2};
    struct bundle bundle = {.manifest = &manifest};
    struct in_force founding = {.bundle = &bundle};
    struct tcd tcd = {
        .config.member = "tc-1",
        .founding = &founding,
        .phase = phase,
        .started_boot_ms = time_boot_ms() - since_ms,
    };

    assert_ok(joining_start(&tcd, &(struct perimeter_memory){0}));
    if (setjmp(world.halted) != 0) {
        return true;
    }
    world.callbacks.on_failure(world.callbacks.argument, NULL, false, "nobody leads");
    return false;
}

TEST(a_former_member_that_nobody_admits_looks_at_its_state_again)
{
    enum { MINUTE_MS = 60 * 1000 };

    assert_false(ends_after(PHASE_JOINING_AGAIN, MINUTE_MS));
    assert_true(ends_after(PHASE_JOINING_AGAIN, 6 * MINUTE_MS));
    assert_false(ends_after(PHASE_EMPTY, 6 * MINUTE_MS));
}
