/* Records from snapshots. Strict: a registry that was restored is one that could have been. */
#include "tcd/core/codec/snapshot.h"

#include "tcd/core/cluster/documents.h"
#include "tcd/core/cluster/manifest.h"
#include "tcd/core/cluster/members.h"
#include "tcd/core/cluster/nodes.h"
#include "tcd/core/cluster/references.h"
#include "tcd/core/codec/fields.h"
#include "tcd/core/codec/schema.h"
#include "tcd/core/disk/disk_moves.h"
#include "tcd/core/disk/disk_snapshots.h"
#include "tcd/core/disk/disks.h"
#include "tcd/core/disk/in_place.h"
#include "tcd/core/disk/second_disks.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/health/health.h"
#include "tcd/core/net/networks.h"
#include "tcd/core/tenant/accounts.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/tenant/ownership.h"
#include "tcd/core/tenant/sessions.h"
#include "tcd/core/tenant/team_documents.h"
#include "tcd/core/tenant/users.h"
#include "tcd/core/vm/cpus.h"
#include "tcd/core/vm/labels.h"
#include "tcd/core/vm/policy_changes.h"
#include "tcd/core/vm/rekeys.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/core/vm/vms.h"

#include <stdlib.h>
#include <string.h>

DEFINE_OWN_POINTER(member, free)
DEFINE_OWN_POINTER(user, free)
DEFINE_OWN_POINTER(node, node_free)
DEFINE_OWN_POINTER(session, session_free)
DEFINE_OWN_POINTER(vm, vm_free)
DEFINE_OWN_POINTER(disk, second_disk_free)
DEFINE_OWN_POINTER(network, free)
DEFINE_OWN_POINTER(quota, free)

static enum status restore_header(struct registry *registry,
                                  const Tccp__Log__SnapshotHeader *message)
{
    if (message->format != SNAPSHOT_FORMAT) {
        return STATUS_UNSUPPORTED;
    }
    TRY(layout_read(snapshot_header_layout(), &message->base, registry));
    if (message->n_audit_peaks != merkle_peak_count(&registry->audit)) {
        return STATUS_MALFORMED;
    }
    for (size_t i = 0; i < message->n_audit_peaks; i++) {
        if (!field_digest(message->audit_peaks[i], &registry->audit.peaks[i])) {
            return STATUS_MALFORMED;
        }
    }
    if (message->level > LEVEL_LATEST) {
        return STATUS_UNSUPPORTED;
    }
    if (message->level > 0) {
        registry->level = message->level;
    }
    return STATUS_OK;
}

static enum status successions_check(const struct perimeter *perimeter)
{
    for (size_t i = 0; i < perimeter->succession_count; i++) {
        struct succession_facts facts;

        TRY(succession_facts_parse(bytes_view(&perimeter->successions[i]), &facts));
        if (facts.number != i + 1 || !digest_equal(&facts.perimeter_id, &perimeter->id)) {
            return STATUS_MALFORMED;
        }
    }
    return STATUS_OK;
}

static enum status restore_perimeter(struct registry *registry,
                                     const Tccp__Log__PerimeterRecord *message)
{
    struct perimeter *perimeter = &registry->perimeter;

    TRY(layout_read(perimeter_record_layout(), &message->base, perimeter));
    perimeter->adopted = true;
    perimeter->id = sha256(bytes_view(&perimeter->root));
    TRY(successions_check(perimeter));
    if (message->manifest.len > 0) {
        OWN(manifest_facts) struct manifest_facts *facts = NULL;

        TRY(manifest_facts_parse(protobuf_view(message->manifest), &facts));
        if (!digest_equal(&facts->perimeter_id, &perimeter->id)) {
            return STATUS_MALFORMED;
        }
        perimeter_put_manifest(perimeter, protobuf_view(message->manifest), facts);
        members_of_manifest(registry, facts);
    }
    if (message->endorsement.len > 0) {
        struct endorsement_facts facts;

        TRY(endorsement_facts_parse(protobuf_view(message->endorsement), &facts));
        if (!digest_equal(&facts.perimeter_id, &perimeter->id) ||
            facts.epoch != perimeter->manifest_epoch) {
            return STATUS_MALFORMED;
        }
        perimeter_put_endorsement(perimeter, protobuf_view(message->endorsement), &facts);
    }
    return perimeter->expired && perimeter->manifest_version == 0 ? STATUS_MALFORMED : STATUS_OK;
}

static enum status restore_member(struct registry *registry, const Tccp__Log__MemberRecord *message)
{
    OWN(member) struct member *member = calloc(1, sizeof *member);

    if (!member) {
        return STATUS_NO_MEMORY;
    }
    TRY(layout_read(member_record_layout(), &message->base, member));
    if (member->raft_id >= registry->next_raft_id ||
        table_find(&registry->members, &member->raft_id)) {
        return STATUS_MALFORMED;
    }
    table_insert(&registry->members, TAKE(member));
    return STATUS_OK;
}

static enum status key_from(ProtobufCBinaryData source, uint8_t ret_key[CORE_KEY_SIZE_MAX],
                            size_t *ret_size)
{
    TRY(malformed_unless(source.len > 0 && source.len <= CORE_KEY_SIZE_MAX));
    memcpy(ret_key, source.data, source.len);
    *ret_size = source.len;
    return STATUS_OK;
}

static enum status restore_user(struct registry *registry, const Tccp__Log__UserRecord *message)
{
    OWN(user) struct user *user = calloc(1, sizeof *user);

    if (!user) {
        return STATUS_NO_MEMORY;
    }
    TRY(layout_read(user_record_layout(), &message->base, user));
    TRY(key_from(message->key, user->key, &user->key_size));
    user->key_id = sha256(protobuf_view(message->key));
    if (table_find(&registry->users, &user->name) ||
        table_find(&registry->users_by_key, &user->key_id) ||
        registry->users.count >= CORE_USER_COUNT_MAX) {
        return STATUS_MALFORMED;
    }
    user_insert(registry, TAKE(user));
    return STATUS_OK;
}

/* A record of before leases were noted: as long as any manifest can give one. */
enum { LEASE_UNKNOWN_S = 3600 };

static enum status registration_from(const Tccp__Log__NodeRecord *message,
                                     struct registration *registration)
{
    TRY(layout_read(registration_layout(), &message->base, registration));
    if (registration->lease_s == 0) {
        registration->lease_s = LEASE_UNKNOWN_S;
    }
    return key_from(message->tk_sign, registration->tk_sign, &registration->tk_sign_size);
}

static enum status restore_node(struct registry *registry, const Tccp__Log__NodeRecord *message)
{
    OWN(node) struct node *node = calloc(1, sizeof *node);

    if (!node) {
        return STATUS_NO_MEMORY;
    }
    TRY(layout_read(node_record_layout(), &message->base, node));
    TRY(cpu_reference_restore(registry, &node->host.cpu));
    node->ek_id = sha256(tpm_name_view(&node->ek_name));
    if (message->registration != 0) {
        TRY(registration_from(message, &node->registration));
    }
    if (node->id >= registry->next_node || node->registration.id >= registry->next_registration ||
        registry->nodes.count >= CORE_NODE_RECORD_COUNT_MAX ||
        !field_is_storage(node->host.storage) || table_find(&registry->nodes, &node->id) ||
        table_find(&registry->nodes_by_ek, &node->ek_id) ||
        (node->in_manifest && table_find(&registry->nodes_by_name, &node->name)) ||
        (node->registration.id != 0 && node_find_registration(registry, node->registration.id))) {
        return STATUS_MALFORMED;
    }
    node_insert(registry, TAKE(node));
    return STATUS_OK;
}

static bool field_kind(const char *name, enum command_kind *ret_kind)
{
    for (unsigned kind = 0; kind < COMMAND_KIND_COUNT; kind++) {
        if (strcmp(command_kind_name((enum command_kind)kind), name) == 0) {
            *ret_kind = (enum command_kind)kind;
            return true;
        }
    }
    return false;
}

static bool result_from(const Tccp__Log__ResultRecord *message, struct result *result)
{
    *result = (struct result){.verdict = refusal_of_name(message->verdict)};
    return layout_read(result_record_layout(), &message->base, result) == STATUS_OK &&
           result->verdict != REFUSAL_CODE_COUNT && field_kind(message->kind, &result->kind);
}

static bool results_from(const Tccp__Log__SessionRecord *message, struct session *session)
{
    size_t next_slot = 0;

    for (size_t i = 0; i < message->n_results; i++) {
        struct result result;
        size_t slot;

        if (!result_from(message->results[i], &result) || result.number > session->highest ||
            !session_remembers(session, result.number) || session->slot_count == 0) {
            return false;
        }
        slot = result.number & (session->slot_count - 1);
        if (slot < next_slot) {
            return false;
        }
        session->slots[slot] = result;
        next_slot = slot + 1;
    }
    return true;
}

static enum status restore_session(struct registry *registry,
                                   const Tccp__Log__SessionRecord *message)
{
    OWN(session) struct session *session = calloc(1, sizeof *session);

    if (!session) {
        return STATUS_NO_MEMORY;
    }
    TRY(layout_read(session_record_layout(), &message->base, session));
    if (session->id >= registry->next_session || table_find(&registry->sessions, &session->id) ||
        registry->sessions.count >= SESSION_COUNT_MAX ||
        !session_slot_count_is_possible(message->slot_count) ||
        registry->result_slots + message->slot_count > RESULT_SLOT_COUNT_MAX) {
        return STATUS_MALFORMED;
    }
    session->slots = calloc(message->slot_count + 1, sizeof *session->slots);
    if (!session->slots) {
        return STATUS_NO_MEMORY;
    }
    session->slot_count = message->slot_count;
    if (!results_from(message, session)) {
        return STATUS_MALFORMED;
    }
    session_insert(registry, TAKE(session));
    return STATUS_OK;
}

static enum status restore_seen(struct registry *registry, const Tccp__Log__SeenRecord *message)
{
    if (message->n_digests > SEEN_COUNT_MAX || registry->seen.count > 0) {
        return STATUS_MALFORMED;
    }
    for (size_t i = 0; i < message->n_digests; i++) {
        struct digest digest;

        if (!field_digest(message->digests[i], &digest) || seen(registry, &digest)) {
            return STATUS_MALFORMED;
        }
        seen_note(registry, &digest);
    }
    return STATUS_OK;
}

static enum status restore_network(struct registry *registry,
                                   const Tccp__Log__NetworkRecord *message)
{
    OWN(network) struct network *network = calloc(1, sizeof *network);

    if (!network) {
        return STATUS_NO_MEMORY;
    }
    TRY(layout_read(network_record_layout(), &message->base, network));
    if (network_settings_check(&network->settings, NULL) != STATUS_OK ||
        network_check_beside_others(registry, &network->settings, NULL) != STATUS_OK ||
        table_find(&registry->networks_by_number, &network->number)) {
        return STATUS_MALFORMED;
    }
    network_insert(registry, TAKE(network));
    return STATUS_OK;
}

static enum status restore_quota(struct registry *registry, const Tccp__Log__Quota *message)
{
    OWN(quota) struct quota *quota = calloc(1, sizeof *quota);

    if (!quota) {
        return STATUS_NO_MEMORY;
    }
    TRY(layout_read(quota_layout(), &message->base, quota));
    if (table_find(&registry->quotas, &quota->customer) ||
        registry->quotas.count >= CORE_QUOTA_COUNT_MAX) {
        return STATUS_MALFORMED;
    }
    table_insert(&registry->quotas, TAKE(quota));
    return STATUS_OK;
}

static enum status restore_team_document(struct registry *registry,
                                         const Tccp__Log__TeamDocumentRecord *message)
{
    OWN(team_document) struct team_document *document = calloc(1, sizeof *document);

    if (!document) {
        return STATUS_NO_MEMORY;
    }
    TRY(layout_read(team_document_record_layout(), &message->base, document));
    if (table_find(&registry->team_documents, &document->founder) ||
        registry->team_documents.count >= CORE_USER_COUNT_MAX) {
        return STATUS_MALFORMED;
    }
    team_document_insert(registry, TAKE(document));
    return STATUS_OK;
}

/* Nowhere, or on a node that is known, under a registration that was given. */
static bool place_is_known(const struct registry *registry, const struct vm_place *place)
{
    return place->node == 0 ||
           (node_find(registry, place->node) && place->registration < registry->next_registration);
}

/* What the state of a VM says of the rest of it. */
static bool vm_is_consistent(const struct registry *registry, const struct vm *vm,
                             const struct vm_place *owner, const struct vm_place *peer)
{
    bool deleted = vm->state == VM_DELETED, migrating = vm->state == VM_MIGRATING;

    return vm->generation > 0 && vm->granted_generation <= vm->generation &&
           (owner->node == 0) == deleted && (!deleted || peer->node == 0) &&
           (!deleted || (digest_is_zero(&vm->cpu.id) && vm->shutdown.at.steady_s == 0)) &&
           (!migrating || (peer->node != 0 && peer->node != owner->node)) &&
           (vm->migration != 0) == migrating && vm->migration < registry->next_migration &&
           vm->start_generation > 0 && vm->start_generation <= vm->generation &&
           vm->last_migration < registry->next_migration &&
           (!vm->last_migration_done || vm->last_migration != 0) &&
           (!vm->peer_complete || peer->node != 0) && (vm->request.size == 0) == deleted &&
           (!vm->lost_with_node || vm->state == VM_LOST) && suspension_is_consistent(vm) &&
           rescue_run_is_consistent(vm) &&
           (vm->missed_generation == 0 || vm->state == VM_LOST || vm->state == VM_STOPPED);
}

static bool guest_is_consistent(const struct vm *vm)
{
    const struct vm_guest *guest = &vm->guest;

    if (!vm_has_setup(vm)) {
        return vm->request.size <= LAUNCH_REQUEST_SIZE_MAX;
    }
    return guest_platform_is_valid(&guest->traits.platform) &&
           (guest->stop_grace_ms == 0 || vm->stop_requested) &&
           (!guest->reboot_requested || (guest->reboot_number > 0 && !vm_has_ended(vm))) &&
           (guest->last_words.size == 0 || vm->state == VM_STOPPED || vm->state == VM_LOST);
}

static enum status restore_vm(struct registry *registry, const Tccp__Log__VmRecord *message)
{
    OWN(vm) struct vm *vm = calloc(1, sizeof *vm);
    struct vm_place owner, peer;

    if (!vm) {
        return STATUS_NO_MEMORY;
    }
    TRY(layout_read(vm_record_layout(), &message->base, vm));
    TRY(cpu_reference_restore(registry, &vm->cpu));
    vm->reported[SIDE_SOURCE] = (message->reported & 1U) != 0;
    vm->reported[SIDE_DESTINATION] = (message->reported & 2U) != 0;
    vm->guest_version =
        message->guest ? guest_version_of_field(vm->guest.traits.version) : GUEST_VERSION_FIRST;
    disk_init_boot(vm);
    /* It lies nowhere until it is put there below, so that the nodes count it. */
    owner = TAKE(vm->owner);
    peer = TAKE(vm->peer);
    if (message->reported > 3 || launch_policy_contradiction(&vm->policy) ||
        !place_is_known(registry, &owner) || !place_is_known(registry, &peer) ||
        !vm_is_consistent(registry, vm, &owner, &peer) || table_find(&registry->vms, &vm->id) ||
        registry->vms.count >= CORE_VM_COUNT_MAX || !guest_is_consistent(vm) ||
        !guest_traits_options_are_valid(&vm->guest.traits) ||
        !ownership_actions_are_consistent(vm) || !health_is_consistent(vm) ||
        !vm_policy_change_is_consistent(vm) || !owners_are_consistent(&vm->disk) ||
        (vm->disk.owners.table.size > 0 && !vm_has_setup(vm)) || !labels_are_consistent(vm) ||
        !vm_backups_are_consistent(vm) || vm_disk_lasts(vm) != (message->disk != NULL) ||
        (message->disk && !disk_is_consistent(registry, &vm->disk, owner.node)) ||
        !leftovers_are_consistent(registry, &vm->disk, peer.node) ||
        (message->snapshots && !snapshots_are_consistent(registry, &vm->disk)) ||
        !cards_restore(registry, &vm->guest)) {
        return STATUS_MALFORMED;
    }
    vm_set_owner(registry, vm, owner);
    vm_set_peer(registry, vm, peer);
    if (vm->state == VM_DELETED) {
        account_add_tombstone(registry, &vm->customer, TOMBSTONE_VM);
    }
    vm_insert(registry, TAKE(vm));
    return STATUS_OK;
}

static enum status restore_second_disk(struct registry *registry,
                                       const Tccp__Log__SecondDiskRecord *message)
{
    OWN(disk) struct disk *disk = calloc(1, sizeof *disk);

    if (!disk) {
        return STATUS_NO_MEMORY;
    }
    TRY(layout_read(second_disk_record_layout(), &message->base, disk));
    disk->is_data = true;
    disk->vm = digest_is_zero(&disk->vm_id) ? NULL : table_find(&registry->vms, &disk->vm_id);
    if (!second_disk_is_consistent(registry, disk) || !owners_are_consistent(disk) ||
        !disk_is_consistent(registry, disk, disk->vm ? disk->vm->owner.node : 0) ||
        !leftovers_are_consistent(registry, disk, disk->vm ? disk->vm->peer.node : 0) ||
        (message->snapshots && !snapshots_are_consistent(registry, disk))) {
        return STATUS_MALFORMED;
    }
    second_disk_insert(registry, TAKE(disk));
    return STATUS_OK;
}

static int compare_migrations(const void *left, const void *right)
{
    const struct vm *const *a = left, *const *b = right;

    return (*a)->migration < (*b)->migration ? -1 : (*a)->migration > (*b)->migration;
}

/* In the order in which they were authorised, as in the registry of which this is a copy: aborting
 * several at once makes leaves in this order. */
static enum status restore_migrations(struct registry *registry)
{
    struct vm *vm, **open = calloc(registry->vms.count + 1, sizeof *open);
    size_t cursor = 0, count = 0;
    enum status status = STATUS_OK;

    if (!open) {
        return STATUS_NO_MEMORY;
    }
    while ((vm = table_next(&registry->vms, &cursor))) {
        if (vm->migration != 0) {
            open[count++] = vm;
        }
    }
    qsort(open, count, sizeof(struct vm *), compare_migrations);
    for (size_t i = 0; i < count && status == STATUS_OK; i++) {
        if (i > 0 && open[i]->migration == open[i - 1]->migration) {
            status = STATUS_MALFORMED;
        } else {
            table_insert(&registry->migrations, open[i]);
        }
    }
    free(open);
    return status;
}

enum status records_finish(struct registry *registry)
{
    const struct vm *vm;
    size_t cursor = 0;

    /* This needs the VM's data disks, whose records follow its own. */
    while ((vm = table_next(&registry->vms, &cursor))) {
        if (!in_place_is_consistent(vm)) {
            return STATUS_MALFORMED;
        }
    }
    if (registry->restoring.blob || !cpus_are_all_used(registry) ||
        !rekeys_are_consistent(registry)) {
        return STATUS_MALFORMED;
    }
    return restore_migrations(registry);
}

enum status record_restore(struct registry *registry, const Tccp__Log__SnapshotRecord *record)
{
    switch (record->kind_case) {
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_HEADER:
        return restore_header(registry, record->header);
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_PERIMETER:
        return registry->perimeter.adopted ? STATUS_MALFORMED
                                           : restore_perimeter(registry, record->perimeter);
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_MEMBER:
        return restore_member(registry, record->member);
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_USER:
        return restore_user(registry, record->user);
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_CPU:
        return cpu_record_restore(registry, protobuf_view(record->cpu->description));
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_NODE:
        return restore_node(registry, record->node);
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_SESSION:
        return restore_session(registry, record->session);
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_SEEN:
        return restore_seen(registry, record->seen);
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_NETWORK:
        return restore_network(registry, record->network);
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_QUOTA:
        return restore_quota(registry, record->quota);
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_TEAM_DOCUMENT:
        return restore_team_document(registry, record->team_document);
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_VM:
        return restore_vm(registry, record->vm);
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_SECOND_DISK:
        return restore_second_disk(registry, record->second_disk);
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_REFERENCE:
        return reference_restore(registry, record->reference);
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_REFERENCE_DATA:
        return reference_restore_data(registry, record->reference_data);
    case TCCP__LOG__SNAPSHOT_RECORD__KIND_END:
    case TCCP__LOG__SNAPSHOT_RECORD__KIND__NOT_SET:
    case _TCCP__LOG__SNAPSHOT_RECORD__KIND__CASE_IS_INT_SIZE:
        break;
    }
    return STATUS_MALFORMED;
}
