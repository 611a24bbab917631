#include "cli/ssh/ssh_key_files.h"

#include "lib/client/base/files.h"
#include "lib/settings/user_settings.h"

#include <errno.h>
#include <spawn.h>
#include <stdio.h>
#include <sys/wait.h>
#include <unistd.h>

#define OTHER_WAYS "name a public key with --ssh-key, or pass --no-ssh-key"

bool ssh_key_file_at(size_t index, char ret_path[PATH_MAX])
{
    static const char *const kinds[SSH_KEY_FILE_COUNT] = {"ed25519", "ecdsa", "rsa", "ed25519_sk",
                                                          "ecdsa_sk"};
    const char *home = environment_value("HOME");

    return home && snprintf(ret_path, PATH_MAX, "%s/.ssh/id_%s", home, kinds[index]) < PATH_MAX;
}

/* ssh-keygen asks a person for a passphrase. A script gets a key without one. */
static bool keygen_run(char *path, bool asks)
{
    char *const arguments[] = {(char[]){"ssh-keygen"},
                               (char[]){"-q"},
                               (char[]){"-ted25519"},
                               (char[]){"-f"},
                               path,
                               asks ? NULL : (char[]){"-N"},
                               (char[]){""},
                               NULL};
    int status;
    pid_t pid;

    folders_make(path);
    return posix_spawnp(&pid, arguments[0], NULL, NULL, arguments, environ) == 0 &&
           TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) == pid && status == 0;
}

enum exit_code ssh_public_key_choose(const struct cli *cli, bool may_create,
                                     char ret_path[PATH_MAX])
{
    char path[PATH_MAX];

    for (size_t i = 0; i < SSH_KEY_FILE_COUNT && ssh_key_file_at(i, path); i++) {
        CLI_TRY(path_extend(&cli->client, path, ".pub", ret_path));
        if (file_exists(ret_path)) {
            return EXIT_DONE;
        }
    }
    *ret_path = '\0';
    if (!may_create) {
        return EXIT_DONE;
    }
    if (!ssh_key_file_at(0, path)) {
        return report(cli, EXIT_FAILED, OTHER_WAYS, "there is no home directory with an SSH key");
    }
    if (file_exists(path)) {
        return report(cli, EXIT_FAILED,
                      phrase_of("run `ssh-keygen -y -f %s >%s.pub`", path, path).text,
                      "your SSH key %s has no public half beside it", path);
    }
    client_alert(&cli->client, "ssh-key-created",
                 "you have no SSH key yet, so %s is created%s; back it up", path,
                 can_ask(cli) ? "" : ", without a passphrase");
    if (!keygen_run(path, can_ask(cli))) {
        return report(cli, EXIT_FAILED, "install openssh-client, " OTHER_WAYS,
                      "ssh-keygen did not create %s", path);
    }
    return path_extend(&cli->client, path, ".pub", ret_path);
}
