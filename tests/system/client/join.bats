#!/usr/bin/env bats
# A customer with an empty home directory, in a perimeter with a closed node, an ordinary one and an image store.
# The tests build on each other, because they follow that customer from the first command.
# network: its own
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/keys/rotation.bash
    . "$TOP_SRCDIR/tests/system/keys/rotation.bash"
    # shellcheck source=tests/support/boots.sh
    . "$TOP_SRCDIR/tests/support/boots.sh"
    # shellcheck source=tests/system/closed_hosts/host_profile.bash
    . "$TOP_SRCDIR/tests/system/closed_hosts/host_profile.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
    # shellcheck source=tests/support/examples.sh
    . "$TOP_SRCDIR/tests/support/examples.sh"
    # shellcheck source=demo/store_server.sh
    . "$TOP_SRCDIR/demo/store_server.sh"
    perimeter_lease=60s
    perimeter_accelerator=tcg
    perimeter_vm_memory_mib=2048
    perimeter_networks='"lan=br0"'
    perimeter_exports=yes
    page=$TOP_SRCDIR/docs/guide/vms.md
    unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    outside "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo" >&2
    perimeter_begin
    perimeter_make 1 3
    cd "$perimeter" || return
    rm ete/*.ledger
    sed -i '/^development/d' ./*/*.conf
    image_make node.efi node 1
    image_make member.efi member 1
    predict --image node.efi --out node.policy
    predict --values --name members --image member.efi --out members.policy
    closed_manifest 1 members.policy node.policy
    holders sign
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed
    store_server_start
    store_server_config >>tc1/tcd.conf
    mkdir tc1/drive
    sed -i 's|/state"|/drive/mounted/tcd"|' tc1/tcd.conf
    image_boot tc1 member.efi
    closed_start tc1
    perimeter_local tc1 cluster bootstrap --out request --wait
    holders endorse
    perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    perimeter_ctl policy upload node.policy
    ip link add br0 up type bridge
    ip address add 10.9.0.1/24 dev br0
    perimeter_ctl network add lan --range 10.9.0.10-10.9.0.50/24
    image_boot n1 node.efi
    node_begin n1 961000
    node_begin n3 962000
    small_guest_build idle idle.raw
    echo 'correct horse' >passphrase
    mkdir -p home store/objects/mirror/{bookworm/latest,noble/release}
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
    address=$(perimeter_addresses | tail -n 1)
    id=$(cat id)
    home=$perimeter/home
    mirror=$(cat store/url)/mirror
    context=$home/.config/tccp/config
}

holders() {
    "$1" 2 --image member.efi --image node.efi --with node.policy &&
        "$1" 3 --image member.efi --image node.efi --with node.policy
}

node_begin() {
    perimeter_vm_uid=$2 launcher_add "$1"
    printf 'image-ca = "%s/store/certificate.pem"\nimage-networks = {"127.0.0.1/32"}\n' "$perimeter" \
        >>"$1/nodeagent.conf"
    perimeter_start "$1"
    eventually 60 "$1" tc1 -- perimeter_node_serves "$1"
}

# The customer's shell. A terminal would ask for the passphrase, which comes from a file here.
tccpctl() {
    env -i PATH="$PATH" HOME="$home" USER=carol SSL_CERT_FILE="$perimeter/store/certificate.pem" \
        TCCP_IMAGE_MIRROR="$mirror" TCCP_SUCCESSION_PIN="${pin:-}" ASAN_OPTIONS="${ASAN_OPTIONS:-}" \
        "${tool:-$programs/cli/tccpctl}" --passphrase-file "$perimeter/passphrase" "$@"
}

# admit NAME PUBLIC-KEY-FILE
admit() {
    store_server_logins "$(base64 -d "$2" | sha256sum | cut -c -64)" &&
        perimeter_ctl user add "$1" --role customer --public-key - <"$2"
}

# publish DIRECTORY/FILE DISK sha256|sha512
publish() {
    local directory=store/objects/mirror/${1%/*}

    cp "$2" "$directory/${1##*/}" && (cd "$directory" && "${3}sum" -b "${1##*/}" >"${3^^}SUMS")
}

# A small guest whose disk differs from all others.
disk_make() {
    cp idle.raw "$1" && echo "$1" | dd of="$1" bs=1024 seek=1 conv=notrunc status=none
}

launch() {
    tccpctl vm launch "$@" --memory 32M
}

image_of() {
    tccpctl vm proof get "$1" --allow-ordinary-hosts -o json | jq -r .image
}

image_count() {
    find "$home/.local/state/tccp/images" -name manifest | wc -l
}

state_now() {
    perimeter_json '[.revision, .audit_size]' status
}

@test "a wrong id or address leaves no file, and the coordinator stores nothing for a stranger" {
    local home=$perimeter/stranger-home before

    before=$(state_now)
    run -3 tccpctl join "$address" "$(perimeter_tool ete init other --name other --no-passphrase -q >&2 &&
        perimeter_tool ete show other -o json | jq -r .perimeter)"
    [[ $output == *"the key holders"* ]]
    pin=1-$(printf %064d 1) run -3 tccpctl join "$address" "$id" --no-wait
    run -2 tccpctl join 127.0.0.1:1 "$id"
    run -64 tccpctl join "$id" "$address"
    run -64 tccpctl join "$address" "${id:0:20}"
    run -64 tccpctl join unix:/run/tccp/tcd.sock "$id"
    [ ! -e "$home/.config" ]
    run -6 tccpctl join "$address" "$id" --timeout 1s
    [ "$(state_now)" = "$before" ]
    [ "$(perimeter_json 'map(.name)' user list | grep -c carol)" = 0 ]
}

@test "join requires closed hosts unless it is told otherwise, and resumes with the same key" {
    local home="$perimeter/it's \"\${odd}\" [home]" key

    key=$(tccpctl join "$address" "$id" --name dave --no-wait -o json | jq -r 'select(.admitted == false).public_key')
    admit dave "$home/.config/tccp/dave.key.pub"
    run -3 tccpctl join "$address" "$id" --name dave
    [[ $output == *"repeat the command with --allow-ordinary-hosts"* ]]
    [ "$(tccpctl config -o json | jq .needs_host_profile)" = true ]
    run -0 tccpctl join "$address" "$id" --allow-ordinary-hosts
    [[ $output == *"joined as the customer dave"*"whose root can read them"* ]]
    [ "$(cat "$home/.config/tccp/dave.key.pub")" = "$key" ]
    launch idle.raw --name plain --no-network
    run -0 launch idle.raw --name plain2 --no-network
    [[ $output == *"sealed already"*"root on its hosts can read it"*"Next: tccpctl vm console plain2" ]]
    [ ! -e "$home/.ssh" ]
    run -1 launch debian-12 --name shut --needs-host-profile --no-network
    [[ $output == *"nothing was sent"* && $output != *download* ]]
    tccpctl vm stop plain --force
    tccpctl vm stop plain2 --force
    perimeter_ctl perimeter apply --closed request.endorsement.closed --wait
}

# Plays the operator, once the first request has shown that the key is not admitted.
admit_when_asked() {
    wait_until 120 grep -rq 'Waiting until' tmp && admit carol "$home/.config/tccp/carol.key.pub"
}

@test "the first page takes a customer to a protected VM in three commands" {
    local disk

    disk=$(outside "$TOP_SRCDIR/guest/build-cloud-image" --for-tests "$TOP_BUILDDIR/tests/guest/cloud" small)
    publish bookworm/latest/debian-12-genericcloud-amd64.qcow2 "$disk" sha512
    mkdir tmp
    admit_when_asked >admit.log 2>&1 3>&- &
    TMPDIR=$perimeter/tmp examples_run "$page" Join "tc1.example:7440=localhost:${address##*:}" "tccp1-…=$id --timeout 5m"
    wait $!
    examples_run "$page" Launch
    examples_run "$page" 'Log in'
    examples_run "$page" 'See who can read it'
    [ "$(tccpctl vm ssh web -- id -un)" = debian ]
    [ "$(tccpctl vm ssh web -- -l root -G | grep '^user ')" = 'user root' ]
    [ "$(tccpctl vm ssh web -- -o user=root -G | grep '^user ')" = 'user root' ]
    mv "$home/.ssh" ssh.saved
    tccpctl vm ssh web -G 2>&1 | grep 'has no key: restore'
    mv ssh.saved "$home/.ssh"
    [ "$(tccpctl vm ssh root@web -G | grep '^user ')" = 'user root' ]
    [ "$(tccpctl vm policy show web -o json | jq .may_migrate)" = true ]
    [ "$(perimeter_json .node vm get web)" = n1 ]
    # Of a disk file, the user is read from its cloud-init.
    tccpctl image seal "$disk" --out debian --vcpu 1 --memory 1G --no-kernel-profile -o json >sealed.json
    [ "$(cat "$home/.local/state/tccp/default-users/$(jq -r .image sealed.json)")" = debian ]
    rm -r debian
    # It has waited without --wait.
    tccpctl vm stop web --force
    vm_is web stopped
}

@test "a finished context has every member's address, and join overwrites neither it nor a key" {
    local before

    before=$(cat "$context" "$home/.config/tccp/carol.key")
    grep -F "addr = {\"localhost:${address##*:}\", \"$address\"}" "$context"
    tccpctl join "$address" "$id"
    run -1 tccpctl join "$address" "$id" --allow-ordinary-hosts
    run -1 tccpctl join "$address" "$(perimeter_tool ete show other -o json | jq -r .perimeter)"
    [[ $output == *"--context NAME"* ]]
    run -0 tccpctl join "$address" "$id" --context second --no-wait
    [ -f "$home/.config/tccp/second-carol.key" ]
    cp -p "$home/.config/tccp/carol.key" elsewhere.key
    echo 'the certificate of another cloud' >elsewhere.key.crt
    run -1 tccpctl join "$address" "$id" --context third --identity elsewhere.key
    [[ $output == *"of another cloud"* ]]
    mv "$context" config.saved
    run -1 tccpctl join "$address" "$id"
    [[ $output == *"is in use already"* ]]
    mv config.saved "$context"
    [ "$(cat "$context" "$home/.config/tccp/carol.key")" = "$before" ]
}

@test "a published image is checked, sealed once for each kind of host, and sealed again when it changes" {
    local file=noble/release/ubuntu-24.04-server-cloudimg-amd64.img count

    disk_make first.raw
    qemu-img convert -O qcow2 first.raw first.img
    publish $file first.img sha256
    echo forged >>store/objects/mirror/$file
    count=$(image_count)
    run -3 launch ubuntu-24.04 --name u1
    [ "$(image_count)" = "$count" ]
    publish $file first.img sha256
    launch ubuntu-24.04 --name u1 >u1.log 2>&1 3>&- &
    launch ubuntu-24.04 --name u2
    wait $!
    [ "$(image_of u1)" = "$(image_of u2)" ]
    [ "$(tccpctl vm ssh u1 -G | grep '^user ')" = 'user ubuntu' ]
    launch ubuntu-24.04 --name u3 --allow-ordinary-hosts
    [ "$(image_of u3)" != "$(image_of u1)" ]
    [ "$(image_count)" = $((count + 2)) ]

    disk_make second.raw
    publish $file second.raw sha256
    mirror=$perimeter/store/objects/mirror launch ubuntu-24.04 --name u4
    [ "$(image_of u4)" != "$(image_of u1)" ]
    run -1 launch ubuntu-24.04 --name u1 --again
    [[ $output == *"exists already"* ]]
    mirror=https://127.0.0.1:1 run -0 launch ubuntu-24.04 --name u5
    [[ $output == *"may lack updates"* ]]
    [ "$(image_of u5)" = "$(image_of u4)" ]
    for name in u2 u3 u4 u5; do
        tccpctl vm stop $name --force
    done
}

@test "a mirror needs TLS with a trusted certificate, and a directory comes before a short name" {
    mirror=http://127.0.0.1:1 run -64 launch debian-13 --name x
    mirror=${mirror/127.0.0.1/localhost} run -1 launch debian-13 --name x
    [[ $output == *"cannot download"*certificate* ]]
    run -1 launch debian-13 --name x
    [[ $output == *"HTTP status 404"* ]]
    run -4 launch debian-11 --name x
    [[ $output == *"debian-12, debian-13"* ]]
    [ "$("$programs/cli/tccpctl" --complete vm launch deb | cut -f 1 | xargs)" = 'debian-12 debian-13' ]
    tccpctl image seal idle.raw --out debian-13 --vcpu 1 --memory 32M
    tccpctl vm launch debian-13 --name own
    [ -f debian-13/own.proof ]
    run -64 tccpctl vm launch debian-13 --name x --firmware uefi
    printf 'name = "x"\nimage = "debian-13"\nfirmware = "uefi"\n' >x.vm
    run -64 tccpctl vm apply x.vm
    # Without its disk, the VM could only be ephemeral.
    cp -a debian-13 own-image
    find debian-13 -size +100k -delete
    run -1 tccpctl vm launch debian-13 --name x --location /nowhere
    [[ $output == *"cannot create a persistent disk"* ]]
}

@test "a URL needs its checksum, and is followed through a redirection" {
    local sum

    disk_make store/objects/mirror/own.raw
    sum=$(sha256sum <store/objects/mirror/own.raw | cut -c -64)
    store_server_restart "location = /moved.raw { return 302 /mirror/own.raw; }"
    run -64 launch "$mirror/own.raw" --name x
    run -64 launch "$mirror/own.raw" --name x --checksum "sha512:$sum"
    run -3 launch "$mirror/own.raw" --name x --checksum "$(printf %064d 1)"
    launch "${mirror%/*}/moved.raw" --name moved --checksum "SHA256:${sum^^}  own.raw" --no-migrate --no-wait
    [ "$(tccpctl vm policy show moved -o json | jq .may_migrate)" = false ]
    run -0 launch store/objects/mirror/own.raw --name shared --allow-ordinary-hosts --dry-run
    [[ $output == *"on both closed and ordinary hosts"* ]]
}

@test "a disk that was sealed for closed hosts reaches no ordinary one by a forgotten option" {
    local home="$perimeter/it's \"\${odd}\" [home]"

    disk_make secret.raw
    launch secret.raw --name secret --no-network --needs-host-profile --dry-run
    cp secret.raw ubuntu-22.04
    run -64 launch ubuntu-22.04 --name secret --no-network --checksum "$(sha512sum <secret.raw | cut -c -128)"
    [[ $output == *"was sealed for closed hosts before"* ]]
}

@test "a name that is used again does not keep the proof of its earlier VM" {
    tccpctl vm proof verify u5
    tccpctl vm delete u5 --yes
    tccpctl image seal idle.raw --out open --vcpu 1 --memory 32M
    tccpctl vm launch open --name u5 --allow-ordinary-hosts
    run -4 tccpctl vm proof verify u5
}

# flaky_download FILE MODE: launches it from a server that breaks its first answer off.
flaky_download() {
    local port

    port=$(free_ports 1)
    process_start flaky python3 "$TOP_SRCDIR/tests/system/client/flaky_server.py" "$port" "$1" "$2"
    wait_until 30 grep -q listening "$run/flaky.log"
    launch "http://127.0.0.1:$port/$1?token" --name x --checksum "$(sha512sum <"$1" | cut -c -128)" --dry-run
    grep '^request from' "$run/flaky.log" >requests
    process_end flaky
    rm "$run/flaky.log"
}

@test "a broken download is resumed, or repeated if the server knows no ranges" {
    disk_make resumed.raw
    flaky_download resumed.raw ranges
    [ "$(cat requests)" = $'request from 0\nrequest from 524288' ]
    disk_make repeated.raw
    flaky_download repeated.raw whole
    [ "$(wc -l <requests)" = 3 ]
}

@test "a copy keeps the default user, and an export is complete unless that is waived" {
    local image users=$home/.local/state/tccp/default-users

    image=$(image_of own)
    echo alma >"$users/$image"
    tccpctl vm copy own twin --image own-image --out twin
    [ "$(tccpctl vm ssh twin -G | grep '^user ')" = 'user alma' ]
    tccpctl vm snapshot create twin early
    tccpctl vm disk add twin late 1M
    run -1 tccpctl vm export twin partial --snapshot early
    [[ $output == *"would lack the data disk late"* ]]
    run -0 tccpctl vm export twin partial --snapshot early --allow-incomplete
    [[ $output == *"NOT in the backup"* ]]
}

@test "with several networks the launch asks for one, before it downloads anything" {
    perimeter_ctl network add dmz
    run -64 launch debian-12 --name x
    [[ $output == *"--network"* && $output != *download* ]]
    perimeter_ctl network remove dmz --yes
}

@test "a killed launch leaves nothing that the next one keeps" {
    local library

    library=$(dirname "$home"/.local/state/tccp/images/*/lock)
    mkdir "$library/file-left.123.new"
    echo plaintext >"$library/file-left.123.new/plain"
    disk_make third.raw
    launch third.raw --name third --dry-run
    [ ! -e "$library/file-left.123.new" ]
}

@test "an image's key opens only with the identity, and follows a replaced key" {
    local image

    image=$(dirname "$home"/.local/state/tccp/images/*/*/u1.launch)
    tccpctl vm proof verify "$image/u1.proof" u2
    run -5 tccpctl image unseal "$image" --out stolen --identity operator.key
    [[ $output == *"encrypted to another identity"* ]]
    tccpctl user new next --out next.key
    admit next next.key.pub
    tccpctl user replace-key next.key --yes
    tccpctl image unseal "$image" --out plain --format raw --identity next.key \
        --signed-by "$home/.config/tccp/carol.key.pub"
    cmp plain/boot.raw first.raw
    tccpctl vm proof verify u2 --identity next.key
}
