/* `host check`: whether a server can be a closed host, from the Linux that it runs or its log. */
#include "cli/common/faults.h"
#include "cli/common/output.h"
#include "cli/host/firmware_check.h"
#include "cli/host/host_commands.h"
#include "cli/inventory/inventory_text.h"
#include "cli/policy/evidence_folder.h"

#include "lib/base/descriptor.h"
#include "lib/base/text.h"
#include "lib/checkup/machine.h"
#include "lib/client/base/files.h"

#include <glob.h>
#include <string.h>
#include <unistd.h>

#define EVENT_LOG_PATH "/sys/kernel/security/tpm0/binary_bios_measurements"
#define TPM_DEVICE_PATH "/dev/tpmrm0"
#define MEMORY_OVERWRITE_PATH                                                                      \
    "/sys/firmware/efi/efivars/MemoryOverwriteRequestControl-e20939be-32d4-41be-a150-897f85d49829"

/* --- the running machine --- */

/* Returns the first line, which is empty if the file cannot be read. */
static struct checkup_text attribute_read(const char *path)
{
    OWN(fd) int file = open(path, O_RDONLY | O_CLOEXEC);
    struct checkup_text line = {""};

    if (file >= 0 && fd_read_all(file, (uint8_t *)line.text, sizeof line.text - 1) > 0) {
        line.text[strcspn(line.text, "\n")] = '\0';
    }
    return line;
}

static struct pcr_bank pcrs_read(void)
{
    struct pcr_bank bank = {0};

    for (unsigned pcr = 0; pcr <= PCR_SECURE_BOOT; pcr++) {
        const struct checkup_text value =
            attribute_read(CHECKUP_TEXT("/sys/class/tpm/tpm0/pcr-sha256/%u", pcr));

        if (hex_decode(value.text, bank.values[pcr].bytes, SHA256_SIZE) == STATUS_OK) {
            bank.mask |= 1U << pcr;
        }
    }
    return bank;
}

static void drives_check(struct checkup *checkup)
{
    glob_t drives = {0};

    (void)glob("/sys/block/*", 0, NULL, &drives);
    for (size_t i = 0; i < drives.gl_pathc; i++) {
        const char *path = drives.gl_pathv[i];
        const struct checkup_text size =
            attribute_read(CHECKUP_TEXT("%s/queue/logical_block_size", path));

        if (strcmp(size.text, "4096") == 0 && file_exists(CHECKUP_TEXT("%s/device", path))) {
            checkup_warning(
                checkup, "drive-4kn",
                CHECKUP_TEXT("the drive %s has sectors of 4096 bytes", strrchr(path, '/') + 1),
                "for that drive, run `tccpctl host image` with --sector-size 4096");
        }
    }
    globfree(&drives);
}

static void hardware_check(struct checkup *checkup)
{
    /* The tables show the firmware's setting, even where this Linux leaves the IOMMU off. */
    if (!file_exists("/sys/firmware/acpi/tables/DMAR") &&
        !file_exists("/sys/firmware/acpi/tables/IVRS")) {
        checkup_error(checkup, "no-iommu", "the firmware offers no IOMMU",
                      "turn on VT-d or AMD-Vi in the firmware's setup");
    }
    if (!file_exists("/sys/class/misc/kvm")) {
        checkup_warning(checkup, "no-kvm", "this Linux has no KVM, which a node needs",
                        "make sure that VT-x or AMD-V (SVM) is on in the firmware's setup");
    }
    if (!file_exists(MEMORY_OVERWRITE_PATH)) {
        checkup_warning(checkup, "memory-not-cleared",
                        "the firmware does not offer to clear the memory after a reset",
                        "turn on its memory overwrite (MOR); otherwise the server needs images "
                        "that were built with --allow-uncleared-memory, and cannot be strict");
    }
    drives_check(checkup);
}

static void tpm_check(struct checkup *checkup, const char *tcti)
{
    const struct inspection_source source = {.tcti = tcti ? tcti : "device:" TPM_DEVICE_PATH};
    OWN(tpm) struct tpm *tpm = NULL;
    OWN(tpm_identity) struct tpm_identity identity = {0};
    char error[INSPECTION_ERROR_SIZE] = "";
    enum status status;

    if (!tcti && !file_exists(TPM_DEVICE_PATH)) {
        checkup_warning(checkup, "tpm-not-examined", "there is no " TPM_DEVICE_PATH,
                        "make sure that the TPM is of version 2.0, and name it with --tcti");
        return;
    }
    if (!checkup_tpm_connect(checkup, source.tcti, &tpm)) {
        return;
    }
    checkup_tpm_owner(checkup, source.tcti, tpm, true);
    status = inspection_identify(&source, tpm, &identity, error);
    if (status == STATUS_NOT_FOUND) {
        checkup_warning(checkup, "tpm-no-certificate",
                        "the TPM holds no certificate of an endorsement key, which a host needs",
                        "download it with `tpm2_getekcertificate -o FILE` on this server, and name "
                        "FILE as the host's `ek-certificate`");
    } else if (status != STATUS_OK) {
        checkup_error(checkup, "tpm-unusable", error, "see docs/operate/tpms.md");
    }
    checkup_tpm_key_time(checkup, tpm);
}

/* Returns whether the machine has an event log. */
static bool platform_check(struct checkup *checkup)
{
    if (!file_exists("/sys/firmware/efi")) {
        checkup_error(checkup, "no-uefi", "this machine was not started by UEFI",
                      "turn off legacy boot (CSM) in the firmware's setup, and check again");
    }
    if (!file_exists("/sys/class/tpm/tpm0")) {
        checkup_error(checkup, "no-tpm", "this machine has no TPM",
                      "install a TPM 2.0, or turn it on in the firmware's setup");
        return false;
    }
    if (!file_exists(EVENT_LOG_PATH)) {
        checkup_error(checkup, "no-event-log", "there is no " EVENT_LOG_PATH,
                      "run `mount -t securityfs none /sys/kernel/security`, or turn on the TPM's "
                      "event log in the firmware's setup");
        return false;
    }
    return true;
}

static enum exit_code machine_check(const struct cli *cli, struct checkup *checkup,
                                    struct boot_path *path, struct writer *digests)
{
    bool has_log;

    if (geteuid() != 0) {
        return report(cli, EXIT_DENIED, "sudo tccpctl host check",
                      "only root can read this machine's event log");
    }
    has_log = platform_check(checkup);
    if (has_log) {
        OWN(bytes) struct bytes log = {0};
        const struct pcr_bank pcrs = pcrs_read();

        CLI_TRY(file_load(&cli->client, EVENT_LOG_PATH, EVENT_LOG_SIZE_MAX, &log));
        firmware_check(checkup, bytes_view(&log), &pcrs, path);
        inventory_boot_write(bytes_view(&log), digests);
    }
    if (has_log || option_is_set(cli, "tcti")) {
        tpm_check(checkup, option_value(cli, "tcti"));
    }
    hardware_check(checkup);
    return EXIT_DONE;
}

/* --- the command --- */

static enum exit_code log_check(const struct cli *cli, struct checkup *checkup,
                                struct boot_path *path, struct writer *digests)
{
    OWN(evidence_folder) struct evidence_folder evidence = {0};
    struct pcr_bank pcrs;

    CLI_TRY(evidence_or_log_load(cli, argument_at(cli, 0), &evidence));
    if (pcr_bank_of_view(bytes_view(&evidence.pcr_values), evidence.pcr_mask, &pcrs) != STATUS_OK) {
        pcrs.mask = 0;
    }
    firmware_check(checkup, bytes_view(&evidence.event_log), &pcrs, path);
    inventory_boot_write(bytes_view(&evidence.event_log), digests);
    return EXIT_DONE;
}

static struct value *applications_describe(const struct boot_path *path)
{
    struct value *list = value_list();

    for (size_t i = 0; i < path->count; i++) {
        if (path->steps[i].kind == BOOT_STEP_APPLICATION) {
            struct value *object = value_object();

            value_set_hex(object, "digest", digest_view(&path->steps[i].digest));
            value_set_string(object, "name", path->steps[i].name);
            value_add(list, object);
        }
    }
    return list;
}

static enum exit_code verdict_print(const struct cli *cli, const struct faults *faults,
                                    const struct boot_path *path, const struct writer *digests)
{
    const bool has_only_log = cli->argument_count > 0;

    (void)printf("%s", faults->size > 0 ? "\n" : "");
    if (digests->size > 0) {
        (void)printf("%.*s\n", (int)digests->size, (const char *)digests->data);
    }
    for (size_t i = 0; i < path->count; i++) {
        if (path->steps[i].kind == BOOT_STEP_APPLICATION) {
            (void)printf("Key holders have to approve the firmware's application \"%s\":\n"
                         "  --firmware-application %s\n\n",
                         path->steps[i].name, hex_digest(&path->steps[i].digest).text);
        }
    }
    (void)puts(faults->checkup.has_error ? "This server cannot be a closed host as it is."
               : has_only_log ? "This firmware can start a closed host. The log does not show the "
                                "TPM's condition, the IOMMU or the drives."
                              : "This server can be a closed host.");
    return output_end(cli);
}

enum exit_code host_check_run(struct cli *cli)
{
    static const struct column columns[] = {{"SUITABLE", "suitable", 0}, {NULL, NULL, 0}};
    OWN(value) struct value *object = value_object(), *list = value_list();
    OWN(faults) struct faults faults = {0};
    OWN(writer) struct writer digests = writer_new(2 * (size_t)EVENT_LOG_SIZE_MAX);
    struct boot_path path = {0};

    CLI_TRY(faults_begin(cli, &faults));
    CLI_TRY(cli->argument_count > 0 ? log_check(cli, &faults.checkup, &path, &digests)
                                    : machine_check(cli, &faults.checkup, &path, &digests));
    CLI_TRY(faults_end(cli, &faults, list));
    value_set_bool(object, "suitable", !faults.checkup.has_error);
    value_set(object, "faults", TAKE(list));
    value_set(object, "firmware_applications", applications_describe(&path));
    CLI_TRY(faults_are_printed(cli) ? verdict_print(cli, &faults, &path, &digests)
                                    : output_object(cli, object, columns));
    return faults.checkup.has_error ? EXIT_FAILED : EXIT_DONE;
}
