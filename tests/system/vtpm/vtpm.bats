#!/usr/bin/env bats
# A guest with a vTPM, through all programs. The tests of this file build on each other: the guest seals a LUKS key and
# keeps a counter, and both have to survive what follows. test_vtpm.c has the quick tests.
# network: its own
# shellcheck disable=SC2016,SC2154  # scripts for the guest; variables of bats and of the support files

# shellcheck source=tests/system/vtpm/vtpm.bash
. "$TOP_SRCDIR/tests/system/vtpm/vtpm.bash"

PCRS=sha256:0,2,4,7
MARK=kept-only-in-the-tpm

setup_file() {
    [ "$(id -u)" = 0 ] || return 0
    perimeter_unshared=yes vtpm_perimeter 931000
    vtpm_seal image --memory 160M
}

# with_volume NAME KEY-COMMAND SCRIPT
with_volume() {
    in_guest "$1" "[ -e /sys/module/dm_crypt ] || for m in dm-mod dm-crypt ecb xts; do
            [ ! -s modules/\$m.ko ] || insmod modules/\$m.ko
        done
        $2 >/run/key
        cryptsetup open --key-file /run/key /dev/disk/by-id/virtio-vault vault
        $3
        cryptsetup close vault"
}

unlocks() {
    with_volume "$1" "${2:-tpm2 unseal -c 0x81000100 -p pcr:$PCRS}" 'head -c 8 /dev/mapper/vault | grep -q treasure'
}

has_a_command_waiting() {
    nsenter -t "$(perimeter_qemus "$1")" -n ss -Hx | awk '$3 == 31 { found = 1 } END { exit !found }'
}

is_silent() {
    patience_s=5 in_guest safe true && return 1
    return 0
}

# counts_during NODE COMMAND...: the TPM answers an increment only after the command has made QEMU pause the guest.
counts_during() {
    local swtpm

    swtpm=$(helper_of "$1" swtpm)
    kill -STOP "$swtpm"
    in_guest safe 'rm -f /run/counted; (value=$(count) || value=failed; echo $value >/run/counted) >/dev/null &'
    eventually 30 "$1" -- has_a_command_waiting "$1"
    "${@:2}"
    eventually 120 n1 n2 -- is_silent
    kill -CONT "$swtpm"
}

# runs_after NAME GENERATION
runs_after() {
    [ "$(perimeter_json ".generation > $2 and .state == \"running\"" vm get "$1")" = true ]
}

has_counted() {
    eventually 60 n1 n2 -- in_guest safe 'test -s /run/counted'
    in_guest safe "cat /run/counted; grep -qx $1 /run/counted"
}

@test "a vTPM needs a persistent disk" {
    run -64 customer vm launch image --name brief --vtpm --ephemeral
    [[ $output == *"leave out --ephemeral"* ]]
}

@test "the firmware measures into it, and swtpm has its own user, no capability and no network" {
    local pid

    vtpm_launch image safe --node n1 --no-restart
    [ "$(customer vm get safe -o json | jq .vtpm)" = true ]
    in_guest safe 'grep -q "[1-9A-F]" /sys/class/tpm/tpm0/pcr-sha256/0'
    counter_define safe
    [ "$(in_guest safe count)" = 1 ]
    pid=$(helper_of n1 swtpm)
    grep -qP "^Uid:\t$((931000 + 2048))\t" "/proc/$pid/status"
    grep -qP '^CapBnd:\t0+$' "/proc/$pid/status"
    [ "$(grep -c : "/proc/$pid/net/dev")" -lt "$(grep -c : /proc/net/dev)" ]
    [ ! -e "/proc/$pid/root$perimeter" ]
    grep -qx 00000000 "/proc/$pid/coredump_filter"
}

# A scan has QEMU save the state of all devices.
@test "a scan of the guest's kernel works beside the TPM" {
    customer vm attest safe --property runtime-integrity --wait
    in_guest safe 'tpm2 pcrread sha256:0'
}

@test "both EK certificates chain to the perimeter's id, and name the VM" {
    local kind

    customer vm tpm ca safe >ca.pem
    ek_fetch safe
    cp safe.ek.der safe.rsa.der
    in_guest safe 'tpm2 nvread 0x1c0000a -o ecc.der'
    fetch safe ecc.der
    for kind in ecc rsa; do
        [ "$(verify ca.pem safe.$kind.der -o json | jq -r .vm)" = "$(vm_id safe)" ]
        openssl verify -x509_strict -CAfile ca.pem safe.$kind.der
        openssl x509 -in safe.$kind.der | certtool --verify --load-ca-certificate ca.pem
        in_guest safe "tpm2 createek -G $kind -c ek.ctx -f pem -u ek.pem"
        fetch safe ek.pem
        openssl x509 -in safe.$kind.der -noout -pubkey | cmp - safe.ek.pem
    done
    sed 's/$/\r/' ca.pem | iconv -t UTF-16 >windows.pem
    verify windows.pem safe.ek.der
    run -3 verify safe.ek.der ca.pem
    run -3 verify ca.pem ca.pem
    pinned=tccp1-$(printf 'a%.0s' {1..52}) run -3 verify ca.pem safe.ek.der
    [[ $output == *wrong-perimeter* ]]
    run perimeter_ctl vm tpm ca safe
    [[ $status != 0 && $output != *BEGIN* ]]
}

@test "Go verifies both EK certificates" {
    local kind

    only_with_all
    openssl x509 -in ca.pem -outform der -out ca.der
    for kind in ecc rsa; do
        GOCACHE=$BATS_TEST_TMPDIR go run "$TOP_SRCDIR/tests/system/vtpm/verify_ek.go" ca.der safe.$kind.der
    done
}

@test "tpm2_checkquote accepts a quote by a key that is in the certified TPM" {
    in_guest safe "tpm2 createak -Q -C ek.ctx -c ak.ctx -G ecc -s ecdsa -u ak.pub
        tpm2 quote -Q -c ak.ctx -l $PCRS -q c0ffee -m quote -s signature -o pcrs"
    for file in ak.pub quote signature pcrs; do
        fetch safe $file
    done
    openssl rand -hex 8 >challenge
    tpm2_makecredential -Q -T none -G rsa -u safe.ek.pem -s challenge -o credential \
        -n "000b$(tail -c +3 safe.ak.pub | sha256sum | cut -c -64)"
    in_guest safe "echo $(base64 -w 0 credential) | base64 -d >credential
        tpm2 startauthsession --policy-session -S session
        tpm2 policysecret -Q -S session -c e
        tpm2 activatecredential -Q -c ak.ctx -C ek.ctx -i credential -o answer -P session:session"
    fetch safe answer
    cmp challenge safe.answer
    tpm2_checkquote -u safe.ak.pub -m safe.quote -s safe.signature -f safe.pcrs -q c0ffee
    run -1 tpm2_checkquote -u safe.ak.pub -m safe.quote -s safe.signature -f safe.pcrs -q decade
}

@test "a rescue image repairs the disks without vTPM or tokens, and the next start boots the VM's own system" {
    local demo=$TOP_BUILDDIR/guest/demo image generation

    # A rescue boot gets no user data, so this image opens its shell by itself.
    sed 's|/setup &$|& nc -ll -p 23 -e /bin/sh \&|' "$TOP_SRCDIR/guest/init" | install -m 755 /dev/stdin init
    echo init | cpio --create --format=newc --quiet | gzip | cat "$demo/initrd" - >rescue-initrd
    customer image seal "$demo/disk.raw" --kernel "$demo/kernel" --initrd rescue-initrd --out rescue \
        --append "$(cat "$demo/cmdline") tccp.quiet" --memory 160M --vcpu 1
    image=$(sha256sum <rescue/manifest | cut -c -64)
    customer vm launch image --name broken --node n2 --vtpm --tokens startup-integrity --network lan --allow tcp/23 \
        --may-migrate --user-data "$TOP_SRCDIR/tests/guest/tpm-shell" --wait
    run ! customer vm start broken --rescue rescue
    [[ $output == *"stop it first"* ]]
    customer vm stop broken --force --wait
    customer vm disk add broken logs 8M
    touch rescue/vm.key.closed
    run ! customer vm start broken --rescue rescue
    [[ $output == *"reserved for closed hosts"* ]]
    rm rescue/vm.key.closed

    customer vm start broken --rescue rescue --wait
    guest_await broken
    [ "$(customer vm get broken -o json | jq -r .rescue_image)" = "$image" ]
    customer vm list | grep '^broken .*root can read .*rescue boot'
    customer audit list broken -o wide | grep "restart-authorized .*rescue-image=$image"
    run -3 customer vm proof get broken
    [[ $output == *"has booted the rescue image"* ]]
    [ "$(customer vm proof get broken --rescue rescue -o json | jq -r .rescue_image)" = "$image" ]
    run ! customer vm migrate broken
    [[ $output == *"ends the rescue boot"* ]]
    in_guest broken 'grep -q "encrypted disk" /data/greeting
        test ! -e /sys/class/tpm/tpm0 -a ! -e /sys/bus/pci/devices/0000:00:03.0 -a ! -s /cidata/user-data
        mkdir /own
        mount -t ext4 /dev/disk/by-id/virtio-_boot /own
        echo repaired >/own/greeting
        umount /own
        echo repaired | dd of=/dev/disk/by-id/virtio-logs conv=fsync'
    # A new agent has to recognize the rescue boot and its extra disk.
    generation=$(perimeter_json .generation vm get broken)
    kill -KILL "$(helper_of n2 nodeagent)"
    eventually 60 n2 -- runs_after broken "$generation"
    customer vm proof get broken --rescue rescue --wait
    customer vm stop broken --force --wait

    customer vm start broken --wait
    guest_await broken
    customer vm proof get broken
    in_guest broken 'grep -q repaired /data/greeting
        head -c 8 /dev/disk/by-id/virtio-logs | grep -q repaired
        test -e /sys/class/tpm/tpm0 -a -e /sys/bus/pci/devices/0000:00:03.0'
    customer vm stop broken --force --wait
}

@test "a LUKS volume unlocks by PCR values, and not when one of them differs" {
    local cheap='-q --pbkdf pbkdf2 --pbkdf-force-iterations 1000 --key-file /run/key /dev/disk/by-id/virtio-vault'

    only_with_all
    customer vm disk add safe vault 8M --wait
    eventually 60 n1 -- in_guest safe 'test -e /dev/disk/by-id/virtio-vault'
    in_guest safe "echo $MARK >/run/key; echo recovery >/run/recovery
        cryptsetup luksFormat --offset 2048 $cheap
        cryptsetup luksAddKey $cheap /run/recovery
        tpm2 createprimary -Q -G ecc -c primary
        tpm2 createpolicy -Q --policy-pcr -l $PCRS -L policy
        tpm2 create -Q -C primary -L policy -i /run/key -c sealed
        tpm2 evictcontrol -Q -c sealed 0x81000100"
    with_volume safe 'echo recovery' 'echo treasure | dd of=/dev/mapper/vault conv=fsync'
    unlocks safe
    in_guest safe 'echo other | tpm2 pcrevent 4'
    run -1 unlocks safe
    [[ $output == *"policy check failed"* ]]
    customer vm reboot safe --wait
    guest_await safe
    unlocks safe
}

@test "the sealed key is in swtpm's memory, and in no file of the host" {
    local pid start end

    only_with_all
    pid=$(helper_of n1 swtpm)
    awk '$2 == "rw-p" { print $1 }' "/proc/$pid/maps" | while IFS=- read -r start end; do
        dd "if=/proc/$pid/mem" bs=4096 skip=$((0x$start / 4096)) count=$(((0x$end - 0x$start) / 4096)) status=none
    done | grep -caF $MARK
    [ -s "/proc/$pid/cwd/tpm2-00.permall" ]
    run -1 grep -rlaF $MARK tc? n? run "/proc/$pid/cwd/"
}

@test "PCRs, keys and counter move with the VM, also after its agent was restarted" {
    local pcrs

    only_with_all
    pcrs=$(in_guest safe 'echo moved | tpm2 pcrevent 16 >/dev/null; tpm2 pcrread')
    customer vm snapshot create safe one
    kill -KILL "$(helper_of n1 nodeagent)"
    [ "$(in_guest safe count)" = 2 ]
    eventually 120 n1 n2 -- customer vm migrate safe --node n2 --wait
    [ "$(in_guest safe 'tpm2 pcrread')" = "$pcrs" ]
    unlocks safe
    eventually 30 n1 -- refute helper_of n1 tccp-tpm
}

@test "when swtpm dies the VM ends with that reason, and the counter has lost nothing" {
    only_with_all
    [ "$(in_guest safe count)" = 3 ]
    kill -KILL "$(helper_of n2 swtpm)"
    eventually 30 n2 -- vm_is safe lost
    customer vm get safe | grep 'its vTPM has ended'
    eventually 30 n2 -- cp -aT "$(files safe)" at-three
    customer vm start safe --wait
    guest_await safe
    [ "$(in_guest safe count)" = 4 ]
    unlocks safe
}

@test "a command that is running during a migration or a suspension gets its response" {
    only_with_all
    counts_during n2 customer vm migrate safe --node n1
    eventually 60 n1 n2 -- vm_is safe running
    [ "$(perimeter_json .node vm get safe)" = n1 ]
    has_counted 5
    counts_during n1 customer vm suspend safe
    eventually 60 n1 -- vm_is safe suspended
    run -1 grep -rlaF $MARK tc? n? run
    customer vm resume safe --wait
    has_counted 6
    unlocks safe
}

@test "a copy gets a new vTPM with two warnings, and opens the volume only with the recovery key" {
    only_with_all
    run -0 customer vm copy safe twin -q --wait --user-data "$TOP_SRCDIR/tests/guest/tpm-shell"
    [[ $output == *"the vTPM is NOT in the backup"*"does NOT have the keys of the original's vTPM"* ]]
    guest_await twin
    refute unlocks twin
    unlocks twin 'echo recovery'
    ek_fetch twin
    run -3 verify ca.pem twin.ek.der
    [[ $output == *ek-chain* ]]
    customer vm stop twin --force --wait
}

@test "an older state, and the state of another VM, are refused by name" {
    local place

    only_with_all
    customer vm stop safe --wait
    place=$(files safe)
    cp "$place"/0.* "$(files twin)"
    run -3 customer vm start twin --wait
    [[ $output == *disk-changed* ]]
    mv "$place" latest
    cp -a at-three "$place"
    run -3 customer vm start safe --wait
    [[ $output == *disk-older* ]]
    run ! customer vm disk accept safe -q </dev/null
    [[ $output == *"the vTPM continues from that state too"* ]]
    rm -r "$place"
    mv latest "$place"
}

@test "a restore warns, takes the counter back, and keeps the TPM's identity" {
    only_with_all
    run -0 customer vm snapshot restore safe one --yes -q
    [[ $output == *"the vTPM goes back with the boot disk"* ]]
    customer vm start safe --if-needed --wait
    guest_await safe
    [ "$(in_guest safe count)" = 2 ]
    unlocks safe
    ek_fetch safe
    cmp safe.ek.der safe.rsa.der
    customer vm stop safe --force --wait
}

@test "UEFI measures the state of Secure Boot into it" {
    only_with_all
    vtpm_seal uefi --memory 256M --firmware uefi
    vtpm_launch uefi modern
    in_guest modern 'mount -t securityfs none /sys/kernel/security
        tpm2 eventlog /sys/kernel/security/tpm0/binary_bios_measurements >/run/log
        grep -q SecureBoot /run/log
        grep -qi "7 *: 0x$(cat /sys/class/tpm/tpm0/pcr-sha256/7)" /run/log'
    customer vm stop modern --force --wait
}

@test "a node that cannot run a vTPM is not given such a VM" {
    only_with_all
    process_end n2
    echo 'tpm-helper = "/nonexistent"' >>n2/launcher.conf
    perimeter_start n2
    eventually 60 n2 -- node_has n2 ".vtpm != true"
    run -0 customer vm launch image --name next --vtpm --dry-run
    [[ $output == *"without swtpm"* ]]
}
