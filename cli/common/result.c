#include "cli/common/result.h"

#include "cli/common/display.h"

#include "lib/base/format.h"

#include <string.h>

/* $1 and $2 stand for the arguments. */
static const struct {
    const char *noun, *verb, *text;
} results[] = {
    {"audit", "note", "the note is in the audit log: `tccpctl audit list` shows it"},
    {"cluster", "acknowledge", "the recovery is acknowledged: `tccpctl status` shows what is left"},
    {"cluster", "bootstrap", "the cluster is running: next, each user runs `tccpctl user enroll`"},
    {"cluster", "hold-level", "the command level is held until `tccpctl cluster raise-level`"},
    {"cluster", "raise-level", "the command level is raised: `tccpctl status` shows it"},
    {"cluster", "step-down", "the leader steps down: `tccpctl cluster members` shows the new one"},
    {"network", "add", "the network $1 is defined: `tccpctl network list` counts its nodes"},
    {"network", "remove", "the network $1 is removed"},
    {"node", "cordon", "$1 gets no new VMs: `tccpctl node drain $1` moves those that it has"},
    {"node", "uncordon", "$1 may get new VMs again"},
    {"node", "revoke", "$1 is revoked: `tccpctl status` shows what is left to do"},
    {"perimeter", "apply", "the change is applied: `tccpctl status` shows what is in effect"},
    {"quota", "set", "the quota is set: `tccpctl quota list` shows it"},
    {"quota", "remove", "the quota is removed: `tccpctl quota list` shows the limits that remain"},
    {"user", "add",
     "$1 is admitted; to upload images, a customer also needs a login to the image store"},
    {"user", "remove", "$1 has no access any more"},
    {"vm", "snapshot delete", "the snapshot $2 of $1 is deleted"},
};

void result_print(const struct cli *cli, const char *format, ...)
{
    char text[CLIENT_TEXT_SIZE];

    if (!cli->client.quiet && (cli->format == FORMAT_TABLE || cli->format == FORMAT_WIDE)) {
        FORMAT_ARGUMENTS(text, sizeof text, format);
        display_print(view_string(text), 0, stdout);
        (void)putchar('\n');
        (void)fflush(stdout); /* Notes on standard error may follow. */
    }
}

static void template_print(const struct cli *cli, const char *text)
{
    OWN(writer) struct writer line = writer_new(SIZE_MAX / 2);

    for (; *text; text++) {
        if (*text == '$') {
            text++;
            writer_view(&line, view_string(argument_at(cli, (size_t)(*text - '1')) ?: ""));
        } else {
            writer_u8(&line, (uint8_t)*text);
        }
    }
    result_print(cli, "%.*s", (int)line.size, (const char *)line.data);
}

void result_print_usual(const struct cli *cli)
{
    for (size_t i = 0; i < ARRAY_SIZE(results); i++) {
        if (command_is(cli->command, results[i].noun, results[i].verb)) {
            template_print(cli, results[i].text);
        }
    }
}
