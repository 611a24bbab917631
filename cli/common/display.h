/*
 * Text as a terminal gets it: escaped, measured in cells, and broken into lines.
 *
 * Invariants:
 * - Escaped text has no control character, no invalid byte, and nothing that reorders the text
 *   around it. Each byte of those appears as \xNN.
 * - Breaking a text into lines drops nothing but the spaces at each break.
 */
#ifndef TCCP_CLI_DISPLAY_H
#define TCCP_CLI_DISPLAY_H

#include "lib/base/bytes.h"

#include <stdio.h>

enum {
    DISPLAY_UTF8 = 1 << 0,  /* Other characters than ASCII are shown. */
    DISPLAY_LINES = 1 << 1, /* Line feeds and tabs are kept. */
    DISPLAY_EXACT = 1 << 2, /* A literal \x is escaped, so that it cannot pass for an escape. */
};

/* Reads a character of UTF-8, and returns whether it is valid and harmless. */
bool display_read(struct reader *reader, uint32_t *ret_character);
void display_escape(struct writer *writer, struct view text, unsigned flags);
/* Returns DISPLAY_UTF8 if the user's locale has that encoding, or else 0. */
unsigned display_locale(void);
/* Returns DISPLAY_UTF8 unless the file is a terminal with another encoding. */
unsigned display_encoding(FILE *file);
/* Prints the text escaped, in the file's encoding. */
void display_print(struct view text, unsigned flags, FILE *file);

/* The width of a table: TCCP_WIDTH, or else 100 or the terminal's width, whichever is less. */
size_t display_table_width(void);

/* The following functions are for escaped text. */
size_t display_width(struct view text);
/* Reads the words that fit into `width` cells. A command counts as one word. A first
 * word that is wider is read whole, unless it is wider than `split_width` too. */
struct view display_read_line(struct reader *reader, size_t width, size_t split_width);

#endif
