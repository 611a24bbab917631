#include "tcd/server/expiry.h"

#include "lib/base/log.h"
#include "lib/base/time_text.h"
#include "lib/daemon/daemon.h"
#include "lib/daemon/file.h"
#include "lib/transport/timer.h"

enum { POLL_MS = 1000 };

bool expiry_is_endorsed(const struct tcd *tcd)
{
    return tcd->keyring.credentials && time_wall_s() <= tcd->keyring.credentials->endorsed_until_s;
}

/* The configured bundle as it is on the disk now, if this member may show its endorsement. */
static enum status configured_read(const struct tcd *tcd, uint64_t now_s,
                                   struct in_force **ret_in_force, struct refusal *ret_refusal)
{
    OWN(in_force) struct in_force *in_force = NULL;
    OWN(bytes) struct bytes bytes = {0};
    const struct bundle *bundle;

    TRY(file_read(tcd->config.bundle_path, BUNDLE_SIZE_MAX, &bytes));
    TRY(in_force_of_bundle(bytes_view(&bytes), &tcd->config.perimeter_id, now_s, &in_force,
                           ret_refusal));
    bundle = in_force->bundle;
    if (!bundle->endorsed) {
        return refuse(ret_refusal, bundle->unendorsed.code, "%s", bundle->unendorsed.detail);
    }
    if (bundle->seen.succession < tcd->consensus.kept->bundle->seen.succession) {
        return refuse(ret_refusal, REFUSAL_OLD_SUCCESSION, "it lacks a succession of the root");
    }
    TRY(root_check_pin(&bundle->root, &tcd->consensus.kept->bundle->seen.chain, "the remembered",
                       ret_refusal));
    if (bundle->endorsement.epoch != authority_scope(tcd->keyring.authority)->epoch ||
        authority_require_keys(tcd->keyring.authority,
                               perimeter_key_view(&bundle->endorsement.tc_sign),
                               VIEW_OF_ARRAY(bundle->endorsement.tc_kem)) != STATUS_OK) {
        return refuse(ret_refusal, REFUSAL_OTHER_SEED, "its endorsement is for another seed");
    }
    *ret_in_force = TAKE(in_force);
    return STATUS_OK;
}

static void expiry_log(struct tcd *tcd, enum status status, const struct refusal *refusal)
{
    const struct endorsement *kept = &tcd->consensus.kept->bundle->endorsement;
    const enum refusal_code reason = status == STATUS_REFUSED ? refusal->code : REFUSAL_UNREADABLE;

    if (reason == tcd->expiry_logged) {
        return;
    }
    tcd->expiry_logged = reason;
    notify_status("has no valid endorsement: run `tccpctl cluster status` here");
    log_event(LOG_ERROR, "endorsement-expired",
              "member=%s valid_from=%s valid_until=%s bundle=\"%s\" bundle_problem=\"%s\" "
              "hint=\"check the clock, or put a bundle with a valid endorsement there; `tccpctl "
              "cluster status` on this machine lists the steps\"",
              tcd->config.member, time_show(kept->not_before_s).text,
              time_show(kept->not_after_s).text, tcd->config.bundle_path,
              status == STATUS_REFUSED ? refusal->detail : status_text(status));
}

struct in_force *expiry_find_endorsed(struct tcd *tcd)
{
    const uint64_t now_s = time_wall_s();
    const struct bundle *kept = tcd->consensus.kept->bundle;
    const bool is_kept_valid =
        kept->endorsement.not_before_s <= now_s && now_s <= kept->endorsement.not_after_s;
    OWN(in_force) struct in_force *configured = NULL;
    struct refusal refusal = {0};
    const enum status status = configured_read(tcd, now_s, &configured, &refusal);

    if (!configured && !is_kept_valid) {
        expiry_log(tcd, status, &refusal);
        return NULL;
    }
    tcd->expiry_logged = REFUSAL_NONE;
    /* While its own endorsement is valid, a member shows no succession that the log lacks: clients
     * would remember it, and refuse the other members. */
    if (configured &&
        (!is_kept_valid ||
         (configured->bundle->seen.succession == kept->seen.succession &&
          configured->bundle->endorsement.not_after_s > kept->endorsement.not_after_s))) {
        return TAKE(configured);
    }
    return in_force_hold(tcd->consensus.kept);
}

struct in_force *expiry_poll(struct tcd *tcd, uint64_t now_ms)
{
    if (expiry_is_endorsed(tcd) || now_ms < tcd->expiry_poll_due_ms) {
        return NULL;
    }
    tcd->expiry_poll_due_ms = now_ms + POLL_MS;
    return expiry_find_endorsed(tcd);
}
