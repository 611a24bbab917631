#include "lib/client/image/default_user.h"

#include "lib/base/text.h"
#include "lib/client/base/files.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>

#define FIRST_CHARACTERS "abcdefghijklmnopqrstuvwxyz0123456789_"

#define NO_CLOUD_INIT "(no cloud-init)"

enum { LINE_SIZE = 128 };

static struct default_user user_of(const char *name, size_t length)
{
    struct default_user user = {.name = ""};

    if (length < sizeof user.name && strspn(name, FIRST_CHARACTERS) > 0 &&
        strspn(name, FIRST_CHARACTERS "-.") >= length) {
        memcpy(user.name, name, length);
    }
    return user;
}

/* The end of a long line is dropped. */
static void line_read(struct reader *reader, char ret_line[LINE_SIZE])
{
    size_t length = 0;

    for (uint8_t byte; reader->left > 0 && (byte = reader_u8(reader)) != '\n';) {
        if (length < LINE_SIZE - 1) {
            ret_line[length++] = (char)byte;
        }
    }
    ret_line[length] = '\0';
}

/* Distributions write this file in YAML's block style, and that is all that is understood here. */
struct default_user default_user_parse(struct view config)
{
    size_t section_indent = SIZE_MAX;
    char line[LINE_SIZE];

    for (struct reader reader = reader_of(config); reader.left > 0;) {
        const char *text;
        size_t indent;

        line_read(&reader, line);
        indent = strspn(line, " ");
        text = line + indent;
        if (strchr("#\r", *text)) {
            continue;
        }
        if (indent > section_indent && view_begins_with(view_string(text), "name:")) {
            text += strlen("name:");
            text += strspn(text, " \"'");
            return user_of(text, strcspn(text, " \"'\r"));
        }
        if (indent <= section_indent) {
            section_indent =
                view_begins_with(view_string(text), "default_user:") ? indent : SIZE_MAX;
        }
    }
    return (struct default_user){.name = ""};
}

static bool path_of(const struct client_context *client, const struct digest *image,
                    char ret_path[PATH_MAX])
{
    return client_state_path(client, phrase_of("default-users/%s", hex_digest(image).text).text,
                             ret_path);
}

void default_user_store(const struct client_context *client, const struct digest *image,
                        struct default_user user)
{
    const char *line = user.lacks_cloud_init ? NO_CLOUD_INIT : user.name;
    char path[PATH_MAX];

    if (*line && path_of(client, image, path)) {
        folders_make(path);
        (void)file_try_store(path, 0600, view_string(phrase_of("%s\n", line).text));
    }
}

struct default_user default_user_load(const struct client_context *client,
                                      const struct digest *image)
{
    OWN(bytes) struct bytes file = {0};
    char path[PATH_MAX], line[LINE_SIZE] = "";

    if (path_of(client, image, path) &&
        file_read_at(AT_FDCWD, path, LINE_SIZE, &file) == STATUS_OK) {
        struct reader reader = reader_of(bytes_view(&file));

        line_read(&reader, line);
    }
    return strcmp(line, NO_CLOUD_INIT) == 0 ? (struct default_user){.lacks_cloud_init = true}
                                            : user_of(line, strlen(line));
}
