/* The image store, used with the login that the agent has passed in. Blocks. */
#ifndef TCCP_NODEAGENT_FETCH_STORE_LINK_H
#define TCCP_NODEAGENT_FETCH_STORE_LINK_H

#include "lib/objects/objects.h"
#include "nodeagent/helpers/fetch/download.h"

/* Must not be moved once it is open. */
struct store_link {
    const struct download_order *order;
    bool writes_progress; /* to the order's file, as a struct fetch_progress */
    bool replaces;        /* as in struct objects_config */
    const char *title;    /* for messages; NULL: "the image store" */
    struct view ca;       /* PEM; empty: the order's CAs */

    struct image_store store;
    struct objects *objects;
    uint64_t done; /* bytes, the most that were reported so far */
    bool is_moving;
};

/* The caller has set the first members, and calls store_link_finish() in any case. */
WARN_UNUSED enum status store_link_open(struct store_link *link);
/* Returns false if the progress cannot be written. */
bool store_link_progress(struct store_link *link, uint64_t done, uint64_t total);
/* Closes the link, and translates the result of the transfer. */
enum fetch_exit store_link_finish(struct store_link *link, enum status status,
                                  const struct refusal *refusal, char ret_why[DOWNLOAD_WHY_SIZE]);

/* As download_run(), for a location in the store. It follows no redirection. */
enum fetch_exit store_link_download(const struct download_order *order,
                                    char ret_why[DOWNLOAD_WHY_SIZE]);

#endif
