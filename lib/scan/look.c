#include "lib/scan/look.h"

#include "lib/base/format.h"

#include <stdio.h>
#include <string.h>

enum {
    CPU_COUNT_MAX = 8192,
    IDR_SLOT_COUNT = 64,
    IDR_DEPTH_MAX = 6, /* for 31 bits */
    SAYING_STEPS = 8,
};

bool look_spend(struct look *look, uint64_t steps)
{
    if (look->steps_left < steps) {
        look->steps_left = 0;
        look->is_broken = true;
        return false;
    }
    look->steps_left -= steps;
    return true;
}

bool look_has_failed(const struct look *look)
{
    return look->is_broken || look->lacks;
}

void look_read(struct look *look, uint64_t address, void *target, size_t size)
{
    if (!look_spend(look, 1 + size / 128) ||
        !address_space_read(&look->space, address, target, size)) {
        look->is_broken = true;
        memset(target, 0, size);
    }
}

uint64_t look_u64(struct look *look, uint64_t address)
{
    uint64_t value;

    look_read(look, address, &value, sizeof value);
    return value;
}

uint32_t look_u32(struct look *look, uint64_t address)
{
    uint32_t value;

    look_read(look, address, &value, sizeof value);
    return value;
}

uint8_t look_u8(struct look *look, uint64_t address)
{
    uint8_t value;

    look_read(look, address, &value, sizeof value);
    return value;
}

uint64_t look_peek(struct look *look, uint64_t address)
{
    uint64_t value = 0;

    return look_spend(look, 1) && address_space_read(&look->space, address, &value, sizeof value)
               ? value
               : 0;
}

bool look_has_symbol(const struct look *look, enum fact_symbol symbol)
{
    return look->place.facts->has_symbol[symbol];
}

uint64_t look_symbol(struct look *look, enum fact_symbol symbol)
{
    uint64_t linked = look->place.facts->symbols[symbol];

    if (!look_has_symbol(look, symbol) && !look->lacks) {
        look->lacks = fact_symbol_name(symbol);
    }
    return linked < KERNEL_MAP ? linked : linked + look->place.slide;
}

bool look_is_symbol(struct look *look, uint64_t address, enum fact_symbol symbol)
{
    return look_has_symbol(look, symbol) && address == look_symbol(look, symbol);
}

bool look_has_member(const struct look *look, enum fact_member member)
{
    return look->place.facts->has_member[member];
}

uint64_t look_member(struct look *look, enum fact_member member)
{
    if (!look_has_member(look, member) && !look->lacks) {
        look->lacks = fact_member_name(member);
    }
    return look->place.facts->members[member];
}

uint64_t look_field(struct look *look, uint64_t object, enum fact_member member)
{
    return look_u64(look, object + look_member(look, member));
}

bool look_is_text(const struct look *look, uint64_t address)
{
    return kernel_range_has(look->place.profile->text, address - look->place.slide);
}

bool look_is_entry(struct look *look, uint64_t address)
{
    if (!look_has_symbol(look, SYMBOL___entry_text_start) ||
        !look_has_symbol(look, SYMBOL___entry_text_end)) {
        return look_is_text(look, address);
    }
    return address >= look_symbol(look, SYMBOL___entry_text_start) &&
           address < look_symbol(look, SYMBOL___entry_text_end);
}

bool look_is_beyond_image(const struct look *look, uint64_t address)
{
    return address >= look->place.profile->image_end + look->place.slide &&
           address < LOOK_MODULES_END;
}

unsigned look_cpu_count(struct look *look)
{
    uint32_t count = look_u32(look, look_symbol(look, SYMBOL_nr_cpu_ids));

    look->is_broken |= count == 0 || count > CPU_COUNT_MAX;
    return look_has_failed(look) ? 0 : count;
}

uint64_t look_cpu_base(struct look *look, unsigned cpu)
{
    return look_u64(look, look_symbol(look, SYMBOL___per_cpu_offset) + sizeof(uint64_t) * cpu);
}

/* --- other page tables --- */

/* All code has to be the same, and so has all else that both map of the kernel's image. */
static bool kernel_agrees(struct look *look, const struct address_space *other)
{
    const struct kernel_range image = {look->place.profile->text.begin,
                                       look->place.profile->image_end};

    for (uint64_t at = KERNEL_MAP; at >= KERNEL_MAP && look_spend(look, 2);) {
        const struct guest_mapping theirs = address_space_find(other, at);
        const struct guest_mapping ours =
            theirs.is_present ? address_space_find(&look->space, at) : theirs;
        const bool counts = theirs.is_executable ||
                            (ours.is_present && kernel_range_has(image, at - look->place.slide));

        if (theirs.is_astray ||
            (counts && (!ours.is_present || ours.physical != theirs.physical))) {
            return false;
        }
        at += ours.size < theirs.size ? ours.size : theirs.size;
    }
    return true;
}

static bool one_table_agrees(struct look *look, const struct address_space *other)
{
    struct guest_mapping gates = address_space_find(other, LOOK_GATES);
    uint64_t top = address_space_top_entry(other, KERNEL_MAP) & GUEST_FRAME_MASK;

    if (!look_spend(look, 3)) {
        return true;
    }
    if (gates.is_astray ||
        (gates.is_present &&
         gates.physical != address_space_find(&look->space, LOOK_GATES).physical)) {
        return false;
    }
    /* All processes share one table below the top. With page-table isolation there is a second
     * for user mode, and UEFI's services have a third. */
    if (top == (address_space_top_entry(&look->space, KERNEL_MAP) & GUEST_FRAME_MASK) ||
        (top && (top == look->agreeing[0] || top == look->agreeing[1]))) {
        return true;
    }
    if (!kernel_agrees(look, other)) {
        return false;
    }
    look->agreeing[1] = look->agreeing[0];
    look->agreeing[0] = top;
    return true;
}

static bool has_gates_and_entry(struct look *look, const struct address_space *space)
{
    struct guest_mapping gates = address_space_find(space, LOOK_GATES);
    struct guest_mapping entry =
        address_space_find(space, look_symbol(look, SYMBOL_entry_SYSCALL_64));

    return gates.is_present && entry.is_executable &&
           guest_memory_at(space->memory, gates.physical, 1) &&
           guest_memory_at(space->memory, entry.physical, 1);
}

bool look_table_agrees(struct look *look, uint64_t physical)
{
    const struct guest_memory *memory = look->space.memory;
    const struct address_space named = address_space_at(memory, physical, look->place.levels);
    /* The tables of kernel and user mode are neighbours. Where isolation is off, that page may
     * hold anything. */
    const struct address_space neighbour =
        address_space_at(memory, physical ^ GUEST_PAGE_SIZE, look->place.levels);

    return one_table_agrees(look, &named) &&
           (!look_has_symbol(look, SYMBOL_pti_init) || !has_gates_and_entry(look, &neighbour) ||
            one_table_agrees(look, &neighbour));
}

/* --- lists and trees --- */

struct walk walk_chain(struct look *look, uint64_t head, uint64_t next_offset, uint64_t end)
{
    return (struct walk){look, head - next_offset, end, next_offset, 0, head - next_offset};
}

struct walk walk_list(struct look *look, uint64_t head)
{
    return walk_chain(look, head, 0, head);
}

struct walk walk_hlist(struct look *look, uint64_t head)
{
    return walk_chain(look, head, 0, 0);
}

bool walk_next(struct walk *walk)
{
    if (look_has_failed(walk->look)) {
        return false;
    }
    walk->at = look_u64(walk->look, walk->at + walk->next_offset);
    if (walk->at == walk->end) {
        return false;
    }
    /* Brent's way: the mark moves up at each power of two. */
    walk->look->is_broken |= walk->at == walk->mark;
    walk->count++;
    if ((walk->count & (walk->count - 1)) == 0) {
        walk->mark = walk->at;
    }
    return !walk->look->is_broken;
}

/* An xarray: the low bits of an entry are 2 for a node or a marker, and 0 for a pointer.
 * NOLINTNEXTLINE(misc-no-recursion): IDR_DEPTH_MAX */
static void visit_entry(struct look *look, uint64_t entry, unsigned depth,
                        void (*visit)(struct look *, uint64_t, void *), void *context)
{
    uint64_t slots[IDR_SLOT_COUNT];

    if ((entry & 3) == 2 && entry > GUEST_PAGE_SIZE) {
        look->is_broken |= depth == IDR_DEPTH_MAX;
        look_read(look, entry - 2 + look_member(look, MEMBER_xa_node_slots), slots, sizeof slots);
        for (unsigned i = 0; i < IDR_SLOT_COUNT && !look_has_failed(look); i++) {
            visit_entry(look, slots[i], depth + 1, visit, context);
        }
    } else if (entry && (entry & 3) == 0) {
        visit(look, entry, context);
    }
}

void look_visit_idr(struct look *look, uint64_t idr,
                    void (*visit)(struct look *look, uint64_t entry, void *context), void *context)
{
    uint64_t array = idr + look_member(look, MEMBER_idr_idr_rt);

    visit_entry(look, look_field(look, array, MEMBER_xarray_xa_head), 0, visit, context);
}

/* --- words --- */

struct look_name look_name_of(const struct look *look, uint64_t address)
{
    const struct owner *owner = owners_find(look->owners, address);
    struct kernel_symbol symbol;
    struct look_name name;

    if (kernel_symbol_at(look->place.profile, address - look->place.slide, &symbol)) {
        (void)snprintf(name.text, sizeof name.text, "%.*s", (int)symbol.name.size,
                       (const char *)symbol.name.data);
    } else if (owner) {
        (void)snprintf(name.text, sizeof name.text, "%s%s",
                       owner->kind == OWNER_MODULE ? "module " : "", owner->name);
    } else {
        (void)snprintf(name.text, sizeof name.text, "%s",
                       look->knows_owners ? "code of unknown origin" : "outside of the kernel");
    }
    return name;
}

void look_suspect(struct look *look, enum health_finding finding, enum suspicion_kind kind,
                  uint64_t key, const char *format, ...)
{
    char *subject = sighting_add(look->sighting, finding, kind, key);

    if (subject) {
        FORMAT_ARGUMENTS(subject, HEALTH_SUBJECT_LENGTH_MAX + 1, format);
    }
}

void look_list(struct look *look, enum health_finding finding, const char *format, ...)
{
    char subject[HEALTH_SUBJECT_LENGTH_MAX + 1];

    look->steps_left -= look->steps_left < SAYING_STEPS ? 0 : SAYING_STEPS;
    FORMAT_ARGUMENTS(subject, sizeof subject, format);
    health_findings_add(&look->sighting->listed, finding, subject);
}
