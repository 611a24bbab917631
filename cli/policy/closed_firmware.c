#include "cli/policy/closed_firmware.h"

#include "lib/appliance/drive.h"
#include "lib/base/text.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* --- the boots of one host --- */

/* Firmware that follows version 1.06 of the TCG's profile names each option that it tries. */
static bool names_option(const struct boot_step *step)
{
    return step->kind == BOOT_STEP_TEXT &&
           view_begins_with(view_string(step->name), "\"Booting to Boot");
}

static struct digest slot_digest(unsigned slot)
{
    char text[sizeof "Booting to Boot0000 Option"];

    (void)snprintf(text, sizeof text, "Booting to Boot%04X Option",
                   (uint16_t)(DRIVE_SLOT_OPTION + slot));
    return sha256(view_string(text));
}

static size_t loader_index(const struct boot_path *path)
{
    size_t index = 0;

    while (path->steps[index].kind != BOOT_STEP_LOADER) {
        index++;
    }
    return index;
}

/* Returns the last of the first `end` steps that names an option, or NULL. */
static struct boot_step *last_option(struct boot_path *path, size_t end)
{
    while (end > 0 && !names_option(&path->steps[end - 1])) {
        end--;
    }
    return end > 0 ? &path->steps[end - 1] : NULL;
}

/* Adds the values of a boot in which the option that ends before the step `end` is the host's. */
static enum status attempt_values(const struct boot_path *path, size_t end,
                                  const struct digest *image, struct digest_set *values)
{
    const size_t loader = loader_index(path);
    struct boot_path variant = *path;
    struct boot_step *option = last_option(&variant, end);
    struct digest value;

    /* Some firmware names only an option that has something to start. */
    if (!option && (option = last_option(&variant, loader))) {
        variant.steps[end] = *option;
        option = &variant.steps[end++];
    }
    memcpy(variant.steps + end, path->steps + loader, (path->count - loader) * sizeof *path->steps);
    variant.count = end + path->count - loader;
    value = boot_path_value(&variant, image);
    TRY(digest_set_add(values, &value));
    for (unsigned slot = 0; option && slot < DRIVE_SLOT_COUNT; slot++) {
        option->digest = slot_digest(slot);
        value = boot_path_value(&variant, image);
        TRY(digest_set_add(values, &value));
    }
    return STATUS_OK;
}

enum status closed_firmware_values(const struct boot_path *path, const struct digest *image,
                                   struct digest_set *values)
{
    const size_t loader = loader_index(path);

    for (size_t end = 0; end < loader; end++) {
        if (boot_step_is_return(&path->steps[end])) {
            TRY(attempt_values(path, end, image, values));
        }
    }
    return attempt_values(path, loader, image, values);
}

enum status closed_firmware_widen(const struct boot_path *path, struct event_sequence *events)
{
    const struct boot_step *seen = path->steps;
    bool has_returned = false;

    for (size_t i = 0; i < events->step_count && seen->kind != BOOT_STEP_LOADER; i++) {
        struct event_step *step = &events->steps[i];

        if (step->pcr != PCR_BOOT_PATH) {
            continue;
        }
        has_returned |= boot_step_is_return(seen);
        step->optional = has_returned && seen->kind == BOOT_STEP_TEXT;
        for (unsigned slot = 0; names_option(seen) && slot < DRIVE_SLOT_COUNT; slot++) {
            const struct digest digest = slot_digest(slot);

            if (!digest_equal(&digest, &seen->digest)) {
                TRY(event_step_allow(step, &digest));
            }
        }
        seen++;
    }
    return STATUS_OK;
}

/* --- what a key holder knows --- */

void closed_firmware_free(struct closed_firmware *firmware)
{
    free(firmware->paths);
    digest_set_free(&firmware->approved);
}

enum status closed_firmware_add(struct closed_firmware *firmware, const struct boot_path *path,
                                struct refusal *ret_refusal)
{
    struct boot_path *paths;

    TRY(boot_path_check_unattended(path, ret_refusal));
    paths = reallocarray(firmware->paths, firmware->path_count + 1, sizeof *paths);
    if (!paths) {
        return STATUS_NO_MEMORY;
    }
    paths[firmware->path_count++] = *path;
    firmware->paths = paths;
    return STATUS_OK;
}

static const struct boot_step *step_find(const struct closed_firmware *firmware,
                                         enum boot_step_kind kind, const struct digest *digest)
{
    for (size_t i = 0; i < firmware->path_count; i++) {
        for (size_t k = 0; k < firmware->paths[i].count; k++) {
            const struct boot_step *step = &firmware->paths[i].steps[k];

            if (step->kind == kind && digest_equal(&step->digest, digest)) {
                return step;
            }
        }
    }
    return NULL;
}

const char *closed_firmware_name(const struct closed_firmware *firmware,
                                 const struct digest *application)
{
    const struct boot_step *step = step_find(firmware, BOOT_STEP_APPLICATION, application);

    return step ? step->name : NULL;
}

/* --- checks --- */

static enum status application_check(const struct closed_firmware *firmware,
                                     const struct digest *digest, struct refusal *refusal)
{
    const char *name = closed_firmware_name(firmware, digest);

    if (digest_set_has(&firmware->approved, digest)) {
        return STATUS_OK;
    }
    if (!name) {
        return STATUS_NOT_FOUND;
    }
    return refuse_about(refusal, REFUSAL_NOT_CLOSED,
                        (struct finding_texts){name, "an approval", hex_digest(digest).text},
                        "before the image, the firmware starts the application %s%s%s",
                        hex_digest(digest).text, *name ? ", which the log calls " : "", name);
}

/* Most firmware measures only the separator and, on either side of it, that it calls an option. */
static bool is_usual_value(const struct digest *image, const struct digest *value)
{
    static const uint8_t zero[4];
    const struct digest separator = sha256(VIEW_OF_ARRAY(zero));
    const struct digest calling = sha256(view_string(BOOT_TEXT_CALLING));
    const struct digest *const orders[][3] = {
        {&calling, &separator, image},
        {&separator, &calling, image},
        {&separator, image},
    };

    for (size_t i = 0; i < ARRAY_SIZE(orders); i++) {
        struct digest pcr = {{0}};

        for (size_t k = 0; k < ARRAY_SIZE(orders[i]) && orders[i][k]; k++) {
            pcr_extend(&pcr, orders[i][k]);
        }
        if (digest_equal(&pcr, value)) {
            return true;
        }
    }
    return false;
}

static enum status path_check_value(const struct closed_firmware *firmware,
                                    const struct boot_path *path, const struct digest *image,
                                    const struct digest *value, struct refusal *refusal)
{
    OWN(digest_set) struct digest_set values = {0};

    TRY(closed_firmware_values(path, image, &values));
    if (!digest_set_has(&values, value)) {
        return STATUS_NOT_FOUND;
    }
    for (size_t i = 0; i < path->count; i++) {
        if (path->steps[i].kind == BOOT_STEP_APPLICATION) {
            TRY(application_check(firmware, &path->steps[i].digest, refusal));
        }
    }
    return STATUS_OK;
}

enum status closed_firmware_check_value(const struct closed_firmware *firmware,
                                        const struct digest *image, const struct digest *value,
                                        struct refusal *ret_refusal)
{
    enum status status = is_usual_value(image, value) ? STATUS_OK : STATUS_NOT_FOUND;

    for (size_t i = 0; i < firmware->path_count && status == STATUS_NOT_FOUND; i++) {
        status = path_check_value(firmware, &firmware->paths[i], image, value, ret_refusal);
    }
    return status;
}

static bool is_harmless(const struct closed_firmware *firmware, const struct digest *digest)
{
    for (unsigned slot = 0; slot < DRIVE_SLOT_COUNT; slot++) {
        const struct digest of_slot = slot_digest(slot);

        if (digest_equal(digest, &of_slot)) {
            return true;
        }
    }
    return boot_digest_begins_options(digest) || boot_digest_is_text(digest, BOOT_TEXT_RETURNING) ||
           step_find(firmware, BOOT_STEP_TEXT, digest);
}

static bool is_just(const struct event_step *step, const struct digest *digest)
{
    return !step->optional && step->digest_count == 1 && digest_equal(step->digests, digest);
}

static bool has_image(const struct event_sequence *events, const struct digest *image)
{
    size_t count = 0;

    for (size_t i = 0; i < events->step_count; i++) {
        count += events->steps[i].pcr == PCR_BOOT_PATH && is_just(&events->steps[i], image);
    }
    return count == 1;
}

enum status closed_firmware_check_events(const struct closed_firmware *firmware,
                                         const struct digest *image,
                                         const struct event_sequence *events,
                                         struct refusal *ret_refusal)
{
    bool options_have_begun = false;

    if (!has_image(events, image)) {
        return STATUS_NOT_FOUND;
    }
    for (size_t i = 0; i < events->step_count; i++) {
        const struct event_step *step = &events->steps[i];

        for (size_t k = 0; step->pcr == PCR_BOOT_PATH && k < step->digest_count; k++) {
            const struct digest *digest = &step->digests[k];

            options_have_begun |= is_just(step, image) || boot_digest_begins_options(digest);
            if (!is_just(step, image) && !is_harmless(firmware, digest)) {
                TRY(options_have_begun ? STATUS_NOT_FOUND
                                       : application_check(firmware, digest, ret_refusal));
            }
        }
    }
    return STATUS_OK;
}
