#include "cli/site/site_approval.h"

#include "cli/common/documents.h"

#include "lib/base/message.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/bundle.h"
#include "lib/perimeter/manifest_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <unistd.h>

#define PENDING "state/pending"
#define TRAVELLING "approval"
#define STATEMENT "state/statement"

/* The contents of the files in an approval that is being packed. */
struct approval_parts {
    size_t count;
    struct bytes contents[3 * APPROVAL_LIST_MAX + 5];
    ProtobufCBinaryData policies[APPROVAL_LIST_MAX], logs[APPROVAL_LIST_MAX],
        confirmations[APPROVAL_LIST_MAX];
    struct word_set member_versions, node_versions; /* Their texts are borrowed. */
};

static void approval_parts_free(struct approval_parts *parts)
{
    for (size_t i = 0; i < parts->count; i++) {
        bytes_free(&parts->contents[i]);
    }
}
DEFINE_OWN_VALUE(approval_parts, approval_parts_free)

static enum exit_code part_load(const struct site *site, struct approval_parts *parts,
                                const char *path, ProtobufCBinaryData *ret_data)
{
    struct bytes *content = &parts->contents[parts->count++];

    CLI_TRY(file_load(&site->cli->client, path, APPROVAL_SIZE_MAX, content));
    *ret_data = protobuf_data(bytes_view(content));
    return EXIT_DONE;
}

/* A site whose coordinator is down has only its copy. The holders' ledgers make up for a missing
 * one. */
static enum exit_code statement_load(const struct site *site, struct approval_parts *parts,
                                     const char *kind, ProtobufCBinaryData *ret_data)
{
    const struct phrase kept = phrase_of(SITE_KEPT ".%s", kind);

    if (site->is_down) {
        return file_exists(kept.text) ? part_load(site, parts, kept.text, ret_data) : EXIT_DONE;
    }
    CLI_TRY(site_run(site, "perimeter show --allow-expired --%s " STATEMENT " --wait", kind));
    return part_load(site, parts, STATEMENT, ret_data);
}

static enum exit_code pending_store(const struct site *site, const Tccp__Approval *approval)
{
    OWN(bytes) struct bytes packed = {0};

    CLI_TRY(cli_check(site->cli, "pack the approval",
                      protobuf_pack(&approval->base, APPROVAL_SIZE_MAX, &packed)));
    site_approval_discard();
    return file_store(&site->cli->client, PENDING, 0644, bytes_view(&packed));
}

static enum exit_code issue(const struct site *site, const struct site_policy *policy,
                            bool has_statement, enum strict_mode proposal,
                            struct approval_parts *parts, Tccp__Approval *approval)
{
    struct word_set *members = &parts->member_versions, *nodes = &parts->node_versions;

    *members = policy->versions[IMAGE_MEMBER];
    *nodes = policy->versions[IMAGE_NODE];
    approval->format = proposal == STRICT_OFF ? APPROVAL_FORMAT : APPROVAL_FORMAT_STRICT;
    approval->proposes_strict = proposal == STRICT_ON;
    approval->proposes_lapse = proposal == STRICT_LAPSED;
    approval->variant = protobuf_string(site_string(site, "variant"));
    approval->member_versions = members->items;
    approval->n_member_versions = members->count;
    approval->node_versions = nodes->items;
    approval->n_node_versions = nodes->count;
    approval->policies = parts->policies;
    approval->event_logs = parts->logs;
    for (size_t i = 0; i < policy->node_policies.count; i++) {
        CLI_TRY(part_load(site, parts, policy->node_policies.items[i],
                          &parts->policies[approval->n_policies++]));
    }
    for (size_t i = 0; i < policy->all_models.count; i++) {
        CLI_TRY(
            part_load(site, parts,
                      phrase_of("state/models/%s/eventlog.bin", policy->all_models.items[i]).text,
                      &parts->logs[approval->n_event_logs++]));
    }
    if (has_statement) {
        CLI_TRY(statement_load(site, parts, "closed", &approval->closed));
    }
    if (has_statement && site_strict_shown(site) != STRICT_OFF) {
        CLI_TRY(statement_load(site, parts, "strict", &approval->strict));
    }
    return pending_store(site, approval);
}

enum strict_mode site_approval_proposal(const Tccp__Approval *approval)
{
    if (approval->proposes_lapse) {
        return STRICT_LAPSED;
    }
    return approval->proposes_strict ? STRICT_ON : STRICT_OFF;
}

uint64_t site_approval_next_version(const struct manifest *in_force)
{
    const uint64_t issued = strtoull(site_recall(SITE_ISSUED_VERSION).text, NULL, 10);

    return MAX(issued, in_force ? in_force->version : 0) + 1;
}

enum exit_code site_approval_ask_manifest(const struct site *site, const struct site_policy *policy,
                                          const struct manifest *manifest,
                                          const struct manifest *in_force,
                                          enum strict_mode proposal)
{
    OWN(approval_parts) struct approval_parts parts = {0};
    Tccp__Approval approval = TCCP__APPROVAL__INIT;
    OWN(bytes) struct bytes text = {0};

    CLI_TRY(cli_check(site->cli, "print the manifest", manifest_print(manifest, &text)));
    approval.manifest = protobuf_data(bytes_view(&text));
    CLI_TRY(
        site_remember(site, SITE_ISSUED_VERSION, phrase_of("%" PRIu64, manifest->version).text));
    if (in_force) {
        CLI_TRY(part_load(site, &parts, SITE_BUNDLE, &approval.bundle));
    }
    return issue(site, policy, in_force && in_force->epoch == manifest->epoch, proposal, &parts,
                 &approval);
}

enum exit_code site_approval_ask_endorsement(const struct site *site,
                                             const struct site_policy *policy,
                                             const struct site_step *requests, const char *backup,
                                             bool is_renewal, enum strict_mode proposal)
{
    OWN(approval_parts) struct approval_parts parts = {0};
    Tccp__Approval approval = TCCP__APPROVAL__INIT;

    approval.confirmations = parts.confirmations;
    for (size_t i = 0; i < MIN(requests->count, APPROVAL_LIST_MAX); i++) {
        CLI_TRY(part_load(site, &parts, requests->words[i],
                          i == 0 ? &approval.request
                                 : &parts.confirmations[approval.n_confirmations++]));
    }
    if (backup) {
        CLI_TRY(part_load(site, &parts, backup, &approval.backup));
    }
    CLI_TRY(part_load(site, &parts, SITE_BUNDLE, &approval.bundle));
    return issue(site, policy, is_renewal, proposal, &parts, &approval);
}

enum exit_code site_approval_ask_recovery(const struct site *site, const char *request)
{
    char *version = protobuf_string(site_string(site, "version"));
    OWN(approval_parts) struct approval_parts parts = {0};
    Tccp__Approval approval = TCCP__APPROVAL__INIT;

    approval.format = APPROVAL_FORMAT_RECOVERY;
    approval.variant = protobuf_string(site_string(site, "variant"));
    approval.member_versions = &version;
    approval.n_member_versions = 1;
    CLI_TRY(part_load(site, &parts, request, &approval.recovery));
    CLI_TRY(part_load(site, &parts, SITE_BUNDLE, &approval.bundle));
    return pending_store(site, &approval);
}

enum exit_code site_approval_bundle(const struct site *site, bool is_manifest)
{
    const struct bundle_expectation expectation = {.perimeter_id = site->perimeter_id,
                                                   .now_s = now_s(),
                                                   .tolerate_no_endorsement = is_manifest};
    OWN(signed_document) Tccp__SignedDocument *document = NULL;
    OWN(message) Tccp__PerimeterBundle *saved = NULL;
    OWN(bytes) struct bytes before = {0}, after = {0};
    struct refusal refusal = {.code = REFUSAL_NONE};
    OWN(bundle) struct bundle *checked = NULL;
    Tccp__PerimeterBundle message;

    CLI_TRY(signed_document_load(site->cli, SITE_SIGNED, &document));
    CLI_TRY(file_load(&site->cli->client, SITE_BUNDLE, BUNDLE_SIZE_MAX, &before));
    CLI_TRY(
        cli_check(site->cli, "read " SITE_BUNDLE, bundle_read(bytes_view(&before), &saved, NULL)));
    message = *saved;
    if (is_manifest) {
        message.manifest = document;
    } else {
        message.endorsement = document;
    }
    CLI_TRY(cli_check(site->cli, "pack the bundle",
                      protobuf_pack(&message.base, BUNDLE_SIZE_MAX, &after)));
    CLI_TRY(cli_check_either(site->cli, "use the signed approval",
                             bundle_check(bytes_view(&after), &expectation, &checked, &refusal),
                             &refusal));
    if (is_manifest) {
        (void)rename(SITE_SIGNED ".closed", SITE_KEPT ".closed");
        (void)rename(SITE_SIGNED STRICT_SUFFIX, SITE_KEPT STRICT_SUFFIX);
    }
    return file_store(&site->cli->client, SITE_BUNDLE, 0644, bytes_view(&after));
}

enum exit_code site_approval_pending(const struct site *site, Tccp__Approval **ret_approval)
{
    OWN(bytes) struct bytes content = {0};

    if (!file_exists(PENDING)) {
        return EXIT_DONE;
    }
    CLI_TRY(file_load(&site->cli->client, PENDING, APPROVAL_SIZE_MAX, &content));
    return cli_check(site->cli, "read " PENDING,
                     approval_parse(bytes_view(&content), ret_approval));
}

void site_approval_discard(void)
{
    (void)unlink(PENDING);
    (void)unlink(TRAVELLING);
}

enum exit_code site_approval_await(struct site *site, size_t threshold)
{
    const struct client_context *client = &site->cli->client;
    OWN(approval) Tccp__Approval *pending = NULL, *returned = NULL;
    OWN(bytes) struct bytes content = {0};

    CLI_TRY(site_approval_pending(site, &pending));
    ASSERT(pending);
    CLI_TRY(file_load(client, file_exists(TRAVELLING) ? TRAVELLING : PENDING, APPROVAL_SIZE_MAX,
                      &content));
    if (!file_exists(TRAVELLING)) {
        CLI_TRY(file_store(client, TRAVELLING, 0644, bytes_view(&content)));
    }
    if (approval_parse(bytes_view(&content), &returned) != STATUS_OK ||
        !view_equal(protobuf_view(returned->manifest), protobuf_view(pending->manifest)) ||
        !view_equal(protobuf_view(returned->request), protobuf_view(pending->request)) ||
        !view_equal(protobuf_view(returned->recovery), protobuf_view(pending->recovery)) ||
        site_approval_proposal(returned) != site_approval_proposal(pending)) {
        return site_wait(site, "key-holders",
                         "the file `" TRAVELLING "` is incomplete or from an earlier step; put the "
                         "right one there, or remove it to get a fresh copy");
    }
    if (approval_signature_count(returned) < threshold) {
        const bool is_endorsement = pending->request.len > 0;
        const bool is_renewal = is_endorsement && (pending->closed.len > 0 || site->is_down);

        return site_wait(
            site, "key-holders",
            "the %s has %zu of %zu signatures; pass the file `" TRAVELLING "` from one key holder "
            "to the next%s, and have each run `tccpctl ete approve " TRAVELLING " --key KEY%s`",
            approval_subject(pending), approval_signature_count(returned), threshold,
            !is_endorsement || is_renewal ? "" : ", among those who signed the manifest",
            is_renewal ? " --challenge HEX" : "");
    }
    (void)unlink(SITE_SIGNED ".closed");
    if (returned->signed_closed.len > 0) {
        CLI_TRY(file_store(client, SITE_SIGNED ".closed", 0644,
                           protobuf_view(returned->signed_closed)));
    }
    /* A key that has signed an abandoned proposal adds this statement unasked, and may be alone. */
    (void)unlink(SITE_SIGNED STRICT_SUFFIX);
    if (approval_strict_signature_count(returned) >= threshold) {
        CLI_TRY(file_store(client, SITE_SIGNED STRICT_SUFFIX, 0644,
                           protobuf_view(returned->signed_strict)));
    }
    return file_store(client, SITE_SIGNED, 0644, protobuf_view(returned->signed_document));
}
