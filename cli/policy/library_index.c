#include "cli/policy/library_index.h"

#include "lib/base/text.h"
#include "lib/policy/elf_links.h"
#include "lib/policy/node_files.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    NAME_SHOWN_SIZE = 96,
    SENTENCE_SIZE = 320,
    NAMES_SIZE_MAX = (ELF_NEEDED_COUNT_MAX + 2) * (ELF_NAME_SIZE_MAX + 2),
};

struct indexed_file {
    /* Its file name, its soname, and the names that it needs, each after its size. */
    struct bytes names;
    bool is_needed, is_checked;
};

void library_index_free(struct library_index *index)
{
    for (size_t i = 0; i < index->count; i++) {
        bytes_free(&index->files[i].names);
    }
    free(index->files);
}

static struct view last_component(struct view path)
{
    const uint8_t *slash = memrchr(path.data, '/', path.size);

    return slash ? (struct view){slash + 1, (size_t)(path.data + path.size - slash - 1)} : path;
}

static struct view name_read(struct reader *names)
{
    return reader_sized16(names, UINT16_MAX);
}

/* QEMU opens its modules by name, so they are not among the libraries that it is linked with. */
static void qemu_modules_write(struct writer *names, struct view qemu)
{
    for (size_t i = 0; i < node_file_count; i++) {
        if (node_file_is_module_of(&node_files[i], qemu)) {
            writer_sized16(names, view_string(node_files[i].name));
        }
    }
}

enum status library_index_add(struct library_index *index, struct view path, struct view content)
{
    const struct node_file *known = node_file_of_path(path);
    OWN(writer) struct writer names = writer_new(NAMES_SIZE_MAX);
    struct elf_links links;
    struct indexed_file *file;

    if (elf_links_parse(content, &links) != STATUS_OK) {
        return STATUS_OK;
    }
    if (index->count == index->capacity) {
        const size_t capacity = index->capacity ? 2 * index->capacity : 256;
        struct indexed_file *files = reallocarray(index->files, capacity, sizeof *files);

        if (!files) {
            return STATUS_NO_MEMORY;
        }
        index->files = files;
        index->capacity = capacity;
    }
    writer_sized16(&names, last_component(path));
    writer_sized16(&names, links.soname);
    for (size_t i = 0; i < links.needed_count; i++) {
        writer_sized16(&names, last_component(links.needed[i]));
    }
    if (known && known->kind == NODE_FILE_QEMU) {
        qemu_modules_write(&names, content);
    }
    file = &index->files[index->count];
    *file = (struct indexed_file){.is_needed = known != NULL};
    TRY(writer_take(&names, &file->names));
    index->count++;
    return STATUS_OK;
}

/* Marks every file of this name as needed, and returns whether there is one. */
static bool library_need(struct library_index *index, struct view name)
{
    bool is_found = false;

    for (size_t i = 0; i < index->count; i++) {
        struct reader names = reader_of(bytes_view(&index->files[i].names));
        const struct view file_name = name_read(&names), soname = name_read(&names);

        if (view_equal(name, file_name) || view_equal(name, soname)) {
            index->files[i].is_needed = true;
            is_found = true;
        }
    }
    return is_found;
}

static struct indexed_file *next_to_check(const struct library_index *index)
{
    for (size_t i = 0; i < index->count; i++) {
        if (index->files[i].is_needed && !index->files[i].is_checked) {
            return &index->files[i];
        }
    }
    return NULL;
}

static void missing_report(struct view name, const char *user,
                           void (*report)(void *context, const char *text), void *context)
{
    const struct node_file *module = node_file_of_path(name);
    char shown[NAME_SHOWN_SIZE], text[SENTENCE_SIZE];

    path_show(name, shown, sizeof shown);
    if (module) {
        (void)snprintf(text, sizeof text, NODE_FILE_MISSING_FORMAT, shown, module->when);
    } else {
        (void)snprintf(
            text, sizeof text,
            "%s, which %s needs, is not listed. A node would be quarantined when it loads it.",
            shown, user);
    }
    report(context, text);
}

void library_index_check(struct library_index *index,
                         void (*report)(void *context, const char *text), void *context)
{
    char user[NAME_SHOWN_SIZE];

    for (struct indexed_file *file; (file = next_to_check(index));) {
        struct reader names = reader_of(bytes_view(&file->names));

        file->is_checked = true;
        path_show(name_read(&names), user, sizeof user);
        (void)name_read(&names);
        while (names.left > 0) {
            const struct view name = name_read(&names);

            if (!library_need(index, name)) {
                missing_report(name, user, report, context);
            }
        }
    }
}
