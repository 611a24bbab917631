/* `tccpctl doctor`: collects the daemons' own checks, and adds those of the system around them. */
#include "cli/common/faults.h"
#include "cli/common/output.h"
#include "cli/doctor/capture.h"
#include "cli/doctor/doctor_commands.h"
#include "cli/doctor/service.h"

#include "lib/client/base/files.h"

#include <pwd.h>
#include <string.h>
#include <unistd.h>

/* A host has a role if it has the role's configuration file. */
static const struct doctor_role {
    const char *config, *program, *unit, *package;
} member = {"/etc/tccp/tcd.conf", "tcd", "tcd", "tccp-coordinator"},
  launcher = {"/etc/tccp/launcher.conf", "nodeagent", "tccp-launcher", "tccp-nodeagent"},
  agent = {"/etc/tccp/nodeagent.conf", "nodeagent", "nodeagent", "tccp-nodeagent"},
  web = {"/etc/tccp/tccp-web.conf", "tccp-web", "tccp-web", "tccp-web"};

/* Returns whether one of the faults is an error. */
static bool faults_copy(struct checkup *checkup, struct view lines)
{
    struct checkup_fault fault;
    bool has_error = false;

    while (lines.size > 0) {
        if (checkup_fault_parse(checkup_split(&lines, '\n'), &fault)) {
            (fault.is_error ? checkup_error : checkup_warning)(checkup, fault.code.text,
                                                               fault.text.text, fault.fix.text);
            has_error |= fault.is_error;
        }
    }
    return has_error;
}

/* The daemons change to their user by themselves, after the checks that need root. */
static const char *user_prefix(const struct doctor_role *role)
{
    return role == &web && geteuid() == 0 && getpwnam("tccp-web")
               ? "setpriv --reuid=tccp-web --regid=tccp-web --init-groups "
               : "";
}

/* Returns whether the host has this role. */
static bool role_check(const struct cli *cli, struct checkup *checkup,
                       const struct doctor_role *role)
{
    OWN(capture) struct capture check = {0};
    bool has_error;

    if (!file_exists(role->config)) {
        return false;
    }
    if (cli->client.verbose) {
        note(cli, "checking %s", role->unit);
    }
    check = capture_run(cli, CHECKUP_TEXT("%s%s --check", user_prefix(role), role->program));
    has_error = faults_copy(checkup, bytes_view(&check.output));
    check.errors[strcspn(check.errors, "\n")] = '\0';
    if (check.status == STATUS_NOT_FOUND) {
        checkup_error(checkup, "program-missing",
                      CHECKUP_TEXT("%s exists, but %s is not installed or does not load",
                                   role->config, role->program),
                      CHECKUP_TEXT("apt reinstall %s", role->package));
        return true;
    }
    if (check.timed_out) {
        checkup_error(checkup, "check-failed",
                      CHECKUP_TEXT("`%s --check` did not finish in %u s", role->program,
                                   cli->client.timeout_s),
                      "look for a mount, name server or TPM that hangs, or raise --timeout");
    } else if (check.status != STATUS_OK && !has_error) {
        checkup_error(checkup, "check-failed",
                      CHECKUP_TEXT("`%s --check` failed: %s", role->program, check.errors),
                      strstr(check.errors, "'--check'")
                          ? CHECKUP_TEXT("upgrade %s to the version of tccpctl", role->package)
                          : CHECKUP_TEXT("check %s", role->config));
    }
    service_checkup(cli, checkup, role->unit);
    return true;
}

static void automatic_upgrades_check(const struct cli *cli, struct checkup *checkup)
{
    OWN(capture) struct capture settings = {0};

    if (!file_exists("/usr/bin/unattended-upgrade")) {
        return;
    }
    settings = capture_run(
        cli,
        "apt-config shell UPGRADE APT::Periodic::Unattended-Upgrade ALL APT::Periodic::Enable");
    if (view_contains(bytes_view(&settings.output), "UPGRADE=") &&
        !view_contains(bytes_view(&settings.output), "='0'")) {
        checkup_warning(
            checkup, "automatic-upgrades",
            "unattended upgrades can install software that this node's policy does not allow",
            "apt remove unattended-upgrades");
    }
}

static void host_check(const struct cli *cli, struct checkup *checkup)
{
    const bool is_member = role_check(cli, checkup, &member);
    const bool is_node = role_check(cli, checkup, &launcher) || role_check(cli, checkup, &agent);
    const bool is_web = role_check(cli, checkup, &web);

    if (is_node) {
        automatic_upgrades_check(cli, checkup);
    }
    /* The manual page is called tccp-launcher.conf(5), and the file is not. */
    if (file_exists("/etc/tccp/tccp-launcher.conf") && !file_exists(launcher.config)) {
        checkup_error(checkup, "config-misnamed", "nothing reads /etc/tccp/tccp-launcher.conf",
                      "mv /etc/tccp/tccp-launcher.conf /etc/tccp/launcher.conf");
    }
    if (!is_member && !is_node && !is_web) {
        checkup_error(checkup, "not-configured",
                      "/etc/tccp has no configuration of a member, a node or tccp-web",
                      "configure this host (docs/operate/install.md); for the whole cluster, "
                      "use `tccpctl status`");
    }
}

enum exit_code doctor_run(struct cli *cli)
{
    static const struct column columns[] = {{"CODE", "code", 0}, {NULL, NULL, 0}};
    OWN(faults) struct faults faults = {0};
    OWN(value) struct value *list = value_list();
    enum exit_code exit_code;

    if (geteuid() != 0) {
        return report(cli, EXIT_DENIED, "sudo tccpctl doctor", "only root can examine this host");
    }
    CLI_TRY(faults_begin(cli, &faults));
    host_check(cli, &faults.checkup);
    CLI_TRY(faults_end(cli, &faults, list));
    exit_code = faults_are_printed(cli) ? output_end(cli) : output_list(cli, list, columns);
    return faults.checkup.has_error ? EXIT_FAILED : exit_code;
}
