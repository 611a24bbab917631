#include "lib/protocol/token/token_claims.h"

#include "lib/base/text.h"
#include "lib/base/typed.h"
#include "lib/health/health_policy.h"
#include "lib/perimeter/root.h"
#include "lib/protocol/token/token_prefix.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

enum { CLAIMS_SIZE_MAX = 2048, CLOCK_SKEW_S = 60 };

bool token_name_is_valid(const char *name)
{
    return typed_is_valid(TYPED_NAME, name, NULL) && !strchr(name, '@') &&
           name[strspn(name, ".")] != '\0';
}

struct token_subject token_subject(const struct digest *perimeter_id, const struct digest *customer,
                                   const char *name)
{
    char perimeter[PERIMETER_ID_TEXT_SIZE];
    struct token_subject subject;
    int length;

    ASSERT(token_name_is_valid(name));
    perimeter_id_print(perimeter_id, perimeter);
    length = snprintf(subject.text, sizeof subject.text, "spiffe://%s/customer/%s/vm/%s", perimeter,
                      hex_digest(customer).text, name);
    ASSERT(length > 0 && (size_t)length < sizeof subject.text);
    return subject;
}

struct token_issuer_name token_issuer_name(const char *prefix, const struct digest *perimeter_id,
                                           const struct digest *customer)
{
    char perimeter[PERIMETER_ID_TEXT_SIZE];
    struct token_issuer_name issuer;
    int length;

    ASSERT(!*prefix || token_prefix_is_valid(prefix));
    perimeter_id_print(perimeter_id, perimeter);
    length = *prefix ? snprintf(issuer.text, sizeof issuer.text, "%s/%s/%s", prefix, perimeter,
                                hex_digest(customer).text)
                     : snprintf(issuer.text, sizeof issuer.text, "%s", perimeter);
    ASSERT(length > 0 && (size_t)length < sizeof issuer.text);
    return issuer;
}

uint32_t token_host_traits(uint32_t required, bool is_of_earlier_epoch)
{
    return is_of_earlier_epoch ? required & ~(1U << TRAIT_HOST_PROFILE) : required;
}

static void write_standard_claims(struct writer *json, const struct token_claims *claims)
{
    const struct token_issuer_name issuer =
        token_issuer_name(claims->issuer_prefix, &claims->perimeter_id, &claims->customer);
    char unique_id[HEX_SIZE(TOKEN_UNIQUE_ID_SIZE)];

    hex_encode(VIEW_OF_ARRAY(claims->unique_id), unique_id);
    writer_format(json, "\"iss\":\"%s\",\"jti\":\"%s\",", issuer.text, unique_id);
    writer_format(json, "\"sub\":\"%s\",",
                  token_subject(&claims->perimeter_id, &claims->customer, claims->name).text);
    writer_format(json, "\"aud\":\"%s\",", claims->request->audience);
    if (claims->request->nonce[0]) {
        writer_format(json, "\"eat_nonce\":\"%s\",", claims->request->nonce);
    }
    /* Without nbf, a leader whose clock is ahead would issue tokens that last longer. */
    writer_format(json, "\"iat\":%" PRIu64 ",\"nbf\":%" PRIu64 ",\"exp\":%" PRIu64,
                  claims->issued_at_s, claims->issued_at_s - CLOCK_SKEW_S, claims->expires_at_s);
}

/* Sets are objects, because Vault accepts a list as soon as any one of its items matches. */
static void write_set_item(struct writer *json, uint32_t set, unsigned bit, const char *name)
{
    if (set >> bit & 1) {
        writer_format(json, "\"%s\":true%s", name, set >> bit > 1 ? "," : "");
    }
}

enum status token_claims_print(const struct token_claims *claims, struct bytes *ret_json)
{
    OWN(writer) struct writer json = writer_new(CLAIMS_SIZE_MAX);

    writer_format(&json, "{");
    write_standard_claims(&json, claims);
    writer_format(&json, ",\"tccp\":{\"vm\":\"%s\",\"image\":\"%s\",", hex_digest(&claims->vm).text,
                  hex_digest(&claims->image).text);
    writer_format(&json, "\"generation\":%" PRIu64 ",\"development\":%s,", claims->generation,
                  claims->development ? "true" : "false");
    writer_format(&json, "\"checked_at\":%" PRIu64 ",\"healthy\":{", claims->checked_at_s);
    for (enum health_property property = 0; property < PROPERTY_COUNT; property++) {
        write_set_item(&json, claims->healthy, property, health_property_name(property));
    }
    writer_format(&json, "},\"host_traits\":{");
    for (enum host_trait trait = 0; trait < TRAIT_COUNT; trait++) {
        write_set_item(&json, claims->host_traits, trait, host_trait_name(trait));
    }
    writer_format(&json, "}}}");
    return writer_take(&json, ret_json);
}
