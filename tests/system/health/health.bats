#!/usr/bin/env bats
# The health of VMs, through all programs: three members, two nodes with launchers, and a guest with a module that
# changes its kernel when it is told to (tests/guest/modules). The tests of this file build on each other.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
    perimeter_lease=30s
    perimeter_accelerator=tcg
    perimeter_exports=yes
}

setup_file() {
    local demo=$TOP_BUILDDIR/guest/demo

    load_support
    [ "$(id -u)" = 0 ] || return 0
    cluster_with_launchers 801000
    cd "$perimeter" || return
    customer_user_make
    outside "$TOP_SRCDIR/tests/guest/build-modules" "$demo" >&2
    perimeter_step customer image seal "$demo/disk.raw" --out image --kernel "$demo/kernel" --memory 128M --vcpu 1 \
        --initrd "$demo/initrd-tamper" --append "$(cat "$demo/cmdline") rdinit=/tamper-init tccp.shell tccp.quiet"
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

teardown() {
    [ ! -e "${run:-}/hog1.pid" ] || sessions_end 5 hog1 hog2
}

# --- what is seen ---

log_has() {
    customer vm log "$1" 2>/dev/null | grep -aq -- "$2"
}

# last NAME PROPERTY FILTER
last() {
    customer vm health "$1" -o json 2>/dev/null | jq -r ".properties[] | select(.property == \"$2\") | $3"
}

last_has() {
    [ "$(last "$@")" = true ]
}

vm_has() {
    [ "$(perimeter_json "$2" vm get "$1")" = true ]
}

# The next verdict but one, whose look has begun after this moment.
is_looked_at_again() {
    local sequence

    for _ in 1 2; do
        sequence=$(last "$1" "$2" '.sequence // 0')
        eventually 60 n1 n2 tc1 tc2 tc3 -- last_has "$1" "$2" ".sequence > $sequence" || return 1
    done
}

is_healthy() {
    customer vm attest "$1" --property runtime-integrity --wait
}

# is_found NAME FINDING
is_found() {
    ! is_healthy "$1" && last_has "$1" runtime-integrity "any(.findings[]; . == \"$2\")"
}

qemu_is_frozen() {
    [ "$(process_field "$(perimeter_qemus "$1")" 1)" = T ]
}

cpu_time_of_qemu() {
    awk '{ print $14 + $15 }' "/proc/$(perimeter_qemus "$1")/stat"
}

engine_is_stopped() {
    [ "$(process_field "$(pgrep -x tccp-disk -P "$(process_field "$(perimeter_qemus "$1")" 2)")" 1)" = T ]
}

offline() {
    perimeter_tool vm health verify "$@" --perimeter "$(cat id)"
}

# --- what is done ---

launch() {
    customer vm launch image --name "$1" --node n1 --wait "${@:2}"
    eventually 120 n1 -- log_has "$1" 'guest# '
}

# A line that is typed twice does no harm.
is_typed() {
    echo "$2 && echo done-\$((0 + $3))" | customer vm console "$1" >/dev/null
    log_has "$1" "done-$3"
}

in_guest() {
    eventually 60 n1 n2 -- is_typed "$1" "$2" "$(date +%s%N)"
}

# launch_sender NAME OPTION...: test_vm_health_covert.c has a sender under Linux. The responses need none.
launch_sender() {
    local qemu

    [ -d sender ] || small_guest_seal sender sender
    customer vm launch sender --name "$1" --node n1 --attest-every 1s --wait "${@:2}"
    # Other tests' load would blur its bursts. Real-time priority is not allowed everywhere, and a thread, or an earlier
    # case's QEMU, may end meanwhile.
    for qemu in $(perimeter_qemus n1); do
        chrt --all-tasks --rr --pid 2 "$qemu" ||
            (cd "/proc/$qemu/task" && { echo -20 >../autogroup; renice -20 [0-9]*; }) || true
    done
}

agent_restart() {
    local registration

    registration=$(perimeter_json .registration node get "$1")
    process_signal "$1" -HUP
    eventually 60 "$1" -- node_has "$1" ".state == \"live\" and .registration > $registration"
}

@test "what cannot be a policy on health is refused before anybody is asked" {
    run -64 customer vm launch image --name x --may-migrate --on-unhealthy runtime-integrity=migrate
    [[ $output == *"the guest would bring along"* ]]
    run -64 customer vm launch image --name x --on-unhealthy cpu-availability=migrate
    [[ $output == *"needs may-migrate"* ]]
    run -64 customer vm launch image --name x --on-unhealthy kernel=suspend
    [[ $output == *'no property "kernel"; there are startup-integrity, '* ]]
    run -64 customer vm launch image --name x --on-unhealthy runtime-integrity=suspend:0
    run -64 customer vm launch image --name x --cpu-share 101
    run -64 customer vm launch image --name x --attest-every 5s
    run -64 customer vm attest x --every 0s
    run -64 customer vm attest x --nonce 00
    run -4 customer vm attest x
}

@test "a dry run says how many nodes would do and why, names none, and leaves nothing" {
    run -0 --separate-stderr customer vm launch image --name web --require memory-isolation --dry-run -o json
    jq -e '. == [{node_count: 2, would_do: true, reason: null}]' <<<"$output"
    run -1 customer vm launch image --name web --require hardware-tpm --dry-run
    [[ $output == *"2 "*" no "*"policy"* && $output != *n1* ]]
    run -1 customer vm launch image --name web --require secure-boot
    [ ! -e image/web.launch ]
    [ "$(perimeter_json length vm list)" = 0 ]
    node_has n1 '.traits == ["memory-isolation"]'
}

@test "an honest guest is healthy, and the reports hold offline for their nonce and perimeter only" {
    local nonce

    printf 'on-unhealthy = {"Runtime_Integrity = suspend:2"}\r\nattest-every = "24h"\r\ncpu-share = "1%%"\r\n' >policy
    launch web --may-migrate --policy policy
    eventually 60 n1 -- is_healthy web
    nonce=$(openssl rand -hex 32)
    run -0 --separate-stderr customer vm attest web --property runtime-integrity,migration-confidentiality \
        --nonce "$nonce" --out good.health -o json
    [ "$(jq -r '[.properties[] | "\(.property)=\(.verdict)"] | join(" ")' <<<"$output")" = \
        "startup-integrity=healthy runtime-integrity=healthy migration-confidentiality=healthy" ]
    refute grep -aq n1 <<<"$output"
    offline good.health --healthy --nonce "$nonce"
    run -3 offline good.health --nonce "$(openssl rand -hex 32)"
    [[ $output == *"answers another request"* ]]
    run -3 offline policy
    vm_has web '.health == "healthy" and .health_stale == false'
    [[ $(customer vm list) =~ healthy\ \([0-9]+[sm]\ ago\) ]]
    customer vm health web --current
    run -5 perimeter_ctl vm attest web --wait
    run -5 perimeter_ctl vm health web
}

@test "covert channels are looked for only by name, and --stop ends that too" {
    run --separate-stderr customer vm attest web --wait -o json
    [ "$(jq '.properties | length' <<<"$output")" = 5 ]
    last_has web cpu-covert-channel '.verdict == null'
    customer vm attest web --property cpu-covert-channel --every 1h
    eventually 60 n1 -- last_has web cpu-covert-channel '.period == 3600 and .verdict != null'
    last_has web cpu-covert-channel '.findings - ["few-intervals", "cpus-contended", "switches-lost"] == []'
    customer vm attest web --stop
    last_has web cpu-covert-channel '.period == null'
}

@test "a subscription outlasts its leader, its agent and a migration" {
    local leading

    customer vm attest web --property cpu-availability --every 1s
    leading=$(leader)
    process_signal "$leading" -KILL
    process_end "$leading"
    eventually 30 tc1 tc2 tc3 -- others_lead "$leading"
    perimeter_start "$leading"
    agent_restart n1
    eventually 60 n1 -- customer vm migrate web --wait
    is_looked_at_again web cpu-availability
    eventually 60 n2 -- last_has web cpu-availability '.period == 1 and .nonce != null and .verdict == "healthy"'
    customer vm attest web --stop
    last_has web cpu-availability '.period == null'
    last_has web runtime-integrity '.period == 86400'
    eventually 60 n2 -- is_healthy web
}

@test "a hooked system call is named to the owner alone, and no report can be made to say otherwise" {
    in_guest web 'tamper syscall'
    run -3 customer vm attest web --property runtime-integrity --out bad.health
    [[ $output == *"syscall-hooked"*"getdents64 -> module tamper"* ]]
    run -0 offline bad.health
    [[ $output == *"getdents64 -> module tamper"*UNHEALTHY* ]]
    run -3 offline bad.health --healthy
    LC_ALL=C sed 's/module tamper/module honest/' bad.health >forged.health
    run -3 offline forged.health
    LC_ALL=C sed 's/syscall-hooked/syscall-booked/g' bad.health >forged.health
    run -3 offline forged.health
    refute grep -rqa --exclude='*.health' --exclude-dir=image --exclude-dir=images 'getdents64 -> ' tc1 tc2 tc3 "$run"
    [ "$(perimeter_json '.problems[] | select(.code == "vms-unhealthy") | .code' status)" = vms-unhealthy ]
}

@test "the next bad verdict suspends it, and neither a new agent nor an operator lets it go on" {
    local generation

    # A new leader may have looked by itself.
    run customer vm attest web --property runtime-integrity --wait
    eventually 30 n2 -- vm_has web '.state == "paused" and .health_response == "suspend"'
    eventually 30 n2 -- qemu_is_frozen n2
    generation=$(perimeter_json .generation vm get web)
    agent_restart n2
    eventually 60 n2 -- vm_has web ".state == \"paused\" and .generation > $generation"
    qemu_is_frozen n2
    run -5 perimeter_ctl vm resume web
    run -1 customer vm attest web --wait
    [[ $output == *"held for its health"* ]]
    run -0 customer vm health web
    [[ $output == *"getdents64 -> module tamper"*"unhealthy"*suspend* ]]
    [[ $(customer vm list) == *"tccpctl vm resume"* ]]
}

@test "a suspended VM has snapshots taken and is exported, and its guest does not run meanwhile" {
    local before

    before=$(cpu_time_of_qemu n2)
    customer vm snapshot create web evidence --timeout 60s
    customer vm export web examined --timeout 60s
    customer image verify examined
    [ "$(cpu_time_of_qemu n2)" = "$before" ]
    vm_has web '.state == "paused" and .health_response == "suspend"'
}

@test "what a suspended VM cannot do is refused at once, with the command that helps" {
    local verb

    for verb in start reboot migrate attest; do
        run -1 customer vm "$verb" web
        [[ $output == *"hint: "*"tccpctl vm resume web"* ]]
    done
    run -1 customer vm disk resize web 1G --wait --timeout 60s
    [[ $output == *"it is suspended"*"tccpctl vm resume web"* ]]
}

@test "in a grace period, which outlasts the leader, bad verdicts do not suspend it" {
    local leading

    customer vm resume web --for 10m --wait
    leading=$(leader)
    process_signal "$leading" -KILL
    process_end "$leading"
    eventually 30 tc1 tc2 tc3 -- others_lead "$leading"
    perimeter_start "$leading"
    run -3 is_healthy web
    run -3 is_healthy web
    vm_has web '.state == "running" and .health_response == null and .health_grace_ends_at != null'
    [[ $(customer vm get web) == *"in a grace period"* ]]
    [[ $(customer vm health web 2>&1) == *"in a grace period"* ]]
    # The policy needs two bad verdicts, and the leader gets the first by itself.
    customer vm resume web --for 1s
    eventually 60 n2 -- last_has web runtime-integrity '.in_a_row > 0'
    run is_healthy web
    eventually 30 n2 -- vm_has web '.state == "paused" and .health_grace_ends_at == null'
}

@test "its owner resumes it, and when the hook is gone it is healthy again" {
    customer vm resume web --wait
    in_guest web 'tamper none'
    eventually 60 n2 -- is_healthy web
    vm_has web '.state == "running" and .health_response == null'
}

@test "a VM whose image has no profile is unknown until an owner adds one" {
    local demo=$TOP_BUILDDIR/guest/demo

    customer vm stop web --force --wait
    perimeter_step customer image seal "$demo/disk.raw" --out bare --kernel "$demo/kernel" --memory 96M --vcpu 1 \
        --initrd "$demo/initrd" --append "$(cat "$demo/cmdline") tccp.quiet" --no-kernel-profile
    customer vm launch bare --name bare --wait
    run -2 is_healthy bare
    [[ $output == *no-profile* ]]
    run -1 customer vm profile add bare policy
    run -5 perimeter_ctl vm profile add bare "$demo/kernel"
    run -0 customer vm profile add bare "$demo/kernel"
    [[ $output == *PROFILED*cloud-amd64* ]]
    eventually 120 n1 n2 -- is_healthy bare
    customer vm stop bare --force --wait
}

@test "a changed constant stays found after a migration and a new agent, until a reboot" {
    only_with_all
    launch constant --may-migrate
    eventually 60 n1 -- is_healthy constant
    in_guest constant 'tamper constant'
    customer vm migrate constant --wait
    agent_restart n2
    run -3 customer vm attest constant --property runtime-integrity --wait
    [[ $output == *constants-changed* ]]
    customer vm reboot constant --force --wait
    eventually 120 n2 -- is_healthy constant
    customer vm stop constant --force --wait
}

@test "a tracer that the policy forbids has the VM terminated, and only its owner starts it" {
    only_with_all
    launch traced --on-unhealthy runtime-integrity=terminate --attest-every 1s --forbid-tracing
    echo 'tamper ftrace' | customer vm console traced >/dev/null || true # It ends meanwhile.
    eventually 60 n1 -- vm_has traced '.state == "stopped" and .health_response == "terminate"'
    last_has traced runtime-integrity 'any(.findings[]; . == "ftrace-hook")'
    run -5 perimeter_ctl vm start traced
    customer vm start traced --wait
    eventually 120 n1 -- customer vm health traced --healthy
    customer vm stop traced --force --wait
}

@test "a VM that another load starves is moved" {
    local core name

    small_guest_seal busy busy
    # It gets only one verdict until it is starved, so other tests' load cannot move it before that.
    customer vm launch busy --name busy --node n1 --may-migrate --on-unhealthy cpu-availability=migrate:3 \
        --attest-every 24h --cpu-share 60 --wait
    core=$(awk '$1 == "Cpus_allowed_list:" { print $2 + 0 }' /proc/self/status)
    eventually 10 n1 -- taskset -a -p -c "$core" "$(perimeter_qemus n1)"
    for name in hog1 hog2; do
        process_start $name taskset -c "$core" sh -c 'while :; do :; done'
    done
    customer vm attest busy --property cpu-availability --every 1s
    eventually 100 n1 n2 -- vm_has busy '.last_migration_done == true'
    customer vm attest busy --stop
    [[ $(customer vm health busy) == *"cpu-availability"*unhealthy*migrate*cpu-starved* ]]
    customer vm stop busy --force --wait
}

@test "a module that looks as if it were being freed is unknown while the guest is starved, and is then found" {
    local hogs=() qemu

    only_with_all
    launch slow
    eventually 60 n1 -- is_healthy slow
    in_guest slow 'tamper module_freed && { yes >/dev/null & }'
    qemu=$(perimeter_qemus n1)
    taskset -a -p -c 0 "$qemu" >/dev/null
    for _ in 1 2 3 4; do
        setsid timeout 120 taskset -c 0 sh -c 'while :; do :; done' 3>&- &
        hogs+=($!)
    done
    run is_healthy slow
    kill "${hogs[@]}"
    [ "$status" = 2 ]
    [[ $output == *unsettled*"bystander, missing in: list sysfs tree"* ]]
    in_guest slow 'killall yes'
    eventually 120 n1 -- is_found slow hidden-module
    customer vm stop slow --force --wait
}

@test "a covert sender is named to its owner, who is notified, and is then suspended" {
    launch_sender told --on-unhealthy cpu-covert-channel=notify --on-unhealthy cpu-covert-channel=suspend:2
    eventually 180 n1 -- vm_has told '.state == "paused" and .health_property == "cpu-covert-channel"'
    run -3 customer vm health told --healthy --out told.health
    [[ $output == *unhealthy*notify*two-peaks*unhealthy*suspend*two-peaks* ]]
    run -3 offline told.health --healthy
    [[ $output =~ two-peaks.*\ 5\.[0-9]\ ms\ and\ 1[45]\.[0-9]\ ms,\ on\ CPU\ 0 ]]
    customer vm stop told --force --wait
}

@test "a covert sender is moved, or terminated" {
    launch_sender moved --may-migrate --on-unhealthy cpu-covert-channel=migrate
    eventually 180 n1 n2 -- vm_has moved '.last_migration_done == true'
    [[ $(customer vm health moved) == *cpu-covert-channel*unhealthy*migrate*two-peaks* ]]
    eventually 60 n1 n2 -- customer vm stop moved --force --wait
    launch_sender ended --on-unhealthy cpu-covert-channel=terminate
    eventually 180 n1 -- vm_has ended '.state == "stopped" and .health_response == "terminate"'
    last_has ended cpu-covert-channel '.findings == ["two-peaks"]'
}

@test "all disks of a suspended VM are exported after its agent was away for longer than its grant" {
    local agent

    only_with_all
    launch frozen --after 1s --on-unhealthy runtime-integrity=suspend --attest-every 24h
    customer vm disk add frozen data 8M --wait
    eventually 60 n1 -- is_healthy frozen
    in_guest frozen 'tamper syscall'
    run -3 is_healthy frozen
    eventually 30 n1 -- qemu_is_frozen n1
    agent=$(pgrep -x nodeagent -P "$(process_field "$(perimeter_qemus n1)" 2)")
    kill -STOP "$agent"
    run eventually 90 n1 -- engine_is_stopped n1
    kill -KILL "$agent"
    [ "$status" = 0 ]
    eventually 90 n1 -- node_has n1 '.state == "live"'
    eventually 90 n1 -- customer vm export frozen thawed --timeout 30s
    customer vm import thawed --name thawed --node n2 --wait
    vm_has thawed '.second_disks | length == 1'
    qemu_is_frozen n1
    customer vm stop thawed --force --wait
    customer vm stop frozen --force --wait
}

@test "a snapshot that no trusted node can take is refused at once" {
    customer vm launch bare --name stranded --node n1 --on-quarantine pause --wait
    run -1 customer vm migrate stranded
    [[ $output == *"hint: "*--may-migrate* ]]
    perimeter_ctl node revoke n1 --reason test --yes
    run -1 customer vm snapshot create stranded late --timeout 20s
    [[ $output == *"no trusted node can read the disk"* ]]
    run -1 customer vm export stranded nowhere --timeout 20s
    [[ $output == *"no trusted node can read the disk"* && $output != *--snapshot* ]]
}
