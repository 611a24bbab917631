/* The forms in which people have a bucket's login. */
#include "tests/support/base/test.h"

#include "lib/protocol/image/login_file.h"

#include <stdio.h>
#include <string.h>

#define PROFILE(name, key)                                                                         \
    "[" name "]\naws_access_key_id = " key "\naws_secret_access_key = s3/cr+t\n"
#define VARIABLES "AWS_ACCESS_KEY_ID=KEY\nAWS_SECRET_ACCESS_KEY=s3/cr+t\n"
#define HEADER "Access key ID,Secret access key\n"

struct outcome {
    char text[sizeof(struct image_store)];
};

/* Returns "LOGIN REGION TOKEN", or the error. */
static struct outcome parse(const char *saved, const char *profile, const char *region)
{
    struct image_store store = {.url = ""};
    OWN(bytes) struct bytes text = {0};
    struct text_error error;
    struct outcome outcome;

    assert_true(image_store_set_region(&store, view_string(region)));
    assert_ok(plain_text_decode(view_string(saved), &text, &error));
    if (login_file_parse((char *)text.data, profile, &store, &error) == STATUS_OK) {
        (void)snprintf(outcome.text, sizeof outcome.text, "%s %s %s", store.login, store.region,
                       store.token);
    } else {
        assert_null(strstr(error.message, "s3/cr"));
        (void)snprintf(outcome.text, sizeof outcome.text, "%s", error.message);
    }
    return outcome;
}

TEST(an_incomplete_or_ambiguous_file_is_refused_without_its_secret)
{
    static const char *const cases[][2] = {
        {"", "does not hold a login"},
        {"s3/cr+t\n", "does not hold a login"},
        {"AWS_SECRET_ACCESS_KEY=s3/cr+t\n", "does not hold a login"},
        {"AWS_ACCESS_KEY_ID=KEY\nAWS_SECRET_ACCESS_KEY= # later\n", "does not hold a login"},
        {HEADER, "does not hold a login"},
        {HEADER "KEY,s3/cr+t\nOTHER,s3/cr+t\n", "several rows"},
        {HEADER "KEY,s3/cr +t\n", "has a space"},
        {PROFILE("a", "A") PROFILE("b", "B"), "set AWS_PROFILE to one of its profiles: a, b"},
        {PROFILE("a", "A") "[default]\nregion = eu-2\n", "does not hold a login"},
    };

    for (size_t i = 0; i < ARRAY_SIZE(cases); i++) {
        assert_non_null(strstr(parse(cases[i][0], "", "eu-1").text, cases[i][1]));
    }
    assert_non_null(strstr(parse(PROFILE("default", "A"), "b", "eu-1").text, "profiles: default"));
}

TEST(a_login_for_s3_never_becomes_a_password_for_webdav)
{
    assert_non_null(strstr(parse(VARIABLES, "", "").text, "add --region"));
    assert_string_equal(parse("user:pass=word#\n", "", "").text, "user:pass=word#  ");
}

TEST(every_form_gives_the_same_login)
{
    static const char *const forms[] = {
        "KEY:s3/cr+t",
        "# The bucket\n\n KEY:s3/cr+t \r\n\r\n",
        PROFILE("only", "KEY"),
        PROFILE("a", "A") "; Backups\n" PROFILE("default", "KEY") PROFILE("b", "B"),
        "\xef\xbb\xbf"
        "Access key ID,Secret access key\r\nKEY,s3/cr+t\r\n",
        "User name,Password,Access key ID,Secret access key,Console login link\n"
        "bob,\"a,'\"\"=b\",KEY,s3/cr+t,https://console.example\n,,,,\n",
        "\"User Name\";\"Access Key Id\";\"Secret Access Key\"\n\"bob\";KEY;s3/cr+t",
        "AWSAccessKeyId=KEY\nAWSSecretKey=s3/cr+t\n",
        VARIABLES "SECRET_KEY=other\n#AWS_ACCESS_KEY_ID=OLD\nURL=https://s3.example\n",
        "export AWS_ACCESS_KEY_ID='KEY' # new\nexport AWS_SECRET_ACCESS_KEY=\"s3/cr+t\";\n",
        "$Env:AWS_ACCESS_KEY_ID=\"KEY\"\nset AWS_SECRET_ACCESS_KEY=s3/cr+t\n",
    };

    for (size_t i = 0; i < ARRAY_SIZE(forms); i++) {
        assert_string_equal(parse(forms[i], "", "eu-1").text, "KEY:s3/cr+t eu-1 ");
    }
}

TEST(the_environment_selects_a_profile_and_nothing_of_another_is_used)
{
    static const char file[] =
        PROFILE("default", "A") "aws_session_token = T\nregion = eu-2\n" PROFILE(
            "profile work", "B") "region = eu-3\n";

    assert_string_equal(parse(file, "", "").text, "A:s3/cr+t eu-2 T");
    assert_string_equal(parse(file, "work", "").text, "B:s3/cr+t eu-3 ");
    assert_string_equal(parse(VARIABLES, "work", "eu-1").text, "KEY:s3/cr+t eu-1 ");
}

TEST(the_files_region_is_only_a_default)
{
    static const char file[] = VARIABLES "AWS_REGION=eu-2\nAWS_DEFAULT_REGION=eu-3\n";

    assert_string_equal(parse(file, "", "").text, "KEY:s3/cr+t eu-2 ");
    assert_string_equal(parse(file, "", "eu-1").text, "KEY:s3/cr+t eu-1 ");
    assert_string_equal(parse("KEY:s3/cr+t\nT\n", "", "eu-1").text, "KEY:s3/cr+t eu-1 T");
}
