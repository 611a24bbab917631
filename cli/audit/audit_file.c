#include "cli/audit/audit_file.h"

#include "lib/base/descriptor.h"
#include "lib/base/fields.h"
#include "lib/client/base/files.h"
#include "lib/protocol/audit/audit_slice.h"

#include <stdlib.h>

static const char magic[] = "tccp-audit-1\n";

void audit_file_close(struct audit_file *file)
{
    if (file->stream) {
        (void)fclose(TAKE(file->stream));
    }
    if (file->temporary[0]) {
        (void)unlink(file->temporary);
    }
}

static enum exit_code report_altered(const struct audit_file *file, const char *detail)
{
    const struct refusal refusal = refusal_make(REFUSAL_AUDIT_ALTERED, "%s", detail);

    if (file->damage && !ferror(file->stream)) {
        *file->damage = refusal;
        return EXIT_DONE;
    }
    return ferror(file->stream)
               ? report_errno(file->cli, "read", file->path)
               : report_about(file->cli, "verify", file->path, STATUS_REFUSED, &refusal);
}

enum exit_code audit_file_open(struct audit_file *file, const struct cli *cli, const char *path)
{
    char found[sizeof magic] = "";

    *file = (struct audit_file){.cli = cli, .path = path};
    file->stream = fopen(strcmp(path, "-") == 0 ? "/dev/stdin" : path, "rbe");
    if (!file->stream) {
        return report_errno(cli, "read", path);
    }
    if (fread(found, strlen(magic), 1, file->stream) != 1 || strcmp(found, magic) != 0) {
        return report_altered(file, found[strlen(magic) - 1] == '\r'
                                        ? "its line endings were converted; copy it as binary"
                                        : "it does not begin like an export of the audit log");
    }
    return EXIT_DONE;
}

enum exit_code audit_file_read(struct audit_file *file, struct bytes *ret_record)
{
    uint8_t prefix[sizeof(uint32_t)] = {0};
    struct reader reader = reader_of(VIEW_OF_ARRAY(prefix));
    uint32_t size;

    *ret_record = (struct bytes){0};
    if (fread(prefix, sizeof prefix, 1, file->stream) != 1) {
        return report_altered(file, "the file ends too early");
    }
    size = reader_u32(&reader);
    if (size == 0) {
        return fgetc(file->stream) == EOF ? EXIT_DONE
                                          : report_altered(file, "there are bytes after its end");
    }
    if (size > AUDIT_SLICE_SIZE_MAX) {
        return report_altered(file, "a record is too long");
    }
    CLI_TRY(cli_check(file->cli, "read the export", bytes_new(size, ret_record)));
    if (fread(ret_record->data, size, 1, file->stream) != 1) {
        bytes_free(ret_record);
        return report_altered(file, "the file ends too early");
    }
    return EXIT_DONE;
}

enum exit_code audit_file_create(struct audit_file *file, const struct cli *cli, const char *path)
{
    OWN(fd) int fd = -1;

    *file = (struct audit_file){.cli = cli, .path = path};
    if (file_exists(path)) {
        return report(cli, EXIT_FAILED, "name another file; an earlier export may be evidence",
                      "cannot write %s: it already exists", path);
    }
    (void)snprintf(file->temporary, sizeof file->temporary, "%s.partial-XXXXXX", path);
    fd = mkostemp(file->temporary, O_CLOEXEC);
    if (fd < 0) {
        file->temporary[0] = '\0';
        return report_errno(cli, "write", path);
    }
    file->stream = fdopen(fd_take(&fd), "wb");
    return file->stream && fputs(magic, file->stream) != EOF ? EXIT_DONE
                                                             : report_errno(cli, "write", path);
}

enum exit_code audit_file_write(struct audit_file *file, struct view record)
{
    uint8_t prefix[sizeof(uint32_t)];

    (void)big_endian_put(prefix, sizeof prefix, record.size);
    if (fwrite(prefix, sizeof prefix, 1, file->stream) != 1 ||
        (record.size > 0 && fwrite(record.data, record.size, 1, file->stream) != 1)) {
        return report_errno(file->cli, "write", file->path);
    }
    return EXIT_DONE;
}

enum exit_code audit_file_finish(struct audit_file *file)
{
    OWN(fd) int parent = -1;
    char directory[PATH_MAX];

    CLI_TRY(audit_file_write(file, (struct view){0}));
    path_beside(file->path, ".", sizeof directory, directory);
    parent = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    /* Some file systems have no hard links, and others cannot rename without replacing. */
    if (parent < 0 || fflush(file->stream) != 0 || fsync(fileno(file->stream)) != 0 ||
        (link(file->temporary, file->path) != 0 &&
         renameat2(AT_FDCWD, file->temporary, AT_FDCWD, file->path, RENAME_NOREPLACE) != 0) ||
        fsync(parent) != 0) {
        return report_errno(file->cli, "write", file->path);
    }
    return EXIT_DONE;
}
