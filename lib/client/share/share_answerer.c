#include "lib/client/share/share_answerer.h"

#include "lib/base/message.h"
#include "lib/client/base/files.h"
#include "lib/client/share/share_log.h"
#include "lib/client/share/share_manifest.h"
#include "lib/crypto/entropy.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>

/* Owners see only the code and the detail of a denial. */
#define APPROVAL_ADVICE "run `tccp-share approve`"

enum {
    QUOTE_TRY_COUNT_MAX = 3, /* The leader holds each for four seconds. */
    DENIAL_MEMORY_COUNT = 1024,
    LINES_SIZE_MAX = SHARE_VM_COUNT_MAX * 1024,
};

struct share_answerer {
    const struct client_context *client;
    enum share_mandate mandate;
    struct digest vm; /* to which the next three apply; all zeroes for all VMs */
    uint64_t cursor;
    Tccp__AdminResponse *waiting;
    size_t next_node;
    /* The leader offers a denied VM again and again, but the same denial is logged only once. */
    struct logged_denial {
        struct digest vm, line;
    } denials[DENIAL_MEMORY_COUNT];
    unsigned next_denial;
    bool is_losing_denials; /* The last ones could not be logged, and the user has been told. */
};

/* The exchange with one node. */
struct exchange {
    struct share_answerer *answerer;
    struct client_session *session;
    const Tccp__WaitingNode *node;
    struct share_state state;
    struct share_manifests manifests;
    struct reference_set *sets[MANIFEST_REFERENCE_COUNT_MAX];
    size_t set_count;
    /* The node has to pass both. There is no veto unless the manifest in force awaits approval. It
     * then lets the key holders withdraw what the approved manifest allows, but add nothing. */
    struct share_round *round, *veto;
    struct bundle approved; /* A round reads only its manifest. */
    unsigned vm_count;
    struct waiting_vm {
        struct share_claim claim;
        bool is_genuine; /* Its owners have signed the claim. */
        struct refusal denial;
    } vms[SHARE_VM_COUNT_MAX];
};

static void exchange_free(struct exchange *exchange)
{
    for (unsigned i = 0; i < exchange->vm_count; i++) {
        share_claim_free(&exchange->vms[i].claim);
    }
    share_round_cleanup(&exchange->round);
    share_round_cleanup(&exchange->veto);
    for (size_t i = 0; i < exchange->set_count; i++) {
        reference_set_free(exchange->sets[i]);
    }
    share_manifests_free(&exchange->manifests);
    free(exchange);
}

/* Leaves a denial exactly if the check has failed. A check that succeeds may leave the objection of
 * one reference set behind. */
static bool passes(enum status status, struct refusal *denial)
{
    if (status == STATUS_OK) {
        denial->code = REFUSAL_NONE;
    } else if (status != STATUS_REFUSED || denial->code == REFUSAL_NONE) {
        *denial = refusal_make(REFUSAL_MALFORMED, "%s", status_text(status));
    }
    return status == STATUS_OK;
}

static void deny_the_rest(struct exchange *exchange, const struct refusal *denial)
{
    for (unsigned i = 0; i < exchange->vm_count; i++) {
        if (exchange->vms[i].denial.code == REFUSAL_NONE) {
            exchange->vms[i].denial = *denial;
        }
    }
}

/* --- the VMs --- */

/* The coordinator could otherwise show an earlier policy, which allows more nodes. */
static enum exit_code policy_follow(const struct share_state *state, struct waiting_vm *vm)
{
    const struct share_path path = share_state_path(state, "policies", &vm->claim.vm);
    const struct policy_version *shown = &vm->claim.policy_version;
    OWN(writer) struct writer record = writer_new(sizeof *shown);
    OWN(bytes) struct bytes stored = {0};
    const enum status status = file_read_at(AT_FDCWD, path.text, sizeof *shown, &stored);
    struct reader reader = reader_of(bytes_view(&stored));
    struct policy_version known = {.number = reader_u64(&reader)};

    reader_copy(&reader, known.digest.bytes, SHA256_SIZE);
    if (status != STATUS_NOT_FOUND && !reader_done(&reader)) {
        return client_fail(state->client, EXIT_FAILED, "restore or remove it", "cannot read %s",
                           path.text);
    }
    if (!passes(policy_version_check(shown, &known, &vm->denial), &vm->denial) ||
        shown->number == known.number) {
        return EXIT_DONE;
    }
    writer_u64(&record, shown->number);
    writer_view(&record, digest_view(&shown->digest));
    CLIENT_TRY(client_check(state->client, "record a policy", record.status));
    return share_state_store(state, "policies", &vm->claim.vm,
                             (struct view){record.data, record.size});
}

static bool is_left_to_service(const struct exchange *exchange, const struct share_claim *claim)
{
    return exchange->answerer->mandate == SHARE_UNASKED && !exchange->manifests.is_pinned &&
           !share_state_has_key(&exchange->state, &claim->service);
}

static enum exit_code claims_open(struct exchange *exchange, struct share_outcome *outcome)
{
    const struct digest *only = &exchange->answerer->vm;
    struct share_vms seen = {0};

    for (size_t i = 0; i < exchange->node->n_claims && i < SHARE_VM_COUNT_MAX; i++) {
        const Tccp__ShareClaim *message = exchange->node->claims[i];
        struct waiting_vm *vm = &exchange->vms[exchange->vm_count];
        struct digest id;

        if (!message_digest(message->vm, &id) || share_vms_has(&seen, &id) ||
            (!digest_is_zero(only) && !digest_equal(only, &id))) {
            continue;
        }
        seen.at[seen.count++] = vm->claim.vm = id;
        exchange->vm_count++;
        vm->is_genuine = passes(
            share_claim_open(message, &session_anchor(exchange->session)->perimeter_id,
                             session_identity(exchange->session)->key, &vm->claim, &vm->denial),
            &vm->denial);
        if (!vm->is_genuine) {
            continue;
        }
        CLIENT_TRY(policy_follow(&exchange->state, vm));
        /* This is no denial, which the leader would show as the service's. */
        if (is_left_to_service(exchange, &vm->claim)) {
            share_claim_free(&vm->claim);
            *vm = (struct waiting_vm){0};
            exchange->vm_count--;
            outcome->deferred_count++;
        }
    }
    return EXIT_DONE;
}

static void candidates_list(const struct exchange *exchange, struct share_vms *ret_vms)
{
    ret_vms->count = 0;
    for (unsigned i = 0; i < exchange->vm_count; i++) {
        if (exchange->vms[i].denial.code == REFUSAL_NONE) {
            ret_vms->at[ret_vms->count++] = exchange->vms[i].claim.vm;
        }
    }
}

/* --- the node --- */

static const struct manifest *manifest_in_use(const struct exchange *exchange)
{
    return exchange->manifests.approved ?: exchange->manifests.in_force->manifest;
}

/* Loads the sets that both the manifest in use and the one in force name for the node. */
static enum exit_code sets_load(struct exchange *exchange)
{
    const struct view ek_name = protobuf_view(exchange->node->ek_name);
    const struct manifest_node *node = manifest_node_by_ek(manifest_in_use(exchange), ek_name);
    const struct manifest_node *now =
        manifest_node_by_ek(exchange->manifests.in_force->manifest, ek_name);

    for (size_t i = 0; node && now && i < node->policy->reference_count; i++) {
        const struct manifest_reference *reference = &node->policy->references[i];
        struct reference_set **set = &exchange->sets[exchange->set_count];

        if (!reference->staged && manifest_policy_reference(now->policy, &reference->digest)) {
            CLIENT_TRY(
                share_set_load(&exchange->state, exchange->session, &reference->digest, set));
            exchange->set_count += *set != NULL;
        }
    }
    return EXIT_DONE;
}

static enum status rounds_begin(struct exchange *exchange, struct refusal *ret_refusal)
{
    struct share_round_config config = {
        .bundle = exchange->manifests.in_force,
        .ek_name = protobuf_view(exchange->node->ek_name),
        .sets = (const struct reference_set *const *)exchange->sets,
        .set_count = exchange->set_count,
        .now_s = now_s(),
    };

    entropy_fill(config.nonce, sizeof config.nonce);
    if (share_manifests_await_approval(&exchange->manifests)) {
        if (!exchange->manifests.approved) {
            return refuse(ret_refusal, REFUSAL_NOT_APPROVED,
                          "none is approved yet: " APPROVAL_ADVICE);
        }
        TRY(share_round_new(&config, &exchange->veto, ret_refusal));
        exchange->approved.manifest = exchange->manifests.approved;
        config.bundle = &exchange->approved;
    }
    return share_round_new(&config, &exchange->round, ret_refusal);
}

static enum status evidence_appraise(const struct exchange *exchange, struct view evidence,
                                     struct refusal *ret_refusal)
{
    TRY(share_round_appraise(exchange->round, evidence, ret_refusal));
    return exchange->veto ? share_round_appraise(exchange->veto, evidence, ret_refusal) : STATUS_OK;
}

static enum status placement_check(const struct exchange *exchange, struct waiting_vm *vm)
{
    TRY(share_round_check(exchange->round, &vm->claim, &vm->denial));
    return exchange->veto ? share_round_check(exchange->veto, &vm->claim, &vm->denial) : STATUS_OK;
}

/* While a manifest awaits approval, that is the first thing for the owner to settle. */
static void denial_explain(const struct exchange *exchange, struct refusal *denial)
{
    const struct share_manifests *manifests = &exchange->manifests;

    if (manifests->approved && share_manifests_await_approval(manifests) &&
        denial->code != REFUSAL_NOT_READY) {
        *denial = refusal_make(REFUSAL_NOT_APPROVED,
                               "manifest %" PRIu64 " is in force, and %" PRIu64
                               " is approved: " APPROVAL_ADVICE "; %s: %s",
                               manifests->in_force->manifest->version, manifests->approved->version,
                               refusal_name(denial->code), denial->detail);
    }
}

/* A refusal is no failure here. It means that the node has gone, or that another copy of the
 * service was faster. */
static enum exit_code node_ask(const struct exchange *exchange, Tccp__AdminRequest *request,
                               Tccp__AdminResponse **ret_response)
{
    const enum exit_code result = session_try(exchange->session, SESSION_READ,
                                              "answer for a key share", request, ret_response);

    return session_refusal(exchange->session) == REFUSAL_NONE ? result : EXIT_DONE;
}

/* The evidence stays empty if the node does not answer. */
static enum exit_code evidence_fetch(const struct exchange *exchange, const struct share_vms *vms,
                                     struct bytes *ret_evidence)
{
    Tccp__ShareQuote quote = TCCP__SHARE_QUOTE__INIT;
    OWN(bytes) struct bytes challenge = {0};

    CLIENT_TRY(client_check(exchange->state.client, "challenge a node",
                            share_round_challenge(exchange->round, vms, &challenge)));
    quote.registration = exchange->node->registration;
    quote.challenge = protobuf_data(bytes_view(&challenge));
    for (unsigned i = 0; i < QUOTE_TRY_COUNT_MAX && ret_evidence->size == 0; i++) {
        OWN(admin_response) Tccp__AdminResponse *response = NULL;

        CLIENT_TRY(node_ask(exchange, ADMIN_REQUEST(share_quote, &quote), &response));
        if (!response) {
            break;
        }
        *ret_evidence = protobuf_take(&response->share_quoted->evidence);
    }
    return EXIT_DONE;
}

/* Afterwards, if *ret_is_decided, exactly the VMs without a denial may have their shares. */
static enum exit_code node_judge(struct exchange *exchange, bool *ret_is_decided)
{
    struct refusal denial = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes evidence = {0};
    struct share_vms candidates;

    candidates_list(exchange, &candidates);
    if (candidates.count == 0) {
        return EXIT_DONE;
    }
    CLIENT_TRY(sets_load(exchange));
    if (passes(rounds_begin(exchange, &denial), &denial)) {
        CLIENT_TRY(evidence_fetch(exchange, &candidates, &evidence));
        if (evidence.size == 0) {
            return EXIT_DONE;
        }
        (void)passes(evidence_appraise(exchange, bytes_view(&evidence), &denial), &denial);
    }
    for (unsigned i = 0; i < exchange->vm_count; i++) {
        struct waiting_vm *vm = &exchange->vms[i];

        if (vm->denial.code != REFUSAL_NONE) {
            continue;
        }
        vm->denial = denial;
        if (denial.code != REFUSAL_NONE || !passes(placement_check(exchange, vm), &vm->denial)) {
            denial_explain(exchange, &vm->denial);
        }
    }
    *ret_is_decided = true;
    return EXIT_DONE;
}

/* --- the record and the answer --- */

static struct share_log_entry entry_of(const struct exchange *exchange, const struct waiting_vm *vm)
{
    const struct view ek_name = protobuf_view(exchange->node->ek_name);
    const struct manifest_node *node = manifest_node_by_ek(manifest_in_use(exchange), ek_name);

    return (struct share_log_entry){&vm->claim, manifest_in_use(exchange), ek_name,
                                    node ? node->name : "",
                                    vm->denial.code == REFUSAL_NONE ? NULL : &vm->denial};
}

/* Remembers what was last decided for a VM, and returns whether that is new. The detail of a denial
 * does not count, because it may name a nonce. */
static bool decision_is_new(struct share_answerer *answerer, const struct share_log_entry *entry)
{
    const struct view parts[] = {
        entry->ek_name, digest_view(&entry->manifest->digest),
        view_string(entry->denial ? refusal_name(entry->denial->code) : "")};
    const struct logged_denial decision = {entry->claim->vm, sha256_list(parts, ARRAY_SIZE(parts))};

    for (unsigned i = 0; i < DENIAL_MEMORY_COUNT; i++) {
        struct logged_denial *known = &answerer->denials[i];

        if (digest_equal(&known->vm, &decision.vm)) {
            const bool is_new = !digest_equal(&known->line, &decision.line);

            *known = decision;
            return is_new;
        }
    }
    answerer->denials[answerer->next_denial++ % DENIAL_MEMORY_COUNT] = decision;
    return true;
}

static void decision_note(const struct client_context *client, const struct share_log_entry *entry)
{
    const struct phrase what = phrase_of(
        "the share of %s%sVM %.12s to %s", entry->claim->name, *entry->claim->name ? ", " : "",
        hex_digest(&entry->claim->vm).text, *entry->node ? entry->node : "an unknown node");

    if (client->verbose && entry->denial) {
        client_note(client, "denied %s: %s (%s)", what.text, refusal_sentence(entry->denial->code),
                    entry->denial->detail);
    } else if (client->verbose) {
        client_note(client, "released %s", what.text);
    }
}

/* Builds the release for the VMs without a denial, and returns it only once it is in the log. */
static enum exit_code release_make(const struct exchange *exchange, struct bytes *ret_release)
{
    const struct share_claim *claims[SHARE_VM_COUNT_MAX];
    OWN(writer) struct writer lines = writer_new(LINES_SIZE_MAX);
    OWN(bytes) struct bytes release = {0};
    struct share_entropy entropy;
    unsigned count = 0;
    enum status status;

    for (unsigned i = 0; i < exchange->vm_count; i++) {
        const struct share_log_entry entry = entry_of(exchange, &exchange->vms[i]);

        if (!entry.denial) {
            claims[count++] = entry.claim;
            share_log_format(&lines, now_s(), &entry);
        }
    }
    if (count == 0) {
        return EXIT_DONE;
    }
    entropy_fill(&entropy, sizeof entropy);
    status = share_round_release(exchange->round, claims, count, &entropy, &release);
    secret_wipe(&entropy, sizeof entropy);
    CLIENT_TRY(client_check(exchange->state.client, "seal the shares", status));
    CLIENT_TRY(share_manifests_keep(&exchange->state, &exchange->manifests));
    CLIENT_TRY(share_log_append(&exchange->state, &lines, SHARE_LOG_SIZE_MAX));
    *ret_release = TAKE(release);
    return EXIT_DONE;
}

/* A denial that cannot be logged is still sent, and must not hold up the releases. */
static void denials_log(const struct exchange *exchange, const struct writer *lines)
{
    struct share_state silent = exchange->state;
    bool is_lost;

    silent.client = &(struct client_context){.quiet = true};
    (void)share_manifests_keep(&silent, &exchange->manifests);
    is_lost = share_log_append(&silent, lines, SHARE_LOG_DENIALS_SIZE_MAX) != EXIT_DONE;
    if (is_lost && !exchange->answerer->is_losing_denials) {
        share_log_alert_incomplete(&exchange->state);
    }
    exchange->answerer->is_losing_denials = is_lost;
}

/* Anybody can make up a claim that is not genuine, so its denial is not logged. */
static void decisions_record(const struct exchange *exchange, bool has_release,
                             struct share_outcome *outcome)
{
    OWN(writer) struct writer lines = writer_new(LINES_SIZE_MAX);

    for (unsigned i = 0; i < exchange->vm_count; i++) {
        const struct share_log_entry entry = entry_of(exchange, &exchange->vms[i]);

        /* A node without evidence has not been judged. Often another copy has just answered it. */
        if (entry.denial ? entry.denial->code == REFUSAL_NOT_READY : !has_release) {
            continue;
        }
        if (entry.denial) {
            outcome->denied_count++;
            outcome->denial = *entry.denial;
        } else {
            outcome->released_count++;
        }
        if (!decision_is_new(exchange->answerer, &entry) && entry.denial) {
            continue;
        }
        decision_note(exchange->state.client, &entry);
        if (entry.denial && exchange->vms[i].is_genuine) {
            share_log_format(&lines, now_s(), &entry);
        }
    }
    if (lines.size > 0) {
        denials_log(exchange, &lines);
    }
}

static enum exit_code answer_send(const struct exchange *exchange, struct view release)
{
    Tccp__ShareDenial denials[SHARE_VM_COUNT_MAX], *pointers[SHARE_VM_COUNT_MAX];
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__ShareAnswer answer = TCCP__SHARE_ANSWER__INIT;

    answer.registration = exchange->node->registration;
    answer.release = protobuf_data(release);
    answer.denials = pointers;
    for (unsigned i = 0; i < exchange->vm_count; i++) {
        const struct waiting_vm *vm = &exchange->vms[i];

        if (vm->denial.code != REFUSAL_NONE) {
            tccp__share_denial__init(&denials[i]);
            denials[i].vm = protobuf_data(digest_view(&vm->claim.vm));
            denials[i].reason = protobuf_string(refusal_name(vm->denial.code));
            denials[i].detail = protobuf_string(vm->denial.detail);
            pointers[answer.n_denials++] = &denials[i];
        }
    }
    if (release.size == 0 && answer.n_denials == 0) {
        return EXIT_DONE;
    }
    return node_ask(exchange, ADMIN_REQUEST(share_answer, &answer), &response);
}

static enum exit_code exchange_run(struct exchange *exchange, struct share_outcome *outcome)
{
    const struct client_context *client = exchange->answerer->client;
    struct client_session *session = exchange->session;
    OWN(bytes) struct bytes release = {0};
    enum exit_code result = EXIT_DONE;
    bool is_decided = false;

    if (exchange->node->ek_name.len > TPM_NAME_SIZE_MAX) {
        return client_fail_status(client, "read what waits for a key share", STATUS_MALFORMED);
    }
    CLIENT_TRY(
        share_state_locate(client, &session_anchor(session)->perimeter_id, &exchange->state));
    CLIENT_TRY(share_manifests_fetch(&exchange->state, session, &exchange->manifests));
    CLIENT_TRY(claims_open(exchange, outcome));
    CLIENT_TRY(node_judge(exchange, &is_decided));
    if (is_decided) {
        result = release_make(exchange, &release);
    }
    if (result != EXIT_DONE) {
        const struct refusal denial =
            refusal_make(REFUSAL_NOT_LOGGED, "the program that answers says why");

        deny_the_rest(exchange, &denial);
    }
    decisions_record(exchange, release.size > 0, outcome);
    CLIENT_TRY(answer_send(exchange, bytes_view(&release)));
    return result;
}

/* --- what is waiting --- */

static enum exit_code next_node_answer(struct share_answerer *answerer,
                                       struct client_session *session,
                                       struct share_outcome *outcome)
{
    struct exchange *exchange = calloc(1, sizeof *exchange);
    enum exit_code result;

    if (!exchange) {
        return client_fail_status(answerer->client, "answer for a key share", STATUS_NO_MEMORY);
    }
    exchange->answerer = answerer;
    exchange->session = session;
    exchange->node = answerer->waiting->share_waiting->nodes[answerer->next_node++];
    result = exchange_run(exchange, outcome);
    exchange_free(exchange);
    return result;
}

enum exit_code share_answerer_new(const struct client_context *client, enum share_mandate mandate,
                                  struct share_answerer **ret_answerer)
{
    *ret_answerer = calloc(1, sizeof **ret_answerer);
    if (!*ret_answerer) {
        return client_check(client, "answer for a key share", STATUS_NO_MEMORY);
    }
    (*ret_answerer)->client = client;
    (*ret_answerer)->mandate = mandate;
    return EXIT_DONE;
}

void share_answerer_free(struct share_answerer *answerer)
{
    admin_response_cleanup(&answerer->waiting);
    free(answerer);
}

static enum exit_code waiting_fetch(struct share_answerer *answerer, struct client_session *session,
                                    unsigned wait_ms)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    Tccp__ShareWatch watch = TCCP__SHARE_WATCH__INIT;

    watch.cursor = answerer->cursor;
    watch.vm = message_optional_digest(&answerer->vm);
    watch.wait_ms = wait_ms;
    CLIENT_TRY(session_ask(session, SESSION_READ, "ask what waits for a key share",
                           ADMIN_REQUEST(share_watch, &watch), &response));
    answerer->cursor = response->share_waiting->cursor;
    answerer->next_node = 0;
    if (response->share_waiting->n_nodes > 0) {
        answerer->waiting = TAKE(response);
    }
    return EXIT_DONE;
}

enum exit_code share_answerer_step(struct share_answerer *answerer, struct client_session *session,
                                   const struct digest *vm, unsigned wait_ms,
                                   struct share_outcome *ret_outcome)
{
    const struct digest only = vm ? *vm : (struct digest){{0}};

    *ret_outcome = (struct share_outcome){0};
    if (!session_identity(session)->key) {
        return client_fail_usage(answerer->client, "answering for a key share needs an identity");
    }
    if (!digest_equal(&only, &answerer->vm)) {
        answerer->vm = only;
        answerer->cursor = 0;
        answerer->next_node = SIZE_MAX;
    }
    if (answerer->waiting && answerer->next_node >= answerer->waiting->share_waiting->n_nodes) {
        tccp__admin_response__free_unpacked(TAKE(answerer->waiting), NULL);
    }
    if (!answerer->waiting) {
        CLIENT_TRY(waiting_fetch(answerer, session, wait_ms));
    }
    return answerer->waiting ? next_node_answer(answerer, session, ret_outcome) : EXIT_DONE;
}
