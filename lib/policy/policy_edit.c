/* The functions of policy.h that add anything but files. A node lists only files. */
#include "lib/policy/policy.h"

#include <stdlib.h>

static bool list_has(const struct policy_list *list, struct view item)
{
    for (size_t i = 0; i < list->count; i++) {
        if (view_equal(bytes_view(&list->items[i]), item)) {
            return true;
        }
    }
    return false;
}

static enum status list_add(struct policy_list *list, size_t count_max, struct view item)
{
    struct bytes *items;

    if (list_has(list, item)) {
        return STATUS_OK;
    }
    if (list->count >= count_max) {
        return STATUS_TOO_LARGE;
    }
    items = reallocarray(list->items, list->count + 1, sizeof *items);
    if (!items) {
        return STATUS_NO_MEMORY;
    }
    list->items = items;
    TRY(bytes_copy(item, &items[list->count]));
    list->count++;
    return STATUS_OK;
}

void policy_add_remark(struct policy *policy, const char *text)
{
    enum { REMARK_COUNT_MAX = 64 };
    struct view line = {(const uint8_t *)text, 0};

    /* What follows the end of a line would be a statement. */
    while (line.data[line.size] >= ' ' && line.data[line.size] <= '~') {
        line.size++;
    }
    (void)list_add(&policy->remarks, REMARK_COUNT_MAX, line);
}

enum status policy_add_signer(struct policy *policy, struct view spki)
{
    OWN(ima_policy) struct ima_policy probe = {0};

    /* Decoding a key is slow, and no limit bounds how often a line is repeated. */
    if (!list_has(&policy->signers, spki)) {
        TRY(ima_policy_pin_signer(&probe, spki));
    }
    return list_add(&policy->signers, IMA_SIGNER_COUNT_MAX, spki);
}

enum status policy_add_exception(struct policy *policy, enum ima_exception what, struct view path)
{
    OWN(ima_policy) struct ima_policy probe = {0};

    TRY(ima_policy_except(&probe, what, path));
    return list_add(&policy->exceptions[what], IMA_EXCEPTION_COUNT_MAX, path);
}

enum status policy_add_firmware(struct policy *policy, uint64_t version)
{
    for (size_t i = 0; i < policy->firmware_count; i++) {
        if (policy->firmware[i] == version) {
            return STATUS_OK;
        }
    }
    if (policy->firmware_count >= REFERENCE_SET_FIRMWARE_COUNT_MAX) {
        return STATUS_TOO_LARGE;
    }
    policy->firmware[policy->firmware_count++] = version;
    return STATUS_OK;
}
