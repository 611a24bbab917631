/* The input is a request's body, and also each of its headers. No answer lets it out of a string.
 */
#include "cli/ec2/wire/caller.h"
#include "cli/ec2/wire/ssm.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void answer_check(const char *target, struct view body)
{
    OWN(writer) struct writer json = writer_new(SIZE_MAX);
    struct ec2_error error = {.code = ""};
    size_t quote_count = 0;

    if (ec2_ssm_answer(target, body, &json, &error) != STATUS_OK) {
        ec2_json_error(&json, &error);
    }
    for (size_t i = 0; i < json.size; i++) {
        ASSERT(json.data[i] != '\\');
        quote_count += json.data[i] == '"';
    }
    ASSERT(quote_count == (*error.code ? 8U : 16U));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char *text = calloc(1, size + 1);
    const struct ec2_request request = {
        .header_count = 2, .headers = {{"User-Agent", text}, {"Amz-Sdk-Request", text}}};

    ASSERT(text);
    if (size > 0) {
        memcpy(text, data, size);
    }
    ASSERT(ec2_caller_of(&request).attempt < 10);
    answer_check("AmazonSSM.GetParameter", (struct view){data, size});
    answer_check(text, (struct view){data, size});
    free(text);
    return 0;
}
