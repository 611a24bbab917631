/* Requests that only look. */
#include "lib/base/message.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_backups.h"
#include "tcd/admin/admin_disk_copies.h"
#include "tcd/admin/admin_disks.h"
#include "tcd/admin/admin_health.h"
#include "tcd/admin/admin_members.h"
#include "tcd/admin/admin_networks.h"
#include "tcd/admin/admin_shares.h"
#include "tcd/admin/admin_slices.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/core/cluster/recovery.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/index.h"
#include "tcd/core/vm/restarts.h"
#include "tcd/core/vm/vm_observed.h"
#include "tcd/members/ek_ends.h"
#include "tcd/nodes/refusals.h"
#include "tcd/reconcile/inventory/unknown_vms.h"
#include "tcd/reconcile/vm/guest_control.h"
#include "tcd/replication/replica.h"

#include <config.h>

#include <string.h>

static ProtobufCBinaryData digest_data(const struct digest *digest)
{
    return protobuf_data(digest_view(digest));
}

static const char *leader_name(const struct admin *admin)
{
    uint64_t leader = consensus_leader(admin->consensus);
    const struct member *member = leader ? registry_member(admin_registry(admin), leader) : NULL;

    return member ? member->name.text : "";
}

static void count_nodes(const struct admin *admin, Tccp__StatusReply *reply)
{
    const struct node *node;
    size_t cursor = 0;

    while ((node = registry_node_next(admin_registry(admin), &cursor))) {
        reply->nodes_expired += node_state(node) == NODE_EXPIRED;
        reply->nodes_revoked += node_state(node) == NODE_OUT && node->in_manifest;
        if (ek_ends_node_needs_decision(consensus_in_force(admin->consensus), node)) {
            uint64_t end_s = node->registration.ek_not_after_s;

            if (reply->nodes_ek_ending++ == 0 || end_s < reply->nodes_ek_first_end_s) {
                reply->nodes_ek_first_end_s = end_s;
            }
        }
        if (node_state(node) == NODE_LIVE) {
            reply->nodes_live++;
            reply->nodes_unmarked += node->host.unmarked != 0;
            reply->nodes_drive_failed += node->host.drive == DRIVE_FAILED;
            reply->nodes_mirror_degraded += node->host.drive == DRIVE_DEGRADED;
            reply->nodes_bond_degraded += node->host.bond_degraded;
        } else if (node_state(node) == NODE_IN_QUARANTINE ||
                   refusals_keeping_out(admin->refusals, node)) {
            reply->nodes_untrusted++;
        } else {
            reply->nodes_other++;
        }
    }
}

static void count_low_disks(const struct admin *admin, Tccp__StatusReply *reply)
{
    const struct node *node;
    size_t cursor = 0;

    while ((node = registry_node_next(admin_registry(admin), &cursor))) {
        const struct storage_space space =
            node_server_space(admin->node_server, node->registration.id);

        reply->nodes_disk_low += storage_space_is_low(&space);
    }
}

static void count_guest(const struct admin_session *session, struct disk_survey *survey,
                        const struct vm *vm, Tccp__StatusReply *reply)
{
    const struct guest_condition condition =
        guest_control_condition(session->admin->reconciler->guests, vm);
    const struct moment now = consensus_now(session->admin->consensus);
    const enum backup_problem problem =
        vm_backups_trouble(admin_registry(session->admin), vm, now).problem;

    reply->vms_panicked += !vm_has_ended(vm) && condition.panicked_at_s > vm->guest.rebooted_at_s;
    reply->vms_network_problem += condition.problem[0] != '\0';
    reply->vms_unresponsive += condition.run != NULL;
    reply->vms_firewall_partial += vm->recall.is_firewall_partial && vm->state != VM_DELETED;
    reply->vms_backup_overdue += vm_backups_are_overdue(vm, now);
    reply->vms_backup_blocked += backup_problem_blocks(problem);
    reply->vms_backup_failed += problem == BACKUP_FAILED;
    reply->vms_shutdown_announced += vm->shutdown.at.steady_s != 0;
    reply->vms_waiting_for_share += admin_shares_is_overdue(session->admin, vm);
    admin_disk_count(survey, vm, reply);
    admin_health_count(vm, reply);
}

/* The VMs are counted in slices, so a large perimeter's numbers are not of one revision. */
struct vm_tally {
    Tccp__StatusReply reply;
    struct digest last; /* the VM that was counted last; zero at first */
};

/* Returns false while there are more. */
static bool count_vms(const struct admin_session *session, struct vm_tally *tally)
{
    enum { SLICE_VM_COUNT = 4096 };
    const struct registry *registry = admin_registry(session->admin);
    struct disk_survey survey = {.session = session};
    Tccp__StatusReply *reply = &tally->reply;
    struct vm_observed observed;
    const struct vm *vm;
    size_t cursor = 0;

    /* The count also starts over if that VM has just been purged. */
    if (!registry_vm_seek(registry, digest_view(&tally->last), &cursor)) {
        tccp__status_reply__init(reply);
    }
    for (size_t count = 0; (vm = registry_vm_next(registry, &cursor)); count++) {
        if (count == SLICE_VM_COUNT) {
            return false;
        }
        tally->last = vm->id;
        if (!admin_may_see(session, vm)) {
            continue;
        }
        reply->vms_sought += recovery_doubts(registry, vm);
        count_guest(session, &survey, vm, reply);
        observed = vm_observe(registry, vm, time_wall_s());
        reply->vms_unconfirmed += observed.is_unconfirmed;
        reply->vms_down += restarts_vm_is_down(registry, vm);
        switch (observed.state) {
        case VM_RUNNING:
            reply->vms_running++;
            break;
        case VM_LAUNCHING:
        case VM_MIGRATING:
        case VM_RESUMING:
            reply->vms_changing++;
            break;
        case VM_PAUSED:
            reply->vms_paused++;
            reply->vms_stopped++;
            break;
        case VM_STOPPED:
            reply->vms_stopped++;
            break;
        case VM_LOST:
            reply->vms_lost++;
            break;
        case VM_DELETED:
        case VM_STATE_COUNT:
            break;
        }
    }
    cursor = 0;
    while (session->caller != CALLER_CUSTOMER &&
           unknown_vms_next(session->admin->reconciler->unknown, &cursor)) {
        reply->vms_unknown++;
    }
    admin_second_disks_count(&survey, reply);
    reply->disks_forgotten = admin_disk_copies_count_forgotten(session);
    return true;
}

/* A member without a leader may have applied less than its own file says, or nothing. */
static void own_state_fill(const struct admin *admin, Tccp__OwnState *own, Tccp__StatusReply *reply)
{
    const struct in_force *documents = consensus_documents(admin->consensus);
    const struct own_status status = admin->own_status(admin->argument);

    if (documents && documents != consensus_in_force(admin->consensus)) {
        reply->epoch = documents->bundle->manifest->epoch;
        reply->manifest_version = documents->bundle->manifest->version;
        reply->manifest_not_after_s = documents->bundle->manifest->not_after_s;
        reply->endorsement_not_after_s = documents->bundle->endorsement.not_after_s;
        reply->development = documents->bundle->manifest->development;
    }
    own->endorsement_not_after_s =
        admin->keyring->credentials ? admin->keyring->credentials->endorsed_until_s : 0;
    if (status.rejoin_reason) {
        own->rejoin_reason = protobuf_string(status.rejoin_reason);
        own->seed_locked = status.is_seed_locked;
    }
    reply->phase = protobuf_string(status.phase);
    reply->own = own;
}

static void status_answer(struct admin_call *call, const struct vm_tally *tally)
{
    const struct admin *admin = call->session->admin;
    const struct registry *registry = admin_registry(admin);
    const struct perimeter *perimeter = registry_perimeter(registry);
    const struct in_force *in_force = consensus_documents(admin->consensus);
    const enum strict_mode strict = consensus_strict_mode(admin->consensus);
    struct digest digest = registry_digest(registry), root = merkle_root(registry_audit(registry));
    Tccp__StatusReply reply = tally->reply;
    struct replica_statistics statistics = {0};
    Tccp__MembersReply members = TCCP__MEMBERS_REPLY__INIT;
    OWN(admin_list) struct admin_list list = {0};
    Tccp__OwnState own = TCCP__OWN_STATE__INIT;
    struct network_troubles troubles;

    if (!admin_members_fill(call, &list, &members)) {
        return;
    }
    reply.members = &members;
    reply.perimeter_id = digest_data(&admin->perimeter_id);
    if (in_force) {
        reply.perimeter_name = protobuf_string(in_force->bundle->root.name);
    }
    if (perimeter && perimeter->adopted) {
        reply.epoch = perimeter->epoch;
        reply.era = perimeter->era;
        reply.manifest_version_min = perimeter->manifest_version_min;
        reply.manifest_version = perimeter->manifest_version;
        reply.manifest_not_after_s = perimeter->not_after_s;
        reply.manifest_expired = perimeter->expired;
        reply.endorsement_not_after_s = perimeter->endorsed_until_s;
        reply.development = perimeter->development;
    }
    own_state_fill(admin, &own, &reply);
    reply.member = protobuf_string(admin->member);
    reply.leader = protobuf_string(leader_name(admin));
    reply.term = admin->consensus->replica ? replica_term(admin->consensus->replica) : 0;
    reply.revision = registry_revision(registry);
    reply.level = registry_level(registry);
    if (admin->consensus->replica) {
        consensus_statistics(admin->consensus, &statistics);
    }
    reply.applied_index = statistics.applied_index;
    reply.state_digest = digest_data(&digest);
    reply.audit_size = registry_audit(registry)->size;
    reply.audit_root = digest_data(&root);
    reply.rollback_suspected_at_s = registry_perimeter(registry)->rollback_suspected_s;
    reply.strict = protobuf_string(strict_mode_name(strict));
    reply.strict_statement_missing = strict == STRICT_OFF && registry_is_strict(registry);
    reply.lost_since_s = registry_perimeter(registry)->lost.since_s;
    reply.unreviewed_since_s = lost_history_unreviewed_s(registry, &call->session->key_id);
    reply.for_customer = call->session->caller == CALLER_CUSTOMER;
    reply.version = protobuf_string(PACKAGE_VERSION);
    reply.now_s = time_wall_s();
    reply.date_changed_at_s = registry_date_fell_at_s(registry);
    count_nodes(admin, &reply);
    if (call->session->caller != CALLER_CUSTOMER) {
        count_low_disks(admin, &reply);
        admin_networks_look(registry, &troubles, &reply);
        admin_backups_describe(registry, &reply);
    }
    admin_answer(call, &reply.base);
}

static bool status_slice(struct admin_call *call, void *tally)
{
    if (!count_vms(call->session, tally)) {
        return false;
    }
    status_answer(call, tally);
    return true;
}

void admin_status(struct admin_call *call)
{
    struct vm_tally tally = {.reply = TCCP__STATUS_REPLY__INIT};

    admin_slices_run(call, status_slice, &tally, sizeof tally);
}

/* Any member answers, also without a majority. But a follower hears of a commit only with the next
 * heartbeat, and who has just applied a document is not to be shown the one before. */
static bool leader_knows_better(const struct admin_session *session)
{
    const struct admin *admin = session->admin;

    if (session->caller == CALLER_LOCAL || consensus_leads(admin->consensus)) {
        return false;
    }
    return consensus_has_outdated_documents(admin->consensus, time_wall_s()) ||
           (*consensus_leader_address(admin->consensus) &&
            replica_awaits_what_matters(admin->consensus->replica));
}

void admin_perimeter_get(struct admin_call *call)
{
    const struct in_force *in_force = consensus_documents(call->session->admin->consensus);
    OWN(message) Tccp__PerimeterBundle *bundle = NULL;

    if (leader_knows_better(call->session)) {
        admin_fail(call, STATUS_NOT_LEADER);
        return;
    }
    if (!in_force) {
        admin_refuse_with(call, REFUSAL_NOT_READY, "no perimeter is in force on this member yet");
        return;
    }
    bundle = (Tccp__PerimeterBundle *)protobuf_unpack(
        &tccp__perimeter_bundle__descriptor, bytes_view(&in_force->bundle_bytes), BUNDLE_SIZE_MAX);
    if (!bundle) {
        admin_fail(call, STATUS_NO_MEMORY);
        return;
    }
    admin_answer(call, &bundle->base);
}

static size_t count_all(const struct registry *registry,
                        const void *(*next)(const struct registry *registry, size_t *cursor))
{
    size_t cursor = 0, count = 0;

    while (next(registry, &cursor)) {
        count++;
    }
    return count;
}

static const void *next_user(const struct registry *registry, size_t *cursor)
{
    return registry_user_next(registry, cursor);
}

void admin_users_list(struct admin_call *call)
{
    const struct registry *registry = admin_registry(call->session->admin);
    size_t count = count_all(registry, next_user), cursor = 0;
    Tccp__UsersReply reply = TCCP__USERS_REPLY__INIT;
    OWN(admin_list) struct admin_list list = {0};
    Tccp__UserStatus *items;

    if (!admin_list_make(call, count, sizeof *items, &list)) {
        return;
    }
    items = list.items;
    for (size_t i = 0; i < count; i++) {
        const struct user *user = registry_user_next(registry, &cursor);
        const struct user *sponsor = registry_user_by_key(registry, &user->sponsor);

        tccp__user_status__init(&items[i]);
        items[i].sponsor = protobuf_string(sponsor ? sponsor->name.text : "");
        items[i].name = protobuf_string(user->name.text);
        items[i].role = protobuf_string(user_role_name(user->role));
        items[i].key_id = digest_data(&user->key_id);
        items[i].from_manifest = user->from_manifest;
    }
    reply.n_users = count;
    reply.users = (Tccp__UserStatus **)list.pointers;
    admin_answer(call, &reply.base);
}

static enum certificate_role certificate_role_of(enum user_role role)
{
    static const enum certificate_role roles[USER_ROLE_COUNT] = {
        [USER_OPERATOR] = ROLE_OPERATOR,
        [USER_CUSTOMER] = ROLE_CUSTOMER,
        [USER_AUDITOR] = ROLE_AUDITOR,
    };

    ASSERT((unsigned)role < USER_ROLE_COUNT);
    return roles[role];
}

void admin_enroll(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    const struct user *user = registry_user_by_key(admin_registry(admin), &call->session->key_id);
    Tccp__Enrolled enrolled = TCCP__ENROLLED__INIT;
    OWN(bytes) struct bytes certificate = {0};
    enum status status;

    if (!user) {
        admin_refuse_with(call, REFUSAL_NOT_AUTHORIZED,
                          "no user has this key: an operator has to run `tccpctl user add` for it");
        return;
    }
    /* Not by the state: an endorsement that ended is renewed by an operator who enrolls first. */
    status = credentials_issue(
        admin->keyring->authority, admin->keyring->credentials->endorsed_until_s,
        certificate_role_of(user->role), user->name.text, bytes_view(&call->session->spki),
        (struct view){0}, 0, time_wall_s(), &certificate);
    if (status != STATUS_OK) {
        admin_fail(call, status);
        return;
    }
    enrolled.certificate = protobuf_data(bytes_view(&certificate));
    enrolled.ca_certificate =
        protobuf_data(bytes_view(&admin->keyring->credentials->ca_certificate));
    enrolled.role = protobuf_string(user_role_name(user->role));
    enrolled.name = protobuf_string(user->name.text);
    admin_answer(call, &enrolled.base);
}
