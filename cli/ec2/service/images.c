#include "cli/ec2/service/images.h"

#include "lib/client/base/files.h"

#include <dirent.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <sys/stat.h>

#define SUFFIX ".vm"

/* libconfuse keeps the state of its scanner in globals. */
static pthread_mutex_t parser_lock = PTHREAD_MUTEX_INITIALIZER;

static enum exit_code template_load(const struct cli *cli, const char *directory, const char *name,
                                    struct vm_file *file)
{
    OWN(bytes) struct bytes text = {0};
    char path[IMAGE_PATH_SIZE], error[CONFIG_ERROR_SIZE];
    struct cli named = *cli;
    enum status status;

    CLI_TRY(path_in(&cli->client, directory, name, path));
    CLI_TRY(file_load(&cli->client, path, VM_FILE_SIZE_MAX, &text));
    pthread_mutex_lock(&parser_lock);
    status = vm_template_parse(path, bytes_view(&text), file, error);
    if (status == STATUS_OK) {
        named.client.subject = path;
        /* A policy file goes through the same parser. */
        status = vm_file_resolve(&named, file) == EXIT_DONE ? STATUS_OK : STATUS_REFUSED;
    } else {
        (void)report_usage(cli, "%s", error);
    }
    pthread_mutex_unlock(&parser_lock);
    if (status == STATUS_OK && file->input.request.spec.settings.network_count > 1) {
        return report_usage(cli, "%s: network: an instance has only one NIC", path);
    }
    return status == STATUS_OK ? EXIT_DONE : EXIT_USAGE;
}

static struct ec2_image image_describe(const char *file_name, const struct vm_file *file)
{
    const struct image_folder *folder = &file->source.image;
    struct ec2_image image = {.disk_size = file->input.request.spec.disk_size
                                               ?: image_folder_disk_size(folder)};
    char manifest[IMAGE_PATH_SIZE + sizeof IMAGE_MANIFEST_FILE];
    struct stat status;

    (void)snprintf(image.name, sizeof image.name, "%.*s", (int)(strlen(file_name) - strlen(SUFFIX)),
                   file_name);
    image.id =
        ec2_id_make("ami-", sha256_two(digest_view(&folder->image), view_string(image.name)));
    (void)snprintf(manifest, sizeof manifest, "%s/" IMAGE_MANIFEST_FILE, folder->path);
    image.sealed_at_s = stat(manifest, &status) == 0 ? (uint64_t)status.st_mtime : 0;
    return image;
}

static void directory_cleanup(DIR **directory)
{
    if (*directory) {
        (void)closedir(*directory);
    }
}

static bool is_image_id(const char *name)
{
    return ec2_kind_of_id(name) == ec2_kind_names(EC2_IMAGE);
}

static const char *file_name_next(DIR *directory, bool includes_backups)
{
    for (const struct dirent *entry; (entry = readdir(directory));) {
        if (includes_backups && is_image_id(entry->d_name)) {
            return entry->d_name;
        }
        if (entry->d_name[0] != '.' && strcasecmp(strrchr(entry->d_name, '.') ?: "", SUFFIX) == 0) {
            return entry->d_name;
        }
    }
    return NULL;
}

static int image_compare(const void *one, const void *other)
{
    return strcmp(((const struct ec2_image *)one)->id.text,
                  ((const struct ec2_image *)other)->id.text);
}

enum exit_code ec2_images_list(const struct cli *cli, const char *directory,
                               struct ec2_images *ret_images)
{
    OWN(directory) DIR *entries = opendir(directory);

    if (!entries) {
        return report_errno(cli, "read the directory", directory);
    }
    ret_images->count = 0;
    for (const char *name; (name = file_name_next(entries, true));) {
        OWN(vm_file) struct vm_file file = {.name = ""};

        if (ret_images->count == EC2_IMAGE_COUNT_MAX) {
            return report_usage(cli, "%s has more than %d images", directory, EC2_IMAGE_COUNT_MAX);
        }
        if (is_image_id(name)) {
            ret_images->items[ret_images->count++] =
                (struct ec2_image){.id = ec2_id_derive("ami-", name), .is_backup = true};
            continue;
        }
        CLI_TRY(template_load(cli, directory, name, &file));
        ret_images->items[ret_images->count++] = image_describe(name, &file);
    }
    qsort(ret_images->items, ret_images->count, sizeof *ret_images->items, image_compare);
    return EXIT_DONE;
}

/* A backup's settings hold no SSH keys or user data, and a launch replaces its firewall. */
static enum exit_code backup_load(const struct cli *cli, const char *path, struct vm_file *file)
{
    struct vm_spec *spec = &file->source.spec;

    file->image = strdup(path);
    ASSERT(file->image);
    file->source.is_backup = true;
    CLI_TRY(launch_source_open(&cli->client, path, &file->source));
    (void)snprintf(spec->settings.name, sizeof spec->settings.name, "unnamed");
    CLI_TRY(launch_input_read(&(struct spec_text){.cli = cli}, &file->source, &file->input));
    /* The defaults for another kind of disk could be more lenient. */
    file->input.request.fence_gaps = (struct fence_gaps){0};
    file->input.request.is_declared = true;
    return EXIT_DONE;
}

enum exit_code ec2_image_open(const struct cli *cli, const char *directory, const char *id,
                              struct vm_file *file)
{
    OWN(directory) DIR *entries = opendir(directory);
    enum exit_code result = EXIT_DONE;
    char path[IMAGE_PATH_SIZE];

    if (!entries) {
        return report_errno(cli, "read the directory", directory);
    }
    if (is_image_id(id)) {
        CLI_TRY(path_in(&cli->client, directory, id, path));
        if (file_exists(path)) {
            return backup_load(cli, path, file);
        }
    }
    /* Another file's mistake is reported only if that file may be the one that is meant. */
    for (const char *name; (name = file_name_next(entries, false));) {
        const enum exit_code loaded = template_load(cli, directory, name, file);

        if (loaded == EXIT_DONE && strcmp(image_describe(name, file).id.text, id) == 0) {
            return EXIT_DONE;
        }
        result = loaded ?: result;
        vm_file_free(file);
        memset(file, 0, sizeof *file);
    }
    return result
               ?: report(cli, EXIT_NOT_FOUND,
                         phrase_of("if DescribeImages lists it as available, copy the directory "
                                   "%.100s there from the machine that has made it",
                                   id)
                             .text,
                         "no file in %s has the image id '%.100s'", directory, id);
}
