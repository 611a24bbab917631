#include "cli/common/label_options.h"

#include <string.h>

enum exit_code label_filter_check(const struct cli *cli)
{
    struct label_word word;
    struct refusal refusal;
    const char *text;

    for (size_t i = 0; (text = option_value_at(cli, "label", i)); i++) {
        if (label_word_parse(text, LABEL_KEY, &word, &refusal) != STATUS_OK) {
            return report_usage(cli, "--label: %s", refusal.detail);
        }
        if (strchr(text, ',') && strchr(strchr(text, ','), '=')) {
            client_warn(&cli->client, "label-has-comma",
                        "the comma counts as part of one value: to filter by several labels, "
                        "repeat --label");
        }
    }
    return EXIT_DONE;
}

bool label_filter_matches(const struct cli *cli, const struct vm_labels *labels)
{
    struct label_word word;
    const char *text;

    for (size_t i = 0; (text = option_value_at(cli, "label", i)); i++) {
        if (label_word_parse(text, LABEL_KEY, &word, NULL) != STATUS_OK ||
            !label_word_matches(&word, labels)) {
            return false;
        }
    }
    return true;
}

enum exit_code label_options_read(const struct cli *cli, struct vm_labels *ret_labels)
{
    struct label_word word;
    struct refusal refusal;
    const char *text;

    ret_labels->count = 0;
    for (size_t i = 0; (text = option_value_at(cli, "label", i)); i++) {
        if (label_word_parse(text, LABEL_PAIR, &word, &refusal) != STATUS_OK ||
            vm_labels_put(ret_labels, &word.label, &refusal) != STATUS_OK) {
            return report_usage(cli, "--label: %s", refusal.detail);
        }
        if (ret_labels->count == i) {
            return report_usage(cli, "--label: %s is given twice", word.label.key);
        }
    }
    return EXIT_DONE;
}

struct value *labels_value(const struct vm_labels *labels)
{
    struct value *object = value_object();

    for (unsigned i = 0; i < labels->count; i++) {
        value_set_string(object, labels->items[i].key, labels->items[i].value);
    }
    return object;
}
