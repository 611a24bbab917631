#include "cli/policy/predicted_files.h"

#include "cli/policy/file_measurements.h"
#include "cli/policy/library_index.h"
#include "cli/policy/policy_make.h"

#include "lib/predict/uki.h"

#include <stdio.h>
#include <unistd.h>

enum { PROGRESS_FILE_COUNT = 1000 };

struct gatherer {
    const struct cli *cli;
    struct policy *policy;
    const char *what;
    bool shows_progress;
    struct library_index *libraries;
};

static enum status add_file(void *context, struct view path, const struct digest *digest,
                            uint64_t size)
{
    const struct gatherer *gatherer = context;

    (void)size;
    return policy_add_file(gatherer->policy, path, digest);
}

static enum status inspect_file(void *context, struct view name, struct view content)
{
    const struct gatherer *gatherer = context;

    return library_index_add(gatherer->libraries, name, content);
}

static void show_progress(void *context, uint64_t file_count, uint64_t byte_count)
{
    const struct gatherer *gatherer = context;

    if (gatherer->shows_progress && file_count % PROGRESS_FILE_COUNT == 0) {
        (void)fprintf(stderr, "\r%s: %llu files, %llu MiB", gatherer->what,
                      (unsigned long long)file_count, (unsigned long long)(byte_count >> 20));
    }
}

static struct file_visitor visitor_of(struct gatherer *gatherer, const char *what)
{
    gatherer->what = what;
    return (struct file_visitor){gatherer, add_file, show_progress, inspect_file};
}

static enum exit_code ended(const struct gatherer *gatherer, size_t count_before,
                            enum status status, const struct refusal *refusal)
{
    if (gatherer->shows_progress) {
        (void)fprintf(stderr, "\r");
    }
    if (status != STATUS_OK) {
        return policy_source_report(gatherer->cli, gatherer->policy, "read", gatherer->what, status,
                                    refusal);
    }
    note(gatherer->cli, "%s: %zu files", gatherer->what,
         gatherer->policy->file_count - count_before);
    return EXIT_DONE;
}

typedef enum status (*measurement)(const char *path, const struct file_visitor *visitor,
                                   struct refusal *ret_refusal);

static enum exit_code gather(struct gatherer *gatherer, const char *option, measurement measure)
{
    for (size_t i = 0; option_value_at(gatherer->cli, option, i); i++) {
        const char *path = option_value_at(gatherer->cli, option, i);
        const struct file_visitor visitor = visitor_of(gatherer, path);
        struct refusal refusal = {.code = REFUSAL_NONE};
        size_t before = gatherer->policy->file_count;
        enum status status = measure(path, &visitor, &refusal);

        CLI_TRY(ended(gatherer, before, status, &refusal));
    }
    return EXIT_DONE;
}

/* A host that boots with a RAM disk runs its files, too. */
static enum exit_code gather_initrd(struct gatherer *gatherer, struct view image)
{
    struct refusal refusal = {.code = REFUSAL_NONE};
    const struct file_visitor visitor = visitor_of(gatherer, "the image's initrd");
    size_t before = gatherer->policy->file_count;
    struct view initrd;
    enum status status = uki_initrd(image, &initrd, &refusal);

    if (status == STATUS_OK && initrd.size > 0) {
        status = file_measurements_of_initramfs(initrd, &visitor, &refusal);
    }
    return ended(gatherer, before, status, &refusal);
}

enum exit_code predicted_files_add(const struct cli *cli, struct view image, struct policy *policy)
{
    OWN(library_index) struct library_index libraries = {0};
    struct gatherer gatherer = {cli, policy, NULL, !cli->client.quiet && isatty(STDERR_FILENO),
                                &libraries};
    struct node_gaps gaps = {.cli = cli, .policy = policy};

    if (option_is_set(cli, "no-files")) {
        return EXIT_DONE;
    }
    policy->judges_files = true;
    CLI_TRY(gather_initrd(&gatherer, image));
    CLI_TRY(gather(&gatherer, "root", file_measurements_of_root));
    CLI_TRY(gather(&gatherer, "package", file_measurements_of_package));
    node_gaps_find(&gaps);
    library_index_check(&libraries, node_gap_note, &gaps);
    if (gaps.count > 0) {
        note(cli, "if nodes have these files, name the packages or roots that hold them with "
                  "--package or --root");
    }
    return EXIT_DONE;
}
