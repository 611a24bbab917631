/* The checksums that publishers give for their files: SHA-256 or SHA-512. Pure. */
#ifndef TCCP_CRYPTO_CHECKSUM_H
#define TCCP_CRYPTO_CHECKSUM_H

#include "lib/base/sha256.h"

enum { MD5_SIZE = 16, SHA512_SIZE = 64 };

struct checksum {
    size_t size; /* SHA256_SIZE or SHA512_SIZE, which tells the algorithm; 0: there is none */
    uint8_t bytes[SHA512_SIZE];
};

static inline struct view checksum_view(const struct checksum *checksum)
{
    return (struct view){checksum->bytes, checksum->size};
}

/* Accepts "sha256:HEX", "sha512:HEX" and plain HEX, in either case. */
WARN_UNUSED enum status checksum_parse(struct view text, struct checksum *ret_checksum);

/* Finds a file in a list that sha256sum or sha512sum has written. The result is STATUS_NOT_FOUND if
 * no line names the file, and STATUS_MALFORMED if the lines that do are invalid or disagree. */
WARN_UNUSED enum status checksum_find(struct view list, const char *name,
                                      struct checksum *ret_checksum);

struct checksummer;
void checksummer_free(struct checksummer *checksummer);
DEFINE_OWN_POINTER(checksummer, checksummer_free)
/* `size` is that of the result. MD5_SIZE is only for protocols that demand MD5. */
WARN_UNUSED enum status checksummer_new(size_t size, struct checksummer **ret_checksummer);
WARN_UNUSED enum status checksummer_add(struct checksummer *checksummer, struct view data);
WARN_UNUSED enum status checksummer_finish(struct checksummer *checksummer,
                                           struct checksum *ret_checksum);

#endif
