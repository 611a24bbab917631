/* The text form, written. */
#include "lib/base/text.h"
#include "lib/policy/policy.h"

#include <inttypes.h>
#include <string.h>

static void path_print(struct writer *writer, const struct bytes *path)
{
    char text[3 * IMA_PATH_SIZE_MAX + 4];

    path_show(bytes_view(path), text, sizeof text);
    writer_view(writer, view_string(text));
}

static void pcrs_print(struct writer *writer, const struct pcr_policy *pcrs)
{
    for (unsigned pcr = 0; pcr < PCR_COUNT; pcr++) {
        if (!(pcrs->listed >> pcr & 1)) {
            continue;
        }
        if (pcrs->allowed[pcr].count == 0) {
            writer_format(writer, "    pcr %u = none\n", pcr);
        }
        for (size_t i = 0; i < pcrs->allowed[pcr].count; i++) {
            writer_format(writer, "    pcr %u = %s\n", pcr,
                          hex_digest(&pcrs->allowed[pcr].values[i]).text);
        }
    }
}

static const char *step_word(const struct event_step *step)
{
    switch (step->role) {
    case EVENT_ROLE_NONE:
        break;
    case EVENT_ROLE_KERNEL:
        return " kernel";
    case EVENT_ROLE_LOAD_OPTIONS:
        return " load-options";
    case EVENT_ROLE_INITRD:
        return " initrd";
    }
    return step->optional ? " optional" : "";
}

/* What the event is, where its type does not say it: for whoever reads the policy. */
static void step_comment(struct writer *writer, const struct event_step *step)
{
    if (step->role == EVENT_ROLE_NONE && strcmp(step->name, event_type_name(step->type)) != 0) {
        writer_format(writer, " # %s", step->name);
    }
}

static void step_print(struct writer *writer, const struct event_step *step)
{
    writer_format(writer, "    event %u %s%s = %s", step->pcr, event_type_text(step->type).text,
                  step_word(step),
                  step->digest_count ? hex_digest(&step->digests[0]).text : "none");
    step_comment(writer, step);
    writer_format(writer, "\n");
    for (size_t i = 1; i < step->digest_count; i++) {
        writer_format(writer, "    or = %s\n", hex_digest(&step->digests[i]).text);
    }
}

static void events_print(struct writer *writer, const struct event_sequence *events)
{
    if (!events->covered) {
        return;
    }
    writer_format(writer, "\n    events = %s\n", pcr_names(events->covered).text);
    if (events->has_no_initrd) {
        writer_format(writer, "    initrd = none\n");
    }
    for (size_t i = 0; i < events->step_count; i++) {
        step_print(writer, &events->steps[i]);
    }
}

static void digests_print(struct writer *writer, const char *key, const struct digest_set *set)
{
    for (size_t i = 0; i < set->count; i++) {
        writer_format(writer, "    %s = %s\n", key, hex_digest(&set->digests[i]).text);
    }
}

/* Pins whose key does not say what they are. */
static void named_print(struct writer *writer, const char *key, const struct digest_set *set,
                        const struct event_sequence *names)
{
    for (size_t i = 0; i < set->count; i++) {
        writer_format(writer, "    %s = %s", key, hex_digest(&set->digests[i]).text);
        for (size_t k = 0; k < names->step_count; k++) {
            if (digest_equal(&names->steps[k].digests[0], &set->digests[i])) {
                step_comment(writer, &names->steps[k]);
                break;
            }
        }
        writer_format(writer, "\n");
    }
}

static void secure_boot_print(struct writer *writer, const struct secure_boot_policy *policy,
                              const struct event_sequence *names)
{
    writer_format(writer, "\n    secure_boot = required\n");
    digests_print(writer, "pk", &policy->pins[SECURE_BOOT_PK]);
    digests_print(writer, "kek", &policy->pins[SECURE_BOOT_KEK]);
    digests_print(writer, "db", &policy->pins[SECURE_BOOT_DB]);
    named_print(writer, "authority", &policy->pins[SECURE_BOOT_AUTHORITY], names);
    named_print(writer, "other", &policy->pins[SECURE_BOOT_OTHER], names);
    digests_print(writer, "dbx", &policy->dbx_required);
}

static void exceptions_print(struct writer *writer, const char *key, const struct policy_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        writer_format(writer, "    %s = ", key);
        path_print(writer, &list->items[i]);
        writer_format(writer, "\n");
    }
}

static enum status signers_print(struct writer *writer, const struct policy_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        char text[BASE64_SIZE(IMA_SIGNER_KEY_SIZE_MAX)];

        if (list->items[i].size > IMA_SIGNER_KEY_SIZE_MAX) {
            return STATUS_TOO_LARGE;
        }
        base64_encode(bytes_view(&list->items[i]), text);
        writer_format(writer, "    signer = ");
        writer_view(writer, view_string(text));
        writer_format(writer, "\n");
    }
    return STATUS_OK;
}

static enum status files_print(struct writer *writer, const struct policy *policy)
{
    writer_format(writer, "\n    files = listed\n");
    TRY(signers_print(writer, &policy->signers));
    exceptions_print(writer, "except_file", &policy->exceptions[IMA_EXCEPTION_FILE]);
    exceptions_print(writer, "except_violation", &policy->exceptions[IMA_EXCEPTION_VIOLATION]);
    for (size_t i = 0; i < policy->file_count; i++) {
        writer_format(writer, "    file %s = ", hex_digest(&policy->files[i].digest).text);
        path_print(writer, &policy->files[i].path);
        writer_format(writer, "\n");
    }
    return STATUS_OK;
}

enum status policy_text_print(const struct policy *policy, struct bytes *ret_text)
{
    OWN(writer) struct writer writer = writer_new(POLICY_TEXT_SIZE_MAX);

    writer_format(&writer, "policy %s {\n", policy->name);
    for (size_t i = 0; i < policy->remarks.count; i++) {
        writer_format(&writer, "    # open: ");
        writer_view(&writer, bytes_view(&policy->remarks.items[i]));
        writer_format(&writer, "\n");
    }
    if (!digest_is_zero(&policy->host_profile)) {
        writer_format(&writer, "    host_profile = %s\n", hex_digest(&policy->host_profile).text);
    }
    pcrs_print(&writer, &policy->pcrs);
    for (size_t i = 0; i < policy->firmware_count; i++) {
        writer_format(&writer, "    firmware = %016" PRIx64 "\n", policy->firmware[i]);
    }
    events_print(&writer, &policy->events);
    if (policy->wants_secure_boot) {
        secure_boot_print(&writer, &policy->secure_boot, &policy->pin_names);
    }
    if (policy->judges_files) {
        TRY(files_print(&writer, policy));
    }
    writer_format(&writer, "}\n");
    return writer_take(&writer, ret_text);
}
