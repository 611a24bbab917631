#!/usr/bin/env bats
# A private network of Debian guests with a key share, and a hostile operator. web has systemd-resolved, and a second NIC
# on which the operator's DHCP server pushes routes and search domains. db has a plain resolv.conf.
# The tests build on each other, and run only with TCCP_CHECK_LEVEL=all, because these guests boot for minutes.
# network: its own
# shellcheck disable=SC2016,SC2034,SC2154  # commands are for the guests; variables are shared with the support files

# shellcheck source=tests/system/networks/private.bash
. "$TOP_SRCDIR/tests/system/networks/private.bash"
perimeter_lease=300s
perimeter_vm_memory_mib=2048
perimeter_networks='"lan=br0", "office=br1"'
share_network=
share_before_start=nodes_record_tenants
BOOT_S=600

nodes_record_tenants() {
    echo 'record-tenants = true' | tee -a n?/nodeagent.conf >/dev/null
}

operator_start() {
    printf '%s\n' 'interface br1' 'start 10.9.1.50' 'end 10.9.1.50' "lease_file $perimeter/leases" \
        "pidfile $perimeter/udhcpd.pid" 'option subnet 255.255.255.0' 'option dns 10.9.1.1' 'option domain evil.example' \
        'option search acme.internal db.acme.internal nobody.acme.internal 0.18.198.in-addr.arpa' \
        'option staticroutes 198.18.0.128/25 10.9.1.1' >udhcpd.conf
    process_start dhcp busybox udhcpd -f udhcpd.conf
    process_start dns python3 "$TOP_SRCDIR/tests/system/networks/hostile_dns.py" 10.9.1.1
}

# debian_launch VM KIND OPTION...
debian_launch() {
    local disk

    disk=$(outside "$TOP_SRCDIR/guest/build-cloud-image" --for-tests "$TOP_BUILDDIR/tests/guest/cloud" "$2")
    perimeter_step customer image seal "$disk" --out "$1.image" --vcpu 1 --memory 512M --no-kernel-profile
    perimeter_step customer vm launch "$1.image" --name "$1" --private acme --share --network lan --allow tcp/22,tcp/80 \
        --ssh-key id_ed25519.pub --user-data user-data --node n1 --wait --timeout 10m "${@:3}"
    private_locate "$1"
}

setup_file() {
    [ "$(id -u)" = 0 ] && [ "${TCCP_CHECK_LEVEL:-}" = all ] || return 0
    ip link add br0 up type bridge
    ip link add br1 up type bridge
    ip address add 10.9.0.1/24 dev br0
    ip address add 10.9.1.1/24 dev br1
    share_found 992000
    operator_start
    capture_start br0
    capture_start br1
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.20/24 --gateway 10.9.0.1 --dns 10.9.1.1
    perimeter_step perimeter_ctl network add office
    ssh-keygen -q -t ed25519 -N '' -f id_ed25519
    # The guests serve in_guest, which is much faster than SSH in an emulator.
    cat >user-data <<'END'
#cloud-config
write_files:
- path: /etc/commands.py
  content: |
    import socketserver, subprocess
    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            size = next(int(line[15:]) for line in self.rfile if line.startswith(b"Content-Length:"))
            next(line for line in self.rfile if line == b"\r\n")
            done = subprocess.run(self.rfile.read(size), shell=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n%s %d\n" % (done.stdout, done.returncode))
    socketserver.ThreadingTCPServer(("", 80), Handler).serve_forever()
bootcmd:
- systemd-run --no-block -p Restart=always -p RestartSec=2 -p StartLimitIntervalSec=0 python3 /etc/commands.py
END
    perimeter_step perimeter_ctl quota set carol --dedicated 1
    eventually 60 n1 tc1 -- node_has n1 '.dedication == "available"'
    debian_launch db small --dedicated
    debian_launch web resolved --network office --tokens startup-integrity
    eventually "$BOOT_S" n1 -- in_guest db true
    eventually "$BOOT_S" n1 -- in_guest web 'cloud-init status --wait'
}

teardown_file() {
    share_finish
}

setup() {
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "only with TCCP_CHECK_LEVEL=all"
    share_enter
}

# bats shows this for a test that has failed.
teardown() {
    local vm

    [ -z "${BATS_TEST_COMPLETED:-}${BATS_TEST_SKIPPED:-}" ] || return 0
    process_signal tc1 -CONT
    for vm in web db; do
        in_guest $vm 'ip address; ip route; cat /etc/resolv.conf /run/tccp-network/*; resolvectl
            journalctl -n 30 -u tccp-peers -u tccp-names -u systemd-resolved; tail /var/log/cloud-init-output.log'
    done
}

# resolves VM NAME ADDRESS
resolves() {
    local answer

    answer=$(in_guest "$1" "getent ahostsv4 $2") && [ "${answer%% *}" = "$3" ]
}

# talks FROM TO: TO's SSH server greets FROM, which knows only its name.
talks() {
    [[ $(in_guest "$1" "timeout 20 bash -c 'head -c 4 </dev/tcp/$2.acme.internal/22'") == SSH- ]]
}

# is_in_a_question LABELS: a pattern for a part of a name, as DNS and LLMNR send it. Unlike a search domain from DHCP, a
# question has a type and a class after its name. The name server's own records are in upper case.
is_in_a_question() {
    LC_ALL=C grep -acP "$1"'[^\x00]*\x00\x00.\x00\x01' capture.*
}

no_private_name_was_asked() {
    cat "$run/dns.log"
    capture_lacks web PRIVATE-WORD && is_in_a_question '\x05alias' &&
        ! is_in_a_question '(\x04acme\x08internal|\x03198\x07in-addr)' && ! grep -aiE 'acme|198' "$run/dns.log"
}

# lookups_fail VM NAME...
lookups_fail() {
    in_guest "$1" "for name in ${*:2}; do
        ! getent hosts \$name && ! getent -s dns hosts \$name || exit; done"
}

@test "web pings db by its name" {
    eventually 120 n1 tc1 -- talks web db
    eventually 60 n1 -- talks db web
    run -0 customer vm ssh -F none -i id_ed25519 --timeout "${BOOT_S}s" debian@web -- -o BatchMode=yes \
        -o IdentityAgent=none sudo busybox ping -c 1 db.acme.internal </dev/null
    [[ $output == *"bytes from $(private_address db)"* ]]
    [[ $(in_guest web "getent hosts $(private_address db)") == *' db.acme.internal' ]]
}

@test "the operator's resolver gets other names, but no private one, whatever its DHCP server says" {
    local vm

    # Some images accept search domains from DHCP, and this one does so from now on.
    in_guest web 'printf "[DHCPv4]\nUseDomains=yes\n" |
        install -D -m 644 /dev/stdin /etc/systemd/network/10-netplan-eth1.network.d/domains.conf && networkctl reload'
    eventually 60 -- in_guest web 'grep "^DOMAINS=.*nobody.acme.internal" /run/systemd/netif/links/*'
    for vm in web db; do
        resolves $vm "www.$vm.example" 10.9.1.1
        resolves $vm alias.example 10.9.1.1
        resolves $vm DB.Acme.Internal "$(private_address db)"
        lookups_fail $vm nobody.acme.internal a.db.acme.internal db.acme.internal.evil.example 198.18.0.99
    done
    captured $'\003www\003web\007example'
    no_private_name_was_asked
}

@test "a route from the operator's DHCP server exposes nothing" {
    eventually 60 -- in_guest web 'ip route get 198.18.0.200 | grep "via 10.9.1.1"'
    in_guest web "bash -c 'echo ROUTED-\"WORD\" >/dev/udp/10.9.1.1/9; echo DIVERTED-\"WORD\" >/dev/udp/198.18.0.200/9'"
    eventually 30 -- captured ROUTED-WORD
    capture_lacks web DIVERTED-WORD
}

@test "a member survives netplan apply, restarts of its services and a clock that is set back, and gets tokens" {
    in_guest web 'netplan apply && systemctl restart systemd-networkd systemd-resolved tccp-peers tccp-names'
    eventually 120 n1 -- talks web db
    in_guest web 'tccp-token service | grep -q ^eyJ'
    # web has no session after this, and its handshakes look like replays until db has forgotten the last one.
    in_guest web 'date -s "-1 day" && ip link set tccp0 down && ip link set tccp0 up'
    eventually 300 n1 -- talks web db
}

@test "the script handles 250 members" {
    [ "$(in_guest web "python3 - <<'END'
$(<"$TOP_SRCDIR/tests/system/networks/many_peers.py")
END")" = 'done' ]
}

@test "the preshared key is neither on the disk nor in the log, and only root can read it" {
    in_guest web 'python3 -c "
import base64, pathlib
key = pathlib.Path(\"/run/tccp-volume/tccp-psk\").read_bytes()
assert len(key) == 32
for top in \"/etc\", \"/var/lib/cloud\", \"/var/log\", \"/run/log\", \"/run/cloud-init\", \"/run/tccp-network\":
    for path in filter(pathlib.Path.is_file, pathlib.Path(top).rglob(\"*\")):
        data = b\"\" if path.is_symlink() else path.read_bytes()
        assert key not in data and base64.b64encode(key) not in data, path"'
    run -1 in_guest web 'runuser -u debian cat /run/tccp-volume/tccp-psk'
    [[ $output == *'Permission denied'* ]]
}

@test "no private name is asked without a list, a coordinator or the scripts" {
    local vm

    process_signal tc1 -STOP
    resolves web db.acme.internal "$(private_address db)"
    process_signal tc1 -CONT
    for vm in web db; do
        in_guest $vm 'systemctl stop tccp-peers && rm /run/tccp-network/members'
        lookups_fail $vm db.acme.internal
        in_guest $vm 'systemctl stop tccp-names'
        lookups_fail $vm db.acme.internal
        in_guest $vm 'systemctl start tccp-names tccp-peers'
    done
    eventually 120 n1 -- talks web db
    no_private_name_was_asked
}

# has_booted_again VM BOOT-ID
has_booted_again() {
    local id

    id=$(in_guest "$1" 'cat /proc/sys/kernel/random/boot_id') && [ "$id" != "$2" ]
}

@test "a member joins again after a resume and a reboot, and keeps its name while it is away" {
    local id

    perimeter_step customer vm suspend db --wait --timeout 10m
    eventually 15 n1 -- in_guest web 'journalctl -n 1 -u tccp-peers | grep "peers: 0"'
    resolves web db.acme.internal "$(private_address db)"
    perimeter_step customer vm resume db --wait --timeout 10m
    eventually 120 n1 -- talks web db

    id=$(in_guest db 'cat /proc/sys/kernel/random/boot_id')
    run in_guest db 'systemctl reboot' # The guest may be gone before it has answered.
    eventually "$BOOT_S" n1 -- has_booted_again db "$id"
    eventually 120 n1 -- talks web db
    no_private_name_was_asked
}
