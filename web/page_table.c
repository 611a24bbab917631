#include "web/page_table.h"

#include "web/html.h"

#include "lib/client/base/size_text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ROWS_PER_PAGE = 50, SEARCH_LENGTH_MAX = 100 };

struct selection {
    const struct web_snapshot *snapshot;
    const struct page_list *list;
    char search[SEARCH_LENGTH_MAX + 1];
    struct page_item *items;
    size_t count, trouble_count;
};

static bool item_matches(const struct page_item *item, const char *search)
{
    for (size_t i = 0; i < ARRAY_SIZE(item->keywords); i++) {
        if (item->keywords[i] && strcasestr(item->keywords[i], search)) {
            return true;
        }
    }
    return strcasestr(item->name, search) || strcasestr(item->state, search);
}

static int item_compare(const void *left, const void *right)
{
    const struct page_item *one = left, *other = right;
    const int order = one->tone != other->tone ? (int)one->tone - (int)other->tone
                                               : strverscmp(one->name, other->name);

    return order ? order : (one->index > other->index) - (one->index < other->index);
}

static void items_select(struct selection *selection, size_t total)
{
    for (size_t i = 0; i < total; i++) {
        struct page_item item = selection->list->item(selection->snapshot, i);

        if (item.name && item_matches(&item, selection->search)) {
            item.index = i;
            selection->items[selection->count++] = item;
            selection->trouble_count += item.tone <= TONE_WARN && !selection->list->keeps_order;
        }
    }
    if (!selection->list->keeps_order) {
        qsort(selection->items, selection->count, sizeof *selection->items, item_compare);
    }
}

/* Returns the index after the last row that it wrote. */
static size_t rows_write(struct writer *out, const struct selection *selection, size_t first,
                         size_t count)
{
    const struct page_list *list = selection->list;
    size_t columns = 0, i;

    html(out, "<div class=scroll><table><thead><tr>");
    while (columns < ARRAY_SIZE(list->columns) && list->columns[columns]) {
        html(out, "<th>%s", list->columns[columns++]);
    }
    for (i = first; i < first + count && i < selection->count; i++) {
        const struct page_item *item = &selection->items[i];
        struct page_note note = {"", ""};

        html(out, "\n<tbody class=%s><tr><th scope=row>", tone_class(item->tone));
        if (item->vm) {
            html(out, "<a href='?vm=%s'>%s</a>", page_vm_id(item->vm).text, item->name);
        } else {
            html(out, "%s", item->name);
        }
        html(out, "<td><span class='state%s'>%s</span>", item->is_state_good ? " good" : "",
             item->state);
        list->cells(out, selection->snapshot, item, &note);
        if (*note.text || *note.command) {
            html(out, "<tr class=note><td colspan=%zu><bdi>%s</bdi>", columns, note.text);
        }
        if (*note.command) {
            html(out, " <code>%s</code>", note.command);
        }
    }
    html(out, "\n</table></div>");
    return i;
}

static void excerpt_write(struct writer *out, const struct selection *selection)
{
    const size_t shown = rows_write(out, selection, 0, selection->list->overview_count);

    if (shown < selection->count) {
        html(out, "<footer><span>%s more", count_show(selection->count - shown).text);
        if (selection->trouble_count > shown) {
            html(out, ", %s of them in trouble", count_show(selection->trouble_count - shown).text);
        } else if (!selection->list->keeps_order) {
            html(out, ", none in trouble");
        }
        html(out, "</span><a href='?view=%s'>Show all</a></footer>", selection->list->key);
    }
}

static void link_write(struct writer *out, const struct selection *selection, size_t page,
                       const char *label)
{
    html(out, "<a href='?view=%s&amp;page=%zu&amp;q=", selection->list->key, page);
    html_query_value(out, selection->search);
    html(out, "'>%s</a>", label);
}

static void pages_write(struct writer *out, const struct selection *selection, const char *number)
{
    const size_t last = (selection->count + ROWS_PER_PAGE - 1) / ROWS_PER_PAGE;
    size_t first, end;
    uint64_t page;

    if (number_parse(number, &page) != STATUS_OK || page == 0) {
        page = 1;
    }
    page = page < last ? page : last;
    first = (page - 1) * ROWS_PER_PAGE;
    end = rows_write(out, selection, first, ROWS_PER_PAGE);
    html(out, "<footer><span>%s to %s of %s</span>", count_show(first + 1).text,
         count_show(end).text, count_show(selection->count).text);
    if (page > 1) {
        link_write(out, selection, page - 1, "Previous");
    }
    if (page < last) {
        link_write(out, selection, page + 1, "Next");
    }
    html(out, "</footer>");
}

static void selection_write(struct writer *out, const struct selection *selection,
                            const struct page_query *query)
{
    const struct page_list *list = selection->list;

    html(out, "<span class=count>%s</span>", count_show(selection->count).text);
    if (selection->trouble_count) {
        html(out, "<span class='count %s'>%s in trouble</span>",
             tone_class(selection->items[0].tone), count_show(selection->trouble_count).text);
    }
    if (query) {
        html(out,
             "<form role=search><input type=hidden name=view value='%s'><input type=search name=q "
             "value='%s' aria-label=Search placeholder='Name, state, &hellip;'><button>Search"
             "</button></form>",
             list->key, selection->search);
    }
    html(out, "</header>");
    if (selection->count == 0) {
        html(out, "<p>");
        html_hint(out, *selection->search ? "Nothing matches this search." : list->if_empty);
        return;
    }
    if (query) {
        pages_write(out, selection, query->page);
    } else {
        excerpt_write(out, selection);
    }
    if (list->remark) {
        html(out, "<p>%s", list->remark);
    }
}

void page_table_write(struct writer *out, const struct web_snapshot *snapshot,
                      const struct page_list *list, const struct page_query *query)
{
    struct selection selection = {.snapshot = snapshot, .list = list};
    const size_t total = list->count(snapshot);

    html(out, "<section id=%s><header><h2>%s</h2>", list->key, list->title);
    if (total == PAGE_COUNT_UNKNOWN) {
        html(out, "</header><p>%s</section>\n",
             snapshot->failure ? "Not known until the leader answers."
                               : "The leader does not provide this list. It may need an upgrade.");
        return;
    }
    selection.items = calloc(total + 1, sizeof *selection.items);
    if (!selection.items) {
        out->status = STATUS_NO_MEMORY;
        return;
    }
    (void)snprintf(selection.search, sizeof selection.search, "%s", query ? query->search : "");
    items_select(&selection, total);
    selection_write(out, &selection, query);
    html(out, "</section>\n");
    free(selection.items);
}
