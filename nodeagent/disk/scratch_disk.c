#include "nodeagent/disk/scratch_disk.h"

#include "lib/base/descriptor.h"
#include "lib/crypto/entropy.h"
#include "nodeagent/disk/disk_internal.h"

#include <string.h>

/* The id of a data disk is a hash, so none has this one. Later agents have to recognize it. */
static const struct digest scratch_id = {"scratch"};

bool scratch_disk_has_id(const struct digest *id)
{
    return digest_equal(id, &scratch_id);
}

enum status scratch_disk_open(struct disk_set *set, struct image_set *files,
                              disk_on_answer on_answer, void *argument,
                              struct disk_client **ret_client)
{
    struct disk_setup setup = {.size = files->image_size, .remembered = &(struct disk_state){0}};
    OWN(secret) struct secret key = {0};
    OWN(fd) int engine_end = -1;
    int pair[2];

    if (!set->boot.store) {
        return STATUS_CLOSED;
    }
    TRY(secret_new(DISK_KEY_SIZE, &key));
    entropy_fill(key.data, key.size);
    TRY(disk_socket_pair(pair));
    engine_end = pair[0];
    files->overlay = pair[1];
    setup.key = secret_view(&key);
    setup.nbd_fd = engine_end;
    memcpy(setup.files, files->store.fds, sizeof setup.files);
    TRY(disk_client_open_second(set->boot.store, &scratch_id, ret_client));
    /* Requests are handled in their order, so the second one fails if the first one has. */
    disk_client_setup(*ret_client, &setup, NULL, NULL);
    disk_client_ask(*ret_client, DISK_REQUEST_RUN_EPHEMERAL, on_answer, argument);
    return STATUS_OK;
}
