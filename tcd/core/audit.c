#include "tcd/core/audit.h"

#include "lib/base/fields.h"
#include "lib/base/text.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

static void begin(struct registry *registry, const char *kind, enum refusal_code verdict)
{
    const struct command *command = registry->command;
    struct scope scope = registry_scope(registry);

    audit_end(registry);
    registry->leaf = canonical_begin("tccp-audit-leaf", &scope);
    registry->leaf_open = true;
    canonical_number(&registry->leaf, registry->audit.size);
    canonical_number(&registry->leaf, registry->revision);
    canonical_number(&registry->leaf, registry->time_s);
    canonical_field(&registry->leaf, view_string(kind));
    canonical_field(&registry->leaf, view_string(refusal_name(verdict)));
    if (digest_is_zero(&command->actor)) {
        canonical_field(&registry->leaf, (struct view){0});
    } else {
        canonical_digest(&registry->leaf, &command->actor);
    }
    /* An entry's own time never goes back, because recoveries rely on that. */
    if (registry_now(registry).date_s + DATE_TOLERANCE_S < registry->time_s) {
        audit_number(registry, "date", registry_now(registry).date_s);
    }
}

void audit_begin(struct registry *registry)
{
    begin(registry, command_kind_name(registry->command->kind), REFUSAL_NONE);
}

void audit_begin_effect(struct registry *registry, const char *kind)
{
    begin(registry, kind, REFUSAL_NONE);
}

void audit_begin_refusal(struct registry *registry, enum refusal_code verdict)
{
    begin(registry, command_kind_name(registry->command->kind), verdict);
}

void audit_text(struct registry *registry, const char *name, const char *value)
{
    ASSERT(registry->leaf_open);
    canonical_field(&registry->leaf, view_string(name));
    canonical_field(&registry->leaf, view_string(value));
}

void audit_number(struct registry *registry, const char *name, uint64_t value)
{
    char text[24];

    (void)snprintf(text, sizeof text, "%" PRIu64, value);
    audit_text(registry, name, text);
}

void audit_bytes(struct registry *registry, const char *name, struct view value)
{
    char text[HEX_SIZE(CORE_KEY_SIZE_MAX)];

    ASSERT(value.size <= CORE_KEY_SIZE_MAX);
    hex_encode(value, text);
    audit_text(registry, name, text);
}

void audit_digest(struct registry *registry, const char *name, const struct digest *value)
{
    audit_bytes(registry, name, digest_view(value));
}

static void leaves_grow(struct registry *registry)
{
    size_t capacity = registry->leaf_capacity > 0 ? 2 * registry->leaf_capacity : 4;

    registry->leaf_bytes = realloc(registry->leaf_bytes, capacity * sizeof *registry->leaf_bytes);
    registry->leaf_views = realloc(registry->leaf_views, capacity * sizeof *registry->leaf_views);
    registry->leaf_hashes =
        realloc(registry->leaf_hashes, capacity * sizeof *registry->leaf_hashes);
    ASSERT(registry->leaf_bytes && registry->leaf_views && registry->leaf_hashes);
    registry->leaf_capacity = capacity;
}

/* A proof shows the hashes of other customers' entries. Without this field, the contents of those
 * could be guessed. The command is part of it because a recovery uses indexes again. */
static void add_blind(struct registry *registry)
{
    enum { BLIND_SIZE = 16 };
    uint8_t place[sizeof(uint64_t) + 15]; /* With the salt, this is one block of SHA-256. */
    struct digest blind;

    memcpy(big_endian_put(place, sizeof(uint64_t), registry->audit.size),
           registry->command->digest.bytes, sizeof place - sizeof(uint64_t));
    blind = sha256_two(digest_view(&registry->audit_salt), VIEW_OF_ARRAY(place));
    audit_bytes(registry, "blind", (struct view){blind.bytes, BLIND_SIZE});
}

void audit_end(struct registry *registry)
{
    struct bytes bytes;
    struct digest hash;

    if (!registry->leaf_open) {
        return;
    }
    if (registry->level >= LEVEL_AUDIT_LINKS) {
        add_blind(registry);
    }
    registry->leaf_open = false;
    ASSERT(canonical_take(&registry->leaf, &bytes) == STATUS_OK);
    if (registry->leaf_count == registry->leaf_capacity) {
        leaves_grow(registry);
    }
    hash = merkle_leaf_hash(bytes_view(&bytes));
    merkle_append(&registry->audit, &hash);
    registry->leaf_bytes[registry->leaf_count] = bytes;
    registry->leaf_views[registry->leaf_count] = bytes_view(&bytes);
    registry->leaf_hashes[registry->leaf_count] = hash;
    registry->leaf_count++;
}

void audit_clear(struct registry *registry)
{
    for (size_t i = 0; i < registry->leaf_count; i++) {
        bytes_free(&registry->leaf_bytes[i]);
    }
    registry->leaf_count = 0;
}

enum refusal_code audit_prune_apply(struct registry *registry, const struct command *command)
{
    const uint64_t before = command->audit_pruned.before, size = command->audit_pruned.export_size;

    if (before > size || size > registry->audit.size) {
        return state_refuse(registry, REFUSAL_MALFORMED, "the export does not hold these entries");
    }
    if (before <= registry->audit_pruning.before) {
        return state_refuse(registry, REFUSAL_WRONG_STATE, "these entries are already pruned");
    }
    registry->audit_pruning = (struct audit_pruning){before, registry->audit.size};
    audit_begin(registry);
    audit_number(registry, "before", before);
    audit_number(registry, "export-size", size);
    audit_digest(registry, "export-root", &command->audit_pruned.export_root);
    return REFUSAL_NONE;
}

struct audit_pruning registry_audit_pruning(const struct registry *registry)
{
    return registry->audit_pruning;
}
