#include "cli/ssh/vm_ssh.h"

#include "cli/ssh/ssh_host.h"
#include "cli/ssh/ssh_key_files.h"
#include "cli/ssh/ssh_wait.h"

#include "lib/client/base/files.h"
#include "lib/client/image/default_user.h"
#include "lib/client/vm/vm_hints.h"
#include "lib/client/vm/vm_state.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

enum {
    WORD_COUNT_MAX = 32 + 2 * SSH_KEY_FILE_COUNT + 2 * OPTION_COUNT_MAX + ARGUMENT_COUNT_MAX,
    /* A guest that was started or rebooted so short a time ago may be booting still. */
    BOOT_S = 600,
};

/* The options that decide how to log in, and not what to do then. */
#define LOGIN_LETTERS "ilp46F"

const struct option_spec vm_ssh_options[] = {
    {"ssh-identity", 'i', "FILE", "the private key to log in with"},
    {"login", 'l', "USER", "log in as this user"},
    {"port", 'p', "PORT", "the port of the guest's sshd (default: 22)"},
    {"ipv4", '4', NULL, "use the VM's IPv4 address"},
    {"ipv6", '6', NULL, "use the VM's IPv6 address"},
    {"jump", 'J', "HOST", "connect through this jump host"},
    {"ssh-config", 'F', "FILE", "read this file instead of ~/.ssh/config"},
    {"local-forward", 'L', "SPEC", "forward a local port to the VM's side"},
    {"remote-forward", 'R', "SPEC", "forward a port of the VM to the local side"},
    {"dynamic-forward", 'D', "PORT", "run a SOCKS proxy on this port"},
    {"stdio-forward", 'W', "HOST:PORT", "forward standard input and output"},
    {"tunnel", 'w', "TUN", "forward a tunnel device"},
    {"gateway-ports", 'g', NULL, "let other hosts use forwarded ports"},
    {"no-command", 'N', NULL, "run no command, and only forward ports"},
    {"background", 'f', NULL, "go to the background"},
    {"no-stdin", 'n', NULL, "do not read standard input"},
    {"tty", 't', NULL, "request a terminal"},
    {"no-tty", 'T', NULL, "do not request a terminal"},
    {"subsystem", 's', NULL, "run the command as an SSH subsystem"},
    {"agent", 'A', NULL, "forward the authentication agent"},
    {"no-agent", 'a', NULL, "do not forward the authentication agent"},
    {"x11", 'X', NULL, "forward X11"},
    {"x11-trusted", 'Y', NULL, "forward X11 as trusted"},
    {"no-x11", 'x', NULL, "do not forward X11"},
    {"gssapi", 'K', NULL, "use and forward GSSAPI credentials"},
    {"no-gssapi", 'k', NULL, "do not forward GSSAPI credentials"},
    {"compress", 'C', NULL, "compress the connection"},
    {"cipher", 'c', "LIST", "the ciphers to allow"},
    {"mac", 'm', "LIST", "the MAC algorithms to allow"},
    {"escape", 'e', "CHARACTER", "the escape character"},
    {"bind-address", 'b', "ADDRESS", "connect from this address"},
    {"bind-interface", 'B', "INTERFACE", "connect from this interface"},
    {"pkcs11", 'I', "FILE", "the PKCS #11 library of a hardware token"},
    {"ssh-log", 'E', "FILE", "append ssh's messages to this file"},
    {"master", 'M', NULL, "share the connection"},
    {"control-path", 'S', "FILE", "the socket of a shared connection"},
    {"control", 'O', "COMMAND", "send a command to a shared connection"},
    {"print-config", 'G', NULL, "print ssh's configuration and exit"},
    OPTIONS_END,
};

/* What ssh is told of the VM. */
struct target {
    char destination[REQUEST_NAME_LENGTH_MAX + HOST_NAME_LENGTH_MAX + 1]; /* [USER@]HOST */
    char settings[SSH_SETTING_COUNT][sizeof(struct ssh_setting) + 64];    /* "-oKEYWORD=VALUE" */
    char name[REQUEST_NAME_LENGTH_MAX + 1];
    struct default_user user; /* empty if the user has named one */
    bool may_be_booting, is_open;
};

struct words {
    const char *words[WORD_COUNT_MAX + 1];
    char letters[OPTION_COUNT_MAX][3];
    char key_files[SSH_KEY_FILE_COUNT][PATH_MAX];
    bool has_key_file;
    size_t count;
};

static void add(struct words *words, const char *word)
{
    ASSERT(words->count < WORD_COUNT_MAX);
    words->words[words->count++] = word;
}

/* ssh ignores $HOME, where the launch has found the key, and a file can replace its defaults. */
static void key_files_add(struct words *words)
{
    for (size_t i = 0; i < SSH_KEY_FILE_COUNT; i++) {
        if (ssh_key_file_at(i, words->key_files[i]) && file_exists(words->key_files[i])) {
            words->has_key_file = true;
            add(words, "-i");
            add(words, words->key_files[i]);
        }
    }
}

/* Checks the options for ssh that follow the "--". */
static bool arguments_name_user(const struct cli *cli)
{
    for (size_t i = 1; i < cli->argument_count; i++) {
        const char *word = cli->arguments[i];
        const bool is_value =
            i > 1 && strlen(cli->arguments[i - 1]) == 2 && cli->arguments[i - 1][0] == '-';
        const char *setting = strncmp(word, "-o", 2) == 0 ? word + 2 : word;

        if (word[0] != '-' && !is_value) {
            return false;
        }
        if (strncmp(word, "-l", 2) == 0 || strncasecmp(setting, "User=", 5) == 0 ||
            strncasecmp(setting, "User ", 5) == 0) {
            return true;
        }
    }
    return false;
}

/* ssh takes the first value that it gets for an option: nothing that follows, and no file, can make
 * it accept another host key, or a connection that was opened under other terms. */
static void words_make(const struct cli *cli, const struct target *target, bool is_probe,
                       struct words *words)
{
    add(words, "ssh");
    if (is_probe) {
        /* A forwarding to a closed port logs in, but runs nothing, not even a forced command. */
        add(words, "-n");
        add(words, "-W127.0.0.1:1");
        add(words, "-oConnectTimeout=30");
    }
    add(words, "-oControlPath=none");
    for (size_t i = 0; i < SSH_SETTING_COUNT; i++) {
        add(words, target->settings[i]);
    }
    for (size_t i = 0; i < cli->option_count; i++) {
        const struct option_spec *spec = cli->options[i].spec;

        if (!spec->letter ||
            spec != option_find_in(cli->command->options, spec->name, strlen(spec->name))) {
            continue; /* tccpctl's own */
        }
        if (is_probe && !strchr(LOGIN_LETTERS, spec->letter)) {
            continue;
        }
        (void)snprintf(words->letters[i], sizeof words->letters[i], "-%c", spec->letter);
        add(words, words->letters[i]);
        if (cli->options[i].value) {
            add(words, cli->options[i].value);
        }
    }
    if (setting_has_join_defaults(cli) && !option_is_set(cli, "ssh-identity")) {
        key_files_add(words);
    }
    if (*target->user.name) {
        add(words, "-l");
        add(words, target->user.name);
    }
    add(words, target->destination);
    for (size_t i = 1; !is_probe && i < cli->argument_count; i++) {
        add(words, cli->arguments[i]);
    }
}

static bool may_be_booting(const Tccp__VmStatus *vm)
{
    return vm_is_in(vm, WIRE_VM_LAUNCHING) || vm->reboot_pending ||
           vm->changed_at_s + BOOT_S > now_s() || vm->rebooted_at_s + BOOT_S > now_s();
}

/* user: with its '@', or empty. */
static enum status target_fill(const struct cli *cli, const struct owned_vm *owned,
                               struct view user, struct target *target)
{
    struct ssh_host host;
    struct firewall firewall;

    TRY(ssh_host_of(cli, owned, &host));
    if (host.is_by_name) {
        note(cli,
             "the coordinator gave %s no such address: trying its host name; `-- -o "
             "HostName=ADDRESS` names another",
             owned->name);
    }
    (void)snprintf(target->destination, sizeof target->destination, "%.*s%s", (int)user.size,
                   (const char *)user.data, host.address);
    for (size_t i = 0; i < SSH_SETTING_COUNT; i++) {
        (void)snprintf(target->settings[i], sizeof target->settings[i], "-o%s=%s",
                       host.settings[i].keyword, host.settings[i].value);
    }
    if (user.size == 0 && !option_is_set(cli, "login") && !arguments_name_user(cli)) {
        const struct digest image =
            image_manifest_digest(bytes_view(&owned->request.manifest_bytes));

        target->user = default_user_load(&cli->client, &image);
        if (!*target->user.name && setting_has_join_defaults(cli)) {
            note(cli, "this machine does not know the default user of %s; name one as in debian@%s",
                 owned->name, owned->name);
        }
    }
    (void)snprintf(target->name, sizeof target->name, "%s", owned->name);
    target->may_be_booting = may_be_booting(owned->status);
    target->is_open = firewall_parse(owned->status->allow, &firewall, NULL) != STATUS_OK ||
                      firewall_opens_tcp(&firewall, SSH_PORT);
    return STATUS_OK;
}

static enum exit_code target_find(const struct cli *cli, struct target *target)
{
    OWN(client_session) struct client_session *session = NULL;
    OWN(owned_vm) struct owned_vm owned = {0};
    const char *word = argument_at(cli, 0), *at = strchr(word, '@');
    const struct view user = {(const uint8_t *)word, at ? (size_t)(at + 1 - word) : 0};

    if (word[0] == '-' || user.size == 1 || user.size > REQUEST_NAME_LENGTH_MAX) {
        return report_usage(cli, "USER@NAME or NAME is expected first, not %s", word);
    }
    CLI_TRY(cli_session_open(cli, false, &session));
    CLI_TRY(vm_owner_open(session, word + user.size, &owned));
    if (owned.status->n_cards == 0) {
        return report(
            cli, EXIT_FAILED,
            "`tccpctl vm console` works without one; `vm launch --network` gives a VM one",
            "%s has no NIC", owned.name);
    }
    if (vm_has_ended(owned.status) || vm_is_in(owned.status, WIRE_VM_PAUSED)) {
        return report(
            cli, EXIT_FAILED,
            vm_hint_to_run(owned.status, scoped_name_of(&cli->client, word + user.size).text).text,
            "%s is %s", owned.name, vm_state_word(owned.status));
    }
    return cli_check(cli, "find the VM's host key", target_fill(cli, &owned, user, target));
}

enum exit_code vm_ssh(struct cli *cli)
{
    struct target target = {.name = ""};
    struct words words = {.count = 0}, probe = {.count = 0};

    CLI_TRY(target_find(cli, &target));
    words_make(cli, &target, false, &words);
    words_make(cli, &target, true, &probe);
    if (!target.is_open && !option_is_set(cli, "port")) {
        client_warn(&cli->client, "ssh-port-closed",
                    "the firewall of %s does not allow tcp/22 from outside: see `tccpctl vm "
                    "allow`",
                    target.name);
    } else if (target.may_be_booting && !option_is_set(cli, "timeout")) {
        cli->client.timeout_s = BOOT_S;
    }
    if (setting_has_join_defaults(cli) && !option_is_set(cli, "ssh-identity") &&
        !words.has_key_file && !environment_value("SSH_AUTH_SOCK")) {
        client_warn(&cli->client, "no-ssh-key",
                    "~/.ssh has no key: restore the one of the launch, or give the VM a new one "
                    "with `tccpctl vm policy set --ssh-key`");
    }
    if (!option_is_set(cli, "print-config") && !option_is_set(cli, "control")) {
        CLI_TRY(ssh_wait(cli, target.name, words.words, probe.words));
    }
    (void)signal(SIGPIPE, SIG_DFL);
    (void)signal(SIGXFSZ, SIG_DFL);
    cli_release_events(cli);
    /* execvp() takes them without const, and changes nothing. */
    /* NOLINTNEXTLINE(performance-no-int-to-ptr) */
    (void)execvp(words.words[0], (char *const *)(uintptr_t)words.words);
    return report(cli, EXIT_FAILED, "install OpenSSH 8.5 or newer (Debian: openssh-client)",
                  "cannot run ssh: %s", strerror(errno));
}
