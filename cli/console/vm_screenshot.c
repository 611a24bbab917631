/* `vm screenshot`. */
#include "cli/common/output.h"
#include "cli/common/vm_command.h"

#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/client/base/files.h"
#include "lib/client/vm/vm_query.h"
#include "lib/protocol/console/console_message.h"

#include <fcntl.h>
#include <unistd.h>

/* A VM's name can be chosen by another owner, so it must not lead to another directory, and must
 * not look like an option or a hidden file. */
static struct phrase default_path(const struct vm_subject *vm)
{
    const bool is_plain = !strchr(vm->name, '/') && !strchr("-.", vm->name[0]);
    const struct time_shown now = time_show(now_s());

    return phrase_of("%s-%.10s-%.2s%.2s%.2s.png",
                     is_plain ? vm->name : hex_short(digest_view(&vm->vm)).text, now.text,
                     now.text + 11, now.text + 14, now.text + 17);
}

static enum exit_code screenshot_write(const struct cli *cli,
                                       const struct vm_screenshot *screenshot, const char *path)
{
    static const struct column columns[] = {
        {"FILE", "file", 0}, {"WIDTH", "width", 0}, {"HEIGHT", "height", 0}, {NULL, NULL, 0}};
    OWN(value) struct value *object = value_object();

    if (strcmp(path, "-") == 0) {
        (void)fwrite(screenshot->png.data, 1, screenshot->png.size, stdout);
        return output_end(cli);
    }
    CLI_TRY(file_store(&cli->client, path, 0600, bytes_view(&screenshot->png)));
    value_set_string(object, "name", screenshot->subject.name);
    value_set_string(object, "file", path);
    value_set_number(object, "width", screenshot->size.width);
    value_set_number(object, "height", screenshot->size.height);
    return output_object(cli, object, columns);
}

/* A slip of the hand must not replace a key or a disk. */
static enum exit_code path_check(const struct cli *cli, const char *path)
{
    OWN(bytes) struct bytes content = {0};
    struct screenshot_size size;

    if (strcmp(path, "-") == 0) {
        return isatty(STDOUT_FILENO)
                   ? report_usage(
                         cli,
                         "a PNG is not written to a terminal: redirect the output, or name a file")
                   : EXIT_DONE;
    }
    if (!file_exists(path) ||
        (file_read_at(AT_FDCWD, path, CONSOLE_ANSWER_SIZE_MAX, &content) == STATUS_OK &&
         (content.size == 0 || screenshot_parse(bytes_view(&content), &size) == STATUS_OK))) {
        return EXIT_DONE;
    }
    return report(cli, EXIT_FAILED, "name another file, or use - for standard output",
                  "%s exists, and is not a PNG file", path);
}

static enum exit_code vm_screenshot(struct cli *cli)
{
    OWN(client_session) struct client_session *session = NULL;
    const char *path = argument_at(cli, 1);
    struct vm_screenshot screenshot = {0};
    enum exit_code result;

    CLI_TRY(path ? path_check(cli, path) : EXIT_DONE);
    CLI_TRY(cli_session_open(cli, false, &session));
    result = client_vm_screenshot(session, argument_at(cli, 0), &screenshot);
    if (result == EXIT_DONE) {
        result = screenshot_write(cli, &screenshot, path ?: default_path(&screenshot.subject).text);
    }
    bytes_free(&screenshot.png);
    return result;
}

const struct cli_command vm_screenshot_commands[] = {
    {"vm", "screenshot", "NAME|ID [FILE]", 1, 2, "save a running VM's screen as a PNG file",
     "The screen can show why a guest does not boot if its serial console is silent. Only the VM's "
     "owners can ask, and the picture is encrypted between you and the node.\n"
     "FILE is readable only by you, and replaces only an earlier PNG file. By default it is named "
     "after the VM and the time in UTC. Use - for standard output.\n"
     "Example:\n"
     "  tccpctl vm screenshot web web.png",
     NULL, vm_screenshot},
    {0},
};
