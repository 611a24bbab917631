#!/usr/bin/env bats
# Honest guests are never accused, through all programs: one that migrates, and a whole Debian. Each takes minutes, so
# they run only with TCCP_CHECK_LEVEL=all. tests/system/health/test_scan_honest has the loads that need no cluster.
# Each test can run alone.
# network: its own

# For an emulated boot on a machine that does nothing else.
BOOT_S=600

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=60s
    perimeter_accelerator=tcg
    perimeter_networks='"lan=br0"'
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] && [ "${TCCP_CHECK_LEVEL:-}" = all ] || return 0
    ip link add br0 up type bridge
    ip address add 10.9.0.1/24 dev br0
    cluster_with_launchers 805000
    customer_user_make
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.20/24
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "only with TCCP_CHECK_LEVEL=all"
    cd "$perimeter" || return
    healthy=0
    : >unknown
}

# bats shows the log of a test that failed.
teardown() {
    [ -n "${name:-}" ] || return 0
    customer vm health "$name"
    customer vm log "$name" | tail -n 40
    customer vm stop "$name" --force --yes --wait
    printf '# %s healthy scans; unknown:%s\n' "$healthy" "$(sort unknown | uniq -c | tr -s ' \n' ' ')" >&3
}

# A single accusation suspends it, also one by a look that nobody has asked for.
launch() {
    name=$1
    customer vm launch "$name" --name "$name" --on-unhealthy runtime-integrity=suspend --wait --timeout 10m "${@:2}"
}

# One scan, which is healthy or unknown; $is_healthy says which.
scan() {
    local report status=0

    report=$(customer vm attest "$name" --property runtime-integrity --wait --timeout 5m -o json) || status=$?
    is_healthy=$((status == 0))
    healthy=$((healthy + is_healthy))
    case $status in
    0) ;;
    2) jq -r '.properties[].findings[]' <<<"$report" >>unknown ;;
    *) printf '%s\n' "$report" && return 1 ;;
    esac
}

# scan_until COMMAND...
scan_until() {
    local end=$((SECONDS + 5 * BOOT_S))

    scan
    until "$@"; do
        [ $SECONDS -lt $end ]
        scan
    done
}

log_has() {
    customer vm log "$name" 2>/dev/null | grep -aq -- "$1"
}

has_been_healthy() {
    [ "$healthy" -ge "$1" ]
}

has_ended() {
    ! pid_alive "$1"
}

@test "1,000 scans of a guest that keeps migrating accuse it of nothing" {
    local demo=$TOP_BUILDDIR/guest/demo migration

    outside "$TOP_SRCDIR/guest/build-guest" "$demo" >&2
    customer image seal "$demo/disk.raw" --out moving --kernel "$demo/kernel" --initrd "$demo/initrd" \
        --append "$(cat "$demo/cmdline")" --memory 96M --vcpu 2
    launch moving --may-migrate
    scan_until has_been_healthy 1
    until has_been_healthy "${TCCP_SCAN_COUNT:-1000}"; do
        customer vm migrate moving --wait --timeout 5m 3>&- &
        migration=$!
        scan_until has_ended $migration
        wait $migration
        scan_until has_been_healthy $((healthy + 10))
    done
    [ "$(grep -c . unknown)" -le $((healthy / 10 + 100)) ]
}

@test "nor is a whole Debian accused that boots, reboots, and loads kvm by itself" {
    local disk

    disk=$(outside "$TOP_SRCDIR/guest/build-cloud-image" --for-tests "$TOP_BUILDDIR/tests/guest/cloud")
    customer image seal "$disk" --out debian --vcpu 2 --memory 512M
    # The image keeps udev from loading kvm, which would slow the other tests down.
    cat >debian.yaml <<'END'
#cloud-config
write_files:
  - path: /var/lib/cloud/scripts/per-boot/count
    permissions: '0755'
    content: |
      #!/bin/sh
      rm -f /etc/modprobe.d/no-guests.conf
      echo >>/var/boots
      udevadm settle
      echo "boot $(wc -l </var/boots) has: $(ls /sys/module | grep ^kvm | xargs)." >/dev/console
power_state: {mode: reboot, timeout: 900}
END
    launch debian --network lan --user-data debian.yaml
    scan_until log_has 'boot 1 has'
    [ "$healthy" -gt 0 ]
    scan_until log_has 'boot 2 has: .*\.'
    log_has 'boot 2 has: kvm kvm_amd\.'
    scan_until has_been_healthy $((healthy + 20))
    customer vm reboot debian --grace 10m
    scan_until log_has 'boot 3 has: kvm kvm_amd\.'
    scan_until has_been_healthy $((healthy + 20))
    grep -q booting unknown
}
