/* `perimeter`, offline: bundles and manifests verified, shown, compared. */
#include "cli/perimeter/perimeter.h"

#include "cli/common/connect.h"
#include "cli/common/settings.h"
#include "cli/perimeter/effect.h"
#include "cli/perimeter/perimeter_commands.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/files.h"
#include "lib/client/session/trust.h"
#include "lib/perimeter/manifest_diff.h"
#include "lib/perimeter/manifest_text.h"

static const struct column columns[] = {
    {"PERIMETER", "perimeter", 0},
    {"NAME", "name", 0},
    {"SUCCESSION", "succession", 0},
    {"SUCCESSION PIN", "succession_pin", COLUMN_WIDE},
    {"THRESHOLD", "threshold", 0},
    {"KEYS", "keys", COLUMN_WIDE},
    {"VERSION", "version", 0},
    {"EPOCH", "epoch", 0},
    {"NOT BEFORE", "not_before", 0},
    {"NOT AFTER", "not_after", 0},
    {"EXPIRED", "expired", 0},
    {"LEASE", "lease", COLUMN_WIDE | COLUMN_SECONDS},
    {"MEMBERS", "members", 0},
    {"NODES", "nodes", 0},
    {"OPERATORS", "operators", 0},
    {"POLICIES", "policies", 0},
    {"REFERENCES", "references", COLUMN_WIDE},
    {"DEVELOPMENT", "development", 0},
    {"STRICT", "strict", 0},
    {"DIGEST", "digest", COLUMN_WIDE},
    {"ENDORSED", "endorsed", 0},
    {"ENDORSEMENT", "endorsement", 0},
    {NULL, NULL, 0},
};

enum exit_code bundle_show(const struct cli *cli, const struct bundle *bundle, const char *strict)
{
    OWN(value) struct value *object = value_object();
    OWN(bytes) struct bytes text = {0};

    if (option_is_set(cli, "text")) {
        enum status status = manifest_print(bundle->manifest, &text);

        return status == STATUS_OK ? output_text(cli, "manifest", bytes_view(&text))
                                   : report_status(cli, "print the manifest", status);
    }
    root_describe(object, &bundle->root);
    manifest_describe(object, bundle->manifest);
    value_set_bool(object, "expired", bundle->manifest_expired);
    value_set_bool(object, "endorsed", bundle->endorsed);
    if (strict) {
        value_set_string(object, "strict", strict);
    }
    if (bundle->endorsed) {
        endorsement_describe(object, &bundle->endorsement);
    }
    if (bundle->manifest->development) {
        client_alert(&cli->client, "development-perimeter",
                     "this is a development perimeter: its PCRs protect nothing");
    }
    return output_object(cli, object, columns);
}

enum exit_code bundle_verify(const struct cli *cli, const char *what, struct view bytes,
                             struct bundle **ret_bundle)
{
    struct bundle_expectation expectation = {
        .now_s = now_s(),
        .tolerate_expired_manifest = option_is_set(cli, "allow-expired"),
        .tolerate_no_endorsement = option_is_set(cli, "allow-unendorsed"),
    };

    CLI_TRY(setting_expectation(cli, &expectation));
    return bundle_accept(&cli->client, what, bytes, &expectation, ret_bundle);
}

enum exit_code perimeter_verify(struct cli *cli)
{
    OWN(bytes) struct bytes bytes = {0};
    OWN(bundle) struct bundle *bundle = NULL;
    const char *path = argument_at(cli, 0);

    CLI_TRY(file_load(&cli->client, path, BUNDLE_SIZE_MAX, &bytes));
    CLI_TRY(bundle_verify(cli, phrase_of("verify %s", path).text, bytes_view(&bytes), &bundle));
    return bundle_show(cli, bundle, NULL);
}

/* --- perimeter bundle --- */

static enum exit_code optional_document(const struct cli *cli, const char *option,
                                        Tccp__SignedDocument **ret_document)
{
    const char *path = option_value(cli, option);

    return path ? signed_document_load(cli, path, ret_document) : EXIT_DONE;
}

static enum exit_code bundle_write(const struct cli *cli, const struct root_files *files,
                                   const Tccp__PerimeterBundle *message)
{
    const char *path = argument_at(cli, 0);
    OWN(bytes) struct bytes bytes = {0};
    OWN(bundle) struct bundle *bundle = NULL;
    struct refusal refusal = {.code = REFUSAL_NONE};
    const struct bundle_expectation expectation = {
        .perimeter_id = files->root.id,
        .now_s = now_s(),
        .tolerate_no_endorsement = !message->endorsement || option_is_set(cli, "allow-expired"),
    };
    enum status status = protobuf_pack(&message->base, BUNDLE_SIZE_MAX, &bytes);

    if (status == STATUS_OK) {
        status = bundle_check(bytes_view(&bytes), &expectation, &bundle, &refusal);
    }
    if (status == STATUS_OK && message->endorsement && !bundle->has_endorsement) {
        refusal = bundle->unendorsed;
        status = STATUS_REFUSED;
    }
    CLI_TRY(cli_check_either(cli, "make this bundle", status, &refusal));
    CLI_TRY(file_store_message(&cli->client, path, &tccp__perimeter_bundle__descriptor,
                               bytes_view(&bytes)));
    return bundle_show(cli, bundle, NULL);
}

static enum exit_code perimeter_bundle(struct cli *cli)
{
    OWN(root_files) struct root_files files = {.path = ""};
    OWN(signed_document) Tccp__SignedDocument *manifest = NULL;
    OWN(signed_document) Tccp__SignedDocument *endorsement = NULL;
    Tccp__PerimeterBundle message = TCCP__PERIMETER_BUNDLE__INIT;
    const char *manifest_path = option_value(cli, "manifest");

    if (!manifest_path) {
        return report_usage(cli, "--manifest is missing: the signed manifest");
    }
    CLI_TRY(root_files_load(cli, manifest_path, &files));
    CLI_TRY(signed_manifest_load(cli, manifest_path, &manifest));
    CLI_TRY(optional_document(cli, "endorsement", &endorsement));
    message.root = protobuf_data(bytes_view(&files.root_bytes));
    message.successions = files.successions;
    message.n_successions = files.succession_count;
    message.manifest = manifest;
    message.endorsement = endorsement;
    return bundle_write(cli, &files, &message);
}

/* --- perimeter diff --- */

static enum exit_code perimeter_diff(struct cli *cli)
{
    OWN(manifest_file) struct manifest_file before = {.manifest = NULL};
    OWN(manifest_file) struct manifest_file after = {.manifest = NULL};
    OWN(bytes) struct bytes changes = {0};
    enum status status;

    CLI_TRY(manifest_file_load(cli, argument_at(cli, 0), &before));
    CLI_TRY(manifest_file_load(cli, argument_at(cli, 1), &after));
    status = manifest_diff(before.manifest, after.manifest, &changes);
    return status == STATUS_OK ? output_text(cli, "changes", bytes_view(&changes))
                               : report_status(cli, "compare the manifests", status);
}

/* --- the commands --- */

OPTIONS(perimeter_draft_options) = {
    {"member-policy", 0, "FILE", "the policy that members must match"},
    {"node-policy", 0, "FILE", "the policy that nodes must match; repeat it for each model"},
    {"manufacturer-ca", 0, "FILE",
     "CA certificates of the TPM manufacturer, in PEM or DER; repeatable"},
    {"operator", 0, "FILE", "an operator's public key, in a file called NAME.key.pub; repeatable"},
    {"development", 0, NULL, "declare that the TPMs are emulated, and so give no protection"},
    {"out", 0, "FILE", "write the text to this file (default: standard output)"},
    OPTIONS_END,
};
OPTIONS(perimeter_edit_options) = {
    {"validity", 0, "DURATION", "let the manifest expire so long from now, such as 365d"},
    {"epoch", 0, "NUMBER", "set the epoch to this number, or with `next` raise it by one"},
    {"policy", 0, "FILE", "put this policy in the place of the one of its name; repeatable"},
    {"replace", 0, "FILE", "give a member or node the keys of this identity; repeatable"},
    OPTIONS_END,
};
OPTIONS(perimeter_bundle_options) = {
    {"root", 0, "FILE", "the perimeter's root (default: perimeter.root beside the manifest)"},
    {"manifest", 0, "FILE", "the signed manifest, or a bundle that contains it"},
    {"endorsement", 0, "FILE", "the cluster's endorsement, if it has one yet"},
    {"allow-expired", 0, NULL, "accept an expired endorsement, to restore a backup"},
    OPTIONS_END,
};
OPTIONS(perimeter_verify_options) = {
    {"text", 0, NULL, "print the manifest's text"},
    {"allow-expired", 0, NULL, "accept an expired manifest"},
    {"allow-unendorsed", 0, NULL, "accept a bundle without a valid endorsement"},
    OPTIONS_END,
};
OPTIONS(perimeter_show_options) = {
    {"text", 0, NULL, "print the manifest's text"},
    {"out", 0, "FILE", "save the bundle to this file"},
    {"closed", 0, "FILE", "verify the statement on closed members, and save it to this file"},
    {"strict", 0, "FILE", "verify the statement on strict mode, and save it to this file"},
    {"allow-expired", 0, NULL, "accept an expired manifest"},
    {"allow-unendorsed", 0, NULL, "accept a bundle without a valid endorsement"},
    OPTIONS_END,
};
OPTIONS(perimeter_apply_options) = {
    {"endorsement", 0, "FILE", "apply this endorsement"},
    {"closed", 0, "FILE",
     "apply this statement on closed members (default: the .closed file beside the manifest or the "
     "endorsement)"},
    {"strict", 0, "FILE",
     "apply this statement on strict mode, which cannot be undone (default: the .strict file "
     "beside the manifest or the endorsement)"},
    {"succession", 0, "FILE",
     "apply this change of keys from `ete succeed`; repeatable, oldest first"},
    {"with", 0, "FILE", "upload this reference set first; repeatable"},
    OLD_EPOCH_OPTION,
    {"dry-run", 0, NULL, "show the effect, and change nothing"},
    {"accept", 0, "CONSEQUENCE", CONSEQUENCE_NAMES "; repeatable"},
    OPTIONS_END,
};

const struct cli_command perimeter_commands[] = {
    {"perimeter", "draft", "IDENTITY...", 1, ARGUMENT_COUNT_MAX,
     "draft a first manifest from machine identities",
     "Each IDENTITY is a file with the output of `tcd --show-identity` or `nodeagent "
     "--show-identity`. Name the file after the machine's host name: the file tc1.example "
     "gives the name tc1 and the address tc1.example:7440. The policies are texts that `policy "
     "learn --values` wrote. The nodes' policy may also judge events and files. The draft then "
     "names its reference set, which you upload after the bootstrap.\n"
     "The command works offline. Read the draft before you sign it. manifest(5) describes its "
     "format.",
     perimeter_draft_options, perimeter_draft},
    {"perimeter", "edit", "MANIFEST", 1, 1, "turn a manifest's text into its next version",
     "The command raises `version` by one, makes the changes that the options ask for, and shows "
     "them. It works offline, edits the file in place, and keeps its comments.\n"
     "A policy is a text from `policy learn --values` or `policy predict --values`. An identity is "
     "the output of `--show-identity`, in a file that is named after the host, or that of `host "
     "identity`. The host keeps its addresses, and `replaces` names its former key.\n"
     "Example:\n"
     "  tccpctl perimeter edit manifest --validity 365d --replace identities/tc3",
     perimeter_edit_options, perimeter_edit},
    {"perimeter", "bundle", "FILE", 1, 1, "pack root, manifest and endorsement into a file",
     "You install the bundle on members and nodes, and anybody can check it with `perimeter "
     "verify`.\n"
     "Example:\n"
     "  tccpctl perimeter bundle bundle.tccp --root ete/perimeter.root \\\n"
     "      --manifest manifest.signed",
     perimeter_bundle_options, perimeter_bundle},
    {"perimeter", "verify", "FILE", 1, 1, "verify a bundle against the pinned id",
     "The command works offline. It refuses a bundle that is older than one that you have seen "
     "before.",
     perimeter_verify_options, perimeter_verify},
    {"perimeter", "diff", "OLD NEW", 2, 2, "show the differences between two manifests",
     "OLD and NEW can each be a manifest's text, a signed manifest or a bundle. Signatures are "
     "not checked.",
     NULL, perimeter_diff},
    {"perimeter", "show", "[FILE]", 0, 1, "show the current perimeter, or that of a bundle",
     "A bundle from a member is verified against the pinned perimeter id, exactly as a bundle "
     "from a file is.\n"
     "Example:\n"
     "  tccpctl perimeter show --out bundle.tccp",
     perimeter_show_options, perimeter_show},
    {"perimeter", "apply", "[MANIFEST]", 0, 1, "put a signed manifest or endorsement into effect",
     "You can apply a signed manifest, an endorsement, or both. With --succession, also give "
     "all documents that the new keys have signed. A manifest takes effect only when the "
     "coordinator has all the reference sets that it names.\n"
     "The command shows the effect on members, nodes, VMs, disks and users. A manifest that "
     "would cost the quorum, make disks unreachable or remove a customer is refused unless "
     "--accept names that consequence. A change that a running coordinator could not survive "
     "is always refused, whoever signed it.\n"
     "A dry run uploads nothing, and exits with the same status as the real change would.\n"
     "Example:\n"
     "  tccpctl perimeter apply manifest.signed --dry-run",
     perimeter_apply_options, perimeter_apply_run},
    {0},
};
