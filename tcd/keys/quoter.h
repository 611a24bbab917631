/*
 * The coordinator's own quotes. A TPM is slow (a hardware one takes up to seconds), and every
 * registration needs the coordinator's evidence: one quote serves all challenges that wait while
 * the TPM is busy (docs/internals/protocol.md, section 3). While the TPM is in trouble nobody waits
 * for it.
 */
#ifndef TCCP_TCD_QUOTER_H
#define TCCP_TCD_QUOTER_H

#include "lib/attester/host.h"
#include "lib/protocol/registration/registration.h"

struct quoter;

enum {
    QUOTER_WAITING_MAX = 4096,
    QUOTER_PATIENCE_MS = 15 * 1000, /* for one quote; a hardware TPM takes up to 7 s */
};

/* Nothing else uses the host, or watches it. */
WARN_UNUSED enum status quoter_new(struct host *host, struct quoter **ret_quoter);
/* After the host was closed. */
void quoter_free(struct quoter *quoter);

/* What a quote came with: all who waited for it share it. References are counted on the loop's
 * thread. */
struct quote;
struct quote *quote_hold(struct quote *quote);
void quote_release(struct quote *quote); /* NULL is ignored */

/* STATUS_NOT_READY: the TPM is in trouble, which the host reported. evidence and quote are NULL
 * unless status is STATUS_OK. evidence itself is valid during the call; a copy of it as long as the
 * quote is held. */
typedef void (*quoter_done)(void *argument, enum status status,
                            const struct coordinator_evidence *evidence, struct quote *quote);

/*
 * Has the leaf covered by the next quote that starts. All leaves of a batch have the same scope and
 * PCRs; STATUS_BUSY for another one meanwhile (the epoch or policy just changed), and when
 * QUOTER_WAITING_MAX wait; STATUS_NOT_READY while the TPM is in trouble.
 */
WARN_UNUSED enum status quoter_request(struct quoter *quoter, const struct scope *scope,
                                       const struct pcr_policy *policy, const struct digest *leaf,
                                       quoter_done done, void *argument);
/* Evidence is NULL unless status is STATUS_OK; valid during the call, which may TAKE it. */
typedef void (*quoter_shown)(void *argument, enum status status, struct host_evidence *evidence);

/*
 * A quote for one asker alone, over its own qualifying data, with the logs that it demands: for who
 * appraises this member by itself. Takes its turn between two batches. STATUS_BUSY while another
 * one is under way; STATUS_NOT_READY while the TPM is in trouble, now or in `done`.
 */
WARN_UNUSED enum status quoter_show(struct quoter *quoter, const struct digest *qualifying,
                                    const struct evidence_demand *demand, quoter_shown done,
                                    void *argument);
/* The requester is gone: done will not be called for it. False: nothing of it waited. */
bool quoter_cancel(struct quoter *quoter, void *argument);

#endif
