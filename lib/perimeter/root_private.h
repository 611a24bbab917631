/* What root.c and root_succession.c share, and nobody else. */
#ifndef TCCP_PERIMETER_ROOT_PRIVATE_H
#define TCCP_PERIMETER_ROOT_PRIVATE_H

#include "lib/perimeter/root.h"

enum { ROOT_FORMAT = 1, SUCCESSION_FORMAT = 1 };

/* Puts keys and threshold into *root; the rest of it stays. */
WARN_UNUSED enum status root_set_keys(struct perimeter_root *root, const ProtobufCBinaryData *keys,
                                      size_t key_count, uint32_t threshold,
                                      struct refusal *ret_refusal);

#endif
