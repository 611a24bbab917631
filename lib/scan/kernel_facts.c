#include "lib/scan/kernel_facts.h"

static const char *const symbol_names[FACT_SYMBOL_COUNT] = {
#define X(name) #name,
    FACT_SYMBOL_LIST(X)
#undef X
};

static const struct {
    const char *type, *name, *both;
} member_names[FACT_MEMBER_COUNT] = {
#define X(type, name) {#type, #name, #type "." #name},
    FACT_MEMBER_LIST(X)
#undef X
};

static uint32_t enumerator_or(const struct kernel_profile *profile, const char *name,
                              uint32_t usual)
{
    uint32_t value = 0;

    return kernel_enumerator(profile, name, &value) ? value : usual;
}

void kernel_facts_find(const struct kernel_profile *profile, struct kernel_facts *ret_facts)
{
    struct kernel_facts facts = {
        .system_running = enumerator_or(profile, "SYSTEM_RUNNING", 3),
        .ftrace_modifies_ip = enumerator_or(profile, "FTRACE_OPS_FL_IPMODIFY", 1 << 6),
    };
    uint32_t size = 0;

    for (unsigned i = 0; i < FACT_SYMBOL_COUNT; i++) {
        facts.has_symbol[i] = kernel_symbol_address(profile, symbol_names[i], &facts.symbols[i]);
    }
    for (unsigned i = 0; i < FACT_MEMBER_COUNT; i++) {
        struct kernel_member member = {0};

        facts.has_member[i] =
            kernel_member_find(profile, member_names[i].type, member_names[i].name, &member);
        facts.members[i] = member.offset;
    }
    if (kernel_type_size(profile, "module_memory", &size)) {
        facts.module_init_text = size * enumerator_or(profile, "MOD_INIT_TEXT", 4);
    }
    facts.page_record_size = kernel_type_size(profile, "page", &size) && size > 0 ? size : 64;
    *ret_facts = facts;
}

const char *fact_symbol_name(enum fact_symbol symbol)
{
    return symbol_names[symbol];
}

const char *fact_member_name(enum fact_member member)
{
    return member_names[member].both;
}
