#include "lib/crypto/checksum.h"

#include "lib/base/text.h"

#include <openssl/evp.h>
#include <stdlib.h>
#include <string.h>

enum { PREFIX_LENGTH = sizeof "sha256:" - 1 };

static enum status digits_parse(struct view digits, struct checksum *ret_checksum)
{
    char text[HEX_SIZE(SHA512_SIZE)] = "";

    *ret_checksum = (struct checksum){.size = digits.size / 2};
    if (digits.size != HEX_SIZE(SHA256_SIZE) - 1 && digits.size != HEX_SIZE(SHA512_SIZE) - 1) {
        return STATUS_MALFORMED;
    }
    memcpy(text, digits.data, digits.size);
    return hex_decode(text, ret_checksum->bytes, ret_checksum->size);
}

enum status checksum_parse(struct view text, struct checksum *ret_checksum)
{
    const bool names_sha256 =
        view_begins_with(text, "sha256:") || view_begins_with(text, "SHA256:");
    const bool names_sha512 =
        view_begins_with(text, "sha512:") || view_begins_with(text, "SHA512:");

    if (!names_sha256 && !names_sha512) {
        return digits_parse(text, ret_checksum);
    }
    TRY(digits_parse((struct view){text.data + PREFIX_LENGTH, text.size - PREFIX_LENGTH},
                     ret_checksum));
    return names_sha256 == (ret_checksum->size == SHA256_SIZE) ? STATUS_OK : STATUS_MALFORMED;
}

/* Reads up to the separator, and skips that. */
static struct view field_read(struct reader *reader, char separator)
{
    const uint8_t *end = reader->left > 0 ? memchr(reader->at, separator, reader->left) : NULL;
    const struct view field = reader_view(reader, end ? (size_t)(end - reader->at) : reader->left);

    (void)reader_view(reader, end ? 1 : 0);
    return field;
}

static struct view end_trim(struct view text)
{
    while (text.size > 0 && text.data[text.size - 1] <= ' ') {
        text.size--;
    }
    return text;
}

enum status checksum_find(struct view list, const char *name, struct checksum *ret_checksum)
{
    struct checksum found = {0}, listed;

    for (struct reader lines = reader_of(list); lines.left > 0;) {
        struct reader line = reader_of(field_read(&lines, '\n'));
        const struct view digits = field_read(&line, ' ');
        /* sha256sum marks a name with a space, or with '*' if it has read the file as binary. */
        const uint8_t mode = reader_u8(&line);

        if ((mode != ' ' && mode != '*') ||
            !view_equal(end_trim(reader_rest(&line)), view_string(name))) {
            continue;
        }
        TRY(digits_parse(digits, &listed));
        if (found.size > 0 && !view_equal(checksum_view(&found), checksum_view(&listed))) {
            return STATUS_MALFORMED;
        }
        found = listed;
    }
    *ret_checksum = found;
    return found.size > 0 ? STATUS_OK : STATUS_NOT_FOUND;
}

struct checksummer {
    EVP_MD_CTX *context;
    size_t size;
};

void checksummer_free(struct checksummer *checksummer)
{
    if (checksummer) {
        EVP_MD_CTX_free(checksummer->context);
        free(checksummer);
    }
}

enum status checksummer_new(size_t size, struct checksummer **ret_checksummer)
{
    struct checksummer *checksummer = malloc(sizeof *checksummer);
    const EVP_MD *sha = size == SHA512_SIZE ? EVP_sha512() : EVP_sha256();

    if (!checksummer) {
        return STATUS_NO_MEMORY;
    }
    *checksummer = (struct checksummer){EVP_MD_CTX_new(), size};
    if (!checksummer->context ||
        EVP_DigestInit_ex(checksummer->context, size == MD5_SIZE ? EVP_md5() : sha, NULL) != 1) {
        checksummer_free(checksummer);
        return STATUS_CRYPTO;
    }
    *ret_checksummer = checksummer;
    return STATUS_OK;
}

enum status checksummer_add(struct checksummer *checksummer, struct view data)
{
    return EVP_DigestUpdate(checksummer->context, data.data, data.size) == 1 ? STATUS_OK
                                                                             : STATUS_CRYPTO;
}

enum status checksummer_finish(struct checksummer *checksummer, struct checksum *ret_checksum)
{
    *ret_checksum = (struct checksum){.size = checksummer->size};
    return EVP_DigestFinal_ex(checksummer->context, ret_checksum->bytes, NULL) == 1 ? STATUS_OK
                                                                                    : STATUS_CRYPTO;
}
