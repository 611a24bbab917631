/*
 * A bucket's login as people have it: KEY:SECRET, AWS's credentials file, the CSV of AWS's console,
 * or a .env file. Pure. An error repeats nothing of the text except the names of its profiles.
 */
#ifndef TCCP_PROTOCOL_LOGIN_FILE_H
#define TCCP_PROTOCOL_LOGIN_FILE_H

#include "lib/base/plain_text.h"
#include "lib/protocol/image/image_store.h"

enum { LOGIN_FILE_SIZE_MAX = 64 * 1024 };

/* Sets the store's login and token, and its region unless it has one. The plain text is
 * overwritten. `profile` is the value of AWS_PROFILE, or "". */
WARN_UNUSED enum status login_file_parse(char *text, const char *profile, struct image_store *store,
                                         struct text_error *ret_error);

#endif
