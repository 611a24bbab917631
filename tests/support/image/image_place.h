/* A blob in a folder, servers of it on loopback (image_server.c), and a cache that is asked for it.
 */
#ifndef TCCP_TESTS_SUPPORT_IMAGE_PLACE_H
#define TCCP_TESTS_SUPPORT_IMAGE_PLACE_H

#include "tests/support/base/test.h"

#include "nodeagent/image/image_cache.h"

#include <sys/types.h>

enum { PLACE_BLOB_SIZE = 350000, PLACE_PIECE_SIZE = 100000 /* image_server.c's */ };

struct place_text {
    char text[256];
};

struct place {
    char folder[32], cache_folder[48], program[512];
    struct image_blob blob;
    pid_t servers[2];
    unsigned port, tls_port;
    struct image_cache_config config; /* reaches 127.0.0.1 alone */
    struct image_cache *cache;
};

/* For TESTS_HAVE(); the state is a struct place with an open cache and a server of HTTP. */
int place_open(void **state);
int place_close(void **state);

/* As a new agent would, with what `config` says now. */
void place_reopen(struct place *place);
/* A server of HTTPS as well; FOLDER/ca.pem is its certificate, for the address 127.0.0.1. */
void place_serve_tls(struct place *place);
/* Another blob in the folder: each seed gives other bytes. */
struct image_blob place_blob_add(const struct place *place, unsigned seed, size_t size);
/* Runs a command of the shell in the folder; whether it succeeded. */
PRINTF_LIKE(2, 3) bool place_shell(const struct place *place, const char *format, ...);
/* Until such a command succeeds. */
void place_await(const struct place *place, const char *command);

struct place_text place_url(const struct place *place, const char *way);
/* The requests so far, as "plain 0,plain 100000,". */
struct place_text place_requests(const struct place *place);

/* A request of the cache for the place's blob, under a key of the place's. */
struct blob_request place_request(const struct place *place, const char *location);
/* Asks the cache, and fails the test if that hands out anything but the blob. */
WARN_UNUSED enum status place_get(const struct place *place, struct blob_request request,
                                  struct refusal *ret_refusal);
void place_expect_blob(const struct place *place, const char *location);
void place_expect_refusal(const struct place *place, const char *location, enum refusal_code code,
                          const char *words);

#endif
