#!/usr/bin/env bats
# tccpctl manages a member and a node through their tccp-host. The tests build on each other, because they follow the
# hosts from blank drives to a running perimeter.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/support/hosted.sh
    . "$TOP_SRCDIR/tests/support/hosted.sh"
}

setup_file() {
    load_support
    perimeter_begin
    perimeter_make 1 1
    hosted_uki member 1
    hosted_uki node 1
    hosted_make tc1 "$perimeter/member-1.efi"
    hosted_make n1 "$perimeter/node-1.efi"
    perimeter_step perimeter_tool ete new-key "$perimeter/bob.key" --no-passphrase
    touch "$perimeter/tc1/hold"
    hosted_start tc1
    hosted_start n1
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return
    other_perimeter=tccp1-$(printf 'a%.0s' {1..52})
}

# Replaces the function of perimeter.sh, so that its bootstrap goes through the relay.
use_relay() {
    perimeter_local() {
        perimeter_tool "${@:2}" --addr "relay:$1" --identity "$perimeter/operator.key"
    }
}

# configure NAME SED-SCRIPT [OPTIONS...]
configure() {
    sed "$2" "$1/host.conf" >"$1/next.conf"
    perimeter_ctl host configure "$1" "$1/next.conf" "${@:3}"
}

# Both `host status` and the console give this code.
diagnosed() {
    eventually 20 "$1" -- hosted_is "$1" ".code == \"$2\" and (.text | contains(\"$3\"))"
    eventually 10 "$1" -- perimeter_logged "$1" "diagnosis code=$2 .*$3"
}

@test "other tools can read the drive image" {
    [ "$(sfdisk -J n1/drive | jq -c '[.partitiontable.partitions[] | .start, .size]')" = '[2048,262144,264192,262144]' ]
    [ "$(stat -c %a n1/drive)" = 600 ]
    TCCP_HOSTS=other perimeter_tool host image node-1.efi --config n1/host.conf --out 4k --sector-size 4096 --size 2G
    [ "$(fdisk -b 4096 -l 4k | grep -c '128M EFI System')" = 2 ]
    mcopy -i 4k@@1M ::/EFI/BOOT/BOOTX64.EFI - | cmp - node-1.efi
}

@test "host image refuses an existing drive, a foreign image and a foreign bundle" {
    hosted_fails 1 'exists' perimeter_tool host image node-1.efi --config n1/host.conf --out n1/drive
    hosted_fails 1 'not the image of a closed host' perimeter_tool host image bundle --config n1/host.conf --out new
    hosted_uki member 2 "$other_perimeter"
    sed '$a bundle = "../bundle"' tc1/host.conf >tc1/next.conf
    hosted_fails 1 'next.conf:4: bundle:' perimeter_tool host image member-2.efi --config tc1/next.conf --out new
    [ ! -e new ]
}

@test "host image warns of a coordinator whose name the host cannot resolve" {
    head -n 3 n1/host.conf >n1/typo.conf
    printf '%s\n' 'hosts = {"tc1=192.0.2.1"}' 'coordinators = {"tc1:7440", "tcl:7440", "192.0.2.3:7440"}' >>n1/typo.conf
    TCCP_HOSTS=typo-hosts perimeter_tool host image node-1.efi --config n1/typo.conf --out typo 2>typo.log
    [ "$(grep -o 'resolve the coordinator [^;]*' typo.log)" = 'resolve the coordinator tcl' ]
}

@test "a node that reaches no coordinator says so, and still gives its identity, evidence and log" {
    diagnosed n1 wrong-network 'no coordinator can be reached'
    diagnosed n1 wrong-network 'expected until the cluster is founded'
    hosted_fails 2 'no coordinator' perimeter_ctl host status n1 --check
    perimeter_ctl host identity n1 | diff - <(sed s/NAME/n1/ n1/identity)
    perimeter_ctl host evidence n1 evidence
    diff -r evidence n1/run/evidence/saved
    printf 'ip: \033[2J\n' >>n1/log
    perimeter_ctl host log n1 | grep -xF 'ip: ?[2J'
}

# The node keeps logging, so this fails until rsyslog has caught up.
syslog_is_complete() {
    perimeter_ctl host log n1 | cmp - <(cut -d ' ' -f 5- syslog.txt)
}

@test "a syslog server gets exactly what host log shows, and one that is down is reported" {
    local port unused_port

    port=$(free_ports 1)
    unused_port=$(free_ports 1)
    hosted_fails 1 'is not HOST:PORT' configure n1 '$a syslog-server = "127.0.0.1"'
    # This backlog takes several bursts.
    seq -f 'chronyd: line %g with %%s' 200 >>n1/log
    echo 'tcd: 2027-01-01T00:00:00.000Z error example' >>n1/log
    configure n1 "\$a syslog-server = \"127.0.0.1:$unused_port\"" -o json | jq -e '.after_reboot == []'
    eventually 10 n1 -- perimeter_logged n1 'syslog-failed .*connection refused'

    cat >rsyslog.conf <<END
module(load="imudp")
input(type="imudp" address="127.0.0.1" port="$port")
template(name="fields" type="string" string="%protocol-version% %pri-text% %hostname% %app-name% %msg%\n")
if \$inputname == "imudp" then action(type="omfile" file="$PWD/syslog.txt" template="fields")
END
    process_start rsyslog /usr/sbin/rsyslogd -n -iNONE -f "$PWD/rsyslog.conf"
    eventually 10 rsyslog -- grep -q "0100007F:$(printf %04X "$port") 00000000" /proc/net/udp
    # A new server gets the log from its start.
    configure n1 "\$a syslog-server = \"127.0.0.1:$port\""
    eventually 20 n1 rsyslog -- syslog_is_complete
    grep -x '1 daemon.err n1 tcd tcd: .* error example' syslog.txt
    grep -xF '1 daemon.notice n1 ip ip: ?[2J' syslog.txt
    configure n1 ''
    process_end rsyslog
}

@test "support includes the logs of closed hosts, without URLs" {
    echo 'tcd: see https://user:secret@store.example/' >>n1/log
    perimeter_tool support all.tar.gz --identity operator.key --addr unix:absent --timeout 1s
    tar -xzf all.tar.gz
    grep -x 'tcd: see https://\[removed\]' tccp-support/hosts/n1/log.txt
    jq -e '.name == "tc1"' tccp-support/hosts/tc1/status.json
    hosted_fails 4 n9 perimeter_tool support none.tar.gz n9
}

@test "each side refuses a key that it does not know" {
    hosted_fails 5 'does not accept your key' perimeter_tool host reboot n1 --identity bob.key --yes --wait
    hosted_fails 5 'does not accept your key' perimeter_tool cluster status --addr relay:tc1 --identity bob.key --wait
    TCCP_HOSTS=other perimeter_tool host trust n1 "$(cat n1/listen)"
    TCCP_HOSTS=other hosted_fails 3 'does not have the pinned key' configure n1 '' --wait
    TCCP_HOSTS=other perimeter_tool host trust n1 "$(cat n1/listen)" "$(sed -n 's/.* listening .*key=//p' "$run/n1.log")"
    TCCP_HOSTS=other perimeter_ctl host status n1
}

@test "a cluster is founded through the relay" {
    use_relay
    hosted_fails 2 'tcd does not run' perimeter_local tc1 cluster status
    hosted_fails 2 'only a member' perimeter_local n1 cluster status
    rm tc1/hold
    diagnosed tc1 not-joined 'cluster bootstrap --addr relay:tc1'
    run -0 perimeter_local tc1 cluster bootstrap --out first-request --wait
    [[ $output == *"--image MEMBER.efi"*"bootstrap --addr relay:tc1 --endorsement"* ]]
    perimeter_bootstrap
    perimeter_enroll
    perimeter_ctl host status tc1 --check --wait
    perimeter_local tc1 cluster request --out renewal
}

@test "configure refuses the slips that would lock the operator out" {
    hosted_fails 1 "another host's name" configure n1 's/"n1"/"n2"/'
    hosted_fails 1 'lacks your own key' configure n1 's/operator.key/bob.key/'
    hosted_fails 1 'no NIC eth3' configure n1 '$a nic = "eth3.7"'
    hosted_fails 1 'next.conf:4: gateway:' configure n1 '$a gateway = "192.0.3.1"'
    hosted_fails 1 "bridge's port" configure n1 '$a bridges = {"br0=eth0"}'
    hosted_fails 1 'development' configure n1 '$a development = true'
    [ "$(configure n1 '' -o json | jq -c .changed)" = '[]' ]
}

@test "operators and logins change at once, and other keys ask for a reboot" {
    mkdir tc1/logins
    printf 'user:se"cret\r\n' >tc1/logins/nodes
    configure tc1 's|pub"|&, "../bob.key.pub"|; $a image-store-logins = "logins"' -o json | jq -e '.reboot_needed | not'
    [ "$(cat tc1/run/etc/store-logins/nodes)" = 'user:se"cret' ]
    configure tc1 '' --dry-run
    perimeter_tool host status tc1 --identity bob.key
    configure tc1 '$a verifier-threads = 3' -o json | jq -e '.after_reboot == ["verifier-threads"]'
    hosted_is tc1 .reboot_needed
    hosted_fails 5 'does not accept' perimeter_tool host status tc1 --identity bob.key
}

@test "chrony's limits keep a fast and a slow host within the 5% that fencing allows" {
    configure n1 '$a time-servers = {"192.0.2.1"}'
    awk '$1 == "maxdrift" || $1 == "maxslewrate" { limits++; ppm += $2 }
        END { exit !(limits == 2 && (1e6 + ppm) / (1e6 - ppm) < 1.05) }' n1/run/etc/chrony.conf
}

@test "ip accepts the rendered network, and the guests' bridge gets no address" {
    configure n1 '$a nic = "br0"\nbridges = {"br0=eth0", "br-dmz"}\ngateway = "192.0.2.1"\nmtu = 1400'
    run unshare -n sh -c 'ip link add eth0 type veth peer far && ip link set far up && ip -batch n1/run/etc/network &&
        ip route && ip -d link show br-dmz'
    echo "$output"
    [[ $output == *'default via 192.0.2.1 dev br0'*'addrgenmode none'* ]]
}

@test "ip accepts gateways outside the prefix, routes, and an MTU for each interface" {
    configure n1 's|192.0.2.5/24|192.0.2.5/32", "eth0=2001:db8::5/64|
        $a gateway = "198.51.100.1"\ngateway6 = "2001:db9::1%eth0"\nroutes = {"10.0.0.0/8=203.0.113.1%eth0"}
        $a bridges = {"br-dmz"}\nmtus = {"eth0=9000"}'
    run unshare -n sh -c 'ip link add eth0 type veth peer far && ip link set far up && ip -batch n1/run/etc/network &&
        ip route && ip -6 route && ip link show eth0 && ip link show br-dmz'
    echo "$output"
    [[ $output == *'default via 198.51.100.1 dev eth0'*'10.0.0.0/8 via 203.0.113.1'*'default via 2001:db9::1'* ]]
    [[ $output == *'eth0@far'*'mtu 9000'*'br-dmz'*'mtu 1500'* ]]
}

@test "the console lists the NICs, and configure refuses a MAC or a drive that the machine lacks" {
    perimeter_logged n1 'nic text="eth0 52:54:00:00:00:01 up"'
    hosted_fails 1 'no NIC with the MAC of nic0' configure n1 '$a nics = {"nic0=52:54:00:00:00:02"}\nnic = "nic0"'
    configure n1 '$a nics = {"nic0=52-54-00-00-00-01"}\nnic = "nic0"' --dry-run
    hosted_fails 1 'the drive S1 is not in this machine' configure n1 '$a mirror = {"S1", "S2"}'
}

@test "a network through which nobody connects is given up, and the other changes stay" {
    configure n1 's/192.0.2.5/192.0.2.6/; $a name-servers = {"192.0.2.53"}'
    echo 1s >n1/network-trial
    perimeter_ctl host reboot n1 --yes --no-wait
    eventually 20 n1 -- perimeter_logged n1 network-restored
    eventually 20 n1 -- hosted_is n1 '.addresses == ["192.0.2.5/24"]'
    refute grep br0 n1/run/etc/network
    grep 192.0.2.53 n1/run/etc/resolv.conf
}

@test "the client follows a host to its new address, which makes the host keep it" {
    echo 10m >n1/network-trial
    echo "127.0.0.1:$(free_ports 1)" >n1/listen
    configure n1 's/192.0.2.5/192.0.2.6/' --reach "$(cat n1/listen)"
    perimeter_ctl host reboot n1 --yes
    perimeter_logged n1 network-kept
    perimeter_ctl host status n1 --check --wait
}

@test "a lost link is named" {
    echo 0 >tc1/sys/class/net/eth0/carrier
    hosted_is tc1 '.code == "wrong-network" and (.text | startswith("eth0 (52:54:00:00:00:01) has no link"))'
    echo 1 >tc1/sys/class/net/eth0/carrier
}

@test "a full volume is named" {
    mkdir -p small n1/var/lib
    process_start small unshare -m sh -c 'mount -t tmpfs -o size=1m none small && fallocate -l 1m small/x && exec sleep 600'
    ln -s "/proc/$(process_pid small)/root$perimeter/small" n1/var/lib/tccp
    eventually 10 small -- hosted_is n1 '.code == "disk-full" and .volume_free == 0'
    process_end small
}

@test "a refused boot and another perimeter are told apart" {
    process_end n1
    perimeter_extend n1 7
    hosted_start n1
    diagnosed n1 boot-refused 'PCR 7'
    sed -i "s/^perimeter = .*/perimeter = \"$other_perimeter\"/; s|/state\"|/other\"|" n1/nodeagent.conf
    perimeter_ctl host reboot n1 --yes
    diagnosed n1 wrong-perimeter 'another perimeter'
}

@test "a host whose clock is years off can be reached, and names its clock" {
    process_end n1
    perimeter_configure_node n1
    echo -100000000 >clock
    LD_PRELOAD=$programs/tests/support/tools/wall_clock.so TEST_WALL_CLOCK=$perimeter/clock hosted_start n1
    diagnosed n1 wrong-clock "clock"
}

@test "wipe and poweroff say what is lost, and need a confirmation" {
    hosted_fails 64 'lost for good' perimeter_ctl host wipe n1 </dev/null
    hosted_fails 64 'has no majority without tc1' perimeter_ctl host reboot tc1 </dev/null
    [ ! -e n1/wiped ]
    perimeter_ctl host wipe n1 --yes
    [ -e n1/wiped ]
    perimeter_ctl host poweroff n1 --yes
    hosted_fails 2 'cannot be reached' perimeter_ctl host status n1
}
