/*
 * Draws the chain from the key holders to one VM. Pure.
 *
 * Invariants:
 * - A link is marked as verified only if the detail says that its check has held.
 * - Each kind of mark has its own word, symbol and line, so that none depends on colour.
 */
#ifndef TCCP_WEB_PAGE_CHAIN_H
#define TCCP_WEB_PAGE_CHAIN_H

#include "web/detail.h"

/* The detail's session must have held. */
void page_chain_write(struct writer *out, const struct web_detail *detail);

#endif
