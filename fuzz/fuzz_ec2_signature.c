/* The input is lines "NAME:VALUE", an empty line, and a body. The corpus has a request that is
 * signed with the key "secret", so a mutation reaches every check, and no other body may pass. */
#include "cli/ec2/wire/signature.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const struct ec2_credentials credentials = {"KEY", "secret", "us-east-1"};
    char *text = calloc(1, size + 1), *rest = text, *line;
    struct ec2_request request = {.header_count = 0};
    struct ec2_error error = {.code = ""};

    ASSERT(text);
    if (size > 0) {
        memcpy(text, data, size);
    }
    while (request.header_count < EC2_HEADER_COUNT_MAX && (line = strsep(&rest, "\n")) && *line) {
        const char *name = strsep(&line, ":");

        request.headers[request.header_count++] = (struct ec2_header){name, line ?: ""};
    }
    request.body = view_string(rest ?: "");
    if (ec2_signature_check(&request, &credentials, 1798738665, &error) == STATUS_OK) {
        ASSERT(view_equal(request.body, view_string("Action=DescribeVpcs")));
    } else {
        ASSERT(*error.code);
    }
    free(text);
    return 0;
}
