#!/usr/bin/env bats
# What a guest has beside its disk, through all programs: cards, firewall, boot data, power, a second key. The tests of
# this file build on each other: one perimeter, and the VM web, live through all of them.
# network: its own

MARK=marked-in-the-boot-data

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
    perimeter_networks='"lan=br0", "back=br1", "unplugged=br9"'
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    ip link add br0 up type bridge
    ip link add br1 up type bridge
    ip address add 10.9.0.1/24 dev br0
    ip address add fd09::1/64 dev br0 nodad
    ip address add 10.9.1.1/24 dev br1
    cluster_with_launchers 757000
    customer_make
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.20/24 --range6 fd09::10-fd09::20/64
    perimeter_step perimeter_ctl network add back --range 10.9.1.10-10.9.1.20/24
    perimeter_step perimeter_ctl network add unplugged
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

# as_user NAME ARGUMENTS...
as_user() {
    local name=$1 addresses

    shift
    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool "$@" "${addresses[@]}" --perimeter "$(cat id)" --identity "$name.key"
}

user_add() {
    perimeter_step perimeter_ctl user add "$1" --role customer --public-key "$1.key.pub" &&
        perimeter_step as_user "$1" user enroll --wait
}

# web FILTER: of what its customer is shown.
web() {
    customer vm get web -o json | jq -r "$1"
}

web_has() {
    [ "$(web "$1")" = true ]
}

# fetch HOST [PATH]
fetch() {
    curl --silent --fail --noproxy '*' --max-time 2 "http://$1/${2:-}" || return 1
}

answers() {
    fetch 10.9.0.10 | grep -q 'Hello from www'
}

# The guest counts its boots on its disk.
has_booted() {
    [ "$(fetch 10.9.0.10 boots | wc -l)" = "$1" ]
}

# guest_do COMMAND: as root in the guest.
guest_do() {
    fetch 10.9.0.10 "cgi-bin/do?$(xxd -p -c 256 <<<"$1")"
}

child_of() {
    pgrep -P "$(process_pid "$1")" -x "$2"
}

web_node() {
    perimeter_json .node vm get web
}

# refused TEXT OPTIONS...: of a launch, as wrong usage and with nothing left behind.
refused() {
    local text=$1

    shift
    run -64 customer vm launch image --name wrong "$@"
    [[ $output == *"$text"* ]] || { echo "$output"; return 1; }
    [ ! -e image/wrong.launch ]
}

@test "wrong options of a launch are refused, each with its reason" {
    ssh-keygen -q -t ed25519 -N '' -f id_ed25519
    head -c 20000 /dev/urandom >large
    refused "it is a private key" --ssh-key id_ed25519
    refused "no whole public key" --ssh-key id
    refused "more than 16384" --user-data large
    refused "--hostname takes letters" --hostname 'a: b'
    refused "--allow needs --network" --allow tcp/80
    refused "80: a rule is" --network lan --allow 80
    refused "repeat it for each NIC" --network lan,back
    refused "at most 8 NICs" --network=lan{,,,,,,,,}
    refused "your own key" --second-key carol.key.pub
    run -4 customer vm launch image --name wrong --network nowhere
    [[ $output == *"network list"* ]]
    [ ! -e image/wrong.launch ]
    [ "$(customer vm list -o json | jq length)" = 0 ]
}

@test "a VM whose bridge is not there does not start, and says why" {
    run -1 customer vm launch image --name unplugged --network unplugged --wait
    [[ $output == *"card"*"unplugged"* ]]
    qemu_count n1 0
    qemu_count n2 0
    run -1 customer vm ssh unplugged
    [[ $output == *"unplugged is lost"* ]]
    customer vm delete unplugged --yes
}

@test "a VM takes its name, addresses and script from its boot data, and answers on each card" {
    cat >user-data <<END
#!/bin/sh
# $MARK tccp.quiet
mkdir /run/www/cgi-bin
printf '#!/bin/sh\necho; echo \$QUERY_STRING | xxd -r -p | sh\n' >/run/www/cgi-bin/do
chmod +x /run/www/cgi-bin/do
echo booted >>/data/boots
sync
cp /data/boots /cidata/meta-data /run/www/
END
    # Of the other kind, and not yet a user.
    openssl genpkey -algorithm ed25519 -out second.key
    openssl pkey -in second.key -pubout -out second.key.pub
    customer vm launch image --name web --hostname www --network lan --network back --allow tcp/80 --node n1 \
        --ssh-key id_ed25519.pub --user-data user-data --second-key second.key.pub --may-migrate --no-restart --wait
    [ "$(web '.addresses | join(" ")')" = "10.9.0.10 fd09::10 10.9.1.10" ]
    eventually 90 n1 -- has_booted 1
    answers
    eventually 20 n1 -- fetch '[fd09::10]'
    eventually 20 n1 -- fetch 10.9.1.10
    fetch 10.9.0.10 meta-data | grep -qF "$(cat id_ed25519.pub)"
    customer vm list | grep -q '^web .*running .*10.9.0.10'
}

@test "its boot data is in no file, log or argument list" {
    local pid

    run -1 grep -rlaF -e $MARK -e "$(cut -d' ' -f2 id_ed25519.pub)" -e "OPENSSH PRIVATE KEY" tc? n? run shared image
    for pid in $(perimeter_pids); do
        refute grep -qaF $MARK "/proc/$pid/cmdline" "/proc/$pid/environ"
    done
}

@test "only its owners say who reaches it, and that holds at once" {
    run -5 perimeter_ctl vm allow web all
    run -64 customer vm allow web tcp/80@nowhere
    run -0 customer vm allow web tcp/80@10.9.1.0/24 --wait
    [[ $output == *"does not include ssh"* ]]
    refute answers
    eventually 20 n1 -- fetch 10.9.1.10
    customer vm allow web tcp/22 TCP/80 --wait
    [ "$(web .allow)" = tcp/22,tcp/80 ]
    eventually 20 n1 -- answers
}

@test "ssh is told one host key before all that the user says, and gives up on a guest without sshd" {
    local key

    key=$(guest_do 'cat /cidata/vendor-data' | sed -n 's/.*ed25519_public: "\(.*\)"/\1/p')
    run -0 env -C "$perimeter" TCCP_ADDR="$(perimeter_addresses | grep : | paste -sd,)" TCCP_PERIMETER="$(cat id)" \
        TCCP_IDENTITY=carol.key "$programs/cli/tccpctl" vm ssh -F none -6G me@web -p2222 -- -o StrictHostKeyChecking=no
    grep -qx "knownhostscommand .* $key" <<<"$output"
    [ "$(grep -cxE 'stricthostkeychecking true|user me|hostname fd09::10|port 2222' <<<"$output")" = 4 ]
    run -6 customer vm ssh web -F none --timeout 5s
    [[ $output == *"no sshd of web answered at 10.9.0.10"* ]]
}

@test "another customer and the operator get nothing of it; the second key does all that the first can" {
    perimeter_step perimeter_tool user new mallory --no-passphrase --out mallory.key
    user_add mallory
    run -4 as_user mallory vm ssh "$(vm_id web)"
    run -4 as_user mallory vm reboot "$(vm_id web)"
    run -5 perimeter_ctl vm ssh web
    user_add second
    as_user second vm proof get web --owner carol --wait
    as_user second vm allow web --owner carol tcp/80 --wait
    as_user second vm reboot web --owner carol --wait
    eventually 90 n1 -- has_booted 2
    as_user second vm log web --owner carol | grep -q 'guest: shutting down'
}

@test "it keeps card and firewall while agent, port helper and leader are frozen and killed" {
    local leading name pid

    for name in tccp-port nodeagent; do
        pid=$(child_of n1 $name)
        kill -STOP "$pid"
        customer vm allow web tcp/80@10.9.1.1
        web_has .allow_pending
        eventually 20 n1 -- answers
        kill -KILL "$pid"
        eventually 60 n1 -- web_has '.allow_pending | not'
        refute answers
        customer vm allow web tcp/80 --wait
        eventually 20 n1 -- answers
    done
    leading=$(leader)
    process_signal "$leading" -KILL
    eventually 20 n1 -- answers
    customer vm allow web tcp/80,icmp --wait
    process_end "$leading"
    perimeter_start "$leading"
    eventually 30 tc1 tc2 tc3 -- cluster_is_whole
    has_booted 2
}

@test "a card that is taken off its bridge is told of, and put back" {
    ip link delete br1
    eventually 60 n1 -- web_has '.network_problem != null'
    customer vm list | grep -q back
    ip link add br1 up type bridge
    ip address add 10.9.1.1/24 dev br1
    eventually 60 n1 -- web_has '.network_problem == null'
    eventually 60 n1 -- fetch 10.9.1.10
}

@test "it migrates with its firewall, and reboots there from inside" {
    customer vm allow web tcp/80@10.9.0.1 --wait
    eventually 30 n1 -- web_has '.state == "running"'
    customer vm migrate web --wait
    eventually 30 n2 -- answers
    refute fetch 10.9.1.10
    guest_do 'reboot -f' || true # The guest is gone before it answers.
    eventually 90 n2 -- has_booted 3
    [ "$(web_node)" = n2 ]
}

@test "a panic is told to its owner with its cause, also by the next agent; the operator reads no line" {
    guest_do 'echo 0 >/proc/sys/kernel/panic; echo c >/proc/sysrq-trigger' || true # The guest is gone before it answers.
    eventually 60 n2 -- web_has '.panicked_at != null'
    kill -KILL "$(child_of n2 nodeagent)"
    customer vm allow web tcp/80 --wait
    eventually 60 n2 -- web_has '.panicked_at != null'
    customer vm get web | grep -q '| .*Kernel panic'
    [ "$(perimeter_json '.last_lines | length' vm get web)" = 0 ]
}

@test "a guest that does not follow its button is reset when the grace is over" {
    customer vm reboot web --grace 1s --wait
    eventually 90 n2 -- has_booted 4
    web_has '.rebooted_at != null and .panicked_at <= .rebooted_at'
    refute grep -q panicked <<<"$(customer vm list)"
}

@test "a stop presses the button, also through an agent that is new" {
    local agent

    agent=$(child_of n2 nodeagent)
    kill -STOP "$agent"
    as_user second vm stop web --owner carol --grace 10m
    kill -KILL "$agent"
    eventually 90 n2 -- vm_is web stopped
    [ "$(web .detail)" = "stopped as asked" ]
    web '.last_lines[]' | grep -q 'guest: shutting down'
}

@test "it starts again with its address, its disk and a new size; when its QEMU is killed, its last lines are quoted" {
    run -64 customer vm resize web
    run -64 customer vm resize web --memory 1K
    customer vm resize web --memory 256M --vcpu 2
    customer vm start web --wait
    eventually 90 n1 n2 -- has_booted 5
    [ "$(guest_do 'grep MemTotal /proc/meminfo' | tr -dc 0-9)" -gt $((160 * 1024)) ]
    [ "$(guest_do 'grep -c ^processor /proc/cpuinfo' | tr -dc 0-9)" = 2 ]
    run -1 customer vm resize web --vcpu 2
    [[ $output == *"stop it first"* ]]
    guest_do "echo $MARK >/dev/console"
    eventually 20 n1 n2 -- log_has $MARK
    kill -KILL "$(perimeter_qemus "$(web_node)")"
    eventually 30 n1 n2 -- vm_is web lost
    customer vm get web | grep -q "| $MARK"
    run -1 grep -rlaF $MARK tc? n? run shared image
}

log_has() {
    customer vm log web | grep -q "$1"
}

@test "the second key deletes it when the first user is no more" {
    local id

    id=$(vm_id web)
    perimeter_ctl user remove carol --yes
    as_user second vm delete "$id" --yes
    perimeter_ctl network remove back --yes
}
