/* For a program that tests handlers: the state is real, and what is proposed is committed at once;
 * who is answered is the test's. It takes the place of some of tcd's functions. */
#ifndef TCCP_TESTS_UNIT_TCD_ADMIN_ADMIN_WORLD_H
#define TCCP_TESTS_UNIT_TCD_ADMIN_ADMIN_WORLD_H

#include "tcd/admin/admin_disks.h"

#include "tests/support/vm/guest_fixture.h"
#include "tests/support/vm/vm.h"

#include "lib/base/protobuf.h"
#include "tcd/nodes/node_server.h"
#include "tcd/state/proposals.h"

static struct {
    struct fixture core;
    struct vm_fixture *vm;
    struct tcd tcd;
    struct refusal refusal;
    bool disk_lasts;            /* in the next launch */
    struct disk_in_guest guest; /* of each disk */
    Tccp__AdminResponse *response;
} world;

const struct registry *machine_registry(const struct machine *machine)
{
    (void)machine;
    return world.core.registry;
}

bool replica_is_leader(const struct replica *replica)
{
    (void)replica;
    return true;
}

bool node_server_reaches(const struct node_server *server, uint64_t registration_id)
{
    (void)server, (void)registration_id;
    return false;
}

void propose(struct replica *replica, struct command *command, proposal_done done, void *argument)
{
    (void)replica;
    command->session = command->number = 0;
    (void)fixture_do(&world.core, command);
    done(argument, STATUS_OK, &world.core.outcome);
}

void admin_propose(struct admin_call *call, struct command *command)
{
    command->actor = call->session->key_id;
    world.refusal.code = fixture_do(&world.core, command);
}

void admin_answer(struct admin_call *call, Tccp__AdminResponse *response)
{
    OWN(bytes) struct bytes bytes = {0};

    (void)call;
    assert_ok(protobuf_pack(&response->base, FRAME_SIZE_MAX, &bytes));
    world.response = tccp__admin_response__unpack(NULL, bytes.size, bytes.data);
}

void admin_refuse(struct admin_call *call, const struct refusal *refusal)
{
    (void)call;
    world.refusal = *refusal;
}

void vm_orders_release(struct vm_orders *orders, const struct digest *vm,
                       enum order_purpose purpose)
{
    (void)orders, (void)vm, (void)purpose;
}

void vm_orders_look(struct vm_orders *orders, const struct digest *vm)
{
    (void)orders, (void)vm;
}

struct disk_in_guest vm_orders_disk(const struct vm_orders *orders, const struct disk *disk)
{
    (void)orders, (void)disk;
    return world.guest;
}

static int start(void **state)
{
    const struct digest seed = sha256(view_string("a seed"));

    memset(&world, 0, sizeof world);
    (void)vm_set_up(state);
    world.vm = *state;
    world.guest.problem = "";
    world.tcd.replica = (struct replica *)&world;
    assert_ok(authority_create(&world.vm->scope, digest_view(&seed), &world.tcd.authority));
    assert_ok(vm_orders_new(&world.tcd, &world.tcd.vm_orders));
    fixture_start_guests(&world.core, 1);
    return 0;
}

static int stop(void **state)
{
    tccp__admin_response__free_unpacked(world.response, NULL);
    vm_orders_free(world.tcd.vm_orders);
    authority_free(world.tcd.authority);
    fixture_stop(&world.core);
    return vm_tear_down(state);
}

/* The name of the refusal; "none". */
static const char *ask(struct digest key_id, void (*take)(struct admin_call *),
                       Tccp__AdminRequest *request)
{
    const struct user *user = registry_user_by_key(world.core.registry, &key_id);
    struct admin_session session = {.tcd = &world.tcd,
                                    .caller = user->role == USER_CUSTOMER ? CALLER_CUSTOMER
                                                                          : CALLER_OPERATOR,
                                    .key_id = key_id};
    Tccp__RequestId id = {.session = 1, .number = 1};

    tccp__admin_response__free_unpacked(TAKE(world.response), NULL);
    world.refusal = (struct refusal){.code = REFUSAL_NONE};
    request->id = &id;
    take(&(struct admin_call){.session = &session, .request = request});
    request->id = NULL;
    return refusal_name(world.refusal.code);
}

static const Tccp__VmsReply *list(uint64_t caller, const char *word, bool whole, struct view after)
{
    Tccp__VmsList message = TCCP__VMS_LIST__INIT;

    message.word = protobuf_string(word);
    message.whole = whole;
    message.knows_owners = true;
    message.after = protobuf_data(after);
    (void)ask(fixture_key_id(caller), admin_vms_list, &(Tccp__AdminRequest){.vms_list = &message});
    return world.response ? world.response->vms : NULL;
}
#define LIST(caller, word, whole) list(caller, word, whole, (struct view){0})

#endif
