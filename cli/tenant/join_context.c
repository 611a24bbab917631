#include "cli/tenant/join_context.h"

#include "cli/common/settings.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"
#include "lib/perimeter/memory_text.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#define OTHER_CONTEXT "add --context NAME to make a second one"

enum { CONTEXT_SIZE_MAX = 64 << 10 };

/* The reader refuses ${NAME} even after a backslash, so these are written as numbers. */
static void string_write(struct writer *text, const char *string)
{
    writer_u8(text, '"');
    for (; *string; string++) {
        if (strchr("\"\\$", *string)) {
            writer_format(text, "\\%03o", (unsigned)*string);
        } else {
            writer_u8(text, (uint8_t)*string);
        }
    }
    writer_u8(text, '"');
}

static bool list_has(const struct address_list *list, const char *address)
{
    for (size_t i = 0; i < list->count; i++) {
        if (strcmp(list->items[i], address) == 0) {
            return true;
        }
    }
    return false;
}

/* A draft has no bundle. */
static struct writer text_of(const struct join_context *context, struct address_list addresses,
                             bool needs_closed_hosts, const struct bundle *bundle)
{
    const struct manifest *manifest = bundle ? bundle->manifest : NULL;
    struct writer text = writer_new(CONTEXT_SIZE_MAX);
    char id[PERIMETER_ID_TEXT_SIZE];

    for (size_t i = 0; manifest && i < manifest->member_count; i++) {
        if (addresses.count < ADDRESS_COUNT_MAX &&
            !list_has(&addresses, manifest->members[i].address)) {
            addresses.items[addresses.count++] = manifest->members[i].address;
        }
    }
    perimeter_id_print(&context->perimeter_id, id);
    writer_format(&text, "# %s\nperimeter = \"%s\"\naddr = {",
                  manifest ? "Written by `tccpctl join`. `man tccpctl` describes the settings."
                           : "`tccpctl join` has not finished. Run it again.",
                  id);
    for (size_t i = 0; i < addresses.count; i++) {
        writer_format(&text, "%s", i > 0 ? ", " : "");
        string_write(&text, addresses.items[i]);
    }
    writer_format(&text, "}\nidentity = ");
    string_write(&text, context->identity);
    writer_format(&text, "\nneeds-host-profile = %s\ndefaults = \"" JOIN_DEFAULTS "\"\n",
                  needs_closed_hosts ? "true" : "false");
    if (bundle && context->needs_strict) {
        writer_format(&text, "needs-strict = true\n");
    }
    if (bundle && bundle->root.succession > 0) {
        writer_format(&text, "succession-pin = \"%s\"\n",
                      succession_pin_show(root_pin(&bundle->root)).text);
    }
    return text;
}

static bool file_equals_draft(const struct join_context *context, struct address_list addresses,
                              bool needs_closed_hosts)
{
    OWN(writer) struct writer draft = text_of(context, addresses, needs_closed_hosts, NULL);
    OWN(bytes) struct bytes file = {0};

    return file_read_at(AT_FDCWD, context->path, CONTEXT_SIZE_MAX, &file) == STATUS_OK &&
           view_equal(bytes_view(&file), (struct view){draft.data, draft.size});
}

static bool file_is_draft(const struct cli *cli, const struct join_context *context)
{
    struct address_list addresses = {.count = 0};

    while (addresses.count < config_list_size(cli->context, "addr") &&
           addresses.count < ADDRESS_COUNT_MAX) {
        addresses.items[addresses.count] = config_list_item(cli->context, "addr", addresses.count);
        addresses.count++;
    }
    return file_equals_draft(context, addresses, setting_needs_host_profile(cli));
}

enum exit_code join_context_open(const struct cli *cli, struct join_context *context)
{
    const char *given = option_value(cli, "identity");
    struct digest pinned;

    if (!user_context_path(option_value(cli, "context"), context->path)) {
        return report(cli, EXIT_FAILED, "set HOME or XDG_CONFIG_HOME",
                      "there is no directory for the context");
    }
    context->exists = cli->context != NULL;
    if (!context->exists) {
        return EXIT_DONE;
    }
    if (!config_has(cli->context, "perimeter") || !config_has(cli->context, "identity") ||
        perimeter_id_parse(config_string(cli->context, "perimeter"), &pinned) != STATUS_OK ||
        !digest_equal(&pinned, &context->perimeter_id) ||
        (given && strcmp(context->identity, config_string(cli->context, "identity")) != 0)) {
        return report(cli, EXIT_FAILED, OTHER_CONTEXT,
                      "%s exists already, with other settings, and is not overwritten",
                      context->path);
    }
    CLI_TRY(
        path_extend(&cli->client, config_string(cli->context, "identity"), "", context->identity));
    context->is_draft = file_is_draft(cli, context);
    if (!context->is_draft && context->needs_closed_hosts != setting_needs_host_profile(cli)) {
        return report(cli, EXIT_FAILED, "change needs-host-profile in that file, or " OTHER_CONTEXT,
                      "%s exists already, %s closed hosts, and is not overwritten", context->path,
                      context->needs_closed_hosts ? "does not require" : "requires");
    }
    return EXIT_DONE;
}

static enum exit_code context_write(const struct cli *cli, const struct join_context *context,
                                    const struct bundle *bundle)
{
    OWN(writer)
    struct writer text = text_of(context, context->addresses, context->needs_closed_hosts, bundle);

    CLI_TRY(cli_check(cli, "write the context", text.status));
    folders_make(context->path);
    return (context->exists ? file_store : file_create)(&cli->client, context->path, 0600,
                                                        (struct view){text.data, text.size});
}

enum exit_code join_context_begin(const struct cli *cli, struct join_context *context)
{
    if (!context->exists || context->is_draft) {
        CLI_TRY(context_write(cli, context, NULL));
        context->exists = context->is_draft = true;
    }
    return EXIT_DONE;
}

enum exit_code join_context_finish(const struct cli *cli, const struct join_context *context,
                                   const struct bundle *bundle)
{
    /* The user may have edited the file during the wait. */
    return file_equals_draft(context, context->addresses, context->needs_closed_hosts)
               ? context_write(cli, context, bundle)
               : EXIT_DONE;
}
