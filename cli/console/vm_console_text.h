/*
 * A guest's output made fit for a terminal that is not the guest's to steer: text, tabs, line ends
 * and colours pass, and nothing else. A carriage return that would write over a line begins a new
 * one. Sequences and characters may be cut anywhere between two calls. Pure.
 */
#ifndef TCCP_CLI_VM_CONSOLE_TEXT_H
#define TCCP_CLI_VM_CONSOLE_TEXT_H

#include "lib/base/bytes.h"

enum text_filter_state { FILTER_TEXT, FILTER_UTF8, FILTER_ESCAPE, FILTER_SEQUENCE, FILTER_STRING };

/* Zeroes at first. */
struct text_filter {
    enum text_filter_state state;
    uint8_t held[48]; /* the beginning of a character or of a colour */
    size_t held_size; /* of a sequence, 0: it is no colour */
    bool is_in_line, is_returned, has_coloured;
};

void text_filter_pass(struct text_filter *filter, struct view input, struct writer *output);
/* Ends the line and the colours, so that something else can be said. */
void text_filter_rest(struct text_filter *filter, struct writer *output);

#endif
