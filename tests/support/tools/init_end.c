/*
 * init's end of the link, for one boot of a host of tests/support/hosted.sh.
 *
 *     init_end SLOT EVENT_LOG PROGRAM ARGUMENTS...
 *
 * It works on files in the current directory: drive, booted.efi, log and identity, and the marks
 * trial, next, locked and wiped. It writes a copy of EVENT_LOG that shows booted.efi to the file
 * events. It exits with status 0 to reboot.
 */
#include "lib/appliance/host_files.h"
#include "lib/appliance/init_link.h"
#include "lib/attest/event_log.h"
#include "lib/daemon/file.h"
#include "lib/predict/pe_image.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

static struct view section_of(const struct pe_image *image, const char *name)
{
    for (size_t i = 0; i < image->section_count; i++) {
        if (strcmp(image->sections[i].name, name) == 0) {
            return image->sections[i].content;
        }
    }
    return (struct view){0};
}

static enum status image_boot(const char *log_path, struct image_identity *ret_identity)
{
    OWN(bytes) struct bytes file = {0};
    OWN(bytes) struct bytes events = {0};
    struct pe_image image;
    struct event_log log;
    struct event event;

    TRY(file_read("booted.efi", DRIVE_SLOT_SIZE, &file));
    TRY(pe_image_parse(bytes_view(&file), &image, NULL));
    TRY(file_read(log_path, EVENT_LOG_SIZE_MAX, &events));
    TRY(event_log_open(bytes_view(&events), &log, NULL));
    do {
        TRY(event_log_next(&log, &event, NULL));
    } while (event.type != EVENT_EFI_BOOT_SERVICES_APPLICATION);
    memcpy(memmem(events.data, events.size, event.digest.bytes, SHA256_SIZE),
           pe_image_digest(&image).bytes, SHA256_SIZE);
    TRY(file_replace("events", bytes_view(&events)));
    return image_identity_parse(section_of(&image, ".osrel"), section_of(&image, ".cmdline"),
                                ret_identity);
}

static enum status file_render(UNUSED void *argument, const char *name, struct view content,
                               UNUSED bool is_private)
{
    char path[256];

    (void)snprintf(path, sizeof path, "." HOST_ETC_DIRECTORY "/%s", name);
    return file_replace(path, content);
}

static enum status log_read(struct reader request, struct bytes *ret_reply)
{
    OWN(writer) struct writer reply = writer_new(INIT_PAYLOAD_SIZE_MAX);
    OWN(bytes) struct bytes log = {0};
    struct reader lines;

    TRY(file_read("log", INIT_PAYLOAD_SIZE_MAX, &log));
    while (log.size > 0 && log.data[log.size - 1] != '\n') {
        log.size--;
    }
    lines = reader_of(bytes_view(&log));
    (void)reader_view(&lines, reader_u64(&request));
    writer_u64(&reply, log.size);
    writer_view(&reply, reader_rest(&lines));
    return writer_take(&reply, ret_reply);
}

static enum status slot_change(int drive, unsigned slot, bool writes, struct reader request)
{
    const off_t start = DRIVE_SLOTS_OFFSET + (off_t)slot * DRIVE_SLOT_SIZE;
    const uint64_t number = reader_u64(&request);
    const struct view data = reader_rest(&request);
    OWN(bytes) struct bytes written = {0};
    struct digest digest;

    if (writes) {
        (void)unlink("next");
        return pwrite(drive, data.data, data.size, start + (off_t)number) > 0 ? STATUS_OK
                                                                              : STATUS_IO;
    }
    TRY(bytes_new(number, &written));
    TRY(pread(drive, written.data, written.size, start) > 0 ? STATUS_OK : STATUS_IO);
    digest = sha256(bytes_view(&written));
    return view_equal(data, digest_view(&digest))
               ? file_replace("next", view_string(slot ? "1" : "0"))
               : STATUS_UNTRUSTED;
}

static enum status answer(int drive, struct init_status *status, uint32_t code, struct view payload,
                          struct bytes *ret_reply)
{
    char sentence[INIT_SENTENCE_SIZE];

    status->trial_left_s = access("trial", F_OK) == 0 ? INIT_TRIAL_S : 0;
    status->is_volume_mounted = access("locked", F_OK) != 0;
    switch (code) {
    case INIT_STATUS:
        return bytes_copy((struct view){(const uint8_t *)status, sizeof *status}, ret_reply);
    case INIT_LOG:
        return log_read(reader_of(payload), ret_reply);
    case INIT_IDENTITY:
        return file_read("identity", INIT_PAYLOAD_SIZE_MAX, ret_reply);
    case INIT_CONFIG_READ:
        TRY(drive_record_read(drive, DRIVE_RECORD_CONFIG, ret_reply));
        return host_files_render(bytes_view(ret_reply), &status->image, NULL, file_render, NULL,
                                 sentence);
    case INIT_CONFIG_WRITE:
        return drive_record_write(drive, DRIVE_RECORD_CONFIG, payload);
    case INIT_EVIDENCE:
        (void)rename("events", "." HOST_EVIDENCE_DIRECTORY "/eventlog.bin");
        return STATUS_OK;
    case INIT_SLOT_WRITE:
    case INIT_SLOT_TRY:
        return status->trial_left_s
                   ? STATUS_BUSY
                   : slot_change(drive, !status->slot, code == INIT_SLOT_WRITE, reader_of(payload));
    case INIT_SLOT_KEEP:
        (void)rename("trial", "default");
        return STATUS_OK;
    case INIT_WIPE:
        return file_replace("wiped", view_string("yes"));
    default:
        return code == INIT_REBOOT || code == INIT_POWEROFF ? STATUS_OK : STATUS_DENIED;
    }
}

int main(int argc, char **argv)
{
    struct init_status status = {.sector_size = 512,
                                 .drive_size = DRIVE_SIZE_MIN,
                                 .service = SERVICE_RUNNING,
                                 .reset_clears_memory = true};
    const int drive = open("drive", O_RDWR | O_CLOEXEC);
    uint32_t code = INIT_STATUS;
    int link[2], child_status = 1;
    char number[16];
    pid_t child;

    ASSERT(argc > 3 && drive >= 0 && image_boot(argv[2], &status.image) == STATUS_OK);
    ASSERT(socketpair(AF_UNIX, SOCK_STREAM, 0, link) == 0);
    status.slot = argv[1][0] == '1';
    (void)snprintf(number, sizeof number, "%d", link[1]);
    ASSERT(setenv(INIT_LINK_ENVIRONMENT, number, 1) == 0);
    child = fork();
    ASSERT(child > 0 || (child == 0 && execv(argv[3], argv + 3) == 0));
    (void)close(link[1]);
    while (code != INIT_REBOOT && code != INIT_POWEROFF && code != INIT_WIPE) {
        OWN(bytes) struct bytes payload = {0};
        OWN(bytes) struct bytes reply = {0};
        enum status result;

        if (init_link_receive(link[0], &code, &payload) != STATUS_OK) {
            return EXIT_FAILURE;
        }
        result = answer(drive, &status, code, bytes_view(&payload), &reply);
        (void)!init_link_send(link[0], result, bytes_view(&reply));
    }
    (void)kill(child, SIGTERM);
    (void)close(link[0]);
    (void)waitpid(child, &child_status, 0);
    return code != INIT_POWEROFF && WIFEXITED(child_status) ? EXIT_SUCCESS : EXIT_FAILURE;
}
