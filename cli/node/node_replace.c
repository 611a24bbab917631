/* `node replace`: new hardware under an old name, written into the manifest's text for the people
 * who sign it. Offline. */
#include "cli/common/documents.h"
#include "cli/common/output.h"
#include "cli/node/node_commands.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/manifest_edit.h"

#include <stdio.h>
#include <string.h>

static const struct column columns[] = {
    {"NODE", "node", 0},  {"FILE", "file", 0},         {"VERSION", "version", 0},
    {"EK", "ek_name", 0}, {"REPLACES", "replaces", 0}, {"NEXT", "next", 0},
    {NULL, NULL, 0},
};

static enum exit_code ek_read(const struct cli *cli, struct tpm_name *ret_name)
{
    const char *text = option_value(cli, "ek");
    uint8_t bytes[TPM_NAME_SIZE_MAX];
    size_t size;

    if (!text) {
        return report_usage(cli, "--ek takes the TPM name of the new endorsement key, as "
                                 "`nodeagent --show-identity` prints it");
    }
    size = strlen(text) / 2;
    if (size > sizeof bytes || hex_decode(text, bytes, size) != STATUS_OK ||
        tpm_name_of_view((struct view){bytes, size}, ret_name) != STATUS_OK) {
        return report_usage(cli,
                            "%s is not a TPM name: 000b and a SHA-256 digest, or 000c and a "
                            "SHA-384 digest, in hexadecimal",
                            text);
    }
    return EXIT_DONE;
}

static enum exit_code answer(const struct cli *cli, const char *path, struct view text)
{
    OWN(manifest) struct manifest *manifest = NULL;
    OWN(value) struct value *object = value_object();
    const struct manifest_node *node;
    struct text_error error;

    /* It did a moment ago. */
    if (manifest_text_open(text, &manifest, &error) != STATUS_OK) {
        return report_status(cli, "read the manifest again", STATUS_MALFORMED);
    }
    node = manifest_node_by_name(manifest, argument_at(cli, 0));
    ASSERT(node);
    value_set_string(object, "node", node->name);
    value_set_string(object, "file", path);
    value_set_number(object, "version", manifest->version);
    value_set_hex(object, "ek_name", tpm_name_view(&node->ek_name));
    value_set_hex(object, "replaces", tpm_name_view(&node->replaces));
    value_set(object, "next", manifest_steps(path, manifest->version, NULL));
    note(
        cli,
        "once the manifest is applied, the old host's registration ends, and the new host inherits "
        "its local disks: give it the same drives. Remove `replaces` in the following version");
    return output_object(cli, object, columns);
}

enum exit_code node_replace(struct cli *cli)
{
    const char *path = option_value(cli, "manifest");
    OWN(bytes) struct bytes before = {0};
    OWN(bytes) struct bytes after = {0};
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct text_error error;
    struct manifest_identity host = {.name = ""};
    enum status status;

    if (!path) {
        return report_usage(cli, "--manifest takes the manifest's text");
    }
    CLI_TRY(ek_read(cli, &host.ek_name));
    if (snprintf(host.name, sizeof host.name, "%s", argument_at(cli, 0)) >= (int)sizeof host.name) {
        return report(cli, EXIT_NOT_FOUND, "", "%s has no node with such a long name", path);
    }
    CLI_TRY(file_load(&cli->client, path, MANIFEST_TEXT_SIZE_MAX, &before));
    status = manifest_edit_replace(bytes_view(&before), &host, &after, &error, &refusal);
    if (status == STATUS_MALFORMED) {
        return report_text(cli, path, &error);
    }
    CLI_TRY(cli_check_either(cli, "replace the node", status, &refusal));
    CLI_TRY(file_rewrite(&cli->client, path, bytes_view(&after)));
    return answer(cli, path, bytes_view(&after));
}
