/* Tells the leader whether this node can open an image's file. A customer names the path, which may
 * lead to a file system that hangs, so this has a thread of its own. */
#include "lib/base/protobuf.h"
#include "nodeagent/vm/vms_internal.h"

#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum { QUEUE_MAX = 64, ANSWER_SIZE_MAX = 256 };

struct file_search {
    struct vms *vms;
    struct digest id;
    bool has_run, is_there;
    char path[];
};

static void work_search(void *argument)
{
    struct file_search *search = argument;
    const int fd = open(search->path, O_RDONLY | O_CLOEXEC | O_NONBLOCK | O_NOCTTY);

    search->has_run = true;
    search->is_there = fd >= 0;
    if (fd >= 0) {
        (void)close(fd);
    }
}

static void done_search(void *argument)
{
    struct file_search *search = argument;
    Tccp__FileFound answer = TCCP__FILE_FOUND__INIT;
    OWN(bytes) struct bytes bytes = {0};

    answer.search = protobuf_data(digest_view(&search->id));
    answer.is_there = search->is_there;
    if (search->has_run && !search->vms->uplink.is_closing &&
        protobuf_pack(&answer.base, ANSWER_SIZE_MAX, &bytes) == STATUS_OK) {
        uplink_send(&search->vms->uplink, TCCP__NODE_MESSAGE_KIND__FILE_FOUND, bytes_view(&bytes));
    }
    free(search);
}

void vms_find_file(struct vms *vms, const struct digest *id, const char *path)
{
    const size_t size = strlen(path) + 1;
    struct file_search *search = malloc(sizeof *search + size);

    if (!search) {
        return;
    }
    *search = (struct file_search){.vms = vms, .id = *id};
    memcpy(search->path, path, size);
    if ((!vms->search_worker &&
         worker_open(vms->config.loop, 1, QUEUE_MAX, &vms->search_worker) != STATUS_OK) ||
        worker_submit(vms->search_worker, work_search, done_search, search) != STATUS_OK) {
        free(search);
    }
}
