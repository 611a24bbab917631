/* The memory as text. It is a file of its own because the launcher does not need to link it. */
#include "lib/perimeter/memory_text.h"

#include "lib/perimeter/root.h"

#include <inttypes.h>
#include <stdckdint.h>
#include <stdio.h>

void perimeter_memory_print(const struct perimeter_memory *memory,
                            char ret_text[PERIMETER_MEMORY_TEXT_SIZE])
{
    (void)snprintf(ret_text, PERIMETER_MEMORY_TEXT_SIZE, "%" PRIu64 " %" PRIu64 " %" PRIu64 "\n",
                   memory->succession, memory->epoch, memory->manifest_version);
}

/* A decimal number without sign or leading zeroes, and the one character that ends it. */
static enum status number_read(struct reader *reader, char end, uint64_t *ret_number)
{
    uint64_t number = 0;
    size_t digits = 0;

    for (;;) {
        uint8_t byte = reader_u8(reader);

        if (reader->bad) {
            return STATUS_MALFORMED;
        }
        if (byte == (uint8_t)end && digits) {
            *ret_number = number;
            return STATUS_OK;
        }
        if (byte < '0' || byte > '9' || (digits && number == 0) || ckd_mul(&number, number, 10) ||
            ckd_add(&number, number, (uint64_t)(byte - '0'))) {
            return STATUS_MALFORMED;
        }
        digits++;
    }
}

enum status perimeter_memory_parse(struct view text, struct perimeter_memory *ret_memory)
{
    struct reader reader = reader_of(text);
    struct perimeter_memory memory = {0};

    TRY(number_read(&reader, ' ', &memory.succession));
    TRY(number_read(&reader, ' ', &memory.epoch));
    TRY(number_read(&reader, '\n', &memory.manifest_version));
    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    *ret_memory = memory;
    return STATUS_OK;
}

struct succession_pin_text succession_pin_show(struct succession_pin pin)
{
    struct succession_pin_text shown;

    (void)snprintf(shown.text, sizeof shown.text, "%" PRIu64 "-%s", pin.number,
                   hex_digest(&pin.digest).text);
    return shown;
}

enum status succession_pin_parse(struct view text, struct succession_pin *ret_pin)
{
    struct reader reader = reader_of(text);
    char hex[HEX_SIZE(SHA256_SIZE)] = "";
    struct succession_pin pin;

    TRY(number_read(&reader, '-', &pin.number));
    reader_copy(&reader, (uint8_t *)hex, sizeof hex - 1);
    if (!reader_done(&reader) || pin.number < 1 || pin.number > SUCCESSION_COUNT_MAX) {
        return STATUS_MALFORMED;
    }
    TRY(hex_decode(hex, pin.digest.bytes, sizeof pin.digest.bytes));
    *ret_pin = pin;
    return STATUS_OK;
}
