#include "cli/vm/launch_hosts.h"

#include "cli/common/settings.h"
#include "cli/perimeter/perimeter.h"
#include "cli/policy/policy_store.h"
#include "cli/vm/policy_options.h"

#include "lib/attest/host_profile.h"
#include "lib/base/protobuf.h"
#include "lib/client/base/remember.h"
#include "lib/client/image/store_client.h"
#include "lib/client/session/trust.h"
#include "lib/perimeter/closed_members.h"

#include <stdio.h>

enum exit_code launch_hosts_read(const struct cli *cli, const struct launch_policy *former,
                                 struct launch_facts *facts, struct launch_policy *ret_policy,
                                 bool *ret_names_restart)
{
    const bool allows_ordinary = option_is_set(cli, "allow-ordinary-hosts");
    const bool is_inherited = former && launch_policy_needs_closed_hosts(former);
    struct launch_policy lifted;
    bool is_required;

    if (is_inherited && allows_ordinary) {
        lifted = *former;
        lifted.health.host_traits &= ~(1U << TRAIT_HOST_PROFILE);
        former = &lifted;
    }
    CLI_TRY(policy_read(cli, former, ret_policy, ret_names_restart));
    is_required = launch_policy_needs_closed_hosts(ret_policy);
    if (allows_ordinary && is_required) {
        return report_usage(cli, "allow-ordinary-hosts and needs-host-profile exclude each other");
    }
    facts->context_demands = setting_needs_host_profile(cli);
    if (allows_ordinary) {
        facts->wish = WISH_ORDINARY;
    } else if (is_inherited) {
        facts->image = PROTECTION_REQUIRED;
        facts->wish = is_required ? WISH_NONE : WISH_DROPPED;
    } else {
        facts->wish = is_required ? WISH_CLOSED : WISH_NONE;
    }
    return EXIT_DONE;
}

/* --- what hosts the perimeter has --- */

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

static enum exit_code set_examine(const struct cli *cli, struct client_session *session,
                                  const struct manifest *manifest, const struct digest *digest,
                                  bool *ret_is_ordinary)
{
    OWN(reference_set) struct reference_set *set = NULL;
    OWN(bytes) struct bytes content = {0};
    struct cli silent = *cli;
    struct refusal refusal;

    silent.client.quiet = true;
    CLI_TRY(policy_store_download(&silent, session, "", digest, &content));
    session_restart_timeout(session);
    *ret_is_ordinary =
        reference_set_open(bytes_view(&content), &set, &refusal) == STATUS_OK &&
        !(host_profile_holds(set) && digest_equal(&set->host_profile, &manifest->perimeter_id));
    return EXIT_DONE;
}

static bool policy_has_nodes(const struct manifest *manifest, const struct manifest_policy *policy)
{
    for (size_t i = 0; i < manifest->node_count; i++) {
        if (manifest->nodes[i].policy == policy) {
            return true;
        }
    }
    return false;
}

static bool policy_enforces_sets(const struct manifest_policy *policy)
{
    for (size_t i = 0; i < policy->reference_count; i++) {
        if (!policy->references[i].staged) {
            return true;
        }
    }
    return false;
}

/* Only the manifest and the sets that it names by digest can show an ordinary node. An operator
 * who withholds a set therefore cannot turn the default off. */
static enum exit_code nodes_examine(const struct cli *cli, struct client_session *session,
                                    const struct manifest *manifest,
                                    enum perimeter_hosts *ret_hosts)
{
    OWN(admin_response) Tccp__AdminResponse *stored = NULL;
    bool has_ordinary = false;

    CLI_TRY(policy_store_list(session, &stored));
    for (size_t i = 0; i < manifest->policy_count && !has_ordinary; i++) {
        const struct manifest_policy *policy = &manifest->policies[i];

        if (!policy_has_nodes(manifest, policy)) {
            continue;
        }
        has_ordinary = !policy_enforces_sets(policy);
        for (size_t at = 0; at < policy->reference_count && !has_ordinary; at++) {
            const struct manifest_reference *set = &policy->references[at];
            const bool has_expired = set->not_after_s != 0 && set->not_after_s < now_s();

            if (!set->staged && !has_expired && set_is_stored(stored->references, &set->digest)) {
                CLI_TRY(set_examine(cli, session, manifest, &set->digest, &has_ordinary));
            }
        }
    }
    *ret_hosts = has_ordinary ? PERIMETER_MIXED : PERIMETER_CLOSED;
    return EXIT_DONE;
}

static enum exit_code perimeter_examine(const struct cli *cli, struct client_session *session,
                                        const struct bundle *bundle,
                                        enum perimeter_hosts *ret_hosts)
{
    Tccp__ClosedMembersGet get = TCCP__CLOSED_MEMBERS_GET__INIT;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    struct view statement = {0};

    CLI_TRY(session_ask_if_known(session, "launch the VM", ADMIN_REQUEST(closed_members_get, &get),
                                 &response));
    if (response) {
        statement = protobuf_view(response->closed_members->statement);
    }
    if (closed_members_check(statement, bundle, NULL) != STATUS_OK) {
        *ret_hosts = statement.size > 0 || remember_was_closed(&cli->client, &bundle->root.id)
                         ? PERIMETER_UNPROVEN
                         : PERIMETER_OPEN;
        return EXIT_DONE;
    }
    remember_closed(&cli->client, &bundle->root.id);
    return nodes_examine(cli, session, bundle->manifest, ret_hosts);
}

/* --- the choice --- */

enum exit_code launch_hosts_choose(const struct cli *cli, struct client_session *session,
                                   const struct bundle *bundle, struct launch_facts facts,
                                   enum host_choice *ret_choice)
{
    facts.perimeter = PERIMETER_OPEN;
    if (host_choice_make(&facts) == HOSTS_ANY_BY_DEFAULT) {
        CLI_TRY(perimeter_examine(cli, session, bundle, &facts.perimeter));
    }
    *ret_choice = host_choice_make(&facts);
    return EXIT_DONE;
}

enum exit_code launch_hosts_verify(const struct cli *cli, struct client_session *session,
                                   const struct bundle *bundle, enum host_choice choice,
                                   struct bytes *ret_statement)
{
    static const char what[] = "trust the coordinator with the VM's key";
    char hint[512] =
        "nothing was sent; ask the operator for closed hosts, which the host profile needs";
    struct refusal refusal = {.code = REFUSAL_NONE};
    enum status status;

    CLI_TRY(closed_members_ask(session, ret_statement));
    status = closed_members_check(bytes_view(ret_statement), bundle, &refusal);
    if (status == STATUS_OK) {
        remember_closed(&cli->client, &bundle->root.id);
        return EXIT_DONE;
    }
    if (status != STATUS_REFUSED) {
        return report_status(cli, what, status);
    }
    /* Scripts know this answer of an ordinary perimeter. */
    if (ret_statement->size == 0 && choice != HOSTS_CLOSED_BY_STATEMENT) {
        refusal.code = REFUSAL_NO_PLACEMENT;
    }
    if (choice != HOSTS_CLOSED_BY_WISH) {
        (void)snprintf(hint, sizeof hint,
                       "nothing was sent. The VM requires the host profile, because %s. Ask the "
                       "operator for closed hosts, or pass --allow-ordinary-hosts if the operator "
                       "may read the VM and its image",
                       host_choice_reason(choice));
    }
    return report_refusal_with(cli, what, &refusal, hint);
}

enum exit_code launch_hosts_announce(const struct cli *cli, struct client_session *session,
                                     enum host_choice choice)
{
    const char *name = option_value(cli, "name"), *reason = host_choice_reason(choice);
    const bool is_dry_run = option_is_set(cli, "dry-run");
    struct cli loud = *cli;

    if (reason && choice != HOSTS_CLOSED_BY_WISH) {
        note(cli, "%s requires the host profile, because %s", name, reason);
    }
    /* `vm apply` tries each launch first, and one warning is enough. */
    if (choice != HOSTS_ANY_AFTER_WARNING || (is_dry_run && cli->client.subject)) {
        return EXIT_DONE;
    }
    loud.client.quiet = false;
    note(&loud,
         "warning: %s may run on an ordinary node, whose root can read the VM and its image; %s",
         name,
         cli->client.subject
             ? "set needs-host-profile or allow-ordinary-hosts in its file to choose"
             : "pass --needs-host-profile or --allow-ordinary-hosts to choose");
    if (!is_dry_run && can_ask(cli)) {
        CLI_TRY(confirm(cli, "Allow ordinary hosts"));
        session_begin_anew(session);
    }
    return EXIT_DONE;
}
