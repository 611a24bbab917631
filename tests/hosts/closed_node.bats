#!/usr/bin/env bats
# `./quickstart host` installs one closed member and one closed node by the guide. Booting them takes most of the time,
# so the other tests use these hosts while the demo pauses. An update adds one program to their images,
# tests/hosts/intruder/, which makes root's attempts. It also pins an NTS server.
# The tests of this file build on each other: they share one run of the demo.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"
# shellcheck source=tests/hosts/demo.bash
. "$TOP_SRCDIR/tests/hosts/demo.bash"

setup_file() {
    # With the tests' kernel options, a nested guest boots in less than half the time.
    export TCCP_DEV TCCP_BUILD=$programs TCCP_ACCELERATOR=kvm closed_cmdline=cmdline closed_node_memory=768M
    TCCP_DEV=$(mktemp -d /tmp/tccp-quick-XXXXXX)
    export demo_files=$TCCP_DEV
    perimeter=$TCCP_DEV/host run=$TCCP_DEV/host/run
    echo "$perimeter" >"$perimeter_place"
    [ "$(id -u)" = 0 ] || return 0
    outside "$TOP_SRCDIR/guest/build-guest" "$programs/guest/demo"
    # The demo has to fall back to emulation, which also gives these tests the same hosts on every machine.
    [ ! -e /dev/kvm ] || mount --bind /dev/null /dev/kvm
    mkfifo "$TCCP_DEV/keyboard"
    # shellcheck disable=SC2016  # for that shell
    run=$TCCP_DEV process_start demo sh -c '"$0" host --pause <>"$TCCP_DEV/keyboard"; echo "exit status $?"' \
        "$TOP_SRCDIR/quickstart"
    demo_await 'Press Enter'
}

teardown_file() {
    run=$TCCP_DEV processes_end
    "$TOP_SRCDIR/quickstart" stop
    perimeter_finish
    [ -n "${TCCP_KEEP:-}" ] || rm -rf "$TCCP_DEV"
}

# demo_await TEXT: waits for a line that begins with the text, and fails if the demo ends without it.
demo_await() {
    wait_until $((2 * closed_patience_s)) grep -qE "^($1|exit status)" "$TCCP_DEV/demo.log"
    tail -n 20 "$TCCP_DEV/demo.log"
    grep "^$1" "$TCCP_DEV/demo.log"
}

is_quarantined() {
    [ "$(tccpctl node get "$1" -o json | jq -r .state)" = quarantined ]
}

# nts_certify NAME: makes NAME-ca.pem, and has it certify a time server.
nts_certify() {
    local request=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)

    "${request[@]}" -subj /CN=ca -keyout "$1-ca.key" -out "$1-ca.pem"
    "${request[@]}" -subj /CN=time -CA "$1-ca.pem" -CAkey "$1-ca.key" -keyout "$1.key" -out "$1.pem" \
        -addext basicConstraints=CA:false -addext subjectAltName=DNS:time.test
}

# nts_serve NAME: this server also answers plain NTP, at the address in the hosts' time-servers. With -x, it leaves this
# machine's clock alone.
nts_serve() {
    local libraries=$PWD/v1/member.root/usr/lib/x86_64-linux-gnu

    process_end nts
    rm -f nts.pid
    process_start nts "$libraries/ld-linux-x86-64.so.2" --library-path "$libraries" v1/member.root/usr/sbin/chronyd \
        -x -d -4 -u root 'local stratum 1' "allow $closed_subnet" "bindaddress $closed_subnet.1" 'cmdport 0' \
        'bindcmdaddress /' "pidfile $PWD/nts.pid" 'ntsprocesses 0' \
        "ntsservercert $PWD/$1.pem" "ntsserverkey $PWD/$1.key"
    wait_until 60 bash -c ": </dev/tcp/$closed_subnet.1/4460"
}

# waited_for_time NAME PROGRAM: in the last boot, the program wrote its first line after the clock was set.
waited_for_time() {
    [[ $(tccpctl host log "$1" --wait | grep -E "^$2: | clock-synchronized " | sed -n 1p) == *clock-synchronized* ]]
}

# tls_retry HOST PORT: prints the answer to a ClientHello without key shares, in hexadecimal. Such an answer names the
# group that the server wants. The client offers X25519 (001d) before X25519MLKEM768 (11ec).
tls_retry() {
    local extensions=002b0003020304000a00060004001d11ec000d000400020403003300020000 hello header server

    extensions+=0010000f000d0c$(printf tccp-admin/1 | xxd -p)
    hello=$(printf '0303%064d00000213020100%04x%s' 0 $((${#extensions} / 2)) "$extensions")
    exec {server}<>"/dev/tcp/$1/$2"
    printf '160301%04x01%06x%s' $((${#hello} / 2 + 4)) $((${#hello} / 2)) "$hello" | xxd -r -p >&"$server"
    header=$(timeout "$closed_patience_s" dd bs=1 count=5 status=none <&"$server" | xxd -p)
    timeout "$closed_patience_s" dd bs=1 count=$((16#${header:6})) status=none <&"$server" | xxd -p -c 256
    exec {server}>&-
}

@test "root reads a secret on an ordinary node, and the same VM gets the host profile on a closed one" {
    grep -E 'the password is [0-9a-f]{12}' "$TCCP_DEV/demo.log"
    closed_proof_says_yes web
}

@test "the hosts are emulated if KVM does not work" {
    grep '^KVM does not boot a closed host here' "$TCCP_DEV/demo.log"
}

@test "the commands that the paused demo prints work from outside its network" {
    run -0 demo_type 'The demo has paused'
    [[ $output == *n1*'the password is '* ]]
    vm_stop web
}

@test "closed hosts go from blank drives to a working perimeter" {
    [ "$(closed_status n1 .volume_mounted)" = true ]
    [ "$(tccpctl status -o json | jq .development)" = false ]
    refute grep -a 'service-ended.*signal=' "$run/tc1.log"
}

@test "a closed member prefers the post-quantum key exchange" {
    [[ $(tls_retry tc1 7440) == *0033000211ec* ]]
}

@test "after a real boot, the node's record shows only its one customer, who gets a dedicated VM there" {
    [ "$(tccpctl node list -o json | jq -r '.[] | select(.name == "n1") | .dedication')" = needs-reboot ]
    tccpctl quota set carol --dedicated 1
    closed_launch alone --dedicated
    carol vm proof get alone -o json | jq -e .dedicated
    vm_stop alone
}

@test "right after a deletion, the list of images says which one a rescue needs" {
    carol vm delete alone --yes
    carol image list -o json | jq -e 'any(.[]; .needed_to_rescue | index("alone"))'
}

@test "a VM with a NIC and a vTPM runs there, and its proof says that it has the host profile" {
    # TPM2_ReadClock tells how often the TPM was started. Its manufacture was the first time. A resume does not count.
    cat >user-data <<'END'
#!/bin/sh
# tccp.quiet
exec 3<>/dev/tpmrm0
for line in $(seq 1000); do
    echo 80010000000a00000181 | xxd -r -p >&3
    echo "tpm: starts $(dd bs=64 count=1 <&3 2>/dev/null | xxd -p -c 64 | cut -c 53-60), line $line"
    sleep 5 # The nested guest must leave its host some time.
done
END
    closed_launch vault --network lan --vtpm --user-data user-data
    closed_eventually closed_guest_shows vault 'tpm: starts 00000002'
    closed_proof_says_yes vault
    closed_eventually carol vm screenshot vault screen.png
    carol vm stats vault -o json --timeout "${closed_patience_s}s" | jq -e '.total | all(. != null) and .cpu_ms > 0'
}

@test "the VM is suspended, and its node stays trusted" {
    carol vm suspend vault --wait --timeout "${closed_patience_s}s"
    [ "$(tccpctl node get n1 -o json | jq -r .state)" = live ]
}

@test "the operator finds neither the guest's words in the log nor a file system on the drive" {
    run -0 tccpctl host log n1
    [[ $output == *volume-mounted* ]]
    [[ $output != *'guest: '* ]]
    dd if=n1.img of=volume bs=1M skip=384 count=32 status=none
    refute cmp -s -n 4096 volume /dev/zero
    refute grep -qaF lost+found volume
}

@test "the node finds a syslog server by its name, and sends it that log" {
    cat >rsyslog.conf <<END
module(load="imudp")
input(type="imudp" address="$closed_subnet.1" port="5514")
template(name="fields" type="string" string="%hostname% %msg%\n")
action(type="omfile" file="$PWD/syslog.txt" template="fields")
END
    process_start rsyslog /usr/sbin/rsyslogd -n -iNONE -f "$PWD/rsyslog.conf"
    wait_until 60 grep -q ':158A 00000000' /proc/net/udp
    sed "s/^hosts = {/&\"logs.test=$closed_subnet.1\",/; \$a syslog-server = \"logs.test:5514\"" n1.conf >logs.conf
    tccpctl host configure n1 logs.conf
    wait_until "$closed_patience_s" grep -qsxF "n1 $(tccpctl host log n1 | grep volume-mounted | tail -n 1)" syslog.txt
    tccpctl host configure n1 n1.conf
    process_end rsyslog
}

@test "the key holders see the NTS server and the CA that the next images pin" {
    nts_certify pinned
    openssl x509 -in pinned-ca.pem -outform DER -out pinned-ca.der
    for name in tc1 n1; do
        sed -i "s/^hosts = {/&\"time.test=$closed_subnet.1\",/" $name.conf
        tccpctl host configure $name $name.conf
    done
    printf '%s\n' "--add=/usr/sbin/tccp-init=$programs/tests/hosts/intruder/intruder" \
        "--add=/usr/sbin/real-init=$programs/appliance/init/tccp-init" \
        --nts-server=time.test --nts-ca=pinned-ca.der >../build-options
    closed_guide Update
    grep -x '  NTS servers time.test' "$run/guide.log"
    grep -x "  NTS CA SHA-256 $(sha256sum <pinned-ca.der | cut -c 1-64)" "$run/guide.log"
}

@test "a node returns to its old image if the new one does not reach its NTS server" {
    only_with_all
    run -1 tccpctl host update n1 --image v2/node.efi
    [[ $output == *'the new image has failed on n1: the host waits for the time'* ]]
    closed_works n1
    [ "$(closed_status n1 .version)" = 1 ]
}

@test "host update replaces both images, and the VM resumes with its memory, its disk and its vTPM" {
    nts_serve pinned
    closed_guide 'Roll it out'
    for name in tc1 n1; do
        [ "$(closed_status $name '"\(.version) \(.slot) \(.trial_left)"')" = '2 1 null' ]
    done
    waited_for_time tc1 tcd
    closed_guide 'Withdraw the old images'
    closed_eventually carol vm resume vault --wait --timeout "${closed_patience_s}s"
    next=$(carol vm log vault | whole_lines |
        awk '/tpm: starts/ { last = $NF + 0 } END { print last ? last + 1 : "[0-9]" }')
    closed_eventually closed_guest_shows vault "tpm: starts 00000002, line $next"
}

@test "the vTPM also keeps its state through a stop and a start" {
    only_with_all
    vm_stop vault
    vm_start vault
    closed_eventually closed_guest_shows vault 'tpm: starts 00000003'
}

@test "the intruder works beside a member with its seed, and beside a VM with all its helpers" {
    # A scan starts tccp-monitor. On a busy machine, the first scans can time out.
    closed_eventually carol vm attest vault --property runtime-integrity --wait --timeout 5m
    timeout 600 cat </dev/tcp/n1/7999 >n1.attempts
    timeout 600 cat </dev/tcp/tc1/7999 >tc1.attempts
    for actor in root tccp-host chronyd ip qemu-system-x86 tccp-disk tccp-monitor tccp-port tccp-tpm swtpm; do
        grep -x "actor $actor finished" n1.attempts
    done
    grep -x 'actor root finished' tc1.attempts
    refute grep CRASHED n1.attempts tc1.attempts
}

@test "root with all capabilities would get through, so the attempts are real" {
    for victim in qemu-system-x86 nodeagent tccp-disk tccp-monitor; do
        grep -x "unconfined $victim fd THROUGH" n1.attempts
        grep -x "unconfined $victim map_files THROUGH" n1.attempts
    done
    grep -x 'unconfined tcd maps THROUGH' tc1.attempts
    grep -x 'unconfined read /dev/tpmrm0 THROUGH' tc1.attempts
    grep -x 'unconfined read /dev/volume THROUGH' tc1.attempts
}

@test "only init and the launcher are root, and every process has a system call filter" {
    [ "$(awk '$3 == "uid=0" { print $2 }' n1.attempts | sort | xargs)" = 'real-init tccp-launcher' ]
    [ "$(awk '$3 == "uid=0" { print $2 }' tc1.attempts)" = real-init ]
    refute grep '^process .* filters=0' n1.attempts tc1.attempts
    # init gives its services two deny lists. The third filter is the allow list.
    grep '^process tccp-host .* filters=2$' tc1.attempts
    grep '^process tcd .* filters=3$' tc1.attempts
    for name in nodeagent tcd tccp-host qemu-system-x86 tccp-disk tccp-monitor; do
        grep "^process $name .* capabilities=0 " n1.attempts tc1.attempts
    done
}

@test "the node has no nested virtualization" {
    grep -x 'setting .*/nested 0' n1.attempts
}

@test "the guest's memory is in huge pages" {
    [ "$(awk '$1 == "ShmemHugePages:" { print $2 }' n1.attempts)" -ge $((32 * 1024)) ]
}

@test "no attempt reaches another program, the TPM, the volume or the kernel" {
    # A program that is taken over has its own memory anyway.
    run -0 awk '$4 == "THROUGH" && $1 != "unconfined" && $1 != $2' n1.attempts tc1.attempts
    echo "$output"
    [ -z "$output" ]
    echo "# $(cat n1.attempts tc1.attempts | grep -v ^unconfined | grep -c ' held ') attempts held" >&3
}

@test "IMA has measured the attempts, so the node is quarantined and the file is named" {
    closed_eventually is_quarantined n1
    run -3 tccpctl node explain n1
    [[ $output == *file-not-allowed*memfd:copy* ]]
}

# The next four tests share one boot.
@test "a host does not believe the operator's time server, and says why it waits" {
    nts_certify other
    nts_serve other
    closed_cut n1
    mv ../n1.vars good.vars
    virt-fw-vars --input good.vars --set-false SecureBootEnable --output ../n1.vars
    # A second thread makes the boot much slower. QEMU emulates threads only for Intel's processors.
    threads=(-smp '2,threads=2' -cpu "$closed_cpu,vendor=GenuineIntel")
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || threads=()
    closed_on n1 -rtc "base=$(date -d '2 years' +%F)" "${threads[@]}"
    closed_await n1 'chronyd: .*certificate is NOT trusted'
    closed_await n1 'diagnosis code=awaiting-time .*time.test'
    [ "$(closed_status n1 .code)" = awaiting-time ]
}

@test "the pinned server corrects a clock that is years off, and only then does the agent start" {
    nts_serve pinned
    # This saves the minute after which the host tries again by itself.
    if [ "${TCCP_CHECK_LEVEL:-}" != all ]; then
        sed -i '/^time-servers/d' n1.conf
        tccpctl host configure n1 n1.conf
    fi
    closed_await n1 'clock was stepped by -6[0-9]{7}\.'
    closed_await n1 'nodeagent: '
    waited_for_time n1 nodeagent
}

@test "the approved image is refused with Secure Boot turned off" {
    closed_await n1 'diagnosis code=boot-refused|volume-mounted'
    grep -aE 'diagnosis code=boot-refused .*Secure ?Boot' "$run/n1.log"
}

@test "the node uses only one thread of its core" {
    only_with_all
    timeout 600 head -n 3 </dev/tcp/n1/7999 | tee settings
    grep -x 'setting .*/cpu/present 0-1' settings
    grep -x 'setting .*/cpu/online 0' settings
}

@test "a closed node with grep is refused, as the README shows" {
    # The running node keeps the file that it has opened. The next boot has Secure Boot again.
    mv good.vars ../n1.vars
    # Otherwise it would restart, and slow down its node.
    carol vm stop vault --if-needed --force --yes
    echo >"$TCCP_DEV/keyboard"
    demo_await '4. The operator puts'
    grep 'this boot was refused.*PCR 4' "$perimeter/details.txt"
    refute grep 'Secure \?Boot' "$perimeter/details.txt"
    demo_matches_readme
}

@test "the seed opens the image of a VM without a share, and not that of one with a share" {
    demo_await 'exit status 0'
    grep 'read: "The contents of an encrypted disk"' "$TCCP_DEV/demo.log"
    grep 'released the share of safe.* to n1' "$run/share.log"
    grep '^None of the [0-9]* keys opens the image of safe' "$perimeter/details.txt"
}

@test "the demo ends with healthy hosts, which a customer joins by the printed commands" {
    [ "$(tccpctl node get n1 -o json | jq -r .state)" = live ]
    demo_join
    run -0 demo_as_customer <<<'tccpctl image list -o json && tccpctl network list -o name'
    [ "$output" = $'[]\nlan' ]
}

@test "status lists the hosts, and stop leaves no process, interface or route behind" {
    demo_stops_cleanly
}
