/* Which drives a closed host uses and overwrites, with files as the drives. The kernel's half of a
 * mirror is tested in tests/hosts/closed_hardware.bats. */
#include "appliance/init/drive_set.h"
#include "appliance/init/kernel_message.h"
#include "lib/base/descriptor.h"
#include "tests/support/base/test.h"

#include <ftw.h>
#include <limits.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#define LABEL view_string("label")

static const uint8_t slot_guid[DRIVE_GUID_SIZE] = {1};

struct test_machine {
    char root[32];
    struct drive_set set;
};

static int entry_remove(const char *path, UNUSED const struct stat *about, UNUSED int type,
                        UNUSED struct FTW *place)
{
    return remove(path);
}

static void set_close(struct drive_set *set)
{
    if (set->root) {
        fd_close_all((int[]){set->drives[0].fd, set->drives[1].fd, set->devices}, 3);
    }
    *set = (struct drive_set){0};
}

static void test_machine_free(struct test_machine *machine)
{
    set_close(&machine->set);
    (void)nftw(machine->root, entry_remove, 4, FTW_DEPTH | FTW_PHYS);
}
DEFINE_OWN_VALUE(test_machine, test_machine_free)

static struct test_machine machine_new(void)
{
    struct test_machine machine = {.root = "/tmp/tccp-drives-XXXXXX"};

    assert_non_null(mkdtemp(machine.root));
    return machine;
}

/* Opens ROOT/DIRECTORY/DRIVE[/NAME], and creates it if necessary. */
static int file_open(const struct test_machine *machine, const char *directory, const char *drive,
                     const char *name)
{
    char path[PATH_MAX];

    (void)snprintf(path, sizeof path, "%s/%s/%s%s%s", machine->root, directory, drive,
                   *name ? "/" : "", name);
    for (char *at = path + 1; (at = strchr(at, '/')); *at++ = '/') {
        *at = '\0';
        (void)mkdir(path, 0700);
    }
    return open(path, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
}

static void attribute_write(const struct test_machine *machine, const char *drive, const char *name,
                            const char *text)
{
    OWN(fd) int file = file_open(machine, "sys/block", drive, name);

    assert_true(dprintf(file, "%s\n", text) > 0);
}

/* A drive's name is a digit, and is also its serial number. Without a mark, the drive is blank. */
static void plug(const struct test_machine *machine, const char *name,
                 const struct drive_mark *mark)
{
    OWN(fd) int drive = file_open(machine, "dev", name, "");
    OWN(writer) struct writer content = writer_new(64);

    attribute_write(machine, name, "size", "2097152");
    attribute_write(machine, name, "queue/logical_block_size", "512");
    attribute_write(machine, name, "diskseq", name);
    attribute_write(machine, name, "device/serial", name);
    assert_int_equal(ftruncate(drive, DRIVE_SIZE_MIN), 0);
    if (mark) {
        drive_mark_write(mark, &content);
        assert_ok(drive_record_write(drive, DRIVE_RECORD_SLOTS,
                                     (struct view){content.data, content.size}));
        assert_ok(drive_record_write(drive, DRIVE_RECORD_LABEL, LABEL));
    }
}

static void unplug(const struct test_machine *machine, const char *name)
{
    attribute_write(machine, name, "size", "0");
}

#define MARK(role, position, generation)                                                           \
    (&(struct drive_mark){                                                                         \
        {{1}, {2}}, role, position, generation, drive_volume_size(DRIVE_SIZE_MIN), 0})

static void configure(struct test_machine *machine, const char *first, const char *second)
{
    OWN(writer) struct writer record = writer_new(HOST_SETTINGS_SIZE_MAX);
    struct host_settings settings;
    struct setting_fault fault;

    host_settings_write(&record, SETTING_NAME, view_string("h"));
    host_settings_write(&record, SETTING_OPERATORS, digest_view(&(struct digest){{1}}));
    host_settings_write(&record, SETTING_ADDRESSES, view_string("dhcp"));
    if (first) {
        host_settings_write(&record, SETTING_MIRROR, view_string(first));
        host_settings_write(&record, SETTING_MIRROR, view_string(second));
    }
    assert_ok(host_settings_parse((struct view){record.data, record.size}, IMAGE_NODE, &settings,
                                  &fault));
    drive_set_configure(&machine->set, &settings);
    drive_set_tend(&machine->set);
}

static void boot(struct test_machine *machine)
{
    set_close(&machine->set);
    assert_ok(drive_set_open(machine->root, slot_guid, false, &machine->set));
    configure(machine, "1", "2");
}

static void copy_await(struct test_machine *machine)
{
    while (machine->set.second == SECOND_COPYING) {
        assert_int_equal(poll(&(struct pollfd){machine->set.copy, POLLIN, 0}, 1, -1), 1);
        assert_true(wait(NULL) > 0);
        drive_set_tend(&machine->set);
    }
    assert_int_equal(machine->set.second, SECOND_SPARE);
}

static bool holds(const struct test_machine *machine, const char *name, enum drive_record record,
                  struct view wanted)
{
    OWN(fd) int drive = file_open(machine, "dev", name, "");
    OWN(bytes) struct bytes content = {0};

    (void)!drive_record_read(drive, record, &content);
    return view_equal(bytes_view(&content), wanted);
}

static void assert_runs_from(const struct test_machine *machine, const char *name,
                             enum mirror_state state)
{
    const struct mirror_status status = drive_set_status(&machine->set);

    assert_string_equal(status.drives[0], name);
    assert_int_equal(status.state, state);
}

static struct test_machine pair_new(void)
{
    struct test_machine machine = machine_new();

    plug(&machine, "1", MARK(DRIVE_PAIRED, 0, 5));
    plug(&machine, "2", MARK(DRIVE_PAIRED, 1, 5));
    return machine;
}

TEST(a_record_that_is_written_during_the_copy_reaches_the_new_drive_which_cannot_serve_yet)
{
    OWN(test_machine) struct test_machine machine = machine_new();

    plug(&machine, "1", MARK(DRIVE_SINGLE, 0, 0));
    plug(&machine, "2", NULL);
    boot(&machine);
    assert_int_equal(poll(&(struct pollfd){machine.set.copy, POLLIN, 0}, 1, -1), 1);
    assert_ok(drive_set_write(&machine.set, DRIVE_RECORD_SEED, view_string("late")));
    copy_await(&machine);
    assert_true(holds(&machine, "2", DRIVE_RECORD_SEED, view_string("late")));
    unplug(&machine, "1");
    boot(&machine);
    assert_non_null(strstr(drive_set_assemble(&machine.set, LABEL), "complete drive"));
}

TEST(a_boot_waits_for_the_partner_and_completes_a_write_that_has_reached_only_the_first)
{
    OWN(test_machine) struct test_machine machine = pair_new();
    OWN(fd) int first = file_open(&machine, "dev", "1", "");

    assert_ok(drive_record_write(first, DRIVE_RECORD_SEED, view_string("new")));
    unplug(&machine, "2");
    assert_status(drive_set_open(machine.root, slot_guid, true, &machine.set), STATUS_NOT_FOUND);
    plug(&machine, "2", NULL);
    boot(&machine);
    assert_runs_from(&machine, "1", MIRROR_COMPLETE);
    assert_true(holds(&machine, "2", DRIVE_RECORD_SEED, view_string("new")));
}

TEST(a_drive_that_refuses_a_write_is_dropped_and_is_not_trusted_at_the_next_boot)
{
    OWN(test_machine) struct test_machine machine = pair_new();
    OWN(fd) int read_only = -1;

    boot(&machine);
    read_only = fd_reopen(machine.set.drives[0].fd, O_RDONLY);
    assert_true(dup2(read_only, machine.set.drives[0].fd) >= 0);
    assert_ok(drive_set_write(&machine.set, DRIVE_RECORD_SEED, view_string("new")));
    drive_set_tend(&machine.set);
    assert_runs_from(&machine, "2", MIRROR_DEGRADED);
    assert_string_equal(machine.set.problem, "the drive 1 has failed");
    boot(&machine);
    assert_runs_from(&machine, "2", MIRROR_REBUILDING);
    copy_await(&machine);
    assert_true(holds(&machine, "1", DRIVE_RECORD_SEED, view_string("new")));
}

TEST(of_two_drives_that_have_each_run_alone_neither_is_overwritten_until_it_is_named_anew)
{
    OWN(test_machine) struct test_machine machine = machine_new();

    plug(&machine, "1", MARK(DRIVE_ALONE, 0, 6));
    plug(&machine, "2", MARK(DRIVE_ALONE, 0, 7));
    boot(&machine);
    assert_runs_from(&machine, "2", MIRROR_DEGRADED);
    assert_non_null(strstr(machine.set.problem, "is left alone"));
    configure(&machine, "2", "1");
    assert_runs_from(&machine, "2", MIRROR_DEGRADED);
    configure(&machine, NULL, NULL);
    configure(&machine, "1", "2");
    copy_await(&machine);
}

TEST(a_drive_of_an_earlier_pair_does_not_overwrite_one_of_a_later_pair_but_a_wipe_reaches_both)
{
    OWN(test_machine) struct test_machine machine = machine_new();

    plug(&machine, "1", MARK(DRIVE_PAIRED, 1, 5));
    boot(&machine);
    plug(&machine, "2", MARK(DRIVE_PAIRED, 0, 6));
    drive_set_tend(&machine.set);
    assert_non_null(strstr(machine.set.problem, "is left alone"));
    assert_ok(drive_set_wipe(&machine.set));
    assert_true(holds(&machine, "2", DRIVE_RECORD_LABEL, (struct view){0}));
}

TEST(the_drive_that_ran_last_wins_even_if_it_was_the_older_one)
{
    OWN(test_machine) struct test_machine machine = machine_new();

    plug(&machine, "1", MARK(DRIVE_ALONE, 0, 6));
    boot(&machine);
    plug(&machine, "2", MARK(DRIVE_ALONE, 0, 7));
    boot(&machine);
    assert_runs_from(&machine, "1", MIRROR_DEGRADED);
}

TEST(the_drive_of_another_host_is_left_alone)
{
    OWN(test_machine) struct test_machine machine = machine_new();
    OWN(fd) int other = file_open(&machine, "dev", "2", "");

    plug(&machine, "1", MARK(DRIVE_ALONE, 0, 9));
    plug(&machine, "2", &(struct drive_mark){{{7}, {8}}, DRIVE_PAIRED, 1, 5, DRIVE_MIB, 0});
    assert_ok(drive_record_write(other, DRIVE_RECORD_LABEL, view_string("other")));
    boot(&machine);
    assert_runs_from(&machine, "1", MIRROR_DEGRADED);
    assert_true(holds(&machine, "2", DRIVE_RECORD_LABEL, view_string("other")));
}

TEST(a_drive_that_may_be_the_only_complete_one_is_never_released)
{
    OWN(test_machine) struct test_machine machine = pair_new();

    boot(&machine);
    /* Before the volume is unlocked, nothing shows which drive has the last writes. */
    configure(&machine, "2", "3");
    assert_runs_from(&machine, "1", MIRROR_COMPLETE);
    unplug(&machine, "1");
    configure(&machine, "2", "3");
    assert_runs_from(&machine, "2", MIRROR_DEGRADED);
    configure(&machine, "3", "4");
    assert_true(holds(&machine, "2", DRIVE_RECORD_LABEL, LABEL));
    assert_non_null(strstr(machine.set.problem, "host's own drive"));
}

TEST(a_mirror_is_complete_only_when_the_kernel_has_nothing_left_to_do)
{
    assert_true(mirror_health_of("raid1 2 AA 4096/4096 idle 0 0 -").is_complete);
    assert_false(mirror_health_of("raid1 2 AA 4096/4096 recover 0 0 -").is_complete);
    assert_false(mirror_health_of("raid1 2 Aa 0/4096 idle 0 0 -").is_complete);
    assert_int_equal(mirror_health_of("raid1 2 Aa 1024/4096 recover 0 0 -").percent, 25);
    assert_true(mirror_health_of("raid1 2 DA 4096/4096 idle 0 0 -").has_failed[0]);
    assert_false(mirror_health_of("").is_complete);
}

TEST(only_known_kernel_messages_pass_and_none_of_their_text)
{
    struct kernel_message message;

    assert_true(kernel_message_parse(
        view_string("3,812,9,-;critical medium error, dev sda, sector 77 op 0x0:(READ)\n"),
        &message));
    assert_true(message.is_drive_error);
    assert_string_equal(message.device, "sda");
    assert_true(kernel_message_parse(
        view_string("3,9,9,-;e1000e 0000:00:03.0 eth0: Detected Hardware Unit Hang:\\x0a TDH <1f>\n"
                    " SUBSYSTEM=pci\n DEVICE=+pci:0000:00:03.0\n"),
        &message));
    assert_string_equal(message.device, "pci:0000:00:03.0");
    assert_string_equal(message.text, "a NIC does not send");
    assert_false(kernel_message_parse(view_string("4,9,9,-;RAX: 0123456789abcdef\n"), &message));
    assert_false(kernel_message_parse(view_string("12,9,9,-;I/O error, dev secret\n"), &message));
    assert_false(
        kernel_message_parse(view_string("4,9,9,-;qemu[7]: error, dev secret\n"), &message));
}
