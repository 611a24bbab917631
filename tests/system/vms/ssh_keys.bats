#!/usr/bin/env bats
# An owner changes the SSH keys and the user data of a VM with Debian's cloud-init and sshd. The tests of this file build
# on each other, and each takes a boot.
# network: its own
# shellcheck disable=SC2154,SC2034 # The support files set and read the variables.

# shellcheck source=tests/system/vms/vm_policy.bash
. "$TOP_SRCDIR/tests/system/vms/vm_policy.bash"
bats_require_minimum_version 1.5.0
perimeter_lease=60s
perimeter_accelerator=tcg
first_uid=943000

setup_file() {
    local disk name

    [ "$(id -u)" = 0 ] || return 0
    disk=$(outside "$TOP_SRCDIR/guest/build-cloud-image" --for-tests "$TOP_BUILDDIR/tests/guest/cloud" small)
    policy_perimeter_make
    ip address add 10.9.0.1/24 dev br0
    perimeter_step customer image seal "$disk" --out debian --vcpu 1 --memory 256M --no-kernel-profile
    for name in stays leaves deleted joins inline named; do
        ssh-keygen -q -t ed25519 -N '' -C "$name's key" -f $name
    done
}

teardown_file() {
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

# as KEY COMMAND
as() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool vm ssh "${addresses[@]}" --perimeter "$(cat id)" --identity carol.key --timeout 900s -F none -i "$1" \
        "debian@${vm:-web}" -- -o BatchMode=yes -o IdentityAgent=none -o IdentitiesOnly=yes -o KexAlgorithms=curve25519-sha256 \
        "$2" </dev/null
}

# user_data KEY WORD
user_data() {
    printf '%s\n' '#cloud-config' "ssh_authorized_keys: [\"$(cat "$1.pub")\"]" \
        "write_files: [{path: /etc/word, content: $2}]" >user-data
}

# change OPTION...: restarts the VM with that change.
change() {
    as stays sync
    vm_halt web
    customer vm policy set web "$@"
    customer vm start web --wait
    eventually 900 n1 n2 -- as stays true
}

# has_keys NAME...: in the order of the alphabet.
has_keys() {
    run -0 --separate-stderr as stays 'cat .ssh/authorized_keys'
    [ "$(awk 'NF { print $(NF - 1) }' <<<"$output" | cut -d"'" -f1 | sort | xargs)" = "$*" ]
}

# The first reset comes right after cloud-init's modules, and its command does what the loss of unflushed data would do.
# The second one is real, and comes as soon as a login works.
@test "resets during and right after the first boot cost neither the host key, nor the login, nor sudo" {
    local vm=early boot

    cat >user-data <<'END'
#cloud-config
cloud_init_modules: [set_hostname, users-groups, ssh, bootcmd]
bootcmd:
- |
  [ ! -e /was-reset ] || exit 0
  truncate -c -s 0 /etc/ssh/ssh_host_* /home/debian/.ssh/authorized_keys /etc/sudoers.d/90-*
  touch /was-reset && sync && reboot -ff
END
    customer vm launch debian --name $vm --network lan --user-data user-data --ssh-key stays.pub --wait
    eventually 600 n1 n2 -- as stays true
    boot=$(as stays 'test -e /was-reset && cat /proc/sys/kernel/random/boot_id')
    customer vm reboot $vm --force --yes --wait
    eventually 600 n1 n2 -- as stays "! grep $boot /proc/sys/kernel/random/boot_id"
    as stays 'sudo test ! -L /var/lib/cloud/data/tccp-unsynced && [ "$(hostname)" = early ]'
    vm_halt $vm
    customer vm delete $vm --yes
}

@test "keys that were deleted inside the guest do not return with a new network" {
    user_data inline first
    customer vm launch debian --name web --network lan --user-data user-data --wait \
        --ssh-key stays.pub --ssh-key leaves.pub --ssh-key deleted.pub
    eventually 900 n1 n2 -- as stays true
    has_keys deleted inline leaves stays
    as stays 'sed -i "/deleted/d; /inline/d" .ssh/authorized_keys && sudo rm /etc/word'
    change --network lan --network dmz --yes
    has_keys leaves stays
    as stays 'ip -o address | grep " 10\.8\.0\." && grep first /etc/word'
}

@test "a removed key leaves every account, an added one logs in, and the user data does not run" {
    as stays 'sudo rm /etc/word && sudo useradd -m other && sudo cp -r .ssh ~other'
    sed -i 's/^/no-X11-forwarding /' stays.pub deleted.pub
    change --ssh-key stays.pub --ssh-key deleted.pub --ssh-key joins.pub
    has_keys joins stays
    as joins 'test ! -e /etc/word && grep -c ^no-X11-forwarding .ssh/authorized_keys'
    run -255 as leaves true
    run -1 as stays 'sudo grep -r leaves /root/.ssh /home'
}

@test "new user data runs, and installs only the key that it names" {
    as stays 'sed -i /joins/d .ssh/authorized_keys'
    user_data named second
    change --user-data user-data --yes
    has_keys named stays
    as named 'grep second /etc/word'
}
