# What the benchmarks of the coordinator share: their options and output, and three members on loopback. Sourced by bash,
# after $top is set.
#
#   options_read NAME... -- ARGUMENTS...   each `--NAME VALUE` sets $NAME; also --build, --folder and --keep. Makes $folder.
#   coordinator_place NAME          ends the perimeter before, and makes the folders of the next in $folder/NAME
#   coordinator_start NODES         makes that perimeter with so many real nodes, and starts three members that vote
#   coordinator_leader              prints the name of the member that leads
#   field NAME                      of $answer, which is `NAME=VALUE ...`
#   print NAME FORMAT EXPRESSION    a line of the output; the expression is awk's
#   quantile FRACTION               of the numbers on standard input
# shellcheck shell=bash disable=SC2154  # top and answer are the caller's

# shellcheck source=demo/processes.sh
. "$top/demo/processes.sh"
# shellcheck source=demo/swtpm.sh
. "$top/demo/swtpm.sh"
# shellcheck source=demo/perimeter.sh
. "$top/demo/perimeter.sh"

programs=$top/build
keep=
perimeter=
run=
perimeter_log_level=${perimeter_log_level:-warning}

die()
{
    printf 'bench/%s: %s\n' "${0##*/}" "$1" >&2
    exit 1
}

usage()
{
    sed -n '2,/^set /s/^# \{0,1\}//p' "$0" >&2
    exit 64
}

finish()
{
    local status=$?

    trap - EXIT
    [ $status = 0 ] || tail -n 5 "$run"/*.log >&2 2>/dev/null || true
    [ -z "$perimeter" ] || perimeter_end || true
    if [ -n "$keep" ]; then
        printf 'bench/%s: kept %s\n' "${0##*/}" "$folder" >&2
    else
        rm -rf "$folder"
    fi
    exit $status
}

options_read()
{
    local known=' ' parent=/tmp

    while [ "$1" != -- ]; do
        known+="--$1 "
        shift
    done
    shift
    while [ $# -gt 0 ]; do
        if [ "$1" = --keep ]; then
            keep=yes
            shift
            continue
        elif [[ "$known--build --folder " != *" $1 "* ]]; then
            usage
        fi
        [ $# -gt 1 ] || die "$1 takes a value"
        case $1 in
        --build) programs=$(realpath "$2") ;;
        --folder) parent=$(realpath "$2") ;;
        *)
            [[ $2 =~ ^[1-9][0-9]*$ ]] || die "$1 takes a number above 0"
            printf -v "${1#--}" %s "$2"
            ;;
        esac
        shift 2
    done
    command -v jq >/dev/null || die "jq is missing: build-aux/install-packages run"
    folder=$(mktemp -d "$parent/tccp-bench-XXXXXX")
    trap finish EXIT
    trap 'exit 130' INT TERM HUP
}

# need PROGRAM...: of the build folder's bench/.
need()
{
    local program

    for program; do
        [ -x "$programs/bench/$program" ] || die "bench/$program is not built: make bench/$program in $programs"
    done
}

field()
{
    sed -n "s/.*\b$1=\([^ ]*\).*/\1/p" <<<"$answer"
}

print()
{
    awk "BEGIN { printf \"%s: $2\\n\", \"$1\", $3 }"
}

quantile()
{
    sort -g | awk -v fraction="$1" '{ values[NR] = $1 } END { print values[int((NR - 1) * fraction + 1.5)] }'
}

voters_are()
{
    [ "$(perimeter_json '[.[] | select(.role == "voter")] | length' cluster members)" = "$1" ]
}

coordinator_place()
{
    [ -z "$perimeter" ] || perimeter_end || true
    perimeter=$folder/$1
    run=$perimeter/run
    mkdir -p "$perimeter/ca" "$run"
}

coordinator_start()
{
    perimeter_make 3 "$1"
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start tc2
    perimeter_start tc3
    wait_until 60 voters_are 3 || die "the members do not join"
}

coordinator_leader()
{
    perimeter_json '.[] | select(.leader) | .name' cluster members | grep .
}
