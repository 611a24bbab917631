#include "cli/ec2/wire/error.h"

#include "lib/base/format.h"

#include <string.h>

void ec2_error_set(struct ec2_error *error, const char *code, const char *format, ...)
{
    if (!*error->code) {
        (void)snprintf(error->code, sizeof error->code, "%s", code);
        FORMAT_ARGUMENTS(error->message, sizeof error->message, format);
    }
}

bool ec2_error_take_conflict(struct ec2_error *error)
{
    const bool is_conflict = error->is_conflict;

    if (is_conflict) {
        *error = (struct ec2_error){.code = ""};
    }
    return is_conflict;
}

bool ec2_error_is_transient(const struct ec2_error *error)
{
    return ec2_error_http_status(error) >= 500;
}

unsigned ec2_error_http_status(const struct ec2_error *error)
{
    static const struct {
        const char *code;
        unsigned status;
    } statuses[] = {
        {"AuthFailure", 401},     {"UnauthorizedOperation", 403},
        {"DryRunOperation", 412}, {"RequestEntityTooLarge", 413},
        {EC2_INTERNAL, 500},      {"RequestLimitExceeded", 503},
        {EC2_UNAVAILABLE, 503},
    };

    for (unsigned i = 0; i < ARRAY_SIZE(statuses); i++) {
        if (strcmp(statuses[i].code, error->code) == 0) {
            return statuses[i].status;
        }
    }
    return 400;
}
