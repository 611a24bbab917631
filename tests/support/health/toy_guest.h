/*
 * A guest of a few pages that no CPU runs, with its profile: one or two of each structure that
 * lib/scan walks. All of its memory lies above 4 GiB.
 */
#ifndef TCCP_TESTS_SUPPORT_TOY_GUEST_H
#define TCCP_TESTS_SUPPORT_TOY_GUEST_H

#include "lib/scan/look.h"

#define TOY_RAM (UINT64_C(1) << 32)
/* Where things are in the guest. */
#define TOY_TEXT UINT64_C(0xffffffff85000000)
#define TOY_FUNCTION (TOY_TEXT + 0x1000)   /* __x64_sys_kill; begins with a site of ftrace */
#define TOY_JUMP_LABEL (TOY_TEXT + 0x1100) /* in "helper", as the next three are */
#define TOY_STATIC_CALL (TOY_TEXT + 0x1110)
#define TOY_RETURN (TOY_TEXT + 0x1120)
#define TOY_PLAIN (TOY_TEXT + 0x1130)
#define TOY_SEALED (TOY_TEXT + 0x2800)
#define TOY_MODULE_CODE UINT64_C(0xffffffffc0000000) /* of "toy" */
#define TOY_MODULE (TOY_MODULE_CODE + 0x1000)
#define TOY_BPF UINT64_C(0xffffffffc0200000)
#define TOY_DIRECT UINT64_C(0xffff888000000000) /* all of RAM */

enum { TOY_RAM_SIZE = 64 * GUEST_PAGE_SIZE, TOY_CPU_COUNT = 2, TOY_TASK_COUNT = 3 };
enum toy_access { TOY_READ, TOY_WRITE, TOY_EXECUTE };

struct toy_guest {
    uint8_t *ram;
    size_t used;
    unsigned levels;
    uint64_t top;                   /* physical: the kernel's own table */
    uint64_t tasks[TOY_TASK_COUNT]; /* "init" (1), its child "sh" (2), and a thread of that (3) */
    struct scan_cpu cpus[TOY_CPU_COUNT];
    bool is_overdue, is_starved;
    struct writer parts[KERNEL_PART_COUNT];
    struct kernel_profiles profiles;
    struct scanner *scanner;
    unsigned register_count; /* of the last scan: how often they were asked for */
    /* Called after each look but the last; NULL: nothing happens meanwhile. */
    void (*meanwhile)(struct toy_guest *toy, unsigned look_count);
};

void toy_guest_open(struct toy_guest *toy, unsigned levels, bool has_types);
void toy_guest_close(struct toy_guest *toy);
/* One scan, which has to keep the bounds of scan.h. */
const struct scan_result *toy_guest_scan(struct toy_guest *toy);
/* Any bytes say which words of its structures and registers get which values. */
void toy_guest_damage(struct toy_guest *toy, struct view how);

uint64_t toy_symbol(enum fact_symbol symbol);
uint64_t toy_member(enum fact_member member);
uint8_t *toy_at(const struct toy_guest *toy, uint64_t address);
uint64_t toy_get(const struct toy_guest *toy, uint64_t address);
void toy_put(struct toy_guest *toy, uint64_t address, uint64_t value);
void toy_branch(struct toy_guest *toy, uint64_t address, uint8_t opcode, uint64_t target);
void toy_unlink(struct toy_guest *toy, uint64_t link);
void toy_gate(struct toy_guest *toy, unsigned vector, uint64_t handler);
/* An armed kprobe of the kernel's own; returns it. */
uint64_t toy_probe(struct toy_guest *toy, uint64_t address);

/* A fresh page's physical address. */
uint64_t toy_page(struct toy_guest *toy);
void toy_map(struct toy_guest *toy, uint64_t top, uint64_t address, uint64_t physical,
             enum toy_access access);

#endif
