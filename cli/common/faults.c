#include "cli/common/faults.h"

#include <stdlib.h>

void faults_cleanup(struct faults *faults)
{
    if (faults->checkup.output) {
        (void)fclose(faults->checkup.output);
    }
    free(faults->lines);
}

enum exit_code faults_begin(const struct cli *cli, struct faults *faults)
{
    faults->checkup.output = open_memstream(&faults->lines, &faults->size);
    return faults->checkup.output ? EXIT_DONE
                                  : report_status(cli, "examine this host", STATUS_NO_MEMORY);
}

bool faults_are_printed(const struct cli *cli)
{
    return cli->format == FORMAT_TABLE || cli->format == FORMAT_WIDE;
}

enum exit_code faults_end(const struct cli *cli, struct faults *faults, struct value *list)
{
    struct checkup_fault fault;
    struct view lines;

    if (fflush(faults->checkup.output) != 0 || ferror(faults->checkup.output)) {
        return report_status(cli, "examine this host", STATUS_NO_MEMORY);
    }
    lines = view_string(faults->lines);
    while (checkup_fault_parse(checkup_split(&lines, '\n'), &fault)) {
        const char *severity = fault.is_error ? "error" : "warning";
        struct value *object = value_object();

        value_set_string(object, "code", fault.code.text);
        value_set_string(object, "severity", severity);
        value_set_string(object, "text", fault.text.text);
        value_set_string(object, "fix", fault.fix.text);
        value_add(list, object);
        if (faults_are_printed(cli)) {
            (void)printf("%s: %s [%s]\n  fix: %s\n%s", severity, fault.text.text, fault.code.text,
                         fault.fix.text, lines.size > 0 ? "\n" : "");
        }
    }
    return EXIT_DONE;
}
