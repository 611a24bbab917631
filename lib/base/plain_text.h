/*
 * Texts as editors save them, and the one form in which we read them: UTF-8 without a byte order
 * mark, each line ended by '\n', and no other control character than tabs. Pure.
 *
 * Saved, a text is UTF-8 or Windows-1252, or UTF-16 or UTF-32 of either byte order, with a mark or
 * without; its lines end with LF or CRLF, or all with CR.
 */
#ifndef TCCP_BASE_PLAIN_TEXT_H
#define TCCP_BASE_PLAIN_TEXT_H

#include "lib/base/bytes.h"
#include "lib/base/secret.h"

struct text_error {
    unsigned line, column; /* from 1; 0 where the text as a whole is meant */
    char message[200];
};

/* Lines keep their numbers. A NUL follows the text, outside of its size. STATUS_MALFORMED with
 * *ret_error filled in. */
WARN_UNUSED enum status plain_text_decode(struct view saved, struct bytes *ret_text,
                                          struct text_error *ret_error);
/* The same, without the NUL; an empty text is malformed. */
WARN_UNUSED enum status plain_text_decode_secret(struct view saved, struct secret *ret_text,
                                                 struct text_error *ret_error);

/* A plain text with the encoding, mark and line ends of `saved`: for a file that is edited. */
WARN_UNUSED enum status plain_text_encode_like(struct view text, struct view saved, size_t size_max,
                                               struct bytes *ret_saved);

#endif
