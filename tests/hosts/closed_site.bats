#!/usr/bin/env bats
# docs/operate/site.md, followed on a member and a node whose firmware is in setup mode.
# The tests of this file build on each other: the first one boots the hosts.
# network: its own

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"

page=$TOP_SRCDIR/docs/operate/site.md

setup_file() {
    closed_begin tc1 n1
}

# commands_under HEADING: the number of commands in that section of the page.
commands_under() {
    awk -v heading="$1" '/^##+ / { is_wanted = substr($0, length($1) + 2) == heading }
        is_wanted && /^tccpctl / { count++ } END { print count }' "$page"
}

# apply_begin HEADING: starts the page's `site apply`.
apply_begin() {
    rm -f applied
    answered=$(asked_count)
    { closed_guide "$1" site.md && echo 0 || echo 1; } >applying 3>&- && mv applying applied &
}

asked_count() {
    grep -c '^Waiting: .* has 0 of 2 signatures' "$run/guide.log" || true
}

asks_or_has_ended() {
    [ -e applied ] || [ "$(asked_count)" -gt "$answered" ]
}

# sign HEADING: waits until `site apply` asks for signatures, and has the key holders give them.
sign() {
    wait_until "$closed_patience_s" asks_or_has_ended
    [ ! -e applied ] || tail -n 20 "$run/guide.log"
    [ ! -e applied ]
    answered=$((answered + 1))
    closed_guide "$1" site.md
}

apply_end() {
    wait_until "$closed_patience_s" [ -e applied ]
    tail -n 20 "$run/guide.log"
    [ "$(<applied)" = 0 ]
}

# has_key NAME VARIABLE PATTERN
has_key() {
    virt-fw-vars --input "$perimeter/$1.vars" --print --verbose 2>&1 | sed -n "/^name=$2 /,/^\$/p" | grep -- "$3"
}

@test "site apply makes the keys, the images and the drives, and says what it waits for" {
    rm db.key db.pem
    closed_guide '1. Collect the public keys' site.md
    store_server_logins "$(base64 -d carol.key.pub | sha256sum | cut -c 1-64)"
    # A guest under nested emulation can keep its host's only CPU from renewing a short lease.
    sed -n '/^```ini/,/^```$/p' "$page" | sed "/^\`/d; /^\[member tc[23]\]/,+1d; s|^source = .*|source = \"$source\"|
        s/^variant = .*/variant = \"$variant\"\nlease-s = 120/; s|^image-store = .*|image-store = \"$store\"|" >site.conf
    run -2 --separate-stderr tccpctl site apply site.conf -o json
    [ "$(jq -r .waits_for <<<"$output")" = drives ]
    cp ete/perimeter.root .
}

@test "hosts in setup mode enroll the key, and the site is founded after two approvals" {
    # The member still has its vendor's db. The node has no keys at all.
    virt-fw-vars --input /usr/share/OVMF/OVMF_VARS_4M.ms.fd --delete PK --output "$perimeter/tc1.vars"
    cp /usr/share/OVMF/OVMF_VARS_4M.fd "$perimeter/n1.vars"
    for name in tc1 n1; do
        cp --sparse=always "drives/$name.img" "$name.img"
        closed_on "$name"
    done
    apply_begin '3. Apply it'
    sign '4. Sign'
    sign '4. Sign'
    apply_end
    grep -a keys-enrolled "$run/tc1.log"
    has_key tc1 db 'Microsoft'
    has_key tc1 db 'CN=tccp'
    has_key n1 PK 'CN=tccp'
}

@test "the customer's VM has the host profile, after twelve commands" {
    local guest=$programs/guest/demo

    install -D client.conf "$perimeter/.config/tccp/config"
    echo "export TCCP_IDENTITY=$PWD/operator.key" >>"$perimeter/settings"
    carol user enroll
    # A cloud image would be too slow under nested emulation.
    carol image seal "$guest/disk.raw" --out web --kernel "$guest/kernel" --initrd "$guest/initrd" \
        --append "$(cat "$guest/cmdline")" --memory 96M --vcpu 1
    closed_launch web --network lan
    closed_eventually closed_guest_shows web 'count 2'
    closed_proof_says_yes web
    vm_stop web
    [ $(($(commands_under '1. Collect the public keys') + $(commands_under '3. Apply it') +
        2 * $(commands_under '4. Sign') + $(commands_under '5. Run a VM'))) -le 12 ]
}

@test "a second run changes nothing" {
    run -0 tccpctl site apply site.conf
    [ ! -e approval ]
    [ "$(tccpctl perimeter show -o json | jq .version)" = 1 ]
}

@test "a key holder signs nothing without their own build, or with a different one" {
    sed -i 's/^version = .*/version = "2"/' site.conf
    run -2 tccpctl site apply site.conf
    mkdir own
    cp -r images/1 own/
    run -4 tccpctl ete approve approval --key key-3.pem --builds own
    [[ $output == *'appliance/build --perimeter tccp1-'*'--version 2 --out own/2'* ]]
    cp -r images/1 own/2
    run -3 tccpctl ete approve approval --key key-3.pem --builds own
    [ ! -e key-3.pem.ledger ]
}

@test "a month's update withdraws the old images and renews the endorsement, in seven commands" {
    before=$(tccpctl perimeter show -o json | jq -r .endorsement.not_after)
    echo "challenge=$(tccpctl ete challenge -o name)" >>"$perimeter/settings"
    apply_begin 'Every month'
    for _ in allow withdraw endorse; do
        sign "Sign the month's approvals"
    done
    apply_end
    for name in tc1 n1; do
        [ "$(closed_status $name '"\(.version) \(.slot)"')" = '2 1' ]
    done
    [ "$(tccpctl perimeter show --text | grep -c 'reference ')" = 1 ]
    [[ $(tccpctl perimeter show -o json | jq -r .endorsement.not_after) > "$before" ]]
    [ $(($(commands_under 'Every month') + 3 * $(commands_under "Sign the month's approvals"))) -le 7 ]
    vm_start web
    guest_has_its_disk web
    vm_stop web
}

@test "a renewal needs the holders' challenge, and a key that took no part so far can sign it" {
    challenge=$(tccpctl ete challenge -o name)
    run -2 tccpctl site apply site.conf --challenge "$challenge"
    run -64 tccpctl ete approve approval --key key-3.pem
    run -3 tccpctl ete approve approval --key key-3.pem --challenge "$(tccpctl ete challenge -o name)"
    tccpctl ete approve approval --key key-3.pem --challenge "$challenge"
    run -2 tccpctl site apply site.conf --challenge "$challenge"
    [[ $output == *'1 of 2 signatures'* ]]
    tccpctl ete approve approval --key key-1.pem --challenge "$challenge"
    tccpctl site apply site.conf
}
