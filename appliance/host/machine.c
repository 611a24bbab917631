#include "appliance/host/machine.h"

#include "appliance/host/reconfigure.h"
#include "lib/appliance/sysfs.h"
#include "lib/base/log.h"
#include "lib/perimeter/bundle.h"
#include "lib/transport/timer.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/statvfs.h>

struct machine_path host_machine_path(const struct host_machine *machine, const char *path)
{
    struct machine_path whole;

    (void)snprintf(whole.text, sizeof whole.text, "%s%s", machine->root, path);
    return whole;
}

enum status host_machine_ask(const struct host_machine *machine, enum init_request request,
                             struct view payload, struct bytes *ret_reply, char *ret_sentence)
{
    const enum status status =
        init_link_call(machine->link, request, payload, ret_reply, ret_sentence);

    if (status == STATUS_CLOSED) {
        log_event(LOG_NOTICE, "init-link-closed", "request=%d", request);
        _Exit(EXIT_FAILURE);
    }
    return status;
}

/* --- devices --- */

static struct nic_findings nics_judge(const struct host_machine *machine,
                                      const struct host_settings *settings)
{
    struct host_network network;
    struct setting_fault fault;

    ASSERT(host_network_plan(settings, &network, &fault) == STATUS_OK);
    return nic_survey_judge(&machine->nics, &network);
}

/* A drive that the present configuration names already may be broken or missing. */
static bool lacks_drives(const struct host_machine *machine, const struct host_settings *wanted,
                         char *ret_sentence)
{
    const struct init_status *init = &machine->facts.init;
    bool keeps_data = wanted->counts[SETTING_MIRROR] == 0;

    for (unsigned i = 0; i < wanted->counts[SETTING_MIRROR]; i++) {
        const struct setting_word serial = host_settings_word(wanted, SETTING_MIRROR, i);
        const struct surveyed_drive *drive = drive_survey_find(&machine->drives, serial.text);
        const char *objection =
            drive_mirror_objection(drive, init->mirror.volume_size, init->sector_size);

        if (objection &&
            !host_settings_contain(&machine->settings, SETTING_MIRROR, view_string(serial.text))) {
            (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE,
                           "the drive %s %s; `tccpctl host status` lists the drives", serial.text,
                           objection);
            return true;
        }
        keeps_data |= drive && (strcmp(drive->name, init->mirror.drives[0]) == 0 ||
                                (strcmp(drive->name, init->mirror.drives[1]) == 0 &&
                                 init->mirror.state == MIRROR_COMPLETE));
    }
    if (keeps_data ||
        view_equal(wanted->entries[SETTING_MIRROR], machine->settings.entries[SETTING_MIRROR])) {
        return false;
    }
    (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE,
                   "mirror must name a drive that `tccpctl host status` shows as in-use, such as "
                   "the serial number of %s",
                   init->mirror.drives[0]);
    return true;
}

bool host_machine_lacks_devices(const struct host_machine *machine,
                                const struct host_settings *wanted, char *ret_sentence)
{
    (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE, "%s", nics_judge(machine, wanted).mismatch);
    return *ret_sentence || lacks_drives(machine, wanted, ret_sentence);
}

static void devices_observe(struct host_machine *machine)
{
    nic_survey_take(machine->root, &machine->nics);
    drive_survey_take(machine->root, &machine->drives);
    inventory_take(machine->root, &machine->nics, &machine->drives, &machine->facts.init,
                   &machine->inventory);
    machine->facts.nics = nics_judge(machine, &machine->settings);
}

/* --- observing --- */

struct view host_machine_read_log(const struct host_machine *machine, uint64_t *position,
                                  struct bytes *ret_reply)
{
    OWN(writer) struct writer payload = writer_new(sizeof *position);
    struct reader reader;

    writer_u64(&payload, *position);
    if (host_machine_ask(machine, INIT_LOG, (struct view){payload.data, payload.size}, ret_reply,
                         NULL) != STATUS_OK) {
        return (struct view){0};
    }
    reader = reader_of(bytes_view(ret_reply));
    *position = reader_u64(&reader);
    return reader_rest(&reader);
}

static enum status status_observe(struct host_machine *machine, char *ret_sentence)
{
    OWN(bytes) struct bytes reply = {0};

    TRY(host_machine_ask(machine, INIT_STATUS, (struct view){0}, &reply, ret_sentence));
    ASSERT(reply.size == sizeof machine->facts.init);
    memcpy(&machine->facts.init, reply.data, reply.size);
    return STATUS_OK;
}

/* If tcd does not start because of its bundle, it logs no code. This finds the code again. */
static void bundle_observe(struct host_machine *machine)
{
    struct host_facts *facts = &machine->facts;
    const struct bundle_expectation expectation = {.perimeter_id = facts->init.image.perimeter_id,
                                                   .memory.pinned =
                                                       facts->init.image.succession_pin,
                                                   .now_s = facts->now_s,
                                                   .tolerate_expired_manifest = true,
                                                   .tolerate_no_endorsement = true};
    const struct view bytes = host_settings_value(&machine->settings, SETTING_BUNDLE, 0);
    OWN(bundle) struct bundle *bundle = NULL;

    if (bytes.size == 0 || facts->member || !*facts->history.failure.text ||
        bundle_check(bytes, &expectation, &bundle, &facts->bundle) != STATUS_REFUSED) {
        facts->bundle.code = REFUSAL_NONE;
    }
}

void host_machine_observe(struct host_machine *machine)
{
    struct host_facts *facts = &machine->facts;
    OWN(bytes) struct bytes reply = {0};
    struct statvfs volume;

    (void)!status_observe(machine, NULL);
    facts->now_s = time_wall_s();
    facts->uptime_s = time_boot_ms() / 1000;
    service_history_parse(&facts->history,
                          host_machine_read_log(machine, &machine->log_position, &reply),
                          facts->uptime_s);
    if (facts->init.is_volume_mounted &&
        statvfs(host_machine_path(machine, HOST_VOLUME_DIRECTORY).text, &volume) == 0) {
        facts->volume_size = (uint64_t)volume.f_blocks * volume.f_frsize;
        facts->volume_free = (uint64_t)volume.f_bavail * volume.f_frsize;
        facts->is_volume_read_only = volume.f_flag & ST_RDONLY;
    }
    devices_observe(machine);
    bundle_observe(machine);
}

/* --- the configuration --- */

static enum status settings_load(struct host_machine *machine, char *ret_sentence)
{
    OWN(bytes) struct bytes record = {0};
    struct setting_fault fault;

    TRY(host_machine_ask(machine, INIT_CONFIG_READ, (struct view){0}, &record, ret_sentence));
    if (host_settings_parse(bytes_view(&record), machine->facts.init.image.role, &machine->settings,
                            &fault) != STATUS_OK) {
        (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE, "the configuration is invalid: %s",
                       fault.text);
        return STATUS_MALFORMED;
    }
    bytes_free(&machine->record);
    machine->record = TAKE(record);
    return STATUS_OK;
}

enum status host_machine_store(struct host_machine *machine, struct writer *record,
                               char *ret_sentence)
{
    TRY(record->status);
    host_machine_observe(machine);
    TRY(host_machine_ask(machine, INIT_CONFIG_WRITE, (struct view){record->data, record->size},
                         NULL, ret_sentence));
    /* init has restarted the service, so what that has logged so far is out of date. */
    if (!machine->facts.init.is_volume_mounted) {
        service_history_clear(&machine->facts.history);
    }
    return settings_load(machine, ret_sentence);
}

void host_machine_end_network_trial(struct host_machine *machine, bool falls_back)
{
    OWN(writer) struct writer record = writer_new(HOST_SETTINGS_SIZE_MAX);
    char sentence[INIT_SENTENCE_SIZE] = "";

    if (!reconfigure_is_on_trial(&machine->settings, &machine->boot)) {
        return;
    }
    reconfigure_end_trial(&machine->settings, falls_back, &record);
    if (host_machine_store(machine, &record, sentence) != STATUS_OK) {
        log_event(LOG_ERROR, "configuration-not-stored", "text=\"%s\"", sentence);
    } else if (falls_back) {
        log_event(LOG_WARNING, "network-restored",
                  "text=\"no operator has connected; rebooting with the previous network\"");
        (void)!host_machine_ask(machine, INIT_REBOOT, (struct view){0}, NULL, NULL);
    } else {
        log_event(LOG_NOTICE, "network-kept", "text=\"an operator has connected\"");
    }
}

enum status host_machine_open(struct host_machine *machine, char *ret_sentence)
{
    const struct sysfs_line boot = sysfs_line(machine->root, "proc/sys/kernel/random/boot_id");

    if (!*boot.text) {
        (void)snprintf(ret_sentence, INIT_SENTENCE_SIZE, "the kernel's boot_id cannot be read");
        return STATUS_IO;
    }
    machine->boot = sha256(view_string(boot.text));
    TRY(status_observe(machine, ret_sentence));
    return settings_load(machine, ret_sentence);
}
