/* The list of VMs, answer by answer. The state is real; who is answered is the test's. */
#include "tcd/admin/admin_call.h"

#include "lib/base/protobuf.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"

#include <stdio.h>
#include <string.h>

enum { VM_COUNT = 9000 };

static struct {
    struct fixture fixture;
    struct leader leader;
    unsigned vms, answers; /* seen so far */
    bool has_more;
    uint8_t last[SHA256_SIZE];
    enum refusal_code refusal;
    char detail[CORE_DETAIL_LENGTH_MAX + 1]; /* of the first VM of the last answer */
} world;

static void on_answer(struct admin_call *call, Tccp__AdminResponse *response)
{
    const Tccp__VmsReply *reply = response->vms;

    (void)call;
    world.refusal = leader_refusal_of(response).code;
    if (world.refusal != REFUSAL_NONE) {
        return;
    }
    assert_int_equal(response->kind_case, TCCP__ADMIN_RESPONSE__KIND_VMS);
    assert_in_range(protobuf_c_message_get_packed_size(&response->base), 1, FRAME_SIZE_MAX);
    for (size_t i = 0; i < reply->n_vms; i++) {
        struct digest expected = fixture_digest("vm", ++world.vms);

        assert_true(view_equal(protobuf_view(reply->vms[i]->vm), digest_view(&expected)));
    }
    (void)snprintf(world.detail, sizeof world.detail, "%s", reply->vms[0]->detail);
    world.has_more = reply->has_more;
    world.answers++;
    memcpy(world.last, reply->vms[reply->n_vms - 1]->vm.data, sizeof world.last);
}

static void ask(struct view after)
{
    struct admin_session session =
        leader_session(&world.leader, CALLER_OPERATOR, (struct digest){{0}});
    Tccp__AdminRequest request = TCCP__ADMIN_REQUEST__INIT;
    Tccp__VmsList list = TCCP__VMS_LIST__INIT;

    list.after = protobuf_data(after);
    request.kind_case = TCCP__ADMIN_REQUEST__KIND_VMS_LIST;
    request.vms_list = &list;
    admin_vms_list(&(struct admin_call){.session = &session, .request = &request});
}

TEST(every_vm_is_listed_once_however_many_there_are)
{
    struct digest unknown = sha256(view_string("no VM"));

    fixture_start(&world.fixture, 1);
    fixture_register(&world.fixture, 0);
    leader_start(&world.leader, &world.fixture, (struct leader_hooks){.answer = on_answer});
    for (unsigned vm = 1; vm <= VM_COUNT; vm++) {
        struct command command = fixture_launch(&world.fixture, vm, 0);

        assert_int_equal(fixture_do(&world.fixture, &command), REFUSAL_NONE);
    }
    ask((struct view){0});
    while (world.has_more) {
        ask(VIEW_OF_ARRAY(world.last));
    }
    assert_int_equal(world.vms, VM_COUNT);
    assert_true(world.answers >= 3);
    /* Where the last one is gone, it would be a guess where to go on. */
    ask(digest_view(&unknown));
    assert_int_equal(world.refusal, REFUSAL_STALE_VERSION);
    leader_stop(&world.leader);
}

TEST(a_vm_that_was_fenced_has_a_reason)
{
    struct command command;

    memset(&world, 0, sizeof world);
    fixture_start(&world.fixture, 1);
    fixture_register(&world.fixture, 0);
    leader_start(&world.leader, &world.fixture, (struct leader_hooks){.answer = on_answer});
    fixture_run(&world.fixture, 1, 0);
    ask((struct view){0});
    /* The fixture's clock is not the wall clock, so its node may already count as silent. */
    assert_null(strstr(world.detail, "lost its lease"));
    fixture_expire(&world.fixture, 0);
    command = fixture_vm_command(&world.fixture, COMMAND_VM_FENCED, 1);
    assert_int_equal(fixture_do(&world.fixture, &command), REFUSAL_NONE);
    world.vms = 0;
    ask((struct view){0});
    assert_non_null(strstr(world.detail, "lost its lease"));
    leader_stop(&world.leader);
}
