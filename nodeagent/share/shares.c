#include "nodeagent/share/shares.h"

#include "lib/base/log.h"
#include "lib/base/text.h"
#include "lib/protocol/share/share_attester.h"
#include "lib/transport/timer.h"

#include <stdlib.h>
#include <string.h>

enum {
    ASK_AGAIN_MS = 3000, /* A leader does not store what it was asked. */
    ROUND_MS = 120000,   /* from a challenge to the last use of its release */
    ROUNDS_PER_VM = 8,   /* Several copies of a service may answer at once. */
};

struct share_hold {
    struct share_hold *next;
    struct node_shares *shares;
    struct digest vm;
    struct digest customer; /* SHA-256 of the key that launched the VM */
    share_on_offer on_offer;
    void *argument;
    uint64_t offer; /* the number of the last one that it got */
    struct secret share;
};

enum round_stage { ROUND_CHALLENGED, ROUND_QUOTED, ROUND_RELEASED };

/* One exchange with one copy of a service. */
struct round {
    struct round *next;
    enum round_stage stage;
    uint64_t until_ms;
    struct digest vm, customer;       /* of the hold to which it is charged */
    struct share_challenge challenge; /* Once it is quoted, it lists only the quoted VMs. */
    struct share_release release;
};

struct node_shares {
    const struct uplink *uplink;
    struct host *host;
    struct timer *ask_timer;
    unsigned ask_skip;          /* Waiting holds take turns if they do not fit into one ask. */
    struct share_hold *holds;   /* newest first */
    struct round *rounds;       /* in the order in which they get the TPM */
    struct round *working;      /* NULL, or the one that has it; it is not in `rounds` meanwhile */
    struct share_hold *offered; /* NULL, or the one whose callback is running */
    uint64_t offer_count;
};

/* --- holds --- */

static struct share_hold *waiting_hold(const struct node_shares *shares, const struct digest *vm)
{
    struct share_hold *hold = shares->holds;

    while (hold && !(hold->share.size == 0 && digest_equal(&hold->vm, vm))) {
        hold = hold->next;
    }
    return hold;
}

static const struct share_hold *first_waiting(const struct node_shares *shares,
                                              const struct share_vms *vms)
{
    const struct share_hold *hold = NULL;

    for (unsigned i = 0; !hold && i < vms->count; i++) {
        hold = waiting_hold(shares, &vms->at[i]);
    }
    return hold;
}

/* All changes of one turn of the loop share a message. */
static void ask_soon(struct node_shares *shares)
{
    timer_start(shares->ask_timer, 0);
}

struct share_hold *share_hold_new(struct node_shares *shares, const struct digest *vm,
                                  const struct guest_setup *setup, share_on_offer on_offer,
                                  void *argument)
{
    struct share_hold *hold = malloc(sizeof *hold);

    ASSERT(hold);
    *hold = (struct share_hold){.next = shares->holds,
                                .shares = shares,
                                .vm = *vm,
                                .customer = sha256(bytes_view(&setup->owners[0].key)),
                                .on_offer = on_offer,
                                .argument = argument,
                                .offer = shares->offer_count};
    shares->holds = hold;
    log_event(LOG_NOTICE, "share-awaited", "vm=%s", hex_short(digest_view(vm)).text);
    ask_soon(shares);
    return hold;
}

void share_hold_free(struct share_hold *hold)
{
    struct share_hold **link;

    if (!hold) {
        return;
    }
    for (link = &hold->shares->holds; *link != hold;) {
        link = &(*link)->next;
    }
    *link = hold->next;
    if (hold->shares->offered == hold) {
        hold->shares->offered = NULL;
    }
    if (hold->share.size == 0) {
        ask_soon(hold->shares);
    }
    secret_free(&hold->share);
    free(hold);
}

struct view share_hold_view(const struct share_hold *hold)
{
    return secret_view(&hold->share);
}

struct view node_shares_find(const struct node_shares *shares, const struct digest *vm)
{
    for (const struct share_hold *hold = shares->holds; hold; hold = hold->next) {
        if (hold->share.size > 0 && digest_equal(&hold->vm, vm)) {
            return secret_view(&hold->share);
        }
    }
    return (struct view){0};
}

/* Offers the share once to each hold that waits for it. A callback may change the list, so the
 * search begins again after each. */
static void offer(struct node_shares *shares, const struct digest *vm, struct view share)
{
    const uint64_t number = ++shares->offer_count;

    for (struct share_hold *hold = shares->holds; hold;) {
        OWN(secret) struct secret copy = {0};
        bool is_accepted;

        if (hold->offer == number || hold->share.size > 0 || !digest_equal(&hold->vm, vm) ||
            secret_copy(share, &copy) != STATUS_OK) {
            hold = hold->next;
            continue;
        }
        hold->offer = number;
        shares->offered = hold;
        is_accepted = hold->on_offer(hold->argument, share);
        log_event(is_accepted ? LOG_NOTICE : LOG_WARNING,
                  is_accepted ? "share-received" : "share-rejected", "vm=%s",
                  hex_short(digest_view(vm)).text);
        if (TAKE(shares->offered) && is_accepted) {
            hold->share = TAKE(copy);
            ask_soon(shares);
        }
        hold = shares->holds;
    }
}

/* --- the ask --- */

static void on_ask_due(void *argument)
{
    struct node_shares *shares = argument;
    OWN(bytes) struct bytes message = {0};
    const unsigned skip = TAKE(shares->ask_skip);
    struct share_vms vms = {0};
    unsigned seen = 0;

    for (const struct share_hold *hold = shares->holds; hold; hold = hold->next) {
        if (hold->share.size > 0 || seen++ < skip || share_vms_has(&vms, &hold->vm)) {
            continue;
        }
        if (vms.count == SHARE_VM_COUNT_MAX) {
            shares->ask_skip = seen - 1;
            break;
        }
        vms.at[vms.count++] = hold->vm;
    }
    if (share_ask_build(&vms, &message) == STATUS_OK) {
        uplink_send(shares->uplink, TCCP__NODE_MESSAGE_KIND__SHARE_ASK, bytes_view(&message));
    }
    if (seen > 0) {
        timer_start(shares->ask_timer, ASK_AGAIN_MS);
    }
}

/* --- the queue of rounds --- */

static void round_free(struct round *round)
{
    if (round) {
        share_release_free(&round->release);
        free(round);
    }
}
DEFINE_OWN_POINTER(round, round_free)

static struct round *round_unlink(struct round **link)
{
    struct round *round = *link;

    *link = TAKE(round->next);
    return round;
}

static void rounds_append(struct round **link, struct round *rounds)
{
    while (*link) {
        link = &(*link)->next;
    }
    *link = rounds;
}

static void failure_send(const struct node_shares *shares, const struct round *round,
                         const char *why)
{
    OWN(bytes) struct bytes message = {0};

    if (share_failure_build(round->challenge.nonce, why, &message) == STATUS_OK) {
        uplink_send(shares->uplink, TCCP__NODE_MESSAGE_KIND__SHARE_EVIDENCE, bytes_view(&message));
    }
}

/* The leader passes on no further challenge until this one has an answer. */
static void round_drop(const struct node_shares *shares, struct round *round)
{
    if (round->stage == ROUND_CHALLENGED) {
        failure_send(shares, round, "the challenge is no longer needed");
    }
    round_free(round);
}

/* Drops the rounds that are too old, and those for which nobody waits any more. */
static void rounds_prune(struct node_shares *shares)
{
    for (struct round **link = &shares->rounds; *link;) {
        const struct round *round = *link;

        if (time_boot_ms() < round->until_ms &&
            first_waiting(shares, round->stage == ROUND_RELEASED ? &round->release.vms
                                                                 : &round->challenge.vms)) {
            link = &(*link)->next;
        } else {
            round_drop(shares, round_unlink(link));
        }
    }
}

/* This customer has had the TPM, so all others come first. */
static void rounds_yield(struct node_shares *shares, const struct digest *customer)
{
    struct round *own = NULL;

    for (struct round **link = &shares->rounds; *link;) {
        if (digest_equal(&(*link)->customer, customer)) {
            rounds_append(&own, round_unlink(link));
        } else {
            link = &(*link)->next;
        }
    }
    rounds_append(&shares->rounds, own);
}

/* A VM that has too many rounds loses its oldest one. */
static void rounds_make_room(struct node_shares *shares, const struct digest *vm)
{
    struct round **oldest = NULL;
    unsigned count = 0;

    for (struct round **link = &shares->rounds; *link; link = &(*link)->next) {
        if (digest_equal(&(*link)->vm, vm)) {
            oldest = oldest && (*oldest)->until_ms <= (*link)->until_ms ? oldest : link;
            count++;
        }
    }
    if (count >= ROUNDS_PER_VM) {
        round_drop(shares, round_unlink(oldest));
    }
}

/* --- the TPM's work --- */

static void evidence_send(const struct node_shares *shares, const struct round *round,
                          const struct registrant_identity *identity,
                          const struct host_report *report)
{
    const struct share_challenge *challenge = &round->challenge;
    const struct tpm_ek *ek = host_ek(shares->host);
    struct evidence_view evidence = host_evidence_view(&report->evidence);
    OWN(bytes) struct bytes message = {0};
    uint8_t tk_kem[P256_POINT_SIZE];
    enum status status = report->status;

    evidence.ek_certificate = bytes_view(&ek->certificate);
    evidence.ek_issuers = bytes_view(&ek->issuers);
    evidence.ek_public = bytes_view(&ek->public_area);
    private_key_point(identity->tk_kem, tk_kem);
    if (status == STATUS_OK) {
        status = share_evidence_build(challenge->nonce, VIEW_OF_ARRAY(tk_kem), &challenge->vms,
                                      &evidence, &message);
    }
    if (status != STATUS_OK) {
        const char *why = status == STATUS_TOO_LARGE
                              ? "its boot logs are too large; rebooting the node shortens them"
                              : status_text(status);

        log_event(LOG_WARNING, "share-no-evidence", "reason=\"%s\"", why);
        failure_send(shares, round, why);
    } else {
        log_event(LOG_INFO, "share-quoted", "vms=%u nonce=%s", challenge->vms.count,
                  hex_short(VIEW_OF_ARRAY(challenge->nonce)).text);
        uplink_send(shares->uplink, TCCP__NODE_MESSAGE_KIND__SHARE_EVIDENCE, bytes_view(&message));
    }
}

static enum status release_open(struct node_shares *shares, const struct round *round,
                                const struct registrant_identity *identity,
                                const struct host_report *report)
{
    const struct share_release *release = &round->release;
    OWN(secret) struct secret key = {0};

    TRY(report->status);
    TRY(share_release_unlock(release, &identity->scope.perimeter_id,
                             secret_view(&report->activated), identity->tk_kem, &key));
    for (unsigned i = 0; i < release->vms.count; i++) {
        OWN(secret) struct secret share = {0};

        if (share_vms_has(&round->challenge.vms, &release->vms.at[i]) &&
            share_release_open(release, secret_view(&key), i, &share) == STATUS_OK) {
            offer(shares, &release->vms.at[i], secret_view(&share));
        }
    }
    return STATUS_OK;
}

static void work_next(struct node_shares *shares);

static void on_worked(void *argument, struct host_report *report)
{
    struct node_shares *shares = argument;
    OWN(round) struct round *round = TAKE(shares->working);
    const struct digest customer = round->customer;
    struct registrant_identity identity;
    enum status status = uplink_identity(shares->uplink, &identity);

    if (status == STATUS_OK && round->stage == ROUND_RELEASED) {
        status = release_open(shares, round, &identity, report);
    } else if (status == STATUS_OK) {
        evidence_send(shares, round, &identity, report);
        if (report->status == STATUS_OK) {
            /* Its activation comes before the same customer's next quote. */
            round->stage = ROUND_QUOTED;
            round->next = shares->rounds;
            shares->rounds = TAKE(round);
        }
    }
    if (status != STATUS_OK) {
        log_event(LOG_WARNING, "share-round-failed", "reason=\"%s\"", status_text(status));
    }
    rounds_yield(shares, &customer);
    work_next(shares);
}

/* Narrows the challenge to the VMs that are waiting now. */
static struct host_task quote_task(const struct node_shares *shares,
                                   struct share_challenge *challenge,
                                   const struct registrant_identity *identity)
{
    struct share_vms *vms = &challenge->vms;
    const unsigned count = TAKE(vms->count);
    uint8_t tk_kem[P256_POINT_SIZE];

    for (unsigned i = 0; i < count; i++) {
        if (waiting_hold(shares, &vms->at[i])) {
            vms->at[vms->count++] = vms->at[i];
        }
    }
    private_key_point(identity->tk_kem, tk_kem);
    return (struct host_task){.qualifying =
                                  share_qualifying(&identity->scope.perimeter_id, challenge->nonce,
                                                   VIEW_OF_ARRAY(tk_kem), vms),
                              .demand = challenge->demand};
}

static void work_next(struct node_shares *shares)
{
    struct round **link = &shares->rounds;
    struct registrant_identity identity;
    struct host_task task;

    rounds_prune(shares);
    while (*link && (*link)->stage == ROUND_QUOTED) {
        link = &(*link)->next;
    }
    if (shares->working || !*link || uplink_identity(shares->uplink, &identity) != STATUS_OK) {
        return;
    }
    if ((*link)->stage == ROUND_CHALLENGED) {
        task = quote_task(shares, &(*link)->challenge, &identity);
    } else {
        task = (struct host_task){.credential_blob = (*link)->release.credential_blob,
                                  .credential_secret = (*link)->release.credential_secret};
    }
    if (host_submit_background(shares->host, &task, on_worked, shares) == STATUS_OK) {
        shares->working = round_unlink(link);
    }
}

/* --- messages --- */

void node_shares_on_challenge(struct node_shares *shares, struct view payload)
{
    OWN(round) struct round *round = calloc(1, sizeof *round);
    const struct share_hold *hold;

    if (!round || share_challenge_parse(payload, &round->challenge) != STATUS_OK) {
        log_event(LOG_WARNING, "share-challenge-malformed", "size=%zu", payload.size);
        return;
    }
    hold = first_waiting(shares, &round->challenge.vms);
    if (!hold) {
        round_drop(shares, TAKE(round));
        return;
    }
    round->vm = hold->vm;
    round->customer = hold->customer;
    round->until_ms = time_boot_ms() + ROUND_MS;
    rounds_make_room(shares, &hold->vm);
    rounds_append(&shares->rounds, TAKE(round));
    work_next(shares);
}

void node_shares_on_release(struct node_shares *shares, struct view payload)
{
    OWN(share_release) struct share_release release = {0};

    if (share_release_parse(payload, &release) != STATUS_OK) {
        log_event(LOG_WARNING, "share-release-malformed", "size=%zu", payload.size);
        return;
    }
    for (struct round *round = shares->rounds; round; round = round->next) {
        if (round->stage == ROUND_QUOTED &&
            memcmp(round->challenge.nonce, release.nonce, sizeof release.nonce) == 0) {
            round->stage = ROUND_RELEASED;
            round->release = TAKE(release);
            work_next(shares);
            return;
        }
    }
}

/* --- lifetime --- */

void node_shares_reset(struct node_shares *shares)
{
    if (shares->working) {
        host_forget(shares->host, shares);
        round_free(TAKE(shares->working));
    }
    while (shares->rounds) {
        round_free(round_unlink(&shares->rounds));
    }
    /* A member of an earlier release must never get an ask, not even an empty one. */
    if (shares->holds) {
        ask_soon(shares);
    }
}

struct node_shares *node_shares_new(struct uv_loop_s *loop, const struct uplink *uplink,
                                    struct host *host)
{
    struct node_shares *shares = malloc(sizeof *shares);

    ASSERT(shares);
    *shares = (struct node_shares){.uplink = uplink, .host = host};
    ASSERT(timer_new(loop, on_ask_due, shares, &shares->ask_timer) == STATUS_OK);
    return shares;
}

void node_shares_free(struct node_shares *shares)
{
    if (shares) {
        ASSERT(!shares->holds);
        node_shares_reset(shares);
        timer_free(shares->ask_timer);
        free(shares);
    }
}
