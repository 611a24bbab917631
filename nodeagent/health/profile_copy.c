#include "nodeagent/health/profile_copy.h"

#include "lib/base/descriptor.h"
#include "lib/base/log.h"
#include "lib/base/secret.h"
#include "lib/base/text.h"
#include "lib/crypto/kdf.h"
#include "lib/protocol/vm/launch_request.h"
#include "lib/transport/timer.h"

#include <stdio.h>
#include <stdlib.h>

struct profile_copy {
    struct image_jobs *jobs;
    struct digest digest;
    char location[REQUEST_LOCATION_LENGTH_MAX + 1];
    struct digest cache_key; /* opens nothing: it only finds the profile in the cache */
    struct image_job *job;
    bool is_freed; /* with its job */
    int fd;
    uint64_t retry_at_ms;
    enum refusal_code failure;
};

static void on_fetched(void *argument, struct image_result *result)
{
    struct profile_copy *copy = argument;

    copy->job = NULL;
    copy->fd = result->set.profile;
    if (copy->is_freed) {
        profile_copy_free(copy);
    } else if (result->status != STATUS_OK && result->status != STATUS_CLOSED) {
        log_event(LOG_WARNING, "profile-not-fetched", "blob=%s detail=\"%s\"",
                  hex_short(digest_view(&copy->digest)).text,
                  result->status == STATUS_REFUSED ? result->refusal.detail
                                                   : status_text(result->status));
        copy->failure = result->status == STATUS_REFUSED ? result->refusal.code : REFUSAL_NONE;
        copy->retry_at_ms = time_boot_ms() + PROFILE_RETRY_MS;
    }
}

static void fetch_begin(struct profile_copy *copy)
{
    const struct image_order order = {.profile = &copy->digest,
                                      .location = copy->location,
                                      .image_key = digest_view(&copy->cache_key)};

    /* Where there is no room for the job, the next scan tries again. */
    (void)!image_job_start(copy->jobs, &order, on_fetched, copy, &copy->job);
}

enum status profile_copy_new(struct image_jobs *jobs, const struct digest *digest,
                             const char *location, struct view image_key,
                             struct profile_copy **ret_copy)
{
    const struct view purpose = view_string("tccp-profile-cache");
    struct profile_copy *copy = malloc(sizeof *copy);

    if (!copy) {
        return STATUS_NO_MEMORY;
    }
    *copy = (struct profile_copy){.jobs = jobs,
                                  .digest = *digest,
                                  .cache_key = hmac_sha256_list(image_key, &purpose, 1),
                                  .fd = -1};
    (void)snprintf(copy->location, sizeof copy->location, "%s", location);
    fetch_begin(copy);
    *ret_copy = copy;
    return STATUS_OK;
}

void profile_copy_free(struct profile_copy *copy)
{
    if (!copy) {
        return;
    }
    if (copy->job) {
        copy->is_freed = true;
        image_job_cancel(copy->job);
        return;
    }
    fd_close(&copy->fd);
    /* A location may hold a password. */
    secret_wipe(copy, sizeof *copy);
    free(copy);
}

enum status profile_copy_get(struct profile_copy *copy, int *ret_fd, const char **ret_why)
{
    if (copy->fd >= 0) {
        *ret_fd = copy->fd;
        return STATUS_OK;
    }
    if (!copy->job && time_boot_ms() >= copy->retry_at_ms) {
        fetch_begin(copy);
    }
    /* Not the refusal's own words, which may give the host away. */
    *ret_why = copy->job ? "it is still being fetched"
               : copy->failure == REFUSAL_IMAGE_DIGEST
                   ? "the file at the image's location is not the one that was sealed"
                   : "it cannot be fetched: publish it beside the image's other blobs";
    return copy->job ? STATUS_BUSY : STATUS_NOT_FOUND;
}
