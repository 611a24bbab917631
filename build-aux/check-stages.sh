# The stages of ./check, and the summary of their results. Sourced by bash.
#
# A run counts as failed unless it sets finished=yes, so an interruption is never mistaken for a success.
# shellcheck shell=bash disable=SC2154  # top, logs, level and repeat are the caller's

passed=0
failed=0
skipped=0
finished=no
stage_times=()
failures=()
skips=()
# The processes of the stages that run in the background, by name.
declare -A background=()

fail()
{
    failed=$((failed + 1))
    failures+=("not ok: $1")
    printf '   not ok: %s\n' "$1"
}

# The one place that prints the last line, however this script ends.
summary()
{
    local line

    progress_end
    for line in "${background[@]}"; do
        kill -- "-$line" 2>/dev/null
    done
    [ "$finished" != interrupted ] || fail "check was interrupted, and did not run to its end"
    [ "$finished" != no ] || fail "check did not run to its end"
    printf '\n== summary (level %s, %d skipped)\n' "$level${extended:+, extended}" "$skipped"
    for line in "${stage_times[@]}"; do
        printf '   %s\n' "$line"
    done
    printf '   %-24s %4d s\n' total $SECONDS
    for line in "${skips[@]}"; do
        printf '   skipped: %s\n' "$line"
    done
    for line in "${failures[@]}"; do
        printf '   %s\n' "$line"
    done
    printf '%d passed, %d failed\n' "$passed" "$failed"
    [ "$failed" = 0 ] && [ "$passed" -gt 0 ] || exit 1
    exit 0
}

skip()
{
    skipped=$((skipped + 1))
    skips+=("$1")
}

# stage_run NAME COMMAND...: shows a failure at once, because the stage may be awaited only much later.
stage_run()
{
    local log=$logs/$1.log status

    "${@:2}" >"$log" 2>&1 </dev/null
    status=$?
    if [[ $status != @(0|77) && $1 != sudo ]]; then
        {
            printf 'FAILED %s\n' "$1"
            grep -m 8 -E '(error|warning|undefined reference|cannot|\*\*\*)' "$log" || tail -n 8 "$log"
            [ "$1" != lint ] || echo 'To repeat it: build-aux/lint FILE'
        } | sed 's/^/   /'
    fi
    return $status
}

# stage_begin NAME COMMAND...: starts it in the background, with its output in a log.
stage_begin()
{
    local name=$1
    # In a process group of its own, so that all of it can be ended.
    local - && set -m

    shift
    rm -f "$logs/$name.awaited"
    stage_run "$name" "$@" &
    background[$name]=$!
}

# stage_end NAME: waits for it, and records how long the wait was. Status 77 means that it was skipped.
stage_end()
{
    local name=$1 log=$logs/$1.log start=$SECONDS status

    printf '== %s\n' "$name"
    : >"$logs/$name.awaited"
    progress_note "$name" began
    wait "${background[$name]}"
    status=$?
    progress_note "$name" ended
    unset "background[$name]"
    stage_times+=("$(printf '%-24s %4d s' "$name" $((SECONDS - start)))")
    if [ $status = 77 ]; then
        skip "$name: $(tail -n 1 "$log")"
    elif [ $status != 0 ]; then
        fail "$name (see build/check-logs/$name.log)"
    fi
    return $status
}

# stage NAME COMMAND...
stage()
{
    stage_begin "$@"
    stage_end "$1"
}

# For stage_begin: after STAGE COMMAND... runs the command once that stage's program has ended.
after()
{
    tail --pid="${background[$1]}" -f /dev/null
    "${@:2}"
}

# For stage_begin: until stage_end, the program gets only the processor time that nothing else wants. Where the kernel
# schedules each session as a group, a priority counts only within a session, so the program needs one of its own.
when_idle()
{
    trap 'kill -- "-$!"; exit 1' TERM
    setsid sh -c '{ echo 19 >/proc/self/autogroup; } 2>/dev/null; exec chrt --idle 0 "$@"' sh "$@" &
    while sleep 1 && [ -e "/proc/$!" ] && [ ! -e "$logs/$name.awaited" ]; do :; done
    # It must not starve on a machine that is busy with other work.
    { echo 0 >"/proc/$!/autogroup"; } 2>/dev/null
    wait $!
}

# stage_count NAME DIRECTORY SECONDS PROGRAM...: adds the results of these test programs, and fails if one of them did.
stage_count()
{
    local name=$1 directory=$2 seconds=$3 results line cases_passed cases_failed cases_skipped

    shift 3
    results=$(cd "$directory" && printf '%s\n' "$@" | awk -f "$top/build-aux/count-results")
    read -r cases_passed cases_failed cases_skipped <<<"$results"
    passed=$((passed + cases_passed))
    failed=$((failed + cases_failed))
    skipped=$((skipped + cases_skipped))
    stage_times+=("$(printf '%-24s %4d s   %d passed, %d failed' "$name" "$seconds" "$cases_passed" "$cases_failed")")
    [ "$cases_failed" != 0 ] || return 0
    printf '   The logs are in %s/.\n' "${directory#"$top"/}"
    (cd "$directory" && printf '%s\n' "$@" | "$top/build-aux/show-failed") | sed 's/^/   /'
    while read -r line; do
        failures+=("${line/#not ok: /not ok: $name: }")
    done <<<"${results#*$'\n'}"
    for line in "$@"; do
        has_passed "$directory" "$line" || failures+=("To repeat it: $repeat $line")
    done
    return 1
}
