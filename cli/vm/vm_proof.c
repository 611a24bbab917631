/* `vm proof`: proofs of launches, fetched, verified offline, shown. */
#include "cli/vm/vm_proof.h"

#include "cli/common/connect.h"
#include "cli/common/output.h"
#include "cli/common/settings.h"
#include "cli/vm/vm_commands.h"

#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/client/image/image_folder.h"
#include "lib/client/library/image_library.h"

#include <stdlib.h>
#include <string.h>

static const struct column columns[] = {
    {"NAME", "name", 0},
    {"VM", "vm", COLUMN_WIDE | COLUMN_ALONE},
    {"PSEUDONYM", "pseudonym", COLUMN_WIDE},
    {"GENERATION", "generation", 0},
    {"POLICY NUMBER", "policy_number", COLUMN_ALONE},
    {"IMAGE", "image", COLUMN_WIDE | COLUMN_ALONE},
    {"RESCUE IMAGE", "rescue_image", COLUMN_ALONE},
    {"PERSISTENT", "disk_lasts", 0},
    {"HOST PROFILE", "host_profile", 0},
    {"ROLLBACK", "rollback", 0},
    {"ROLLBACK SUSPECTED", "rollback_suspected_at", COLUMN_ALONE},
    {"STRICT", "strict", 0},
    {"KEY SHARE", "key_share", COLUMN_WIDE},
    {"DEDICATED", "dedicated", COLUMN_WIDE},
    {"DEVELOPMENT", "development", 0},
    {"AUDIT LEAF", "audit_leaf", COLUMN_WIDE},
    {"TREE SIZE", "tree_size", COLUMN_WIDE},
    {"TREE HEAD", "tree_root", COLUMN_WIDE},
    {"CONFIGURATION", "configuration", COLUMN_WIDE},
    {"PROOF", "proof", COLUMN_WIDE},
    {NULL, NULL, 0},
};

static const char *rollback_word(const struct launch_report *report)
{
    if (report->rollback_suspected_s != 0) {
        return "suspected";
    }
    return report->rollback_excluded ? "none" : "unknown";
}

static bool is_for_people(const struct cli *cli)
{
    return cli->format == FORMAT_TABLE || cli->format == FORMAT_WIDE;
}

void protection_set(const struct cli *cli, struct value *object,
                    const struct vm_protection *protection, const char *name)
{
    value_set_string(object, "protection",
                     is_for_people(cli) ? vm_protection_word(protection)
                                        : vm_protection_code(protection));
    value_set_bool(object, "key_share", protection->has_share);
    value_set_string(object, "protection_text", vm_protection_sentence(protection, name).text);
}

void protection_print(const struct cli *cli, const struct value *object)
{
    if (is_for_people(cli)) {
        char *text = value_text(value_get(object, "protection_text"));

        (void)printf("%s\n", text);
        free(text);
    }
}

static struct value *proof_value(const struct cli *cli, const struct verified_proof *proof,
                                 bool is_saved)
{
    struct vm_protection protection = vm_protection_of_verdict(&proof->verdict);
    const struct launch_report *report = &proof->verdict.report;
    struct value *object = value_object();

    value_set_string(object, "name", proof->name);
    value_set_hex(object, "vm", digest_view(&report->fields.vm));
    value_set_hex(object, "pseudonym", VIEW_OF_ARRAY(report->fields.pseudonym));
    value_set_number(object, "generation", report->fields.generation);
    value_set_number(object, "policy_number", report->fields.policy.number);
    value_set_hex(object, "image", digest_view(&report->fields.image));
    if (digest_is_zero(&report->fields.rescue_image)) {
        value_set(object, "rescue_image", value_null());
    } else {
        value_set_hex(object, "rescue_image", digest_view(&report->fields.rescue_image));
    }
    value_set_bool(object, "disk_lasts", proof->has_persistent_disk);
    value_set_bool(object, "host_profile", report->closed_hosts);
    value_set_string(object, "rollback", rollback_word(report));
    value_set_time(object, "rollback_suspected_at", report->rollback_suspected_s);
    value_set_bool(object, "strict", report->strict);
    value_set_bool(object, "dedicated", protection.is_dedicated);
    value_set_bool(object, "development", report->development);
    value_set_number(object, "audit_leaf", report->leaf_index);
    value_set_number(object, "tree_size", report->tree_size);
    value_set_hex(object, "tree_root", digest_view(&report->root));
    value_set_hex(object, "configuration", digest_view(&proof->verdict.measurement.configuration));
    value_set_string(object, "proof", *proof->path ? proof->path : NULL);
    protection.is_saved = is_saved;
    protection_set(cli, object, &protection, proof->name);
    return object;
}

enum exit_code proof_show(const struct cli *cli, const struct verified_proof *proof)
{
    OWN(value) struct value *object = proof_value(cli, proof, false);

    protection_print(cli, object);
    return output_object(cli, object, columns);
}

enum profile_demand profile_demand_of(struct spec_text given)
{
    const bool is_overridden = spec_text_has(&given, "allow-ordinary-hosts") ||
                               option_is_set(given.cli, "allow-ordinary-hosts");

    if (spec_text_has(&given, "needs-strict")) {
        return PROFILE_STRICT_BY_REQUEST;
    }
    if (!is_overridden && setting_needs_strict(given.cli)) {
        return PROFILE_STRICT_BY_CONTEXT;
    }
    if (spec_text_has(&given, "needs-host-profile")) {
        return PROFILE_BY_REQUEST;
    }
    return !is_overridden && setting_needs_host_profile(given.cli) ? PROFILE_BY_CONTEXT
                                                                   : PROFILE_OPTIONAL;
}

/* Zeroes without --rescue. */
static enum exit_code rescue_image_read(const struct cli *cli, struct digest *ret_image)
{
    OWN(image_folder) struct image_folder image = {.path = ""};

    if (option_is_set(cli, "rescue")) {
        CLI_TRY(image_folder_load(&cli->client, option_value(cli, "rescue"), &image));
    }
    *ret_image = image.image;
    return EXIT_DONE;
}

static enum exit_code proof_get(const struct cli *cli, const char *word)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(recorded_vm) struct recorded_vm vm = {.path = ""};
    const bool waits = option_is_set(cli, "wait");
    const enum profile_demand demand = profile_demand_of(spec_text_of_options(cli));
    struct verified_proof proof;
    struct digest id, rescue_image;

    CLI_TRY(rescue_image_read(cli, &rescue_image));
    /* A whole id is longer than any name. */
    if (hex_decode(word, id.bytes, sizeof id.bytes) == STATUS_OK ||
        (!proof_path_is_valid(word) && typed_is_valid(TYPED_NAME, word, NULL))) {
        CLI_TRY(cli_session_open(cli, false, &session));
        CLI_TRY(client_proof_get(session, word, waits, demand, rescue_image, &proof));
    } else {
        CLI_TRY(recorded_vm_load(&cli->client, word, option_value(cli, "key-file"), &vm));
        vm.record.rescue_image = rescue_image;
        CLI_TRY(cli_session_open(cli, false, &session));
        CLI_TRY(client_proof_save(session, &vm, waits, demand, &proof));
    }
    return proof_show(cli, &proof);
}

/* A VM's name stands for the proof that `vm launch` has kept in the state directory. */
static enum exit_code proof_locate(const struct cli *cli, const char *word, char ret_file[PATH_MAX])
{
    OWN(launch_record) struct launch_record record = {.name = ""};
    struct digest perimeter_id;

    if (proof_path_is_valid(word) || !typed_is_valid(TYPED_NAME, word, NULL) || file_exists(word)) {
        return path_extend(&cli->client, word, "", ret_file);
    }
    CLI_TRY(setting_perimeter_id(cli, &perimeter_id));
    if (!image_library_find_launch(&cli->client, &perimeter_id, NULL, word, ret_file)) {
        return report(
            cli, EXIT_NOT_FOUND,
            phrase_of(
                "name the file %s.proof in its image's directory, or verify the current proof "
                "online with `tccpctl vm proof get %s`",
                word, word)
                .text,
            "the state directory has no proof of %s", word);
    }
    CLI_TRY(launch_record_load(&cli->client, ret_file, &record));
    /* Offline, nothing shows whether another VM has the name by now. */
    note(cli, "this is the VM %s, which was launched from here as %s at %s",
         hex_short(digest_view(&record.vm)).text, word, time_show(record.sealed_at_s).text);
    return EXIT_DONE;
}

static enum exit_code verify_one(const struct cli *cli, const char *word, struct value *list)
{
    OWN(recorded_vm) struct recorded_vm vm = {.path = ""};
    OWN(bytes) struct bytes bytes = {0};
    struct verified_proof proof;
    struct digest perimeter_id;
    char file[PATH_MAX], path[PATH_MAX];

    CLI_TRY(proof_locate(cli, word, file));
    CLI_TRY(proof_path(&cli->client, file, LAUNCH_PROOF_SUFFIX, sizeof path, path));
    CLI_TRY(file_load(&cli->client, path, LAUNCH_PROOF_SIZE_MAX, &bytes));
    CLI_TRY(recorded_vm_load(&cli->client, file, option_value(cli, "key-file"), &vm));
    CLI_TRY(setting_perimeter_id(cli, &perimeter_id));
    CLI_TRY(rescue_image_read(cli, &vm.record.rescue_image));
    CLI_TRY(client_proof_verify(&cli->client, &perimeter_id, &vm, bytes_view(&bytes),
                                profile_demand_of(spec_text_of_options(cli)), &proof));
    value_add(list, proof_value(cli, &proof, true));
    protection_print(cli, value_at(list, value_count(list) - 1));
    return EXIT_DONE;
}

/* All are looked at; one that does not hold outweighs one that is not there. */
static enum exit_code proof_verify(const struct cli *cli)
{
    OWN(value) struct value *list = value_list();
    enum exit_code worst = EXIT_DONE, exit_code;

    for (size_t i = 1; i < cli->argument_count; i++) {
        exit_code = verify_one(cli, argument_at(cli, i), list);
        if (exit_code == EXIT_UNTRUSTED || (exit_code != EXIT_DONE && worst == EXIT_DONE)) {
            worst = exit_code;
        }
    }
    exit_code = value_count(list) ? output_list(cli, list, columns) : EXIT_DONE;
    return worst != EXIT_DONE ? worst : exit_code;
}

enum exit_code vm_proof(struct cli *cli)
{
    const char *verb = argument_at(cli, 0);

    if (strcmp(verb, "verify") == 0) {
        return proof_verify(cli);
    }
    if ((strcmp(verb, "get") == 0 || strcmp(verb, "show") == 0) && cli->argument_count == 2) {
        return proof_get(cli, argument_at(cli, 1));
    }
    return report_usage(cli, "`vm proof verify FILE...` or `vm proof get FILE|NAME` is expected");
}
