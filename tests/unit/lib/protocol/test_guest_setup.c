/* A VM of guest version 2: its keys, its request, its order. */
#include "tests/support/vm/vm.h"

#include "lib/protocol/disk/backup_description.h"
#include "lib/protocol/vm/boot_data.h"
#include "lib/protocol/vm/vm_keys.h"

#include <stdlib.h>

TESTS_HAVE(.before_all = vm_set_up, .after_all = vm_tear_down);

static const char passphrase[VM_PASSPHRASE_SIZE] = "of the image's disk";

/* With one card; its second key is the peer's. */
static struct guest_setup *setup_of(const struct vm_fixture *vm, const struct public_key *first)
{
    struct guest_setup *setup = calloc(1, sizeof *setup);

    assert_non_null(setup);
    *setup = (struct guest_setup){.network_count = 1, .networks = {"lan"}, .allow = "tcp/22"};
    assert_ok(guest_setup_seal(setup,
                               &(struct guest_secrets){
                                   .vm = vm->vm,
                                   .nonce = VIEW_OF_ARRAY(vm->nonce),
                                   .key = VIEW_OF_ARRAY(vm->key),
                                   .image_key = VIEW_OF_ARRAY(passphrase),
                                   .boot_data = view_string("marked boot data"),
                                   .owner_count = 2,
                                   .owners = {first, vm->peer_public},
                               },
                               &vm->scope, &(struct guest_entropy){.envelopes = {{1}, {2}}}));
    return setup;
}

static enum status request_make(const struct vm_fixture *vm, const struct guest_setup *setup,
                                const struct signer *signer, struct bytes *ret_request)
{
    return launch_request_make(
        &(struct launch_request_content){"web", bytes_view(&vm->manifest_bytes),
                                         bytes_view(&vm->manifest_signature), view_string("ticket"),
                                         "/srv/images", setup},
        &vm->scope, signer, ret_request);
}

static struct guest_order guest_of(const struct bytes *request)
{
    return (struct guest_order){.request = bytes_view(request),
                                .card_count = 1,
                                .cards = {{.network = "lan", .mac = {2, 0, 1, 0, 0, 1}}},
                                .allow = "tcp/443",
                                .allow_number = 3};
}

/* From the coordinator to a node. */
static enum status order_pass(const struct vm_fixture *vm, const struct guest_order *guest,
                              struct refusal *refusal)
{
    const struct order_content content = {
        .header = {.vm = vm->vm,
                   .node = "n",
                   .node_size = 1,
                   .registration = 5,
                   .generation = 1,
                   .image = vm->image,
                   .start_generation = 1},
        .nonce = VIEW_OF_ARRAY(vm->nonce),
        .key = VIEW_OF_ARRAY(vm->key),
        .policy = bytes_view(&vm->policy_bytes),
        .image_manifest = bytes_view(&vm->manifest_bytes),
        .image_location = "/srv/images",
        .guest = guest,
    };
    const struct order_expectation expectation = {vm->scope, vm->tc_public, view_string("n"), 5};
    OWN(launch_order) struct launch_order order = {0};
    OWN(vm_secret) struct vm_secret secret = {0};
    OWN(bytes) struct bytes bytes = {0};
    struct launch_policy policy;

    assert_ok(launch_order_make(&content, &vm->scope, VIEW_OF_ARRAY(vm->tk_point), &vm->by_tc,
                                vm_entropy, &bytes));
    TRY(launch_order_check(bytes_view(&bytes), &expectation, &order, refusal));
    TRY(launch_order_open(&order, &vm->scope, 0, vm->tk_kem, &secret, &policy, refusal));
    assert_int_equal(order.guest->firewall.rules[0].port_first, 443);
    assert_int_equal(order.guest->allow_number, 3);
    assert_memory_equal(order.guest->cards[0].mac, guest->cards[0].mac, MAC_SIZE);
    assert_int_equal(order.manifest.vcpu_count,
                     guest->vcpu_count ? guest->vcpu_count : vm->manifest.vcpu_count);
    assert_int_equal(order.manifest.memory_size,
                     guest->memory_size ? guest->memory_size : vm->manifest.memory_size);
    return STATUS_OK;
}

TEST(a_node_takes_no_owners_but_those_that_the_customer_signed)
{
    const struct vm_fixture *vm = *state;
    OWN(guest_setup) struct guest_setup *own = setup_of(vm, vm->cust_public);
    OWN(guest_setup) struct guest_setup *foreign = setup_of(vm, vm->stranger_public);
    OWN(bytes) struct bytes good = {0}, forged = {0}, replaced = {0};
    struct guest_order guest;
    struct refusal refusal;

    assert_ok(request_make(vm, own, &vm->by_customer, &good));
    assert_ok(request_make(vm, own, &vm->by_stranger, &forged));
    assert_ok(request_make(vm, foreign, &vm->by_stranger, &replaced));
    guest = guest_of(&forged);
    assert_refused(order_pass(vm, &guest, &refusal), refusal, REFUSAL_BAD_SIGNATURE);
    guest = guest_of(&replaced);
    assert_refused(order_pass(vm, &guest, &refusal), refusal, REFUSAL_NOT_AUTHORIZED);
    guest = guest_of(&good);
    assert_ok(order_pass(vm, &guest, &refusal));
}

TEST(a_node_makes_no_cards_but_those_that_the_customer_asked_for)
{
    const struct vm_fixture *vm = *state;
    OWN(guest_setup) struct guest_setup *setup = setup_of(vm, vm->cust_public);
    OWN(bytes) struct bytes request = {0}, first = {0};
    struct guest_order guest;
    struct refusal refusal;

    assert_ok(request_make(vm, setup, &vm->by_customer, &request));
    guest = guest_of(&request);
    strcpy(guest.cards[0].network, "dmz");
    assert_refused(order_pass(vm, &guest, &refusal), refusal, REFUSAL_ORDER);
    guest = guest_of(&request);
    guest.cards[guest.card_count++] = guest.cards[0];
    assert_refused(order_pass(vm, &guest, &refusal), refusal, REFUSAL_ORDER);
    assert_ok(request_make(vm, NULL, &vm->by_customer, &first));
    guest = guest_of(&first);
    assert_refused(order_pass(vm, &guest, &refusal), refusal, REFUSAL_ORDER);
}

TEST(a_node_takes_a_lasting_disk_only_where_the_customer_asked_for_one_and_then_only_that)
{
    static const struct disk_order wrong[] = {
        {.size = 1000},
        {.size = 512, .storage = "no name"},
        {.size = 512, .state = {.writer = 1, .sequence = 1}},
        {.size = 512, .state = {.sequence = 1, .chain = {{1}}}},
        {.size = 512, .snapshot_count = 1, .snapshots = {0}},
        {.size = 512, .snapshot_count = 2, .snapshots = {4, 4}},
        {.size = 512, .snapshot_count = 1, .snapshots = {4}, .restore = 5},
    };
    const struct disk_order good = {
        .size = 512, .snapshot_count = 1, .snapshots = {4}, .restore = 4};
    const struct vm_fixture *vm = *state;
    OWN(guest_setup) struct guest_setup *setup = setup_of(vm, vm->cust_public);
    OWN(bytes) struct bytes ephemeral = {0}, lasting = {0};
    struct guest_order guest;
    struct refusal refusal;

    assert_ok(request_make(vm, setup, &vm->by_customer, &ephemeral));
    guest = guest_of(&ephemeral);
    guest.disk = &good;
    assert_refused(order_pass(vm, &guest, &refusal), refusal, REFUSAL_ORDER);
    setup->disk_lasts = true;
    setup->disk_size = 512;
    assert_ok(request_make(vm, setup, &vm->by_customer, &lasting));
    guest = guest_of(&lasting);
    assert_refused(order_pass(vm, &guest, &refusal), refusal, REFUSAL_ORDER);
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        guest.disk = &wrong[i];
        assert_refused(order_pass(vm, &guest, &refusal), refusal, REFUSAL_MALFORMED);
    }
    guest.disk = &good;
    assert_ok(order_pass(vm, &guest, &refusal));
}

TEST(second_disks_come_beside_a_lasting_disk_each_once_and_in_a_slot_of_its_own)
{
    const struct disk_order disk = {.size = 512};
    const struct vm_fixture *vm = *state;
    OWN(guest_setup) struct guest_setup *setup = setup_of(vm, vm->cust_public);
    OWN(bytes) struct bytes ephemeral = {0}, lasting = {0};
    struct second_disk_orders good = {.count = 0}, wrong[8];
    struct guest_order guest;
    struct refusal refusal;

    for (uint8_t slot = 1; slot < DISK_SLOT_COUNT; slot++) {
        good.at[good.count++] =
            (struct second_disk_order){.id = {{slot}}, .name = "data", .slot = slot, .order = disk};
    }
    assert_ok(request_make(vm, setup, &vm->by_customer, &ephemeral));
    guest = guest_of(&ephemeral);
    guest.second_disks = good;
    assert_refused(order_pass(vm, &guest, &refusal), refusal, REFUSAL_MALFORMED);
    setup->disk_lasts = true;
    setup->disk_size = 512;
    assert_ok(request_make(vm, setup, &vm->by_customer, &lasting));
    guest.request = bytes_view(&lasting);
    guest.disk = &disk;
    assert_ok(order_pass(vm, &guest, &refusal));
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        wrong[i] = good;
    }
    wrong[0].at[0].slot = 0;
    wrong[1].at[6].slot = DISK_SLOT_COUNT;
    wrong[2].at[1].slot = 1;
    wrong[3].at[4].id = good.at[0].id;
    wrong[4].at[4].id = (struct digest){{0}};
    wrong[5].at[4].name[0] = '\0';
    wrong[6].at[4].name[1] = '/';
    wrong[7].at[4].order.size = 1000;
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        guest.second_disks = wrong[i];
        assert_refused(order_pass(vm, &guest, &refusal), refusal, REFUSAL_MALFORMED);
    }
}

TEST(a_node_takes_cpus_and_memory_from_the_order_within_the_limits_of_a_manifest)
{
    const struct vm_fixture *vm = *state;
    OWN(guest_setup) struct guest_setup *setup = setup_of(vm, vm->cust_public);
    OWN(bytes) struct bytes request = {0};
    struct guest_order guest;
    struct refusal refusal;

    assert_ok(request_make(vm, setup, &vm->by_customer, &request));
    guest = guest_of(&request);
    guest.vcpu_count = IMAGE_VCPU_COUNT_MAX + 1;
    assert_refused(order_pass(vm, &guest, &refusal), refusal, REFUSAL_MALFORMED);
    guest.vcpu_count = vm->manifest.vcpu_count + 1;
    guest.memory_size = vm->manifest.memory_size + 1;
    assert_refused(order_pass(vm, &guest, &refusal), refusal, REFUSAL_MALFORMED);
    guest.memory_size = vm->manifest.memory_size * 2;
    assert_ok(order_pass(vm, &guest, &refusal));
}

TEST(a_request_whose_first_owner_is_not_the_customer_is_refused)
{
    const struct vm_fixture *vm = *state;
    OWN(guest_setup) struct guest_setup *setup = setup_of(vm, vm->stranger_public);
    OWN(launch_request) struct launch_request request = {0};
    OWN(bytes) struct bytes bytes = {0};
    const struct launch_request_context context = {vm->scope, vm->customer, VM_NOW_S, 0};
    struct ticket ticket = {.secret.nonce = VIEW_OF_ARRAY(vm->nonce),
                            .cust_sign_size = P256_SPKI_SIZE,
                            .expiry_s = VM_TICKET_EXPIRY_S};
    struct refusal refusal;
    struct digest id;

    memcpy(ticket.cust_sign, public_key_spki(vm->cust_public).data, P256_SPKI_SIZE);
    assert_ok(request_make(vm, setup, &vm->by_customer, &bytes));
    assert_ok(launch_request_parse(bytes_view(&bytes), &request, NULL));
    assert_refused(launch_request_check(&request, &ticket, &context, &id, &refusal), refusal,
                   REFUSAL_NOT_AUTHORIZED);
}

TEST(a_setup_outside_its_limits_is_malformed)
{
    const struct vm_fixture *vm = *state;
    struct bytes bytes = {0};

    for (unsigned fault = 0; fault < 7; fault++) {
        OWN(guest_setup)
        struct guest_setup *setup = setup_of(vm, fault == 0 ? vm->peer_public : vm->cust_public);

        setup->owner_count = fault == 1 ? 0 : 2;
        setup->owners[1].key.size -= fault == 2;
        setup->image_key.size -= fault == 3;
        setup->networks[0][1] = fault == 4 ? ' ' : 'a';
        setup->allow[0] = fault == 5 ? 'T' : 't';
        setup->disk_size = fault == 6 ? UINT64_MAX : 0;
        assert_status(request_make(vm, setup, &vm->by_customer, &bytes), STATUS_MALFORMED);
    }
}

TEST(a_card_outside_its_limits_is_malformed)
{
    struct bytes bytes = {0};

    for (unsigned fault = 0; fault < 6; fault++) {
        struct guest_card card = {.network = "lan", .mac = {fault == 0 ? 3 : 2}};

        card.ip4.own = (struct ip_prefix){{.size = fault == 1 ? IP6_SIZE : IP4_SIZE}, 24};
        card.ip4.own.length = fault == 2 ? 33 : 24;
        card.dns_count = fault == 3;
        card.rate = fault == 4;
        card.mtu = fault == 5 ? CARD_MTU_MIN - 1 : 0;
        assert_status(guest_card_build(&card, &bytes), STATUS_MALFORMED);
    }
}

TEST(only_the_owners_get_the_key_and_only_of_that_vm)
{
    const struct vm_fixture *vm = *state;
    const struct private_key *owners[] = {vm->cust_sign, vm->peer_sign};
    const struct digest other = vm_other_digest(&vm->vm);
    OWN(guest_setup) struct guest_setup *setup = setup_of(vm, vm->cust_public);
    struct vm_secret secret = {0};
    struct refusal refusal;

    assert_refused(guest_setup_open(setup, &vm->scope, &vm->vm, vm->stranger, &secret, &refusal),
                   refusal, REFUSAL_NOT_AUTHORIZED);
    assert_refused(guest_setup_open(setup, &vm->scope, &other, vm->cust_sign, &secret, &refusal),
                   refusal, REFUSAL_TICKET);
    for (size_t i = 0; i < ARRAY_SIZE(owners); i++) {
        assert_ok(guest_setup_open(setup, &vm->scope, &vm->vm, owners[i], &secret, &refusal));
        assert_true(view_equal(secret.key, VIEW_OF_ARRAY(vm->key)));
        vm_secret_free(&secret);
    }
}

TEST(a_box_opens_for_its_key_kind_and_vm_alone)
{
    const struct vm_fixture *vm = *state;
    OWN(guest_setup) struct guest_setup *setup = setup_of(vm, vm->cust_public);
    const struct view key = VIEW_OF_ARRAY(vm->key), box = bytes_view(&setup->boot_data);
    const struct digest other = vm_other_digest(&vm->vm);
    OWN(bytes) struct bytes text = {0};

    assert_false(view_contains(box, "marked"));
    assert_status(vm_box_open(digest_view(&other), BOX_BOOT_DATA, &vm->vm, box, &text),
                  STATUS_UNTRUSTED);
    assert_status(vm_box_open(key, BOX_LAST_WORDS, &vm->vm, box, &text), STATUS_UNTRUSTED);
    assert_status(vm_box_open(key, BOX_BOOT_DATA, &other, box, &text), STATUS_UNTRUSTED);
    assert_status(vm_box_open(key, BOX_BOOT_DATA, &vm->vm, (struct view){0}, &text),
                  STATUS_MALFORMED);
    assert_ok(vm_box_open(key, BOX_BOOT_DATA, &vm->vm, box, &text));
    assert_true(view_equal(bytes_view(&text), view_string("marked boot data")));
}

TEST(two_vms_of_an_image_share_no_key_unless_they_are_of_guest_version_1)
{
    const struct vm_fixture *vm = *state;
    const struct view image_key = VIEW_OF_ARRAY(vm->key);
    OWN(secret) struct secret one = {0}, other = {0}, first = {0};

    assert_ok(vm_key_derive(image_key, view_string("one salt"), &one));
    assert_ok(vm_key_derive(image_key, view_string("another"), &other));
    assert_ok(vm_key_derive(image_key, (struct view){0}, &first));
    assert_false(view_equal(secret_view(&one), secret_view(&other)));
    assert_false(view_equal(secret_view(&one), image_key));
    assert_true(view_equal(secret_view(&first), image_key));
}

/* The peer has made the backup, whose launch request claims the customer as its first owner. */
static enum backup_reader customer_as_reader(const struct vm_fixture *vm,
                                             const struct signer *launcher)
{
    static const uint8_t nonce[AEAD_NONCE_SIZE];
    struct backup_description description = {.image = vm->image,
                                             .signer = public_key_spki(vm->peer_public)};
    OWN(guest_setup) struct guest_setup *setup = setup_of(vm, vm->cust_public);
    OWN(launch_request) struct launch_request request = {0};
    OWN(bytes) struct bytes bytes = {0}, box = {0};
    struct refusal refusal;

    assert_ok(request_make(vm, setup, launcher, &bytes));
    assert_ok(launch_request_parse(bytes_view(&bytes), &request, &refusal));
    assert_ok(backup_owners_seal(&request, (struct view){0}, &vm->scope, VIEW_OF_ARRAY(vm->key),
                                 &vm->image, nonce, &box));
    description.owners = bytes_view(&box);
    return backup_reader_of(&description, VIEW_OF_ARRAY(vm->key), public_key_spki(vm->cust_public),
                            description.name);
}

TEST(only_the_first_owners_signature_makes_the_signer_of_a_backup_an_owner)
{
    const struct vm_fixture *vm = *state;

    assert_int_equal(customer_as_reader(vm, &vm->by_peer), BACKUP_READER_STRANGER);
    assert_int_equal(customer_as_reader(vm, &vm->by_customer), BACKUP_READER_FIRST_OWNER);
}
