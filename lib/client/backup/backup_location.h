/*
 * Where incremental backups lie (lib/protocol/disk/backup_layout.h): the image store, an owner's
 * bucket, or a local copy of either. Nothing that is read here is authenticated yet.
 */
#ifndef TCCP_CLIENT_BACKUP_LOCATION_H
#define TCCP_CLIENT_BACKUP_LOCATION_H

#include "lib/client/image/store_client.h"
#include "lib/protocol/disk/backup_layout.h"

/* An owner's bucket, as the user names it. All but `url` may be NULL. */
struct bucket_options {
    const char *url, *region, *login_file, *ca_file;
    const struct backup_destination *loaded; /* If it is set, the others do not count. */
};
/* *destination is zeroes, and has to be freed in either case. */
enum exit_code backup_destination_load(const struct client_context *client,
                                       const struct bucket_options *options,
                                       struct backup_destination *destination);

/* It begins as zeroes, must not be moved once it is open, and has to be freed in either case. */
struct backup_location {
    struct store_client store;
    const char *directory; /* a local one instead; NULL: the store counts */
};
void backup_location_free(struct backup_location *location);
DEFINE_OWN_VALUE(backup_location, backup_location_free)

enum exit_code backup_location_open_bucket(const struct client_context *client,
                                           const struct backup_destination *destination,
                                           struct backup_location *location);
/* Also accepts the path of a local directory as the URL. */
enum exit_code backup_location_open(const struct client_context *client,
                                    const struct bucket_options *options,
                                    struct backup_location *location);

/* The URL or the path of something there. */
struct phrase backup_location_show(const struct backup_location *location, const char *path);
/* These work as objects_list() and objects_get(). The path "" is the location itself. */
WARN_UNUSED enum status backup_location_list(struct backup_location *location, const char *path,
                                             struct object_list *list, struct refusal *ret_refusal);
WARN_UNUSED enum status backup_location_get(struct backup_location *location, const char *path,
                                            const struct object_sink *sink,
                                            struct refusal *ret_refusal);
/* Into a buffer of the caller's. STATUS_TOO_LARGE if it does not fit. */
WARN_UNUSED enum status backup_location_read(struct backup_location *location, const char *path,
                                             struct bytes *buffer, struct view *ret_content,
                                             struct refusal *ret_refusal);

/* Reports that the location has failed, or returns EXIT_DONE for STATUS_OK. `verb`: "list". */
enum exit_code backup_location_report(const struct backup_location *location, const char *verb,
                                      const char *path, enum status status,
                                      const struct refusal *refusal);
/* The same for a file that a backup needs. If it is missing, too large, or its content gave
 * STATUS_UNTRUSTED or STATUS_MALFORMED, that is the refusal BACKUP_PART. */
enum exit_code backup_location_report_file(const struct backup_location *location, const char *path,
                                           enum status status, const struct refusal *refusal);

#endif
