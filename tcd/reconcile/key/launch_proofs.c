#include "tcd/reconcile/key/launch_proofs.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/perimeter/closed_members.h"
#include "lib/protocol/order/launched.h"
#include "lib/protocol/vm/launch_request.h"
#include "lib/protocol/vm/rescue_boot.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/reconcile/base/record_map.h"

#include <stdlib.h>
#include <string.h>

struct proof_record {
    struct digest vm;
    struct launched launched;
    struct bytes measurement, leaf;
    struct launch_report report;
    struct merkle_proof inclusion;
    bool has_proof;
};

static void record_finalize(void *argument, UNUSED enum status status)
{
    struct proof_record *record = argument;

    bytes_free(&record->measurement);
    bytes_free(&record->leaf);
}

struct launch_proofs {
    struct reconcile_context *context;
    struct key_release *keys;
    struct record_map *records;
};

struct launch_proofs *launch_proofs_new(struct reconcile_context *context, struct key_release *keys)
{
    struct launch_proofs *proofs = context_allocate(context, sizeof *proofs);

    *proofs = (struct launch_proofs){.context = context, .keys = keys};
    proofs->records =
        record_map_new(context, RECORD_PER_VM, sizeof(struct proof_record), record_finalize);
    return proofs;
}

/* What the launch's report and proof need, while the leaf of its commit is the last one of the log.
 */
struct launch_commit {
    struct launch_proofs *proofs;
    struct launched launched;
    struct digest measurement;
    struct bytes measurement_bytes;
};

static void commit_free(struct launch_commit *commit)
{
    bytes_free(&commit->measurement_bytes);
    free(commit);
}

static enum status keep_proof(const struct launch_commit *commit, const struct outcome *outcome)
{
    struct launch_proofs *proofs = commit->proofs;
    const struct registry *registry = context_registry(proofs->context);
    const struct vm *vm = registry_vm(registry, &commit->launched.vm);
    struct proof_record *record = record_map_get(proofs->records, &vm->id);
    const struct sent_order *order = key_release_last(proofs->keys, vm);
    struct digest mac_digest = sha256(digest_view(&commit->launched.proof));
    size_t last = outcome->leaf_count - 1;

    ASSERT(outcome->leaf_count > 0);
    bytes_free(&record->leaf);
    bytes_free(&record->measurement);
    record->has_proof = false;
    TRY(bytes_copy(outcome->leaves[last], &record->leaf));
    TRY(bytes_copy(bytes_view(&commit->measurement_bytes), &record->measurement));
    record->launched = commit->launched;
    record->report = (struct launch_report){
        .fields = {.vm = vm->id,
                   .generation = vm->generation,
                   .image = vm->image,
                   .policy = order->policy,
                   .rescue_image = vm->rescue_image,
                   .is_dedicated = order->is_dedicated},
        .measurement = commit->measurement,
        .proof = mac_digest,
        .development = registry_perimeter(registry)->development,
        .leaf_index = outcome->leaf_index + last,
        .tree_size = registry_audit(registry)->size,
        .root = merkle_root(registry_audit(registry)),
    };
    memcpy(record->report.fields.pseudonym, vm->pseudonym, sizeof vm->pseudonym);
    memcpy(record->report.fields.nonce, order->nonce, VM_NONCE_SIZE);
    TRY(machine_last_leaf_proof(proofs->context->consensus->machine, record->report.leaf_index,
                                &record->inclusion));
    record->has_proof = true;
    return STATUS_OK;
}

static void launch_committed(void *argument, enum status status, const struct outcome *outcome)
{
    struct launch_commit *commit = argument;

    if (status == STATUS_OK && outcome->verdict == REFUSAL_NONE) {
        log_event(LOG_NOTICE, "launched", "vm=%s generation=%llu",
                  hex_short(digest_view(&commit->launched.vm)).text,
                  (unsigned long long)commit->launched.generation);
        status = keep_proof(commit, outcome);
    }
    if (status != STATUS_OK) {
        log_vm_failure("launch-not-committed", &commit->launched.vm, status, NULL);
    }
    commit_free(commit);
}

static enum status expect_blobs(const struct vm *vm, struct launched_expectation *expectation,
                                struct refusal *ret_refusal)
{
    OWN(launch_request) struct launch_request request = {0};
    OWN(rescue_boot) struct rescue_boot rescue = {.location = ""};
    const struct image_manifest *booted =
        vm->rescue.size > 0 ? &rescue.manifest : &request.manifest;

    TRY(launch_request_parse(bytes_view(&vm->request), &request, ret_refusal));
    TRY(rescue_boot_parse(bytes_view(&vm->rescue), &rescue, ret_refusal));
    expectation->disk = booted->disk.digest;
    expectation->kernel = booted->kernel.digest;
    expectation->initrd = booted->initrd.digest;
    return STATUS_OK;
}

static enum status handle_launched(struct launch_proofs *proofs, const struct node *node,
                                   struct view message, struct digest *ret_vm,
                                   struct refusal *ret_refusal)
{
    OWN(public_key) struct public_key *tk_sign = NULL;
    struct launched_expectation expectation = {
        .scope = *authority_scope(proofs->context->keyring->authority)};
    struct command command = {.kind = COMMAND_LAUNCHED};
    const struct proof_record *record;
    struct launch_commit *commit;
    const struct vm *vm;
    enum status status;

    TRY(launched_peek(message, ret_vm, ret_refusal));
    vm = registry_vm(context_registry(proofs->context), ret_vm);
    if (!vm || vm->owner.registration != node->registration.id) {
        return refuse(ret_refusal, REFUSAL_REGISTRATION, "this registration does not own the VM");
    }
    /* A node repeats its reports to a new leader, which has sent no order that they could answer.
     */
    if (digest_is_zero(&key_release_last(proofs->keys, vm)->digest)) {
        return STATUS_OK;
    }
    TRY(expect_blobs(vm, &expectation, ret_refusal));
    TRY(public_key_parse((struct view){node->registration.tk_sign, node->registration.tk_sign_size},
                         &tk_sign));
    expectation.tk_sign = tk_sign;
    expectation.order = key_release_last(proofs->keys, vm)->digest;
    expectation.vm = vm->id;
    expectation.generation = vm->generation;
    expectation.registration = node->registration.id;
    record = record_map_find(proofs->records, ret_vm);
    if (record && record->has_proof && digest_equal(&record->launched.order, &expectation.order)) {
        return STATUS_OK; /* said again, on another connection */
    }
    commit = calloc(1, sizeof *commit);
    if (!commit) {
        return STATUS_NO_MEMORY;
    }
    commit->proofs = proofs;
    status =
        launched_check(message, &expectation, &commit->launched, &commit->measurement, ret_refusal);
    if (status == STATUS_OK) {
        status =
            startup_measurement_build(&commit->launched.measurement, &commit->measurement_bytes);
    }
    if (status != STATUS_OK) {
        commit_free(commit);
        return status;
    }
    registry_rest(context_registry(proofs->context), &command.rests);
    registry_rest_on_node(node, &command.rests);
    command.rests.generation = vm->generation;
    command.vm.vm = vm->id;
    command.vm.measurement = commit->measurement;
    command.vm.proof = sha256(digest_view(&commit->launched.proof));
    consensus_propose(proofs->context->consensus, &command, launch_committed, commit);
    return STATUS_OK;
}

void launch_proofs_receive(struct launch_proofs *proofs, const struct node *node,
                           struct view message)
{
    struct digest vm = {{0}};
    struct refusal refusal = {0};
    enum status status = handle_launched(proofs, node, message, &vm, &refusal);

    if (status != STATUS_OK) {
        log_vm_failure("launch-report-refused", &vm, status, &refusal);
    }
}

/* --- proofs --- */

/* This is decided for each proof, because a node can lose the profile while the VM runs. The
 * statement says nothing about who has the seed of an earlier epoch. */
static bool runs_on_closed_hosts(const struct launch_proofs *proofs, const struct vm *vm)
{
    const struct registry *registry = context_registry(proofs->context);
    const struct node *node = registry_node_by_registration(registry, vm->owner.registration);
    const struct in_force *in_force = consensus_in_force(proofs->context->consensus);

    return vm->epoch == 0 && guest_format_has(vm->guest_version, FEATURE_HOST_PROFILE) && node &&
           node->standing == NODE_GOOD && (node_traits(node) >> TRAIT_HOST_PROFILE & 1) &&
           in_force &&
           closed_members_check(bytes_view(&registry_perimeter(registry)->closed_members),
                                in_force->bundle, NULL) == STATUS_OK;
}

/* Older clients refuse these fields. They stay unset where there is nothing to say, so that those
 * clients can still verify an ordinary VM's proof that a newer one has saved. */
static void report_add_version_1(const struct reconcile_context *context, const struct vm *vm,
                                 struct launch_report *report)
{
    const struct registry *registry = context_registry(context);

    report->rollback_suspected_s = rollback_suspected_s(registry, &vm->disk);
    report->rollback_excluded = report->closed_hosts && report->rollback_suspected_s == 0 &&
                                guest_format_has(vm->guest_version, FEATURE_ROLLBACK_RECORD);
    report->strict = report->closed_hosts && vm_keys_are_strict(vm) &&
                     consensus_strict_mode(context->consensus) == STRICT_ON;
}

enum status launch_proofs_get(const struct launch_proofs *proofs, const struct vm *vm,
                              uint32_t report_version, struct bytes *ret_proof)
{
    const struct proof_record *record = record_map_find(proofs->records, &vm->id);
    struct signer signer = keyring_signer(proofs->context->keyring);
    OWN(bytes) struct bytes report = {0};
    struct launch_report content;

    /* It speaks of who runs the VM now. */
    if (!record || !record->has_proof || record->report.fields.generation != vm->generation) {
        return STATUS_NOT_READY;
    }
    content = record->report;
    content.closed_hosts =
        key_release_needs_closed_hosts(proofs->keys, vm) && runs_on_closed_hosts(proofs, vm);
    if (report_version >= 1) {
        report_add_version_1(proofs->context, vm, &content);
    }
    TRY(launch_report_make(&content, authority_scope(proofs->context->keyring->authority), &signer,
                           &report));
    return launch_proof_make(
        &(struct launch_proof_content){
            .report = bytes_view(&report),
            .mac = record->launched.proof,
            .measurement = bytes_view(&record->measurement),
            .leaf = bytes_view(&record->leaf),
            .inclusion = &record->inclusion,
        },
        ret_proof);
}
