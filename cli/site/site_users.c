#include "cli/site/site_users.h"

#include "cli/site/site_strict.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/client/base/words.h"

#include <stdlib.h>

enum { API_PORT = 7440 };

/* Each is added once, unless it exists. Later changes are made with the commands of that noun. */
static enum exit_code once(const struct site *site, const char *noun, const char *name,
                           struct site_step *step)
{
    const struct phrase record = phrase_of("%s-%s", noun, name);
    OWN(site_step) struct site_step listing = {0};
    OWN(bytes) struct bytes names = {0};

    if (*site_recall(record.text).text) {
        return EXIT_DONE;
    }
    site_step_add(&listing, "%s list --output name --wait", noun);
    CLI_TRY(site_run_step(site, &listing, "state/names", false));
    CLI_TRY(file_load(&site->cli->client, "state/names", APPROVAL_SIZE_MAX, &names));
    if (!view_begins_with(bytes_view(&names), phrase_of("%s\n", name).text) &&
        !view_contains(bytes_view(&names), phrase_of("\n%s\n", name).text)) {
        note(site->cli, "Adding the %s %s.", noun, name);
        site_step_add(step, "--wait");
        CLI_TRY(site_run_step(site, step, NULL, false));
    }
    return site_remember(site, record.text, "added");
}

enum exit_code site_users_add(const struct site *site)
{
    for (size_t i = 0; i < site->file.section_count; i++) {
        const struct site_section *network = &site->file.sections[i];
        OWN(site_step) struct site_step step = {0};

        if (network->kind != SITE_SECTION_NETWORK) {
            continue;
        }
        site_step_add(&step, "network add %s", network->name);
        for (size_t k = 0; site_network_key(k); k++) {
            if (config_has(network->keys, site_network_key(k))) {
                site_step_add(&step, "--%s %s", site_network_key(k),
                              config_string(network->keys, site_network_key(k)));
            }
        }
        CLI_TRY(once(site, "network", network->name, &step));
    }
    for (size_t i = 0; i < config_list_size(site->file.keys, "customers"); i++) {
        const char *path = config_list_item(site->file.keys, "customers", i);
        const struct phrase name = site_user_name(path);
        OWN(site_step) struct site_step step = {0};

        site_step_add(&step, "user add %s --role customer --public-key %s", name.text, path);
        CLI_TRY(once(site, "user", name.text, &step));
    }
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
    OWN(writer) struct writer addresses = writer_new(CONFIG_FILE_SIZE_MAX);
    char hosts[PATH_MAX], identity[PATH_MAX];

    CLI_TRY(folder_make(&site->cli->client, "hosts"));
    if (!realpath("hosts", hosts) || !realpath(site_string(site, "identity"), identity) ||
        setenv("TCCP_HOSTS", hosts, 1) != 0) {
        return report_errno(site->cli, "write", "operator.env");
    }
    for (size_t i = 0; i < site->file.section_count; i++) {
        if (site->file.sections[i].kind == SITE_SECTION_MEMBER) {
            writer_format(&addresses, "%s%s", addresses.size > 0 ? "," : "",
                          site_host_address(&site->file, &site->file.sections[i], API_PORT).text);
        }
    }
    writer_u8(&addresses, '\0');
    CLI_TRY(cli_check(site->cli, "write operator.env", addresses.status));
    variable_write(&text, "TCCP_PERIMETER", site->perimeter);
    variable_write(&text, "TCCP_ADDR", (const char *)addresses.data);
    variable_write(&text, "TCCP_IDENTITY", identity);
    variable_write(&text, "TCCP_HOSTS", hosts);
    CLI_TRY(cli_check(site->cli, "write operator.env", text.status));
    return file_store(&site->cli->client, "operator.env", 0644,
                      (struct view){text.data, text.size});
}
