#include "nodeagent/launcher/accelerator.h"

#include "lib/base/descriptor.h"

#include <fcntl.h>
#include <linux/kvm.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <unistd.h>

#if defined(__x86_64__)
#include <cpuid.h>
#endif

enum status accelerator_choice_of_name(const char *text, enum accelerator_choice *ret_choice)
{
    static const char *const names[] = {"auto", "tcg", "kvm"};

    for (unsigned i = 0; i < ARRAY_SIZE(names); i++) {
        if (strcmp(text, names[i]) == 0) {
            *ret_choice = (enum accelerator_choice)i;
            return STATUS_OK;
        }
    }
    return STATUS_MALFORMED;
}

static bool cpu_virtualizes(void)
{
#if defined(__x86_64__)
    unsigned a, b, c, d;

    return (__get_cpuid(1, &a, &b, &c, &d) && (c & (1U << 5))) ||
           (__get_cpuid(0x80000001, &a, &b, &c, &d) && (c & (1U << 2)));
#else
    return false;
#endif
}

void accelerator_look(struct accelerator_evidence *ret_evidence)
{
    OWN(fd) int fd = open("/dev/kvm", O_RDWR | O_CLOEXEC);
    const mode_t needed = S_IRGRP | S_IWGRP;
    struct stat info;

    ret_evidence->cpu_virtualizes = cpu_virtualizes();
    ret_evidence->has_kvm_pvm = access("/sys/module/kvm_pvm", F_OK) == 0;
    ret_evidence->kvm_opens = fd >= 0;
    ret_evidence->kvm_denies_group =
        stat("/dev/kvm", &info) == 0 && (info.st_mode & needed) != needed;
}

enum accelerator accelerator_decide(enum accelerator_choice choice,
                                    const struct accelerator_evidence *evidence)
{
    switch (choice) {
    case ACCELERATOR_CHOOSE_TCG:
        return ACCELERATOR_TCG;
    case ACCELERATOR_CHOOSE_KVM:
        return ACCELERATOR_KVM;
    case ACCELERATOR_AUTO:
        break;
    }
    return evidence->cpu_virtualizes && !evidence->has_kvm_pvm && evidence->kvm_opens &&
                   !evidence->kvm_denies_group
               ? ACCELERATOR_KVM
               : ACCELERATOR_TCG;
}

enum cpu_level cpu_level_of(const struct cpu_features *features)
{
    /* What each adds to the one before it, as in lib/protocol/vm/guest_machine.c. */
    static const struct cpu_features adds[CPU_LEVEL_COUNT] = {
        /* pni, ssse3, cx16, sse4.1, sse4.2, popcnt; lahf_lm */
        [CPU_V2] = {1U << 0 | 1U << 9 | 1U << 13 | 1U << 19 | 1U << 20 | 1U << 23, 0, 1U << 0, 0},
        /* pclmulqdq, aes */
        [CPU_V2_AES] = {1U << 1 | 1U << 25, 0, 0, 0},
        /* fma, movbe, xsave, avx, f16c; bmi1, avx2, bmi2; abm; xsaveopt */
        [CPU_V3] = {1U << 12 | 1U << 22 | 1U << 26 | 1U << 28 | 1U << 29,
                    1U << 3 | 1U << 5 | 1U << 8, 1U << 5, 1U << 0},
        /* avx512f, avx512dq, avx512cd, avx512bw, avx512vl */
        [CPU_V4] = {0, 1U << 16 | 1U << 17 | 1U << 28 | 1U << 30 | 1U << 31, 0, 0},
    };
    enum cpu_level level = CPU_HOST;

    while (level < CPU_V4 && !(adds[level + 1].ecx_1 & ~features->ecx_1) &&
           !(adds[level + 1].ebx_7 & ~features->ebx_7) &&
           !(adds[level + 1].ecx_80000001 & ~features->ecx_80000001) &&
           !(adds[level + 1].eax_d_1 & ~features->eax_d_1)) {
        level++;
    }
    return level;
}

/* None where KVM does not say. */
static struct cpu_features kvm_features(void)
{
    struct cpu_features features = {0};
#if defined(__x86_64__)
    enum { LEAVES_MAX = 256 };
    struct kvm_cpuid2 *all = calloc(1, sizeof *all + LEAVES_MAX * sizeof all->entries[0]);
    OWN(fd) int fd = open("/dev/kvm", O_RDWR | O_CLOEXEC);

    if (all && fd >= 0) {
        all->nent = LEAVES_MAX;
        all->nent = ioctl(fd, KVM_GET_SUPPORTED_CPUID, all) == 0 ? all->nent : 0;
    }
    for (unsigned i = 0; all && i < all->nent; i++) {
        const struct kvm_cpuid_entry2 *leaf = &all->entries[i];

        features.ecx_1 |= leaf->function == 1 ? leaf->ecx : 0;
        features.ebx_7 |= leaf->function == 7 && leaf->index == 0 ? leaf->ebx : 0;
        features.ecx_80000001 |= leaf->function == 0x80000001 ? leaf->ecx : 0;
        features.eax_d_1 |= leaf->function == 0xd && leaf->index == 1 ? leaf->eax : 0;
    }
    free(all);
#endif
    return features;
}

enum cpu_level accelerator_cpu_level(enum accelerator accelerator)
{
    struct cpu_features features;

    if (accelerator == ACCELERATOR_TCG) {
        /* Every QEMU that has the boards emulates AVX2, and none AVX-512. */
        return CPU_V3;
    }
    features = kvm_features();
    return cpu_level_of(&features);
}
