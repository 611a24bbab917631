#include "cli/ec2/wire/signature.h"

#include "cli/ec2/wire/form.h"

#include "lib/base/text.h"
#include "lib/base/time_text.h"
#include "lib/crypto/kdf.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#define ALGORITHM "AWS4-HMAC-SHA256"
#define SCOPE_END "aws4_request"
#define HINT "Load the file that `tccp-ec2 --env` wrote, and use no other AWS profile."

enum { CANONICAL_SIZE_MAX = 64 * 1024, DATE_LENGTH = 8 };

struct sigv4_authorization {
    char access_key[129], date[DATE_LENGTH + 1], region[65], service[17];
    char signed_headers[1025]; /* with spaces between the names */
    struct digest signature;
};

const char *ec2_header_find(const struct ec2_request *request, const char *name)
{
    const char *value = NULL;

    for (size_t i = 0; i < request->header_count; i++) {
        if (strcasecmp(request->headers[i].name, name) == 0) {
            if (value) {
                return NULL;
            }
            value = request->headers[i].value;
        }
    }
    return value;
}

static void characters_replace(char *text, char old, char new)
{
    while ((text = strchr(text, old))) {
        *text = new;
    }
}

static bool authorization_read(const char *text, struct sigv4_authorization *ret_authorization)
{
    char signature[HEX_SIZE(SHA256_SIZE)];
    int length = 0;

    if (!text ||
        sscanf(text,
               ALGORITHM " Credential=%128[^/]/%8[0-9]/%64[^/]/%16[^/]/" SCOPE_END
                         ", SignedHeaders=%1024[a-z0-9;_-], Signature=%64[0-9a-f]%n",
               ret_authorization->access_key, ret_authorization->date, ret_authorization->region,
               ret_authorization->service, ret_authorization->signed_headers, signature,
               &length) != 6 ||
        text[length] != '\0') {
        return false;
    }
    characters_replace(ret_authorization->signed_headers, ';', ' ');
    return hex_decode(signature, ret_authorization->signature.bytes, SHA256_SIZE) == STATUS_OK;
}

/* The form is 20260102T030405Z. */
static bool timestamp_read(const char *text, uint64_t *ret_time_s)
{
    char extended[TIME_TEXT_SIZE];

    if (!text || strlen(text) != sizeof "20260102T030405Z" - 1) {
        return false;
    }
    (void)snprintf(extended, sizeof extended, "%.4s-%.2s-%.5s:%.2s:%.3s", text, text + 4, text + 6,
                   text + 11, text + 13);
    return time_parse(view_string(extended), ret_time_s) == STATUS_OK;
}

/* Writes the value without spaces at its ends, and with one in the place of several. */
static void value_write(struct writer *canonical, const char *value)
{
    for (bool is_first = true; *(value += strspn(value, " \t")); is_first = false) {
        const size_t length = strcspn(value, " \t");

        writer_view(canonical, view_string(is_first ? "" : " "));
        writer_view(canonical, (struct view){(const uint8_t *)value, length});
        value += length;
    }
}

static bool canonical_request_hash(const struct ec2_request *request,
                                   struct sigv4_authorization authorization,
                                   struct digest *ret_hash)
{
    OWN(writer) struct writer canonical = writer_new(CANONICAL_SIZE_MAX);
    const struct digest body = sha256(request->body);
    char names[sizeof authorization.signed_headers], *rest = authorization.signed_headers;

    memcpy(names, rest, sizeof names);
    characters_replace(names, ' ', ';');
    writer_format(&canonical, "POST\n/\n\n");
    for (const char *name; (name = strsep(&rest, " "));) {
        const char *value = ec2_header_find(request, name);

        if (!value) {
            return false;
        }
        writer_view(&canonical, view_string(name));
        writer_u8(&canonical, ':');
        value_write(&canonical, value);
        writer_u8(&canonical, '\n');
    }
    writer_u8(&canonical, '\n');
    writer_view(&canonical, view_string(names));
    writer_format(&canonical, "\n%s", hex_digest(&body).text);
    *ret_hash = sha256((struct view){canonical.data, canonical.size});
    return canonical.status == STATUS_OK;
}

static bool signature_matches(const struct sigv4_authorization *authorization,
                              const char *secret_key, const char *timestamp,
                              const struct digest *request_hash)
{
    char first_key[256], text[512];
    const char *const steps[] = {authorization->region, authorization->service, SCOPE_END, text};
    struct digest key;

    (void)snprintf(first_key, sizeof first_key, "AWS4%s", secret_key);
    (void)snprintf(text, sizeof text, ALGORITHM "\n%s\n%s/%s/%s/" SCOPE_END "\n%s", timestamp,
                   authorization->date, authorization->region, authorization->service,
                   hex_digest(request_hash).text);
    key = hmac_sha256(view_string(first_key), view_string(authorization->date));
    for (size_t i = 0; i < ARRAY_SIZE(steps); i++) {
        key = hmac_sha256(digest_view(&key), view_string(steps[i]));
    }
    return secret_equal(digest_view(&key), digest_view(&authorization->signature));
}

enum status ec2_signature_check(const struct ec2_request *request,
                                const struct ec2_credentials *credentials, uint64_t time_s,
                                struct ec2_error *error)
{
    const char *timestamp = ec2_header_find(request, "x-amz-date");
    struct sigv4_authorization authorization = {.access_key = ""};
    struct digest request_hash;
    uint64_t signed_at_s;

    if (!authorization_read(ec2_header_find(request, "authorization"), &authorization) ||
        !timestamp_read(timestamp, &signed_at_s) ||
        strncmp(timestamp, authorization.date, DATE_LENGTH) != 0 ||
        !ec2_words_have(authorization.signed_headers, "host") ||
        !canonical_request_hash(request, authorization, &request_hash)) {
        return ec2_fail(error, "AuthFailure", "The request needs a signature of version 4. " HINT);
    }
    if (strcmp(authorization.access_key, credentials->access_key) != 0 ||
        !signature_matches(&authorization, credentials->secret_key, timestamp, &request_hash)) {
        return ec2_fail(error, "AuthFailure", "The credentials are not this endpoint's. " HINT);
    }
    if (signed_at_s + EC2_CLOCK_SKEW_MAX_S < time_s ||
        signed_at_s > time_s + EC2_CLOCK_SKEW_MAX_S) {
        return ec2_fail(error, "RequestExpired", "The request was signed at %s, and it is now %s.",
                        time_show(signed_at_s).text, time_show(time_s).text);
    }
    if (strcmp(authorization.region, credentials->region) != 0) {
        return ec2_fail(error, "AuthFailure", "This endpoint's region is %s, and not %s.",
                        credentials->region, authorization.region);
    }
    return ec2_words_have(ec2_header_find(request, EC2_TARGET_HEADER) ? "ssm" : "ec2 sts",
                          authorization.service)
               ? STATUS_OK
               : ec2_fail(error, "InvalidAction", "tccp-ec2 does not support the service %s.",
                          authorization.service);
}
