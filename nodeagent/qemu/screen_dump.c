#include "nodeagent/qemu/screen_dump.h"

#include "lib/base/descriptor.h"
#include "lib/base/secret.h"
#include "nodeagent/qmp/qmp_script.h"

#include <stdlib.h>

enum { FD_SET = 1001 }; /* the one after that of registers.c */

struct screen_dump {
    struct qmp *qmp;
    size_t size_max;
    screen_dump_on_done on_done;
    void *argument;
    int writer, reader; /* QEMU has the first too, and shares its offset. */
    bool is_handed_over;
    struct qmp_script *script; /* while a dump is under way */
};

static void file_empty(const struct screen_dump *dump)
{
    (void)!ftruncate(dump->writer, 0);
    (void)lseek(dump->writer, 0, SEEK_SET);
}

/* The file itself cannot be limited, because QEMU aborts if libpng fails to write. The guest's
 * video memory limits it instead. */
static enum status file_load(const struct screen_dump *dump, struct bytes *ret_png)
{
    struct stat info;

    if (fstat(dump->reader, &info) != 0) {
        return STATUS_IO;
    }
    if ((uint64_t)info.st_size > dump->size_max) {
        return STATUS_TOO_LARGE;
    }
    TRY(bytes_new((size_t)info.st_size, ret_png));
    return pread(dump->reader, ret_png->data, ret_png->size, 0) == info.st_size ? STATUS_OK
                                                                                : STATUS_IO;
}

static void on_written(void *argument, enum status status, const char *error)
{
    struct screen_dump *dump = argument;
    OWN(bytes) struct bytes png = {0};

    dump->script = NULL;
    if (status == STATUS_OK) {
        dump->is_handed_over = true;
        status = file_load(dump, &png);
        error = status_text(status);
    }
    file_empty(dump);
    dump->on_done(dump->argument, status == STATUS_OK ? bytes_view(&png) : (struct view){0},
                  status == STATUS_OK ? NULL : error);
    if (png.size > 0) {
        secret_wipe(png.data, png.size);
    }
}

void screen_dump_start(struct screen_dump *dump)
{
    struct qmp_arguments *arguments;

    if (dump->script) {
        return;
    }
    dump->script = qmp_script_new(QMP_NO_TIMEOUT);
    /* One file serves all dumps, because QEMU 7.2 closes a removed one only while the guest runs.
     */
    if (!dump->is_handed_over) {
        qmp_script_remove_fds(dump->script, FD_SET);
        qmp_script_add_fd(dump->script, dump->writer, FD_SET, 0);
    }
    arguments = qmp_arguments_of("format", "png");
    qmp_arguments_format(arguments, "filename", "/dev/fdset/%d", FD_SET);
    qmp_script_add(dump->script, "screendump", arguments);
    qmp_script_run(dump->script, dump->qmp, on_written, dump);
}

enum status screen_dump_new(struct qmp *qmp, size_t size_max, screen_dump_on_done on_done,
                            void *argument, struct screen_dump **ret_dump)
{
    OWN(fd) int reader = memfd_create("screen", MFD_CLOEXEC);
    /* QEMU takes a descriptor from a set only if it has exactly the mode that QEMU asks for. */
    OWN(fd) int writer = reader >= 0 ? fd_reopen(reader, O_WRONLY) : -1;
    struct screen_dump *dump;

    /* Nobody else has to open it by a path in /proc. */
    if (writer < 0 || fchmod(writer, 0) != 0) {
        return STATUS_IO;
    }
    dump = malloc(sizeof *dump);
    if (!dump) {
        return STATUS_NO_MEMORY;
    }
    *dump = (struct screen_dump){
        qmp, size_max, on_done, argument, .writer = fd_take(&writer), .reader = fd_take(&reader)};
    *ret_dump = dump;
    return STATUS_OK;
}

void screen_dump_free(struct screen_dump *dump)
{
    if (dump) {
        qmp_script_cancel(dump->script);
        file_empty(dump);
        fd_close(&dump->writer);
        fd_close(&dump->reader);
        free(dump);
    }
}
