#include "lib/base/secret_shape.h"

#include "lib/base/bytes.h"

#include <string.h>
#include <strings.h>

/* Key files; then, in base64, any PEM file, OpenSSH's keys, and DER for Ed25519, P-256 and RSA. */
static const char key_marks[] =
    "PRIVATE KEY-----,PuTTY-User-Key-File,AGE-SECRET-KEY-,LS0tLS1CRUdJTi,"
    "b3BlbnNzaC1rZXktdjE,MC4CAQAwBQYDK2V,MIGHAgEAMBMG,MHcCAQEEI,IBADANBgkqhkiG9w0BAQEFAAS,";
static const char token_marks[] = "eyJhbGci,eyJ0eXAi,eyJraWQi,"; /* the headers of JWTs */

static bool begins_with_any(const char *text, const char *marks)
{
    while (*marks && (*text != *marks || strncmp(text, marks, strcspn(marks, ",")) != 0)) {
        marks = strchr(marks, ',') + 1;
    }
    return *marks;
}

struct secret_shape secret_shape_find(const char *text)
{
    size_t url = 0; /* where the current word's host begins, if it is a URL */

    for (size_t at = 0; text[at]; at++) {
        if (begins_with_any(text + at, key_marks)) {
            return (struct secret_shape){"the content of a key file", at, strlen(text)};
        }
        if (begins_with_any(text + at, token_marks)) {
            return (struct secret_shape){"a token", at, at + strcspn(text + at, " \n")};
        }
        if (strncasecmp(text + at, "pkcs11:", 7) == 0 && strstr(text + at, "pin-value")) {
            return (struct secret_shape){"a URI with pin-value (use pin-source=FILE)", at,
                                         strlen(text)};
        }
        if (url > 0 && (text[at] == '@' || (text[at] == '?' && text[at + 1] > ' '))) {
            return (struct secret_shape){"a URL with a login or a query", url,
                                         at + strcspn(text + at, " \n")};
        }
        if (strchr(" \n", text[at])) {
            url = 0;
        } else if (url == 0 && strncmp(text + at, "://", 3) == 0 && text[at + 3] != '/') {
            url = at + 3;
        }
    }
    return (struct secret_shape){NULL, 0, 0};
}
