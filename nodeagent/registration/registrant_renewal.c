#include "nodeagent/registration/registrant_internal.h"

#include "lib/base/log.h"
#include "lib/base/message.h"
#include "lib/protocol/registration/evidence_transfer.h"
#include "lib/protocol/registration/renewal.h"

void registrant_renewal_resume(struct registrant *registrant)
{
    Tccp__Resume message = TCCP__RESUME__INIT;
    OWN(bytes) struct bytes payload = {0};

    message.registration_id = registrant->own.id;
    if (protobuf_pack(&message.base, REGISTRATION_HELLO_SIZE_MAX, &payload) != STATUS_OK) {
        registrant_fail(registrant, STATUS_NO_MEMORY, "the registration could not be resumed");
        return;
    }
    registrant->state = REGISTRANT_LIVE;
    registrant_expect_answer(registrant);
    registrant_send(registrant, TCCP__NODE_MESSAGE_KIND__RESUME, bytes_view(&payload));
}

static void evidence_progress(struct registrant *registrant, enum status status)
{
    if (status != STATUS_OK) {
        registrant_fail(registrant, status, "the evidence could not be sent: %s",
                        status_text(status));
    } else if (registrant->is_evidence_long) {
        /* Long logs wait for room, and take a while to appraise: another member would begin anew,
         * with less time. The lease bounds it. */
        registrant->answer_by_ms = 0;
    } else {
        registrant_expect_answer(registrant);
    }
}

void registrant_renewal_go(struct registrant *registrant, struct view payload)
{
    (void)payload;
    evidence_progress(registrant, evidence_outbox_go(&registrant->outbox, registrant->client));
}

void registrant_renewal_drained(struct registrant *registrant)
{
    evidence_progress(registrant, evidence_outbox_drained(&registrant->outbox, registrant->client));
}

static void quoted(void *argument, struct host_report *report)
{
    struct registrant *registrant = argument;
    const struct evidence_view evidence = host_evidence_view(&report->evidence);
    const struct own_registration *own = &registrant->own;
    OWN(bytes) struct bytes payload = {0};
    struct storage_space space = {0};

    if (report->status == STATUS_TIMEOUT) {
        /* The host reports it if the TPM hangs. Nothing is left to be said in this lease. */
        registrant->state = REGISTRANT_LIVE;
        return;
    }
    if (report->status != STATUS_OK) {
        registrant_fail(registrant, report->status, "this host could not attest: %s",
                        host_report_error(report->status));
        return;
    }
    /* What was registered is the boot before: the coordinator would refuse this quote, and be
     * right.
     */
    if (!tpm_boot_equal(&report->evidence.boot, &own->boot)) {
        registrant_forget_registration(registrant, "the TPM was reset");
        registrant_fail(registrant, STATUS_CONFLICT, "the TPM was reset: the node registers again");
        return;
    }
    if (registrant->config.callbacks.free_space) {
        space = registrant->config.callbacks.free_space(registrant->config.argument);
    }
    if (renewal_evidence(&evidence, &space, &payload) != STATUS_OK) {
        registrant_fail(registrant, STATUS_TOO_LARGE, "the evidence could not be put together");
        return;
    }
    registrant->state = REGISTRANT_SENT_RENEWAL;
    registrant->is_evidence_long = !evidence_is_direct(payload.size);
    evidence_progress(registrant,
                      evidence_outbox_send(&registrant->outbox, registrant->client,
                                           &(struct evidence_announcement){
                                               .kind = TCCP__NODE_MESSAGE_KIND__RENEW_EVIDENCE,
                                               .size = payload.size},
                                           &payload));
}

void registrant_renewal_challenge(struct registrant *registrant, struct view payload)
{
    const struct own_registration *own = &registrant->own;
    struct renewal_binding binding = {.scope = own->scope,
                                      .registration_id = own->id,
                                      .trusted_key = trusted_key_public(&own->key),
                                      .channel = registrant->channel};
    struct refusal refusal = {0};
    struct evidence_demand demand;
    enum status status;

    if (renewal_read_challenge(payload, own->id, binding.nonce, &demand, &refusal) != STATUS_OK) {
        registrant_refused(registrant, &refusal, true);
        return;
    }
    registrant->state = REGISTRANT_RENEWING;
    /* It is our turn: how long it takes is bounded by the lease. */
    registrant->answer_by_ms = 0;
    status = host_submit(registrant->config.host,
                         &(struct host_task){.qualifying = renewal_quote_input(&binding),
                                             .demand = demand,
                                             .deadline_ms = own->lease.deadline_ms},
                         quoted, registrant);
    if (status != STATUS_OK) {
        registrant_fail(registrant, status, "the TPM could not be asked: %s", status_text(status));
    }
}

void registrant_renewal_accepted(struct registrant *registrant, struct view payload)
{
    OWN(message)
    Tccp__RenewAccepted *accepted = (Tccp__RenewAccepted *)protobuf_unpack(
        &tccp__renew_accepted__descriptor, payload, REGISTRATION_MESSAGE_SIZE_MAX);
    bool is_new_connection = !registrant->is_known;

    if (!accepted || accepted->registration_id != registrant->own.id ||
        accepted->renewal <= registrant->own.renewal) {
        registrant_fail(registrant, STATUS_MALFORMED, "a renewal that is not ours");
        return;
    }
    registrant->own.renewal = accepted->renewal;
    log_event(LOG_DEBUG, "renewed", "registration=%llu renewal=%llu",
              (unsigned long long)registrant->own.id, (unsigned long long)registrant->own.renewal);
    registrant_lease_given(registrant, registrant->outbox.sent_ms, accepted->lease_ms);
    if (registrant_id(registrant) == 0) {
        return;
    }
    registrant->is_known = true;
    if (registrant->config.callbacks.on_renewed) {
        registrant->config.callbacks.on_renewed(registrant->config.argument,
                                                registrant->own.renewed_ms, is_new_connection);
    }
}
