/* Learning a boot's roles and sequence from its labels, which no appraisal does. */
#include "lib/attest/event_role.h"

#include "lib/attest/event_description.h"
#include "lib/attest/event_sequence.h"

#include <string.h>

enum { PCR_APPLICATIONS = 4, PCR_COMMANDS = 8, PCR_KERNEL_CONFIG = 12 };

/* EV_EVENT_TAG: {u32 id, u32 size, text}; Linux's EFI stub and systemd-stub write the text with its
 * NUL. */
static struct view tag_text(struct view data)
{
    struct reader reader = reader_of(data);
    struct view text;

    (void)reader_u32_le(&reader);
    text = reader_view(&reader, reader_u32_le(&reader));
    if (!reader_done(&reader) || text.size == 0) {
        return (struct view){0};
    }
    return text.data[text.size - 1] == 0 ? (struct view){text.data, text.size - 1} : text;
}

static bool is_initrd_command(const struct event *event)
{
    struct view command = event_measured(event);

    return view_begins_with(event->data, "grub_cmd") &&
           (view_begins_with(command, "initrd ") || view_begins_with(command, "initrdefi "));
}

/* GRUB labels it, Red Hat's in its own way. systemd-boot measures it in UTF-16 and without a label:
 * into PCR 12, and in older versions into GRUB's. */
static bool is_command_line(const struct event *event)
{
    struct view text = event_measured(event);

    return (event->pcr == PCR_COMMANDS || event->pcr == PCR_KERNEL_CONFIG) &&
           (view_begins_with(event->data, "kernel_cmdline:") ||
            view_begins_with(event->data, "grub_kernel_cmdline") ||
            (text.size >= 2 && text.data[0] != 0 && text.data[1] == 0));
}

/* GRUB measures what it reads under its path, which may be any; Red Hat's under a label. */
static bool is_initrd_file(const struct event *event, const struct event *last_command)
{
    return event->pcr == PCR_INITRD &&
           (is_initrd_command(last_command) || view_contains(event->data, "/initr") ||
            (view_begins_with(event->data, "grub_") && view_contains(event->data, " Initrd")));
}

enum event_role event_role_of(const struct event *event, const struct event last[PCR_COUNT])
{
    if (event->type == EVENT_IPL && is_command_line(event)) {
        return EVENT_ROLE_LOAD_OPTIONS;
    }
    if (event->type == EVENT_IPL && is_initrd_file(event, &last[PCR_COMMANDS])) {
        return EVENT_ROLE_INITRD;
    }
    if (event->pcr == PCR_APPLICATIONS && event->type == EVENT_EFI_BOOT_SERVICES_APPLICATION) {
        return EVENT_ROLE_KERNEL;
    }
    if (event->pcr == PCR_INITRD && event->type == EVENT_TAG) {
        struct view text = tag_text(event->data);

        if (view_equal(text, view_string("LOADED_IMAGE::LoadOptions"))) {
            return EVENT_ROLE_LOAD_OPTIONS;
        }
        if (view_equal(text, view_string("Linux initrd"))) {
            return EVENT_ROLE_INITRD;
        }
    }
    return EVENT_ROLE_NONE;
}

/* In UTF-16: an option by which the kernel loads it, or a section of a unified kernel image. */
static bool names_initrd(struct view data)
{
    static const char option[] = "i\0n\0i\0t\0r\0d\0=", section[] = ".\0i\0n\0i\0t\0r\0d";

    return data.size >= sizeof option && (memmem(data.data, data.size, option, sizeof option) ||
                                          memcmp(data.data, section, sizeof section) == 0);
}

bool event_log_tells_of_initrd(struct view view)
{
    static const struct event none[PCR_COUNT];
    struct event_log log;
    struct event event;
    bool tells = false;

    if (event_log_open(view, &log, NULL) != STATUS_OK) {
        return false;
    }
    while (!tells && event_log_next(&log, &event, NULL) == STATUS_OK) {
        tells =
            event_role_of(&event, none) == EVENT_ROLE_INITRD ||
            (event.type == EVENT_IPL && (is_initrd_command(&event) || names_initrd(event.data)));
    }
    return tells;
}

/* A step's name for people. */
static enum status learn(struct event_sequence *sequence, const struct event *event,
                         const struct event last[PCR_COUNT])
{
    struct event_description description = event_describe(event, &last[event->pcr]);
    enum event_role role = event_role_of(event, last);
    const char *name = role != EVENT_ROLE_NONE ? event_role_name(role)
                       : description.text[0]   ? description.text
                                               : event_type_name(event->type);
    struct event_step *step;

    TRY(event_sequence_add(sequence, event->pcr, event->type, role, name, &step));
    return event_step_allow(step, &event->digest);
}

enum status event_sequence_learn(struct view view, uint32_t covered,
                                 struct event_sequence *ret_sequence, struct refusal *refusal)
{
    OWN(event_sequence) struct event_sequence sequence = {.covered = covered};
    struct event last[PCR_COUNT] = {0};
    struct event_log log;
    struct event event;
    enum status status;

    TRY(event_log_open(view, &log, refusal));
    while ((status = event_log_next(&log, &event, refusal)) == STATUS_OK) {
        if (event.type == EVENT_NO_ACTION) {
            continue;
        }
        if (covered >> event.pcr & 1) {
            TRY(learn(&sequence, &event, last));
        }
        last[event.pcr] = event;
    }
    if (status != STATUS_NOT_FOUND) {
        return status;
    }
    *ret_sequence = TAKE(sequence);
    return STATUS_OK;
}
