#include "tcd/check_command.h"

#include "lib/base/time_text.h"
#include "lib/checkup/machine.h"
#include "lib/checkup/network.h"
#include "lib/checkup/process.h"
#include "lib/daemon/file.h"
#include "lib/transport/timer.h"
#include "tcd/keys/custody.h"
#include "tcd/server/config.h"
#include "tcd/state/member_state.h"

#include <string.h>

static struct in_force *configured_documents(struct checkup *checkup, const struct config *config)
{
    OWN(bytes) struct bytes bytes = {0};
    struct in_force *documents = NULL;
    struct refusal refusal = {0};
    enum status status;

    if (!checkup_file(checkup, "bundle", config->bundle_path)) {
        return NULL;
    }
    status = file_read(config->bundle_path, BUNDLE_SIZE_MAX, &bytes);
    if (status == STATUS_OK) {
        status = in_force_of_bundle(bytes_view(&bytes), &config->perimeter_id, time_wall_s(),
                                    &documents, &refusal);
    }
    if (status != STATUS_OK) {
        checkup_error(checkup, "bundle-invalid",
                      CHECKUP_TEXT("%s cannot be used: %s", config->bundle_path,
                                   refusal.detail[0] ? refusal.detail : status_text(status)),
                      "copy the output of `tccpctl perimeter bundle` there as a regular file, and "
                      "check the setting perimeter");
    } else if (root_check_pin(&documents->bundle->root, &config->succession_pin, "the pinned",
                              &refusal) != STATUS_OK) {
        checkup_error(checkup, "bundle-invalid",
                      CHECKUP_TEXT("%s cannot be used: %s", config->bundle_path, refusal.detail),
                      "copy the current bundle there, and check the setting succession-pin");
    }
    return documents;
}

/* Returns NULL if the member has not joined yet. tcd itself reports a damaged state. */
static struct in_force *stored_documents(struct checkup *checkup, const struct config *config)
{
    OWN(member_state) struct member_state state = {0};
    struct in_force *documents = NULL;
    struct refusal refusal = {0};

    if (member_state_read(NULL, config->state_directory, &state) != STATUS_OK) {
        return NULL;
    }
    if (strcmp(state.name, config->member) != 0) {
        checkup_error(
            checkup, "state-of-other-member",
            CHECKUP_TEXT("%s belongs to the member %s, not to %s", config->state_directory,
                         state.name, config->member),
            "correct the setting member; if this host is a clone, move the directory away");
    }
    return in_force_of_bundle(bytes_view(&state.bundle), &config->perimeter_id, time_wall_s(),
                              &documents, &refusal) == STATUS_OK
               ? documents
               : NULL;
}

static const struct manifest *newer_manifest(const struct in_force *configured,
                                             const struct in_force *stored)
{
    return stored && perimeter_memory_check(&configured->bundle->seen, &stored->bundle->seen,
                                            NULL) == STATUS_OK
               ? stored->bundle->manifest
               : configured->bundle->manifest;
}

/* Returns whether the members have stopped listening, because their endorsement is not valid. */
static bool dates_check(struct checkup *checkup, const struct in_force *configured,
                        const struct in_force *stored)
{
    const struct manifest *manifest = newer_manifest(configured, stored);
    const struct bundle *bundle = configured->bundle;

    if (stored && stored->bundle->has_endorsement && !bundle->endorsed &&
        (stored->bundle->endorsed || !bundle->has_endorsement ||
         in_force_is_older(configured, stored))) {
        bundle = stored->bundle;
    }
    if (time_wall_s() > manifest->not_after_s) {
        checkup_error(
            checkup, "manifest-expired",
            CHECKUP_TEXT("the manifest expired at %s", time_show(manifest->not_after_s).text),
            refusal_hint(REFUSAL_MANIFEST_EXPIRED));
    }
    if (!bundle->has_endorsement || bundle->endorsed) {
        return false;
    }
    checkup_error(
        checkup, "endorsement-invalid",
        CHECKUP_TEXT("this member's endorsement is valid only from %s to %s",
                     time_show(bundle->endorsement.not_before_s).text,
                     time_show(bundle->endorsement.not_after_s).text),
        "check this host's clock; if the others have been renewed, install the bundle "
        "from `tccpctl perimeter show --out FILE`; otherwise, " ENDORSEMENT_EXPIRED_REMEDY);
    return true;
}

static void addresses_check(struct checkup *checkup, const struct config *config,
                            const struct manifest *manifest, const struct manifest_member *self,
                            bool is_running, bool checks_others)
{
    checkup_own_address(checkup, *config->listen ? config->listen : self->address,
                        "the setting listen", is_running);
    checkup_own_address(checkup, *config->raft_listen ? config->raft_listen : self->raft_address,
                        "the setting raft-listen", is_running);
    for (size_t i = 0; checks_others && i < manifest->member_count; i++) {
        if (&manifest->members[i] != self) {
            checkup_member_address(checkup, manifest->members[i].address, "the manifest");
            checkup_member_address(checkup, manifest->members[i].raft_address, "the manifest");
        }
    }
}

static void identity_check(struct checkup *checkup, const struct manifest *manifest,
                           const struct manifest_member *self, struct tpm *tpm,
                           const struct tpm_identity *identity)
{
    struct refusal refusal = {0};

    if (manifest_member_by_ak(manifest, bytes_view(&identity->ak_name)) != self) {
        checkup_error(checkup, "tpm-not-in-manifest",
                      CHECKUP_TEXT("the manifest lists another TPM for the member %s", self->name),
                      "correct the setting member, or put the output of `tcd --show-identity` into "
                      "the manifest");
    }
    if (custody_check_boot(manifest, tpm, &refusal) == STATUS_REFUSED) {
        checkup_error(
            checkup, "boot-not-allowed",
            CHECKUP_TEXT("the manifest does not allow this boot: %s", refusal.detail),
            "boot the approved firmware and kernel, or add this boot to the members' policy");
    }
}

static void membership_check(struct checkup *checkup, const struct config *config,
                             const struct inspection_source *source, bool is_running)
{
    OWN(tpm) struct tpm *tpm = NULL;
    OWN(tpm_identity) struct tpm_identity identity = {0};
    OWN(in_force) struct in_force *configured = configured_documents(checkup, config);
    OWN(in_force) struct in_force *stored = stored_documents(checkup, config);
    const bool has_tpm = checkup_tpm(checkup, source, is_running, &tpm, &identity);
    const struct manifest_member *self;
    const struct manifest *manifest;
    bool is_cut_off;

    if (has_tpm) {
        checkup_tpm_owner(checkup, source->tcti, tpm, true);
    }
    if (!configured) {
        return;
    }
    is_cut_off = dates_check(checkup, configured, stored);
    manifest = newer_manifest(configured, stored);
    self = manifest_member_by_name(manifest, config->member);
    if (!self) {
        checkup_error(
            checkup, "member-unknown",
            CHECKUP_TEXT("the manifest has no member %s", config->member),
            "correct the setting member, or install a bundle whose manifest lists this host");
        return;
    }
    if (has_tpm) {
        identity_check(checkup, manifest, self, tpm, &identity);
    }
    addresses_check(checkup, config, manifest, self, is_running, !is_cut_off);
}

bool member_checkup_run(const char *config_path)
{
    OWN(config) struct config config = {0};
    struct checkup checkup = {.output = stdout};
    struct inspection_source source;
    char error[CONFIG_ERROR_SIZE] = "";
    bool is_running;

    if (config_read(config_path, &config, error) != STATUS_OK) {
        checkup_error(&checkup, "config-invalid", error, "correct the file; see `man tcd.conf`");
        return false;
    }
    source = (struct inspection_source){config.tcti, config.event_log_path, config.ima_log_path,
                                        config.ek_certificate_path};
    is_running = checkup_process(&checkup, "tcd", config_path,
                                 "while all other members are healthy: systemctl restart tcd");
    checkup_kernel(&checkup, &source, config.development);
    if (checkup_become(&checkup, CHECKUP_SERVICE_USER, true)) {
        (void)checkup_file(&checkup, "--config", config_path);
        checkup_state_directory(&checkup, config.state_directory);
        membership_check(&checkup, &config, &source, is_running);
    }
    return !checkup.has_error;
}
