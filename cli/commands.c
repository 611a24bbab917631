#include "cli/commands.h"

#include "cli/cluster/cluster_commands.h"
#include "cli/common/connect.h"
#include "cli/common/settings.h"
#include "cli/doctor/doctor_commands.h"

#include <string.h>

const struct option_spec common_options[] = {
    {"output", 'o', "FORMAT", "print as table, wide, json, yaml or name"},
    {"addr", 0, "ADDRESS", "a member's address, unix:/path or relay:HOST; repeatable"},
    {"perimeter", 0, "ID", "the pinned perimeter id"},
    {"identity", 0, "FILE", "the file with your private key"},
    {"context", 0, "NAME", "read settings from ~/.config/tccp/NAME.conf"},
    {"timeout", 0, "DURATION", "time limit (default: 30s, or 10m when waiting for a VM)"},
    {"wait", 0, NULL, "wait for a member and for the result, up to --timeout"},
    {"no-wait", 0, NULL, "do not wait for the result, even in a context from `join`"},
    {"passphrase-file", 0, "FILE", "read a passphrase from this file's first line"},
    {"yes", 'y', NULL, "do not ask for confirmation"},
    {"quiet", 'q', NULL, "print no messages except errors and some warnings"},
    {"verbose", 'v', NULL, "print more messages"},
    {"no-color", 0, NULL, "do not use colours"},
    {"help", 'h', NULL, "show help"},
    {"version", 'V', NULL, "show the version and commit of this program"},
    {NULL, 0, NULL, NULL},
};

static const struct option_spec owner_options[] = {
    {"owner", 0, "OWNER",
     "select by first owner: a key id, a public key file (*.pub) or a user name"},
    OPTIONS_END,
};

const struct option_spec *command_noun_options(const struct cli_command *command)
{
    /* The commands that take only an image make a new VM, which is the caller's own. */
    return strcmp(command->noun, "vm") == 0 && strcmp(command->arguments, "DIR") != 0 &&
                   strcmp(command->verb, "launch") != 0 &&
                   strcmp(command->verb, "owner restore") != 0
               ? owner_options
               : NULL;
}

OPTIONS(status_options) = {
    {"watch", 0, NULL, "update the status every two seconds"},
    OLD_EPOCH_OPTION,
    OPTIONS_END,
};
OPTIONS(events_options) = {
    {"follow", 'f', NULL, "keep printing new events"},
    {"tail", 0, "N", "start with the last N events (default: 50, at most 4096)"},
    OPTIONS_END,
};
OPTIONS(help_options) = {{"man", 0, NULL, "print the man page"}, OPTIONS_END};

static const struct cli_command lone_commands[] = {
    {"status", NULL, "", 0, 0, "show the cluster's state and its problems",
     "The section ATTENTION lists each problem that needs action, with the command to run "
     "next.\n"
     "With -o json, the key \"problems\" holds the same list as objects with the keys code, "
     "severity, subject, text and next. The codes are stable, so scripts can rely on them.\n"
     "With --watch, the command continues through outages until you interrupt it, and -o json "
     "prints one line for each update.",
     status_options, status_run},
    {"events", NULL, "", 0, 0, "list recent events",
     "Customers see the events of their own VMs and disks. Operators and auditors see all "
     "events, and with -o wide, the node of each VM. The coordinator keeps at most the last 4096 "
     "events, and only in memory.\n"
     "With --follow, the command continues through outages until you interrupt it, and -o json "
     "prints one line for each event. An event of the kind \"gap\" marks where some may be "
     "missing.\n"
     "Examples:\n"
     "  tccpctl events --tail 200 -o wide\n"
     "  tccpctl events --follow -o json >>events.jsonl",
     events_options, events_run},
    {"doctor", NULL, "", 0, 0, "find misconfigurations of this host",
     "Run it as root on a member, a node or the host of tccp-web. It prints each fault with its "
     "fix, and nothing if the host is in order. It changes nothing, and needs no key.\n"
     "The exit status is 1 if it finds an error, and 0 if it finds only warnings. With -o json, it "
     "prints a list of objects with the keys code, severity, text and fix.\n"
     "If a node's policy lists files, it must allow tccpctl and the programs that doctor runs: "
     "timeout, systemctl, journalctl and apt-config. Otherwise running it quarantines the node.",
     NULL, doctor_run},
    {"support", NULL, "FILE [HOST...]", 1, ARGUMENT_COUNT_MAX,
     "collect diagnostics for a bug report",
     "Writes a .tar.gz archive with this host's versions, settings, journal and the result of "
     "doctor, and with the cluster's status and lists. It adds the log and status of each closed "
     "HOST, or by default of all in `host list`. Parts that are not available are named and "
     "skipped. Nothing is uploaded.\n"
     "The archive contains no keys, passwords, URLs or console output. It does name hosts, users "
     "and VMs, and shows where VMs run.\n"
     "Example:\n"
     "  sudo tccpctl support n1.tar.gz",
     NULL, support_run},
    {"config", NULL, "", 0, 0, "show the settings in effect",
     "An option overrides the environment, and the environment overrides the configuration "
     "file.",
     NULL, config_run},
    {"completion", NULL, "SHELL", 1, 1, "print shell completion for bash, zsh or fish",
     "It completes commands, options, contexts, and the names of VMs, disks, nodes, networks and "
     "users. It never asks for a passphrase. If your key has one, or the coordinator does not "
     "answer "
     "within a second, it offers the names that you have last listed or created.\n"
     "Example:\n"
     "  source <(tccpctl completion bash)",
     NULL, completion_run},
    {"help", NULL, "[NOUN [VERB]]", 0, ARGUMENT_COUNT_MAX, "show help",
     "Example:\n"
     "  tccpctl help vm launch",
     help_options, help_run},
    {"version", NULL, "", 0, 0, "show the version and commit of this program", NULL, NULL,
     version_run},
    {0},
};

/* Each is at the end of its noun's file. */
extern const struct cli_command ete_commands[], perimeter_commands[], policy_commands[],
    cluster_commands[], node_commands[], host_commands[], site_commands[], user_commands[],
    audit_commands[], network_commands[], quota_commands[], image_commands[],
    image_store_commands[], vm_commands[], vm_apply_commands[], vm_policy_commands[],
    vm_owner_commands[], vm_rekey_commands[], vm_share_commands[], vm_label_commands[],
    vm_disk_commands[], vm_snapshot_commands[], vm_backup_commands[], vm_schedule_commands[],
    vm_incremental_commands[], vm_tpm_commands[], vm_health_commands[], vm_profile_commands[],
    vm_console_commands[], vm_screenshot_commands[], vm_stats_commands[], vm_inventory_commands[],
    token_commands[], upgrade_commands[], join_commands[], site_test_commands[];

static const struct cli_command *const tables[] = {
    ete_commands,
    perimeter_commands,
    policy_commands,
    cluster_commands,
    node_commands,
    host_commands,
    site_commands,
    user_commands,
    audit_commands,
    network_commands,
    quota_commands,
    image_commands,
    image_store_commands,
    vm_commands,
    vm_apply_commands,
    vm_policy_commands,
    vm_owner_commands,
    vm_rekey_commands,
    vm_share_commands,
    vm_label_commands,
    vm_disk_commands,
    vm_snapshot_commands,
    vm_backup_commands,
    vm_schedule_commands,
    vm_incremental_commands,
    vm_tpm_commands,
    vm_health_commands,
    vm_profile_commands,
    vm_console_commands,
    vm_screenshot_commands,
    vm_stats_commands,
    vm_inventory_commands,
    token_commands,
    upgrade_commands,
    join_commands,
    site_test_commands,
    lone_commands,
};

const struct cli_command *command_at(size_t index)
{
    for (size_t i = 0; i < ARRAY_SIZE(tables); i++) {
        for (const struct cli_command *command = tables[i]; command->noun; command++) {
            if (index-- == 0) {
                return command;
            }
        }
    }
    return NULL;
}

const struct option_spec *option_find(const struct cli_command *command, const char *name,
                                      size_t length)
{
    const struct option_spec *found =
        command ? option_find_in(command->options, name, length) : NULL;

    if (!found && command) {
        found = option_find_in(command_noun_options(command), name, length);
    }
    return found ? found : option_find_in(common_options, name, length);
}

static struct view last_word(struct view name)
{
    size_t start = name.size;

    while (start > 0 && name.data[start - 1] != '-' && name.data[start - 1] != '_') {
        start--;
    }
    return (struct view){name.data + start, name.size - start};
}

const struct option_spec *option_at(const struct cli_command *command, size_t index)
{
    const struct option_spec *const lists[] = {command ? command->options : NULL,
                                               command ? command_noun_options(command) : NULL,
                                               common_options};

    for (size_t i = 0; i < ARRAY_SIZE(lists); i++) {
        for (const struct option_spec *option = lists[i]; option && option->name; option++) {
            if (index-- == 0) {
                return option;
            }
        }
    }
    return NULL;
}

const struct option_spec *option_suggest(const struct cli_command *command, struct view name)
{
    const struct option_spec *option, *found = NULL;
    struct typo typo = {.typed = name};
    size_t count = 0;

    for (size_t i = 0; (option = option_at(command, i)); i++) {
        const struct view other = view_string(option->name);

        if (view_begins_with(other, "no-") != view_begins_with(name, "no-")) {
            continue;
        }
        typo_offer(&typo, other);
        if (view_equal(last_word(other), last_word(name))) {
            found = option;
            count++;
        }
    }
    if (*typo.meant) {
        return option_find(command, typo.meant, strlen(typo.meant));
    }
    return count == 1 ? found : NULL;
}

static const struct option_spec *find_letter_in(const struct option_spec *options, char letter)
{
    for (; options && options->name; options++) {
        if (options->letter == letter) {
            return options;
        }
    }
    return NULL;
}

const struct option_spec *option_find_letter(const struct cli_command *command, char letter)
{
    const struct option_spec *found = command ? find_letter_in(command->options, letter) : NULL;

    return found ? found : find_letter_in(common_options, letter);
}

bool noun_exists(const char *noun)
{
    for (size_t i = 0; command_at(i); i++) {
        if (strcmp(command_at(i)->noun, noun) == 0) {
            return true;
        }
    }
    return false;
}

static const struct cli_command *find_exact(const char *noun, const char *verb)
{
    for (size_t i = 0; command_at(i); i++) {
        const struct cli_command *command = command_at(i);

        if (strcmp(command->noun, noun) == 0 &&
            (verb && command->verb ? strcmp(command->verb, verb) == 0 : verb == command->verb)) {
            return command;
        }
    }
    return NULL;
}

const char *command_in_group(const struct cli_command *command, const char *noun, const char *group)
{
    const size_t length = strlen(group);

    return command->verb && strcmp(command->noun, noun) == 0 &&
                   strncmp(command->verb, group, length) == 0 && command->verb[length] == ' '
               ? command->verb + length + 1
               : NULL;
}

bool group_exists(const char *noun, const char *group)
{
    for (size_t i = 0; command_at(i); i++) {
        if (command_in_group(command_at(i), noun, group)) {
            return true;
        }
    }
    return false;
}

/* Each verb on the left is accepted for the first one on its right that the noun has. */
static const char *const aliases[][4] = {
    {"show", "get", "inspect", "status"},
    {"get", "show", "inspect", "status"},
    {"delete", "remove"},
    {"remove", "delete"},
    {"create", "add", "launch"},
    {"add", "create", "launch"},
};

const struct cli_command *command_find_in_group(const char *noun, const char *group,
                                                const char *word)
{
    const char *const only[ARRAY_SIZE(aliases[0])] = {word};
    const char *const *verbs = only;
    const struct cli_command *command = NULL;
    char verb[64];

    for (size_t i = 0; i < ARRAY_SIZE(aliases); i++) {
        if (strcmp(word, aliases[i][0]) == 0) {
            verbs = aliases[i];
        }
    }
    for (size_t i = 0; i < ARRAY_SIZE(only) && verbs[i] && !command; i++) {
        (void)snprintf(verb, sizeof verb, "%s%s%s", group ?: "", group ? " " : "", verbs[i]);
        command = find_exact(noun, verb);
    }
    return command;
}

const struct cli_command *command_find(const char *noun, const char *verb)
{
    return verb ? command_find_in_group(noun, NULL, verb) : find_exact(noun, NULL);
}

static struct view word_after(const struct cli_command *command, const char *noun,
                              const char *group)
{
    const char *word = command->noun;

    if (group) {
        word = command_in_group(command, noun, group);
    } else if (noun) {
        word = command_is(command, noun, NULL) ? command->verb : NULL;
    }
    word = word ?: "";
    return (struct view){(const uint8_t *)word, strcspn(word, " ")};
}

struct view command_word(size_t index, const char *noun, const char *group)
{
    const struct view word = word_after(command_at(index), noun, group);

    for (size_t i = 0; i < index && word.size > 0; i++) {
        if (view_equal(word_after(command_at(i), noun, group), word)) {
            return view_string("");
        }
    }
    return word;
}

struct typo command_typo(const char *noun, const char *group, const char *typed)
{
    struct typo typo = {.typed = view_string(typed)};

    for (size_t i = 0; command_at(i); i++) {
        typo_offer(&typo, word_after(command_at(i), noun, group));
    }
    return typo;
}
