#include "cli/site/site_users.h"

#include "cli/common/connect.h"
#include "cli/common/passphrase.h"
#include "cli/net/network.h"
#include "cli/site/site_backups.h"
#include "cli/site/site_strict.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/words.h"

#include <glob.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/*
 * The records state/network-NAME and state/user-NAME say what the site file has had. Nothing else
 * is ever removed, and a customer whom an operator has removed by hand is not added again. A user's
 * record is the id of the key. Releases up to 0.4 wrote this word instead, and ignored later edits.
 */
#define ADDED "added"

enum { API_PORT = 7440 };

static struct phrase members_addresses(const struct site *site)
{
    struct phrase addresses = {""};

    for (size_t i = 0; i < site->file.section_count; i++) {
        if (site->file.sections[i].kind == SITE_SECTION_MEMBER) {
            addresses =
                phrase_of("%s%s%s", addresses.text, *addresses.text ? "," : "",
                          site_host_address(&site->file, &site->file.sections[i], API_PORT).text);
        }
    }
    return addresses;
}

static enum exit_code list_ask(const struct site *site, Tccp__AdminRequest *request,
                               Tccp__AdminResponse **ret_response)
{
    static const struct option_spec specs[] = {
        {.name = "addr"}, {.name = "perimeter"}, {.name = "identity"}, {.name = "wait"}};
    const struct phrase addresses = members_addresses(site);
    struct cli cli = *site->cli;

    cli.options[0] = (struct given_option){&specs[0], addresses.text};
    cli.options[1] = (struct given_option){&specs[1], site->perimeter};
    cli.options[2] = (struct given_option){&specs[2], site->identity};
    cli.options[3] = (struct given_option){&specs[3], NULL};
    cli.option_count = ARRAY_SIZE(specs);
    cli.unlocked_key = site->key;
    return ask_once(&cli, SESSION_READ, "compare the site with its file", request, ret_response);
}

static enum exit_code edit_refuse(struct site *site, struct phrase text)
{
    site->unapplied = text;
    client_warn(&site->cli->client, "edit-refused", "%s", text.text);
    return EXIT_DONE;
}

static struct phrase record_of(const char *noun, const char *name)
{
    return phrase_of("%s-%s", noun, name);
}

static enum exit_code record_store(const struct site *site, const char *noun, const char *name,
                                   const char *text)
{
    return site->plan ? EXIT_DONE : site_remember(site, record_of(noun, name).text, text);
}

/* --- networks --- */

static enum exit_code network_add(const struct site *site, const struct site_section *network)
{
    OWN(site_step) struct site_step step = {0};

    site_step_add(&step, "network add %s --wait", network->name);
    for (size_t i = 0; site_network_key(i); i++) {
        if (config_has(network->keys, site_network_key(i))) {
            site_step_add(&step, "--%s %s", site_network_key(i),
                          config_string(network->keys, site_network_key(i)));
        }
    }
    return site_will(site, "add the network %s", network->name)
               ? site_run_step(site, &step, NULL, false)
               : EXIT_DONE;
}

/* A network cannot be changed in place, so this removes one that differs from the file. */
static enum exit_code network_retire(struct site *site, const Tccp__NetworkStatus *present,
                                     bool *ret_stays)
{
    const Tccp__NetworkAdd *settings = present->settings;
    const char *name = settings->name;
    const struct site_section *wanted = site_section_find(&site->file, SITE_SECTION_NETWORK, name);
    struct option_spec specs[OPTION_COUNT_MAX];

    *ret_stays = true;
    if (wanted) {
        const struct cli options = site_network_options(site->cli, wanted, SIZE_MAX, specs);

        if (network_options_match(&options, settings)) {
            return EXIT_DONE;
        }
    } else if (!*site_recall(record_of("network", name).text).text) {
        return EXIT_DONE;
    }
    if (present->use && present->use->cards_used > 0) {
        return edit_refuse(
            site,
            phrase_of(
                "the network %s cannot be changed or removed while VMs have NICs on it; make its "
                "section agree with `tccpctl network list -o wide`, and add another network",
                name));
    }
    if (settings->open || settings->n_customers > 0) {
        return edit_refuse(site,
                           phrase_of("the network %s was made with --for or --open, which a site "
                                     "file cannot say; make its section agree with `tccpctl "
                                     "network list -o wide`, or run `tccpctl network remove %s`",
                                     name, name));
    }
    *ret_stays = false;
    return site_will(site, "remove the network %s%s", name,
                     wanted ? ", which has other settings" : "")
               ? site_run(site, "network remove %s --yes --wait", name)
               : EXIT_DONE;
}

static enum exit_code networks_apply(struct site *site)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    bool exists[SITE_SECTION_COUNT_MAX] = {false};

    CLI_TRY(list_ask(site, ADMIN_EMPTY(networks_list), &response));
    for (size_t i = 0; i < response->networks->n_networks; i++) {
        const Tccp__NetworkStatus *present = response->networks->networks[i];
        const struct site_section *wanted;
        bool stays;

        if (!present->settings ||
            !typed_is_valid(TYPED_MANIFEST_NAME, present->settings->name, NULL)) {
            continue;
        }
        CLI_TRY(network_retire(site, present, &stays));
        wanted = site_section_find(&site->file, SITE_SECTION_NETWORK, present->settings->name);
        if (wanted) {
            exists[wanted - site->file.sections] = stays;
        } else if (!stays) {
            CLI_TRY(record_store(site, "network", present->settings->name, ""));
        }
    }
    for (size_t i = 0; i < site->file.section_count; i++) {
        const struct site_section *network = &site->file.sections[i];

        if (network->kind == SITE_SECTION_NETWORK) {
            CLI_TRY(record_store(site, "network", network->name, ADDED));
            CLI_TRY(exists[i] ? EXIT_DONE : network_add(site, network));
        }
    }
    return EXIT_DONE;
}

/* --- users --- */

static const Tccp__UserStatus *user_find(const Tccp__UsersReply *users, const char *name)
{
    for (size_t i = 0; i < users->n_users; i++) {
        if (strcmp(users->users[i]->name, name) == 0) {
            return users->users[i];
        }
    }
    return NULL;
}

static enum exit_code user_apply(struct site *site, const Tccp__UsersReply *users, const char *path,
                                 const char *role)
{
    const struct phrase name = site_user_name(path);
    const struct phrase record = site_recall(record_of("user", name.text).text);
    const Tccp__UserStatus *present = user_find(users, name.text);
    OWN(public_key) struct public_key *key = NULL;
    struct digest id;
    bool is_edit;

    CLI_TRY(public_key_load(&site->cli->client, path, &key));
    id = public_key_id(key);
    is_edit = strcmp(record.text, hex_digest(&id).text) != 0 && strcmp(record.text, ADDED) != 0;
    if (present && (!view_equal(protobuf_view(present->key_id), digest_view(&id)) ||
                    strcmp(present->role, role) != 0)) {
        const struct phrase text = phrase_of(
            "the user %s has another key or role than %s; a customer changes keys with `tccpctl "
            "user replace-key`, which keeps the VMs; put the key that is in use into that file",
            name.text, path);

        if (is_edit) {
            return edit_refuse(site, text);
        }
        client_warn(&site->cli->client, "user-differs", "%s", text.text);
        return EXIT_DONE;
    }
    if (!present && !is_edit) {
        client_warn(&site->cli->client, "user-missing",
                    "%s was removed by hand, or forgotten in a recovery; change the site file, or "
                    "run `tccpctl user add %s --role %s --public-key %s`",
                    name.text, name.text, role, path);
        return EXIT_DONE;
    }
    if (!present && site_will(site, "add the %s %s", role, name.text)) {
        CLI_TRY(
            site_run(site, "user add %s --role %s --public-key %s --wait", name.text, role, path));
    }
    return record_store(site, "user", name.text, hex_digest(&id).text);
}

static bool is_customer(const struct site *site, const char *name)
{
    for (size_t i = 0; i < config_list_size(site->file.keys, "customers"); i++) {
        if (strcmp(site_user_name(config_list_item(site->file.keys, "customers", i)).text, name) ==
            0) {
            return true;
        }
    }
    return false;
}

/* Whoever gets the name of a former customer by hand must not be removed as that customer. */
static void former_customers_forget(const struct site *site, const Tccp__UsersReply *users)
{
    glob_t found = {0};

    (void)glob("state/user-*", 0, NULL, &found);
    for (size_t i = 0; !site->plan && i < found.gl_pathc; i++) {
        const char *name = found.gl_pathv[i] + strlen("state/user-");

        if (!strchr(name, '.') && !user_find(users, name) && !is_customer(site, name) &&
            strcmp(name, site_user_name(SITE_BACKUP_KEY).text) != 0) {
            (void)unlink(found.gl_pathv[i]);
        }
    }
    globfree(&found);
}

static enum exit_code customer_retire(struct site *site, const Tccp__UserStatus *user)
{
    const struct phrase record = site_recall(record_of("user", user->name).text);

    if (!*record.text || is_customer(site, user->name) || strcmp(user->role, "customer") != 0) {
        return EXIT_DONE;
    }
    if (strcmp(record.text, ADDED) == 0) {
        client_warn(
            &site->cli->client, "user-differs",
            "%s is no longer in `customers`; put them back, or run `tccpctl user remove %s`",
            user->name, user->name);
        return EXIT_DONE;
    }
    if (!site->plan && !site->cli->assume_yes && !can_ask(site->cli)) {
        return edit_refuse(
            site, phrase_of("%s is no longer in `customers`; add --yes to revoke their access",
                            user->name));
    }
    if (!site_will(site, "remove the customer %s, whose VMs and disks stay", user->name)) {
        return EXIT_DONE;
    }
    CLI_TRY(confirm(site->cli, "Remove %s", user->name));
    CLI_TRY(site_run(site, "user remove %s --yes --wait", user->name));
    return record_store(site, "user", user->name, "");
}

enum exit_code site_users_apply(struct site *site)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;

    if (site->has_applied_users) {
        return EXIT_DONE;
    }
    CLI_TRY(networks_apply(site));
    CLI_TRY(list_ask(site, ADMIN_EMPTY(users_list), &response));
    former_customers_forget(site, response->users);
    for (size_t i = 0; i < response->users->n_users; i++) {
        CLI_TRY(customer_retire(site, response->users->users[i]));
    }
    for (size_t i = 0; i < config_list_size(site->file.keys, "customers"); i++) {
        CLI_TRY(user_apply(site, response->users, config_list_item(site->file.keys, "customers", i),
                           "customer"));
    }
    CLI_TRY(site_backups_make_key(site));
    if (site_has_backups(site) && file_exists(SITE_BACKUP_KEY)) {
        CLI_TRY(user_apply(site, response->users, SITE_BACKUP_KEY ".pub", "auditor"));
    }
    site->has_applied_users = true;
    return EXIT_DONE;
}

enum exit_code site_users_write_context(const struct site *site)
{
    OWN(writer) struct writer text = writer_new(CONFIG_FILE_SIZE_MAX);
    const char *separator = "";

    writer_format(&text, "perimeter = \"%s\"\naddr = {", site->perimeter);
    for (size_t i = 0; i < site->file.section_count; i++) {
        if (site->file.sections[i].kind == SITE_SECTION_MEMBER) {
            writer_format(&text, "%s\"%s\"", separator,
                          site_host_address(&site->file, &site->file.sections[i], API_PORT).text);
            separator = ", ";
        }
    }
    writer_format(&text, "}\nneeds-host-profile = true\n");
    /* A copy that is handed out before the founding must not lack the requirement. */
    if (site_strict_in_force() == STRICT_ON ||
        (site_wants_strict(site) && !*site_recall("founded").text)) {
        writer_format(&text, "needs-strict = true\n");
    }
    CLI_TRY(cli_check(site->cli, "write client.conf", text.status));
    return file_store(&site->cli->client, "client.conf", 0644, (struct view){text.data, text.size});
}

static void variable_write(struct writer *text, const char *name, const char *value)
{
    OWN(writer) struct writer word = writer_new(CONFIG_FILE_SIZE_MAX);

    writer_format(&word, "%s=%s", name, value);
    writer_u8(&word, '\0');
    ASSERT(word.status == STATUS_OK);
    writer_format(text, "export");
    shell_word_write(text, (const char *)word.data);
    writer_u8(text, '\n');
}

/* The hosts' keys stay in the site's directory, because two sites may use the same host names. */
enum exit_code site_users_write_environment(const struct site *site)
{
    OWN(writer) struct writer text = writer_new(CONFIG_FILE_SIZE_MAX);
    char hosts[PATH_MAX], identity[PATH_MAX];

    if (site->plan) {
        return setenv("TCCP_HOSTS", "hosts", 1) == 0 ? EXIT_DONE
                                                     : report_errno(site->cli, "set", "TCCP_HOSTS");
    }
    CLI_TRY(folder_make(&site->cli->client, "hosts"));
    if (!realpath("hosts", hosts) || !realpath(site_string(site, "identity"), identity) ||
        setenv("TCCP_HOSTS", hosts, 1) != 0) {
        return report_errno(site->cli, "write", "operator.env");
    }
    variable_write(&text, "TCCP_PERIMETER", site->perimeter);
    variable_write(&text, "TCCP_ADDR", members_addresses(site).text);
    variable_write(&text, "TCCP_IDENTITY", identity);
    variable_write(&text, "TCCP_HOSTS", hosts);
    CLI_TRY(cli_check(site->cli, "write operator.env", text.status));
    return file_store(&site->cli->client, "operator.env", 0644,
                      (struct view){text.data, text.size});
}
