#!/usr/bin/env bats
# The programs of a release beside those of today: an upgrade of members, nodes and clients, one after the other, in
# which nobody halts and nothing is lost. The release is $TCCP_RELEASE, or the last line of tests/support/releases.
# The tests of this file build on each other: one perimeter and its VMs live through all of them. The VM web migrates;
# db stays on n1 with local disks, and asleep is suspended there, if the release has these features.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # Longer than a test needs, so that a busy machine loses no lease.
    perimeter_lease=20s
    perimeter_accelerator=tcg
    today=$programs
    release=${TCCP_RELEASE:-$(tail -n 1 "$TOP_SRCDIR/tests/support/releases")}
    last=$TOP_BUILDDIR/releases/$release/build
    # The first release refuses a configuration with an export directory.
    [ "$release" = 995389f ] || perimeter_exports=yes
}

# Launchers start what stands there.
agent_is() {
    local name=$1 from=$2

    ln -sfn "$from/nodeagent/nodeagent" "$perimeter/$name/agent.new"
    mv -T "$perimeter/$name/agent.new" "$perimeter/$name/agent"
}

setup_file() {
    local status=0

    load_support
    "$TOP_SRCDIR/build-aux/build-release" "$release" "$TOP_BUILDDIR/releases/$release" || status=$?
    [ "$status" != 77 ] || return 0
    [ "$status" = 0 ]
    perimeter_begin
    programs=$last
    # The first release names these TPMs by RSA-2048, where P-384 is preferred today.
    perimeter_ek=rsa perimeter_make 3 2
    for name in n1 n2; do
        [ "$(id -u)" = 0 ] || continue
        perimeter_vm_uid=$((745000 + 1000 * ${name#n})) perimeter_launcher "$name"
        sed -i "s|^agent = .*|agent = {\"$perimeter/$name/agent\"}|" "$perimeter/$name/launcher.conf"
        agent_is "$name" "$last"
    done
    for name in tc1 tc2 tc3; do
        perimeter_start "$name"
    done
    cluster_bootstrap
    perimeter_start n1
    # The agent of the last release under the launcher of today.
    programs=$today perimeter_start n2
    eventually 30 tc1 tc2 tc3 -- cluster_is_whole
    eventually 30 n1 tc1 -- node_is n1 live
    eventually 30 n2 tc1 -- node_is n2 live
    perimeter_json '[.[] | "\(.name) \(.registration)"] | sort | .[]' node list >"$perimeter/registrations"
    # The first release does not report its level.
    programs=$last perimeter_json '[.[].level // 1] | max' cluster members >"$perimeter/level"
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ -f "$perimeter_place" ] || skip "the git history does not reach release $release"
    cd "$perimeter" || return
    release_level=$(cat level)
    latest_level=$(sed -n 's/^ *LEVEL_LATEST = \([0-9]*\),.*/\1/p' "$TOP_SRCDIR/tcd/core/codec/level.h")
    [ "$latest_level" -ge "$release_level" ]
}

needs_root() {
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
}

needs_disks_and_health() {
    needs_root
    [ "$release_level" -ge 6 ] || skip "release $release has no persistent disks and no health checks"
}

needs_suspension() {
    needs_root
    [ "$release_level" -ge 7 ] || skip "release $release cannot suspend a VM"
}

level_is() {
    [ "$(perimeter_json .level status)" = "$1" ]
}

upgrade() {
    process_end "$1"
    perimeter_start "$1"
    eventually 30 tc1 tc2 tc3 -- cluster_is_whole
}

# Makes others step down until it is its turn.
leads() {
    [ "$(leader)" = "$1" ] || {
        perimeter_ctl cluster step-down --timeout 5s >/dev/null 2>&1 || true
        wait_until 2 leads_now "$1"
    }
}

leads_now() {
    [ "$(leader)" = "$1" ]
}

nobody_halted() {
    refute grep -hE 'halted|state-diverged|not-understood' "$run"/tc?.log
}

# Nobody registered anew, and no lease was lost.
nodes_kept_their_leases() {
    [ "$(perimeter_json '[.[] | "\(.name) \(.registration)"] | sort | .[]' node list)" = "$(cat "$perimeter/registrations")" ]
    refute grep -h 'lease-expired' "$run"/tc?.log
}

changes_are_made() {
    perimeter_ctl node cordon n2
    programs=$last perimeter_ctl node uncordon n2
    eventually 20 tc1 tc2 tc3 -- digests_agree
}

# The guest counts its boots on its boot disk. On a data disk it reports what it finds, and leaves that count.
user_data_make() {
    cat >user-data <<'END'
#!/bin/sh
# tccp.quiet
echo >>/data/boots
sync
boots=$(wc -l </data/boots)
echo "this is boot $boots."
disk=/dev/disk/by-id/virtio-data
until [ -b $disk ]; do usleep 200000; done
found=$(head -c 1 $disk | tr -d '\0')
echo "$boots" >$disk
sync
echo "the data disk had '$found'."
END
}

log_has() {
    customer vm log "$1" 2>/dev/null | grep -aqF -- "$2"
}

guest_says() {
    eventually 120 n1 n2 -- log_has "$@"
}

is_healthy() {
    customer vm attest "$1" --property startup-integrity --property runtime-integrity --wait "${@:2}"
}

snapshots_are() {
    [ "$(customer vm snapshot list db -o json | jq -r '[.[].name] | unique | join(" ")')" = "$1" ]
}

@test "clients of today ask members of the release" {
    perimeter_ctl status
    perimeter_ctl cluster members
    perimeter_ctl node get n1
}

@test "a client of today launches a VM on a node of the release" {
    needs_root
    customer_make
    user_data_make
    if [ "$release_level" = 1 ]; then
        run -0 customer vm launch image --name web --node n1 --may-migrate --wait --timeout 60s
        [[ $output == *"is NOT persistent"* ]]
    else
        customer vm launch image --name web --node n1 --may-migrate --user-data user-data --wait --timeout 60s
        guest_says web "this is boot 1."
    fi
    if [ "$release_level" -ge 8 ]; then
        customer vm stats web
    elif [ "$release_level" != 1 ]; then
        run -1 customer vm stats web
        [[ $output == *"ask the operator to upgrade the node"* ]]
    fi
}

@test "the release makes persistent disks, a snapshot and health reports" {
    local demo=$TOP_BUILDDIR/guest/demo

    needs_disks_and_health
    programs=$last
    customer image seal "$demo/disk.raw" --out old-image --kernel "$demo/kernel" --initrd "$demo/initrd" \
        --append "$(cat "$demo/cmdline")" --memory 96M --vcpu 1
    customer vm launch old-image --name db --node n1 --disk-size 128M --user-data user-data --wait --timeout 60s \
        --on-unhealthy runtime-integrity=suspend
    customer vm disk add db data 8M --wait
    guest_says db "the data disk had ''."
    customer vm snapshot create db old --wait
    eventually 60 n1 tc1 -- is_healthy db --out old.health
}

@test "the release suspends a VM" {
    needs_suspension
    programs=$last
    customer vm launch old-image --name asleep --node n1 --wait --timeout 60s
    guest_says asleep "count 2"
    customer vm suspend asleep --wait --timeout 60s
}

@test "a member of today leads those of the release, and none of them halts" {
    upgrade tc1
    eventually 60 tc1 tc2 tc3 -- leads tc1
    eventually 20 n1 tc1 -- node_renewed_after n1 "$(perimeter_json .renewal node get n1)"
    changes_are_made
    nobody_halted
    level_is "$release_level"
    run -1 perimeter_ctl cluster raise-level
    if [ "$release_level" = "$latest_level" ]; then
        grep -q "the latest" <<<"$output"
    else
        grep -q "not every member" <<<"$output"
    fi
    # The first release's client leaves the check of names to the coordinator.
    programs=$last run ! perimeter_ctl node cordon "n 2"
    grep -q "character 2 is a space" <<<"$output"
}

@test "what the release's members cannot apply is refused, and not left out in silence" {
    needs_root
    [ "$release_level" = 1 ] || skip "release $release has all of these features"
    run -1 customer vm launch image --name large --disk-size 1G
    run ! customer vm launch image --name watched --on-unhealthy runtime-integrity=suspend
    [[ $output == *"a policy on health needs members and nodes of this release"* ]]
    run -1 customer vm launch image --name patient --after 2d
    grep -q "needs command level 3" <<<"$output"
    run -1 perimeter_ctl network add lan
    grep -q "need command level 4" <<<"$output"
}

@test "members of both releases agree on a snapshot and on health verdicts" {
    needs_disks_and_health
    customer vm snapshot create db mixed --wait
    eventually 60 n1 tc1 -- is_healthy db
    eventually 20 tc1 tc2 tc3 -- digests_agree
    nobody_halted
}

@test "the others follow, and then the level rises by itself" {
    upgrade tc2
    level_is "$release_level"
    upgrade tc3
    eventually 20 tc1 tc2 tc3 -- level_is "$latest_level"
    [ "$(perimeter_json '[.[].level] | unique | join(" ")' cluster members)" = "$latest_level" ]
    run -1 perimeter_ctl cluster raise-level
    grep -q "the latest" <<<"$output"
    # What was launched before counts, too, even if it is suspended.
    [ "$(id -u)" != 0 ] || [ "$(customer quota list -o json | jq '.[0].vms.used')" = "$(perimeter_json length vm list)" ]
    changes_are_made
    nobody_halted
    nodes_kept_their_leases
}

@test "an agent of today takes over the VMs under the launcher of the release" {
    local qemus

    needs_root
    qemus=$(perimeter_qemus n1)
    [ -n "$qemus" ]
    agent_is n1 "$today"
    pkill -KILL -P "$(process_pid n1)" -x agent
    all_have_new_grants() {
        [ "$(perimeter_json 'map(select(.name != "asleep")) | all(.generation > 1 and .state == "running")' vm list)" = true ]
    }
    eventually 60 n1 tc1 -- all_have_new_grants
    [ "$(perimeter_qemus n1)" = "$qemus" ]
    [ "$release_level" != 1 ] || return 0
    customer vm stats web -o json | jq -e '.total.disk_read_bytes > 0'
    if [ "$(perimeter_json .guest_version vm get web)" -ge 3 ]; then
        customer vm screenshot web screen.png
    else
        run -1 customer vm screenshot web screen.png
        [[ $output == *"has no display"*"export and import it"* ]]
    fi
}

@test "an agent of today takes a snapshot and checks health with the helpers of the release" {
    needs_disks_and_health
    customer vm snapshot create db new --wait
    snapshots_are "mixed new old"
    eventually 60 n1 tc1 -- is_healthy db
}

@test "a VM moves from an agent of today to one of the release" {
    local keying=vm-key

    needs_root
    customer vm migrate web --node n2 --wait --timeout 60s
    vm_is web running
    [ "$release_level" -ge 8 ] || keying=tls-only
    eventually 30 n1 -- perimeter_logged n1 "migration-link-ready.*keying=$keying"
}

@test "a node that is upgraded as a whole opens the release's disks and restores its snapshot" {
    needs_disks_and_health
    customer vm stop db --wait
    process_end n1
    # The node still has its lease, but never gets this order. When it is back, the VM is lost for the moment until its
    # automatic restart.
    customer vm start db
    perimeter_start n1
    eventually 60 n1 tc1 -- vm_is db running
    guest_says db "this is boot 2."
    guest_says db "the data disk had '1'."
    customer vm stop db --force --wait
    customer vm snapshot restore db old --yes --wait
    customer vm start db --wait
    # Without the restore it would be the third.
    guest_says db "this is boot 2."
    eventually 60 n1 tc1 -- is_healthy db --out new.health
}

@test "the VM that the release suspended resumes without a boot" {
    needs_suspension
    customer vm resume asleep --wait --timeout 60s
    counts_on() {
        [ "$(customer vm log asleep | grep -a 'count [0-9]' | tail -n 1)" != "$1" ]
    }
    eventually 60 n1 -- counts_on "$(customer vm log asleep | grep -a 'count [0-9]' | tail -n 1)"
    # After a boot, the guest would announce the count that it finds on its disk.
    customer vm log asleep >asleep.log
    refute grep -a 'counting from [1-9]' asleep.log
    customer vm stop asleep --force --wait
}

@test "a shared disk that the release created moves to a node of today, and keeps its data" {
    needs_disks_and_health
    customer vm migrate web --node n1 --wait --timeout 60s
    customer vm stop web --wait
    customer vm start web --wait
    guest_says web "this is boot 2."
}

@test "each release verifies the health reports of the other" {
    needs_disks_and_health
    perimeter_tool vm health verify old.health --healthy --perimeter "$(cat id)"
    programs=$last perimeter_tool vm health verify new.health --healthy --perimeter "$(cat id)"
}

@test "clients of the release ask members of today" {
    programs=$last
    perimeter_ctl status
    perimeter_ctl cluster members
    perimeter_ctl node list
    [ "$(id -u)" = 0 ] || return 0
    customer vm list
    [ "$release_level" -ge 6 ] || return 0
    customer vm get db
    customer vm log db >/dev/null
    customer vm disk list db
    customer vm health db --healthy
    customer vm snapshot delete db mixed --yes
    eventually 30 n1 tc1 -- snapshots_are "new old"
}

# has_format_of VM NODE: the VM has the newest format that the node runs.
has_format_of() {
    [ "$(perimeter_json .guest_version vm get "$1")" -eq "$(perimeter_json .guest_version node get "$2")" ]
}

@test "a new VM gets the release's format if it may migrate to the release's agent" {
    needs_disks_and_health
    customer vm stop web --force --wait
    customer vm stop db --force --wait
    customer vm launch image --name mobile --node n1 --may-migrate --wait --timeout 60s
    has_format_of mobile n2
    customer vm stop mobile --force --wait
}

@test "the release's client uses a VM of the latest format, and both clients import each other's backups" {
    needs_root
    [ "$release_level" -ge 8 ] || skip "this is tested from release 0.4 on"
    customer vm launch image --name latest --node n1 --wait --timeout 60s
    has_format_of latest n1
    programs=$last customer vm proof get image/latest.launch --wait
    programs=$last customer vm log latest >/dev/null
    programs=$last customer vm stop latest --force --wait
    programs=$last customer vm export latest old-backup --image image
    customer vm import old-backup --name from-old --node n1 --wait --timeout 60s
    customer vm stop from-old --force --wait
    customer vm export latest new-backup --image image
    programs=$last customer vm import new-backup --name from-new --node n1 --wait --timeout 60s
    has_format_of from-new n2
    customer vm stop from-new --force --wait
}

@test "a member of the release that would join is refused, and told what to install" {
    [ "$release_level" != "$latest_level" ] || skip "release $release knows the latest command level"
    process_end tc3
    rm -r "$perimeter/tc3/state"
    programs=$last perimeter_start tc3
    eventually 30 tc3 tc1 -- perimeter_logged tc3 "reason=version.*install the release"
    [ "$(perimeter_json '[.[] | select(.name == "tc3")] | length' cluster members)" = 1 ]
    process_end tc3
    perimeter_start tc3
    eventually 40 tc1 tc3 -- cluster_is_whole
    nobody_halted
}
