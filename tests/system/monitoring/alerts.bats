#!/usr/bin/env bats
# A real Prometheus scrapes tccp-web and evaluates the shipped rules, while real faults are caused. The tests of this
# file build on each other: one perimeter lives through all of them.
# network: its own
# shellcheck disable=SC2154  # the support files set these

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
    # shellcheck source=demo/web.sh
    . "$TOP_SRCDIR/demo/web.sh"
    # shellcheck source=tests/support/prometheus.sh
    . "$TOP_SRCDIR/tests/support/prometheus.sh"
    export perimeter_lease=15s perimeter_accelerator=tcg perimeter_networks='"lan=br0"'
}

member_start() {
    LD_PRELOAD=$programs/tests/support/tools/wall_clock.so TEST_WALL_CLOCK=$perimeter/$1/clock perimeter_start "$1"
}

# endorse REQUEST VALIDITY
endorse() {
    perimeter_step perimeter_tool ete endorse "$1" --root ete/perimeter.root --manifest manifest.signed \
        --key ete/key-1.pem --validity "$2" --yes
    perimeter_step perimeter_tool ete endorse "$1" --root ete/perimeter.root --manifest manifest.signed \
        --key ete/key-2.pem --yes
}

setup_file() {
    local name

    load_support
    [ "$(id -u)" = 0 ] || return 0
    ip link add br0 up type bridge
    perimeter_begin
    cd "$perimeter" || return
    # These two file systems are filled later, and the member's is slowed down.
    mkdir -p shared tc3/state
    mount -t tmpfs -o size=256m,mode=700 none shared
    truncate -s 300M tc3/disk
    mkfs.ext4 -q -b 4096 tc3/disk
    mount -o loop tc3/disk tc3/state
    rmdir tc3/state/lost+found
    chmod 700 tc3/state

    perimeter_make 3 2
    perimeter_vm_uid=814000 perimeter_launcher n1
    perimeter_vm_uid=815000 perimeter_launcher n2
    for name in tc1 tc2 tc3; do
        member_start $name
    done
    perimeter_step perimeter_local tc1 cluster bootstrap --out request --wait
    endorse request 2d
    perimeter_step perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    eventually 30 tc1 tc2 tc3 -- cluster_is_whole
    for name in n1 n2; do
        perimeter_start $name
        eventually 30 $name -- perimeter_node_serves $name
    done
    perimeter_step perimeter_ctl network add lan --range 10.9.0.0/24
    customer_user_make
    small_guest_seal idle image
    perimeter_web_start
    prometheus_start "$(perimeter_web_url | cut -d/ -f3)"
    # The rules' minutes are so short here that a few late scrapes would page.
    process_favour web
    process_favour prometheus
}

teardown_file() {
    load_support
    [ -f "$perimeter_place" ] || return 0
    umount -l "$perimeter/shared" "$perimeter/tc3/state" || true # The setup may have failed before it mounted them.
    perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

# bats shows this only for a test that has failed.
teardown() {
    [ -n "${BATS_TEST_SKIPPED:-}" ] || query ALERTS
}

# fill DIRECTORY PERCENT: leaves this share of its file system free.
fill() {
    rm -f "$1/filler"
    fallocate -l $(($(stat -f -c "%S * (%a - %b * $2 / 100)" "$1"))) "$1/filler"
}

@test "an endorsement near its end pages until it is renewed" {
    fires EndorsementEnds "severity='page'"
    fires Problem "code='endorsement-ends', severity='ticket'"
    perimeter_ctl cluster request --out next
    endorse next 30d
    perimeter_ctl perimeter apply --endorsement next.endorsement --yes
    resolves
}

@test "nothing fires on a healthy perimeter under load, not even at a change of leader" {
    local began=$SECONDS rounds=0

    customer vm launch image --name web --network lan --ephemeral --may-migrate --no-restart --cpu-share 1 --wait \
        --timeout 120s
    perimeter_ctl cluster step-down
    customer vm attest web --property memory-isolation --every 1s
    # Time is the subject here: the load lasts longer than any rule waits, which is 15 minutes.
    while ((SECONDS - began < 17 * minute_s || rounds < 3)); do
        perimeter_ctl vm migrate web --wait --timeout 120s
        customer vm launch image --name brief --ephemeral --wait --timeout 120s
        customer vm stop brief --force --wait
        customer vm delete brief --yes
        rounds=$((rounds + 1))
        sleep "$minute_s" # More rounds would show nothing more, and would take a whole core.
    done
    customer vm attest web --stop
    none_fired_since $began
    eventually 20 web -- has_data "sum(tccp_migrations_total{result='done'}) == $rounds"
    eventually 20 web -- has_data "sum(tccp_launches_total{result='done'}) == $rounds + 1"
}

@test "the metrics are well formed and documented, and name no VM, customer or node" {
    local name

    perimeter_web_get /metrics >metrics
    promtool check metrics <metrics
    refute grep -E '"(web|carol|n1|n2)"' metrics
    while read -r name; do
        grep -F "\`$name\`" "$TOP_SRCDIR/docs/operate/monitoring.md"
    done < <(sed -n 's/^# TYPE tccp_\([a-z_]*\).*/\1/p' metrics)
}

@test "every query of the dashboard returns data" {
    dashboard_check
}

@test "health checks without a verdict are a ticket" {
    local demo=$programs/guest/demo

    only_with_all
    outside "$TOP_SRCDIR/guest/build-guest" "$demo"
    perimeter_step customer image seal "$demo/disk.raw" --out bare --kernel "$demo/kernel" --initrd "$demo/initrd" \
        --append "$(cat "$demo/cmdline")" --memory 96M --vcpu 1 --no-kernel-profile
    customer vm launch bare --name bare --ephemeral --cpu-share 90 --wait --timeout 120s
    customer vm attest bare --property runtime-integrity --every 1s
    fires HealthBlind
    customer vm attest bare --stop
}

@test "a host that starves its VMs is a ticket" {
    local pid

    only_with_all
    for pid in $(perimeter_qemus n1) $(perimeter_qemus n2); do
        taskset -a -p -c 0 "$pid"
    done
    process_start hog taskset -c 0 sh -c 'while :; do :; done'
    customer vm attest bare --property cpu-availability --every 2s
    fires HostsUnhealthy "property='cpu-availability'"
    process_end hog
    customer vm stop bare --force --wait
}

@test "migrations that keep failing are a ticket" {
    local ports

    only_with_all
    fail_and_check() {
        ! perimeter_ctl vm migrate web --wait --timeout 120s && is_firing MigrationsFail
    }

    ports="$(perimeter_port n1 3), $(perimeter_port n2 3)"
    nft "add table inet cut; add chain inet cut out { type filter hook output priority 0; }"
    nft "add rule inet cut out tcp dport { $ports } reject with tcp reset"
    eventually 180 n1 n2 -- fail_and_check
    nft delete table inet cut
}

@test "a VM whose QEMU is killed pages" {
    only_with_all
    kill -KILL "$(perimeter_qemus "$(perimeter_json .node vm get web)")"
    fires VmsLost "severity='page'"
    has_data 'sum(tccp_vms_lost_total) == 1'
}

@test "a node's disk that fills up is a ticket first, and then pages" {
    only_with_all
    fill shared 8
    fires Problem "code='node-disk-low'"
    refute has_data "ALERTS{alertname='TccpNodeDiskFull'}"
    fill shared 2
    fires NodeDiskFull "directory='shared-directory'"
    rm shared/filler
    resolves
}

@test "a member's disk that fills up is a ticket first, and then pages" {
    only_with_all
    fill tc3/state 45
    fires Problem "code='disk-filling'"
    fill tc3/state 15
    fires UrgentProblem "code='disk-low', severity='page'"
    rm tc3/state/filler
    resolves
}

@test "a member's slow disk is a ticket" {
    only_with_all
    stall_and_check() {
        for _ in {1..20}; do
            fsfreeze --freeze tc3/state
            sleep 0.5 # This is the delay of the disk.
            fsfreeze --unfreeze tc3/state
        done
        is_firing DiskSlow "member='tc3'"
    }

    mountpoint tc3/state
    eventually $((60 + 20 * minute_s)) tc3 -- stall_and_check
    resolves
}

@test "a member that is killed pages, and its return counts nothing twice" {
    local name

    only_with_all
    name=$(leader)
    process_signal "$name" -KILL
    process_end "$name"
    fires UrgentProblem "code='no-failure-tolerated'"
    fires Problem "code='member-silent'"
    fires MemberUnreachable "member='$name'"
    member_start "$name"
    resolves
    has_data "tccp_vms_lost_total{member='$name'} == 0"
}

@test "a clock that is off is a ticket" {
    only_with_all
    printf 3600 >tc2/clock
    fires Problem "code='clock-wrong'"
    has_data "abs(tccp_clock_offset_seconds{member='tc2'} - 3600) < 10"
    rm tc2/clock
    resolves
}

@test "a TPM that is gone is a ticket, although its member only follows" {
    local name

    only_with_all
    name=$(follower)
    swtpm_stop "$perimeter/tpm/$name"
    fires Problem "code='tpm-unavailable'"
    has_data "tccp_tpm_up{member='$name'} == 0"
    swtpm_start "$perimeter/tpm/$name"
    resolves
}

@test "a node that is refused is a ticket" {
    only_with_all
    process_end n2
    swtpm_reset "$perimeter/tpm/n2"
    perimeter_extend n2 7
    perimeter_start n2
    fires Problem "code='nodes-untrusted'"
    has_data "tccp_nodes{verdict='refused'} == 1"
    has_data "sum(tccp_registrations_total{result='refused'}) > 0"
}

@test "a leader that keeps changing is a ticket" {
    only_with_all
    depose_and_check() {
        perimeter_ctl cluster step-down && is_firing LeaderChanges
    }

    eventually 90 tc1 tc2 tc3 -- depose_and_check
}

@test "a dead tccp-web, a lost majority and a dead coordinator all page" {
    only_with_all
    process_end web
    fires Blind
    perimeter_web_run
    resolves "alertname='TccpBlind'"
    process_end tc1
    process_end tc2
    fires UrgentProblem "code='no-leader'"
    process_end tc3
    fires Blind
    has_data 'tccp_up == 0'
}

@test "every shipped alert has fired" {
    only_with_all
    diff <(sed -n 's/.*- alert: //p' "$monitoring/tccp-alerts.yml" | sort) \
        <(query "count_over_time(ALERTS{alertstate='firing'}[1d])" | jq -r '.[].metric.alertname' | sort -u)
}
