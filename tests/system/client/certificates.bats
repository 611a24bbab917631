#!/usr/bin/env bats
# Users' certificates expire with each endorsement, and their scripts must not notice.

day_s=86400

setup() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_begin
    perimeter_make 1 0
    cd "$perimeter" || return 1
    # The member and the clients read the same clock.
    export LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/wall_clock.so TEST_WALL_CLOCK=$perimeter/clock
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
}

teardown() {
    unset LD_PRELOAD
    perimeter_finish
}

# Moves the clock on while the member is down, so that the member sees no jump.
at_day() {
    process_end tc1
    printf '%s' $(($1 * day_s)) >clock
    perimeter_start tc1
    eventually 20 tc1 -- perimeter_local tc1 cluster members
}

endorse_again() {
    local key

    rm -f renewal renewal.endorsement
    perimeter_step perimeter_ctl cluster request --out renewal --wait
    for key in 2 3; do
        perimeter_step perimeter_tool ete endorse renewal --root ete/perimeter.root --yes --manifest manifest.signed \
            --key "ete/key-$key.pem"
    done
    perimeter_step perimeter_ctl perimeter apply --endorsement renewal.endorsement
}

as() {
    perimeter_tool "${@:2}" --addr "127.0.0.1:$(perimeter_port tc1 3)" --perimeter "$(cat id)" --identity "$1.key"
}

@test "a command renews an expired certificate by itself, unless its user was removed" {
    local name pids=() pid

    for name in carol dave erin; do
        perimeter_tool -q user new "$name" --no-passphrase --out "$name.key"
        perimeter_ctl user add "$name" --role customer --public-key "$name.key.pub"
        as "$name" user enroll
    done
    perimeter_ctl user remove dave
    at_day 20
    endorse_again
    at_day 35

    # A change is made once, and its output is as always.
    cp operator.key.crt expired.crt
    perimeter_ctl user add frank --role auditor --public-key dave.key.pub -o json >added 2>errors
    jq -e .revision added
    [ ! -s errors ]
    refute cmp -s operator.key.crt expired.crt
    perimeter_ctl user remove frank

    # Several scripts at once.
    for name in 1 2 3 4; do
        as carol vm list >/dev/null &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do
        wait "$pid"
    done

    run as dave vm list
    [ "$status" = 5 ]
    [[ $output == *"cannot renew the expired certificate"*"user add"* ]]

    # A directory in which nothing can be written, as for a mounted secret.
    [ "$(id -u)" = 0 ] || return 0
    mkdir secret
    cp -p erin.key erin.key.crt secret
    export -f as perimeter_tool perimeter_port
    run unshare --mount bash -c "$(declare -p perimeter programs tccpctl); mount --bind -o ro secret secret &&
        as secret/erin vm list"
    [ "$status" = 0 ]
    [[ $output == *"cannot save the renewed certificate"* ]]
}

@test "an identity's passphrase can come from a command" {
    echo 'open sesame' >passphrase
    perimeter_tool -q user new carol --passphrase-file passphrase --out carol.key
    perimeter_ctl user add carol --role customer --public-key carol.key.pub
    TCCP_PASSPHRASE_COMMAND='cat passphrase; echo url: example' as carol user enroll
    mkdir -p .config/tccp
    echo 'passphrase-command = "cat passphrase"' >.config/tccp/config
    XDG_CONFIG_HOME=$PWD/.config as carol vm list
    TCCP_PASSPHRASE_COMMAND='cat passphrase; false' run as carol vm list
    [ "$status" = 5 ]
    [[ $output == *"passphrase-command failed"* ]]
}

@test "tccp-web outlives its certificate" {
    # shellcheck source=tests/system/monitoring/web.bash
    . "$TOP_SRCDIR/tests/system/monitoring/web.bash"
    perimeter_web_start
    cp web/auditor.key.crt expired.crt
    at_day 20
    endorse_again
    at_day 35
    eventually 20 web tc1 -- page_has 'Endorsement<b>14 '
    refute cmp -s web/auditor.key.crt expired.crt
}
