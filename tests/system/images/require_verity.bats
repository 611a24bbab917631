#!/usr/bin/env bats
# `require-verity` on a file system that lacks fs-verity. tests/hosts/verity.bats has one that supports it.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

setup() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    perimeter_accelerator=tcg
    perimeter_vm_uid=1824000
    perimeter_begin
    perimeter_make 1 1
    perimeter_launcher n1
    mkdir -p "$perimeter/n1/state/images"
    mount -t tmpfs -o size=1m,mode=700 none "$perimeter/n1/state/images"
}

teardown() {
    [ -f "$perimeter_place" ] || return 0
    umount -l "$perimeter/n1/state/images" || true # The setup may have failed before it mounted that.
    perimeter_finish
}

@test "the agent does not start, and says how to get fs-verity" {
    echo 'require-verity = true' >>"$perimeter/n1/nodeagent.conf"
    perimeter_start n1
    eventually 60 n1 -- perimeter_logged n1 'require-verity is set.*tune2fs -O verity DEVICE. adds it'
    eventually 60 n1 -- perimeter_logged n1 agent-ended
}
