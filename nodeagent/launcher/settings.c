#include "nodeagent/launcher/settings.h"

#include "lib/daemon/daemon.h"
#include "lib/perimeter/root.h"
#include "nodeagent/launcher/helper_process.h"

#include <grp.h>
#include <limits.h>
#include <net/if.h>
#include <pwd.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* Users of guests: far from those of people and services, and below what user namespaces map. */
enum { GUEST_UID_FIRST = 720000, GUEST_UID_MIN = 10000, GUEST_UID_MAX = 2000000000 };
/* Those of tccp-port, counted from the guests' first. */
enum { PORT_UID_OFFSET = 4096, PORT_UID_COUNT = 2 };
_Static_assert((int)GUESTS_MAX <= (int)DISK_UID_OFFSET, "no QEMU has the user of a tccp-disk");

struct port_texts {
    char program[PATH_MAX], uid[16], instance[16];
};

static const struct config_key keys[] = {
    {.name = "perimeter", .type = CONFIG_STRING, .is_required = true},
    {.name = "agent", .type = CONFIG_STRINGS, .is_required = true},
    {.name = "agent-config", .type = CONFIG_STRING, .default_string = "/etc/tccp/nodeagent.conf"},
    {.name = "agent-user", .type = CONFIG_STRING, .is_required = true},
    {.name = "qemu", .type = CONFIG_STRING, .default_string = "/usr/bin/qemu-system-x86_64"},
    {.name = "qemu-messages", .type = CONFIG_FLAG, .default_number = 1},
    {.name = "accelerator", .type = CONFIG_STRING, .default_string = "auto"},
    {.name = "vm-count-max",
     .type = CONFIG_NUMBER,
     .default_number = 64,
     .number_min = 1,
     .number_max = GUESTS_MAX},
    {.name = "vm-uid-first",
     .type = CONFIG_NUMBER,
     .default_number = GUEST_UID_FIRST,
     .number_min = GUEST_UID_MIN,
     .number_max = GUEST_UID_MAX},
    {.name = "memory-mib-max",
     .type = CONFIG_NUMBER,
     .is_required = true,
     .number_min = 1,
     .number_max = UINT32_MAX},
    {.name = "prepare-seconds-max",
     .type = CONFIG_NUMBER,
     .default_number = 7200,
     .number_min = 1,
     .number_max = 86400},
    {.name = "fence-seconds",
     .type = CONFIG_NUMBER,
     .default_number = 5,
     .number_min = 1,
     .number_max = 3600},
    {.name = "shutdown-seconds", .type = CONFIG_NUMBER, .default_number = 30, .number_max = 600},
    {.name = "networks", .type = CONFIG_STRINGS},
    {.name = "port-helper", .type = CONFIG_STRING},
    {.name = "disk-helper", .type = CONFIG_STRING},
    {.name = "monitor-helper", .type = CONFIG_STRING},
    {.name = "tpm-helper", .type = CONFIG_STRING},
    {.name = "log-level", .type = CONFIG_STRING, .default_string = "notice"},
};

/* execv() takes them without const, and changes nothing. */
static char *argument_of(const char *text)
{
    return (char *)(uintptr_t)text;
}

static enum status agent_read(struct launcher_config *settings, char *ret_error)
{
    struct child_settings *agent = &settings->launcher.agent;
    size_t count = config_list_size(settings->file, "agent");

    if (count == 0 || count > CHILD_ARGUMENTS_MAX ||
        config_list_item(settings->file, "agent", 0)[0] != '/') {
        return config_error(settings->file, "agent", ret_error,
                            "the agent's program by its absolute path, and its arguments");
    }
    for (size_t i = 1; i < count; i++) {
        const char *argument = config_list_item(settings->file, "agent", i);

        if (strncmp(argument, "-c", 2) == 0 || strncmp(argument, "--config", 8) == 0) {
            return config_error(settings->file, "agent", ret_error,
                                "its configuration is read by the launcher: name it as "
                                "agent-config");
        }
    }
    for (size_t i = 0; i < count; i++) {
        agent->arguments[i] = argument_of(config_list_item(settings->file, "agent", i));
    }
    agent->config_path = config_string(settings->file, "agent-config");
    if (agent->config_path[0] != '/') {
        return config_error(settings->file, "agent-config", ret_error, "not an absolute path");
    }
    agent->network_fd = -1;
    return STATUS_OK;
}

static enum status agent_user_read(struct launcher_config *settings, char *ret_error)
{
    struct child_settings *agent = &settings->launcher.agent;
    const char *name = config_string(settings->file, "agent-user");
    const struct passwd *user = getpwnam(name);
    int count = ARRAY_SIZE(agent->groups);

    if (!user) {
        return config_error(settings->file, "agent-user", ret_error, "no user \"%s\"", name);
    }
    agent->changes_user = user->pw_uid != geteuid();
    agent->uid = user->pw_uid;
    agent->gid = user->pw_gid;
    /* With the groups that it is in, the TPM's among them. */
    if (getgrouplist(name, user->pw_gid, agent->groups, &count) < 0) {
        return config_error(settings->file, "agent-user", ret_error, "in more than %zu groups",
                            ARRAY_SIZE(agent->groups));
    }
    agent->group_count = (size_t)count;
    settings->launcher.guests.agent_uid = agent->uid;
    return STATUS_OK;
}

static enum status numbers_read(struct launcher_config *settings, char *ret_error)
{
    struct launcher_settings *launcher = &settings->launcher;

    launcher->guest_count_max = (unsigned)config_number(settings->file, "vm-count-max");
    launcher->guests.hides_messages = !config_flag(settings->file, "qemu-messages");
    launcher->memory_mib_max = config_number(settings->file, "memory-mib-max");
    launcher->agent.memory_mib_max = launcher->memory_mib_max;
    launcher->prepare_max_ms = config_number(settings->file, "prepare-seconds-max") * 1000;
    launcher->guests.fence_ms = config_number(settings->file, "fence-seconds") * 1000;
    launcher->shutdown_ms = config_number(settings->file, "shutdown-seconds") * 1000;
    launcher->guests.uid_first = (uid_t)config_number(settings->file, "vm-uid-first");
    if (launcher->agent.uid >= launcher->guests.uid_first &&
        launcher->agent.uid - launcher->guests.uid_first < MONITOR_UID_OFFSET + GUESTS_MAX) {
        return config_error(settings->file, "vm-uid-first", ret_error,
                            "the agent's own user is among the VMs'");
    }
    return STATUS_OK;
}

/* NAME=BRIDGE; the name is added to those that the agent is told. */
static enum status network_read(struct launcher_config *settings, size_t index, char *ret_error)
{
    const char *text = config_list_item(settings->file, "networks", index);
    const size_t length = strcspn(text, "=");
    const char *bridge = text[length] ? text + length + 1 : "";
    char name[NAME_LENGTH_MAX + 1], *names = settings->launcher.agent.networks;

    (void)snprintf(name, sizeof name, "%.*s", (int)length, text);
    if (length > NAME_LENGTH_MAX || name[0] == '-' || !typed_is_valid(TYPED_NAME, name, NULL) ||
        !typed_is_valid(TYPED_MANIFEST_NAME, bridge, NULL) || strlen(bridge) >= IF_NAMESIZE) {
        return config_error(settings->file, "networks", ret_error,
                            "item %zu is not the names of a network and of its bridge, such as "
                            "\"lan=br0\"",
                            index + 1);
    }
    for (size_t i = 0; i < index; i++) {
        if (strncmp(config_list_item(settings->file, "networks", i), text, length + 1) == 0) {
            return config_error(settings->file, "networks", ret_error,
                                "\"%s\" is named twice: give it one bridge", name);
        }
    }
    (void)stpcpy(stpcpy(names + strlen(names), name), " ");
    return STATUS_OK;
}

/* Where the key says, or beside the launcher's own program. */
static enum status helper_find(const struct config_file *file, const char *key, const char *name,
                               char ret_path[PATH_MAX], char *ret_error)
{
    char own[PATH_MAX - NAME_MAX] = "";

    if (config_has(file, key)) {
        (void)snprintf(ret_path, PATH_MAX, "%s", config_string(file, key));
    } else if (readlink("/proc/self/exe", own, sizeof own - 1) > 0) {
        (void)snprintf(ret_path, PATH_MAX, "%.*s/%s", (int)(strrchr(own, '/') - own), own, name);
    }
    return ret_path[0] == '/'
               ? STATUS_OK
               : config_error(file, key, ret_error, "name %s by its absolute path", name);
}

static enum status helpers_read(struct launcher_config *settings, char *ret_error)
{
    settings->disk_program = calloc(1, PATH_MAX);
    settings->monitor_program = calloc(1, PATH_MAX);
    settings->launcher.guests.tpm_program = settings->tpm_program = calloc(1, PATH_MAX);
    if (!settings->disk_program || !settings->monitor_program || !settings->tpm_program) {
        return config_error(settings->file, "disk-helper", ret_error, "out of memory");
    }
    settings->launcher.guests.disk_program = settings->disk_program;
    settings->launcher.guests.monitor_program = settings->monitor_program;
    settings->launcher.guests.log_level = config_string(settings->file, "log-level");
    TRY(helper_find(settings->file, "monitor-helper", "tccp-monitor", settings->monitor_program,
                    ret_error));
    TRY(helper_find(settings->file, "tpm-helper", "tccp-tpm", settings->tpm_program, ret_error));
    return helper_find(settings->file, "disk-helper", "tccp-disk", settings->disk_program,
                       ret_error);
}

static enum status port_read(struct launcher_config *settings, char *ret_error)
{
    struct launcher_settings *launcher = &settings->launcher;
    const size_t count = config_list_size(settings->file, "networks");
    const uid_t uid = launcher->guests.uid_first + PORT_UID_OFFSET;
    char **argument = launcher->port.arguments;
    struct port_texts *texts;

    if (count == 0) {
        return STATUS_OK;
    }
    if (count > AGENT_NETWORKS_MAX) {
        return config_error(settings->file, "networks", ret_error, "name at most %d",
                            AGENT_NETWORKS_MAX);
    }
    if (launcher->agent.uid - uid < PORT_UID_COUNT) {
        return config_error(settings->file, "vm-uid-first", ret_error,
                            "the agent's own user is one of tccp-port's");
    }
    texts = settings->port_texts = calloc(1, sizeof *texts);
    if (!texts) {
        return config_error(settings->file, "networks", ret_error, "out of memory");
    }
    TRY(helper_find(settings->file, "port-helper", "tccp-port", texts->program, ret_error));
    (void)snprintf(texts->uid, sizeof texts->uid, "%u", (unsigned)uid);
    (void)snprintf(texts->instance, sizeof texts->instance, "%d", (int)getpid());
    *argument++ = texts->program;
    *argument++ = argument_of("--uid");
    *argument++ = texts->uid;
    *argument++ = argument_of("--instance");
    *argument++ = texts->instance;
    *argument++ = argument_of("--log-level");
    *argument++ = argument_of(config_string(settings->file, "log-level"));
    for (size_t i = 0; i < count; i++) {
        TRY(network_read(settings, i, ret_error));
        *argument++ = argument_of(config_list_item(settings->file, "networks", i));
    }
    launcher->port.is_port = true;
    return STATUS_OK;
}

enum status launcher_config_read(const char *path, struct launcher_config *ret_settings,
                                 char *ret_error)
{
    OWN(launcher_config) struct launcher_config settings = {0};

    TRY(config_file_read(path, keys, ARRAY_SIZE(keys), &settings.file, ret_error));
    if (perimeter_id_parse(config_string(settings.file, "perimeter"), &settings.perimeter_id) !=
        STATUS_OK) {
        return config_error(settings.file, "perimeter", ret_error,
                            "not a perimeter id (tccp1-...)");
    }
    settings.launcher.guests.qemu = config_string(settings.file, "qemu");
    if (strncmp(settings.launcher.guests.qemu, "/usr/", 5) != 0) {
        return config_error(settings.file, "qemu", ret_error,
                            "QEMU must lie in /usr: VMs see nothing else");
    }
    if (accelerator_choice_of_name(config_string(settings.file, "accelerator"),
                                   &settings.accelerator) != STATUS_OK) {
        return config_error(settings.file, "accelerator", ret_error, "one of auto, tcg, kvm");
    }
    if (log_level_of_name(config_string(settings.file, "log-level"), &settings.log_level) !=
        STATUS_OK) {
        return config_error(settings.file, "log-level", ret_error,
                            "one of error, warning, notice, info, debug");
    }
    TRY(agent_read(&settings, ret_error));
    TRY(agent_user_read(&settings, ret_error));
    TRY(numbers_read(&settings, ret_error));
    TRY(port_read(&settings, ret_error));
    TRY(helpers_read(&settings, ret_error));
    *ret_settings = TAKE(settings);
    return STATUS_OK;
}

void launcher_config_free(struct launcher_config *settings)
{
    if (settings->file) {
        config_file_free(settings->file);
    }
    free(settings->port_texts);
    free(settings->disk_program);
    free(settings->monitor_program);
    free(settings->tpm_program);
    *settings = (struct launcher_config){0};
}
