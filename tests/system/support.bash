# What every system test loads: a perimeter of its own, in a folder of its own, ended whatever happens.
# shellcheck shell=bash

programs=${TOP_BUILDDIR:?}
# shellcheck disable=SC2034  # perimeter_tool runs it in place of this build's client
[ -z "${TCCP_PLAIN_CLIENT:-}" ] || tool=$TCCP_PLAIN_CLIENT

# shellcheck source=demo/processes.sh
. "${TOP_SRCDIR:?}/demo/processes.sh"
# shellcheck source=demo/swtpm.sh
. "$TOP_SRCDIR/demo/swtpm.sh"
# shellcheck source=demo/perimeter.sh
. "$TOP_SRCDIR/demo/perimeter.sh"
# shellcheck source=tests/support/claims.sh
. "$TOP_SRCDIR/tests/support/claims.sh"

# bats runs each test in a process of its own: they find the folder by this file.
perimeter_place=${BATS_FILE_TMPDIR:-/nonexistent}/perimeter-folder
if [ -f "$perimeter_place" ]; then
    perimeter=$(<"$perimeter_place")
    run=$perimeter/run
fi

# A renewal waits for a sync of the log, and that waits for seconds behind another test that writes an image. So a
# perimeter whose lease would not outlast that lies in memory, where there is room; the others show the real disk.
perimeter_parent()
{
    local lease=${perimeter_lease:-$perimeter_lease_usual}

    if [[ $lease =~ ^1?[0-9]s$ ]] && findmnt -no FSTYPE,OPTIONS /dev/shm | tail -n 1 | grep -v noexec | grep -q ^tmpfs &&
        [ "$(df -BG --output=avail /dev/shm | tr -dc 0-9)" -gt 2 ]; then
        printf /dev/shm
    else
        printf /tmp
    fi
}

# Sockets lie in it, and their paths are short: not in bats' own folder.
perimeter_begin()
{
    perimeter=$(mktemp -d "${TCCP_TEST_TMP:-$(perimeter_parent)}/tccp-test-XXXXXX")
    run=$perimeter/run
    printf '%s\n' "$perimeter" >"$perimeter_place"
}

# What a failed test leaves for the log, then an end to everything.
perimeter_finish()
{
    perimeter_end
    # Sandboxed helpers have neither the environment nor the files for a sanitizer's report, and print it into the log.
    [ -z "${TCCP_SANITIZER_REPORTS:-}" ] ||
        grep -asE -A 30 '==ERROR: |: runtime error: ' "$run"/*.log >>"$TCCP_SANITIZER_REPORTS/logs" || true
    if [ -n "${TCCP_KEEP:-}" ]; then
        printf '# kept: %s\n' "$perimeter" >&3
    else
        rm -rf "$perimeter"
    fi
}

# The last lines of hosts' logs, for a test that fails (bats shows what a test prints).
logs()
{
    local name

    for name in "$@"; do
        printf '== %s\n' "$name"
        tail -n 15 "$run/$name.log" 2>/dev/null
    done
}

# eventually SECONDS HOSTS... -- COMMAND...: waits; shows the hosts' logs when it was in vain. Where many programs want a
# processor, everything takes longer, and so does this.
eventually()
{
    local seconds=$1 hosts=() load

    read -r load _ </proc/loadavg
    seconds=$((seconds + seconds * ${load%.*} / $(nproc)))
    shift
    while [ "$1" != -- ]; do
        hosts+=("$1")
        shift
    done
    shift
    wait_until "$seconds" "$@" || {
        printf 'never: %s\n' "$*"
        logs "${hosts[@]}"
        return 1
    }
}

# What runs from here on goes before everything else on the machine: for tests that hold moments of less than a second.
# Where that is not allowed they run all the same, and need a machine that is not busy.
go_first()
{
    chrt --rr --pid 1 "$BASHPID" 2>/dev/null || true
}

# Of a test file with a network of its own (tests/support/run-bats): runs a command in the machine's, where apt works.
outside()
{
    ${TCCP_OUTER_NETWORK:+nsenter "--net=$TCCP_OUTER_NETWORK"} "$@"
}

# doom PID CALL STEP: the process is killed instead of making that system call for the STEP-th time.
doom()
{
    process_start tracer strace -o /dev/null -e "trace=$2" -e "inject=$2:signal=KILL:when=$3" -p "$1"
    eventually 10 tracer -- is_traced_or_dead "$1"
}

is_traced_or_dead()
{
    ! pid_alive "$1" || grep -q '^TracerPid:.[1-9]' "/proc/$1/status"
}

# escapes_doom PID: ends the doom.
escapes_doom()
{
    process_end tracer
    pid_alive "$1"
}

# hang PID: holds its main thread until the process "hang" ends. The launcher would undo a SIGSTOP at the next renewal.
hang()
{
    process_start hang python3 -c '
import ctypes, signal, sys
for request in 0x4206, 0x4207:  # PTRACE_SEIZE, PTRACE_INTERRUPT
    assert ctypes.CDLL(None).ptrace(request, int(sys.argv[1]), None, None) == 0
signal.pause()' "$1"
}

# --- what a cluster of three is asked ---

# Fails if no member leads at this moment. A frozen one is not asked, because it would not answer.
leader_now()
{
    local name pid

    for name in $(perimeter_names member); do
        if pid=$(process_pid "$name") && [ "$(process_field "$pid" 1)" != T ] &&
            [ "$(perimeter_local_json "$name" .leader cluster status)" = "$name" ]; then
            printf '%s' "$name"
            return 0
        fi
    done
    return 1
}

# On a busy machine an election can begin at any time, so this waits for its end.
leader()
{
    wait_until 20 leader_now
}

# Of the members named, or all: voters, and one of those that live leads and serves.
cluster_is_whole()
{
    [ "$(perimeter_json '[.[] | select(.role == "voter")] | length' cluster members)" = 3 ] && leader_now >/dev/null
}

# A new cluster of a release raises its level one step at a time. The first release reports none.
level_is_final()
{
    local known

    known=$(perimeter_json '[.[].level // 1] | max' cluster members)
    [ -n "$known" ] && [ "$(perimeter_json '.level // 1' status)" = "$known" ]
}

# Makes the members that have been started a cluster that nodes can join. A node that registered while the level was
# still rising would lack its newer capabilities for seconds, although it already serves.
cluster_bootstrap()
{
    perimeter_bootstrap && perimeter_enroll && eventually 30 tc1 -- level_is_final
}

# Is it what is expected? 2: nobody said what it is.
shown_is()
{
    [ -n "$1" ] || return 2
    [ "$1" = "$2" ]
}

node_is()
{
    shown_is "$(perimeter_json .state node get "$1")" "$2"
}

node_renewed_after()
{
    local renewal

    renewal=$(perimeter_json .renewal node get "$1")
    [ -n "$renewal" ] && [ "$renewal" -gt "$2" ]
}

digests_agree()
{
    local name digest first=''

    for name in $(perimeter_names member); do
        digest=$(perimeter_local_json "$name" '"\(.revision) \(.state_digest)"' cluster status)
        [ -n "$digest" ] && [ "$digest" = "${first:=$digest}" ] || return 1
    done
}

# A member that follows.
follower()
{
    local leading name

    leading=$(leader) || return 1
    for name in $(perimeter_names member); do
        [ "$name" = "$leading" ] || {
            printf '%s' "$name"
            return 0
        }
    done
}

others_lead()
{
    local leading

    leading=$(leader_now) && [ "$leading" != "$1" ]
}

# Any member may be asked, and one that follows may be a moment behind.
version_is()
{
    [ "$(perimeter_json .manifest_version status)" = "$1" ]
}

# --- VMs of a customer ---

# Three members, two nodes with launchers, whose VMs have users from the number on and 1,000 above it.
cluster_with_launchers()
{
    local name

    perimeter_begin && perimeter_make 3 2 || return 1
    perimeter_vm_uid=$1 perimeter_launcher n1
    perimeter_vm_uid=$(($1 + 1000)) perimeter_launcher n2
    for name in $(perimeter_names member); do
        perimeter_start "$name"
    done
    cluster_bootstrap || return 1
    perimeter_start n1
    perimeter_start n2
    eventually 20 tc1 tc2 tc3 -- cluster_is_whole &&
        eventually 20 n1 tc1 -- perimeter_node_serves n1 &&
        eventually 20 n2 tc1 -- perimeter_node_serves n2
}

# nodes_share yes|no: whether they have a shared folder from now on. Their VMs run on.
nodes_share()
{
    local name unshared=yes storage=null

    [ "$1" = no ] || unshared='' storage='"shared"'
    for name in n1 n2; do
        perimeter_unshared=$unshared perimeter_configure_node $name
        process_signal $name -HUP
    done
    for name in n1 n2; do
        eventually 30 $name tc1 tc2 tc3 -- node_has $name ".state == \"live\" and .storage == $storage" || return 1
    done
}

node_has()
{
    [ "$(perimeter_json "$2" node get "$1")" = true ]
}

customer_user_make()
{
    perimeter_step perimeter_tool user new carol --no-passphrase --out "$perimeter/carol.key" &&
        perimeter_step perimeter_ctl user add carol --role customer --public-key "$perimeter/carol.key.pub" &&
        perimeter_step customer user enroll --wait
}

# The customer carol, and an image of the demo guest.
customer_make()
{
    local demo=$TOP_BUILDDIR/guest/demo

    outside "$TOP_SRCDIR/guest/build-guest" "$demo" >&2 && customer_user_make &&
        perimeter_step customer image seal "$demo/disk.raw" --out "$perimeter/image" --kernel "$demo/kernel" \
            --initrd "$demo/initrd" --append "$(cat "$demo/cmdline")" --memory 96M --vcpu 1
}

# tccpctl as the customer.
customer()
{
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool "$@" "${addresses[@]}" --perimeter "$(<"$perimeter/id")" --identity "$perimeter/carol.key"
}

vm_is()
{
    shown_is "$(perimeter_json .state vm get "$1")" "$2"
}

# lists_copy STATUS: a node that is reconnecting or slow is missing from the list, so wait for this.
lists_copy()
{
    customer vm disk copies -o json | jq -e --arg status "$1" 'any(.status == $status)'
}

vm_id()
{
    perimeter_json .vm vm get "$1"
}

qemu_count()
{
    [ "$(perimeter_qemus "$1" | grep -c .)" = "$2" ]
}

counts_above()
{
    local count

    count=$(perimeter_guest_count "$1") && [ -n "$count" ] && [ "$count" -gt "$2" ]
}

# Every process of the perimeter, by pid: members, launchers, agents and QEMUs with their helpers, TPMs.
perimeter_pids()
{
    local name launcher

    for name in $(processes); do
        process_session "$name"
        launcher=$(process_pid "$name") && pgrep -P "$launcher"
    done
    # Without a newline at their ends.
    awk 1 "$perimeter"/tpm/*/pid
}
