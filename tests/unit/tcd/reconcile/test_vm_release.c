/*
 * A VM's key is sealed to a node only after a majority has confirmed the leader and only for the
 * very release that was committed (docs/internals/protocol.md, section 4). The replica and the
 * nodes' connections are played here: a test says what the majority answers, and what has changed
 * meanwhile.
 */
#include "tests/support/vm/guest_fixture.h"
#include "tests/support/vm/vm.h"
#include "tests/unit/tcd/reconcile/tickets.h"

#include "lib/protocol/disk/disk_message.h"
#include "tcd/reconcile/key/key_release.h"
#include "tcd/reconcile/reconciler.h"
#include "tcd/reconcile/vm/grants.h"

#include <stdio.h>
#include <stdlib.h>

struct fixture_release {
    struct fixture core;
    struct vm_fixture *vm;
    struct leader leader;
    /* The question that the majority was asked last. */
    replica_done done;
    void *argument;
    /* What the node was sent. */
    unsigned recipient;
    enum status send_status;
    struct bytes order;
    unsigned reissue_count; /* of the proposals */
};

/* The hooks have no argument that leads to the test. */
static struct fixture_release *played;

static uint64_t now_ms(void)
{
    return 5000;
}

/* What follows a release is not committed. */
static void on_propose(struct command *command, proposal_done done, void *argument)
{
    played->reissue_count += command->kind == COMMAND_KEY_REISSUED;
    done(argument, STATUS_BUSY, NULL);
}

static enum status on_read(replica_done done, void *argument)
{
    assert_null(played->done);
    played->done = done;
    played->argument = argument;
    return STATUS_OK;
}

static enum status on_send(uint64_t registration_id, Tccp__NodeMessageKind kind,
                           struct view payload)
{
    assert_int_equal(kind, TCCP__NODE_MESSAGE_KIND__LAUNCH_ORDER);
    assert_int_equal(registration_id,
                     fixture_node(&played->core, played->recipient)->registration.id);
    if (played->send_status == STATUS_OK) {
        assert_null(played->order.data);
        assert_ok(bytes_copy(payload, &played->order));
    }
    return played->send_status;
}

/* A registry in which node 0, whose keys are the VM's fixture's, was just given the VM. */
static void launch(struct fixture_release *fixture, bool disk_lasts)
{
    const struct vm_fixture *vm = fixture->vm;
    struct command command = fixture_registration(&fixture->core, 0);
    OWN(bytes) struct bytes request = {0};

    command.node_registered.tk_kem = VIEW_OF_ARRAY(vm->tk_point);
    assert_int_equal(fixture_do(&fixture->core, &command), REFUSAL_NONE);
    fixture_register(&fixture->core, 1);
    request = request_with_ticket(&fixture->leader, vm);
    if (disk_lasts) {
        fixture_add_guests(&fixture->core);
    }
    command = (disk_lasts ? fixture_lasting_launch : fixture_launch)(&fixture->core, 1, 0);
    command.launch_authorized.vm = vm->vm;
    command.launch_authorized.image = vm->image;
    command.launch_authorized.request = bytes_view(&request);
    assert_int_equal(fixture_do(&fixture->core, &command), REFUSAL_NONE);
}

/* The policy in the tickets that are sealed from now on. Node 0 is in the zone "even". */
static void policy_set(struct vm_fixture *vm, const char *zone, bool may_migrate)
{
    vm->policy = (struct launch_policy){.rule_count = 1,
                                        .rules = {{"zone", 1, {""}}},
                                        .on_lost_lease = ON_LOST_LEASE_STOP,
                                        .after_ms = 60000,
                                        .max_pause_ms = 500,
                                        .may_migrate = may_migrate};
    (void)snprintf(vm->policy.rules[0].values[0], sizeof vm->policy.rules[0].values[0], "%s", zone);
    bytes_free(&vm->policy_bytes);
    assert_ok(launch_policy_build(&vm->policy, &vm->policy_bytes));
}

static int set_up(void **state)
{
    struct fixture_release *fixture = calloc(1, sizeof *fixture);
    void *vm = NULL;
    struct scope scope;

    assert_non_null(fixture);
    played = fixture;
    vm_set_up(&vm);
    fixture->vm = vm;
    policy_set(fixture->vm, "even", true);
    fixture_start(&fixture->core, 2);
    scope = (struct scope){fixture->vm->scope.perimeter_id,
                           registry_perimeter(fixture->core.registry)->epoch};
    leader_start(&fixture->leader, &fixture->core,
                 (struct leader_hooks){.propose = on_propose,
                                       .read = on_read,
                                       .send = on_send,
                                       .now_ms = now_ms,
                                       .scope = &scope});
    reconciler_reset(fixture->leader.reconciler, now_ms());
    launch(fixture, false);
    *state = fixture;
    return 0;
}

static int tear_down(void **state)
{
    struct fixture_release *fixture = *state;
    void *vm = fixture->vm;

    assert_null(fixture->done);
    bytes_free(&fixture->order);
    leader_stop(&fixture->leader);
    (void)vm_tear_down(&vm);
    free(fixture);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static void release(struct fixture_release *fixture)
{
    key_release_begin(fixture->leader.reconciler->keys, &fixture->vm->vm, ORDER_LAUNCH);
    assert_non_null(fixture->done);
    assert_null(fixture->order.data);
}

/* A command of the core's fixture, about this VM. */
static void decide(struct fixture_release *fixture, enum command_kind kind)
{
    const struct vm *vm = registry_vm(fixture->core.registry, &fixture->vm->vm);
    struct command command = fixture_command(&fixture->core, kind);

    registry_rest_on_node(fixture_node(&fixture->core, 0), &command.rests);
    command.rests.generation = vm->generation;
    command.vm.vm = vm->id;
    command.vm.cause = STOP_ENDED;
    assert_int_equal(fixture_do(&fixture->core, &command), REFUSAL_NONE);
}

static void answer(struct fixture_release *fixture, enum status status)
{
    replica_done done = fixture->done;

    ASSERT(done);
    fixture->done = NULL;
    done(fixture->argument, status);
}

static const struct sent_order *last_order(const struct fixture_release *fixture)
{
    return key_release_last(fixture->leader.reconciler->keys,
                            registry_vm(fixture->core.registry, &fixture->vm->vm));
}

static void expect_nothing_sent(struct fixture_release *fixture)
{
    assert_null(fixture->order.data);
    assert_int_equal(last_order(fixture)->generation, 0);
}

TEST(a_leader_that_leads_no_more_releases_no_key)
{
    static const enum status answers[] = {STATUS_NOT_LEADER, STATUS_NOT_READY, STATUS_CLOSED};
    struct fixture_release *fixture = *state;

    for (size_t i = 0; i < ARRAY_SIZE(answers); i++) {
        release(fixture);
        answer(fixture, answers[i]);
        expect_nothing_sent(fixture);
    }
}

TEST(a_node_that_was_revoked_meanwhile_gets_no_key)
{
    struct fixture_release *fixture = *state;
    struct command command = fixture_node_command(&fixture->core, COMMAND_NODE_REVOKED, 0);

    release(fixture);
    assert_int_equal(fixture_do(&fixture->core, &command), REFUSAL_NONE);
    answer(fixture, STATUS_OK);
    expect_nothing_sent(fixture);
}

TEST(a_node_that_was_quarantined_meanwhile_gets_no_key)
{
    struct fixture_release *fixture = *state;
    struct command command = fixture_node_command(&fixture->core, COMMAND_NODE_QUARANTINED, 0);

    release(fixture);
    assert_int_equal(fixture_do(&fixture->core, &command), REFUSAL_NONE);
    answer(fixture, STATUS_OK);
    expect_nothing_sent(fixture);
}

TEST(a_node_whose_lease_expired_meanwhile_gets_no_key)
{
    struct fixture_release *fixture = *state;

    release(fixture);
    fixture_expire(&fixture->core, 0);
    answer(fixture, STATUS_OK);
    expect_nothing_sent(fixture);
}

TEST(a_node_that_registered_anew_meanwhile_gets_no_key)
{
    struct fixture_release *fixture = *state;
    struct command command = fixture_registration(&fixture->core, 0);

    command.node_registered.tk_kem = VIEW_OF_ARRAY(fixture->vm->peer_point);
    release(fixture);
    assert_int_equal(fixture_do(&fixture->core, &command), REFUSAL_NONE);
    answer(fixture, STATUS_OK);
    expect_nothing_sent(fixture);
}

TEST(a_vm_that_was_decided_on_meanwhile_is_not_released)
{
    struct fixture_release *fixture = *state;

    release(fixture);
    decide(fixture, COMMAND_VM_STOPPED);
    answer(fixture, STATUS_OK);
    expect_nothing_sent(fixture);
}

static unsigned reissues_of_a_resume(struct fixture_release *fixture, uint64_t passed_ms)
{
    struct reconciler *reconciler = fixture->leader.reconciler;
    const struct vm *vm = registry_vm(fixture->core.registry, &fixture->vm->vm);

    reconciler->context->now_ms = now_ms() + passed_ms;
    /* The grant has just been sent. */
    throttle_set(reconciler->context, vm, THROTTLE_MESSAGE, reconciler->context->now_ms);
    fixture->reissue_count = 0;
    grants_resume(reconciler->grants, vm, fixture_node(&fixture->core, 0));
    return fixture->reissue_count;
}

TEST(a_resume_does_not_wait_for_the_answer_to_an_order_that_was_never_sent)
{
    struct fixture_release *fixture = *state;
    struct command command = fixture_registration(&fixture->core, 0);

    command.node_registered.tk_kem = VIEW_OF_ARRAY(fixture->vm->peer_point);
    release(fixture);
    assert_int_equal(fixture_do(&fixture->core, &command), REFUSAL_NONE);
    decide(fixture, COMMAND_VM_READOPTED);
    answer(fixture, STATUS_OK);
    expect_nothing_sent(fixture);
    assert_int_equal(reissues_of_a_resume(fixture, 3000), 1);

    release(fixture);
    answer(fixture, STATUS_OK);
    assert_non_null(fixture->order.data);
    assert_int_equal(reissues_of_a_resume(fixture, 10000), 0);
}

/* The state's copy of the policy allows everything, as a leader that lied would have committed. */
static void launch_with_ticket(struct fixture_release *fixture, const char *zone, bool may_migrate)
{
    fixture_stop(&fixture->core);
    fixture_start(&fixture->core, 2);
    policy_set(fixture->vm, zone, may_migrate);
    launch(fixture, false);
}

TEST(a_node_that_only_the_states_copy_of_the_policy_allows_gets_no_key)
{
    struct fixture_release *fixture = *state;

    launch_with_ticket(fixture, "odd", true);
    release(fixture);
    answer(fixture, STATUS_OK);
    expect_nothing_sent(fixture);
}

static void migration_release(struct fixture_release *fixture)
{
    struct command command = fixture_registration(&fixture->core, 1);

    command.node_registered.tk_kem = VIEW_OF_ARRAY(fixture->vm->peer_point);
    assert_int_equal(fixture_do(&fixture->core, &command), REFUSAL_NONE);
    fixture->recipient = 1;
    decide(fixture, COMMAND_GRANT_ISSUED);
    decide(fixture, COMMAND_LAUNCHED);
    command = fixture_command(&fixture->core, COMMAND_MIGRATION_AUTHORIZED);
    registry_rest_on_node(fixture_node(&fixture->core, 0), &command.rests);
    registry_rest_on_peer(fixture_node(&fixture->core, 1), &command.rests);
    command.rests.generation = registry_vm(fixture->core.registry, &fixture->vm->vm)->generation;
    command.vm.vm = fixture->vm->vm;
    command.vm.lifetime_ms = 1000;
    assert_int_equal(fixture_do(&fixture->core, &command), REFUSAL_NONE);
    key_release_begin(fixture->leader.reconciler->keys, &fixture->vm->vm, ORDER_MIGRATE);
    answer(fixture, STATUS_OK);
}

TEST(a_migration_that_only_the_states_copy_of_the_policy_allows_gets_no_key)
{
    struct fixture_release *fixture = *state;

    launch_with_ticket(fixture, "odd", false);
    migration_release(fixture);
    expect_nothing_sent(fixture);
}

TEST(a_proof_is_requested_at_once_after_a_migration_but_only_once)
{
    struct fixture_release *fixture = *state;
    struct vm moved;

    launch_with_ticket(fixture, "odd", true);
    migration_release(fixture);
    assert_non_null(fixture->order.data);
    moved = *registry_vm(fixture->core.registry, &fixture->vm->vm);
    moved.state = VM_RUNNING;
    for (unsigned i = 0; i < 2; i++) {
        key_release_request_proof(fixture->leader.reconciler->keys, &moved);
        assert_int_equal(fixture->reissue_count, 1);
    }
}

TEST(a_backup_gets_keys_only_after_a_commit_and_if_the_ticket_allows_the_node)
{
    struct fixture_release *fixture = *state;
    struct key_release *keys = fixture->leader.reconciler->keys;
    const struct node *node;
    struct refusal refusal;
    struct bytes sealed;
    struct vm vm;

    launch_with_ticket(fixture, "odd", true);
    node = fixture_node(&fixture->core, 0);
    vm = *registry_vm(fixture->core.registry, &fixture->vm->vm);
    assert_status(key_release_for_backup(keys, &vm, node, &sealed, &refusal), STATUS_REFUSED);
    assert_non_null(strstr(refusal.detail, "not released"));
    vm.backups.attempt.keyed_registration = node->registration.id;
    assert_status(key_release_for_backup(keys, &vm, node, &sealed, &refusal), STATUS_REFUSED);
    assert_non_null(strstr(refusal.detail, "ticket does not allow"));
}

TEST(a_node_that_is_not_connected_has_nothing_released_to_it)
{
    struct fixture_release *fixture = *state;

    fixture->send_status = STATUS_NOT_FOUND;
    release(fixture);
    answer(fixture, STATUS_OK);
    expect_nothing_sent(fixture);
    /* No report is taken for one about this order. */
    assert_true(digest_is_zero(&last_order(fixture)->digest));
}

TEST(the_owner_gets_the_key_once_a_majority_has_confirmed)
{
    struct fixture_release *fixture = *state;
    const struct vm_fixture *vm = fixture->vm;
    const struct node *node = fixture_node(&fixture->core, 0);
    OWN(launch_order) struct launch_order order = {.image_location = ""};
    OWN(vm_secret) struct vm_secret secret = {.plaintext = {0}};
    OWN(public_key) struct public_key *tc_sign = NULL;
    struct order_expectation expectation = {.scope =
                                                *authority_scope(fixture->leader.keyring.authority),
                                            .node = tpm_name_view(&node->ek_name),
                                            .registration = node->registration.id};
    struct launch_policy policy;
    struct refusal refusal = {0};

    release(fixture);
    answer(fixture, STATUS_OK);
    assert_int_equal(last_order(fixture)->generation,
                     registry_vm(fixture->core.registry, &vm->vm)->generation);
    assert_int_equal(last_order(fixture)->attempted_ms, now_ms());
    assert_ok(
        public_key_parse(authority_tc_sign_public(fixture->leader.keyring.authority), &tc_sign));
    expectation.tc_sign = tc_sign;
    assert_ok(launch_order_check(bytes_view(&fixture->order), &expectation, &order, &refusal));
    assert_true(digest_equal(&order.digest, &last_order(fixture)->digest));
    assert_ok(
        launch_order_open(&order, &expectation.scope, 0, vm->tk_kem, &secret, &policy, &refusal));
    assert_true(view_equal(secret.key, VIEW_OF_ARRAY(vm->key)));
    /* A released node would refuse an order with this field. */
    assert_int_equal(policy.max_pause_ms, 0);
}

TEST(the_order_carries_what_is_remembered_of_a_disk_that_lasts)
{
    struct fixture_release *fixture = *state;
    OWN(signed_message) struct signed_message message = {0};
    Tccp__LaunchOrder *order;
    struct disk_order disk;

    fixture_stop(&fixture->core);
    fixture_start(&fixture->core, 2);
    launch(fixture, true);
    decide(fixture, COMMAND_DISKS_OPENED);
    release(fixture);
    answer(fixture, STATUS_OK);
    assert_ok(
        signed_message_parse(SIGNED_LAUNCH_ORDER, bytes_view(&fixture->order), &message, NULL));
    order = tccp__launch_order__unpack(NULL, message.document.size, message.document.data);
    assert_true(disk_order_of_message(order->guest->disk, &disk));
    assert_true(disk.state.writer == 1 && disk.size == FIXTURE_DISK_SIZE);
    tccp__launch_order__free_unpacked(order, NULL);
}
