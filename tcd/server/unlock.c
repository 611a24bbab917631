/*
 * Opens what a key holder has locked to this member's TPM (lib/perimeter/tpm_lock.h).
 *
 * It changes nothing and works in every phase, so an interrupted command can be repeated. The
 * caller gets the content, and never the credential's secret. A share of the seed is still sealed
 * to the key that the member has quoted.
 */
#include "lib/base/protobuf.h"
#include "lib/perimeter/tpm_lock.h"
#include "tcd/admin/admin_call.h"
#include "tcd/server/api_server.h"
#include "tcd/server/survivor.h"

#include <stdlib.h>

struct unlocking {
    struct admin_call *call;
    const struct tpm_identity *identity;
    struct bytes lock, content;
    struct refusal refusal;
};

static void unlocking_free(void *argument)
{
    struct unlocking *unlocking = argument;

    bytes_free(&unlocking->lock);
    bytes_free(&unlocking->content);
    free(unlocking);
}

static enum status unlocking_run(void *argument, struct tpm *tpm)
{
    struct unlocking *unlocking = argument;
    struct refusal *refusal = &unlocking->refusal;
    OWN(secret) struct secret activated = {0};
    const struct tpm_ek *ek;
    struct tpm_lock lock;
    enum status status;

    if (tpm_lock_parse(bytes_view(&unlocking->lock), &lock) != STATUS_OK) {
        return refuse(refusal, REFUSAL_MALFORMED, "the lock is damaged");
    }
    ek = tpm_identity_ek(unlocking->identity, lock.ek_name);
    if (!ek) {
        return refuse(refusal, REFUSAL_WRONG_STATE, "it is locked to another TPM");
    }
    status =
        tpm_activate_credential(tpm, ek, lock.credential_blob, lock.credential_secret, &activated);
    if (status == STATUS_REFUSED) {
        return refuse(refusal, REFUSAL_CREDENTIAL, "or else the lock is damaged");
    }
    /* A TPM may report a bad credential as its own failure. That must not be retried for ever. */
    if (status != STATUS_OK) {
        return refuse(refusal, REFUSAL_NOT_READY, "the TPM has failed to activate the credential");
    }
    return tpm_lock_open(&lock, secret_view(&activated), &unlocking->content) == STATUS_OK
               ? STATUS_OK
               : refuse(refusal, REFUSAL_MALFORMED, "the lock is damaged");
}

static void unlocking_done(void *argument, struct host_report *report)
{
    const struct unlocking *unlocking = argument;
    Tccp__TpmUnlocked unlocked = TCCP__TPM_UNLOCKED__INIT;

    if (report->status != STATUS_OK) {
        survivor_answer(unlocking->call, report->status, &unlocking->refusal);
        return;
    }
    unlocked.content = protobuf_data(bytes_view(&unlocking->content));
    admin_answer(unlocking->call, &unlocked.base);
}

static enum status unlocking_start(struct unlocking *unlocking)
{
    const struct tcd *tcd = tcd_of_call(unlocking->call);

    if (tcd->phase == PHASE_STOPPING || !host_is_well(tcd->host)) {
        return refuse(&unlocking->refusal, REFUSAL_NOT_READY,
                      "this member is stopping, or its TPM is unavailable");
    }
    unlocking->identity = host_identity(tcd->host);
    TRY(bytes_copy(protobuf_view(unlocking->call->request->tpm_unlock->lock), &unlocking->lock));
    return host_send(tcd->host, &(struct host_work){unlocking_run, unlocking_free, unlocking},
                     unlocking_done, unlocking);
}

void admin_tpm_unlock(struct admin_call *call)
{
    struct unlocking *unlocking = malloc(sizeof *unlocking);
    enum status status;

    if (!unlocking) {
        admin_fail(call, STATUS_NO_MEMORY);
        return;
    }
    *unlocking = (struct unlocking){.call = call};
    status = unlocking_start(unlocking);
    if (status != STATUS_OK) {
        survivor_answer(call, status, &unlocking->refusal);
        unlocking_free(unlocking);
    }
}
