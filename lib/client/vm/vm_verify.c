#include "lib/client/vm/vm_verify.h"

#include "lib/base/time_text.h"
#include "lib/client/base/proof_basis.h"
#include "lib/client/session/trust.h"
#include "lib/client/vm/owned_labels.h"
#include "lib/client/vm/owner_memory.h"
#include "lib/client/vm/policy_memory.h"
#include "lib/client/vm/verified_memory.h"
#include "lib/client/vm/vm_proof.h"
#include "lib/client/vm/vm_share.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <uv.h>

enum {
    /* A node loses the host profile some time after a new manifest, and no list shows when. */
    PROTECTED_REUSE_S = 3600,
    /* After a migration or a change of leader, the first request makes the node prove the VM. */
    PROOF_WAIT_MS = 1000,
    PROOF_POLL_MS = 50,
};

/* One call of client_vms_verify(). */
struct survey {
    struct client_session *session;
    struct digest caller;
    bool reuses_proofs;
    struct verified_memory memory;
    struct verified_vm *changes; /* one for each VM at most */
    size_t change_count;
    struct proof_basis basis;     /* without a key if the bundle does not hold */
    struct refusal basis_refusal; /* why it does not */
    struct digest documents;      /* of the bundle and the statements */
    bool has_expired_manifest;    /* A proof can then fail, but protects nothing. */
};

static void survey_free(struct survey *survey)
{
    verified_memory_free(&survey->memory);
    free(survey->changes);
    proof_basis_free(&survey->basis);
}

/* Older coordinators do not know the request for the statements, and have no VM that needs them. */
static enum exit_code basis_fetch(struct survey *survey, bool needs_statements)
{
    struct client_session *session = survey->session;
    struct bundle_expectation expectation = {.now_s = now_s(), .tolerate_expired_manifest = true};
    OWN(bytes) struct bytes bytes = {0}, closed = {0}, strict = {0};
    OWN(bundle) struct bundle *bundle = NULL;
    struct digest digests[3];

    CLIENT_TRY(remember_load(session_context(session), session_anchor(session), &expectation));
    CLIENT_TRY(bundle_ask(session, &bytes));
    if (needs_statements) {
        CLIENT_TRY(statements_ask(session, &closed, &strict));
    }
    digests[0] = sha256(bytes_view(&bytes));
    digests[1] = sha256(bytes_view(&closed));
    digests[2] = sha256(bytes_view(&strict));
    survey->documents = sha256((struct view){(const uint8_t *)digests, sizeof digests});
    expectation.memory.epoch = session_trust(session)->endorsement.epoch;
    if (bundle_check(bytes_view(&bytes), &expectation, &bundle, &survey->basis_refusal) !=
        STATUS_OK) {
        return EXIT_DONE;
    }
    survey->has_expired_manifest = bundle->manifest_expired;
    if (bundle->manifest_expired) {
        client_alert(session_context(session), refusal_name(REFUSAL_MANIFEST_EXPIRED),
                     "no VM can be verified, because the perimeter's manifest expired at %s; ask "
                     "the operator for a new one, and check this machine's clock",
                     time_show(bundle->manifest->not_after_s).text);
    }
    return client_check(
        session_context(session), "read the perimeter",
        proof_basis_make(bundle, bytes_view(&closed), bytes_view(&strict), &survey->basis));
}

/* --- what a result depends on --- */

static struct canonical digest_begin(const struct survey *survey, const char *tag)
{
    const struct cluster_trust *trust = session_trust(survey->session);

    return canonical_begin(tag, &(struct scope){trust->root.id, trust->endorsement.epoch});
}

/* Fields of any size are hashed first, because a canonical form has a limit. */
static void digest_add(struct canonical *canonical, struct view field)
{
    const struct digest digest = sha256(field);

    canonical_digest(canonical, &digest);
}

/* It includes what this machine knows of later changes, so that a replayed status is noticed. */
static struct digest settings_digest(const struct survey *survey, const struct digest *id,
                                     const Tccp__VmStatus *vm, bool has_share)
{
    struct canonical canonical = digest_begin(survey, "tccp-verified-settings");
    OWN(policy_change) struct policy_change change = {0};
    OWN(bytes) struct bytes owners = {0};
    struct owner_list list;

    canonical_number(&canonical, policy_memory_load(survey->session, id, &change, NULL));
    canonical_digest(&canonical, &change.version.digest);
    canonical_number(&canonical,
                     owner_memory_load(session_context(survey->session), id, &owners, &list, NULL));
    digest_add(&canonical, bytes_view(&owners));
    digest_add(&canonical, protobuf_view(vm->vm));
    digest_add(&canonical, view_string(vm->name));
    digest_add(&canonical, protobuf_view(vm->customer));
    digest_add(&canonical, protobuf_view(vm->launch_key));
    digest_add(&canonical, protobuf_view(vm->owner_table));
    digest_add(&canonical, protobuf_view(vm->signed_labels));
    canonical_number(&canonical, vm->epoch);
    canonical_number(&canonical, vm->guest_version);
    canonical_number(&canonical, vm->policy_number);
    /* Other VMs keep the digest that earlier releases have stored. */
    if (has_share) {
        canonical_number(&canonical, 1);
    }
    return canonical_hash(&canonical);
}

/* The detail changes when its node is quarantined, revoked or silent. */
static struct digest run_digest(const struct survey *survey, const struct digest *settings,
                                const Tccp__VmStatus *vm)
{
    struct canonical canonical = digest_begin(survey, "tccp-verified-run");
    struct sha256 disks;
    struct digest disk_ids;

    sha256_init(&disks);
    for (size_t i = 0; i < vm->n_second_disks; i++) {
        sha256_update(&disks, protobuf_view(vm->second_disks[i]->id));
    }
    disk_ids = sha256_final(&disks);
    canonical_digest(&canonical, settings);
    canonical_digest(&canonical, &survey->documents);
    canonical_digest(&canonical, &disk_ids);
    digest_add(&canonical, view_string(vm->state));
    digest_add(&canonical, view_string(vm->detail));
    digest_add(&canonical, protobuf_view(vm->rescue_image));
    canonical_number(&canonical, vm->generation);
    canonical_number(&canonical, vm->rollback_suspected_at_s);
    return canonical_hash(&canonical);
}

/* --- one VM --- */

static struct vm_protection unverified(enum protection_gap gap)
{
    return (struct vm_protection){.level = PROTECTION_UNVERIFIED, .gap = gap};
}

static void fail(const struct survey *survey, const Tccp__VmStatus *vm,
                 const struct refusal *refusal, struct verified_vm *entry,
                 struct vm_verification *result)
{
    client_alert(session_context(survey->session), "proof-failed", "cannot verify %s: %s: %s",
                 vm->name, refusal_name(refusal->code), refusal->detail);
    /* An earlier proof must not come back when the VM stops. */
    *entry = (struct verified_vm){.vm = entry->vm};
    result->protection = (struct vm_protection){.level = PROTECTION_FAILED};
}

/* A VM keeps its requirement of closed hosts for life, but the key holders' statement ends with the
 * epoch, and a data disk that is attached meanwhile can end strict mode. */
static struct vm_protection protection_of_ended(const struct survey *survey,
                                                const Tccp__VmStatus *vm,
                                                struct vm_protection protection)
{
    if (protection.level == PROTECTION_UNVERIFIED) {
        return unverified(PROTECTION_GAP_NOT_RUNNING);
    }
    if (vm_protection_is_protected(&protection)) {
        if (survey->has_expired_manifest) {
            return unverified(PROTECTION_GAP_MANIFEST_EXPIRED);
        }
        if (!survey->basis.is_closed || vm->epoch != survey->basis.scope.epoch) {
            return unverified(PROTECTION_GAP_NOT_RUNNING);
        }
        protection.level = PROTECTION_CLOSED;
    }
    protection.has_ended = true;
    return protection;
}

static enum status proof_check(const struct survey *survey, const struct owned_vm *owned,
                               struct view proof, struct launch_verdict *ret_verdict,
                               struct refusal *refusal)
{
    OWN(launch_record) struct launch_record record = {.generation = owned->status->generation};
    struct proof_basis basis = survey->basis;

    if (!basis.tc_sign) {
        *refusal = survey->basis_refusal;
        return STATUS_REFUSED;
    }
    basis.is_closed = basis.is_closed && owned_vm_may_be_closed(owned);
    /* Only the VM's key can start a rescue image, and the proof has to name the listed one. */
    (void)!digest_of_view(protobuf_view(owned->status->rescue_image), &record.rescue_image);
    TRY(owned_vm_record(owned, &record));
    TRY(proof_basis_check(&basis, &record, owned->secret.key, proof, ret_verdict, refusal));
    return policy_memory_check(survey->session, &owned->id, &ret_verdict->report.fields.policy,
                               refusal);
}

static enum exit_code prove(const struct survey *survey, const struct owned_vm *owned,
                            struct verified_vm *entry, struct vm_verification *result)
{
    OWN(bytes) struct bytes proof = {0};
    struct refusal refusal = refusal_make(REFUSAL_PROOF, "it is malformed");
    struct launch_verdict verdict;
    const bool kept = session_keep_refusals(survey->session, true);
    const enum exit_code exit_code = proof_fetch(survey->session, &owned->id, &proof);

    session_keep_refusals(survey->session, kept);
    if (exit_code != EXIT_DONE) {
        return session_refusal(survey->session) == REFUSAL_NONE ? exit_code : EXIT_DONE;
    }
    if (proof_check(survey, owned, bytes_view(&proof), &verdict, &refusal) != STATUS_OK) {
        fail(survey, owned->status, &refusal, entry, result);
        return EXIT_DONE;
    }
    if (survey->has_expired_manifest) {
        result->protection = unverified(PROTECTION_GAP_MANIFEST_EXPIRED);
        return EXIT_DONE;
    }
    result->protection = vm_protection_of_verdict(&verdict);
    result->protection.verified_at_s = now_s();
    entry->protection = result->protection;
    entry->run = run_digest(survey, &entry->settings, owned->status);
    return EXIT_DONE;
}

static bool is_as_listed(const Tccp__VmStatus *listed, const Tccp__VmStatus *whole)
{
    return view_equal(protobuf_view(listed->vm), protobuf_view(whole->vm)) &&
           view_equal(protobuf_view(listed->customer), protobuf_view(whole->customer)) &&
           strcmp(listed->name, whole->name) == 0 && listed->epoch == whole->epoch;
}

/* A list lacks what opens a VM, so this asks for it. */
static enum exit_code verify(const struct survey *survey, const Tccp__VmStatus *vm,
                             struct verified_vm *entry, struct vm_verification *result)
{
    OWN(owned_vm) struct owned_vm owned = {0};
    struct refusal refusal = refusal_make(REFUSAL_MALFORMED, "its launch request");
    const Tccp__VmStatus *whole = vm;
    bool is_open, has_share;

    session_restart_timeout(survey->session);
    if (vm->request.len == 0) {
        CLIENT_TRY(
            vms_ask_about(survey->session, hex_digest(&entry->vm).text, true, &owned.response));
        whole = owned.response->vms->n_vms == 1 ? owned.response->vms->vms[0] : NULL;
    }
    result->has_bad_labels = true;
    if (!whole || vm_is_in(whole, WIRE_VM_DELETED)) {
        return EXIT_DONE;
    }
    is_open = owned_vm_take(survey->session, whole, &owned, &refusal) == STATUS_OK;
    if (is_open && !is_as_listed(vm, whole)) {
        refusal = refusal_make(REFUSAL_PROOF, "the coordinator has listed it with another id, "
                                              "name, owner or epoch than it has now");
        is_open = false;
    }
    result->has_bad_labels = !is_open || !owned_labels_hold(&owned, vm->signed_labels);
    if (result->has_bad_labels && vm->signed_labels.len > 0) {
        client_alert(session_context(survey->session), "labels-unverified",
                     "the labels of %s cannot be verified, and are ignored", vm->name);
    }
    if (!is_open) {
        fail(survey, vm, &refusal, entry, result);
        return EXIT_DONE;
    }
    has_share = owned_vm_shows_share(session_context(survey->session), &owned);
    entry->settings = result->has_bad_labels ? (struct digest){{0}}
                                             : settings_digest(survey, &entry->vm, vm, has_share);
    if (vm_has_ended(vm)) {
        result->protection = protection_of_ended(survey, vm, entry->protection);
    } else if (!vm_is_in(whole, WIRE_VM_LAUNCHING)) {
        CLIENT_TRY(prove(survey, &owned, entry, result));
    }
    result->protection.has_share = has_share && result->protection.level != PROTECTION_FAILED;
    return EXIT_DONE;
}

/* Whether the entry answers for the VM as it is listed now. The stored digest covers what the
 * request says about a share, so it matches only if the list says the same. */
static bool recall(const struct survey *survey, const Tccp__VmStatus *vm,
                   const struct verified_vm *entry, struct vm_protection *ret_protection)
{
    const bool has_share = vm->share_service.len > 0 &&
                           vm_launch_key_is_confirmed(session_context(survey->session), vm);
    const struct digest settings = settings_digest(survey, &entry->vm, vm, has_share);
    const uint64_t age_s = now_s() - entry->protection.verified_at_s;
    struct digest run;

    if (!digest_equal(&settings, &entry->settings)) {
        return false;
    }
    if (vm_has_ended(vm)) {
        *ret_protection = protection_of_ended(survey, vm, entry->protection);
        ret_protection->has_share = has_share;
        return true;
    }
    run = run_digest(survey, &settings, vm);
    if (!survey->reuses_proofs || survey->has_expired_manifest ||
        !digest_equal(&run, &entry->run) ||
        (vm_protection_is_protected(&entry->protection) && age_s > PROTECTED_REUSE_S)) {
        return false;
    }
    *ret_protection = entry->protection;
    ret_protection->has_share = has_share;
    return true;
}

/* A script that polls a VM should not have to wait for the disk each time. */
static bool is_worth_storing(const struct verified_vm *entry, const struct verified_vm *known)
{
    return !digest_equal(&entry->settings, &known->settings) ||
           !digest_equal(&entry->run, &known->run) ||
           entry->protection.level != known->protection.level ||
           entry->protection.verified_at_s - known->protection.verified_at_s > PROTECTED_REUSE_S;
}

/* The result is one of PROTECTION_GAP_NO_PROOF beforehand. */
static enum exit_code survey_visit(struct survey *survey, const Tccp__VmStatus *vm,
                                   struct vm_verification *result)
{
    struct vm_subject subject;
    struct verified_vm known, entry;

    CLIENT_TRY(vm_subject_of(session_context(survey->session), "verify a VM", vm, &subject));
    entry = known = verified_memory_find(&survey->memory, &subject.vm);
    if (vm_has_ended(vm)) {
        result->protection = unverified(PROTECTION_GAP_NOT_RUNNING);
        if (vm->signed_labels.len == 0 && vm->share_service.len == 0 &&
            known.protection.level == PROTECTION_UNVERIFIED) {
            return EXIT_DONE;
        }
    }
    if (recall(survey, vm, &known, &result->protection)) {
        return EXIT_DONE;
    }
    CLIENT_TRY(verify(survey, vm, &entry, result));
    if (is_worth_storing(&entry, &known)) {
        survey->changes[survey->change_count++] = entry;
    }
    return EXIT_DONE;
}

/* --- all of them --- */

static bool lacks_proof(const struct vm_verification *result)
{
    return result->protection.level == PROTECTION_UNVERIFIED &&
           result->protection.gap == PROTECTION_GAP_NO_PROOF;
}

/* The roles other than admin cannot authenticate a VM, and trust the coordinator for its labels. */
static struct vm_verification result_without_key(const struct survey *survey,
                                                 const Tccp__VmStatus *vm)
{
    const struct owner_table owners = listed_vm_owners(vm);

    if (owner_table_find(&owners, &survey->caller).role != OWNER_ADMIN) {
        return (struct vm_verification){unverified(PROTECTION_GAP_NO_KEY), false};
    }
    if (vm_is_in(vm, WIRE_VM_DELETED)) {
        return (struct vm_verification){unverified(PROTECTION_GAP_NOT_RUNNING), true};
    }
    if (!guest_format_has(vm->guest_version, FEATURE_SETUP)) {
        return (struct vm_verification){unverified(PROTECTION_GAP_OLD_FORMAT), true};
    }
    return (struct vm_verification){unverified(PROTECTION_GAP_NO_PROOF), false};
}

/* Visits the VMs without a proof, and stores what has changed. A later round visits only those
 * whose proofs are on their way, and *ret_awaited counts these. */
static enum exit_code survey_round(struct survey *survey, const Tccp__VmStatus *const *vms,
                                   size_t count, bool is_first, struct vm_verification *results,
                                   size_t *ret_awaited)
{
    enum exit_code exit_code = EXIT_DONE;

    *ret_awaited = 0;
    survey->change_count = 0;
    verified_memory_free(&survey->memory);
    survey->memory = verified_memory_load(survey->session);
    for (size_t i = 0; i < count && exit_code == EXIT_DONE; i++) {
        const bool is_provable = vm_is_in(vms[i], WIRE_VM_RUNNING) &&
                                 !wire_detail_is_unconfirmed(vms[i]) &&
                                 !vm_waits_for_share(vms[i]) && !results[i].has_bad_labels;

        if (lacks_proof(&results[i]) && (is_first || is_provable)) {
            exit_code = survey_visit(survey, vms[i], &results[i]);
            *ret_awaited += is_provable && lacks_proof(&results[i]);
        }
    }
    if (survey->change_count > 0) {
        verified_memory_update(survey->session, survey->changes, survey->change_count);
    }
    return exit_code;
}

static enum exit_code survey_run(struct survey *survey, const Tccp__VmStatus *const *vms,
                                 size_t count, struct vm_verification *results)
{
    uint64_t deadline_ms;
    size_t awaited;

    CLIENT_TRY(survey_round(survey, vms, count, true, results, &awaited));
    deadline_ms = time_boot_ms() + PROOF_WAIT_MS;
    while (awaited > 0 && time_boot_ms() < deadline_ms) {
        uv_sleep(PROOF_POLL_MS);
        CLIENT_TRY(survey_round(survey, vms, count, false, results, &awaited));
    }
    return EXIT_DONE;
}

enum exit_code client_vms_verify(struct client_session *session, const Tccp__VmStatus *const *vms,
                                 size_t count, struct vm_verification *ret_results)
{
    struct survey survey = {session, session_caller(session), .reuses_proofs = count > 1};
    const bool may_have_keys = session_trust(session) && !session_is_staff(session);
    bool has_work = false, needs_statements = false;
    enum exit_code exit_code;

    for (size_t i = 0; i < count; i++) {
        ret_results[i] = may_have_keys
                             ? result_without_key(&survey, vms[i])
                             : (struct vm_verification){unverified(PROTECTION_GAP_NO_KEY), false};
        has_work |= lacks_proof(&ret_results[i]);
        needs_statements |= guest_format_has(vms[i]->guest_version, FEATURE_HOST_PROFILE);
    }
    if (!has_work) {
        return EXIT_DONE;
    }
    survey.changes = calloc(count, sizeof *survey.changes);
    if (!survey.changes) {
        return client_fail_status(session_context(session), "verify the VMs", STATUS_NO_MEMORY);
    }
    exit_code = basis_fetch(&survey, needs_statements);
    if (exit_code == EXIT_DONE) {
        exit_code = survey_run(&survey, vms, count, ret_results);
    }
    survey_free(&survey);
    return exit_code;
}
