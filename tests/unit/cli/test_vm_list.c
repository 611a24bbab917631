/* A coordinator that lists its VMs in more than one answer. */
#include "cli/common/vm_command.h"

#include "lib/base/protobuf.h"

#include "tests/support/base/test.h"
#include "tests/support/cluster/member.h"

enum { VM_COUNT = 5, ANSWER_COUNT = 2 };

/* Two at a time; the first byte of an id is its number, from 1 on. */
static void tell(struct member *member, struct connection *connection,
                 const Tccp__AdminRequest *request)
{
    struct view after = protobuf_view(request->vms_list->after);
    Tccp__AdminResponse response = TCCP__ADMIN_RESPONSE__INIT;
    Tccp__VmsReply reply = TCCP__VMS_REPLY__INIT;
    Tccp__VmStatus vms[ANSWER_COUNT], *pointers[ANSWER_COUNT];
    struct digest ids[ANSWER_COUNT] = {0};

    (void)member;
    reply.vms = pointers;
    for (uint8_t id = after.size ? after.data[0] : 0; id++ < VM_COUNT;) {
        if (reply.n_vms == ANSWER_COUNT) {
            reply.has_more = true;
            break;
        }
        ids[reply.n_vms].bytes[0] = id;
        pointers[reply.n_vms] = &vms[reply.n_vms];
        tccp__vm_status__init(&vms[reply.n_vms]);
        vms[reply.n_vms].vm = protobuf_data(digest_view(&ids[reply.n_vms]));
        reply.n_vms++;
    }
    response.kind_case = TCCP__ADMIN_RESPONSE__KIND_VMS;
    response.vms = &reply;
    member_reply(connection, request, &response);
}

TEST(all_vms_are_asked_for)
{
    OWN(world) struct world *world = world_new();
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct member member;
    struct run run;

    member_start(&member, world, tell, NULL, ROLE_MEMBER, world->perimeter->tc_sign);
    run_new(&run, world, member.address);
    assert_int_equal(cli_session_open(&run.cli, false, &session), EXIT_DONE);
    assert_int_equal(vms_ask(session, &response), EXIT_DONE);
    assert_int_equal(response->vms->n_vms, VM_COUNT);
    for (uint8_t i = 0; i < VM_COUNT; i++) {
        assert_int_equal(response->vms->vms[i]->vm.data[0], i + 1);
    }
    client_session_close(TAKE(session));
    member_stop(&member);
    assert_int_equal(member.count, 3);
}
