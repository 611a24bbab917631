/*
 * User data as people save it, brought into a form that cloud-init reads. Pure.
 *
 * cloud-init decompresses gzip, and then takes a MIME message by a "MIME-Version:" in its first
 * 4,096 bytes and anything else by how it begins. A byte order mark or UTF-16 defeats both tests,
 * and a script with CRLF or a blank first line does not run. Whatever cloud-init would not know is
 * left as it is, because other guests read other formats.
 */
#ifndef TCCP_CLI_USER_DATA_H
#define TCCP_CLI_USER_DATA_H

#include "lib/base/bytes.h"

enum { USER_DATA_QUOTE_LENGTH_MAX = 40 };

struct user_data_verdict {
    enum { USER_DATA_KNOWN, USER_DATA_BINARY, USER_DATA_IGNORED, USER_DATA_BAD_GZIP } kind;
    /* Of an ignored text: the beginning of its first line, with '?' for all but printable ASCII. */
    char first_line[USER_DATA_QUOTE_LENGTH_MAX + 1];
};

/* Replaces *data, and wipes what it held, where cloud-init would misread it. The replacement of a
 * compressed file is compressed too. */
WARN_UNUSED enum status user_data_normalize(struct bytes *data,
                                            struct user_data_verdict *ret_verdict);

#endif
