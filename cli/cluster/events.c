/* `events`: what has happened recently, and with --follow, what happens next. */
#include "cli/cluster/cluster_commands.h"
#include "cli/cluster/watch.h"
#include "cli/common/display.h"
#include "cli/common/output.h"

#include <stdlib.h>

enum { TAIL_USUAL = 50, TAIL_MAX = 4096, FOLLOW_INTERVAL_MS = 1000 };

static const struct column columns[] = {
    {"INDEX", "index", COLUMN_WIDE},
    {"TIME", "time", 0},
    {"KIND", "kind", COLUMN_WIDE},
    {"TYPE", "subject_type", 0},
    {"NAME", "subject", 0},
    {"NODE", "node", COLUMN_WIDE},
    {"BY", "actor", 0},
    {"EVENT", "text", 0},
    {NULL, NULL, 0},
};
/* --follow cannot know the later rows, so its columns have these widths. */
static const int follow_widths[ARRAY_SIZE(columns)] = {7, 20, 20, 9, 16, 12, 12, 0};

static const struct answer_rule event_rules[] = {
    {"time_s", .show = SHOW_NEVER},
    {"subject", .show = SHOW_OR_NULL},
    {"subject_id", .show = SHOW_OR_NULL},
    {"actor", .show = SHOW_OR_NULL},
    {"node", .show = SHOW_OR_NULL},
    {"refusal", .show = SHOW_OR_NULL},
    {0},
};

struct event_reader {
    const struct cli *cli;
    struct client_session *session;
    Tccp__EventsGet get;
    Tccp__EventCursor cursor;
    struct value *list; /* NULL with --follow, which prints each event at once */
    bool is_outage;
};

static void cell_print(const char *text, int width)
{
    OWN(writer) struct writer shown = writer_new(SIZE_MAX / 2);
    int used;

    display_escape(&shown, view_string(*text ? text : "-"), DISPLAY_EXACT | display_locale());
    used = (int)display_width((struct view){shown.data, shown.size});
    (void)fwrite(shown.data, 1, shown.size, stdout);
    if (width > 0) {
        (void)printf("%*s  ", used < width ? width - used : 0, "");
    }
}

/* Prints the titles if `object` is NULL. */
static void row_print(const struct cli *cli, const struct value *object)
{
    for (size_t i = 0; columns[i].title; i++) {
        char *text = object ? value_text(value_get(object, columns[i].key)) : NULL;

        if (cli->format == FORMAT_WIDE || !(columns[i].flags & COLUMN_WIDE)) {
            cell_print(text ? text : columns[i].title, follow_widths[i]);
        }
        free(text);
    }
    (void)putchar('\n');
}

/* Takes the object. A failure to write shows in output_end(). */
static void event_show(const struct event_reader *reader, struct value *object)
{
    if (reader->list) {
        value_add(reader->list, object);
        return;
    }
    switch (reader->cli->format) {
    case FORMAT_JSON:
        value_print_json_line(object, stdout);
        break;
    case FORMAT_YAML:
        value_print_yaml_item(object, stdout);
        break;
    case FORMAT_NAME:
        (void)output_object(reader->cli, object, columns);
        break;
    case FORMAT_TABLE:
    case FORMAT_WIDE:
        row_print(reader->cli, object);
        break;
    }
    value_free(object);
}

/* A gap is shown among the events, so that an archive of them records it. */
static struct value *gap_value(void)
{
    struct value *object = value_object();

    value_set_time(object, "time", now_s());
    value_set_string(object, "kind", "gap");
    value_set_string(object, "text", "some events may be missing here");
    value_set_bool(object, "warning", true);
    return object;
}

static enum exit_code page_show(struct event_reader *reader, const Tccp__AdminResponse *answer,
                                bool *is_done)
{
    const Tccp__EventsReply *page = answer->events;

    if (answer->kind_case != TCCP__ADMIN_RESPONSE__KIND_EVENTS || !page->next) {
        return report(reader->cli, EXIT_FAILED, "",
                      "cannot list the events: the coordinator sent an unexpected response");
    }
    if (page->gap) {
        event_show(reader, gap_value());
    }
    for (size_t i = 0; i < page->n_events; i++) {
        struct value *object = value_object();

        value_set_time(object, "time", page->events[i]->time_s);
        answer_set(object, &page->events[i]->base, event_rules);
        event_show(reader, object);
    }
    reader->cursor.era = page->next->era;
    reader->cursor.index = page->next->index;
    reader->get.from = &reader->cursor;
    *is_done = !page->has_more;
    return output_end(reader->cli);
}

static void follow_ask(void *argument)
{
    struct event_reader *reader = argument;

    session_stream_send(reader->session, ADMIN_REQUEST(events_get, &reader->get));
}

static enum exit_code follow_on_answer(void *argument, const Tccp__AdminResponse *answer,
                                       bool *is_done)
{
    struct event_reader *reader = argument;

    if (TAKE(reader->is_outage)) {
        note(reader->cli, "The leader answers again.");
    }
    CLI_TRY(page_show(reader, answer, is_done));
    if (!*is_done) {
        follow_ask(reader);
    }
    return EXIT_DONE;
}

static void follow_on_outage(void *argument)
{
    struct event_reader *reader = argument;

    reader->is_outage = true;
    note(reader->cli, "No leader answers. Still trying; the events will continue from here.");
}

enum exit_code events_run(struct cli *cli)
{
    const bool follows = option_is_set(cli, "follow");
    const bool is_table = cli->format == FORMAT_TABLE || cli->format == FORMAT_WIDE;
    OWN(client_session) struct client_session *session = NULL;
    OWN(value) struct value *list = follows ? NULL : value_list();
    struct event_reader reader = {.cli = cli,
                                  .get = TCCP__EVENTS_GET__INIT,
                                  .cursor = TCCP__EVENT_CURSOR__INIT,
                                  .list = list};

    reader.get.tail = TAIL_USUAL;
    CLI_TRY(option_count(cli, "tail", TAIL_MAX, &reader.get.tail));
    CLI_TRY(cli_session_open(cli, false, &session));
    reader.session = session;
    for (bool is_done = false; !is_done;) {
        OWN(admin_response) Tccp__AdminResponse *answer = NULL;

        CLI_TRY(session_ask(session, SESSION_READ, "list the events",
                            ADMIN_REQUEST(events_get, &reader.get), &answer));
        if (follows && is_table && !reader.get.from) {
            row_print(cli, NULL);
        }
        CLI_TRY(page_show(&reader, answer, &is_done));
        session_restart_timeout(session);
    }
    if (follows) {
        return watch_run(session, "follow the events",
                         &(struct watch){FOLLOW_INTERVAL_MS, follow_ask, follow_on_answer,
                                         follow_on_outage, &reader});
    }
    if (is_table && value_count(list) == 0) {
        note(cli, "There are no recent events.");
    }
    return output_list(cli, list, columns);
}
