#include "nodeagent/check_command.h"

#include "nodeagent/check_launcher.h"
#include "nodeagent/storage/storage_mark.h"

#include "lib/checkup/machine.h"
#include "lib/checkup/network.h"
#include "lib/checkup/process.h"
#include "nodeagent/helper_path.h"
#include "nodeagent/pool/ceph_pool.h"

#include <string.h>
#include <unistd.h>

#define LAUNCHER_CONFIG_PATH "/etc/tccp/launcher.conf"

static void storage_check(struct checkup *checkup, const struct nodeagent_config *config,
                          enum storage_role role, const char *path)
{
    struct storage_directory directory;

    storage_directory_init(&directory, role, path, config->storage_name);
    if (path && checkup_directory(checkup, storage_role_key(role), path) &&
        access(directory.marked_path, F_OK) != 0) {
        checkup_error(checkup, "storage-unmarked",
                      CHECKUP_TEXT("%s is not mounted, or is not marked as %s%s", path,
                                   storage_role_key(role),
                                   role == STORAGE_SHARED ? " with this storage-name" : ""),
                      CHECKUP_TEXT("mount it; only if it is mounted and new: runuser -u %s -- "
                                   "nodeagent --mark-storage %s",
                                   checkup_user(), path));
    }
}

static void pool_check(struct checkup *checkup, const struct nodeagent_config *config)
{
    char program[PATH_MAX];
    struct directory_space space;
    struct refusal refusal;
    struct ceph_pool *pool;

    if (!config->ceph.pool || !checkup_file(checkup, "ceph-key-file", config->ceph.key_path)) {
        return;
    }
    helper_path_find(POOL_PROGRAM, program);
    pool = ceph_pool_new(&config->ceph, config->storage_name, program);
    if (access(program, X_OK) != 0) {
        checkup_error(checkup, "storage-unmarked", POOL_PROGRAM " is not installed",
                      "apt install tccp-ceph");
    } else if (ceph_pool_check(pool, &space, &refusal) != STATUS_OK) {
        checkup_error(checkup, "storage-unmarked", refusal.detail,
                      strstr(refusal.detail, POOL_MARK_PREFIX)
                          ? CHECKUP_TEXT("only if the pool is new, on a Ceph host: rados --pool %s "
                                         "create " POOL_MARK_PREFIX "%s",
                                         config->ceph.pool, config->storage_name)
                          : "compare the settings ceph-* with `ceph mon dump`, `ceph osd pool ls` "
                            "and `ceph auth ls`, and look at `ceph status`");
    }
    ceph_pool_free(pool);
}

/* These checks run as the agent's user. Storage comes last, because a mount can hang. */
static void agent_check(struct checkup *checkup, const struct nodeagent_config *config,
                        const struct inspection_source *source, bool is_running)
{
    OWN(tpm) struct tpm *tpm = NULL;
    OWN(tpm_identity) struct tpm_identity identity = {0};

    if (checkup_tpm(checkup, source, is_running, &tpm, &identity)) {
        checkup_tpm_owner(checkup, source->tcti, tpm, false);
    }
    if (config->image_ca_path) {
        (void)checkup_file(checkup, "image-ca", config->image_ca_path);
    }
    if (config->migration_address) {
        checkup_own_address(checkup, config->migration_address, "the setting migration-address",
                            is_running);
    }
    for (size_t i = 0; i < config->coordinator_count; i++) {
        checkup_member_address(checkup, config->coordinators[i], "the setting coordinators");
    }
    checkup_state_directory(checkup, config->state_directory);
    storage_check(checkup, config, STORAGE_LOCAL, config->disk_directory);
    storage_check(checkup, config, STORAGE_SHARED, config->shared_directory);
    storage_check(checkup, config, STORAGE_EXPORTS, config->export_directory);
    pool_check(checkup, config);
}

/* `launcher` is NULL on a node that runs no VMs. */
static void node_check(struct checkup *checkup, const char *path,
                       const struct launcher_config *launcher)
{
    OWN(nodeagent_config) struct nodeagent_config config = {0};
    char error[CONFIG_ERROR_SIZE] = "";
    struct inspection_source source;
    bool is_running;

    if (nodeagent_config_read(path, &config, error) != STATUS_OK) {
        checkup_error(checkup, "config-invalid", error,
                      "correct the file; see `man nodeagent.conf`");
        return;
    }
    source = (struct inspection_source){config.tcti, config.event_log_path, config.ima_log_path,
                                        config.ek_certificate_path};
    is_running = checkup_process(checkup, "nodeagent", path,
                                 launcher ? "systemctl reload tccp-launcher"
                                          : "systemctl restart nodeagent");
    checkup_kernel(checkup, &source, config.development);
    if (launcher) {
        (void)checkup_process(
            checkup, "tccp-launcher", LAUNCHER_CONFIG_PATH,
            "move the VMs away with `tccpctl node drain`, then: systemctl restart tccp-launcher");
        launcher_checkup(checkup, launcher, &config);
    }
    if (!checkup_become(
            checkup, launcher ? config_string(launcher->file, "agent-user") : CHECKUP_SERVICE_USER,
            !launcher)) {
        return;
    }
    /* A launcher reads the file for its agent, as root. */
    if (!launcher) {
        (void)checkup_file(checkup, "--config", path);
    }
    agent_check(checkup, &config, &source, is_running);
}

bool node_checkup_run(const char *given_path, const char *default_path)
{
    OWN(launcher_config) struct launcher_config launcher = {0};
    struct checkup checkup = {.output = stdout};
    char error[CONFIG_ERROR_SIZE] = "";

    if (access(LAUNCHER_CONFIG_PATH, F_OK) != 0) {
        node_check(&checkup, given_path ?: default_path, NULL);
    } else if (launcher_config_read(LAUNCHER_CONFIG_PATH, &launcher, error) == STATUS_OK) {
        node_check(&checkup, given_path ?: launcher.launcher.agent.config_path, &launcher);
    } else {
        checkup_error(&checkup, "config-invalid", error,
                      "correct the file; see `man tccp-launcher.conf`");
    }
    return !checkup.has_error;
}
