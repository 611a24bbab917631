#include "cli/image/image_platform.h"

#include "lib/client/base/size_text.h"
#include "lib/protocol/vm/guest_machine.h"

#include <strings.h>

enum exit_code memory_size_read(const struct cli *cli, const char *memory, uint64_t *memory_size)
{
    if (memory &&
        (size_parse(memory, memory_size) != STATUS_OK || !guest_size_is_served(1, *memory_size))) {
        return report_usage(cli,
                            "--memory takes a size in whole MiB such as 512M, not %s: a whole "
                            "number with its unit, from %s to %s",
                            memory, size_show(GUEST_MEMORY_MIB_MIN * IMAGE_MEMORY_UNIT).text,
                            size_show(GUEST_MEMORY_MIB_MAX * IMAGE_MEMORY_UNIT).text);
    }
    return EXIT_DONE;
}

enum exit_code machine_size_read(const struct cli *cli, uint32_t *vcpu_count, uint64_t *memory_size)
{
    CLI_TRY(option_count(cli, "vcpu", GUEST_VCPUS_MAX, vcpu_count));
    return memory_size_read(cli, option_value(cli, "memory"), memory_size);
}

static bool firmware_of_word(const char *word, enum guest_firmware *ret_firmware)
{
    for (*ret_firmware = 0; *ret_firmware < FIRMWARE_COUNT; ++*ret_firmware) {
        if (strcasecmp(word, guest_firmware_name(*ret_firmware)) == 0) {
            return true;
        }
    }
    return false;
}

static bool cpu_of_word(const char *word, enum cpu_level *ret_level)
{
    for (*ret_level = 0; *ret_level < CPU_LEVEL_COUNT; ++*ret_level) {
        if (strcasecmp(word, cpu_level_name(*ret_level)) == 0) {
            return true;
        }
    }
    return false;
}

static bool board_of_word(const char *word, enum board_type *ret_board)
{
    static const char *const short_names[BOARD_COUNT] = {
        [BOARD_I440FX_7_2] = "i440fx", [BOARD_Q35_7_2] = "q35"};

    for (*ret_board = 0; *ret_board < BOARD_COUNT; ++*ret_board) {
        if (strcasecmp(word, board_type_name(*ret_board)) == 0 ||
            strcasecmp(word, short_names[*ret_board]) == 0) {
            return true;
        }
    }
    return false;
}

enum exit_code platform_options_read(const struct cli *cli, struct guest_platform *ret_platform)
{
    const char *firmware = option_value(cli, "firmware"), *cpu = option_value(cli, "cpu");
    const char *machine = option_value(cli, "machine");

    *ret_platform = (struct guest_platform){FIRMWARE_BIOS, CPU_HOST, BOARD_I440FX_7_2};
    if (firmware && !firmware_of_word(firmware, &ret_platform->firmware)) {
        return report_usage(cli, "--firmware takes bios, uefi or uefi-secure-boot, not %s",
                            firmware);
    }
    if (cpu && !cpu_of_word(cpu, &ret_platform->cpu)) {
        return report_usage(
            cli, "--cpu takes host, x86-64-v2, x86-64-v2-aes, x86-64-v3 or x86-64-v4, not %s", cpu);
    }
    if (ret_platform->firmware == FIRMWARE_UEFI_SECURE_BOOT) {
        ret_platform->board = BOARD_Q35_7_2;
    }
    if (machine && !board_of_word(machine, &ret_platform->board)) {
        return report_usage(cli, "--machine takes i440fx or q35, not %s", machine);
    }
    return guest_platform_is_valid(ret_platform)
               ? EXIT_DONE
               : report_usage(cli, "Secure Boot needs the machine q35: omit --machine");
}
