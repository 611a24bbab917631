/*
 * `vm ssh-config` and `vm inventory`: a customer's VMs for plain ssh and for Ansible.
 *
 * Invariants:
 * - A VM is listed only if its signed launch request names the caller, or --owner, as first owner.
 *   Anybody can make the caller a second owner, and a playbook would send its secrets there.
 * - Only checked names, addresses, labels and fixed words are printed. ssh runs commands from its
 *   configuration, and Ansible evaluates templates in variables.
 */
#include "cli/common/label_options.h"
#include "cli/common/output.h"
#include "cli/ssh/ssh_host.h"

#include "lib/client/vm/name_memory.h"
#include "lib/client/vm/owned_labels.h"
#include "lib/client/vm/vm_state.h"

#include <ctype.h>
#include <stdio.h>

enum { TEXT_SIZE_MAX = 4096 }; /* of all settings of one host */

struct listed_host {
    char name[REQUEST_NAME_LENGTH_MAX + 1];
    struct hex_digest id;
    const Tccp__VmStatus *status;
    const struct vm_settings *settings; /* signed by its owner */
    struct vm_labels labels;            /* likewise */
    struct ssh_host ssh;
};

typedef void (*host_visitor)(const struct cli *cli, const struct listed_host *host,
                             struct value *result);

/* ssh takes an '@' for the end of a user's name, and a leading '-' for an option. */
static bool is_host_name(const char *name)
{
    return typed_is_valid(TYPED_NAME, name, NULL) && !strchr(name, '@') && name[0] != '-';
}

static enum exit_code host_visit(const struct cli *cli, struct client_session *session,
                                 const Tccp__VmStatus *listed, host_visitor visit,
                                 struct value *result)
{
    OWN(owned_vm) struct owned_vm owned = {0};
    struct listed_host host = {.name = ""};
    struct refusal refusal = {0};
    char id[HEX_SIZE(SHA256_SIZE)];
    enum status status;

    hex_encode(protobuf_view(listed->vm), id);
    session_restart_timeout(session);
    CLI_TRY(vms_ask_about(session, id, true, &owned.response));
    /* It may have been deleted since the list was made. */
    if (owned.response->vms->n_vms != 1 || vm_is_in(owned.response->vms->vms[0], WIRE_VM_DELETED)) {
        return EXIT_DONE;
    }
    host.status = owned.response->vms->vms[0];
    if (host.status->owner_table.len > 0 && host.status->request.len == 0) {
        note(cli, "%s is left out, because only its administrators know its SSH host key",
             listed->name);
        return EXIT_DONE;
    }
    status = view_equal(protobuf_view(host.status->customer), protobuf_view(listed->customer))
                 ? owned_vm_take(session, host.status, &owned, &refusal)
                 : refuse(&refusal, REFUSAL_PROOF, "its owner is not the one that was listed");
    if (status == STATUS_OK) {
        status = ssh_host_of(cli, &owned, &host.ssh);
    }
    if (status != STATUS_OK) {
        return report_about(cli, "open the VM", id, status, &refusal);
    }
    CLI_TRY(name_memory_check(session, owned.name, host.status));
    CLI_TRY(owned_labels_read(&cli->client, &owned, &host.labels));
    if (!label_filter_matches(cli, &host.labels)) {
        return EXIT_DONE;
    }
    host.id = hex_digest(&owned.id);
    host.settings = &owned.settings;
    (void)snprintf(host.name, sizeof host.name, "%.*s", is_host_name(owned.name) ? 63 : 16,
                   is_host_name(owned.name) ? owned.name : host.id.text);
    if (!is_host_name(owned.name)) {
        note(cli, "%s is listed as %s, because ssh does not accept its name", owned.name,
             host.name);
    }
    visit(cli, &host, result);
    return EXIT_DONE;
}

static enum exit_code hosts_visit(const struct cli *cli, host_visitor visit, struct value *result)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    const char *login = option_value(cli, "login");
    size_t own_count = 0, other_count = 0;
    struct name_scope scope;

    CLI_TRY(label_filter_check(cli));
    if (login) {
        CLI_TRY(typed_check(cli, "--login", TYPED_NAME, login));
    }
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vms_ask(session, &response));
    if (session_is_staff(session)) {
        return report(cli, EXIT_DENIED, "use a customer's identity",
                      "only a VM's owners know its SSH host key");
    }
    CLI_TRY(name_scope_read(session, &scope));
    for (size_t i = 0; i < response->vms->n_vms; i++) {
        const Tccp__VmStatus *vm = response->vms->vms[i];

        if (vm->vm.len != SHA256_SIZE || vm->n_cards == 0 || vm_is_in(vm, WIRE_VM_DELETED)) {
            continue;
        }
        if (name_scope_prefers(&scope, vm_listed_owner(vm))) {
            own_count++;
            CLI_TRY(host_visit(cli, session, vm, visit, result));
        } else {
            other_count++;
        }
    }
    if (own_count == 0 && other_count > 0) {
        client_warn(&cli->client, "no-hosts",
                    "no VM is listed, because those that you can see belong to other keys: name "
                    "their first owner with --owner, as `tccpctl vm list` shows it");
    }
    return EXIT_DONE;
}

/* --- ssh --- */

static void config_add(const struct cli *cli, const struct listed_host *host, struct value *hosts)
{
    OWN(writer) struct writer config = writer_new(TEXT_SIZE_MAX);
    struct value *object = value_object();
    char name[sizeof host->name + sizeof ".tccp"];

    (void)snprintf(name, sizeof name, "%s.tccp", host->name);
    writer_format(&config, "Host %s\n    HostName %s\n", name, host->ssh.address);
    if (option_value(cli, "login")) {
        writer_format(&config, "    User %s\n", option_value(cli, "login"));
    }
    /* A shared connection to the same address could be one to an earlier VM. */
    writer_format(&config, "    ControlPath none\n");
    for (size_t i = 0; i < SSH_SETTING_COUNT; i++) {
        writer_format(&config, "    %s %s\n", host->ssh.settings[i].keyword,
                      host->ssh.settings[i].value);
    }
    writer_u8(&config, '\0');
    ASSERT(config.status == STATUS_OK);
    value_set_string(object, "host", name);
    value_set_string(object, "vm", host->id.text);
    value_set_string(object, "address", host->ssh.address);
    value_set_string(object, "config", (const char *)config.data);
    value_add(hosts, object);
}

/* Nothing is printed before all is known, so that a failure leaves no half of a file. */
static enum exit_code vm_ssh_config(struct cli *cli)
{
    static const struct column columns[] = {{"HOST", "host", 0}, {NULL, NULL, 0}};
    OWN(value) struct value *hosts = value_list();

    CLI_TRY(hosts_visit(cli, config_add, hosts));
    if (cli->format != FORMAT_TABLE && cli->format != FORMAT_WIDE) {
        return output_list(cli, hosts, columns);
    }
    (void)printf("# Written by `tccpctl vm ssh-config`. Include it in the first line of "
                 "~/.ssh/config:\n# ssh uses the first value that it finds for each setting.\n");
    for (size_t i = 0; i < value_count(hosts); i++) {
        (void)printf("\n%s", value_string_at(value_at(hosts, i), "config"));
    }
    return output_end(cli);
}

/* --- Ansible --- */

/* Ansible wants names of groups that are identifiers. */
static void group_join(struct value *groups, const char *kind, const char *word, const char *host)
{
    char name[sizeof "label_" + sizeof(struct vm_label)];

    (void)snprintf(name, sizeof name, "%s_%s", kind, word);
    for (char *at = name; *at; at++) {
        *at = isalnum((unsigned char)*at) ? *at : '_';
    }
    value_set(value_child(value_child(groups, name), "hosts"), host, value_null());
}

/* Every Jinja2 template has a '{', unless it names other delimiters in a first line with '#'. */
static struct value *plain_labels_of(const struct cli *cli, const struct listed_host *host)
{
    struct value *object = value_object();

    for (unsigned i = 0; i < host->labels.count; i++) {
        const struct vm_label *label = &host->labels.items[i];

        if (strchr(label->value, '{') || view_begins_with(view_string(label->value), "#jinja2")) {
            client_warn(&cli->client, "label-left-out",
                        "tccp_labels of %s lacks %s, whose value Ansible could run as a template",
                        host->name, label->key);
        } else {
            value_set_string(object, label->key, label->value);
        }
    }
    return object;
}

/* The names are signed. Only the address is the coordinator's word, and it cannot leave the range.
 */
static void private_variables_set(const struct listed_host *host, struct value *variables)
{
    const char *network = host->settings->policy.private_network;
    struct ip_address address;

    if (!*network || !ip_address_parse(view_string(host->status->private_address), &address)) {
        return;
    }
    address = private_address_of(&address);
    value_set_string(variables, "tccp_private_address", ip_address_show(&address).text);
    value_set(variables, "tccp_private_name",
              value_format("%s.%s" PRIVATE_DOMAIN_SUFFIX,
                           private_name_of(host->settings->name).text, network));
    value_set_bool(variables, "tccp_private_member", !*host->status->private_condition);
}

static struct value *variables_of(const struct cli *cli, const struct listed_host *host)
{
    struct value *variables = value_object();
    char text[TEXT_SIZE_MAX] = "";

    value_set_string(variables, "ansible_host", host->ssh.address);
    if (option_value(cli, "login")) {
        value_set_string(variables, "ansible_user", option_value(cli, "login"));
    }
    for (size_t i = 0; i < SSH_SETTING_COUNT; i++) {
        const size_t used = strlen(text);

        (void)snprintf(text + used, sizeof text - used, "%s-o '%s=%s'", used ? " " : "",
                       host->ssh.settings[i].keyword, host->ssh.settings[i].value);
    }
    value_set_string(variables, "ansible_ssh_common_args", text);
    /* Otherwise `host_key_checking = False` in ansible.cfg puts its own option before ours. */
    value_set_bool(variables, "ansible_host_key_checking", true);
    value_set_bool(variables, "ansible_ssh_host_key_checking", true);
    /* A shared connection is not checked again, so it must not be one to an earlier VM. */
    (void)snprintf(text, sizeof text, "%%(directory)s/tccp-%.16s-%%%%p-%%%%r", host->id.text);
    value_set_string(variables, "ansible_control_path", text);
    value_set_string(variables, "tccp_vm", host->id.text);
    value_set(variables, "tccp_labels", plain_labels_of(cli, host));
    private_variables_set(host, variables);
    return variables;
}

static void inventory_add(const struct cli *cli, const struct listed_host *host, struct value *tccp)
{
    struct value *groups;

    value_set(value_child(tccp, "hosts"), host->name, variables_of(cli, host));
    groups = value_child(tccp, "children");
    group_join(groups, "state", vm_state_word(host->status), host->name);
    if (*host->status->health) {
        group_join(groups, "health", host->status->health_stale ? "stale" : host->status->health,
                   host->name);
    }
    for (unsigned i = 0; i < host->settings->network_count; i++) {
        group_join(groups, "network", host->settings->networks[i], host->name);
    }
    if (*host->settings->policy.private_network) {
        group_join(groups, "private", host->settings->policy.private_network, host->name);
    }
    for (unsigned i = 0; i < host->labels.count; i++) {
        const struct vm_label *label = &host->labels.items[i];
        char word[sizeof *label];

        (void)snprintf(word, sizeof word, "%s_%s", label->key, label->value);
        group_join(groups, "label", word, host->name);
    }
}

static enum exit_code vm_inventory(struct cli *cli)
{
    OWN(value) struct value *inventory = value_object();

    CLI_TRY(hosts_visit(cli, inventory_add, value_child(inventory, "tccp")));
    (cli->format == FORMAT_JSON ? value_print_json : value_print_yaml)(inventory, stdout);
    return output_end(cli);
}

static const struct option_spec host_options[] = {
    {"login", 'l', "USER", "the user to log in as"},
    {"ipv4", '4', NULL, "use the VMs' IPv4 addresses"},
    {"ipv6", '6', NULL, "use the VMs' IPv6 addresses"},
    LABEL_FILTER_OPTION,
    OPTIONS_END,
};

const struct cli_command vm_inventory_commands[] = {
    {"vm", "ssh-config", "", 0, 0, "print a configuration for ssh, scp and rsync",
     "The configuration defines a host NAME.tccp, with its address and host key, for each of "
     "your VMs that has a NIC. Save it, and include it in the first line of ~/.ssh/config. It "
     "contains no secret, and an entry stays valid until its VM is deleted, is renamed or "
     "changes networks.\n"
     "For VMs that another customer shares with you, pass --owner.\n"
     "Example:\n"
     "  tccpctl vm ssh-config >~/.ssh/tccp.conf",
     host_options, vm_ssh_config},
    {"vm", "inventory", "", 0, 0, "print an inventory for Ansible",
     "The inventory is in YAML, or in JSON with -o json. It lists each of your VMs that has a "
     "NIC, with its address and host key. The groups are tccp, state_STATE, network_NAME, "
     "label_KEY_VALUE and health_VERDICT. A VM with a stale verdict is in health_stale instead. "
     "The variable tccp_labels holds a VM's labels, except values that look like templates. "
     "A VM in a private network is also in private_NAME, and has tccp_private_address, "
     "tccp_private_name and tccp_private_member.\n"
     "For VMs that another customer shares with you, pass --owner.\n"
     "Example:\n"
     "  tccpctl vm inventory --login debian >inventory.yml",
     host_options, vm_inventory},
    {0},
};
