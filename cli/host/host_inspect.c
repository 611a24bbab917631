/* `tccpctl host status`, `log`, `identity` and `evidence`, which change nothing. */
#include "cli/host/host_client.h"
#include "cli/host/host_commands.h"

#include "lib/base/protobuf.h"
#include "lib/transport/timer.h"

#include <string.h>

enum { FOLLOW_TIMEOUT_S = 3600 };

static bool is_well(const struct host_client *host)
{
    return strcmp(host->state->code, "ok") == 0;
}

/* answer_value() would round it to seconds. */
static void time_set(struct value *object, const char *key, unsigned time_ms)
{
    value_set(object, key, time_ms > 0 ? value_number(time_ms) : value_null());
}

enum exit_code host_status_run(struct cli *cli)
{
    static const struct answer_rule rules[] = {
        {"trial_left_s", .show = SHOW_OR_NULL},
        {"volume_size", .show = SHOW_OR_NULL},
        {"volume_free", .show = SHOW_OR_NULL, .set_with = "volume_size"},
        {"release", .show = SHOW_OR_NULL},
        {"reset", .show = SHOW_OR_NULL},
        {"mirror", .show = SHOW_OR_NULL},
        {"registration", .show = SHOW_OR_NULL},
        {"sealed_manifest", .show = SHOW_OR_NULL},
        {"tpm_command_ms", .show = SHOW_NEVER},
        {"tpm_quote_ms", .show = SHOW_NEVER},
        {"tpm_counter_ms", .show = SHOW_NEVER},
        {"tpm_ek_ms", .show = SHOW_NEVER},
        {0},
    };
    static const struct column columns[] = {
        {"NAME", "name", 0},
        {"STATE", "code", 0},
        {"DIAGNOSIS", "text", 0},
        {"ROLE", "role", 0},
        {"VERSION", "version", 0},
        {"VARIANT", "variant", COLUMN_WIDE},
        {"RELEASE", "release", 0},
        {"DEVIATIONS", "deviations", 0},
        {"RESET", "reset", 0},
        {"PERIMETER", "perimeter", 0},
        {"LOWEST EPOCH", "epoch_min", COLUMN_WIDE},
        {"SLOT", "slot", 0},
        {"TRIAL ENDS IN", "trial_left", COLUMN_SECONDS},
        {"UPTIME", "uptime", COLUMN_SECONDS},
        {"CLOCK", "now", 0},
        {"ADDRESSES", "addresses", 0},
        {"NICS", "nics", 0},
        {"DRIVE", "drive_size", COLUMN_BYTES},
        {"DRIVES", "drives", 0},
        {"MIRROR", "mirror", 0},
        {"ERRORS", "errors", 0},
        {"VOLUME MOUNTED", "volume_mounted", 0},
        {"VOLUME FREE", "volume_free", COLUMN_BYTES},
        {"TPM COMMAND (MS)", "tpm_command_ms", COLUMN_WIDE},
        {"TPM QUOTE (MS)", "tpm_quote_ms", COLUMN_WIDE},
        {"REBOOT NEEDED", "reboot_needed", 0},
        {NULL, NULL, 0},
    };
    const uint64_t deadline_ms = time_boot_ms() + (uint64_t)cli->client.timeout_s * 1000;
    const bool checks = option_is_set(cli, "check");
    OWN(host_client) struct host_client host = {0};
    OWN(value) struct value *object = NULL;

    CLI_TRY(host_client_open(&host, cli, argument_at(cli, 0), NULL));
    while (checks && host.waits && !is_well(&host) && time_boot_ms() < deadline_ms) {
        CLI_TRY(host_client_poll(&host));
    }
    object = answer_value(&host.state->base, rules);
    time_set(object, "tpm_command_ms", host.state->tpm_command_ms);
    time_set(object, "tpm_quote_ms", host.state->tpm_quote_ms);
    time_set(object, "tpm_counter_ms", host.state->tpm_counter_ms);
    time_set(object, "tpm_ek_ms", host.state->tpm_ek_ms);
    CLI_TRY(output_object(cli, object, columns));
    return checks && !is_well(&host)
               ? report(cli, EXIT_NOT_READY, "", "%s: %s", host.name, host.state->text)
               : EXIT_DONE;
}

/* A host's text must not control the terminal. */
static struct view made_printable(ProtobufCBinaryData text)
{
    for (size_t i = 0; i < text.len; i++) {
        if (text.data[i] != '\n' && (text.data[i] < ' ' || text.data[i] > '~')) {
            text.data[i] = '?';
        }
    }
    return protobuf_view(text);
}

enum exit_code host_log_run(struct cli *cli)
{
    const bool follows = option_is_set(cli, "follow");
    struct host_question question = {
        .verb = TCCP__HOST_VERB__HOST_LOG, .what = "read the log of", .tolerates_reboot = follows};
    OWN(host_client) struct host_client host = {0};

    CLI_TRY(host_client_open(&host, cli, argument_at(cli, 0), NULL));
    host.waits |= follows;
    if (follows && !option_is_set(cli, "timeout")) {
        cli->client.timeout_s = FOLLOW_TIMEOUT_S;
    }
    for (;;) {
        const struct hex_short boot = hex_short(protobuf_view(host.state->boot));
        OWN(host_reply) Tccp__HostReply *reply = NULL;

        CLI_TRY(host_client_ask(&host, &question, &reply));
        if (!follows) {
            return output_text(cli, "log", made_printable(reply->data));
        }
        if (reply->data.len > 0) {
            CLI_TRY(output_text(cli, "log", made_printable(reply->data)));
        }
        CLI_TRY(host_client_poll(&host));
        question.number = strcmp(boot.text, hex_short(protobuf_view(host.state->boot)).text) == 0
                              ? reply->number
                              : 0;
    }
}

enum exit_code host_identity_run(struct cli *cli)
{
    static const struct host_question question = {.verb = TCCP__HOST_VERB__HOST_IDENTITY,
                                                  .what = "get the identity of"};
    OWN(host_client) struct host_client host = {0};
    OWN(host_reply) Tccp__HostReply *reply = NULL;
    OWN(writer) struct writer entry = writer_new(FRAME_SIZE_MAX);
    struct reader reader;

    CLI_TRY(host_client_open(&host, cli, argument_at(cli, 0), NULL));
    option_wait_for_tpm(cli);
    CLI_TRY(host_client_ask(&host, &question, &reply));
    /* The entry's first line has only a placeholder for the name. */
    reader = reader_of(made_printable(reply->data));
    while (reader.left > 0 && reader_u8(&reader) != '\n') {
    }
    writer_format(&entry, "%s %s {\n", image_role_name(host.image.role), host.name);
    writer_view(&entry, reader_rest(&reader));
    return output_text(cli, "entry", (struct view){entry.data, entry.size});
}

enum exit_code host_evidence_run(struct cli *cli)
{
    static const struct column columns[] = {
        {"NAME", "name", 0}, {"DIRECTORY", "directory", 0}, {NULL, NULL, 0}};
    const char *directory = argument_at(cli, 1);
    OWN(host_client) struct host_client host = {0};
    OWN(evidence_folder) struct evidence_folder evidence = {0};
    OWN(value) struct value *object = value_object();

    CLI_TRY(evidence_folder_check_new(cli, directory));
    CLI_TRY(host_client_open(&host, cli, argument_at(cli, 0), NULL));
    option_wait_for_tpm(cli);
    CLI_TRY(host_client_evidence(&host, &evidence));
    CLI_TRY(evidence_folder_store(cli, directory, &evidence));
    value_set_string(object, "name", host.name);
    value_set_string(object, "directory", directory);
    return output_object(cli, object, columns);
}
