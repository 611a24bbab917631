/*
 * The text form of a manifest: what people write, review and put under version control. One text
 * compiles to one sequence of bytes, and those are what is signed. docs/man/manifest.5 defines it.
 */
#ifndef TCCP_PERIMETER_MANIFEST_TEXT_H
#define TCCP_PERIMETER_MANIFEST_TEXT_H

#include "lib/base/statement.h"
#include "lib/perimeter/manifest.h"

enum { MANIFEST_TEXT_SIZE_MAX = 8 << 20 };

/* Compiles the text into the bytes of a PerimeterManifest, which manifest_parse() accepts.
 * STATUS_MALFORMED with *ret_error filled in. */
WARN_UNUSED enum status manifest_text_compile(struct view text, struct bytes *ret_bytes,
                                              struct text_error *ret_error);

/* The text of a manifest: compiling it yields the same bytes again. */
WARN_UNUSED enum status manifest_print(const struct manifest *manifest, struct bytes *ret_text);

#endif
