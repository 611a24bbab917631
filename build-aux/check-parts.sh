# `./check --all` in the numbered parts of tests/plan.sh. Sourced by bash, after check-tests.sh.
#
# - Every test program is in a part, because the part of the kind "rest" takes those that no other part names.
# - A result counts only for the sources that gave it. With other sources, a part starts from its beginning.
# - A part has a verdict only after it has run to its end. Until then it keeps the result of each program.
# shellcheck shell=bash disable=SC2154  # the other files of ./check set the variables

part_results=$build/check-all
part_kinds=() part_titles=() part_patterns=() part_settings=()
# The exit status of each preparation that this run has made.
declare -A prepared=()

# part KIND TITLE [NAME=VALUE...] [PATTERN...]: declares the next part.
part()
{
    local number=$((${#part_kinds[@]} + 1)) word

    part_kinds[number]=$1 part_titles[number]=$2 part_patterns[number]='' part_settings[number]=''
    for word in "${@:3}"; do
        case $word in
        *=*) part_settings[number]+=$word$'\t' ;;
        *) part_patterns[number]+=" $word" ;;
        esac
    done
}

# part_numbers [LIST]: prints the numbers of a list such as 1,4-6, or all. Fails if one is not a part's.
part_numbers()
{
    local ranges range

    IFS=, read -ra ranges <<<"${1:-1-${#part_kinds[@]}}"
    for range in "${ranges[@]}"; do
        [[ $range =~ ^[1-9][0-9]?(-[1-9][0-9]?)?$ ]] || return
        ((${range%-*} <= ${range#*-} && ${range#*-} <= ${#part_kinds[@]})) || return
        seq "${range%-*}" "${range#*-}"
    done
}

# The digest also covers the settings that shorten a test, so that a trial does not pass for the real run.
sources_digest()
{
    {
        echo "${user_settings[*]}"
        cd "$top" || return
        if [ -e .git ]; then
            build_git ls-files -z --cached --others --exclude-standard
        else
            find . \( -path ./build -o -path ./tccp-dev -o -name autom4te.cache \) -prune -o -type f -print0
        fi | LC_ALL=C sort -z | xargs -0 sha256sum 2>/dev/null
    } | sha256sum
}

parts_show()
{
    local number state digest

    digest=$(sources_digest)
    for number in "$@"; do
        state='not run'
        if [ -e "$part_results/$number/sources" ]; then
            state=$(cat "$part_results/$number/verdict" 2>/dev/null) || state='not finished'
            [ "$(<"$part_results/$number/sources")" = "$digest" ] || state="outdated: $state"
        fi
        printf '%2d  %-48s %s\n' "$number" "${part_titles[number]}" "$state"
    done
}

part_programs()
{
    local number named='' patterns

    if [ "${part_kinds[$1]}" = rest ]; then
        for number in "${!part_kinds[@]}"; do
            [[ ${part_kinds[number]} != @(plain|alone) ]] || named+=${part_patterns[number]}
        done
        read -ra patterns <<<"$named"
        list tests | without "${patterns[@]}"
    else
        read -ra patterns <<<"${part_patterns[$1]}"
        list tests | matching "${patterns[@]}"
    fi
}

# prepare NAME COMMAND...: a stage that runs once, for the first part that needs it.
prepare()
{
    if [ -z "${prepared[$1]:-}" ]; then
        stage "$@"
        prepared[$1]=$?
    fi
    return "${prepared[$1]}"
}

# prepare_software NAME VARIABLE: runs build-aux/install-NAME. The tests get the path that it prints in VARIABLE,
# because sudo replaces PATH.
prepare_software()
{
    prepare "$1" "$top/build-aux/install-$1" "$build/$1" || return
    test_settings+=("$2=$(tail -n 1 "$logs/$1.log")")
}

# prepare_plain PROGRAM...
prepare_plain()
{
    local release programs

    if (cd "$top" && grep -qs releases "$@"); then
        for release in "${releases[@]}"; do
            prepare "release-$release" "$top/build-aux/build-release" "$release" "$build/releases/$release"
            case $? in
            0) ;;
            77) left_out+=("${upgrade_tests[@]}") ;;
            *) return 1 ;;
            esac
        done
    fi
    [[ $* != *image_store_s3* ]] || prepare_software seaweedfs TCCP_WEED || left_out+=(image_store_s3)
    [[ $* != *ec2_@(tofu|images)* ]] || prepare_software opentofu TCCP_TOFU || left_out+=(ec2_tofu)
    # Without these services, only two cases of the program are skipped.
    [[ $* != */tokens.bats* ]] || prepare_software token-services TCCP_TOKEN_SERVICES
    mapfile -t programs < <(list test-programs)
    prepare build-tests build_tests "$build" "${programs[@]}"
}

# part_test NUMBER RESULTS: fails if the part's tests could not be prepared.
part_test()
{
    local number=$1 results=$2 directory=$build programs built settings
    # The long tests wait less than the others, so fewer run at a time.
    local test_jobs=$((jobs < 8 ? jobs + 1 : 8))
    # shellcheck disable=SC2034  # for run_tests
    local repeat="./check --part $number"

    IFS=$'\t' read -ra settings <<<"${part_settings[number]}"
    local test_settings=("${test_settings[@]}" "${settings[@]}")
    mapfile -t programs < <(part_programs "$number" | only_selected)
    # shellcheck disable=SC2034  # run_tests reads test_jobs
    case ${part_kinds[number]} in
    lint)
        [ -e "$results/clean" ] || stage lint "$top/build-aux/lint" || return 0
        touch "$results/clean"
        passed=$((passed + 1))
        return
        ;;
    sanitized)
        directory=$sanitize
        mapfile -t built < <(list test-programs | matching "${unit_tests[@]}" 'tests/support/*')
        prepare build-sanitize "$top/build-aux/build-sanitized" "${built[@]}"
        ;;
    fuzz)
        directory=$fuzz test_jobs=$jobs
        stage "build-fuzzers-$number" build_fuzzers "${programs[@]}"
        ;;
    alone) test_jobs=1 && prepare_plain "${programs[@]}" ;;
    *) prepare_plain "${programs[@]}" ;;
    esac || return
    run_tests "part-$number" "$directory" "$results" "${programs[@]}"
}

# parts_run_selected NUMBER...: runs only the programs that the user has named. That says nothing about a whole part, so
# the parts' results stay as they are.
parts_run_selected()
{
    local number programs

    stage_build || return
    mapfile -t programs < <(for number in "$@"; do part_programs "$number"; done)
    all_selected_are_among "${programs[@]}" || return
    for number in "$@"; do
        [ -n "$(part_programs "$number" | only_selected)" ] || continue
        rm -rf "$logs/part-$number"
        progress_note "part-$number" began
        part_test "$number" "$logs/part-$number" || fail "part $number could not be prepared"
        progress_note "part-$number" ended
    done
}

parts_run()
{
    local number digest results start passed_before failed_before

    stage_build || return
    digest=$(sources_digest)
    for number in "$@"; do
        printf '\n=== part %d of %d: %s\n' "$number" ${#part_kinds[@]} "${part_titles[number]}"
        results=$part_results/$number start=$SECONDS passed_before=$passed failed_before=$failed
        [ "$(cat "$results/sources" 2>/dev/null)" = "$digest" ] || rm -rf "$results"
        mkdir -p "$results"
        rm -f "$results/verdict"
        printf '%s\n' "$digest" >"$results/sources"
        progress_note "part-$number" began
        part_test "$number" "$results" || fail "part $number could not be prepared"
        progress_note "part-$number" ended
        echo $((SECONDS - start)) >>"$results/seconds"
        printf '%d passed, %d failed in %d min\n' $((passed - passed_before)) $((failed - failed_before)) \
            $((($(paste -sd+ "$results/seconds") + 59) / 60)) >"$results/verdict"
    done
    printf '\n'
    parts_show "$@"
}
