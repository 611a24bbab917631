/* `perimeter show` and `perimeter apply`: what is in force in a running cluster. */
#include "cli/common/connect.h"
#include "cli/common/settings.h"
#include "cli/perimeter/effect.h"
#include "cli/perimeter/perimeter.h"
#include "cli/perimeter/perimeter_commands.h"
#include "cli/policy/policy_store.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/files.h"
#include "lib/client/session/trust.h"
#include "lib/perimeter/strict_mode.h"

#include <limits.h>
#include <stdio.h>
#include <uv.h>

/* What the coordinator shows is verified like a file of a stranger's. Over the local socket of a
 * machine of one's own the id may be unknown yet: then it is what is shown. */
static enum exit_code shown_verify(const struct cli *cli, const Tccp__PerimeterBundle *shown,
                                   struct view bytes, struct bundle **ret_bundle)
{
    const struct bundle_expectation expectation = {
        .perimeter_id = sha256(protobuf_view(shown->root)),
        .now_s = now_s(),
        .tolerate_expired_manifest = true,
        .tolerate_no_endorsement = true,
    };
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;

    if (setting_perimeter(cli)) {
        return bundle_verify(cli, "trust the member's bundle", bytes, ret_bundle);
    }
    client_alert(&cli->client, "perimeter-unpinned",
                 "no perimeter is pinned, so this is only what the member's socket reports");
    status = bundle_check(bytes, &expectation, ret_bundle, &refusal);
    return cli_check_either(cli, "trust the member's bundle", status, &refusal);
}

static enum exit_code statement_save(const struct cli *cli, struct client_session *session,
                                     const struct bundle *bundle, const char *path)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes bytes = {0};
    enum status status;

    CLI_TRY(closed_members_ask(session, &bytes));
    status = closed_members_check(bytes_view(&bytes), bundle, &refusal);
    return status == STATUS_OK
               ? file_store_message(&cli->client, path, &tccp__signed_document__descriptor,
                                    bytes_view(&bytes))
               : report_either(cli, "save the statement", status, &refusal);
}

static enum exit_code strict_save(const struct cli *cli, struct client_session *session,
                                  const struct bundle *bundle, const char *path)
{
    OWN(bytes) struct bytes closed = {0}, strict = {0};
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum strict_mode mode;
    enum status status;

    CLI_TRY(statements_ask(session, &closed, &strict));
    status = strict_statement_check(bytes_view(&strict), bundle, &mode, &refusal);
    CLI_TRY(cli_check_either(cli, "save the statement", status, &refusal));
    return file_store_message(&cli->client, path, &tccp__signed_document__descriptor,
                              bytes_view(&strict));
}

static enum exit_code show_online(const struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(bytes) struct bytes bytes = {0};
    OWN(bundle) struct bundle *bundle = NULL;
    const char *out = option_value(cli, "out");
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *state = NULL;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(session_ask(session, SESSION_READ, "read the perimeter", ADMIN_EMPTY(perimeter_get),
                        &response));
    CLI_TRY(cli_check(cli, "read the perimeter",
                      protobuf_pack(&response->perimeter->base, BUNDLE_SIZE_MAX, &bytes)));
    CLI_TRY(shown_verify(cli, response->perimeter, bytes_view(&bytes), &bundle));
    if (out) {
        CLI_TRY(file_store_message(&cli->client, out, &tccp__perimeter_bundle__descriptor,
                                   bytes_view(&bytes)));
    }
    if (option_value(cli, "closed")) {
        CLI_TRY(statement_save(cli, session, bundle, option_value(cli, "closed")));
    }
    if (option_value(cli, "strict")) {
        CLI_TRY(strict_save(cli, session, bundle, option_value(cli, "strict")));
    }
    /* Unlike the statement, the status is available without a leader. */
    CLI_TRY(session_ask_status(session, &state));
    return bundle_show(cli, bundle, *state->status->strict ? state->status->strict : "no");
}

enum exit_code perimeter_show(struct cli *cli)
{
    if (argument_at(cli, 0) && option_value(cli, "closed")) {
        return report_usage(cli,
                            "--closed asks the coordinator: a bundle does not hold the statement");
    }
    if (argument_at(cli, 0) && option_value(cli, "strict")) {
        return report_usage(cli,
                            "--strict asks the coordinator: a bundle does not hold the statement");
    }
    return argument_at(cli, 0) ? perimeter_verify(cli) : show_online(cli);
}

/* --- perimeter apply --- */

struct change {
    Tccp__SignedDocument *manifest, *endorsement;
    struct bytes closed_members, strict;
    size_t succession_count;
    Tccp__SignedDocument *successions[SUCCESSION_COUNT_MAX];
};

static void change_free(struct change *change)
{
    bytes_free(&change->closed_members);
    bytes_free(&change->strict);
    tccp__signed_document__free_unpacked(change->manifest, NULL);
    tccp__signed_document__free_unpacked(change->endorsement, NULL);
    for (size_t i = 0; i < change->succession_count; i++) {
        tccp__signed_document__free_unpacked(change->successions[i], NULL);
    }
}
DEFINE_OWN_VALUE(change, change_free)

/* The default file has the name of a document, and the option's name as its suffix. */
static enum exit_code statement_load(const struct cli *cli, const char *option,
                                     enum document_kind kind, struct bytes *ret_bytes)
{
    const char *const documents[] = {argument_at(cli, 0), option_value(cli, "endorsement")};
    const char *path = option_value(cli, option);
    char beside[PATH_MAX];

    for (size_t i = 0; !path && i < ARRAY_SIZE(documents); i++) {
        if (documents[i] &&
            snprintf(beside, sizeof beside, "%s.%s", documents[i], option) < (int)sizeof beside &&
            file_exists(beside)) {
            path = beside;
            note(cli, "The %s is taken from %s.", document_kind_name(kind), path);
        }
    }
    return path ? file_load(&cli->client, path, CLOSED_MEMBERS_SIZE_MAX, ret_bytes) : EXIT_DONE;
}

static enum exit_code change_load(const struct cli *cli, struct change *ret_change)
{
    const char *manifest = argument_at(cli, 0), *endorsement = option_value(cli, "endorsement");
    const char *succession;

    CLI_TRY(statement_load(cli, "closed", DOCUMENT_CLOSED_MEMBERS, &ret_change->closed_members));
    CLI_TRY(statement_load(cli, "strict", DOCUMENT_STRICT, &ret_change->strict));
    if (!manifest && !endorsement && ret_change->closed_members.size == 0 &&
        ret_change->strict.size == 0) {
        return report_usage(cli, "nothing is to be applied: give a signed manifest, --endorsement, "
                                 "--closed or --strict");
    }
    if (manifest) {
        CLI_TRY(signed_document_load(cli, manifest, &ret_change->manifest));
    }
    if (endorsement) {
        CLI_TRY(signed_document_load(cli, endorsement, &ret_change->endorsement));
    }
    while (ret_change->succession_count < SUCCESSION_COUNT_MAX &&
           (succession = option_value_at(cli, "succession", ret_change->succession_count))) {
        CLI_TRY(signed_document_load(cli, succession,
                                     &ret_change->successions[ret_change->succession_count]));
        ret_change->succession_count++;
    }
    return EXIT_DONE;
}

/* The reference sets that the manifest names, or some of them. */
static enum exit_code references_upload(const struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    const char *path;

    if (option_value(cli, "with")) {
        CLI_TRY(cli_session_open(cli, false, &session));
    }
    for (size_t i = 0; (path = option_value_at(cli, "with", i)); i++) {
        OWN(value) struct value *shown = NULL;

        CLI_TRY(policy_store_upload(cli, session, path, &shown));
    }
    return EXIT_DONE;
}

/* A cluster that has just been founded takes a moment to raise its command level. */
static enum exit_code level_await(const struct cli *cli, unsigned level)
{
    enum { PAUSE_MS = 200 };
    OWN(client_session) struct client_session *session = NULL;

    CLI_TRY(cli_session_open(cli, false, &session));
    for (;;) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;

        CLI_TRY(session_ask(session, SESSION_READ, "read the command level", ADMIN_EMPTY(status),
                            &response));
        if (response->status->level >= level) {
            return EXIT_DONE;
        }
        session_set_waiting(session, "the command level is still too low for the statement",
                            "`tccpctl cluster members` shows which member is behind or holds it");
        uv_sleep(PAUSE_MS);
    }
}

static enum exit_code level_check(const struct cli *cli, const struct change *change)
{
    enum { CLOSED_MEMBERS_LEVEL = 7 };
    OWN(client_session) struct client_session *session = NULL;

    if (!change->manifest && !change->endorsement && option_is_set(cli, "wait")) {
        return level_await(cli, change->strict.size > 0 ? STRICT_LEVEL : CLOSED_MEMBERS_LEVEL);
    }
    if (change->strict.size == 0) {
        return EXIT_DONE;
    }
    CLI_TRY(cli_session_open(cli, false, &session));
    return strict_level_require(session, "apply this");
}

static const char *signatures_hint(const struct change *change)
{
    return change->succession_count > 0 && !(change->manifest && change->endorsement)
               ? "a succession is applied together with a manifest and an endorsement by the new "
                 "keys: `tccpctl perimeter apply SIGNED --endorsement FILE --succession FILE`"
               : NULL;
}

enum exit_code perimeter_apply_run(struct cli *cli)
{
    OWN(change) struct change change = {.manifest = NULL};
    Tccp__PerimeterApply apply = TCCP__PERIMETER_APPLY__INIT;
    const bool is_dry_run = option_is_set(cli, "dry-run");
    struct accepted accepted;

    CLI_TRY(accepted_read(cli, &accepted));
    CLI_TRY(change_load(cli, &change));
    CLI_TRY(level_check(cli, &change));
    if (!is_dry_run) {
        CLI_TRY(references_upload(cli));
    }
    apply.manifest = change.manifest;
    apply.endorsement = change.endorsement;
    apply.closed_members = protobuf_data(bytes_view(&change.closed_members));
    apply.strict = protobuf_data(bytes_view(&change.strict));
    apply.successions = change.successions;
    apply.n_successions = change.succession_count;
    apply.n_accept = accepted.count;
    apply.accept = accepted.names;
    apply.references_follow = is_dry_run && option_is_set(cli, "with");
    return reviewed_change_run(cli, &(struct reviewed_change){
                                        .what = "apply this",
                                        .request = ADMIN_REQUEST(perimeter_apply, &apply),
                                        .preview = ADMIN_REQUEST(perimeter_preview, &apply),
                                        .accepted = &accepted,
                                        .signatures_hint = signatures_hint(&change),
                                    });
}
