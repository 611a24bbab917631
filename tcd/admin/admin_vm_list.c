/* The list of VMs, as each caller may see it. */
#include "lib/base/arithmetic.h"
#include "lib/base/message.h"
#include "lib/base/text.h"
#include "lib/protocol/vm/vm_spec_forms.h"
#include "lib/transport/timer.h"
#include "tcd/admin/admin_disks.h"
#include "tcd/admin/admin_health.h"
#include "tcd/admin/admin_list.h"
#include "tcd/admin/admin_shares.h"
#include "tcd/admin/admin_vms.h"
#include "tcd/core/cause.h"
#include "tcd/core/cluster/lost_history.h"
#include "tcd/core/cluster/rotation.h"
#include "tcd/core/disk/backup_retention.h"
#include "tcd/core/disk/vm_backups.h"
#include "tcd/core/index.h"
#include "tcd/core/net/private_networks.h"
#include "tcd/core/tenant/owner_lists.h"
#include "tcd/core/vm/placement.h"
#include "tcd/core/vm/rescue_run.h"
#include "tcd/core/vm/rollback_marks.h"
#include "tcd/core/vm/shutdowns.h"
#include "tcd/core/vm/suspension.h"
#include "tcd/core/vm/vm_observed.h"
#include "tcd/nodes/node_server.h"
#include "tcd/reconcile/fence/fencing.h"
#include "tcd/reconcile/image/download_waits.h"
#include "tcd/reconcile/inventory/unknown_vms.h"
#include "tcd/reconcile/migration/migrations.h"
#include "tcd/reconcile/vm/guest_control.h"

#include <string.h>

/* The messages of a card, and the texts that they point to. */
struct card_item {
    Tccp__CardStatus message; /* first */
    struct ip_text mac, addresses[FAMILY_COUNT];
    /* These are used only for the first NIC of a member of a private network. */
    struct ip_text private_address;
    struct private_name private_name;
};

static void fill_card(struct card_item *item, const struct vm_card *card)
{
    item->mac = mac_show(card->mac);
    item->addresses[FAMILY_IP4] = ip_address_show(&card->addresses[FAMILY_IP4]);
    item->addresses[FAMILY_IP6] = ip_address_show(&card->addresses[FAMILY_IP6]);
    tccp__card_status__init(&item->message);
    item->message.network = protobuf_string(card->network.text);
    item->message.mac = item->mac.text;
    item->message.address = item->addresses[FAMILY_IP4].text;
    item->message.address6 = item->addresses[FAMILY_IP6].text;
}

static void fill_private_network(const struct registry *registry, Tccp__VmStatus *item,
                                 const struct vm *vm, struct card_item *first)
{
    const struct ip_address address = private_address_of(&vm->guest.cards[0].addresses[FAMILY_IP4]);

    first->private_address = ip_address_show(&address);
    first->private_name = private_name_of(vm->name.text);
    item->private_network = protobuf_string(vm->policy.private_network);
    item->private_address = first->private_address.text;
    item->private_name = first->private_name.text;
    item->private_condition =
        protobuf_string(private_condition_name(private_condition_of(registry, vm)));
    item->private_peer_count = private_peer_count(registry, vm);
}

/* Released clients know no state for it, and treat a suspended VM rightly as a stopped one. */
static const char *suspension_word(const struct vm *vm)
{
    if (suspension_is_saved(vm) || vm->suspension.former_grant != 0) {
        return vm->state == VM_STOPPED ? "saved" : "loading";
    }
    return vm->suspension.phase == SUSPENSION_REQUESTED ? "saving" : "";
}

/* cards: room for those of the VM. */
static void fill_guest(const struct admin_call *call, struct disk_survey *survey,
                       Tccp__VmStatus *item, const struct vm *vm, void **cards)
{
    const struct moment now = consensus_now(survey->session->admin->consensus);
    const struct admin_session *session = call->session;
    const struct guest_condition condition =
        guest_control_condition(session->admin->reconciler->guests, vm);
    const struct vm_guest *guest = &vm->guest;

    item->guest_version = vm->guest_version;
    item->policy_number = vm->policy_number;
    item->forgotten_policy_number = vm->forgotten_policy_number;
    item->epoch = registry_vm_epoch(admin_registry(session->admin), vm);
    item->cards = (Tccp__CardStatus **)cards;
    for (; item->n_cards < guest->card_count; item->n_cards++) {
        fill_card(cards[item->n_cards], &guest->cards[item->n_cards]);
    }
    if (private_is_member(vm)) {
        fill_private_network(admin_registry(session->admin), item, vm, cards[0]);
    }
    item->suspension = protobuf_string(suspension_word(vm));
    item->dedicated = vm->policy.dedicated;
    item->may_suspend =
        vm->policy.may_suspend && suspension_is_supported(vm) && !vm_runs_rescue(vm);
    if (!vm_has_ended(vm)) {
        item->rescue_image = message_optional_digest(&vm->rescue_image);
    }
    vm_options_to_status(guest_traits_options(&guest->traits), item);
    item->allow = guest->allow;
    item->signed_labels = protobuf_data(bytes_view(&vm->labels));
    item->shutdown = protobuf_string(
        shutdown_phase_name(shutdown_phase_of(admin_registry(session->admin), vm, now.steady_s)));
    item->shutdown_at_s = *item->shutdown ? shutdown_date_s(vm, now) : 0;
    item->rekey_phase = vm->rekey.phase;
    item->rekey_peer = message_optional_digest(&vm->rekey.peer);
    item->rekey_was_running = vm->rekey.was_running;
    item->allow_pending = condition.is_allow_pending;
    item->reboot_pending = guest->reboot_requested;
    item->rebooted_at_s = guest->rebooted_at_s;
    item->panicked_at_s = condition.panicked_at_s;
    item->network_problem = protobuf_string(condition.problem);
    item->boot_condition = protobuf_string(condition.boot ?: "");
    if (vm->backups.kept_count > 0) {
        uint64_t dates_s[CORE_BACKUP_COUNT_MAX];

        backup_dates_find(&vm->backups, now, dates_s);
        item->backed_up_at_s = dates_s[vm->backups.kept_count - 1];
    }
    item->backup_overdue = vm_backups_are_overdue(vm, now);
    item->backup_problem =
        protobuf_string(vm_backups_trouble(admin_registry(survey->session->admin), vm, now).detail);
    admin_disk_fill(survey, vm, item);
    admin_health_fill(vm, now, item);
    if (vm_is_owned_by(vm, &guest->traits.second_key)) {
        item->second_key = protobuf_data(digest_view(&guest->traits.second_key));
    }
    item->owner_table = protobuf_data(bytes_view(&vm->disk.owners.table));
    item->owners_condition = protobuf_string(condition.owners);
    if (call->request->vms_list->whole && session->caller == CALLER_CUSTOMER &&
        vm_is_owned_by(vm, &session->key_id)) {
        item->owner_list = protobuf_data(bytes_view(&vm->disk.owners.list));
        item->owner_number_floor =
            max_u64(owner_number_floor(admin_registry(session->admin), &vm->disk),
                    condition.rival_owner_number);
        item->owners_conflict = condition.rival_owner_number != 0;
        item->request = protobuf_data(bytes_view(&vm->request));
        item->policy_change = protobuf_data(bytes_view(&vm->policy_change));
        item->origin = protobuf_data(bytes_view(&vm->origin));
        item->last_words = protobuf_data(condition.last_words);
    }
}

/* For a VM that counts as running. What a node has said is out of date once it falls silent. */
static void fill_run_condition(const struct admin *admin, const struct vm *vm, bool is_unconfirmed,
                               Tccp__VmStatus *item)
{
    const struct run_condition *reported =
        guest_control_condition(admin->reconciler->guests, vm).run;

    if (is_unconfirmed) {
        item->run_condition = protobuf_string("unconfirmed");
    } else if (admin->node_server &&
               !node_server_reaches(admin->node_server, vm->owner.registration)) {
        /* The leader sees a lost connection long before the state shows a missed renewal. */
        item->run_condition = protobuf_string("unconfirmed");
        item->detail = protobuf_string(PHRASE_UNCONFIRMED "its node is not connected");
    } else if (reported) {
        item->run_condition = protobuf_string(reported->name);
        item->detail = protobuf_string(reported->detail);
    }
}

static void fill_vm(const struct admin_session *session, Tccp__VmStatus *item, const struct vm *vm)
{
    const struct node *node = registry_node(admin_registry(session->admin), vm->owner.node);
    const struct user *customer =
        registry_user_by_key(admin_registry(session->admin), &vm->customer);
    const struct vm_observed observed =
        vm_observe(admin_registry(session->admin), vm, time_wall_s());
    const char *download = download_waits_detail(session->admin->reconciler->downloads, vm);

    tccp__vm_status__init(item);
    item->vm = protobuf_data(digest_view(&vm->id));
    item->name = protobuf_string(vm->name.text);
    item->state = protobuf_string(vm_state_name(observed.state));
    item->generation = vm->generation;
    item->customer = protobuf_data(digest_view(&vm->customer));
    if (node && session->caller != CALLER_CUSTOMER) {
        item->node = protobuf_string(node->name.text);
    }
    item->pseudonym = protobuf_data(VIEW_OF_ARRAY(vm->pseudonym));
    item->vcpu_count = vm->vcpu_count;
    item->memory_size = vm->memory_size;
    item->changed_at_s = vm->changed_at_s;
    item->deletion_rank = vm->deletion_rank;
    item->rollback_suspected_at_s = rollback_suspected_s(admin_registry(session->admin), &vm->disk);
    item->needs_consent = rollback_needs_consent(admin_registry(session->admin), vm);
    item->detail = protobuf_string(observed.detail);
    if (observed.state == VM_RUNNING) {
        fill_run_condition(session->admin, vm, observed.is_unconfirmed, item);
    }
    item->cause = protobuf_string(*item->detail ? cause_name(REFUSAL_NONE, item->detail) : "");
    if (download) {
        item->detail = protobuf_string(download);
        item->cause = protobuf_string(CAUSE_IMAGE_UNAVAILABLE);
    }
    admin_shares_fill(session, vm, item);
    item->migration = vm->migration;
    item->migration_progress = migrations_progress(session->admin->reconciler->migrations, vm);
    item->last_migration = vm->last_migration;
    item->last_migration_done = vm->last_migration_done;
    item->stop_pending = vm->stop_requested;
    if (vm->state != VM_DELETED) {
        item->unreviewed_since_s =
            lost_history_unreviewed_s(admin_registry(session->admin), &session->key_id);
        item->firewall_partial = vm->recall.is_firewall_partial;
        item->deletion_forgotten = vm->recall.was_deleted;
    }
    item->customer_name = protobuf_string(customer ? customer->name.text : "");
}

/* The messages of one VM's actions. */
struct action_items {
    Tccp__VmActionStatus messages[ACTION_KIND_COUNT], *pointers[ACTION_KIND_COUNT];
};

static void fill_actions(Tccp__VmStatus *item, const struct vm *vm, struct action_items *room)
{
    for (unsigned i = 0; i < vm->action_count; i++) {
        const struct vm_action *action = &vm->actions[i];
        Tccp__VmActionStatus *message = room->pointers[i] = &room->messages[i];

        tccp__vm_action_status__init(message);
        message->action = protobuf_string(vm_action_name(action->kind));
        message->at_s = action->time_s;
        if (!digest_is_zero(&action->actor)) {
            message->user = protobuf_string(action->user);
            message->role = protobuf_string(
                user_role_name(action->by_operator ? USER_OPERATOR : USER_CUSTOMER));
            message->key_id = protobuf_data(digest_view(&action->actor));
        }
    }
    item->actions = room->pointers;
    item->n_actions = vm->action_count;
}

/* `names` has room for all owners. */
static void fill_owner_names(const struct registry *registry, Tccp__VmStatus *item,
                             const struct vm *vm, char **names)
{
    const struct owner_table table = disk_owner_table(&vm->disk);

    for (unsigned i = 0; i < table.count; i++) {
        const struct user *user = registry_user_by_key(registry, &table.owners[i].key_id);

        names[i] = protobuf_string(user && user->role == USER_CUSTOMER ? user->name.text : "");
    }
    item->owner_names = names;
    item->n_owner_names = table.count;
    item->former_owners = protobuf_data(bytes_view(&vm->disk.owners.former));
}

/* In one answer: far below what a message may be long. */
enum {
    VMS_REPLY_COUNT_MAX = 512, /* so that it stays in the CPU's cache */
    VMS_REPLY_CARD_COUNT_MAX = 2048,
    VMS_REPLY_DISK_COUNT_MAX = 32,  /* that are described: a first one costs a look at all nodes */
    VMS_REPLY_NAMED_COUNT_MAX = 32, /* VMs that a word finds, which come with their actions */
    VMS_REPLY_SECOND_DISK_COUNT_MAX = 1024,
    VMS_REPLY_SIZE_MAX = 3 * 1024 * 1024,
    VMS_REPLY_TRIED_COUNT_MAX = 65536, /* nodes that are tried as destinations */
    VMS_UNKNOWN_COUNT_MAX = 1024,
};

bool admin_word_means(const char *word, const char *name, const struct digest *id)
{
    char text[HEX_SIZE(SHA256_SIZE)];

    if (*word == '\0' || strcmp(name, word) == 0) {
        return true;
    }
    /* This runs for every VM, and the first digit rules out most. */
    if (*word != "0123456789abcdef"[id->bytes[0] >> 4]) {
        return false;
    }
    hex_encode(digest_view(id), text);
    return strncmp(text, word, strlen(word)) == 0;
}

/* Released clients take any VM of the right name for the caller's, although anybody can make the
 * caller the second owner of one. So those clients find another customer's VM only by its id. */
static bool is_asked_for(const struct admin_call *call, const struct vm *vm)
{
    const Tccp__VmsList *request = call->request->vms_list;
    const bool answers_to_name = request->knows_owners ||
                                 call->session->caller != CALLER_CUSTOMER ||
                                 digest_equal(&vm->customer, &call->session->key_id);

    return admin_may_see(call->session, vm) &&
           admin_word_means(request->word, answers_to_name ? vm->name.text : "", &vm->id);
}

/* After all others, for those who run the cloud. `names`: a place for each. */
static void add_unknown(const struct admin_session *session, const char *word,
                        Tccp__VmStatus *items, struct hex_short *names, Tccp__VmsReply *reply)
{
    const struct registry *registry = admin_registry(session->admin);
    const struct unknown_vm *unknown;
    size_t cursor = 0, count = 0;

    while (count < VMS_UNKNOWN_COUNT_MAX &&
           (unknown = unknown_vms_next(session->admin->reconciler->unknown, &cursor))) {
        const struct node *node = registry_node(registry, unknown->copy.node);
        Tccp__VmStatus *item = &items[reply->n_vms];

        if (!admin_word_means(word, "", &unknown->copy.vm)) {
            continue;
        }
        reply->n_vms++;
        names[count] = hex_short(digest_view(&unknown->copy.vm));
        tccp__vm_status__init(item);
        item->vm = protobuf_data(digest_view(&unknown->copy.vm));
        item->name = protobuf_string(names[count++].text);
        item->state = protobuf_string("unknown");
        item->generation = unknown->generation;
        item->node = protobuf_string(node ? node->name.text : "");
        item->changed_at_s = unknown->found_at_s;
        item->detail = protobuf_string(
            unknown->is_condemned
                ? "is being destroyed"
                : "frozen: its node has it, and this coordinator does not know it; `tccpctl vm "
                  "delete` ends it, but erases no persistent disk");
    }
}

/* Leaves the cursor behind the VM that was shown last. False: there is none. */
static bool list_go_on(const struct registry *registry, struct view after, size_t *cursor)
{
    return after.size == 0 || registry_vm_seek(registry, after, cursor);
}

/* No less than it takes in the answer: its long fields, and the most that the others can be. */
static size_t size_of(const Tccp__VmStatus *item)
{
    enum {
        REST_SIZE_MAX = 720,
        CARD_SIZE_MAX = 160,
        PRIVATE_NETWORK_SIZE_MAX = 192,
        ACTION_SIZE_MAX = 160,
        DISK_NAME_SIZE_MAX = 96,
        DISK_PART_SIZE_MAX = 1536,
        SNAPSHOT_PART_SIZE_MAX = CORE_DETAIL_LENGTH_MAX + 160
    };
    size_t size =
        REST_SIZE_MAX + item->n_cards * CARD_SIZE_MAX + strlen(item->detail) + strlen(item->cause) +
        strlen(item->allow) + strlen(item->network_problem) + strlen(item->boot_condition) +
        strlen(item->run_condition) + item->request.len + item->policy_change.len + item->cpu.len +
        item->launch_policy.len + item->last_words.len + strlen(item->disk_problem) +
        item->n_second_disks * DISK_NAME_SIZE_MAX + item->n_actions * ACTION_SIZE_MAX +
        item->owner_table.len + item->owner_list.len + item->n_owner_names * DISK_NAME_SIZE_MAX +
        item->rescue_image.len + item->signed_labels.len + item->former_owners.len +
        item->share_service.len + strlen(item->share_waiting_node) + strlen(item->share_denial) +
        (*item->private_network ? PRIVATE_NETWORK_SIZE_MAX : 0) + strlen(item->share_denial_detail);

    for (size_t i = 0; item->disk && i <= item->n_second_disks; i++) {
        const Tccp__LastingDisk *disk = i == 0 ? item->disk : item->second_disks[i - 1];

        size +=
            DISK_PART_SIZE_MAX + disk->owner_table.len + disk->n_snapshots * SNAPSHOT_PART_SIZE_MAX;
    }
    return size;
}

/* What the VMs of one answer point to, and how much of each is taken. */
struct vm_parts {
    struct admin_list cards, second_disks;
    struct disk_item disks[VMS_REPLY_DISK_COUNT_MAX];
    struct action_items actions[VMS_REPLY_NAMED_COUNT_MAX];
    char *owner_names[VMS_REPLY_NAMED_COUNT_MAX][OWNER_COUNT_MAX];
    struct bytes policies[VMS_REPLY_NAMED_COUNT_MAX];
    size_t card_count, second_count, disk_count;
};

static void vm_parts_free(struct vm_parts *parts)
{
    admin_list_free(&parts->cards);
    admin_list_free(&parts->second_disks);
    for (size_t i = 0; i < ARRAY_SIZE(parts->policies); i++) {
        bytes_free(&parts->policies[i]);
    }
}
DEFINE_OWN_VALUE(vm_parts, vm_parts_free)

static bool has_room(const struct vm_parts *parts, const struct vm *vm)
{
    return parts->card_count + vm->guest.card_count <= parts->cards.capacity &&
           parts->second_count + vm_data_disk_count(vm) <= parts->second_disks.capacity &&
           parts->disk_count + vm->disk_count <= ARRAY_SIZE(parts->disks);
}

static void fill_disks(struct disk_survey *survey, const struct vm *vm, bool describes,
                       struct vm_parts *parts, Tccp__VmStatus *item)
{
    if (describes) {
        item->disk = admin_disk_describe(survey, &vm->disk, &parts->disks[parts->disk_count++]);
    }
    item->second_disks = (Tccp__LastingDisk **)parts->second_disks.pointers + parts->second_count;
    item->n_second_disks = vm_data_disk_count(vm);
    parts->second_count += item->n_second_disks;
    for (unsigned i = 0; i < item->n_second_disks; i++) {
        const struct disk *disk = vm->disks[1 + i];

        if (describes) {
            item->second_disks[i] =
                admin_disk_describe(survey, disk, &parts->disks[parts->disk_count++]);
        } else {
            admin_disk_name(disk, item->second_disks[i]);
        }
    }
}

static Tccp__Mobility mobility_of(const struct registry *registry, const struct vm *vm,
                                  size_t *tried_count)
{
    const struct node *source = registry_node(registry, vm->owner.node), *node;
    struct placement_demand demand;
    size_t cursor = 0;

    if (vm_has_ended(vm) || !source) {
        return TCCP__MOBILITY__MOBILITY_UNKNOWN;
    }
    if (!vm->policy.may_migrate || vm_runs_rescue(vm)) {
        return TCCP__MOBILITY__MOBILITY_FORBIDDEN;
    }
    /* Any node will do, whereas placement_pick() would look at all nodes for each VM. */
    demand = placement_demand_of(vm, source);
    while ((node = registry_node_next(registry, &cursor))) {
        ++*tried_count;
        if (node != source && placement_objection(registry, node, &demand) == OBJECTION_NONE) {
            return TCCP__MOBILITY__MOBILITY_MOVABLE;
        }
    }
    return TCCP__MOBILITY__MOBILITY_NO_DESTINATION;
}

/* As many as one answer has room for. */
static void add_known(const struct admin_call *call, size_t cursor, Tccp__VmStatus *items,
                      struct vm_parts *parts, Tccp__VmsReply *reply)
{
    const struct registry *registry = admin_registry(call->session->admin);
    const char *word = call->request->vms_list->word;
    const size_t count_max = *word ? VMS_REPLY_NAMED_COUNT_MAX : VMS_REPLY_COUNT_MAX;
    struct disk_survey survey = {.session = call->session};
    const struct vm *vm;
    size_t size = 0, tried_count = 0;

    while ((vm = registry_vm_next(registry, &cursor))) {
        Tccp__VmStatus *item = &items[reply->n_vms];

        if (!is_asked_for(call, vm)) {
            continue;
        }
        if (reply->n_vms == count_max || size > VMS_REPLY_SIZE_MAX ||
            tried_count > VMS_REPLY_TRIED_COUNT_MAX || !has_room(parts, vm)) {
            reply->has_more = true;
            return;
        }
        fill_vm(call->session, item, vm);
        item->launch_key = message_optional_digest(&vm->launch_key);
        /* Released clients compare this field with the key that has signed the request. */
        if (!call->request->vms_list->knows_launch_keys) {
            item->customer = protobuf_data(digest_view(vm_launch_key(vm)));
        }
        if (call->request->vms_list->with_mobility && call->session->caller != CALLER_CUSTOMER) {
            item->mobility = mobility_of(registry, vm, &tried_count);
        }
        if (item->mobility == TCCP__MOBILITY__MOBILITY_MOVABLE && vm_has_share(vm) &&
            !item->share_service_connected) {
            item->mobility = TCCP__MOBILITY__MOBILITY_NO_SHARE_SERVICE;
        }
        if (*word) {
            fill_actions(item, vm, &parts->actions[reply->n_vms]);
            fill_owner_names(registry, item, vm, parts->owner_names[reply->n_vms]);
            item->restart_pending =
                fencing_is_restarting(call->session->admin->reconciler->fencing, vm);
        }
        if (*word && (vm->state != VM_STOPPED || suspension_is_saved(vm))) {
            item->cpu = protobuf_data(vm->cpu.description);
        }
        if (vm_has_setup(vm)) {
            fill_guest(call, &survey, item, vm, parts->cards.pointers + parts->card_count);
        }
        if (item->request.len > 0 && vm->policy_number == 0 &&
            launch_policy_build(&vm->policy, &parts->policies[reply->n_vms]) == STATUS_OK) {
            item->launch_policy = protobuf_data(bytes_view(&parts->policies[reply->n_vms]));
        }
        if (vm_disk_lasts(vm)) {
            fill_disks(&survey, vm, *word != '\0', parts, item);
        }
        parts->card_count += item->n_cards;
        size += size_of(item);
        reply->n_vms++;
    }
}

void admin_vms_list(struct admin_call *call)
{
    const struct admin_session *session = call->session;
    const Tccp__VmsList *request = call->request->vms_list;
    Tccp__VmsReply reply = TCCP__VMS_REPLY__INIT;
    OWN(admin_list) struct admin_list list = {0};
    OWN(vm_parts) struct vm_parts parts = {.card_count = 0};
    struct hex_short unknown_names[VMS_UNKNOWN_COUNT_MAX];
    struct refusal refusal = {0};
    size_t cursor = 0;

    if (request->whole && *request->word == '\0') {
        refusal = refusal_make(REFUSAL_MALFORMED, "all of a VM is shown by its name or id only");
    } else if (!list_go_on(admin_registry(session->admin), protobuf_view(request->after),
                           &cursor)) {
        refusal =
            refusal_make(REFUSAL_STALE_VERSION, "VMs were forgotten meanwhile: list them again");
    }
    if (refusal.code != REFUSAL_NONE) {
        admin_refuse(call, &refusal);
        return;
    }
    if (!admin_list_make(call, VMS_REPLY_COUNT_MAX + VMS_UNKNOWN_COUNT_MAX, sizeof(Tccp__VmStatus),
                         &list) ||
        !admin_list_make(call, VMS_REPLY_CARD_COUNT_MAX, sizeof(struct card_item), &parts.cards) ||
        !admin_list_make(call, VMS_REPLY_SECOND_DISK_COUNT_MAX, sizeof(Tccp__LastingDisk),
                         &parts.second_disks)) {
        return;
    }
    add_known(call, cursor, list.items, &parts, &reply);
    if (!reply.has_more && session->caller != CALLER_CUSTOMER) {
        add_unknown(session, request->word, list.items, unknown_names, &reply);
    }
    reply.vms = (Tccp__VmStatus **)list.pointers;
    admin_answer(call, &reply.base);
}
