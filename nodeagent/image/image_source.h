/*
 * Where a customer says that an image's blobs lie: a folder of this node, or one on a server of
 * HTTP or HTTPS, which tccp-fetch talks to. Nothing that comes from there is believed. Blocks.
 */
#ifndef TCCP_NODEAGENT_IMAGE_SOURCE_H
#define TCCP_NODEAGENT_IMAGE_SOURCE_H

#include "lib/profile/kernel_profile.h"
#include "lib/protocol/image/image_manifest.h"
#include "nodeagent/image/transfer_watch.h"

#include <sys/types.h>

/* A manifest states no size of its kernel profile, which is asked for as a blob of the size 0. */
static inline uint64_t image_blob_size_max(const struct image_blob *blob)
{
    return blob->size != 0 ? blob->size : KERNEL_PROFILES_SIZE_MAX;
}

/* The operator's word about servers (docs/man/nodeagent.conf.5). */
struct download_settings {
    const char *program;  /* tccp-fetch */
    const char *networks; /* as lib/base/net/reach.h has them */
    const char *ca_path;  /* NULL: the system's */
    unsigned patience_s;
    const char *scratch_directory; /* for a file on its way to a backup */
    const char *pack_program;      /* tccp-disk */
};

/* Asked a few times a second during what takes long: is it still needed? */
struct image_interest {
    bool (*lasts)(void *argument);
    void *argument;
    struct transfer_watch *watch; /* NULL: nobody is told of an outage, and no login is used */
};

/* The folder that a location names, or NULL; whether it names a server. */
const char *image_location_folder(const char *location);
bool image_location_is_url(const char *location);

/*
 * Writes to the end of the file at `fd` what it lacks of the blob's size. Refusals: IMAGE_DIGEST
 * where the source has another size; NOT_FOUND of a folder; IMAGE_SOURCE of a server.
 * STATUS_CLOSED: the interest has ended. What was written stays, and nobody writes afterwards.
 */
WARN_UNUSED enum status image_source_read(const struct download_settings *settings,
                                          const char *location, const struct image_blob *blob,
                                          int fd, const struct image_interest *interest,
                                          struct refusal *ret_refusal);

/* One run of tccp-fetch (nodeagent/image/fetch_call.h). */
struct fetcher_call {
    const char *name, *mode; /* its argument, and the option that says what to do */
    char *variable;          /* all of its environment; may be NULL */
    int output_fd;
    const char *option; /* another one, or NULL */
    const int *input_fds;
    size_t input_count;
    const struct image_interest *interest; /* NULL: it lasts */
    int *ret_exit_status;                  /* is set if it fails; may be NULL */
};
/* Starts any helper with the call's descriptors and environment, and nothing else of the agent's.
 * `words_fd` becomes its standard error. Returns an errno. */
int image_source_spawn(const char *const *arguments, const struct fetcher_call *call, int words_fd,
                       pid_t *ret_pid);
/* Returns the first input of a call that uses the login, or -1. */
int image_source_store_input(const struct image_store *store);
/* Results as of image_source_read(). */
WARN_UNUSED enum status image_source_call(const struct download_settings *settings,
                                          const struct fetcher_call *call,
                                          struct refusal *ret_refusal);

/* Runs tccp-fetch to no purpose, and logs it if that fails. The program and its libraries are then
 * measured before the node registers, and not at the moment that a customer chooses. */
void image_source_rehearse(const struct download_settings *settings);

#endif
