#include "cli/perimeter/recovery_review.h"

#include "cli/perimeter/ledger.h"

#include "lib/base/arithmetic.h"

#include <inttypes.h>

#define WHAT "order this recovery"

static uint64_t last_epoch(const struct recovery_review *review, const struct recovery *order)
{
    return max_u64(ledger_highest(review->ledger, LEDGER_ENDORSEMENT),
                   max_u64(order->scope.epoch, order->lost_epoch));
}

/* A handover needs no order, and uses up one era for each epoch by which it advances. A survivor
 * can have missed one only if a later epoch was closed. */
static uint64_t era_after(const struct recovery_review *review, const struct recovery *order,
                          uint64_t era)
{
    const uint64_t epoch =
        order->has_backup
            ? last_epoch(review, order)
            : max_u64(ledger_highest(review->ledger, LEDGER_CLOSED), order->scope.epoch);

    return max_u64(ledger_highest(review->ledger, LEDGER_RECOVERY), era) +
           (epoch - order->scope.epoch) + 1;
}

static uint64_t first_unused_era(const struct recovery_review *review, const struct recovery *order)
{
    return era_after(review, order, era_of(order->raft_id));
}

/* The abandoned order is in its signers' ledgers, so the new one must also be beyond that. */
static struct phrase hint_to_begin_again(const struct recovery_review *review,
                                         const struct recovery *order)
{
    return phrase_of("if no coordinator is running, remove the order, and sign it first yourself; "
                     "all holders give --era %" PRIu64,
                     era_after(review, order, order->era));
}

static enum exit_code lost_endorsement_adopt(const struct recovery_review *review, const char *path,
                                             struct recovery *order)
{
    const uint64_t lowest = max_u64(last_epoch(review, order), order->scope.epoch + 1);
    OWN(signed_document) Tccp__SignedDocument *document = NULL;
    struct refusal refusal = {.code = REFUSAL_NONE};
    struct endorsement lost;
    enum status status;

    CLI_TRY(signed_document_load(review->cli, path, &document));
    status = endorsement_check_signed(document, &review->signing->files.root, &lost, &refusal);
    if (status != STATUS_OK) {
        return report_about(review->cli, "trust", path, status, &refusal);
    }
    if (lost.epoch < lowest) {
        return report(
            review->cli, EXIT_FAILED, "give the last endorsement, or leave out --lost-endorsement",
            "%s is for epoch %" PRIu64 ", which is not the last lost one", path, lost.epoch);
    }
    order->lost_epoch = lost.epoch;
    order->lost_tc_sign = lost.tc_sign;
    /* One of any k holders has endorsed that epoch, and knows if it was opened. */
    order->lost_was_closed = review->is_closed &&
                             (!review->begun || review->begun->lost_was_closed) &&
                             (ledger_has(review->ledger, LEDGER_CLOSED, lost.epoch, NULL) ||
                              !ledger_has(review->ledger, LEDGER_ENDORSEMENT, lost.epoch, NULL));
    return EXIT_DONE;
}

static enum exit_code begun_compare(const struct recovery_review *review,
                                    const struct recovery *order)
{
    const struct recovery *begun = review->begun;

    if (begun->lost_epoch < order->lost_epoch) {
        return report(review->cli, EXIT_UNTRUSTED, hint_to_begin_again(review, order).text,
                      "cannot " WHAT
                      ": the order omits that the seed was replaced in epoch %" PRIu64,
                      order->lost_epoch);
    }
    if (!view_equal(perimeter_key_view(&begun->lost_tc_sign),
                    perimeter_key_view(&order->lost_tc_sign))) {
        return report(
            review->cli, EXIT_FAILED,
            begun->lost_tc_sign.size
                ? "give the same --lost-endorsement as the first holder, or remove the order"
                : "leave out --lost-endorsement, or remove the order and have every holder sign "
                  "again with it",
            "cannot " WHAT ": the order was begun %s",
            begun->lost_tc_sign.size ? "with the endorsement of a lost epoch"
                                     : "without --lost-endorsement");
    }
    return EXIT_DONE;
}

enum exit_code recovery_review_complete(const struct recovery_review *review,
                                        struct recovery *order)
{
    const char *path = option_value(review->cli, "lost-endorsement");
    const struct recovery *begun = review->begun;
    const uint64_t last = max_u64(last_epoch(review, order), begun ? begun->lost_epoch : 0);

    order->lost_epoch = last > order->scope.epoch ? last : 0;
    CLI_TRY(path ? lost_endorsement_adopt(review, path, order) : EXIT_DONE);
    if (!option_value(review->cli, "era")) {
        order->era = begun ? begun->era : max_u64(order->era, first_unused_era(review, order));
    }
    return begun ? begun_compare(review, order) : EXIT_DONE;
}

static void lost_epochs_warn(const struct recovery_review *review, const struct recovery *order)
{
    const struct client_context *client = &review->cli->client;
    const uint64_t last = last_epoch(review, order);

    if (!order->has_backup) {
        client_alert(client, "seed-replaced",
                     "this member has the seed of epoch %" PRIu64
                     ", and you have endorsed epoch %" PRIu64
                     "; if that has begun, recover from one of its members or backups instead",
                     order->scope.epoch, last);
        return;
    }
    client_alert(
        client, "seed-replaced",
        "you release the seed of epoch %" PRIu64 ", which has been REPLACED. If it has leaked, "
        "this backup could be forged. Sign only if no member or backup of a later epoch is left",
        order->scope.epoch);
    client_alert(
        client, "epochs-lost",
        "the coordinator will serve no host or customer until a rotation to epoch %" PRIu64
        ". VMs of the lost epochs have to be rescued, and volumes that closed nodes created "
        "in them never open again",
        last + 1);
    if (order->lost_tc_sign.size == 0) {
        client_alert(client, "labels-unverifiable",
                     "without --lost-endorsement, data disks, sizes and snapshots from after the "
                     "backup are not restored from the nodes");
    }
}

enum exit_code recovery_review_check(const struct recovery_review *review,
                                     const struct recovery *order, const struct digest *digest)
{
    const struct perimeter_root *root = &review->signing->files.root;
    const uint64_t last_ordered = ledger_highest(review->ledger, LEDGER_RECOVERY);
    const uint64_t unused = first_unused_era(review, order);

    if (order->era < unused && !ledger_has(review->ledger, LEDGER_RECOVERY, last_ordered, digest)) {
        const struct refusal refusal = refusal_make(
            REFUSAL_ERA_BEGUN, "recoveries or handovers may have reached era %" PRIu64, unused - 1);

        return report_refusal_with(review->cli, WHAT, &refusal,
                                   hint_to_begin_again(review, order).text);
    }
    if (last_epoch(review, order) > order->scope.epoch) {
        lost_epochs_warn(review, order);
    }
    if (root->threshold <= root->key_count / 2 || root->succession > 0 ||
        review->ledger.size == 0) {
        client_alert(&review->cli->client, "ledger-incomplete",
                     "the signers' ledgers may lack an earlier recovery or rotation. Ask the other "
                     "holders: era %" PRIu64 " must be unused (--era), and epoch %" PRIu64
                     " must be the last (--lost-endorsement)",
                     order->era, last_epoch(review, order));
    }
    return EXIT_DONE;
}
