/*
 * This host, a node or a member, as its TPM and its logs show it. The TPM is slow, and it may be
 * busy, be reset or be gone for a while: what it has to do is done on a thread of its own, and
 * tried again with backoff until the task's deadline. The loop never waits for it.
 *
 * A TPM in trouble is reported once, with the reason and what to do, and once when it works again;
 * between the two it is looked for with backoff, whether anything is asked of it or not.
 */
#ifndef TCCP_ATTESTER_HOST_H
#define TCCP_ATTESTER_HOST_H

#include "lib/attester/inspection.h"
#include "lib/tpm/host_evidence.h"

struct uv_loop_s;
struct host;

struct host_config {
    struct uv_loop_s *loop;
    const char *tcti, *event_log_path, *ima_log_path; /* they outlive the host */
    const char *ek_certificate_path;                  /* see struct inspection_source */
    bool is_closed;   /* Its status shows the TPM's times, so they are always logged. */
    bool needs_owner; /* see tpm_require_owner() */
    /*
     * The TPM was reset, or started again, since it was opened. Runs on its thread before anybody
     * gets evidence of that boot, and says whether this program may go on with what is measured
     * now; if not (STATUS_REFUSED, STATUS_UNTRUSTED), the TPM stays in trouble until it is reset
     * again. Anything else is tried again. NULL: whoever reads the evidence sees that it is another
     * boot.
     */
    enum status (*on_reset)(void *argument, struct tpm *tpm);
    void *reset_argument;
};

enum { HOST_ERROR_SIZE = INSPECTION_ERROR_SIZE };

/* Blocks: opens the TPM and reads who it is. As tpm_connect() and tpm_identity(); ret_error
 * (HOST_ERROR_SIZE characters) is one line for people. */
WARN_UNUSED enum status host_open(const struct host_config *config, struct host **ret_host,
                                  char *ret_error);
/* Never changes. */
const struct tpm_identity *host_identity(const struct host *host);
/* The endorsement key that it goes by, and activates credentials with: at first the identity's
 * first. */
const struct tpm_ek *host_ek(const struct host *host);
/* It goes by the next one from now on. False after the last: by the first again. */
bool host_ek_next(struct host *host);
/* For a program that starts and has time to wait: not while anything was asked of the host. */
struct tpm *host_tpm(struct host *host);

/* False from the report of a trouble to that of its end. */
bool host_is_well(const struct host *host);
/* on_health (NULL: none) runs on the loop when host_is_well() changed, before any task's done(). */
void host_watch(struct host *host, void (*on_health)(void *argument, bool is_well), void *argument);

/* Something of the caller's that needs the TPM. */
struct host_work {
    /* On the TPM's thread; again, from the beginning, after a trouble of the TPM. */
    enum status (*run)(void *argument, struct tpm *tpm);
    /* On the loop, after the task's done(), when that thread is through with the argument. */
    void (*free)(void *argument);
    void *argument;
};

struct host_task {
    struct host_work work; /* comes first; {0}: none */
    /* To be activated first; both empty where there is nothing to activate. Copied. */
    struct view credential_blob, credential_secret;
    /* The quote, and the logs that go with it; pcr_mask 0: none is wanted. */
    struct digest qualifying;
    struct evidence_demand demand;
    uint64_t deadline_ms; /* time_boot_ms(): by then it has to be done, or is of no use any more */
};

struct host_report {
    enum status status;
    struct secret activated; /* empty where nothing was to be activated */
    struct host_evidence evidence;
};
typedef void (*host_done)(void *argument, struct host_report *report);

/*
 * Does the task; `done` runs once, on the loop, with a report that lasts for the call, but for what
 * it may TAKE out of it. In it, STATUS_TIMEOUT: the TPM was in trouble, or did not answer, until
 * the deadline; STATUS_BUSY: the PCRs did not stand still until then; STATUS_REFUSED: the
 * credential is not for this TPM; STATUS_CLOSED: another task came after it, or the host was
 * closed; otherwise as the work, or host_evidence_collect(), but for STATUS_TPM.
 *
 * One task is under way at a time: who asks anew has no use for the answer to what was asked
 * before, and the done() of that is run from inside this call. Otherwise, with no call of done():
 * STATUS_CLOSED for what another done() asks while the host closes, STATUS_NO_MEMORY.
 */
WARN_UNUSED enum status host_submit(struct host *host, const struct host_task *task, host_done done,
                                    void *argument);

/*
 * The same for a task that yields to all others and cancels none, so it delays a renewal by its own
 * duration at most. It has no deadline and is tried once: STATUS_TPM if the TPM is in trouble. It
 * reads the IMA log by itself, and leaves the position of the other tasks as it is. STATUS_BUSY
 * while another one waits for the TPM. It has to end, or be forgotten, before host_close().
 */
WARN_UNUSED enum status host_submit_background(struct host *host, const struct host_task *task,
                                               host_done done, void *argument);

/*
 * Something that this program has to have done, whoever asks for evidence: it comes before any
 * task, one errand after the other, and is tried until the TPM works. done(STATUS_CLOSED): the host
 * was closed before. The rest is as host_submit() says.
 */
WARN_UNUSED enum status host_send(struct host *host, const struct host_work *errand, host_done done,
                                  void *argument);

/* The same for an errand that uses only the TPM's counters. It runs on a second thread, between two
 * commands of whatever is under way, which can take half a minute on a slow TPM. */
WARN_UNUSED enum status host_send_urgent(struct host *host, const struct host_work *errand,
                                         host_done done, void *argument);

/* Nobody waits any more for what was asked with this argument: its done() will not run. */
void host_forget(struct host *host, const void *argument);
/* What a report says that brings no evidence, for people. */
const char *host_report_error(enum status status);

/* Runs the callback of the task under way, waits for the TPM's thread, and frees the host in the
 * loop's next turns. A TPM that does not answer holds it up. */
void host_close(struct host *host);

#endif
