#include "cli/doctor/service.h"

#include "cli/doctor/capture.h"

#include <string.h>
#include <unistd.h>

/*
 * Faults that only a running daemon can see, causes before their effects. Each lasts from its event
 * until the one that ends it, or until the launcher starts another agent. An agent that keeps its
 * registration does not log its recovery, so some events count only while it has none.
 */
static const struct logged_fault {
    const char *event, *ending_event;
    bool only_if_unregistered;
    const char *code, *text, *fix;
} logged_faults[] = {
    {"tpm-unavailable", "tpm-available", false, "tpm-unusable", "the TPM has stopped working",
     "look for the cause in `dmesg`, and see `man nodeagent`"},
    {"refused-by-coordinator", "registered", true, "node-refused",
     "the coordinator refuses this node",
     "as an operator, run `tccpctl node explain`; add a new host to the manifest first"},
    {"coordinator-connection-lost", "registered", true, "node-not-registered",
     "this node cannot register",
     "check the setting perimeter, this host's clock, and `tccpctl status`"},
    {"not-joined", "running", false, "member-not-joined", "this member has not joined the cluster",
     "bootstrap the cluster if it is new; if all members have lost their state, use `tccpctl "
     "cluster recover --backup FILE`; otherwise stop tcd and run doctor again to check the TPM"},
};

static bool is_event(struct view line, const char *event)
{
    return view_begins_with(line, CHECKUP_TEXT("%s ", event));
}

/* Returns the rest of the last line that begins with the prefix, or "". */
static struct checkup_text last_line_after(const struct capture *capture, const char *prefix)
{
    const size_t length = strlen(prefix);
    struct checkup_text found = {""};

    for (struct view rest = bytes_view(&capture->output); rest.size > 0;) {
        const struct view line = checkup_split(&rest, '\n');

        if (view_begins_with(line, prefix)) {
            found =
                checkup_format("%.*s", (int)(line.size - length), (const char *)line.data + length);
        }
    }
    return found;
}

static bool property_is(const struct capture *properties, const char *prefix, const char *value)
{
    return strcmp(last_line_after(properties, prefix).text, value) == 0;
}

/* Returns whether it has reported the fault. */
static bool logged_fault_check(struct checkup *checkup, const struct logged_fault *fault,
                               struct view log)
{
    struct view last = {0};
    bool is_unregistered = false, has_ended = false;

    while (log.size > 0) {
        struct view line = checkup_split(&log, '\n');

        is_unregistered |= is_event(line, "agent-started") || is_event(line, "registration-lost");
        is_unregistered &= !is_event(line, "registered");
        /* A rate-limited line is written late, perhaps after its fault has ended. */
        if (is_event(line, fault->event) && !(has_ended && view_contains(line, " repeated="))) {
            (void)checkup_split(&line, ' ');
            last = line;
        } else if (is_event(line, fault->ending_event) || is_event(line, "agent-started")) {
            last.size = 0;
            has_ended = is_event(line, fault->ending_event);
        }
    }
    if (last.size == 0 || (fault->only_if_unregistered && !is_unregistered)) {
        return false;
    }
    checkup_error(checkup, fault->code,
                  CHECKUP_TEXT("%s: %.*s", fault->text, (int)last.size, (const char *)last.data),
                  fault->fix);
    return true;
}

static void log_check(const struct cli *cli, struct checkup *checkup, const char *invocation)
{
    OWN(capture)
    struct capture log = capture_run(
        cli,
        CHECKUP_TEXT("journalctl --quiet --output=cat --lines=20000 _SYSTEMD_INVOCATION_ID=%.32s",
                     invocation));

    for (size_t i = 0; i < ARRAY_SIZE(logged_faults); i++) {
        if (logged_fault_check(checkup, &logged_faults[i], bytes_view(&log.output))) {
            return;
        }
    }
}

static void failure_report(const struct cli *cli, struct checkup *checkup, const char *unit)
{
    OWN(capture)
    struct capture log = capture_run(
        cli,
        CHECKUP_TEXT("journalctl --quiet --output=cat --boot --lines=1 --identifier=%s", unit));

    checkup_error(
        checkup, "service-failing",
        CHECKUP_TEXT("%s fails; its last message was: %s", unit, last_line_after(&log, "").text),
        CHECKUP_TEXT("remove the cause that `journalctl -u %s` shows, then: systemctl start %s",
                     unit, unit));
}

static void definition_check(struct checkup *checkup, const char *unit,
                             const struct capture *properties)
{
    if (property_is(properties, "UnitFileState=", "disabled")) {
        checkup_error(checkup, "service-disabled",
                      CHECKUP_TEXT("%s will not start at the next boot", unit),
                      CHECKUP_TEXT("systemctl enable %s", unit));
    }
    if (property_is(properties, "NeedDaemonReload=", "yes")) {
        checkup_warning(checkup, "unit-not-reloaded",
                        CHECKUP_TEXT("systemd has not read the changed unit of %s", unit),
                        "systemctl daemon-reload");
    }
    if (strcmp(unit, "tccp-web") != 0 && !property_is(properties, "LimitMEMLOCK=", "infinity")) {
        checkup_error(checkup, "memory-lock-limited",
                      CHECKUP_TEXT("%s may not lock all of its memory", unit),
                      CHECKUP_TEXT("set LimitMEMLOCK=infinity with `systemctl edit %s`", unit));
    }
}

static void conflict_check(const struct cli *cli, struct checkup *checkup)
{
    OWN(capture) struct capture enabled = capture_run(cli, "systemctl is-enabled nodeagent");

    if (enabled.status == STATUS_OK) {
        checkup_error(
            checkup, "service-conflict",
            "nodeagent.service is enabled, but starting it stops the launcher and its VMs",
            "systemctl disable nodeagent");
    }
}

void service_checkup(const struct cli *cli, struct checkup *checkup, const char *unit)
{
    OWN(capture) struct capture properties = {0};

    if (access("/run/systemd/system", F_OK) != 0) {
        return;
    }
    properties = capture_run(cli, CHECKUP_TEXT("systemctl show %s.service", unit));
    if (properties.status != STATUS_OK) {
        checkup_error(checkup, "check-failed", "systemd does not answer", "see `systemctl status`");
        return;
    }
    if (!property_is(&properties, "LoadState=", "loaded")) {
        checkup_error(
            checkup, "service-unavailable",
            CHECKUP_TEXT("%s.service cannot be loaded (%s)", unit,
                         last_line_after(&properties, "LoadState=").text),
            property_is(&properties, "LoadState=", "masked")
                ? CHECKUP_TEXT("systemctl unmask %s", unit)
                : CHECKUP_TEXT("correct what `systemd-analyze verify %s.service` reports", unit));
        return;
    }
    definition_check(checkup, unit, &properties);
    if (strcmp(unit, "tccp-launcher") == 0) {
        conflict_check(cli, checkup);
    }
    if (property_is(&properties, "ActiveState=", "inactive")) {
        checkup_error(checkup, "service-stopped", CHECKUP_TEXT("%s is not running", unit),
                      CHECKUP_TEXT("systemctl start %s", unit));
    } else if (property_is(&properties, "ActiveState=", "failed") ||
               (property_is(&properties, "ActiveState=", "activating") &&
                !(property_is(&properties, "NRestarts=", "0") &&
                  property_is(&properties, "Result=", "success")))) {
        failure_report(cli, checkup, unit);
    } else {
        log_check(cli, checkup, last_line_after(&properties, "InvocationID=").text);
    }
}
