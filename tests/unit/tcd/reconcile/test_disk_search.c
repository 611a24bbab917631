/* What the leader makes of the nodes' listings after a recovery. The state knows the VM as launched
 * on the node HOME, and as not yet booted. */
#include "tests/support/base/test.h"
#include "tests/support/cluster/leader_fixture.h"
#include "tests/support/vm/guest_fixture.h"

#include "lib/base/message.h"
#include "lib/perimeter/era.h"
#include "tcd/core/disk/disk_labels.h"
#include "tcd/reconcile/disk/blank_disks.h"
#include "tcd/reconcile/node_messages.h"
#include "tcd/reconcile/vm/owner_records.h"

enum { HOME, AWAY, NODE_COUNT };
enum { VM = 1, LATER_WRITER = 5, STEP_MS = 3000, MESSAGE_SIZE_MAX = 4096 };

static struct world {
    struct fixture core;
    struct leader leader;
    uint64_t now_ms;
    struct {
        Tccp__CopyRequest *request; /* that it has not answered yet */
        struct stored_copy copies[2];
        unsigned copy_count;
        bool fails;
    } nodes[NODE_COUNT];
    enum refusal_code answer;
    size_t listed_count;
} world;

static const struct vm *vm(void)
{
    return fixture_vm(&world.core, VM);
}

static uint64_t clock_ms(void)
{
    return world.now_ms;
}

static enum status on_send(uint64_t registration, Tccp__NodeMessageKind kind, struct view payload)
{
    const unsigned node =
        registration == fixture_node(&world.core, HOME)->registration.id ? HOME : AWAY;

    if (kind == TCCP__NODE_MESSAGE_KIND__COPY_REQUEST) {
        assert_null(world.nodes[node].request);
        world.nodes[node].request = tccp__copy_request__unpack(NULL, payload.size, payload.data);
    }
    return STATUS_OK;
}

static void on_answer(UNUSED struct admin_call *call, Tccp__AdminResponse *response)
{
    world.answer = leader_refusal_of(response).code;
    if (response->kind_case == TCCP__ADMIN_RESPONSE__KIND_DISK_COPIES) {
        world.listed_count = response->disk_copies->n_copies;
    }
}

static void say(unsigned node, Tccp__NodeMessageKind kind, const ProtobufCMessage *message)
{
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(protobuf_pack(message, MESSAGE_SIZE_MAX, &bytes));
    assert_true(node_messages_dispatch(world.leader.reconciler, fixture_node(&world.core, node),
                                       kind, bytes_view(&bytes)));
}

/* Each copy is a page of its own. */
static void node_answer(unsigned node)
{
    while (world.nodes[node].request) {
        OWN(message) Tccp__CopyRequest *request = TAKE(world.nodes[node].request);
        const unsigned page = request->after.len > 0;
        Tccp__CopyReply reply = TCCP__COPY_REPLY__INIT;
        Tccp__StoredCopy room;
        Tccp__StoredCopy *copy = stored_copy_to_message(&world.nodes[node].copies[page], &room);

        reply.number = request->number;
        reply.failure = protobuf_string(world.nodes[node].fails ? "not mounted" : "");
        reply.copies = &copy;
        reply.n_copies = page < world.nodes[node].copy_count;
        reply.has_more = page + 1 < world.nodes[node].copy_count;
        say(node, TCCP__NODE_MESSAGE_KIND__COPY_REPLY, &reply.base);
    }
}

static void settle(void)
{
    for (unsigned round = 0; round < 5; round++) {
        reconciler_tick(world.leader.reconciler, world.now_ms);
        node_answer(HOME);
        node_answer(AWAY);
        world.now_ms += STEP_MS;
    }
}

static void inventory_send(unsigned node, bool lists_copies, struct view label)
{
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    ProtobufCBinaryData labels = protobuf_data(label);

    inventory.lists_copies = lists_copies;
    inventory.labels = &labels;
    inventory.n_labels = label.size > 0;
    say(node, TCCP__NODE_MESSAGE_KIND__VM_INVENTORY, &inventory.base);
    settle();
}

static void comes_back_with(unsigned node, bool lists_copies, struct view label)
{
    fixture_register(&world.core, node);
    inventory_send(node, lists_copies, label);
}

static void comes_back(unsigned node)
{
    comes_back_with(node, true, (struct view){0});
}

static void stores(unsigned node, struct digest disk, enum copy_area area)
{
    world.nodes[node].copies[world.nodes[node].copy_count++] =
        (struct stored_copy){.id = disk,
                             .disk = disk,
                             .area = area,
                             .writer = LATER_WRITER,
                             .customer = fixture_key_id(FIXTURE_ALICE)};
}

static struct command later_finding(void)
{
    struct command command = {.kind = COMMAND_DISK_FOUND};

    disk_label_of(&vm()->disk, &command.disk_found);
    command.disk_found.state.writer = command.disk_found.hardware.generation = LATER_WRITER;
    command.disk_found.size = 2 * FIXTURE_DISK_SIZE;
    return command;
}

static struct bytes label_sign(struct command command)
{
    const struct signer signer = keyring_signer(&world.leader.keyring);
    OWN(bytes) struct bytes document = {0};
    struct bytes label;

    assert_ok(command_encode(&command, &document));
    assert_ok(signed_message_make(SIGNED_DISK_LABEL,
                                  authority_scope(world.leader.keyring.authority),
                                  bytes_view(&document), &signer, &label));
    return label;
}

static struct bytes later_label(void)
{
    return label_sign(later_finding());
}

static bool may_start(void)
{
    struct refusal refusal;

    return blank_disks_check_vm(world.leader.reconciler->listings, world.core.registry, vm(),
                                &refusal) == STATUS_OK;
}

static bool lies_on(unsigned node)
{
    return vm()->disk.node == fixture_node(&world.core, node)->id;
}

static int start(UNUSED void **state)
{
    world = (struct world){.now_ms = STEP_MS};
    fixture_start_guests(&world.core, NODE_COUNT);
    leader_start(&world.leader, &world.core,
                 (struct leader_hooks){.send = on_send, .answer = on_answer, .now_ms = clock_ms});
    fixture_must(&world.core, fixture_lasting_launch(&world.core, VM, HOME));
    fixture_must(&world.core, fixture_recovery(&world.core));
    reconciler_reset(world.leader.reconciler, world.now_ms);
    return 0;
}

static int stop(UNUSED void **state)
{
    node_answer(HOME);
    node_answer(AWAY);
    fixture_restore(&world.core);
    leader_stop(&world.leader);
    return 0;
}

TESTS_HAVE(.before_each = start, .after_each = stop);

TEST(it_starts_blank_only_after_every_node_has_listed_its_disks_to_this_leader)
{
    comes_back(HOME);
    assert_false(may_start());
    world.nodes[AWAY].fails = true;
    comes_back(AWAY);
    assert_false(may_start());
    world.nodes[AWAY].fails = false;
    settle();
    assert_true(may_start());
    reconciler_reset(world.leader.reconciler, world.now_ms);
    assert_false(may_start());
}

enum { DAY_S = 24 * 3600 };

static bool may_launch(enum launch_history history, uint64_t validity_left_s)
{
    struct command launch = fixture_lasting_launch(&world.core, VM + 1, HOME);
    const struct launch_attempt attempt = {.history = history, .now_s = DAY_S};
    const struct node *node;
    struct refusal refusal;

    launch.launch_authorized.ticket_expiry_s = attempt.now_s + validity_left_s;
    return blank_disks_place_launch(world.leader.reconciler->listings, world.core.registry, &launch,
                                    &attempt, &node, &refusal) == STATUS_OK;
}

TEST(a_revoked_node_that_has_not_listed_its_disks_stops_all_but_new_launches)
{
    comes_back(HOME);
    fixture_must(&world.core, fixture_node_command(&world.core, COMMAND_NODE_REVOKED, AWAY));
    assert_false(may_start());
    assert_false(may_launch(LAUNCH_IS_REPEATED, DAY_S));
    assert_true(may_launch(LAUNCH_IS_NEW, DAY_S));
}

TEST(a_revoked_node_does_not_keep_a_new_data_disk_from_being_used)
{
    struct command launch;
    struct refusal refusal;

    comes_back(HOME);
    fixture_must(&world.core, fixture_node_command(&world.core, COMMAND_NODE_REVOKED, AWAY));
    launch = fixture_lasting_launch(&world.core, VM + 1, HOME);
    launch.launch_authorized.stays_stopped = true;
    fixture_must(&world.core, launch);
    fixture_must(&world.core,
                 fixture_disk_command(&world.core, COMMAND_DISK_ADDED, VM + 1, HOME, 1));
    fixture_must(&world.core,
                 fixture_disk_command(&world.core, COMMAND_DISK_DETACHED, VM + 1, HOME, 1));
    assert_ok(blank_disks_check(world.leader.reconciler->listings, world.core.registry,
                                fixture_second_disk(&world.core, 1), &refusal));
}

TEST(a_node_that_was_revoked_after_its_listing_stops_no_launch)
{
    comes_back(HOME);
    comes_back(AWAY);
    fixture_must(&world.core, fixture_node_command(&world.core, COMMAND_NODE_REVOKED, AWAY));
    assert_true(may_launch(LAUNCH_IS_REPEATED, DAY_S));
    assert_true(may_start());
}

TEST(an_old_client_needs_a_new_ticket_until_the_owner_acknowledges_the_recovery)
{
    struct command command = fixture_recovery(&world.core);

    command.recovered.lost = (struct lost_history){.since_s = 1, .end_era = command.recovered.era};
    fixture_must(&world.core, command);
    comes_back(HOME);
    assert_true(may_launch(LAUNCH_IS_UNMARKED, DAY_S - 5));
    assert_false(may_launch(LAUNCH_IS_UNMARKED, DAY_S - 60));
    assert_false(may_launch(LAUNCH_IS_UNMARKED, DAY_S + 3600));
    command = fixture_command(&world.core, COMMAND_RECOVERY_ACKNOWLEDGED);
    command.actor = fixture_key_id(FIXTURE_ALICE);
    fixture_must(&world.core, command);
    assert_true(may_launch(LAUNCH_IS_UNMARKED, DAY_S + 3600));
}

TEST(it_does_not_start_blank_beside_a_deleted_copy)
{
    stores(AWAY, vm()->id, COPY_AREA_DELETED);
    comes_back(HOME);
    comes_back(AWAY);
    assert_true(lies_on(HOME));
    assert_false(may_start());
}

TEST(a_listing_moves_the_disk_but_not_its_remembered_state)
{
    stores(AWAY, fixture_disk_id(1), COPY_AREA_LIVE);
    stores(AWAY, vm()->id, COPY_AREA_LIVE);
    comes_back(AWAY);
    comes_back(HOME);
    assert_true(lies_on(AWAY));
    assert_int_equal(vm()->disk.state.writer, 0);
    assert_true(may_start());
}

TEST(an_equal_copy_does_not_take_the_disk_from_its_node)
{
    stores(HOME, vm()->id, COPY_AREA_LIVE);
    stores(AWAY, vm()->id, COPY_AREA_LIVE);
    comes_back(HOME);
    assert_true(may_start());
    comes_back(AWAY);
    assert_true(lies_on(HOME));
}

TEST(it_follows_the_label_from_an_agent_that_cannot_list)
{
    OWN(bytes) struct bytes label = later_label();

    comes_back_with(AWAY, false, bytes_view(&label));
    comes_back(HOME);
    assert_true(lies_on(AWAY));
    assert_int_equal(vm()->disk.state.writer, LATER_WRITER);
    assert_true(may_start());
}

TEST(an_ordinary_node_supplies_neither_the_place_nor_the_state_of_a_protected_disk)
{
    OWN(bytes) struct bytes label = later_label();

    ((struct vm *)editable(vm()))->policy.health.host_traits = 1U << TRAIT_HOST_PROFILE;
    stores(AWAY, vm()->id, COPY_AREA_LIVE);
    comes_back(HOME);
    comes_back_with(AWAY, true, bytes_view(&label));
    assert_true(lies_on(HOME));
    assert_int_equal(vm()->disk.state.writer, 0);
    assert_int_equal(vm()->disk.size, FIXTURE_DISK_SIZE);
}

TEST(an_ordinary_nodes_label_of_a_forgotten_vm_does_not_displace_a_closed_nodes)
{
    struct command closed = fixture_registration(&world.core, HOME);
    struct command finding = later_finding(), host, launch, end;
    OWN(bytes) struct bytes label = {0};

    closed.node_registered.traits = 1U << TRAIT_HOST_PROFILE;
    fixture_must(&world.core, closed);
    host = fixture_host(&world.core, HOME);
    host.host_reported.health_version = HEALTH_VERSION_SNAPSHOTS;
    fixture_must(&world.core, host);
    launch = fixture_lasting_launch(&world.core, VM + 1, HOME);
    launch.launch_authorized.policy.health.host_traits = 1U << TRAIT_HOST_PROFILE;
    finding.disk_found.id = launch.launch_authorized.vm;
    label = label_sign(finding);
    comes_back_with(AWAY, false, bytes_view(&label));
    inventory_send(HOME, false, bytes_view(&label));

    fixture_must(&world.core, launch);
    end = fixture_vm_command(&world.core, COMMAND_VM_STOPPED, VM + 1);
    end.vm.cause = STOP_FAILED;
    fixture_must(&world.core, end);
    reconciler_visit(world.leader.reconciler, &finding.disk_found.id);
    settle();
    assert_int_equal(fixture_vm(&world.core, VM + 1)->disk.size, 2 * FIXTURE_DISK_SIZE);
}

TEST(only_a_signed_label_holds_the_owner_list_of_a_forgotten_vm)
{
    static const enum owner_role roles[] = {OWNER_ADMIN, OWNER_NONE, OWNER_NONE};
    const struct disk forgotten = {.id = fixture_digest("forgotten", 0),
                                   .customer = fixture_key_id(FIXTURE_ALICE)};
    struct command finding = later_finding(), recovery = fixture_recovery(&world.core);
    Tccp__VmInventory inventory = TCCP__VM_INVENTORY__INIT;
    OWN(bytes) struct bytes label = {0};
    struct owner_records records = {0};
    ProtobufCBinaryData labels;

    recovery.recovered.lost =
        (struct lost_history){.since_s = 1, .end_era = recovery.recovered.era};
    fixture_must(&world.core, recovery);
    finding.disk_found.id = forgotten.id;
    finding.disk_found.owner_list = fixture_owners_change(&forgotten, roles).owners_changed.list;
    label = label_sign(finding);
    labels = protobuf_data(bytes_view(&label));
    inventory.labels = &labels;
    inventory.n_labels = 1;
    owner_records_init(&records, world.leader.reconciler->context);

    /* The last byte belongs to the signature. */
    label.data[label.size - 1] ^= 1;
    owner_records_receive(&records, &inventory);
    assert_int_equal(records.orphans.count, 0);
    label.data[label.size - 1] ^= 1;
    owner_records_receive(&records, &inventory);
    assert_int_equal(records.orphans.count, 1);
    owner_records_clear(&records);
}

static const struct listed_copy *listed(const struct digest *disk)
{
    return disk_listings_find(world.leader.reconciler->listings, disk);
}

TEST(files_that_return_after_a_start_without_them_count_as_forgotten)
{
    comes_back(HOME);
    fixture_must(&world.core, fixture_lasting_launch(&world.core, VM + 1, HOME));
    fixture_bring_up(&world.core, VM + 1);
    stores(AWAY, fixture_vm(&world.core, VM + 1)->id, COPY_AREA_LIVE);
    comes_back(AWAY);
    assert_int_equal(
        listed_copy_status(listed(&fixture_vm(&world.core, VM + 1)->id), world.core.registry),
        COPY_STATUS_FORGOTTEN);
}

TEST(a_node_cannot_use_the_id_of_a_copy_on_another_node)
{
    stores(HOME, vm()->id, COPY_AREA_SET_ASIDE);
    comes_back(HOME);
    stores(AWAY, vm()->id, COPY_AREA_SET_ASIDE);
    world.nodes[AWAY].copies[0].id = listed(&vm()->id)->stored.id;
    comes_back(AWAY);
    assert_false(digest_equal(&listed(&vm()->id)->stored.id, &listed(&vm()->id)->next->stored.id));
}

TEST(nobody_waits_long_for_a_slow_listing)
{
    struct disk_listings *listings = world.leader.reconciler->listings;
    const struct node *node = fixture_node(&world.core, AWAY);
    uint64_t since_ms;

    comes_back(AWAY);
    since_ms = world.now_ms;
    assert_int_equal(disk_listings_refresh(listings, node, since_ms), LISTING_PENDING);
    world.now_ms += 25000;
    assert_int_equal(disk_listings_refresh(listings, node, since_ms), LISTING_UNAVAILABLE);
}

static void ask_as(unsigned user, void (*handler)(struct admin_call *), Tccp__AdminRequest request)
{
    struct admin_session session =
        leader_session(&world.leader, CALLER_CUSTOMER, fixture_key_id(user));
    struct admin_call call = {.session = &session, .request = &request};

    world.answer = REFUSAL_CODE_COUNT;
    handler(&call);
    node_answer(AWAY);
}

TEST(a_disk_that_may_exist_on_a_node_that_is_away_is_not_moved_into_a_pool)
{
    Tccp__VmPoolMove move = TCCP__VM_POOL_MOVE__INIT;

    world.leader.consensus.raft_id = ERA_SPAN;
    comes_back(HOME);
    move.vm = protobuf_data(digest_view(&vm()->id));
    ask_as(FIXTURE_ALICE, admin_vm_pool_move, (Tccp__AdminRequest){.vm_pool_move = &move});
    assert_int_equal(world.answer, REFUSAL_DISK_MAY_EXIST);
}

TEST(another_customer_neither_sees_nor_reads_a_copy)
{
    const struct digest disk = fixture_disk_id(1);
    Tccp__DiskCopiesList list = {.max_age_ms = UINT64_MAX};
    Tccp__DiskCopyRead read = {.disk = protobuf_data(digest_view(&disk))};
    struct digest id;

    stores(AWAY, disk, COPY_AREA_LIVE);
    stores(AWAY, vm()->id, COPY_AREA_SET_ASIDE);
    world.nodes[AWAY].copies[1].customer = fixture_key_id(FIXTURE_BOB);
    comes_back(AWAY);
    id = listed(&disk)->stored.id;
    read.copy = protobuf_data(digest_view(&id));
    ask_as(FIXTURE_ALICE, admin_disk_copies_list, (Tccp__AdminRequest){.disk_copies_list = &list});
    assert_int_equal(world.listed_count, 2);
    ask_as(FIXTURE_BOB, admin_disk_copies_list, (Tccp__AdminRequest){.disk_copies_list = &list});
    assert_int_equal(world.listed_count, 0);
    ask_as(FIXTURE_ALICE, admin_disk_copy_read, (Tccp__AdminRequest){.disk_copy_read = &read});
    assert_int_equal(world.answer, REFUSAL_NONE);
    ask_as(FIXTURE_BOB, admin_disk_copy_read, (Tccp__AdminRequest){.disk_copy_read = &read});
    assert_int_equal(world.answer, REFUSAL_NOT_FOUND);
}

TEST(a_repeated_request_id_discards_no_copy_without_an_audit_entry)
{
    const struct digest disks[] = {fixture_disk_id(1), fixture_disk_id(2)};
    struct command opening = fixture_command(&world.core, COMMAND_SESSION_OPENED);
    Tccp__RequestId request_id = {.number = 1};

    opening.actor = fixture_key_id(FIXTURE_ALICE);
    fixture_must(&world.core, opening);
    request_id.session = world.core.outcome.id;
    stores(AWAY, disks[0], COPY_AREA_SET_ASIDE);
    stores(AWAY, disks[1], COPY_AREA_SET_ASIDE);
    comes_back(AWAY);
    for (size_t i = 0; i < ARRAY_SIZE(disks); i++) {
        const struct digest copy = listed(&disks[i])->stored.id;
        Tccp__DiskCopyDiscard discard = {.disk = protobuf_data(digest_view(&disks[i])),
                                         .copy = protobuf_data(digest_view(&copy))};

        ask_as(FIXTURE_ALICE, admin_disk_copy_discard,
               (Tccp__AdminRequest){.id = &request_id, .disk_copy_discard = &discard});
        assert_int_equal(world.answer, i == 0 ? REFUSAL_NONE : REFUSAL_WRONG_STATE);
    }
}
