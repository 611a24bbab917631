/*
 * What may precede a closed host's image in PCR 4: the boots for which a policy has to provide, and
 * those that a key holder accepts. Pure.
 *
 * Invariants:
 * - An event log comes from the operator. It can only show that a digest is a text's, and propose
 *   an order of events.
 * - Code runs before the image only if the holder has named its digest, and only before the first
 *   boot option.
 */
#ifndef TCCP_CLI_CLOSED_FIRMWARE_H
#define TCCP_CLI_CLOSED_FIRMWARE_H

#include "lib/attest/digest_set.h"
#include "lib/predict/boot_path.h"

/*
 * A host starts from the option that its drive had at first, and after an update from that of a
 * slot. Options that failed are then no longer tried. Adds the values of PCR 4 for all these boots.
 */
WARN_UNUSED enum status closed_firmware_values(const struct boot_path *path,
                                               const struct digest *image,
                                               struct digest_set *values);
/* Lets the predicted events of this path accept the same boots. */
WARN_UNUSED enum status closed_firmware_widen(const struct boot_path *path,
                                              struct event_sequence *events);

/* What a key holder knows of the hosts' firmware. Start from all zeros. */
struct closed_firmware {
    size_t path_count;
    struct boot_path *paths;
    struct digest_set approved; /* applications */
};
void closed_firmware_free(struct closed_firmware *firmware);
DEFINE_OWN_VALUE(closed_firmware, closed_firmware_free)

/* Refuses as boot_path_check_unattended() does. */
WARN_UNUSED enum status closed_firmware_add(struct closed_firmware *firmware,
                                            const struct boot_path *path,
                                            struct refusal *ret_refusal);
/* Returns what a log calls this application, or NULL if no log has it. */
const char *closed_firmware_name(const struct closed_firmware *firmware,
                                 const struct digest *application);

/*
 * Both return STATUS_OK if nothing but the firmware and this image can have run, and
 * STATUS_NOT_FOUND if they cannot tell. They refuse with NOT_CLOSED if only the approval of an
 * application is missing, whose digest is then the finding's `seen`.
 */
WARN_UNUSED enum status closed_firmware_check_value(const struct closed_firmware *firmware,
                                                    const struct digest *image,
                                                    const struct digest *value,
                                                    struct refusal *ret_refusal);
WARN_UNUSED enum status closed_firmware_check_events(const struct closed_firmware *firmware,
                                                     const struct digest *image,
                                                     const struct event_sequence *events,
                                                     struct refusal *ret_refusal);

#endif
