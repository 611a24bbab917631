/* Requests about second disks: which deeds are taken, and who is shown what. */
#include "tests/unit/tcd/admin/admin_world.h"

#include "lib/protocol/disk/second_disk.h"
#include "lib/protocol/image/image_manifest.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/state.h"

#include <stdio.h>

static const uint8_t box[DISK_KEY_BOX_SIZE] = {1};

/* The customer of world.vm is a user, and runs VM 1; its second key is the peer's. */
static int start_with_vm(void **state)
{
    struct command command;

    (void)start(state);
    command = fixture_command(&world.core, COMMAND_USER_ADDED);
    strcpy(command.user_added.name.text, "dave");
    command.user_added.role = USER_CUSTOMER;
    command.user_added.key = public_key_spki(world.vm->cust_public);
    fixture_must(&world.core, command);
    command = fixture_host(&world.core, 0);
    fixture_must(&world.core, command);
    command = fixture_guest_launch(&world.core, 1, 0);
    command.launch_authorized.customer = world.vm->customer;
    command.launch_authorized.guest.network_count = 0;
    command.launch_authorized.guest.traits.second_key = public_key_id(world.vm->peer_public);
    command.launch_authorized.guest.traits.disk_lasts = true;
    fixture_must(&world.core, command);
    fixture_bring_up(&world.core, 1);
    return 0;
}

TESTS_HAVE(.before_each = start_with_vm, .after_each = stop);

static const struct vm *web(void)
{
    return fixture_vm(&world.core, 1);
}

static struct bytes deed_by(const char *name, const struct private_key *maker,
                            const struct public_key *other)
{
    struct disk_deed_entropy entropy = {.envelopes = {{1}, {2}}};
    struct bytes deed;
    struct digest id;

    memcpy(entropy.salt, name, strlen(name));
    assert_ok(disk_deed_make(
        &(struct disk_deed_content){name, VIEW_OF_ARRAY(world.vm->key), maker, other, false},
        &world.vm->scope, &entropy, &deed, &id));
    return deed;
}

static const char *add_by(const char *name, const struct private_key *maker,
                          const struct public_key *other, size_t box_size)
{
    Tccp__VmDiskAdd message = TCCP__VM_DISK_ADD__INIT;
    OWN(bytes) struct bytes deed = deed_by(name, maker, other);

    message.vm = protobuf_data(digest_view(&web()->id));
    message.deed = protobuf_data(bytes_view(&deed));
    message.key_box = protobuf_data((struct view){box, box_size});
    message.size = FIXTURE_DISK_SIZE;
    return ask(world.vm->customer, admin_vm_disk_add,
               &(Tccp__AdminRequest){.vm_disk_add = &message});
}

static const struct disk *add(const char *name)
{
    assert_string_equal(add_by(name, world.vm->cust_sign, world.vm->peer_public, sizeof box),
                        "none");
    return registry_second_disk_by_name(world.core.registry, &world.vm->customer, name);
}

static void detach(const struct disk *second)
{
    Tccp__VmDiskDetach message = TCCP__VM_DISK_DETACH__INIT;

    message.vm = protobuf_data(digest_view(&web()->id));
    message.disk = protobuf_data(digest_view(&second->id));
    assert_string_equal(ask(world.vm->customer, admin_vm_disk_detach,
                            &(Tccp__AdminRequest){.vm_disk_detach = &message}),
                        "none");
}

static const Tccp__DisksReply *disks_of(struct digest caller, const char *word, struct view after)
{
    Tccp__DisksList message = TCCP__DISKS_LIST__INIT;

    message.word = protobuf_string(word);
    message.after = protobuf_data(after);
    (void)ask(caller, admin_disks_list, &(Tccp__AdminRequest){.disks_list = &message});
    return world.response->disks;
}
#define DISKS(caller, word) disks_of(caller, word, (struct view){0})

static Tccp__StatusReply counted(enum caller caller, struct digest key_id)
{
    const struct admin_session session = leader_session(&world.leader, caller, key_id);
    Tccp__StatusReply reply = TCCP__STATUS_REPLY__INIT;

    admin_second_disks_count(&(struct disk_survey){.session = &session}, &reply);
    return reply;
}

TEST(a_disk_is_added_only_by_a_deed_of_the_caller_for_just_the_vms_owners)
{
    const struct vm_fixture *keys = world.vm;

    assert_string_equal(add_by("data", keys->stranger, keys->peer_public, sizeof box),
                        "not-authorized");
    assert_string_equal(add_by("data", keys->cust_sign, keys->stranger_public, sizeof box),
                        "not-authorized");
    assert_string_equal(add_by("data", keys->cust_sign, NULL, sizeof box), "not-authorized");
    assert_string_equal(add_by("data", keys->cust_sign, keys->peer_public, sizeof box - 1),
                        "malformed");
    assert_int_equal(vm_data_disk_count(web()), 0);
    assert_ptr_equal(add("data")->vm, web());
}

TEST(an_id_that_is_no_second_disks_never_means_the_first)
{
    const struct digest zeroes = {{0}}, unknown = {{1}};
    Tccp__VmDiskResize message = TCCP__VM_DISK_RESIZE__INIT;
    Tccp__AdminRequest request = {.vm_disk_resize = &message};

    message.vm = protobuf_data(digest_view(&web()->id));
    message.size = 2 * FIXTURE_DISK_SIZE;
    message.disk = protobuf_data(digest_view(&zeroes));
    assert_string_equal(ask(world.vm->customer, admin_vm_disk_resize, &request), "malformed");
    message.disk = protobuf_data(view_string("short"));
    assert_string_equal(ask(world.vm->customer, admin_vm_disk_resize, &request), "malformed");
    message.disk = protobuf_data(digest_view(&unknown));
    assert_string_equal(ask(world.vm->customer, admin_vm_disk_resize, &request), "not-found");
    assert_int_equal(web()->disk.size, FIXTURE_DISK_SIZE);
}

TEST(a_deed_is_shown_to_owners_only_and_a_place_to_no_customer)
{
    const struct digest operator_key = fixture_key_id(FIXTURE_OPERATOR);
    const Tccp__LastingDisk *disk;

    (void)add("data");
    disk = DISKS(world.vm->customer, "data")->disks[0];
    assert_true(disk->deed.len > 0 && !*disk->node && strcmp(disk->vm_name, "vm-1") == 0);
    disk = DISKS(operator_key, "data")->disks[0];
    assert_true(disk->deed.len == 0 && strcmp(disk->node, "node-0") == 0);
    assert_int_equal(DISKS(fixture_key_id(FIXTURE_BOB), "data")->n_disks, 0);
    assert_int_equal(counted(CALLER_CUSTOMER, fixture_key_id(FIXTURE_BOB)).second_disks_attached,
                     0);
    assert_int_equal(counted(CALLER_CUSTOMER, world.vm->customer).second_disks_attached, 1);
}

TEST(a_vm_is_listed_with_its_disks_and_names_the_one_that_matters)
{
    const Tccp__VmStatus *vm;
    struct command failed;

    (void)add("data");
    vm = LIST(FIXTURE_OPERATOR, "", false)->vms[0];
    assert_true(vm->n_second_disks == 1 && !vm->second_disks[0]->state);
    assert_string_equal(vm->disk_condition, "attaching");
    failed = fixture_vm_command(&world.core, COMMAND_VM_STOPPED, 1);
    failed.vm.cause = STOP_FAILED;
    strcpy(failed.vm.detail, "its disk data: disk-missing: no folder");
    fixture_must(&world.core, failed);
    vm = LIST(FIXTURE_OPERATOR, "vm-1", false)->vms[0];
    assert_string_equal(vm->disk_name, "data");
    assert_string_equal(vm->disk_condition, "disk-missing");
    assert_string_equal(vm->second_disks[0]->condition, "disk-missing");
    assert_true(!*vm->disk->condition && vm->disk->id.len == 0);
}

static const char *detach_within(uint64_t grace_ms)
{
    Tccp__VmDiskDetach message = TCCP__VM_DISK_DETACH__INIT;

    message.vm = protobuf_data(digest_view(&web()->id));
    message.disk = protobuf_data(digest_view(&web()->disks[1]->id));
    message.grace_ms = grace_ms;
    return ask(world.vm->customer, admin_vm_disk_detach,
               &(Tccp__AdminRequest){.vm_disk_detach = &message});
}

TEST(only_a_client_that_will_wait_begins_a_detach_from_a_running_vm)
{
    struct command opened = fixture_vm_command(&world.core, COMMAND_DISKS_OPENED, 1);
    const struct disk *disk = add("data");

    opened.vm.disk_id = disk->id;
    opened.vm.disk_generation = disk->generation;
    fixture_must(&world.core, opened);
    fixture_upgrade(&world.core, 0);
    assert_string_equal(detach_within(0), "wrong-state");
    assert_string_equal(detach_within(DETACH_GRACE_MAX_MS + 1), "malformed");
    assert_string_equal(detach_within(1000), "none");
    assert_string_equal(LIST(FIXTURE_OPERATOR, "", false)->vms[0]->disk_condition, "detaching");
}

TEST(a_removed_disk_is_listed_and_counted_until_it_is_erased)
{
    Tccp__DiskRemove message = TCCP__DISK_REMOVE__INIT;
    Tccp__AdminRequest request = {.disk_remove = &message};
    const struct digest operator_key = fixture_key_id(FIXTURE_OPERATOR);
    const struct disk *second;

    second = add("data");
    detach(second);
    assert_int_equal(counted(CALLER_OPERATOR, operator_key).second_disks_detached, 1);
    message.disk = protobuf_data(digest_view(&second->id));
    assert_string_equal(ask(operator_key, admin_disk_remove, &request), "not-authorized");
    assert_string_equal(ask(world.vm->customer, admin_disk_remove, &request), "none");
    assert_string_equal(DISKS(world.vm->customer, "")->disks[0]->condition, "erasing");
    assert_int_equal(counted(CALLER_OPERATOR, operator_key).second_disks_not_erased, 0);
    fixture_expire(&world.core, 0);
    assert_int_equal(counted(CALLER_OPERATOR, operator_key).second_disks_not_erased, 1);
}

TEST(many_disks_come_in_several_answers)
{
    enum { COUNT = 260 };
    const Tccp__DisksReply *reply;
    struct digest last;
    size_t count;

    for (unsigned i = 0; i < COUNT; i++) {
        char name[16];

        (void)snprintf(name, sizeof name, "disk-%u", i);
        detach(add(name));
    }
    reply = DISKS(world.vm->customer, "");
    count = reply->n_disks;
    assert_true(reply->has_more);
    assert_ok(digest_of_view(protobuf_view(reply->disks[count - 1]->id), &last));
    reply = disks_of(world.vm->customer, "", digest_view(&last));
    assert_true(!reply->has_more && count + reply->n_disks == COUNT);
}

TEST(a_client_that_knows_no_second_disks_exports_no_vm_that_has_some)
{
    Tccp__VmExport message = TCCP__VM_EXPORT__INIT;
    Tccp__AdminRequest request = {.vm_export = &message};

    (void)add("data");
    message.vm = protobuf_data(digest_view(&web()->id));
    message.number = 1;
    assert_string_equal(ask(world.vm->customer, admin_vm_export, &request), "version");
    message.knows_second_disks = true;
    assert_string_equal(ask(world.vm->customer, admin_vm_export, &request), "not-found");
}

/* --- backups --- */

TEST(snapshots_of_several_disks_need_their_level_and_whole_ids)
{
    const struct disk *data = add("data");
    Tccp__VmSnapshotsCreate message = TCCP__VM_SNAPSHOTS_CREATE__INIT;
    Tccp__AdminRequest request = {.vm_snapshots_create = &message};
    ProtobufCBinaryData ids[SECOND_DISK_COUNT_MAX + 1];

    fixture_must(&world.core, fixture_vm_command(&world.core, COMMAND_VM_STOPPED, 1));
    for (size_t i = 0; i < ARRAY_SIZE(ids); i++) {
        ids[i] = protobuf_data(digest_view(&data->id));
    }
    message.vm = protobuf_data(digest_view(&web()->id));
    message.name = protobuf_string("a");
    message.second_disks = ids;
    message.n_second_disks = ARRAY_SIZE(ids);
    assert_string_equal(ask(world.vm->customer, admin_vm_snapshots_create, &request), "malformed");
    message.n_second_disks = 2;
    ids[1].len--;
    assert_string_equal(ask(world.vm->customer, admin_vm_snapshots_create, &request), "malformed");
    message.n_second_disks = 1;
    world.core.registry->level = LEVEL_SECOND_DISKS;
    assert_string_equal(ask(world.vm->customer, admin_vm_snapshots_create, &request), "level");
    world.core.registry->level = LEVEL_LATEST;
    assert_string_equal(ask(world.vm->customer, admin_vm_snapshots_create, &request), "none");
    assert_true(snapshot_wanted(&web()->disk) && snapshot_wanted(data));
}

/* Of VM 2, whose image has the second disk "data". */
struct import {
    struct bytes deed;
    Tccp__LaunchDisk disk;
    size_t count; /* how often the request has that */
    struct command command;
};

static void import_free(struct import *import)
{
    bytes_free(&import->deed);
}
DEFINE_OWN_VALUE(import, import_free)

static struct import import_of(const char *name, const struct private_key *maker)
{
    struct import import = {deed_by(name, maker, NULL), TCCP__LAUNCH_DISK__INIT, 1,
                            fixture_lasting_launch(&world.core, 2, 0)};

    import.disk.deed = protobuf_data(bytes_view(&import.deed));
    import.disk.key_box = protobuf_data(VIEW_OF_ARRAY(box));
    import.disk.origin = protobuf_data(view_string("origin"));
    import.command.launch_authorized.customer = world.vm->customer;
    import.command.actor = world.vm->customer;
    return import;
}

static const char *import_take(struct import *import)
{
    const struct image_manifest manifest = {
        .second_disk_count = 1, .second_disks = {{.name = "data", .size = 3 * FIXTURE_DISK_SIZE}}};
    struct admin_session session =
        leader_session(&world.leader, CALLER_CUSTOMER, world.vm->customer);
    Tccp__VmLaunch message = {.n_second_disks = import->count,
                              .second_disks = (Tccp__LaunchDisk *[]){&import->disk, &import->disk}};
    struct refusal refusal = {.code = REFUSAL_NONE};

    import->command.launch_authorized.disk_count = 0;
    (void)!admin_launch_disks(
        &(struct admin_call){.session = &session,
                             .request = &(Tccp__AdminRequest){.vm_launch = &message}},
        &manifest, &import->command, &refusal);
    return refusal_name(refusal.code);
}

TEST(a_launch_makes_only_disks_of_its_image_and_by_deeds_of_its_customer)
{
    OWN(import) struct import good = import_of("data", world.vm->cust_sign);
    OWN(import) struct import unnamed = import_of("logs", world.vm->cust_sign);
    OWN(import) struct import strange = import_of("data", world.vm->stranger);
    struct import wrong[] = {good, good, good, good, good, good};

    assert_string_equal(import_take(&unnamed), "malformed");
    assert_string_equal(import_take(&strange), "not-authorized");
    wrong[0].count = 2;
    wrong[1].disk.key_box.len--;
    wrong[2].disk.origin.len = 0;
    wrong[3].disk.origin.len = DISK_ORIGIN_SIZE_MAX + 1;
    wrong[4].command.launch_authorized.guest.traits.disk_lasts = false;
    wrong[5].command.launch_authorized.guest.allow.text[0] = '\0';
    for (size_t i = 0; i < ARRAY_SIZE(wrong); i++) {
        assert_string_equal(import_take(&wrong[i]), "malformed");
    }
    assert_string_equal(import_take(&good), "none");
    assert_int_equal(good.command.launch_authorized.disks[0].size, 3 * FIXTURE_DISK_SIZE);
    good.count = 0;
    world.core.registry->level = LEVEL_SECOND_DISKS;
    assert_string_equal(import_take(&good), "level");
}

TEST(an_origin_is_shown_to_owners_only_and_attached_by_no_client_that_would_overlook_it)
{
    OWN(import) struct import import = import_of("data", world.vm->cust_sign);
    const struct digest operator_key = fixture_key_id(FIXTURE_OPERATOR);
    Tccp__VmDiskAttach message = TCCP__VM_DISK_ATTACH__INIT;
    Tccp__AdminRequest request = {.vm_disk_attach = &message};

    assert_string_equal(import_take(&import), "none");
    fixture_must(&world.core, import.command);
    assert_int_equal(DISKS(world.vm->customer, "data")->disks[0]->origin.len, strlen("origin"));
    assert_int_equal(DISKS(operator_key, "data")->disks[0]->origin.len, 0);
    assert_true(DISKS(operator_key, "data")->disks[0]->has_origin);
    fixture_delete(&world.core, 2);
    message.vm = protobuf_data(digest_view(&web()->id));
    message.disk = protobuf_data(digest_view(&import.command.launch_authorized.disks[0].id));
    message.key_box = protobuf_data(VIEW_OF_ARRAY(box));
    assert_string_equal(ask(world.vm->customer, admin_vm_disk_attach, &request), "version");
    message.knows_origins = true;
    assert_string_equal(ask(world.vm->customer, admin_vm_disk_attach, &request), "none");
}
