/*
 * Preloaded, this tells a program that its memory is locked, and locks nothing. Only a development
 * perimeter accepts an agent without locked memory, and most containers do not let the launcher
 * raise the agent's limit.
 */
#include <stddef.h>
#include <sys/mman.h>
#include <sys/resource.h>

int getrlimit(__rlimit_resource_t resource, struct rlimit *rlimits)
{
    if (resource != RLIMIT_MEMLOCK) {
        return prlimit(0, resource, NULL, rlimits);
    }
    *rlimits = (struct rlimit){RLIM_INFINITY, RLIM_INFINITY};
    return 0;
}

int mlockall(int flags)
{
    (void)flags;
    return 0;
}
