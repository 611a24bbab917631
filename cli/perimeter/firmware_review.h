/* A key holder's options about the firmware of closed hosts: --like and --firmware-application. */
#ifndef TCCP_CLI_FIRMWARE_REVIEW_H
#define TCCP_CLI_FIRMWARE_REVIEW_H

#include "cli/common/cli.h"
#include "cli/common/value.h"
#include "cli/inventory/inventory.h"

/* Reads the options into both `firmware` and `inventory`, and shows the texts and applications
 * that the holder is about to accept. */
enum exit_code firmware_review_load(const struct cli *cli, struct closed_firmware *firmware,
                                    struct inventory *inventory);

/* Says what to do about a refusal of closed_image.h. `general` is the hint for other causes. */
struct firmware_hint {
    char text[512];
};
struct firmware_hint firmware_review_hint(const struct refusal *refusal, const char *general);

/* Returns the approved applications as a list. */
struct value *firmware_review_describe(const struct closed_firmware *firmware);

#endif
