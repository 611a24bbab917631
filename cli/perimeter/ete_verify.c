/*
 * `ete verify`: a key holder verifies the members' TPMs in a closed epoch that is already running.
 *
 * The first run locks a random probe to each TPM, and the second finds the probes unlocked. The
 * ledger has a hash of each probe with its EK and AK, so one TPM cannot answer for another.
 */
#include "cli/common/output.h"
#include "cli/perimeter/ledger.h"
#include "cli/perimeter/tpm_review.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/crypto/entropy.h"
#include "lib/perimeter/closed_members.h"

#include <inttypes.h>
#include <stdio.h>

enum { PROBE_RANDOM_SIZE = 32 };

struct candidate {
    struct member_tpm tpm;
    char probe_path[PATH_MAX]; /* It is empty until the member's request has been read. */
};

struct verification {
    const struct cli *cli;
    struct signing signing;
    struct manifest *manifest;
    struct bytes ledger;
    struct digest seed;
    struct candidate candidates[MANIFEST_MEMBER_COUNT_MAX]; /* In the manifest's order. */
};

static void verification_free(struct verification *verification)
{
    signing_free(&verification->signing);
    manifest_cleanup(&verification->manifest);
    bytes_free(&verification->ledger);
}
DEFINE_OWN_VALUE(verification, verification_free)

static enum exit_code request_read(struct verification *verification, const char *path)
{
    const struct manifest *manifest = verification->manifest;
    const struct cli *cli = verification->cli;
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bytes) struct bytes bytes = {0};
    struct endorsement_request request;
    struct candidate *candidate;
    enum status status;

    CLI_TRY(file_load(&cli->client, path, ENDORSEMENT_REQUEST_SIZE_MAX, &bytes));
    status = endorsement_request_check(bytes_view(&bytes), &verification->signing.files.root,
                                       manifest, (struct view){0}, &request, &refusal);
    if (status != STATUS_OK) {
        return report_about(cli, "verify", path, status, &refusal);
    }
    verification->seed = endorsement_seed(&request.endorsement);
    if (!ledger_has(bytes_view(&verification->ledger), LEDGER_CLOSED, manifest->epoch,
                    &verification->seed)) {
        return report(cli, EXIT_FAILED,
                      "if the epoch is closed, first sign or endorse in it with " JOIN_OPTIONS,
                      "this key has not stated that the seed in %s belongs to closed members",
                      path);
    }
    candidate = &verification->candidates[request.member - manifest->members];
    if (snprintf(candidate->probe_path, PATH_MAX, "%s.%.8s.probe", path,
                 hex_digest(&verification->signing.key_id).text) >= PATH_MAX) {
        return report_usage(cli, "the path %s is too long", path);
    }
    return tpm_review_renewal(cli, manifest, request.member, bytes_view(&bytes), &candidate->tpm);
}

static enum exit_code requests_read(struct verification *verification)
{
    const struct manifest *manifest = verification->manifest;
    const struct cli *cli = verification->cli;

    for (size_t i = 0; i < cli->argument_count; i++) {
        CLI_TRY(request_read(verification, argument_at(cli, i)));
    }
    for (size_t i = 0; i < manifest->member_count; i++) {
        if (!verification->candidates[i].probe_path[0]) {
            return report(cli, EXIT_FAILED,
                          "give a request of every member; if one cannot make any, have the seed "
                          "replaced with `tccpctl cluster rotate`",
                          "there is no request of member %s", manifest->members[i].name);
        }
    }
    return EXIT_DONE;
}

static struct digest probe_digest(const struct manifest *manifest, const struct member_tpm *tpm,
                                  struct view probe)
{
    const struct scope scope = {manifest->perimeter_id, manifest->epoch};
    struct canonical canonical = canonical_begin("tccp-tpm-probe", &scope);

    canonical_field(&canonical, tpm_name_view(&tpm->ek.name));
    canonical_field(&canonical, tpm_name_view(&tpm->ak_name));
    canonical_field(&canonical, probe);
    return canonical_hash(&canonical);
}

static enum exit_code probe_write(const struct verification *verification,
                                  const struct candidate *candidate)
{
    uint8_t probe[sizeof PROBE_MAGIC + PROBE_RANDOM_SIZE] = PROBE_MAGIC;
    OWN(bytes) struct bytes lock = {0};
    struct digest digest;
    enum status status;

    entropy_fill(probe + sizeof PROBE_MAGIC, PROBE_RANDOM_SIZE);
    digest = probe_digest(verification->manifest, &candidate->tpm, VIEW_OF_ARRAY(probe));
    status = bytes_copy(VIEW_OF_ARRAY(probe), &lock);
    secret_wipe(probe, sizeof probe);
    status = status == STATUS_OK ? signing_lock(&candidate->tpm, &lock) : status;
    CLI_TRY(cli_check(verification->cli, "make a probe", status));
    CLI_TRY(ledger_note(verification->cli, verification->signing.key_path, LEDGER_PROBE,
                        verification->manifest->epoch, &digest));
    return file_store(&verification->cli->client, candidate->probe_path, 0644, bytes_view(&lock));
}

static enum exit_code probe_check(const struct verification *verification,
                                  const struct candidate *candidate, bool *ret_is_unlocked)
{
    OWN(bytes) struct bytes probe = {0};
    struct digest digest;

    *ret_is_unlocked = false;
    if (!file_exists(candidate->probe_path)) {
        return probe_write(verification, candidate);
    }
    CLI_TRY(
        file_load(&verification->cli->client, candidate->probe_path, TPM_LOCK_SIZE_MAX, &probe));
    digest = probe_digest(verification->manifest, &candidate->tpm, bytes_view(&probe));
    *ret_is_unlocked = ledger_has(bytes_view(&verification->ledger), LEDGER_PROBE,
                                  verification->manifest->epoch, &digest);
    if (*ret_is_unlocked || tpm_lock_is(bytes_view(&probe))) {
        return EXIT_DONE;
    }
    return report(verification->cli, EXIT_UNTRUSTED,
                  "remove it to get a new probe; if the member cannot unlock that, have the seed "
                  "replaced with `tccpctl cluster rotate`",
                  "%s is not what this key has locked to that TPM", candidate->probe_path);
}

/* The ledger has only the digests of earlier manifests, so the holder has to vouch for those. */
static enum exit_code epoch_record(const struct verification *verification)
{
    const uint64_t epoch = verification->manifest->epoch;

    note(verification->cli,
         "All members in this manifest have genuine TPMs. A member that was removed or replaced\n"
         "may also have had the seed. If there was one, decline, and have the seed replaced.");
    CLI_TRY(confirm(verification->cli,
                    "Confirm that no manifest of epoch %" PRIu64 " had a member with another TPM",
                    epoch));
    return ledger_note(verification->cli, verification->signing.key_path, LEDGER_VERIFIED, epoch,
                       &verification->seed);
}

enum exit_code ete_verify(struct cli *cli)
{
    static const struct column columns[] = {{"EPOCH", "epoch", 0},
                                            {"COMPLETE", "complete", 0},
                                            {"LOCKED PROBES", "locked", 0},
                                            {NULL, NULL, 0}};
    OWN(verification) struct verification verification = {.cli = cli};
    OWN(value) struct value *object = value_object(), *locked = value_list();
    bool is_complete = true;

    CLI_TRY(signing_begin(cli, &verification.signing));
    CLI_TRY(signing_manifest(cli, &verification.signing, &verification.manifest));
    CLI_TRY(ledger_load(cli, verification.signing.key_path, &verification.ledger));
    CLI_TRY(requests_read(&verification));
    for (size_t i = 0; i < verification.manifest->member_count; i++) {
        const struct candidate *candidate = &verification.candidates[i];
        bool is_unlocked;

        CLI_TRY(probe_check(&verification, candidate, &is_unlocked));
        if (!is_unlocked) {
            note(cli, "The operator runs `tccpctl cluster unlock %s --addr relay:%s`.",
                 candidate->probe_path, verification.manifest->members[i].name);
            value_add(locked, value_string(candidate->probe_path));
            is_complete = false;
        }
    }
    if (is_complete) {
        CLI_TRY(epoch_record(&verification));
    } else {
        note(cli, "Then put the unlocked files in their place, and run this command again.");
    }
    value_set_number(object, "epoch", verification.manifest->epoch);
    value_set_bool(object, "complete", is_complete);
    value_set(object, "locked", TAKE(locked));
    return output_object(cli, object, columns);
}
