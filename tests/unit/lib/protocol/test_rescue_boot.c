/* What a node accepts as a rescue boot in a launch order, whatever the leader has put there. */
#include "tests/support/vm/vm.h"

#include <stdlib.h>

enum { START = 7 };

static const char passphrase[VM_PASSPHRASE_SIZE] = "of the rescue image";

static struct {
    struct vm_fixture *vm;
    struct image_manifest image;
    struct bytes request, boot;
    struct disk_order disk;
    struct guest_order guest;
    struct order_content content;
    struct launch_order order;
} world;

static struct bytes request_make(const struct vm_fixture *vm)
{
    const struct guest_secrets secrets = {.vm = vm->vm,
                                          .nonce = VIEW_OF_ARRAY(vm->nonce),
                                          .key = VIEW_OF_ARRAY(vm->key),
                                          .image_key = VIEW_OF_ARRAY(passphrase),
                                          .boot_data = view_string("boot data"),
                                          .owner_count = 1,
                                          .owners = {vm->cust_public}};
    OWN(guest_setup) struct guest_setup *setup = calloc(1, sizeof *setup);
    struct bytes request = {0};

    ASSERT(setup);
    *setup = (struct guest_setup){.allow = "none",
                                  .disk_size = world.disk.size,
                                  .disk_lasts = true,
                                  .machine.options = MACHINE_VTPM | MACHINE_WATCHDOG};
    assert_ok(
        guest_setup_seal(setup, &secrets, &vm->scope, &(struct guest_entropy){.envelopes = {{1}}}));
    assert_ok(launch_request_make(
        &(struct launch_request_content){"web", bytes_view(&vm->manifest_bytes),
                                         bytes_view(&vm->manifest_signature), view_string("ticket"),
                                         "/srv/images", setup},
        &vm->scope, &vm->by_customer, &request));
    return request;
}

static void boot_make(const struct digest *vm, uint64_t start_generation, const uint8_t *key)
{
    static const uint8_t nonce[AEAD_NONCE_SIZE] = {1};
    OWN(bytes) struct bytes manifest = {0};

    bytes_free(&world.boot);
    assert_ok(image_manifest_build(&world.image, &manifest));
    assert_ok(
        rescue_boot_make(&(struct rescue_boot_content){*vm, start_generation, bytes_view(&manifest),
                                                       "/srv/rescue", VIEW_OF_ARRAY(passphrase)},
                         (struct view){key, VM_KEY_SIZE}, nonce, &world.boot));
    world.guest.rescue = bytes_view(&world.boot);
}

static int set_up(void **state)
{
    struct vm_fixture *vm;

    memset(&world, 0, sizeof world);
    (void)vm_set_up(state);
    world.vm = vm = *state;
    world.image = (struct image_manifest){
        .disk = {sha256(view_string("rescue")), 1 << 20}, .vcpu_count = 8, .memory_size = 1 << 30};
    world.disk.size = 1 << 30;
    world.request = request_make(vm);
    world.guest = (struct guest_order){.request = bytes_view(&world.request),
                                       .allow = "none",
                                       .disk = &world.disk,
                                       .version = GUEST_VERSION_LATEST};
    world.content = (struct order_content){
        .header = {.vm = vm->vm,
                   .node = "n",
                   .node_size = 1,
                   .registration = 5,
                   .generation = START,
                   .image = vm->image,
                   .start_generation = START},
        .nonce = VIEW_OF_ARRAY(vm->nonce),
        .key = VIEW_OF_ARRAY(vm->key),
        .policy = bytes_view(&vm->policy_bytes),
        .image_manifest = bytes_view(&vm->manifest_bytes),
        .image_location = "/srv/images",
        .guest = &world.guest,
    };
    boot_make(&vm->vm, START, vm->key);
    return 0;
}

static int tear_down(void **state)
{
    launch_order_free(&world.order);
    bytes_free(&world.request);
    bytes_free(&world.boot);
    return vm_tear_down(state);
}

TESTS_HAVE(.before_each = set_up, .after_each = tear_down);

static enum status node_opens(struct refusal *refusal)
{
    const struct vm_fixture *vm = world.vm;
    const struct order_expectation expectation = {vm->scope, vm->tc_public, view_string("n"), 5};
    OWN(vm_secret) struct vm_secret secret = {0};
    OWN(bytes) struct bytes bytes = {0};
    struct launch_policy policy;

    launch_order_free(&world.order);
    assert_ok(launch_order_make(&world.content, &vm->scope, VIEW_OF_ARRAY(vm->tk_point), &vm->by_tc,
                                vm_entropy, &bytes));
    TRY(launch_order_check(bytes_view(&bytes), &expectation, &world.order, refusal));
    return launch_order_open(&world.order, &vm->scope, 0, vm->tk_kem, &secret, &policy, refusal);
}

static void assert_node_refuses(enum refusal_code expected)
{
    struct refusal refusal = {0};

    assert_refused(node_opens(&refusal), refusal, expected);
}

TEST(a_node_refuses_a_rescue_boot_of_another_key_vm_or_start)
{
    static const uint8_t other_key[VM_KEY_SIZE] = {1};
    const struct digest other_vm = vm_other_digest(&world.vm->vm);

    assert_no_changed_byte_passes(world.boot, node_opens(NULL));
    assert_ok(node_opens(NULL));
    boot_make(&world.vm->vm, START, other_key);
    assert_node_refuses(REFUSAL_NOT_AUTHORIZED);
    boot_make(&other_vm, START, world.vm->key);
    assert_node_refuses(REFUSAL_NOT_AUTHORIZED);
    boot_make(&world.vm->vm, START - 1, world.vm->key);
    assert_node_refuses(REFUSAL_NOT_AUTHORIZED);
}

TEST(a_node_refuses_a_rescue_boot_with_a_vtpm_or_from_a_migration)
{
    world.guest.vtpm_secret = view_string("sealed");
    assert_node_refuses(REFUSAL_ORDER);
    world.guest.vtpm_secret = (struct view){0};
    world.content.header.purpose = ORDER_MIGRATE;
    world.content.header.migration = 1;
    assert_node_refuses(REFUSAL_ORDER);
}

TEST(a_node_refuses_a_rescue_image_for_uefi_or_with_a_large_disk)
{
    struct refusal refusal;

    assert_ok(rescue_boot_check_image(&world.image, RESCUE_DISK_SIZE_MAX, &refusal));
    assert_refused(rescue_boot_check_image(&world.image, RESCUE_DISK_SIZE_MAX + 1, &refusal),
                   refusal, REFUSAL_MALFORMED);
    world.image.platform.firmware = FIRMWARE_UEFI;
    boot_make(&world.vm->vm, START, world.vm->key);
    assert_node_refuses(REFUSAL_MALFORMED);
}

TEST(a_rescue_boot_has_the_vms_size_and_disk_but_not_its_kernel_or_devices)
{
    OWN(secret) struct secret opened = {0};
    struct guest_machine machine;

    assert_ok(node_opens(NULL));
    machine = launch_order_machine(&world.order);
    assert_int_equal(machine.vcpus, world.vm->manifest.vcpu_count);
    assert_true(digest_equal(&world.order.manifest.disk.digest, &world.vm->manifest.disk.digest));
    assert_false(machine.has_kernel);
    assert_int_equal(machine.command_line.size, 0);
    assert_int_equal(machine.options, 0);
    assert_ok(rescue_boot_open(launch_order_rescue(&world.order), VIEW_OF_ARRAY(world.vm->key),
                               &world.vm->vm, START, &opened, NULL));
    assert_true(view_equal(secret_view(&opened), VIEW_OF_ARRAY(passphrase)));
}
