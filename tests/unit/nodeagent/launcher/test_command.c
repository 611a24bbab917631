/* QEMU's command line, what runs it, and what is seen of its guest. */
#include "tests/support/base/test.h"

#include "nodeagent/launcher/accelerator.h"
#include "nodeagent/launcher/guest_memory.h"
#include "nodeagent/launcher/sealed_file.h"
#include "nodeagent/launcher/witness.h"

#include "lib/base/text.h"
#include "lib/protocol/image/image_manifest.h"

#include <fcntl.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static bool has(const struct qemu_command *command, const char *first, const char *second)
{
    for (unsigned i = 0; i < command->count; i++) {
        if (strcmp(command->arguments[i], first) == 0 &&
            (!second ||
             (i + 1 < command->count && strcmp(command->arguments[i + 1], second) == 0))) {
            return true;
        }
    }
    return false;
}

TEST(every_command_confines_qemu_and_stops_its_cpus)
{
    const struct launcher_request starts[] = {
        {.machine = {.memory_mib = 64, .vcpus = 1}},
        {.machine = {.memory_mib = 64, .vcpus = 1}, .is_incoming = true},
        {.machine = {.memory_mib = 64,
                     .vcpus = 1,
                     .has_kernel = true,
                     .command_line = view_string("quiet")}},
    };

    for (unsigned i = 0; i < ARRAY_SIZE(starts); i++) {
        OWN(qemu_command) struct qemu_command command = {0};

        assert_ok(qemu_command_build("/usr/bin/qemu", ACCELERATOR_TCG, &starts[i], &command));
        assert_true(has(&command, "-sandbox",
                        "on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny"));
        assert_true(has(&command, "-S", NULL));
        assert_true(has(&command, "-nodefaults", NULL));
        assert_true(has(&command, "-no-user-config", NULL));
        assert_true(has(&command, "-no-reboot", NULL));
        assert_int_equal(has(&command, "-incoming", "defer"), starts[i].is_incoming);
        assert_int_equal(has(&command, "-kernel", "/proc/self/fd/7"), starts[i].machine.has_kernel);
        assert_null(command.arguments[command.count]);
    }
}

TEST(a_single_emulated_cpu_hands_its_requests_over_itself)
{
    static const struct {
        enum accelerator accelerator;
        uint16_t vcpus;
        bool expected;
    } cases[] = {
        {ACCELERATOR_TCG, 1, true}, {ACCELERATOR_TCG, 2, false}, {ACCELERATOR_KVM, 1, false}};

    for (unsigned i = 0; i < ARRAY_SIZE(cases); i++) {
        const struct launcher_request start = {
            .machine = {.memory_mib = 64, .vcpus = cases[i].vcpus}};
        OWN(qemu_command) struct qemu_command command = {0};

        assert_ok(qemu_command_build("/usr/bin/qemu", cases[i].accelerator, &start, &command));
        assert_int_equal(has(&command, "-global", "virtio-blk-pci.ioeventfd=off"),
                         cases[i].expected);
    }
}

TEST(a_guest_command_line_is_one_argument_whatever_it_says)
{
    const struct launcher_request start = {
        .machine = {.memory_mib = 64,
                    .vcpus = 1,
                    .has_kernel = true,
                    .command_line = view_string("a b -sandbox off,\"x\" -mon y")}};
    OWN(qemu_command) struct qemu_command command = {0};

    assert_ok(qemu_command_build("/usr/bin/qemu", ACCELERATOR_TCG, &start, &command));
    assert_true(has(&command, "-append", "a b -sandbox off,\"x\" -mon y"));
}

static const struct image_manifest manifest = {
    .kernel = {{{1}}, 100},
    .initrd = {{{2}}, 200},
    .command_line = "quiet",
    .vcpu_count = 2,
    .memory_size = 8192 * IMAGE_MEMORY_UNIT,
};
static const struct digest perimeter_id = {{3}};

static void assert_command(enum accelerator accelerator, const struct launcher_request *start,
                           const char *expected)
{
    OWN(qemu_command) struct qemu_command command = {0};
    OWN(writer) struct writer line = writer_new(4096);

    assert_ok(qemu_command_build("/usr/bin/qemu", accelerator, start, &command));
    for (unsigned i = 0; i < command.count; i++) {
        assert_null(strchr(command.arguments[i], ' '));
        writer_view(&line, view_string(command.arguments[i]));
        writer_u8(&line, ' ');
    }
    writer_u8(&line, 0);
    assert_ok(line.status);
    assert_string_equal((const char *)line.data, expected);
}

/* As 995389f made them, but for `-L`, which came later and which no guest sees. */
TEST(the_machine_of_the_first_release_keeps_its_command_line)
{
    struct launcher_request start = {
        .vm = {{0xab, 0xcd}}, .is_incoming = true, .machine = guest_machine_of(&manifest)};

    assert_command(
        ACCELERATOR_KVM, &start,
        "/usr/bin/qemu -name tccp-abcd0000 -nodefaults -no-user-config -L /firmware -display none "
        "-sandbox on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny "
        "-no-reboot -S -accel kvm -cpu host,migratable=on "
        "-machine pc-i440fx-7.2,memory-backend=ram,usb=off,vmport=off,dump-guest-core=off "
        "-m 8192M -object memory-backend-file,id=ram,size=8192M,mem-path=/proc/self/fd/5,share=on "
        "-smp 2,sockets=1,cores=2,threads=1 -chardev socket,id=qmp,fd=3 "
        "-mon chardev=qmp,mode=control -chardev socket,id=witness,fd=4 "
        "-mon chardev=witness,mode=control -chardev ringbuf,id=console,size=65536 "
        "-serial chardev:console -object rng-builtin,id=entropy "
        "-device virtio-rng-pci,rng=entropy,addr=0x4 -kernel /proc/self/fd/7 "
        "-initrd /proc/self/fd/8 -append quiet -incoming defer ");
    start.is_incoming = start.machine.has_kernel = false;
    assert_command(
        ACCELERATOR_TCG, &start,
        "/usr/bin/qemu -name tccp-abcd0000 -nodefaults -no-user-config -L /firmware -display none "
        "-sandbox on,obsolete=deny,elevateprivileges=deny,spawn=deny,resourcecontrol=deny "
        "-no-reboot -S -accel tcg -cpu max "
        "-machine pc-i440fx-7.2,memory-backend=ram,usb=off,vmport=off,dump-guest-core=off "
        "-m 8192M -object memory-backend-file,id=ram,size=8192M,mem-path=/proc/self/fd/5,share=on "
        "-smp 2,sockets=1,cores=2,threads=1 -chardev socket,id=qmp,fd=3 "
        "-mon chardev=qmp,mode=control -chardev socket,id=witness,fd=4 "
        "-mon chardev=witness,mode=control -chardev ringbuf,id=console,size=65536 "
        "-serial chardev:console -object rng-builtin,id=entropy "
        "-device virtio-rng-pci,rng=entropy,addr=0x4 ");
}

/* As 995389f computed it: with another digest no VM migrates to or from its nodes. */
static bool has_first_digest(const struct guest_board *board, const struct image_manifest *image)
{
    const struct digest digest = guest_machine_digest(board, image, &perimeter_id);
    char hex[HEX_SIZE(SHA256_SIZE)];

    hex_encode(digest_view(&digest), hex);
    return strcmp(hex, "08edcdfdeb2992c18b6f8518c3625b83135bc8d43e1d1aa86fe93fffdfe74ac3") == 0;
}

TEST(the_machine_of_the_first_release_keeps_its_digest)
{
    assert_true(has_first_digest(&guest_board, &manifest));
}

TEST(every_difference_of_a_machine_shows_in_its_digest)
{
    struct image_manifest others[] = {manifest, manifest, manifest, manifest, manifest};

    others[0].memory_size += IMAGE_MEMORY_UNIT;
    others[1].vcpu_count++;
    others[2].command_line[5] = ' ';
    others[3].kernel.digest.bytes[31]++;
    others[4].initrd.digest.bytes[31]++;
    for (unsigned i = 0; i < ARRAY_SIZE(others); i++) {
        assert_false(has_first_digest(&guest_board, &others[i]));
    }
}

TEST(what_a_guest_sees_of_its_board_shows_in_the_digest_and_no_more)
{
    struct guest_board board = guest_board;
    struct guest_device devices[] = {
        board.devices[0], board.devices[1], {.option = "-device", .value = "pvpanic"}};
    const char *firmware[] = {board.firmware[0], board.firmware[1], board.firmware[2]};
    const char **seen[] = {&board.type,         &board.options,     &board.cpu_with_kvm,
                           &board.cpu_emulated, &board.disk_driver, &board.disk_address,
                           &devices[0].option,  &devices[1].value,  &firmware[2]};

    board.devices = devices;
    board.firmware = firmware;
    for (unsigned i = 0; i < ARRAY_SIZE(seen); i++) {
        const char *before = *seen[i];

        *seen[i] = "other";
        assert_false(has_first_digest(&board, &manifest));
        *seen[i] = before;
    }
    devices[0].backend = "other";
    for (board.device_count = 0; board.device_count <= ARRAY_SIZE(devices); board.device_count++) {
        assert_int_equal(has_first_digest(&board, &manifest), board.device_count == 2);
    }
}

static const struct guest_card cards[GUEST_CARD_COUNT_MAX] = {
    {.mac = {2, 0, 1, 0, 0, 0xab}, .mtu = 9000}};

TEST(the_machine_of_the_first_release_keeps_its_configuration)
{
    const struct guest_machine machine = guest_machine_of(&manifest);
    const struct digest one = guest_machine_configuration(&machine, &manifest, &perimeter_id);
    const struct digest other = guest_machine_digest(&guest_board, &manifest, &perimeter_id);

    assert_true(digest_equal(&one, &other));
}

/* With another digest no VM migrates to or from the nodes of this release. */
TEST(the_machines_of_the_second_version_keep_their_configurations)
{
    struct guest_machine machine =
        guest_machine_with_setup(&manifest, GUEST_VERSION_SETUP, cards, 1);
    OWN(writer) struct writer all = writer_new(4096);
    char hex[HEX_SIZE(SHA256_SIZE)];
    struct digest digest;

    for (unsigned i = 0; i < FIRMWARE_COUNT * CPU_LEVEL_COUNT * BOARD_COUNT; i++) {
        machine.platform =
            (struct guest_platform){i % FIRMWARE_COUNT, i / FIRMWARE_COUNT % CPU_LEVEL_COUNT,
                                    i / FIRMWARE_COUNT / CPU_LEVEL_COUNT};
        if (guest_machine_is_served(&machine)) {
            digest = guest_machine_configuration(&machine, &manifest, &perimeter_id);
            writer_view(&all, digest_view(&digest));
        }
    }
    digest = sha256((struct view){all.data, all.size});
    hex_encode(digest_view(&digest), hex);
    assert_string_equal(hex, "0d2d608ff0cc4d2a8687abc0dd1984b83ea795e67c23922be05ff49246a6b853");
}

TEST(every_difference_of_a_setup_shows_in_its_configuration)
{
    struct guest_machine machines[12];
    struct digest digests[ARRAY_SIZE(machines)];

    for (unsigned i = 0; i < ARRAY_SIZE(machines); i++) {
        machines[i] = guest_machine_with_setup(&manifest, GUEST_VERSION_SETUP, cards, 2);
    }
    machines[1] = guest_machine_of(&manifest);
    machines[2].card_count = 0;
    machines[3].card_count = 1;
    machines[4].cards[1].mac[5]++;
    machines[5].cards[1].mtu = CARD_MTU_MIN;
    machines[6].platform.cpu = CPU_V2;
    machines[7].platform.firmware = FIRMWARE_UEFI;
    machines[8].platform.board = BOARD_Q35_7_2;
    machines[9].platform = (struct guest_platform){FIRMWARE_UEFI, CPU_HOST, BOARD_Q35_7_2};
    machines[11].version = GUEST_VERSION_DISPLAY;
    machines[10].platform = machines[9].platform;
    machines[10].platform.firmware = FIRMWARE_UEFI_SECURE_BOOT;
    for (unsigned i = 0; i < ARRAY_SIZE(machines); i++) {
        digests[i] = guest_machine_configuration(&machines[i], &manifest, &perimeter_id);
        for (unsigned before = 0; before < i; before++) {
            assert_false(digest_equal(&digests[i], &digests[before]));
        }
    }
}

TEST(a_token_port_needs_format_3_and_shows_in_the_configuration)
{
    struct guest_machine machine =
        guest_machine_with_setup(&manifest, GUEST_VERSION_LATEST, NULL, 0);
    const struct digest without = guest_machine_configuration(&machine, &manifest, &perimeter_id);
    struct digest with;

    machine.has_token_port = true;
    with = guest_machine_configuration(&machine, &manifest, &perimeter_id);
    assert_false(digest_equal(&with, &without));
    assert_true(guest_machine_is_served(&machine));
    machine.version = GUEST_VERSION_SETUP;
    assert_false(guest_machine_is_served(&machine));
}

TEST(the_largest_machine_has_a_command_that_confines_it)
{
    struct launcher_request start = {
        .is_incoming = true,
        .machine =
            guest_machine_with_setup(&manifest, GUEST_VERSION_LATEST, cards, ARRAY_SIZE(cards))};
    OWN(qemu_command) struct qemu_command command = {0};

    start.machine.vcpus = 1;
    start.machine.has_token_port = true;
    start.machine.platform =
        (struct guest_platform){FIRMWARE_UEFI_SECURE_BOOT, CPU_V4, BOARD_Q35_7_2};
    assert_ok(qemu_command_build("/usr/bin/qemu", ACCELERATOR_TCG, &start, &command));
    assert_true(has(&command, "-sandbox", NULL) && has(&command, "-S", NULL));
    assert_false(has(&command, "-no-reboot", NULL));
    assert_true(has(&command, "-global", "driver=cfi.pflash01,property=secure,value=on"));
    assert_true(has(&command, "-netdev", "tap,id=card7,fd=23"));
    assert_true(
        has(&command, "-device",
            "virtio-net-pci,netdev=card0,mac=02:00:01:00:00:ab,host_mtu=9000,addr=0x8,romfile="));
}

TEST(only_version_3_has_a_display_a_uuid_and_no_emulated_cx16)
{
    for (unsigned version = GUEST_VERSION_SETUP; version <= GUEST_VERSION_DISPLAY; version++) {
        const struct launcher_request start = {
            .vm = {{0xab, 0xcd, [6] = 0xff, [8] = 0xff, [15] = 1, [16] = 2}},
            .machine = guest_machine_with_setup(&manifest, version, NULL, 0)};
        const bool is_new = version == GUEST_VERSION_DISPLAY;
        OWN(qemu_command) struct qemu_command command = {0};

        assert_ok(qemu_command_build("/usr/bin/qemu", ACCELERATOR_TCG, &start, &command));
        assert_true(has(&command, "-display", "none"));
        assert_true(has(&command, "-cpu", is_new ? "max,-cx16" : "max"));
        assert_int_equal(has(&command, "-uuid", "abcd0000-0000-8f00-bf00-000000000001"), is_new);
        assert_int_equal(
            has(&command, "-device", "VGA,addr=0x2,vgamem_mb=4,romfile=vgabios-stdvga.bin"),
            is_new);
    }
}

TEST(uefi_variables_come_from_the_store_only_where_the_disk_lasts)
{
    struct launcher_request start = {
        .machine = guest_machine_with_setup(&manifest, GUEST_VERSION_SETUP, NULL, 0)};

    start.machine.platform.firmware = FIRMWARE_UEFI;
    for (unsigned has_disk = 0; has_disk <= 1; has_disk++) {
        OWN(qemu_command) struct qemu_command command = {0};

        start.has_disk = has_disk;
        assert_ok(qemu_command_build("/usr/bin/qemu", ACCELERATOR_TCG, &start, &command));
        assert_int_equal(has(&command, "-blockdev",
                             "driver=nbd,node-name=flash-variables,server.type=fd,server.str=12"),
                         has_disk);
        assert_int_equal(has(&command, "-add-fd", "fd=12,set=12"), !has_disk);
    }
}

TEST(a_processor_has_the_highest_level_of_which_it_lacks_nothing)
{
    static const struct {
        struct cpu_features features;
        enum cpu_level level;
    } processors[] = {
        {{0x0008e3fd, 0, 0x001, 0}, CPU_HOST},            /* Penryn */
        {{0x0098e3bd, 0, 0x001, 0}, CPU_V2},              /* Nehalem */
        {{0x1fbae3ff, 0, 0x001, 1}, CPU_V2_AES},          /* Sandy Bridge */
        {{0x7ffafbff, 0x000027ab, 0x021, 0}, CPU_V2_AES}, /* Haswell without xsaveopt */
        {{0x7ffafbff, 0x000027ab, 0x021, 1}, CPU_V3},     /* Haswell */
        {{0x7dfafbff, 0xd39ffffb, 0x121, 0xf}, CPU_V2},   /* Skylake-SP without AES */
        {{0x7ffafbff, 0xd39ffffb, 0x121, 0xf}, CPU_V4},   /* Skylake-SP */
    };

    for (unsigned i = 0; i < ARRAY_SIZE(processors); i++) {
        assert_int_equal(cpu_level_of(&processors[i].features), processors[i].level);
    }
}

TEST(kvm_is_chosen_only_where_everything_speaks_for_it)
{
    for (unsigned i = 0; i < 16; i++) {
        const struct accelerator_evidence evidence = {i & 1, i & 2, i & 4, i & 8};

        assert_int_equal(accelerator_decide(ACCELERATOR_AUTO, &evidence),
                         i == 5 ? ACCELERATOR_KVM : ACCELERATOR_TCG);
        assert_int_equal(accelerator_decide(ACCELERATOR_CHOOSE_TCG, &evidence), ACCELERATOR_TCG);
        assert_int_equal(accelerator_decide(ACCELERATOR_CHOOSE_KVM, &evidence), ACCELERATOR_KVM);
    }
}

TEST(a_guest_seen_to_run_is_seen_however_the_line_is_cut)
{
    static const char line[] =
        "{\"timestamp\": {\"seconds\": 1, \"microseconds\": 2}, \"event\": \"RESUME\"}\r\n";

    for (size_t cut = 0; cut < sizeof line - 1; cut++) {
        struct guest_witness witness = {0};
        unsigned seen = guest_witness_read(&witness, (struct view){(const uint8_t *)line, cut});

        seen += guest_witness_read(
            &witness, (struct view){(const uint8_t *)line + cut, sizeof line - 1 - cut});
        assert_int_equal(seen, 1);
    }
}

TEST(other_events_and_text_from_a_guest_are_not_a_guest_that_runs)
{
    struct guest_witness witness = {0};

    assert_int_equal(guest_witness_read(&witness, view_string("{\"event\": \"STOP\"}\r\n")), 0);
    assert_int_equal(
        guest_witness_read(&witness, view_string("{\"event\": \"X\", \"data\": \"\\\"event\\\": "
                                                 "\\\"RESUME\\\"\"}\r\n")),
        0);
    assert_int_equal(guest_witness_read(&witness, view_string("{\"event\": \"RESUMED\"}\r\n")), 0);
    assert_int_equal(guest_witness_read(&witness, view_string("{\"event\": \"RESUME\"}\r\n")), 1);
}

TEST(resets_are_counted_once_the_guest_has_run)
{
    struct guest_witness witness = {0};

    assert_int_equal(
        guest_witness_read(
            &witness,
            view_string("{\"event\": \"RESET\"}\r\n{\"event\": \"RESUME\"}\r\n{\"event\": \"RES")),
        1);
    assert_int_equal(witness.reset_count, 0);
    assert_int_equal(guest_witness_read(&witness, view_string("ET\"}\r\n")), 0);
    assert_int_equal(witness.reset_count, 1);
}

TEST(guest_memory_keeps_its_size_and_is_read_only_to_the_agent)
{
    int fd, readable;

    assert_ok(guest_memory_new(16, geteuid(), getegid(), &fd, &readable));
    assert_int_equal(ftruncate(fd, 4096), -1);
    assert_int_equal(ftruncate(fd, 32 << 20), -1);
    assert_int_equal(fcntl(fd, F_ADD_SEALS, F_SEAL_WRITE), -1);
    assert_true(mmap(NULL, 4096, PROT_READ | PROT_WRITE, MAP_SHARED, readable, 0) == MAP_FAILED);
    (void)close(readable);
    (void)close(fd);
}

TEST(a_memfd_that_can_still_change_is_not_sealed)
{
    int fd = memfd_create("test", MFD_ALLOW_SEALING), other = memfd_create("test", 0);

    assert_status(sealed_file_check(fd), STATUS_DENIED);
    assert_int_equal(fcntl(fd, F_ADD_SEALS, F_SEAL_WRITE | F_SEAL_SHRINK | F_SEAL_GROW), 0);
    assert_status(sealed_file_check(fd), STATUS_DENIED);
    assert_int_equal(fcntl(fd, F_ADD_SEALS, F_SEAL_SEAL), 0);
    assert_ok(sealed_file_check(fd));
    assert_status(sealed_file_check(other), STATUS_DENIED);
    assert_status(sealed_file_check(0), STATUS_DENIED);
    (void)close(fd);
    (void)close(other);
}
