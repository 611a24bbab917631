#include "web/detail_ask.h"

#include "web/poll.h"
#include "web/reports.h"
#include "web/usages.h"

#include "lib/client/backup/backup_schedule.h"
#include "lib/client/session/trust.h"
#include "lib/client/vm/vm_proof.h"
#include "lib/transport/timer.h"

#include <stdio.h>
#include <stdlib.h>

enum { HISTORY_SIZE_MAX = 32 << 20, HISTORY_TIMEOUT_MS = 10 * 1000 };

/* Records the result of a step, and returns whether it has succeeded. */
static bool check_record(struct web_check *check, const struct client_context *client,
                         enum exit_code result)
{
    if (result == EXIT_DONE) {
        check->outcome = OUTCOME_HELD;
        return true;
    }
    check->outcome = result == EXIT_UNTRUSTED ? OUTCOME_FAILED : OUTCOME_UNCHECKED;
    (void)snprintf(check->reason, sizeof check->reason, "%.*s", (int)sizeof check->reason - 1,
                   client->failure->text);
    return false;
}

static enum exit_code listing_ask(struct client_session *session, const struct digest *id,
                                  struct web_detail *detail)
{
    const Tccp__VmsReply *vms;

    CLIENT_TRY(vms_ask_about(session, hex_digest(id).text, false, &detail->listing));
    vms = detail->listing->vms;
    if (vms->n_vms != 1 || !view_equal(protobuf_view(vms->vms[0]->vm), digest_view(id))) {
        return client_fail(session_context(session), EXIT_NOT_FOUND, "",
                           "the coordinator no longer lists this VM");
    }
    detail->vm = vms->vms[0];
    detail->trust = *session_trust(session);
    return client_vms_verify(session, &detail->vm, 1, &detail->verification);
}

static enum exit_code manifest_ask(struct client_session *session, struct web_detail *detail)
{
    OWN(bytes) struct bytes bytes = {0};
    OWN(bundle) struct bundle *bundle = NULL;

    session_restart_timeout(session);
    CLIENT_TRY(bundle_ask(session, &bytes));
    CLIENT_TRY(session_verify_bundle(session, "trust the manifest", bytes_view(&bytes), &bundle));
    detail->manifest_version = bundle->manifest->version;
    detail->member_count = bundle->manifest->member_count;
    detail->node_count = bundle->manifest->node_count;
    return EXIT_DONE;
}

static enum exit_code proof_verify(struct client_session *session, const struct digest *id,
                                   struct web_detail *detail)
{
    OWN(owned_vm) struct owned_vm owned = {0};
    OWN(launch_record) struct launch_record record = {0};
    struct launch_verdict verdict;

    session_restart_timeout(session);
    CLIENT_TRY(vm_owner_open_by_id(session, id, &owned));
    record.generation = owned.status->generation;
    /* The proof has to name the same image, and the page says that it is a rescue boot. */
    (void)!digest_of_view(protobuf_view(owned.status->rescue_image), &record.rescue_image);
    CLIENT_TRY(owned_vm_prove(session, &owned, false, &record, &verdict));
    detail->report = verdict.report;
    if (detail->verification.protection.level != PROTECTION_FAILED) {
        detail->verification.protection = vm_protection_of_verdict(&verdict);
    }
    return EXIT_DONE;
}

/* The list's result has no details and may be remembered, so the chain needs a new proof. */
static void proof_refresh(struct client_session *session, const struct digest *id,
                          struct web_detail *detail)
{
    struct vm_protection *protection = &detail->verification.protection;

    if (protection->level == PROTECTION_UNVERIFIED || protection->has_ended) {
        return;
    }
    (void)check_record(&detail->proof, session_context(session), proof_verify(session, id, detail));
    if (detail->proof.outcome == OUTCOME_FAILED) {
        *protection = (struct vm_protection){.level = PROTECTION_FAILED};
    }
}

static void owner_ask(struct client_session *session, const struct digest *id,
                      struct web_detail *detail)
{
    const struct client_context *client = session_context(session);
    const Tccp__VmsReply *vms = detail->listing->vms;

    session_restart_timeout(session);
    if (check_record(&detail->backup, client,
                     backup_status_ask(session, id, &detail->backup_answer))) {
        detail->backups = detail->backup_answer->vm_backups;
    }
    session_restart_timeout(session);
    (void)check_record(&detail->health, client,
                       web_reports_ask(session, vms, &detail->reports, &detail->report_count));
    (void)web_usages_ask(session, vms, &detail->usage, &detail->usage_count);
}

struct web_detail *web_detail_ask(const struct user_settings *settings, const struct digest *vm)
{
    struct client_failure failure = {.code = NULL};
    struct client_context client = web_context_of(settings, &failure);
    struct user_settings own = *settings;
    OWN(client_session) struct client_session *session = NULL;
    struct web_detail *detail = calloc(1, sizeof *detail);
    struct audit_limits limits = {.size_max = HISTORY_SIZE_MAX};

    if (!detail) {
        return NULL;
    }
    own.client = &client;
    detail->at_s = now_s();
    if (!check_record(&detail->session, &client,
                      web_session_open(&own, false, &session)
                          ?: listing_ask(session, vm, detail))) {
        return detail;
    }
    (void)check_record(&detail->manifest, &client, manifest_ask(session, detail));
    proof_refresh(session, vm, detail);
    limits.until_ms = time_boot_ms() + HISTORY_TIMEOUT_MS;
    (void)check_record(&detail->audit, &client,
                       key_releases_ask(session, vm, limits, &detail->releases));
    if (!session_is_staff(session)) {
        owner_ask(session, vm, detail);
    }
    return detail;
}

void web_detail_free(struct web_detail *detail)
{
    if (detail) {
        admin_response_cleanup(&detail->listing);
        admin_response_cleanup(&detail->backup_answer);
        free(detail->reports);
        free(detail->usage);
        free(detail);
    }
}
