/* Requests about guests: who is shown what, and what a launch is told. */
#include "tests/unit/tcd/admin/admin_world.h"

#include "lib/base/text.h"
#include "lib/protocol/disk/disk_message.h"
#include "lib/protocol/share/share_keys.h"
#include "lib/protocol/vm/launch_request.h"
#include "lib/protocol/vm/vm_keys.h"
#include "lib/transport/timer.h"
#include "proto/command.pb-c.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/state.h"
#include "tcd/reconcile/node_messages.h"

#include <stdlib.h>

TESTS_HAVE(.before_each = start, .after_each = stop);

/* --- lists --- */

static void launch_web(unsigned vm, uint64_t customer, uint64_t second)
{
    struct command command = fixture_guest_launch(&world.core, vm, 0);

    command.launch_authorized.name = (struct core_name){"web"};
    command.launch_authorized.customer = fixture_key_id(customer);
    command.launch_authorized.guest.traits.second_key = fixture_key_id(second);
    fixture_must(&world.core, command);
}

TEST(request_and_last_words_are_shown_to_owners_only)
{
    struct command stopped;

    launch_web(1, FIXTURE_ALICE, FIXTURE_BOB);
    stopped = fixture_vm_command(&world.core, COMMAND_VM_STOPPED, 1);
    stopped.vm.last_words = view_string("sealed");
    fixture_must(&world.core, stopped);
    for (uint64_t owner = FIXTURE_ALICE; owner <= FIXTURE_BOB; owner++) {
        assert_int_equal(LIST(owner, "web", true)->vms[0]->request.len, strlen("request"));
        assert_int_equal(LIST(owner, "web", true)->vms[0]->last_words.len, strlen("sealed"));
        assert_int_equal(LIST(owner, "web", false)->vms[0]->request.len, 0);
    }
    assert_int_equal(LIST(FIXTURE_CAROL, "web", true)->n_vms, 0);
    assert_int_equal(LIST(FIXTURE_OPERATOR, "web", true)->vms[0]->request.len, 0);
    assert_int_equal(LIST(FIXTURE_OPERATOR, "web", true)->vms[0]->last_words.len, 0);
    assert_null(LIST(FIXTURE_ALICE, "", true));
}

TEST(a_vm_that_is_listed_for_its_second_key_says_whose_it_is)
{
    const Tccp__VmsReply *reply;

    launch_web(1, FIXTURE_CAROL, FIXTURE_ALICE);
    launch_web(2, FIXTURE_ALICE, FIXTURE_BOB);
    fixture_must(&world.core, fixture_guest_launch(&world.core, 3, 0));
    reply = LIST(FIXTURE_ALICE, "web", false);
    assert_int_equal(reply->n_vms, 2);
    assert_string_equal(reply->vms[0]->customer_name, "carol");
    assert_string_equal(reply->vms[1]->customer_name, "alice");
    assert_string_equal(reply->vms[1]->cards[0]->address, "10.9.0.3");
    assert_string_equal(reply->vms[1]->allow, FIREWALL_DEFAULT);
    reply =
        LIST(FIXTURE_ALICE, hex_short(digest_view(&fixture_vm(&world.core, 3)->id)).text, false);
    assert_int_equal(reply->n_vms, 1);
    assert_string_equal(reply->vms[0]->name, "vm-3");
}

TEST(vms_with_many_cards_or_long_firewalls_come_in_answers_that_fit)
{
    enum { COUNT = 4000, WITH_CARDS = 1200 };
    const Tccp__VmsReply *reply;
    struct digest last;
    size_t count = 0;

    fixture_must(&world.core, fixture_network(&world.core, "dmz", "2001:db8::/64", ""));
    for (unsigned vm = 0; vm < COUNT; vm++) {
        struct command command = fixture_guest_launch(&world.core, vm, 0);
        struct guest_launch *guest = &command.launch_authorized.guest;

        guest->network_count = vm < WITH_CARDS ? GUEST_CARD_COUNT_MAX : 0;
        for (unsigned i = 0; i < guest->network_count; i++) {
            guest->networks[i] = (struct core_name){"dmz"};
        }
        memset(guest->allow.text, 'x', vm < WITH_CARDS ? 1 : FIREWALL_TEXT_LENGTH_MAX);
        fixture_must(&world.core, command);
    }
    for (reply = LIST(FIXTURE_ALICE, "", false); reply->has_more;
         reply = list(FIXTURE_ALICE, "", false, digest_view(&last))) {
        count += reply->n_vms;
        assert_ok(digest_of_view(protobuf_view(reply->vms[reply->n_vms - 1]->vm), &last));
    }
    assert_int_equal(count + reply->n_vms, COUNT);
}

/* --- stop, allow --- */

TEST(a_grace_is_bounded_and_a_firewall_is_stored_as_it_is_shown)
{
    const struct digest alice = fixture_key_id(FIXTURE_ALICE);
    Tccp__VmStop stop = TCCP__VM_STOP__INIT;
    Tccp__VmAllow allow = TCCP__VM_ALLOW__INIT;

    launch_web(1, FIXTURE_ALICE, FIXTURE_BOB);
    stop.vm = allow.vm = protobuf_data(digest_view(&fixture_vm(&world.core, 1)->id));
    stop.grace_ms = CORE_GRACE_MAX_MS + 1;
    assert_string_equal(ask(alice, admin_vm_stop, &(Tccp__AdminRequest){.vm_stop = &stop}),
                        "malformed");
    allow.allow = protobuf_string("tcp/0");
    assert_string_equal(ask(alice, admin_vm_allow, &(Tccp__AdminRequest){.vm_allow = &allow}),
                        "malformed");
    allow.allow = protobuf_string("TCP/80 icmp tcp/80");
    assert_string_equal(ask(fixture_key_id(FIXTURE_CAROL), admin_vm_allow,
                            &(Tccp__AdminRequest){.vm_allow = &allow}),
                        "not-found");
    assert_string_equal(ask(alice, admin_vm_allow, &(Tccp__AdminRequest){.vm_allow = &allow}),
                        "none");
    assert_string_equal(fixture_vm(&world.core, 1)->guest.allow, "tcp/80,icmp");
}

TEST(a_reboot_waits_for_the_disk_only_once_all_members_know_that)
{
    const struct digest alice = fixture_key_id(FIXTURE_ALICE);
    Tccp__VmReboot reboot = TCCP__VM_REBOOT__INIT;

    launch_web(1, FIXTURE_ALICE, FIXTURE_BOB);
    fixture_bring_up(&world.core, 1);
    reboot.vm = protobuf_data(digest_view(&fixture_vm(&world.core, 1)->id));
    reboot.waits_for_disk = true;
    for (uint32_t level = LEVEL_DISK_WAITS - 1; level <= LEVEL_DISK_WAITS; level++) {
        world.core.registry->level = level;
        assert_string_equal(
            ask(alice, admin_vm_reboot, &(Tccp__AdminRequest){.vm_reboot = &reboot}), "none");
        assert_int_equal(fixture_vm(&world.core, 1)->guest.waits_for_disk,
                         level == LEVEL_DISK_WAITS);
    }
}

/* --- launch --- */

static void customer_add(void)
{
    struct command command = fixture_command(&world.core, COMMAND_USER_ADDED);

    strcpy(command.user_added.name.text, "dave");
    command.user_added.role = USER_CUSTOMER;
    command.user_added.key = public_key_spki(world.vm->cust_public);
    fixture_must(&world.core, command);
}

static struct guest_setup *setup_make(const char *network)
{
    const struct vm_fixture *vm = world.vm;
    struct guest_setup *setup = calloc(1, sizeof *setup);
    const uint8_t image_key[VM_PASSPHRASE_SIZE] = {0};
    struct guest_entropy entropy;

    memset(&entropy, 7, sizeof entropy);
    setup->network_count = 1;
    setup->disk_size = FIXTURE_DISK_SIZE;
    setup->disk_lasts = world.disk_lasts;
    strcpy(setup->networks[0], network);
    strcpy(setup->allow, "tcp/443");
    assert_ok(
        guest_setup_seal(setup,
                         &(struct guest_secrets){.vm = vm->vm,
                                                 .nonce = VIEW_OF_ARRAY(vm->nonce),
                                                 .key = VIEW_OF_ARRAY(vm->key),
                                                 .image_key = VIEW_OF_ARRAY(image_key),
                                                 .boot_data = view_string("boot"),
                                                 .owner_count = 2,
                                                 .owners = {vm->cust_public, vm->peer_public}},
                         &vm->scope, &entropy));
    return setup;
}

/* While this is set, a launch has a key share with that policy. */
static const struct launch_policy *share_policy;

static void share_add(struct guest_setup *setup, const struct launch_policy *policy)
{
    const struct vm_fixture *vm = world.vm;
    const struct guest_secrets secrets = {.nonce = VIEW_OF_ARRAY(vm->nonce),
                                          .key = VIEW_OF_ARRAY(vm->key)};
    OWN(bytes) struct bytes bytes = {0};

    assert_ok(launch_policy_build(policy, &bytes));
    assert_ok(share_seal(
        setup, &secrets,
        &(struct share_offer){vm->scope.perimeter_id, vm->peer_public, bytes_view(&bytes)},
        vm_entropy));
}

/* network NULL: of guest version 1. client_max: the highest version that the client knows. */
static const char *launch_with(const struct launch_policy *wanted, const char *network,
                               enum cpu_level cpu, uint32_t client_max)
{
    const struct vm_fixture *vm = world.vm;
    OWN(guest_setup) struct guest_setup *setup = network ? setup_make(network) : NULL;
    OWN(bytes) struct bytes manifest = {0}, signature = {0}, policy = {0}, ticket = {0};
    OWN(bytes) struct bytes request = {0};
    struct image_manifest image = vm->manifest;
    Tccp__VmLaunch message = TCCP__VM_LAUNCH__INIT;
    struct digest digest;

    image.platform.cpu = cpu;
    assert_ok(image_manifest_build(&image, &manifest));
    digest = image_manifest_digest(bytes_view(&manifest));
    assert_ok(image_manifest_sign(bytes_view(&manifest), &vm->scope.perimeter_id, &vm->by_customer,
                                  &signature));
    assert_ok(launch_policy_build(wanted, &policy));
    assert_ok(ticket_seal(&(struct ticket_content){.nonce = VIEW_OF_ARRAY(vm->nonce),
                                                   .key = VIEW_OF_ARRAY(vm->key),
                                                   .policy = bytes_view(&policy),
                                                   .cust_sign = public_key_spki(vm->cust_public),
                                                   .expiry_s = time_wall_s() + 3600},
                          &vm->scope, authority_tc_kem_point(world.leader.keyring.authority),
                          &digest, vm_entropy, &ticket));
    if (share_policy) {
        share_add(setup, share_policy);
    }
    assert_ok(launch_request_make(
        &(struct launch_request_content){.name = "web",
                                         .image_manifest = bytes_view(&manifest),
                                         .image_signature = bytes_view(&signature),
                                         .ticket = bytes_view(&ticket),
                                         .image_location = "/srv/images",
                                         .guest = setup},
        &vm->scope, &vm->by_customer, &request));
    message.request = protobuf_data(bytes_view(&request));
    message.guest_version_max = client_max;
    return ask(vm->customer, admin_vm_launch, &(Tccp__AdminRequest){.vm_launch = &message});
}

static const char *launch_up_to(const char *network, enum cpu_level cpu, uint32_t client_max)
{
    return launch_with(&(struct launch_policy){.after_ms = 1000, .may_migrate = true}, network, cpu,
                       client_max);
}

static const char *launch(const char *network, enum cpu_level cpu)
{
    return launch_up_to(network, cpu, 0);
}

TEST(a_launch_is_told_its_first_obstacle)
{
    struct command old = fixture_host(&world.core, 0);

    customer_add();
    assert_string_equal(launch(NULL, CPU_V2), "malformed");
    assert_string_equal(launch("nowhere", CPU_HOST), "network-unknown");
    assert_string_equal(launch("lan", CPU_V4), "no-placement");
    assert_string_equal(world.refusal.detail, "without the CPU level x86-64-v4: 1 node");
    old.host_reported.guest_version = 0;
    fixture_must(&world.core, old);
    assert_string_equal(launch("lan", CPU_HOST), "nodes-too-old");
    assert_string_equal(launch(NULL, CPU_HOST), "none");
}

TEST(a_launch_with_a_guest_needs_its_level)
{
    fixture_stop(&world.core);
    fixture_start(&world.core, 1);
    fixture_register(&world.core, 0);
    customer_add();
    assert_string_equal(launch("lan", CPU_HOST), "level");
}

TEST(the_state_learns_what_the_customer_has_signed)
{
    const struct digest second = public_key_id(world.vm->peer_public);
    size_t cursor = 0;
    const struct vm *vm;

    customer_add();
    assert_string_equal(launch("lan", CPU_V3), "none");
    vm = registry_vm_next(world.core.registry, &cursor);
    assert_true(vm->guest_version == GUEST_VERSION_SETUP && vm_is_owned_by(vm, &second));
    assert_int_equal(vm->guest.traits.platform.cpu, CPU_V3);
    assert_int_equal(vm->disk.size, FIXTURE_DISK_SIZE);
    assert_string_equal(vm->guest.allow, "tcp/443");
    assert_string_equal(vm->guest.cards[0].network.text, "lan");
    assert_false(vm_disk_lasts(vm));
}

static void node_runs(unsigned node, unsigned version)
{
    struct command host = fixture_host(&world.core, node);

    host.host_reported.guest_version = version;
    fixture_must(&world.core, host);
}

static void restart_at_level(unsigned level)
{
    fixture_stop(&world.core);
    fixture_start(&world.core, 1);
    while (registry_level(world.core.registry) < level) {
        fixture_must(&world.core,
                     (struct command){.kind = COMMAND_LEVEL_RAISED,
                                      .level_raised = {registry_level(world.core.registry) + 1}});
    }
    fixture_register(&world.core, 0);
    node_runs(0, GUEST_VERSION_LATEST);
    fixture_must(&world.core, fixture_network(&world.core, "lan", "", ""));
}

/* Of a VM that may migrate. */
static unsigned version_launched(uint32_t client_max)
{
    size_t cursor = 0;

    customer_add();
    assert_string_equal(launch_up_to("lan", CPU_HOST, client_max), "none");
    fixture_restore(&world.core);
    return registry_vm_next(world.core.registry, &cursor)->guest_version;
}

TEST(a_new_vm_gets_the_highest_version_that_all_parties_know)
{
    node_runs(0, GUEST_VERSION_LATEST + 1);
    assert_int_equal(version_launched(GUEST_VERSION_LATEST + 1), GUEST_VERSION_LATEST);
}

TEST(a_client_of_release_0_4_gets_version_4)
{
    node_runs(0, GUEST_VERSION_LATEST);
    assert_int_equal(version_launched(GUEST_VERSION_INTEGRITY), GUEST_VERSION_INTEGRITY);
}

TEST(a_node_of_release_0_4_gets_version_4)
{
    node_runs(0, GUEST_VERSION_INTEGRITY);
    assert_int_equal(version_launched(GUEST_VERSION_LATEST), GUEST_VERSION_INTEGRITY);
}

TEST(version_5_waits_until_no_member_is_of_release_0_4)
{
    Tccp__Log__GuestTraits traits = TCCP__LOG__GUEST_TRAITS__INIT;

    traits.guest_version = GUEST_VERSION_FIFTH;
    assert_int_equal(message_level(&traits.base), LEVEL_FIFTH_FORMAT);
    restart_at_level(LEVEL_FIFTH_FORMAT - 1);
    assert_int_equal(version_launched(GUEST_VERSION_LATEST), GUEST_VERSION_INTEGRITY);
}

TEST(a_client_of_release_0_3_gets_version_3)
{
    node_runs(0, GUEST_VERSION_LATEST);
    assert_int_equal(version_launched(GUEST_VERSION_DISPLAY), GUEST_VERSION_DISPLAY);
}

TEST(version_4_waits_until_no_member_is_of_release_0_3)
{
    Tccp__Log__GuestTraits traits = TCCP__LOG__GUEST_TRAITS__INIT;

    traits.guest_version = GUEST_VERSION_INTEGRITY;
    assert_int_equal(message_level(&traits.base), LEVEL_INTEGRITY);
    restart_at_level(LEVEL_INTEGRITY - 1);
    assert_int_equal(version_launched(GUEST_VERSION_LATEST), GUEST_VERSION_DISPLAY);
}

TEST(a_token_issuer_is_refused_while_a_member_or_the_node_is_of_release_0_3)
{
    const struct launch_policy policy = {.health.token_needs = 1U << PROPERTY_STARTUP,
                                         .token_issuer = "https://id.example"};
    struct command host = fixture_host(&world.core, 0);

    host.host_reported.guest_version = GUEST_VERSION_DISPLAY;
    host.host_reported.health_version = HEALTH_VERSION_SNAPSHOTS;
    fixture_must(&world.core, host);
    customer_add();
    assert_string_equal(launch_with(&policy, "lan", CPU_HOST, GUEST_VERSION_LATEST),
                        "nodes-too-old");
    restart_at_level(LEVEL_TOKEN_ISSUER - 1);
    customer_add();
    assert_string_equal(launch_with(&policy, "lan", CPU_HOST, GUEST_VERSION_LATEST), "level");
}

TEST(a_vm_of_an_older_client_gets_version_2)
{
    node_runs(0, GUEST_VERSION_DISPLAY);
    assert_int_equal(version_launched(0), GUEST_VERSION_SETUP);
}

TEST(a_vm_on_an_older_node_gets_version_2)
{
    assert_int_equal(version_launched(GUEST_VERSION_DISPLAY), GUEST_VERSION_SETUP);
}

TEST(a_vm_that_may_migrate_to_an_older_node_gets_version_2)
{
    fixture_stop(&world.core);
    fixture_start_guests(&world.core, 2);
    node_runs(0, GUEST_VERSION_DISPLAY);
    assert_int_equal(version_launched(GUEST_VERSION_DISPLAY), GUEST_VERSION_SETUP);
}

TEST(a_vm_gets_version_2_while_a_member_is_older)
{
    restart_at_level(LEVEL_DISPLAY - 1);
    assert_int_equal(version_launched(GUEST_VERSION_DISPLAY), GUEST_VERSION_SETUP);
}

TEST(a_launch_that_may_migrate_gets_a_local_disk_where_no_folder_is_shared)
{
    size_t cursor = 0;

    customer_add();
    world.disk_lasts = true;
    assert_string_equal(launch("lan", CPU_V3), "none");
    assert_true(vm_disk_is_local(registry_vm_next(world.core.registry, &cursor)));
}

/* --- disks that last --- */

static const struct disk_state found = {1, 40, {{40}}, true};

/* Alice's, on node 0, which has this shared folder or none. */
static const struct vm *launch_lasting(unsigned vm, const char *storage)
{
    struct command host = fixture_host(&world.core, 0), command;

    strcpy(host.host_reported.storage, storage);
    fixture_must(&world.core, host);
    command = fixture_guest_launch(&world.core, vm, 0);
    command.launch_authorized.guest.network_count = 0;
    command.launch_authorized.guest.traits.disk_lasts = true;
    fixture_must(&world.core, command);
    return fixture_vm(&world.core, vm);
}

static void start_fail(unsigned vm, const char *detail, struct disk_state state)
{
    struct command command = fixture_vm_command(&world.core, COMMAND_VM_STOPPED, vm);

    command.vm.cause = STOP_FAILED;
    command.vm.found = state;
    strcpy(command.vm.detail, detail);
    fixture_must(&world.core, command);
}

static const char *condition_of(unsigned vm)
{
    return LIST(FIXTURE_ALICE, fixture_vm(&world.core, vm)->name.text, false)
        ->vms[0]
        ->disk_condition;
}

/* What the status counts of one VM. */
static Tccp__StatusReply counted(unsigned vm, enum caller caller)
{
    const struct admin_session session =
        leader_session(&world.leader, caller, (struct digest){{0}});
    Tccp__StatusReply reply = TCCP__STATUS_REPLY__INIT;

    admin_disk_count(&(struct disk_survey){.session = &session}, fixture_vm(&world.core, vm),
                     &reply);
    return reply;
}

TEST(a_customer_is_not_told_where_a_disk_lies)
{
    const Tccp__LastingDisk *disk;

    (void)launch_lasting(1, "");
    (void)launch_lasting(2, "rack");
    start_fail(1, "", (struct disk_state){0});
    fixture_expire(&world.core, 0);
    disk = LIST(FIXTURE_OPERATOR, "vm-1", false)->vms[0]->disk;
    assert_true(!disk->shared && strcmp(disk->node, "node-0") == 0 && strstr(disk->next, "node-0"));
    disk = LIST(FIXTURE_ALICE, "vm-1", false)->vms[0]->disk;
    assert_true(!*disk->node && *disk->next && !strstr(disk->next, "node-0"));
    assert_string_equal(LIST(FIXTURE_OPERATOR, "vm-2", false)->vms[0]->disk->storage, "rack");
    disk = LIST(FIXTURE_ALICE, "vm-2", false)->vms[0]->disk;
    assert_true(disk->shared && !*disk->storage);
}

TEST(disks_are_described_only_by_name_and_few_in_one_answer)
{
    enum { COUNT = 40 };
    const Tccp__VmsReply *reply;

    for (unsigned vm = 0; vm < COUNT; vm++) {
        struct command command = fixture_guest_launch(&world.core, vm, 0);

        command.launch_authorized.name = (struct core_name){"web"};
        command.launch_authorized.guest.network_count = 0;
        command.launch_authorized.guest.traits.disk_lasts = true;
        fixture_must(&world.core, command);
        start_fail(vm, "", (struct disk_state){0});
        fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_DELETED, vm));
    }
    reply = LIST(FIXTURE_ALICE, "", false);
    assert_true(reply->n_vms == COUNT && reply->vms[0]->disk_lasts && !reply->vms[0]->disk);
    reply = LIST(FIXTURE_ALICE, "web", false);
    assert_true(reply->has_more && reply->vms[reply->n_vms - 1]->disk);
}

TEST(a_refused_disk_is_listed_and_counted_by_its_name)
{
    for (unsigned vm = 1; vm <= 3; vm++) {
        (void)launch_lasting(vm, "");
    }
    start_fail(1, "its disk: disk-older: it ends at write 40", found);
    start_fail(2, "its disk: disk-missing: no folder", (struct disk_state){0});
    start_fail(3, "its image: disk-older", (struct disk_state){0});
    assert_string_equal(condition_of(1), "disk-older");
    assert_int_equal(world.response->vms->vms[0]->disk->found->sequence, found.sequence);
    assert_string_equal(condition_of(2), "disk-missing");
    assert_null(world.response->vms->vms[0]->disk->found);
    assert_string_equal(condition_of(3), "");
    assert_int_equal(counted(1, CALLER_CUSTOMER).vms_disk_refused, 1);
    assert_int_equal(counted(3, CALLER_CUSTOMER).vms_disk_refused, 0);
}

TEST(who_waits_for_a_node_is_listed_and_counted)
{
    for (unsigned vm = 0; vm < 4; vm++) {
        (void)launch_lasting(vm, vm % 2 ? "rack" : "");
        start_fail(vm, "", (struct disk_state){0});
        if (vm >= 2) {
            fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_DELETED, vm));
        }
        assert_string_equal(condition_of(vm), vm >= 2 ? "erasing" : "");
        assert_int_equal(counted(vm, CALLER_OPERATOR).vms_not_erased, 0);
    }
    fixture_expire(&world.core, 0);
    for (unsigned vm = 0; vm < 2; vm++) {
        assert_string_equal(condition_of(vm), "waits-for-node");
        assert_int_equal(counted(vm, CALLER_CUSTOMER).vms_waiting_for_node, 1);
        assert_int_equal(counted(vm + 2, CALLER_OPERATOR).vms_not_erased, 1);
        assert_int_equal(counted(vm + 2, CALLER_CUSTOMER).vms_not_erased, 0);
    }
    fixture_must(&world.core, fixture_node_command(&world.core, COMMAND_NODE_REVOKED, 0));
    assert_string_equal(condition_of(0), "node-gone");
    assert_int_equal(counted(2, CALLER_OPERATOR).vms_not_erased, 0);
}

static void node_reports_disk(unsigned number, uint64_t size, const char *problem)
{
    const struct vm *vm = fixture_vm(&world.core, number);
    Tccp__GuestStatus status = TCCP__GUEST_STATUS__INIT;
    OWN(bytes) struct bytes bytes = {0};

    status.vm = protobuf_data(digest_view(&vm->id));
    status.generation = vm->generation;
    status.disk_size = size;
    status.disk_problem = protobuf_string(problem);
    assert_ok(protobuf_pack(&status.base, FRAME_SIZE_MAX, &bytes));
    node_messages_dispatch(world.leader.reconciler, fixture_node(&world.core, 0),
                           TCCP__NODE_MESSAGE_KIND__GUEST_STATUS, bytes_view(&bytes));
}

TEST(a_guest_that_waits_for_its_disk_or_its_size_is_listed)
{
    (void)launch_lasting(1, "");
    node_reports_disk(1, FIXTURE_DISK_SIZE / 2, "");
    assert_string_equal(condition_of(1), "growing");
    node_reports_disk(1, FIXTURE_DISK_SIZE / 2, "its folder is full");
    assert_string_equal(condition_of(1), "waits-for-disk");
    assert_int_equal(counted(1, CALLER_CUSTOMER).vms_disk_waiting, 1);
}

static const char *accept_as(uint64_t caller, const struct vm *vm, const struct disk_state *state)
{
    Tccp__VmDiskAccept message = TCCP__VM_DISK_ACCEPT__INIT;
    Tccp__DiskState room;

    message.vm = protobuf_data(digest_view(&vm->id));
    message.found = state ? disk_state_to_message(state, &room) : NULL;
    return ask(fixture_key_id(caller), admin_vm_disk_accept,
               &(Tccp__AdminRequest){.vm_disk_accept = &message});
}

TEST(an_owner_accepts_the_state_that_was_found_and_no_other)
{
    const struct vm *vm = launch_lasting(1, "");

    start_fail(1, "its disk: disk-newer: it goes on", found);
    assert_string_equal(accept_as(FIXTURE_CAROL, vm, &found), "not-found");
    assert_string_equal(accept_as(FIXTURE_ALICE, vm, NULL), "malformed");
    assert_string_equal(accept_as(FIXTURE_ALICE, vm, &(struct disk_state){1, 41, {{41}}, true}),
                        "wrong-state");
    assert_string_equal(accept_as(FIXTURE_ALICE, vm, &found), "none");
    assert_int_equal(vm->disk.state.sequence, found.sequence);
    assert_string_equal(condition_of(1), "");
}

TEST(an_owner_makes_a_disk_larger_by_whole_sectors)
{
    const struct vm *vm = launch_lasting(1, "");
    Tccp__VmDiskResize resize = TCCP__VM_DISK_RESIZE__INIT;
    Tccp__AdminRequest request = {.vm_disk_resize = &resize};

    resize.vm = protobuf_data(digest_view(&vm->id));
    resize.size = 2 * FIXTURE_DISK_SIZE + 1;
    assert_string_equal(ask(vm->customer, admin_vm_disk_resize, &request), "malformed");
    resize.size--;
    assert_string_equal(ask(fixture_key_id(FIXTURE_CAROL), admin_vm_disk_resize, &request),
                        "not-found");
    assert_string_equal(ask(vm->customer, admin_vm_disk_resize, &request), "none");
    assert_int_equal(LIST(FIXTURE_ALICE, "", false)->vms[0]->disk_size, resize.size);
}

/* --- snapshots and moves --- */

/* It runs under its grant. */
static const struct vm *run_lasting(unsigned vm)
{
    const struct vm *launched = launch_lasting(vm, "");

    fixture_bring_up(&world.core, vm);
    return launched;
}

static const char *create_as(uint64_t caller, const struct vm *vm, const char *name)
{
    Tccp__VmSnapshotCreate message = TCCP__VM_SNAPSHOT_CREATE__INIT;

    message.vm = protobuf_data(digest_view(&vm->id));
    message.name = protobuf_string(name);
    return ask(fixture_key_id(caller), admin_vm_snapshot_create,
               &(Tccp__AdminRequest){.vm_snapshot_create = &message});
}

/* kind: what its node says of the wanted snapshot, whose number is returned. */
static uint64_t snapshot_end(unsigned vm, enum command_kind kind)
{
    const struct vm *of = fixture_vm(&world.core, vm);
    struct command command = fixture_vm_command(&world.core, kind, vm);

    command.vm.snapshot_number = snapshot_wanted(&of->disk)->number;
    if (kind == COMMAND_SNAPSHOT_TAKEN) {
        command.vm.disk = (struct disk_state){of->disk.state.writer, 40, {{40}}, true};
    } else {
        strcpy(command.vm.detail, "its folder is full");
    }
    fixture_must(&world.core, command);
    return command.vm.snapshot_number;
}

static const char *restore(const struct vm *vm, const char *name, uint64_t number, bool only_check)
{
    Tccp__VmSnapshotRestore message = TCCP__VM_SNAPSHOT_RESTORE__INIT;

    message.vm = protobuf_data(digest_view(&vm->id));
    message.name = protobuf_string(name);
    message.number = number;
    message.only_check = only_check;
    return ask(vm->customer, admin_vm_snapshot_restore,
               &(Tccp__AdminRequest){.vm_snapshot_restore = &message});
}

static const char *delete_snapshot(const struct vm *vm, const char *name, uint64_t number)
{
    Tccp__VmSnapshotDelete message = TCCP__VM_SNAPSHOT_DELETE__INIT;

    message.vm = protobuf_data(digest_view(&vm->id));
    message.name = protobuf_string(name);
    message.number = number;
    return ask(vm->customer, admin_vm_snapshot_delete,
               &(Tccp__AdminRequest){.vm_snapshot_delete = &message});
}

TEST(a_snapshot_is_listed_from_its_request_to_its_end)
{
    const struct vm *vm = run_lasting(1);
    Tccp__SnapshotStatus **listed;

    assert_string_equal(create_as(FIXTURE_CAROL, vm, "a"), "not-found");
    assert_string_equal(create_as(FIXTURE_ALICE, vm, "two words"), "malformed");
    assert_string_equal(create_as(FIXTURE_ALICE, vm, "a"), "none");
    assert_string_equal(condition_of(1), "taking-snapshot");
    assert_string_equal(world.response->vms->vms[0]->disk->snapshots[0]->state, "taking");
    (void)snapshot_end(1, COMMAND_SNAPSHOT_TAKEN);
    assert_string_equal(condition_of(1), "");
    assert_string_equal(create_as(FIXTURE_ALICE, vm, "b"), "none");
    (void)snapshot_end(1, COMMAND_SNAPSHOT_FAILED);
    assert_string_equal(condition_of(1), "snapshot-failed");
    listed = LIST(FIXTURE_OPERATOR, "vm-1", false)->vms[0]->disk->snapshots;
    assert_string_equal(listed[0]->state, "ready");
    assert_true(listed[0]->sequence == 40 && listed[0]->size == FIXTURE_DISK_SIZE);
    assert_string_equal(listed[1]->detail, "its folder is full");
    assert_int_equal(counted(1, CALLER_CUSTOMER).snapshots_failed, 1);
    assert_int_equal(counted(1, CALLER_OPERATOR).snapshots_failed, 0);
}

TEST(only_the_snapshot_that_was_shown_is_restored_or_deleted)
{
    const struct vm *vm = run_lasting(1);
    Tccp__VmRestoreCancel cancel = TCCP__VM_RESTORE_CANCEL__INIT;
    uint64_t number;

    assert_string_equal(create_as(FIXTURE_ALICE, vm, "a"), "none");
    number = snapshot_end(1, COMMAND_SNAPSHOT_TAKEN);
    start_fail(1, "", (struct disk_state){0});
    assert_string_equal(restore(vm, "a", number + 1, false), "wrong-state");
    assert_string_equal(delete_snapshot(vm, "a", number + 1), "wrong-state");
    assert_string_equal(restore(vm, "a", number, true), "none");
    assert_null(snapshot_to_restore(&vm->disk));
    assert_string_equal(restore(vm, "a", number, false), "none");
    assert_string_equal(condition_of(1), "restoring");
    assert_string_equal(world.response->vms->vms[0]->disk->restore, "a");
    cancel.vm = protobuf_data(digest_view(&vm->id));
    assert_string_equal(ask(vm->customer, admin_vm_restore_cancel,
                            &(Tccp__AdminRequest){.vm_restore_cancel = &cancel}),
                        "none");
    assert_string_equal(delete_snapshot(vm, "a", number), "none");
    assert_int_equal(vm->disk.snapshots.count, 0);
}

TEST(no_other_customer_exports_a_vm_or_ends_its_export)
{
    const struct vm *vm = run_lasting(1);
    Tccp__VmExport message = TCCP__VM_EXPORT__INIT;
    Tccp__AdminRequest request = {.vm_export = &message};

    assert_string_equal(create_as(FIXTURE_ALICE, vm, "a"), "none");
    message.vm = protobuf_data(digest_view(&vm->id));
    message.number = snapshot_end(1, COMMAND_SNAPSHOT_TAKEN);
    assert_string_equal(ask(fixture_key_id(FIXTURE_BOB), admin_vm_export, &request), "not-found");
    assert_string_equal(ask(vm->customer, admin_vm_export, &request), "none");
    assert_int_equal(world.response->vm_export->state->sequence, 40);
    message.release = true;
    assert_string_equal(ask(fixture_key_id(FIXTURE_BOB), admin_vm_export, &request), "not-found");
}

TEST(the_check_of_a_restore_finds_what_would_leave_a_vm_stopped)
{
    const struct vm *vm = run_lasting(1);
    struct command command;

    assert_string_equal(restore(vm, "a", 0, true), "not-found");
    assert_string_equal(create_as(FIXTURE_ALICE, vm, "a"), "none");
    (void)snapshot_end(1, COMMAND_SNAPSHOT_TAKEN);
    assert_string_equal(create_as(FIXTURE_ALICE, vm, "b"), "none");
    assert_string_equal(restore(vm, "a", 0, true), "wrong-state");
    (void)snapshot_end(1, COMMAND_SNAPSHOT_FAILED);
    assert_string_equal(restore(vm, "b", 0, true), "wrong-state");
    /* The fixture's VMs have no ticket, which is the last thing to be tried. */
    assert_string_equal(restore(vm, "a", 0, true), "ticket");
    command = fixture_node_command(&world.core, COMMAND_NODE_CORDONED, 0);
    command.node_cordoned.cordoned = true;
    fixture_must(&world.core, command);
    assert_string_equal(restore(vm, "a", 0, true), "no-placement");
    fixture_must(&world.core, fixture_quota(&world.core, FIXTURE_ALICE, BOUND_MEMORY, 1));
    assert_string_equal(restore(vm, "a", 0, true), "quota");
}

TEST(a_local_disk_moves_with_its_vm)
{
    Tccp__VmMigrate migrate = TCCP__VM_MIGRATE__INIT;
    const struct vm *vm;

    fixture_stop(&world.core);
    fixture_start_guests(&world.core, 2);
    vm = run_lasting(1);
    migrate.vm = protobuf_data(digest_view(&vm->id));
    assert_string_equal(
        ask(vm->customer, admin_vm_migrate, &(Tccp__AdminRequest){.vm_migrate = &migrate}), "none");
    assert_string_equal(condition_of(1), "moving");
}

static unsigned sent_count;

static enum status count_sent(UNUSED uint64_t registration, UNUSED Tccp__NodeMessageKind kind,
                              UNUSED struct view payload)
{
    sent_count++;
    return STATUS_OK;
}

TEST(a_node_hears_of_a_change_without_waiting_for_a_tick)
{
    const struct vm *vm = run_lasting(1);
    Tccp__VmStop message = TCCP__VM_STOP__INIT;

    world.leader.nodes_are_away = false;
    world.leader.hooks.send = count_sent;
    message.vm = protobuf_data(digest_view(&vm->id));
    assert_string_equal(
        ask(vm->customer, admin_vm_stop, &(Tccp__AdminRequest){.vm_stop = &message}), "none");
    assert_true(sent_count > 0);
}

TEST(a_share_needs_its_level_its_format_and_the_policy_of_the_ticket)
{
    const struct launch_policy closed = {.health.host_traits = 1U << TRAIT_HOST_PROFILE};
    struct launch_policy looser = closed;

    looser.may_migrate = true;
    share_policy = &closed;
    customer_add();
    assert_string_equal(launch_with(&closed, "lan", CPU_HOST, GUEST_VERSION_FIFTH - 1),
                        "malformed");
    assert_string_equal(launch_with(&looser, "lan", CPU_HOST, GUEST_VERSION_FIFTH), "ticket");

    restart_at_level(LEVEL_KEY_SHARES - 1);
    customer_add();
    assert_string_equal(launch_with(&closed, "lan", CPU_HOST, GUEST_VERSION_FIFTH), "level");
    assert_non_null(strstr(world.refusal.detail, "--share"));
    share_policy = NULL;
}
