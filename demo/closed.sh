# A perimeter of closed hosts in QEMU, set up by the commands of docs/operate/closed-hosts.md. It serves the tests and
# `./quickstart host`. Source it after processes.sh, swtpm.sh and store_server.sh, as root, in network and mount
# namespaces of your own. Set $perimeter, $run and $programs as for perimeter.sh, and $TOP_SRCDIR.
#
#   closed_site MEMBERS NODES   prepares what the guide expects: a network, names, TPMs, an image store and keys
#   closed_enter                changes to the operator's directory, and loads the guide's variables
#   closed_guide HEADING [PAGE] runs the commands under that heading
#   closed_on NAME              switches a host on; its console is $run/NAME.log. With closed_iommu=off, it has no IOMMU.
#                               With closed_mor=off, its firmware does not offer to clear the memory after a reset.
#                               $perimeter/NAME.devices can hold QEMU's options for other drives and NICs.
#                               If the caller defines closed_tpm_relay NAME SOCKET NEW-SOCKET, QEMU uses the latter.
#   closed_cut NAME             cuts its power
#
# shellcheck shell=bash disable=SC2154  # perimeter, run, programs, members and nodes are set elsewhere

closed_subnet=192.0.2
# The emulator is slower with these features than software is without them. Linux takes FSRM to imply ERMS.
closed_cpu=max,-erms,-fsrm,-la57,-smap,-avx,-avx2,-fma,-f16c,-vaes
# The limit for anything that includes a boot. Emulated hosts share the processor with each other and with other tests.
closed_patience_s=900
# tcg or kvm. The tests always emulate, so that their hosts are the same on every machine.
closed_accelerator=tcg

# Commands in the guide expect a person who confirms and types passphrases, and compile the programs once more.
closed_wrappers()
{
    mkdir -p "$perimeter/bin/appliance"
    # A test can put further options of appliance/build here, one on each line.
    : >"$perimeter/build-options"
    cat >"$perimeter/bin/tccpctl" <<END
#!/bin/bash
# The holders of a demo accept that its images are not plain builds.
if [[ " \$* " =~ ^\ ete\ (sign|endorse|approve)\ .*--key[\ =]([^\ ]+) ]]; then
    mapfile -t deviations < <(find ${perimeter@Q}/desk/ -name '*.root' -prune -o -name '*.deviations' -exec cat {} + |
        sort -u)
    "\$0" ete inventory --key "\${BASH_REMATCH[2]}" --quiet "\${deviations[@]/#/--deviation=}" >/dev/null 2>&1
fi
case "\$1 \$2" in
'ete init' | 'ete new-key' | 'user new') set -- "\$@" --no-passphrase ;;
'ete sign' | 'ete endorse' | 'ete approve' | 'ete inventory' | 'ete recover') set -- "\$@" --yes ;;
'perimeter apply' | 'host update' | 'cluster rotate') set -- "\$@" --yes ;;
'site apply') set -- "\$@" --yes ;;
esac
[ ! -e ${perimeter@Q}/passphrase ] || set -- "\$@" --passphrase-file ${perimeter@Q}/passphrase
HOME=${perimeter@Q} XDG_CONFIG_HOME= exec ${programs@Q}/cli/tccpctl "\$@"
END
    cat >"$perimeter/bin/appliance/build" <<END
#!/bin/bash
mapfile -t options <${perimeter@Q}/build-options
exec ${TCCP_OUTER_NETWORK:+nsenter --net=$TCCP_OUTER_NETWORK} \
    ${TOP_SRCDIR@Q}/appliance/build --programs ${programs@Q} --allow-newer "\${options[@]}" "\$@"
END
    chmod +x "$perimeter/bin/tccpctl" "$perimeter/bin/appliance/build"
}

# Gives a host a new TPM with only the SHA-256 bank; see sha256_tpm.c.
closed_tpm()
{
    rm -rf "$perimeter/tpm/$1"
    swtpm_create "$perimeter/tpm/$1" "$perimeter/ca" &&
        swtpm_setup --tpm2 --tpmstate "$perimeter/tpm/$1" --reconfigure --pcr-banks sha256 >/dev/null
}

closed_site()
{
    local members=$1 nodes=$2 desk=$perimeter/desk name number=10

    mkdir -p "$desk" "$run" "$perimeter/tpm"
    ip link add site type bridge forward_delay 0
    ip link set site address 02:00:00:00:00:01 up
    ip address add "$closed_subnet.1/24" dev site
    for name in $members $nodes; do
        echo "$closed_subnet.$((++number)) $name" >>"$perimeter/names"
        ip tuntap add "$name" mode tap
        ip link set "$name" master site up
        closed_tpm "$name"
        mkfifo "$perimeter/$name".monitor.{in,out}
        cp /usr/share/OVMF/OVMF_VARS_4M.snakeoil.fd "$perimeter/$name.vars"
    done
    cat /etc/hosts >>"$perimeter/names"
    mount --bind "$perimeter/names" /etc/hosts
    store_server_start "$closed_subnet.1"
    closed_wrappers

    # These firmware variables have Debian's published test key in db.
    openssl rsa -in /usr/share/ovmf/PkKek-1-snakeoil.key -passin pass:snakeoil -out "$desk/db.key" 2>/dev/null
    cp /usr/share/ovmf/PkKek-1-snakeoil.pem "$desk/db.pem"
    cat "$perimeter"/ca/{root,issuer}.pem >"$desk/tpm-ca.pem"
    cp "$perimeter/store/certificate.pem" "$desk/store-ca.pem"
    ln -s ../logins "$desk/store-logins"
    cat >"$perimeter/settings" <<END
unset TCCP_ADDR TCCP_PERIMETER TCCP_IDENTITY TCCP_CONTEXT TCCP_HOSTS
export PATH=${perimeter@Q}/bin:\$PATH no_proxy='*'
source=${perimeter@Q}/bin variant=${closed_variant:-virtual} members='$members' nodes='$nodes'
closed_subnet=$closed_subnet closed_accelerator=$closed_accelerator
prefix=24 gateway=$closed_subnet.1 time_server=$closed_subnet.1
store=$(cat "$perimeter/store/url")/ store_address=$closed_subnet.1
cd ${desk@Q}
END
    closed_enter
}

closed_enter()
{
    # shellcheck disable=SC1091  # closed_site writes it
    . "$perimeter/settings"
}

# closed_commands HEADING [PAGE]: prints the commands under that heading.
closed_commands()
{
    awk -v heading="$1" '
        /^```/ { is_code = $0 == "```sh"; next }
        /^##+ / { is_wanted = substr($0, length($1) + 2) == heading }
        is_code && is_wanted' "$TOP_SRCDIR/docs/operate/${2:-closed-hosts.md}"
}

closed_guide()
{
    local commands

    commands=$(closed_commands "$@")
    [ -n "$commands" ] || return 1
    # shellcheck disable=SC2016  # for that shell
    bash -eo pipefail -c '. "$0"; set -x; eval "$1"; set +x
        export -p | sed -nE "s/^declare -x (TCCP_(ADDR|PERIMETER|IDENTITY)=)/export \1/p" >>"$0"' \
        "$perimeter/settings" "$commands" >>"$run/guide.log" 2>&1 3>&- || {
        tail -n 20 "$run/guide.log" >&2
        return 1
    }
    closed_enter
}

# Prints QEMU's options for a host's drive and NIC, one on each line.
closed_devices()
{
    local name=$1 drive=virtio-blk-pci nic=virtio-net-pci mac

    if [ -f "$perimeter/$name.devices" ]; then
        cat "$perimeter/$name.devices"
        return
    fi
    [ "$variant" = virtual ] || drive=nvme,serial=1 nic=e1000e
    mac=02:00:00:00:01:$(sed -n "s/^$closed_subnet\.\([0-9]*\) $name\$/\1/p" "$perimeter/names")
    truncate -s '>4G' "$perimeter/desk/$name.img"
    printf '%s\n' -drive "if=none,id=drive,format=raw,cache=unsafe,file=$perimeter/desk/$name.img" \
        -device "$drive,drive=drive" -netdev "tap,id=net,ifname=$name,script=no,downscript=no" \
        -device "$nic,netdev=net,mac=$mac,romfile="
}

# Debian 12's OVMF lacks the variable through which init asks for the memory to be cleared, but keeps one that it finds.
# So these hosts only pretend to clear it. Debian 13's OVMF creates the variable by itself.
closed_mor_set()
{
    local name=MemoryOverwriteRequestControl variables=$perimeter/$1.vars

    if [ "${closed_mor:-on}" = off ]; then
        virt-fw-vars --loglevel error --inplace "$variables" --delete $name
    elif ! virt-fw-vars --loglevel error --input "$variables" --print | grep -w "^$name" >/dev/null; then
        jq -n --arg name $name '{version: 2, variables: [{name: $name, guid: "e20939be-32d4-41be-a150-897f85d49829",
            attr: 7, data: "00"}]}' | virt-fw-vars --loglevel error --inplace "$variables" --set-json /dev/stdin
    fi
}

closed_on()
{
    local name=$1 socket=$perimeter/$1.tpm memory=512M cpu=$closed_cpu devices

    [[ " $nodes " != *" $name "* ]] || memory=${closed_node_memory:-768M}
    [ "$closed_accelerator" = tcg ] || cpu=host
    mapfile -t devices < <(closed_devices "$name")
    [ "${closed_iommu:-on}" = off ] || devices+=(-device intel-iommu)
    closed_mor_set "$name" || return
    closed_clear "$name"
    rm -f "$socket"
    process_start "$name-tpm" env "LD_PRELOAD=$programs/demo/sha256_tpm.so" \
        swtpm socket --tpm2 --tpmstate "dir=$perimeter/tpm/$name" --ctrl "type=unixio,path=$socket"
    wait_until 30 [ -S "$socket" ] || return
    if declare -F closed_tpm_relay >/dev/null; then
        closed_tpm_relay "$name" "$socket" "$socket-slow" || return
        socket+=-slow
    fi
    process_start "$name-qemu" qemu-system-x86_64 -machine q35,smm=on -accel "$closed_accelerator" -cpu "$cpu" \
        -m "$memory" -nodefaults -display none \
        -global driver=cfi.pflash01,property=secure,value=on -global ICH9-LPC.disable_s3=1 \
        -monitor "pipe:$perimeter/$name.monitor" \
        -drive if=pflash,format=raw,readonly=on,file=/usr/share/OVMF/OVMF_CODE_4M.secboot.fd \
        -drive "if=pflash,format=raw,file=$perimeter/$name.vars" \
        -chardev "socket,id=tpm,path=$socket" -tpmdev emulator,id=tpm,chardev=tpm -device tpm-crb,tpmdev=tpm \
        -chardev "file,id=console,path=$run/$name.log,append=on" -serial chardev:console \
        "${devices[@]}" -device i6300esb "${@:2}"
    process_favour "$name-qemu"
}

closed_cut()
{
    ! process_alive "$1-qemu" || process_signal "$1-qemu" -KILL
    process_end "$1-qemu" && process_end "$1-tpm"
}

# Moves what a console has shown so far to NAME.earlier.
closed_clear()
{
    [ ! -e "$run/$1.log" ] || cat "$run/$1.log" >>"$run/$1.earlier"
    : >"$run/$1.log"
}

# closed_await NAME PATTERN: waits until its console shows that.
closed_await()
{
    wait_until "$closed_patience_s" console_shows "$1" "$2" || {
        tail -n 20 "$run/$1.log" "$run/$1-qemu.log" >&2
        return 1
    }
}

# The processor time that a host has used since it was switched on.
closed_cpu_s()
{
    ps -o times= -p "$(process_pid "$1-qemu")" | tr -d ' '
}

# Follows the guide from built images until all hosts work.
closed_found()
{
    closed_guide '2. Prepare the drives'
    closed_found_prepared
}

closed_found_prepared()
{
    local name

    for name in $members $nodes; do
        closed_on "$name"
    done
    closed_draft
    closed_guide '4. Found the coordinator'
}

closed_draft()
{
    closed_guide '3. Approve the hosts'
    # A guest under nested emulation can keep its host's only CPU from renewing a short lease.
    sed -i 's/^\( *lease = \).*/\1120s/' manifest
}

carol()
{
    tccpctl "$@" --identity "$perimeter/desk/carol.key"
}

# Adds the customer carol, who seals the demo guest as the image "web".
closed_customer()
{
    tccpctl user new carol --no-passphrase --out carol.key
    tccpctl user add carol --role customer --public-key carol.key.pub --wait
    store_server_logins "$(tccpctl user list -o json --wait | jq -r '.[] | select(.name == "carol") | .key_id')"
    closed_guide '5. Run a VM'
    carol user enroll --wait
    closed_seal web
}

# closed_seal DIRECTORY
closed_seal()
{
    local guest=$programs/guest/demo

    carol image seal "$guest/disk.raw" --out "$1" --kernel "$guest/kernel" --initrd "$guest/initrd" \
        --append "$(cat "$guest/${closed_cmdline:-cmdline}")" --memory 96M --vcpu 1
}

# closed_guest_shows VM PATTERN
closed_guest_shows()
{
    carol vm log "$1" 2>/dev/null | grep -aE -- "$2" >/dev/null
}

# closed_eventually COMMAND...: like wait_until, but with pauses, because each question costs the hosts a TLS handshake.
closed_eventually()
{
    local end=$((SECONDS + closed_patience_s))

    until "$@"; do
        [ $SECONDS -lt $end ] || return 1
        sleep 3
    done
}

# closed_plant NAME IMAGE [SLOT]: overwrites an image of a host that is off, as an operator can from another system.
# lib/appliance/drive.h has the layout of the drive.
closed_plant()
{
    mcopy -o -i "$perimeter/desk/$1.img@@$((1 + ${3:-0} * 128))M" "$2" ::/EFI/BOOT/BOOTX64.EFI
}

# closed_unplant NAME FILE SLOT: copies an image from the drive of a host that is off.
closed_unplant()
{
    mcopy -n -i "$perimeter/desk/$1.img@@$((1 + $3 * 128))M" ::/EFI/BOOT/BOOTX64.EFI "$2"
}

# closed_build DIRECTORY OPTION...: builds images like the guide's first ones.
closed_build()
{
    "$source/appliance/build" --perimeter "$TCCP_PERIMETER" --variant "$variant" --version 1 --key db.key --cert db.pem \
        --out "$@"
}

# closed_status NAME FILTER
closed_status()
{
    tccpctl host status "$1" --wait --timeout "${closed_patience_s}s" -o json | jq -r "$2"
}

# closed_works NAME...: waits until they report no problem.
closed_works()
{
    local name

    for name in "$@"; do
        tccpctl host status "$name" --check --wait --timeout "${closed_patience_s}s" || return
    done
}

# closed_launch VM OPTION...
closed_launch()
{
    closed_eventually carol vm launch web --name "$@" --needs-host-profile --dry-run &&
        carol vm launch web --name "$@" --needs-host-profile --wait --timeout "${closed_patience_s}s"
}

# Runs carol's service for key shares as the process "share".
closed_share_start()
{
    process_start share env "HOME=$perimeter" XDG_CONFIG_HOME= "$programs/cli/tccp-share"
}

# closed_vm_runs VM [NODE]
closed_vm_runs()
{
    [[ $(tccpctl vm get "$1" -o json | jq -r 'select(.migration == null) | "\(.state) \(.node)"') == "running "${2:-*} ]]
}

# closed_share_launch VM OPTION...: the VM gets an image of its own, because a share reserves it. A command that waited
# would answer for the share in the service's place.
closed_share_launch()
{
    closed_seal "$1" && closed_eventually carol vm launch "$1" --name "$@" --share --dry-run &&
        carol vm launch "$1" --name "$@" --share --timeout "${closed_patience_s}s" && closed_eventually closed_vm_runs "$1"
}

closed_proof_says_yes()
{
    [ "$(tccpctl vm proof verify "web/$1.proof" -o json | jq '.[0].host_profile')" = true ]
}
