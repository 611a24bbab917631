#include "web/page_vm.h"

#include "web/html.h"
#include "web/page_chain.h"
#include "web/page_graph.h"
#include "web/page_lists.h"

#include "lib/client/vm/listed_disk.h"
#include "lib/client/vm/usage_rates.h"
#include "lib/client/vm/vm_private.h"
#include "lib/client/vm/vm_state.h"

enum { DISK_COUNT_MAX = 32, BACKUP_COUNT_MAX = 5 };

/* Leaves the header open, so that the caller can add a mark. */
static void section_begin(struct writer *out, const char *id, const char *title)
{
    html(out, "\n<section id=%s><header><h2>%s</h2>", id, title);
}

static void command_write(struct writer *out, const struct web_snapshot *snapshot,
                          const char *words, const Tccp__VmStatus *vm)
{
    struct page_note note;

    page_vm_command(&note, snapshot, words, vm);
    html(out, " <code>%s</code>", note.command);
}

/* --- who can read it --- */

static void title_write(struct writer *out, const struct web_snapshot *snapshot,
                        const Tccp__VmStatus *vm, bool shows_labels)
{
    html(out,
         "<div id=title><h2><bdi>%s</bdi></h2><span class='state %s'>%s</span>"
         "<span>%zu vCPU, %s</span><span>Owner <bdi>%s</bdi></span>",
         vm->name, tone_class(page_vm_state_tone(vm)), vm_state_word(vm), (size_t)vm->vcpu_count,
         size_show_brief(vm->memory_size).text, *vm->customer_name ? vm->customer_name : "unknown");
    if (*page_vm_address(vm)) {
        html(out, "<span>%s</span>", page_vm_address(vm));
    }
    if (*vm->private_network) {
        html(out, "<span>Private <bdi>%s</bdi></span>", vm_private_text(vm).text);
    }
    if (snapshot->is_staff && *vm->node) {
        html(out, "<span>Node <bdi>%s</bdi></span>", vm->node);
    }
    if (shows_labels && !snapshot->is_staff) {
        html(out, "<span>");
        (void)page_vm_labels_write(out, vm);
        html(out, "</span>");
    }
    html(out, "</div>");
}

static void protection_write(struct writer *out, const struct web_snapshot *snapshot,
                             const struct web_detail *detail)
{
    const struct vm_protection *protection = &detail->verification.protection;
    const bool has_failed =
        detail->manifest.outcome == OUTCOME_FAILED || detail->audit.outcome == OUTCOME_FAILED;
    struct page_note note = {"", ""};

    html(out, "\n<section id=protection class=%s><h2>%s%s</h2>",
         tone_class(has_failed ? TONE_BAD : page_protection_tone(protection)),
         has_failed ? "A check below has FAILED, so do not rely on this: " : "",
         vm_protection_sentence(protection, detail->vm->name).text);
    page_chain_write(out, detail);
    if (detail->proof.outcome == OUTCOME_HELD && detail->report.rollback_suspected_s != 0) {
        html(out, "<p class=warn>It may have lost changes and disk writes around %s.",
             time_show_brief(detail->report.rollback_suspected_s).text);
    }
    if (page_vm_tone(detail->vm) <= TONE_WARN) {
        page_vm_note(detail->vm, &note);
        html(out, "<p class=warn>The coordinator reports trouble: <bdi>%s</bdi>", note.text);
        command_write(out, snapshot, "vm get", detail->vm);
    }
    html(out, "</section>");
}

/* --- the releases of its key --- */

static const char *release_reason(const char *kind)
{
    static const char *const reasons[][2] = {
        {"launch-authorized", "Launch"},           {"restart-authorized", "Start"},
        {"migration-authorized", "Migration"},     {"key-reissued", "Sent again"},
        {"vm-readopted", "Node registered again"}, {"ownership-reverted", "Migration undone"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(reasons); i++) {
        if (strcmp(kind, reasons[i][0]) == 0) {
            return reasons[i][1];
        }
    }
    return kind;
}

static bool releases_are_complete(const struct key_releases *releases)
{
    return releases->verified_count == releases->signed_count && releases->pruned_at_s == 0 &&
           !releases->has_gap && !releases->begins_late && !releases->doubts.was_recovered &&
           !releases->doubts.suspects_rollback;
}

static void doubts_write(struct writer *out, const struct key_releases *releases)
{
    html(out, "<p class=warn>The log shows %s of the %s releases that the coordinator has counted.",
         count_show(releases->verified_count).text, count_show(releases->signed_count).text);
    if (releases->pruned_at_s != 0) {
        html(out, " An operator pruned older entries at %s.",
             time_show_brief(releases->pruned_at_s).text);
    } else if (releases->begins_late) {
        html(out, " Earlier versions of TCCP did not store the oldest entries.");
    }
    if (releases->has_gap) {
        html(out, " Entries are missing, and no pruning explains that.");
    }
    if (releases->doubts.was_recovered || releases->doubts.suspects_rollback) {
        html(out, " The coordinator %s, so releases before that may be neither listed nor counted.",
             releases->doubts.was_recovered ? "was recovered" : "may have been rolled back");
    }
}

static void release_rows_write(struct writer *out, const struct key_releases *releases)
{
    html(out, "<div class=scroll><table><thead><tr><th>Reason<th>To node<th>When<th>Entry");
    for (size_t i = releases->count; i > 0; i--) {
        const struct key_release *release = &releases->items[i - 1];

        /* The chain shows the same number of digits. */
        html(out, "\n<tbody><tr><th scope=row>%s<td><samp title='%s'>%s</samp><td>%s<td>%s",
             release_reason(release->kind), release->node,
             *release->node ? phrase_of("%.16s", release->node).text : "not recorded",
             time_show_brief(release->time_s).text, count_show(release->index).text);
    }
    html(out, "</table></div>");
}

static void releases_write(struct writer *out, const struct web_snapshot *snapshot,
                           const struct web_detail *detail)
{
    const struct key_releases *releases = &detail->releases;

    section_begin(out, "releases", "Releases of its key");
    if (detail->audit.outcome != OUTCOME_HELD) {
        const bool has_failed = detail->audit.outcome == OUTCOME_FAILED;

        html(out, "<span class='state %s'>%s</span></header><p class=reason>%s",
             has_failed ? "bad" : "idle", has_failed ? "✕ Failed" : "– Not verified",
             detail->audit.reason);
    } else if (releases_are_complete(releases)) {
        html(out, "<span class='state good'>✓ Verified and complete</span></header>");
        release_rows_write(out, releases);
    } else {
        html(out, "<span class='state warn'>! May be incomplete</span></header>");
        release_rows_write(out, releases);
        doubts_write(out, releases);
    }
    html(out, "<footer><span>");
    if (detail->audit.outcome == OUTCOME_HELD && releases->count < releases->verified_count) {
        html(out, "The newest %zu of %s. ", releases->count,
             count_show(releases->verified_count).text);
    }
    html(out, "From the coordinator’s signed log.</span>");
    command_write(out, snapshot, "audit verify", detail->vm);
    html(out, "</footer></section>");
}

/* --- health, disks, backups and usage --- */

static void health_write(struct writer *out, const struct web_snapshot *snapshot,
                         const struct web_detail *detail)
{
    section_begin(out, "health", "Health");
    if (detail->health.outcome != OUTCOME_HELD) {
        html(out, "</header><p class=reason>%s", detail->health.reason);
    } else if (detail->report_count == 0) {
        html(out, "</header><p>There is no report on a current run.");
        if (vm_is_in(detail->vm, WIRE_VM_RUNNING)) {
            command_write(out, snapshot, "vm attest", detail->vm);
        }
    } else if (*detail->reports[0].failure) {
        html(out, "<span class='state bad'>✕ Not verified</span></header><p class=reason>%s",
             detail->reports[0].failure);
    } else {
        html(out, "<span class='state good'>✓ Signatures verified</span></header><div class=scroll>"
                  "<table><thead><tr><th>Property<th>Verdict<th>Checked");
        for (size_t i = 0; i < detail->report_count; i++) {
            const struct web_report *report = &detail->reports[i];
            const struct page_item item = page_report_item(report);

            html(out, "\n<tbody><tr><th scope=row>%s<td><span class='state %s'>%s</span> %s",
                 report->content.property, tone_class(item.tone), item.state,
                 item.tone <= TONE_WARN ? report->content.findings.text : "");
            page_age_cell(out, snapshot, report->content.time_s);
        }
        html(out, "</table></div>");
    }
    html(out, "</section>");
}

static void disks_write(struct writer *out, const Tccp__VmStatus *vm)
{
    section_begin(out, "disks", "Disks");
    html(out,
         "</header><div class=scroll><table><thead><tr><th>Name<th>State<th>Size<th>Snapshots");
    for (size_t i = 0; i < listed_disk_count(vm) && i < DISK_COUNT_MAX; i++) {
        const struct listed_disk disk = listed_disk_at(vm, i);
        const char *kind = i != LISTED_BOOT_DISK || vm->disk_lasts ? "persistent" : "ephemeral";

        html(out, "\n<tbody><tr><th scope=row>%s<td><span class='state %s'>%s</span><td>%s<td>%zu",
             i == LISTED_BOOT_DISK ? "Boot disk" : disk.name,
             tone_class(page_condition_tone(disk.condition)),
             *disk.condition ? disk.condition : kind,
             disk.size ? size_show_brief(disk.size).text : "–", disk.status->n_snapshots);
    }
    html(out, "</table></div></section>");
}

static void backups_write(struct writer *out, const struct web_snapshot *snapshot,
                          const struct web_detail *detail)
{
    const Tccp__VmBackups *backups = detail->backups;

    section_begin(out, "backups", "Backups");
    if (detail->backup.outcome != OUTCOME_HELD) {
        html(out, "</header><p class=reason>%s</section>", detail->backup.reason);
        return;
    }
    html(out, "<span class=count>%zu</span>", backups->n_kept);
    if (backups->overdue) {
        html(out, "<span class='state warn'>overdue</span>");
    }
    html(out, "</header>");
    if (backups->n_kept > 0) {
        html(out, "<div class=scroll><table><thead><tr><th>Made<th>Kind<th>Size");
        for (size_t i = 0; i < backups->n_kept && i < BACKUP_COUNT_MAX; i++) {
            const Tccp__VmBackupEntry *entry = backups->kept[backups->n_kept - 1 - i];

            html(out, "\n<tbody><tr><th scope=row>%s<td>%s<td>%s",
                 time_show_brief(entry->taken_at_s ?: entry->time_s).text,
                 entry->is_full ? "full" : "incremental", size_show_brief(entry->stored_size).text);
        }
        html(out, "</table></div>");
    }
    if (*backups->failure) {
        html(out, "<p class=warn>The last attempt failed: <bdi>%s</bdi>", backups->failure);
    } else if (*backups->problem_detail) {
        html(out, "<p class=warn>They need attention: <bdi>%s</bdi>", backups->problem_detail);
    }
    if (backups->due_s != 0) {
        html(out, "<p>The next one is due at %s.", time_show_brief(backups->due_s).text);
    } else {
        html(out, "<p>None is scheduled. <code>tccpctl help vm backup schedule</code>");
    }
    if (backups->n_kept > BACKUP_COUNT_MAX) {
        command_write(out, snapshot, "vm backup list", detail->vm);
    }
    html(out, "</section>");
}

static void usage_write(struct writer *out, const struct web_detail *detail)
{
    section_begin(out, "usage", "Usage");
    if (detail->usage_count == 0) {
        html(out, "</header><p>The VM is not running.");
    } else if (*detail->usage->failure) {
        html(out, "</header><p class=reason>%s", detail->usage->failure);
    } else {
        html(out,
             "<span class=count>last %s</span></header><table><thead><tr><th>CPU<th>Disk"
             "<th>Network<tbody><tr>",
             usage_time_show(usage_period_s(&detail->usage->content)).text);
        for (enum page_graph graph = 0; graph < GRAPH_COUNT; graph++) {
            page_graph_write(out, &detail->usage->content, graph);
        }
        html(out, "</table>");
    }
    html(out, "</section>");
}

static void notice_write(struct writer *out, enum tone tone, const char *title, const char *reason)
{
    html(out, "<section id=protection class=%s><h2>%s</h2><p class=reason>%s</section>\n",
         tone_class(tone), title, reason);
}

void page_vm_write(struct writer *out, const struct web_snapshot *snapshot,
                   const Tccp__VmStatus *listed, const struct web_detail *detail)
{
    if (!listed && snapshot->vms) {
        notice_write(out, TONE_IDLE, "There is no such VM", "It may have been deleted.");
        return;
    }
    if (!listed) {
        notice_write(out, TONE_IDLE, "Waiting for the coordinator",
                     snapshot->failure ? snapshot->failure : "It has not listed the VMs yet.");
        return;
    }
    if (!detail || detail->session.outcome != OUTCOME_HELD) {
        title_write(out, snapshot, listed, false);
        notice_write(out, detail ? TONE_BAD : TONE_BUSY,
                     detail ? "Nothing could be verified" : "Verifying",
                     detail ? detail->session.reason : "This page reloads by itself.");
        return;
    }
    title_write(out, snapshot, detail->vm, !detail->verification.has_bad_labels);
    protection_write(out, snapshot, detail);
    releases_write(out, snapshot, detail);
    if (snapshot->is_staff) {
        disks_write(out, detail->vm);
    } else {
        health_write(out, snapshot, detail);
        disks_write(out, detail->vm);
        backups_write(out, snapshot, detail);
        usage_write(out, detail);
    }
    html(out, "\n<p>What is marked as verified was checked by tccp-web. The VM’s state, disks and "
              "backups are the coordinator’s word.\n");
}
