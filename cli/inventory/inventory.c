#include "cli/inventory/inventory.h"

#include "lib/base/protobuf.h"
#include "lib/base/text.h"
#include "lib/predict/uki.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

enum { INVENTORY_FORMAT = 1, SOURCE_SIZE = 200, LOG_COUNT_MAX = 64 };

/* --- the message, all of whose memory comes from malloc() --- */

static void *array_grow(void *items, size_t count, size_t item_size)
{
    void *grown = reallocarray(items, count + 1, item_size);

    ASSERT(grown);
    return grown;
}

static void data_set(ProtobufCBinaryData *data, struct view content)
{
    struct bytes copy = {0};
    const enum status status = content.size > 0 ? bytes_copy(content, &copy) : STATUS_OK;

    ASSERT(status == STATUS_OK);
    free(data->data);
    *data = (ProtobufCBinaryData){.len = copy.size, .data = copy.data};
}

static void list_append(ProtobufCBinaryData **list, size_t *count, struct view content)
{
    *list = array_grow(*list, *count, sizeof **list);
    (*list)[*count] = (ProtobufCBinaryData){0};
    data_set(&(*list)[(*count)++], content);
}

static void list_remove(ProtobufCBinaryData *list, size_t *count, size_t index)
{
    free(list[index].data);
    (*count)--;
    memmove(list + index, list + index + 1, (*count - index) * sizeof *list);
}

struct inventory inventory_new(void)
{
    Tccp__Inventory *message = array_grow(NULL, 0, sizeof *message);

    tccp__inventory__init(message);
    message->format = INVENTORY_FORMAT;
    return (struct inventory){.message = message};
}

void inventory_free(struct inventory *inventory)
{
    tccp__inventory__free_unpacked(inventory->message, NULL);
    if (inventory->manifest) {
        manifest_free(inventory->manifest);
    }
    *inventory = (struct inventory){0};
}

enum status inventory_pack(const struct inventory *inventory, struct bytes *ret_bytes)
{
    return protobuf_pack(&inventory->message->base, INVENTORY_SIZE_MAX, ret_bytes);
}

/* --- entries --- */

static int entry_compare(const Tccp__InventoryEntry *entry, Tccp__InventoryKind kind,
                         struct view value)
{
    if (entry->kind != kind) {
        return entry->kind < kind ? -1 : 1;
    }
    if (entry->value.len != value.size) {
        return entry->value.len < value.size ? -1 : 1;
    }
    return memcmp(entry->value.data, value.data, value.size);
}

/* Returns the index of the first entry that does not come before this one. */
static size_t entry_place(const Tccp__Inventory *message, Tccp__InventoryKind kind,
                          struct view value)
{
    size_t low = 0, high = message->n_entries;

    while (low < high) {
        const size_t middle = low + (high - low) / 2;

        if (entry_compare(message->entries[middle], kind, value) < 0) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

size_t inventory_index(const struct inventory *inventory, Tccp__InventoryKind kind,
                       struct view value)
{
    const Tccp__Inventory *message = inventory->message;
    const size_t place = entry_place(message, kind, value);

    if (place < message->n_entries && entry_compare(message->entries[place], kind, value) == 0) {
        return place;
    }
    return message->n_entries;
}

static Tccp__InventoryEntry *entry_add(struct inventory *inventory, Tccp__InventoryKind kind,
                                       struct view value, const char *printable_source)
{
    Tccp__Inventory *message = inventory->message;
    const size_t place = entry_place(message, kind, value);
    Tccp__InventoryEntry *entry;

    if (inventory_index(inventory, kind, value) < message->n_entries) {
        return message->entries[place];
    }
    ASSERT(value.size > 0 && value.size <= INVENTORY_VALUE_SIZE_MAX);
    entry = array_grow(NULL, 0, sizeof *entry);
    tccp__inventory_entry__init(entry);
    entry->kind = kind;
    entry->source = strdup(printable_source);
    ASSERT(entry->source);
    data_set(&entry->value, value);
    message->entries =
        array_grow(message->entries, message->n_entries, sizeof(Tccp__InventoryEntry *));
    memmove(message->entries + place + 1, message->entries + place,
            (message->n_entries - place) * sizeof(Tccp__InventoryEntry *));
    message->n_entries++;
    message->entries[place] = entry;
    return entry;
}

static bool is_printable(uint8_t byte)
{
    return byte >= ' ' && byte <= '~';
}

Tccp__InventoryEntry *inventory_add(struct inventory *inventory, Tccp__InventoryKind kind,
                                    struct view value, const char *source)
{
    char printable[SOURCE_SIZE] = "";

    for (size_t i = 0; source[i] && i < sizeof printable - 1; i++) {
        printable[i] = source[i];
        if (!is_printable((uint8_t)source[i])) {
            printable[i] = '?';
        }
    }
    return entry_add(inventory, kind, value, printable);
}

void inventory_set_events(Tccp__InventoryEntry *entry, struct view events)
{
    data_set(&entry->events, events);
}

void inventory_merge(struct inventory *inventory, const struct inventory *other)
{
    for (size_t i = 0; i < other->message->n_entries; i++) {
        const Tccp__InventoryEntry *from = other->message->entries[i];
        Tccp__InventoryEntry *to =
            entry_add(inventory, from->kind, protobuf_view(from->value), from->source);

        if (from->events.len > 0) {
            data_set(&to->events, protobuf_view(from->events));
        }
        data_set(&to->os_release, protobuf_view(from->os_release));
        data_set(&to->command_line, protobuf_view(from->command_line));
        data_set(&to->pcr_9, protobuf_view(from->pcr_9));
        data_set(&to->pcr_11, protobuf_view(from->pcr_11));
    }
    for (size_t i = 0; i < other->message->n_event_logs; i++) {
        /* The other inventory has accepted this log. */
        (void)!inventory_keep_log(inventory, protobuf_view(other->message->event_logs[i]), NULL);
    }
}

void inventory_withdraw(const struct inventory *inventory, Tccp__InventoryEntry *entry)
{
    if (entry->withdrawn_in == 0) {
        const uint64_t last = inventory->manifest ? inventory->manifest->version : 0;

        entry->withdrawn_in = MAX(last, last + 1);
    }
}

void inventory_restore(Tccp__InventoryEntry *entry)
{
    entry->withdrawn_in = 0;
}

void inventory_retire(Tccp__InventoryEntry *entry, uint64_t version)
{
    if (entry->roles != 0 && entry->withdrawn_in == 0) {
        entry->withdrawn_in = version;
    }
    entry->roles = 0;
}

/* --- images --- */

enum status inventory_add_image(struct inventory *inventory, struct view file, const char *source,
                                struct closed_image *ret_image, struct refusal *ret_refusal)
{
    const enum status status = closed_image_open(file, ret_image, ret_refusal);
    struct view os_release, command_line;
    Tccp__InventoryEntry *entry;

    if (status == STATUS_NOT_FOUND) {
        return refuse(ret_refusal, REFUSAL_NOT_CLOSED, "it is not the image of a closed host");
    }
    TRY(status);
    TRY(uki_labels(file, &os_release, &command_line, ret_refusal));
    entry =
        inventory_add(inventory, INVENTORY_KIND(IMAGE), digest_view(&ret_image->digest), source);
    data_set(&entry->os_release, os_release);
    data_set(&entry->command_line, command_line);
    data_set(&entry->pcr_9, digest_view(&ret_image->pcrs.values[9]));
    data_set(&entry->pcr_11, digest_view(&ret_image->pcrs.values[11]));
    return STATUS_OK;
}

static enum status image_read(const Tccp__InventoryEntry *entry, struct closed_image *ret_image)
{
    pcr_bank_reset(&ret_image->pcrs);
    TRY(digest_of_view(protobuf_view(entry->value), &ret_image->digest));
    TRY(digest_of_view(protobuf_view(entry->pcr_9), &ret_image->pcrs.values[9]));
    TRY(digest_of_view(protobuf_view(entry->pcr_11), &ret_image->pcrs.values[11]));
    return image_identity_parse(protobuf_view(entry->os_release),
                                protobuf_view(entry->command_line), &ret_image->identity);
}

struct closed_image inventory_image(const Tccp__InventoryEntry *entry)
{
    struct closed_image image;
    const enum status status = image_read(entry, &image);

    ASSERT(status == STATUS_OK);
    return image;
}

/* --- the operator's files --- */

struct view inventory_set(const struct inventory *inventory, const struct digest *digest)
{
    for (size_t i = 0; i < inventory->message->n_reference_sets; i++) {
        const struct view set = protobuf_view(inventory->message->reference_sets[i]);
        const struct digest own = sha256(set);

        if (digest_equal(&own, digest)) {
            return set;
        }
    }
    return (struct view){0};
}

void inventory_keep_set(struct inventory *inventory, struct view set)
{
    const struct digest digest = sha256(set);

    if (inventory_set(inventory, &digest).size == 0) {
        list_append(&inventory->message->reference_sets, &inventory->message->n_reference_sets,
                    set);
    }
}

static enum status path_name(struct view log, struct digest *ret_name, struct refusal *ret_refusal)
{
    static const struct digest no_image;
    struct boot_path path;

    TRY(boot_path_read(log, &path, ret_refusal));
    TRY(boot_path_check_unattended(&path, ret_refusal));
    *ret_name = boot_path_value(&path, &no_image);
    return STATUS_OK;
}

enum status inventory_keep_log(struct inventory *inventory, struct view log,
                               struct refusal *ret_refusal)
{
    Tccp__Inventory *message = inventory->message;
    struct digest name, other;

    TRY(path_name(log, &name, ret_refusal));
    for (size_t i = 0; i < message->n_event_logs; i++) {
        if (path_name(protobuf_view(message->event_logs[i]), &other, NULL) == STATUS_OK &&
            digest_equal(&name, &other)) {
            return STATUS_OK;
        }
    }
    if (message->n_event_logs >= LOG_COUNT_MAX) {
        list_remove(message->event_logs, &message->n_event_logs, 0);
    }
    list_append(&message->event_logs, &message->n_event_logs, log);
    return STATUS_OK;
}

/* --- manifests --- */

static bool names_set(const struct manifest *manifest, const struct digest *set)
{
    for (size_t i = 0; manifest && i < manifest->policy_count; i++) {
        if (manifest_policy_reference(&manifest->policies[i], set)) {
            return true;
        }
    }
    return false;
}

/* The sets of the manifest before stay, because it may remain in force for a while. */
static void sets_prune(struct inventory *inventory, const struct manifest *next)
{
    Tccp__Inventory *message = inventory->message;

    for (size_t i = message->n_reference_sets; i-- > 0;) {
        const struct digest set = sha256(protobuf_view(message->reference_sets[i]));

        if (!names_set(next, &set) && !names_set(inventory->manifest, &set)) {
            list_remove(message->reference_sets, &message->n_reference_sets, i);
        }
    }
}

enum status inventory_record(struct inventory *inventory, const struct manifest *manifest,
                             const uint8_t *roles)
{
    const struct manifest *last = inventory->manifest;
    struct manifest *copy;

    if (last &&
        (manifest->version < last->version || digest_equal(&manifest->digest, &last->digest))) {
        return STATUS_OK;
    }
    TRY(manifest_parse(bytes_view(&manifest->bytes), &copy, NULL));
    for (size_t i = 0; i < inventory->message->n_entries; i++) {
        Tccp__InventoryEntry *entry = inventory->message->entries[i];

        if (roles[i] == 0) {
            inventory_retire(entry, manifest->version);
        }
        entry->roles = roles[i];
    }
    sets_prune(inventory, manifest);
    data_set(&inventory->message->manifest, bytes_view(&manifest->bytes));
    if (inventory->manifest) {
        manifest_free(inventory->manifest);
    }
    inventory->manifest = copy;
    return STATUS_OK;
}

/* --- parsing --- */

static bool is_text(struct view text)
{
    for (size_t i = 0; i < text.size; i++) {
        if (!is_printable(text.data[i])) {
            return false;
        }
    }
    return true;
}

static bool entry_is_valid(const Tccp__InventoryEntry *entry)
{
    const struct view value = protobuf_view(entry->value);
    struct closed_image image;
    struct tpm_name name;

    if (entry->kind < INVENTORY_KIND(IMAGE) || entry->kind > INVENTORY_KIND(SECURE_BOOT_KEY) ||
        entry->roles > (1U << IMAGE_NODE | 1U << IMAGE_MEMBER) ||
        strlen(entry->source) >= SOURCE_SIZE || !is_text(view_string(entry->source))) {
        return false;
    }
    if (entry->kind == INVENTORY_KIND(IMAGE)) {
        return image_read(entry, &image) == STATUS_OK;
    }
    if (entry->kind == INVENTORY_KIND(TPM)) {
        return tpm_name_of_view(value, &name) == STATUS_OK;
    }
    if (entry->kind == INVENTORY_KIND(DEVIATION)) {
        return value.size > 0 && value.size <= INVENTORY_VALUE_SIZE_MAX && is_text(value);
    }
    return value.size == SHA256_SIZE;
}

enum status inventory_parse(struct view bytes, struct inventory *ret_inventory)
{
    OWN(inventory) struct inventory inventory = {0};
    const Tccp__Inventory *message;

    inventory.message = (Tccp__Inventory *)protobuf_unpack_strict(&tccp__inventory__descriptor,
                                                                  bytes, INVENTORY_SIZE_MAX);
    message = inventory.message;
    if (!message || message->format != INVENTORY_FORMAT) {
        return STATUS_MALFORMED;
    }
    for (size_t i = 0; i < message->n_entries; i++) {
        const Tccp__InventoryEntry *entry = message->entries[i];

        if (!entry_is_valid(entry) || (i > 0 && entry_compare(message->entries[i - 1], entry->kind,
                                                              protobuf_view(entry->value)) >= 0)) {
            return STATUS_MALFORMED;
        }
    }
    if (message->manifest.len > 0) {
        TRY(manifest_parse(protobuf_view(message->manifest), &inventory.manifest, NULL));
    }
    *ret_inventory = TAKE(inventory);
    return STATUS_OK;
}
