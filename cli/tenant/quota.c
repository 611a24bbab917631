/* `quota`: set, list, remove. */
#include "cli/common/connect.h"
#include "cli/common/output.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/client/base/size_text.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

/* Each is the name of an option, of a key in JSON, and of a bound in proto/admin.proto. */
static const char *const bound_names[] = {"vms",  "memory",    "vcpus",
                                          "disk", "addresses", "dedicated"};

static bool is_size(const char *bound)
{
    return strcmp(bound, "memory") == 0 || strcmp(bound, "disk") == 0;
}

/* --- set, remove --- */

/* "" is the default. */
static enum exit_code customer_take(const struct cli *cli, char **ret_customer)
{
    const char *word = argument_at(cli, 0);
    const size_t key_id_length = HEX_SIZE(SHA256_SIZE) - 1;

    if (!word == !option_is_set(cli, "default")) {
        return report_usage(cli, "name a customer or give --default, but not both");
    }
    *ret_customer = protobuf_string(word ? word : "");
    if (!word ||
        (strlen(word) == key_id_length && strspn(word, "0123456789abcdef") == key_id_length)) {
        return EXIT_DONE;
    }
    return typed_check(cli, "the customer", TYPED_NAME, word);
}

static enum exit_code bound_take(const struct cli *cli, const char *name, Tccp__QuotaBound *bound)
{
    const char *text = option_value(cli, name);

    tccp__quota_bound__init(bound);
    bound->name = protobuf_string(name);
    bound->limited = strcmp(text, "none") != 0;
    if (bound->limited &&
        ((is_size(name) ? size_parse : number_parse)(text, &bound->limit) != STATUS_OK ||
         bound->limit > INT64_MAX)) {
        return report_usage(cli, "--%s takes %s, or `none` for no limit, not %s", name,
                            is_size(name) ? "a size such as 64G" : "a number", text);
    }
    if (is_size(name) && bound->limit > 0 && bound->limit < 1024 * 1024) {
        return report_usage(cli, "--%s %s is less than 1M: give a unit, as in 64G", name, text);
    }
    return EXIT_DONE;
}

static enum exit_code quota_set_run(struct cli *cli)
{
    Tccp__QuotaSet set = TCCP__QUOTA_SET__INIT;
    Tccp__QuotaBound bounds[ARRAY_SIZE(bound_names)], *pointers[ARRAY_SIZE(bound_names)];

    CLI_TRY(customer_take(cli, &set.customer));
    for (size_t i = 0; i < ARRAY_SIZE(bound_names); i++) {
        if (option_is_set(cli, bound_names[i])) {
            pointers[set.n_bounds++] = &bounds[i];
            CLI_TRY(bound_take(cli, bound_names[i], &bounds[i]));
        }
    }
    if (set.n_bounds == 0) {
        return report_usage(
            cli, "give a limit: --vms, --memory, --vcpus, --disk, --addresses or --dedicated");
    }
    set.bounds = pointers;
    return change_once(cli, "set the quota", ADMIN_REQUEST(quota_set, &set));
}

static enum exit_code quota_remove_run(struct cli *cli)
{
    Tccp__QuotaRemove message = TCCP__QUOTA_REMOVE__INIT;

    CLI_TRY(customer_take(cli, &message.customer));
    return change_once(cli, "remove the quota", ADMIN_REQUEST(quota_remove, &message));
}

/* --- list --- */

static const struct column columns[] = {
    {"CUSTOMER", "customer", 0},
    {"VMS", "vms", 0},
    {"MEMORY", "memory", 0},
    {"VCPUS", "vcpus", 0},
    {"DISK", "disk", 0},
    {"ADDRESSES", "addresses", 0},
    {"DEDICATED", "dedicated", 0},
    {"KEY ID", "key_id", COLUMN_WIDE},
    {NULL, NULL, 0},
};

static struct size_shown amount_show(const char *bound, uint64_t amount)
{
    struct size_shown shown;

    (void)snprintf(shown.text, sizeof shown.text, "%" PRIu64, amount);
    return is_size(bound) && amount > 0 ? size_show_rounded(amount) : shown;
}

/* "3 of 10"; of the default, which nobody uses, the limit alone. */
static struct value *bound_text(const Tccp__QuotaBound *bound, bool is_default)
{
    /* The column stays empty for the many who have no dedicated VMs. */
    if (strcmp(bound->name, "dedicated") == 0 && bound->limited && !bound->limit && !bound->used) {
        return value_null();
    }
    return value_format("%s%s%s", is_default ? "" : amount_show(bound->name, bound->used).text,
                        !is_default && bound->limited ? " of " : "",
                        bound->limited ? amount_show(bound->name, bound->limit).text : "");
}

static struct value *bound_object(const Tccp__QuotaBound *bound, bool is_default)
{
    struct value *object = value_object();

    value_set(object, "used", is_default ? value_null() : value_number(bound->used));
    value_set(object, "limit", bound->limited ? value_number(bound->limit) : value_null());
    value_set_bool(object, "own", bound->own);
    return object;
}

static struct value *quota_value(const struct cli *cli, const Tccp__QuotaStatus *quota)
{
    const bool is_for_people = cli->format != FORMAT_JSON && cli->format != FORMAT_YAML;
    const bool is_default = quota->key_id.len == 0;
    const char *nameless = is_default ? "(default)" : "(removed)";
    struct value *object = value_object();

    value_set_string(object, "customer",
                     *quota->customer ? quota->customer
                     : is_for_people  ? nameless
                                      : NULL);
    value_set(object, "key_id",
              is_default ? value_null() : value_hex(protobuf_view(quota->key_id)));
    value_set_bool(object, "default", is_default);
    for (size_t i = 0; i < ARRAY_SIZE(bound_names); i++) {
        for (size_t k = 0; k < quota->n_bounds; k++) {
            if (strcmp(quota->bounds[k]->name, bound_names[i]) == 0) {
                value_set(
                    object, bound_names[i],
                    (is_for_people ? bound_text : bound_object)(quota->bounds[k], is_default));
            }
        }
    }
    return object;
}

static enum exit_code quota_list_run(struct cli *cli)
{
    OWN(admin_response) Tccp__AdminResponse *response = NULL;
    OWN(value) struct value *list = value_list();

    CLI_TRY(ask_once(cli, SESSION_READ, "list the quotas", ADMIN_EMPTY(quotas_list), &response));
    for (size_t i = 0; i < response->quotas->n_quotas; i++) {
        value_add(list, quota_value(cli, response->quotas->quotas[i]));
    }
    return output_list(cli, list, columns);
}

/* --- the commands --- */

#define DEFAULT_OPTION                                                                             \
    {                                                                                              \
        "default", 0, NULL,                                                                        \
            "act on the default quota, which applies to customers without their own"               \
    }
OPTIONS(quota_set_options) = {
    DEFAULT_OPTION,
    {"vms", 0, "COUNT", "the number of VMs that are not deleted"},
    {"memory", 0, "SIZE", "the memory of all VMs that are not stopped, such as 64G"},
    {"vcpus", 0, "COUNT", "the vCPUs of all VMs that are not stopped"},
    {"disk", 0, "SIZE", "the size of all disks as the guests see them, until they are deleted"},
    {"addresses", 0, "COUNT",
     "the number of addresses from network ranges; IPv4 and IPv6 addresses both count"},
    {"dedicated", 0, "COUNT",
     "the number of dedicated VMs that are not deleted, each of which can occupy a node "
     "(default: 0)"},
    OPTIONS_END,
};
OPTIONS(quota_remove_options) = {DEFAULT_OPTION, OPTIONS_END};

const struct cli_command quota_commands[] = {
    {"quota", "set", "[CUSTOMER]", 0, 1, "limit the resources of a customer's VMs",
     "Limits that you do not name stay unchanged. The value `none` removes a limit, even one "
     "that the default quota sets.\n"
     "A new limit applies to every later launch and start. It does not stop VMs that are "
     "running.\n"
     "Examples:\n"
     "  tccpctl quota set --default --vms 10 --memory 32G --vcpus 16\n"
     "  tccpctl quota set carol --vms 50 --memory none",
     quota_set_options, quota_set_run},
    {"quota", "list", "", 0, 0, "show resource usage and limits",
     "Customers see only their own quota.", NULL, quota_list_run},
    {"quota", "remove", "[CUSTOMER]", 0, 1, "remove a customer's quota, or the default",
     "The default quota then applies to the customer. To remove the quota of a user who has "
     "been removed, give the key id that `quota list -o wide` shows.",
     quota_remove_options, quota_remove_run},
    {0},
};
