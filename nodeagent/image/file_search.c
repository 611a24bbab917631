#include "nodeagent/image/file_search.h"

#include "lib/base/descriptor.h"
#include "lib/base/protobuf.h"
#include "lib/daemon/worker.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>

enum { QUEUE_MAX = 64, ANSWER_SIZE_MAX = 256 };

struct file_searches {
    struct uv_loop_s *loop;
    const struct uplink *uplink;
    struct worker *worker; /* NULL until the first search */
};

struct file_search {
    const struct uplink *uplink;
    struct digest id;
    bool has_run, is_there;
    char path[];
};

static void work_search(void *argument)
{
    struct file_search *search = argument;
    OWN(fd) int fd = open(search->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);

    search->has_run = true;
    search->is_there = fd >= 0;
}

static void done_search(void *argument)
{
    struct file_search *search = argument;
    Tccp__FileFound answer = TCCP__FILE_FOUND__INIT;

    answer.search = protobuf_data(digest_view(&search->id));
    answer.is_there = search->is_there;
    if (search->has_run && !search->uplink->is_closing) {
        uplink_send_message(search->uplink, TCCP__NODE_MESSAGE_KIND__FILE_FOUND, &answer.base,
                            ANSWER_SIZE_MAX);
    }
    free(search);
}

void file_searches_start(struct file_searches *searches, const struct digest *id, const char *path)
{
    const size_t size = strlen(path) + 1;
    struct file_search *search = malloc(sizeof *search + size);

    if (!search) {
        return;
    }
    *search = (struct file_search){.uplink = searches->uplink, .id = *id};
    memcpy(search->path, path, size);
    if ((!searches->worker &&
         worker_open(searches->loop, 1, QUEUE_MAX, &searches->worker) != STATUS_OK) ||
        worker_submit(searches->worker, work_search, done_search, search) != STATUS_OK) {
        free(search);
    }
}

struct file_searches *file_searches_new(struct uv_loop_s *loop, const struct uplink *uplink)
{
    struct file_searches *searches = malloc(sizeof *searches);

    ASSERT(searches);
    *searches = (struct file_searches){.loop = loop, .uplink = uplink};
    return searches;
}

void file_searches_free(struct file_searches *searches)
{
    if (searches) {
        worker_close(searches->worker);
        free(searches);
    }
}
