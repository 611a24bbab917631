/* What the leader tells the members of a private network. The tests move its clock. */
#include "tests/support/cluster/leader_fixture.h"
#include "tests/unit/tcd/core/private_steps.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/crypto/curve25519.h"
#include "lib/perimeter/era.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/reconcile/token/peer_lists.h"
#include "tcd/reconcile/token/token_issuer.h"

#include <stdio.h>

static struct {
    struct leader leader;
    struct token_issuer *issuer;
    enum status barrier_status;
    unsigned barrier_count;
    char answer[TOKEN_REPLY_SIZE_MAX]; /* the text of the last reply, or its reason */
} world;

struct word {
    char text[256];
};

static enum status on_send(UNUSED uint64_t registration, Tccp__NodeMessageKind kind,
                           struct view payload)
{
    if (kind == TCCP__NODE_MESSAGE_KIND__TOKEN_REPLY) {
        Tccp__TokenReply *reply = tccp__token_reply__unpack(NULL, payload.size, payload.data);

        (void)snprintf(world.answer, sizeof world.answer, "%s%s", reply->token, reply->reason);
        tccp__token_reply__free_unpacked(reply, NULL);
    }
    return STATUS_OK;
}

static enum status on_read(replica_done done, void *argument)
{
    world.barrier_count++;
    done(argument, world.barrier_status);
    return STATUS_OK;
}

static void on_answer(UNUSED struct admin_call *call, Tccp__AdminResponse *response)
{
    const struct refusal refusal = leader_refusal_of(response);
    const Tccp__VmStatus *vm = refusal.code == REFUSAL_NONE ? response->vms->vms[0] : NULL;

    if (vm) {
        (void)snprintf(world.answer, sizeof world.answer, "%s.%s %s %u %s", vm->private_name,
                       vm->private_network, vm->private_address, vm->private_peer_count,
                       vm->private_condition);
    } else {
        (void)snprintf(world.answer, sizeof world.answer, "%s", refusal_name(refusal.code));
    }
}

static const struct vm *vm(unsigned number)
{
    return fixture_vm(&fixture, number);
}

static void run(unsigned number, struct command launch)
{
    launch.launch_authorized.policy.health =
        (struct health_policy){.rule_count = 1, .rules = {{PROPERTY_CPU, HEALTH_SUSPEND, 1}}};
    fixture_must(&fixture, launch);
    fixture_bring_up(&fixture, number);
}

/* Another member leads, which has nothing but the state and the seed. */
static void leader_change(void)
{
    token_issuer_free(world.issuer);
    fixture_restore(&fixture);
    world.issuer =
        token_issuer_new(&world.leader.consensus, &world.leader.keyring, world.leader.nodes);
}

static int set_up(UNUSED void **state)
{
    memset(&world, 0, sizeof world);
    private_start();
    run(DB, launch_in("acme", DB, 0));
    run(WEB, launch_in("acme", WEB, 1));
    leader_start(&world.leader, &fixture,
                 (struct leader_hooks){.send = on_send, .read = on_read, .answer = on_answer});
    world.leader.steady_s = 1000;
    leader_change();
    return 0;
}

static int tear_down(UNUSED void **state)
{
    token_issuer_free(world.issuer);
    leader_stop(&world.leader);
    return 0;
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static const char *ask_at_once(unsigned node, unsigned number, const char *version)
{
    Tccp__TokenRequest request = TCCP__TOKEN_REQUEST__INIT;
    OWN(bytes) struct bytes bytes = {0};

    request.vm = protobuf_data(digest_view(&vm(number)->id));
    request.id = protobuf_string("1234567890123456");
    request.audience = protobuf_string(PRIVATE_PEERS_REQUEST);
    request.nonce = protobuf_string(version);
    assert_ok(protobuf_pack(&request.base, TOKEN_MESSAGE_SIZE_MAX, &bytes));
    world.answer[0] = '\0';
    token_issuer_request(world.issuer, NULL, fixture_node(&fixture, node)->registration.id,
                         bytes_view(&bytes));
    return world.answer;
}

static const char *ask(unsigned node, unsigned number, const char *version)
{
    world.leader.steady_s++;
    return ask_at_once(node, number, version);
}

static struct word word_at(const char *text, unsigned position)
{
    struct word word;

    for (; position > 0; position--) {
        text = strchr(text, ' ');
        assert_non_null(text);
        text++;
    }
    (void)snprintf(word.text, sizeof word.text, "%.*s", (int)strcspn(text, " "), text);
    return word;
}

/* The key that the list has for this VM, whose name and address it must have too. */
static struct word key_in(const char *list, unsigned number)
{
    const struct ip_text address = ip_address_show(&vm(number)->guest.cards[0].addresses[0]);
    char prefix[160];

    (void)snprintf(prefix, sizeof prefix, " %s,%s,", vm(number)->name.text, address.text);
    assert_non_null(strstr(list, prefix));
    return word_at(strstr(list, prefix) + strlen(prefix), 0);
}

static struct word public_key_of(const char *list)
{
    OWN(bytes) struct bytes key = {0};
    uint8_t point[CURVE25519_SIZE];
    struct word word;

    assert_ok(base64_decode(view_string(word_at(list, 1).text), CURVE25519_SIZE, &key));
    assert_ok(x25519_public(bytes_view(&key), point));
    base64_encode(VIEW_OF_ARRAY(point), word.text);
    return word;
}

static struct word version_now(void)
{
    const struct word version = word_at(ask(0, DB, ""), 0);

    assert_int_equal(strlen(version.text), 32);
    return version;
}

#define assert_unchanged(node, number, version)                                                    \
    assert_string_equal(ask(node, number, (version).text), (version).text)
#define assert_dropped(number) assert_string_equal(key_in(ask(0, DB, ""), number).text, "-")

static const char *status_of(unsigned number)
{
    struct admin_session session =
        leader_session(&world.leader, CALLER_CUSTOMER, fixture_key_id(FIXTURE_ALICE));
    Tccp__VmsList list = TCCP__VMS_LIST__INIT;

    list.word = protobuf_string(vm(number)->name.text);
    admin_vms_list(&(struct admin_call){.session = &session,
                                        .request = &(Tccp__AdminRequest){.vms_list = &list}});
    return world.answer;
}

static void quarantine(unsigned node)
{
    struct command command = fixture_node_command(&fixture, COMMAND_NODE_QUARANTINED, node);

    strcpy(command.node_quarantined.reason, "pcr-not-allowed");
    fixture_must(&fixture, command);
}

static struct command restart(unsigned number, unsigned node)
{
    struct command command =
        fixture_vm_command_at(&fixture, COMMAND_RESTART_AUTHORIZED, number, node);

    command.actor = fixture_key_id(FIXTURE_ALICE);
    return command;
}

static void readopt(unsigned number, unsigned node)
{
    fixture_must(&fixture, fixture_vm_command_at(&fixture, COMMAND_VM_READOPTED, number, node));
}

TEST(each_member_gets_the_private_half_of_the_key_that_its_peers_have)
{
    const struct word db = public_key_of(ask(0, DB, ""));
    const struct word web = key_in(world.answer, WEB);

    assert_string_equal(word_at(world.answer, 2).text, "100.200.100.100");
    assert_string_equal(key_in(ask(1, WEB, ""), DB).text, db.text);
    assert_string_equal(public_key_of(world.answer).text, web.text);
    assert_string_not_equal(db.text, web.text);
    assert_string_equal(status_of(WEB), "vm-2.acme 198.18.100.101 1 ");
}

TEST(nobody_else_gets_a_key_or_appears_in_the_list)
{
    const struct word version = version_now();
    struct command bobs = launch_in("acme", 4, 0);

    bobs.launch_authorized.customer = fixture_key_id(FIXTURE_BOB);
    run(THIRD, launch_in("", THIRD, 0));
    run(4, bobs);
    run(5, launch_in("other", 5, 0));
    assert_unchanged(0, DB, version);
    assert_null(strstr(ask(0, 4, ""), "vm-1"));
    assert_string_equal(ask(0, THIRD, ""), "not-enabled");
    assert_string_equal(ask(1, DB, ""), "not-running");
}

TEST(only_an_unchanged_list_is_answered_without_a_barrier)
{
    const struct word version = version_now();
    struct measures measures;

    world.barrier_status = STATUS_NOT_LEADER;
    assert_unchanged(0, DB, version);
    assert_int_equal(world.barrier_count, 1);
    assert_string_equal(ask(0, DB, ""), "no-leader");
    token_issuer_measure(world.issuer, &measures);
    assert_int_equal(
        measures.values[MEASURE_TOKENS_ISSUED] + measures.values[MEASURE_TOKENS_REFUSED], 0);
}

TEST(a_quarantine_drops_a_member_until_its_node_is_good_again)
{
    const struct word version = version_now();

    quarantine(1);
    assert_dropped(WEB);
    assert_string_equal(ask(1, WEB, ""), "node-not-good");
    assert_string_equal(status_of(WEB), "vm-2.acme 198.18.100.101 1 node-not-good");
    assert_string_equal(status_of(DB), "vm-1.acme 198.18.100.100 0 ");
    fixture_register(&fixture, 1);
    assert_unchanged(0, DB, version);
}

TEST(a_revocation_drops_a_member)
{
    (void)version_now();
    fixture_must(&fixture, fixture_node_command(&fixture, COMMAND_NODE_REVOKED, 1));
    assert_dropped(WEB);
}

TEST(a_health_rule_drops_a_member)
{
    (void)version_now();
    fixture_must(&fixture, fixture_verdict(&fixture, WEB, PROPERTY_CPU, VERDICT_UNHEALTHY));
    assert_dropped(WEB);
    assert_string_equal(ask(1, WEB, ""), "not-running");
    assert_non_null(strstr(status_of(WEB), "suspended"));
}

TEST(a_stopped_member_keeps_its_name_and_starts_with_a_new_key)
{
    const struct word before = key_in(ask(0, DB, ""), WEB);
    struct word after;

    stop(WEB);
    assert_dropped(WEB);
    fixture_must(&fixture, restart(WEB, 1));
    fixture_bring_up(&fixture, WEB);
    /* Even within the same second, a VM does not get a list that lacks its own key. */
    after = public_key_of(ask_at_once(1, WEB, ""));
    assert_string_equal(key_in(world.answer, WEB).text, after.text);
    assert_string_not_equal(before.text, after.text);
    fixture_delete(&fixture, WEB);
    assert_null(strstr(ask(0, DB, ""), "vm-2"));
}

TEST(a_rescue_boot_is_no_member)
{
    struct command command = launch_in("acme", THIRD, 1);

    command.launch_authorized.guest.traits.disk_lasts = true;
    run(THIRD, command);
    command = fixture_vm_command(&fixture, COMMAND_VM_STOPPED, THIRD);
    command.vm.disk = fixture_disk_state(vm(THIRD)->disk.state.writer, 1, true);
    fixture_must(&fixture, command);
    command = restart(THIRD, 1);
    command.vm.rescue = view_string("an owner's request");
    command.vm.rescue_image = fixture_digest("rescue image", 1);
    command.vm.start_generation = vm(THIRD)->generation + 1;
    fixture_must(&fixture, command);
    fixture_bring_up(&fixture, THIRD);
    assert_dropped(THIRD);
    assert_string_equal(ask(1, THIRD, ""), "not-running");
    assert_non_null(strstr(status_of(THIRD), "rescue-boot"));
}

TEST(no_step_of_a_migration_changes_the_list)
{
    const struct word version = version_now();

    fixture_migrate(&fixture, WEB, 2);
    assert_unchanged(1, WEB, version);
    assert_string_equal(ask(2, WEB, ""), "not-running");
    fixture_must(&fixture,
                 fixture_migration_command(&fixture, COMMAND_MIGRATION_DONE, WEB, SIDE_SOURCE));
    assert_unchanged(2, WEB, version);
    assert_string_equal(ask(1, WEB, ""), "not-running");
    fixture_grant(&fixture, WEB);
    fixture_must(&fixture, fixture_vm_command(&fixture, COMMAND_RESUMED, WEB));
    assert_unchanged(0, DB, version);
}

/* A VM that then waits for its key share is in the state that this test ends with. */
TEST(neither_a_new_leader_nor_a_restart_of_an_agent_changes_the_list)
{
    const struct word version = version_now();

    leader_change();
    assert_unchanged(0, DB, version);
    fixture_expire(&fixture, 1);
    assert_unchanged(0, DB, version);
    fixture_register(&fixture, 1);
    assert_unchanged(0, DB, version);
    readopt(WEB, 1);
    assert_unchanged(1, WEB, version);
}

static void locate(unsigned number, unsigned node, uint64_t start_generation)
{
    struct command command = fixture_vm_command(&fixture, COMMAND_VM_LOCATED, number);

    fixture_register(&fixture, node);
    command.vm.node = fixture_node(&fixture, node)->id;
    command.vm.start_generation = start_generation;
    fixture_must(&fixture, command);
    readopt(number, node);
}

static void recover_only_db(void)
{
    fixture_must(&fixture, fixture_recovery(&fixture));
    world.leader.consensus.raft_id = era_floor(registry_perimeter(fixture.registry)->era);
    leader_change();
    locate(DB, 0, 0);
    assert_string_equal(ask(0, DB, ""), "not-ready");
}

TEST(a_recovery_that_has_forgotten_a_start_never_shows_the_former_key)
{
    const uint64_t first_start = vm(WEB)->start_generation;
    uint64_t second_start;
    struct word version;
    OWN(bytes) struct bytes backup = {0};

    assert_ok(registry_snapshot(fixture.registry, &backup));
    stop(WEB);
    fixture_must(&fixture, restart(WEB, 1));
    fixture_bring_up(&fixture, WEB);
    second_start = vm(WEB)->start_generation;
    version = version_now();

    registry_free(TAKE(fixture.registry));
    assert_ok(registry_restore(bytes_view(&backup), &fixture.registry));
    assert_int_equal(vm(WEB)->start_generation, first_start);
    recover_only_db();
    locate(WEB, 1, second_start);
    assert_unchanged(0, DB, version);
}

TEST(an_absent_node_holds_the_list_back_only_for_a_while)
{
    const struct word version = version_now();

    recover_only_db();
    world.leader.steady_s += PEER_LIST_SETTLE_MAX_S - 2;
    assert_string_equal(ask(0, DB, version.text), "not-ready");
    assert_unchanged(0, DB, version);
}

TEST(the_wait_after_a_recovery_delays_no_expulsion)
{
    recover_only_db();
    fixture_must(&fixture, fixture_node_command(&fixture, COMMAND_NODE_REVOKED, 1));
    assert_dropped(WEB);
}

static void rotate(void)
{
    struct command command = fixture_command(&fixture, COMMAND_MANIFEST_APPLIED);
    const uint64_t epoch = registry_perimeter(fixture.registry)->epoch + 1;
    OWN(bytes) struct bytes endorsement = fixture_endorsement_document(epoch, UINT32_MAX, 2);
    OWN(bytes) struct bytes manifest = {0};
    const struct digest seed = sha256(view_string("the next seed"));
    struct scope scope;

    fixture.manifest.version++;
    fixture.manifest.epoch = epoch;
    manifest = fixture_manifest_document(&fixture.manifest);
    command.manifest_applied.manifest = bytes_view(&manifest);
    command.manifest_applied.endorsement = bytes_view(&endorsement);
    command.manifest_applied.former_seeds = view_string("seeds");
    fixture_must(&fixture, command);
    assert_string_equal(ask(0, DB, ""), "node-not-good");
    scope = registry_scope(fixture.registry);
    authority_free(TAKE(world.leader.keyring.authority));
    assert_ok(authority_create(&scope, digest_view(&seed), &world.leader.keyring.authority));
    leader_change();
}

TEST(after_a_rotation_all_keys_change_once_all_members_can_ask)
{
    const struct word db = public_key_of(ask(0, DB, ""));
    const struct word web = key_in(world.answer, WEB);

    rotate();
    fixture_register(&fixture, 0);
    readopt(DB, 0);
    assert_string_equal(ask(0, DB, ""), "not-ready");
    fixture_register(&fixture, 1);
    readopt(WEB, 1);
    assert_string_not_equal(public_key_of(ask(0, DB, "")).text, db.text);
    assert_string_not_equal(key_in(world.answer, WEB).text, web.text);
}

TEST(the_longest_list_fits_one_reply)
{
    for (unsigned number = 10; number < 10 + PRIVATE_MEMBER_COUNT_MAX; number++) {
        struct command launch = launch_in("large", number, 0);

        (void)snprintf(launch.launch_authorized.name.text, NAME_LENGTH_MAX + 1, "%0*u",
                       NAME_LENGTH_MAX, number);
        run(number, launch);
    }
    (void)ask(0, 10, "");
    for (unsigned number = 10; number < 10 + PRIVATE_MEMBER_COUNT_MAX; number++) {
        assert_int_equal(strlen(key_in(world.answer, number).text), 44);
    }
}

TEST(a_rekey_that_could_not_finish_is_refused_before_the_vm_stops)
{
    struct admin_session session =
        leader_session(&world.leader, CALLER_CUSTOMER, fixture_key_id(FIXTURE_ALICE));
    Tccp__VmRekey rekey = {
        .vm = protobuf_data(digest_view(&vm(DB)->id)), .step = REKEY_BEGIN, .gives_share = true};

    admin_vm_rekey(&(struct admin_call){.session = &session,
                                        .request = &(Tccp__AdminRequest){.vm_rekey = &rekey}});
    assert_string_equal(world.answer, "private-network");
    assert_false(vm(DB)->stop_requested);
}
