#include "nodeagent/host/resources.h"

#include "lib/base/arithmetic.h"
#include "nodeagent/qemu/launcher_client.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/sysinfo.h>
#include <unistd.h>

#if defined(__x86_64__)
#include <cpuid.h>
#endif

enum {
    HOST_PART = 16, /* of the memory is the host's own ... */
    HOST_MIB = 512, /* ... and at least this, where that is not more than ... */
    HOST_PART_MAX = 4,
};

uint64_t resources_memory(uint64_t total, uint64_t mib_max)
{
    uint64_t least = min_u64((uint64_t)HOST_MIB << 20, total / HOST_PART_MAX);
    uint64_t own = total / HOST_PART > least ? total / HOST_PART : least;

    return mib_max && mib_max < UINT64_MAX >> 20 ? min_u64(total - own, mib_max << 20)
                                                 : total - own;
}

/* As the processor says it, without what is around it; family, model and stepping tell apart what
 * has one name. */
static void read_cpu_model(char *ret_model, size_t size)
{
    ret_model[0] = '\0';
#if defined(__x86_64__)
    unsigned words[12], a, b, c, d, family, model;
    char name[sizeof words + 1];
    const char *begin = name;

    if (__get_cpuid_max(0x80000000, NULL) < 0x80000004 || !__get_cpuid(1, &a, &b, &c, &d)) {
        return;
    }
    for (unsigned i = 0; i < 3; i++) {
        (void)__get_cpuid(0x80000002 + i, &words[4 * i], &words[4 * i + 1], &words[4 * i + 2],
                          &words[4 * i + 3]);
    }
    memcpy(name, words, sizeof words);
    name[sizeof words] = '\0';
    begin += strspn(begin, " ");
    for (char *end = name + strlen(name); end > begin && end[-1] == ' ';) {
        *--end = '\0';
    }
    family = (a >> 8) & 15;
    model = ((a >> 4) & 15) | ((a >> 12) & 0xf0);
    (void)snprintf(ret_model, size, "%s %u.%u.%u", begin,
                   family == 15 ? family + ((a >> 20) & 255) : family, model, a & 15);
#else
    (void)size;
#endif
}

/* 0 where the launcher does not say. */
static uint64_t number_said(const char *name)
{
    const char *text = getenv(name);

    return text ? strtoull(text, NULL, 10) : 0;
}

/* A newer launcher may have more than this agent knows. */
static void read_platform(struct resources *resources)
{
    const char *names = getenv(AGENT_NETWORKS_ENVIRONMENT);

    resources->guest_version = launcher_client_guest_version();
    resources->cpu_level =
        (enum cpu_level)min_u64(number_said(AGENT_CPU_LEVEL_ENVIRONMENT), CPU_LEVEL_COUNT - 1);
    resources->has_vtpm = number_said(AGENT_VTPM_ENVIRONMENT) != 0;
    resources->firmwares =
        1U << FIRMWARE_BIOS |
        (unsigned)(number_said(AGENT_FIRMWARES_ENVIRONMENT) & ((1U << FIRMWARE_COUNT) - 1));
    while (names && *names && resources->network_count < AGENT_NETWORKS_MAX) {
        const size_t length = strcspn(names, " ");

        (void)snprintf(resources->networks[resources->network_count++], NAME_LENGTH_MAX + 1, "%.*s",
                       (int)length, names);
        names += length + strspn(names + length, " ");
    }
}

void resources_read(struct resources *ret_resources)
{
    const char *accelerator = getenv(AGENT_ACCELERATOR_ENVIRONMENT);
    long cpus = sysconf(_SC_NPROCESSORS_ONLN);
    struct sysinfo info = {0};

    *ret_resources = (struct resources){.cpu_count = cpus > 0 ? (uint32_t)cpus : 0};
    if (sysinfo(&info) == 0) {
        ret_resources->memory_size = resources_memory((uint64_t)info.totalram * info.mem_unit,
                                                      number_said(AGENT_MEMORY_ENVIRONMENT));
    }
    (void)snprintf(ret_resources->accelerator, sizeof ret_resources->accelerator, "%s",
                   accelerator ? accelerator : "");
    read_cpu_model(ret_resources->cpu_model, sizeof ret_resources->cpu_model);
    read_platform(ret_resources);
}
