# The builds of ./check, and how it runs test programs in them. Sourced by bash, after check-select.sh.
# shellcheck shell=bash disable=SC2154  # top, build, logs and level are the caller's

# shellcheck disable=SC2034  # for the callers
sanitize=$build/sanitize/build
fuzz=$build/fuzzers
# A stage that has not ended by then is killed and counts as failed.
stage_limit_s=5400
jobs=$(build_cores)
# Tests wait for leases, guests and elections as well as compute, so two more run than there are cores. They also share
# one disk, whose syncs have to end within a lease, so there are never more than eight.
test_jobs=$((jobs < 6 ? jobs + 2 : 8))
# For test programs alone: the product is built before them, as it is shipped.
test_build=(WERROR=-Werror UNIT_OPTIMIZE=-O0 'LDFLAGS=-fuse-ld=gold -Wl,--build-id=none')
# NAME=VALUE for the environment of the tests, which sudo would drop.
test_settings=(ASAN_OPTIONS=detect_leaks=1:strict_string_checks=1:detect_stack_use_after_return=1
    UBSAN_OPTIONS=print_stacktrace=1)
mapfile -t user_settings < <(env | grep -E '^TCCP_(FUZZ_SECONDS|FAULT_RUNS|SCAN_COUNT|SEED)=' | sort)
test_settings+=("${user_settings[@]}")
# Patterns of the test programs that cannot run here.
left_out=()

# --- builds ---

# With --foreground, the command stays in the process group of its stage.
limited()
{
    timeout --foreground --kill-after=20 "$stage_limit_s" "$@"
}

# build_in DIRECTORY CFLAGS [OPTION OF CONFIGURE...]
build_in()
{
    build_configure "$@" && limited make -C "$1" -j"$jobs" WERROR=-Werror
}

# build_tests DIRECTORY PROGRAM...
build_tests()
{
    limited make -C "$1" -k -j"$jobs" "${test_build[@]}" "check_PROGRAMS=${*:2}" TESTS= check
}

build_product()
{
    build_autotools && build_in "$build" "$BUILD_CFLAGS"
}

stage_build()
{
    build_announce_wait "$build"
    stage build build_alone "$build" build_product
}

# build_fuzzers PROGRAM...
build_fuzzers()
{
    build_configure "$fuzz" "-O1 -g1" --enable-fuzz CC=clang-22 &&
        limited make -C "$fuzz" -j"$jobs" fuzzers "FUZZ_TARGETS=$*"
}

# --- running ---

# Lets the reports of run-test through at once, and errors of make. Debian's awk would wait for a full buffer.
show_reports()
{
    LC_ALL=C stdbuf -oL sed -nE 's/^report: /   /p; /\[Makefile/!s/^make.*\*\*\*/   &/p'
}

# has_passed RESULTS PROGRAM
has_passed()
{
    grep -qsx ':global-test-result: PASS' "$1/${2%.*}.trs"
}

# run_tests NAME DIRECTORY RESULTS PROGRAM...: runs the programs in that build directory, in this order, and counts their
# cases. Those that have passed according to the directory RESULTS are only counted.
run_tests()
{
    local name=$1 directory=$2 results=$3 start=$SECONDS program programs pool wanted=() built=() as=() status=0

    printf '== %s\n' "$name"
    mapfile -t programs < <(printf '%s\n' "${@:4}" | without "${left_out[@]}")
    if [ ${#programs[@]} = 0 ]; then
        fail "$name: there are no tests"
        return
    fi
    for program in "${programs[@]}"; do
        has_passed "$results" "$program" && continue
        wanted+=("$program")
        # If make examined a compiled program again, it would put off running it until all scripts had started.
        [[ $program == *.* || ! -x $directory/$program ]] || built+=("-o$program")
        mkdir -p "$results/${program%/*}"
        rm -f "$results/${program%.*}".{log,trs}
    done
    [ ${#wanted[@]} = ${#programs[@]} ] ||
        printf '   %d of %d programs have passed already.\n' $((${#programs[@]} - ${#wanted[@]})) ${#programs[@]}
    if [ ${#wanted[@]} != 0 ]; then
        # What is built is the user's. Full disks, clocks, networks and VMs are tested as root.
        ! may_become_root || as=(sudo --)
        # See demo/swtpm.sh. The path must be short, because it will contain sockets.
        pool=$(mktemp -d /tmp/tccp-tpms-XXXXXX)
        "${as[@]}" env "TCCP_CHECK_LEVEL=$level" "TCCP_RESULTS=$results" "TCCP_REPEAT=$repeat" \
            "TCCP_EVENTS=$progress_events" "TCCP_TPM_POOL=$pool" "${test_settings[@]}" \
            timeout --foreground --kill-after=20 "$stage_limit_s" \
            make -C "$directory" -k -j"$test_jobs" "${test_build[@]}" "LOG_DRIVER=$top/build-aux/run-test" \
            check_PROGRAMS= check_LIBRARIES= check_DATA= "TESTS=${wanted[*]}" "AM_MAKEFLAGS=${built[*]}" \
            check-TESTS </dev/null 2>&1 | tee "$logs/$name.log" | show_reports
        status=${PIPESTATUS[0]}
        "${as[@]}" rm -rf "$pool"
    fi
    [[ $status != @(124|137) ]] || fail "$name: stopped after $stage_limit_s s"
    if stage_count "$name" "$results" $((SECONDS - start)) "${programs[@]}" && [ "$status" != 0 ]; then
        fail "$name: make ended with status $status (see build/check-logs/$name.log)"
    fi
}
