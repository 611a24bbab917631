/* `cluster`: the coordinator's members; `status`: everything at a glance. */
#include "cli/cluster/backup_expiry.h"
#include "cli/cluster/cluster_commands.h"
#include "cli/cluster/rotate.h"
#include "cli/cluster/unlock.h"
#include "cli/common/answer.h"
#include "cli/common/connect.h"
#include "cli/common/documents.h"
#include "cli/common/output.h"
#include "cli/common/settings.h"
#include "cli/perimeter/challenge.h"
#include "cli/perimeter/cluster_backup.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/files.h"
#include "lib/client/base/wire.h"
#include "lib/perimeter/endorsement_request.h"

#include <stdio.h>
#include <uv.h>

enum { POLL_MS = 100 };

/* --- cluster bootstrap --- */

static enum exit_code status_ask(const struct cli *cli, Tccp__AdminResponse **ret_response)
{
    return ask_once(cli, SESSION_READ, "ask for the status", ADMIN_EMPTY(status), ret_response);
}

/* Into the file that --out names. `next`: the command that takes the endorsement; NULL: none does,
 * because the last endorsement has expired. */
static enum exit_code request_store(const struct cli *cli, const Tccp__EndorsementRequest *made,
                                    struct view bytes, const char *next, bool founds_closed)
{
    static const struct column columns[] = {{"FILE", "file", 0},
                                            {"PERIMETER", "perimeter", 0},
                                            {"EPOCH", "epoch", 0},
                                            {"MEMBER", "member", 0},
                                            {NULL, NULL, 0}};
    OWN(value) struct value *object = value_object();
    const char *out = option_value(cli, "out");
    struct digest perimeter_id;

    out = out ? out : "endorsement-request";
    if (digest_of_view(protobuf_view(made->perimeter_id), &perimeter_id) != STATUS_OK) {
        return report(cli, EXIT_FAILED, "", "the member made no endorsement request");
    }
    CLI_TRY(file_store_message(&cli->client, out, &tccp__endorsement_request__descriptor, bytes));
    value_set_string(object, "file", out);
    value_set_perimeter(object, "perimeter", &perimeter_id);
    value_set_number(object, "epoch", made->epoch);
    value_set_string(object, "member", made->member);
    note(cli, "Now the key holders run `tccpctl ete endorse %s%s --manifest SIGNED%s --key KEY`.",
         out, made->challenge.len ? " --challenge CHALLENGE" : "",
         founds_closed ? " --image MEMBER.efi" : "");
    if (founds_closed) {
        note(cli, "With --image, they state that the members are closed. An epoch that begins "
                  "without that statement cannot get it later.");
    }
    if (next) {
        note(cli, "Then `tccpctl %s --endorsement %s.endorsement` puts it into effect.", next, out);
    } else {
        note(cli,
             "The last endorsement has expired, so copy the result of\n`tccpctl perimeter bundle "
             "FILE --root ROOT --manifest SIGNED --endorsement %s.endorsement`\nover each member's "
             "bundle, on closed ones with `tccpctl host configure HOST FILE`. Then run\n`tccpctl "
             "perimeter apply --endorsement %s.endorsement`.",
             out, out);
    }
    return output_object(cli, object, columns);
}

static enum exit_code bootstrap_begin(const struct cli *cli)
{
    Tccp__BootstrapBegin begin = TCCP__BOOTSTRAP_BEGIN__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(bytes) struct bytes bytes = {0};
    struct address_list addresses;
    char next[sizeof addresses.text + 32];
    const char *relay;

    CLI_TRY(setting_addresses(cli, &addresses));
    relay = address_relay_host(addresses.items[0]);
    (void)snprintf(next, sizeof next, "cluster bootstrap%s%s", relay ? " --addr relay:" : "",
                   relay ? relay : "");
    begin.can_unlock = true;
    CLI_TRY(ask_once(cli, SESSION_READ, "begin the bootstrap",
                     ADMIN_REQUEST(bootstrap_begin, &begin), &response));
    CLI_TRY(cli_check(
        cli, "save the request",
        protobuf_pack(&response->endorsement_request->base, ENDORSEMENT_REQUEST_SIZE_MAX, &bytes)));
    return request_store(cli, response->endorsement_request, bytes_view(&bytes), next,
                         relay != NULL);
}

/* --- cluster request --- */

/* As the key holders will appraise it, by the manifest in force: here it shows before they meet.
 * The request gains the last endorsement, and the caller frees `bytes` in either case. */
static enum exit_code request_finish(const struct cli *cli, const Tccp__EndorsementRequest *made,
                                     struct bytes *bytes, bool *ret_is_endorsed)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(bundle) struct bundle *bundle = NULL;
    struct bundle_expectation expectation = {
        .now_s = now_s(), .tolerate_expired_manifest = true, .tolerate_no_endorsement = true};
    Tccp__EndorsementRequest request = *made;
    struct endorsement_request read;
    struct refusal refusal = {0};
    enum status status;

    CLI_TRY(
        ask_once(cli, SESSION_READ, "read the perimeter", ADMIN_EMPTY(perimeter_get), &response));
    request.last_endorsement = response->perimeter->endorsement;
    CLI_TRY(cli_check(cli, "save the request",
                      protobuf_pack(&request.base, ENDORSEMENT_REQUEST_SIZE_MAX, bytes)));
    status = digest_of_view(protobuf_view(made->perimeter_id), &expectation.perimeter_id);
    if (status == STATUS_OK) {
        status = bundle_check_message(response->perimeter, &expectation, &bundle, &refusal);
    }
    if (status == STATUS_OK) {
        status = endorsement_request_check(bytes_view(bytes), &bundle->root, bundle->manifest,
                                           (struct view){0}, &read, &refusal);
    }
    if (status == STATUS_OK) {
        *ret_is_endorsed = bundle->endorsed;
        return EXIT_DONE;
    }
    note(cli,
         "The key holders would refuse the evidence of %s. Ask another member with --addr ADDRESS.",
         made->member);
    return report_either(cli, "use this member's request", status, &refusal);
}

static enum exit_code cluster_request(struct cli *cli)
{
    Tccp__EndorsementAsk ask = TCCP__ENDORSEMENT_ASK__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(bytes) struct bytes bytes = {0};
    const Tccp__EndorsementRequest *made;
    uint8_t buffer[ENDORSEMENT_CHALLENGE_SIZE];
    struct view challenge;
    bool is_endorsed = false;

    option_wait_for_tpm(cli);
    CLI_TRY(challenge_option(cli, buffer, &challenge));
    ask.challenge = protobuf_data(challenge);
    ask.can_unlock = true;
    CLI_TRY(ask_once(cli, SESSION_READ, "get an endorsement request",
                     ADMIN_REQUEST(endorsement_ask, &ask), &response));
    made = response->endorsement_request;
    if (!view_equal(protobuf_view(made->challenge), challenge)) {
        return report(cli, EXIT_FAILED,
                      "ask an upgraded member (--addr), or agree with the key holders to leave out "
                      "--challenge",
                      "member %s runs an earlier release, which does not support challenges",
                      made->member);
    }
    CLI_TRY(request_finish(cli, made, &bytes, &is_endorsed));
    return request_store(cli, made, bytes_view(&bytes), is_endorsed ? "perimeter apply" : NULL,
                         false);
}

/* --- cluster bootstrap, the second step --- */

/* Whether the command level is about to rise: no member holds it or says that it knows no later
 * one. */
static bool level_is_rising(const Tccp__StatusReply *status)
{
    const size_t count = status->members ? status->members->n_members : 0;

    for (size_t i = 0; i < count; i++) {
        const Tccp__MemberStatus *member = status->members->members[i];

        if (member->level_held || (member->level != 0 && member->level <= status->level)) {
            return false;
        }
    }
    return count > 0 && status->level != 0;
}

/*
 * The perimeter is adopted a moment after the member's answer, and then its command level rises
 * from 1. A script's next command may need the last level.
 */
static enum exit_code running_wait(const struct cli *cli)
{
    bool is_running = false;

    for (uint64_t waited_ms = 0; waited_ms < cli->client.timeout_s * UINT64_C(1000);
         waited_ms += POLL_MS) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;

        CLI_TRY(status_ask(cli, &response));
        is_running = response->status->manifest_version && *response->status->leader;
        if (is_running && !level_is_rising(response->status)) {
            break;
        }
        uv_sleep(POLL_MS);
    }
    return is_running
               ? EXIT_DONE
               : report(cli, EXIT_TIMED_OUT, "`tccpctl cluster status` shows the member's progress",
                        "the cluster is still not running after %u s", cli->client.timeout_s);
}

static enum exit_code bootstrap_complete(const struct cli *cli, const char *path)
{
    Tccp__BootstrapComplete complete = TCCP__BOOTSTRAP_COMPLETE__INIT;
    OWN(signed_document) Tccp__SignedDocument *endorsement = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(client_session) struct client_session *member = NULL;

    CLI_TRY(signed_document_load_locked(cli, path, &endorsement));
    CLI_TRY(cli_session_open(cli, false, &member));
    CLI_TRY(unlock_signatures(cli, member, path, endorsement));
    complete.endorsement = endorsement;
    CLI_TRY(session_ask(member, SESSION_READ, "complete the bootstrap",
                        ADMIN_REQUEST(bootstrap_complete, &complete), &response));
    client_session_close(TAKE(member));
    CLI_TRY(running_wait(cli));
    return done_show(cli, response->done);
}

/* Both steps can be asked for again, see tcd: that is why they are asked like reads. */
static enum exit_code cluster_bootstrap(struct cli *cli)
{
    const char *endorsement = option_value(cli, "endorsement");

    option_wait_for_tpm(cli);
    return endorsement ? bootstrap_complete(cli, endorsement) : bootstrap_begin(cli);
}

/* --- cluster members --- */

static enum exit_code members_ask(const struct cli *cli, Tccp__AdminResponse **ret_response)
{
    return ask_once(cli, SESSION_READ, "list the members", ADMIN_EMPTY(members_list), ret_response);
}

/* null: not known. */
static const struct answer_rule member_rules[] = {
    {"level", .show = SHOW_OR_NULL},
    {"version", .show = SHOW_OR_NULL, .set_with = "reported"},
    {"commit", .show = SHOW_OR_NULL},
    {"disk_free", .show = SHOW_OR_NULL, .set_with = "reported"},
    {"disk_low", .show = SHOW_OR_NULL, .set_with = "reported"},
    {"tpm_well", .show = SHOW_OR_NULL, .set_with = "reported"},
    {"clock_ahead_s", .show = SHOW_OR_NULL, .set_with = "reported"},
    {"clock_wrong", .show = SHOW_OR_NULL, .set_with = "reported"},
    {"last_index", .show = SHOW_OR_NULL, .set_with = "reported"},
    {"contact", .show = SHOW_NEVER},
    {"reported", .show = SHOW_NEVER},
    {"ek_not_after_s", .show = SHOW_NEVER},
    {"ek_needs_decision", .show = SHOW_NEVER},
    {0},
};

static enum exit_code cluster_members(struct cli *cli)
{
    static const struct column columns[] = {
        {"NAME", "name", 0},
        {"ROLE", "role", 0},
        {"LEADER", "leader", 0},
        {"ANSWERS", "answers", 0},
        {"SILENT SINCE", "silent_since", 0},
        {"ADDRESS", "address", 0},
        {"RAFT ID", "raft_id", COLUMN_WIDE},
        {"VERSION", "version", 0},
        {"COMMIT", "commit", COLUMN_WIDE},
        {"LEVEL", "level", COLUMN_WIDE},
        {"HOLDS", "level_held", COLUMN_WIDE},
        {"DISK FREE", "disk_free", COLUMN_WIDE | COLUMN_BYTES},
        {"TPM", "tpm_well", COLUMN_WIDE},
        {"CLOCK AHEAD", "clock_ahead", COLUMN_WIDE | COLUMN_SECONDS},
        {"AK", "ak_name", COLUMN_WIDE},
        {NULL, NULL, 0}};
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *list = value_list();

    CLI_TRY(members_ask(cli, &response));
    for (size_t i = 0; i < response->members->n_members; i++) {
        const Tccp__MemberStatus *member = response->members->members[i];
        struct value *object = answer_value(&member->base, member_rules);

        value_set(object, "answers",
                  *member->contact ? value_bool(wire_member_answers(member)) : value_null());
        value_add(list, object);
    }
    return output_list(cli, list, columns);
}

static enum exit_code cluster_step_down(struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    /* Asked again it would depose the next leader as well. */
    CLI_TRY(ask_once(cli, SESSION_ONCE, "make the leader step down", ADMIN_EMPTY(step_down),
                     &response));
    return done_show(cli, response->done);
}

/* Any member that is asked remembers it; one is enough. */
static enum exit_code cluster_hold_level(struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    CLI_TRY(
        ask_once(cli, SESSION_READ, "hold the command level", ADMIN_EMPTY(level_hold), &response));
    return done_show(cli, response->done);
}

static enum exit_code cluster_raise_level(struct cli *cli)
{
    return change_once(cli, "raise the command level", ADMIN_EMPTY(level_raise));
}

/* --- the commands --- */

OPTIONS(bootstrap_options) = {
    {"out", 0, "FILE", "write the request to this file (default: endorsement-request)"},
    {"endorsement", 0, "FILE", "complete the bootstrap with this endorsement"},
    OPTIONS_END,
};
OPTIONS(request_options) = {
    {"challenge", 0, "HEX", "make the quote cover this challenge from `ete challenge`"},
    {"out", 0, "FILE", "write the request to this file (default: endorsement-request)"},
    OPTIONS_END,
};
OPTIONS(rotate_options) = {
    {"out", 0, "FILE", "write the request to this file (default: rotation-request)"},
    {"endorsement", 0, "FILE", "complete the rotation with this endorsement"},
    {"to", 0, "ADDRESS", "hand the coordinator over to this empty closed member (relay:HOST)"},
    OLD_EPOCH_OPTION,
    OPTIONS_END,
};
OPTIONS(recover_options) = {
    {"backup", 0, "FILE", "recover from this backup, because no member has survived"},
    {"out", 0, "FILE", "write the request to this file (default: recovery-request)"},
    {"order", 0, "FILE", "carry out this recovery order, which the key holders have signed"},
    {"audit", 0, "FILE", "with --order: restore the later decisions in this audit export"},
    OPTIONS_END,
};

const struct cli_command cluster_commands[] = {
    {"cluster", "bootstrap", "", 0, 0, "start a new cluster on its first member",
     "Run this command twice on the first member's machine. The first run makes the member "
     "generate the cluster's seed, and writes an endorsement request for the key holders (see "
     "`ete endorse`). The second run, with --endorsement, starts the cluster.\n"
     "Examples:\n"
     "  tccpctl cluster bootstrap --out request\n"
     "  tccpctl cluster bootstrap --endorsement request.endorsement",
     bootstrap_options, cluster_bootstrap},
    {"cluster", "request", "", 0, 0, "get a request for the next endorsement",
     "The request is for the seed in use, and contains a TPM quote of the member's current "
     "boot. The command checks it against the current manifest, as the key holders will.\n"
     "If the endorsement has already expired, run this command on a member's machine with "
     "--addr unix:/run/tccp/tcd.sock, or with --addr relay:HOST for a closed member.\n"
     "Example:\n"
     "  tccpctl cluster request --challenge $challenge --out request",
     request_options, cluster_request},
    {"cluster", "backup", "FILE", 1, 1, "fetch an encrypted backup of the coordinator",
     "The backup has the coordinator's current state and its seed, but no disks. Only a threshold "
     "of "
     "the key holders can open it. The command verifies it, and then replaces FILE as a whole. "
     "Operators and auditors may run it.\n"
     "Fetch a backup every hour, and keep it away from the members. `status` warns after a day "
     "without one. See also `ete check` and `cluster recover`.\n"
     "Example:\n"
     "  tccpctl cluster backup coordinator.backup",
     NULL, cluster_backup_fetch},
    {"cluster", "expire-backups", "DIR", 1, 1, "delete superseded backups and audit exports",
     "Works offline on the files coordinator-TIME.backup and coordinator-TIME.audit, where TIME is "
     "like 20270131T120000Z. It keeps all recent backups, and the last export of each recent day. "
     "Any other file is deleted only if a later one verifies and supersedes it, so the last files "
     "from before a recovery stay, and so does the last export from before `audit prune`.\n"
     "Example:\n"
     "  tccpctl cluster expire-backups /var/backups/tccp",
     backup_expiry_options, backup_expiry_run},
    {"cluster", "recover", "", 0, 0, "recover from the permanent loss of most or all members",
     "Run this command twice on the surviving member's machine. The first run changes nothing, "
     "and writes a request for the key holders (see `ete recover`).\n"
     "The second run, with --order, makes this member the only one. The nodes then register "
     "again, VMs continue on the nodes where they are found, and other members can join as new "
     "members do.\n"
     "With --audit, removed users, revoked nodes and closed ports that the export shows stay that "
     "way from the first moment. That needs command level 8, and raises the level.\n"
     "If no member has survived, give the first run a --backup, on a member that is empty or "
     "cannot "
     "open its seed. That member must not restart between the two runs. For a closed member, add "
     "--addr relay:HOST.\n"
     "For a backup from before a rotation, the member needs a new manifest with the backup's "
     "epoch. "
     "It then serves only operators, until `cluster rotate --old-epoch` has replaced the seed.\n"
     "Examples:\n"
     "  tccpctl cluster recover --out recovery\n"
     "  tccpctl cluster recover --backup coordinator.backup --out recovery\n"
     "  tccpctl cluster recover --order recovery.order --audit latest.audit",
     recover_options, cluster_recover},
    {"cluster", "acknowledge", "", 0, 0, "confirm that you have checked what a recovery forgot",
     "After a recovery, `status`, `vm list` and `vm get` say since when changes may be forgotten, "
     "and what to check. This command ends that notice for you alone: each customer and operator "
     "runs it. Auditors and alerts have the notice until the first operator has.",
     NULL, cluster_acknowledge},
    {"cluster", "rotate", "MANIFEST", 1, 1, "replace the cluster's seed while the VMs run",
     "MANIFEST is a signed manifest with the next epoch. Run this command twice. The first run has "
     "a member make the new seed, and writes a request for the key holders (see `ete endorse`). "
     "The second run, with --endorsement, gives the seed to all members and puts it into use. "
     "Either run can be repeated.\n"
     "Closed members cannot change their seed. With --to in both runs, an empty closed member "
     "makes the seed and takes the state over. This also moves a perimeter onto closed members.\n"
     "A rotation protects new VMs. Whoever has the old seed can still open the older ones.\n"
     "Examples:\n"
     "  tccpctl cluster rotate manifest.signed --out request\n"
     "  tccpctl cluster rotate manifest.signed --endorsement request.endorsement",
     rotate_options, cluster_rotate},
    {"cluster", "unlock", "FILE...", 1, ARGUMENT_COUNT_MAX,
     "open files that are locked to a member's TPM",
     "FILE is a probe from `ete verify`, or the first endorsement of a closed epoch. The member "
     "that made the request opens it, and the command replaces FILE with the result.\n"
     "`cluster bootstrap`, `cluster rotate` and `cluster recover` do this by themselves.\n"
     "Example:\n"
     "  tccpctl cluster unlock request.endorsement --addr relay:tc1",
     NULL, cluster_unlock},
    {"cluster", "status", "", 0, 0, "show how one member sees the cluster",
     "The command asks the member that --addr names, and works even when the cluster has no "
     "leader.\n"
     "Example:\n"
     "  tccpctl cluster status --addr unix:/run/tccp/tcd.sock",
     NULL, cluster_status},
    {"cluster", "members", "", 0, 0, "list the members and whether they respond",
     "With -o wide, the list also shows each member's version, command level, free disk space, "
     "TPM and clock.",
     NULL, cluster_members},
    {"cluster", "step-down", "", 0, 0, "transfer the leadership to another member",
     "The leader hands over to the member that is best able to lead. The request is refused if "
     "no other member could lead as well as the current leader.",
     NULL, cluster_step_down},
    {"cluster", "hold-level", "", 0, 0, "keep the option to undo an upgrade",
     "When all members have been upgraded, the command level rises automatically, and from "
     "then on older programs refuse the cluster's state. This command holds the level until "
     "you run `cluster raise-level`. Use --addr to send it to a member that is already "
     "upgraded.",
     NULL, cluster_hold_level},
    {"cluster", "raise-level", "", 0, 0, "raise the command level, even if it is held",
     "The request is refused while any member does not support the next level. `cluster "
     "members` shows the level that each member supports.",
     NULL, cluster_raise_level},
    {0},
};
