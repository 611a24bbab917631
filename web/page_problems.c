#include "web/page_problems.h"

#include "web/html.h"

#include "lib/client/vm/vm_state.h"
#include "lib/protocol/cluster/member_status.h"
#include "lib/protocol/cluster/problems.h"

#include <stdio.h>

enum { SHOWN_COUNT_MAX = 20 };

/* One pass over the problems, which counts those of one tone and may write them. */
struct problem_pass {
    const struct web_snapshot *snapshot;
    enum tone tone;
    struct writer *out; /* NULL: it only counts */
    size_t count;
};

static void problem_add(struct problem_pass *pass, enum tone tone, const char *text,
                        const char *hint)
{
    if (tone == pass->tone && pass->count++ < SHOWN_COUNT_MAX && pass->out) {
        html(pass->out, "\n<li class=%s><span class=state>%s</span><b>%s</b><p>", tone_class(tone),
             tone == TONE_BAD ? "urgent" : "warning", text);
        html_hint(pass->out, hint);
    }
}

static bool concerns_customers(enum problem_kind kind)
{
    static const enum problem_kind kinds[] = {
        PROBLEM_MANIFEST_EXPIRED,   PROBLEM_SNAPSHOTS_FAILED,
        PROBLEM_VMS_DISK_REFUSED,   PROBLEM_VMS_DISK_WAITING,
        PROBLEM_VMS_HELD,           PROBLEM_VMS_LOST,
        PROBLEM_VMS_PANICKED,       PROBLEM_VMS_NETWORK_PROBLEM,
        PROBLEM_VMS_UNHEALTHY,      PROBLEM_VMS_WAITING_FOR_NODE,
        PROBLEM_VMS_UNCONFIRMED,    PROBLEM_RECOVERY_UNREVIEWED,
        PROBLEM_DISKS_FORGOTTEN,    PROBLEM_VMS_FIREWALL_LOST,
        PROBLEM_VMS_BACKUP_OVERDUE, PROBLEM_VMS_BACKUP_BLOCKED,
        PROBLEM_VMS_BACKUP_FAILED,  PROBLEM_VMS_SHUTDOWN_ANNOUNCED,
    };

    for (size_t i = 0; i < ARRAY_SIZE(kinds); i++) {
        if (kinds[i] == kind) {
            return true;
        }
    }
    return false;
}

static void on_problem(void *argument, const struct problem *problem)
{
    struct problem_pass *pass = argument;
    const bool is_staff = pass->snapshot->is_staff;

    /* Development mode is intended, and has a banner of its own. */
    if (is_staff ? problem->kind != PROBLEM_DEVELOPMENT : concerns_customers(problem->kind)) {
        problem_add(pass, problem->severity == SEVERITY_PAGE ? TONE_BAD : TONE_WARN, problem->text,
                    !is_staff && problem->kind == PROBLEM_MANIFEST_EXPIRED ? "tell the operator"
                                                                           : problem->next);
    }
}

/* The coordinator reports members that the leader misses, but not those that only we miss. */
static void members_visit(struct problem_pass *pass)
{
    for (size_t i = 0; i < pass->snapshot->member_count; i++) {
        const struct web_member *member = &pass->snapshot->members[i];
        const Tccp__MemberStatus *listed = web_member_listed(pass->snapshot, member);
        char text[PROBLEM_TEXT_SIZE];

        if (!member->status && listed && wire_contact_of(listed->contact) == WIRE_CONTACT_ANSWERS) {
            (void)snprintf(text, sizeof text, "member %s answers the leader, but not tccp-web (%s)",
                           member->name, member->failure);
            problem_add(pass, TONE_WARN, text,
                        "run `tccpctl cluster status --addr ADDRESS` on the machine of tccp-web");
        }
    }
}

/* Counts the VMs whose protection has this tone. For staff, every VM is unverified. */
static size_t protections_count(const struct web_snapshot *snapshot, enum tone tone)
{
    size_t count = 0;

    for (size_t i = 0; snapshot->vms && i < snapshot->vms->n_vms; i++) {
        const struct vm_protection protection = web_verification_at(snapshot, i).protection;

        count += !vm_is_in(snapshot->vms->vms[i], WIRE_VM_DELETED) &&
                 page_protection_tone(&protection) == tone;
    }
    return count;
}

static void protections_visit(struct problem_pass *pass)
{
    const size_t count = protections_count(pass->snapshot, pass->tone);
    const bool has_failed = pass->tone == TONE_BAD;

    if (count > 0) {
        problem_add(pass, pass->tone,
                    phrase_of(has_failed ? "VMs have failed verification (%zu)"
                                         : "VMs can be read by root on their hosts (%zu)",
                              count)
                        .text,
                    has_failed ? "assume that others can read them; the page of each says why"
                               : "keep secrets out of them; only a VM that was launched with "
                                 "`--needs-host-profile` is kept on closed hosts");
    }
}

static void problems_visit(struct problem_pass *pass)
{
    const struct web_snapshot *snapshot = pass->snapshot;
    const Tccp__StatusReply *status = snapshot->status;

    /* For staff, problems_find() explains a missing leader better than the failure does. */
    if (snapshot->failure && !(snapshot->is_staff && status && !*status->leader)) {
        problem_add(pass, TONE_BAD, snapshot->failure,
                    *snapshot->hint ? snapshot->hint : "try `tccpctl status --verbose`");
    }
    if (status) {
        problems_find(status, snapshot->membership, on_problem, pass);
    }
    if (snapshot->references) {
        problems_find_in_references(snapshot->references, on_problem, pass);
    }
    /* Staff see the cause instead, which is a node's lease or a VM's health. */
    if (status && status->vms_paused > status->vms_held && !snapshot->is_staff) {
        problem_add(pass, TONE_WARN, "VMs are paused", "`tccpctl vm list` says why");
    }
    members_visit(pass);
    protections_visit(pass);
    for (size_t i = 0; i < snapshot->report_count; i++) {
        if (*snapshot->reports[i].failure) {
            problem_add(pass, TONE_BAD, "health reports could not be verified",
                        "see Health below, or run `tccpctl vm health NAME`");
            break;
        }
    }
}

/* Returns the number of urgent problems. */
static size_t problems_visit_in_order(struct problem_pass *pass)
{
    size_t urgent_count;

    pass->tone = TONE_BAD;
    problems_visit(pass);
    urgent_count = pass->count;
    pass->tone = TONE_WARN;
    problems_visit(pass);
    return urgent_count;
}

struct page_verdict page_verdict_of(const struct web_snapshot *snapshot)
{
    struct problem_pass pass = {.snapshot = snapshot};
    struct page_verdict verdict = {.tone = problems_visit_in_order(&pass) ? TONE_BAD : TONE_WARN};

    if (snapshot->polled_at_s == 0) {
        return (struct page_verdict){TONE_BUSY, "Connecting to the coordinator"};
    }
    if (!snapshot->status) {
        return (struct page_verdict){TONE_BAD, "No status from the coordinator"};
    }
    if (pass.count == 0) {
        /* Otherwise the coordinator could turn the page green by withholding a proof. */
        return (struct page_verdict){protections_count(snapshot, TONE_IDLE) ? TONE_IDLE : TONE_GOOD,
                                     "No problems reported"};
    }
    (void)snprintf(verdict.text, sizeof verdict.text, "%zu %s attention", pass.count,
                   pass.count == 1 ? "problem needs" : "problems need");
    return verdict;
}

static void unverified_write(struct writer *out, const struct web_snapshot *snapshot)
{
    const size_t count = protections_count(snapshot, TONE_IDLE);
    size_t closed_count = 0;

    if (count > 0 && !snapshot->is_staff) {
        html(out, "<p>Who can read %s of your VMs is not verified. The page of each says why.",
             count_show(count).text);
    } else if (count > 0 && snapshot->nodes) {
        for (size_t i = 0; i < snapshot->nodes->n_nodes; i++) {
            closed_count += page_node_is_closed(snapshot->nodes->nodes[i]);
        }
        html(out,
             "<p>Only a VM’s owners can verify who can read it. Closed nodes: %s of %s. Root can "
             "read the VMs on an ordinary node.",
             count_show(closed_count).text, count_show(snapshot->nodes->n_nodes).text);
    }
}

void page_problems_write(struct writer *out, const struct web_snapshot *snapshot)
{
    const struct page_verdict verdict = page_verdict_of(snapshot);
    struct problem_pass pass = {.snapshot = snapshot, .out = out};

    html(out, "<section id=problems class=%s><h2>%s</h2><ul>", tone_class(verdict.tone),
         verdict.text);
    (void)problems_visit_in_order(&pass);
    html(out, "\n</ul>");
    if (pass.count > SHOWN_COUNT_MAX) {
        html(out, "<p><code>tccpctl status</code> shows %zu more.", pass.count - SHOWN_COUNT_MAX);
    }
    unverified_write(out, snapshot);
    html(out, "</section>\n");
}
