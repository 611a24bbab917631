#include "cli/policy/policy_file.h"

#include "lib/client/base/files.h"
#include "lib/policy/node_files.h"
#include "lib/policy/policy_lint.h"

#include <limits.h>
#include <stdio.h>

/* A set begins with its field `format`, which no text does: texts are printable. */
static bool is_text(struct view content)
{
    enum { FORMAT_TAG = 0x08 };

    return content.size == 0 || content.data[0] != FORMAT_TAG;
}

static enum exit_code text_parse(const struct cli *cli, const char *path, struct view text,
                                 struct policy **ret_policy)
{
    struct text_error error;
    enum status status = policy_text_parse(text, ret_policy, &error);

    if (status == STATUS_MALFORMED && error.line) {
        return report(cli, EXIT_FAILED, "", "%s, line %u, column %u: %s", path, error.line,
                      error.column, error.message);
    }
    if (status == STATUS_MALFORMED) {
        return report(cli, EXIT_FAILED, "", "%s: %s", path, error.message);
    }
    return cli_check(cli, "read the policy", status);
}

/* *policy: NULL where the file is a set, of which *bytes are the bytes either way. */
static enum exit_code file_open(const struct cli *cli, const char *path, struct policy **policy,
                                struct bytes *bytes, struct reference_set **ret_set)
{
    struct refusal refusal;
    enum status status;

    CLI_TRY(file_load(&cli->client, path, POLICY_TEXT_SIZE_MAX, bytes));
    if (is_text(bytes_view(bytes))) {
        CLI_TRY(text_parse(cli, path, bytes_view(bytes), policy));
        bytes_free(bytes);
        status = policy_compile(*policy, bytes);
        CLI_TRY(cli_check(cli, "compile the policy", status));
    }
    status = reference_set_open(bytes_view(bytes), ret_set, &refusal);
    return status == STATUS_OK ? EXIT_DONE : report_about(cli, "read", path, status, &refusal);
}

enum exit_code reference_file_open(const struct cli *cli, const char *path,
                                   struct reference_set **ret_set, struct bytes *ret_bytes)
{
    OWN(bytes) struct bytes bytes = {0};
    OWN(policy) struct policy *policy = NULL;

    CLI_TRY(file_open(cli, path, &policy, &bytes, ret_set));
    if (ret_bytes) {
        *ret_bytes = TAKE(bytes);
    }
    return EXIT_DONE;
}

enum exit_code policy_or_set_open(const struct cli *cli, const char *path,
                                  struct policy **ret_policy, struct reference_set **ret_set)
{
    OWN(bytes) struct bytes bytes = {0};
    OWN(policy) struct policy *policy = NULL;

    CLI_TRY(file_open(cli, path, &policy, &bytes, ret_set));
    *ret_policy = TAKE(policy);
    return EXIT_DONE;
}

enum exit_code node_software_open(const struct cli *cli, const char *path,
                                  const struct evidence_folder *evidence,
                                  struct policy **ret_software)
{
    char file[PATH_MAX];

    *ret_software = NULL;
    (void)snprintf(file, sizeof file, "%s/" NODE_SOFTWARE_NAME, path);
    return evidence->software.size > 0
               ? text_parse(cli, file, bytes_view(&evidence->software), ret_software)
               : EXIT_DONE;
}

struct findings {
    const struct cli *cli;
    struct value *list;
};

static void add_finding(void *context, enum lint_code code, const char *text)
{
    const struct findings *findings = context;
    struct value *object = value_object();

    value_set_string(object, "code", lint_name(code));
    value_set_string(object, "text", text);
    value_add(findings->list, object);
    note(findings->cli, "open (%s): %s", lint_name(code), text);
}

struct value *reference_set_findings(const struct cli *cli, const struct reference_set *set,
                                     const struct policy *software)
{
    struct findings findings = {cli, value_list()};

    (void)reference_set_lint(set, add_finding, &findings);
    if (software) {
        reference_set_lint_software(set, software, add_finding, &findings);
    }
    return findings.list;
}
