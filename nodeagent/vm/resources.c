#include "nodeagent/vm/resources.h"

#include "nodeagent/launcher/agent_config.h"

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

static uint64_t smaller(uint64_t one, uint64_t other)
{
    return one < other ? one : other;
}

uint64_t resources_memory(uint64_t total, uint64_t mib_max)
{
    uint64_t least = smaller((uint64_t)HOST_MIB << 20, total / HOST_PART_MAX);
    uint64_t own = total / HOST_PART > least ? total / HOST_PART : least;

    return mib_max && mib_max < UINT64_MAX >> 20 ? smaller(total - own, mib_max << 20)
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

void resources_read(struct resources *ret_resources)
{
    const char *accelerator = getenv(AGENT_ACCELERATOR_ENVIRONMENT);
    const char *mib_max = getenv(AGENT_MEMORY_ENVIRONMENT);
    long cpus = sysconf(_SC_NPROCESSORS_ONLN);
    struct sysinfo info = {0};

    *ret_resources = (struct resources){.cpu_count = cpus > 0 ? (uint32_t)cpus : 0};
    if (sysinfo(&info) == 0) {
        ret_resources->memory_size = resources_memory((uint64_t)info.totalram * info.mem_unit,
                                                      mib_max ? strtoull(mib_max, NULL, 10) : 0);
    }
    (void)snprintf(ret_resources->accelerator, sizeof ret_resources->accelerator, "%s",
                   accelerator ? accelerator : "");
    read_cpu_model(ret_resources->cpu_model, sizeof ret_resources->cpu_model);
}
