#include "tcd/keys/custody.h"

#include "lib/base/log.h"
#include "tcd/core/codec/level.h"
#include "tcd/keys/seed_store.h"
#include "tcd/state/state_number.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/*
 * What the PCRs may be: as the members' policy lists them, but for PCR 10, which grows with every
 * program that runs. The cap has to be as it is.
 */
static enum status pcrs_make(const struct manifest *manifest, struct tpm *tpm,
                             struct pcr_policy *ret_pcrs)
{
    const struct pcr_policy *policy = &manifest->member_policy->pcrs;
    uint32_t cap = 1u << AUTHORITY_CAP_PCR;

    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        if (!(policy->listed >> pcr & 1) || pcr == PCR_IMA) {
            continue;
        }
        TRY(pcr_policy_list(ret_pcrs, pcr));
        for (size_t i = 0; i < policy->allowed[pcr].count; i++) {
            TRY(pcr_policy_allow(ret_pcrs, pcr, &policy->allowed[pcr].values[i]));
        }
    }
    return policy->listed & cap ? STATUS_OK : tpm_pcr_allow_present(tpm, cap, ret_pcrs);
}

bool custody_is_in_scope(const struct authority *authority, const struct manifest *manifest)
{
    const struct scope *scope = authority_scope(authority);

    return scope->epoch == manifest->epoch &&
           digest_equal(&scope->perimeter_id, &manifest->perimeter_id);
}

static enum status sealing_pcrs_make(const struct authority *authority,
                                     const struct manifest *manifest, struct tpm *tpm,
                                     struct pcr_policy *ret_pcrs)
{
    return custody_is_in_scope(authority, manifest) ? pcrs_make(manifest, tpm, ret_pcrs)
                                                    : STATUS_UNTRUSTED;
}

static enum status folder_begin(const struct custody *custody, const struct manifest *manifest,
                                struct tpm *tpm)
{
    char folder[PATH_MAX];
    struct state_number_place place = {folder, tpm, NULL};
    struct state_number_store store = state_number_store_of(&place);

    (void)snprintf(folder, sizeof folder, "%s/raft", custody->state_directory);
    if (mkdir(folder, 0700) != 0 && errno != EEXIST) {
        return STATUS_IO;
    }
    /* The TPM's driver has logged why it has no counter. */
    return state_number_require(state_number_raise(&store), manifest->development, NULL);
}

enum status custody_keep(const struct custody *custody, const struct authority *authority,
                         const struct manifest *manifest, struct tpm *tpm)
{
    TRY(folder_begin(custody, manifest, tpm));
    return custody_store(custody, authority, manifest, tpm);
}

enum status custody_store(const struct custody *custody, const struct authority *authority,
                          const struct manifest *manifest, struct tpm *tpm)
{
    OWN(pcr_policy) struct pcr_policy pcrs = {0};

    TRY(sealing_pcrs_make(authority, manifest, tpm, &pcrs));
    return authority_store(authority, tpm, &pcrs, custody->state_directory);
}

/* --- a closed member's record --- */

static void terms_adopt(struct member_drive *drive, const struct seed_terms *terms)
{
    drive->sealed_version = terms->manifest_version;
    drive->retired_before = terms->retired_before;
}

static enum status seal_counter_get(struct tpm *tpm, uint64_t *ret_value)
{
    const enum status status = tpm_seal_counter_read(tpm, ret_value);

    return status == STATUS_NOT_FOUND ? tpm_seal_counter_raise(tpm, ret_value) : status;
}

static enum status record_store(struct member_drive *drive, const struct authority *authority,
                                const struct manifest *manifest, struct tpm *tpm,
                                struct seed_record record, const struct seed_terms *terms)
{
    OWN(pcr_policy) struct pcr_policy pcrs = {0};
    OWN(bytes) struct bytes sealed_seed = {0};
    OWN(authority) struct authority *opened = NULL;

    TRY(sealing_pcrs_make(authority, manifest, tpm, &pcrs));
    TRY(authority_seal(authority, tpm, &pcrs, terms, &sealed_seed));
    record.seed = bytes_view(&sealed_seed);
    /* All members get their first limit together, so TPMs that mishandle it would lose the seed. */
    if (drive->sealed_version == 0 && custody_check_boot(manifest, tpm, NULL) != STATUS_REFUSED) {
        TRY(authority_unseal(authority_scope(authority), tpm, record.seed, &opened,
                             &(struct seed_terms){0}));
    }
    TRY(seed_record_write(drive, &record));
    terms_adopt(drive, terms);
    log_event(LOG_NOTICE, "seed-stored", "file=\"seed record\" epoch=%llu pcrs=%s manifest=%llu",
              (unsigned long long)authority_scope(authority)->epoch, pcr_names(pcrs.listed).text,
              (unsigned long long)manifest->version);
    return STATUS_OK;
}

enum status custody_keep_record(const struct custody *custody, const struct authority *authority,
                                const struct manifest *manifest, struct tpm *tpm,
                                struct seed_record record)
{
    /* Any host but a perimeter's first founder may have been a member before it was wiped. */
    const bool is_first_copy = record.mark.size > 0 && manifest->epoch == 1;
    struct seed_terms terms = {.manifest_version = manifest->version,
                               .retired_before = is_first_copy ? manifest->version : 0};

    TRY(seal_counter_get(tpm, &terms.limit));
    return record_store(custody->drive, authority, manifest, tpm, record, &terms);
}

static enum status record_open(struct member_drive *drive, const struct scope *scope,
                               struct tpm *tpm, struct authority **ret_authority,
                               struct seed_terms *ret_terms)
{
    OWN(seed_record) struct seed_record record = {0};

    TRY(seed_record_read(drive, &record));
    return authority_unseal(scope, tpm, record.seed, ret_authority, ret_terms);
}

enum status custody_load(const struct custody *custody, const struct scope *scope, struct tpm *tpm,
                         struct authority **ret_authority)
{
    return custody->drive
               ? record_open(custody->drive, scope, tpm, ret_authority, &(struct seed_terms){0})
               : authority_load(scope, tpm, custody->state_directory, ret_authority);
}

enum status custody_resume(const struct custody *custody, const struct scope *scope,
                           struct tpm *tpm, struct authority **ret_authority)
{
    struct seed_terms terms;

    if (!custody->drive) {
        return custody_load(custody, scope, tpm, ret_authority);
    }
    TRY(record_open(custody->drive, scope, tpm, ret_authority, &terms));
    terms_adopt(custody->drive, &terms);
    return STATUS_OK;
}

/* --- a manifest took effect --- */

struct sealing {
    const struct custody *custody;
    struct in_force *in_force;
    uint32_t level;
    struct refusal refusal; /* of the present boot */
};

static void sealing_free(void *argument)
{
    struct sealing *sealing = argument;

    in_force_release(sealing->in_force);
    free(sealing);
}

static enum status boot_check(struct tpm *tpm, const struct pcr_policy *pcrs,
                              struct refusal *ret_refusal)
{
    uint32_t mask = pcr_policy_mask(pcrs);
    OWN(bytes) struct bytes values = {0};
    struct pcr_bank bank;

    TRY(tpm_pcr_read(tpm, mask, &values));
    TRY(pcr_bank_of_view(bytes_view(&values), mask, &bank));
    return pcr_policy_check(pcrs, &bank, ret_refusal);
}

enum status custody_check_boot(const struct manifest *manifest, struct tpm *tpm,
                               struct refusal *ret_refusal)
{
    OWN(pcr_policy) struct pcr_policy pcrs = {0};

    TRY(pcrs_make(manifest, tpm, &pcrs));
    return boot_check(tpm, &pcrs, ret_refusal);
}

static bool needs_limit(const struct sealing *sealing)
{
    return sealing->level >= LEVEL_SEAL_COUNTER || sealing->custody->drive->sealed_version != 0;
}

static bool is_stored(const struct sealing *sealing, const struct pcr_policy *pcrs)
{
    const uint64_t version = sealing->in_force->bundle->manifest->version;
    const struct custody *custody = sealing->custody;
    OWN(seed_record) struct seed_record record = {0};
    struct scope scope;
    struct view blob;

    if (!custody->drive) {
        return authority_is_stored(custody->keyring->authority, pcrs, custody->state_directory);
    }
    /* The anchor can have older documents than the log, until the log has been applied. */
    if (version < custody->drive->sealed_version) {
        return true;
    }
    if (seed_record_read(custody->drive, &record) != STATUS_OK || record.mark.size > 0 ||
        !view_equal(record.bundle, bytes_view(&sealing->in_force->bundle_bytes)) ||
        seed_file_parse(record.seed, &scope, &blob) != STATUS_OK) {
        return false;
    }
    return needs_limit(sealing) ? custody->drive->retired_before == version
                                : tpm_is_sealed_to(blob, pcrs);
}

static enum status record_renew(const struct sealing *sealing, struct tpm *tpm)
{
    const struct seed_record record = {.bundle = bytes_view(&sealing->in_force->bundle_bytes)};
    const struct authority *authority = sealing->custody->keyring->authority;
    const struct manifest *manifest = sealing->in_force->bundle->manifest;
    struct member_drive *drive = sealing->custody->drive;
    struct seed_terms terms = {.manifest_version = manifest->version,
                               .retired_before = drive->retired_before};

    if (!needs_limit(sealing)) {
        return record_store(drive, authority, manifest, tpm, record, &(struct seed_terms){0});
    }
    TRY(seal_counter_get(tpm, &terms.limit));
    /* An interrupted attempt for an earlier manifest may have left a copy that survives one raise.
     */
    for (int raises = terms.retired_before < manifest->version ? 2 : 0; raises > 0; raises--) {
        terms.limit++;
        TRY(record_store(drive, authority, manifest, tpm, record, &terms));
        TRY(tpm_seal_counter_raise(tpm, &terms.limit));
    }
    terms.retired_before = manifest->version;
    return record_store(drive, authority, manifest, tpm, record, &terms);
}

static enum status seal_anew(void *argument, struct tpm *tpm)
{
    struct sealing *sealing = argument;
    const struct custody *custody = sealing->custody;
    const struct manifest *manifest = sealing->in_force->bundle->manifest;
    OWN(pcr_policy) struct pcr_policy pcrs = {0};
    enum status status;

    TRY(sealing_pcrs_make(custody->keyring->authority, manifest, tpm, &pcrs));
    if (is_stored(sealing, &pcrs)) {
        return STATUS_OK;
    }
    TRY(custody->drive
            ? record_renew(sealing, tpm)
            : authority_store(custody->keyring->authority, tpm, &pcrs, custody->state_directory));
    status = boot_check(tpm, &pcrs, &sealing->refusal);
    return status == STATUS_REFUSED ? STATUS_OK : status;
}

static void sealed(void *argument, struct host_report *report)
{
    const struct sealing *sealing = argument;

    if (report->status == STATUS_OK) {
        log_event(LOG_NOTICE, "seed-current", "manifest=%llu",
                  (unsigned long long)sealing->in_force->bundle->manifest->version);
    } else if (report->status != STATUS_CLOSED) {
        log_event(LOG_ERROR, "seed-not-sealed", "member=%s reason=\"%s\" manifest=%llu",
                  sealing->custody->member, status_text(report->status),
                  (unsigned long long)sealing->in_force->bundle->manifest->version);
    }
    if (sealing->refusal.code != REFUSAL_NONE) {
        log_event(LOG_WARNING, "boot-not-allowed",
                  "member=%s detail=\"%s\" hint=\"the manifest in force allows members other boots "
                  "than this one: reboot this machine into one of them; tcd does not start again "
                  "in this one\"",
                  sealing->custody->member, sealing->refusal.detail);
    }
}

void custody_follow(const struct custody *custody, uint32_t level, struct in_force *in_force)
{
    struct sealing *sealing;
    enum status status = STATUS_NO_MEMORY;

    if (level == LEVEL_FIRST && !custody->drive) {
        return;
    }
    sealing = calloc(1, sizeof *sealing);
    if (sealing) {
        *sealing = (struct sealing){
            .custody = custody, .in_force = in_force_hold(in_force), .level = level};
        status = host_send(
            custody->host,
            &(struct host_work){.run = seal_anew, .free = sealing_free, .argument = sealing},
            sealed, sealing);
    }
    if (status != STATUS_OK) {
        log_event(LOG_ERROR, "seed-not-sealed", "reason=\"%s\"", status_text(status));
        if (sealing) {
            sealing_free(sealing);
        }
    }
}
