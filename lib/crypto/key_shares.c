#include "lib/crypto/key_shares.h"

static uint8_t multiply(uint8_t left, uint8_t right)
{
    uint8_t product = 0;

    for (unsigned bit = 0; bit < 8; bit++) {
        product ^= (uint8_t)(-(right >> bit & 1) & left);
        left = (uint8_t)(left << 1 ^ (-(left >> 7) & 0x1b));
    }
    return product;
}

/* The multiplicative group has 255 elements, so the inverse is the 254th power. */
static uint8_t invert(uint8_t value)
{
    uint8_t power = value, result = 1;

    for (unsigned bit = 1; bit < 8; bit++) {
        power = multiply(power, power);
        result = multiply(result, power);
    }
    return result;
}

enum status key_share_make(struct view secret, uint8_t holder, struct view coefficients,
                           struct secret *ret_value)
{
    /* The polynomial's value at 0 is the secret itself. */
    ASSERT(holder != 0 && secret.size > 0 && coefficients.size % secret.size == 0);
    TRY(secret_new(secret.size, ret_value));
    for (size_t i = 0; i < secret.size; i++) {
        uint8_t value = 0;

        for (size_t row = coefficients.size / secret.size; row-- > 0;) {
            value = multiply(value ^ coefficients.data[row * secret.size + i], holder);
        }
        ret_value->data[i] = value ^ secret.data[i];
    }
    return STATUS_OK;
}

/* The value at 0 of this share's Lagrange polynomial. It is 0 if the holder is repeated. */
static uint8_t weight_of(const struct key_share *share, const struct key_share *shares,
                         size_t count)
{
    uint8_t weight = 1;

    for (const struct key_share *other = shares; other < shares + count; other++) {
        if (other != share) {
            weight =
                multiply(weight, multiply(other->holder, invert(other->holder ^ share->holder)));
        }
    }
    return weight;
}

enum status key_shares_join(const struct key_share *shares, size_t count, struct secret *ret_secret)
{
    OWN(secret) struct secret secret = {0};

    if (count == 0) {
        return STATUS_MALFORMED;
    }
    TRY(secret_new(shares[0].value.size, &secret));
    for (const struct key_share *share = shares; share < shares + count; share++) {
        const uint8_t weight = weight_of(share, shares, count);

        if (weight == 0 || share->holder == 0 || share->value.size != secret.size) {
            return STATUS_MALFORMED;
        }
        for (size_t i = 0; i < secret.size; i++) {
            secret.data[i] ^= multiply(weight, share->value.data[i]);
        }
    }
    *ret_secret = TAKE(secret);
    return STATUS_OK;
}
