#include "lib/predict/boot_path.h"

#include "lib/attest/event_description.h"
#include "lib/base/text.h"

#include <stdio.h>
#include <string.h>

enum { PCR_DRIVERS = 2 };

bool boot_digest_is_text(const struct digest *digest, const char *text)
{
    const struct digest of_text = sha256(view_string(text));

    return digest_equal(digest, &of_text);
}

/* The firmware profile allows both values. Any other marks an error. */
bool boot_digest_is_separator(const struct digest *digest)
{
    static const uint8_t zeros[4];
    const struct digest of_zeros = sha256(VIEW_OF_ARRAY(zeros));

    return digest_equal(digest, &of_zeros) || boot_digest_is_text(digest, "\xff\xff\xff\xff");
}

bool boot_digest_begins_options(const struct digest *digest)
{
    return boot_digest_is_separator(digest) || boot_digest_is_text(digest, BOOT_TEXT_CALLING);
}

/* --- one step --- */

bool boot_step_is_return(const struct boot_step *step)
{
    return step->kind == BOOT_STEP_TEXT && strcmp(step->name, "\"" BOOT_TEXT_RETURNING "\"") == 0;
}

/* `word` is in lower case. */
static bool name_has(const char *name, const char *word)
{
    char lower[EVENT_NAME_SIZE] = "";

    for (size_t i = 0; name[i]; i++) {
        lower[i] = (char)(name[i] >= 'A' && name[i] <= 'Z' ? name[i] - 'A' + 'a' : name[i]);
    }
    return view_contains(view_string(lower), word);
}

static enum boot_step_kind kind_by_name(const char *name, enum boot_step_kind otherwise)
{
    if (name_has(name, "shell") || name_has(name, "7c04a583-9e3e-4f1c-ad65-e05268d0b4d1") ||
        name_has(name, "c57ad6b7-0515-40a8-9d21-551652854e37")) {
        return BOOT_STEP_FOREIGN;
    }
    /* These are EDK II's UiApp and BootManagerMenuApp, from which most vendors derive theirs. */
    if (name_has(name, "setup") || name_has(name, "462caa21-7614-4503-836e-8ab6f4662331") ||
        name_has(name, "eec25bdc-67f2-4d95-b1d5-f81b2039d11d")) {
        return BOOT_STEP_SETUP;
    }
    return otherwise;
}

static struct boot_step step_of(const struct event *event, bool options_have_begun)
{
    const struct event_description text = event_describe(event, NULL);
    struct boot_step step = {.event = event->number, .digest = event->digest};

    if (boot_digest_is_separator(&event->digest)) {
        step.kind = BOOT_STEP_SEPARATOR;
    } else if (text.text[0] == '"' && strlen(text.text) < sizeof text.text - 1) {
        /* A text that was cut might be code that consists of printable bytes. */
        (void)snprintf(step.name, sizeof step.name, "%s", text.text);
        step.kind = kind_by_name(step.name, BOOT_STEP_TEXT);
    } else {
        (void)snprintf(step.name, sizeof step.name, "%s", event_claimed_file(event).text);
        step.kind =
            kind_by_name(step.name, options_have_begun ? BOOT_STEP_FOREIGN : BOOT_STEP_APPLICATION);
    }
    return step;
}

/* --- the path --- */

static bool is_action(const struct event *event)
{
    return event->type == EVENT_EFI_ACTION || event->type == EVENT_ACTION ||
           event->type == EVENT_SEPARATOR;
}

static enum status path_add(struct boot_path *path, const struct event *event,
                            struct refusal *refusal)
{
    const bool options_have_begun = path->last_firmware_event != 0;
    struct boot_step step = step_of(event, options_have_begun);

    if (path->loader_event != 0 && boot_step_is_return(&step)) {
        return refuse(refusal, REFUSAL_EVENT_UNEXPECTED,
                      "event %u: a boot option started a program and was then given up; remove "
                      "that option or move it back, and boot again",
                      event->number);
    }
    if (path->loader_event != 0 && !is_action(event)) {
        return STATUS_OK;
    }
    if (path->count == BOOT_PATH_STEP_COUNT_MAX) {
        return refuse(refusal, REFUSAL_EVENT_UNEXPECTED,
                      "PCR 4 has more than %d events of the firmware; make the drive the first "
                      "boot option, and boot again",
                      BOOT_PATH_STEP_COUNT_MAX);
    }
    if (options_have_begun && event->type == EVENT_EFI_BOOT_SERVICES_APPLICATION) {
        step.kind = BOOT_STEP_LOADER;
        path->loader_event = event->number;
    } else if (!options_have_begun && boot_digest_begins_options(&event->digest)) {
        path->last_firmware_event = event->number;
    }
    path->steps[path->count++] = step;
    return STATUS_OK;
}

enum status boot_path_read(struct view log, struct boot_path *ret_path, struct refusal *ret_refusal)
{
    struct event_log events;
    struct event event;
    enum status status;

    *ret_path = (struct boot_path){0};
    TRY(event_log_open(log, &events, ret_refusal));
    while ((status = event_log_next(&events, &event, ret_refusal)) == STATUS_OK) {
        if (event.pcr == PCR_BOOT_PATH && event.type != EVENT_NO_ACTION) {
            TRY(path_add(ret_path, &event, ret_refusal));
        }
        /* Some firmware loads an option ROM only when it connects the devices of a boot option. */
        if (event.pcr == PCR_DRIVERS && ret_path->last_firmware_event != 0 &&
            ret_path->loader_event == 0) {
            ret_path->last_firmware_event = event.number;
        }
    }
    if (status != STATUS_NOT_FOUND) {
        return status;
    }
    return ret_path->loader_event != 0
               ? STATUS_OK
               : refuse(ret_refusal, REFUSAL_EVENT_MISSING,
                        "the log shows no application started from a boot option");
}

enum status boot_path_check_unattended(const struct boot_path *path, struct refusal *ret_refusal)
{
    for (size_t i = 0; i < path->count; i++) {
        const struct boot_step *step = &path->steps[i];

        if (step->kind == BOOT_STEP_SETUP) {
            return refuse_about(
                ret_refusal, REFUSAL_NOT_CLOSED,
                (struct finding_texts){step->name,
                                       "boot again without entering the setup or the boot menu",
                                       hex_digest(&step->digest).text},
                "this boot entered the firmware's setup or boot menu (event %u)", step->event);
        }
        if (step->kind == BOOT_STEP_FOREIGN) {
            return refuse_about(
                ret_refusal, REFUSAL_NOT_CLOSED,
                (struct finding_texts){step->name,
                                       "make the drive the first boot option, and boot again",
                                       hex_digest(&step->digest).text},
                "this boot ran a shell or other code that is not the firmware's (event %u%s%s)",
                step->event, step->name[0] ? ", " : "", step->name);
        }
    }
    return STATUS_OK;
}

struct digest boot_path_value(const struct boot_path *path, const struct digest *image)
{
    struct digest value = {{0}};

    for (size_t i = 0; i < path->count; i++) {
        pcr_extend(&value,
                   path->steps[i].kind == BOOT_STEP_LOADER ? image : &path->steps[i].digest);
    }
    return value;
}
