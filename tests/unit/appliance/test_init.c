/* The parts of init that need no booted host. tests/hosts/closed_*.bats cover the rest. */
#include "appliance/init/efi_boot.h"
#include "appliance/init/mapper.h"
#include "appliance/init/requests.h"
#include "lib/appliance/volume.h"
#include "tests/support/base/test.h"

#include <stdlib.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <unistd.h>

static enum status ask(struct closed_host *host, enum service_kind kind, uint32_t request,
                       struct view payload)
{
    OWN(bytes) struct bytes reply = {0};
    uint32_t status;
    int link[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, link), 0);
    host->services.all[kind].link = link[0];
    assert_ok(init_link_send(link[1], request, payload));
    init_request_serve(host, kind);
    assert_ok(init_link_receive(link[1], &status, &reply));
    assert_int_equal(close(link[0]) | close(link[1]), 0);
    return (enum status)status;
}

static struct closed_host host_new(void)
{
    return (struct closed_host){.drives.drives[0].fd = memfd_create("drive", 0),
                                .slots.variables = -1,
                                .volume.control = -1};
}

static const uint8_t key[VOLUME_KEY_SIZE] = {1};

TEST(tccp_host_reaches_neither_the_volume_nor_the_seed)
{
    static const uint32_t requests[] = {INIT_LABEL_READ,   INIT_LABEL_WRITE,   INIT_SEED_READ,
                                        INIT_SEED_WRITE,   INIT_VOLUME_FORMAT, INIT_VOLUME_MOUNT,
                                        INIT_REQUEST_COUNT};
    struct closed_host host = host_new();

    for (size_t i = 0; i < ARRAY_SIZE(requests); i++) {
        assert_status(ask(&host, SERVICE_ADMIN, requests[i], VIEW_OF_ARRAY(key)), STATUS_DENIED);
    }
    assert_status(ask(&host, SERVICE_MAIN, INIT_WIPE, (struct view){0}), STATUS_DENIED);
}

static unsigned long mount_flags;

__typeof__(mount) __wrap_mount;
__typeof__(mapper_load) __wrap_mapper_load;

int __wrap_mount(UNUSED const char *device, UNUSED const char *path, UNUSED const char *type,
                 unsigned long flags, UNUSED const void *options)
{
    mount_flags = flags;
    return -1;
}

bool __wrap_mapper_load(UNUSED int control, UNUSED const char *name, UNUSED uint64_t size,
                        UNUSED const char *target, UNUSED const char *format, ...)
{
    return true;
}

TEST(the_volume_supplies_no_program_device_or_symbolic_link)
{
    const unsigned long wanted = MS_NOEXEC | MS_NOSUID | MS_NODEV | MS_NOSYMFOLLOW;

    assert_string_equal(crypt_volume_mount(&(struct crypt_volume){0}, VIEW_OF_ARRAY(key), false),
                        "mounting its file system");
    assert_int_equal(mount_flags & wanted, wanted);
}

TEST(a_volume_with_a_label_is_never_formatted)
{
    struct closed_host host = host_new();

    assert_ok(ask(&host, SERVICE_MAIN, INIT_LABEL_WRITE, view_string("label")));
    assert_status(ask(&host, SERVICE_MAIN, INIT_VOLUME_FORMAT, VIEW_OF_ARRAY(key)), STATUS_EXISTS);
}

TEST(an_image_that_has_not_unlocked_the_volume_is_not_kept)
{
    struct closed_host host = host_new();

    assert_status(ask(&host, SERVICE_ADMIN, INIT_SLOT_KEEP, (struct view){0}), STATUS_NOT_READY);
}

TEST(a_write_stays_inside_its_slot_and_spares_the_fallback_of_a_trial)
{
    struct drive_set drives = host_new().drives;
    struct boot_slots slots = {.drives = &drives, .variables = -1};
    const struct view data = view_string("ab");

    slots.is_other_writable = true;
    assert_ok(boot_slots_write(&slots, DRIVE_SLOT_SIZE - 2, data));
    assert_int_equal(lseek(drives.drives[0].fd, 0, SEEK_END), DRIVE_RECORDS_OFFSET);
    assert_status(boot_slots_write(&slots, DRIVE_SLOT_SIZE - 1, data), STATUS_TOO_LARGE);
    assert_status(boot_slots_write(&slots, UINT64_MAX, data), STATUS_TOO_LARGE);
    slots.is_on_trial = true;
    assert_status(boot_slots_write(&slots, 0, data), STATUS_BUSY);
}

TEST(the_boot_order_keeps_other_options_behind_both_slots)
{
    static const uint8_t old[] = {1, 0, 0xc0, 0x7c, 2, 0},
                         wanted[] = {0xc1, 0x7c, 0xc0, 0x7c, 1, 0, 2, 0};
    OWN(writer) struct writer order = writer_new(EFI_VARIABLE_SIZE_MAX);

    efi_boot_order_write(&order, 1, VIEW_OF_ARRAY(old));
    assert_true(view_equal((struct view){order.data, order.size}, VIEW_OF_ARRAY(wanted)));
}

TEST(the_log_drops_whole_lines_and_holds_no_control_characters)
{
    static struct log_ring ring;
    uint64_t position = 0;

    for (unsigned i = 0; i < LOG_RING_SIZE / 8; i++) {
        log_ring_add(&ring, "tcd", view_string("a\033[2J\nb\x9b"));
    }
    assert_true(view_begins_with(log_ring_peek(&ring, &position), "tcd: a?[2J?b?\ntcd: "));
    assert_in_range(ring.end - position, LOG_RING_SIZE - 14, LOG_RING_SIZE);
    position = ring.end;
    assert_int_equal(log_ring_peek(&ring, &position).size, 0);
}
