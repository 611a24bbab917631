#include "lib/base/cpu_description.h"

#include <stdio.h>
#include <string.h>

struct view cpu_description_next(struct view *rest)
{
    const uint8_t *comma = rest->size > 0 ? memchr(rest->data, ',', rest->size) : NULL;
    const struct view name = {rest->data, comma ? (size_t)(comma - rest->data) : rest->size};

    *rest = comma ? (struct view){comma + 1, rest->size - name.size - 1} : (struct view){0};
    return name;
}

static bool name_is_valid(struct view name, const char *alphabet)
{
    for (size_t i = 0; i < name.size; i++) {
        if (name.data[i] == '\0' || !strchr(alphabet, name.data[i])) {
            return false;
        }
    }
    return name.size > 0 && name.size <= CPU_NAME_LENGTH_MAX;
}

#define FEATURE_ALPHABET "abcdefghijklmnopqrstuvwxyz0123456789-._"
#define VENDOR_ALPHABET FEATURE_ALPHABET "ABCDEFGHIJKLMNOPQRSTUVWXYZ "

bool cpu_description_is_valid(struct view description)
{
    struct view previous = {0};

    if (description.size == 0 || description.size > CPU_DESCRIPTION_SIZE_MAX ||
        description.data[description.size - 1] == ',' ||
        !name_is_valid(cpu_description_next(&description), VENDOR_ALPHABET)) {
        return false;
    }
    while (description.size > 0) {
        const struct view name = cpu_description_next(&description);

        if (!name_is_valid(name, FEATURE_ALPHABET) || view_compare(previous, name) >= 0) {
            return false;
        }
        previous = name;
    }
    return previous.size > 0;
}

/* Drops the features up to `name`, so that asking in ascending order reads the list only once. */
static bool features_seek(struct view *features, struct view name)
{
    int order = -1;

    while (order < 0 && features->size > 0) {
        struct view rest = *features;

        order = view_compare(cpu_description_next(&rest), name);
        if (order <= 0) {
            *features = rest;
        }
    }
    return order == 0;
}

static struct view missing_next(struct view *offered, struct view *needed)
{
    struct view name;

    do {
        name = cpu_description_next(needed);
    } while (name.size > 0 && features_seek(offered, name));
    return name;
}

bool cpu_description_covers(struct view offered, struct view needed)
{
    return view_equal(cpu_description_next(&offered), cpu_description_next(&needed)) &&
           missing_next(&offered, &needed).size == 0;
}

struct cpu_shortfall cpu_description_shortfall(struct view offered, struct view needed)
{
    struct cpu_shortfall shortfall;
    char names[sizeof shortfall.text - sizeof PHRASE_CPU_FEATURE "s and 9999 more"] = "";
    struct view name = cpu_description_next(&needed);
    unsigned count = 0, omitted = 0;
    size_t length = 0;

    if (!view_equal(cpu_description_next(&offered), name)) {
        (void)snprintf(shortfall.text, sizeof shortfall.text, PHRASE_CPU_VENDOR " %.*s",
                       (int)name.size, (const char *)name.data);
        return shortfall;
    }
    for (; (name = missing_next(&offered, &needed)).size > 0; count++) {
        if (length + strlen(", ") + name.size < sizeof names) {
            length += (size_t)snprintf(names + length, sizeof names - length, "%s%.*s",
                                       length ? ", " : "", (int)name.size, (const char *)name.data);
        } else {
            omitted++;
        }
    }
    length = (size_t)snprintf(shortfall.text, sizeof shortfall.text, PHRASE_CPU_FEATURE "%s %s",
                              count == 1 ? "" : "s", names);
    if (omitted > 0) {
        (void)snprintf(shortfall.text + length, sizeof shortfall.text - length, " and %u more",
                       omitted);
    }
    return shortfall;
}

enum status cpu_description_flags(struct view offered, struct view needed, struct bytes *ret_flags)
{
    OWN(writer) struct writer writer = writer_new(2 * offered.size);

    (void)cpu_description_next(&offered);
    (void)cpu_description_next(&needed);
    while (offered.size > 0) {
        const struct view name = cpu_description_next(&offered);

        writer_view(&writer, view_string(features_seek(&needed, name) ? ",+" : ",-"));
        writer_view(&writer, name);
    }
    return writer_take(&writer, ret_flags);
}
