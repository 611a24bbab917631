#include "cli/cluster/backup_expiry.h"

#include "cli/audit/audit_cursor.h"
#include "cli/common/output.h"
#include "cli/perimeter/cluster_backup.h"

#include "lib/transport/timer.h"

#include <dirent.h>
#include <fnmatch.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

enum { DAY_S = 86400, KEEP_DAYS_DEFAULT = 7, KEEP_DAYS_MAX = 100000 };

const struct option_spec backup_expiry_options[] = {
    {"keep-days", 0, "N", "keep the generations of this many days (default: 7)"},
    OPTIONS_END,
};

struct series {
    const char *pattern;
    bool keeps_one_a_day;
    enum exit_code (*compare)(const struct cli *cli, const char *newer, const char *older,
                              bool *ret_supersedes);
};

struct generation {
    char path[PATH_MAX];
    time_t written_s;
};

struct expiry {
    const struct cli *cli;
    struct dirent **names; /* In ascending order. */
    int count;
    time_t keep_from_s;
    struct value *rows;
    enum exit_code failure;
};

static enum exit_code backups_compare(const struct cli *cli, const char *newer, const char *older,
                                      bool *ret_supersedes)
{
    OWN(loaded_backup) struct loaded_backup kept = {0}, candidate = {0};

    CLI_TRY(cluster_backup_load(cli, older, NULL, &candidate));
    CLI_TRY(cluster_backup_load(cli, newer, NULL, &kept));
    *ret_supersedes = cluster_backup_supersedes(&kept.verified, &candidate.verified);
    return EXIT_DONE;
}

static enum exit_code exports_compare(const struct cli *cli, const char *newer, const char *older,
                                      bool *ret_supersedes)
{
    OWN(audit_cursor) struct audit_cursor kept = {.index = 0}, candidate = {.index = 0};

    CLI_TRY(audit_cursor_open_file(&candidate, cli, older));
    CLI_TRY(audit_cursor_open_file(&kept, cli, newer));
    *ret_supersedes = kept.verifier.head.era == candidate.verifier.head.era;
    while (*ret_supersedes && candidate.index != UINT64_MAX) {
        CLI_TRY(audit_cursor_seek(&kept, candidate.index));
        *ret_supersedes = view_equal(kept.entry, candidate.entry);
        CLI_TRY(audit_cursor_seek(&candidate, candidate.index + 1));
    }
    return *ret_supersedes ? audit_cursor_seek(&kept, UINT64_MAX) : EXIT_DONE;
}

/* Returns whether the candidate was deleted. One damaged file must not let the others pile up, so a
 * failure is only noted. */
static bool candidate_expire(struct expiry *expiry, const struct series *series, const char *newer,
                             const char *candidate)
{
    bool supersedes = false;
    enum exit_code result = series->compare(expiry->cli, newer, candidate, &supersedes);
    struct value *row;

    if (result == EXIT_DONE && supersedes && unlink(candidate) != 0) {
        result = report_errno(expiry->cli, "delete", candidate);
    }
    if (result != EXIT_DONE) {
        expiry->failure = result;
        return false;
    }
    row = value_object();
    value_set_string(row, "file", candidate);
    value_set_bool(row, "deleted", supersedes);
    value_set_string(row, "reason", supersedes ? "superseded" : "may hold what later files lack");
    value_add(expiry->rows, row);
    return supersedes;
}

static void series_expire(struct expiry *expiry, const struct series *series)
{
    struct generation kept = {.path = ""}, next;

    for (int i = expiry->count - 1; i >= 0; i--) {
        const char *name = expiry->names[i]->d_name;
        struct stat info;
        bool is_due;

        if (fnmatch(series->pattern, name, 0) != 0 ||
            snprintf(next.path, PATH_MAX, "%s/%s", argument_at(expiry->cli, 0), name) >= PATH_MAX ||
            lstat(next.path, &info) != 0 || !S_ISREG(info.st_mode)) {
            continue;
        }
        next.written_s = info.st_mtime;
        is_due = next.written_s < expiry->keep_from_s ||
                 (series->keeps_one_a_day && next.written_s / DAY_S == kept.written_s / DAY_S);
        if (!kept.path[0] || !is_due || !candidate_expire(expiry, series, kept.path, next.path)) {
            kept = next;
        }
    }
}

enum exit_code backup_expiry_run(struct cli *cli)
{
    static const struct column columns[] = {
        {"FILE", "file", 0},
        {"DELETED", "deleted", 0},
        {"REASON", "reason", 0},
        {NULL, NULL, 0},
    };
    OWN(value) struct value *rows = value_list();
    struct expiry expiry = {.cli = cli, .rows = rows};
    unsigned days = KEEP_DAYS_DEFAULT;

    CLI_TRY(option_count(cli, "keep-days", KEEP_DAYS_MAX, &days));
    expiry.keep_from_s = (time_t)time_wall_s() - (time_t)days * DAY_S;
    expiry.count = scandir(argument_at(cli, 0), &expiry.names, NULL, alphasort);
    if (expiry.count < 0) {
        return report_errno(cli, "read", argument_at(cli, 0));
    }
    series_expire(&expiry, &(struct series){"coordinator-*Z.backup", false, backups_compare});
    series_expire(&expiry, &(struct series){"coordinator-*Z.audit", true, exports_compare});
    while (expiry.count > 0) {
        free(expiry.names[--expiry.count]);
    }
    free(expiry.names);
    CLI_TRY(output_list(cli, rows, columns));
    return expiry.failure;
}
