#!/bin/bash
# The tools behind ./check: what counts as a failure, how many cores are used, and where packages come from.
set -uo pipefail

top=${TOP_SRCDIR:?}
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
count=0

# is CLAIM ACTUAL EXPECTED
is()
{
    count=$((count + 1))
    if [ "$2" = "$3" ]; then
        printf 'ok %d - %s\n' $count "$1"
    else
        printf 'not ok %d - %s\n' $count "$1"
        printf '%s\n' "expected:" "$3" "got:" "$2" | sed 's/^/#   /'
    fi
}

# --- counting ---

# results NAME VERDICT...: what automake would have left behind for a test program.
results()
{
    local name=$1

    shift
    printf ':test-result: %s\n' "$@" >"$scratch/$name.trs"
    printf '%s: '"$name"' 1 - x\n' "$@" >"$scratch/$name.log"
}

counted()
{
    (cd "$scratch" && printf '%s\n' "$@" | awk -f "$top/build-aux/count-results" | head -n 1)
}

results good PASS PASS
results bad PASS FAIL
results crashed PASS ERROR
results surprised XPASS
results skipped SKIP
results partly PASS SKIP
: >"$scratch/empty.trs"
is cases_that_passed_are_counted "$(counted good)" "2 0 0"
is a_case_that_failed_is_counted "$(counted good bad)" "3 1 0"
results exits FAIL ERROR
printf '%s\n' 'FAIL: exits.bats 1 x' 'ERROR: exits.bats - exited with status 1' >"$scratch/exits.log"
is a_failed_case_counts_once_although_its_program_exits_with_1 "$(counted exits.bats)" "0 1 0"
sed -i 's/status 1$/status 139 (terminated by signal 11?)/' "$scratch/exits.log"
is a_crash_after_a_failed_case_counts_too "$(counted exits.bats)" "0 2 0"
results exits PASS ERROR
echo 'ERROR: exits.bats - exited with status 1' >"$scratch/exits.log"
is an_exit_status_without_a_failed_case_is_a_failure "$(counted exits.bats)" "1 1 0"
is a_crash_is_a_failure "$(counted crashed)" "1 1 0"
is an_unexpected_success_is_a_failure "$(counted surprised)" "0 1 0"
is a_program_that_ran_nothing_is_a_failure "$(counted skipped)" "0 1 1"
is a_skipped_case_among_others_is_neither "$(counted partly)" "1 0 1"
is a_program_without_results_is_a_failure "$(counted good absent)" "2 1 0"
is an_empty_result_file_is_a_failure "$(counted empty)" "0 1 0"
is extensions_are_left_out_of_result_names "$(cp "$scratch/good.trs" "$scratch/s.trs"; counted s.sh)" "2 0 0"

printf '%s\n' "ok 1 one" "PASS: bad 1 - one" "not ok 2 two" "FAIL: bad 2 - two" "#   expected: 3" >"$scratch/bad.log"
is what_a_failed_program_said_is_shown_without_what_passed \
    "$(cd "$scratch" && printf '%s\n' good bad.bats absent | "$top/build-aux/show-failed")" \
    "-- bad.log
not ok 2 two
FAIL: bad 2 - two
#   expected: 3"
is the_summary_says_why_a_program_failed "$(cd "$scratch" && awk -f "$top/build-aux/count-results" <<<bad)" "1 1 0
not ok: FAIL: bad 2 - two
#   expected: 3"

# --- the estimate ---

# estimate NOW EVENT...: for a build of ten minutes, and four programs of ten minutes, two at a time.
estimate()
{
    awk -f "$top/build-aux/check-estimate" -v "now=$1" -v cores=2 -v jobs=2 <(printf '%s 600\n' build tests/{a,b,c,d}) \
        <(printf '%s\n' "${@:2}")
}

is a_run_begins_with_the_recorded_time "$(estimate 0)" "0 30"
is a_running_step_counts_in_part "$(estimate 360 'build began 0')" "20 24"
is a_cached_build_does_not_shorten_the_tests "$(estimate 1 'build began 0' 'build ended 1')" "33 20"
is a_slow_build_lengthens_the_tests "$(estimate 1320 'build began 0' 'build ended 1320')" "33 40"
is the_last_program_runs_alone "$(estimate 600 {build,tests/{a,b,c}}{' began 0',' ended 600'})" "66 10"

# --- cores ---

# cores COUNT GIB [FILE CONTENT]...: build_cores on a machine of that size, with those files in /sys/fs/cgroup.
cores()
(
    local root=$scratch/machine

    rm -rf "$root"
    mkdir -p "$root"/{bin,proc,sys/fs/cgroup/{cpu,memory}}
    printf '#!/bin/sh\necho %d\n' "$1" >"$root/bin/nproc"
    chmod +x "$root/bin/nproc"
    printf 'MemTotal:       %d kB\nMemFree: 1 kB\n' $(($2 << 20)) >"$root/proc/meminfo"
    for ((i = 3; i < $#; i += 2)); do
        printf '%s\n' "${@:i+1:1}" >"$root/sys/fs/cgroup/${!i}"
    done
    # shellcheck source=build-aux/build.sh
    . "$top/build-aux/build.sh"
    PATH=$root/bin:$PATH build_cores "$root" 2>&1
)

unset TCCP_CORES
is all_cores_are_used "$(cores 16 64)" 16
is a_small_machine_counts_as_two_cores "$(cores 1 1)" 2
is each_core_needs_its_memory "$(cores 64 9)" 4
is a_cpu_quota_limits_the_cores "$(cores 64 256 cpu.max '350000 100000')" 3
is a_memory_limit_limits_the_cores "$(cores 64 256 memory.max $((8 << 30)))" 4
is a_cgroup_may_have_no_limits "$(cores 8 64 cpu.max 'max 100000' memory.max max)" 8
is a_cpu_quota_of_cgroup_v1_counts "$(cores 64 256 cpu/cpu.cfs_quota_us 400000 cpu/cpu.cfs_period_us 100000)" 4
is a_memory_limit_of_cgroup_v1_counts "$(cores 64 256 memory/memory.limit_in_bytes $((6 << 30)))" 3
is cgroup_v1_may_have_no_limits "$(cores 8 64 cpu/cpu.cfs_quota_us -1 cpu/cpu.cfs_period_us 100000 \
    memory/memory.limit_in_bytes 9223372036854771712)" 8
is the_user_can_set_the_cores "$(TCCP_CORES=1 cores 16 64)" 1
is a_setting_that_is_no_number_is_reported "$(TCCP_CORES=0 cores 16 64)" \
    "TCCP_CORES is not a positive number, and is ignored
16"

# --- the compilation database ---

is the_compilation_database_is_json_whatever_the_flags \
    "$(printf '%s\n' a.c b.h | "$top/build-aux/compile-commands" / ccache gcc '-DA="b\ &"' |
        jq -r '.[] | .arguments[:2] | join(" ")')" 'gcc -DA="b\ &"
gcc -DA="b\ &"'

# --- backports ---

sources()
{
    rm -rf "$scratch/root"
    mkdir -p "$scratch/root/etc/apt/sources.list.d"
    printf 'VERSION_CODENAME=bookworm\n' >"$scratch/root/etc/os-release"
    printf '%b' "$2" >"$scratch/root/etc/apt/$1"
    TCCP_APT_ROOT=$scratch/root "$top/build-aux/install-packages" --source-entry 2>&1
}

is a_one_line_source_gives_its_mirror_and_options \
    "$(sources sources.list 'deb-src http://a/debian bookworm main\n# deb http://b/debian bookworm main\ndeb [ arch=amd64 signed-by=/k.gpg ] http://m/debian bookworm main contrib # us\n')" \
    "list
deb [ arch=amd64 signed-by=/k.gpg ] http://m/debian bookworm-backports main"
is a_one_line_source_needs_no_options \
    "$(sources sources.list.d/x.list 'deb http://m/debian\tbookworm   main\n')" \
    "list
deb http://m/debian bookworm-backports main"
is a_deb822_source_gives_its_mirror_and_key \
    "$(sources sources.list.d/debian.sources 'Types: deb\nURIs: http://s/debian-security\nSuites: bookworm-security\nComponents: main\n\nTypes: deb deb-src\nURIs: http://m/debian\nSuites: bookworm bookworm-updates\nComponents: main non-free-firmware\nSigned-By: /k.gpg\n')" \
    "sources
Types: deb
URIs: http://m/debian
Signed-By: /k.gpg
Suites: bookworm-backports
Components: main"
is a_key_inside_a_deb822_source_is_kept_whole \
    "$(sources sources.list.d/debian.sources 'Types: deb\nURIs: http://m/debian\nSigned-By:\n -----BEGIN PGP\n .\n abc\nSuites: bookworm\nComponents: main\n')" \
    "sources
Types: deb
URIs: http://m/debian
Signed-By:
 -----BEGIN PGP
 .
 abc
Suites: bookworm-backports
Components: main"
is a_disabled_source_is_not_used \
    "$(sources sources.list.d/debian.sources 'Enabled: no\nTypes: deb\nURIs: http://m/debian\nSuites: bookworm\nComponents: main\n')" \
    "install-packages: found no Debian source entry for this release"
is a_machine_without_a_debian_source_is_told_so \
    "$(sources sources.list 'deb http://other/repository stable main\n')" \
    "install-packages: found no Debian source entry for this release"
is an_unknown_kind_is_refused \
    "$("$top/build-aux/install-packages" nonsense 2>&1)" \
    "install-packages: unknown kind of packages 'nonsense' (build, run, appliance, store, host, ceph, doc, test, long)"

printf '1..%d\n' $count
