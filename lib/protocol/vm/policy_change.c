#include "lib/protocol/vm/policy_change.h"

#include "lib/base/message.h"
#include "lib/base/time_text.h"
#include "lib/protocol/vm/boot_data.h"

#include "proto/vm.pb-c.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Members of release 0.3 keep no larger change. */
enum { SIZE_WITHOUT_BOOT_DATA_MAX = 5 * 1024 };

/* --- settings --- */

struct vm_settings vm_settings_of_request(const struct launch_request *request)
{
    struct vm_settings settings = {.network_count = request->guest->network_count};

    memcpy(settings.name, request->name, sizeof settings.name);
    memcpy(settings.networks, request->guest->networks, sizeof settings.networks);
    return settings;
}

static enum status policy_hash(const struct launch_policy *policy, struct digest *ret_digest)
{
    OWN(bytes) struct bytes bytes = {0};

    TRY(launch_policy_build(policy, &bytes));
    *ret_digest = sha256(bytes_view(&bytes));
    return STATUS_OK;
}

static enum status check_same_name(const char *from, const char *to, struct refusal *refusal)
{
    return strcmp(from, to) == 0
               ? STATUS_OK
               : refuse(refusal, REFUSAL_NOT_AUTHORIZED, "only the first owner can rename a VM");
}

static enum status check_policy_step(const struct launch_policy *from,
                                     const struct launch_policy *to, bool by_second_owner,
                                     struct refusal *refusal)
{
    if (from->dedicated != to->dedicated) {
        return refuse(refusal, REFUSAL_POLICY_CHANGE,
                      "whether a VM is dedicated is fixed at its launch");
    }
    if (launch_policy_needs_closed_hosts(from) != launch_policy_needs_closed_hosts(to) ||
        (to->needs_host_profile && !from->needs_host_profile)) {
        return refuse(refusal, REFUSAL_POLICY_CHANGE,
                      "whether a VM needs the host profile is fixed at its launch");
    }
    /* The coordinator waits this long for a copy that it cannot reach. After a recovery it may not
     * know under which change that copy runs, so all changes must agree, or the VM could run twice.
     */
    if (to->after_ms != from->after_ms) {
        return refuse(refusal, REFUSAL_POLICY_CHANGE,
                      "--after is fixed at its launch, and must stay %s",
                      duration_show(from->after_ms / 1000).text);
    }
    if (by_second_owner && !launch_policy_same_tokens(from, to)) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED,
                      "only the first owner can change a VM's tokens or private network");
    }
    return STATUS_OK;
}

enum status vm_settings_check_step(const struct vm_settings *from, const struct vm_settings *to,
                                   bool by_second_owner, struct refusal *refusal)
{
    TRY(check_policy_step(&from->policy, &to->policy, by_second_owner, refusal));
    return by_second_owner ? check_same_name(from->name, to->name, refusal) : STATUS_OK;
}

enum status policy_version_check(const struct policy_version *shown,
                                 const struct policy_version *known, struct refusal *refusal)
{
    if (shown->number < known->number) {
        return refuse(refusal, REFUSAL_POLICY_OUTDATED,
                      "it has policy number %" PRIu64 ", but an owner has signed number %" PRIu64,
                      shown->number, known->number);
    }
    if (shown->number == known->number && !digest_equal(&shown->digest, &known->digest)) {
        return refuse(refusal, REFUSAL_POLICY_OUTDATED,
                      "its policy number %" PRIu64 " is not the one that was seen before",
                      shown->number);
    }
    return STATUS_OK;
}

/* --- the document --- */

void policy_change_free(struct policy_change *change)
{
    bytes_free(&change->bytes);
    bytes_free(&change->basis);
    bytes_free(&change->boot_data);
    bytes_free(&change->signer);
}

static struct view first_owners_latest(const struct policy_change *change)
{
    return bytes_view(change->by_second_owner ? &change->basis : &change->bytes);
}

static size_t size_max(const Tccp__PolicyChange *message)
{
    return message->boot_data.len > 0 ? POLICY_CHANGE_SIZE_MAX : SIZE_WITHOUT_BOOT_DATA_MAX;
}

enum status policy_change_make(const struct policy_step *step, const struct signer *owner,
                               struct policy_change *ret_change)
{
    const struct scope scope = {.perimeter_id = step->perimeter_id};
    Tccp__PolicyChange message = TCCP__POLICY_CHANGE__INIT;
    struct digest launch_policy = step->previous->launch_policy;
    char *networks[GUEST_CARD_COUNT_MAX];
    OWN(bytes) struct bytes policy = {0};
    OWN(bytes) struct bytes document = {0};
    OWN(bytes) struct bytes bytes = {0};

    ASSERT(step->to->network_count <= GUEST_CARD_COUNT_MAX);
    if (step->previous->version.number == 0) {
        TRY(policy_hash(&step->from->policy, &launch_policy));
    }
    TRY(launch_policy_build(&step->to->policy, &policy));
    for (; message.n_networks < step->to->network_count; message.n_networks++) {
        networks[message.n_networks] = protobuf_string(step->to->networks[message.n_networks]);
    }
    message.vm = protobuf_data(digest_view(&step->vm));
    message.number = step->number;
    message.name = protobuf_string(step->to->name);
    message.policy = protobuf_data(bytes_view(&policy));
    message.networks = networks;
    message.launch_policy = protobuf_data(digest_view(&launch_policy));
    message.networks_number = vm_settings_same_networks(step->from, step->to)
                                  ? step->previous->networks_number
                                  : step->number;
    message.boot_data = protobuf_data(step->boot_data);
    message.user_data_number = step->user_data_number;
    message.by_second_owner = step->by_second_owner;
    message.signer = protobuf_data(step->signer);
    if (step->by_second_owner) {
        message.basis = protobuf_data(first_owners_latest(step->previous));
    }
    TRY(protobuf_pack(&message.base, POLICY_CHANGE_SIZE_MAX, &document));
    TRY(signed_message_make(SIGNED_POLICY_CHANGE, &scope, bytes_view(&document), owner, &bytes));
    if (bytes.size > size_max(&message)) {
        return STATUS_TOO_LARGE;
    }
    return policy_change_parse(bytes_view(&bytes), ret_change, NULL) == STATUS_OK
               ? STATUS_OK
               : STATUS_MALFORMED;
}

static enum status read_settings(const Tccp__PolicyChange *message, struct vm_settings *settings,
                                 struct refusal *refusal)
{
    if (!typed_is_valid(TYPED_NAME, message->name, NULL)) {
        return refuse(refusal, REFUSAL_MALFORMED, "policy change: name");
    }
    (void)snprintf(settings->name, sizeof settings->name, "%s", message->name);
    for (size_t i = 0; i < message->n_networks; i++) {
        if (i == GUEST_CARD_COUNT_MAX || !typed_is_valid(TYPED_NAME, message->networks[i], NULL)) {
            return refuse(refusal, REFUSAL_MALFORMED, "policy change: networks");
        }
        (void)snprintf(settings->networks[settings->network_count++], sizeof settings->networks[0],
                       "%s", message->networks[i]);
    }
    return launch_policy_parse(protobuf_view(message->policy), &settings->policy, refusal);
}

enum status policy_change_parse(struct view bytes, struct policy_change *ret_change,
                                struct refusal *refusal)
{
    OWN(policy_change) struct policy_change change = {0};
    OWN(signed_message) struct signed_message parts = {0};
    OWN(message) Tccp__PolicyChange *message = NULL;

    if (bytes.size == 0) {
        *ret_change = change;
        return STATUS_OK;
    }
    if (bytes.size > POLICY_CHANGE_SIZE_MAX) {
        return refuse(refusal, REFUSAL_TOO_LARGE, "policy change of %zu bytes", bytes.size);
    }
    TRY(signed_message_parse(SIGNED_POLICY_CHANGE, bytes, &parts, refusal));
    message = (Tccp__PolicyChange *)protobuf_unpack_strict(
        &tccp__policy_change__descriptor, bytes_view(&parts.document), POLICY_CHANGE_SIZE_MAX);
    if (!message || message->number == 0 || message->networks_number > message->number ||
        !message_digest(message->vm, &change.vm) ||
        !message_digest(message->launch_policy, &change.launch_policy) ||
        (message->basis.len > 0 && !message->by_second_owner) ||
        message->signer.len > (message->boot_data.len > 0 ? SPKI_SIZE_MAX : 0) ||
        message->user_data_number > (message->boot_data.len > 0 ? message->number : 0)) {
        return refuse(refusal, REFUSAL_MALFORMED, "policy change");
    }
    if (bytes.size > size_max(message) ||
        message->boot_data.len > BOOT_DATA_SIZE_MAX + VM_BOX_OVERHEAD) {
        return refuse(refusal, REFUSAL_TOO_LARGE, "policy change of %zu bytes", bytes.size);
    }
    TRY(read_settings(message, &change.settings, refusal));
    change.version = (struct policy_version){message->number, sha256(bytes_view(&parts.document))};
    change.networks_number = message->networks_number;
    change.user_data_number = message->user_data_number;
    TRY(bytes_copy(protobuf_view(message->boot_data), &change.boot_data));
    change.by_second_owner = message->by_second_owner;
    TRY(bytes_copy(protobuf_view(message->basis), &change.basis));
    TRY(bytes_copy(protobuf_view(message->signer), &change.signer));
    TRY(bytes_copy(bytes, &change.bytes));
    *ret_change = TAKE(change);
    return STATUS_OK;
}

/* --- checks --- */

struct view policy_change_signer(const struct policy_change *change,
                                 const struct guest_setup *setup)
{
    const unsigned index = change->by_second_owner ? 1 : 0;

    return change->signer.size > 0 || index >= setup->owner_count
               ? bytes_view(&change->signer)
               : bytes_view(&setup->owners[index].key);
}

static enum status check_signature(const struct policy_change *change,
                                   const struct guest_setup *setup, const struct owner_list *owners,
                                   const struct scope *scope, struct refusal *refusal)
{
    const struct view signer = policy_change_signer(change, setup);
    const struct digest signer_id = sha256(signer);
    OWN(public_key) struct public_key *key = NULL;
    OWN(bytes) struct bytes document = {0};

    if (!digest_equal(&change->vm, &owners->table.subject)) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED, "the policy change is another VM's");
    }
    if ((change->signer.size > 0 && owners->table.number == 0) ||
        public_key_parse(signer, &key) != STATUS_OK) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED, "the policy change is not by an owner");
    }
    if (!change->by_second_owner && !view_equal(signer, bytes_view(&setup->owners[0].key)) &&
        !owner_list_has_had_first(owners, &signer_id)) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED,
                      "the policy change is not by the first owner");
    }
    return signed_message_check(SIGNED_POLICY_CHANGE, bytes_view(&change->bytes), scope, key,
                                &document, refusal);
}

static enum status check_basis(const struct policy_change *change,
                               const struct launch_request *request,
                               const struct owner_list *owners, const struct scope *scope,
                               struct refusal *refusal)
{
    OWN(policy_change) struct policy_change basis = {0};

    /* The tokens of the launch are sealed, so policy_change_check_ticket() compares those. */
    if (change->basis.size == 0) {
        return check_same_name(request->name, change->settings.name, refusal);
    }
    TRY(policy_change_parse(bytes_view(&change->basis), &basis, refusal));
    if (basis.by_second_owner || basis.version.number >= change->version.number) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED,
                      "the policy change does not follow one by the first owner");
    }
    TRY(check_signature(&basis, request->guest, owners, scope, refusal));
    return vm_settings_check_step(&basis.settings, &change->settings, true, refusal);
}

/* A change stays valid after its signer is removed, but only the one that the remover has seen. */
static enum status check_authority(const struct policy_change *change,
                                   const struct guest_setup *setup, const struct owner_table *table,
                                   struct refusal *refusal)
{
    const struct digest signer = sha256(policy_change_signer(change, setup));

    TRY(policy_version_check(
        &change->version, &(struct policy_version){table->policy_number, table->policy}, refusal));
    if (change->version.number == table->policy_number ||
        (owner_table_find(table, &signer).role == OWNER_ADMIN &&
         (change->by_second_owner || digest_equal(&signer, &table->first)))) {
        return STATUS_OK;
    }
    return refuse(refusal, REFUSAL_POLICY_OUTDATED,
                  "policy number %" PRIu64 " is signed by a key that has lost that right",
                  change->version.number);
}

enum status policy_change_authenticate(const struct policy_change *change,
                                       const struct launch_request *request,
                                       const struct owner_list *owners,
                                       const struct digest *perimeter_id, struct refusal *refusal)
{
    const struct scope scope = {.perimeter_id = *perimeter_id};

    if (change->version.number > 0) {
        TRY(check_signature(change, request->guest, owners, &scope, refusal));
    }
    if (change->by_second_owner) {
        TRY(check_basis(change, request, owners, &scope, refusal));
    }
    return check_authority(change, request->guest, &owners->table, refusal);
}

enum status policy_change_verify(const struct policy_change *change,
                                 const struct launch_request *request, struct view list,
                                 const struct digest *perimeter_id, const struct digest *vm,
                                 struct refusal *refusal)
{
    struct owner_list owners;

    if (!request->guest) {
        return refuse(refusal, REFUSAL_NOT_AUTHORIZED, "the policy change is not by an owner");
    }
    owners = owner_list_of_launch(vm, request->guest);
    TRY(owner_list_verify(list, &owners, perimeter_id, &owners, refusal));
    return policy_change_authenticate(change, request, &owners, perimeter_id, refusal);
}

static enum status check_launch_policy(const struct policy_change *change,
                                       const struct digest *expected, struct refusal *refusal)
{
    return digest_equal(&change->launch_policy, expected)
               ? STATUS_OK
               : refuse(refusal, REFUSAL_POLICY_CHANGE,
                        "it was made from another policy than the one in the VM's ticket");
}

enum status policy_change_check_ticket(const struct policy_change *change,
                                       const struct launch_policy *sealed, struct refusal *refusal)
{
    struct digest digest;

    if (change->version.number == 0) {
        return STATUS_OK;
    }
    TRY(policy_hash(sealed, &digest));
    TRY(check_launch_policy(change, &digest, refusal));
    return check_policy_step(sealed, &change->settings.policy,
                             first_owners_latest(change).size == 0, refusal);
}

enum status policy_change_check_successor(const struct policy_change *change,
                                          const struct policy_change *previous,
                                          struct refusal *refusal)
{
    TRY(check_launch_policy(change, &previous->launch_policy, refusal));
    if (change->by_second_owner &&
        !view_equal(first_owners_latest(change), first_owners_latest(previous))) {
        return refuse(refusal, REFUSAL_STALE_VERSION,
                      "the first owner has changed the policy in the meantime");
    }
    return vm_settings_check_step(&previous->settings, &change->settings, change->by_second_owner,
                                  refusal);
}

bool vm_settings_same_networks(const struct vm_settings *one, const struct vm_settings *other)
{
    bool is_same = one->network_count == other->network_count;

    for (unsigned i = 0; is_same && i < one->network_count; i++) {
        is_same = strcmp(one->networks[i], other->networks[i]) == 0;
    }
    return is_same;
}
