/*
 * The claims of the symbolic model of health attestation, and the attacks that it finds where a
 * field is left out (tests/formal/README.md), on the real leader, state and messages. The test
 * is the network, and holds the key of one certified node. Each commit and each report is held
 * against what the nodes have signed. Run one seed alone with `test_health_claims SEED`.
 */
#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/health/health_fixture.h"
#include "tests/support/vm/vm.h"

#include "lib/base/protobuf.h"
#include "lib/protocol/health/health_message.h"
#include "lib/protocol/health/health_report.h"
#include "tcd/admin/admin_requests.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/health/health.h"
#include "tcd/reconcile/node_messages.h"
#include "tcd/reconcile/reconciler.h"

#include <stdlib.h>

enum { NODE_COUNT = 3, BAD_NODE = 2, VM_COUNT = 2, STEP_COUNT = 300, SOON_MS = 300 };

/* The model's event Measured. */
struct measured {
    unsigned node;
    uint64_t registration; /* whose key has signed */
    struct health_order order;
    bool is_bad[PROPERTY_COUNT];
    struct bytes bytes;
    struct digest digest;
    uint64_t sequences[PROPERTY_COUNT]; /* of the verdicts that rest on it */
};

struct request {
    struct admin_call call; /* first */
    Tccp__AdminRequest message;
    Tccp__VmAttest attest;
    Tccp__VmHealthGet get;
    struct digest vm, nonce;
    char *property;
    unsigned measured_before;
};

static struct {
    struct fixture core;
    struct leader leader;
    struct admin_session session;
    struct private_key *tk_sign[NODE_COUNT];
    uint64_t now_ms, random;
    unsigned order_count, measured_count, taken_count, report_count;
    struct health_order orders[4 * STEP_COUNT];
    struct measured measured[STEP_COUNT];
    struct health_report report; /* the last one */
} world;

/* --- the claims --- */

static struct measured *measured_of(const struct digest *digest)
{
    unsigned i = 0;

    while (i < world.measured_count && !digest_equal(&world.measured[i].digest, digest)) {
        i++;
    }
    assert_true(i < world.measured_count);
    return &world.measured[i];
}

/* What the coordinator takes, the VM's owner has measured of it, at this generation, and once. */
static void assert_measured_by_the_owner(const struct health_judgement *judgement)
{
    const struct vm *vm = registry_vm(world.core.registry, &judgement->vm);
    struct measured *measured = measured_of(&judgement->measurement);

    assert_int_equal(measured->registration, vm->owner.registration);
    assert_true(digest_equal(&measured->order.vm, &vm->id));
    assert_int_equal(measured->order.generation, vm->generation);
    for (unsigned i = 0; i < judgement->count; i++) {
        const enum health_property property = judgement->items[i].property;

        assert_true(measured->order.wants[property]);
        assert_int_equal(measured->sequences[property], 0);
        measured->sequences[property] = health_watch_of(vm, property)->sequence;
    }
    world.taken_count++;
}

/* What an owner takes is such a verdict, is what that measurement means for the property, and was
 * measured after the request. */
static void assert_rests_on_a_measurement(const struct request *request,
                                          const Tccp__PropertyStatus *status)
{
    OWN(public_key) struct public_key *tc_sign = NULL;
    struct health_report *report = &world.report;
    const struct measured *measured;
    enum health_property property;

    assert_ok(public_key_parse(authority_tc_sign_public(world.leader.keyring.authority), &tc_sign));
    assert_ok(health_report_check(protobuf_view(status->report),
                                  &(struct health_report_expectation){
                                      *authority_scope(world.leader.keyring.authority), tc_sign,
                                      &request->vm, request->property ? &request->nonce : NULL,
                                      request->property},
                                  report, NULL));
    world.report_count++;
    if (digest_is_zero(&report->measurement)) {
        assert_int_equal(report->verdict, VERDICT_UNKNOWN);
        return;
    }
    measured = measured_of(&report->measurement);
    assert_true(health_property_by_name(report->property, &property));
    assert_true(measured >= world.measured + request->measured_before);
    assert_true(digest_equal(&measured->order.vm, &report->vm));
    assert_int_equal(report->generation, measured->order.generation);
    assert_int_equal(report->sequence, measured->sequences[property]);
    assert_int_equal(report->verdict,
                     measured->is_bad[property] ? VERDICT_UNHEALTHY : VERDICT_HEALTHY);
}

/* --- around the leader: what it proposes is committed at once --- */

static uint64_t now_ms(void)
{
    return world.now_ms;
}

static enum status on_send(UNUSED uint64_t registration_id, Tccp__NodeMessageKind kind,
                           struct view payload)
{
    assert_int_equal(kind, TCCP__NODE_MESSAGE_KIND__HEALTH_ORDER);
    assert_true(world.order_count < ARRAY_SIZE(world.orders));
    return health_order_parse(payload, &world.orders[world.order_count++], NULL);
}

static void on_propose(struct command *command, proposal_done done, void *argument)
{
    assert_int_equal(command->kind, COMMAND_HEALTH_JUDGED);
    if (fixture_do(&world.core, command) == REFUSAL_NONE &&
        !digest_is_zero(&command->health_judged.measurement)) {
        assert_measured_by_the_owner(&command->health_judged);
    }
    done(argument, STATUS_OK, &world.core.outcome);
}

static void on_answer(struct admin_call *call, Tccp__AdminResponse *response)
{
    if (response->kind_case == TCCP__ADMIN_RESPONSE__KIND_FAILURE) {
        assert_true(leader_refusal_of(response).code == REFUSAL_RATE ||
                    strcmp(response->failure->reason, "not-leader") == 0 ||
                    strcmp(response->failure->detail, status_text(STATUS_BUSY)) == 0);
        free(call);
        return;
    }
    for (size_t i = 0; i < response->vm_health->n_properties; i++) {
        if (response->vm_health->properties[i]->report.len > 0) {
            assert_rests_on_a_measurement((struct request *)call,
                                          response->vm_health->properties[i]);
        }
    }
    free(call);
}

/* --- what happens --- */

static const struct vm *vm_of(unsigned vm)
{
    return fixture_vm(&world.core, vm);
}

static void time_passes(uint64_t ms)
{
    world.now_ms += ms;
    reconciler_tick(world.leader.reconciler, world.now_ms);
}

static void agent_starts(unsigned node)
{
    struct command command = fixture_registration(&world.core, node);

    private_key_free(world.tk_sign[node]);
    assert_ok(private_key_generate(KEY_ECDSA_P256, &world.tk_sign[node]));
    command.node_registered.tk_sign = private_key_spki(world.tk_sign[node]);
    fixture_must(&world.core, command);
    fixture_host_measures(&world.core, node);
    for (unsigned vm = 0; vm < VM_COUNT; vm++) {
        if (vm_of(vm) && vm_of(vm)->owner.node == fixture_node(&world.core, node)->id) {
            fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_READOPTED, vm));
            fixture_grant(&world.core, vm);
        }
    }
}

static void vm_moves(unsigned vm, unsigned node)
{
    if (vm_of(vm)->owner.node != fixture_node(&world.core, node)->id) {
        const uint64_t source = vm_of(vm)->owner.node;
        unsigned former = 0;

        while (fixture_node(&world.core, former)->id != source) {
            former++;
        }
        fixture_migrate(&world.core, vm, node);
        fixture_must(&world.core, fixture_migration_command(&world.core, COMMAND_MIGRATION_DONE, vm,
                                                            SIDE_SOURCE));
        fixture_grant(&world.core, vm);
        fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_RESUMED, vm));
        fixture_must(&world.core,
                     fixture_vm_command_at(&world.core, COMMAND_COPY_DESTROYED, vm, former));
    }
}

static struct request *request_new(unsigned vm)
{
    struct request *request = calloc(1, sizeof *request);

    assert_non_null(request);
    request->call = (struct admin_call){.session = &world.session, .request = &request->message};
    request->vm = vm_of(vm)->id;
    return request;
}

static void owner_asks(unsigned vm, enum health_property property)
{
    struct request *request = request_new(vm);

    request->nonce = fixture_digest("N1", world.core.uses++);
    request->property = protobuf_string(health_property_name(property));
    request->measured_before = world.measured_count;
    request->attest = (Tccp__VmAttest){.vm = protobuf_data(digest_view(&request->vm)),
                                       .n_properties = 1,
                                       .properties = &request->property,
                                       .nonce = protobuf_data(digest_view(&request->nonce)),
                                       .wait = true};
    request->message.vm_attest = &request->attest;
    admin_vm_attest(&request->call);
}

static void owner_reads(unsigned vm)
{
    struct request *request = request_new(vm);

    request->get.vm = protobuf_data(digest_view(&request->vm));
    request->message.vm_health_get = &request->get;
    admin_vm_health_get(&request->call);
}

/* bad: bit n for each property n. */
static const struct measured *node_signs(unsigned node, struct health_order order, unsigned bad)
{
    static const struct health_entropy entropy;
    static const uint8_t box_key[32];
    const struct signer signer = signer_of_key(world.tk_sign[node]);
    struct health_reading readings[PROPERTY_COUNT] = {
        [PROPERTY_RUNTIME].boot = {.place = {{1}}, .constants = {{1}}},
        [PROPERTY_CPU].cpu_percent = 100};
    struct measured *measured = &world.measured[world.measured_count++];
    OWN(signed_message) struct signed_message parts = {{0}, {0}};

    *measured = (struct measured){.node = node,
                                  .registration = fixture_node(&world.core, node)->registration.id,
                                  .order = order};
    for (unsigned i = 0; i < PROPERTY_COUNT; i++) {
        measured->is_bad[i] = bad >> i & 1;
        if (measured->is_bad[i]) {
            health_findings_add(&readings[i].findings, FOUND_QEMU_TRACED, NULL);
        }
    }
    assert_ok(health_measurement_make(&order, readings, VIEW_OF_ARRAY(box_key), &entropy,
                                      authority_scope(world.leader.keyring.authority), &signer,
                                      &measured->bytes));
    assert_ok(signed_message_parse(SIGNED_HEALTH_MEASUREMENT, bytes_view(&measured->bytes), &parts,
                                   NULL));
    /* The same document by another key is the same measurement only if that key owns the VM. */
    measured->digest = measured->registration == order.registration
                           ? sha256(bytes_view(&parts.document))
                           : (struct digest){{0}};
    return measured;
}

static bool is_taken_from(unsigned node, const struct measured *measured)
{
    const unsigned before = world.taken_count;

    node_messages_dispatch(world.leader.reconciler, fixture_node(&world.core, node),
                           TCCP__NODE_MESSAGE_KIND__HEALTH_MEASUREMENT,
                           bytes_view(&measured->bytes));
    return world.taken_count > before;
}

static bool is_taken(const struct measured *measured)
{
    return is_taken_from(0, measured) || is_taken_from(1, measured) ||
           is_taken_from(BAD_NODE, measured);
}

static struct health_order order_after_asking(unsigned vm)
{
    const unsigned before = world.order_count;

    owner_asks(vm, PROPERTY_RUNTIME);
    time_passes(SOON_MS);
    assert_int_equal(world.order_count, before + 1);
    return world.orders[before];
}

/* Both VMs run on node 0. */
static int start(UNUSED void **state)
{
    memset(&world, 0, sizeof world);
    world.now_ms = SOON_MS;
    fixture_start_health(&world.core, NODE_COUNT, 0, (struct health_policy){0});
    fixture_must(&world.core, fixture_guest_launch(&world.core, 1, 0));
    fixture_bring_up(&world.core, 1);
    for (unsigned node = 0; node < NODE_COUNT; node++) {
        agent_starts(node);
    }
    leader_start(
        &world.leader, &world.core,
        (struct leader_hooks){
            .propose = on_propose, .send = on_send, .answer = on_answer, .now_ms = now_ms});
    world.session = leader_session(&world.leader, CALLER_CUSTOMER, fixture_key_id(FIXTURE_ALICE));
    reconciler_reset(world.leader.reconciler, world.now_ms);
    return 0;
}

static int stop(UNUSED void **state)
{
    leader_stop(&world.leader);
    for (unsigned node = 0; node < NODE_COUNT; node++) {
        private_key_free(world.tk_sign[node]);
    }
    for (unsigned i = 0; i < world.measured_count; i++) {
        bytes_free(&world.measured[i].bytes);
    }
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

/* --- the attacks --- */

/* In the published protocol the certificate of an attestation key names no host. */
TEST(a_certified_node_does_not_answer_for_the_vm_of_another)
{
    const struct health_order order = order_after_asking(0);
    struct health_order its_own = order;

    its_own.registration = fixture_node(&world.core, BAD_NODE)->registration.id;
    assert_false(is_taken(node_signs(BAD_NODE, order, 0)));
    assert_false(is_taken(node_signs(BAD_NODE, its_own, 0)));
    assert_true(is_taken(node_signs(0, order, 1U << PROPERTY_RUNTIME)));
    assert_int_equal(world.report.verdict, VERDICT_UNHEALTHY);
}

/* Without the generation, the copy that a migration has left behind answers for the one that runs.
 */
TEST(a_copy_of_an_earlier_generation_does_not_answer_for_the_vm)
{
    const uint64_t generation = vm_of(0)->generation;
    struct health_order order, stale;

    vm_moves(0, 1);
    vm_moves(0, 0);
    stale = order = order_after_asking(0);
    stale.generation = generation;
    assert_false(is_taken(node_signs(0, stale, 0)));
    assert_true(is_taken(node_signs(0, order, 0)));
}

/* Without the sequence number, one healthy report serves each period of a subscription. */
TEST(the_report_of_one_period_does_not_pass_for_the_next)
{
    const struct measured *healthy;
    struct health_report first;

    fixture_must(&world.core, fixture_subscription(&world.core, 0, PROPERTY_RUNTIME, 1));
    time_passes(SOON_MS);
    healthy = node_signs(0, world.orders[0], 0);
    assert_true(is_taken(healthy));
    owner_reads(0);
    first = world.report;
    time_passes(1000);
    assert_false(is_taken(healthy));
    assert_true(is_taken(node_signs(0, world.orders[1], 0)));
    owner_reads(0);
    assert_true(digest_equal(&world.report.nonce, &first.nonce));
    assert_true(world.report.sequence > first.sequence);
}

/* --- any order of events --- */

static unsigned draw(unsigned bound)
{
    world.random ^= world.random << 13;
    world.random ^= world.random >> 7;
    world.random ^= world.random << 17;
    return (unsigned)((world.random >> 16) % bound);
}

/* Mostly one of the last. */
static unsigned draw_recent(unsigned count)
{
    return count - 1 - draw(count > 3 && draw(4) > 0 ? 3 : count);
}

/* An honest node answers what is meant for it, once; the other signs anything. */
static void node_answers(unsigned node)
{
    struct health_order order = world.orders[draw_recent(world.order_count)];
    const uint64_t registration = fixture_node(&world.core, node)->registration.id;

    if (node == BAD_NODE) {
        order.vm = vm_of(draw(VM_COUNT))->id;
        order.generation -= draw(4) == 0;
        order.registration = draw(2) ? registration : order.registration;
    }
    for (unsigned i = 0; i < world.measured_count; i++) {
        const struct measured *earlier = &world.measured[i];

        if (earlier->node == node && digest_equal(&earlier->order.nonce, &order.nonce)) {
            return;
        }
    }
    if (node == BAD_NODE || order.registration == registration) {
        (void)node_signs(node, order, draw(1U << PROPERTY_COUNT));
    }
}

static void step(void)
{
    const unsigned choice = draw(40), vm = draw(VM_COUNT), node = draw(NODE_COUNT);
    const enum health_property property = draw(2) ? PROPERTY_RUNTIME : PROPERTY_CPU;

    if (choice < 4) {
        owner_asks(vm, property);
    } else if (choice < 6) {
        owner_reads(vm);
    } else if (choice < 7) {
        fixture_must(&world.core, fixture_subscription(&world.core, vm, property, draw(3)));
    } else if (choice < 8) {
        vm_moves(vm, node);
    } else if (choice < 9 && draw(2)) {
        agent_starts(node);
    } else if (choice < 9) {
        reconciler_reset(world.leader.reconciler, world.now_ms);
    } else if (choice < 14) {
        time_passes(draw(40) ? SOON_MS : 31000);
    } else if (choice < 28 && world.order_count > 0) {
        node_answers(node);
    } else if (world.measured_count > 0) {
        (void)is_taken(&world.measured[draw_recent(world.measured_count)]);
    }
}

TEST(no_network_and_no_certified_node_makes_a_claim_false)
{
    const uint64_t only = test_program.only_seed, last = checks_all() ? 1000 : 20;
    unsigned taken_count = 0, report_count = 0;

    for (uint64_t seed = only ? only : 1; seed <= (only ? only : last); seed++) {
        (void)stop(NULL);
        (void)start(NULL);
        world.random = seed * 0x9e3779b97f4a7c15U + 1;
        for (unsigned i = 0; i < STEP_COUNT; i++) {
            step();
        }
        taken_count += world.taken_count;
        report_count += world.report_count;
    }
    print_message("# %u measurements were taken, and %u reports\n", taken_count, report_count);
    assert_true(taken_count > 0 && report_count > 0);
}
