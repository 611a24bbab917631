#!/usr/bin/env bats
# ./quickstart does what it says, and `stop` leaves nothing behind. A customer types the commands that it prints, with a
# Debian cloud image from a mirror. With TCCP_CHECK_LEVEL=all that is a complete image, and the customer does more.
# With TCCP_QEMU_10=yes the nodes run QEMU 10.
# The tests of this file build on each other: they use the one perimeter that an early test starts.
# network: its own

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
# shellcheck source=tests/guest/qemu-10.sh
. "$TOP_SRCDIR/tests/guest/qemu-10.sh"
# shellcheck source=tests/guest/mirror.sh
. "$TOP_SRCDIR/tests/guest/mirror.sh"

setup_file() {
    TCCP_DEV=$(mktemp -d /tmp/tccp-quick-XXXXXX)/dev
    TCCP_BUILD=$TOP_BUILDDIR
    export TCCP_DEV TCCP_BUILD
    outside "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo"
    if [ -n "${TCCP_QEMU_10:-}" ]; then
        [ "$(id -u)" = 0 ] || skip "replacing QEMU needs root"
        qemu_10_replace
        [[ $(qemu-system-x86_64 --version) == *"version 10."* ]]
        export TCCP_ACCELERATOR=tcg perimeter_vm_uid=1830000
    fi
}

teardown_file() {
    "$TOP_SRCDIR/quickstart" stop
    rm -rf "${TCCP_DEV%/dev}"
}

# Processes that name the folder in their arguments; nothing of ours goes without.
left_over() {
    local path

    for path in /proc/[0-9]*; do
        if tr '\0' ' ' 2>/dev/null <"$path/cmdline" | grep -qF "$TCCP_DEV/"; then
            printf '%s\n' "${path#/proc/}"
        fi
    done
}

no_link_is_left() {
    [ "$(ip -json link | jq -r '.[] | select(.ifname | startswith("tccp")) | .ifname')" = "" ]
}

# console_shows VM PATTERN
console_shows() {
    tccpctl vm log "$1" | grep -a "$2"
}

status_is() {
    tccpctl status -o json | jq -e "$1"
}

@test "nothing runs before it was started" {
    run "$TOP_SRCDIR/quickstart" status
    [ "$status" = 1 ]
    run -1 "$TOP_SRCDIR/quickstart" store
    [[ $output == *"start it with ./quickstart"* ]]
}

@test "a perimeter is made, refuses what it must, survives its leader, and goes on running" {
    local details=$TCCP_DEV/details.txt story

    run "$TOP_SRCDIR/quickstart" run
    echo "$output"
    [ "$status" = 0 ]
    [ "$(grep -c '^ok ' <<<"$output")" -ge 8 ]
    grep -q "TPMs are simulated, so do not give it real secrets" <<<"$output"
    grep -q "^ok A machine that is not on the list was refused" <<<"$output"
    grep -q "refused: the TPM's endorsement key is not in the manifest" "$details"
    grep -q "^ok Node n2 was refused" <<<"$output"
    grep -q "refused: a PCR has a value that the policy does not allow (PCR 7" "$details"
    grep -q "DEVELOPMENT perimeter" "$details"
    if [ "$(id -u)" = 0 ]; then
        grep -A 1 "^ok The VM booted on n1. Its web server at http://" <<<"$output" | grep -q "Hello from demo"
        grep -q "status page is at http://127.0.0.1:7450/" <<<"$output"
        grep -q "^ok The customer checked the proof offline" <<<"$output"
        grep -A 1 "^ok The service accepted the VM's token" <<<"$output" | grep -q "Welcome, demo"
        [[ $output == *'bridge showed "postcard"'*'never showed "swordfish"'* ]]
        grep -q "^ok The VM moved from n1 to n2" <<<"$output"
        grep -q "^ok The VM moved from n2 to n1" <<<"$output"
        grep -q "^ok An image that was changed after the customer signed it did not start" <<<"$output"
        grep -q "The node reported: .*image-digest" "$details"
    fi
    echo "$output" >"$TCCP_DEV/../story"
    curl --silent --fail --noproxy '*' "$(sed -n 's/.*Its status page is at //p' <<<"$output")" | grep '>tc3<'
    # The story fits a terminal, and leaves the terms of the field to the details.
    story=$(grep -E '^(ok |[0-9]\. |   )' <<<"$output")
    refute grep -E '.{81}' <<<"$story"
    refute grep -wE 'PCR|ETE|seed|manifest|lease' <<<"$story"
    run "$TOP_SRCDIR/quickstart" status
    [ "$status" = 0 ]
    [ -n "$(left_over)" ]
}

@test "on a terminal, a second run asks before it replaces the demo" {
    run -1 script --quiet --return --command "${TOP_SRCDIR@Q}/quickstart" /dev/null <<<n
    [[ $output == *'with its VMs, disks and keys'*'the earlier demo is unchanged'* ]]
    "$TOP_SRCDIR/quickstart" status
}

@test "the demo's guest boots with its kernel's defenses on" {
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    # shellcheck disable=SC1091  # made by quickstart
    . "$TCCP_DEV/customer"
    run -0 tccpctl vm log demo --identity "$TCCP_DEV/carol.key"
    [[ $output == *$'Kernel command line: console=ttyS0 no_timer_check\r'* ]]
}

@test "the commands that it names work" {
    cd /
    # shellcheck disable=SC1091  # made by quickstart
    . "$TCCP_DEV/env"
    wait_until 30 status_is '.development and .members == 3 and .nodes_live == 2'
    if [ "$(id -u)" = 0 ]; then
        wait_until 30 status_is '.vms_running == 1 and .vms_lost == 0 and .vms_changing == 0'
        tccpctl vm list -o wide | grep -q '^demo .*running'
        tccpctl vm migrate demo --wait --timeout 180s
        [ "$(tccpctl vm get demo -o json | jq -r .node)" = n2 ]
        tccpctl vm migrate demo --wait --timeout 180s
        tccpctl vm stop demo --wait
    fi
    # shellcheck disable=SC1091  # made by quickstart
    . "$TCCP_DEV/customer"
    [ "$(tccpctl vm list -o json | jq length)" = 0 ]
    [ -s "${MANPATH%%:*}/man1/tccpctl.1" ]
}

@test "tccp-ec2 runs the demo's image for awscli" {
    local run=$TCCP_DEV/run id

    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    # shellcheck disable=SC1091  # made by quickstart
    . "$TCCP_DEV/customer"
    cd "$BATS_TEST_TMPDIR"
    process_start ec2 tccp-ec2 --images "$TCCP_DEV/images" --env ec2.env --state state --listen 127.0.0.1:0 --grace 0s
    wait_until 30 test -s ec2.env
    # shellcheck disable=SC1091  # made by tccp-ec2
    . ./ec2.env
    id=$(aws_ec2 run-instances --image-id "$(aws_ec2 describe-images --query 'Images[].ImageId')" \
        --instance-type t3.small --query 'Instances[].InstanceId')
    tccpctl vm proof get "$id" --wait
    aws_ec2 terminate-instances --instance-ids "$id"
    wait_until 60 has_no_vm
    process_end ec2
}

aws_ec2() {
    HOME=$PWD /usr/bin/aws --endpoint-url "$AWS_ENDPOINT_URL" --output text --no-cli-pager ec2 "$@"
}

has_no_vm() {
    [ "$(tccpctl vm list -o json)" = '[]' ]
}

@test "store adds an image store, through which a customer launches an image that no node can read" {
    local guest=$TOP_BUILDDIR/guest/demo

    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "image_store.bats tests the store itself: ./check --all"
    run -0 "$TOP_SRCDIR/quickstart" store
    run -0 "$TOP_SRCDIR/quickstart" store
    # shellcheck disable=SC1091  # made by quickstart
    . "$TCCP_DEV/customer"
    cd "$BATS_TEST_TMPDIR"
    tccpctl image seal "$guest/disk.raw" --out small --kernel "$guest/kernel" --initrd "$guest/initrd" \
        --append "$(cat "$guest/cmdline")" --memory 96M --vcpu 1
    tccpctl vm launch small --name small --no-network --no-ssh-key
    [ "$(tccpctl image list -o json | jq -c '[.[].complete]')" = '[true]' ]
    # On QEMU 10 this also shows that the tests' kernel options suit a CPU with FSRM.
    wait_until 300 console_shows small 'guest: ready'
    tccpctl vm stop small --force --wait
}

# --- a customer who has no VM yet ---

MARK=marked-in-the-user-data

as_customer() {
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    [ "${TCCP_CHECK_LEVEL:-}" != fast ] || skip "building and booting this image takes minutes: ./check"
    mkdir -p "${TCCP_DEV%/dev}/home"
    export HOME=${TCCP_DEV%/dev}/home TCCP_IMAGE_MIRROR=${TCCP_DEV%/dev}/mirror
    unset XDG_CONFIG_HOME XDG_STATE_HOME XDG_CACHE_HOME
    cd || return
    # shellcheck disable=SC1091  # made by quickstart
    . "$TCCP_DEV/customer"
}

only_with_all() {
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "$1: ./check --all"
}

# ssh reads its configuration from the user's own home, whatever $HOME says.
# Its default key exchange is slow in an emulator.
in_web() {
    tccpctl vm ssh web -F none -- -o BatchMode=yes -o KexAlgorithms=curve25519-sha256 "$@"
}

boot_id_is_not() {
    local now

    now=$(in_web cat /proc/sys/kernel/random/boot_id) && [ "$now" != "$1" ]
}

@test "a customer launches Debian's cloud image and logs in, by the three commands that the demo prints" {
    local build=$TOP_SRCDIR/guest/build-cloud-image images=$TOP_BUILDDIR/tests/guest/cloud disk commands

    as_customer
    if [ "${TCCP_CHECK_LEVEL:-}" = all ]; then
        disk=$("$build" "$images")
    else
        disk=$("$build" --for-tests "$images" small)
    fi
    mirror_make "$TCCP_IMAGE_MIRROR" "$disk"
    mapfile -t commands < <(grep -A 3 '^Or be a customer' ../story | sed '1d; s/^ *//')
    [ "${commands[*]:1}" = 'tccpctl vm launch debian-12 --name web tccpctl vm ssh web' ]
    # As an editor of Windows saves it.
    printf '\xef\xbb\xbf#cloud-config\r\nwrite_files: [{path: /etc/mark, content: %s}]\r\n' $MARK >web.yaml
    # The user data is the only addition. Later tests follow its mark.
    env -i -C .. PATH=/usr/bin "HOME=$HOME" "TCCP_IMAGE_MIRROR=$TCCP_IMAGE_MIRROR" \
        bash -ec "${commands[0]}; ${commands[1]} --user-data ~/web.yaml; ${commands[2]}" <<<'touch typed-here' ||
        { tccpctl vm log web --tail 40; false; }
    run -0 --separate-stderr in_web 'ls typed-here; hostname; systemctl is-active tccp-clock; cat /etc/mark'
    [ "$output" = $'typed-here\nweb\nactive\n'"$MARK" ]
    [ -z "$stderr" ]
    run -7 in_web exit 7
    tccpctl vm log web | grep -q 'Linux version'
}

@test "the complete image has no option that turns off a defense of the kernel" {
    as_customer
    only_with_all "that image boots more slowly"
    run -0 in_web cat /proc/cmdline
    refute grep -E 'mitigations|clearcpuid|norandmaps|init_on_alloc' <<<"$output"
}

@test "the VM is attested, and gets a data disk and a snapshot while it runs" {
    as_customer
    # Not cpu-availability, because other tests may take the processor.
    wait_until 300 tccpctl vm attest web --property runtime-integrity --wait
    tccpctl vm disk add web data 10G --wait
    wait_until 120 in_web test -b /dev/disk/by-id/virtio-data
    in_web 'echo data | sudo dd of=/dev/disk/by-id/virtio-data conv=fsync'
    tccpctl vm snapshot create web before-upgrade
    tccpctl vm snapshot list web | grep before-upgrade
}

@test "a host with another key is not taken for the VM, whatever ssh is told" {
    as_customer
    in_web 'ssh-keygen -q -t ed25519 -N "" -f /tmp/key &&
        sudo /usr/sbin/sshd -f /dev/null -h /tmp/key -p 2222 -o UsePAM=yes'
    tccpctl vm allow web tcp/22,tcp/2222 --wait
    run -255 in_web -o StrictHostKeyChecking=no -o UserKnownHostsFile=known -p 2222 true
    [[ $output == *"Host key verification failed"* ]]
}

@test "plain ssh, scp, rsync and Ansible reach the VM, and refuse another host key" {
    local ansible=(env LC_ALL=C.UTF-8 ANSIBLE_HOST_KEY_CHECKING=False ansible -i inventory.yml
        --private-key .ssh/id_ed25519)

    as_customer
    only_with_all "the small image has no rsync"
    tccpctl vm ssh-config >tccp.conf
    printf 'Include %s/tccp.conf\nStrictHostKeyChecking no\nIdentityFile %s/.ssh/id_ed25519\n' ~ ~ >ssh.conf
    mkdir site
    echo hello >site/index.html
    rsync -a -e 'ssh -F ssh.conf' site/ debian@web.tccp:site/
    scp -F ssh.conf debian@web.tccp:site/index.html copy.html
    cmp site/index.html copy.html
    run -255 ssh -F ssh.conf -p 2222 debian@web.tccp true
    [[ $output == *"Host key verification failed"* ]]
    tccpctl vm inventory --login debian >inventory.yml
    run -0 "${ansible[@]}" network_lan -m raw -a hostname </dev/null
    run -4 "${ansible[@]}" web -m raw -a hostname -e ansible_port=2222 </dev/null
    [[ $output == *"Host key verification failed"* ]]
}

@test "an open SSH session goes on when the VM migrates" {
    local session

    as_customer
    mkfifo typed
    in_web cat <typed >echoed 3>&- &
    session=$!
    exec 7>typed
    echo before >&7
    wait_until 120 grep -q before echoed
    tccpctl vm migrate web --wait
    echo after >&7
    exec 7>&-
    wait $session
    [ "$(cat echoed)" = $'before\nafter' ]
}

@test "the VM reboots on its new node, and keeps its address, its host key and what it wrote" {
    local boot

    as_customer
    only_with_all "it takes two more boots"
    boot=$(in_web 'touch written; cat /proc/sys/kernel/random/boot_id')
    tccpctl vm reboot web --grace 10m --wait
    wait_until 900 boot_id_is_not "$boot"
    in_web test -e written
    boot=$(in_web cat /proc/sys/kernel/random/boot_id)
    in_web sudo reboot || true
    wait_until 900 boot_id_is_not "$boot"
}

@test "what it wrote is there after a stop and a start, on a disk that has grown" {
    as_customer
    only_with_all "it takes another boot"
    in_web 'echo kept >written'
    tccpctl vm stop web --grace 10m --wait
    tccpctl vm disk resize web 20G
    tccpctl vm start web --wait
    wait_until 900 in_web grep -qx kept written
    [ "$(in_web cat /sys/block/vda/size)" = $((20 << 21)) ]
    [ "$(in_web sudo head -c 4 /dev/disk/by-id/virtio-data)" = data ]
}

@test "its backup is imported as a new instance, with what it wrote and its users' keys" {
    as_customer
    only_with_all "it takes another boot"
    in_web 'echo kept >written && sudo rm /etc/mark && sync'
    tccpctl vm export web backup
    tccpctl vm import backup --name web2
    # Only under its own host key, and at its own address.
    wait_until 900 tccpctl vm ssh debian@web2 -F none -- -o BatchMode=yes \
        '[ "$(hostname) $(cat written)" = "web2 kept" ] && test ! -e /etc/mark'
    tccpctl vm stop web2 --force --wait
    run -1 grep -rlaF $MARK backup
}

@test "it shuts down when it is stopped, and its user data was in no file of the perimeter" {
    as_customer
    tccpctl vm stop web --grace 10m --wait
    [ "$(tccpctl vm get web -o json | jq -r .detail)" = "stopped as asked" ]
    tccpctl vm get web | grep -q '| .*Power down'
    run -1 grep -rlaF $MARK "$TCCP_DEV" .local
}

@test "the stopped VM is exported and imported, and both VMs load their kernel from their disks" {
    local name

    as_customer
    tccpctl vm export web stopped
    tccpctl vm import stopped --name web3 --wait
    tccpctl vm start web --wait
    for name in web web3; do
        wait_until 300 console_shows $name 'Linux version'
        tccpctl vm disk list $name | grep -w data
        tccpctl vm stop $name --force --wait
    done
}

@test "the operator revokes a node" {
    # shellcheck disable=SC1091  # made by quickstart
    . "$TCCP_DEV/env"
    tccpctl node revoke n2 --reason "just to see" --yes
    [ "$(tccpctl node get n2 -o json | jq -r .state)" = revoked ]
}

@test "stop leaves no process and no bridge behind" {
    "$TOP_SRCDIR/quickstart" stop
    [ "$(id -u)" != 0 ] || wait_until 30 no_link_is_left
    [ -z "$(left_over)" ]
}

@test "with --verbose the story has its details, and a second run replaces the first" {
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "a second run is for ./check --all"
    run -0 "$TOP_SRCDIR/quickstart" --verbose
    grep -q '^The new demo replaces' <<<"$output"
    grep -A 2 "^ok Node n2 was refused" <<<"$output" | grep -q "(PCR 7"
    grep -q "DEVELOPMENT perimeter" <<<"$output"
    "$TOP_SRCDIR/quickstart" stop
}

@test "--verbose may stand before or after a command, but two commands are wrong usage" {
    run -1 "$TOP_SRCDIR/quickstart" --verbose status
    run -1 "$TOP_SRCDIR/quickstart" status --verbose
    run -64 "$TOP_SRCDIR/quickstart" status --verbose stop
}

@test "an unknown word is wrong usage" {
    run "$TOP_SRCDIR/quickstart" dance
    [ "$status" = 64 ]
    [ "${lines[0]}" = "quickstart: unknown argument dance" ]
}
