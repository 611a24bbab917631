#include "tcd/reconcile/image/image_search.h"

#include "lib/base/message.h"
#include "lib/crypto/entropy.h"

#include <stdlib.h>
#include <string.h>

enum { FIRST_WAVE_COUNT = 4, PATIENCE_MS = 2000, ANSWER_SIZE_MAX = 256 };

struct image_search {
    struct image_search *next;
    struct digest id;
    char *path;
    uint64_t begun_ms;
    size_t cursor; /* in the registry's nodes; if they change meanwhile, some may be missed */
    size_t asked_count, answer_count;
    bool is_in_doubt; /* a live node could not be asked */
    image_searched done;
    void *argument;
};

struct image_searches {
    struct reconcile_context *context;
    struct image_search *first;
};

struct image_searches *image_searches_new(struct reconcile_context *context)
{
    struct image_searches *images = context_allocate(context, sizeof *images);

    *images = (struct image_searches){.context = context};
    return images;
}

/* *link: where the list points to the search. */
static void search_end(struct image_search **link, enum status status, bool is_missing)
{
    struct image_search *search = *link;

    *link = search->next;
    search->done(search->argument, status, is_missing);
    free(search->path);
    free(search);
}

/* Asks as many more nodes as were asked so far; ends the search if none is left. */
static void search_continue(struct image_searches *images, struct image_search **link)
{
    struct image_search *search = *link;
    const size_t goal = 2 * search->asked_count + FIRST_WAVE_COUNT;
    Tccp__VmCommand command = TCCP__VM_COMMAND__INIT;
    const struct node *node;

    command.action = TCCP__VM_ACTION__VM_ACTION_FIND_FILE;
    command.path = search->path;
    while (search->asked_count < goal &&
           (node = registry_node_next(context_registry(images->context), &search->cursor))) {
        if (!node->registration.live) {
            continue;
        }
        if (context_reaches(images->context, node) &&
            context_send_command(images->context, &search->id, node, &command) == STATUS_OK) {
            search->asked_count++;
        } else {
            search->is_in_doubt = true;
        }
    }
    if (search->answer_count == search->asked_count) {
        search_end(link, STATUS_OK, search->asked_count > 0 && !search->is_in_doubt);
    }
}

void image_search_begin(struct image_searches *images, const char *path, image_searched done,
                        void *argument)
{
    struct image_search *search = malloc(sizeof *search);
    char *copy = search ? strdup(path) : NULL;

    if (!copy) {
        free(search);
        done(argument, STATUS_NO_MEMORY, false);
        return;
    }
    *search = (struct image_search){.next = images->first,
                                    .path = copy,
                                    .begun_ms = images->context->clock_ms(),
                                    .done = done,
                                    .argument = argument};
    entropy_fill(search->id.bytes, sizeof search->id.bytes);
    images->first = search;
    search_continue(images, &images->first);
}

void image_search_receive(struct image_searches *images, UNUSED const struct node *node,
                          struct view message)
{
    OWN(message)
    Tccp__FileFound *answer =
        (Tccp__FileFound *)protobuf_unpack(&tccp__file_found__descriptor, message, ANSWER_SIZE_MAX);
    struct image_search **link = &images->first;

    if (!answer) {
        return;
    }
    while (*link && !view_equal(digest_view(&(*link)->id), protobuf_view(answer->search))) {
        link = &(*link)->next;
    }
    if (*link && answer->is_there) {
        search_end(link, STATUS_OK, false);
    } else if (*link && ++(*link)->answer_count == (*link)->asked_count) {
        search_continue(images, link);
    }
}

void image_search_tick(struct image_searches *images)
{
    const uint64_t now_ms = images->context->clock_ms();

    for (struct image_search **link = &images->first; *link;) {
        if (now_ms - (*link)->begun_ms > PATIENCE_MS) {
            search_end(link, STATUS_OK, false);
        } else {
            link = &(*link)->next;
        }
    }
}

void image_search_clear(struct image_searches *images, enum status status)
{
    while (images->first) {
        search_end(&images->first, status, false);
    }
}
