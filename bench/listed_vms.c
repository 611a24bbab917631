#include "bench/listed_vms.h"

#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/vm/guest_fixture.h"

enum { NODE_COUNT = 16 };

static struct fixture fixture;
static struct leader leader;

static void on_answer(struct admin_call *call, Tccp__AdminResponse *response)
{
    listed_vms_reply(call->session->connection, call->request, response);
}

void listed_vms_answer(struct connection *connection, const Tccp__AdminRequest *request)
{
    struct admin_session session = leader_session(&leader, CALLER_OPERATOR, (struct digest){{0}});
    Tccp__AdminRequest asked = *request;

    session.connection = connection;
    admin_vms_list(&(struct admin_call){.session = &session, .request = &asked});
}

void listed_vms_make(unsigned count)
{
    fixture_start_guests(&fixture, NODE_COUNT);
    fixture_must(&fixture, fixture_network(&fixture, "dmz", "10.64.0.0/10", "10.64.0.1"));
    leader_start(&leader, &fixture, (struct leader_hooks){.answer = on_answer});
    for (unsigned vm = 1; vm <= count; vm++) {
        struct command launch = fixture_guest_launch(&fixture, vm, vm % NODE_COUNT);

        launch.launch_authorized.guest.networks[0] = (struct core_name){"dmz"};
        launch.launch_authorized.guest.traits.disk_lasts = true;
        fixture_must(&fixture, launch);
        fixture_bring_up(&fixture, vm);
    }
}

void listed_vms_free(void)
{
    leader_stop(&leader);
}
