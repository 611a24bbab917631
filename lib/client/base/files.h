/* Files that the user named. */
#ifndef TCCP_CLIENT_FILES_H
#define TCCP_CLIENT_FILES_H

#include "lib/base/protobuf.h"
#include "lib/base/secret.h"
#include "lib/client/base/context.h"

#include <sys/types.h>

/* The whole file, "-" for standard input. Failures are reported; EXIT_DONE or what to end with. */
enum exit_code file_load(const struct client_context *client, const char *path, size_t size_max,
                         struct bytes *ret_content);
/* The same for a text, however it was saved (lib/base/plain_text.h). */
enum exit_code file_load_text(const struct client_context *client, const char *path,
                              size_t size_max, struct bytes *ret_text);
/* The same for a file with a secret in it. */
enum exit_code file_load_secret(const struct client_context *client, const char *path,
                                struct secret *ret_content);
bool file_exists(const char *path);

/* Writes it whole or not at all: beside it, fsync, rename. `mode`: 0600 or 0644. */
enum exit_code file_store(const struct client_context *client, const char *path, mode_t mode,
                          struct view content);
/* The same without a report; false leaves the reason in errno. */
bool file_try_store(const char *path, mode_t mode, struct view content);
/* The same, of a message that the user gave a place: an older one of its kind gives way, or an
 * empty file, and nothing else. */
enum exit_code file_store_message(const struct client_context *client, const char *path,
                                  const ProtobufCMessageDescriptor *kind, struct view content);
/* The same, of a file that must not exist yet. */
enum exit_code file_create(const struct client_context *client, const char *path, mode_t mode,
                           struct view content);
/* The same, of the file that the path leads to: a link stays a link, and what exists keeps its
 * permissions. */
enum exit_code file_rewrite(const struct client_context *client, const char *path,
                            struct view content);
/* A folder that may exist already; its parents must. */
enum exit_code folder_make(const struct client_context *client, const char *path);

/* The folders in which the file is to lie; what goes wrong shows when it is written. */
void folders_make(const char *path);

/* The path and a suffix. Reports a result that is too long. */
enum exit_code path_extend(const struct client_context *client, const char *path,
                           const char *suffix, char ret_path[PATH_MAX]);
/* "FOLDER/NAME", FOLDER being the one in which `path` lies. */
void path_beside(const char *path, const char *name, size_t size, char *ret_path);

/* For reading; -1 with errno. A pipe or a device of that name holds nobody up. Reports nothing. */
int file_open_regular(const char *path);
/* An empty file without a name in the directory's file system, or -1 with errno. */
int file_open_scratch(const char *directory);
/* Reads a regular file, as openat() finds it. STATUS_IO sets errno. */
WARN_UNUSED enum status file_read_at(int directory, const char *name, size_t size_max,
                                     struct bytes *ret_content);

#endif
