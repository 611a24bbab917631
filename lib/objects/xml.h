/*
 * As much XML as the answers of WebDAV and S3 servers need: elements are found by their local name,
 * whatever their namespace, and never contain one of the same name. Pure, and linear in the input.
 */
#ifndef TCCP_OBJECTS_XML_H
#define TCCP_OBJECTS_XML_H

#include "lib/base/bytes.h"

/* The content of the next element of that name, after which *rest then begins. False: there is no
 * whole one. */
bool xml_next(struct view *rest, const char *name, struct view *ret_content);
/* Whether there is such an element. */
bool xml_has(struct view xml, const char *name);
/* The text of the first such element. False: there is none, or its text is not printable ASCII, or
 * does not fit into `size` characters with the NUL. */
bool xml_text(struct view xml, const char *name, size_t size, char *ret_text);
/* Likewise, of a decimal number. */
bool xml_number(struct view xml, const char *name, uint64_t *ret_number);

#endif
