#include "nodeagent/software_list.h"

#include "nodeagent/launcher/settings.h"

#include "lib/daemon/file.h"
#include "lib/policy/elf_links.h"
#include "lib/policy/node_files.h"

#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <sys/fsuid.h>
#include <sys/utsname.h>
#include <unistd.h>

enum { NOBODY = 65534 };

#define LAUNCHER_CONFIG_PATH "/etc/tccp/launcher.conf"
#define LOADER_CONFIG_PATH "/etc/ld.so.conf"
#define QEMU_PATH "/usr/bin/qemu-system-x86_64"
/* The loader's own directories, and the usual ones in case its configuration cannot be read. */
#define LIBRARY_DIRECTORIES                                                                        \
    "/usr/local/lib/x86_64-linux-gnu:/usr/local/lib:/lib/x86_64-linux-gnu:"                        \
    "/usr/lib/x86_64-linux-gnu:/lib64:/usr/lib64:/lib:/usr/lib"

/* The kernel loads these when tccp-port first needs them; see tccp-port(8). */
static const char *const kernel_modules[] = {
    "tun",     "bridge",         "nf_tables",    "ifb",
    "sch_tbf", "nft_fwd_netdev", "crc32c-intel", "crc32c_generic",
};

/* The real paths of the files that were found, each once. */
struct found {
    size_t count;
    char **paths;
    bool is_out_of_memory;
};

static void found_free(struct found *found)
{
    for (size_t i = 0; i < found->count; i++) {
        free(found->paths[i]);
    }
    free(found->paths);
}
DEFINE_OWN_VALUE(found, found_free)

/* Returns whether there is a file at that path. */
PRINTF_LIKE(2, 3) static bool found_add(struct found *found, const char *format, ...)
{
    char path[PATH_MAX], real[PATH_MAX], **paths;
    va_list arguments;
    int length;

    va_start(arguments, format);
    length = vsnprintf(path, sizeof path, format, arguments);
    va_end(arguments);
    if (length >= (int)sizeof path || !realpath(path, real)) {
        return false;
    }
    for (size_t i = 0; i < found->count; i++) {
        if (strcmp(found->paths[i], real) == 0) {
            return true;
        }
    }
    paths = reallocarray(found->paths, found->count + 1, sizeof *paths);
    if (paths) {
        found->paths = paths;
        paths[found->count] = strdup(real);
    }
    if (paths && paths[found->count]) {
        found->count++;
    } else {
        found->is_out_of_memory = true;
    }
    return true;
}

static void matches_add(struct found *found, const char *directory, const char *pattern)
{
    char path[PATH_MAX];
    glob_t matches = {0};

    (void)snprintf(path, sizeof path, "%s/%s", directory, pattern);
    if (glob(path, 0, NULL, &matches) == 0) {
        for (size_t i = 0; i < matches.gl_pathc; i++) {
            (void)found_add(found, "%s", matches.gl_pathv[i]);
        }
    }
    globfree(&matches);
}

/* --- what is opened by name --- */

static void node_files_add(struct found *found, const char *programs, const char *qemu)
{
    char copy[PATH_MAX];
    const char *prefix;

    (void)snprintf(copy, sizeof copy, "%s", qemu);
    prefix = dirname(dirname(copy));
    (void)found_add(found, "%s", qemu);
    for (size_t i = 0; i < node_file_count; i++) {
        const struct node_file *file = &node_files[i];

        if (file->kind == NODE_FILE_PROGRAM || file->kind == NODE_FILE_OPTION) {
            (void)found_add(found, "%s/%s", programs, file->name);
        } else if (file->kind == NODE_FILE_SWTPM) {
            (void)found_add(found, GUEST_TPM_PROGRAM);
        } else if (file->kind != NODE_FILE_QEMU) {
            for (const char *const *at = node_file_directories(file->kind); *at; at++) {
                (void)found_add(found, "%s/%s/%s", prefix, *at, file->name);
            }
        }
    }
}

static void programs_add(struct found *found, const struct software_places *places, FILE *warnings)
{
    static const char *const helpers[] = {"port-helper", "disk-helper", "monitor-helper"};
    OWN(launcher_config) struct launcher_config config = {0};
    char error[CONFIG_ERROR_SIZE] = "";

    if (access(places->launcher_config, F_OK) == 0 &&
        launcher_config_read(places->launcher_config, &config, error) != STATUS_OK) {
        (void)fprintf(
            warnings,
            "nodeagent: the programs that the launcher's configuration names are not listed: %s\n",
            error);
    }
    node_files_add(found, places->programs, config.file ? config.launcher.guests.qemu : QEMU_PATH);
    for (size_t i = 0; config.file && i < ARRAY_SIZE(helpers); i++) {
        if (config_has(config.file, helpers[i])) {
            (void)found_add(found, "%s", config_string(config.file, helpers[i]));
        }
    }
    /* The C library loads these to resolve the host name of an image's location. */
    matches_add(found, "/usr/lib/x86_64-linux-gnu", "libnss_*.so.2");
    matches_add(found, "/usr/lib64", "libnss_*.so.2");
}

static bool is_wanted_module(const char *path)
{
    const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;

    for (size_t i = 0; i < ARRAY_SIZE(kernel_modules); i++) {
        const size_t length = strlen(kernel_modules[i]);

        if (strncmp(name, kernel_modules[i], length) == 0 &&
            strncmp(name + length, ".ko", 3) == 0) {
            return true;
        }
    }
    return false;
}

/* A line of modules.dep has a module's path, a colon, and the paths of all modules that it needs.
 */
static void kernel_modules_add(struct found *found, const char *directory)
{
    char path[PATH_MAX], *line = NULL, *rest;
    size_t size = 0;
    FILE *index;

    (void)snprintf(path, sizeof path, "%s/modules.dep", directory);
    index = fopen(path, "re");
    if (!index) {
        return;
    }
    while (getline(&line, &size, index) > 0) {
        const char *module = strtok_r(line, ": \n", &rest);

        if (module && is_wanted_module(module)) {
            for (; module; module = strtok_r(NULL, ": \n", &rest)) {
                (void)found_add(found, "%s/%s", directory, module);
            }
        }
    }
    free(line);
    (void)fclose(index);
    /* The kernel runs modprobe, which reads these indexes as root. */
    (void)found_add(found, "/sbin/modprobe");
    matches_add(found, directory, "modules.*");
}

/* --- libraries --- */

/* A line of the loader's configuration names a directory, or includes further files. */
static void loader_line_add(struct found *directories, struct found *files, const char *file,
                            char *line)
{
    static const char blanks[] = " \t\r\n";
    char copy[PATH_MAX], *rest;
    size_t length;

    line[strcspn(line, "#")] = '\0';
    line += strspn(line, blanks);
    length = strcspn(line, blanks);
    if (view_equal((struct view){(const uint8_t *)line, length}, view_string("include"))) {
        (void)snprintf(copy, sizeof copy, "%s", file);
        const char *parent = dirname(copy);

        for (const char *pattern = strtok_r(line + length, blanks, &rest); pattern;
             pattern = strtok_r(NULL, blanks, &rest)) {
            matches_add(files, pattern[0] == '/' ? "" : parent, pattern);
        }
    } else if (line[0] == '/') {
        length = strlen(line);
        while (strchr(blanks, line[length - 1])) {
            length--;
        }
        (void)found_add(directories, "%.*s", (int)length, line);
    }
}

static void loader_directories_add(struct found *directories, const char *config)
{
    OWN(found) struct found files = {0};
    char *line = NULL;
    size_t size = 0;

    (void)found_add(&files, "%s", config);
    /* The list grows while it is walked. It has each file once, so a cycle of includes ends. */
    for (size_t i = 0; i < files.count; i++) {
        FILE *file = fopen(files.paths[i], "re");

        if (!file) {
            continue;
        }
        while (getline(&line, &size, file) > 0) {
            loader_line_add(directories, &files, files.paths[i], line);
        }
        (void)fclose(file);
    }
    free(line);
    directories->is_out_of_memory |= files.is_out_of_memory;
}

/* Adds every match and not only the first, which does not depend on the loader's order. */
static bool library_search(struct found *found, const char *user, struct view directories,
                           struct view name)
{
    static const char origin[] = "$ORIGIN";
    char list[ELF_NAME_SIZE_MAX + 1] = "", *rest;
    bool is_found = false;

    if (directories.size > 0) {
        memcpy(list, directories.data, directories.size);
    }
    for (char *at = strtok_r(list, ":", &rest); at; at = strtok_r(NULL, ":", &rest)) {
        const bool is_relative = strncmp(at, origin, strlen(origin)) == 0;

        is_found |= found_add(
            found, "%.*s%s/%.*s", is_relative ? (int)(strrchr(user, '/') - user) : 0, user,
            is_relative ? at + strlen(origin) : at, (int)name.size, (const char *)name.data);
    }
    return is_found;
}

static bool system_library_search(struct found *found, const char *user,
                                  const struct found *directories, struct view name)
{
    bool is_found = library_search(found, user, view_string(LIBRARY_DIRECTORIES), name);

    for (size_t i = 0; i < directories->count; i++) {
        is_found |= found_add(found, "%s/%.*s", directories->paths[i], (int)name.size,
                              (const char *)name.data);
    }
    return is_found;
}

static void libraries_add(struct found *found, const char *user, struct view content,
                          const struct found *directories, FILE *warnings)
{
    struct elf_links links;

    if (elf_links_parse(content, &links) != STATUS_OK) {
        return;
    }
    for (size_t i = 0; i < links.needed_count; i++) {
        const struct view name = links.needed[i];
        const bool is_found =
            name.data[0] == '/' ? found_add(found, "%.*s", (int)name.size, (const char *)name.data)
                                : library_search(found, user, links.search_path, name) ||
                                      system_library_search(found, user, directories, name);

        if (!is_found) {
            (void)fprintf(warnings,
                          "nodeagent: %.*s, which %s needs, was not found and is not listed\n",
                          (int)name.size, (const char *)name.data, user);
        }
    }
}

enum status software_list_make(const struct software_places *places, FILE *warnings,
                               struct policy *policy)
{
    OWN(found) struct found found = {0};
    OWN(found) struct found directories = {0};

    loader_directories_add(&directories, places->loader_config);
    programs_add(&found, places, warnings);
    kernel_modules_add(&found, places->kernel_modules);
    policy->judges_files = true;
    /* The list grows by each file's libraries while it is walked. */
    for (size_t i = 0; i < found.count; i++) {
        OWN(bytes) struct bytes content = {0};
        const char *path = found.paths[i];
        struct digest digest;

        if (file_read(path, ELF_FILE_SIZE_MAX, &content) != STATUS_OK) {
            (void)fprintf(warnings,
                          "nodeagent: %s cannot be read and is not listed; run this as root\n",
                          path);
            continue;
        }
        digest = sha256(bytes_view(&content));
        TRY(policy_add_file(policy, view_string(path), &digest));
        libraries_add(&found, path, bytes_view(&content), &directories, warnings);
    }
    return found.is_out_of_memory || directories.is_out_of_memory ? STATUS_NO_MEMORY : STATUS_OK;
}

/* --- this machine --- */

/* IMA's rules match the real and the effective user id. The file system's user id, which they do
 * not look at, keeps root's access to QEMU, which only root may read. */
static enum status list_make_unmeasured(const struct software_places *places, struct policy *policy)
{
    uid_t real, effective, saved;
    enum status status;

    if (getresuid(&real, &effective, &saved) != 0) {
        return STATUS_IO;
    }
    if (effective != 0) {
        return software_list_make(places, stderr, policy);
    }
    if (setresuid(NOBODY, NOBODY, 0) != 0) {
        return STATUS_DENIED;
    }
    (void)setfsuid(0);
    status = software_list_make(places, stderr, policy);
    return setresuid(0, 0, 0) == 0 && setresuid(real, effective, saved) == 0 ? status
                                                                             : STATUS_DENIED;
}

enum status software_list_save(const char *directory)
{
    OWN(policy) struct policy *policy = policy_new();
    OWN(bytes) struct bytes text = {0};
    char own[PATH_MAX], modules[PATH_MAX], path[PATH_MAX];
    struct utsname system;

    if (!policy) {
        return STATUS_NO_MEMORY;
    }
    if (!realpath("/proc/self/exe", own) || uname(&system) != 0) {
        return STATUS_IO;
    }
    (void)snprintf(modules, sizeof modules, "/lib/modules/%s", system.release);
    (void)snprintf(path, sizeof path, "%s/" NODE_SOFTWARE_NAME, directory);
    TRY(policy_set_name(policy, view_string("software")));
    TRY(list_make_unmeasured(
        &(struct software_places){dirname(own), LAUNCHER_CONFIG_PATH, modules, LOADER_CONFIG_PATH},
        policy));
    TRY(policy_text_print(policy, &text));
    return file_replace(path, bytes_view(&text));
}
