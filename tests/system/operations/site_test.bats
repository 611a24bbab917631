#!/usr/bin/env bats
# `tccpctl site test` on three members and two nodes of ordinary processes. The tests of this file build on each other:
# the last ones take the site apart. tests/hosts/closed_site.bats runs the command on closed hosts.
# network: its own

# shellcheck source=tests/system/backups/scheduled.bash
. "$TOP_SRCDIR/tests/system/backups/scheduled.bash"
# shellcheck source=tests/system/vms/small_guest.bash
. "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
# The proof after a migration waits for the node's next renewal.
perimeter_lease=10s

# The customer's own VM, with its image, must outlive every run.
setup_file() {
    [ "$(id -u)" = 0 ] || return 0
    backups_perimeter_make 783000 3 2
    mkdir guest
    ln -s "$programs"/guest/demo/{kernel,initrd,disk.raw} guest/
    ln -s "$programs/guest/demo/cmdline" guest/user-cmdline
    small_guest_seal idle small
    perimeter_step customer vm launch small --name site-test-mine --wait
    belongings >before
    eventually 20 tc1 tc2 tc3 -- cluster_is_whole
}

belongings() {
    customer vm list -o json | jq -c 'map([.vm, .state, .generation])'
    find store/objects -type f | sort
}

nothing_is_left() {
    belongings | diff before -
    refute compgen -G '.local/state/tccp/site-test/*/run/image'
}

# site_test OPTION...: the report is report.json.
site_test() {
    rm -f report.json
    perimeter_ctl site test guest --customer carol.key --out report.json "$@"
}

# The same in a process group of its own, as in a terminal. Its messages are in $run/test.log.
site_test_start() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    rm -f report.json "$run/test.log"
    process_start test env --default-signal=INT "${tccpctl[@]}" "HOME=$perimeter" "$programs/cli/tccpctl" site test guest \
        --customer carol.key --out report.json "${addresses[@]}" --perimeter "$(<id)" --identity operator.key
}

results_are() {
    jq -r '.steps[] | "\(.step) \(.result) \(.reason)"' report.json
    [ "$(jq -r '[.steps[].result] | join(" ")' report.json)" = "$*" ]
}

reason_is() {
    [ "$(jq -r --arg step "$1" '.steps[] | select(.step == $step) | .reason' report.json)" = "$2" ]
}

has_no_secret() {
    refute grep -wE 'carol|operator|tc[123]|n[12]|site-test|127\.0\.0\.1' report.json
    refute grep -E '[0-9a-f]{16}|tccp1-|/' <(grep -v '"cpu_model"' report.json)
}

has_backup_files() {
    [ -n "$(find store/objects -path '*/backups/*' -type f)" ]
}

@test "site test refuses a wrong guest, key or report before it creates anything" {
    run -64 perimeter_ctl site test guest
    run -4 perimeter_ctl site test nowhere --customer carol.key
    [[ $output == *build-guest* ]]
    run -1 perimeter_ctl site test guest --customer carol.key --out carol.key
    run ! perimeter_ctl site test guest --customer carol.key --out nowhere/report.json
    [[ $output == *'cannot write nowhere/report.json'* && $output != *Launching* ]]
    run -5 customer site test guest --customer carol.key
    run -5 site_test --customer operator.key
    [ ! -e report.json ]
    nothing_is_left
}

@test "site test passes on a working site, leaves nothing behind, and reports no name or address" {
    leading=$(leader)
    run --separate-stderr site_test --change-leader -o json
    # shellcheck disable=SC2154  # run sets it
    echo "$stderr"
    if grep -q host-swaps report.json; then
        # This machine swaps, which the test rightly reports.
        results_are skipped passed passed failed passed passed passed passed passed
    else
        results_are skipped passed passed passed passed passed passed passed passed
        [ "$status" = 0 ]
        jq -e .passed report.json
    fi
    [ "$(jq -c 'del(.file)' <<<"$output")" = "$(jq -c . report.json)" ]
    jq -e '.health["runtime-integrity"].verdict == "healthy" and (.hosts | length) == 5' report.json
    [ "$(leader)" != "$leading" ]
    grep -q migration- "$run/n1.log"
    has_no_secret
    nothing_is_left
}

@test "Ctrl-C ends the step, and the test cleans up and writes its report" {
    only_with_all
    site_test_start
    eventually 120 test -- grep -q 'Backing the VM up' "$run/test.log"
    eventually 120 test -- has_backup_files
    kill -INT -- "-$(process_pid test)"
    eventually 120 test -- refute process_alive test
    jq -e '.passed == false and .steps[-2].result != "passed" and .steps[-1].result == "passed"' report.json
    nothing_is_left
}

@test "a second run is refused, and the run after a kill removes what is left" {
    only_with_all
    site_test_start
    eventually 120 test -- grep -q 'Checking its health' "$run/test.log"
    run -2 site_test
    [[ $output == *'still runs'* ]]
    eventually 120 test -- grep -q 'Booting a new VM' "$run/test.log"
    eventually 120 test -- compgen -G '.local/state/tccp/site-test/*/run/backup/*.launch'
    kill -KILL -- "-$(process_pid test)"
    eventually 10 test -- refute process_alive test
    refute diff before <(belongings)
    mkdir broken
    printf quiet >broken/user-cmdline
    run perimeter_ctl site test broken --customer carol.key --out report.json
    echo "$output"
    [ "$status" = 4 ]
    results_are skipped failed skipped skipped skipped skipped skipped skipped passed
    reason_is launch 'image seal: not-found'
    reason_is restore 'the launch has failed'
    nothing_is_left
}

# Without a file system on its disk, the guest writes only to its memory.
@test "a backup that boots but lacks what the guest wrote fails the restore" {
    only_with_all
    cp -r guest forgetful
    rm -f forgetful/disk.raw report.json
    truncate -s 1M forgetful/disk.raw
    run perimeter_ctl site test forgetful --customer carol.key --out report.json
    echo "$output"
    [[ $output == *'the disk lacks what the guest wrote'* ]]
    jq -e '(.steps[-3:] | map(.result)) == ["passed", "failed", "passed"]' report.json
    nothing_is_left
}

@test "the test continues after a step that fails, and reports only the failure's code" {
    only_with_all
    # shellcheck disable=SC2016  # for nginx
    store_server_restart 'set $asked $request_method$uri; if ($asked ~ ^PUT.*/backups/) { return 403; }'
    perimeter_ctl node cordon n2
    run -1 site_test
    echo "$output"
    [[ $output == *'skipped, because fewer than two nodes'* ]]
    jq -e '.passed == false and (.steps[-3:] | map(.result)) == ["failed", "skipped", "passed"]' report.json
    reason_is leader 'it needs --change-leader'
    reason_is restore 'the backup has failed'
    has_no_secret
    store_server_restart
    nothing_is_left
}

@test "a customer without a login to the store is refused, and a site without a store skips the backup" {
    only_with_all
    echo 'a long secret' >passphrase
    perimeter_tool user new tester --out tester.key --passphrase-file passphrase
    perimeter_ctl user add tester --role customer --public-key tester.key.pub
    run site_test --customer tester.key --passphrase-file passphrase
    echo "$output"
    [ "$status" != 0 ]
    [[ $output == *login* ]]
    [ ! -e report.json ]
    for name in tc1 tc2 tc3; do
        sed -i '/^image-store/d' $name/tcd.conf
        process_end $name
        perimeter_start $name
        eventually 30 $name -- cluster_is_whole
    done
    eventually 30 n1 -- perimeter_node_serves n1
    run site_test --customer tester.key --passphrase-file passphrase
    echo "$output"
    reason_is backup 'the site has no image store'
    jq -e '.steps[1].result == "passed" and .steps[-1].result == "passed"' report.json
}
