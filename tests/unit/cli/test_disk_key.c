/* Which second disks an owner's client gives to a VM, whatever the coordinator lists. */
#include "lib/client/disk/disk_key.h"

#include "lib/base/protobuf.h"
#include "lib/client/vm/owner_draft.h"

#include "tests/support/vm/vm.h"

TESTS_HAVE(.before_all = vm_set_up, .after_all = vm_tear_down);

/* It owns nothing, and points into the fixture. */
struct held_vm {
    struct owned_vm owned;
    struct guest_setup setup;
};

/* As the first of these keys has it; the second may be NULL. */
static const struct owned_vm *vm_of(const struct vm_fixture *fixture,
                                    const struct private_key *caller,
                                    const struct private_key *other, struct held_vm *room)
{
    const struct private_key *owners[] = {caller, other};

    *room = (struct held_vm){.owned = {.id = fixture->vm,
                                       .name = "web",
                                       .request.guest = &room->setup,
                                       .secret.key = VIEW_OF_ARRAY(fixture->key),
                                       .scope = fixture->scope,
                                       .owner = caller},
                             .setup.owner_count = other ? 2 : 1};
    for (unsigned i = 0; i < room->setup.owner_count; i++) {
        const ProtobufCBinaryData key = protobuf_data(private_key_spki(owners[i]));

        room->setup.owners[i].key = (struct bytes){key.data, key.len};
    }
    room->owned.owners = owner_list_of_launch(&fixture->vm, &room->setup);
    return &room->owned;
}

static Tccp__LastingDisk listed(const struct disk_key *key)
{
    Tccp__LastingDisk disk = TCCP__LASTING_DISK__INIT;

    disk.id = protobuf_data(digest_view(&key->id));
    disk.name = protobuf_string(key->name);
    disk.deed = protobuf_data(bytes_view(&key->deed));
    return disk;
}

static const char *refusal_for(const struct owned_vm *vm, Tccp__LastingDisk disk)
{
    OWN(disk_key) struct disk_key key = {0};
    struct refusal refusal = {0};

    assert_status(disk_key_open(vm, &disk, &key, &refusal), STATUS_REFUSED);
    return refusal_name(refusal.code);
}

TEST(a_disk_whose_key_somebody_else_has_chosen_is_given_to_no_vm)
{
    const struct vm_fixture *fixture = *state;
    OWN(disk_key) struct disk_key made = {0};
    struct held_vm room;

    assert_ok(
        disk_key_make(vm_of(fixture, fixture->stranger, fixture->cust_sign, &room), "data", &made));
    assert_string_equal(
        refusal_for(vm_of(fixture, fixture->cust_sign, fixture->peer_sign, &room), listed(&made)),
        "not-authorized");
}

TEST(a_strangers_vm_gets_no_disk_by_naming_its_owner_as_the_second_key)
{
    const struct vm_fixture *fixture = *state;
    OWN(disk_key) struct disk_key made = {0};
    struct held_vm room;

    assert_ok(disk_key_make(vm_of(fixture, fixture->cust_sign, NULL, &room), "data", &made));
    (void)vm_of(fixture, fixture->stranger, fixture->cust_sign, &room);
    room.owned.owner = fixture->cust_sign;
    assert_string_equal(refusal_for(&room.owned, listed(&made)), "not-authorized");
}

TEST(a_deed_serves_no_other_name_or_id)
{
    const struct vm_fixture *fixture = *state;
    OWN(disk_key) struct disk_key made = {0};
    struct held_vm room;
    const struct owned_vm *vm = vm_of(fixture, fixture->cust_sign, NULL, &room);
    Tccp__LastingDisk disk;

    assert_ok(disk_key_make(vm, "data", &made));
    disk = listed(&made);
    disk.name = protobuf_string("logs");
    assert_string_equal(refusal_for(vm, disk), refusal_name(REFUSAL_PROOF));
    disk = listed(&made);
    disk.id = protobuf_data(digest_view(&fixture->vm));
    assert_string_equal(refusal_for(vm, disk), refusal_name(REFUSAL_PROOF));
}

TEST(the_other_owner_hands_the_same_key_to_the_vms_node)
{
    const struct vm_fixture *fixture = *state;
    OWN(disk_key) struct disk_key made = {0}, opened = {0};
    OWN(secret) struct secret box_key = {0}, key = {0};
    OWN(bytes) struct bytes box = {0};
    struct refusal refusal;
    struct held_vm room;
    Tccp__LastingDisk disk;

    assert_ok(disk_key_make(vm_of(fixture, fixture->cust_sign, fixture->peer_sign, &room), "data",
                            &made));
    disk = listed(&made);
    assert_ok(disk_key_open(vm_of(fixture, fixture->peer_sign, fixture->cust_sign, &room), &disk,
                            &opened, &refusal));
    assert_true(digest_is_zero(&opened.stranger));
    assert_ok(disk_key_box(&opened, &room.owned, &box));
    assert_ok(vm_box_key(VIEW_OF_ARRAY(fixture->key), BOX_DISK_KEY, &fixture->vm, &box_key));
    assert_ok(disk_key_box_open(secret_view(&box_key), &made.id, "data", (struct view){0},
                                bytes_view(&box), &key));
    assert_true(view_equal(secret_view(&key), secret_view(&made.key)));
}

TEST(an_owner_of_the_disk_who_does_not_own_the_vm_is_named)
{
    const struct vm_fixture *fixture = *state;
    const struct digest peer = public_key_id(fixture->peer_public);
    OWN(disk_key) struct disk_key made = {0}, opened = {0};
    struct refusal refusal;
    struct held_vm room;
    Tccp__LastingDisk disk;

    assert_ok(disk_key_make(vm_of(fixture, fixture->cust_sign, fixture->peer_sign, &room), "data",
                            &made));
    disk = listed(&made);
    assert_ok(
        disk_key_open(vm_of(fixture, fixture->cust_sign, NULL, &room), &disk, &opened, &refusal));
    assert_true(digest_equal(&opened.stranger, &peer));
}

TEST(a_maker_who_has_left_the_disks_owner_list_is_named)
{
    const struct vm_fixture *fixture = *state;
    const struct view maker = private_key_spki(fixture->stranger);
    const struct digest maker_id = sha256(maker);
    OWN(disk_key) struct disk_key made = {0}, opened = {0};
    OWN(bytes) struct bytes list = {0};
    Tccp__VmStatus status = TCCP__VM_STATUS__INIT;
    struct owner_list initial;
    struct owner_draft draft;
    struct refusal refusal;
    struct held_vm room;
    Tccp__LastingDisk disk;

    assert_ok(disk_key_make(vm_of(fixture, fixture->stranger, NULL, &room), "data", &made));
    initial = owner_list_initial(&made.id, maker, (struct view){0});
    draft = owner_draft_begin(&initial, (struct view){0}, 0, secret_view(&made.key));
    owner_draft_replace(&draft, &maker_id, private_key_spki(fixture->cust_sign));
    assert_ok(owner_draft_sign(&draft, &fixture->scope.perimeter_id, fixture->stranger, &list));
    disk = listed(&made);
    disk.owner_list = protobuf_data(bytes_view(&list));
    (void)vm_of(fixture, fixture->cust_sign, NULL, &room);
    room.owned.status = &status;
    assert_ok(disk_key_open(&room.owned, &disk, &opened, &refusal));
    assert_true(digest_equal(&opened.stranger, &maker_id));
}

/* Only the size of the service's key counts here. */
static void share_set(struct held_vm *room, bool has_share)
{
    room->setup.share.service = has_share ? room->setup.owners[0].key : (struct bytes){0};
}

TEST(a_disk_goes_only_to_vms_that_are_like_its_first_one_in_having_a_share)
{
    const struct vm_fixture *fixture = *state;

    for (unsigned both = 0; both < 4; both++) {
        const bool first_has = both & 1, next_has = both & 2;
        OWN(disk_key) struct disk_key made = {0}, opened = {0};
        struct held_vm room;
        const struct owned_vm *vm = vm_of(fixture, fixture->cust_sign, NULL, &room);
        Tccp__LastingDisk disk;

        share_set(&room, first_has);
        assert_ok(disk_key_make(vm, "data", &made));
        /* Earlier releases accept only format 1, which follows the document's size. */
        assert_int_equal(made.deed.data[2], first_has ? 2 : 1);
        disk = listed(&made);
        share_set(&room, next_has);
        assert_ok(disk_key_open(vm, &disk, &opened, NULL));
        assert_status(disk_key_check_share(&opened, vm, NULL),
                      first_has == next_has ? STATUS_OK : STATUS_REFUSED);
    }
}

TEST(a_vm_with_a_share_gets_no_disk_that_the_coordinator_has_made)
{
    const struct vm_fixture *fixture = *state;
    const Tccp__VmStatus status = TCCP__VM_STATUS__INIT;
    OWN(disk_key) struct disk_key made = {0}, opened = {0};
    struct held_vm room;
    const struct owned_vm *vm = vm_of(fixture, fixture->stranger, fixture->cust_sign, &room);
    Tccp__LastingDisk disk;

    share_set(&room, true);
    assert_ok(disk_key_make(vm, "data", &made));
    disk = listed(&made);
    vm = vm_of(fixture, fixture->cust_sign, NULL, &room);
    share_set(&room, true);
    /* With an owner list, the coordinator's word on the first owner lets the disk open. */
    room.owned.owners.table.number = 1;
    room.owned.status = &status;
    assert_ok(disk_key_open(vm, &disk, &opened, NULL));
    assert_status(disk_key_check_share(&opened, vm, NULL), STATUS_REFUSED);
}

TEST(a_vm_that_the_coordinator_has_made_up_gets_neither_a_disk_nor_its_owners_in)
{
    const struct vm_fixture *fixture = *state;
    const Tccp__VmStatus status = TCCP__VM_STATUS__INIT;
    OWN(disk_key) struct disk_key made = {0}, opened = {0};
    struct held_vm room;
    const struct owned_vm *vm = vm_of(fixture, fixture->cust_sign, NULL, &room);
    const struct digest stranger = sha256(private_key_spki(fixture->stranger));
    Tccp__LastingDisk disk;

    share_set(&room, true);
    assert_ok(disk_key_make(vm, "data", &made));
    disk = listed(&made);
    vm = vm_of(fixture, fixture->stranger, fixture->cust_sign, &room);
    share_set(&room, true);
    room.owned.owner = fixture->cust_sign;
    room.owned.owners.table.number = 1;
    room.owned.status = &status;
    assert_ok(disk_key_open(vm, &disk, &opened, NULL));
    assert_status(disk_key_check_launcher(&opened, vm, NULL), STATUS_REFUSED);
    assert_false(disk_key_may_follow_owners(&opened, vm));

    /* A launcher who has left still knows K_VM, but gets nothing from a change of owners. */
    assert_true(owner_table_set(&room.owned.owners.table, &stranger, OWNER_NONE));
    assert_status(disk_key_check_launcher(&opened, vm, NULL), STATUS_REFUSED);
    assert_true(disk_key_may_follow_owners(&opened, vm));

    vm = vm_of(fixture, fixture->cust_sign, fixture->peer_sign, &room);
    assert_ok(disk_key_check_launcher(&opened, vm, NULL));
    assert_true(disk_key_may_follow_owners(&opened, vm));
}
