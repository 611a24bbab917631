/*
 * A disk that is not sealed yet: a published image, a URL or a file.
 *
 * Invariants:
 * - A download is used only if it has the checksum that the user or its publisher has given.
 * - A publisher's checksum comes over TLS or from a local mirror, never over plain HTTP.
 * - A downloaded file has no name, so it disappears however the program ends.
 */
#ifndef TCCP_CLIENT_DISK_SOURCE_H
#define TCCP_CLIENT_DISK_SOURCE_H

#include "lib/client/image/default_user.h"
#include "lib/crypto/checksum.h"

#include <time.h>

/* A short name, or NULL after the last one. */
const char *published_image_at(size_t index);
/* The short names, separated by commas. */
struct phrase published_images_show(void);
/* Whether the word names such a disk. A directory never does, because it holds a sealed image. */
bool disk_source_is_named(const char *word);
bool disk_source_is_url(const char *word);

struct disk_source_request {
    const char *word;
    const char *checksum; /* as the user has typed it, or NULL */
    const char *mirror;   /* an https URL or a directory that replaces the publishers, or NULL */
    const char *ca_path;  /* NULL: the system's CAs */
};

struct disk_source {
    char title[NAME_MAX + 1]; /* for people; it never has a URL's login or query */
    char location[PATH_MAX];  /* a URL or a path */
    const char *ca_path;
    struct default_user user;                /* only of a published image */
    const struct published_image *published; /* NULL for a URL or a file */
    struct checksum checksum;                /* empty until it is known */
    bool is_checked;                         /* `fd` is open, and has that checksum. */
    int fd;
    struct timespec changed_at; /* of that file, before it was read */
};
void disk_source_free(struct disk_source *source);
DEFINE_OWN_VALUE(disk_source, disk_source_free)

/* Checks the request, and does no long work. *source starts with only an `fd` of -1. */
enum exit_code disk_source_open(const struct client_context *client,
                                const struct disk_source_request *request,
                                struct disk_source *source);
/* Finds out the checksum, by asking the publisher or by reading a local file. The result is
 * EXIT_NOT_READY if the publisher's list cannot be had. */
enum exit_code disk_source_identify(const struct client_context *client,
                                    struct disk_source *source);
/* Then opens the content and checks it. A download is stored in that directory's file system. */
enum exit_code disk_source_fetch(const struct client_context *client, const char *directory,
                                 struct disk_source *source);

#endif
