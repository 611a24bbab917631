#include "lib/daemon/call_filter.h"

#include <errno.h>
#include <seccomp.h>
#include <stdbool.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/lsan_interface.h>
#include <sys/prctl.h>

/* LeakSanitizer needs ptrace() and prctl(), and would fail the exit of a process whose filter
 * denies them. */
int __lsan_is_turned_off(void)
{
    return prctl(PR_GET_DUMPABLE, 0, 0, 0, 0) < 0;
}
#endif

enum status call_filter_enter(const int *allowed, size_t allowed_count,
                              const struct limited_call *limited, size_t limited_count)
{
    scmp_filter_ctx filter = seccomp_init(SCMP_ACT_ERRNO(ENOSYS));
    bool is_good = filter != NULL;

    for (size_t i = 0; is_good && i < allowed_count; i++) {
        is_good = seccomp_rule_add(filter, SCMP_ACT_ALLOW, allowed[i], 0) == 0;
    }
    for (size_t i = 0; is_good && i < limited_count; i++) {
        is_good = seccomp_rule_add(filter, SCMP_ACT_ALLOW, limited[i].call, 1,
                                   SCMP_CMP(limited[i].argument, SCMP_CMP_MASKED_EQ,
                                            limited[i].mask, limited[i].value)) == 0;
    }
    is_good = is_good && seccomp_load(filter) == 0;
    seccomp_release(filter);
    return is_good ? STATUS_OK : STATUS_IO;
}
