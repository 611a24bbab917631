/* What tccp-ec2 reads from its clients, and writes to them. */
#include "tests/support/base/test.h"

#include "cli/ec2/wire/listing.h"
#include "cli/ec2/wire/signature.h"

#include "lib/base/time_text.h"

#include <stdio.h>
#include <string.h>

static void assert_form_fails(struct view body, const char *code)
{
    struct ec2_error error = {.code = ""};
    OWN(ec2_form) struct ec2_form *form = NULL;

    assert_status(ec2_form_parse(body, &error, &form), STATUS_REFUSED);
    assert_string_equal(error.code, code);
}

TEST(a_form_with_bad_escapes_bad_text_or_a_repeated_name_is_refused)
{
    static char large[EC2_FORM_SIZE_MAX + 1];

    assert_form_fails(view_string("a"), "MalformedQueryString");
    assert_form_fails(view_string("=a"), "MalformedQueryString");
    assert_form_fails(view_string("a=1&b=2&a=1"), "MalformedQueryString");
    assert_form_fails(view_string("a=%4"), "InvalidCharacter");
    assert_form_fails(view_string("a=%00"), "InvalidCharacter");
    assert_form_fails(view_string("a=%1b"), "InvalidCharacter");
    assert_form_fails(view_string("a=%fc"), "InvalidCharacter");
    assert_form_fails(VIEW_OF_ARRAY(large), "RequestEntityTooLarge");
}

TEST(a_parameter_that_nobody_reads_is_refused_by_name)
{
    struct ec2_error error = {.code = ""};
    OWN(ec2_form) struct ec2_form *form = NULL;

    assert_ok(ec2_form_parse(view_string("Id.1=a+%c3%bc&Id.2=&Id.4=gap&Tag="), &error, &form));
    assert_int_equal(ec2_count((struct ec2_fields){form, ""}, "Tag", 9), 0);
    assert_int_equal(ec2_count((struct ec2_fields){form, ""}, "Id", 9), 2);
    assert_string_equal(ec2_text_at((struct ec2_fields){form, ""}, "Id", 0), "a \xc3\xbc");
    assert_string_equal(ec2_text_at((struct ec2_fields){form, ""}, "Id", 1), "");
    assert_status(ec2_form_check(form), STATUS_REFUSED);
    assert_non_null(strstr(error.message, "Id.4"));
}

TEST(any_bytes_stay_text_in_xml)
{
    OWN(writer) struct writer xml = writer_new(SIZE_MAX);

    ec2_xml_text(&xml, "a", "</a>&\r\x1b\xfc\xc3\xbc");
    writer_u8(&xml, 0);
    assert_string_equal((char *)xml.data, "<a>&#60;/a&#62;&#38;&#13;&#65533;&#65533;&#252;</a>");
}

/* Lists the items a to d, each of which has a color. Returns the XML or the error. */
static const char *listed(const char *query)
{
    static const struct ec2_listing_kind kind = {"set", "Id", NULL, "Missing", "color"};
    static const char *const items[][2] = {
        {"a", "red"}, {"b", "r*d"}, {"c", "gr\xc3\xbcn"}, {"d", "red"}};
    static struct ec2_listing listing;
    static char result[256];
    struct ec2_error error = {.code = ""};
    OWN(writer) struct writer xml = writer_new(sizeof result - 1);
    OWN(ec2_form) struct ec2_form *form = NULL;
    enum status status;

    assert_ok(ec2_form_parse(view_string(query), &error, &form));
    status = ec2_listing_open(&listing, &kind, (struct ec2_fields){form, ""}, &xml, &error);
    for (size_t i = 0; status == STATUS_OK && i < ARRAY_SIZE(items); i++) {
        if (ec2_item_begin(&listing, items[i][0], NULL)) {
            writer_view(&xml, view_string(items[i][0]));
            ec2_field(&listing, NULL, "color", items[i][1]);
            ec2_item_end(&listing);
        }
    }
    status = status ?: ec2_listing_close(&listing);
    writer_u8(&xml, 0);
    (void)snprintf(result, sizeof result, "%s",
                   status == STATUS_OK ? (char *)xml.data : error.code);
    return result;
}

#define COLOR "Filter.1.Name=color&Filter.1.Value.1="

TEST(filters_match_with_wildcards_and_an_unknown_one_is_refused)
{
    assert_string_equal(listed(COLOR "r%5C*d"), "<set><item>b</item></set>");
    assert_string_equal(listed(COLOR "gr?n"), "<set><item>c</item></set>");
    assert_string_equal(listed(COLOR "re"), "<set></set>");
    assert_string_equal(listed(COLOR "*n&Filter.1.Value.2=?%5C*?"),
                        "<set><item>b</item><item>c</item></set>");
    assert_string_equal(listed(COLOR "*n&Filter.2.Name=color&Filter.2.Value.1=r*"), "<set></set>");
    assert_string_equal(listed("Filter.1.Name=tag:x&Filter.1.Value.1=y"), EC2_INVALID);
    assert_string_equal(listed("Filter.1.Name=color"), EC2_INVALID);
    assert_string_equal(listed("Id.1=a&Id.2=e"), "Missing");
}

TEST(a_page_has_a_token_only_if_another_item_matches)
{
    assert_string_equal(listed(COLOR "red&MaxResults=1"),
                        "<set><item>a</item></set><nextToken>61</nextToken>");
    assert_string_equal(listed(COLOR "red&MaxResults=1&NextToken=61"), "<set><item>d</item></set>");
    assert_string_equal(listed("Id.1=a&Id.2=c&NextToken=62"), "<set><item>c</item></set>");
    assert_string_equal(listed("NextToken=z"), "InvalidPaginationToken");
}

enum { HOST, DATE, TYPE, AUTHORIZATION, HEADER_COUNT };

/* botocore has signed this request with the secret key "secret". */
static struct ec2_request signed_request(void)
{
    return (struct ec2_request){
        HEADER_COUNT,
        {[HOST] = {"Host", "127.0.0.1:8773"},
         [DATE] = {"X-Amz-Date", "20261231T173745Z"},
         [TYPE] = {"Content-Type", " application/x-www-form-urlencoded;  charset=utf-8"},
         [AUTHORIZATION] = {"Authorization",
                            "AWS4-HMAC-SHA256 Credential=KEY/20261231/us-east-1/ec2/aws4_request, "
                            "SignedHeaders=content-type;host;x-amz-date, "
                            "Signature="
                            "3bedb6b1af4bd35bfbd98b128bfa7a1661b3d4cf7028a07c56133852272485f3"}},
        view_string("Action=DescribeVpcs")};
}

static void assert_verdict(struct ec2_request request, struct ec2_credentials credentials,
                           int64_t age_s, const char *code)
{
    struct ec2_error error = {.code = ""};
    uint64_t time_s;

    assert_ok(time_parse(view_string("2026-12-31T17:37:45Z"), &time_s));
    assert_status(ec2_signature_check(&request, &credentials, time_s + (uint64_t)age_s, &error),
                  *code ? STATUS_REFUSED : STATUS_OK);
    assert_string_equal(error.code, code);
}

TEST(a_signature_holds_only_for_its_key_region_time_headers_and_body)
{
    static char long_value[2000];
    const struct ec2_credentials right = {"KEY", "secret", "us-east-1"};
    struct ec2_request request = signed_request();

    assert_verdict(request, right, EC2_CLOCK_SKEW_MAX_S, "");
    assert_verdict(request, right, EC2_CLOCK_SKEW_MAX_S + 1, "RequestExpired");
    assert_verdict(request, right, -EC2_CLOCK_SKEW_MAX_S - 1, "RequestExpired");
    assert_verdict(request, (struct ec2_credentials){"KEZ", "secret", "us-east-1"}, 0,
                   "AuthFailure");
    assert_verdict(request, (struct ec2_credentials){"KEY", "secres", "us-east-1"}, 0,
                   "AuthFailure");
    assert_verdict(request, (struct ec2_credentials){"KEY", "secret", "us-east-2"}, 0,
                   "AuthFailure");
    request.body.size--;
    assert_verdict(request, right, 0, "AuthFailure");
    memset(long_value, 'x', sizeof long_value - 1);
    for (size_t i = 0; i < HEADER_COUNT; i++) {
        request = signed_request();
        request.headers[request.header_count++] = request.headers[i];
        assert_verdict(request, right, 0, "AuthFailure");
        request = signed_request();
        request.headers[i].value = long_value;
        assert_verdict(request, right, 0, "AuthFailure");
    }
}
