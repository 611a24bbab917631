#include "lib/base/pem.h"

#include "lib/base/character.h"
#include "lib/base/text.h"

#include <stdio.h>
#include <string.h>

enum { LINE_LENGTH = 64 };
#define DASHES "-----"
#define BEGIN DASHES "BEGIN"
#define END DASHES "END"

static bool is_base64(uint32_t character)
{
    return character_is_alphanumeric(character) || character == '+' || character == '/' ||
           character == '=';
}

size_t pem_find(struct view text, size_t at, const char *mark)
{
    for (size_t size = strlen(mark); at + size <= text.size; at++) {
        if (memcmp(text.data + at, mark, size) == 0) {
            return at;
        }
    }
    return text.size;
}

static enum status fail(struct view text, size_t at, const char *what, const char *why,
                        struct text_error *ret_error)
{
    *ret_error = (struct text_error){1, 1, ""};
    for (size_t i = 0; i < at; i++) {
        ret_error->line += text.data[i] == '\n';
        ret_error->column = text.data[i] == '\n' ? 1 : ret_error->column + 1;
    }
    (void)snprintf(ret_error->message, sizeof ret_error->message, "%s %s", what, why);
    return STATUS_MALFORMED;
}

/* Its words, with one space between them. `label` is zeroed. */
static void label_read(struct view text, char label[PEM_LABEL_SIZE])
{
    size_t size = 0;

    for (size_t i = 0; i < text.size && size + 2 < PEM_LABEL_SIZE; i++) {
        if (character_is_alphanumeric(text.data[i])) {
            if (size && !character_is_alphanumeric(text.data[i - 1])) {
                label[size++] = ' ';
            }
            label[size++] = (char)text.data[i];
        }
    }
}

enum status pem_block_parse(struct view text, size_t *at, struct pem_block *ret_block,
                            struct text_error *ret_error)
{
    size_t begin = pem_find(text, *at, BEGIN), body = 0, end = text.size;

    *ret_block = (struct pem_block){.label = ""};
    if (begin < text.size) {
        size_t label = begin + strlen(BEGIN), label_end = pem_find(text, label, DASHES);

        if (label_end == text.size || memchr(text.data + label, '\n', label_end - label)) {
            return fail(text, begin, "this line", "does not end with " DASHES, ret_error);
        }
        label_read((struct view){text.data + label, label_end - label}, ret_block->label);
        body = label_end + strlen(DASHES);
        end = pem_find(text, body, END);
        if (end == text.size) {
            return fail(text, begin, "what begins here", "has no line " END ": copy all of it",
                        ret_error);
        }
    } else if (*at > 0 || text.size == 0) {
        return STATUS_NOT_FOUND;
    }
    ret_block->body = (struct view){text.data + body, end - body};
    for (struct reader reader = reader_of(ret_block->body); reader.left;) {
        size_t place = end - reader.left;
        uint32_t character = character_read(&reader);

        if (!is_base64(character) && character != '\n' && !character_is_blank(character)) {
            return fail(text, place, character_name(character).text, "is no part of base64",
                        ret_error);
        }
    }
    *at = end;
    return STATUS_OK;
}

enum status pem_block_decode(const struct pem_block *block, size_t size_max, struct bytes *ret_der)
{
    OWN(writer) struct writer digits = writer_new(BASE64_SIZE(size_max));

    for (size_t i = 0; i < block->body.size; i++) {
        if (is_base64(block->body.data[i])) {
            writer_u8(&digits, block->body.data[i]);
        }
    }
    TRY(digits.status);
    return base64_decode((struct view){digits.data, digits.size}, size_max, ret_der);
}

enum status pem_block_print(const struct pem_block *block, struct secret *ret_text)
{
    enum { LAST_LINE_ROOM = 2 * PEM_LABEL_SIZE };
    OWN(secret) struct secret text = {0};
    size_t size, digits = 0;

    TRY(secret_new(SECRET_SIZE_MAX, &text));
    size = (size_t)snprintf((char *)text.data, text.size, BEGIN " %s" DASHES, block->label);
    for (size_t i = 0; i < block->body.size; i++) {
        if (size + LAST_LINE_ROOM > text.size) {
            return STATUS_TOO_LARGE;
        }
        if (is_base64(block->body.data[i])) {
            if (digits++ % LINE_LENGTH == 0) {
                text.data[size++] = '\n';
            }
            text.data[size++] = block->body.data[i];
        }
    }
    size += (size_t)snprintf((char *)text.data + size, text.size - size, "\n" END " %s" DASHES "\n",
                             block->label);
    return secret_copy((struct view){text.data, size}, ret_text);
}
