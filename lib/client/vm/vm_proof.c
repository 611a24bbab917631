#include "lib/client/vm/vm_proof.h"

#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/client/image/image_folder.h"
#include "lib/client/session/trust.h"
#include "lib/client/vm/policy_memory.h"
#include "lib/client/vm/vm_wait.h"
#include "lib/protocol/vm/vm_keys.h"

#include <stdio.h>

static void warn_of_rollback(const struct client_context *client, const char *name,
                             const struct launch_report *report)
{
    if (report->rollback_suspected_s != 0) {
        client_alert(client, "vm-rollback-suspected",
                     "%s may have lost changes and disk writes around %s, when the coordinator "
                     "crashed, was rolled back or was recovered; check its data and settings",
                     name, time_show(report->rollback_suspected_s).text);
    } else if (report->closed_hosts && !report->rollback_excluded) {
        client_warn(client, "vm-rollback-unknown",
                    "the proof does not say whether %s was rolled back: that needs a VM of format "
                    "4, and a proof that was made and fetched with release 0.5 or later",
                    name);
    }
}

static void warn(const struct client_context *client, const struct launch_record *record,
                 const struct launch_verdict *verdict)
{
    /* The first generation is the launch: nothing ran before it. */
    if (verdict->report.fields.generation > 1 && launch_record_disk_lasts(record) &&
        digest_is_zero(&record->rescue_image)) {
        client_note(
            client,
            "the proof names the image that %s was launched from, not what it has written to its "
            "disk since",
            record->name);
    }
    if (verdict->report.development) {
        client_warn(client, "development-perimeter",
                    "%s runs in a DEVELOPMENT perimeter, which is for tests and protects nothing",
                    record->name);
    }
    warn_of_rollback(client, record->name, &verdict->report);
    if (verdict->report.closed_hosts) {
        return;
    }
    client_warn(client, "no-host-profile",
                "nothing shows that the node of %s is a closed host: its root can read the VM",
                record->name);
}

static enum exit_code strict_refuse(const struct client_context *client, const char *name,
                                    enum profile_demand demand)
{
    const struct refusal refusal =
        refusal_make(REFUSAL_NOT_STRICT, "the proof of %s is not strict", name);
    const struct phrase hint =
        phrase_of("if `tccpctl status` shows STRICT yes, the VM or one of its data disks is from "
                  "before that, and only a `tccpctl vm copy` gets new keys%s",
                  demand == PROFILE_STRICT_BY_CONTEXT
                      ? ". The context sets needs-strict; --allow-ordinary-hosts overrides it"
                      : "");

    return client_refuse_with(client, "accept the proof", &refusal, hint.text);
}

/* Completes a proof whose verdict has been verified. */
static enum exit_code proof_finish(const struct client_context *client,
                                   const struct launch_record *record, enum profile_demand demand,
                                   struct verified_proof *proof)
{
    struct refusal refusal;

    if (profile_demand_is_strict(demand) && !proof->verdict.report.strict) {
        return strict_refuse(client, record->name, demand);
    }
    if (proof->verdict.report.closed_hosts || demand == PROFILE_OPTIONAL) {
        memcpy(proof->name, record->name, sizeof proof->name);
        proof->has_persistent_disk = launch_record_disk_lasts(record);
        warn(client, record, &proof->verdict);
        return EXIT_DONE;
    }
    refusal = refusal_make(REFUSAL_NOT_CLOSED, "%s lacks the host profile", record->name);
    return client_refuse_with(
        client, "accept the proof", &refusal,
        demand == PROFILE_BY_REQUEST
            ? "keep secrets out of this VM, and launch a new one with --needs-host-profile"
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

bool proof_path_is_valid(const char *word)
{
    return suffix_length(word) > 0;
}

enum exit_code proof_path(const struct client_context *client, const char *path, const char *suffix,
                          size_t size, char *ret_path)
{
    const size_t end = suffix_length(path);

    if (end == 0) {
        return client_fail_usage(client, "a file NAME%s or NAME%s is expected, not %s",
                                 LAUNCH_PROOF_SUFFIX, LAUNCH_RECORD_SUFFIX, path);
    }
    return snprintf(ret_path, size, "%.*s%s", (int)(strlen(path) - end), path, suffix) < (int)size
               ? EXIT_DONE
               : client_fail_usage(client, "the path %s is too long", path);
}

static enum exit_code prove(const struct client_context *client, const struct digest *perimeter_id,
                            const struct launch_record *record, struct view key, struct view proof,
                            struct launch_verdict *ret_verdict)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    char what[128];
    enum status status;

    (void)snprintf(what, sizeof what, "trust the proof of %s", record->name);
    status = launch_record_prove(record, perimeter_id, key, proof, ret_verdict, &refusal);
    if (status == STATUS_OK) {
        return EXIT_DONE;
    }
    /* Whatever does not hold, and be it that it is no proof: it is not trusted. */
    (void)client_fail_either(client, what, status, &refusal);
    return EXIT_UNTRUSTED;
}

/* --- from the coordinator --- */

/* A saved proof stays true of its time, but a fresh one must name the latest policy. */
static enum exit_code policy_check(const struct client_session *session,
                                   const struct launch_verdict *verdict)
{
    const struct proof_fields *fields = &verdict->report.fields;
    struct refusal refusal;

    return policy_memory_check(session, &fields->vm, &fields->policy, &refusal) == STATUS_OK
               ? EXIT_DONE
               : client_refuse(session_context(session), "trust the proof", &refusal);
}

enum exit_code proof_fetch(struct client_session *session, const struct digest *vm,
                           struct bytes *ret_proof)
{
    const struct client_context *client = session_context(session);
    Tccp__VmProofGet get = TCCP__VM_PROOF_GET__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    get.vm = protobuf_data(digest_view(vm));
    get.report_version = LAUNCH_REPORT_VERSION;
    CLIENT_TRY(session_ask(session, SESSION_READ, "get the proof",
                           ADMIN_REQUEST(vm_proof_get, &get), &response));
    if (response->vm_proof->proof.len > LAUNCH_PROOF_SIZE_MAX) {
        return client_fail(client, EXIT_FAILED, "",
                           "cannot get the proof: the coordinator sent an unexpected response");
    }
    return client_check(client, "get the proof",
                        bytes_copy(protobuf_view(response->vm_proof->proof), ret_proof));
}

struct proof_question {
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
    exit_code = proof_fetch(question->session, &question->record->vm, question->ret_proof);
    *ret_is_over = exit_code == EXIT_DONE;
    return session_refusal(question->session) == REFUSAL_NOT_READY ? EXIT_DONE : exit_code;
}

/* After a migration or a change of leader, the first question makes the node prove the VM again.
 * That takes only a moment, so it is waited for even without --wait. */
static enum exit_code fetch_or_await(struct client_session *session,
                                     const struct launch_record *record, struct bytes *ret_proof,
                                     bool *ret_is_coming)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct refusal refusal;
    enum exit_code exit_code;

    session_keep_refusals(session, true);
    exit_code = proof_fetch(session, &record->vm, ret_proof);
    session_keep_refusals(session, false);
    if (session_refusal(session) == REFUSAL_NONE) {
        return exit_code;
    }
    refusal = *session_refusal_said(session);
    if (refusal.code == REFUSAL_NOT_READY) {
        exit_code = vms_ask_about(session, hex_digest(&record->vm).text, false, &response);
        *ret_is_coming = exit_code == EXIT_DONE && response->vms->n_vms == 1 &&
                         vm_is_in(response->vms->vms[0], WIRE_VM_RUNNING);
        if (exit_code != EXIT_DONE || *ret_is_coming) {
            return exit_code;
        }
    }
    return client_refuse(session_context(session), "get the proof", &refusal);
}

enum exit_code proof_ask(struct client_session *session, const struct launch_record *record,
                         bool wait, struct bytes *ret_proof)
{
    struct proof_question question = {session, record, ret_proof};
    const struct phrase hint =
        phrase_of("`tccpctl vm proof get %s --wait` resumes waiting", record->name);
    struct vm_subject subject = {.vm = record->vm};

    if (!wait) {
        const enum exit_code exit_code = fetch_or_await(session, record, ret_proof, &wait);

        if (!wait) {
            return exit_code;
        }
    }
    (void)snprintf(subject.name, sizeof subject.name, "%s", record->name);
    return vm_wait(session, &(struct vm_wait){
                                .subject = &subject,
                                .until = "runs",
                                .hint = hint.text,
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

enum exit_code proof_accept(struct client_session *session, const char *record_path,
                            struct launch_record *record, struct view key, struct view proof,
                            enum profile_demand demand, struct verified_proof *ret_proof)
{
    const struct client_context *client = session_context(session);
    struct launch_verdict *verdict = &ret_proof->verdict;

    CLIENT_TRY(proof_path(client, record_path, LAUNCH_PROOF_SUFFIX, sizeof ret_proof->path,
                          ret_proof->path));
    CLIENT_TRY(record_follow_rotation(session, record));
    CLIENT_TRY(prove(client, &session_anchor(session)->perimeter_id, record, key, proof, verdict));
    CLIENT_TRY(policy_check(session, verdict));
    CLIENT_TRY(file_store(client, ret_proof->path, 0644, proof));
    /* From now on an older generation is no proof. */
    if (verdict->report.fields.generation > record->generation || record->later_bundle.size > 0) {
        record->generation = verdict->report.fields.generation;
        CLIENT_TRY(launch_record_store(client, record_path, false, record));
    }
    return proof_finish(client, record, demand, ret_proof);
}

bool owned_vm_may_be_closed(const struct owned_vm *owned)
{
    return owned->epoch == 0 &&
           guest_format_has(owned->status->guest_version, FEATURE_HOST_PROFILE);
}

enum status owned_vm_record(const struct owned_vm *owned, struct launch_record *record)
{
    (void)snprintf(record->name, sizeof record->name, "%s", owned->name);
    record->vm = owned->id;
    memcpy(record->nonce, owned->secret.nonce.data, sizeof record->nonce);
    record->sealed_at_s = now_s();
    TRY(bytes_copy(protobuf_view(owned->status->request), &record->request));
    TRY(bytes_copy(bytes_view(&owned->request.guest->owners[0].key), &record->cust_sign));
    return bytes_copy(bytes_view(&owned->request.manifest_bytes), &record->image_manifest);
}

enum exit_code owned_vm_prove(struct client_session *session, const struct owned_vm *owned,
                              bool wait, struct launch_record *record,
                              struct launch_verdict *ret_verdict)
{
    const struct client_context *client = session_context(session);
    OWN(bytes) struct bytes proof = {0};

    CLIENT_TRY(client_check(client, "get the proof", owned_vm_record(owned, record)));
    CLIENT_TRY(bundle_ask(session, &record->bundle));
    if (owned_vm_may_be_closed(owned)) {
        CLIENT_TRY(statements_ask(session, &record->closed_members, &record->strict));
    }
    CLIENT_TRY(proof_ask(session, record, wait, &proof));
    CLIENT_TRY(prove(client, &session_anchor(session)->perimeter_id, record, owned->secret.key,
                     bytes_view(&proof), ret_verdict));
    ret_verdict->has_share = owned_vm_shows_share(client, owned);
    return policy_check(session, ret_verdict);
}

enum exit_code client_proof_get(struct client_session *session, const char *word, bool waits,
                                enum profile_demand demand, struct digest rescue_image,
                                struct verified_proof *ret_proof)
{
    OWN(owned_vm) struct owned_vm owned = {0};
    OWN(launch_record) struct launch_record record = {.rescue_image = rescue_image};

    ret_proof->path[0] = '\0';
    CLIENT_TRY(vm_owner_open(session, word, &owned));
    CLIENT_TRY(owned_vm_prove(session, &owned, waits, &record, &ret_proof->verdict));
    return proof_finish(session_context(session), &record, demand, ret_proof);
}

/* --- with a launch record --- */

void recorded_vm_free(struct recorded_vm *vm)
{
    launch_record_free(&vm->record);
    secret_free(&vm->key);
}

enum exit_code recorded_vm_load(const struct client_context *client, const char *file,
                                const char *key_file, struct recorded_vm *vm)
{
    OWN(secret) struct secret image_key = {0};
    char folder[PATH_MAX];

    CLIENT_TRY(proof_path(client, file, LAUNCH_RECORD_SUFFIX, sizeof vm->path, vm->path));
    CLIENT_TRY(launch_record_load(client, vm->path, &vm->record));
    path_beside(vm->path, ".", sizeof folder, folder);
    CLIENT_TRY(vm_key_load(client, folder, key_file, &image_key));
    return client_check(
        client, "derive the VM's key",
        vm_key_derive(secret_view(&image_key), bytes_view(&vm->record.key_salt), &vm->key));
}

enum exit_code client_proof_save(struct client_session *session, struct recorded_vm *vm, bool waits,
                                 enum profile_demand demand, struct verified_proof *ret_proof)
{
    OWN(bytes) struct bytes proof = {0};

    CLIENT_TRY(proof_ask(session, &vm->record, waits, &proof));
    return proof_accept(session, vm->path, &vm->record, secret_view(&vm->key), bytes_view(&proof),
                        demand, ret_proof);
}

enum exit_code client_proof_verify(const struct client_context *client,
                                   const struct digest *perimeter_id, const struct recorded_vm *vm,
                                   struct view proof, enum profile_demand demand,
                                   struct verified_proof *ret_proof)
{
    CLIENT_TRY(
        proof_path(client, vm->path, LAUNCH_PROOF_SUFFIX, sizeof ret_proof->path, ret_proof->path));
    CLIENT_TRY(prove(client, perimeter_id, &vm->record, secret_view(&vm->key), proof,
                     &ret_proof->verdict));
    return proof_finish(client, &vm->record, demand, ret_proof);
}
