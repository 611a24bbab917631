#!/usr/bin/env bats
# A VM with a persistent disk lives through an endorsement that expires by the real clock, which all programs see.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_accelerator=tcg
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    outside "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo" >&2
    perimeter_begin
    cd "$perimeter" || return
}

teardown() {
    [ -z "${perimeter:-}" ] || perimeter_finish
}

# endorse REQUEST VALIDITY
endorse() {
    local key

    for key in 1 2; do
        perimeter_step perimeter_tool ete endorse "$1" --manifest manifest.signed --key "ete/key-$key.pem" --yes \
            --validity "$2"
    done
}

has_expired() {
    [ "$(perimeter_local_json tc1 'any(.problems[]; .code == "endorsement-ended")' cluster status)" = true ]
}

is_paused() {
    [ "$(process_field "$1" 1)" = T ]
}

# renew NAME VALIDITY: the steps of docs/operate/emergencies.md.
renew() {
    perimeter_local tc1 cluster request --out "$1" --wait
    endorse "$1" "$2"
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed \
        --endorsement "$1.endorsement"
    eventually 30 tc1 tc2 tc3 -- perimeter_ctl cluster members --wait
    perimeter_ctl perimeter apply --endorsement "$1.endorsement" --wait
}

# still_runs PID
still_runs() {
    eventually 60 n1 tc1 tc2 tc3 -- node_is n1 live
    eventually 60 n1 tc1 tc2 tc3 -- vm_is web running
    eventually 30 n1 -- counts_above n1 "$(perimeter_guest_count n1)"
    [ "$(perimeter_qemus n1)" = "$1" ]
}

@test "a VM lives through an expiry while the members run, and through one while they are down" {
    local name qemu

    perimeter_make 3 1
    perimeter_vm_uid=773000 perimeter_launcher n1
    for name in tc1 tc2 tc3; do
        perimeter_start "$name"
    done
    perimeter_local tc1 cluster bootstrap --out request --wait
    endorse request 90s
    perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    perimeter_start n1
    customer_make
    eventually 20 tc1 tc2 tc3 -- cluster_is_whole
    eventually 20 n1 tc1 -- perimeter_node_serves n1
    customer vm launch image --name web --after 1s --wait --timeout 60s
    eventually 60 n1 -- counts_above n1 1
    qemu=$(perimeter_qemus n1)

    eventually 100 tc1 -- has_expired
    renew second 40s
    still_runs "$qemu"

    for name in tc1 tc2 tc3; do
        process_end "$name"
    done
    eventually 60 n1 -- is_paused "$qemu"
    perimeter_start tc1
    eventually 60 tc1 -- has_expired
    perimeter_start tc2
    perimeter_start tc3
    renew third 1d
    still_runs "$qemu"
    customer vm stop web --force --wait --timeout 60s
    customer vm start web --wait --timeout 60s
}
