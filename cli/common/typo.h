/* Finds the word that somebody probably meant to type. Pure. */
#ifndef TCCP_CLI_TYPO_H
#define TCCP_CLI_TYPO_H

#include "lib/base/bytes.h"

enum { TYPO_LENGTH_MAX = 64 };

/* Set `typed` and zero the rest, offer each known word, and then read `meant`. */
struct typo {
    struct view typed;
    char meant[TYPO_LENGTH_MAX + 1]; /* the first of the nearest words; empty if none is near */
    size_t distance;
};
void typo_offer(struct typo *typo, struct view word);

#endif
