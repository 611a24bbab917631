#include "cli/site/site_renewal.h"

#include "cli/site/site_approval.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

enum { POLL_S = 5, RESEAL_POLL_COUNT = 24 };

/* A member confirms a withdrawal only once it has sealed its seed for the new manifest. */
static enum exit_code reseals_await(const struct site_pass *pass)
{
    for (size_t i = 0, polls = 0; i < pass->hosts->count; i++) {
        const struct site_host *host = &pass->hosts->items[i];

        while (host->section->kind == SITE_SECTION_MEMBER && host->is_serving &&
               host->sealed_manifest < pass->bundle->manifest->version &&
               polls++ < RESEAL_POLL_COUNT) {
            (void)sleep(POLL_S);
            CLI_TRY(site_hosts_survey(pass->site, pass->hosts));
        }
    }
    return EXIT_DONE;
}

static struct phrase endorsement_end(const struct site_pass *pass)
{
    return phrase_of("%" PRIu64, pass->bundle->endorsement.not_after_s);
}

bool site_renewal_is_outdated(const struct site_pass *pass)
{
    return strcmp(site_recall("renewing").text, endorsement_end(pass).text) != 0;
}

static enum exit_code renewal_ask(struct site_pass *pass, const char *challenge)
{
    struct site *site = pass->site;
    const char *backup = site_string(site, "backup");
    OWN(site_step) struct site_step requests = {0};
    enum site_occasion occasion;
    struct client_failure failure = {.text = "none works"};

    CLI_TRY(site->is_down ? site_policy_make(site, pass->hosts, &pass->policy)
                          : reseals_await(pass));
    for (size_t i = 0; i < pass->hosts->count; i++) {
        const struct site_host *host = &pass->hosts->items[i];
        const char *name = host->section->name;
        const struct phrase words =
            phrase_of("cluster request --addr relay:%s --challenge %s --out state/%s.request%s",
                      name, challenge, name, site->is_down ? " --timeout 2m" : SITE_PATIENTLY);

        if (host->section->kind != SITE_SECTION_MEMBER ||
            !(site->is_down ? host->answers : host->is_serving)) {
            continue;
        }
        /* After the expiry, nothing shows beforehand which members have the seed. */
        if (site_try(site, words.text, &failure)) {
            site_step_add(&requests, "state/%s.request", name);
        } else if (!site->is_down) {
            return report(site->cli, EXIT_FAILED, failure.hint, "%s", failure.text);
        }
    }
    if (requests.count == 0) {
        return site_wait(site, "hosts", "no member has made a request for the endorsement (%s)",
                         failure.text);
    }
    if (!*backup && site->is_down) {
        backup = NULL;
    } else if (!*backup) {
        backup = "state/coordinator.backup";
        CLI_TRY(site_run(site, "cluster backup %s" SITE_PATIENTLY, backup));
    }
    CLI_TRY(site_remember(site, "renewing", endorsement_end(pass).text));
    occasion = requests.count == pass->bundle->manifest->member_count ? SITE_OCCASION_RENEWAL
                                                                      : SITE_OCCASION_OTHER;
    if (occasion != SITE_OCCASION_RENEWAL && site_strict_in_force() == STRICT_ON) {
        client_warn(
            &site->cli->client, "member-unconfirmed",
            "not all members work, and key holders will refuse if one has not confirmed the "
            "last withdrawal; then repair it, and give a new --challenge");
    }
    CLI_TRY(site_approval_ask_endorsement(site, &pass->policy, &requests, backup, true,
                                          site_strict_proposal(site, &pass->policy, occasion)));
    return site_remember(site, "challenge", challenge);
}

enum exit_code site_renew(struct site_pass *pass)
{
    const char *challenge = option_value(pass->site->cli, "challenge");

    if (challenge && strcmp(challenge, site_recall("challenge").text) != 0) {
        CLI_TRY(renewal_ask(pass, challenge));
    } else if (!pass->pending || pass->pending->request.len == 0) {
        return EXIT_DONE;
    }
    CLI_TRY(site_approval_await(pass->site, pass->threshold));
    if (pass->site->is_down) {
        note(pass->site->cli, "Giving the members the new endorsement.");
        CLI_TRY(site_remember(pass->site, SITE_RENEWED, "yes"));
        CLI_TRY(site_approval_bundle(pass->site, false));
    } else {
        note(pass->site->cli, "Applying the endorsement.");
        CLI_TRY(site_run(pass->site,
                         "perimeter apply --endorsement " SITE_SIGNED " --yes" SITE_PATIENTLY));
    }
    site_approval_discard();
    return site_pass_changed(pass);
}
