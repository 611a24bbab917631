# What the tests of image stores share: a perimeter with one node, and customers' laptops. It has one member, unless
# $store_member_count is set.
# shellcheck shell=bash disable=SC2154,SC2034  # perimeter, run and programs are support.bash's

# shellcheck source=tests/system/support.bash
. "${TOP_SRCDIR:?}/tests/system/support.bash"
perimeter_lease=60s
perimeter_accelerator=tcg
unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY

# store_perimeter_make FIRST-UID [NODES]: the caller then names the store in tc1/tcd.conf.
store_perimeter_make()
{
    perimeter_begin && perimeter_make "${store_member_count:-1}" "${2:-1}" || return
    perimeter_vm_uid=$1 perimeter_launcher n1
    cd "$perimeter" || return
    mkdir logins home office
}

# Both laptops have carol's key, and nothing else.
store_perimeter_start()
{
    local name

    for name in $(perimeter_names member); do
        perimeter_start "$name"
    done
    perimeter_bootstrap && perimeter_enroll || return
    perimeter_start n1
    customer_user_make || return
    for name in home office; do
        cp carol.key "$name/"
        perimeter_step laptop "$name" user enroll || return
    done
    perimeter_ctl user list -o json | jq -er '.[] | select(.name == "carol") | .key_id' >key-id || return
    eventually 20 tc1 n1 -- perimeter_node_serves n1
}

# laptop NAME ARGUMENTS...: tccpctl in a mount namespace that sees no directory of the perimeter, and whose own
# directory has a path under which the node finds nothing.
laptop()
{
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    # shellcheck disable=SC2016 # for the inner shell
    unshare --mount sh -c 'mount --bind "$1/$2" /mnt && mount -t tmpfs hidden "$1" && cd /mnt && shift 2 && exec "$@"' \
        sh "$perimeter" "$1" "${tccpctl[@]}" HOME=/mnt "$programs/cli/tccpctl" "${@:2}" "${addresses[@]}" \
        --perimeter "$(cat "$perimeter/id")" --identity /mnt/carol.key
}

# client_start ARGUMENTS...: tccpctl on the laptop at home, in the background.
client_start()
{
    : >client.log
    laptop home "$@" >client.log 2>&1 3>&- &
    client=$!
}

client_says()
{
    eventually 60 tc1 n1 -- grep -q -- "$1" client.log || { cat client.log; false; }
}

client_finish()
{
    wait "$client" || { cat client.log; logs tc1 n1; false; }
}

# vm_says NAME PATTERN
vm_says()
{
    laptop home vm get "$1" -o json | jq -r .detail | grep -q -- "$2"
}

# seal NAME SIZE: an image of random bytes on the laptop at home. Its description goes to NAME.json.
seal()
{
    head -c "$2" /dev/urandom >home/raw
    laptop home image seal raw --format raw --no-kernel-profile --out "$1" --vcpu 1 --memory 32M -q -o json >"$1.json"
}

# listed IMAGE FILTER: what `image list` says of the image that IMAGE.json describes.
listed()
{
    laptop office image list -o json | jq -c --arg image "$(jq -r .image "$1.json")" ".[] | select(.image == \$image) | $2"
}

# uploaded ARGUMENTS...: the bytes that `image push` sends.
uploaded()
{
    laptop home image push "$@" -q -o json | jq .uploaded_size
}
