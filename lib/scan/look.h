/*
 * One look at a running kernel: what all checks read it with, and how they say what they see.
 *
 * Reading never fails, as with a struct reader: a wild pointer, a list that loops, or the end of
 * the steps yields zeroes and sets `is_broken`; a symbol or member that the kernel lacks sets
 * `lacks`. Either makes lib/scan/scan.c drop what that check has seen in this look.
 */
#ifndef TCCP_SCAN_LOOK_H
#define TCCP_SCAN_LOOK_H

#include "lib/scan/guest_memory.h"
#include "lib/scan/kernel_facts.h"
#include "lib/scan/owners.h"
#include "lib/scan/scan.h"
#include "lib/scan/suspicion.h"

/* Behind the area of modules, and where each CPU finds the table of interrupt gates. */
#define LOOK_MODULES_END UINT64_C(0xffffffffff000000)
#define LOOK_GATES UINT64_C(0xfffffe0000000000)

/* Which kernel runs, and where. */
struct kernel_place {
    const struct kernel_profile *profile;
    const struct kernel_facts *facts;
    uint64_t slide;
    uint64_t physical; /* of its first page */
    unsigned levels;
};

struct probes;
struct code_pages;

struct look {
    const struct scan_guest *guest;
    struct kernel_place place;
    struct address_space space; /* the kernel's own */
    uint64_t steps_left;
    uint64_t agreeing[2]; /* for look_table_agrees() */

    /* What checks leave for later ones; the flags are false where theirs was dropped. */
    struct owners *owners;
    struct probes *probes;
    struct code_pages *pages;
    bool knows_owners, knows_probes;
    bool is_in_doubt; /* one was dropped for being broken: the next look may know more */

    /* Of the check that runs. */
    struct scan_sighting *sighting;
    const struct scan_sighting *suspects; /* of its earlier looks */
    bool is_broken;
    const char *lacks;
};

/* False, and broken, where there are not so many left. A step is about the time of one read. */
bool look_spend(struct look *look, uint64_t steps);
/* Whether the check has no reason to go on. */
bool look_has_failed(const struct look *look);

/* At an address of the guest's kernel. */
void look_read(struct look *look, uint64_t address, void *target, size_t size);
uint64_t look_u64(struct look *look, uint64_t address);
uint32_t look_u32(struct look *look, uint64_t address);
uint8_t look_u8(struct look *look, uint64_t address);
/* Where an honest kernel may have nothing: 0, and not broken, if it is not mapped. */
uint64_t look_peek(struct look *look, uint64_t address);

/* Where a symbol is in the guest; that of a per-CPU variable is an offset. */
uint64_t look_symbol(struct look *look, enum fact_symbol symbol);
bool look_has_symbol(const struct look *look, enum fact_symbol symbol);
/* False also where the kernel has no such symbol. */
bool look_is_symbol(struct look *look, uint64_t address, enum fact_symbol symbol);

/* The offset of a member; a pointer or long in a structure at `object`. */
uint64_t look_member(struct look *look, enum fact_member member);
bool look_has_member(const struct look *look, enum fact_member member);
uint64_t look_field(struct look *look, uint64_t object, enum fact_member member);

/* Whether an address lies in the kernel's text; in the code by which it is entered; in the area of
 * modules. */
bool look_is_text(const struct look *look, uint64_t address);
bool look_is_entry(struct look *look, uint64_t address);
bool look_is_beyond_image(const struct look *look, uint64_t address);

/* How many CPUs the kernel has room for; where the variables of one of them begin. */
unsigned look_cpu_count(struct look *look);
uint64_t look_cpu_base(struct look *look, unsigned cpu);

/* Whether page tables with this top lead to no other code, image or gates than the kernel's own.
 * Those of a process that has just ended may hold anything: the next look will not name them. */
bool look_table_agrees(struct look *look, uint64_t physical);

/* `for (struct walk walk = walk_list(look, head); walk_next(&walk);) ... walk.at ...` */
struct walk {
    struct look *look;
    uint64_t at, end, next_offset;
    uint64_t count, mark; /* to see a loop */
};
/* The links of a list_head; of an hlist_head; structures that have a pointer to the next one. */
struct walk walk_list(struct look *look, uint64_t head);
struct walk walk_hlist(struct look *look, uint64_t head);
struct walk walk_chain(struct look *look, uint64_t head, uint64_t next_offset, uint64_t end);
bool walk_next(struct walk *walk);
/* Calls `visit` with each pointer in a struct idr. */
void look_visit_idr(struct look *look, uint64_t idr,
                    void (*visit)(struct look *look, uint64_t entry, void *context), void *context);

struct look_name {
    char text[64];
};
/* The kernel's symbol at an address, or "module kvm", "BPF", "code that is nobody's". */
struct look_name look_name_of(const struct look *look, uint64_t address);

/* Says what the check sees (lib/scan/suspicion.h), and what it only lists. */
PRINTF_LIKE(5, 6)
void look_suspect(struct look *look, enum health_finding finding, enum suspicion_kind kind,
                  uint64_t key, const char *format, ...);
PRINTF_LIKE(3, 4)
void look_list(struct look *look, enum health_finding finding, const char *format, ...);

#endif
