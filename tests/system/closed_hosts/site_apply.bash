# Members for `site apply`, with the real tccp-host and a closed tcd on a software TPM. Nothing boots: init_end and
# member_init play init, and image_boot the firmware. A stand-in for appliance/build makes images with image_make.
# The tests work in the site's directory, which is $perimeter/desk, and need a network namespace of their own.
# shellcheck shell=bash disable=SC2154  # perimeter, programs and run are set by the support files

# shellcheck source=tests/system/closed_hosts/closed_member.bash
. "${TOP_SRCDIR:?}/tests/system/closed_hosts/closed_member.bash"
# shellcheck source=tests/support/boots.sh
. "$TOP_SRCDIR/tests/support/boots.sh"
# shellcheck source=tests/system/closed_hosts/host_profile.bash
. "$TOP_SRCDIR/tests/system/closed_hosts/host_profile.bash"
# shellcheck source=demo/closed.sh
. "$TOP_SRCDIR/demo/closed.sh"

site_support=${BASH_SOURCE[0]}

# The tests' image_release reaches this through the environment of `site apply`.
images_build()
{
    local -A given=([--epoch]=1)
    local role roles=(member node) out words=()

    while [ $# != 0 ]; do
        case $1 in
        --nts-server=*) words+=("$image_nts") ;;
        --succession=*) words+=("tccp.succession=${1#*=}") ;;
        --check) return ;;
        --*=*) ;;
        --*) given[$1]=$2 && shift ;;
        *) roles=("$1") ;;
        esac
        shift
    done
    out=$PWD/${given[--out]}
    mkdir -p "$out"
    cd "$(mktemp -d "$perimeter/build-XXXX")" || return
    for role in "${roles[@]}"; do
        image_words=${words[*]} image_make "$out/$role.efi" "$role" "${given[--version]}" "${given[--perimeter]}" \
            "${given[--epoch]}"
        install -D /dev/stdin "$out/$role.root/usr/bin/program" <<<"$role ${given[--version]}"
    done
}

# Members are named tcN, and nodes nN.
host_address()
{
    case $1 in
    tc*) echo "192.0.2.1${1#tc}" ;;
    *) echo "192.0.2.2${1#n}" ;;
    esac
}

# Like init, this starts a node's launcher at once, and tcd once the host has a bundle.
member_service()
{
    if [ -e launcher.conf ]; then
        exec "$programs/nodeagent/launcher/tccp-launcher" --config="$PWD/launcher.conf" \
            2> >(sed -u 's/^/tccp-launcher: /' >>log)
    fi
    until [ -e run/etc/tcd.conf ]; do
        sleep 0.1
    done
    sed "s|\"/run/etc/|\"$PWD/run/etc/|" run/etc/tcd.conf | cat - tpm.conf >service
    printf 'state-directory = "%s/records/mounted/tcd"\nadmin-socket = "%s/run/tccp/tcd.sock"\nlog-level = "info"\n' \
        "$PWD" "$PWD" >>service
    exec "$programs/tests/support/tools/member_init" "$PWD/records" "$programs/tcd/tcd" --config="$PWD/service" \
        2> >(sed -u 's/^/tcd: /' >>log)
}

# member_machine NAME ADDRESS boots that host until it powers off.
member_machine()
{
    local slot service is_on=true

    cd "$perimeter/$1" || return
    trap 'kill 0' EXIT
    while $is_on; do
        rm -rf trial records/mounted run/evidence/saved run/etc/tcd.conf
        [ ! -e wiped ] || rm -rf wiped records/*
        [ ! -e next ] || mv next trial
        slot=$(cat trial 2>/dev/null || cat default)
        mcopy -n -i "drive@@$((1 + 128 * slot))M" ::/EFI/BOOT/BOOTX64.EFI booted.efi
        (cd firmware && image_boot "$1" ../booted.efi)
        "$programs/nodeagent/nodeagent" --save-evidence=run/evidence/saved --config=agent.conf
        cp /proc/sys/kernel/random/uuid proc/sys/kernel/random/boot_id
        : >log
        member_service &
        service=$!
        "$programs/tests/support/tools/init_end" "$slot" "firmware/$1/events" "$programs/appliance/host/tccp-host" \
            --root "$PWD" --listen "$2:7443" &
        wait $! || is_on=false
        kill "$service"
        wait "$service"
    done
}

# member_install NAME: writes the drive that the site has made for this member, and switches it on.
member_install()
{
    local home=$perimeter/$1 address

    address=$(host_address "$1")
    process_end "$1"
    rm -rf "$home"/{records,run,trial,next}
    mkdir -p "$home"/{records,firmware/"$1",proc/sys/kernel/random,sys/class/net/eth0,run/{tccp,etc,evidence}}
    [[ -e $home/identity || $1 == tc* ]] || perimeter_host node "$1"
    [ -e "$home/identity" ] || perimeter_host member "$1"
    echo 52:54:00:00:00:01 >"$home/sys/class/net/eth0/address"
    echo 1 >"$home/sys/class/net/eth0/carrier"
    echo 0 >"$home/default"
    printf 'tcti = "%s"\nevent-log = "%s/events"\nima-log = "%s/ima"\n' "$(swtpm_tcti "$perimeter/tpm/$1")" \
        "$home/firmware/$1" "$home/firmware/$1" >"$home/tpm.conf"
    printf 'perimeter = "%s"\ncoordinators = {"%s:7440"}\n' "$(tccpctl ete show ete -o name)" "$address" |
        cat - "$home/tpm.conf" >"$home/agent.conf"
    [[ $1 == tc* ]] || node_configure "$1"
    : >"$home/firmware/$1/unused.conf"
    cp --sparse=always "drives/$1.img" "$home/drive"
    ip address replace "$address/32" dev lo
    member_start "$1"
}

# A node's launcher and agent have an ordinary configuration, and the disks of its VMs stay in its directory.
node_configure()
(
    cd "$perimeter" || return
    tccpctl ete show desk/ete -o name >id
    perimeter_accelerator=tcg perimeter_vm_uid=$((1400000 + 1000 * ${1#n})) launcher_add "$1"
    printf 'perimeter = "%s"\ncoordinators = {"%s:7440"}\nstate-directory = "%s/state"\n' "$(<id)" \
        "$(host_address tc1)" "$perimeter/$1" | cat - "$1/tpm.conf" >"$1/nodeagent.conf"
)

member_start()
{
    # shellcheck disable=SC2016  # for that shell
    process_start "$1" bash -c '. "$0" && member_machine "$@"' "$site_support" "$1" "$(host_address "$1")"
}

tccpctl()
{
    perimeter_tool "$@"
}

operator()
(
    # shellcheck disable=SC1091  # site apply has written it
    . ./operator.env
    HOME=$perimeter "$programs/cli/tccpctl" "$@"
)

# site_begin COUNT: makes the keys, and a site file with so many members, from what `site init` writes.
site_begin()
{
    local n

    perimeter_begin
    mkdir -p "$run" "$perimeter"/{desk,source/appliance}
    cd "$perimeter/desk" || return
    outside "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo" >&2
    printf '#!/bin/bash\nset -e\n. %q\nimages_build "$@"\n' "$site_support" >../source/appliance/build
    chmod +x ../source/appliance/build
    swtpm_ca "$perimeter/ca"
    cat "$perimeter"/ca/{root,issuer}.pem >tpm-ca.pem
    for n in 1 2 3; do
        perimeter_step tccpctl ete new-key key-$n.pem --no-passphrase
    done
    perimeter_step tccpctl site init
    sed -i -E '/^\[members\]/,$d; /^(customers|gateway|backup-directory)/d; s/<(key-..pem.pub)>/\1/g
        s/^name = .*/name = "test"/; s|^source = .*|source = "../source"|; s/<its name>/time.test/
        s/<file with [^>]*>/tpm-ca.pem/; s/<a DNS[^>]*>/192.0.2.1/' site.conf
    for ((n = 1; n <= $1; n++)); do
        printf '[member tc%d]\naddresses = {"192.0.2.1%d/24"}\n' $n $n >>site.conf
    done
}

site_apply()
{
    local status=0

    tccpctl site apply site.conf --no-passphrase --yes -o json "$@" >outcome 2>failure || status=$?
    cat failure >>failures
    return $status
}

# waits_for CODE [OPTION...]: repeats `site apply` while it waits for hosts. CODE is null for a site that is complete.
waits_for()
{
    local members

    mapfile -t members < <(sed -n 's/^\[member \(.*\)\]/\1/p' site.conf)
    eventually 120 "${members[@]}" -- has_settled "$@" || true # The next lines say what happened instead.
    cat outcome failure
    [ "$(jq -r .waits_for outcome)" = "$1" ]
}

has_settled()
{
    site_apply "${@:2}" || [ $? = 2 ] || return 0
    [[ $(jq -r .waits_for outcome) == @("$1"|key-holders|challenge|null) ]]
}

# approve KEY [OPTION...]
approve()
{
    tccpctl ete approve approval --key "key-$1.pem" --yes "${@:2}"
}

# round [OPTION...]: `site apply` asks for signatures, and gets those of keys 1 and 2. Their screens go to `screens`.
# shellcheck disable=SC2120  # The tests pass options.
round()
{
    local key

    waits_for key-holders "$@"
    for key in 1 2; do
        approve $key "$@" 2>&1 | tee -a screens
        [ "${PIPESTATUS[0]}" = 0 ]
    done
}

site_found()
{
    local name key

    waits_for drives
    cp ete/perimeter.root .
    for name in "$@"; do
        member_install "$name"
    done
    waits_for key-holders
    for name in "$@"; do
        operator host evidence "$name" "evidence-$name"
    done
    for key in 1 2 3; do
        tccpctl ete inventory --key key-$key.pem --yes tpm-ca.pem evidence-*
    done
    round
    round
    cp approval last.approval
    waits_for null
}

# guide HEADING: runs that procedure of closed-hosts.md after site.md's preparation for emergencies.
guide()
{
    local commands

    commands=$(closed_commands 'Other emergencies' site.md | sed 's/ tc2 tc3//' && closed_commands "$1")
    cp -p key-?.pem* ete/
    (
        # shellcheck disable=SC2317  # for those commands
        tccpctl() { HOME=$perimeter "$programs/cli/tccpctl" "$@" --yes; }
        eval "$commands"
    )
    mv ete/key-* .
}

site_set()
{
    sed -i "/^$1 =/d" site.conf
    sed -i "1i $1 = $2" site.conf
}

is_strict()
{
    [ "$(jq -r .strict outcome)" = "$1" ]
}
