/* An error in the terms of EC2. Pure. */
#ifndef TCCP_CLI_EC2_ERROR_H
#define TCCP_CLI_EC2_ERROR_H

#include "lib/base/status.h"

#include <stdbool.h>

#define EC2_UNAVAILABLE "Unavailable"
#define EC2_INTERNAL "InternalError"
#define EC2_INVALID "InvalidParameterValue"
#define EC2_UNSUPPORTED "UnsupportedOperation"

/* All zeroes means no error. */
struct ec2_error {
    char code[64];
    char message[2048];
    bool is_conflict;  /* Another endpoint has changed the records, so the work is repeated. */
    bool lacks_egress; /* Nothing was changed, because an instance would have no egress rule. */
};

/* Records an error unless there is one already, because the first is the cause of the others. */
PRINTF_LIKE(3, 4)
void ec2_error_set(struct ec2_error *error, const char *code, const char *format, ...);
/* The same as an expression with the value STATUS_REFUSED. */
#define ec2_fail(...) (ec2_error_set(__VA_ARGS__), STATUS_REFUSED)

/* Returns whether it is a conflict, and then clears it. */
bool ec2_error_take_conflict(struct ec2_error *error);
/* Whether the same request may succeed later. Clients repeat it by themselves. */
bool ec2_error_is_transient(const struct ec2_error *error);
unsigned ec2_error_http_status(const struct ec2_error *error);

#endif
