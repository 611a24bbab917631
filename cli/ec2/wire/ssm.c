#include "cli/ec2/wire/ssm.h"

#include "lib/base/text.h"

#include <stdio.h>
#include <string.h>

#define PUBLIC_PREFIX "/aws/service/"
#define NO_IMAGE "tccp-has-no-amazon-images--set-ami-to-one-of-yours"

enum { BODY_SIZE_MAX = 1024, NAME_SIZE = 256 };

/* Reads a member of the object and the character after it. Returns its length, or 0. A name has
 * only characters that need no escape. */
static int member_read(const char *text, char name[NAME_SIZE], char *ret_end)
{
    char flag[sizeof "false"];
    int length = 0;

    if (sscanf(text, " \"Name\" : \"%255[a-zA-Z0-9_./:-]\" %c%n", name, ret_end, &length) == 2) {
        return length;
    }
    if (sscanf(text, " \"WithDecryption\" : %5[a-z] %c%n", flag, ret_end, &length) == 2 &&
        (strcmp(flag, "true") == 0 || strcmp(flag, "false") == 0)) {
        return length;
    }
    return 0;
}

static bool request_read(struct view body, char ret_name[NAME_SIZE])
{
    char text[BODY_SIZE_MAX + 1] = "", end = ',';
    int offset = 0;

    *ret_name = '\0';
    if (body.size == 0 || body.size > BODY_SIZE_MAX) {
        return false;
    }
    memcpy(text, body.data, body.size);
    (void)sscanf(text, " {%n", &offset);
    for (int length = offset; end == ','; offset += length) {
        if (length == 0 || (length = member_read(text + offset, ret_name, &end)) == 0) {
            return false;
        }
    }
    return end == '}' && *ret_name &&
           (size_t)offset + strspn(text + offset, " \t\r\n") == body.size;
}

enum status ec2_ssm_answer(const char *target, struct view body, struct writer *json,
                           struct ec2_error *error)
{
    char name[NAME_SIZE];

    if (strcmp(target, "AmazonSSM.GetParameter") != 0) {
        return ec2_fail(error, "InvalidAction", "tccp-ec2 does not support the action %.100s.",
                        target);
    }
    if (!request_read(body, name)) {
        return ec2_fail(error, "ValidationException",
                        "GetParameter takes a Name of up to %d characters, and WithDecryption.",
                        NAME_SIZE - 1);
    }
    if (!view_begins_with(view_string(name), PUBLIC_PREFIX)) {
        return ec2_fail(error, "ParameterNotFound",
                        "tccp-ec2 stores no parameters. Pass the value of %s in another way.",
                        name);
    }
    writer_format(json, "{\"Parameter\":{\"Name\":\"");
    writer_view(json, view_string(name));
    writer_format(json, "\",\"Type\":\"String\",\"Version\":1,\"Value\":\"" NO_IMAGE "\"}}\n");
    return STATUS_OK;
}

void ec2_json_error(struct writer *json, const struct ec2_error *error)
{
    json->size = 0;
    writer_format(json, "{\"__type\":\"%s\",\"message\":\"", error->code);
    for (const uint8_t *at = (const uint8_t *)error->message; *at; at++) {
        writer_u8(json, *at < ' ' || *at > '~' || *at == '"' || *at == '\\' ? '?' : *at);
    }
    writer_format(json, "\"}\n");
}
