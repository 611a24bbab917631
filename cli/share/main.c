/* tccp-share: releases a customer's key shares to nodes that it has appraised. */
#include "cli/share/commands.h"

#include "lib/base/text.h"
#include "lib/client/share/share_log.h"
#include "lib/daemon/daemon.h"

#include "config.h"

#include <argp.h>
#include <string.h>

enum {
    SECRET_HEAP_SIZE = 64 * 1024,
    TIMEOUT_S = 20,
    MESSAGE_PERIOD_S = 600,
    MESSAGE_COUNT_MAX = 200
};
enum {
    OPTION_PINNED = 256,
    OPTION_JSON,
    OPTION_BUNDLE,
    OPTION_CONTEXT,
    OPTION_ADDR,
    OPTION_PERIMETER
};

const char *argp_program_version = "tccp-share " PACKAGE_VERSION;

static const struct argp_option option_table[] = {
    {"pinned", OPTION_PINNED, NULL, 0, "from now on, use only manifests that you approve", 1},
    {"json", OPTION_JSON, NULL, 0, "with log: print one JSON object for each entry", 1},
    {"bundle", OPTION_BUNDLE, "FILE", 0, "with approve: take the manifest from this file", 1},
    {"yes", 'y', NULL, 0, "with approve or unpin: do not ask", 1},
    {.doc = "As for tccpctl, whose settings apply:", .group = 2},
    {"context", OPTION_CONTEXT, "NAME", 0, "use this context of tccpctl", 2},
    {"addr", OPTION_ADDR, "ADDRESS", 0, "a member's address; may be repeated", 2},
    {"perimeter", OPTION_PERIMETER, "ID", 0, "the pinned perimeter id", 2},
    {0},
};

static const char help[] =
    "Releases the key shares of your VMs to nodes that it has appraised itself. Without a command, "
    "it runs until it is stopped. It connects to the coordinator, and listens on no port.\v"
    "Commands:\n"
    "  key               print the public key, for `tccpctl vm launch --share-key`\n"
    "  log               show the releases and denials\n"
    "  status            show the manifest in force, and what awaits your approval\n"
    "  approve [DIGEST]  review the manifest in force, and pin it\n"
    "  unpin             follow the key holders' manifests again";

enum exit_code share_prepare(struct share_call *call)
{
    CLIENT_TRY(user_addresses(&call->settings, &call->addresses));
    if (!address_list_needs_identity(&call->addresses) ||
        address_relay_host(call->addresses.items[0])) {
        return client_fail(&call->client, EXIT_USAGE, "run `tccpctl join`, or give --addr",
                           "the network addresses of the coordinator's members are needed");
    }
    return share_state_key(&call->state, &call->key);
}

enum exit_code share_connect(const struct share_call *call, const struct client_context *client,
                             struct client_session **ret_session)
{
    struct session_config config = {
        .addresses = call->addresses,
        .anchor = call->anchor,
        .identity = {.path = "of the service", .key = call->key, .borrows_key = true},
    };

    CLIENT_TRY(identity_make_bare(client, &config.identity));
    return session_open_with(client, &config, NULL, ret_session);
}

static enum exit_code share_show_key(struct share_call *call)
{
    char text[BASE64_SIZE(SPKI_SIZE_MAX)];

    CLIENT_TRY(share_state_key(&call->state, &call->key));
    base64_encode(private_key_spki(call->key), text);
    (void)puts(text);
    return EXIT_DONE;
}

static const struct share_command {
    const char *name;
    enum exit_code (*run)(struct share_call *call);
    bool takes_argument, takes_pinned, takes_json, takes_yes;
} commands[] = {
    {"the service", share_serve, .takes_pinned = true},
    {"key", .run = share_show_key},
    {"log", share_show_log, .takes_json = true},
    {"status", .run = share_show_status},
    {"approve", share_approve, .takes_argument = true, .takes_yes = true},
    {"unpin", share_unpin, .takes_yes = true},
};

struct share_arguments {
    struct share_call call;
    const struct share_command *command;
    const char *context;
};

static void word_add(const struct argp_state *state, char *word)
{
    struct share_arguments *arguments = state->input;

    if (state->arg_num == 1 && arguments->command->takes_argument) {
        arguments->call.argument = word;
        return;
    }
    for (size_t i = 1; state->arg_num == 0 && i < ARRAY_SIZE(commands); i++) {
        if (strcmp(word, commands[i].name) == 0) {
            arguments->command = &commands[i];
            return;
        }
    }
    argp_error(state, "%s '%s'", state->arg_num == 0 ? "unknown command" : "unexpected argument",
               share_text_clean(word));
}

static void option_check(const struct argp_state *state, const char *name, bool is_given,
                         bool is_allowed)
{
    const struct share_arguments *arguments = state->input;

    if (is_given && !is_allowed) {
        argp_error(state, "%s is not an option of %s", name, arguments->command->name);
    }
}

static error_t on_argument(int key, char *value, struct argp_state *state)
{
    struct share_arguments *arguments = state->input;
    struct share_call *call = &arguments->call;

    switch (key) {
    case OPTION_PINNED:
        call->is_pinned = true;
        return 0;
    case OPTION_JSON:
        call->is_json = true;
        return 0;
    case OPTION_BUNDLE:
        call->bundle_path = value;
        return 0;
    case 'y':
        call->is_confirmed = true;
        return 0;
    case OPTION_CONTEXT:
        arguments->context = value;
        return 0;
    case OPTION_PERIMETER:
        call->settings.perimeter = value;
        return 0;
    case OPTION_ADDR:
        if (call->settings.address_count == ADDRESS_OPTION_COUNT_MAX) {
            argp_error(state, "more than %d addresses", ADDRESS_OPTION_COUNT_MAX);
        }
        call->settings.addresses[call->settings.address_count++] = value;
        return 0;
    case ARGP_KEY_ARG:
        word_add(state, value);
        return 0;
    case ARGP_KEY_END:
        option_check(state, "--pinned", call->is_pinned, arguments->command->takes_pinned);
        option_check(state, "--json", call->is_json, arguments->command->takes_json);
        option_check(state, "--bundle", call->bundle_path, arguments->command->takes_argument);
        option_check(state, "--yes", call->is_confirmed, arguments->command->takes_yes);
        return 0;
    default: /* argp's keys are no enum. */
        return ARGP_ERR_UNKNOWN;
    }
}

/* The coordinator can cause messages, and they may quote it. So they are limited and cleaned. */
static void on_event(UNUSED void *argument, const struct client_event *event)
{
    static uint64_t period;
    static unsigned count;
    struct phrase text = phrase_of("%s", event->text);

    if (period != now_s() / MESSAGE_PERIOD_S) {
        period = now_s() / MESSAGE_PERIOD_S;
        count = 0;
    }
    if (++count > MESSAGE_COUNT_MAX && event->kind != CLIENT_FAILURE) {
        return;
    }
    if (count == MESSAGE_COUNT_MAX) {
        text = phrase_of("further messages are left out for up to ten minutes");
    }
    (void)fprintf(stderr, "tccp-share: %s%s\n", event->kind == CLIENT_WARNING ? "warning: " : "",
                  share_text_clean(text.text));
    if (event->hint && *event->hint) {
        (void)fprintf(stderr, "hint: %s\n", event->hint);
    }
}

static enum exit_code command_run(struct share_arguments *arguments)
{
    struct share_call *call = &arguments->call;
    char error[DAEMON_ERROR_SIZE];

    if (daemon_harden(&(struct daemon_hardening){.secret_heap_size = SECRET_HEAP_SIZE}, NULL,
                      error) != STATUS_OK) {
        return client_fail(&call->client, EXIT_FAILED, "", "%s", error);
    }
    user_state_locate(&call->client);
    call->settings.client = &call->client;
    CLIENT_TRY(user_context_read(&call->client, arguments->context, &call->settings.file));
    CLIENT_TRY(user_anchor(&call->settings, &call->anchor));
    CLIENT_TRY(share_state_locate(&call->client, &call->anchor.perimeter_id, &call->state));
    CLIENT_TRY(arguments->command->run(call));
    return fflush(stdout) == 0 && !ferror(stdout)
               ? EXIT_DONE
               : client_fail_status(&call->client, "write the output", STATUS_IO);
}

int main(int argc, char **argv)
{
    struct share_arguments arguments = {
        .call.client = {.listener.on_event = on_event, .timeout_s = TIMEOUT_S},
        .command = &commands[0],
    };
    const struct argp argp = {
        .options = option_table, .parser = on_argument, .args_doc = "[COMMAND]", .doc = help};
    enum exit_code result;

    arguments_refuse_secrets(argc, argv);
    (void)argp_parse(&argp, argc, argv, 0, NULL, &arguments);
    result = command_run(&arguments);
    private_key_free(arguments.call.key);
    config_file_cleanup(&arguments.call.settings.file);
    return (int)result;
}
