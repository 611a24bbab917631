/* A signed update of one of Secure Boot's variables (UEFI 2.10, sections 8.2.6 and 32.4.1). Pure.
 */
#ifndef TCCP_APPLIANCE_SIGNED_VARIABLE_H
#define TCCP_APPLIANCE_SIGNED_VARIABLE_H

#include "lib/base/sha256.h"

struct signed_variable {
    struct view header; /* The time and the signature. */
    struct view lists;  /* The keys, as signature lists. */
};

/* It does not verify the signature. The result points into the file. */
WARN_UNUSED enum status signed_variable_parse(struct view file,
                                              struct signed_variable *ret_variable);

/* Appends a signature list that allows the program with this Authenticode digest. */
void signature_list_write_digest(struct writer *lists, const struct digest *digest);

#endif
