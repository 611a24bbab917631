/* For a program that tests handlers: the state is real, and what is proposed is committed at once;
 * who is answered is the test's. */
#ifndef TCCP_TESTS_UNIT_TCD_ADMIN_ADMIN_WORLD_H
#define TCCP_TESTS_UNIT_TCD_ADMIN_ADMIN_WORLD_H

#include "tcd/admin/admin_disks.h"

#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/vm/guest_fixture.h"
#include "tests/support/vm/vm.h"

#include "lib/base/protobuf.h"

static struct {
    struct fixture core;
    struct vm_fixture *vm;
    struct leader leader;
    struct refusal refusal;
    bool disk_lasts; /* in the next launch */
    Tccp__AdminResponse *response;
} world;

/* Only what users ask for is committed, so the reconciler leaves the state as the test made it. */
static void on_propose(struct command *command, proposal_done done, void *argument)
{
    if (digest_is_zero(&command->actor)) {
        done(argument, STATUS_BUSY, NULL);
        return;
    }
    command->session = command->number = 0;
    leader_commit(&world.leader, command, done, argument);
}

static void on_answer(struct admin_call *call, Tccp__AdminResponse *response)
{
    OWN(bytes) struct bytes bytes = {0};

    (void)call;
    world.refusal = leader_refusal_of(response);
    if (world.refusal.code != REFUSAL_NONE) {
        return;
    }
    assert_ok(protobuf_pack(&response->base, FRAME_SIZE_MAX, &bytes));
    world.response = tccp__admin_response__unpack(NULL, bytes.size, bytes.data);
}

static int start(void **state)
{
    memset(&world, 0, sizeof world);
    (void)vm_set_up(state);
    world.vm = *state;
    fixture_start_guests(&world.core, 1);
    leader_start(&world.leader, &world.core,
                 (struct leader_hooks){
                     .propose = on_propose, .answer = on_answer, .scope = &world.vm->scope});
    world.leader.nodes_are_away = true;
    return 0;
}

static int stop(void **state)
{
    tccp__admin_response__free_unpacked(world.response, NULL);
    leader_stop(&world.leader);
    return vm_tear_down(state);
}

/* The name of the refusal; "none". */
static const char *ask(struct digest key_id, void (*take)(struct admin_call *),
                       Tccp__AdminRequest *request)
{
    const struct user *user = registry_user_by_key(world.core.registry, &key_id);
    struct admin_session session = leader_session(
        &world.leader, user->role == USER_CUSTOMER ? CALLER_CUSTOMER : CALLER_OPERATOR, key_id);
    Tccp__RequestId id = {.session = 1, .number = 1};

    tccp__admin_response__free_unpacked(TAKE(world.response), NULL);
    world.refusal = (struct refusal){.code = REFUSAL_NONE};
    request->id = &id;
    take(&(struct admin_call){.session = &session, .request = request});
    request->id = NULL;
    return refusal_name(world.refusal.code);
}

static inline const Tccp__VmsReply *list(uint64_t caller, const char *word, bool whole,
                                         struct view after)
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
