/* The launch of a VM. A customer's ticket is opened here for placing the VM; its key goes nowhere
 * before the commit. */
#include "lib/base/arithmetic.h"
#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/crypto/entropy.h"
#include "lib/perimeter/closed_members.h"
#include "lib/protocol/vm/guest_machine.h"
#include "lib/protocol/vm/vm_spec_forms.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_health.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/admin/launch_version.h"
#include "tcd/core/vm/vms.h"
#include "tcd/reconcile/disk/blank_disks.h"
#include "tcd/reconcile/host/host_reports.h"
#include "tcd/reconcile/host/placer.h"
#include "tcd/reconcile/inventory/unknown_vms.h"
#include "tcd/reconcile/key/key_release.h"
#include "tcd/reconcile/reconciler.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

_Static_assert((int)REQUEST_SIZE_MAX <= CORE_GUEST_REQUEST_SIZE_MAX, "the state keeps a request");
_Static_assert(IMAGE_BLOB_SIZE_MAX <= CORE_DISK_SIZE_MAX, "the state counts any disk");

struct launch {
    struct admin_call *call;
    struct launch_request request;
    struct digest vm;
    struct command command; /* that was proposed last */
    unsigned placements, waits;
};

/* Other launches may have taken the memory that was seen: so often another place is sought. */
enum { PLACEMENT_COUNT_MAX = 32 };
/* Ticks for which a node that has just come is given time to say what it runs. */
enum { WAIT_COUNT_MAX = 25 };

static void launch_free(struct launch *launch)
{
    launch_request_free(&launch->request);
    free(launch);
}

static void launch_refuse(struct launch *launch, enum status status, const struct refusal *refusal)
{
    admin_refuse_or_fail(launch->call, status, refusal);
    launch_free(launch);
}

static void launch_committed(void *argument, enum status status, const struct outcome *outcome);

static enum status launch_place(struct launch *launch, struct refusal *ret_refusal);

static void launch_waited(void *argument, enum status status)
{
    struct launch *launch = argument;
    struct refusal refusal = {0};

    if (status == STATUS_OK) {
        status = launch_place(launch, &refusal);
    }
    if (status != STATUS_OK) {
        launch_refuse(launch, status, &refusal);
    }
}

/* No node takes it, and *refusal says why; there may be something better to say, or to wait for. */
static enum status launch_without_place(struct launch *launch,
                                        const struct placement_demand *demand,
                                        struct refusal *refusal)
{
    const struct admin *admin = launch->call->session->admin;
    const struct registry *registry = admin_registry(admin);
    const char *wanted = launch->call->request->vm_launch->node;

    /* A VM that exists is not to be told that its own name is taken. */
    if (!registry_vm(registry, &launch->vm)) {
        TRY(vm_check_admission(registry, &launch->command, refusal));
    }
    if (refusal->code != REFUSAL_NO_PLACEMENT ||
        !placement_is_for_old_node(registry, demand, registry_node_by_name(registry, wanted))) {
        return STATUS_REFUSED;
    }
    if (launch->waits++ < WAIT_COUNT_MAX &&
        host_reports_await(admin->reconciler->hosts, launch_waited, launch)) {
        return STATUS_OK;
    }
    refusal->code = REFUSAL_NODES_TOO_OLD;
    return STATUS_REFUSED;
}

static bool is_check(const struct admin_call *call)
{
    return call->request->kind_case == TCCP__ADMIN_REQUEST__KIND_VM_LAUNCH_CHECK;
}

/* Nodes come and go while a launch waits, so the version is chosen again for each placement. */
static struct placement_demand launch_demand(struct launch *launch)
{
    const Tccp__VmLaunch *asked = launch->call->request->vm_launch;
    struct placement_demand demand;

    launch_version_choose(admin_registry(launch->call->session->admin), asked->guest_version_max,
                          asked->node, &launch->command);
    demand = placement_demand_of_launch(&launch->command);
    demand.new_disk_size += min_u64(asked->later_disk_size, DISK_SLOT_COUNT * DISK_SIZE_MAX);
    return placer_inform(launch->call->session->admin->reconciler->placer, demand);
}

static enum launch_history history_of(const Tccp__VmLaunch *asked)
{
    /* Clients have marked repetitions since the release that brought this VM format. */
    enum { MARKING_FORMAT = 4 };

    if (asked->is_repeat) {
        return LAUNCH_IS_REPEATED;
    }
    return asked->guest_version_max >= MARKING_FORMAT ? LAUNCH_IS_NEW : LAUNCH_IS_UNMARKED;
}

/* *ret_holder is the node for a VM that a recovery has forgotten, or NULL for a new one. */
static enum status holder_find(struct launch *launch, const struct node **ret_holder,
                               struct refusal *ret_refusal)
{
    const struct admin *admin = launch->call->session->admin;
    const Tccp__VmLaunch *asked = launch->call->request->vm_launch;
    const struct launch_attempt attempt = {
        .history = history_of(asked),
        .now_s = time_wall_s(),
        .preferred = registry_node_by_name(admin_registry(admin), asked->node),
    };

    TRY(blank_disks_place_launch(admin->reconciler->listings, admin_registry(admin),
                                 &launch->command, &attempt, ret_holder, ret_refusal));
    /* Its data disks have come back detached, and new ones would hide them. */
    if (*ret_holder) {
        launch->command.launch_authorized.disk_count = 0;
    }
    return STATUS_OK;
}

/* In the place of the launch. Ends it where that is STATUS_OK. */
static enum status launch_show_places(struct launch *launch, struct refusal *ret_refusal)
{
    const struct registry *registry = admin_registry(launch->call->session->admin);
    const struct placement_demand demand = launch_demand(launch);
    const char *wanted = launch->call->request->vm_launch->node;
    const struct node *only = registry_node_by_name(registry, wanted);
    Tccp__LaunchPlaces places = TCCP__LAUNCH_PLACES__INIT;
    Tccp__LaunchObjection items[OBJECTION_COUNT], *pointers[OBJECTION_COUNT];
    struct placement_group groups[OBJECTION_COUNT] = {{0}};
    const struct node *holder, *chosen;

    TRY(holder_find(launch, &holder, ret_refusal));
    only = holder ?: only;
    TRY(vm_check_admission(registry, &launch->command, ret_refusal));
    if (*wanted && (!only || placement_objection(registry, only, &demand) != OBJECTION_NONE)) {
        groups[OBJECTION_UNFIT] =
            (struct placement_group){.count = 1, .reason = ADMIN_NAMED_NODE_OBJECTION};
    } else {
        placement_survey(registry, &demand, only, groups);
    }
    for (unsigned i = OBJECTION_NONE + 1; i < OBJECTION_COUNT; i++) {
        if (groups[i].count > 0) {
            tccp__launch_objection__init(&items[i]);
            items[i].reason = groups[i].reason;
            items[i].node_count = groups[i].count;
            pointers[places.n_objections++] = &items[i];
        }
    }
    places.node_count = groups[OBJECTION_NONE].count;
    chosen = only ? only : placement_pick(registry, &demand, 0);
    places.gets_local_disk =
        places.node_count > 0 && chosen && !placement_shares_disk(chosen, demand.policy);
    places.objections = pointers;
    admin_answer(launch->call, &places.base);
    launch_free(launch);
    return STATUS_OK;
}

static enum status launch_place(struct launch *launch, struct refusal *ret_refusal)
{
    const struct admin_session *session = launch->call->session;
    const struct registry *registry = admin_registry(session->admin);
    struct command *command = &launch->command;
    const struct placement_demand demand = launch_demand(launch);
    const struct node *node;

    TRY(holder_find(launch, &node, ret_refusal));
    node = node
               ?: admin_place(session, launch->call->request->vm_launch->node, &demand, 0,
                              ret_refusal);
    if (!node) {
        return launch_without_place(launch, &demand, ret_refusal);
    }
    launch->placements++;
    placer_reserve(session->admin->reconciler->placer, &launch->vm, node, &demand);
    registry_rest(registry, &command->rests);
    registry_rest_on_node(node, &command->rests);
    consensus_propose(session->admin->consensus, command, launch_committed, launch);
    return STATUS_OK;
}

static void launch_committed(void *argument, enum status status, const struct outcome *outcome)
{
    struct launch *launch = argument;
    struct admin_call *call = launch->call;
    Tccp__Done done = TCCP__DONE__INIT;
    struct refusal refusal = {0};
    const struct vm *launched;
    char vm[HEX_SIZE(SHA256_SIZE)];

    placer_release(call->session->admin->reconciler->placer, &launch->vm);
    if (status == STATUS_OK && outcome->verdict == REFUSAL_STALE_VERSION &&
        launch->placements < PLACEMENT_COUNT_MAX) {
        status = launch_place(launch, &refusal);
        if (status == STATUS_OK) {
            return;
        }
    } else if (status == STATUS_OK && outcome->verdict != REFUSAL_NONE) {
        status = refuse(&refusal, outcome->verdict, "%s", outcome->detail ? outcome->detail : "");
    }
    if (status != STATUS_OK) {
        launch_refuse(launch, status, &refusal);
        return;
    }
    if (!outcome->repeated && !launch->command.launch_authorized.stays_stopped) {
        key_release_begin(call->session->admin->reconciler->keys, &launch->vm, ORDER_LAUNCH);
        reconciler_visit(call->session->admin->reconciler, &launch->vm);
    }
    hex_encode(digest_view(&launch->vm), vm);
    done.revision = outcome->revision;
    done.leaf_index = outcome->leaf_index;
    done.name = vm;
    launched = registry_vm(admin_registry(call->session->admin), &launch->vm);
    done.guest_version = launched ? launched->guest_version : 0;
    launch_free(launch);
    admin_answer(call, &done.base);
}

/* `what` ends with its verb. */
static enum status level_check(const struct registry *registry, uint32_t needed, const char *what,
                               struct refusal *ret_refusal)
{
    if (registry_level(registry) < needed) {
        return refuse(ret_refusal, REFUSAL_LEVEL, "%s command level %u, and the perimeter is at %u",
                      what, needed, registry_level(registry));
    }
    return STATUS_OK;
}

/* A request and its ticket can hold more than the state takes. */
static enum status words_check(const struct registry *registry, const char *name,
                               const struct launch_policy *policy, struct refusal *ret_refusal)
{
    uint32_t level = level_of_after(policy->after_ms);
    struct typed_fault fault;

    if (!typed_is_valid(TYPED_NAME, name, &fault)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the VM's name: %s", fault.text);
    }
    TRY(level_check(registry, level, "--after of more than 24h needs", ret_refusal));
    if (policy->may_suspend) {
        TRY(level_check(registry, LEVEL_SUSPEND, "--may-suspend needs", ret_refusal));
    }
    if (policy->max_pause_ms) {
        TRY(level_check(registry, LEVEL_MAX_PAUSE, "--max-pause needs", ret_refusal));
    }
    if (!health_policy_is_empty(&policy->health)) {
        TRY(level_check(registry, LEVEL_HEALTH, "a policy on health needs", ret_refusal));
    }
    if (policy->health.token_needs) {
        TRY(level_check(registry, LEVEL_DISPLAY, "--tokens needs", ret_refusal));
    }
    if (policy->spread[0]) {
        TRY(level_check(registry, LEVEL_SPREAD, "--spread needs", ret_refusal));
    }
    if (policy->private_network[0]) {
        TRY(level_check(registry, LEVEL_PRIVATE_NETWORKS, "--private needs", ret_refusal));
    }
    if (policy->dedicated) {
        TRY(level_check(registry, LEVEL_DEDICATED, "--dedicated needs", ret_refusal));
    }
    if (policy->token_issuer[0]) {
        TRY(level_check(registry, LEVEL_TOKEN_ISSUER, "--token-issuer needs", ret_refusal));
    }
    for (unsigned i = 0; i < policy->health.rule_count; i++) {
        TRY(admin_health_check_level(registry, policy->health.rules[i].property, ret_refusal));
    }
    return STATUS_OK;
}

/* What the state is to know of the request's GuestSetup; nothing where it has none. */
static enum status guest_take(const struct registry *registry, const struct launch_request *request,
                              struct guest_launch *guest, struct refusal *ret_refusal)
{
    const struct guest_setup *setup = request->guest;

    if (!setup) {
        return guest_platform_is_first(&request->manifest.platform)
                   ? STATUS_OK
                   : refuse(
                         ret_refusal, REFUSAL_MALFORMED,
                         "the image names a firmware, a CPU or a board, which a request of an "
                         "earlier release cannot ask for: launch it with this release's tccpctl");
    }
    TRY(level_check(registry, LEVEL_GUESTS, "networks, consoles and boot data need", ret_refusal));
    guest->traits.platform = request->manifest.platform;
    guest->traits.disk_size = setup->disk_size;
    guest->traits.disk_lasts = setup->disk_lasts;
    if (setup->owner_count > 1) {
        guest->traits.second_key = sha256(bytes_view(&setup->owners[1].key));
    }
    for (; guest->network_count < setup->network_count; guest->network_count++) {
        strcpy(guest->networks[guest->network_count].text, setup->networks[guest->network_count]);
    }
    strcpy(guest->allow.text, setup->allow);
    return STATUS_OK;
}

/* The image's CPUs and memory, unless the request asks for others. */
static enum status size_choose(const struct launch *launch, const struct vm_machine *asked,
                               struct command *command, struct refusal *ret_refusal)
{
    const struct guest_machine machine = guest_machine_of(&launch->request.manifest);
    const uint32_t vcpu_count = asked->vcpu_count ?: machine.vcpus;
    const uint64_t memory_size = asked->memory_size ?: machine.memory_mib * IMAGE_MEMORY_UNIT;

    if ((asked->vcpu_count || asked->memory_size) &&
        (!launch->request.guest || !guest_size_is_served(vcpu_count, memory_size))) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "the VM cannot have these CPUs and memory");
    }
    TRY(guest_platform_check_memory(&machine.platform, memory_size, ret_refusal));
    command->launch_authorized.vcpu_count = vcpu_count;
    command->launch_authorized.memory_size = memory_size;
    return STATUS_OK;
}

static enum status options_choose(const struct admin_call *call, uint32_t options,
                                  struct guest_traits *traits, struct refusal *ret_refusal)
{
    const uint32_t level = registry_level(admin_registry(call->session->admin));
    const struct vm_field *field = vm_option_beyond_format(options, launch_version_of_level(level));

    if (field) {
        return refuse(ret_refusal, REFUSAL_LEVEL, "--%s needs a command level above %u", field->key,
                      level);
    }
    field = vm_option_beyond_format(options, call->request->vm_launch->guest_version_max);
    if (field) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "--%s needs VM format %u", field->key,
                      field->format);
    }
    guest_traits_set_options(traits, options);
    return traits->vtpm && !traits->disk_lasts
               ? refuse(ret_refusal, REFUSAL_MALFORMED, "a vTPM needs a persistent disk")
               : STATUS_OK;
}

/* Placement sees to the node. This checks the members, and that the proof can carry the answer. */
static enum status profile_check(const struct launch *launch, const struct launch_policy *policy,
                                 struct refusal *ret_refusal)
{
    const struct admin *admin = launch->call->session->admin;
    const struct in_force *in_force;

    if (!policy->needs_host_profile && !launch_policy_needs_closed_hosts(policy)) {
        return STATUS_OK;
    }
    /* A client that sets the old flag has sealed its ticket without verifying the members. */
    if (policy->needs_host_profile || !launch->request.guest ||
        !guest_format_has(launch->call->request->vm_launch->guest_version_max,
                          FEATURE_HOST_PROFILE)) {
        return refuse(ret_refusal, REFUSAL_NO_PLACEMENT,
                      "this tccpctl cannot verify the host profile: launch with a current one");
    }
    in_force = consensus_in_force(admin->consensus);
    return in_force ? closed_members_check(
                          bytes_view(&registry_perimeter(admin_registry(admin))->closed_members),
                          in_force->bundle, ret_refusal)
                    : STATUS_NOT_READY;
}

/* The service goes by the request's policy. If placement went by another one, the VM could be sent
 * to nodes on which it would wait for ever. */
static enum status share_accept(struct launch *launch, const struct launch_policy *of_ticket,
                                struct refusal *ret_refusal)
{
    const struct guest_setup *setup = launch->request.guest;
    OWN(bytes) struct bytes policy = {0};

    if (!guest_setup_has_share(setup)) {
        return STATUS_OK;
    }
    TRY(level_check(admin_registry(launch->call->session->admin), LEVEL_KEY_SHARES, "--share needs",
                    ret_refusal));
    if (!guest_format_has(launch->call->request->vm_launch->guest_version_max, FEATURE_KEY_SHARE)) {
        return refuse(ret_refusal, REFUSAL_MALFORMED, "--share needs VM format %d",
                      FEATURE_KEY_SHARE);
    }
    TRY(launch_policy_build(of_ticket, &policy));
    if (!view_equal(bytes_view(&policy), bytes_view(&setup->share.policy))) {
        return refuse(ret_refusal, REFUSAL_TICKET, "it has another policy than the key share");
    }
    launch->command.launch_authorized.guest.traits.share_service =
        sha256(bytes_view(&setup->share.service));
    return STATUS_OK;
}

/* A member whose state is from before strict mode must not release a key that was made for it. */
static enum status strict_check(const struct admin *admin, const struct ticket *ticket,
                                struct refusal *ret_refusal)
{
    if (ticket->is_strict && (!launch_policy_needs_closed_hosts(&ticket->policy) ||
                              consensus_strict_mode(admin->consensus) == STRICT_OFF)) {
        return refuse(ret_refusal, REFUSAL_NOT_STRICT,
                      "the VM's key was made for strict mode, which is not in force");
    }
    return STATUS_OK;
}

static enum status authorize_launch(struct launch *launch, const struct ticket *ticket,
                                    struct refusal *ret_refusal)
{
    struct admin_call *call = launch->call;
    const struct admin *admin = call->session->admin;
    const Tccp__RequestId *id = call->request->id;
    struct launch_request_context context = {
        .scope = *authority_scope(admin->keyring->authority),
        .customer = call->session->key_id,
        .now_s = time_wall_s(),
        .tombstone_horizon_s = registry_tombstone_horizon_s(admin_registry(admin)),
    };
    struct command *command = &launch->command;
    const struct vm_machine machine =
        vm_machine_of_launch(&launch->request, call->request->vm_launch);

    TRY(launch_request_check(&launch->request, ticket, &context, &launch->vm, ret_refusal));
    TRY(words_check(admin_registry(admin), launch->request.name, &ticket->policy, ret_refusal));
    TRY(guest_take(admin_registry(admin), &launch->request, &command->launch_authorized.guest,
                   ret_refusal));
    TRY(share_accept(launch, &ticket->policy, ret_refusal));
    TRY(profile_check(launch, &ticket->policy, ret_refusal));
    TRY(strict_check(admin, ticket, ret_refusal));
    if (unknown_vms_contain(call->session->admin->reconciler->unknown, &launch->vm)) {
        return refuse(ret_refusal, REFUSAL_ALREADY_EXISTS,
                      "a node holds it, frozen, from before the coordinator's recovery: an "
                      "operator can delete it");
    }
    command->kind = COMMAND_LAUNCH_AUTHORIZED;
    command->actor = call->session->key_id;
    command->launch_authorized.vm = launch->vm;
    (void)snprintf(command->launch_authorized.name.text,
                   sizeof command->launch_authorized.name.text, "%s", launch->request.name);
    command->launch_authorized.customer = call->session->key_id;
    command->launch_authorized.request = protobuf_view(call->request->vm_launch->request);
    command->launch_authorized.image = launch->request.image;
    command->launch_authorized.policy = ticket->policy;
    command->launch_authorized.is_strict = ticket->is_strict;
    entropy_fill(command->launch_authorized.pseudonym, sizeof command->launch_authorized.pseudonym);
    command->launch_authorized.ticket_expiry_s = ticket->expiry_s;
    if (call->request->vm_launch->stays_stopped) {
        TRY(level_check(admin_registry(admin), LEVEL_STOPPED_LAUNCH,
                        "a launch without a start needs", ret_refusal));
        command->launch_authorized.stays_stopped = true;
    }
    if (call->request->vm_launch->predecessor.len > 0) {
        TRY(level_check(admin_registry(admin), LEVEL_REKEYS, "a rekey needs", ret_refusal));
        TRY(digest_of_view(protobuf_view(call->request->vm_launch->predecessor),
                           &command->launch_authorized.predecessor));
        command->launch_authorized.exported_generation =
            call->request->vm_launch->exported_generation;
    }
    command->launch_authorized.has_local_disk =
        call->request->vm_launch->local_disk &&
        registry_level(admin_registry(admin)) >= LEVEL_DISK_REUSE;
    TRY(size_choose(launch, &machine, command, ret_refusal));
    TRY(options_choose(call, machine.options, &command->launch_authorized.guest.traits,
                       ret_refusal));
    TRY(admin_launch_disks(call, &launch->request.manifest, command, ret_refusal));
    if (is_check(call)) {
        return launch_show_places(launch, ret_refusal);
    }
    command->session = id->session;
    command->number = id->number;
    return launch_place(launch, ret_refusal);
}

static void ticket_was_opened(void *argument, enum status status, struct secret *plaintext)
{
    struct launch *launch = argument;
    OWN(ticket) struct ticket ticket = {0};
    struct refusal refusal = {0};

    if (status != STATUS_OK) {
        status = refuse(&refusal, REFUSAL_TICKET, "%s", status_text(status));
    } else {
        status = ticket_parse(plaintext, &ticket, &refusal);
    }
    if (status == STATUS_OK) {
        status = authorize_launch(launch, &ticket, &refusal);
    }
    if (status != STATUS_OK) {
        launch_refuse(launch, status, &refusal);
    }
}

void admin_vm_launch(struct admin_call *call)
{
    const struct admin *admin = call->session->admin;
    const Tccp__RequestId *id = call->request->id;
    struct launch *launch = calloc(1, sizeof *launch);
    struct refusal refusal = {0};
    enum status status = launch ? STATUS_OK : STATUS_NO_MEMORY;

    if (status == STATUS_OK && !consensus_leads(admin->consensus)) {
        status = STATUS_NOT_LEADER;
    }
    if (status == STATUS_OK && !is_check(call) && (!id || id->session == 0 || id->number == 0)) {
        status = refuse(&refusal, REFUSAL_MALFORMED, "a change without a request id");
    }
    if (status == STATUS_OK) {
        launch->call = call;
        status = launch_request_parse(protobuf_view(call->request->vm_launch->request),
                                      &launch->request, &refusal);
    }
    if (status == STATUS_OK) {
        authority_open_ticket(admin->keyring->authority, bytes_view(&launch->request.ticket),
                              &launch->request.image, ticket_was_opened, launch);
    } else if (launch) {
        launch->call = call;
        launch_refuse(launch, status, &refusal);
    } else {
        admin_fail(call, status);
    }
}

/* It goes the way of a launch, up to the proposal. */
void admin_vm_launch_check(struct admin_call *call)
{
    admin_vm_launch(call);
}
