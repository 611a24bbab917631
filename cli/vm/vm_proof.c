/* `vm proof`: proofs of launches, fetched, verified offline, shown. */
#include "cli/commands.h"
#include "cli/common/output.h"
#include "cli/common/settings.h"
#include "cli/perimeter/perimeter.h"
#include "cli/vm/policy_memory.h"
#include "cli/vm/vm.h"
#include "cli/vm/vm_owner.h"

#include "lib/base/protobuf.h"
#include "lib/client/base/files.h"
#include "lib/client/image/image_folder.h"
#include "lib/client/session/trust.h"
#include "lib/protocol/vm/vm_keys.h"

#include <stdio.h>
#include <string.h>

static const struct column columns[] = {
    {"NAME", "name", 0},
    {"VM", "vm", 0},
    {"PSEUDONYM", "pseudonym", 0},
    {"GENERATION", "generation", 0},
    {"POLICY NUMBER", "policy_number", COLUMN_ALONE},
    {"IMAGE", "image", 0},
    {"PERSISTENT", "disk_lasts", 0},
    {"HOST PROFILE", "host_profile", 0},
    {"DEVELOPMENT", "development", 0},
    {"AUDIT LEAF", "audit_leaf", 0},
    {"TREE SIZE", "tree_size", 0},
    {"TREE HEAD", "tree_root", 0},
    {"CONFIGURATION", "configuration", COLUMN_WIDE},
    {"PROOF", "proof", COLUMN_WIDE},
    {NULL, NULL, 0},
};

static struct value *verdict_value(const struct launch_record *record, const char *path,
                                   const struct launch_verdict *verdict)
{
    const struct launch_report *report = &verdict->report;
    struct value *object = value_object();

    value_set_string(object, "name", record->name);
    value_set_hex(object, "vm", digest_view(&report->fields.vm));
    value_set_hex(object, "pseudonym", VIEW_OF_ARRAY(report->fields.pseudonym));
    value_set_number(object, "generation", report->fields.generation);
    value_set_number(object, "policy_number", report->fields.policy.number);
    value_set_hex(object, "image", digest_view(&report->fields.image));
    value_set_bool(object, "disk_lasts", launch_record_disk_lasts(record));
    value_set_bool(object, "host_profile", report->closed_hosts);
    value_set_bool(object, "development", report->development);
    value_set_number(object, "audit_leaf", report->leaf_index);
    value_set_number(object, "tree_size", report->tree_size);
    value_set_hex(object, "tree_root", digest_view(&report->root));
    value_set_hex(object, "configuration", digest_view(&verdict->measurement.configuration));
    value_set_string(object, "proof", path);
    return object;
}

static void warn(const struct cli *cli, const struct launch_record *record,
                 const struct launch_verdict *verdict)
{
    /* The first generation is the launch: nothing ran before it. */
    if (verdict->report.fields.generation > 1 && launch_record_disk_lasts(record)) {
        note(cli,
             "the proof names the image that %s was launched from, not what it has written to its "
             "disk since",
             record->name);
    }
    if (verdict->report.development) {
        note(cli, "warning: %s runs in a DEVELOPMENT perimeter: its PCRs protect nothing",
             record->name);
    }
    if (verdict->report.closed_hosts) {
        return;
    }
    note(cli,
         "warning: nothing shows that the node of %s has the hardened host profile: its root can "
         "read the VM",
         record->name);
}

static enum exit_code profile_check(const struct cli *cli, const struct launch_record *record,
                                    const struct launch_verdict *verdict)
{
    const bool is_asked_for = option_is_set(cli, "needs-host-profile");
    const bool is_demanded =
        setting_needs_host_profile(cli) && !option_is_set(cli, "allow-ordinary-hosts");
    struct refusal refusal;

    if (verdict->report.closed_hosts || !(is_asked_for || is_demanded)) {
        return EXIT_DONE;
    }
    refusal = refusal_make(REFUSAL_NOT_CLOSED, "%s lacks the host profile", record->name);
    return report_refusal_with(
        cli, "accept the proof", &refusal,
        is_asked_for ? "keep secrets out of this VM, and launch a new one with --needs-host-profile"
                     : "the context sets needs-host-profile; --allow-ordinary-hosts overrides it");
}

/* Of the ending that a record's or a proof's file has; 0 for any other word. */
static size_t suffix_length(const char *path)
{
    static const char *const suffixes[] = {LAUNCH_RECORD_SUFFIX, LAUNCH_PROOF_SUFFIX};
    size_t length = strlen(path);

    for (size_t i = 0; i < ARRAY_SIZE(suffixes); i++) {
        size_t end = strlen(suffixes[i]);

        if (length > end && strcmp(path + length - end, suffixes[i]) == 0) {
            return end;
        }
    }
    return 0;
}

enum exit_code proof_path(const struct cli *cli, const char *path, const char *suffix, size_t size,
                          char *ret_path)
{
    const size_t end = suffix_length(path);

    if (end == 0) {
        return report_usage(cli, "a file NAME%s or NAME%s is expected, not %s", LAUNCH_PROOF_SUFFIX,
                            LAUNCH_RECORD_SUFFIX, path);
    }
    return snprintf(ret_path, size, "%.*s%s", (int)(strlen(path) - end), path, suffix) < (int)size
               ? EXIT_DONE
               : report_usage(cli, "the path %s is too long", path);
}

static enum exit_code prove(const struct cli *cli, const struct launch_record *record,
                            struct view key, struct view proof, struct launch_verdict *ret_verdict)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct digest perimeter_id;
    char what[128];
    enum status status;

    CLI_TRY(setting_perimeter_id(cli, &perimeter_id));
    (void)snprintf(what, sizeof what, "trust the proof of %s", record->name);
    status = launch_record_prove(record, &perimeter_id, key, proof, ret_verdict, &refusal);
    if (status == STATUS_OK) {
        return EXIT_DONE;
    }
    /* Whatever does not hold, and be it that it is no proof: it is not trusted. */
    (void)report_either(cli, what, status, &refusal);
    return EXIT_UNTRUSTED;
}

/* --- from the coordinator --- */

/* A saved proof stays true of its time, but a fresh one must name the latest policy. */
static enum exit_code policy_check(const struct cli *cli, const struct client_session *session,
                                   const struct launch_verdict *verdict)
{
    const struct proof_fields *fields = &verdict->report.fields;
    struct refusal refusal;

    return policy_memory_check(session, &fields->vm, &fields->policy, &refusal) == STATUS_OK
               ? EXIT_DONE
               : report_refusal(cli, "trust the proof", &refusal);
}

static enum exit_code fetch(const struct cli *cli, struct client_session *session,
                            const struct launch_record *record, struct bytes *ret_proof)
{
    Tccp__VmProofGet get = TCCP__VM_PROOF_GET__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    get.vm = protobuf_data(digest_view(&record->vm));
    CLI_TRY(session_ask(session, SESSION_READ, "get the proof", ADMIN_REQUEST(vm_proof_get, &get),
                        &response));
    if (response->vm_proof->proof.len > LAUNCH_PROOF_SIZE_MAX) {
        return report(cli, EXIT_FAILED, "",
                      "cannot get the proof: the coordinator sent an unexpected response");
    }
    return bytes_copy(protobuf_view(response->vm_proof->proof), ret_proof) == STATUS_OK
               ? EXIT_DONE
               : report_status(cli, "get the proof", STATUS_NO_MEMORY);
}

struct proof_question {
    const struct cli *cli;
    struct client_session *session;
    const struct launch_record *record;
    struct bytes *ret_proof;
};

static enum exit_code look(void *argument, const Tccp__VmStatus *vm, bool *ret_is_over)
{
    const struct proof_question *question = argument;
    enum exit_code exit_code;

    if (vm_is_in(vm, WIRE_VM_LAUNCHING)) {
        return EXIT_DONE;
    }
    exit_code = fetch(question->cli, question->session, question->record, question->ret_proof);
    *ret_is_over = exit_code == EXIT_DONE;
    return session_refusal(question->session) == REFUSAL_NOT_READY ? EXIT_DONE : exit_code;
}

/* After a migration or a change of leader, the first question makes the node prove the VM again.
 * That takes only a moment, so it is waited for even without --wait. */
static enum exit_code fetch_or_await(const struct cli *cli, struct client_session *session,
                                     const struct launch_record *record, struct bytes *ret_proof,
                                     bool *ret_is_coming)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct refusal refusal;
    enum exit_code exit_code;

    session_keep_refusals(session, true);
    exit_code = fetch(cli, session, record, ret_proof);
    session_keep_refusals(session, false);
    if (session_refusal(session) == REFUSAL_NONE) {
        return exit_code;
    }
    refusal = *session_refusal_said(session);
    if (refusal.code == REFUSAL_NOT_READY) {
        exit_code = vms_ask_about(cli, session, hex_digest(&record->vm).text, false, &response);
        *ret_is_coming = exit_code == EXIT_DONE && response->vms->n_vms == 1 &&
                         vm_is_in(response->vms->vms[0], WIRE_VM_RUNNING);
        if (exit_code != EXIT_DONE || *ret_is_coming) {
            return exit_code;
        }
    }
    return report_refusal(cli, "get the proof", &refusal);
}

enum exit_code proof_ask(const struct cli *cli, struct client_session *session,
                         const struct launch_record *record, bool wait, struct bytes *ret_proof)
{
    struct proof_question question = {cli, session, record, ret_proof};
    struct vm_subject subject = {.vm = record->vm};

    if (!wait) {
        const enum exit_code exit_code = fetch_or_await(cli, session, record, ret_proof, &wait);

        if (!wait) {
            return exit_code;
        }
    }
    (void)snprintf(subject.name, sizeof subject.name, "%s", record->name);
    return vm_wait(cli, session,
                   &(struct vm_wait){
                       .subject = &subject,
                       .until = "runs",
                       .hint = "`tccpctl vm proof get --wait` resumes waiting",
                       .look = look,
                       .argument = &question,
                       .outlasts_restart = true,
                   });
}

static enum exit_code record_follow_rotation(struct client_session *session,
                                             struct launch_record *record)
{
    const struct cluster_trust *trust = session_trust(session);
    const uint64_t epoch = trust ? launch_record_proof_epoch(record, &trust->root.id) : 0;

    if (epoch == 0 || epoch >= trust->endorsement.epoch) {
        return EXIT_DONE;
    }
    bytes_free(&record->later_bundle);
    record->later_at_s = now_s();
    return bundle_ask(session, &record->later_bundle);
}

enum exit_code proof_accept(const struct cli *cli, struct client_session *session,
                            const char *record_path, struct launch_record *record, struct view key,
                            struct view proof)
{
    OWN(value) struct value *object = NULL;
    struct launch_verdict verdict;
    char path[IMAGE_PATH_SIZE];

    CLI_TRY(proof_path(cli, record_path, LAUNCH_PROOF_SUFFIX, sizeof path, path));
    CLI_TRY(record_follow_rotation(session, record));
    CLI_TRY(prove(cli, record, key, proof, &verdict));
    CLI_TRY(policy_check(cli, session, &verdict));
    CLI_TRY(file_store(&cli->client, path, 0644, proof));
    /* From now on an older generation is no proof. */
    if (verdict.report.fields.generation > record->generation || record->later_bundle.size > 0) {
        record->generation = verdict.report.fields.generation;
        CLI_TRY(launch_record_store(&cli->client, record_path, false, record));
    }
    CLI_TRY(profile_check(cli, record, &verdict));
    warn(cli, record, &verdict);
    object = verdict_value(record, path, &verdict);
    return output_object(cli, object, columns);
}

/* --- the verbs --- */

/* K_VM, of the image's key: that lies beside the record, unless --key-file says otherwise. */
static enum exit_code key_of(const struct cli *cli, const char *record_path,
                             const struct launch_record *record, struct secret *ret_key)
{
    OWN(secret) struct secret image_key = {0};
    char folder[IMAGE_PATH_SIZE];

    path_beside(record_path, ".", sizeof folder, folder);
    CLI_TRY(vm_key_load(&cli->client, folder, option_value(cli, "key-file"), &image_key));
    if (vm_key_derive(secret_view(&image_key), bytes_view(&record->key_salt), ret_key) !=
        STATUS_OK) {
        return report_status(cli, "derive the VM's key", STATUS_NO_MEMORY);
    }
    return EXIT_DONE;
}

/* What `vm launch` would have kept, from what the coordinator keeps for a VM's owners. */
static enum status record_of_owned(const struct owned_vm *owned, struct launch_record *record)
{
    (void)snprintf(record->name, sizeof record->name, "%s", owned->name);
    record->vm = owned->id;
    memcpy(record->nonce, owned->secret.nonce.data, sizeof record->nonce);
    record->sealed_at_s = now_s();
    TRY(bytes_copy(protobuf_view(owned->status->request), &record->request));
    TRY(bytes_copy(bytes_view(&owned->request.guest->owners[0].key), &record->cust_sign));
    return bytes_copy(bytes_view(&owned->request.manifest_bytes), &record->image_manifest);
}

enum exit_code owned_vm_prove(const struct cli *cli, struct client_session *session,
                              const struct owned_vm *owned, bool wait, struct launch_record *record,
                              struct launch_verdict *ret_verdict)
{
    OWN(bytes) struct bytes proof = {0};

    if (record_of_owned(owned, record) != STATUS_OK) {
        return report_status(cli, "get the proof", STATUS_NO_MEMORY);
    }
    CLI_TRY(bundle_ask(session, &record->bundle));
    /* The statement is about the current epoch, and says nothing about a VM from before it. */
    if (owned->epoch == 0 && guest_format_has(owned->status->guest_version, FEATURE_HOST_PROFILE)) {
        CLI_TRY(closed_members_ask(session, &record->closed_members));
    }
    CLI_TRY(proof_ask(cli, session, record, wait, &proof));
    CLI_TRY(prove(cli, record, owned->secret.key, bytes_view(&proof), ret_verdict));
    return policy_check(cli, session, ret_verdict);
}

/* For an owner who has no files. */
static enum exit_code proof_get_by_name(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owned_vm) struct owned_vm owned = {0};
    OWN(launch_record) struct launch_record record = {.name = ""};
    OWN(value) struct value *object = NULL;
    struct launch_verdict verdict;

    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(cli, session, argument_at(cli, 1), &owned));
    CLI_TRY(owned_vm_prove(cli, session, &owned, option_is_set(cli, "wait"), &record, &verdict));
    CLI_TRY(profile_check(cli, &record, &verdict));
    warn(cli, &record, &verdict);
    object = verdict_value(&record, NULL, &verdict);
    return output_object(cli, object, columns);
}

static enum exit_code proof_get(struct cli *cli)
{
    OWN(launch_record) struct launch_record record = {.name = ""};
    OWN(client_session) struct client_session *session = NULL;
    OWN(secret) struct secret key = {0};
    OWN(bytes) struct bytes proof = {0};
    char path[IMAGE_PATH_SIZE];

    CLI_TRY(proof_path(cli, argument_at(cli, 1), LAUNCH_RECORD_SUFFIX, sizeof path, path));
    CLI_TRY(launch_record_load(&cli->client, path, &record));
    CLI_TRY(key_of(cli, path, &record, &key));
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(proof_ask(cli, session, &record, option_is_set(cli, "wait"), &proof));
    return proof_accept(cli, session, path, &record, secret_view(&key), bytes_view(&proof));
}

static enum exit_code verify_one(const struct cli *cli, const char *file, struct value *list)
{
    OWN(launch_record) struct launch_record record = {.name = ""};
    OWN(secret) struct secret key = {0};
    OWN(bytes) struct bytes proof = {0};
    struct launch_verdict verdict;
    char record_path[IMAGE_PATH_SIZE], path[IMAGE_PATH_SIZE];

    CLI_TRY(proof_path(cli, file, LAUNCH_RECORD_SUFFIX, sizeof record_path, record_path));
    CLI_TRY(proof_path(cli, file, LAUNCH_PROOF_SUFFIX, sizeof path, path));
    CLI_TRY(file_load(&cli->client, path, LAUNCH_PROOF_SIZE_MAX, &proof));
    CLI_TRY(launch_record_load(&cli->client, record_path, &record));
    CLI_TRY(key_of(cli, record_path, &record, &key));
    CLI_TRY(prove(cli, &record, secret_view(&key), bytes_view(&proof), &verdict));
    CLI_TRY(profile_check(cli, &record, &verdict));
    warn(cli, &record, &verdict);
    value_add(list, verdict_value(&record, path, &verdict));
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
    if (strcmp(verb, "get") == 0 && cli->argument_count == 2) {
        const char *word = argument_at(cli, 1);
        struct digest id;
        /* A whole id is longer than any name. */
        const bool is_id = hex_decode(word, id.bytes, sizeof id.bytes) == STATUS_OK;

        return is_id || (suffix_length(word) == 0 && typed_is_valid(TYPED_NAME, word, NULL))
                   ? proof_get_by_name(cli)
                   : proof_get(cli);
    }
    return report_usage(cli, "`vm proof verify FILE...` or `vm proof get FILE|NAME` is expected");
}
