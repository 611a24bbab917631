#include "lib/attest/certificate_list.h"

#include "lib/attest/ek_x509.h"
#include "lib/base/pem.h"

#include <stdlib.h>

/* Without its blank. */
#define PEM_BEGIN "-----BEGINCERTIFICATE-----"

enum { DER_SEQUENCE = 0x30, DER_LONG_LENGTH = 0x80 };

void certificate_list_free(struct certificate_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        free((void *)(uintptr_t)list->items[i].data);
    }
    free(list->items);
    *list = (struct certificate_list){0};
}

static enum status list_add(struct certificate_list *list, struct view der)
{
    struct view *items;
    struct bytes copy;

    for (size_t i = 0; i < list->count; i++) {
        if (view_equal(list->items[i], der)) {
            return STATUS_OK;
        }
    }
    if (list->count == CERTIFICATE_LIST_COUNT_MAX) {
        return STATUS_TOO_LARGE;
    }
    items = reallocarray(list->items, list->count + 1, sizeof *items);
    if (!items) {
        return STATUS_NO_MEMORY;
    }
    list->items = items;
    TRY(bytes_copy(der, &copy));
    items[list->count++] = bytes_view(&copy);
    return STATUS_OK;
}

/* What lies around them goes to `text`, unless that is NULL: without blanks of any kind, ends of
 * lines, and the zeroes of UTF-16. */
static enum status der_add(struct certificate_list *list, struct view input, struct writer *text)
{
    struct reader reader = reader_of(input);
    enum status status = STATUS_NOT_FOUND;

    while (reader.left > 0) {
        const uint8_t *begin = reader.at;
        struct reader ahead = reader;
        uint8_t first = reader_u8(&ahead);
        bool may_begin = first == DER_SEQUENCE && reader_u8(&ahead) > DER_LONG_LENGTH;
        OWN_X509 X509 *certificate = may_begin ? ek_x509_next(&reader) : NULL;

        if (certificate) {
            TRY(list_add(list, (struct view){begin, (size_t)(reader.at - begin)}));
            status = STATUS_OK;
        } else {
            (void)reader_u8(&reader);
            if (text && first > ' ' && first <= '~') {
                writer_u8(text, first);
            }
        }
    }
    return status;
}

/* Blocks of other kinds are not looked at, and may be damaged. */
static enum status pem_add(struct certificate_list *list, struct view text)
{
    enum status status = STATUS_NOT_FOUND;

    for (size_t at = 0; (at = pem_find(text, at, PEM_BEGIN)) < text.size;) {
        OWN(bytes) struct bytes der = {0};
        struct text_error error;
        struct pem_block block;

        TRY(pem_block_parse(text, &at, &block, &error));
        TRY(pem_block_decode(&block, EK_CERTIFICATE_SIZE_MAX, &der));
        status = der_add(list, bytes_view(&der), NULL);
        TRY(status == STATUS_NOT_FOUND ? STATUS_MALFORMED : status);
    }
    return status;
}

enum status certificate_list_parse(struct certificate_list *list, struct view input)
{
    OWN(writer) struct writer text = writer_new(CERTIFICATE_LIST_INPUT_SIZE_MAX);
    enum status of_der, of_pem;

    if (input.size > CERTIFICATE_LIST_INPUT_SIZE_MAX) {
        return STATUS_TOO_LARGE;
    }
    of_der = der_add(list, input, &text);
    TRY(of_der == STATUS_NOT_FOUND ? STATUS_OK : of_der);
    TRY(text.status);
    of_pem = pem_add(list, (struct view){text.data, text.size});
    return of_pem == STATUS_NOT_FOUND ? of_der : of_pem;
}

struct certificate_subject certificate_subject(struct view der)
{
    struct certificate_subject subject = {""};
    OWN_X509 X509 *certificate = ek_x509_of(der);

    if (certificate) {
        (void)X509_NAME_oneline(X509_get_subject_name(certificate), subject.text,
                                sizeof subject.text);
    }
    return subject;
}

const char *certificate_list_error(enum status status)
{
    return status == STATUS_NOT_FOUND   ? "is no certificate in DER form or in PEM"
           : status == STATUS_MALFORMED ? "holds a certificate that is damaged or cut off"
           : status == STATUS_TOO_LARGE ? "holds too many certificates, or too large ones"
                                        : "cannot be read";
}
