/*
 * PURE. Who may register at the same time: so many altogether, and one host on a few connections. A
 * place costs no proof, and lasts a minute: one host that opened a thousand connections would keep
 * out all others, and fill the memory with documents that it does not read.
 */
#ifndef TCCP_TCD_REGISTRATION_PLACES_H
#define TCCP_TCD_REGISTRATION_PLACES_H

#include "tcd/nodes/shares.h"

#include <stdbool.h>

enum {
    /* Each costs us a check of certificates, a credential made for its TPM and a place in a quote,
     * and nothing the peer. A host that is refused comes again after a while. */
    REGISTRATION_COUNT_MAX = 1024,
    /* The attempt that counts, and what is left of those that broke off. */
    REGISTRATION_COUNT_OF_HOST_MAX = 8,
};

/* Of one connection; lies in what took it. All zero: none. */
struct registration_place {
    bool is_taken;
    struct share *host; /* NULL: not known yet */
};

struct registration_places {
    unsigned count;
    struct shares hosts;
};

void registration_places_init(struct registration_places *places);
/* After all places were given back. */
void registration_places_free(struct registration_places *places);

/* False: there are too many. */
bool registration_place_take(struct registration_places *places, struct registration_place *place);
/* Once it is known which host of the manifest it says it is; address: where from, host and port.
 * False: that one has too many from there; the place stays taken until it is given back. Whoever
 * knows a host's certificate can say its name, but takes no place from it elsewhere. */
bool registration_place_name(struct registration_places *places, struct registration_place *place,
                             const char *name, const char *address);
/* Any place. */
void registration_place_leave(struct registration_places *places, struct registration_place *place);

#endif
