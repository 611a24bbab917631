#include "lib/policy/policy_lint.h"

#include "lib/attest/host_profile.h"
#include "lib/base/text.h"
#include "lib/policy/node_files.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

const char *lint_name(enum lint_code code)
{
    static const char *const names[LINT_CODE_COUNT] = {
#define X(code, name) [LINT_##code] = name,
        LINT_LIST(X)
#undef X
    };

    return names[code];
}

enum { PATH_SHOWN_SIZE = 164 };

struct linter {
    const struct reference_set *set;
    lint_visitor visit;
    void *context;
    size_t count;
};

PRINTF_LIKE(3, 4)
static void found(struct linter *linter, enum lint_code code, const char *format, ...)
{
    char text[LINT_TEXT_SIZE];
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    linter->visit(linter->context, code, text);
    linter->count++;
}

static void lint_empty(struct linter *linter, const struct reference_set *set)
{
    if (reference_set_mask(set) == 0) {
        found(linter, LINT_ACCEPTS_NOTHING,
              "It asks for nothing: a set that judges no PCR is never accepted.");
    }
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        if ((set->pcrs.listed >> pcr & 1) && set->pcrs.allowed[pcr].count == 0) {
            found(linter, LINT_ACCEPTS_NOTHING, "PCR %u is listed without a value: no host fits.",
                  pcr);
        }
    }
    for (size_t i = 0; i < set->events.step_count; i++) {
        const struct event_step *step = &set->events.steps[i];

        if (step->digest_count == 0 && !step->optional) {
            found(linter, LINT_ACCEPTS_NOTHING, "PCR %u, %s has no digest: no boot fits.",
                  step->pcr, step->name);
        }
    }
    if (set->has_files && set->files.files.count == 0 && set->files.signer_count == 0 &&
        set->files.exceptions[IMA_EXCEPTION_FILE].count == 0) {
        found(linter, LINT_ACCEPTS_NOTHING,
              "Files are judged, and neither a file nor a signer is listed: no host fits.");
    }
}

static void lint_secure_boot(struct linter *linter, const struct reference_set *set)
{
    static const char *const names[] = {"PK", "KEK", "db", "what images were verified with"};

    if (!set->has_secure_boot) {
        found(linter, LINT_NO_SECURE_BOOT,
              "Secure Boot is not required: whoever reaches the machine can start anything that "
              "measures as expected.");
        return;
    }
    for (unsigned pin = 0; pin < ARRAY_SIZE(names); pin++) {
        if (set->secure_boot.pins[pin].count == 0) {
            found(linter, LINT_SECURE_BOOT_UNPINNED, "No digest is listed for %s: no boot fits.",
                  names[pin]);
        }
    }
    if (set->secure_boot.dbx_required.count == 0) {
        found(linter, LINT_NO_DBX,
              "dbx need not revoke anything: boot loaders with known holes may be started.");
    }
}

/* What each of the PCRs of the firmware profile stands for (section 2.3.4), and those of
 * systemd-stub. */
static void lint_pcrs(struct linter *linter, const struct reference_set *set)
{
    static const struct {
        unsigned pcr;
        const char *what;
    } wanted[] = {
        {0, "the firmware"},
        {2, "option ROMs"},
        {4, "boot loader and kernel"},
        {7, "the Secure Boot state"},
    };
    uint32_t mask = pcr_policy_mask(&set->pcrs) | reference_set_judged_pcrs(set);

    for (size_t i = 0; i < ARRAY_SIZE(wanted); i++) {
        if (!(mask >> wanted[i].pcr & 1)) {
            found(linter, LINT_PCR_NOT_COVERED, "PCR %u (%s) is not judged.", wanted[i].pcr,
                  wanted[i].what);
        }
    }
    /* Command line and initrd are in one or the other, by the boot loader. */
    if (!(mask & (1u << 8 | 1u << 9 | 1u << 11 | 1u << 12))) {
        found(linter, LINT_PCR_NOT_COVERED,
              "None of PCRs 8, 9, 11 and 12 (command line, initrd) is judged.");
    }
}

/* Whether programs, libraries or modules may lie there. */
static bool holds_executables(struct view path)
{
    static const char *const folders[] = {"/usr/bin/",     "/usr/sbin/", "/usr/lib",  "/usr/local/",
                                          "/usr/libexec/", "/bin/",      "/sbin/",    "/lib",
                                          "/opt/",         "/boot/",     "/home/",    "/root/",
                                          "/tmp/",         "/var/tmp/",  "/dev/shm/", "/run/user/"};

    for (size_t i = 0; i < ARRAY_SIZE(folders); i++) {
        struct view folder = view_string(folders[i]);

        /* It lies in the folder, or is one that holds the folder. */
        if (view_begins_with(path, folders[i]) ||
            (path.data[path.size - 1] == '/' && folder.size >= path.size &&
             memcmp(folder.data, path.data, path.size) == 0)) {
            return true;
        }
    }
    return false;
}

static void lint_files(struct linter *linter, const struct reference_set *set)
{
    /* A set may come from anybody, and what is found is shown on terminals. */
    char shown[PATH_SHOWN_SIZE];
    const struct ima_exceptions *files = &set->files.exceptions[IMA_EXCEPTION_FILE];
    const struct ima_exceptions *violations = &set->files.exceptions[IMA_EXCEPTION_VIOLATION];

    if (!set->has_files) {
        found(linter, LINT_NO_FILES,
              "Files are not judged: anything may run once the machine has booted.");
        return;
    }
    /* No evidence shows it, so it is said of every set but those of our own image. */
    if (host_profile_holds(set)) {
        return;
    }
    found(linter, LINT_IMA_RULES,
          "Files are judged as far as IMA measures them, and root can end that, unless the "
          "measured initrd loads IMA's rules itself.");
    for (size_t i = 0; i < files->count; i++) {
        struct view path = bytes_view(&files->paths[i]);
        bool executables = holds_executables(path);

        path_show(path, shown, sizeof shown);
        found(linter, executables ? LINT_EXCEPTED_EXECUTABLES : LINT_EXCEPTED_FILES,
              executables ? "Programs may have any content: %s" : "Files may have any content: %s",
              shown);
    }
    for (size_t i = 0; i < violations->count; i++) {
        path_show(bytes_view(&violations->paths[i]), shown, sizeof shown);
        /* Of any file, programs too: no quote covers the path of a violation. */
        found(linter, LINT_EXCEPTED_VIOLATIONS,
              "Files may be written while they are measured, and only the host's word says that "
              "they are these: %s",
              shown);
    }
}

static bool allows(const struct reference_set *set, struct view path, const struct digest *digest)
{
    enum { ENTRY_NUMBER = 2 }; /* any but the first, which is no file */
    const struct ima_entry entry = {.path = path, .file_digest = digest_view(digest)};
    struct refusal refusal;

    return ima_policy_check(&set->files, ENTRY_NUMBER, &entry, &refusal) == STATUS_OK;
}

/* With some content, or with any because the path is excepted. */
static bool allows_path(void *context, const char *path)
{
    const struct reference_set *set = ((const struct linter *)context)->set;
    const struct digest any = {{0}};

    return file_set_find(&set->files.files, view_string(path), &any, NULL) != FILE_UNKNOWN ||
           allows(set, view_string(path), &any);
}

static void node_file_found(void *context, const char *text)
{
    struct linter *linter = context;

    found(linter, LINT_NODE_FILE_MISSING, "%s%s", text,
          linter->set->files.signer_count > 0 ? " Ignore this if it is signed." : "");
}

void reference_set_lint_software(const struct reference_set *set, const struct policy *software,
                                 lint_visitor visit, void *context)
{
    struct linter linter = {.set = set, .visit = visit, .context = context};
    char shown[PATH_SHOWN_SIZE], text[LINT_TEXT_SIZE];

    for (size_t i = 0; set->has_files && i < software->file_count; i++) {
        const struct policy_file *file = &software->files[i];

        if (!allows(set, bytes_view(&file->path), &file->digest)) {
            path_show(bytes_view(&file->path), shown, sizeof shown);
            (void)snprintf(text, sizeof text,
                           "The node's %s is not listed. Its use would quarantine the node.",
                           shown);
            node_file_found(&linter, text);
        }
    }
}

size_t reference_set_lint(const struct reference_set *set, lint_visitor visit, void *context)
{
    struct linter linter = {.set = set, .visit = visit, .context = context};
    struct refusal refusal;

    lint_empty(&linter, set);
    if (set->has_events && event_sequence_check_roles(&set->events, &refusal) != STATUS_OK) {
        found(&linter, LINT_ROLE_MISSING, "No boot fits: %s.", refusal.detail);
    }
    if (!digest_is_zero(&set->host_profile) && host_profile_check(set, &refusal) != STATUS_OK) {
        found(&linter, LINT_HOST_PROFILE_OPEN, "No node gets the host profile: %s.",
              refusal.detail);
    }
    if (set->has_files) {
        (void)node_files_check(&(struct node_file_check){&linter, allows_path, node_file_found});
    }
    if (set->events.has_no_initrd) {
        found(&linter, LINT_NO_INITRD,
              "Hosts boot without an initrd: no event covers the first program, nor an initrd that "
              "is loaded without being measured.");
    }
    lint_secure_boot(&linter, set);
    lint_pcrs(&linter, set);
    lint_files(&linter, set);
    if (set->firmware_count == 0) {
        found(&linter, LINT_ANY_FIRMWARE, "The TPM's firmware may be of any version.");
    }
    return linter.count;
}
