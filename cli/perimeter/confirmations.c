#include "cli/perimeter/confirmations.h"

#include "cli/perimeter/ledger.h"

#include "lib/client/base/files.h"
#include "lib/perimeter/closed_members.h"

#include <inttypes.h>

static struct digest entry_of(const struct manifest *manifest, size_t member)
{
    return sha256_two(digest_view(&manifest->digest),
                      tpm_name_view(&manifest->members[member].ak_name));
}

static void request_count(struct confirmations *confirmations, const struct closed_review *review,
                          const struct endorsement_request *request)
{
    const struct digest seed = endorsement_seed(&request->endorsement);
    const struct manifest *manifest = review->manifest;

    if (digest_equal(&seed, &review->seed) && request->retired_before == manifest->version &&
        digest_equal(&request->applied.manifest, &manifest->digest)) {
        confirmations->has[request->member - manifest->members] = true;
    }
}

static enum exit_code file_count(struct confirmations *confirmations,
                                 const struct closed_review *review, const char *path)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes bytes = {0};
    struct endorsement_request request;
    enum status status;

    CLI_TRY(file_load(&review->cli->client, path, ENDORSEMENT_REQUEST_SIZE_MAX, &bytes));
    status = endorsement_request_check(bytes_view(&bytes), &review->signing->files.root,
                                       review->manifest, (struct view){0}, &request, &refusal);
    if (status != STATUS_OK) {
        return report_about(review->cli, "accept the confirmation", path, status, &refusal);
    }
    request_count(confirmations, review, &request);
    return EXIT_DONE;
}

enum exit_code confirmations_review(const struct closed_review *review,
                                    struct confirmations *ret_confirmations)
{
    const struct view ledger = bytes_view(&review->ledger);
    const struct manifest *manifest = review->manifest;
    const char *path;

    *ret_confirmations = (struct confirmations){0};
    if (!review->signs_statement || !review->request->has_challenge) {
        return EXIT_DONE;
    }
    ret_confirmations->count = manifest->member_count;
    request_count(ret_confirmations, review, review->request);
    for (size_t i = 0; (path = option_value_at(review->cli, "confirmation", i)); i++) {
        CLI_TRY(file_count(ret_confirmations, review, path));
    }
    for (size_t i = 0; i < manifest->member_count; i++) {
        const struct digest entry = entry_of(manifest, i);

        ret_confirmations->has[i] |=
            ledger_has(ledger, LEDGER_CONFIRMED, manifest->version, &entry);
        if (!ret_confirmations->has[i]) {
            client_alert(&review->cli->client, "manifest-unconfirmed",
                         "%s has not confirmed manifest %" PRIu64
                         ", so a withdrawn image may still "
                         "open its seed; see --confirmation in `tccpctl help ete endorse`",
                         manifest->members[i].name, manifest->version);
        }
    }
    if (ledger_has(ledger, LEDGER_CLOSED, manifest->epoch, NULL) &&
        !ledger_has(ledger, LEDGER_LOCKED, manifest->epoch, NULL)) {
        client_alert(&review->cli->client, "seed-not-retirable",
                     "release 0.3 has sealed this seed, and those copies cannot be "
                     "retired; see `tccpctl help cluster rotate`");
    }
    return EXIT_DONE;
}

enum exit_code confirmations_commit(const struct confirmations *confirmations,
                                    const struct closed_review *review)
{
    for (size_t i = 0; i < confirmations->count; i++) {
        const struct digest entry = entry_of(review->manifest, i);

        if (confirmations->has[i]) {
            CLI_TRY(ledger_note(review->cli, review->signing->key_path, LEDGER_CONFIRMED,
                                review->manifest->version, &entry));
        }
    }
    return EXIT_DONE;
}

void confirmations_describe(const struct confirmations *confirmations,
                            const struct manifest *manifest, struct value *object)
{
    struct value *names = confirmations->count > 0 ? value_list() : value_null();

    for (size_t i = 0; i < confirmations->count; i++) {
        if (!confirmations->has[i]) {
            value_add(names, value_string(manifest->members[i].name));
        }
    }
    value_set(object, "unconfirmed_members", names);
}
