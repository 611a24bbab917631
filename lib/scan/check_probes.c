/* kprobes: who is called, and what stood where they are. */
#include "lib/scan/checks.h"
#include "lib/scan/probes.h"

#include <stdlib.h>
#include <string.h>

enum {
    KPROBE_BUCKET_COUNT = 64,
    KPROBE_GONE = 1,
    KPROBE_DISABLED = 2,
    KPROBE_FTRACE = 8,
    OPCODE_TRAP = 0xcc,
    OPCODE_JUMP = 0xe9,
};

static void judge_handler(struct look *look, uint64_t address, uint64_t handler)
{
    const struct owner *owner = owners_find(look->owners, handler);

    if (!handler) {
        return;
    }
    if (look_is_text(look, handler) || !look->knows_owners) {
        look_list(look, FOUND_TRACED, "kprobe at %s", look_name_of(look, address).text);
    } else if (owner) {
        look_list(look, FOUND_KPROBE_HOOK, "%s -> %s", look_name_of(look, address).text,
                  look_name_of(look, handler).text);
    } else {
        look_suspect(look, FOUND_UNOWNED_CODE, SUSPICION_FIRM, handler, "called by a kprobe at %s",
                     look_name_of(look, address).text);
    }
}

static void judge_probe(struct look *look, uint64_t probe, uint64_t address)
{
    uint64_t before = look_field(look, probe, MEMBER_kprobe_pre_handler);

    if (look_is_symbol(look, before, SYMBOL_pre_handler_kretprobe)) {
        judge_handler(look, address, look_field(look, probe, MEMBER_kretprobe_entry_handler));
        before = look_field(look, probe, MEMBER_kretprobe_handler);
    }
    judge_handler(look, address, before);
    judge_handler(look, address, look_field(look, probe, MEMBER_kprobe_post_handler));
}

static void keep(struct look *look, uint64_t probe, uint64_t address, bool is_aggregate)
{
    struct probe kept = {.address = address,
                         .kept = {look_u8(look, probe + look_member(look, MEMBER_kprobe_opcode))}};

    if (is_aggregate && look_has_member(look, MEMBER_optimized_kprobe_optinsn)) {
        uint64_t optimized = probe + look_member(look, MEMBER_optimized_kprobe_optinsn);

        kept.detour = look_field(look, optimized, MEMBER_arch_optimized_insn_insn);
        look_read(look, optimized + look_member(look, MEMBER_arch_optimized_insn_copied_insn),
                  kept.kept + 1, sizeof kept.kept - 1);
    }
    if (look->probes->count == PROBE_COUNT_MAX) {
        look->is_broken = true;
    } else {
        look->probes->items[look->probes->count++] = kept;
    }
}

static void see(struct look *look, uint64_t probe)
{
    uint64_t address = look_field(look, probe, MEMBER_kprobe_addr);
    uint64_t link = look_member(look, MEMBER_kprobe_list);
    uint32_t flags = look_u32(look, probe + look_member(look, MEMBER_kprobe_flags));
    bool is_aggregate = look_is_symbol(look, look_field(look, probe, MEMBER_kprobe_pre_handler),
                                       SYMBOL_aggr_pre_handler);

    if (look_is_text(look, address) && !(flags & KPROBE_FTRACE)) {
        keep(look, probe, address, is_aggregate);
    }
    if (flags & (KPROBE_GONE | KPROBE_DISABLED)) {
        return;
    }
    if (!is_aggregate) {
        judge_probe(look, probe, address);
        return;
    }
    for (struct walk walk = walk_list(look, probe + link); walk_next(&walk);) {
        judge_probe(look, walk.at - link, address);
    }
}

static int by_address(const void *left, const void *right)
{
    const struct probe *one = left, *other = right;

    return (one->address > other->address) - (one->address < other->address);
}

void check_probes(struct look *look)
{
    for (unsigned i = 0; look_has_symbol(look, SYMBOL_kprobe_table) && i < KPROBE_BUCKET_COUNT;
         i++) {
        uint64_t bucket = look_symbol(look, SYMBOL_kprobe_table) + sizeof(uint64_t) * i;

        /* The link is a kprobe's first member. */
        for (struct walk walk = walk_hlist(look, bucket); walk_next(&walk);) {
            see(look, walk.at);
        }
    }
    qsort(look->probes->items, look->probes->count, sizeof(struct probe), by_address);
}

/* Between a trap and a jump, the trap stands before the jump's distance. */
static bool undo(const struct probe *probe, uint8_t *code, size_t room)
{
    uint32_t distance = (uint32_t)(probe->detour - probe->address - PROBE_JUMP_SIZE);
    bool has_distance = probe->detour && room >= PROBE_JUMP_SIZE &&
                        memcmp(code + 1, &distance, sizeof distance) == 0;

    if (code[0] != OPCODE_TRAP && !(code[0] == OPCODE_JUMP && has_distance)) {
        return false;
    }
    memcpy(code, probe->kept, has_distance ? PROBE_JUMP_SIZE : 1);
    return true;
}

bool probes_undo(const struct probes *probes, uint64_t page, struct kernel_window *window)
{
    uint64_t begin = page - KERNEL_PAGE_MARGIN;
    size_t low = 0, high = probes->count;
    bool has_any = false;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (probes->items[middle].address < begin) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    for (; low < probes->count && probes->items[low].address - begin < sizeof window->bytes;
         low++) {
        size_t offset = probes->items[low].address - begin;

        has_any |= undo(&probes->items[low], window->bytes + offset, sizeof window->bytes - offset);
    }
    return has_any;
}
