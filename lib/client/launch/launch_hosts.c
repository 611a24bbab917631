#include "lib/client/launch/launch_hosts.h"

#include "lib/attest/host_profile.h"
#include "lib/base/protobuf.h"
#include "lib/client/session/trust.h"
#include "lib/perimeter/strict_mode.h"

#include <stdio.h>

static const char what[] = "trust the coordinator with the VM's key";

static bool set_is_stored(const Tccp__ReferencesReply *stored, const struct digest *digest)
{
    for (size_t i = 0; i < stored->n_references; i++) {
        const Tccp__ReferenceStatus *set = stored->references[i];

        if (view_equal(protobuf_view(set->digest), digest_view(digest))) {
            return set->size > 0 && set->received == set->size;
        }
    }
    return false;
}

static enum exit_code set_examine(struct client_session *session, const struct manifest *manifest,
                                  const struct digest *digest, bool *ret_is_ordinary)
{
    OWN(reference_set) struct reference_set *set = NULL;
    OWN(bytes) struct bytes content = {0};
    struct refusal refusal;

    CLIENT_TRY(policy_store_download(session, digest, NULL, &content));
    session_restart_timeout(session);
    *ret_is_ordinary =
        reference_set_open(bytes_view(&content), &set, &refusal) == STATUS_OK &&
        !(host_profile_holds(set) && digest_equal(&set->host_profile, &manifest->perimeter_id));
    return EXIT_DONE;
}

/* Only the manifest and the sets that it names by digest can show an ordinary node. An operator
 * who withholds a set therefore cannot turn the default off. */
static enum exit_code nodes_examine(struct client_session *session, const struct manifest *manifest,
                                    enum perimeter_hosts *ret_hosts)
{
    OWN(admin_response) Tccp__AdminResponse *stored = NULL;
    bool has_ordinary = false;

    CLIENT_TRY(policy_store_list(session, &stored));
    for (size_t i = 0; i < manifest->policy_count && !has_ordinary; i++) {
        const struct manifest_policy *policy = &manifest->policies[i];

        if (!manifest_policy_has_nodes(manifest, policy)) {
            continue;
        }
        has_ordinary = !manifest_policy_enforces_sets(policy);
        for (size_t at = 0; at < policy->reference_count && !has_ordinary; at++) {
            const struct manifest_reference *set = &policy->references[at];
            const bool has_expired = set->not_after_s != 0 && set->not_after_s < now_s();

            if (!set->staged && !has_expired && set_is_stored(stored->references, &set->digest)) {
                CLIENT_TRY(set_examine(session, manifest, &set->digest, &has_ordinary));
            }
        }
    }
    *ret_hosts = has_ordinary ? PERIMETER_MIXED : PERIMETER_CLOSED;
    return EXIT_DONE;
}

static enum exit_code perimeter_examine(struct client_session *session, const struct bundle *bundle,
                                        enum perimeter_hosts *ret_hosts)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct view statement = {0};

    CLIENT_TRY(
        session_ask_if_known(session, "launch the VM", ADMIN_EMPTY(closed_members_get), &response));
    if (response) {
        statement = protobuf_view(response->closed_members->statement);
    }
    if (closed_members_check(statement, bundle, NULL) != STATUS_OK) {
        *ret_hosts =
            statement.size > 0 || remember_was_closed(session_context(session), &bundle->root.id)
                ? PERIMETER_UNPROVEN
                : PERIMETER_OPEN;
        return EXIT_DONE;
    }
    remember_closed(session_context(session), &bundle->root.id);
    return nodes_examine(session, bundle->manifest, ret_hosts);
}

static enum exit_code statement_verify(struct client_session *session, const struct bundle *bundle,
                                       enum host_choice choice, struct view statement)
{
    char hint[512] =
        "nothing was sent; ask the operator for closed hosts, which the host profile needs";
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;

    status = closed_members_check(statement, bundle, &refusal);
    if (status == STATUS_OK) {
        remember_closed(session_context(session), &bundle->root.id);
        return EXIT_DONE;
    }
    if (status != STATUS_REFUSED) {
        return client_fail_status(session_context(session), what, status);
    }
    /* Scripts know this answer of an ordinary perimeter. */
    if (statement.size == 0 && choice != HOSTS_CLOSED_BY_STATEMENT) {
        refusal.code = REFUSAL_NO_PLACEMENT;
    }
    if (choice != HOSTS_CLOSED_BY_WISH) {
        (void)snprintf(hint, sizeof hint,
                       "nothing was sent. The VM requires the host profile, because %s. Ask the "
                       "operator for closed hosts, or pass --allow-ordinary-hosts if the operator "
                       "may read the VM and its image",
                       host_choice_reason(choice));
    }
    return client_refuse_with(session_context(session), what, &refusal, hint);
}

/* Empties *statement unless strict mode holds. The launch then fails if it requires that mode. */
static enum exit_code strict_verify(const struct launch_job *launch, struct bytes *statement)
{
    const enum profile_demand demand = launch->request->proof_demand;
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status = strict_mode_require(bytes_view(statement), launch->bundle, &refusal);

    if (status == STATUS_OK && launch->request->is_repeat && launch->record.strict.size == 0) {
        status = refuse(&refusal, REFUSAL_NOT_STRICT,
                        "--again would reuse a key from before strict mode, so use another --name");
    }
    if (status != STATUS_REFUSED) {
        return client_check(launch->client, what, status);
    }
    bytes_free(statement);
    if (!profile_demand_is_strict(demand)) {
        return EXIT_DONE;
    }
    return client_refuse_with(launch->client, what, &refusal,
                              demand == PROFILE_STRICT_BY_CONTEXT
                                  ? "nothing was sent, because the context sets needs-strict"
                                  : "nothing was sent, because of needs-strict");
}

static enum exit_code hosts_choose(struct launch_job *launch)
{
    struct launch_facts *facts = &launch->host_facts;

    if (launch->request->is_repeat && launch->record.closed_members.size > 0) {
        launch->hosts = HOSTS_CLOSED_BY_WISH;
        return EXIT_DONE;
    }
    facts->perimeter = PERIMETER_OPEN;
    if (host_choice_make(facts) == HOSTS_ANY_BY_DEFAULT) {
        CLIENT_TRY(perimeter_examine(launch->session, launch->bundle, &facts->perimeter));
    }
    launch->hosts = host_choice_make(facts);
    if (!launch->request->is_repeat || !host_choice_reason(launch->hosts)) {
        return EXIT_DONE;
    }
    /* A recorded ticket cannot change, so its policy has to satisfy the choice as it is. */
    return client_fail(
        launch->client, EXIT_USAGE,
        launch->hosts == HOSTS_CLOSED_BY_WISH
            ? "launch a new VM under another --name"
            : "add --allow-ordinary-hosts if the operator may read the VM; a launch under "
              "another --name would be a second VM",
        "--again repeats the original launch, which did not require the host profile; "
        "the VM now requires it, because %s",
        host_choice_reason(launch->hosts));
}

enum exit_code launch_hosts_verify(struct launch_job *launch)
{
    OWN(bytes) struct bytes bundle = {0};
    OWN(bytes) struct bytes statement = {0}, strict = {0};

    CLIENT_TRY(bundle_ask(launch->session, &bundle));
    CLIENT_TRY(session_verify_bundle(launch->session, what, bytes_view(&bundle), &launch->bundle));
    CLIENT_TRY(hosts_choose(launch));
    if (host_choice_reason(launch->hosts)) {
        launch->spec.settings.policy.health.host_traits |= 1U << TRAIT_HOST_PROFILE;
        CLIENT_TRY(statements_ask(launch->session, &statement, &strict));
        CLIENT_TRY(strict_verify(launch, &strict));
        CLIENT_TRY(statement_verify(launch->session, launch->bundle, launch->hosts,
                                    bytes_view(&statement)));
    }
    if (!launch->request->is_repeat) {
        launch->record.bundle = TAKE(bundle);
        launch->record.closed_members = TAKE(statement);
        launch->record.strict = TAKE(strict);
    }
    return EXIT_DONE;
}

enum exit_code launch_hosts_announce(const struct launch_job *launch, bool is_dry_run)
{
    const char *name = launch->spec.settings.name, *reason = host_choice_reason(launch->hosts);
    const bool is_expected =
        launch->hosts == HOSTS_CLOSED_BY_WISH ||
        (launch->hosts == HOSTS_CLOSED_BY_CONTEXT && launch->request->context_is_from_join);

    /* `vm apply` tries each launch first, and one announcement is enough. */
    if (is_dry_run && launch->request->is_declared) {
        return EXIT_DONE;
    }
    if (reason && !is_expected) {
        client_note(launch->client, "%s requires the host profile, because %s", name, reason);
    }
    if (launch->hosts != HOSTS_ANY_AFTER_WARNING) {
        return EXIT_DONE;
    }
    client_alert(launch->client, "ordinary-hosts",
                 "%s may run on an ordinary node, whose root can read the VM and its image; %s",
                 name,
                 launch->request->is_declared
                     ? "set needs-host-profile or allow-ordinary-hosts in its file to choose"
                     : "pass --needs-host-profile or --allow-ordinary-hosts to choose");
    if (!is_dry_run && client_can_ask(launch->client)) {
        CLIENT_TRY(client_confirm_step(launch->client, "Allow ordinary hosts"));
        session_begin_anew(launch->session);
    }
    return EXIT_DONE;
}
