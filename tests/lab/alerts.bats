#!/usr/bin/env bats
# Alerts about hosts that were installed as the manual says, so that all programs run under their real units.
# tests/system/monitoring/alerts.bats covers the remaining rules. The tests of this file build on each other: one
# perimeter lives through all of them. A tenth of /var/tmp must be free, or the nodes rightly report that their disks
# are low.
# shellcheck disable=SC2154,SC2034  # the support files share these variables

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/lab/lab.bash
    . "$TOP_SRCDIR/tests/lab/lab.bash"
    # shellcheck source=tests/support/prometheus.sh
    . "$TOP_SRCDIR/tests/support/prometheus.sh"
    prometheus_enter=("$TOP_SRCDIR/lab/lab" run)
    run=$BATS_FILE_TMPDIR/run
}

setup_file() {
    local address

    load_support
    [ "$(id -u)" = 0 ] || return 0
    lab_begin
    address=$(lab address n1):7451
    # The guide is followed with a short endorsement, and with metrics that another machine can reach.
    lab_start_shell "$(manual install.md | sed -e '/ete endorse .*key-1/s/$/ --validity 2d/' \
        -e "/^ansible-playbook/s/\$/ -e tccp_web_listen=$address/")"
    prometheus_start "$address"
}

teardown_file() {
    load_support
    processes_end
    lab_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the lab needs root"
}

# bats shows this only for a test that has failed.
teardown() {
    [ -n "${BATS_TEST_SKIPPED:-}" ] || query ALERTS
}

@test "the package has the rules and the dashboard" {
    lab in n1 cat /usr/share/tccp/monitoring/tccp-alerts.yml | cmp - "$monitoring/tccp-alerts.yml"
    lab in n1 cat /usr/share/tccp/monitoring/tccp-dashboard.json | cmp - "$monitoring/tccp-dashboard.json"
}

@test "an endorsement near its end pages until it is renewed" {
    fires EndorsementEnds
    operator cluster request --out next
    operator ete endorse next --manifest manifest.signed --key ete/key-1.pem --yes
    operator ete endorse next --manifest manifest.signed --key ete/key-2.pem --yes
    operator perimeter apply --endorsement next.endorsement --yes
    resolves
}

@test "nothing fires on healthy hosts under load" {
    local began=$SECONDS

    # Time is the subject here: the load lasts longer than any rule waits.
    while ((SECONDS - began < 20 * minute_s)); do
        operator vm migrate web --wait --timeout 5m
        carol vm stop web --force --wait
        carol vm start web --wait --timeout 5m
    done
    carol vm stop web --force --wait
    none_fired_since $began
    has_data 'count(tccp_member_resident_bytes > 0) == 3'
}

@test "a member that loses power pages" {
    lab off tc1
    fires UrgentProblem "code='no-failure-tolerated'"
    fires MemberUnreachable "member='tc1'"
    lab on tc1
    resolves
}

@test "a node's disk that fills up pages" {
    lab in n2 mount -t tmpfs -o size=100m,mode=700,uid=tccp none /srv/tccp
    lab in n2 runuser -u tccp -- nodeagent --mark-storage /srv/tccp
    lab in n2 fallocate -l 98M /srv/tccp/filler
    fires NodeDiskFull
    fires Problem "code='node-disk-low'"
    lab in n2 rm /srv/tccp/filler
    resolves
}

# Containers share the kernel's clock, so it is shifted for tcd alone.
@test "a clock that is off is a ticket" {
    lab in tc2 install -m 644 /dev/stdin /usr/lib/wall_clock.so <"$TOP_BUILDDIR/tests/support/tools/wall_clock.so"
    printf '[Service]\nEnvironment=LD_PRELOAD=/usr/lib/wall_clock.so TEST_WALL_CLOCK=/etc/clock-offset\n' |
        lab in tc2 install -D -m 644 /dev/stdin /etc/systemd/system/tcd.service.d/clock.conf
    lab in tc2 sh -c 'systemctl daemon-reload && systemctl restart tcd'
    resolves
    printf 3600 | lab in tc2 install -m 644 /dev/stdin /etc/clock-offset
    fires Problem "code='clock-wrong'"
    lab in tc2 rm /etc/clock-offset
    resolves
}

@test "a TPM that is gone is a ticket" {
    lab in tc3 systemctl stop swtpm
    fires Problem "code='tpm-unavailable'"
    lab in tc3 systemctl start swtpm
    resolves
}

@test "a node that is refused is a ticket" {
    lab in n2 systemctl stop tccp-launcher
    lab in n2 tpm2_pcrextend --tcti=swtpm:path=/run/tpm/sock "7:sha256=$(printf 'f%.0s' {1..64})"
    lab in n2 systemctl start --no-block tccp-launcher
    fires Problem "code='nodes-untrusted'"
}
