#include "lib/client/base/words.h"

#include "lib/base/text.h"

#include <string.h>

enum exit_code client_check_typed(const struct client_context *client, const char *what,
                                  enum typed_kind kind, const char *text)
{
    struct typed_fault fault;

    return typed_is_valid(kind, text, &fault)
               ? EXIT_DONE
               : client_fail_usage(client, "%s: %s", what, fault.text);
}

void shell_word_write(struct writer *writer, const char *word)
{
    static const char plain[] =
        "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_./:,=@+";

    if (*word && word[strspn(word, plain)] == '\0') {
        writer_format(writer, " %s", word);
        return;
    }
    writer_format(writer, " '");
    for (const char *at = word; *at; at++) {
        if (*at == '\'') {
            writer_format(writer, "'\\''");
        } else {
            writer_format(writer, "%c", *at);
        }
    }
    writer_format(writer, "'");
}
