#include "web/page_lists.h"

#include "lib/protocol/disk/drive_condition.h"
#include "web/html.h"
#include "web/page_graph.h"

#include "lib/base/character.h"
#include "lib/base/format.h"
#include "lib/base/time_text.h"
#include "lib/client/health/health_text.h"
#include "lib/client/vm/usage_rates.h"
#include "lib/client/vm/vm_state.h"
#include "lib/health/host_trait.h"
#include "lib/protocol/cluster/member_status.h"
#include "lib/protocol/vm/vm_labels.h"

#include <string.h>

const char *tone_class(enum tone tone)
{
    static const char *const names[] = {"bad", "warn", "busy", "good", "idle"};

    return names[tone];
}

static enum tone worse(enum tone one, enum tone other)
{
    return one < other ? one : other;
}

/* --- cells and notes --- */

static void text_cell(struct writer *out, const char *text)
{
    html(out, "<td>%s", *text ? text : "–");
}

void page_age_cell(struct writer *out, const struct web_snapshot *snapshot, uint64_t time_s)
{
    /* The times are the coordinator's, so the age is by its clock too. */
    const uint64_t now = snapshot->status ? snapshot->status->now_s : snapshot->polled_at_s;

    if (time_s == 0) {
        text_cell(out, "");
    } else {
        html(out, "<td><time title='%s'>%s ago</time>", time_show(time_s).text,
             health_age_show(time_s, now).text);
    }
}

static void meter_cell(struct writer *out, uint64_t used, uint64_t total, bool is_bytes)
{
    const size_t percent = used >= total ? 100 : (size_t)(100.0 * (double)used / (double)total);

    if (total == 0) {
        text_cell(out, "");
        return;
    }
    html(out, "<td><label>%s of %s<meter max=100 high=90 value=%zu></meter></label>",
         is_bytes ? size_show_brief(used).text : count_show(used).text,
         is_bytes ? size_show_brief(total).text : count_show(total).text, percent);
}

PRINTF_LIKE(2, 3) static void note_add(struct page_note *note, const char *format, ...)
{
    const size_t used = strlen(note->text);
    char text[sizeof note->text / 2];

    FORMAT_ARGUMENTS(text, sizeof text, format);
    (void)snprintf(note->text + used, sizeof note->text - used, "%s%s", used && *text ? "; " : "",
                   text);
}

/* People paste commands into a shell, so only names that mean nothing to a shell go into them. */
static bool is_plain_word(const char *name)
{
    for (const char *at = name; *at; at++) {
        if (!character_is_alphanumeric((uint8_t)*at) && (at == name || !strchr("._-", *at))) {
            return false;
        }
    }
    return *name != '\0';
}

void page_vm_command(struct page_note *note, const struct web_snapshot *snapshot, const char *words,
                     const Tccp__VmStatus *vm)
{
    const bool is_own = view_equal(protobuf_view(vm->customer), digest_view(&snapshot->caller));

    if (is_plain_word(vm->name) && (is_own || is_plain_word(vm->customer_name))) {
        (void)snprintf(note->command, sizeof note->command, "tccpctl %s %s%s%s", words, vm->name,
                       is_own ? "" : " --owner ", is_own ? "" : vm->customer_name);
    } else {
        (void)snprintf(note->command, sizeof note->command, "tccpctl %s %s", words,
                       hex_short(protobuf_view(vm->vm)).text);
    }
}

/* --- nodes --- */

static size_t nodes_count(const struct web_snapshot *snapshot)
{
    return snapshot->nodes ? snapshot->nodes->n_nodes : PAGE_COUNT_UNKNOWN;
}

static const Tccp__NodeSpace *fullest_space(const Tccp__NodeStatus *node)
{
    const Tccp__NodeSpace *fullest = NULL;

    for (size_t i = 0; i < node->n_space; i++) {
        const Tccp__NodeSpace *space = node->space[i];

        if (!fullest || (double)space->free * (double)fullest->size <
                            (double)fullest->free * (double)space->size) {
            fullest = space;
        }
    }
    return fullest;
}

bool page_node_is_closed(const Tccp__NodeStatus *node)
{
    for (size_t i = 0; i < node->n_traits; i++) {
        if (strcmp(node->traits[i], host_trait_name(TRAIT_HOST_PROFILE)) == 0) {
            return true;
        }
    }
    return false;
}

static struct page_item node_item(const struct web_snapshot *snapshot, size_t index)
{
    const Tccp__NodeStatus *node = snapshot->nodes->nodes[index];
    const Tccp__NodeSpace *space = fullest_space(node);
    const enum wire_node_state verdict = wire_node_state_of(node->verdict);
    struct page_item item = {node->name, node->verdict, TONE_GOOD, .keywords = {node->policy}};

    if (verdict != WIRE_NODE_GOOD) {
        item.tone = verdict == WIRE_NODE_NEVER_SEEN ? TONE_IDLE : TONE_BAD;
    } else if (*node->drive || *node->bond || node->n_unmarked || node->ek_needs_decision ||
               (space && space->low)) {
        item.tone = TONE_WARN;
        item.is_state_good = true;
    } else if (node->cordoned) {
        item.tone = TONE_BUSY;
        item.state = "cordoned";
    }
    return item;
}

static void node_cells(struct writer *out, const struct web_snapshot *snapshot,
                       const struct page_item *item, struct page_note *note)
{
    const Tccp__NodeStatus *node = snapshot->nodes->nodes[item->index];
    const Tccp__NodeSpace *space = fullest_space(node);
    const enum refusal_code reason = refusal_of_name(node->reason);

    if (page_node_is_closed(node)) {
        text_cell(out, "closed");
    } else {
        /* A node without a lease has no current appraisal. */
        text_cell(out, wire_node_state_of(node->state) == WIRE_NODE_LIVE ? "ordinary" : "");
    }
    meter_cell(out, node->memory_taken, node->memory_size, true);
    if (space && space->free <= space->size) {
        meter_cell(out, space->size - space->free, space->size, true);
    } else {
        meter_cell(out, node->disk_taken, node->disk_space, true);
    }
    text_cell(out, node->policy);
    if (item->tone > TONE_WARN) {
        return;
    }
    note_add(note, "%s", reason == REFUSAL_CODE_COUNT ? node->reason : refusal_sentence(reason));
    if (space && space->low) {
        note_add(note, "%s is nearly full", space->directory);
    }
    if (*node->drive) {
        note_add(note, "%s",
                 strcmp(node->drive, drive_condition_name(DRIVE_DEGRADED)) == 0
                     ? "its mirror has only one complete drive"
                     : "its drive has failed");
    }
    if (*node->bond) {
        note_add(note, "a bond has lost a link");
    }
    if (node->n_unmarked) {
        note_add(note, "%s is down, not mounted or not marked", node->unmarked[0]);
    }
    if (node->ek_needs_decision) {
        note_add(note, "its EK certificate ends at %s", time_show(node->ek_not_after_s).text);
    }
    if (is_plain_word(node->name)) {
        (void)snprintf(note->command, sizeof note->command, "tccpctl node %s %s",
                       item->tone == TONE_BAD ? "explain" : "get", node->name);
    }
}

/* --- members --- */

static size_t members_count(const struct web_snapshot *snapshot)
{
    return snapshot->member_count ? snapshot->member_count : PAGE_COUNT_UNKNOWN;
}

static struct page_item member_item(const struct web_snapshot *snapshot, size_t index)
{
    const struct web_member *member = &snapshot->members[index];
    const Tccp__MemberStatus *listed = web_member_listed(snapshot, member);
    const enum wire_contact contact = wire_contact_of(listed ? listed->contact : "");
    struct page_item item = {member->name, "", TONE_WARN, .keywords = {member->address}};

    if (!member->status) {
        item.state = "unreachable";
        item.tone = TONE_BAD;
    } else if (wire_phase_of(member->status->phase) != WIRE_PHASE_RUNNING) {
        item.state = member->status->phase;
    } else if (!*member->status->leader) {
        item.state = "no leader";
    } else if (listed && (contact == WIRE_CONTACT_BEHIND || contact == WIRE_CONTACT_SILENT)) {
        item.state = listed->contact;
    } else {
        const bool is_impaired = listed && listed->reported &&
                                 (listed->disk_low || listed->clock_wrong || !listed->tpm_well);

        item.state = strcmp(member->status->leader, member->name) == 0 ? "leader" : "follower";
        item.tone = is_impaired ? TONE_WARN : TONE_GOOD;
    }
    return item;
}

static void member_cells(struct writer *out, const struct web_snapshot *snapshot,
                         const struct page_item *item, UNUSED struct page_note *note)
{
    const struct web_member *member = &snapshot->members[item->index];

    text_cell(out, member->address);
    text_cell(out, member->status ? member->status->version : "");
}

/* --- VMs --- */

static size_t vms_count(const struct web_snapshot *snapshot)
{
    return snapshot->vms ? snapshot->vms->n_vms : PAGE_COUNT_UNKNOWN;
}

static enum tone verdict_tone(enum health_verdict verdict, bool is_stale)
{
    static const enum tone tones[VERDICT_COUNT] = {
        [VERDICT_NONE] = TONE_IDLE,
        [VERDICT_HEALTHY] = TONE_GOOD,
        [VERDICT_UNKNOWN] = TONE_WARN,
        [VERDICT_UNHEALTHY] = TONE_BAD,
    };

    return is_stale ? TONE_IDLE : tones[verdict];
}

static enum tone health_tone(const Tccp__VmStatus *vm)
{
    return verdict_tone(wire_verdict_of(vm->health), vm->health_stale);
}

enum tone page_condition_tone(const char *condition)
{
    if (!*condition) {
        return TONE_IDLE;
    }
    switch (wire_disk_condition_of(condition)) {
    case WIRE_DISK_WAITS_FOR_NODE:
    case WIRE_DISK_NODE_GONE:
    case WIRE_DISK_WAITS_FOR_DISK:
    case WIRE_DISK_REFUSED:
        return TONE_BAD;
    case WIRE_DISK_SNAPSHOT_FAILED:
    case WIRE_DISK_OTHER:
        return TONE_WARN;
    case WIRE_DISK_ATTACHING:
    case WIRE_DISK_DETACHING:
    case WIRE_DISK_GROWING:
    case WIRE_DISK_ERASING:
    case WIRE_DISK_MOVING:
    case WIRE_DISK_RESTORING:
    case WIRE_DISK_TAKING_SNAPSHOT:
        break;
    }
    return TONE_BUSY;
}

enum tone page_vm_state_tone(const Tccp__VmStatus *vm)
{
    switch (wire_vm_state_of(vm->state)) {
    case WIRE_VM_RUNNING:
        return vm->stop_pending || vm->reboot_pending ? TONE_BUSY : TONE_GOOD;
    case WIRE_VM_LAUNCHING:
    case WIRE_VM_MIGRATING:
    case WIRE_VM_RESUMING:
        return TONE_BUSY;
    case WIRE_VM_STOPPED:
    case WIRE_VM_DELETED:
        return TONE_IDLE;
    case WIRE_VM_LOST:
        return TONE_BAD;
    case WIRE_VM_PAUSED:
    case WIRE_VM_OTHER:
        break;
    }
    return TONE_WARN;
}

const char *page_vm_address(const Tccp__VmStatus *vm)
{
    if (vm->n_cards == 0) {
        return "";
    }
    return *vm->cards[0]->address ? vm->cards[0]->address : vm->cards[0]->address6;
}

struct hex_digest page_vm_id(const Tccp__VmStatus *vm)
{
    struct digest id;

    if (digest_of_view(protobuf_view(vm->vm), &id) != STATUS_OK) {
        id = (struct digest){{0}};
    }
    return hex_digest(&id);
}

enum tone page_protection_tone(const struct vm_protection *protection)
{
    if (vm_protection_is_protected(protection)) {
        return TONE_GOOD;
    }
    if (protection->level == PROTECTION_UNVERIFIED) {
        return TONE_IDLE;
    }
    return protection->level == PROTECTION_FAILED ? TONE_BAD : TONE_WARN;
}

enum tone page_vm_tone(const Tccp__VmStatus *vm)
{
    const enum tone tone = worse(page_vm_state_tone(vm), page_condition_tone(vm->disk_condition));

    if (vm->panicked_at_s || health_tone(vm) == TONE_BAD) {
        return TONE_BAD;
    }
    if (*vm->network_problem || *vm->boot_condition || wire_run_is_in_doubt(vm)) {
        return worse(tone, TONE_WARN);
    }
    return tone;
}

static struct page_item vm_item(const struct web_snapshot *snapshot, size_t index)
{
    const Tccp__VmStatus *vm = snapshot->vms->vms[index];
    const struct vm_protection protection = web_verification_at(snapshot, index).protection;

    return (struct page_item){
        .name = vm_is_in(vm, WIRE_VM_DELETED) ? NULL : vm->name,
        .state = vm_state_word(vm),
        .is_state_good = page_vm_state_tone(vm) == TONE_GOOD,
        .tone = protection.level == PROTECTION_FAILED ? TONE_BAD : page_vm_tone(vm),
        .keywords = {vm->customer_name, page_vm_address(vm), vm->health,
                     snapshot->is_staff ? vm->node : vm_protection_word(&protection)},
        .vm = vm,
    };
}

void page_vm_note(const Tccp__VmStatus *vm, struct page_note *note)
{
    note_add(note, "%s", vm->detail);
    note_add(note, "%s", vm->network_problem);
    if (vm->panicked_at_s) {
        note_add(note, "its kernel has panicked");
    }
    if (*vm->boot_condition) {
        note_add(note, "it does not seem to boot (%s)", vm->boot_condition);
    }
    if (*vm->disk_condition) {
        note_add(note, "disk: %s", vm->disk_condition);
    }
    if (health_tone(vm) == TONE_BAD) {
        note_add(note, "%s is unhealthy", vm->health_property);
    }
}

bool page_vm_labels_write(struct writer *out, const Tccp__VmStatus *vm)
{
    struct signed_labels document;

    if (signed_labels_parse(protobuf_view(vm->signed_labels), &document, NULL) != STATUS_OK ||
        document.labels.count == 0) {
        return false;
    }
    for (unsigned i = 0; i < document.labels.count; i++) {
        html(out, "%s<bdi>%s=%s</bdi>", i > 0 ? ", " : "", document.labels.items[i].key,
             document.labels.items[i].value);
    }
    return true;
}

static void vm_cells(struct writer *out, const struct web_snapshot *snapshot,
                     const struct page_item *item, struct page_note *note)
{
    const Tccp__VmStatus *vm = snapshot->vms->vms[item->index];
    const struct vm_verification verification = web_verification_at(snapshot, item->index);

    if (snapshot->is_staff) {
        text_cell(out, vm->node);
    } else {
        html(out, "<td><span class='state %s'>%s</span>",
             tone_class(page_protection_tone(&verification.protection)),
             vm_protection_word(&verification.protection));
    }
    text_cell(out, page_vm_address(vm));
    text_cell(out, vm->customer_name);
    html(out, "<td>%zu vCPU, %s", (size_t)vm->vcpu_count, size_show_brief(vm->memory_size).text);
    if (*vm->health) {
        html(out, "<td><span class='state %s'>%s</span>", tone_class(health_tone(vm)),
             vm->health_stale ? "stale" : vm->health);
    } else {
        text_cell(out, "");
    }
    page_age_cell(out, snapshot, vm->changed_at_s);
    if (!snapshot->is_staff) {
        html(out, "<td>");
        if (verification.has_bad_labels || !page_vm_labels_write(out, vm)) {
            html(out, "%s", verification.has_bad_labels ? "not authentic" : "–");
        }
    }
    if (item->tone <= TONE_WARN) {
        page_vm_note(vm, note);
        page_vm_command(note, snapshot, "vm get", vm);
    }
}

/* --- what a customer's running VMs use --- */

static size_t usages_count(const struct web_snapshot *snapshot)
{
    return snapshot->usages ? snapshot->usage_count : PAGE_COUNT_UNKNOWN;
}

static struct page_item usage_item(const struct web_snapshot *snapshot, size_t index)
{
    const struct web_usage *usage = &snapshot->usages[index];

    if (*usage->failure) {
        return (struct page_item){usage->vm->name, "no data", .tone = TONE_IDLE};
    }
    return (struct page_item){usage->vm->name, vm_state_word(usage->vm), .tone = TONE_GOOD};
}

static void usage_cells(struct writer *out, const struct web_snapshot *snapshot,
                        const struct page_item *item, struct page_note *note)
{
    const struct web_usage *usage = &snapshot->usages[item->index];

    if (*usage->failure) {
        html(out, "<td colspan=4>");
        note_add(note, "%s", usage->failure);
        page_vm_command(note, snapshot, "vm stats", usage->vm);
        return;
    }
    for (enum page_graph graph = 0; graph < GRAPH_COUNT; graph++) {
        page_graph_write(out, &usage->content, graph);
    }
    text_cell(out, usage_time_show(usage_period_s(&usage->content)).text);
}

/* --- disks: the boot disk of each VM, followed by the data disks --- */

static size_t disks_count(const struct web_snapshot *snapshot)
{
    return vms_count(snapshot) + (snapshot->vms && snapshot->disks ? snapshot->disks->n_disks : 0);
}

struct disk_row {
    const char *name, *kind, *vm, *owner, *condition, *problem;
    uint64_t size;
};

static struct disk_row disk_row_at(const struct web_snapshot *snapshot, size_t index)
{
    const Tccp__LastingDisk *disk;

    if (index < snapshot->vms->n_vms) {
        const Tccp__VmStatus *vm = snapshot->vms->vms[index];

        return (struct disk_row){
            .name = vm->disk_lasts && !vm_is_in(vm, WIRE_VM_DELETED) ? vm->name : NULL,
            .kind = "boot",
            .vm = vm->name,
            .owner = vm->customer_name,
            .condition = *vm->disk_name ? "" : vm->disk_condition,
            .problem = vm->disk_problem,
            .size = vm->disk_size,
        };
    }
    disk = snapshot->disks->disks[index - snapshot->vms->n_vms];
    return (struct disk_row){
        .name = disk->removed ? NULL : disk->name,
        .kind = "data",
        .vm = disk->vm_name,
        .owner = disk->customer_name,
        .condition = disk->condition,
        .problem = disk->problem,
        .size = disk->size,
    };
}

static struct page_item disk_item(const struct web_snapshot *snapshot, size_t index)
{
    const struct disk_row disk = disk_row_at(snapshot, index);
    struct page_item item = {disk.name, disk.condition, page_condition_tone(disk.condition),
                             .keywords = {disk.kind, disk.vm, disk.owner}};

    if (!*disk.condition) {
        item.state = *disk.vm ? "attached" : "detached";
        item.tone = *disk.vm ? TONE_GOOD : TONE_IDLE;
    }
    return item;
}

static void disk_cells(struct writer *out, const struct web_snapshot *snapshot,
                       const struct page_item *item, struct page_note *note)
{
    const struct disk_row disk = disk_row_at(snapshot, item->index);

    text_cell(out, disk.size ? size_show_brief(disk.size).text : "");
    text_cell(out, disk.kind);
    text_cell(out, disk.vm);
    text_cell(out, disk.owner);
    if (item->tone <= TONE_WARN) {
        note_add(note, "%s", disk.problem);
    }
}

/* --- health: staff see the coordinator's verdicts, and customers their verified reports --- */

static struct page_item verdict_item(const struct web_snapshot *snapshot, size_t index)
{
    const Tccp__VmStatus *vm = snapshot->vms->vms[index];

    return (struct page_item){*vm->health ? vm->name : NULL,
                              vm->health_stale ? "stale" : vm->health, health_tone(vm),
                              .keywords = {vm->health_property, vm->customer_name}};
}

static void verdict_cells(struct writer *out, const struct web_snapshot *snapshot,
                          const struct page_item *item, struct page_note *note)
{
    const Tccp__VmStatus *vm = snapshot->vms->vms[item->index];

    text_cell(out, vm->health_property);
    page_age_cell(out, snapshot, vm->health_at_s);
    if (*vm->health_response) {
        note_add(note, "the response of its policy: %s", vm->health_response);
    }
}

static size_t reports_count(const struct web_snapshot *snapshot)
{
    return snapshot->reports ? snapshot->report_count : PAGE_COUNT_UNKNOWN;
}

struct page_item page_report_item(const struct web_report *report)
{
    const enum health_verdict verdict = report->content.verdict;

    if (*report->failure) {
        return (struct page_item){report->vm->name, "not verified", .tone = TONE_BAD};
    }
    return (struct page_item){
        report->vm->name, report->is_stale ? "stale" : health_verdict_name(verdict),
        verdict_tone(verdict, report->is_stale), .keywords = {report->content.property}};
}

static struct page_item report_item(const struct web_snapshot *snapshot, size_t index)
{
    return page_report_item(&snapshot->reports[index]);
}

static void report_cells(struct writer *out, const struct web_snapshot *snapshot,
                         const struct page_item *item, struct page_note *note)
{
    const struct web_report *report = &snapshot->reports[item->index];

    text_cell(out, report->content.property);
    page_age_cell(out, snapshot, report->content.time_s);
    if (item->tone <= TONE_WARN) {
        note_add(note, "%s", *report->failure ? report->failure : report->content.findings.text);
        page_vm_command(note, snapshot, "vm health", report->vm);
    }
}

/* --- events, the newest first --- */

static size_t events_count(const struct web_snapshot *snapshot)
{
    return snapshot->events ? snapshot->events->n_events : PAGE_COUNT_UNKNOWN;
}

static const Tccp__Event *event_at(const struct web_snapshot *snapshot, size_t index)
{
    return snapshot->events->events[snapshot->events->n_events - 1 - index];
}

static struct page_item event_item(const struct web_snapshot *snapshot, size_t index)
{
    const Tccp__Event *event = event_at(snapshot, index);

    return (struct page_item){
        .name = *event->subject ? event->subject : event->subject_type,
        .state = event->text,
        .tone = event->warning ? TONE_WARN : TONE_IDLE,
        .keywords = {event->kind, event->actor, snapshot->is_staff ? event->node : NULL},
    };
}

static void event_cells(struct writer *out, const struct web_snapshot *snapshot,
                        const struct page_item *item, UNUSED struct page_note *note)
{
    const Tccp__Event *event = event_at(snapshot, item->index);

    page_age_cell(out, snapshot, event->time_s);
    text_cell(out, event->actor);
    if (snapshot->is_staff) {
        text_cell(out, event->node);
    }
}

/* --- networks --- */

static size_t networks_count(const struct web_snapshot *snapshot)
{
    return snapshot->networks ? snapshot->networks->n_networks : PAGE_COUNT_UNKNOWN;
}

static struct page_item network_item(const struct web_snapshot *snapshot, size_t index)
{
    const Tccp__NetworkStatus *network = snapshot->networks->networks[index];

    if (!network->settings || !network->use) {
        return (struct page_item){0};
    }
    if (network->use->node_count == 0 || network->use->cards_free == 0) {
        return (struct page_item){network->settings->name,
                                  network->use->node_count ? "full" : "no node", .tone = TONE_WARN};
    }
    return (struct page_item){network->settings->name, "available", .tone = TONE_GOOD};
}

static void network_cells(struct writer *out, const struct web_snapshot *snapshot,
                          const struct page_item *item, UNUSED struct page_note *note)
{
    const Tccp__NetworkUse *use = snapshot->networks->networks[item->index]->use;

    meter_cell(out, use->cards_used, (uint64_t)use->cards_used + use->cards_free, false);
    text_cell(out, count_show(use->node_count).text);
}

/* --- a customer's quota --- */

static size_t bounds_count(const struct web_snapshot *snapshot)
{
    if (!snapshot->quotas || snapshot->is_staff) {
        return PAGE_COUNT_UNKNOWN;
    }
    return snapshot->quotas->n_quotas ? snapshot->quotas->quotas[0]->n_bounds : 0;
}

static struct page_item bound_item(const struct web_snapshot *snapshot, size_t index)
{
    const Tccp__QuotaBound *bound = snapshot->quotas->quotas[0]->bounds[index];
    const bool is_used_up = bound->used >= bound->limit;

    return (struct page_item){bound->limited ? bound->name : NULL,
                              is_used_up ? "used up" : "available",
                              .tone = is_used_up ? TONE_WARN : TONE_GOOD};
}

static void bound_cells(struct writer *out, const struct web_snapshot *snapshot,
                        const struct page_item *item, UNUSED struct page_note *note)
{
    const Tccp__QuotaBound *bound = snapshot->quotas->quotas[0]->bounds[item->index];

    meter_cell(out, bound->used, bound->limit,
               strcmp(bound->name, "memory") == 0 || strcmp(bound->name, "disk") == 0);
}

/* --- the lists --- */

_Static_assert(WEB_VERIFIED_VM_COUNT_MAX == 20, "the remarks below name this number");

/* clang-format off */
static const struct page_list lists[] = {
    {"nodes", "Nodes", FOR_STAFF, {"Name", "Verdict", "Host", "Memory", "Disk", "Policy"},
     .if_empty = "The manifest names no nodes.",
     .overview_count = 6, .count = nodes_count, .item = node_item, .cells = node_cells},
    {"members", "Members", FOR_STAFF, {"Name", "State", "Address", "Version"},
     .if_empty = "No members are known.",
     .overview_count = 9, .count = members_count, .item = member_item, .cells = member_cells},
    {"vms", "VMs", FOR_STAFF,
     {"Name", "State", "Node", "Address", "Owner", "Size", "Health", "Changed"},
     .if_empty = "No customer has a VM.",
     .overview_count = 10, .count = vms_count, .item = vm_item, .cells = vm_cells},
    {"vms", "VMs", FOR_CUSTOMERS,
     {"Name", "State", "Protection", "Address", "Owner", "Size", "Health", "Changed", "Labels"},
     .if_empty = "You have no VMs. Launch one with `tccpctl vm launch IMAGE --name NAME`",
     .overview_count = 10, .count = vms_count, .item = vm_item, .cells = vm_cells},
    {"usage", "Usage", FOR_CUSTOMERS, {"VM", "State", "CPU", "Disk", "Network", "Period"},
     .if_empty = "None of your VMs is running.",
     .remark = "Up to an hour, for up to 20 running VMs. The data is encrypted between each node "
               "and this machine.",
     .overview_count = 4, .count = usages_count, .item = usage_item, .cells = usage_cells},
    {"disks", "Disks", FOR_ALL, {"Name", "State", "Size", "Kind", "VM", "Owner"},
     .if_empty = "There are no persistent disks.",
     .overview_count = 6, .count = disks_count, .item = disk_item, .cells = disk_cells},
    {"health", "Health", FOR_STAFF, {"VM", "Verdict", "Property", "Checked"},
     .if_empty = "There are no verdicts. Only a VM's owner can ask for a health check.",
     .overview_count = 6, .count = vms_count, .item = verdict_item, .cells = verdict_cells},
    {"health", "Health", FOR_CUSTOMERS, {"VM", "Verdict", "Property", "Checked"},
     .if_empty = "There are no reports. Ask for one with `tccpctl vm attest NAME`",
     .remark = "Signatures are verified on this machine, for up to 20 VMs, the worst first.",
     .overview_count = 6, .count = reports_count, .item = report_item, .cells = report_cells},
    {"events", "Events", FOR_STAFF, {"Subject", "Event", "When", "By", "Node"},
     .if_empty = "The leader remembers no recent events.", .keeps_order = true,
     .overview_count = 8, .count = events_count, .item = event_item, .cells = event_cells},
    {"events", "Events", FOR_CUSTOMERS, {"Subject", "Event", "When", "By"},
     .if_empty = "The leader remembers no recent events.", .keeps_order = true,
     .overview_count = 8, .count = events_count, .item = event_item, .cells = event_cells},
    {"networks", "Networks", FOR_STAFF, {"Name", "State", "NICs", "Nodes"},
     .if_empty = "There are no networks. See `tccpctl help network add`",
     .overview_count = 6, .count = networks_count, .item = network_item, .cells = network_cells},
    {"quota", "Quota", FOR_CUSTOMERS, {"Resource", "State", "Used"},
     .if_empty = "No limits apply to you.",
     .overview_count = 6, .count = bounds_count, .item = bound_item, .cells = bound_cells},
};
/* clang-format on */

const struct page_list *page_list_at(const struct web_snapshot *snapshot, size_t index)
{
    /* Until a member has answered, it is not even known whose page this is. */
    if (!snapshot->is_staff && !snapshot->status) {
        return NULL;
    }
    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        if ((lists[i].audience & (snapshot->is_staff ? FOR_STAFF : FOR_CUSTOMERS)) &&
            index-- == 0) {
            return &lists[i];
        }
    }
    return NULL;
}
