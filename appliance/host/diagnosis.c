#include "appliance/host/diagnosis.h"

#include "lib/base/time_text.h"
#include "lib/perimeter/root.h"
#include "lib/protocol/cluster/member_status.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>

/* A node refuses launches when it has less free space than this. */
enum { FREE_SHARE_MIN = 20, FREE_SIZE_ENOUGH = 1 << 30 };
enum { CLOCK_SKEW_MAX_S = 300 };

PRINTF_LIKE(2, 3) static struct host_diagnosis say(const char *code, const char *format, ...)
{
    struct host_diagnosis diagnosis = {.code = code};
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(diagnosis.text, sizeof diagnosis.text, format, arguments);
    va_end(arguments);
    return diagnosis;
}

static const char *clock_hint(const struct host_facts *facts)
{
    return facts->init.image.nts.count > 0 ? "check the NTS servers that its image pins"
                                           : "check time-servers in its configuration";
}

static bool is_in_phase(const struct host_facts *facts, enum wire_phase phase)
{
    return facts->member && wire_phase_of(facts->member->phase) == phase;
}

bool host_facts_show_service(const struct host_facts *facts)
{
    const bool is_proven = facts->init.trial_left_s == 0 || facts->history.qemu.works;

    return (facts->history.registration != 0 && is_proven) ||
           (is_in_phase(facts, WIRE_PHASE_RUNNING) && *facts->member->leader);
}

static bool is_about_boot(enum refusal_code code)
{
    return code == REFUSAL_EVENT_UNEXPECTED || code == REFUSAL_EVENT_MISSING ||
           code == REFUSAL_EVENT_LOG || code == REFUSAL_SECURE_BOOT ||
           code == REFUSAL_PCR_NOT_ALLOWED || code == REFUSAL_FILE_NOT_ALLOWED ||
           code == REFUSAL_IMA_VIOLATION || code == REFUSAL_IMA_LOG || code == REFUSAL_FIRMWARE;
}

/* Only a second clock can tell a clock that is ahead from an endorsement that has expired. */
static struct host_diagnosis of_expiry(const struct host_facts *facts, bool is_clock_confirmed)
{
    if (is_clock_confirmed) {
        return say("endorsement-expired",
                   "the cluster's endorsement has expired; get a request for a new one with "
                   "`tccpctl cluster request --addr relay:MEMBER --challenge HEX`");
    }
    return say("wrong-clock",
               "the host's clock says %s, when the cluster's endorsement is not valid; %s, "
               "or renew the endorsement if that time is right",
               time_show(facts->now_s).text, clock_hint(facts));
}

static struct host_diagnosis of_refusal(const struct host_facts *facts, enum refusal_code code,
                                        const char *detail, bool is_clock_confirmed)
{
    const char *hint = refusal_hint(code);
    char perimeter[PERIMETER_ID_TEXT_SIZE];

    if (code == REFUSAL_WRONG_PERIMETER) {
        perimeter_id_print(&facts->init.image.perimeter_id, perimeter);
        return say("wrong-perimeter",
                   "the coordinator belongs to another perimeter than %s, for which this image was "
                   "built; correct the configuration, or write the right image to the drive",
                   perimeter);
    }
    if (code == REFUSAL_NOT_YET_VALID) {
        return say("wrong-clock", "the host's clock is behind (%s); %s", detail, clock_hint(facts));
    }
    if (code == REFUSAL_CERTIFICATE_EXPIRED || code == REFUSAL_ENDORSEMENT_EXPIRED) {
        return of_expiry(facts, is_clock_confirmed);
    }
    if (code == REFUSAL_EK_NOT_IN_MANIFEST) {
        return say("not-in-manifest", "this host's TPM is not in the manifest; add the output of "
                                      "`tccpctl host identity`, and have it signed and applied");
    }
    if (is_about_boot(code)) {
        return say("boot-refused",
                   "this boot was refused, because %s (%s); boot an approved image, or have this "
                   "one approved with `tccpctl policy predict`",
                   refusal_sentence(code), detail);
    }
    return say("refused", "the host was not admitted, because %s%s%s%s%s", refusal_sentence(code),
               *detail ? ": " : "", detail, *hint ? "; " : "", hint);
}

static struct host_diagnosis of_member(const struct host_facts *facts, bool is_clock_confirmed)
{
    const Tccp__OwnState *own = facts->member->own;
    const char *unreachable = facts->history.unreachable.text;

    if (is_in_phase(facts, WIRE_PHASE_RUNNING)) {
        return say("no-leader", "the member reaches no majority of the members; check that they "
                                "run, and the network between them");
    }
    if (is_in_phase(facts, WIRE_PHASE_ENDORSEMENT_EXPIRED)) {
        return of_expiry(facts, is_clock_confirmed);
    }
    if (is_in_phase(facts, WIRE_PHASE_AWAITING_ENDORSEMENT)) {
        return say("not-joined",
                   "the member has made a seed, and waits for `tccpctl cluster bootstrap "
                   "--endorsement FILE --addr relay:%s`",
                   facts->member->member);
    }
    if (own && *own->rejoin_reason) {
        return say(own->seed_locked ? "volume-locked" : "not-joined",
                   "the member cannot use its state, and waits for another member to admit it: %s",
                   own->rejoin_reason);
    }
    return say("not-joined",
               "the member has reached no cluster to join%s%s; check the network, or start a new "
               "cluster with `tccpctl cluster bootstrap --addr relay:%s`",
               *unreachable ? ": " : "", unreachable, facts->member->member);
}

static struct host_diagnosis of_outage(const struct host_facts *facts, bool is_clock_confirmed)
{
    const struct service_history *history = &facts->history;

    if (facts->init.service == SERVICE_UNCONFIGURED) {
        return say("unconfigured",
                   "the configuration has no %s yet; `tccpctl site apply` sets that key, or else "
                   "use `tccpctl host configure`",
                   facts->init.image.role == IMAGE_NODE ? "coordinators" : "bundle");
    }
    if (facts->bundle.code != REFUSAL_NONE) {
        return of_refusal(facts, facts->bundle.code, facts->bundle.detail, is_clock_confirmed);
    }
    if (history->refusal != REFUSAL_NONE && !is_in_phase(facts, WIRE_PHASE_RUNNING)) {
        return of_refusal(facts, history->refusal, history->refusal_detail.text,
                          is_clock_confirmed);
    }
    if (*history->volume_error.text) {
        return say("volume-locked", "the volume is locked: %s", history->volume_error.text);
    }
    if (facts->member) {
        return of_member(facts, is_clock_confirmed);
    }
    if (facts->init.service == SERVICE_HALTED) {
        return say("service-failed", "the member has halted until the next boot: %s",
                   history->failure.text);
    }
    if (*history->failure.text) {
        return say("service-failed", "the service does not run: %s", history->failure.text);
    }
    if (*history->unreachable.text) {
        return say(
            "wrong-network",
            "no coordinator can be reached (%s); this is expected until the cluster is founded; "
            "otherwise check that it runs, and this host's addresses, gateway and coordinators",
            history->unreachable.text);
    }
    return say("starting", "the %s is starting", image_role_name(facts->init.image.role));
}

static bool members_dispute_clock(const Tccp__StatusReply *status)
{
    for (size_t i = 0; status && status->members && i < status->members->n_members; i++) {
        if (strcmp(status->members->members[i]->name, status->member) == 0) {
            return status->members->members[i]->clock_wrong;
        }
    }
    return false;
}

static bool times_agree(uint64_t first_s, uint64_t second_s)
{
    return MAX(first_s, second_s) - MIN(first_s, second_s) <= CLOCK_SKEW_MAX_S;
}

/* The host does its work, but may have lost its redundancy. */
static struct host_diagnosis of_service(const struct host_facts *facts)
{
    const struct mirror_status *mirror = &facts->init.mirror;
    const char *well = facts->member ? "the member is running, and the cluster has a leader"
                                     : "the node is registered";

    if (mirror->state == MIRROR_DEGRADED) {
        return say("mirror-degraded",
                   "the host runs on one drive, because %s; to replace a drive, put the new one's "
                   "serial number into `mirror`, and run `tccpctl host configure`",
                   mirror->problem);
    }
    if (*facts->nics.weakness) {
        return say("bond-degraded", "%s; check its cable and its switch port",
                   facts->nics.weakness);
    }
    return mirror->state == MIRROR_REBUILDING
               ? say("ok", "%s; its mirror is being rebuilt (%u%%)", well, mirror->percent)
               : say("ok", "%s", well);
}

/* Causes come before their effects: a wrong clock, for example, also makes registrations fail. */
struct host_diagnosis host_diagnose(const struct host_facts *facts, uint64_t caller_s)
{
    const struct time_shown now = time_show(facts->now_s);

    if (facts->is_volume_read_only || *facts->history.drive_error.text) {
        return say("drive-failed",
                   "the drive %s has failed (%s); check the drive and its cables, and then run "
                   "`tccpctl host reboot`",
                   facts->init.mirror.drives[0],
                   facts->is_volume_read_only ? "its file system has become read-only"
                                              : facts->history.drive_error.text);
    }
    if (*facts->nics.mismatch || *facts->nics.outage) {
        return say("wrong-network", "%s; check the cable, and the NICs in the configuration",
                   *facts->nics.mismatch ? facts->nics.mismatch : facts->nics.outage);
    }
    if (*facts->init.dhcp_interface && !dhcp_lease_exists(&facts->init.lease)) {
        return say("wrong-network",
                   "no DHCP server has given %s an address; check the server, and the VLAN",
                   facts->init.dhcp_interface);
    }
    if (*facts->init.iommu_fault) {
        return say("no-iommu", "%s", facts->init.iommu_fault);
    }
    if (init_status_has_reset_fault(&facts->init)) {
        return say("memory-not-cleared",
                   "the firmware does not accept the request to clear the memory after a reset; "
                   "turn on memory overwrite (MOR) in its setup, or build the image with "
                   "--allow-uncleared-memory, which rules out strict mode");
    }
    if (*facts->init.fault) {
        return say("setup-failed", "%s", facts->init.fault);
    }
    if (facts->init.image.is_diagnostic) {
        return say("diagnostic-image",
                   "the drive and the network work; a diagnostic image starts no service, so write "
                   "an ordinary one to the drive");
    }
    if (facts->init.awaits_time) {
        return say("awaiting-time",
                   "the host waits for the time from its image's NTS servers (%s); if this lasts, "
                   "check that it can resolve and reach them (by default on TCP port 4460 and UDP "
                   "port 123), and see chronyd's lines in `tccpctl host log`",
                   facts->init.image.nts.list);
    }
    if (facts->volume_free < MIN(facts->volume_size / FREE_SHARE_MIN, FREE_SIZE_ENOUGH)) {
        return say("disk-full", "the disk is full, with %" PRIu64 " of %" PRIu64 " MiB free; %s",
                   facts->volume_free >> 20, facts->volume_size >> 20,
                   facts->init.image.role == IMAGE_NODE
                       ? "migrate VMs away, or lower image-cache-mib"
                       : "give the member a larger drive");
    }
    if (caller_s != 0 && !times_agree(caller_s, facts->now_s)) {
        return say("wrong-clock", "the host's clock says %s, but yours says %s; %s", now.text,
                   time_show(caller_s).text, clock_hint(facts));
    }
    if (caller_s == 0 && facts->init.was_clock_behind &&
        times_agree(facts->now_s, facts->init.image.time_s + facts->uptime_s)) {
        return say("wrong-clock",
                   "the host's clock was older than its image, and has not been set since; %s",
                   clock_hint(facts));
    }
    if (members_dispute_clock(facts->member)) {
        return say("wrong-clock", "the host's clock says %s, and the other members disagree; %s",
                   now.text, clock_hint(facts));
    }
    if (*facts->history.tpm_error.text) {
        return say("tpm-failed", "the TPM cannot be used: %s", facts->history.tpm_error.text);
    }
    if (facts->history.registration != 0 && *facts->history.qemu.error.text) {
        return say("cannot-run-vms",
                   "QEMU does not start on this node (%s); see `tccpctl host log`",
                   facts->history.qemu.error.text);
    }
    if (!host_facts_show_service(facts)) {
        return of_outage(facts, caller_s != 0);
    }
    return of_service(facts);
}
