#include "cli/cluster/rotate.h"

#include "cli/audit/audit_source.h"
#include "cli/cluster/unlock.h"
#include "cli/common/documents.h"
#include "cli/common/output.h"
#include "cli/perimeter/closed_review.h"
#include "cli/perimeter/cluster_backup.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/files.h"
#include "lib/client/session/trust.h"
#include "lib/perimeter/endorsement_request.h"
#include "lib/perimeter/era.h"
#include "lib/perimeter/strict_mode.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <uv.h>

#define HINT_REPEAT "check `tccpctl cluster status` on each member, and run the same command again"
#define HINT_RAISE                                                                                 \
    "run `tccpctl perimeter edit MANIFEST --epoch next`, have it signed, and begin with --out"

enum { POLL_MS = 100 };

struct rotate {
    const struct cli *cli;
    struct client_session *session; /* With the coordinator that runs. */
    Tccp__RotationStep step;        /* It owns the two documents. */
    struct manifest *manifest;
    struct digest seed; /* The one that is endorsed. */
    struct bytes statement, strict;
};

static void rotate_free(struct rotate *rotate)
{
    client_session_cleanup(&rotate->session);
    manifest_cleanup(&rotate->manifest);
    tccp__signed_document__free_unpacked(rotate->step.manifest, NULL);
    tccp__signed_document__free_unpacked(rotate->step.endorsement, NULL);
    bytes_free(&rotate->statement);
    bytes_free(&rotate->strict);
}
DEFINE_OWN_VALUE(rotate, rotate_free)

/* Asks until the member is ready, or --timeout is over. */
static enum exit_code ask_patiently(struct client_session *session, const char *what,
                                    Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response)
{
    char message[256];
    enum exit_code exit_code;

    (void)snprintf(message, sizeof message, "cannot %s in time", what);
    session_restart_timeout(session);
    session_set_waiting(session, message, HINT_REPEAT);
    while ((exit_code = session_ask(session, SESSION_READ, what, request, ret_response)) ==
               EXIT_NOT_READY &&
           session_refusal(session) == REFUSAL_NOT_READY) {
        uv_sleep(POLL_MS);
    }
    session_set_waiting(session, NULL, NULL);
    return exit_code;
}

static enum exit_code member_ask(const struct cli *cli, const Tccp__MemberStatus *member,
                                 Tccp__AdminRequest *request, Tccp__AdminResponse **ret_response)
{
    OWN(client_session) struct client_session *session = NULL;
    char what[128];

    (void)snprintf(what, sizeof what, "prepare %s for the rotation", member->name);
    CLI_TRY(cli_session_open_at(cli, member->address, &session));
    return ask_patiently(session, what, request, ret_response);
}

static enum exit_code members_ask(const struct rotate *rotate, Tccp__AdminResponse **ret_response)
{
    return ask_patiently(rotate->session, "list the members", ADMIN_EMPTY(members_list),
                         ret_response);
}

/* --- the first run --- */

static enum exit_code request_ask(struct rotate *rotate, Tccp__AdminResponse **ret_response)
{
    const char *to = option_value(rotate->cli, "to");
    OWN(admin_response) Tccp__AdminResponse *listed = NULL;
    OWN(client_session) struct client_session *successor = NULL;
    Tccp__BootstrapBegin begin = TCCP__BOOTSTRAP_BEGIN__INIT;

    if (to) {
        begin.can_unlock = true;
        CLI_TRY(cli_session_open_at(rotate->cli, to, &successor));
        return ask_patiently(successor, "make the new seed", ADMIN_REQUEST(bootstrap_begin, &begin),
                             ret_response);
    }
    /* It is the same member whoever leads, so that a repeated command gets the same seed. */
    CLI_TRY(members_ask(rotate, &listed));
    for (size_t i = 0; i < listed->members->n_members; i++) {
        if (listed->members->members[i]->raft_id != 0) {
            return member_ask(rotate->cli, listed->members->members[i],
                              ADMIN_REQUEST(rotation_begin, &rotate->step), ret_response);
        }
    }
    (void)report(rotate->cli, EXIT_NOT_READY, HINT_REPEAT, "no member has joined yet");
    return EXIT_NOT_READY;
}

/* The key holders who ordered the recovery may not have known of every epoch. */
static enum exit_code epoch_check_unused(const struct rotate *rotate)
{
    struct bundle_expectation seen = {.now_s = 0};

    CLI_TRY(setting_expectation(rotate->cli, &seen));
    return rotate->manifest->epoch > seen.memory.epoch
               ? EXIT_DONE
               : report(rotate->cli, EXIT_FAILED, HINT_RAISE,
                        "you have seen epoch %" PRIu64 " in use, so the new one must be later",
                        seen.memory.epoch);
}

static enum exit_code request_write(struct rotate *rotate)
{
    static const struct column columns[] = {
        {"FILE", "file", 0}, {"EPOCH", "epoch", 0}, {"MEMBER", "member", 0}, {NULL, NULL, 0}};
    const struct cli *cli = rotate->cli;
    const char *out = option_value(cli, "out") ?: "rotation-request";
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *object = value_object();
    OWN(bytes) struct bytes bytes = {0};
    const Tccp__EndorsementRequest *made;

    CLI_TRY(option_is_set(cli, "old-epoch") ? epoch_check_unused(rotate) : EXIT_DONE);
    CLI_TRY(request_ask(rotate, &response));
    made = response->endorsement_request;
    if (made->epoch != rotate->manifest->epoch) {
        return report(cli, EXIT_FAILED,
                      "give it a bundle with the new manifest, and run `tccpctl host wipe HOST`",
                      "the bundle of %s is for epoch %" PRIu64, made->member, made->epoch);
    }
    CLI_TRY(cli_check(cli, "save the request",
                      protobuf_pack(&made->base, ENDORSEMENT_REQUEST_SIZE_MAX, &bytes)));
    CLI_TRY(file_store_message(&cli->client, out, &tccp__endorsement_request__descriptor,
                               bytes_view(&bytes)));
    note(cli,
         "Now the key holders run `tccpctl ete endorse %s --manifest %s%s --key KEY`.\nThen run "
         "this "
         "command with --endorsement %s.endorsement, and without --out.",
         out, argument_at(cli, 0), option_is_set(cli, "to") ? " --image MEMBER.efi" : "", out);
    value_set_string(object, "file", out);
    value_set_number(object, "epoch", made->epoch);
    value_set_string(object, "member", made->member);
    return output_object(cli, object, columns);
}

/* --- the end of the second run --- */

/* A run with the wrong files also finds its epoch in force, and must not pass for a rotation. */
static enum exit_code outcome_check(const struct rotate *rotate, uint64_t manifest_version,
                                    const struct cluster_trust *trust)
{
    const struct digest in_use = trust ? endorsement_seed(&trust->endorsement) : rotate->seed;

    if (manifest_version < rotate->manifest->version || !digest_equal(&in_use, &rotate->seed)) {
        return report(rotate->cli, EXIT_FAILED, HINT_RAISE,
                      "the seed has not changed: epoch %" PRIu64 " had already begun",
                      rotate->manifest->epoch);
    }
    return EXIT_DONE;
}

static enum exit_code epoch_await(const struct rotate *rotate, struct client_session *session,
                                  uint64_t era)
{
    static const struct column columns[] = {{"EPOCH", "epoch", 0},
                                            {"MANIFEST", "manifest_version", 0},
                                            {"LEADER", "leader", 0},
                                            {NULL, NULL, 0}};
    OWN(value) struct value *object = value_object();

    session_restart_timeout(session);
    session_set_waiting(session, "the rotation is decided, but the new epoch has no leader yet",
                        "`tccpctl cluster status` on each member shows its progress");
    for (;; uv_sleep(POLL_MS)) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;
        const enum exit_code exit_code = session_ask_status(session, &response);
        const struct cluster_trust *trust = session_trust(session);

        if (exit_code == EXIT_NOT_READY) {
            continue;
        }
        CLI_TRY(exit_code);
        if (response->status->epoch >= rotate->manifest->epoch && response->status->era >= era &&
            *response->status->leader &&
            (!trust || trust->endorsement.epoch >= rotate->manifest->epoch)) {
            CLI_TRY(outcome_check(rotate, response->status->manifest_version, trust));
            value_set_number(object, "epoch", response->status->epoch);
            value_set_number(object, "manifest_version", response->status->manifest_version);
            value_set_string(object, "leader", response->status->leader);
            break;
        }
    }
    note(rotate->cli,
         "The seed of epoch %" PRIu64
         " is in use. Fetch a backup now with `tccpctl cluster backup FILE`.\nWhoever "
         "has the old seed can still open older VMs, until their owners copy them.",
         rotate->manifest->epoch);
    return output_object(rotate->cli, object, columns);
}

/* --- ordinary members --- */

/* `holder` is set to a member that has the seed. While it is NULL, a member that lacks the seed is
 * left for later. */
static enum exit_code member_prepare(const struct rotate *rotate, const Tccp__MemberStatus *member,
                                     const Tccp__MemberStatus **holder)
{
    OWN(admin_response) Tccp__AdminResponse *asked = NULL, *shared = NULL, *stored = NULL;
    Tccp__RotationStep step = rotate->step;

    if (member->raft_id == 0 || member == *holder) {
        return EXIT_DONE;
    }
    note(rotate->cli, "asking %s ...", member->name);
    CLI_TRY(member_ask(rotate->cli, member, ADMIN_REQUEST(rotation_prepare, &step), &asked));
    step.seed_request = asked->rotation->seed_request;
    if (step.seed_request && !*holder) {
        return EXIT_DONE;
    }
    if (step.seed_request) {
        CLI_TRY(member_ask(rotate->cli, *holder, ADMIN_REQUEST(rotation_share, &step), &shared));
        step.seed_request = NULL;
        step.sealed = shared->rotation->sealed;
        CLI_TRY(member_ask(rotate->cli, member, ADMIN_REQUEST(rotation_prepare, &step), &stored));
    }
    *holder = *holder ?: member;
    note(rotate->cli, "%s has the new seed.", member->name);
    return EXIT_DONE;
}

static enum exit_code members_prepare(const struct rotate *rotate, const Tccp__MembersReply *listed)
{
    const Tccp__MemberStatus *holder = NULL;

    for (size_t i = 0; i < listed->n_members && !holder; i++) {
        CLI_TRY(member_prepare(rotate, listed->members[i], &holder));
    }
    if (!holder) {
        return report(
            rotate->cli, EXIT_FAILED,
            "nothing has changed; begin again with a manifest of the epoch after this one",
            "no member has the seed that was endorsed for epoch %" PRIu64, rotate->manifest->epoch);
    }
    for (size_t i = 0; i < listed->n_members; i++) {
        CLI_TRY(member_prepare(rotate, listed->members[i], &holder));
    }
    return EXIT_DONE;
}

static enum exit_code rotate_in_place(const struct rotate *rotate)
{
    OWN(admin_response) Tccp__AdminResponse *listed = NULL, *effect = NULL, *done = NULL;
    Tccp__PerimeterApply apply = TCCP__PERIMETER_APPLY__INIT;
    const struct cluster_trust *trust;

    CLI_TRY(members_ask(rotate, &listed));
    trust = session_trust(rotate->session);
    if (!trust || trust->endorsement.epoch != rotate->manifest->epoch) {
        apply.manifest = rotate->step.manifest;
        apply.endorsement = rotate->step.endorsement;
        CLI_TRY(members_prepare(rotate, listed->members));
        /* The leader hears from each member once a second. */
        CLI_TRY(ask_patiently(rotate->session, "rotate the seed",
                              ADMIN_REQUEST(perimeter_preview, &apply), &effect));
        CLI_TRY(session_ask(rotate->session, SESSION_CHANGE, "rotate the seed",
                            ADMIN_REQUEST(perimeter_apply, &apply), &done));
    } else {
        client_warn(&rotate->cli->client, "already-rotated",
                    "epoch %" PRIu64 " began before this run, which changes nothing",
                    rotate->manifest->epoch);
    }
    return epoch_await(rotate, rotate->session, 0);
}

/* --- closed members --- */

static enum exit_code audit_save(const struct rotate *rotate, const char *path)
{
    OWN(audit_source) struct audit_source source = {.cli = rotate->cli, .session = rotate->session};
    OWN(audit_verifier) struct audit_verifier verifier = {.next = 0};
    OWN(audit_file) struct audit_file file = {0};

    CLI_TRY(audit_source_open(&source, NULL, NULL));
    verifier = audit_verifier_new(&source.signed_head.head, 0);
    CLI_TRY(audit_file_create(&file, rotate->cli, path));
    CLI_TRY(audit_file_write(&file, bytes_view(&source.signed_head.bytes)));
    for (;;) {
        OWN(bytes) struct bytes slice = {0};

        CLI_TRY(audit_source_read(&source, &verifier, &slice));
        if (slice.size == 0) {
            return audit_file_finish(&file);
        }
        CLI_TRY(audit_file_write(&file, bytes_view(&slice)));
    }
}

/* Without `audit_path`, this is the rehearsal. */
static enum exit_code state_carry(const struct rotate *rotate, struct client_session *successor,
                                  const char *audit_path, uint64_t *ret_era)
{
    OWN(admin_response) Tccp__AdminResponse *given = NULL, *taken = NULL;
    OWN(loaded_backup) struct loaded_backup backup = {0};
    Tccp__RotationStep step = rotate->step;

    step.rehearsal = !audit_path;
    step.closed_members = protobuf_data(bytes_view(&rotate->statement));
    step.strict = protobuf_data(bytes_view(&rotate->strict));
    CLI_TRY(ask_patiently(rotate->session, "hand the state over",
                          ADMIN_REQUEST(handover_give, &step), &given));
    CLI_TRY(cluster_backup_download(rotate->cli, rotate->session, &backup));
    *ret_era = era_of(backup.verified.content.raft_id) + 1;
    if (audit_path && !file_exists(audit_path) && audit_save(rotate, audit_path) != EXIT_DONE) {
        client_warn(&rotate->cli->client, "audit-gap",
                    "the handover continues without the audit log's entries");
    }
    session_restart_timeout(successor);
    CLI_TRY(cluster_backup_upload(successor, bytes_view(&backup.file)));
    step.sealed = given->rotation->sealed;
    return ask_patiently(successor, "take the state over", ADMIN_REQUEST(handover_take, &step),
                         &taken);
}

static enum exit_code hand_over(const struct rotate *rotate, const char *to)
{
    const struct cli *cli = rotate->cli;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(client_session) struct client_session *successor = NULL;
    char audit_path[64];
    uint64_t era = 1;

    (void)snprintf(audit_path, sizeof audit_path, "audit-before-epoch-%" PRIu64,
                   rotate->manifest->epoch);
    CLI_TRY(cli_session_open_at(cli, to, &successor));
    CLI_TRY(session_ask_status(successor, &response));
    if (strcmp(response->status->phase, "running") != 0) {
        if (rotate->strict.size > 0) {
            CLI_TRY(strict_level_require(rotate->session, "hand the state over"));
        }
        CLI_TRY(unlock_signatures(cli, successor, option_value(cli, "endorsement"),
                                  rotate->step.endorsement));
        CLI_TRY(state_carry(rotate, successor, NULL, &era));
        note(cli,
             "%s can continue this state. If this command is interrupted from now on, run it again "
             "at once: no lease is renewed until it ends.",
             to);
        note(cli, "A VM that is in the middle of `vm suspend` or `vm resume` would lose its saved "
                  "memory. Check `tccpctl vm list` first.");
        CLI_TRY(confirm(cli, "Stop the present members for good"));
        CLI_TRY(state_carry(rotate, successor, audit_path, &era));
    }
    CLI_TRY(epoch_await(rotate, successor, era));
    note(cli, "Then run `tccpctl audit import %s`, and replace the old members.", audit_path);
    return EXIT_DONE;
}

/* --- the command --- */

static enum exit_code endorsement_load(struct rotate *rotate, const char *path)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct endorsement endorsement;
    enum status status;

    CLI_TRY(signed_document_load_locked(rotate->cli, path, &rotate->step.endorsement));
    status = endorsement_parse(protobuf_view(rotate->step.endorsement->document), &endorsement,
                               &refusal);
    if (status == STATUS_OK && endorsement.epoch != rotate->manifest->epoch) {
        status = refuse(&refusal, REFUSAL_EPOCH_MISMATCH,
                        "it is for epoch %" PRIu64 ", and the manifest for epoch %" PRIu64,
                        endorsement.epoch, rotate->manifest->epoch);
    }
    if (status != STATUS_OK) {
        return report_about(rotate->cli, "use", path, status, &refusal);
    }
    rotate->seed = endorsement_seed(&endorsement);
    return EXIT_DONE;
}

static enum exit_code documents_load(struct rotate *rotate)
{
    const struct cli *cli = rotate->cli;
    const char *endorsement = option_value(cli, "endorsement");
    struct refusal refusal = {.code = REFUSAL_NONE};
    char path[PATH_MAX];
    enum status status;

    CLI_TRY(signed_document_load(cli, argument_at(cli, 0), &rotate->step.manifest));
    status =
        manifest_parse(protobuf_view(rotate->step.manifest->document), &rotate->manifest, &refusal);
    if (status != STATUS_OK) {
        return report_about(cli, "read", argument_at(cli, 0), status, &refusal);
    }
    if (rotate->manifest->epoch == 1) {
        return report(cli, EXIT_FAILED, HINT_RAISE,
                      "%s is of the first epoch, so it asks for no new seed", argument_at(cli, 0));
    }
    if (!endorsement) {
        return EXIT_DONE;
    }
    CLI_TRY(endorsement_load(rotate, endorsement));
    (void)snprintf(path, sizeof path, "%s" STRICT_SUFFIX, endorsement);
    if (file_exists(path)) {
        CLI_TRY(file_load(&cli->client, path, STRICT_SIZE_MAX, &rotate->strict));
    }
    (void)snprintf(path, sizeof path, "%s" CLOSED_MEMBERS_SUFFIX, endorsement);
    return file_exists(path)
               ? file_load(&cli->client, path, CLOSED_MEMBERS_SIZE_MAX, &rotate->statement)
               : EXIT_DONE;
}

enum exit_code cluster_rotate(struct cli *cli)
{
    OWN(rotate) struct rotate rotate = {.cli = cli, .step = TCCP__ROTATION_STEP__INIT};
    const char *to = option_value(cli, "to");

    option_wait_for_tpm(cli);
    if (option_value(cli, "endorsement") && option_value(cli, "out")) {
        return report_usage(cli, "--out belongs to the first run, and --endorsement to the second");
    }
    if (to && !address_relay_host(to) && !view_begins_with(view_string(to), "unix:")) {
        return report_usage(cli, "--to takes relay:HOST, where HOST is an empty closed member");
    }
    CLI_TRY(documents_load(&rotate));
    CLI_TRY(cli_session_open(cli, false, &rotate.session));
    /* Each member gets a session of its own, but the passphrase is needed only once. */
    cli->unlocked_key = session_identity(rotate.session)->key;
    if (!rotate.step.endorsement) {
        return request_write(&rotate);
    }
    return to ? hand_over(&rotate, to) : rotate_in_place(&rotate);
}
