#include "cli/console/vm_console_screen.h"

#include "cli/common/value.h"
#include "cli/console/vm_console_terminal.h"

#include "lib/base/character.h"

#include <errno.h>
#include <unistd.h>

enum { LINE_SIZE_MAX = 64 * 1024 }; /* bytes; a longer line is several documents */

/* Back from the second screen, cursor seen, no mouse, no brackets around what is pasted. */
#define MODES_RESET "\033[?1047l\033[?25h\033[?1000l\033[?1002l\033[?1003l\033[?1006l\033[?2004l"

struct screen screen_of(const struct cli *cli, const char *name)
{
    return (struct screen){.cli = cli, .name = name, .text = writer_new(SIZE_MAX / 2)};
}

static bool is_structured(const struct screen *screen)
{
    return screen->cli->format == FORMAT_JSON || screen->cli->format == FORMAT_YAML;
}

static void put(struct screen *screen, struct view bytes)
{
    if (screen->error == 0 && !terminal_write(bytes)) {
        screen->error = errno;
    }
}

/* --- JSON and YAML --- */

/* UTF-8 with a NUL, and without the controls that those formats do not escape. */
static void string_write(struct view bytes, struct writer *string)
{
    struct reader reader = reader_of(bytes);

    while (reader.left > 0) {
        const uint32_t character = character_read(&reader);
        uint8_t utf8[CHARACTER_SIZE_MAX];

        if (character >= 0x7f && character < 0xa0) {
            writer_u8(string, '?');
        } else if (character != 0) {
            writer_view(string, (struct view){utf8, character_to_utf8(character, utf8)});
        }
    }
    writer_u8(string, 0);
}

static void document_print(struct screen *screen)
{
    OWN(value) struct value *document = value_object();
    OWN(writer) struct writer string = writer_new(SIZE_MAX / 2);

    string_write((struct view){screen->text.data, screen->text.size}, &string);
    if (string.status != STATUS_OK || screen->text.status != STATUS_OK) {
        screen->error = ENOMEM;
        return;
    }
    value_set_string(document, "name", screen->name);
    value_set_string(document, "text", (const char *)string.data);
    value_set_bool(document, "has_gap", screen->has_loss);
    value_set_bool(document, "last_words", screen->is_last_words);
    if (screen->cli->format == FORMAT_JSON) {
        value_print_json(document, stdout);
    } else {
        (void)fputs(screen->by_lines ? "---\n" : "", stdout);
        value_print_yaml(document, stdout);
    }
    if (fflush(stdout) != 0 && screen->error == 0) {
        screen->error = errno;
    }
    screen->text.size = 0;
    screen->has_loss = false;
}

static void collect(struct screen *screen, struct view output)
{
    for (size_t i = 0; i < output.size; i++) {
        writer_u8(&screen->text, output.data[i]);
        if (screen->by_lines && (output.data[i] == '\n' || screen->text.size >= LINE_SIZE_MAX)) {
            document_print(screen);
        }
    }
}

/* --- all forms --- */

void screen_show(struct screen *screen, struct view output, size_t backlog_size)
{
    OWN(writer) struct writer shown = writer_new(SIZE_MAX / 2);
    const size_t filtered = screen->is_guests ? backlog_size : output.size;

    if (output.size == 0) {
        return;
    }
    screen->has_shown = true;
    if (is_structured(screen)) {
        collect(screen, output);
        return;
    }
    if (!isatty(STDOUT_FILENO)) {
        put(screen, output);
        return;
    }
    text_filter_pass(&screen->filter, (struct view){output.data, filtered}, &shown);
    if (filtered < output.size) {
        writer_view(&shown, (struct view){output.data + filtered, output.size - filtered});
        screen->was_steered = true;
        screen->filter = (struct text_filter){.is_in_line = output.data[output.size - 1] != '\n',
                                              .has_coloured = true};
    }
    put(screen, (struct view){shown.data, shown.size});
}

void screen_notice(struct screen *screen, const char *text, bool is_loss)
{
    OWN(writer) struct writer shown = writer_new(LINE_SIZE_MAX);

    if (*text && !is_loss && screen->cli->client.quiet) {
        return;
    }
    text_filter_rest(&screen->filter, &shown);
    put(screen, (struct view){shown.data, shown.size});
    if (is_loss && screen->by_lines && screen->text.size > 0) {
        document_print(screen);
    }
    screen->has_loss |= is_loss;
    if (*text) {
        (void)fprintf(stderr, "[%s]\n", text);
    }
}

enum exit_code screen_end(struct screen *screen, enum exit_code exit_code)
{
    if (screen->was_steered) {
        put(screen, view_string(MODES_RESET));
    }
    screen_notice(screen, "", false);
    if (is_structured(screen) &&
        (screen->text.size > 0 || (!screen->by_lines && exit_code == EXIT_DONE))) {
        document_print(screen);
    }
    writer_free(&screen->text);
    /* Who reads with `head` has had enough, and knows it. */
    if (screen->error == EPIPE) {
        return EXIT_FAILED;
    }
    errno = screen->error;
    return screen->error ? report_errno(screen->cli, "write", "standard output") : exit_code;
}
