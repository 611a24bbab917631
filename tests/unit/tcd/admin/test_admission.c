/* What a customer may do while the members' disks are nearly full. */
#include "tcd/admin/admission.h"

#include "lib/transport/timer.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/vm/guest_fixture.h"

#include <string.h>

#define IS_ADMITTED(kind, number) is_admitted(TCCP__ADMIN_REQUEST__KIND_##kind, number)

enum { ANSWERED = 1, FRESH = 2 }; /* These are numbers of requests. */

static struct {
    struct fixture core;
    struct leader leader;
    struct leadership leadership;
    struct audit_log audit;
    struct admin_session session;
    uint64_t session_id;
} world;

static int start(UNUSED void **state)
{
    const struct digest customer = fixture_key_id(FIXTURE_ALICE);
    struct command command;

    memset(&world, 0, sizeof world);
    fixture_start_guests(&world.core, 1);
    command = fixture_command(&world.core, COMMAND_SESSION_OPENED);
    command.actor = customer;
    assert_int_equal(fixture_do(&world.core, &command), REFUSAL_NONE);
    world.session_id = world.core.outcome.id;
    command = fixture_command(&world.core, COMMAND_AUDIT_NOTE);
    command.actor = customer;
    command.session = world.session_id;
    command.number = ANSWERED;
    assert_int_equal(fixture_do(&world.core, &command), REFUSAL_NONE);

    leader_start(&world.leader, &world.core, (struct leader_hooks){0});
    world.session = leader_session(&world.leader, CALLER_CUSTOMER, customer);
    world.leader.admin.leadership = &world.leadership;
    world.leader.admin.audit = &world.audit;
    world.leadership.needs_reserve = true;
    return 0;
}

static int stop(UNUSED void **state)
{
    audit_budget_free(&world.audit.budget);
    audit_budget_free(&world.audit.reserve_budget);
    leader_stop(&world.leader);
    return 0;
}

static bool is_admitted(Tccp__AdminRequest__KindCase kind, uint64_t number)
{
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__RequestId id = TCCP__REQUEST_ID__INIT;
    struct refusal refusal;

    id.session = world.session_id;
    id.number = number;
    request.id = &id;
    request.kind_case = kind;
    return admission_check(&(struct admin_call){.session = &world.session, .request = &request},
                           &refusal) == STATUS_OK;
}

TEST_WITH(a_busy_customer_can_still_stop_and_delete, start, stop)
{
    audit_budget_spend(&world.audit.budget, &world.session.key_id, 2 * AUDIT_RESERVE_MIB << 20,
                       time_wall_s());
    assert_true(IS_ADMITTED(VM_STOP, FRESH));
    assert_true(IS_ADMITTED(VM_DELETE, FRESH));
    assert_false(IS_ADMITTED(VM_LAUNCH, FRESH));
}

TEST_WITH(a_customer_gets_only_a_share_of_the_reserve, start, stop)
{
    unsigned count = 0;

    while (count < 10000 && IS_ADMITTED(VM_STOP, FRESH)) {
        count++;
    }
    assert_in_range(count, 1000, 9999);
}

TEST_WITH(the_id_of_an_answered_request_opens_no_session_on_a_full_disk, start, stop)
{
    world.leadership.own_report.is_disk_low = true;
    assert_true(IS_ADMITTED(AUDIT_NOTE, ANSWERED));
    assert_false(IS_ADMITTED(SESSION_OPEN, ANSWERED));
}
