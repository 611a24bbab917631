/* The functions of node_files.h that judge a policy. A node only lists its files. */
#include "lib/policy/node_files.h"

#include <stdio.h>
#include <string.h>

enum { PATH_SIZE = 128, SENTENCE_SIZE = 192 };

const struct node_file *node_file_of_path(struct view path)
{
    for (size_t i = 0; i < node_file_count; i++) {
        const size_t size = strlen(node_files[i].name);

        if ((path.size == size || (path.size > size && path.data[path.size - size - 1] == '/')) &&
            memcmp(path.data + path.size - size, node_files[i].name, size) == 0) {
            return &node_files[i];
        }
    }
    return NULL;
}

/* QEMU has a table of the modules that it was built with, which names them without ".so". */
bool node_file_is_module_of(const struct node_file *file, struct view qemu)
{
    return file->kind == NODE_FILE_QEMU_MODULE &&
           memmem(qemu.data, qemu.size, file->name, strcspn(file->name, "."));
}

/* A compiled set holds only hashes of paths, so it can only be asked for each likely one. */
static bool is_allowed_somewhere(const struct node_file_check *check, const struct node_file *file)
{
    static const char *const prefixes[] = {"/usr", "/usr/local"};
    char path[PATH_SIZE];

    for (size_t i = 0; i < ARRAY_SIZE(prefixes); i++) {
        for (const char *const *at = node_file_directories(file->kind); *at; at++) {
            (void)snprintf(path, sizeof path, "%s/%s/%s", prefixes[i], *at, file->name);
            if (check->is_allowed(check->context, path)) {
                return true;
            }
        }
    }
    return false;
}

bool node_files_check(const struct node_file_check *check)
{
    const struct node_file *agent = &node_files[0], *launcher = &node_files[1];
    char text[SENTENCE_SIZE];

    if (!is_allowed_somewhere(check, agent) && !is_allowed_somewhere(check, launcher)) {
        return false;
    }
    for (size_t i = 0; i < node_file_count; i++) {
        if (node_files[i].kind != NODE_FILE_QEMU_MODULE && node_files[i].kind != NODE_FILE_OPTION &&
            !is_allowed_somewhere(check, &node_files[i])) {
            (void)snprintf(text, sizeof text, NODE_FILE_MISSING_FORMAT, node_files[i].name,
                           node_files[i].when);
            check->report(check->context, text);
        }
    }
    return true;
}
