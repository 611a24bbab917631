#!/bin/bash
# A system call that lib/daemon/service_filter.c lacks fails only when its path runs, which may be in a rare failure.
# This finds such calls among the imported functions. It cannot see those that a library makes under another name.
set -euo pipefail
export LC_ALL=C

# The C library makes other calls for these.
renamed=(eventfd fork getrlimit lstat open setrlimit stat)
# These are linked only for --check, which has no filter.
unfiltered=(adjtimex getresuid mount setfsuid setgid setresuid setuid)

calls=$(echo '#include <sys/syscall.h>' | cpp -dM | sed -n 's/^#define SYS_\([a-z0-9_]*\) .*/\1/p')
allowed=$(sed '/^#ifdef __SANITIZE/,/^#endif/d' "${TOP_SRCDIR:?}/lib/daemon/service_filter.c" |
    grep -oP 'SCMP_SYS\(\K\w+')
number=0

echo 1..2
for program in tcd/tcd nodeagent/nodeagent; do
    imported=$(nm --dynamic --undefined-only --just-symbols "${TOP_BUILDDIR:?}/$program" | sed 's/@.*//' |
        grep -xF "$calls")
    if missing=$(grep -vxFf <(printf '%s\n' "$allowed" "${renamed[@]}" "${unfiltered[@]}") <<<"$imported"); then
        echo "not ok $((++number)) - the filter of $program lacks ${missing//$'\n'/ }"
    else
        echo "ok $((++number)) - the filter allows the system calls that $program imports"
    fi
done
