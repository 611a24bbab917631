#include "cli/policy/library_index.h"

#include "lib/client/base/files.h"

#include "tests/support/base/test.h"

#define QEMU "/usr/bin/qemu-system-x86_64"
#define TCG_MODULE "/usr/lib/x86_64-linux-gnu/qemu/accel-tcg-x86_64.so"

enum { PROGRAM_SIZE_MAX = 1 << 24 };

/* Adds a real program under another path, with `text` appended to its content. */
static void program_add(struct library_index *index, const char *path, const char *text)
{
    OWN(writer) struct writer content = writer_new(PROGRAM_SIZE_MAX);
    OWN(bytes) struct bytes program = {0};

    assert_int_equal(
        file_load(&(struct client_context){0}, "/bin/true", PROGRAM_SIZE_MAX, &program), EXIT_DONE);
    writer_view(&content, bytes_view(&program));
    writer_view(&content, view_string(text));
    assert_ok(
        library_index_add(index, view_string(path), (struct view){content.data, content.size}));
}

static void module_count(void *context, const char *text)
{
    *(unsigned *)context += view_contains(view_string(text), "accel-tcg-x86_64.so is not listed");
}

static unsigned missing_modules(struct library_index *index)
{
    unsigned count = 0;

    library_index_check(index, module_count, &count);
    return count;
}

TEST(a_module_that_qemu_names_is_reported_if_it_is_missing)
{
    OWN(library_index) struct library_index without = {0};
    OWN(library_index) struct library_index with = {0};

    program_add(&without, QEMU, "accel-tcg-x86_64");
    assert_int_equal(missing_modules(&without), 1);
    program_add(&with, QEMU, "accel-tcg-x86_64");
    program_add(&with, TCG_MODULE, "");
    assert_int_equal(missing_modules(&with), 0);
}

TEST(a_qemu_that_has_tcg_built_in_needs_no_module)
{
    OWN(library_index) struct library_index index = {0};

    program_add(&index, QEMU, "");
    /* The agent has the module's name too, in its list of a node's files. */
    program_add(&index, "/usr/sbin/nodeagent", "accel-tcg-x86_64.so");
    assert_int_equal(missing_modules(&index), 0);
}
