/* Firmware, boards and processors with real QEMU, and guests of version 2 that migrate. */
#include "tests/support/vm/node_guest.h"
#include "tests/support/vm/node_pair.h"

#include "nodeagent/launcher/accelerator.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* Each test seals a disk of its own. */
static int each_open(void **state)
{
    return pair_group_open(state) || pair_open_nodes(state);
}

static int each_close(void **state)
{
    return pair_close(state) || pair_group_close(state);
}

TESTS_HAVE(.before_each = each_open, .after_each = each_close, .needs_root = true);

/* A disk that nothing but UEFI boots: systemd-boot, which nobody signed, and the demo guest. */
static const char uefi_disk[] =
    "printf 'linux /kernel\\ninitrd /initrd\\noptions %s\\n' \"$(cat $demo/cmdline)\" >demo.conf "
    "&& "
    "mformat -C -T 65536 -i disk :: && mmd -i disk EFI EFI/BOOT loader loader/entries && "
    "mcopy -i disk /usr/lib/systemd/boot/efi/systemd-bootx64.efi ::EFI/BOOT/BOOTX64.EFI && "
    "mcopy -i disk $demo/kernel $demo/initrd :: && mcopy -i disk demo.conf ::loader/entries && "
    "rm demo.conf";

/* mov dx, 0x3f8; mov al, '#'; out dx, al; cli; hlt */
static const char bios_disk[] = "printf '\\272\\370\\003\\260#\\356\\372\\364' >disk && "
                                "truncate -s 510 disk && printf '\\125\\252' >>disk && "
                                "truncate -s 1M disk";

static void disk_make(struct pair *pair, const char *script)
{
    char command[1200], path[100];

    (void)snprintf(command, sizeof command, "demo=$(realpath %s/guest/demo) && cd %s && %s",
                   getenv("TOP_BUILDDIR"), pair->files.folder, script);
    assert_int_equal(system(command), 0);
    (void)snprintf(path, sizeof path, "%s/disk", pair->files.folder);
    guest_files_seal(&pair->files, path);
    assert_int_equal(unlink(path), 0);
}

static struct node_vm *source_run(struct pair *pair, uint64_t generation,
                                  const struct guest_plan *plan)
{
    struct side *side = &pair->source;

    guest_files_renew_overlay(&pair->files);
    node_guest_start(&side->vm, &side->node, &pair->files, &pair_vm_id, generation, plan);
    side->has_vm = true;
    assert_ok(side_grant(side, generation));
    assert_ok(node_vm_run(&side->vm, NULL));
    return &side->vm;
}

static void source_end(struct pair *pair)
{
    struct side *side = &pair->source;

    side->node.notices = 0;
    assert_ok(node_ask(&side->node, LAUNCHER_DESTROY, &pair_vm_id));
    node_expect_gone(&side->node);
    node_vm_close(&side->vm);
    side->has_vm = false;
}

TEST(a_cpu_level_that_is_lacking_is_refused_by_its_name)
{
    struct pair *pair = *state;
    struct node *node = &pair->source.node;
    int fds[LAUNCHER_FDS_MAX], volume;
    struct launcher_request request = node_guest_request(
        &pair->files, &(struct guest_plan){.platform.cpu = CPU_V4}, fds, &volume);

    assert_refused(node_request(node, &request, fds), node->refusal, REFUSAL_LIMIT);
    assert_non_null(strstr(node->refusal.detail, "x86-64-v4"));
    (void)close(volume);
}

/* The launcher does not ask QEMU. */
TEST(qemu_emulates_the_levels_that_the_launcher_offers_and_ends_at_a_higher_one)
{
    for (enum cpu_level level = CPU_V2; level < CPU_LEVEL_COUNT; level++) {
        const struct guest_machine machine = {.version = GUEST_VERSION_SETUP,
                                              .platform.cpu = level};
        char command[600];

        (void)snprintf(command, sizeof command,
                       "echo quit | qemu-system-x86_64 -nodefaults -display none -S -accel tcg "
                       "-monitor stdio -cpu %s >/dev/null 2>&1",
                       guest_machine_board(&machine).cpu_emulated);
        assert_int_equal(system(command) == 0, level <= accelerator_cpu_level(ACCELERATOR_TCG));
    }
}

TEST(a_bios_boots_the_disk_on_either_board)
{
    struct pair *pair = *state;

    disk_make(pair, bios_disk);
    for (enum board_type board = 0; board < BOARD_COUNT; board++) {
        const struct guest_plan plan = {
            .version = GUEST_VERSION_LATEST, .platform.board = board, .boots_from_disk = true};

        (void)node_guest_expect(source_run(pair, 1 + board, &plan), "#");
        source_end(pair);
    }
}

TEST(a_disk_that_needs_uefi_boots)
{
    struct pair *pair = *state;
    const struct guest_plan plan = {.platform.firmware = FIRMWARE_UEFI, .boots_from_disk = true};

    disk_make(pair, uefi_disk);
    (void)node_guest_expect(source_run(pair, 1, &plan),
                            checks_all() ? "guest: set up as web" : "BdsDxe: starting Boot");
    source_end(pair);
}

LONG_TEST(secure_boot_refuses_a_loader_that_nobody_signed)
{
    struct pair *pair = *state;
    const struct guest_plan plan = {
        .platform = {FIRMWARE_UEFI_SECURE_BOOT, CPU_V2_AES, BOARD_Q35_7_2},
        .boots_from_disk = true};

    disk_make(pair, uefi_disk);
    (void)node_guest_expect(source_run(pair, 1, &plan), "Access Denied");
    /* The first is the disk. The next, which it tries at once, is its own shell. */
    assert_non_null(strstr(pair->source.vm.console, "BdsDxe: failed to load Boot0001"));
    assert_null(strstr(pair->source.vm.console, "BdsDxe: starting Boot0001"));
    source_end(pair);
}

/* The hardware clock can be behind from the boot on: QEMU starts it at a whole second, and UEFI
 * writes back a time that it has read earlier. A pause that it had missed would be far longer. */
enum { CLOCK_LAG_MAX_S = 3, PAUSE_MS = 7000 };

/* Its kernel's own clock stood still meanwhile. */
static void hardware_clock_is_right(struct node_vm *vm)
{
    const long before = time(NULL);
    const char *said;

    node_guest_type(vm, "echo clock$((1 + 1)) $(cat /sys/class/rtc/rtc0/since_epoch) ticks");
    said = node_guest_expect(vm, "clock2 ");
    (void)node_guest_expect(vm, "ticks");
    assert_in_range(strtol(said, NULL, 10), before - CLOCK_LAG_MAX_S, time(NULL) + 1);
}

static void migrate_and_reboot(struct pair *pair, struct guest_plan plan, const char *of_disk)
{
    struct side *to = &pair->destination;

    (void)node_guest_expect(source_run(pair, 1, &plan), "guest# ");
    plan.is_incoming = true;
    node_guest_start(&to->vm, &to->node, &pair->files, &pair_vm_id, 2, &plan);
    to->has_vm = true;
    pair->lifetime_ms = GUEST_PATIENCE_MS;
    pair_migrate(pair, pair_key, pair_key);
    loop_wait(&pair->loop, &pair->source.finished, GUEST_PATIENCE_MS);
    pair_wait(pair, to);
    assert_int_equal(to->outcome, MIGRATION_LOADED);
    /* Both are frozen: a pause that a clock has to show. */
    loop_run_for(&pair->loop, PAUSE_MS);
    assert_ok(side_grant(to, 3));
    assert_ok(node_vm_run(&to->vm, &pair->files.keys));
    hardware_clock_is_right(&to->vm);
    node_guest_command(&to->vm, "stop", NULL);
    loop_run_for(&pair->loop, PAUSE_MS);
    assert_ok(node_vm_run(&to->vm, NULL));
    hardware_clock_is_right(&to->vm);

    node_guest_type(&to->vm, "reboot -f");
    (void)node_guest_expect(&to->vm, of_disk);
    (void)node_guest_expect(&to->vm, "guest: set up as web");
    assert_ok(node_ask(&to->node, LAUNCHER_DESTROY, &pair_vm_id));
}

LONG_TEST(a_guest_that_migrated_has_the_right_hardware_clock_and_reboots)
{
    migrate_and_reboot(*state, (struct guest_plan){.platform.cpu = CPU_V2}, "guest: disk mounted");
}

LONG_TEST(a_guest_with_uefi_on_q35_migrates_and_reboots)
{
    const struct guest_plan plan = {.version = GUEST_VERSION_LATEST,
                                    .platform = {FIRMWARE_UEFI, CPU_V3, BOARD_Q35_7_2},
                                    .boots_from_disk = true};

    disk_make(*state, uefi_disk);
    migrate_and_reboot(*state, plan, "guest: ready");
}
