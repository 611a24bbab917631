/*
 * Objects in an image store, by WebDAV or S3 (docs/operate/image-store.md). Blocks.
 *
 * - The store is untrusted. Every answer is bounded, and the caller authenticates what it reads.
 * - The login goes to the store's URL only: no redirection is followed.
 * - Of the server's text, a refusal has only an S3 error's code and message, as printable ASCII.
 * - A refused request is never a missing object. Only a 404 or a successful listing says that.
 * - No version of an object is ever deleted, so a login needs no right to destroy one.
 * - An object's name determines its content, so one that has the right size is not sent again.
 *
 * All functions refuse with IMAGE_STORE, after repeating what may be a passing failure.
 * STATUS_CLOSED: on_progress has ended the call. Paths are relative to the store's URL, and consist
 * of letters, digits and "-._/".
 */
#ifndef TCCP_OBJECTS_OBJECTS_H
#define TCCP_OBJECTS_OBJECTS_H

#include "lib/base/refusal.h"
#include "lib/protocol/image/image_store.h"

struct sockaddr;

/* What it points to outlives the objects. */
struct objects_config {
    const struct image_store *store;
    /* The CAs to trust, as PEM or as a file; without either, the system's. */
    struct view ca;
    const char *ca_path;
    unsigned patience_s; /* with a request that gets no further */
    bool replaces;       /* an object that is there is uploaded again */
    bool holds_backups;  /* It may be an owner's bucket, so no request is anonymous. */
    /* NULL: any address, and the proxy that the environment names. */
    bool (*may_connect)(void *argument, const struct sockaddr *address);
    /* Called at least once a second with the bytes of the object that is under way; false ends the
     * call. May be NULL. */
    bool (*on_progress)(void *argument, uint64_t done, uint64_t total);
    /* Called once when a request has failed and is going to be repeated. May be NULL. */
    void (*on_retry)(void *argument, const char *reason);
    /* Called when a temporary login is refused. Returns true if it has put another one into
     * *store. May be NULL. */
    bool (*renew_login)(void *argument);
    void *argument;
};

struct objects;
WARN_UNUSED enum status objects_open(const struct objects_config *config,
                                     struct objects **ret_objects);
void objects_close(struct objects *objects);
DEFINE_OWN_POINTER(objects, objects_close)

struct object_source {
    uint64_t size;
    /* Reads exactly `size` bytes. A failure ends the upload with that status. */
    enum status (*read)(void *argument, uint64_t offset, uint8_t *ret_data, size_t size);
    void *argument;
};

/* *view outlives the source. */
struct object_source object_source_of_view(struct view *view);

struct object_sink {
    uint64_t size_max;
    /* Gets each byte once, in order. A failure ends the download with that status. */
    enum status (*write)(void *argument, struct view data);
    void *argument;
};

/* Uploads the object unless it is there. An interrupted upload to S3 resumes after its last whole
 * part, also in another process. *ret_was_sent: false if it was there. */
WARN_UNUSED enum status objects_put(struct objects *objects, const char *path,
                                    const struct object_source *source, bool *ret_was_sent,
                                    struct refusal *ret_refusal);
/* Downloads, with the login only if the store demands one, and resumes when a connection breaks.
 * STATUS_NOT_FOUND; STATUS_TOO_LARGE. */
WARN_UNUSED enum status objects_get(struct objects *objects, const char *path,
                                    const struct object_sink *sink, struct refusal *ret_refusal);
/* Downloads with the login what follows the first `offset` bytes. STATUS_TOO_LARGE. */
WARN_UNUSED enum status objects_get_rest(struct objects *objects, const char *path, uint64_t offset,
                                         const struct object_sink *sink,
                                         struct refusal *ret_refusal);
/* Asks with the login, and lists the directory if that is refused. STATUS_NOT_FOUND. */
WARN_UNUSED enum status objects_size(struct objects *objects, const char *path, uint64_t *ret_size,
                                     struct refusal *ret_refusal);
/* Refuses unless the object can be read without the login. */
WARN_UNUSED enum status objects_check_public(struct objects *objects, const char *path,
                                             struct refusal *ret_refusal);
/* Removes an object, and an unfinished upload of it. Succeeds if there is neither. */
WARN_UNUSED enum status objects_remove(struct objects *objects, const char *path,
                                       struct refusal *ret_refusal);
/* The same for a directory that has no subdirectories, and all in it. */
WARN_UNUSED enum status objects_remove_directory(struct objects *objects, const char *path,
                                                 struct refusal *ret_refusal);

struct object_prefix {
    char text[IMAGE_STORE_URL_LENGTH_MAX + 1];
};
/* Call it after objects_remove_directory(), whose answers show whether the bucket keeps versions.
 * STATUS_NOT_FOUND: it does, and no lifecycle rule expires those below the store's URL. A refusal
 * means that the rules cannot be read. After both, *ret_prefix is the prefix for such a rule. */
WARN_UNUSED enum status objects_check_versions(struct objects *objects,
                                               struct object_prefix *ret_prefix,
                                               struct refusal *ret_refusal);

enum objects_failure { OBJECTS_OTHER, OBJECTS_UNAVAILABLE, OBJECTS_DENIED };
/* Classifies the outcome of the last request. */
enum objects_failure objects_last_failure(const struct objects *objects);
/* Classifies an HTTP status. */
enum objects_failure objects_failure_of(long http_status);

enum { OBJECT_NAME_SIZE = 96, OBJECT_LIST_COUNT_MAX = 20000 };

struct object_entry {
    char name[OBJECT_NAME_SIZE];
    uint64_t size;
    bool is_directory;
};
struct object_list {
    struct object_entry *entries;
    size_t count;
    /* If set, this gets each entry instead, and OBJECT_LIST_COUNT_MAX does not apply. It may make
     * other requests. A failure ends the listing with that status. */
    enum status (*visit)(void *argument, const struct object_entry *entry);
    void *argument;
};
void object_list_free(struct object_list *list);
DEFINE_OWN_VALUE(object_list, object_list_free)
/* For listings: adds the last component of `path`, which may end with a slash, unless it is no
 * valid name. */
WARN_UNUSED enum status object_list_add(struct object_list *list, const char *path, uint64_t size,
                                        bool is_directory, struct refusal *ret_refusal);

/* Adds a directory's entries to *list, except those whose names are no valid paths. A directory
 * that does not exist has none. */
WARN_UNUSED enum status objects_list(struct objects *objects, const char *path,
                                     struct object_list *list, struct refusal *ret_refusal);

#endif
