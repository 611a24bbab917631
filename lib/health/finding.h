/*
 * Findings: all that can be said about a VM's health, each with a stable name
 * (docs/reference/health-properties.md). A node only reports them; what they mean for a verdict is
 * their weight.
 */
#ifndef TCCP_HEALTH_FINDING_H
#define TCCP_HEALTH_FINDING_H

#include "lib/base/status.h"

#include <stdbool.h>

enum finding_weight {
    WEIGHT_TRACING, /* honest tools do that, and so do rootkits: the VM's policy says */
    WEIGHT_UNKNOWN, /* something could not be seen */
    WEIGHT_BAD,
};

/* kind, stable name, weight, what it means. Those of scans stand last: a monitor may name no other.
 */
#define HEALTH_FINDING_LIST(X)                                                                     \
    X(NOT_RUNNING, "not-running", UNKNOWN, "the VM does not run")                                  \
    X(NO_ANSWER, "no-answer", UNKNOWN, "its node has not answered")                                \
    X(NODE_TOO_OLD, "node-too-old", UNKNOWN, "its node's software cannot measure this")            \
    X(NODE_NOT_GOOD, "node-not-good", BAD, "its node does not prove approved software any more")   \
    X(NODE_UNFIT, "node-unfit", BAD, "its node is not as its policy requires any more")            \
    X(NODE_NOT_BELIEVED, "node-not-believed", UNKNOWN, "its node is not trusted to measure it")    \
    X(KERNEL_MOVED, "kernel-moved", UNKNOWN,                                                       \
      "its kernel was replaced without a reset, as by kexec")                                      \
    X(MOVED_BY_BAD_NODE, "moved-by-bad-node", BAD,                                                 \
      "a node was found bad while it had a part in its migration")                                 \
    X(STARTUP_DIFFERS, "startup-differs", BAD, "it was not started from its signed image")         \
    X(CONSTANTS_CHANGED, "constants-changed", BAD, "what the kernel has set at boot was changed")  \
    X(CPU_STARVED, "cpu-starved", BAD, "its CPUs get less time than its policy asks for")          \
    X(HOST_SWAPS, "host-swaps", BAD, "its memory can be written to the host's swap")               \
    X(QEMU_TRACED, "qemu-traced", BAD, "a process on its host traces its QEMU")                    \
    X(HOST_UNREADABLE, "host-unreadable", UNKNOWN, "its node cannot read the host's figures")      \
    X(TWO_PEAKS, "two-peaks", BAD, "its CPUs run for two distinct lengths, as a sender's do")      \
    X(FEW_INTERVALS, "few-intervals", UNKNOWN, "its CPUs have run or paused too seldom to tell")   \
    X(CPUS_CONTENDED, "cpus-contended", UNKNOWN, "other work on its host blurs how its CPUs run")  \
    X(SWITCHES_LOST, "switches-lost", UNKNOWN, "its node has missed some of its CPUs' switches")   \
    X(NO_PERF, "no-perf", UNKNOWN, "its host's kernel does not record switches for its node")      \
    X(NO_MONITOR, "no-monitor", UNKNOWN, "its monitor did not start or did not answer")            \
    X(NO_REGISTERS, "no-registers", UNKNOWN, "its CPUs' registers cannot be read now")             \
    X(NO_PROFILE, "no-profile", UNKNOWN, "its image has no profile of a kernel")                   \
    X(KERNEL_NOT_IN_PROFILE, "kernel-not-in-profile", UNKNOWN, "it runs another kernel")           \
    X(BOOTING, "booting", UNKNOWN, "its kernel has not finished booting")                          \
    X(NO_TYPES, "no-types", UNKNOWN, "its kernel's file lacks information that some checks need")  \
    X(UNPROTECTED, "unprotected", UNKNOWN, "its kernel was booted so that code cannot be checked") \
    X(STRUCTURE_BROKEN, "structure-broken", UNKNOWN, "its kernel's lists or tables do not end")    \
    X(UNSETTLED, "unsettled", UNKNOWN, "a change that its kernel has begun does not end")          \
    X(SYSCALL_HOOKED, "syscall-hooked", BAD, "a system call leads to other code")                  \
    X(CODE_PATCHED, "code-patched", BAD, "its kernel's code is not that of the file")              \
    X(TABLE_PATCHED, "table-patched", BAD, "its kernel's constant data was changed")               \
    X(KERNEL_REMAPPED, "kernel-remapped", BAD, "page tables lead to a copy of its kernel")         \
    X(ENTRY_HOOKED, "entry-hooked", BAD, "a CPU enters system calls at other code")                \
    X(INTERRUPT_HOOKED, "interrupt-hooked", BAD, "an interrupt leads to other code")               \
    X(PROTECTION_OFF, "protection-off", BAD, "a CPU's protection of the kernel is off")            \
    X(UNOWNED_CODE, "unowned-code", BAD, "its kernel has code of unknown origin")                  \
    X(WRITABLE_CODE, "writable-code", BAD, "code in its kernel can be written to")                 \
    X(HIDDEN_MODULE, "hidden-module", BAD, "a module is missing in its kernel's lists")            \
    X(HIDDEN_TASK, "hidden-task", BAD, "a task is missing in its kernel's lists")                  \
    X(FTRACE_HOOK, "ftrace-hook", TRACING, "ftrace calls a module from its kernel's functions")    \
    X(KPROBE_HOOK, "kprobe-hook", TRACING, "a kprobe calls a module")                              \
    X(CALL_HOOK, "call-hook", TRACING, "a static call leads to a module from elsewhere")           \
    X(TRACED, "traced", TRACING, "a tracer of its kernel, BPF or a live patch is at work")

enum health_finding {
#define X(kind, name, weight, meaning) FOUND_##kind,
    HEALTH_FINDING_LIST(X)
#undef X
        FOUND_COUNT,
    FOUND_FIRST_OF_SCANS = FOUND_NO_REGISTERS
};

/* As it stands in reports. */
const char *health_finding_name(enum health_finding finding);
/* In a few words, for people. */
const char *health_finding_meaning(enum health_finding finding);
/* What it does to a verdict. */
enum finding_weight health_finding_weight(enum health_finding finding);
/* False for a name that this version does not know. */
bool health_finding_by_name(const char *name, enum health_finding *ret_finding);

enum {
    HEALTH_SUBJECT_LENGTH_MAX = 95,
    HEALTH_ITEM_COUNT_MAX = 24,
};

/* What one look has found. All zeroes: nothing. */
struct health_findings {
    bool has[FOUND_COUNT];
    unsigned count;    /* of those with a subject; where room is short, the heaviest stay */
    unsigned left_out; /* so many more had one */
    struct finding_item {
        enum health_finding finding;
        char subject[HEALTH_SUBJECT_LENGTH_MAX + 1];
    } items[HEALTH_ITEM_COUNT_MAX];
};

/* subject: NULL for none. It is cut to fit, and what is not printable ASCII becomes '?'. The same
 * finding about the same subject counts once. */
void health_findings_add(struct health_findings *findings, enum health_finding finding,
                         const char *subject);

#endif
