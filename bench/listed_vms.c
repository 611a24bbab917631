#include "bench/listed_vms.h"

#include "tcd/admin/admin_call.h"

#include "tests/support/vm/guest_fixture.h"

enum { NODE_COUNT = 16 };

static struct fixture fixture;

const struct registry *machine_registry(const struct machine *machine)
{
    (void)machine;
    return fixture.registry;
}

void admin_answer(struct admin_call *call, Tccp__AdminResponse *response)
{
    listed_vms_reply(call->session->connection, call->request, response);
}

void listed_vms_answer(struct connection *connection, const Tccp__AdminRequest *request)
{
    struct tcd tcd = {0};
    struct admin_session session = {
        .tcd = &tcd, .connection = connection, .caller = CALLER_OPERATOR};
    Tccp__AdminRequest asked = *request;

    admin_vms_list(&(struct admin_call){.session = &session, .request = &asked});
}

void listed_vms_make(unsigned count)
{
    fixture_start_guests(&fixture, NODE_COUNT);
    fixture_must(&fixture, fixture_network(&fixture, "dmz", "10.64.0.0/10", "10.64.0.1"));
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
    fixture_stop(&fixture);
}
