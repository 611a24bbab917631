#!/usr/bin/env bats
# One process is killed at one step of a migration, a suspension or a resume, while the guest increments a counter in its
# vTPM and sends each value here. The values have to rise: a lost change, or a second copy of the TPM, would repeat one.
# TCCP_FAULT_RUNS is the number of runs, and TCCP_SEED the first. Each test can run alone.
# network: its own
# shellcheck disable=SC2034,SC2154  # the variables of the support files

# shellcheck source=tests/system/vtpm.bash
. "$TOP_SRCDIR/tests/system/vtpm.bash"
# shellcheck source=tests/system/migration_faults.bash
. "$TOP_SRCDIR/tests/system/migration_faults.bash"

how='kill'

setup_file() {
    [ "$(id -u)" = 0 ] || return 0
    perimeter_lease=12s vtpm_perimeter 951000
    vtpm_seal image --memory 128M
}

teardown() {
    process_end listener
    [ -z "${vm:-}" ] || customer vm stop "$vm" --force --yes --if-needed --wait
}

# Does what a supervisor and an owner would do, until the VM runs and no other TPM is left.
runs_again() {
    restart_dead
    case $(perimeter_json .state vm get "$vm") in
    running)
        [ "$(pgrep -cfx ".*/tccp-tpm $(vm_id "$vm")")" = 1 ] || return
        process_end listener
        patience_s=20 in_guest "$vm" count >next && return
        ;;
    suspended) customer vm resume "$vm" -q ;;
    stopped | lost) customer vm start "$vm" -q ;;
    esac
    return 1
}

# at_event EVENT VICTIM: the same as `at`, for a suspension and a resume on the source.
at_event() {
    [[ $1 != @(vm-started|memory-loaded) ]] || eventually 60 n1 n2 -- customer vm suspend "$vm" --wait
    stat -c %s "$run/$source_node.log" >"mark.$source_node"
    if vm_is "$vm" suspended; then
        customer vm start "$vm" --node "$source_node"
    else
        eventually 60 n1 n2 -- customer vm suspend "$vm"
    fi
    eventually 60 n1 n2 -- log_has "$source_node" "$1"
    hit "$2" || true # The process can end by itself at this step.
}

boot_and_pcr() {
    in_guest "$vm" 'cat /proc/sys/kernel/random/boot_id /sys/class/tpm/tpm0/pcr-sha256/16' | xargs
}

# one_run at|at_event MOMENT VICTIM
one_run() {
    local before after

    eventually 60 n1 -- node_is n1 live
    eventually 60 n2 -- node_is n2 live
    source_node=$(perimeter_json .node vm get "$vm")
    destination_node=n$((3 - ${source_node#n}))
    in_guest "$vm" 'date | tpm2 pcrevent 16' >/dev/null
    before=$(boot_and_pcr)
    : >stream
    process_start listener sh -c \
        "echo 'while count; do :; done 2>/dev/null' | busybox nc $(cat "$vm.address") 23 >$perimeter/stream"
    eventually 60 n1 n2 -- test -s stream
    "$@" >/dev/null
    eventually 180 tc1 tc2 tc3 n1 n2 -- runs_again >/dev/null
    cat stream next >>"$vm.values"
    sort -cnu "$vm.values"
    after=$(boot_and_pcr)
    if [ "$after" != "$before" ]; then
        # Only a process that holds the guest can take it down, and only a new boot clears a PCR.
        [[ $3 == *-@(qemu|launcher|store|tpm|swtpm) || "$1 $3" == 'at_event source-agent' ]]
        [ "${after% *}" != "${before% *}" ]
    fi
    echo "# $2 $3: counter $(tail -n 1 "$vm.values"), boot ${after%%-*}" >&3
}

# half_of_the_runs MOMENT...: a prime stride reaches every case, and spreads a short sample over them.
half_of_the_runs() {
    local cases=() parts=(swtpm tpm store qemu agent launcher) moment victim number first=${TCCP_SEED:-0}

    for moment in "$@"; do
        for victim in "${parts[@]/#/source-}" "${parts[@]/#/destination-}" leader; do
            cases+=("at $moment $victim")
        done
    done
    for moment in vm-suspending memory-copied memory-sealed vm-started memory-loaded; do
        for victim in "${parts[@]/#/source-}" leader; do
            cases+=("at_event $moment $victim")
        done
    done
    vtpm_launch image "$vm" --no-restart
    counter_define "$vm"
    for ((number = first; number < first + ${TCCP_FAULT_RUNS:-200} / 2; number++)); do
        echo "run $number: ${cases[number * 23 % ${#cases[@]}]}"
        # shellcheck disable=SC2086  # three words
        one_run ${cases[number * 23 % ${#cases[@]}]}
    done
}

@test "on shared storage there is one TPM state, and no change is lost" {
    vm=shared
    half_of_the_runs ticket transfer frozen decided
}

@test "on a local disk there is one TPM state, and no change is lost" {
    vm=local
    nodes_share no
    half_of_the_runs copy ticket transfer frozen decided
}
