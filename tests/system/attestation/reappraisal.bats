#!/usr/bin/env bats
# A change of policy for hosts with long logs: they are appraised again one after the other, and keep their leases
# meanwhile. Four logs of a hundred thousand files are more than the coordinator asks for at once.

load_support() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
}

nodes=(n1 n2 n3 n4)

setup() {
    load_support
    perimeter_begin
    perimeter_lease=30s
    perimeter_log_level=debug
    perimeter_make 1 4
    policy 7
    "$TOP_BUILDDIR/tests/support/tools/boot_log" make 100000 >"$perimeter/ima"
    "$TOP_BUILDDIR/tests/support/tools/boot_log" ima "$perimeter/ima" 0 >"$perimeter/extends"
    for name in "${nodes[@]}"; do
        sed -i "s|^ima-log = .*|ima-log = \"$perimeter/ima\"|" "$perimeter/$name/nodeagent.conf"
        TPM2TOOLS_TCTI=$(swtpm_tcti "$perimeter/tpm/$name") TSS2_LOG=all+none \
            xargs -n 1000 tpm2_pcrextend <"$perimeter/extends" 3>&- &
    done
    wait
}

teardown() {
    perimeter_finish
}

# policy PCR: what all nodes have to show, as the manifest's next version.
policy() {
    local name

    for name in "${nodes[@]}"; do
        printf 'policy %s {\n    pcr 0 = %s\n    pcr %s = %s\n    needs_event_log = no\n    needs_ima_log = yes\n}\n' \
            "$name" "$perimeter_pcr_zero" "$1" "$perimeter_pcr_zero" >"$perimeter/$name/policy"
    done
    version=$((${version:-1} + 1))
    perimeter_manifest "$version"
    perimeter_sign
}

all_are() {
    [ "$(perimeter_json "[.[] | select(.$1 == \"$2\")] | length" node list)" = 4 ]
}

@test "hosts with long logs are appraised again one after the other, and keep their leases" {
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    for name in "${nodes[@]}"; do
        perimeter_start "$name"
    done
    eventually 90 tc1 n1 n4 -- all_are state live
    # Until all were asked, and none has answered: their turns come at thirds of the lease.
    for name in "${nodes[@]}"; do
        process_signal "$name" -STOP
    done
    policy 4
    perimeter_step perimeter_ctl perimeter apply "$perimeter/manifest.signed"
    wait_until 13 perimeter_logged tc1 reappraisal-put-off
    for name in "${nodes[@]}"; do
        process_signal "$name" -CONT
    done
    eventually 40 tc1 n1 n4 -- all_are appraised_by current
    all_are verdict good
    refute grep -E 'registration-lost|refused-by' "$run"/n?.log
    refute grep lease-expired "$run/tc1.log"
}
