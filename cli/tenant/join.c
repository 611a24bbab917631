/*
 * `join`: takes a new user from an address and a perimeter id to a working context.
 *
 * Invariants:
 * - No file is written before the coordinator has been verified against the id.
 * - No key is ever overwritten, and no context but an unfinished one of this command.
 * - The command can be interrupted at any point, and the same command then resumes.
 * - It only asks whether the key is admitted, so the coordinator stores nothing for a stranger.
 */
#include "cli/common/output.h"
#include "cli/common/passphrase.h"
#include "cli/tenant/join_context.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/image/store_client.h"
#include "lib/client/session/trust.h"
#include "lib/perimeter/strict_mode.h"
#include "lib/transport/address.h"
#include "lib/transport/timer.h"

#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define PORT_DEFAULT "7440"
#define RESUME_HINT "the same command resumes, with the same key"

enum { PAUSE_FIRST_MS = 200, PAUSE_MAX_MS = 3000 };

struct join {
    const struct cli *cli;
    const char *name; /* that the user suggests to the operator */
    struct trust_anchor anchor;
    struct join_context context;
    struct identity identity; /* It has a certificate once the key is admitted. */
    struct certificate certificate;
};

static void join_cleanup(struct join *join)
{
    identity_free(&join->identity);
}

static const char *context_name(const struct cli *cli)
{
    return option_is_set(cli, "context") ? option_value(cli, "context")
                                         : environment_value("TCCP_CONTEXT");
}

static enum exit_code identity_choose(struct join *join)
{
    const struct cli *cli = join->cli;
    const char *given = option_value(cli, "identity"), *context = context_name(cli);
    /* A certificate lies beside its key, so each context needs a key file of its own. */
    const struct phrase file =
        phrase_of("%s%s%s.key", context ? context : "", context ? "-" : "", join->name);

    if (given) {
        return realpath(given, join->context.identity) ? EXIT_DONE
                                                       : report_errno(cli, "open", given);
    }
    return path_of_config(file.text, PATH_MAX, join->context.identity)
               ? EXIT_DONE
               : report(cli, EXIT_FAILED, "set HOME or XDG_CONFIG_HOME",
                        "there is no directory for your key");
}

static enum exit_code arguments_read(struct join *join)
{
    const struct cli *cli = join->cli;
    const char *address = argument_at(cli, 0), *login = environment_value("USER");
    const struct phrase with_port = phrase_of("%s:" PORT_DEFAULT, address);
    const struct user_settings settings = {
        .client = &cli->client,
        .perimeter = argument_at(cli, 1),
        .addresses = {strpbrk(address, ":,") ? address : with_port.text},
        .address_count = 1,
        .file = cli->context,
    };
    struct address parsed;

    if (view_begins_with(view_string(address), "tccp1-")) {
        return report_usage(cli, "the address comes first, and then the perimeter id");
    }
    if (option_is_set(cli, "addr") || option_is_set(cli, "perimeter")) {
        return report_usage(cli, "join takes the address and the id as arguments, not as options");
    }
    CLI_TRY(user_addresses(&settings, &join->context.addresses));
    for (size_t i = 0; i < join->context.addresses.count; i++) {
        if (address_parse(join->context.addresses.items[i], &parsed) != STATUS_OK ||
            parsed.is_unix) {
            return report_usage(cli, "join needs a network address, such as tc1.example:7440");
        }
    }
    CLI_TRY(user_anchor(&settings, &join->anchor));
    join->context.perimeter_id = join->anchor.perimeter_id;
    join->context.needs_closed_hosts = !option_is_set(cli, "allow-ordinary-hosts");
    join->name = option_value(cli, "name");
    if (!join->name) {
        join->name = login && typed_is_valid(TYPED_NAME, login, NULL) ? login : "user";
    }
    CLI_TRY(typed_check(cli, "--name", TYPED_NAME, join->name));
    return identity_choose(join);
}

/* The session is bare unless there is a certificate. */
static enum exit_code session_open(const struct join *join, const struct client_context *client,
                                   struct private_key *key, struct client_session **ret_session)
{
    struct session_config config = {
        .addresses = join->context.addresses,
        .anchor = join->anchor,
        .identity = {.key = key, .borrows_key = true},
    };
    const struct view certificate = bytes_view(&join->identity.certificate);

    CLI_TRY(
        certificate.size > 0
            ? client_check(client, "connect", bytes_copy(certificate, &config.identity.certificate))
            : identity_make_bare(client, &config.identity));
    return client_session_open(client, &config, ret_session);
}

/* It is no failure if the key is not admitted: the identity then still lacks its certificate. */
static enum exit_code admission_ask(struct join *join, const struct client_context *client,
                                    struct private_key *key)
{
    OWN(client_session) struct client_session *session = NULL;
    enum exit_code exit_code;

    CLI_TRY(session_open(join, client, key, &session));
    (void)session_keep_refusals(session, true);
    exit_code = session_enroll(session, "join", &join->identity.certificate, &join->certificate);
    if (session_refusal(session) == REFUSAL_NOT_AUTHORIZED) {
        return EXIT_DONE;
    }
    return session_refusal(session) == REFUSAL_NONE
               ? exit_code
               : client_refuse(client, "join", session_refusal_said(session));
}

/* A key for this one question lets a typo show before anybody thinks of a passphrase. */
static enum exit_code coordinator_verify(struct join *join)
{
    const struct cli *cli = join->cli;
    OWN(private_key) struct private_key *key = NULL;
    struct client_context silent = cli->client;
    struct client_failure failure;
    enum exit_code exit_code;

    CLI_TRY(cli_check(cli, "make a key", private_key_generate(KEY_ECDSA_P256, &key)));
    silent.failure = &failure;
    exit_code = admission_ask(join, &silent, key);
    bytes_free(&join->identity.certificate);
    if (exit_code == EXIT_DONE) {
        return EXIT_DONE;
    }
    return client_fail_again(&cli->client, exit_code, &failure,
                             exit_code == EXIT_UNTRUSTED
                                 ? "compare the id with the one from the key holders, and check "
                                   "the address and this machine's clock"
                                 : "check the address and your connection, or ask the operator");
}

/* It would be replaced. A certificate holds its perimeter's id as plain bytes. */
static bool certificate_is_foreign(const struct join *join, const char *path)
{
    OWN(bytes) struct bytes der = {0};

    return file_read_at(AT_FDCWD, path, CERTIFICATE_SIZE_MAX, &der) == STATUS_OK && der.size > 0 &&
           !memmem(der.data, der.size, join->context.perimeter_id.bytes, SHA256_SIZE);
}

static enum exit_code key_get(struct join *join)
{
    const struct cli *cli = join->cli;
    const char *path = join->context.identity;
    struct user_settings settings = cli_settings(cli);
    char certificate[PATH_MAX];

    memcpy(join->identity.path, path, sizeof join->identity.path);
    CLI_TRY(path_extend(&cli->client, path, ".crt", certificate));
    if (!join->context.exists && !option_is_set(cli, "identity") && file_exists(certificate)) {
        return report(cli, EXIT_FAILED,
                      "pass another --name for a new key, or --identity with this one if it "
                      "belongs to this cloud",
                      "the key %s is in use already", path);
    }
    if (!join->context.exists && certificate_is_foreign(join, certificate)) {
        return report(cli, EXIT_FAILED,
                      "copy the key to another file and name that, or leave out --identity",
                      "%s has the certificate of another cloud beside it", path);
    }
    if (file_exists(path) || join->context.exists) {
        settings.identity = path;
        return user_key_load(&settings, path, &join->identity.key);
    }
    folders_make(path);
    CLI_TRY(
        cli_check(cli, "make a key", private_key_generate(KEY_ECDSA_P256, &join->identity.key)));
    return key_store(cli, path, join->identity.key);
}

/* Whatever fails meanwhile may be an outage, which should not end a wait of hours. */
static enum exit_code admission_await(struct join *join)
{
    const struct cli *cli = join->cli;
    const uint64_t until_ms = time_boot_ms() + (uint64_t)cli->client.timeout_s * 1000;
    struct client_context silent = cli->client;
    struct client_failure failure;
    bool was_failing = false;

    silent.failure = &failure;
    note(cli, "Waiting until the operator has admitted the key ...");
    client_waiting(&cli->client, RESUME_HINT);
    for (int pause_ms = PAUSE_FIRST_MS; join->identity.certificate.size == 0;) {
        bool is_failing;

        if (option_is_set(cli, "timeout") && time_boot_ms() >= until_ms) {
            return report(cli, EXIT_TIMED_OUT, RESUME_HINT, "the key was not admitted in %u s",
                          cli->client.timeout_s);
        }
        (void)poll(NULL, 0, pause_ms);
        pause_ms = pause_ms < PAUSE_MAX_MS ? pause_ms + PAUSE_FIRST_MS : pause_ms;
        is_failing = admission_ask(join, &silent, join->identity.key) != EXIT_DONE;
        if (is_failing && !was_failing) {
            client_warn(&cli->client, failure.code, "%s; still trying", failure.text);
        }
        was_failing = is_failing;
    }
    return EXIT_DONE;
}

/* Otherwise the user would find out only after the first image is downloaded and sealed. */
static enum exit_code store_check(const struct cli *cli, struct client_session *session)
{
    OWN(store_client) struct store_client store = {0};
    const struct digest key_id = session_caller(session);

    CLI_TRY(store_client_open(session, &store));
    if (!store.objects) {
        client_warn(&cli->client, "no-image-store",
                    "this cloud has no image store, so a launch needs --location unless its "
                    "servers can read your files");
    } else if (!store_client_has_login(&store)) {
        client_warn(
            &cli->client, "no-store-login",
            "you cannot upload images yet: ask the operator for a login to the image store, "
            "for the key %s",
            hex_digest(&key_id).text);
    }
    return EXIT_DONE;
}

static enum exit_code join_finish(struct join *join)
{
    const struct cli *cli = join->cli;
    OWN(client_session) struct client_session *session = NULL;
    OWN(bytes) struct bytes bytes = {0}, statement = {0}, strict = {0};
    OWN(bundle) struct bundle *bundle = NULL;
    struct refusal refusal = {.code = REFUSAL_NOT_CLOSED};

    CLI_TRY(session_open(join, &cli->client, join->identity.key, &session));
    CLI_TRY(bundle_ask(session, &bytes));
    CLI_TRY(session_verify_bundle(session, "join", bytes_view(&bytes), &bundle));
    if (join->context.is_draft && join->context.needs_closed_hosts &&
        join->certificate.role == ROLE_CUSTOMER) {
        CLI_TRY(statements_ask(session, &statement, &strict));
        if (closed_members_check(bytes_view(&statement), bundle, &refusal) != STATUS_OK) {
            /* The draft stays, and requires closed hosts, until the user decides otherwise. */
            return report_refusal_with(
                cli, "join", &refusal,
                "ask the operator for closed hosts; or, if the operator may read your VMs, repeat "
                "the command with --allow-ordinary-hosts");
        }
        /* A perimeter never leaves strict mode, so the operator must not hide it later. */
        join->context.needs_strict =
            strict_mode_require(bytes_view(&strict), bundle, &refusal) == STATUS_OK;
    }
    CLI_TRY(identity_store_certificate(&cli->client, &join->identity,
                                       bytes_view(&join->identity.certificate)));
    CLI_TRY(join_context_finish(cli, &join->context, bundle));
    return join->certificate.role == ROLE_CUSTOMER ? store_check(cli, session) : EXIT_DONE;
}

/* --- output --- */

struct public_text {
    char text[BASE64_SIZE(SPKI_SIZE_MAX)];
};

static struct public_text public_text_of(const struct join *join)
{
    struct public_text key;

    base64_encode(private_key_spki(join->identity.key), key.text);
    return key;
}

static bool is_for_people(const struct cli *cli)
{
    return cli->format == FORMAT_TABLE || cli->format == FORMAT_WIDE;
}

/* The output of a script is one document, so it gets this as a message. */
static void request_show(const struct join *join)
{
    const struct phrase text =
        phrase_of("Send this to the operator, who runs it to admit your public key:\n"
                  "  tccpctl user add %s --role customer --public-key - <<<%s",
                  join->name, public_text_of(join).text);

    if (is_for_people(join->cli)) {
        (void)printf("%s\n", text.text);
        (void)fflush(stdout);
    } else {
        note_lines(join->cli, view_string(text.text));
    }
}

static void overrides_warn(const struct cli *cli)
{
    static const char *const variables[] = {"TCCP_ADDR", "TCCP_PERIMETER", "TCCP_IDENTITY"};

    for (size_t i = 0; i < ARRAY_SIZE(variables); i++) {
        if (environment_value(variables[i])) {
            client_alert(&cli->client, "context-overridden",
                         "%s overrides the context in this shell: run `unset TCCP_ADDR "
                         "TCCP_PERIMETER TCCP_IDENTITY`",
                         variables[i]);
            return;
        }
    }
}

static bool needs_strict(const struct join *join)
{
    return join->context.needs_strict || setting_needs_strict(join->cli);
}

static const char *hosts_sentence(const struct join *join)
{
    if (needs_strict(join)) {
        return "Your VMs will run only on closed hosts, in strict mode.";
    }
    return join->context.needs_closed_hosts
               ? "Your VMs will run only on closed hosts."
               : "Your VMs may run on ordinary hosts, whose root can read them.";
}

static enum exit_code result_show(const struct join *join)
{
    static const struct column columns[] = {{"NAME", "name", 0}, {NULL, NULL, 0}};
    const struct cli *cli = join->cli;
    const bool is_admitted = join->identity.certificate.size > 0;
    const char *role = is_admitted ? certificate_role_name(join->certificate.role) : NULL;
    OWN(value) struct value *object = value_object();

    overrides_warn(cli);
    if (!join->context.is_draft) {
        note(cli, "%s existed already, and keeps its addresses and settings.", join->context.path);
    }
    if (!join->context.is_draft && !setting_has_join_defaults(cli)) {
        client_alert(&cli->client, "no-join-defaults",
                     "add the line `defaults = \"" JOIN_DEFAULTS "\"` to it, or else give each "
                     "launch --network and --ssh-key");
    }
    if (!is_for_people(cli)) {
        value_set_string(object, "name", is_admitted ? join->certificate.subject : join->name);
        value_set_bool(object, "admitted", is_admitted);
        value_set_string(object, "role", role);
        value_set_string(object, "public_key", public_text_of(join).text);
        value_set_string(object, "identity", join->context.identity);
        value_set_string(object, "context", join->context.path);
        value_set_bool(object, "needs_host_profile", join->context.needs_closed_hosts);
        value_set_bool(object, "needs_strict", needs_strict(join));
        return output_object(cli, object, columns);
    }
    if (!is_admitted) {
        (void)printf("Next: run the same command again when the operator has done so.\n");
        return output_end(cli);
    }
    (void)printf("You have joined as the %s %s.\n", role, join->certificate.subject);
    if (join->certificate.role == ROLE_CUSTOMER) {
        (void)printf("%s\n", hosts_sentence(join));
    }
    if (option_is_set(cli, "context")) {
        (void)printf("To use this context, run: export TCCP_CONTEXT=%s\n", context_name(cli));
    }
    (void)printf("Next: tccpctl %s\n", join->certificate.role == ROLE_CUSTOMER
                                           ? "vm launch debian-12 --name web"
                                           : "status");
    return output_end(cli);
}

static enum exit_code join_run(struct cli *cli)
{
    OWN(join) struct join join = {.cli = cli};

    CLI_TRY(arguments_read(&join));
    CLI_TRY(join_context_open(cli, &join.context));
    CLI_TRY(coordinator_verify(&join));
    note(cli, "This cloud matches the perimeter id.");
    note(cli, "That protects you only if the id came from the key holders, not from the operator.");
    CLI_TRY(key_get(&join));
    note(cli, "Your identity is %s.", join.context.identity);
    note(cli, "Back it up now: it opens all your VMs, and nobody can replace it.");
    CLI_TRY(join_context_begin(cli, &join.context));
    CLI_TRY(admission_ask(&join, &cli->client, join.identity.key));
    if (join.identity.certificate.size == 0) {
        request_show(&join);
        if (option_is_set(cli, "no-wait")) {
            return result_show(&join);
        }
        CLI_TRY(admission_await(&join));
        client_waiting(&cli->client, NULL);
    }
    CLI_TRY(join_finish(&join));
    return result_show(&join);
}

OPTIONS(join_options) = {
    {"name", 0, "NAME", "the user name to ask for (default: your login name)"},
    {"allow-ordinary-hosts", 0, NULL,
     "do not require closed hosts; root on an ordinary host can read your VMs"},
    NO_PASSPHRASE_OPTION,
    OPTIONS_END,
};

const struct cli_command join_commands[] = {
    {"join", NULL, "ADDRESS PERIMETER-ID", 2, 2, "get access to a cloud",
     "Get the address from the operator, and the perimeter id from the key holders. Everything "
     "else is verified against that id.\n"
     "The command creates your identity key and a context in ~/.config/tccp, prints the public "
     "key for the operator, and waits until that is admitted. If you interrupt it or pass "
     "--no-wait, run it again later. It overwrites no key and no context. Use --context NAME for a "
     "second cloud, and --identity for a key that you have already.\n"
     "The context requires closed hosts unless you pass --allow-ordinary-hosts, because an "
     "operator could hide them. If the cloud is in strict mode, the context requires that too.\n"
     "If the key holders have published a succession pin, set TCCP_SUCCESSION_PIN to it. The "
     "context keeps the succession that was verified.\n"
     "In that context, commands wait for their result, and exports are complete. `vm launch` uses "
     "the only network and your SSH key, allows migration, and never falls back to an ephemeral "
     "disk.\n"
     "Example:\n"
     "  tccpctl join tc1.example:7440 tccp1-...",
     join_options, join_run},
    {0},
};
