#!/usr/bin/env bats
# A closed node reboots 50 times ($TCCP_REBOOTS). The first ten times ($TCCP_UPDATES), its power is cut in the middle of
# an update.
# The tests of this file build on each other: they follow one node and one VM's disk.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"

setup_file() {
    closed_begin tc1 n1
}

# update_and_cut PATTERN: cuts the power when the console shows that.
update_and_cut() {
    process_start update tccpctl host update n1 --image "v$((3 - version))/node.efi" --yes
    closed_await n1 "$1"
    closed_cut n1
    process_end update
    closed_on n1
}

# A start succeeds only on the disk's recorded state.
node_is_back() {
    closed_await n1 'tccp-launcher: .* registered '
    grep -aq 'volume-mounted formatted=no' "$run/n1.log"
    [ "$(closed_status n1 '"\(.version) \(.trial_left)"')" = "$version null" ]
    tccpctl node uncordon n1 --wait
    vm_start web
    vm_stop web
}

@test "a VM writes to its disk, and a second image is approved" {
    closed_guide '1. Build the images'
    closed_found
    closed_customer
    closed_launch web
    closed_eventually closed_guest_shows web 'count 2'
    vm_stop web
    closed_guide Update
}

@test "the node returns each time with its disk, in the last image that was kept" {
    local moments=(slot-writing slot-ready 'BdsDxe: starting' 'booted .* trial=yes' slot-kept) moment version=1 round

    for ((round = 0; round < ${TCCP_REBOOTS:-50}; round++)); do
        echo "round $round"
        closed_clear n1
        if ((round < ${TCCP_UPDATES:-10})); then
            moment=${moments[round % ${#moments[@]}]}
            update_and_cut "$moment"
            [ "$moment" != slot-kept ] || version=$((3 - version))
            if [ "$moment" = slot-ready ]; then
                # The new image now boots once, but nobody is left to keep it.
                closed_await n1 'booted .* trial=yes'
                closed_cut n1
                closed_on n1
            fi
        elif ((round % 2 == 0)); then
            tccpctl host reboot n1 --yes --no-wait
        else
            closed_cut n1
            closed_on n1
            closed_await n1 ' registered '
            echo "# round $round: registered after $(closed_cpu_s n1) s of CPU" >&3
        fi
        node_is_back
    done
    vm_start web
    guest_has_its_disk web
}
