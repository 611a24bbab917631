#include "cli/perimeter/firmware_review.h"

#include "cli/policy/evidence_folder.h"

#include "lib/base/text.h"

#include <stdio.h>
#include <string.h>

static enum exit_code log_add(const struct cli *cli, const char *name,
                              struct closed_firmware *firmware, struct inventory *inventory)
{
    OWN(evidence_folder) struct evidence_folder evidence = {0};
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct boot_path path;
    enum status status;

    CLI_TRY(evidence_or_log_load(cli, name, &evidence));
    status = boot_path_read(bytes_view(&evidence.event_log), &path, &refusal);
    status = status ?: closed_firmware_add(firmware, &path, &refusal);
    if (status == STATUS_OK) {
        status = inventory_keep_log(inventory, bytes_view(&evidence.event_log), &refusal);
    }
    if (status != STATUS_OK) {
        return report_about(cli, "approve the firmware of", name, status, &refusal);
    }
    for (size_t i = 0; i < path.count; i++) {
        if (path.steps[i].kind == BOOT_STEP_TEXT) {
            note(cli, "%s: the firmware notes %s", name, path.steps[i].name);
        }
    }
    return EXIT_DONE;
}

static enum exit_code application_approve(const struct cli *cli, const char *text,
                                          struct closed_firmware *firmware,
                                          struct inventory *inventory)
{
    struct digest digest;
    const char *name;

    if (hex_decode(text, digest.bytes, sizeof digest.bytes) != STATUS_OK) {
        return report_usage(cli, "--firmware-application takes a whole SHA-256 digest, as "
                                 "`tccpctl host check` prints it");
    }
    name = closed_firmware_name(firmware, &digest);
    note(cli, "You let the firmware start this application before the image%s%s:\n  SHA-256 %s",
         name && *name ? ", which the log calls " : "", name ?: "", hex_digest(&digest).text);
    (void)inventory_add(inventory, INVENTORY_KIND(APPLICATION), digest_view(&digest),
                        "--firmware-application");
    return cli_check(cli, "approve the application", digest_set_add(&firmware->approved, &digest));
}

enum exit_code firmware_review_load(const struct cli *cli, struct closed_firmware *firmware,
                                    struct inventory *inventory)
{
    const char *text;

    for (size_t i = 0; (text = option_value_at(cli, "like", i)); i++) {
        CLI_TRY(log_add(cli, text, firmware, inventory));
    }
    for (size_t i = 0; (text = option_value_at(cli, "firmware-application", i)); i++) {
        CLI_TRY(application_approve(cli, text, firmware, inventory));
    }
    return EXIT_DONE;
}

struct firmware_hint firmware_review_hint(const struct refusal *refusal, const char *general)
{
    struct firmware_hint hint;

    /* The digest is left out on purpose: copied from here, it would be the operator's word. */
    if (refusal->finding.seen[0]) {
        (void)snprintf(hint.text, sizeof hint.text,
                       "that program can read every VM, and the log's name for it proves nothing; "
                       "run `tccpctl host check` on a server of this model and firmware that you "
                       "trust, and give the digest that it prints as --firmware-application");
    } else if (strcmp(refusal->finding.subject, "PCR 4") == 0) {
        (void)snprintf(hint.text, sizeof hint.text,
                       "%s%sif the firmware measures events of its own, give each model's evidence "
                       "as --like",
                       general, *general ? "; " : "");
    } else {
        (void)snprintf(hint.text, sizeof hint.text, "%s", general);
    }
    return hint;
}

struct value *firmware_review_describe(const struct closed_firmware *firmware)
{
    struct value *list = value_list();

    for (size_t i = 0; i < firmware->approved.count; i++) {
        value_add(list, value_string(hex_digest(&firmware->approved.digests[i]).text));
    }
    return list;
}
