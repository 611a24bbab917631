#include "appliance/init/requests.h"

#include "appliance/init/run_files.h"
#include "appliance/init/spawn.h"
#include "lib/appliance/volume.h"
#include "lib/base/log.h"
#include "lib/base/text.h"

#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <unistd.h>

static enum status fail(struct writer *reply, enum status status, const char *sentence)
{
    writer_view(reply, view_string(sentence));
    return status;
}

static enum status record_read(const struct closed_host *host, enum drive_record record,
                               struct writer *reply)
{
    OWN(bytes) struct bytes content = {0};

    TRY(drive_set_read(&host->drives, record, &content));
    writer_view(reply, bytes_view(&content));
    return STATUS_OK;
}

static enum status volume_mount(struct closed_host *host, struct view key, bool formats,
                                struct writer *reply)
{
    OWN(bytes) struct bytes label = {0};
    const char *failed;

    if (key.size != VOLUME_KEY_SIZE) {
        return STATUS_MALFORMED;
    }
    if (formats && drive_set_read(&host->drives, DRIVE_RECORD_LABEL, &label) != STATUS_NOT_FOUND) {
        return fail(reply, STATUS_EXISTS, "the volume has a label, and is not formatted again");
    }
    failed = drive_set_assemble(&host->drives, key);
    failed = failed ? failed : crypt_volume_mount(&host->volume, key, formats);
    if (failed) {
        writer_format(reply, "the volume cannot be used, because %s failed; check the drive",
                      failed);
    }
    return failed ? STATUS_IO : STATUS_OK;
}

static enum status status_read(struct closed_host *host, struct writer *reply)
{
    struct init_status *status = &host->status;
    const uint64_t now_s = uptime_s();

    status->slot = host->slots.running;
    status->trial_left_s =
        host->slots.is_on_trial ? INIT_TRIAL_S - (unsigned)MIN(now_s, INIT_TRIAL_S - 1) : 0;
    status->sector_size = host->drives.drives[0].about.sector_size;
    status->drive_size = host->drives.drives[0].about.size;
    status->mirror = drive_set_status(&host->drives);
    status->lease = host->network.lease;
    status->is_volume_mounted = host->volume.is_mounted;
    status->service = host_services_state(&host->services);
    writer_view(reply, (struct view){(const uint8_t *)status, sizeof *status});
    return STATUS_OK;
}

static enum status log_read(const struct log_ring *ring, struct view payload, struct writer *reply)
{
    struct reader reader = reader_of(payload);
    uint64_t position = reader_u64(&reader);

    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    writer_u64(reply, ring->end);
    for (struct view part; (part = log_ring_peek(ring, &position)).size; position += part.size) {
        writer_view(reply, part);
    }
    return STATUS_OK;
}

/* Runs the service's program with an option that only asks the TPM, and replies with its output. */
static enum status tpm_inspect(const struct closed_host *host, const char *option,
                               struct writer *reply)
{
    const char *program = host->status.image.role == IMAGE_NODE ? "nodeagent" : "tcd";
    const char *certificate = access(ETC(HOST_FILE_EK_CERTIFICATE), F_OK) == 0
                                  ? "--ek-certificate=" ETC(HOST_FILE_EK_CERTIFICATE)
                                  : NULL;
    const int output = memfd_create("output", MFD_CLOEXEC);
    const int exit_status = spawn_tool(
        host->panel, PRIVILEGE_SERVICE,
        SPAWN_ARGUMENTS(program, option, "--tcti=device:/dev/tpmrm0", certificate), output);
    uint8_t text[4096];
    const ssize_t size = pread(output, text, sizeof text, 0);

    (void)close(output);
    if (exit_status != 0 || size < 0) {
        return fail(reply, STATUS_TPM, "the TPM cannot be used; `tccpctl host log` says why");
    }
    writer_view(reply, (struct view){text, (size_t)size});
    return STATUS_OK;
}

static enum status evidence_save(const struct closed_host *host, struct writer *reply)
{
    run_files_remove_evidence();
    TRY(tpm_inspect(host, "--save-evidence=" HOST_EVIDENCE_DIRECTORY, reply));
    run_files_share_evidence();
    return STATUS_OK;
}

static enum status config_write(struct closed_host *host, struct view config, struct writer *reply)
{
    char sentence[INIT_SENTENCE_SIZE] = "";
    const enum status status =
        run_files_render(config, &host->status.image, &host->network.lease, sentence);
    OWN(bytes) struct bytes copy = {0};
    struct host_settings settings;
    struct setting_fault fault;

    if (status != STATUS_OK) {
        return fail(reply, status, sentence);
    }
    TRY(host_settings_parse(config, host->status.image.role, &settings, &fault));
    TRY(bytes_copy(config, &copy));
    if (drive_set_write(&host->drives, DRIVE_RECORD_CONFIG, config) != STATUS_OK) {
        return fail(reply, STATUS_IO, "the host's drive cannot be written");
    }
    bytes_free(&host->config);
    host->config = TAKE(copy);
    drive_set_configure(&host->drives, &settings);
    drive_set_tend(&host->drives);
    TRY(run_files_switch());
    /* By killing chronyd again and again, the operator could keep a brief correction going. */
    if (host->status.image.nts.count == 0 || host->status.awaits_time) {
        host_services_restart(&host->services, SERVICE_CLOCK);
    }
    if (!host->volume.is_mounted) {
        host_services_restart(&host->services, SERVICE_MAIN);
    }
    return STATUS_OK;
}

static enum status lease_apply(struct closed_host *host, struct view payload)
{
    char sentence[INIT_SENTENCE_SIZE];
    struct dhcp_lease lease;

    if (payload.size != sizeof lease || !*host->status.dhcp_interface) {
        return STATUS_DENIED;
    }
    memcpy(&lease, payload.data, sizeof lease);
    TRY(run_files_render(bytes_view(&host->config), &host->status.image, &lease, sentence));
    TRY(run_files_switch());
    return booted_network_lease(&host->network, &lease);
}

static enum status slot_change(struct boot_slots *slots, enum init_request request,
                               struct view payload, struct writer *reply)
{
    struct reader reader = reader_of(payload);
    const uint64_t number = reader_u64(&reader);
    const struct view rest = reader_rest(&reader);
    struct digest digest;
    enum status status;

    if (!reader_done(&reader)) {
        return STATUS_MALFORMED;
    }
    if (request == INIT_SLOT_WRITE) {
        status = boot_slots_write(slots, number, rest);
    } else {
        TRY(digest_of_view(rest, &digest));
        status = boot_slots_try(slots, number, &digest);
    }
    if (status == STATUS_BUSY) {
        return fail(reply, status,
                    "the running image is on trial; finish its update, or return to the previous "
                    "image with `tccpctl host reboot`");
    }
    if (status == STATUS_NOT_READY) {
        return fail(reply, status,
                    "it has booted an outdated drive of its mirror; reboot it first");
    }
    if (status == STATUS_UNTRUSTED) {
        return fail(reply, status, "the slot does not hold what was sent; check the drive");
    }
    return status;
}

static enum status slot_keep(struct closed_host *host, struct writer *reply)
{
    if (!host->volume.is_mounted) {
        return fail(reply, STATUS_NOT_READY, "this image has not unlocked the volume yet");
    }
    TRY(boot_slots_keep(&host->slots));
    log_event(LOG_NOTICE, "slot-kept", "slot=%u", host->slots.running);
    return STATUS_OK;
}

static enum status end(struct closed_host *host, enum host_ending ending)
{
    host->ending = ending;
    return STATUS_OK;
}

static enum status answer(struct closed_host *host, enum init_request request, struct view payload,
                          struct writer *reply)
{
    switch (request) {
    case INIT_LABEL_READ:
        return record_read(host, DRIVE_RECORD_LABEL, reply);
    case INIT_LABEL_WRITE:
        return drive_set_write(&host->drives, DRIVE_RECORD_LABEL, payload);
    case INIT_SEED_READ:
        return record_read(host, DRIVE_RECORD_SEED, reply);
    case INIT_SEED_WRITE:
        return drive_set_write(&host->drives, DRIVE_RECORD_SEED, payload);
    case INIT_VOLUME_FORMAT:
    case INIT_VOLUME_MOUNT:
        return volume_mount(host, payload, request == INIT_VOLUME_FORMAT, reply);
    case INIT_STATUS:
        return status_read(host, reply);
    case INIT_LOG:
        return log_read(panel_log(host->panel), payload, reply);
    case INIT_IDENTITY:
        return tpm_inspect(host, "--show-identity", reply);
    case INIT_EVIDENCE:
        return evidence_save(host, reply);
    case INIT_CONFIG_READ:
        writer_view(reply, bytes_view(&host->config));
        return host->config.size > 0 ? STATUS_OK : STATUS_NOT_FOUND;
    case INIT_CONFIG_WRITE:
        return config_write(host, payload, reply);
    case INIT_SLOT_WRITE:
    case INIT_SLOT_TRY:
        return slot_change(&host->slots, request, payload, reply);
    case INIT_SLOT_KEEP:
        return slot_keep(host, reply);
    case INIT_REBOOT:
        return end(host, ENDING_REBOOT);
    case INIT_POWEROFF:
        return end(host, ENDING_POWEROFF);
    case INIT_WIPE:
        return end(host, ENDING_WIPE);
    case INIT_LEASE:
        return lease_apply(host, payload);
    case INIT_REQUEST_COUNT:
        break;
    }
    return STATUS_UNSUPPORTED;
}

void init_request_serve(struct closed_host *host, enum service_kind kind)
{
    const int link = host->services.all[kind].link;
    OWN(writer) struct writer reply = writer_new(INIT_PAYLOAD_SIZE_MAX);
    OWN(bytes) struct bytes payload = {0};
    enum status status = STATUS_DENIED;
    uint32_t code;

    if (init_link_receive(link, &code, &payload) != STATUS_OK) {
        host_services_drop_link(&host->services, kind);
        return;
    }
    if (code < INIT_REQUEST_COUNT && kind == (code < INIT_STATUS ? SERVICE_MAIN : SERVICE_ADMIN)) {
        status = answer(host, (enum init_request)code, bytes_view(&payload), &reply);
    }
    secret_wipe(payload.data, payload.size);
    if (init_link_send(link, reply.status != STATUS_OK ? reply.status : status,
                       (struct view){reply.data, reply.status != STATUS_OK ? 0 : reply.size}) !=
        STATUS_OK) {
        host_services_drop_link(&host->services, kind);
    }
}
