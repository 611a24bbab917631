# Processes that a script starts, finds again and ends: for quickstart and for the system tests. Sourced by bash.
#
# Set $run, an absolute folder: it holds NAME.pid and NAME.log of each process. Every process gets a session of its own,
# so that its children are found with it; "PID START" in the pid file names it for good, however pids are reused.
#
#   process_start NAME COMMAND...   starts it in the background
#   process_alive NAME              whether it runs
#   process_pid NAME                prints its pid
#   pid_alive PID                   whether any of its threads exists and is no zombie
#   process_signal NAME SIGNAL      -KILL, -STOP, -CONT ...: to the process alone
#   process_end NAME [SECONDS]      TERM, then KILL to what is left of its session; forgets it
#   processes_end                   all of them, at once
#   processes                       prints their names
#   wait_until SECONDS COMMAND...   runs the command until it succeeds; fails when the time is up
#   free_ports COUNT                prints so many TCP ports of the loopback on which nobody listens
# shellcheck shell=bash disable=SC2154  # run is the caller's

process_end_s=5

# Sets the caller's array "fields" to those of /proc/PID/stat after the name, which may hold anything.
process_stat()
{
    local stat=''

    read -rd '' stat 2>/dev/null <"/proc/$1/stat" || [ -n "$stat" ] || return 1
    read -ra fields <<<"${stat##*) }"
}

# process_field PID NUMBER: prints one of them. 1: state, 4: session, 20: start time.
process_field()
{
    local fields

    process_stat "$1" && printf '%s' "${fields[$2 - 1]}"
}

# A process appears as a zombie as soon as its first thread has ended. Until the others have ended too, it keeps its
# locks and ports, and a successor would fail to get them. Field 18 is the number of threads.
pid_alive()
{
    local fields

    process_stat "$1" && { [ "${fields[0]}" != Z ] || [ "${fields[17]}" -gt 1 ]; }
}

process_start()
{
    local name=$1 pid try

    shift
    mkdir -p "$run"
    if process_alive "$name"; then
        printf '%s runs already\n' "$name" >&2
        return 1
    fi
    # setsid in a background job of a script does not fork: $! is the process. Descriptor 3 belongs to bats.
    setsid "$@" </dev/null >>"$run/$name.log" 2>&1 3>&- &
    pid=$!
    # The shell is not to say anything when it ends.
    disown "$pid"
    printf '%s %s\n' "$pid" "$(process_field "$pid" 20)" >"$run/$name.pid"
    for ((try = 0; try < 100; try++)); do
        # Until then a signal to its session would miss it.
        [ "$(process_field "$pid" 4)" != "$pid" ] || return 0
        [ -e "/proc/$pid" ] || break
        sleep 0.01
    done
}

process_pid()
{
    local pid start fields

    read -r pid start 2>/dev/null <"$run/$1.pid" || return 1
    process_stat "$pid" && [ "${fields[19]}" = "$start" ] && pid_alive "$pid" || return 1
    printf '%s' "$pid"
}

process_alive()
{
    process_pid "$1" >/dev/null 2>&1
}

process_signal()
{
    local pid

    pid=$(process_pid "$1") || return 1
    kill "$2" "$pid"
}

# process_favour NAME: gives it six times the usual share of a busy processor, as root. An emulated host needs most of a
# core to meet the product's time limits. Where the kernel schedules each session as a group, the group's share counts.
process_favour()
{
    local pid

    pid=$(process_pid "$1") || return 0
    { renice -8 --pgrp "$pid" && echo -8 >"/proc/$pid/autogroup"; } >/dev/null 2>&1 || true
}

processes()
{
    local file

    for file in "$run"/*.pid; do
        [ ! -f "$file" ] || { file=${file##*/} && printf '%s\n' "${file%.pid}"; }
    done
}

# Living processes of the session that a process began, itself included. Also when it died before its children did:
# a session's number is not given to another process as long as anybody is in it.
process_session()
{
    local leader start

    read -r leader start 2>/dev/null <"$run/$1.pid" || return 0
    # The pid is somebody else's now.
    [ ! -e "/proc/$leader" ] || [ "$(process_field "$leader" 20)" = "$start" ] || return 0
    ps -o pid=,stat=,nlwp= -s "$leader" | awk '$2 !~ /^Z/ || $3 > 1 { print $1 }'
}

sessions_are_empty()
{
    local name

    # This is much cheaper than searching all processes for those of a session.
    for name in "$@"; do
        ! process_alive "$name" || return 1
    done
    for name in "$@"; do
        [ -z "$(process_session "$name")" ] || return 1
    done
}

sessions_end()
{
    local limit=$1 name pid

    shift
    for name in "$@"; do
        process_signal "$name" -TERM 2>/dev/null || true
        # One that was stopped would not hear it.
        process_signal "$name" -CONT 2>/dev/null || true
    done
    if ! wait_until "$limit" sessions_are_empty "$@"; then
        for name in "$@"; do
            for pid in $(process_session "$name"); do
                kill -KILL "$pid" 2>/dev/null || true
            done
        done
        wait_until 5 sessions_are_empty "$@" || return 1
    fi
    for name in "$@"; do
        rm -f "$run/$name.pid"
    done
}

process_end()
{
    sessions_end "${2:-$process_end_s}" "$1"
}

processes_end()
{
    local names

    mapfile -t names < <(processes)
    [ ${#names[@]} = 0 ] || sessions_end "$process_end_s" "${names[@]}"
}

# Each pause is a third of the time so far, from 0.05 to 0.5 s. Frequent attempts would take the processor from what is
# awaited.
wait_until()
{
    local wait_begun=${EPOCHREALTIME/[.,]/} wait_limit_ms=$(($1 * 1000)) wait_ms wait_pause

    shift
    until "$@"; do
        wait_ms=$(((${EPOCHREALTIME/[.,]/} - wait_begun) / 1000))
        [ "$wait_ms" -lt "$wait_limit_ms" ] || return 1
        wait_pause=$((wait_ms / 3))
        [ "$wait_pause" -ge 50 ] || wait_pause=50
        [ "$wait_pause" -le 500 ] || wait_pause=500
        printf -v wait_pause 0.%03d "$wait_pause"
        sleep "$wait_pause"
    done
}

# Below the range from which the kernel takes ports for outgoing connections. Nobody listens on the port of a member that
# was killed and will come back, so tests take theirs in turn, from a counter that they share. For root, all checkouts
# on the machine share it, because two counters can run through the same ports at the same time.
free_ports()
(
    local count=$1 first=15000 range=15000 counter=${TOP_BUILDDIR:-/nonexistent}/last-port turn listening tries=0

    [ ! -w /run ] || counter=/run/tccp-last-port
    { : >>"$counter"; } 2>/dev/null || counter=/dev/null
    exec 9<>"$counter"
    [ "$counter" = /dev/null ] || flock 9
    read -r turn <&9 || turn=$RANDOM
    listening=$(ss -Htln | awk '{ sub(/.*:/, "", $4); printf " %s ", $4 }')
    while [ "$count" -gt 0 ] && [ $tries -lt 1000 ]; do
        tries=$((tries + 1))
        turn=$(((turn + 1) % range))
        if [[ $listening != *" $((first + turn)) "* ]]; then
            printf '%s\n' $((first + turn))
            count=$((count - 1))
        fi
    done
    printf '%s\n' "$turn" >"$counter"
    [ "$count" = 0 ]
)

# jq 1.6 takes ten times as long to start as gojq, and the tests ask thousands of questions. gojq prints an object's keys
# in sorted order. The manual's commands run in shells of their own, and so still get jq.
if hash gojq 2>/dev/null; then
    jq()
    {
        gojq "$@"
    }
fi

# whole_lines [FILE]: prints the input without an unfinished last line. A serial console delivers a line byte by byte.
whole_lines()
{
    { cat "$@" && echo; } | sed '$d'
}

# console_shows NAME PATTERN: succeeds if a finished line of that machine's console matches.
console_shows()
{
    whole_lines "$run/$1.log" | grep -aE -- "$2" >/dev/null
}
