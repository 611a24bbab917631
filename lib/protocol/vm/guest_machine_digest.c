/* The digests of lib/protocol/vm/guest_machine.h. The launcher calls none of them, so they are no
 * part of its program. */
#include "lib/protocol/vm/guest_machine.h"

#include "lib/protocol/image/image_manifest.h"

/* board_digest() of the first release's board, which its nodes name by the type alone. This never
 * changes, whatever becomes of that in guest_machine.c. */
static const struct digest first_board = {{0xe0, 0xea, 0x78, 0xb6, 0xc3, 0x74, 0xb2, 0xb8,
                                           0x94, 0xff, 0xa4, 0x33, 0x3f, 0x86, 0x5a, 0x77,
                                           0x55, 0xb4, 0x67, 0xc3, 0x73, 0xfb, 0x37, 0xc5,
                                           0x9f, 0xa3, 0x40, 0xc9, 0xd5, 0x75, 0x9d, 0xd3}};

static struct digest board_digest(const struct guest_board *board)
{
    struct canonical canonical = canonical_begin("tccp-machine-board", &(struct scope){.epoch = 0});

    canonical_field(&canonical, view_string(board->type));
    canonical_field(&canonical, view_string(board->options));
    canonical_field(&canonical, view_string(board->cpu_with_kvm));
    canonical_field(&canonical, view_string(board->cpu_emulated));
    canonical_field(&canonical, view_string(board->disk_driver));
    canonical_field(&canonical, view_string(board->disk_address));
    canonical_number(&canonical, board->device_count);
    for (size_t i = 0; i < board->device_count; i++) {
        canonical_field(&canonical, view_string(board->devices[i].option));
        canonical_field(&canonical, view_string(board->devices[i].value));
    }
    for (size_t i = 0; i < board->firmware_count; i++) {
        canonical_field(&canonical, view_string(board->firmware[i]));
    }
    return canonical_hash(&canonical);
}

struct digest guest_machine_digest(const struct guest_board *board,
                                   const struct image_manifest *manifest,
                                   const struct digest *perimeter_id)
{
    const struct guest_machine machine = guest_machine_of(manifest);
    const struct digest of_board = board_digest(board);
    struct canonical canonical =
        canonical_begin("tccp-machine-configuration", &(struct scope){*perimeter_id, 0});

    canonical_field(&canonical, view_string(board->type));
    canonical_number(&canonical, machine.vcpus);
    canonical_number(&canonical, machine.memory_mib * IMAGE_MEMORY_UNIT);
    canonical_digest(&canonical, &manifest->kernel.digest);
    canonical_digest(&canonical, &manifest->initrd.digest);
    canonical_field(&canonical, machine.command_line);
    if (!digest_equal(&of_board, &first_board)) {
        canonical_digest(&canonical, &of_board);
    }
    return canonical_hash(&canonical);
}

struct digest guest_machine_configuration(const struct guest_machine *machine,
                                          const struct image_manifest *manifest,
                                          const struct digest *perimeter_id)
{
    const struct guest_board board = guest_machine_board(machine);
    const struct digest common = guest_machine_digest(&board, manifest, perimeter_id);
    struct canonical canonical;

    if (!guest_machine_has_setup(machine)) {
        return common;
    }
    canonical = canonical_begin("tccp-machine-setup", &(struct scope){*perimeter_id, 0});
    canonical_digest(&canonical, &common);
    canonical_field(&canonical, view_string(board.disk_bus ? board.disk_bus : ""));
    canonical_field(&canonical, view_string(board.flash_code ? board.flash_code : ""));
    canonical_number(&canonical, machine->card_count);
    for (unsigned i = 0; i < machine->card_count; i++) {
        const struct card_device card = guest_machine_card(machine, i);

        canonical_field(&canonical, view_string(card.text));
    }
    if (guest_format_has(machine->version, FEATURE_DISPLAY)) {
        canonical_number(&canonical, machine->version);
        canonical_field(&canonical, view_string(board.display));
    }
    if (machine->has_token_port) {
        canonical_field(&canonical, view_string(TOKEN_BUS_DEVICE " " TOKEN_PORT_DEVICE));
    }
    for (unsigned i = 0; guest_machine_option_device(machine, i); i++) {
        canonical_field(&canonical, view_string(guest_machine_option_device(machine, i)));
    }
    return canonical_hash(&canonical);
}
