/* What bench/by_hand gives its guest beside a disk: boot data, a card without a filter, a console.
 */
#ifndef TCCP_BENCH_HAND_GUEST_H
#define TCCP_BENCH_HAND_GUEST_H

#include "lib/protocol/net/guest_card.h"

/* A sealed memfd; -1 where it cannot be made. */
int hand_volume_new(const struct guest_card *card, const char *user_data);
/* A tap that is up on this bridge; -1 likewise. */
int hand_tap_new(const char *bridge);

/* Reads until the text comes; false if it does not in so long. */
bool hand_console_await(int console, const char *text, int patience_ms);
/* Joins it to standard input and output, until one of them ends. */
void hand_console_serve(int console);

#endif
