# shellcheck shell=bash
# What the tests of guests with a vTPM share: two nodes on one network, and a shell in the guest.
# shellcheck disable=SC2034,SC2154  # the variables are those of demo/perimeter.sh

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
perimeter_lease=30s
perimeter_accelerator=tcg
perimeter_networks='"lan=br0"'
perimeter_exports=yes
perimeter_vm_memory_mib=2048

# vtpm_perimeter FIRST-UID
vtpm_perimeter()
{
    ip link add br0 up type bridge
    ip address add 10.9.0.1/24 dev br0
    cluster_with_launchers "$1"
    cd "$perimeter" || return
    customer_user_make
    eventually 60 n1 -- perimeter_node_serves n1
    eventually 60 n2 -- perimeter_node_serves n2
    perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.40/24
}

# vtpm_seal IMAGE OPTION...
vtpm_seal()
{
    local demo=$TOP_BUILDDIR/guest/demo

    outside "$TOP_SRCDIR/tests/guest/build-tpm-disk" "$demo" >&2
    perimeter_step customer image seal "$demo/tpm.raw" --kernel "$demo/kernel" --initrd "$demo/initrd" \
        --append "$(cat "$demo/cmdline")" --vcpu 1 --out "$@"
}

teardown_file()
{
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup()
{
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

# vtpm_launch IMAGE NAME [OPTION...]
vtpm_launch()
{
    customer vm launch "$1" --name "$2" --vtpm --network lan --allow tcp/23 --may-migrate --wait \
        --user-data "$TOP_SRCDIR/tests/guest/tpm-shell" "${@:3}"
    guest_await "$2"
}

guest_await()
{
    customer vm get "$1" -o json | grep -om 1 '10\.9\.0\.[1-9][0-9]' >"$1.address"
    eventually 300 n1 n2 -- in_guest "$1" true 2>/dev/null
}

# in_guest NAME SCRIPT: prints the script's output, and fails if one of its commands does.
in_guest()
{
    local answer

    # shellcheck disable=SC2016  # the guest's variable
    answer=$(printf '(set -e; %s\n) </dev/null 2>/run/errors; s=$?; [ $s = 0 ] || cat /run/errors; echo "=$s"\n' "$2" |
        timeout "${patience_s:-300}" busybox nc "$(cat "$1.address")" 23) || return
    printf '%s' "${answer%=*}"
    [[ $answer == *=0 ]]
}

counter_define()
{
    in_guest "$1" 'tpm2 nvdefine 0x1000001 -Q -s 8 -a "ownerread|ownerwrite|nt=counter"'
}

# helper_of NODE PROGRAM: the newest such process of the node.
helper_of()
{
    local parent

    parent=$(process_pid "$1")
    [ "$2" != swtpm ] || parent=$(helper_of "$1" tccp-tpm) || return
    pgrep -nP "$parent" -x "$2"
}

fetch()
{
    in_guest "$1" "base64 $2" | base64 -d >"$1.$2"
}

ek_fetch()
{
    in_guest "$1" 'tpm2 nvread 0x1c00002 -o ek.der'
    fetch "$1" ek.der
}

# As somebody who has nothing but the perimeter's id.
verify()
{
    env -i "HOME=$BATS_TEST_TMPDIR" "$TOP_BUILDDIR/cli/tccpctl" vm tpm verify --perimeter "${pinned:-$(cat id)}" "$@"
}

files()
{
    echo n?/state/disks/"$(vm_id "$1")"
}
