/* Characters of Unicode in what people write, and what to call one that does not belong. Pure. */
#ifndef TCCP_BASE_CHARACTER_H
#define TCCP_BASE_CHARACTER_H

#include "lib/base/bytes.h"

enum { CHARACTER_SIZE_MAX = 4, CHARACTER_LAST = 0x10ffff, BYTE_ORDER_MARK = 0xfeff };

/* The next character of UTF-8. A byte that begins none is one of Windows-1252, which holds Latin-1.
 */
uint32_t character_read(struct reader *reader);
/* Reads the printable ASCII characters that come next, at most `count_max`, all at once. They are
 * nearly all of any text, and character_read() is too slow for a policy of many megabytes. */
struct view character_read_printable(struct reader *reader, size_t count_max);
/* A character's bytes in UTF-8, and how many they are. */
size_t character_to_utf8(uint32_t character, uint8_t ret_bytes[CHARACTER_SIZE_MAX]);
/* Its byte in Windows-1252; '?' where there is none. */
uint8_t character_to_windows(uint32_t character);

/* Of ASCII. */
bool character_is_alphanumeric(uint32_t character);
bool character_is_control(uint32_t character);
/* Half of a pair of UTF-16, and no character. */
bool character_is_surrogate(uint32_t character);
/* Space, tab, and what looks like a space. */
bool character_is_blank(uint32_t character);
/* What word processors and web pages put in: their spaces, quotes and dashes, and what is not seen.
 */
bool character_is_typographic(uint32_t character);

/* For a message: "'/'", "a space", "a curly quote (U+201C)". Nothing that steers a terminal. */
struct character_name {
    char text[48];
};
struct character_name character_name(uint32_t character);

#endif
