#include "web/page.h"

#include "web/html.h"
#include "web/page_problems.h"
#include "web/page_table.h"
#include "web/page_vm.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/perimeter/root.h"
#include "lib/protocol/cluster/problems.h"

#include <stdio.h>
#include <string.h>

enum { REFRESH_S = 10, HOUR_S = 3600, DAY_S = 86400, DATE_LENGTH = sizeof "2026-01-02" - 1 };

struct page_policy page_policy_make(void)
{
    const struct digest digest = sha256(view_string(page_style));
    char hash[BASE64_SIZE(SHA256_SIZE)];
    struct page_policy policy;

    base64_encode(digest_view(&digest), hash);
    (void)snprintf(policy.text, sizeof policy.text,
                   "default-src 'none'; style-src 'sha256-%s'; form-action 'self'; "
                   "base-uri 'none'; frame-ancestors 'none'",
                   hash);
    return policy;
}

/* --- the key figures --- */

/* The caller continues with the figure's caption. */
static void figure_begin(struct writer *out, const char *title, enum tone tone, uint64_t number,
                         uint64_t total)
{
    html(out, "\n<li class=%s>%s<b>%s <small>of %s</small></b>", tone_class(tone), title,
         count_show(number).text, count_show(total).text);
}

static void expiry_write(struct writer *out, const char *title, uint64_t end_s, uint64_t now_s)
{
    struct time_shown date = time_show(end_s);
    const uint64_t left_s = end_s - now_s;
    const bool is_days = left_s / DAY_S >= 2;

    date.text[DATE_LENGTH] = '\0';
    if (end_s > now_s) {
        html(out, "\n<li class=%s>%s<b>%s <small>%s left</small></b>until %s",
             tone_class(left_s < DOCUMENT_ENDS_SOON_S ? TONE_WARN : TONE_GOOD), title,
             count_show(left_s / (is_days ? DAY_S : HOUR_S)).text, is_days ? "days" : "h",
             date.text);
    } else if (end_s != 0) {
        html(out, "\n<li class=bad>%s<b>expired</b>on %s", title, date.text);
    }
}

static void hosts_write(struct writer *out, const struct web_snapshot *snapshot)
{
    const Tccp__StatusReply *status = snapshot->status;
    const struct quorum quorum = quorum_of(snapshot->membership);

    figure_begin(out, "Members up", quorum.answering < quorum.voters ? TONE_WARN : TONE_GOOD,
                 quorum.answering, quorum.voters);
    html(out, "%s may fail", quorum.tolerance ? count_show(quorum.tolerance).text : "none");
    figure_begin(out, "Nodes attested",
                 status->nodes_untrusted || status->nodes_expired ? TONE_WARN : TONE_GOOD,
                 status->nodes_live,
                 (uint64_t)status->nodes_live + status->nodes_other + status->nodes_untrusted);
    html(out, "%s not trusted", count_show(status->nodes_untrusted).text);
}

static void memory_write(struct writer *out, const Tccp__NodesReply *nodes)
{
    uint64_t total = 0, used = 0;

    for (size_t i = 0; i < nodes->n_nodes; i++) {
        if (nodes->nodes[i]->lease_left_ms > 0) {
            total += nodes->nodes[i]->memory_size;
            used += nodes->nodes[i]->memory_taken;
        }
    }
    html(out, "\n<li>Memory in use<b>%s <small>of %s</small></b>on attested nodes",
         size_show_brief(used).text, size_show_brief(total).text);
}

static void figures_write(struct writer *out, const struct web_snapshot *snapshot)
{
    const Tccp__StatusReply *status = snapshot->status;

    html(out, "<ul id=figures>");
    if (snapshot->is_staff) {
        hosts_write(out, snapshot);
    }
    figure_begin(out, "VMs running", status->vms_lost ? TONE_WARN : TONE_GOOD, status->vms_running,
                 (uint64_t)status->vms_running + status->vms_changing + status->vms_stopped +
                     status->vms_lost);
    html(out, "%s lost, %s unhealthy", count_show(status->vms_lost).text,
         count_show(status->vms_unhealthy).text);
    if (!snapshot->is_staff) {
        figure_begin(out, "Data disks attached", TONE_GOOD, status->second_disks_attached,
                     (uint64_t)status->second_disks_attached + status->second_disks_detached);
        html(out, "%s detached", count_show(status->second_disks_detached).text);
    } else if (snapshot->nodes) {
        memory_write(out, snapshot->nodes);
    }
    expiry_write(out, "Endorsement", status->endorsement_not_after_s, status->now_s);
    expiry_write(out, "Manifest", status->manifest_not_after_s, status->now_s);
    html(out, "\n</ul>\n");
}

/* --- the frame --- */

struct frame {
    const char *title;
    const char *tab;          /* the key of the list that the page belongs to, or "" */
    const Tccp__VmStatus *vm; /* whose page it is, or NULL */
    uint64_t updated_s;       /* 0: its content is still being fetched */
    bool can_refresh, is_paused;
};

static void head_write(struct writer *out, const struct web_snapshot *snapshot,
                       const struct frame *frame)
{
    html(out,
         "<!doctype html>\n<html lang=en><meta charset=utf-8>"
         "<meta name=viewport content='width=device-width,initial-scale=1'>"
         "<title>%s &middot; %s</title>",
         frame->title, snapshot->status ? snapshot->status->perimeter_name : "TCCP");
    if (frame->can_refresh && !frame->is_paused) {
        html(out, "<meta http-equiv=refresh content=%zu>",
             (size_t)(frame->updated_s ? REFRESH_S : 1));
    }
    html(out, "<style>");
    writer_view(out, view_string(page_style));
    html(out, "</style>\n");
}

static void clock_write(struct writer *out, const char *label, uint64_t time_s)
{
    struct time_shown shown = time_show(time_s);

    shown.text[TIME_TEXT_SIZE - 2] = '\0';
    html(out, "%s <time title='%sZ'>%s UTC</time>", label, shown.text,
         shown.text + DATE_LENGTH + 1);
}

static void header_write(struct writer *out, const struct web_snapshot *snapshot,
                         const struct frame *frame)
{
    const struct page_list *list;

    html(out,
         "<header><h1><svg viewBox='0 0 24 24' aria-hidden=true><path d='M12 2l8.7 5v10L12 22l-8.7"
         "-5V7z'/><circle cx=12 cy=12 r=3 /></svg>TCCP <bdi>%s</bdi></h1><p>",
         snapshot->status ? snapshot->status->perimeter_name : "");
    if (frame->updated_s) {
        clock_write(out, "Updated", frame->updated_s);
    }
    if (!frame->vm && snapshot->listed_at_s &&
        snapshot->listed_at_s + REFRESH_S < snapshot->polled_at_s) {
        clock_write(out, "; VMs and events", snapshot->listed_at_s);
    }
    if (frame->can_refresh) {
        html(out, " <a href='?view=%s", frame->is_paused ? "" : "paused");
        if (frame->vm) {
            html(out, "&amp;vm=%s", page_vm_id(frame->vm).text);
        }
        html(out, "'>%s</a>", frame->is_paused ? "Resume" : "Pause");
    }
    html(out, "</p><nav><a href='?' aria-current=%s>Overview</a>", *frame->tab ? "false" : "page");
    for (size_t i = 0; (list = page_list_at(snapshot, i)); i++) {
        html(out, "<a href='?view=%s' aria-current=%s>%s</a>", list->key,
             strcmp(list->key, frame->tab) == 0 ? "page" : "false", list->title);
    }
    html(out, "</nav></header>\n");
    if (snapshot->status && snapshot->status->development) {
        html(out, "<aside>This is a development perimeter. Do not give it real secrets.</aside>\n");
    }
}

static void footer_write(struct writer *out, const Tccp__StatusReply *status)
{
    char text[PERIMETER_ID_TEXT_SIZE];
    struct digest id;

    html(out, "<footer><span>This page is read-only. Make changes with tccpctl.</span>");
    if (status && digest_of_view(protobuf_view(status->perimeter_id), &id) == STATUS_OK) {
        perimeter_id_print(&id, text);
        html(out, "<span>%s &middot; manifest %s</span>", text,
             count_show(status->manifest_version).text);
    }
    html(out, "</footer></html>\n");
}

static void overview_write(struct writer *out, const struct web_snapshot *snapshot)
{
    const struct page_list *list;

    page_problems_write(out, snapshot);
    /* Without a leader, a member's counts may be long out of date. */
    if (snapshot->status && !snapshot->failure) {
        figures_write(out, snapshot);
    }
    for (size_t i = 0; (list = page_list_at(snapshot, i)); i++) {
        page_table_write(out, snapshot, list, NULL);
    }
}

void page_write(struct writer *out, const struct web_snapshot *snapshot,
                const struct page_query *query)
{
    const struct page_list *list = page_list_at(snapshot, 0);
    const struct page_verdict verdict = page_verdict_of(snapshot);
    struct frame frame = {verdict.text, .updated_s = snapshot->polled_at_s,
                          .is_paused = strcmp(query->view, "paused") == 0};

    for (size_t i = 1; list && strcmp(list->key, query->view) != 0; i++) {
        list = page_list_at(snapshot, i);
    }
    /* A list does not reload, because that would clear what is being typed into its form. */
    frame.can_refresh = !list;
    frame.tab = list ? list->key : "";
    head_write(out, snapshot, &frame);
    header_write(out, snapshot, &frame);
    html(out, "<main class=%s>\n", list ? "list" : "overview");
    if (list) {
        page_table_write(out, snapshot, list, query);
    } else {
        overview_write(out, snapshot);
    }
    html(out, "</main>\n");
    footer_write(out, snapshot->status);
}

void page_write_for_vm(struct writer *out, const struct web_snapshot *snapshot,
                       const struct page_query *query, const Tccp__VmStatus *listed,
                       const struct web_detail *detail)
{
    struct frame frame = {
        .title = listed ? listed->name : "VM",
        .tab = "vms",
        .vm = listed,
        .updated_s = snapshot->polled_at_s,
        .can_refresh = true,
        .is_paused = detail && strcmp(query->view, "paused") == 0,
    };

    if (listed) {
        frame.updated_s = detail ? detail->at_s : 0;
    }
    head_write(out, snapshot, &frame);
    header_write(out, snapshot, &frame);
    html(out, "<main class=vm>\n");
    page_vm_write(out, snapshot, listed, detail);
    html(out, "</main>\n");
    footer_write(out, snapshot->status);
}
