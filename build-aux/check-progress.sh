# How long a run of ./check will take, and how far it is. Sourced by bash. build-aux/check-estimate describes the files.
# shellcheck shell=bash disable=SC2154  # the other files of ./check set the variables

progress_plan=$logs/plan
progress_events=$logs/events
progress_interval_s=30
progress_reporter=''

# progress_note STEP began|ended
progress_note()
{
    printf '%s %s %d\n' "$1" "$2" "$EPOCHSECONDS" >>"$progress_events"
}

# Prints the percentage that is done, and then the time that is left in words.
progress_estimate()
{
    local percent minutes

    read -r percent minutes < <(awk -f "$top/build-aux/check-estimate" -v "now=$EPOCHSECONDS" -v "cores=$jobs" \
        -v "jobs=$test_jobs" "$progress_plan" "$progress_events")
    if [ "$minutes" = 1 ]; then
        echo "$percent about a minute"
    elif [ "$minutes" -lt 120 ]; then
        echo "$percent about $minutes minutes"
    else
        echo "$percent about $(((minutes + 30) / 60)) hours"
    fi
}

# A revised estimate changes the time that is left, but never lowers the percentage.
progress_report()
{
    local percent left shown=0 line last=''

    while sleep "$progress_interval_s" >/dev/null 2>&1 && kill -0 $$ 2>/dev/null; do
        read -r percent left < <(progress_estimate)
        [ "$percent" -lt "$shown" ] || shown=$percent
        line="   $shown% done, $left left"
        [ "$line" = "$last" ] || [ "$shown" = 0 ] || printf '%s\n' "$line"
        last=$line
    done
}

# Prints the steps that a whole run of this level usually has.
progress_known_steps()
{
    awk '!/^#/ { print $1 }' "$top/tests/durations/$level"
}

# progress_begin MESSAGE STEP...: announces a run with these steps, and reports on it until progress_end. The word TIME
# in the message stands for the estimate. If the duration of no step is known, nothing is printed.
progress_begin()
{
    local left
    # The reporter gets a process group of its own, so that its sleep ends with it.
    local - && set -m

    printf '%s\n' "${@:2}" |
        awk 'NR == FNR { wanted[$1]; next } $1 in wanted' - "$top/tests/durations/$level" >"$progress_plan"
    : >"$progress_events"
    [ -s "$progress_plan" ] || return 0
    read -r _ left < <(progress_estimate)
    printf '%s\n' "${1/TIME/$left}"
    progress_report </dev/null &
    progress_reporter=$!
}

# Also saves what the steps of this run have taken, in the format of tests/durations/.
progress_end()
{
    [ -n "$progress_reporter" ] || return 0
    kill -- "-$progress_reporter" 2>/dev/null
    awk '$2 == "began" { began[$1] = $3 } $2 == "ended" && $3 > began[$1] { print $1, $3 - began[$1] }' \
        "$progress_events" | LC_ALL=C sort >"$logs/durations"
}
