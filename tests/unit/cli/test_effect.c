/* `node revoke` against a leader of a release that cannot preview a change. */
#include "cli/perimeter/effect.h"
#include "lib/client/base/request.h"

#include "lib/base/protobuf.h"
#include "tests/support/base/test.h"
#include "tests/support/cluster/member.h"

#include <string.h>

static void answer_as_old_leader(struct member *member, struct connection *connection,
                                 const Tccp__AdminRequest *request)
{
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__Done done = TCCP__DONE__INIT;

    (void)member;
    if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_SESSION_OPEN) {
        member_open_session(connection, request);
    } else if (request->kind_case == TCCP__ADMIN_REQUEST__KIND_NODE_REVOKE) {
        response.kind_case = TCCP__ADMIN_RESPONSE__KIND_DONE;
        response.done = &done;
        member_reply(connection, request, &response);
    } else {
        member_refuse(connection, request, "version", "this member does not know this request yet");
    }
}

static enum exit_code revoke_n1(struct cli *cli)
{
    Tccp__NodeRevoke message = TCCP__NODE_REVOKE__INIT;

    message.node = protobuf_string("n1");
    return reviewed_change_run(cli, &(struct reviewed_change){
                                        .what = "revoke the node",
                                        .request = ADMIN_REQUEST(node_revoke, &message),
                                        .preview = ADMIN_REQUEST(node_revoke_preview, &message),
                                    });
}

static void ask_old_leader(bool is_dry_run, struct member *member, struct said *ret_said)
{
    OWN(world) struct world *world = world_new();
    struct run run;

    member_start(member, world, answer_as_old_leader, NULL, ROLE_MEMBER, world->perimeter->tc_sign);
    run_new(&run, world, member->address);
    run.cli.client.quiet = false;
    if (is_dry_run) {
        run_set(&run, "dry-run", NULL);
    }
    run_captured(&run, revoke_n1, ret_said);
    member_stop(member);
}

TEST(a_dry_run_fails_and_sends_no_change)
{
    struct member member;
    struct said said;

    ask_old_leader(true, &member, &said);
    assert_int_equal(said.exit_code, EXIT_FAILED);
    assert_int_equal(member.count, 1);
    assert_int_equal(member.kinds[0], TCCP__ADMIN_REQUEST__KIND_NODE_REVOKE_PREVIEW);
}

TEST(the_change_itself_goes_ahead_with_a_warning)
{
    struct member member;
    struct said said;

    ask_old_leader(false, &member, &said);
    assert_int_equal(said.exit_code, EXIT_DONE);
    assert_non_null(strstr(said.error, "did not report the effect"));
}
