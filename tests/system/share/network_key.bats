#!/usr/bin/env bats
# What tccpctl shows of a private network, and which preshared key it gives to which VM. The tests build on each other.
# network: its own
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

# shellcheck source=tests/system/share/share.bash
. "$TOP_SRCDIR/tests/system/share/share.bash"
share_network=yes

setup_file() {
    perimeter_vm_memory_mib=1024
    share_found 994000
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

is_long() {
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "only with TCCP_CHECK_LEVEL=all"
}

# key_of VM: prints the preshared key in its boot data, or "none".
key_of() {
    local name=${user:-carol}

    tool=$TOP_BUILDDIR/tests/support/tools/vm_customer customer "$(perimeter_addresses | sed -n 2p)" "$(<id)" \
        "$perimeter/$name/.config/tccp/$name.key" network-key "$1"
}

# has_key KEY VM...
has_key() {
    local name

    for name in "${@:2}"; do
        [ "$(key_of "$name")" = "$1" ] || return
    done
}

# launch NAME OPTION...: nobody answers for its share, so its guest does not run.
launch() {
    customer vm launch image --name "$1" --no-wait --no-ssh-key "${@:2}"
}

halt() {
    customer vm stop "$@" --force --yes
}

@test "launches at once, and one from a second machine, get one key, and another network gets another" {
    local name pids=() pid

    for name in db web cache; do
        launch $name --share --private acme 3>&- &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do
        wait "$pid"
    done
    key_of db >acme.key
    grep -xE '[0-9a-f]{64}' acme.key
    mkdir -p laptop/.config
    cp -r carol/.config/tccp laptop/.config/
    cp laptop/.config/tccp/{carol,laptop}.key
    user=laptop launch far --private acme
    has_key "$(<acme.key)" web cache far
    launch other --private beta
    key_of other >beta.key
    grep -xE '[0-9a-f]{64}' beta.key
    refute cmp -s acme.key beta.key
}

page_has() {
    local url

    url=$(grep '^http://' "$run/web.log") || return
    curl -sS --noproxy "*" --max-time 30 "$url$1" | grep -F "$2" >/dev/null
}

@test "vm get, vm list, the inventory and the web page show the address, the name and the membership" {
    local address environment

    customer vm proof get db --wait
    halt web cache far other
    address=$(customer_json '.addresses[0] | sub("^10.9"; "198.18")' vm get db)
    [ "$(customer_json '[.private_network, .private_address, .private_name, .private_member, .private_peer_count] | join(" ")' \
        vm get db)" = "acme $address db.acme.internal true 0" ]
    customer vm get db | grep -E "^PRIVATE +$address db.acme.internal, 0 peers"
    customer vm list -o wide | grep -F 'web.acme.internal, not a member now (not-running)'
    [ "$(customer_json '.tccp.hosts.db.tccp_private_address' vm inventory)" = "$address" ]
    [ "$(customer_json '.tccp.children.private_beta.hosts | keys[]' vm inventory)" = other ]
    customer_environment
    process_start web "${environment[@]}" "$programs/cli/tccp-web" --open --no-browser
    eventually 30 web -- page_has "?vm=$(customer_json .vm vm get db)" "$address db.acme.internal"
    process_end web
}

@test "a VM without a share or without a NIC is refused before anything is sealed" {
    run -1 customer vm launch image.raw --name plain --private acme --no-share --no-ssh-key
    [[ $output == *"its members have a key share"* && $output == *"with --share and without --no-share"* ]]
    run -64 customer vm launch image.raw --name plain --private acme --share --no-network
    [[ $output == *"needs a NIC"* ]]
    [ ! -e carol/.local/state/tccp/images ]
}

@test "a launch warns of an image that is known to lack cloud-init" {
    local launch=(customer vm launch --name bare --private acme --share --memory 32M --no-ssh-key --dry-run)

    mkdir -p root/etc
    echo root:x:0:0::/:/bin/sh >root/etc/passwd
    PATH=$PATH:/usr/sbin:/sbin mkfs.ext4 -q -d root without.raw 4M
    run -0 "${launch[@]}" without.raw
    [[ $output == *"has no cloud-init"* ]]
    mkdir root/etc/cloud
    echo 'users: []' >root/etc/cloud/cloud.cfg
    PATH=$PATH:/usr/sbin:/sbin mkfs.ext4 -q -d root with.raw 4M
    run -0 "${launch[@]}" with.raw
    [[ $output != *"has no cloud-init"* ]]
}

@test "a policy change and vm apply replace, remove and set the key" {
    customer vm policy set web --private beta
    has_key "$(<beta.key)" web
    customer vm policy set web --private none
    has_key none web
    [ "$(customer_json 'has("private_address")' vm get web)" = false ]
    printf '%s\n' 'name = "web"' 'image = "image"' 'network = {"lan"}' 'private = "acme"' 'state = "stopped"' >web.vm
    customer vm apply web.vm
    has_key "$(<acme.key)" web
}

@test "another administrator keeps the key, and has a network and a key of their own under the same name" {
    local web

    web=$(customer_json .vm vm get web)
    customer_join dave
    customer vm owner add web dave/.config/tccp/dave.key.pub --role admin --yes
    ssh-keygen -q -t ed25519 -N '' -f dave.ssh
    user=dave customer vm policy set "$web" --ssh-key dave.ssh.pub
    has_key "$(<acme.key)" web
    user=dave run -5 customer vm policy set "$web" --private none
    [[ $output == *"ask its first owner"* ]]

    user=dave image_seal daves
    user=dave customer vm launch daves --name his --share --private acme --no-wait --no-ssh-key
    user=dave customer vm owner add his carol/.config/tccp/carol.key.pub --role admin --yes
    user=dave key_of his | grep -xE '[0-9a-f]{64}' | grep -vxFf acme.key
    launch later --private acme
    has_key "$(<acme.key)" later
    halt later
    customer vm delete later --yes
}

@test "a copy joins and says so, and one without a share never gets the key" {
    run -0 customer vm copy db twin --out twin --no-wait
    [[ $output == *"twin joins your private network acme"* ]]
    has_key "$(<acme.key)" twin
    run -1 customer vm import twin --name bare --no-share
    [[ $output == *"its members have a key share"* ]]
    customer vm import twin --name bare --no-share --private open --no-wait
    customer vm import twin --name alone --private none --no-wait
    has_key none bare alone
    halt twin alone
    run -1 launch odd --share --private open
    [[ $output == *"with --no-share and without --share"* ]]
    run -1 customer vm policy set alone --private open
    [[ $output == *"tccpctl vm rekey alone --no-share"* && $output != *"--private none"* ]]
}

@test "a VM that gains a share does not inherit a network" {
    is_long
    customer vm proof get bare --wait
    run -64 customer vm rekey bare --share --yes
    [[ $output == *"gains a key share"*"vm policy set bare --private none"* ]]
    [ "$(customer_json .state vm get bare)" = running ]
    run -64 customer vm copy bare dressed --out dressed --share
    [[ $output == *"gains a key share"* ]]
    [ ! -e dressed ]
}

@test "a rekey keeps the key, and does not drop the share of a member" {
    is_long
    run -1 customer vm rekey db --no-share --yes
    [[ $output == *"vm policy set db --private none"* ]]
    run -0 customer vm rekey db --yes --grace 1s -q
    [[ $output == *"still knows the key of the private network"* ]]
    has_key "$(<acme.key)" db
}

# To a machine that does not know the former key, the members look like VMs that a stranger has handed over.
@test "after a key replacement, only a machine that knows the former key uses the network's key" {
    local name web

    customer user new next --no-passphrase --out next.key
    perimeter_ctl user add next --role customer --public-key next.key.pub
    cp carol/.config/tccp/carol.key.pub former.pub
    web=$(customer_json .vm vm get web)
    customer user replace-key next.key --yes
    for name in carol laptop; do
        cp next.key $name/.config/tccp/carol.key
        cp next.key.pub $name/.config/tccp/carol.key.pub
    done
    cp next.key laptop/.config/tccp/laptop.key
    customer user enroll --wait
    [ "$(customer_json .key_share vm get cache)" = true ]
    [ "$(user=laptop customer_json .key_share vm get cache)" = false ]
    [ "$(user=dave customer_json .key_share vm get "$web")" = false ]
    user=dave run -64 customer user former-key next.key.pub --replaced-by next.key.pub
    user=dave customer user former-key former.pub --replaced-by next.key.pub
    [ "$(user=dave customer_json .key_share vm get "$web")" = true ]

    user=laptop run -3 launch new --private acme --signed-by former.pub
    [[ $output == *"user former-key"* ]]
    user=laptop run -3 customer vm policy set cache --private gamma
    [[ $output == *"user former-key"* ]]
    user=laptop run -0 customer vm export db stray
    [[ $output == *"only --private acme lets"* ]]
    customer vm import stray --name stray --no-wait
    has_key none stray

    run -0 customer vm policy set other --private acme
    [[ $output == *"follows from a former key"* ]]
    user=laptop customer user former-key former.pub
    [ "$(user=laptop customer_json .key_share vm get cache)" = true ]
    user=laptop launch new --private acme --signed-by former.pub
    has_key "$(<acme.key)" other new
}
