# What the tests of scheduled backups share: nginx as the image store, in which the login "bucket" plays an owner's own
# bucket, and a guest that runs the commands that are typed on its console.
# shellcheck shell=bash disable=SC2154,SC2034  # perimeter, run and programs are support.bash's

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/support.bash
. "${TOP_SRCDIR:?}/tests/system/support.bash"
# shellcheck source=demo/store_server.sh
. "$TOP_SRCDIR/demo/store_server.sh"
perimeter_lease=20s
perimeter_accelerator=tcg
perimeter_unshared=yes
# How long a node tries a server that fails. A file that uses server_holds sets more than any of its tests takes.
node_patience_s=3
unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY

# backups_perimeter_make FIRST-UID MEMBERS NODES
backups_perimeter_make()
{
    local name uid=$1

    perimeter_begin && perimeter_make "$2" "$3" && cd "$perimeter" || return
    store_server_start
    for name in $(perimeter_names member); do
        store_server_config >>"$name/tcd.conf"
        perimeter_start "$name"
    done
    cluster_bootstrap || return
    for name in $(perimeter_names node); do
        printf 'image-ca = "%s/store/certificate.pem"\nimage-patience-s = %d\n' "$perimeter" "$node_patience_s" \
            >>"$name/nodeagent.conf"
        perimeter_vm_uid=$((uid += 500)) perimeter_launcher "$name"
        perimeter_start "$name"
    done
    customer_make || return
    store_server_logins "$(perimeter_json '.[] | select(.name == "carol") | .key_id' user list)"
    store_server_logins bucket
    mkdir store/objects/bucket
    for name in $(perimeter_names node); do
        eventually 30 "$name" tc1 -- perimeter_node_serves "$name" || return
    done
    listener_user_data_make
}

listener_user_data_make()
{
    cat >user-data <<'END'
#!/bin/sh
# tccp.quiet
dd if=/dev/urandom of=/run/random bs=1M count=1 iflag=fullblock 2>/dev/null
fill() {
    for i in $(seq "$1" $(($1 + $2 - 1))); do
        dd if=/run/random of=/dev/disk/by-id/virtio-data bs=1M seek="$i" conv=fsync 2>/dev/null
    done
    sync
}
echo listening
while read -r number line; do eval "$line"; echo "finished $number."; done </dev/ttyS0
END
}

setup()
{
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
    bucket=("$(<store/url)/bucket" --login-file logins/bucket --ca store/certificate.pem)
}

teardown_file()
{
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

log_has()
{
    customer vm log "$1" 2>/dev/null | grep -aq -- "$2"
}

# boots NAME: waits until the guest listens, after it has started.
boots()
{
    eventually 120 n1 -- has_listened "$1"
}

has_listened()
{
    customer vm log "$1" 2>/dev/null | tail -n 3 | grep -aq listening
}

# guest NAME COMMAND: runs it there, and waits for its end.
guest()
{
    local number=${EPOCHREALTIME/[.,]/} addresses

    mapfile -t addresses < <(perimeter_addresses)
    # shellcheck disable=SC2016  # for the inner shell
    process_start typist bash -c 'echo "$1" | "${@:2}"' - "$number $2" "${tccpctl[@]}" "HOME=$perimeter" \
        "$programs/cli/tccpctl" vm console "$1" "${addresses[@]}" --perimeter "$(<id)" --identity carol.key
    eventually 120 typist n1 -- log_has "$1" "finished $number\\."
    process_end typist
}

# data_digest NAME: the guest's MD5 of the first 24 MiB of its data disk.
data_digest()
{
    # BusyBox's head would copy each byte separately, which takes seconds in an emulator.
    guest "$1" 'echo "digest=$(dd if=/dev/disk/by-id/virtio-data bs=1M count=24 2>/dev/null | md5sum)"'
    customer vm log "$1" | grep -aoE 'digest=[0-9a-f]{32}' | tail -n 1 | cut -d= -f2
}

# restored_digest NAME [ARGUMENT...]: the same of a backup. It also leaves the boot disk's greeting in a file.
# Set $data_disk if the disk is not named "data".
restored_digest()
{
    rm -rf restored plain
    customer vm backup restore "$@" --out restored -q >/dev/null
    customer image unseal restored --out plain --format raw -q >/dev/null
    /usr/sbin/debugfs -R 'cat greeting' plain/boot.raw >greeting 2>/dev/null
    head -c 25165824 "plain/data-${data_disk:-data}.raw" | md5sum | cut -d' ' -f1
}

# schedule NAME FILTER
schedule()
{
    customer vm backup schedule "$1" -q -o json | jq -r "$2"
}

schedule_has()
{
    [ "$(schedule "$@")" = true ]
}

# back_up NAME [OPTION...]: prints its kind, and leaves its description in made.json.
back_up()
{
    customer vm backup create "$@" --wait -o json >made.json && jq -r .kind made.json
}

kinds_are()
{
    [ "$(customer vm backup list "$1" -o json | jq -r 'map(.kind) | join(" ")')" = "$2" ]
}

# directory_of NAME: where its backups lie on the server.
directory_of()
{
    schedule "$1" .destination | sed "s,^$(<store/url),store/objects,"
}

# holds_only_listed NAME: the server has only the image, `latest`, and the backups that the coordinator keeps.
holds_only_listed()
{
    local count

    count=$(find "$(directory_of "$1")" -mindepth 1 -maxdepth 1 ! -name image ! -name latest | wc -l)
    [ "$count" = "$(schedule "$1" .backups)" ]
}

# server_holds PART: while the file "hold" exists, the server does not accept a disk's part with this number.
server_holds()
{
    local rules="set \$held 0; if (-f $perimeter/hold) { set \$held \$request_method\$uri; }"

    # With less, the upload would fail or not, depending on how fast the test is.
    [ "$node_patience_s" -ge 600 ] || return
    store_server_restart "$rules if (\$held ~ ^PUT.*[.]$1\$) { return 503; }"
}

# snapshot_files FIND-ARGUMENT...: the files of all snapshots on the nodes.
snapshot_files()
{
    find n[0-9] -regextype egrep -regex '.*/[0-9a-f]{64}/[1-9][0-9]*[.][a-z]+' "$@"
}

# snapshot_files_are KINDS: "thin" for thin snapshots, or "data leaves log tree" for copies.
snapshot_files_are()
{
    [ "$(snapshot_files -print | sed 's/.*[.]//' | sort -u | xargs)" = "$1" ]
}
