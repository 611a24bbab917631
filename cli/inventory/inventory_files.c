#include "cli/inventory/inventory_files.h"

#include "cli/common/output.h"
#include "cli/inventory/inventory_text.h"
#include "cli/inventory/trusted_boot.h"
#include "cli/policy/policy_file.h"
#include "cli/policy/policy_make.h"

#include "lib/attest/certificate_list.h"
#include "lib/base/statement.h"
#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/predict/pe_image.h"

#include <limits.h>
#include <sys/stat.h>

#define INVENTORY_SUFFIX ".inventory"
#define HINT_KINDS                                                                                 \
    "give CA certificates, a host's identity from `tccpctl host identity`, a directory from "      \
    "`tccpctl host evidence`, an event log, or an image such as node.efi"

enum { IDENTITY_SIZE_MAX = 256 * 1024, DER_SEQUENCE = 0x30 };

enum exit_code inventory_load(const struct cli *cli, const char *key_path,
                              struct inventory *ret_inventory)
{
    OWN(bytes) struct bytes bytes = {0};
    char path[PATH_MAX];

    CLI_TRY(path_extend(&cli->client, key_path, INVENTORY_SUFFIX, path));
    if (!file_exists(path)) {
        *ret_inventory = inventory_new();
        return EXIT_DONE;
    }
    CLI_TRY(file_load(&cli->client, path, INVENTORY_SIZE_MAX, &bytes));
    if (inventory_parse(bytes_view(&bytes), ret_inventory) != STATUS_OK) {
        return report(cli, EXIT_FAILED,
                      "restore it from your backup; a new one would not know what was withdrawn",
                      "%s is damaged, or from a later release", path);
    }
    return EXIT_DONE;
}

enum exit_code inventory_store(const struct cli *cli, const char *key_path,
                               const struct inventory *inventory)
{
    OWN(bytes) struct bytes bytes = {0};
    char path[PATH_MAX];

    CLI_TRY(path_extend(&cli->client, key_path, INVENTORY_SUFFIX, path));
    CLI_TRY(cli_check(cli, "save the inventory", inventory_pack(inventory, &bytes)));
    return file_store(&cli->client, path, 0600, bytes_view(&bytes));
}

enum exit_code inventory_sets_load(const struct cli *cli, struct inventory *inventory)
{
    const char *path;

    for (size_t i = 0; (path = option_value_at(cli, "with", i)); i++) {
        OWN(reference_set) struct reference_set *set = NULL;
        OWN(bytes) struct bytes bytes = {0};

        CLI_TRY(reference_file_open(cli, path, &set, &bytes));
        inventory_keep_set(inventory, bytes_view(&bytes));
    }
    return EXIT_DONE;
}

/* --- images --- */

void inventory_image_show(const struct cli *cli, const char *name, const struct closed_image *image)
{
    const struct image_identity *identity = &image->identity;

    note(cli,
         "%s: %s image %s, variant %s. Compare with your own build:\n  Authenticode SHA-256 %s",
         name, image_role_name(identity->role), identity->version, identity->variant,
         hex_digest(&image->digest).text);
    if (*identity->release) {
        note(cli, "  TCCP %s, with the packages of lock file %.16s", identity->release,
             identity->lock_sha256);
    } else {
        note(cli, "  It is of TCCP 0.4 or earlier, and does not record how it was built.");
    }
    for (unsigned i = 0; i < identity->deviation_count; i++) {
        note(cli, "  It is not a plain build: %s", identity->deviations[i]);
    }
    if (identity->nts.count == 0) {
        note(cli, "  It pins no NTS servers, so the operator sets its date.");
    } else {
        note(cli, "  NTS servers %s\n  NTS CA SHA-256 %s", identity->nts.list,
             identity->nts.ca_sha256);
    }
    if (identity->allows_early_dma) {
        client_alert(&cli->client, "early-dma",
                     "%s lets devices use DMA before the IOMMU is set up; unless the firmware "
                     "prevents that, a hostile card could change the kernel",
                     name);
    }
    if (identity->allows_uncleared_memory) {
        client_alert(&cli->client, "uncleared-memory",
                     "%s does not check that a reset clears the memory; unless the firmware "
                     "always does so, the operator could read what is left",
                     name);
    }
}

static enum exit_code image_add(const struct cli *cli, const char *path, struct view file,
                                struct inventory *inventory)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct closed_image image;
    const enum status status = inventory_add_image(inventory, file, path, &image, &refusal);

    if (status != STATUS_OK) {
        return report_about(cli, "trust", path, status, &refusal);
    }
    inventory_image_show(cli, path, &image);
    return EXIT_DONE;
}

/* --- boots --- */

static bool is_directory(const char *path)
{
    struct stat info;

    return stat(path, &info) == 0 && S_ISDIR(info.st_mode);
}

static enum exit_code boot_load(const struct cli *cli, const char *path,
                                struct evidence_folder *ret_evidence, struct trusted_boot *ret_boot)
{
    struct appraisal appraisal = {0};

    if (!is_directory(path)) {
        CLI_TRY(evidence_or_log_load(cli, path, ret_evidence));
    } else if (file_exists(phrase_of("%s/eventlog.bin", path).text)) {
        CLI_TRY(good_evidence_load(cli, path, ret_evidence, &appraisal));
    } else {
        return report(cli, EXIT_FAILED, HINT_KINDS, "the directory %s has no eventlog.bin", path);
    }
    *ret_boot = (struct trusted_boot){bytes_view(&ret_evidence->event_log), appraisal.pcrs, path};
    return EXIT_DONE;
}

static enum exit_code boot_add(const struct cli *cli, const char *path, struct inventory *inventory)
{
    OWN(evidence_folder) struct evidence_folder evidence = {0};
    OWN(writer) struct writer screen = writer_new(2 * (size_t)EVENT_LOG_SIZE_MAX);
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes text = {0};
    struct trusted_boot boot = {0};
    struct tpm_public ek;
    enum status status;

    CLI_TRY(boot_load(cli, path, &evidence, &boot));
    status = trusted_boot_add_code(&boot, inventory, &refusal);
    if (status != STATUS_OK) {
        return report_about(cli, "trust", path, status, &refusal);
    }
    /* A holder's own rescue system can show the firmware's code without Secure Boot. */
    if (trusted_boot_add_keys(&boot, inventory, &refusal) != STATUS_OK) {
        client_alert(&cli->client, "secure-boot-unusable", "%s adds no Secure Boot keys: %s", path,
                     refusal.detail);
    }
    if (tpm_public_parse(bytes_view(&evidence.ek_public), &ek) == STATUS_OK) {
        (void)inventory_add(inventory, INVENTORY_KIND(TPM), tpm_name_view(&ek.name), path);
    }
    inventory_boot_write(boot.log, &screen);
    CLI_TRY(cli_check(cli, "show the boot", writer_take(&screen, &text)));
    note(cli, "%s: compare with `tccpctl host check` on a server that you trust:", path);
    note_lines(cli, bytes_view(&text));
    return EXIT_DONE;
}

enum exit_code inventory_file_add_keys(const struct cli *cli, const char *path,
                                       struct inventory *inventory)
{
    OWN(evidence_folder) struct evidence_folder evidence = {0};
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct trusted_boot boot = {0};
    enum status status;

    CLI_TRY(boot_load(cli, path, &evidence, &boot));
    status = trusted_boot_add_keys(&boot, inventory, &refusal);
    return status == STATUS_OK ? EXIT_DONE : report_about(cli, "trust", path, status, &refusal);
}

/* --- identities and certificates --- */

/* Returns whether the file is the identity of exactly one host. A manifest is not, because its
 * TPMs are the operator's choice. */
static bool identity_read(struct view file, struct tpm_name *ret_ek)
{
    OWN(bytes) struct bytes text = {0};
    struct text_error error;
    struct statement_reader reader = {.error = &error};
    struct statement statement;
    unsigned section_count = 0, ek_count = 0;

    if (file.size > IDENTITY_SIZE_MAX || plain_text_decode(file, &text, &error) != STATUS_OK) {
        return false;
    }
    reader.bytes = reader_of(bytes_view(&text));
    while (reader.bytes.left > 0) {
        if (statement_read(&reader, &statement) != STATUS_OK) {
            return false;
        }
        section_count += statement.opens;
        if (statement.assigns && statement.count == 1 && word_is(&statement.words[0], "ek")) {
            ek_count += inventory_tpm_parse(statement.value.text, ret_ek) == STATUS_OK;
        }
    }
    return section_count == 1 && ek_count == 1;
}

/* The operator's bundles and approvals contain certificates too, which must not be taken for CAs
 * that the holder has chosen. */
static bool is_der_or_text(struct view file)
{
    OWN(bytes) struct bytes text = {0};
    struct text_error error;

    return file.size > 0 && file.size <= CERTIFICATE_LIST_INPUT_SIZE_MAX &&
           (file.data[0] == DER_SEQUENCE || plain_text_decode(file, &text, &error) == STATUS_OK);
}

static enum exit_code certificates_add(const struct cli *cli, const char *path, struct view file,
                                       struct inventory *inventory)
{
    OWN(certificate_list) struct certificate_list list = {0};
    const enum status status =
        is_der_or_text(file) ? certificate_list_parse(&list, file) : STATUS_NOT_FOUND;

    if (status == STATUS_MALFORMED) {
        return report(cli, EXIT_FAILED, "", "%s %s", path, certificate_list_error(status));
    }
    if (status != STATUS_OK) {
        return report(cli, EXIT_FAILED, HINT_KINDS, "%s is not a file that an inventory accepts",
                      path);
    }
    for (size_t i = 0; i < list.count; i++) {
        const struct digest digest = sha256(list.items[i]);

        note(cli, "%s: the certificate %s calls itself\n  %s", path,
             hex_short(digest_view(&digest)).text, certificate_subject(list.items[i]).text);
        (void)inventory_add(inventory, INVENTORY_KIND(CA), digest_view(&digest), path);
    }
    return EXIT_DONE;
}

enum exit_code inventory_file_add(const struct cli *cli, const char *path,
                                  struct inventory *inventory)
{
    OWN(bytes) struct bytes bytes = {0};
    struct event_log log;
    struct tpm_name ek;
    struct view file;

    if (is_directory(path)) {
        return boot_add(cli, path, inventory);
    }
    CLI_TRY(file_load(&cli->client, path, PE_IMAGE_SIZE_MAX, &bytes));
    file = bytes_view(&bytes);
    if (view_begins_with(file, "MZ")) {
        return image_add(cli, path, file, inventory);
    }
    if (event_log_open(file, &log, NULL) == STATUS_OK) {
        return boot_add(cli, path, inventory);
    }
    if (identity_read(file, &ek)) {
        (void)inventory_add(inventory, INVENTORY_KIND(TPM), tpm_name_view(&ek), path);
        return EXIT_DONE;
    }
    return certificates_add(cli, path, file, inventory);
}

/* --- answers --- */

struct value *inventory_entry_describe(const Tccp__InventoryEntry *entry)
{
    const struct view value = protobuf_view(entry->value);
    struct value *object = value_object();
    const char *state = entry->roles != 0 ? "allowed" : "known";

    value_set_string(object, "id", inventory_value_text(entry->kind, value, true).text);
    value_set(object, "short_id",
              value_format("%.16s", inventory_value_text(entry->kind, value, true).text));
    value_set_string(object, "kind", inventory_kind_name(entry->kind));
    value_set_string(object, "state", entry->withdrawn_in != 0 ? "withdrawn" : state);
    value_set_string(object, "source", entry->source);
    if (entry->kind == INVENTORY_KIND(IMAGE)) {
        const struct image_identity identity = inventory_image(entry).identity;

        value_set(object, "image",
                  value_format("%s %s", image_role_name(identity.role), identity.version));
        value_set_string(object, "role", image_role_name(identity.role));
        value_set_string(object, "version", identity.version);
        value_set_string(object, "release", *identity.release ? identity.release : NULL);
    }
    return object;
}
