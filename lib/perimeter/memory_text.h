/*
 * The memory of a perimeter as text. Its owner keeps the numbers in one file and the chain's pin in
 * another, because releases before 0.4 refuse any addition to the first.
 */
#ifndef TCCP_PERIMETER_MEMORY_TEXT_H
#define TCCP_PERIMETER_MEMORY_TEXT_H

#include "lib/base/text.h"
#include "lib/perimeter/memory.h"

/* The numbers are one line, "succession epoch version\n". Parsing leaves both pins empty. */
enum { PERIMETER_MEMORY_TEXT_SIZE = 3 * 21 + 1 };
void perimeter_memory_print(const struct perimeter_memory *memory,
                            char ret_text[PERIMETER_MEMORY_TEXT_SIZE]);
WARN_UNUSED enum status perimeter_memory_parse(struct view text,
                                               struct perimeter_memory *ret_memory);

#define SUCCESSION_FILE_SUFFIX ".succession"
#define SUCCESSION_PIN_FORM "a number, a hyphen and 64 hex digits, as `tccpctl ete show` prints it"

/* A pin is "NUMBER-DIGEST", without a newline. The empty pin has no text form. */
enum { SUCCESSION_PIN_TEXT_SIZE = 21 + HEX_SIZE(SHA256_SIZE) };
struct succession_pin_text {
    char text[SUCCESSION_PIN_TEXT_SIZE];
};
struct succession_pin_text succession_pin_show(struct succession_pin pin);
WARN_UNUSED enum status succession_pin_parse(struct view text, struct succession_pin *ret_pin);

#endif
