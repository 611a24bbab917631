/* Keys and certificates in a plain text (plain_text.h), as they come through mail and editors: RFC
 * 7468, with any blanks and empty lines. Pure. */
#ifndef TCCP_BASE_PEM_H
#define TCCP_BASE_PEM_H

#include "lib/base/plain_text.h"

enum { PEM_LABEL_SIZE = 64 };

struct pem_block {
    char label[PEM_LABEL_SIZE]; /* "CERTIFICATE"; "" for a text that is base64 and nothing else */
    struct view body;           /* base64 and blanks, in the text */
};

/* Where the mark stands from `at` on; the text's size where it does not. */
size_t pem_find(struct view text, size_t at, const char *mark);
/* The next block from *at on, which begins at 0. STATUS_NOT_FOUND: there is no more.
 * STATUS_MALFORMED with *ret_error; the label is valid then too. */
WARN_UNUSED enum status pem_block_parse(struct view text, size_t *at, struct pem_block *ret_block,
                                        struct text_error *ret_error);
/* What the block holds, where that is no secret. As base64_decode(). */
WARN_UNUSED enum status pem_block_decode(const struct pem_block *block, size_t size_max,
                                         struct bytes *ret_der);
/* The block as a strict reader wants it. */
WARN_UNUSED enum status pem_block_print(const struct pem_block *block, struct secret *ret_text);

#endif
