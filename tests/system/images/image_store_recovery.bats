#!/usr/bin/env bats
# The image store after a recovery of the coordinator.
# network: its own
# shellcheck disable=SC2034,SC2154  # The variables are shared with the support files.

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/images/image_store.bash
. "$TOP_SRCDIR/tests/system/images/image_store.bash"
# shellcheck source=demo/store_server.sh
. "$TOP_SRCDIR/demo/store_server.sh"
store_member_count=3

setup() {
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    store_perimeter_make 935000
    store_server_start
    store_server_config | tee -a tc{1,2}/tcd.conf >>tc3/tcd.conf
    store_perimeter_start
    store_server_logins "$(<key-id)"
    eventually 30 tc1 tc2 tc3 -- cluster_is_whole
    eventually 30 tc1 tc2 tc3 -- digests_agree
}

teardown() {
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

@test "after a recovery, only force removes an image while a node is away" {
    local name key

    seal spare 1M
    laptop home image push spare
    for name in n1 tc2 tc3; do
        process_signal $name -KILL
        process_end $name
    done
    eventually 20 tc1 -- perimeter_local tc1 cluster recover --out asked
    for key in 1 2; do
        perimeter_tool ete recover asked --manifest manifest.signed --key "ete/key-$key.pem" --yes
    done
    perimeter_local tc1 cluster recover --order asked.order --wait --timeout 60s
    run -1 laptop home image remove spare
    [[ $output == *"has not listed its disks since a recovery"*--force* ]]
    laptop home image remove spare --force
}
