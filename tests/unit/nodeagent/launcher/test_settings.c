/* The networks in launcher.conf, and the arguments of tccp-port that are made of them. */
#include "tests/support/base/test.h"

#include "nodeagent/launcher/settings.h"

#include "lib/perimeter/root.h"

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static enum status read_as(const char *user, const char *more, struct launcher_config *ret_config,
                           char *ret_error)
{
    char id[PERIMETER_ID_TEXT_SIZE], path[32];
    int fd = memfd_create("launcher.conf", MFD_CLOEXEC);
    enum status status;

    perimeter_id_print(&(struct digest){{1}}, id);
    assert_true(dprintf(fd,
                        "perimeter = \"%s\"\nagent = {\"/bin/true\"}\nagent-user = \"%s\"\n"
                        "memory-mib-max = 512\n%s\n",
                        id, user, more) > 0);
    (void)snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    status = launcher_config_read(path, ret_config, ret_error);
    (void)close(fd);
    return status;
}

static void assert_refuses(const char *user, const char *more, const char *said)
{
    struct launcher_config config;
    char error[CONFIG_ERROR_SIZE];

    assert_status(read_as(user, more, &config, error), STATUS_MALFORMED);
    if (!strstr(error, said)) {
        fail_msg("%s: %s", more, error);
    }
}

TEST(what_is_no_network_on_a_bridge_is_refused)
{
    static const char *const wrong[] = {
        "lan",
        "lan=",
        "=br0",
        "l n=br0",
        "lan=br/0",
        "lan=a=b",
        "lan=..",
        "--uid=br0",
        "lan=sixteen-letters0",
        "a123456789b123456789c123456789d123456789e123456789f123456789g123=br0"};
    char line[200];

    for (unsigned i = 0; i < ARRAY_SIZE(wrong); i++) {
        (void)snprintf(line, sizeof line, "networks = {\"dmz=br1\", \"%s\"}", wrong[i]);
        assert_refuses("root", line, "networks: item 2 is not");
    }
    assert_refuses("root", "networks = {\"lan=br0\", \"lan=br1\"}", "\"lan\" is named twice");
    assert_refuses("root", "networks = {\"lan=br0\"}\nport-helper = \"tccp-port\"", "absolute");
    /* That user's number is 65534. */
    assert_refuses("nobody", "networks = {\"lan=br0\"}\nvm-uid-first = 61437", "tccp-port's");
}

TEST(tccp_disk_has_an_absolute_path_and_never_the_agents_user)
{
    assert_refuses("root", "disk-helper = \"tccp-disk\"", "tccp-disk by its absolute path");
    assert_refuses("nobody", "vm-uid-first = 63487", "among the VMs'");
}

TEST(the_most_networks_with_the_longest_names_fit_and_one_more_does_not)
{
    OWN(launcher_config) struct launcher_config config = {0};
    char line[8192] = "networks = {", error[CONFIG_ERROR_SIZE];
    size_t used = strlen(line);

    for (unsigned i = 0; i < AGENT_NETWORKS_MAX; i++) {
        used += (size_t)snprintf(line + used, sizeof line - used, "%s\"%0*u=br0\"", i ? ", " : "",
                                 NAME_LENGTH_MAX, i);
    }
    (void)snprintf(line + used, sizeof line - used, "}");
    assert_ok(read_as("root", line, &config, error));
    assert_int_equal(strlen(config.launcher.agent.networks),
                     AGENT_NETWORKS_MAX * (NAME_LENGTH_MAX + 1));
    (void)snprintf(line + used, sizeof line - used, ", \"lan=br0\"}");
    assert_refuses("root", line, "at most 64");
}

TEST(without_networks_there_is_no_port_helper)
{
    OWN(launcher_config) struct launcher_config config = {0};
    char error[CONFIG_ERROR_SIZE];

    assert_ok(read_as("root", "", &config, error));
    assert_null(config.launcher.port.arguments[0]);
    assert_int_equal(config.launcher.shutdown_ms, 30000);
}

TEST(the_port_helper_lies_beside_the_program)
{
    OWN(launcher_config) struct launcher_config config = {0};
    char error[CONFIG_ERROR_SIZE];

    assert_ok(read_as("root", "networks = {\"lan=br0\", \"lan2=br0.7\"}", &config, error));
    assert_non_null(strstr(config.launcher.port.arguments[0], "/nodeagent/launcher/tccp-port"));
    assert_string_equal(config.launcher.agent.networks, "lan lan2 ");
}
