/* One blob over HTTP or HTTPS, to the end of a file that may hold its beginning. Blocks. */
#ifndef TCCP_NODEAGENT_FETCH_DOWNLOAD_H
#define TCCP_NODEAGENT_FETCH_DOWNLOAD_H

#include "lib/base/net/reach.h"
#include "nodeagent/image/fetch_call.h"

enum { DOWNLOAD_WHY_SIZE = 200 };

struct download_order {
    const char *location; /* the URL of a folder; a query stays at the end */
    const char *name;     /* of the blob in it */
    uint64_t size;        /* of the whole blob */
    bool may_be_shorter;  /* that size is only a bound */
    int fd;               /* appends */
    uint64_t present;     /* bytes in the file */
    struct reach reach;
    const char *ca_path; /* NULL: the system's */
    unsigned patience_s; /* with a download that gets no further */
    bool notifies;
};

/* Tells the agent why the transfer is waiting, or with "" that it is moving. */
void download_notify(const struct download_order *order, const char *reason);

struct sockaddr;
/* Whether `reach` allows the address, given the addresses that this host has now. */
bool download_may_connect(const struct reach *reach, const struct sockaddr *socket_address);

/* ret_why, unless it is FETCH_WHOLE: for the customer, so with no address and no password. */
enum fetch_exit download_run(const struct download_order *order, char ret_why[DOWNLOAD_WHY_SIZE]);

#endif
