/* Inside lib/objects: one HTTP request, repeated until it has an answer that is final. */
#ifndef TCCP_OBJECTS_EXCHANGE_H
#define TCCP_OBJECTS_EXCHANGE_H

#include "lib/base/sha256.h"
#include "lib/objects/objects.h"

enum {
    EXCHANGE_OK = 200,
    EXCHANGE_BAD_REQUEST = 400,
    EXCHANGE_FORBIDDEN = 403,
    EXCHANGE_NOT_FOUND = 404,
    EXCHANGE_ETAG_SIZE = 128,
    EXCHANGE_PATH_SIZE = sizeof(struct object_path) + OBJECT_NAME_SIZE,
};

struct objects {
    struct objects_config config;
    void *curl; /* keeps the connection from one request to the next */
    enum objects_failure last_failure;
    size_t bucket_length; /* of the part of the store's URL that names an S3 bucket; 0: not known */
    bool is_versioned, needs_md5; /* as answers have shown */
    struct digest last_directory; /* WebDAV: the SHA-256 of one that exists, or zeroes */
};

struct http_exchange {
    const char *method, *path;
    const char *query;  /* NULL: none. Encoded, and sorted as S3's signature needs it */
    const char *header; /* NULL, or one more */
    bool is_anonymous;
    size_t url_length; /* Only so much of the store's URL precedes the path; 0: all of it. */
    /* The request is not repeated if its object turns out to have this size; 0: do not check. */
    uint64_t final_size;
    /* The request's body is `size` bytes of the source, from `offset` on. NULL: it has none. */
    const struct object_source *source;
    uint64_t offset, size;
    const struct object_sink *sink; /* takes a successful answer's body; NULL: `body` does */
    uint64_t present;               /* bytes that the sink has already */

    /* The answer. */
    bool is_about_backups; /* It decides how a refusal is worded. */
    long code;
    uint64_t length; /* its Content-Length; UINT64_MAX: it has none */
    char etag[EXCHANGE_ETAG_SIZE];
    struct writer body;
};
void exchange_free(struct http_exchange *exchange);
DEFINE_OWN_VALUE(http_exchange, exchange_free)

/* STATUS_OK with any final answer, successful or not, except one that was retried in vain. */
WARN_UNUSED enum status exchange_run(struct objects *objects, struct http_exchange *exchange,
                                     struct refusal *ret_refusal);
/* Refuses unless the answer is successful. */
WARN_UNUSED enum status exchange_check(const struct http_exchange *exchange,
                                       struct refusal *ret_refusal);
/* Both in turn. */
WARN_UNUSED enum status exchange_demand(struct objects *objects, struct http_exchange *exchange,
                                        struct refusal *ret_refusal);

/* The final_size of an upload. An object that is being replaced may have had that size before. */
static inline uint64_t exchange_final_size(const struct objects *objects,
                                           const struct object_source *source)
{
    return objects->config.replaces ? 0 : source->size;
}
/* Asks once whether the object exists with that size. */
bool exchange_finds(struct objects *objects, const char *path, uint64_t size);

static inline struct view exchange_body(const struct http_exchange *exchange)
{
    return (struct view){exchange->body.data, exchange->body.size};
}

/* Deletes what may not exist. query: as above. */
WARN_UNUSED enum status exchange_delete(struct objects *objects, const char *path,
                                        const char *query, struct refusal *ret_refusal);

#endif
