#include "lib/scan/scan.h"

#include "lib/scan/checks.h"
#include "lib/scan/code_pages.h"
#include "lib/scan/locate.h"
#include "lib/scan/probes.h"

#include <stdlib.h>
#include <string.h>

enum {
    SHORT_PAUSE_MS = 20, /* between the looks that confirm what is firm */
    LONG_PAUSE_MS = 150, /* between the others */
    /* A look may take so many steps, and one for each page of memory, which bounds what an honest
     * guest can have. A scan has the steps of SUSPICION_FIRM_LOOKS such looks. */
    LOOK_STEPS_MIN = 200000,
    LOOK_STEPS_MAX = 4000000,
    FIRST_CONSTANTS_LOOKS = 2,
};
_Static_assert(SHORT_PAUSE_MS *SUSPICION_FIRM_LOOKS +
                       LONG_PAUSE_MS * (SCAN_LOOK_COUNT_MAX - SUSPICION_FIRM_LOOKS) <=
                   SCAN_PAUSES_MS_MAX,
               "scan.h says how long a scan takes");

/* In the order in which they run. */
enum check {
    MODULES,
    GENERATED,
    PROBES,
    EXECUTABLE,
    CODE,
    GATES,
    CPUS,
    FTRACE,
    TASKS,
    CHECK_COUNT
};
static const struct {
    const char *name;
    void (*run)(struct look *look);
    bool serves_others; /* so it runs in each look */
} checks[CHECK_COUNT] = {
    [MODULES] = {"modules", check_modules, true},
    [GENERATED] = {"generated code", check_generated_code, true},
    [PROBES] = {"kprobes", check_probes, true},
    [EXECUTABLE] = {"executable pages", check_executable, true},
    [CODE] = {"code", check_code, false},
    [GATES] = {"interrupt gates", check_gates, false},
    [CPUS] = {"registers", check_cpus, false},
    [FTRACE] = {"ftrace", check_ftrace, false},
    [TASKS] = {"tasks", check_tasks, false},
};

struct scanner {
    const struct kernel_profiles *profiles;
    struct kernel_facts facts[KERNEL_PROFILES_COUNT_MAX];

    /* Of the guest's present boot. */
    struct location location; /* without a profile: not found yet */
    struct code_pages pages;
    size_t page_capacity;
    bool has_settled;
    struct digest settled; /* the constants that the last scan gave */

    /* Of the scan. */
    struct scan_next next;
    bool has_checked;
    uint64_t steps_used;
    struct digest constants;
    unsigned constants_looks; /* in a row that saw them */
    struct suspicions suspicions[CHECK_COUNT];
    struct scan_result result;

    /* Of the look. */
    struct scan_sighting sighting;
    struct owners owners;
    struct probes probes;
};

enum status scanner_new(const struct kernel_profiles *profiles, struct view key,
                        struct scanner **ret_scanner)
{
    OWN(scanner) struct scanner *scanner = calloc(1, sizeof *scanner);

    if (!scanner) {
        return STATUS_NO_MEMORY;
    }
    scanner->profiles = profiles;
    scanner->page_capacity = 1;
    for (size_t i = 0; i < profiles->count; i++) {
        size_t count = kernel_page_count(&profiles->kernels[i]);

        kernel_facts_find(&profiles->kernels[i], &scanner->facts[i]);
        scanner->page_capacity = count > scanner->page_capacity ? count : scanner->page_capacity;
    }
    scanner->pages.items = calloc(scanner->page_capacity, sizeof *scanner->pages.items);
    if (!scanner->pages.items) {
        return STATUS_NO_MEMORY;
    }
    TRY(ghash_new(key, &scanner->pages.ghash));
    scanner->next.is_done = true;
    *ret_scanner = TAKE(scanner);
    return STATUS_OK;
}

void scanner_free(struct scanner *scanner)
{
    if (scanner) {
        ghash_free(scanner->pages.ghash);
        free(scanner->pages.items);
        free(scanner);
    }
}

void scanner_begin(struct scanner *scanner)
{
    scanner->next = SCAN_FIRST;
    scanner->has_checked = false;
    scanner->steps_used = 0;
    scanner->constants_looks = 0;
    memset(scanner->suspicions, 0, sizeof scanner->suspicions);
    scanner->result = (struct scan_result){0};
}

const struct scan_result *scanner_result(const struct scanner *scanner)
{
    ASSERT(scanner->next.is_done);
    return &scanner->result;
}

/* --- finding the kernel --- */

static bool is_same_place(const struct kernel_place *one, const struct kernel_place *other)
{
    return one->profile == other->profile && one->slide == other->slide &&
           one->physical == other->physical && one->levels == other->levels;
}

static struct digest place_digest(const struct kernel_place *place)
{
    const uint64_t numbers[] = {place->slide, place->physical};

    return sha256_two(place->profile->banner, VIEW_OF_ARRAY(numbers));
}

/* Until a kernel has patched itself, it looks attacked. Making its constants read-only is the last
 * thing that it does before it runs a program. */
static bool is_booting(struct look *look)
{
    if (look_has_symbol(look, SYMBOL_system_state)) {
        return look_u32(look, look_symbol(look, SYMBOL_system_state)) <
               look->place.facts->system_running;
    }
    return address_space_find(&look->space, look->place.profile->banner_address + look->place.slide)
        .is_writable;
}

static enum locate_outcome find_kernel(struct scanner *scanner, const struct guest_memory *memory,
                                       const struct scan_guest *guest)
{
    struct kernel_place before = scanner->location.place;
    enum locate_outcome outcome = LOCATE_STALE;

    if (guest->cpu_count > 0) {
        outcome =
            locate_kernel(memory, guest, scanner->profiles, scanner->facts, &scanner->location);
    }
    if (outcome == LOCATE_STALE && before.profile && locate_again(memory, &scanner->location)) {
        outcome = LOCATE_FOUND;
    }
    if (!is_same_place(&before, &scanner->location.place)) {
        memset(scanner->pages.items, 0, scanner->page_capacity * sizeof *scanner->pages.items);
        scanner->pages.has_constants = false;
        scanner->has_settled = false;
        /* What earlier looks saw was about another boot. */
        outcome = scanner->has_checked ? LOCATE_NO_KERNEL : outcome;
    }
    return outcome;
}

/* --- one look --- */

static bool constants_are_settled(const struct scanner *scanner)
{
    if (!scanner->has_settled) {
        return scanner->constants_looks >= FIRST_CONSTANTS_LOOKS;
    }
    /* Others are an accusation, which the coordinator makes. */
    return scanner->constants_looks >=
           (digest_equal(&scanner->constants, &scanner->settled) ? 1 : SUSPICION_FIRM_LOOKS);
}

static bool is_pending(const struct scanner *scanner, enum check check)
{
    struct suspicion_state state = {0};

    suspicions_judge(&scanner->suspicions[check], &state);
    return state.is_pending || (check == CODE && !constants_are_settled(scanner));
}

static void run_check(struct scanner *scanner, struct look *look, enum check check)
{
    struct scan_sighting *sighting = look->sighting;
    /* What has no end in one check leaves steps for the others. */
    uint64_t reserve = check == CHECK_COUNT - 1 ? 0 : look->steps_left / 2;

    memset(sighting, 0, sizeof *sighting);
    look->suspects = &scanner->suspicions[check].kept;
    look->is_broken = false;
    look->lacks = NULL;
    look->steps_left -= reserve;
    checks[check].run(look);
    look->steps_left += reserve;
    if (look_has_failed(look)) {
        memset(sighting, 0, sizeof *sighting);
        if (look->lacks) {
            look_list(look, FOUND_NO_TYPES, "%s: no %s", checks[check].name, look->lacks);
        } else {
            look_suspect(look, FOUND_STRUCTURE_BROKEN, SUSPICION_FIRM, 0, "%s", checks[check].name);
            sighting->is_incomplete = true;
            look->is_in_doubt = true;
        }
        if (check == MODULES || check == GENERATED) {
            look->knows_owners = false;
        } else if (check == PROBES) {
            look->knows_probes = false;
            scanner->probes.count = 0;
        }
    }
    if (check == CODE && look->knows_probes) {
        bool is_same = digest_equal(&scanner->constants, &scanner->pages.constants);

        scanner->constants_looks = is_same ? scanner->constants_looks + 1 : 1;
        scanner->constants = scanner->pages.constants;
    }
    suspicions_take(&scanner->suspicions[check], sighting);
}

static uint64_t steps_of_a_look(const struct scan_guest *guest)
{
    uint64_t steps = LOOK_STEPS_MIN + guest->memory.size / GUEST_PAGE_SIZE;

    return steps < LOOK_STEPS_MAX ? steps : LOOK_STEPS_MAX;
}

static struct scan_next end_with(struct scanner *scanner, enum health_finding finding)
{
    health_findings_add(&scanner->result.findings, finding, NULL);
    return (struct scan_next){.is_done = true};
}

static struct scan_next conclude(struct scanner *scanner, enum suspicion_end end)
{
    struct scan_result *result = &scanner->result;

    for (unsigned i = 0; i < CHECK_COUNT; i++) {
        suspicions_conclude(&scanner->suspicions[i], end, checks[i].name, &result->findings);
    }
    result->has_boot = constants_are_settled(scanner);
    if (result->has_boot) {
        result->place = place_digest(&scanner->location.place);
        result->constants = scanner->settled = scanner->constants;
        scanner->has_settled = true;
    } else {
        health_findings_add(&result->findings, FOUND_UNSETTLED, "what the kernel has set at boot");
    }
    return (struct scan_next){.is_done = true};
}

static struct scan_next decide(struct scanner *scanner, const struct scan_guest *guest)
{
    unsigned count = scanner->result.look_count;
    struct suspicion_state state = {0};

    for (unsigned i = 0; i < CHECK_COUNT; i++) {
        suspicions_judge(&scanner->suspicions[i], &state);
    }
    if (!constants_are_settled(scanner) && scanner->constants_looks > 0) {
        state.is_pending = state.is_pressing = true;
        state.is_imminent |= scanner->constants_looks == SUSPICION_FIRM_LOOKS - 1;
    }
    if (count == SCAN_LOOK_COUNT_MAX) {
        return conclude(scanner, guest->is_starved ? SUSPICION_END_EARLY : SUSPICION_END_LATE);
    }
    if (state.is_guilty && !state.is_pressing) {
        return conclude(scanner, SUSPICION_END_GUILTY);
    }
    if (!state.is_pending || scanner->steps_used >= SUSPICION_FIRM_LOOKS * steps_of_a_look(guest)) {
        return conclude(scanner, SUSPICION_END_EARLY);
    }
    /* Before an accusation, the registers have to say that this kernel still runs: what a guest
     * leaves in memory when it is reset stands still. */
    return (struct scan_next){
        .needs_cpus =
            is_pending(scanner, CPUS) || state.is_imminent || count == SCAN_LOOK_COUNT_MAX - 1,
        .pause_ms = count <= SUSPICION_FIRM_LOOKS ? SHORT_PAUSE_MS : LONG_PAUSE_MS,
    };
}

static struct scan_next look_at_kernel(struct scanner *scanner, const struct guest_memory *memory,
                                       const struct scan_guest *guest)
{
    struct look look = {
        .guest = guest,
        .place = scanner->location.place,
        .space = locate_space(memory, &scanner->location),
        .steps_left = steps_of_a_look(guest),
        .owners = &scanner->owners,
        .probes = &scanner->probes,
        .pages = &scanner->pages,
        .knows_owners = true,
        .knows_probes = true,
        .sighting = &scanner->sighting,
    };

    if ((!guest->is_overdue || guest->is_starved) && is_booting(&look)) {
        scanner->has_settled = false;
        return end_with(scanner, FOUND_BOOTING);
    }
    scanner->has_checked = true;
    scanner->owners.count = scanner->owners.sorted_count = scanner->probes.count = 0;
    for (enum check check = 0; check < CHECK_COUNT; check++) {
        if (checks[check].serves_others ||
            (is_pending(scanner, check) && (check != CPUS || guest->cpu_count > 0))) {
            run_check(scanner, &look, check);
        }
    }
    scanner->steps_used += steps_of_a_look(guest) - look.steps_left;
    return decide(scanner, guest);
}

static struct scan_next look_once(struct scanner *scanner, const struct scan_guest *guest)
{
    const struct guest_memory memory = {guest->memory, guest->low_size};
    enum locate_outcome outcome;

    if (scanner->next.needs_cpus && guest->cpu_count == 0) {
        return end_with(scanner, FOUND_NO_REGISTERS);
    }
    outcome = find_kernel(scanner, &memory, guest);
    if (outcome == LOCATE_FOUND) {
        return look_at_kernel(scanner, &memory, guest);
    }
    if (outcome == LOCATE_STALE && scanner->result.look_count < SUSPICION_FIRM_LOOKS) {
        return (struct scan_next){.needs_cpus = true, .pause_ms = SHORT_PAUSE_MS};
    }
    return end_with(scanner,
                    outcome == LOCATE_OTHER_KERNEL || (guest->is_overdue && !scanner->has_checked)
                        ? FOUND_KERNEL_NOT_IN_PROFILE
                    : outcome == LOCATE_STALE ? FOUND_STRUCTURE_BROKEN
                                              : FOUND_BOOTING);
}

struct scan_next scanner_look(struct scanner *scanner, const struct scan_guest *guest)
{
    ASSERT(!scanner->next.is_done && guest->cpu_count <= SCAN_CPU_COUNT_MAX);
    scanner->result.look_count++;
    scanner->next = look_once(scanner, guest);
    return scanner->next;
}
