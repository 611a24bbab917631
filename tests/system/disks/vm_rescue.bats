#!/usr/bin/env bats
# `vm rescue`, and the files of deleted disks. The tests of this file build on each other: a guest writes in one perimeter,
# that perimeter ends, and the guest finds its data in another. With --all, release 14f753e writes the disks, and only the
# node's agent is upgraded before the end.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_accelerator=tcg
    perimeter_unshared=yes
    perimeter_lease=19s
    desk=$BATS_FILE_TMPDIR
}

# One member and one node, which is not started yet.
cloud_make() {
    perimeter_begin
    perimeter_make 1 1
    perimeter_vm_uid=864000 perimeter_launcher n1
    perimeter_start tc1
    cluster_bootstrap
}

node_start() {
    perimeter_start n1
    eventually 30 n1 tc1 -- node_is n1 live
    eventually 30 n1 tc1 -- perimeter_node_serves n1
}

# The guest prints a sector near the end of each disk, and then writes the disk's name there.
user_data() {
    cat <<'END'
#!/bin/sh
# tccp.quiet
for path in /dev/vda /dev/disk/by-id/virtio-data; do
    while [ ! -b $path ]; do usleep 100000; done
    name=${path##*[/-]} disk=$(readlink -f $path)
    disk=${disk##*/}
    sector=$(($(cat /sys/block/$disk/size) - 64))
    echo "$name holds <$(dd if=/dev/$disk skip=$sector count=1 2>/dev/null | tr -dc a-z-)>"
    echo "precious-$name" | dd of=/dev/$disk seek=$sector conv=sync,fsync 2>/dev/null
done
echo "all is written"
while [ ! -e /run/button ]; do usleep 300000; done
END
}

guest_says() {
    [[ $(customer vm log "$1") == *"$2"* ]]
}

disk_id() {
    customer vm disk list -o json | jq -r ".[] | select(.disk == \"$1\") | .disk_id"
}

# In the file "keys" of a disk, the number of the last write follows 113 bytes of other fields.
last_write_is_recorded() {
    [ "$(od -An -tu8 --endian=big -j 113 -N 8 "$perimeter/n1/state/disks/$1/keys")" -gt 0 ]
}

setup_file() {
    local today boot data

    load_support
    [ "$(id -u)" = 0 ] || return 0
    cd "$desk" || return
    today=$programs
    if [ "${TCCP_CHECK_LEVEL:-normal}" = all ] && [ -d "$TOP_BUILDDIR/releases/14f753e" ]; then
        programs=$TOP_BUILDDIR/releases/14f753e/build
    fi
    cloud_make
    sed -i "s|^agent = .*|agent = {\"$perimeter/n1/agent\"}|" "$perimeter/n1/launcher.conf"
    ln -s "$programs/nodeagent/nodeagent" "$perimeter/n1/agent"
    node_start
    customer_make
    user_data >user-data
    perimeter_tool user new spare --no-passphrase --out spare.key
    customer vm launch "$perimeter/image" --name web --user-data user-data --second-key spare.key.pub --disk-size 64M \
        --wait --timeout 120s
    customer vm disk add web data 32M --wait
    eventually 60 n1 -- guest_says web 'all is written'
    boot=$(vm_id web) data=$(disk_id data)
    if [ "$programs" != "$today" ]; then
        ln -sfn "$today/nodeagent/nodeagent" "$perimeter/n1/agent"
        process_signal n1 -HUP
    fi
    eventually 60 n1 -- test -e "$perimeter/n1/state/disks/$data/keys"
    eventually 60 n1 -- vm_is web running
    customer vm stop web --force --wait
    # The stop does not wait for these files, and an agent that is ended writes no more of them.
    eventually 30 n1 -- last_write_is_recorded "$boot"
    eventually 30 n1 -- last_write_is_recorded "$data"
    perimeter_end
    mkdir disks
    cp -a "$perimeter/n1/state/disks/"{"$boot","$data"} disks
    ln -s "disks/$boot" boot
    ln -s "disks/$data" data
    cp -a "$perimeter/image" web
    cp -a web published
    rm published/{vm.key,web.launch}
    cp "$perimeter"/carol.key{,.pub} "$perimeter/id" .
    rm -rf "$perimeter"

    programs=$today
    cloud_make
    mkdir "$perimeter/disks"
    mount -t tmpfs -o size=512m tccp "$perimeter/disks"
    printf 'disk-directory = "%s"\n' "$perimeter/disks" >>"$perimeter/n1/nodeagent.conf"
    printf 'export-directory = "%s"\n' "$perimeter/exports" >>"$perimeter/n1/nodeagent.conf"
    "$programs/nodeagent/nodeagent" --config "$perimeter/n1/nodeagent.conf" --mark-storage "$perimeter/disks"
    node_start
    customer_user_make
}

teardown_file() {
    load_support
    [ -f "$perimeter_place" ] || return 0
    if mountpoint -q "$perimeter/disks"; then
        umount --lazy "$perimeter/disks"
    fi
    perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$desk" || return
    rm -rf out copy
}

# rescue IDENTITY IMAGE ARGUMENT...: no member's address is given.
rescue() {
    perimeter_tool vm rescue --perimeter "$(cat "$perimeter/id")" --out out --identity "$1" --image "${@:2}"
}

# refused CODE: the copy is refused by that name, and nothing is left behind.
refused() {
    run -3 rescue carol.key published copy -o json
    printf '%s\n' "$output"
    [[ $output == *"$1"* ]]
    refute compgen -G 'out*'
}

# change DISK FILE OFFSET: makes a copy of the disk in which one byte differs.
change() {
    local byte

    rm -rf copy
    cp -a "$1/" copy
    byte=$(od -An -tu1 -j "$3" -N 1 "copy/$2")
    printf %b "\\0$(printf %o $((byte ^ 1)))" | dd of="copy/$2" bs=1 seek="$3" conv=notrunc status=none
}

# An operator can give changed keys a matching checksum.
checksum_renew() {
    head -c -32 copy/keys >body
    { cat body && openssl dgst -sha256 -binary body; } >copy/keys
}

@test "a changed byte of the keys is refused, even with a matching checksum" {
    local size offset

    change boot keys 120
    refused disk-changed
    size=$(stat -c %s data/keys)
    # The perimeter, the epoch, the VM, the disk, the request and the wrapped key.
    for offset in 1 40 41 73 200 $((size - 40)); do
        change data keys "$offset"
        checksum_renew
        refused disk-changed
    done
    rm copy/keys
    mkfifo copy/keys
    refused disk-changed
}

@test "changed, emptied and exchanged files are refused" {
    change data 0.log 20
    refused disk-changed
    cp boot/0.* copy
    refused disk-changed
    truncate -s 0 copy/0.*
    refused disk-changed
}

@test "a changed byte at the end of the log does not silently lose the last write" {
    change data 0.log $(($(cmp -l data/0.log /dev/zero 2>/dev/null | awk 'END { print $1 }') - 1))
    refused disk-older
    rescue carol.key published copy --accept-older
}

@test "a stranger is refused, and so is a second key that does not name the VM's customer" {
    run -5 rescue "$perimeter/carol.key" published boot --launched-by carol.key.pub
    run -5 rescue spare.key published boot
    (umask 077 && head -c 32 /dev/urandom >wrong.key)
    run -5 rescue "$perimeter/carol.key" web boot --image-key wrong.key
    rescue spare.key published boot --launched-by carol.key.pub
}

@test "the owner's identity is enough, also for a data disk alone" {
    run -64 rescue carol.key published boot boot
    [ "$(rescue carol.key published data -o json | jq -c '[.name, .boot_disk, .second_disks]')" = \
        '["web","from-image",["data"]]' ]
}

@test "without the file that earlier releases do not write, the launch record opens a boot disk" {
    cp -a disks copy
    rm copy/*/keys
    run -4 rescue carol.key web "copy/$(basename "$(readlink data)")"
    rescue "$perimeter/carol.key" web "copy/$(basename "$(readlink boot)")"
}

tccpctl() {
    if [ "$2" = import ]; then
        set -- "$@" --user-data "$desk/user-data" --timeout 120s
    fi
    customer "$@"
}

# follow HEADING: runs the customer's commands in that section of the manual.
follow() {
    # shellcheck disable=SC2016 # these are Markdown's backquotes
    eval "$(sed -n "/^## $1"'/,/^## /{/^```bash$/,/^```$/{/^```/!p}}' "$TOP_SRCDIR/docs/operate/emergencies.md")"
}

@test "with the identity lost, the manual's commands bring both disks into another perimeter" {
    # The node has to be able to read the backup.
    mkdir "$perimeter/desk"
    cp -a disks web "$perimeter/desk"
    cd "$perimeter/desk"
    follow 'Rescue a disk'
    eventually 60 n1 -- guest_says web 'all is written'
    guest_says web 'vda holds <precious-vda>'
    guest_says web 'data holds <precious-data>'
}

@test "the import of a rescue asks for the VM's policy in a context from join, and warns in others" {
    local import=(vm import "$perimeter/desk/backup" --name again --dry-run)

    run -0 customer "${import[@]}"
    [[ $output == *"lacks the VM's policy"* ]]
    tccpctl+=(TCCP_DEFAULTS=0.5)
    run -64 customer "${import[@]}"
    [[ $output == *"lacks the VM's policy"*--default-policy* ]]
    run -0 customer "${import[@]}" --default-policy
    [[ $output != *"lacks the VM's policy"* ]]
    run -1 customer "${import[@]}" --require zone=nowhere
    [[ $output == *"no node could run"* && $output != *"lacks the VM's policy"* ]]
}

@test "a running VM is exported for another perimeter, as the manual says" {
    local new_perimeter

    new_perimeter=$(cat id)
    follow 'Too many ETE keys are lost'
    perimeter_tool image verify backup --perimeter "$new_perimeter" --identity "$perimeter/carol.key"
    run -3 customer image verify backup
}

@test "deleted disks are kept and can be rescued, unless the owner has them erased" {
    local secret id

    customer vm disk add web secret 1M --wait
    secret=$(disk_id secret)
    vm_id web >boot.id
    disk_id data >data.id
    customer vm stop web --force --wait
    run -0 customer vm delete web --yes
    [[ $output == *'kept for 7 days'* ]]
    run -0 customer vm disk remove data --yes
    [[ $output == *'kept for 7 days'* ]]
    run -0 customer vm disk remove secret --yes --erase-now
    [[ $output == *'is erased'* ]]
    for id in "$secret" "$(cat boot.id)" "$(cat data.id)"; do
        eventually 30 n1 -- test ! -e "$perimeter/disks/$id"
    done
    [ "$(rescue "$perimeter/carol.key" "$perimeter/desk/backup" "$perimeter"/disks/deleted/* -o json |
        jq -c '[.boot_disk, .second_disks]')" = '["rescued",["data"]]' ]
}

@test "the oldest kept disk of the customer with the most gives way when space is short, and the others expire" {
    local older newer others

    older=$perimeter/disks/deleted/$(cat boot.id) newer=$perimeter/disks/deleted/$(cat data.id)
    fallocate -l 100M "$older/0.data"
    touch -d '5 days ago' "$older"
    # Another key has launched the VM of the first perimeter.
    others=$perimeter/disks/deleted/$(basename "$(readlink data)")
    cp -a data/ "$others"
    touch -d '6 days ago' "$others"
    fallocate -l $(($(df -B1 --output=avail "$perimeter/disks" | tr -dc 0-9) - (32 << 20))) "$perimeter/disks/filler"
    eventually 20 n1 -- perimeter_logged n1 'kept-disks-erased.*expired=0 for_space=1'
    [ ! -e "$older" ]
    [ -e "$newer/0.log" ]
    [ -e "$others/0.log" ]
    touch -d '8 days ago' "$newer"
    process_signal n1 -HUP
    eventually 30 n1 -- test ! -e "$newer"
}
