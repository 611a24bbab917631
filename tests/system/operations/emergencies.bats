#!/usr/bin/env bats
# docs/operate/emergencies.md: each test causes an emergency, and then runs the page's commands as they are printed.
# The tests build on each other: one perimeter, set up by docs/operate/operations.md, lives through all of them.
# shellcheck disable=SC2016 # the operator's shell expands what is in single quotes

day_s=86400

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    page=$TOP_SRCDIR/docs/operate/emergencies.md
    folder=$(cat "$BATS_FILE_TMPDIR/folder" 2>/dev/null || true)
}

# Sections 1 to 4 of the manual, for software TPMs and with a short lease. The nodes run no VMs, because a launcher does
# not pass the shifted clock on to its agent.
installation() {
    sed -n '/^## 5\./q; /^```sh$/,/^```$/{/^```/!p}' "$TOP_SRCDIR/docs/operate/operations.md" |
        sed "/^tccpctl ete sign manifest /i sed -i 's/^manifest {/&\\\n    development = yes/; s/lease = 30s/lease = 5s/' manifest" |
        sed 's/--now tccp-launcher/--now nodeagent/'
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    folder=$(mktemp -d "${TCCP_TEST_TMP:-$(perimeter_parent)}/tccp-test-XXXXXX")
    printf '%s\n' "$folder" >"$BATS_FILE_TMPDIR/folder"
    printf 0 >"$folder/clock"
    mkfifo "$folder/steps"
    # The operator's shell stays open, and runs each step in a subshell of its own.
    {
        installation
        cat <<END
set +e
while touch $folder/ready && read -r step <$folder/steps && [ "\$step" != end ]; do
    (set -e; . $folder/step >$folder/printed) </dev/tty
    echo \$? >$folder/status.new
    mv $folder/status.new $folder/status
done
END
    } >"$folder/commands"
    timeout 1200 "$TOP_SRCDIR/tests/support/machines.sh" "$folder" "$folder/commands" >"$folder/terminal" 2>&1 3>&- &
    printf '%d\n' $! >"$folder/pid"
    eventually 90 -- test -e "$folder/ready" || {
        tail -n 30 "$folder/terminal"
        return 1
    }
}

has_ended() {
    [ ! -e "/proc/$1" ] || [ "$(process_field "$1" 1)" = Z ]
}

teardown_file() {
    load_support
    [ -n "$folder" ] || return 0
    # `timeout` passes the signal on to its process group, and the namespaces end with their first process.
    kill "$(cat "$folder/pid")" || true
    wait_until 20 has_ended "$(cat "$folder/pid")"
    rm -rf "$folder"
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "machines are made by root"
}

teardown() {
    local name

    [ -n "$folder" ] || return 0
    tail -n 25 "$folder/terminal"
    for name in tc1 tc2 tc3 n1; do
        printf '== %s\n' "$name"
        tail -n 8 "$folder/$name/log"
    done
}

# operator COMMANDS: runs them in the operator's shell, and prints their standard output.
operator() {
    rm -f "$folder/status"
    printf '%s\n' "$1" >"$folder/step"
    timeout 10 tee "$folder/steps" <<<step >/dev/null || return 1
    eventually 60 -- test -e "$folder/status" >&2 || return 1
    cat "$folder/printed"
    return "$(cat "$folder/status")"
}

# Prints "HEADING NUMBER<tab>LINE" for each line of the page's shell blocks.
blocks() {
    awk '/^```/ { inside = $0 == "```sh"; number += inside; next }
        inside { print heading " " number "\t" $0; next }
        /^#+ / { heading = $0; sub(/^#+ /, "", heading); number = 0 }' "$page"
}

# follow HEADING NUMBER...: runs these blocks of a section, one after the other, with these $variables.
follow() {
    local heading=$1 number commands=${variables:-}$'\n'

    shift
    for number in "$@"; do
        commands+=$(blocks | grep "^$heading $number"$'\t' | cut -f 2- | grep .)$'\n' || return 1
        printf '%s %s\n' "$heading" "$number" >>"$folder/followed"
    done
    operator "$commands"
}

# says MEMBER FILTER: is the filter true of what the member says about itself?
says() {
    [ "$(operator "ssh root@$1 tccpctl cluster status --wait -o json" | jq "$2")" = true ]
}

has_problem() {
    says "$1" "any(.problems[]; .code == \"$2\")"
}

# Days pass here without a backup, and a key is replaced without a rotation.
is_well() {
    [ "$(operator 'tccpctl status -o json --timeout 5s' |
        jq '.members_answering == 3 and .nodes_live == 2 and
            [.problems[].code] - ["backup-old", "recovery-unreviewed", "seed-former-holders"] == ["development"]')" = true ]
}

leases() {
    operator 'tccpctl node list -o json' | jq -c 'map([.registration, .renewal])'
}

# nodes_have_renewed LEASES
nodes_have_renewed() {
    [ "$(leases | jq --argjson old "$1" '.[0] != $old[0] and .[1] != $old[1]')" = true ]
}

# The coordinator is whole, commits a change, and hears from both nodes.
all_is_well() {
    eventually 60 -- is_well
    eventually 30 -- nodes_have_renewed "$(leases)"
    operator 'tccpctl audit note "all is well" --wait'
}

# time_passes KEY SECONDS: sets all clocks to so long after a time in `status`.
time_passes() {
    local end

    end=$(operator 'ssh root@tc1 tccpctl cluster status -o json' | jq -r ".$1")
    printf '%d' $(($(date -d "$end" +%s) + $2 - $(date +%s))) >"$folder/clock.new"
    mv "$folder/clock.new" "$folder/clock"
}

stop() {
    operator "for host in $*; do ssh root@\$host systemctl stop tcd; done"
}

@test "an endorsement that expired seconds ago is renewed while the members run" {
    time_passes endorsement_not_after 2
    run -3 operator 'tccpctl status 2>&1'
    [[ $output == *"cluster request --addr unix:"* ]]
    run -0 follow 'Find the cause' 1
    [[ $output == *"the endorsement ended"*"tccpctl cluster request"* ]]
    follow 'The endorsement has expired' 1 2 3
    says tc1 'any(.problems[]; .code == "endorsement-ended" and (.next | test("perimeter apply")))'
    follow 'The endorsement has expired' 4
    all_is_well
    [ "$(grep -c ' started ' "$folder/tc1/log")" = 1 ]
}

@test "an endorsement is renewed with one member stopped and one off, which comes back later" {
    time_passes endorsement_not_after 2
    stop tc1 tc3
    touch "$folder/tc3/off"
    follow 'The endorsement has expired' 1 2 3 4
    rm "$folder/tc3/off"
    operator 'ssh root@tc3 systemctl start tcd'
    says tc3 '.phase == "endorsement-expired"'
    follow 'A member missed a renewal' 1
    all_is_well
}

@test "an endorsement and a manifest that expired days ago are renewed with all members down" {
    time_passes manifest_not_after $((3 * day_s))
    stop tc1 tc2 tc3
    operator 'ssh root@tc2 systemctl start tcd'
    has_problem tc2 endorsement-ended
    has_problem tc2 manifest-expired
    says tc2 'all(.attention[]; test("recover") | not)'
    run -1 operator 'ssh root@tc2 tccpctl cluster recover 2>&1'
    [[ $output == *"renew it first"* ]]
    follow 'Sign the next manifest' 1
    follow 'The endorsement has expired' 1 2 3 5
    all_is_well
}

@test "a manifest that has expired is replaced" {
    operator 'sed -i "s/^\( *version =\).*/\1 10/; s/^\( *not_after =\).*/\1 $(date -u -d "2 days" +%FT00:00:00Z)/" manifest
        rm manifest.signed
        tccpctl ete sign manifest --key ete/key-1.pem
        tccpctl ete sign manifest.signed --key ete/key-2.pem
        tccpctl perimeter apply manifest.signed'
    eventually 10 -- says tc1 '.manifest_version == 10'
    time_passes manifest_not_after 2
    has_problem tc1 manifest-expired
    follow 'Sign the next manifest' 1
    follow 'The manifest has expired' 1
    all_is_well
}

boot_unapproved() {
    operator 'for host in $members; do ssh root@$host "touch unapproved && reboot"; done'
}

@test "members that all booted something unapproved point to the way back, and keep their state" {
    local ids

    ids=$(operator 'tccpctl cluster members -o json' | jq -c 'map(.raft_id)')
    boot_unapproved
    says tc1 'any(.problems[]; .code == "seed-locked" and (.text | test("intact.*PCR 0 is")))'
    says tc1 'all(.attention[]; test("recover|epoch") | not)'
    run -1 operator 'ssh root@tc1 tccpctl cluster recover 2>&1'
    [[ $output == *intact*reboot* && $output != *epoch* ]]
    grep -q 'joining-again.*PCR 0 is.*its state is intact' "$folder/tc1/log"
    run operator 'tccpctl status 2>&1'
    [[ $output == *"tccpctl cluster status"* ]]
    operator 'for host in $members; do ssh root@$host rm unapproved; done'
    follow 'The seed does not open' 1
    all_is_well
    [ "$(operator 'tccpctl cluster members -o json' | jq -c 'map(.raft_id)')" = "$ids" ]
}

@test "one member that returns to the approved boot brings back those that cannot" {
    [ "${TCCP_CHECK_LEVEL:-normal}" = all ] || skip "with --all"
    boot_unapproved
    operator 'ssh root@tc1 "rm unapproved && reboot"'
    follow 'A majority is lost' 1 2 3
    operator "sed -i '/^policy coordinator/a\\    pcr 0 = $(perimeter_pcr_extended)' manifest"
    follow 'Sign the next manifest' 1
    follow 'The manifest has expired' 1
    all_is_well
}

@test "a member whose state is moved away rejoins" {
    follow "A member's state is damaged" 1
    eventually 30 -- says tc2 '.phase == "running"'
    all_is_well
}

@test "a survivor continues after the loss of a majority" {
    stop tc2 tc3
    eventually 20 -- has_problem tc1 no-leader
    follow 'A majority is lost' 1 2 3 4
    all_is_well
    says tc1 '.era > 0'
}

@test "a survivor whose endorsement has expired is renewed first, and then recovered" {
    [ "${TCCP_CHECK_LEVEL:-normal}" = all ] || skip "with --all"
    time_passes endorsement_not_after $day_s
    stop tc1 tc2 tc3
    touch "$folder/tc2/off" "$folder/tc3/off"
    follow 'The endorsement has expired' 1 2
    # The operator interrupts the wait for a leader.
    operator "$(blocks | grep '^The endorsement has expired 3' | cut -f 2- | grep -v ^until)"
    eventually 20 -- says tc1 '.phase == "running"'
    follow 'A majority is lost' 1 2 3
    follow 'The endorsement has expired' 4
    rm "$folder/tc2/off" "$folder/tc3/off"
    follow 'The endorsement has expired' 3
    all_is_well
}

@test "the key holders recover from a backup after all members were wiped" {
    operator 'tccpctl cluster backup coordinator.backup && tccpctl audit export --out coordinator.audit'
    stop tc1 tc2 tc3
    rm -r "$folder"/tc?/var/lib/tccp/tcd
    follow 'All members are lost' 1 2 3 4
    operator 'tccpctl audit import coordinator.audit --wait'
    all_is_well
    grep -q backup-restored "$folder/tc1/log"
}

@test "a new epoch begins" {
    follow 'A new epoch' 1
    follow 'Sign the next manifest' 1
    follow 'A new epoch' 2
    all_is_well
    says tc3 '.epoch == 2'
}

@test "a seed that may have leaked is replaced" {
    follow 'The seed may have leaked' 1
    follow 'Sign the next manifest' 1
    follow 'The seed may have leaked' 2
    all_is_well
    grep -q epoch-switched "$folder/tc3/log"
}

@test "every block of the page was run" {
    diff <(blocks | cut -f 1 | sort -u) <(sort -u "$folder/followed")
}

@test "a backup of an earlier epoch is restored after its endorsement has expired" {
    local section='Restore an earlier epoch' rotation=$TOP_SRCDIR/docs/operate/rotation.md epoch variables

    only_with_all
    epoch=$(operator 'tccpctl status -o json' | jq .epoch)
    variables="epoch=$epoch lost=$((epoch + 1))"
    operator 'tccpctl cluster backup old.backup'
    follow 'The seed may have leaked' 1
    follow 'Sign the next manifest' 1
    follow 'The seed may have leaked' 2
    all_is_well
    time_passes endorsement_not_after $day_s
    stop tc1 tc2 tc3
    rm -r "$folder"/tc?/var/lib/tccp/tcd
    operator 'mv old.backup coordinator.backup'
    page=$rotation follow "$section" 1
    follow 'Sign the next manifest' 1
    page=$rotation run -2 follow "$section" 2
    has_problem tc1 endorsement-ended
    page=$rotation follow "$section" 3 4
    follow 'Sign the next manifest' 1
    page=$rotation follow "$section" 5
    all_is_well
    says tc3 ".epoch == $epoch + 2"
}

@test "the key holders replace one of their keys as their guide says" {
    page=$TOP_SRCDIR/docs/operate/key-holders.md
    rm "$folder/followed"
    follow 'Replace a key' 1 2 3 4 5
    diff <(blocks | cut -f 1 | sort -u) <(sort -u "$folder/followed")
    all_is_well
    [ "$(operator 'tccpctl perimeter show -o json' | jq .succession)" = 1 ]
    run -3 operator 'tccpctl ete sign manifest --key ete/key-1.pem -o json 2>&1'
    [[ $output == *unknown-signer* ]]
    # The members' bundles still have the old keys.
    stop tc1 tc2 tc3
    operator 'for host in $members; do ssh root@$host systemctl start tcd; done'
    all_is_well
}
