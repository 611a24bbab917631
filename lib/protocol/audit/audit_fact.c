#include "lib/protocol/audit/audit_fact.h"

#include "lib/base/net/firewall.h"

#include <string.h>

/* Each row names the fields of the entry that fill the fact. */
static const struct source {
    const char *entry;
    enum fact_kind kind;
    const char *id, *name, *number;
} sources[] = {
    {"manifest-applied", FACT_MANIFEST, "", "", "version"},
    {"succession-applied", FACT_MANIFEST, "", "", "version"},
    {"node-revoked", FACT_NODE_REVOKED, "ek", "node", ""},
    {"node-registered", FACT_NODE_ADMITTED, "", "node", ""},
    {"node-cordoned", FACT_NODE_CORDONED, "", "node", ""},
    {"user-removed", FACT_USER_REMOVED, "key", "", ""},
    {"user-added", FACT_USER_ADDED, "key", "role", ""},
    {"owners-changed", FACT_OWNERS, "subject", "", "owner-number"},
    {"health-judged", FACT_VM_HELD, "vm", "property", ""},
    {"health-resumed", FACT_VM_RELEASED, "vm", "", ""},
    {"restart-authorized", FACT_VM_RELEASED, "vm", "", ""},
    {"vm-allowed", FACT_FIREWALL, "vm", "", "allow-number"},
    {"policy-changed", FACT_POLICY, "vm", "", "policy-number"},
    {"vm-deleted", FACT_VM_DELETED, "vm", "", ""},
    {"key-replaced", FACT_MANUAL, "key", "", ""},
    {"network-added", FACT_MANUAL, "", "network", ""},
    {"network-removed", FACT_MANUAL, "", "network", ""},
    {"quota-set", FACT_MANUAL, "customer", "", ""},
    {"quota-removed", FACT_MANUAL, "customer", "", ""},
    {"disk-removed", FACT_MANUAL, "disk", "", ""},
    {"vm-backup-scheduled", FACT_MANUAL, "vm", "", ""},
};

static bool field_is(const struct audit_entry *entry, const char *name, const char *value)
{
    return view_equal(audit_entry_text(entry, name), view_string(value));
}

static bool fact_fill(const struct audit_entry *entry, const struct source *source,
                      struct audit_fact *fact)
{
    const struct view name = audit_entry_text(entry, source->name);

    *fact = (struct audit_fact){
        .kind = source->kind,
        .id = audit_entry_digest(entry, source->id),
        .number = audit_entry_number(entry, source->number),
        .allow = audit_entry_text(entry, source->kind == FACT_OWNERS ? "owners" : "allow"),
    };
    if (name.size >= sizeof fact->name || fact->allow.size > FIREWALL_TEXT_LENGTH_MAX) {
        return false;
    }
    if (name.size > 0) {
        memcpy(fact->name, name.data, name.size);
    }
    if (fact->kind == FACT_NODE_CORDONED) {
        fact->number = field_is(entry, "cordoned", "yes");
    }
    return name.size == 0 || typed_is_valid(TYPED_LINE, fact->name, NULL);
}

static bool is_decision(const struct audit_entry *entry, enum fact_kind kind)
{
    if (!view_equal(entry->verdict, view_string(refusal_name(REFUSAL_NONE)))) {
        return false;
    }
    /* A manifest that drops a node is a fact of its own, and the name may have a new TPM. */
    if (kind == FACT_NODE_REVOKED) {
        return audit_entry_text(entry, "ek").size > 0 ||
               !field_is(entry, "reason", refusal_name(REFUSAL_EK_NOT_IN_MANIFEST));
    }
    return kind != FACT_VM_HELD || field_is(entry, "response", "suspend") ||
           field_is(entry, "response", "terminate");
}

bool audit_fact_of(const struct audit_entry *entry, struct audit_fact *ret_fact)
{
    const bool is_restored = view_equal(entry->kind, view_string("decision-restored"));
    const struct view kind = is_restored ? audit_entry_text(entry, "decision") : entry->kind;

    /* Restored rules have no number unless they are known to be the owner's. */
    if (is_restored && field_is(entry, "decision", "vm-allowed") &&
        audit_entry_number(entry, "allow-number") == 0) {
        return false;
    }
    for (const struct source *source = sources; source < sources + ARRAY_SIZE(sources); source++) {
        if (view_equal(kind, view_string(source->entry))) {
            return is_decision(entry, source->kind) && fact_fill(entry, source, ret_fact);
        }
    }
    return false;
}

struct digest audit_fact_topic(const struct audit_fact *fact)
{
    const struct view id = digest_view(&fact->id), name = view_string(fact->name);
    const uint8_t kind = fact->kind;

    switch (fact->kind) {
    case FACT_NODE_REVOKED:
    case FACT_NODE_ADMITTED:
        return sha256_two(view_string("node"), name);
    case FACT_USER_REMOVED:
    case FACT_USER_ADDED:
        return sha256_two(view_string("user"), id);
    case FACT_VM_HELD:
    case FACT_VM_RELEASED:
        return sha256_two(view_string("hold"), id);
    case FACT_MANIFEST:
    case FACT_FIREWALL:
    case FACT_OWNERS:
    case FACT_POLICY:
    case FACT_VM_DELETED:
    case FACT_NODE_CORDONED:
    case FACT_MANUAL:
        break;
    }
    return sha256_two((struct view){&kind, 1}, name.size > 0 ? name : id);
}
