/*
 * KVM or TCG, and the processors that it offers. A /dev/kvm that opens proves nothing: a host that
 * is a guest itself may offer one that runs only modified guests and hangs an ordinary kernel.
 */
#ifndef TCCP_NODEAGENT_LAUNCHER_ACCELERATOR_H
#define TCCP_NODEAGENT_LAUNCHER_ACCELERATOR_H

#include "nodeagent/launcher/command.h"

/* What was seen of the host. */
struct accelerator_evidence {
    bool cpu_virtualizes; /* CPUID shows VMX or SVM */
    bool has_kvm_pvm;     /* the module for modified guests owns /dev/kvm */
    bool kvm_opens;
    /* The group of /dev/kvm lacks access, as it does without udev. QEMU has only that group. */
    bool kvm_denies_group;
};

enum accelerator_choice { ACCELERATOR_AUTO, ACCELERATOR_CHOOSE_TCG, ACCELERATOR_CHOOSE_KVM };

/* "auto", "tcg" or "kvm". */
WARN_UNUSED enum status accelerator_choice_of_name(const char *text,
                                                   enum accelerator_choice *ret_choice);
void accelerator_look(struct accelerator_evidence *ret_evidence);
/* PURE. KVM by itself only where all of it speaks for it; whoever asks for KVM gets it. */
enum accelerator accelerator_decide(enum accelerator_choice choice,
                                    const struct accelerator_evidence *evidence);

/* The registers of CPUID in which the levels differ. */
struct cpu_features {
    uint32_t ecx_1, ebx_7, ecx_80000001, eax_d_1;
};
/* PURE. The highest level that has no other features; CPU_HOST where even the lowest has. */
enum cpu_level cpu_level_of(const struct cpu_features *features);
/* The highest level that guests can have here. */
enum cpu_level accelerator_cpu_level(enum accelerator accelerator);

#endif
