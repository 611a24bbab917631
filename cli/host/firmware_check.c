#include "cli/host/firmware_check.h"

#include "lib/attest/secure_boot.h"
#include "lib/predict/boot.h"

#include <string.h>

#define UPDATE_FIRMWARE "update the firmware; if that does not help, this server cannot be closed"

static void replay_check(struct checkup *checkup, const struct pcr_bank *pcrs,
                         const struct pcr_bank *replayed)
{
    enum { NEEDED = 1 << PCR_BOOT_PATH | 1 << PCR_SECURE_BOOT };
    const uint32_t differences = pcr_bank_differences(pcrs, replayed);

    if (differences & NEEDED) {
        checkup_error(checkup, "log-incomplete",
                      CHECKUP_TEXT("the event log does not lead to the TPM's value of PCR %s",
                                   pcr_names(differences & NEEDED).text),
                      "boot again without kexec, and " UPDATE_FIRMWARE);
    } else if (differences & PCR_MASK_VENDOR) {
        checkup_warning(checkup, "pcr-unexplained",
                        CHECKUP_TEXT("the event log does not lead to the TPM's value of PCR %s",
                                     pcr_names(differences & PCR_MASK_VENDOR).text),
                        "none is needed: policies pin the value, but cannot say what has changed");
    }
}

static bool measures_code(struct view log)
{
    struct event_log events;
    struct event event;
    enum status status = event_log_open(log, &events, NULL);

    while (status == STATUS_OK && (status = event_log_next(&events, &event, NULL)) == STATUS_OK) {
        if (event.pcr == 0 && event.type != EVENT_NO_ACTION && event.type != EVENT_SEPARATOR &&
            event.type != EVENT_S_CRTM_VERSION) {
            return true;
        }
    }
    return false;
}

/* Returns whether the log shows the state of Secure Boot. */
static bool secure_boot_examine(struct checkup *checkup, struct view log)
{
    OWN(secure_boot_policy) struct secure_boot_policy learned = {0};
    struct refusal refusal = {.code = REFUSAL_NONE};

    if (secure_boot_learn(log, &learned, &refusal) == STATUS_OK) {
        if (secure_boot_check(&learned, log, &refusal) != STATUS_OK) {
            checkup_error(checkup, "firmware-debug", "the firmware is in debug mode",
                          "turn off its debugging interfaces, or install a release firmware");
        }
        return true;
    }
    if (strcmp(refusal.finding.seen, "off") == 0) {
        checkup_error(checkup, "secure-boot-off", "Secure Boot is off",
                      "turn it on in the firmware's setup, and check again");
        return true;
    }
    checkup_error(
        checkup, "secure-boot-unmeasured",
        CHECKUP_TEXT("PCR 7 does not show that Secure Boot guards this boot: %s", refusal.detail),
        "turn Secure Boot on and legacy boot (CSM) off, or " UPDATE_FIRMWARE);
    return false;
}

/* Returns whether there is a path. */
static bool path_examine(struct checkup *checkup, struct view log, struct boot_path *path)
{
    struct refusal refusal = {.code = REFUSAL_NONE};

    if (boot_path_read(log, path, &refusal) != STATUS_OK) {
        path->count = 0;
        checkup_error(checkup, "boot-indirect", refusal.detail,
                      "boot straight from a drive in UEFI mode, and check again");
        return false;
    }
    if (boot_path_check_unattended(path, &refusal) != STATUS_OK) {
        checkup_error(checkup, "boot-attended", refusal.detail, refusal.finding.expected);
    }
    for (size_t i = 0; i < path->count; i++) {
        if (boot_step_is_return(&path->steps[i])) {
            checkup_warning(checkup, "boot-option-failed",
                            "the firmware tries another boot option first",
                            "make the drive the first one; a host is refused if the other one ever "
                            "starts a program");
            break;
        }
    }
    return true;
}

void firmware_check(struct checkup *checkup, struct view log, const struct pcr_bank *pcrs,
                    struct boot_path *ret_path)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct pcr_bank replayed;
    bool is_complete;

    ret_path->count = 0;
    if (event_log_replay(log, &replayed, &refusal) != STATUS_OK) {
        checkup_error(checkup, "log-unusable",
                      CHECKUP_TEXT("the event log cannot be used: %s", refusal.detail),
                      "use an unchanged copy of binary_bios_measurements from a TPM 2.0 with its "
                      "SHA-256 bank turned on");
        return;
    }
    replay_check(checkup, pcrs, &replayed);
    if (!measures_code(log)) {
        checkup_warning(checkup, "firmware-unmeasured",
                        "PCR 0 holds only a version, so a changed firmware would go unnoticed",
                        "update the firmware, or have the key holders decide on that risk");
    }
    is_complete = secure_boot_examine(checkup, log);
    is_complete &= path_examine(checkup, log, ret_path);
    if (is_complete && boot_check_predictable(log, &refusal) != STATUS_OK) {
        checkup_error(checkup, "boot-unpredictable",
                      CHECKUP_TEXT("no policy can be predicted: %s", refusal.detail),
                      UPDATE_FIRMWARE);
    }
}
