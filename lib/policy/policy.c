#include "lib/policy/policy.h"

#include <stdlib.h>
#include <string.h>

struct policy *policy_new(void)
{
    struct policy *policy = calloc(1, sizeof *policy);

    if (policy) {
        table_init(&policy->file_keys, sizeof(struct digest), 0);
    }
    return policy;
}

static void list_free(struct policy_list *list)
{
    for (size_t i = 0; i < list->count; i++) {
        bytes_free(&list->items[i]);
    }
    free(list->items);
}

void policy_free(struct policy *policy)
{
    size_t cursor = 0;

    for (void *key; (key = table_next(&policy->file_keys, &cursor));) {
        free(key);
    }
    table_free(&policy->file_keys);
    pcr_policy_free(&policy->pcrs);
    event_sequence_free(&policy->events);
    secure_boot_policy_free(&policy->secure_boot);
    for (size_t i = 0; i < policy->file_count; i++) {
        bytes_free(&policy->files[i].path);
    }
    free(policy->files);
    list_free(&policy->signers);
    list_free(&policy->remarks);
    event_sequence_free(&policy->pin_names);
    for (unsigned what = 0; what < IMA_EXCEPTION_KIND_COUNT; what++) {
        list_free(&policy->exceptions[what]);
    }
    free(policy);
}

static bool is_name_character(uint8_t byte)
{
    return (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') ||
           (byte >= '0' && byte <= '9') || byte == '-' || byte == '_' || byte == '.';
}

enum status policy_set_name(struct policy *policy, struct view name)
{
    if (name.size < 1 || name.size > REFERENCE_SET_NAME_LENGTH_MAX) {
        return STATUS_MALFORMED;
    }
    for (size_t i = 0; i < name.size; i++) {
        if (!is_name_character(name.data[i])) {
            return STATUS_MALFORMED;
        }
    }
    memcpy(policy->name, name.data, name.size);
    policy->name[name.size] = '\0';
    return STATUS_OK;
}

static struct digest file_key(struct view path, const struct digest *digest)
{
    struct sha256 hash;

    sha256_init(&hash);
    sha256_update(&hash, digest_view(digest));
    sha256_update(&hash, path);
    return sha256_final(&hash);
}

/* The limit is that of the compiled set, so that the first file too many ends the work. */
enum status policy_add_file(struct policy *policy, struct view path, const struct digest *digest)
{
    const struct digest key = file_key(path, digest);
    struct digest *kept;

    if (path.size == 0 || path.size > IMA_PATH_SIZE_MAX || memchr(path.data, 0, path.size)) {
        return STATUS_MALFORMED;
    }
    if (table_find(&policy->file_keys, &key)) {
        return STATUS_OK;
    }
    if (policy->file_count >= FILE_SET_COUNT_MAX) {
        return STATUS_TOO_LARGE;
    }
    if (policy->file_count == policy->file_capacity) {
        size_t capacity = policy->file_capacity ? 2 * policy->file_capacity : 256;
        struct policy_file *files = reallocarray(policy->files, capacity, sizeof *files);

        if (!files) {
            return STATUS_NO_MEMORY;
        }
        policy->files = files;
        policy->file_capacity = capacity;
    }
    policy->files[policy->file_count].digest = *digest;
    TRY(bytes_copy(path, &policy->files[policy->file_count].path));
    policy->file_count++;
    kept = malloc(sizeof *kept);
    if (!kept) {
        return STATUS_NO_MEMORY;
    }
    *kept = key;
    table_insert(&policy->file_keys, kept);
    return STATUS_OK;
}
