#!/usr/bin/env bats
# A guest keeps its CPU. Both nodes run this machine's QEMU, but a wrapper on n2 masks features.
# The tests of this file build on each other: one VM lives through all of them.
# network: its own

load_support()
{
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
    perimeter_lease=12s perimeter_accelerator=tcg
    # QEMU's sandbox sees only /usr. The mount over this directory ends with the test's namespace.
    prefix=/usr/games
}

# qemu_install FLAGS: replaces the QEMU of n2, as a package upgrade would.
qemu_install()
{
    cat >$prefix/bin/new <<END
#!/usr/bin/bash
for argument; do
    [ "\$previous" != -cpu ] || argument+=$1
    arguments+=("\$argument") previous=\$argument
done
exec /usr/bin/qemu-system-x86_64 "\${arguments[@]}"
END
    chmod 755 $prefix/bin/new
    mv $prefix/bin/new $prefix/bin/qemu
}

setup_file()
{
    load_support
    [ "$(id -u)" = 0 ] || return 0
    : "${TCCP_OUTER_NETWORK:?the test needs a mount namespace, so run it with tests/support/run-bats}"
    mount -t tmpfs -o mode=755 tmpfs $prefix
    install -d $prefix/bin $prefix/share
    ln -s /usr/share/qemu /usr/share/seabios $prefix/share
    qemu_install ,-adx,-movbe
    perimeter_begin
    perimeter_make 1 2
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_vm_uid=1470000 perimeter_launcher n1
    perimeter_vm_uid=1471000 perimeter_launcher n2
    printf 'qemu = "%s"\n' $prefix/bin/qemu >>"$perimeter/n2/launcher.conf"
    perimeter_start n1
    perimeter_start n2
    customer_make
    small_guest_seal idle small
    cat >"$perimeter/user-data" <<'END'
#!/bin/sh
# tccp.quiet
while echo "boot $(cat /proc/sys/kernel/random/boot_id) $(grep ^flags /proc/cpuinfo) end"; do sleep 1; done
END
    eventually 60 tc1 n1 -- node_has n1 'has("cpu_features")'
    eventually 60 tc1 n2 -- node_has n2 'has("cpu_features")'
}

teardown_file()
{
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup()
{
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

# guest_reports FILE: stores the guest's boot id and CPU flags, without the line ending, which may not have arrived yet.
guest_reports()
{
    customer vm log web 2>/dev/null | grep -ao '^boot .* end' | tail -n 1 >"$1"
    [ -s "$1" ]
}

# guest_has_booted_since FILE NEW_FILE
guest_has_booted_since()
{
    guest_reports "$2" && ! cmp -s "$1" "$2"
}

vm_has()
{
    [ "$(perimeter_json "$1" vm get web)" = true ]
}

# The agent of n2 is replaced, and its VMs run on.
agent_restart()
{
    local registration

    registration=$(perimeter_json .registration node get n2)
    process_signal n2 -HUP
    eventually 60 tc1 n2 -- node_has n2 ".registration > $registration and .state == \"live\""
}

@test "members and nodes show their version and commit" {
    local build='"\(.version) \(.commit)"' expected

    expected=$(perimeter_tool version -o json | jq -r "$build")
    [ "$(perimeter_json ".[0] | $build" cluster members)" = "$expected" ]
    [ "$(perimeter_json "$build" node get n1)" = "$expected" ]
    [[ $(perimeter_ctl cluster members -o wide | tr -s ' ') == *"$expected"* ]]
    [[ $(perimeter_ctl node list -o wide | tr -s ' ') == *"$expected"* ]]
}

@test "neither a migration nor a drain moves a guest to a node that lacks its features" {
    customer vm launch image --name web --node n1 --user-data user-data --may-migrate --wait
    vm_has '.cpu_vendor == "AuthenticAMD" and any(.cpu_features[]; . == "adx")'
    [[ $(customer vm get web -o wide) == *"CPU VENDOR"*AuthenticAMD*"CPU FEATURES"*adx* ]]
    run -1 customer vm migrate web --node n2 --wait
    [[ $output == *"without the CPU features adx, movbe"*"vm stop web"* ]]
    run ! perimeter_ctl node drain n1 --wait
    [[ $output == *"without the CPU features adx, movbe: n2"* ]]
    perimeter_ctl node uncordon n1
    eventually 120 n1 -- guest_reports first
    grep -qw adx first
}

@test "a resume on such a node is refused, also after a restart of the coordinator" {
    customer vm suspend web --wait
    process_end tc1
    perimeter_start tc1
    eventually 60 tc1 -- vm_is web suspended
    run -1 customer vm resume web --node n2 --wait
    [[ $output == *"without the CPU features adx, movbe"* ]]
    vm_is web suspended
}

@test "the saved memory resumes there once QEMU has been upgraded under the running agent" {
    qemu_install ''
    eventually 60 tc1 n2 -- node_has n2 'any(.cpu_features[]?; . == "adx")'
    run -0 customer vm resume web --node n2 --wait
    [[ $output != *"CPU features"* ]]
    eventually 60 n2 -- guest_reports resumed
    cmp first resumed
}

@test "the record describes the QEMU that runs, also for a new agent beside another QEMU" {
    qemu_install ,-adx
    agent_restart
    eventually 60 tc1 n2 -- node_has n2 'has("cpu_features") and all(.cpu_features[]; . != "adx")'
    customer vm proof get web --wait
    vm_has 'any(.cpu_features[]; . == "adx")'
}

@test "a cold start takes a new record, which holds through a reboot on a richer node" {
    customer vm stop web --force --wait
    customer vm start web --node n2 --wait
    eventually 120 n2 -- guest_has_booted_since first second
    refute grep -qw adx second
    run -0 customer vm migrate web --node n1 --wait
    [[ $output != *"CPU features"* ]]
    grep -qa ',enforce,.*,-adx,+aes,' "/proc/$(perimeter_qemus n1)/cmdline"
    customer vm reboot web --force --wait
    eventually 120 n1 -- guest_has_booted_since second third
    [ "$(cut -d : -f 2 second)" = "$(cut -d : -f 2 third)" ]
    customer vm migrate web --node n2 --wait
}

@test "a guest moves to a node with an older launcher and back, with a warning" {
    # An older launcher does not set this variable.
    sed -i 's|^agent = {|&"/usr/bin/env", "-u", "TCCP_QEMU_PATH", |' n1/launcher.conf
    process_end n1
    perimeter_start n1
    eventually 60 tc1 n1 -- node_has n1 '.state == "live" and (has("cpu_features") | not)'
    run -0 customer vm migrate web --node n1 --wait --quiet
    [[ $output == *"warning: the CPU features of web are not checked"* ]]
    customer vm suspend web --wait
    run -0 customer vm resume web --node n2 --wait
    [[ $output == *"warning: the CPU features of web are not checked"* ]]
    vm_has 'has("cpu_features")'
    customer vm stop web --force --wait
    customer vm delete web --yes --erase-now
}

@test "a node that has not reported its CPU refuses a resume by itself, and keeps the memory" {
    sed -i '/^migration-address/d; /^shared-directory/d' n2/nodeagent.conf
    agent_restart
    eventually 60 tc1 n2 -- node_has n2 '.storage == null'
    customer vm launch small --name web --node n2 --wait
    customer vm suspend web --wait
    node_has n2 'has("cpu_features") | not'
    qemu_install ,-adx,-movbe
    run -1 customer vm resume web --wait
    [[ $output == *"the node lacks the CPU feature movbe"* ]]
    vm_is web suspended
    qemu_install ''
    eventually 60 tc1 n2 -- node_has n2 'any(.cpu_features[]?; . == "movbe")'
    customer vm resume web --wait
    vm_has '.state == "running" and all(.cpu_features[]; . != "adx")'
}

@test "a CPU level has a record too, and gets no more memory than it can address" {
    customer vm stop web --force --wait
    small_guest_seal idle level --cpu x86-64-v2
    run -1 customer vm launch level --name level --memory 1024G
    [[ $output == *"x86-64-v2 can address at most 1009 GiB"* ]]
    customer vm launch level --name level --node n2 --wait
    customer vm suspend level --wait
    customer vm resume level --wait
    [ "$(perimeter_json '.cpu_features | map(select(. == "popcnt" or . == "aes"))[]' vm get level)" = popcnt ]
    customer vm stop level --force --wait
    run -1 customer vm resize level --memory 1010G
    [[ $output == *"at most 1009 GiB"* ]]
}
