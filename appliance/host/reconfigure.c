#include "appliance/host/reconfigure.h"

const char *reconfigure_objection(const struct host_settings *old,
                                  const struct host_settings *wanted, const struct digest *caller)
{
    if (!view_equal(old->entries[SETTING_NAME], wanted->entries[SETTING_NAME])) {
        return "the file has another host's name; only a new drive image renames a host";
    }
    if (!host_settings_contain(wanted, SETTING_OPERATORS, digest_view(caller))) {
        return "operators lacks your own key, which would lock you out; add the new key first, and "
               "use it to remove the old one";
    }
    return NULL;
}

/* Copies the entries whose flags, as far as they are in `mask`, equal `wanted`. */
static void entries_copy(const struct host_settings *settings, unsigned mask, unsigned wanted,
                         struct writer *record)
{
    for (enum host_setting setting = 0; setting < SETTING_COUNT; setting++) {
        if ((setting_rule_of(setting)->flags & mask) == wanted) {
            writer_view(record, settings->entries[setting]);
        }
    }
}

static void record_begin(const struct host_settings *settings, struct writer *record)
{
    host_settings_write(record, SETTING_HOST_KEY,
                        host_settings_value(settings, SETTING_HOST_KEY, 0));
}

static bool affects_access(const struct host_settings *old, const struct host_settings *wanted)
{
    bool uses_bridge = false;

    for (unsigned i = 0; i < old->counts[SETTING_ADDRESSES]; i++) {
        uses_bridge |= view_begins_with(view_string(host_settings_address(old, i).left), "br");
    }
    for (enum host_setting setting = 0; setting < SETTING_COUNT; setting++) {
        const bool matters = setting == SETTING_BRIDGES
                                 ? uses_bridge
                                 : setting_rule_of(setting)->flags & SETTING_AFFECTS_ACCESS;

        if (matters && !view_equal(old->entries[setting], wanted->entries[setting])) {
            return true;
        }
    }
    return false;
}

bool reconfigure_write(const struct host_settings *old, const struct host_settings *wanted,
                       const struct digest *boot, struct writer *record)
{
    OWN(writer) struct writer present = writer_new(HOST_SETTINGS_SIZE_MAX);
    OWN(writer) struct writer next = writer_new(HOST_SETTINGS_SIZE_MAX);
    struct view fallback = host_settings_value(old, SETTING_FALLBACK, 0);

    record_begin(old, record);
    entries_copy(wanted, SETTING_INTERNAL, 0, record);
    entries_copy(old, SETTING_FALLS_BACK, SETTING_FALLS_BACK, &present);
    entries_copy(wanted, SETTING_FALLS_BACK, SETTING_FALLS_BACK, &next);
    if (present.status != STATUS_OK || next.status != STATUS_OK) {
        record->status = STATUS_NO_MEMORY;
    }
    if (fallback.size == 0 && affects_access(old, wanted)) {
        fallback = (struct view){present.data, present.size};
    }
    if (fallback.size == 0 || view_equal(fallback, (struct view){next.data, next.size})) {
        return false;
    }
    host_settings_write(record, SETTING_FALLBACK, fallback);
    host_settings_write(record, SETTING_FALLBACK_BOOT, digest_view(boot));
    return true;
}

bool reconfigure_is_on_trial(const struct host_settings *settings, const struct digest *boot)
{
    return settings->counts[SETTING_FALLBACK] > 0 &&
           !host_settings_contain(settings, SETTING_FALLBACK_BOOT, digest_view(boot));
}

void reconfigure_end_trial(const struct host_settings *settings, bool falls_back,
                           struct writer *record)
{
    record_begin(settings, record);
    entries_copy(settings, SETTING_INTERNAL | (falls_back ? SETTING_FALLS_BACK : 0), 0, record);
    if (falls_back) {
        writer_view(record, host_settings_value(settings, SETTING_FALLBACK, 0));
    }
}
