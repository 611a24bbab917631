#include "cli/host/update_marks.h"

#include "lib/client/base/files.h"

#include <glob.h>
#include <unistd.h>

static struct mark_path mark_of(const struct digest *perimeter_id, const char *name,
                                const char *kind)
{
    struct mark_path path;
    char file[NAME_MAX];

    (void)snprintf(file, sizeof file, "updates/%s.%.63s.%s",
                   hex_short(digest_view(perimeter_id)).text, name, kind);
    return path_of_state(file, sizeof path.text, path.text) ? path : (struct mark_path){""};
}

struct mark_path update_mark_path(const struct update_job *job, const char *kind)
{
    return mark_of(&job->manifest->perimeter_id, job->name, kind);
}

bool update_is_unfinished(const struct digest *perimeter_id, const char *name)
{
    glob_t found = {0};
    const bool exists = glob(mark_of(perimeter_id, name, MARK_BEGUN).text, 0, NULL, &found) == 0;

    globfree(&found);
    return exists;
}

enum exit_code update_mark_write(const struct update_job *job, const char *kind,
                                 struct view content)
{
    const struct mark_path path = update_mark_path(job, kind);

    if (!*path.text) {
        return report(job->cli, EXIT_FAILED, "set HOME",
                      "there is no directory for the update's progress");
    }
    folders_make(path.text);
    return file_store(&job->cli->client, path.text, 0600, content);
}

enum exit_code update_hold_begin(struct update_job *job, const struct update_role *role)
{
    bool is_held = false;

    CLI_TRY(update_mark_write(job, MARK_BEGUN, view_string("\n")));
    CLI_TRY(role->is_held(job, &is_held));
    if (is_held) {
        return EXIT_DONE;
    }
    CLI_TRY(update_mark_write(job, MARK_HELD, view_string("\n")));
    return role->hold(job, true);
}

enum exit_code update_hold_end(struct update_job *job, const struct update_role *role)
{
    const struct mark_path held = update_mark_path(job, MARK_HELD);

    if (file_exists(held.text)) {
        CLI_TRY(role->hold(job, false));
        (void)unlink(held.text);
    }
    (void)unlink(update_mark_path(job, MARK_SERVICE).text);
    (void)unlink(update_mark_path(job, MARK_KVM).text);
    (void)unlink(update_mark_path(job, MARK_BEGUN).text);
    return EXIT_DONE;
}
