/*
 * How a machine's firmware reaches its boot loader, as PCR 4 of an event log shows it. Pure.
 *
 * Invariants:
 * - A step is a separator or a text only if its digest proves that. No program has such a digest,
 *   so these steps are harmless whoever wrote the log.
 * - Every other step is code. Its name is only what the log claims.
 * - Code counts as the firmware's only before the first boot option. Whether it really is, only
 *   somebody who knows its digest from another source can say.
 */
#ifndef TCCP_PREDICT_BOOT_PATH_H
#define TCCP_PREDICT_BOOT_PATH_H

#include "lib/attest/event_sequence.h"

#define BOOT_TEXT_CALLING "Calling EFI Application from Boot Option"
#define BOOT_TEXT_RETURNING "Returning from EFI Application from Boot Option"

enum { PCR_BOOT_PATH = 4, BOOT_PATH_STEP_COUNT_MAX = 64 };

enum boot_step_kind {
    BOOT_STEP_SEPARATOR,
    BOOT_STEP_TEXT,
    BOOT_STEP_APPLICATION, /* The firmware starts it before any boot option. */
    BOOT_STEP_SETUP,       /* The log says that somebody has entered the setup or a boot menu. */
    BOOT_STEP_FOREIGN,     /* A shell, or code that a boot option has run before the loader. */
    BOOT_STEP_LOADER,      /* It stands for all code from the boot loader on. */
};

struct boot_step {
    enum boot_step_kind kind;
    uint32_t event; /* its number in the log */
    struct digest digest;
    char name[EVENT_NAME_SIZE]; /* printable */
};

/* Whether it says that a boot option has failed. */
bool boot_step_is_return(const struct boot_step *step);

struct boot_path {
    size_t count;
    struct boot_step steps[BOOT_PATH_STEP_COUNT_MAX];
    uint32_t loader_event;
    /* The events up to this one, in all PCRs, do not depend on what is booted. */
    uint32_t last_firmware_event;
};

/* Refuses with EVENT_MISSING if no boot option has started an application, with EVENT_UNEXPECTED if
 * one has returned or if there are too many steps, and as event_log_next() does. */
WARN_UNUSED enum status boot_path_read(struct view log, struct boot_path *ret_path,
                                       struct refusal *ret_refusal);

/* Refuses with NOT_CLOSED if a person or a foreign program had control before the loader. The
 * finding's `expected` then says what to change. */
WARN_UNUSED enum status boot_path_check_unattended(const struct boot_path *path,
                                                   struct refusal *ret_refusal);

/* Returns the value of PCR 4 if this image takes the loader's place. */
struct digest boot_path_value(const struct boot_path *path, const struct digest *image);

bool boot_digest_is_text(const struct digest *digest, const char *text);
bool boot_digest_is_separator(const struct digest *digest);
/* Whether the firmware has turned to the boot options when it measures this. */
bool boot_digest_begins_options(const struct digest *digest);

#endif
