/* Checks the words that a user gives, and quotes them in suggested commands. */
#ifndef TCCP_CLIENT_WORDS_H
#define TCCP_CLIENT_WORDS_H

#include "lib/base/bytes.h"
#include "lib/client/base/context.h"

/* Reports an invalid text as an error of usage. `what`: "--name", "the note". */
enum exit_code client_check_typed(const struct client_context *client, const char *what,
                                  enum typed_kind kind, const char *text);

/* Writes a space and then `word`, in quotes if a shell needs them. It is for suggested commands. */
void shell_word_write(struct writer *writer, const char *word);

#endif
