/* Certificates of TPMs and of their manufacturers, out of whatever they come in. */
#ifndef TCCP_ATTEST_CERTIFICATE_LIST_H
#define TCCP_ATTEST_CERTIFICATE_LIST_H

#include "lib/base/bytes.h"

enum { CERTIFICATE_LIST_COUNT_MAX = 1024, CERTIFICATE_LIST_INPUT_SIZE_MAX = 2 << 20 };

/* Zeroes: empty. */
struct certificate_list {
    size_t count;
    struct view *items; /* DER, each once; the list's own */
};
void certificate_list_free(struct certificate_list *list);
DEFINE_OWN_VALUE(certificate_list, certificate_list_free)

/*
 * Adds the X.509 certificates in a file or in a TPM's NV memory: any number in DER, whatever header
 * or padding stands around them, and in PEM, with any line ends, in UTF-8 or UTF-16. Nothing is
 * verified. STATUS_NOT_FOUND: there is none; STATUS_MALFORMED: a block of PEM is damaged;
 * STATUS_TOO_LARGE. What came before a failure stays in the list.
 */
WARN_UNUSED enum status certificate_list_parse(struct certificate_list *list, struct view input);
/* The subject of a certificate in a list, in printable ASCII. Anybody can choose any subject. */
struct certificate_subject {
    char text[256];
};
struct certificate_subject certificate_subject(struct view der);

/* What a failure says of the input, to follow its name: "is no certificate ...". */
const char *certificate_list_error(enum status status);

#endif
