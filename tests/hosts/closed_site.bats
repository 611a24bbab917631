#!/usr/bin/env bats
# docs/operate/site.md, followed on a member and a node whose firmware is in setup mode.
# The tests of this file build on each other: the first one boots the hosts.
# network: its own

# shellcheck source=tests/hosts/site.bash
. "$TOP_SRCDIR/tests/hosts/site.bash"

setup_file() {
    closed_begin tc1 n1
}

# commands_under HEADING: the number of commands in that section of the page.
commands_under() {
    awk -v heading="$1" '/^##+ / { is_wanted = substr($0, length($1) + 2) == heading }
        is_wanted && /^ *tccpctl / { count++ } END { print count }' "$page"
}

web_is() {
    carol vm get web -o json | jq -e "$1"
}

# has_key NAME VARIABLE PATTERN
has_key() {
    virt-fw-vars --input "$perimeter/$1.vars" --print --verbose 2>&1 | sed -n "/^name=$2 /,/^\$/p" | grep -- "$3"
}

@test "site apply makes the keys, the images and the drives, and says what it waits for" {
    rm db.key db.pem
    site_describe '/^\[member tc[23]\]/,+1d'
    run -2 --separate-stderr tccpctl site apply site.conf -o json
    [ "$(jq -r .waits_for <<<"$output")" = drives ]
    cp ete/perimeter.root .
    site_time_serve
}

@test "a lost root or Secure Boot key is not replaced, and a lost drive image only on request" {
    mkdir lost
    mv ete lost/
    run -4 tccpctl site apply site.conf
    [[ $output == *'perimeter.root is missing'* ]]
    tccpctl ete init ete --name other
    run -1 tccpctl site apply site.conf
    [[ $output == *'for which the images were built'* ]]
    rm -r ete
    mv lost/ete .

    mv db.key db.pem lost/
    sed 's/^version = .*/version = "2"/' site.conf >next.conf
    run -4 tccpctl site apply next.conf
    [[ $output == *'db.key is missing'* ]]
    mv lost/db.* .

    rm drives/n1.img
    run -2 tccpctl site apply site.conf
    [[ $output == *'remove state/n1.drive'* ]]
    rm state/n1.drive
    run -2 tccpctl site apply site.conf
    [ -s drives/n1.img ]
}

@test "hosts in setup mode enroll the key, and the site is founded after two approvals" {
    # The member still has its vendor's db. The node has no keys at all.
    virt-fw-vars --input /usr/share/OVMF/OVMF_VARS_4M.ms.fd --delete PK --output "$perimeter/tc1.vars"
    cp /usr/share/OVMF/OVMF_VARS_4M.fd "$perimeter/n1.vars"
    drive_boot tc1
    drive_boot n1
    apply_begin '3. Apply it'
    holders_witness tc1 n1
    holders_sign '4. Sign'
    holders_sign '4. Sign'
    apply_end
    grep -a keys-enrolled "$run/tc1.log"
    has_key tc1 db 'Microsoft'
    has_key tc1 db 'CN=tccp'
    has_key n1 PK 'CN=tccp'
}

@test "the customer's VM has a strict proof, after sixteen commands" {
    site_customer
    closed_launch web --network lan
    closed_eventually closed_guest_shows web 'count 2'
    closed_proof_says_yes web
    carol vm proof get web --needs-strict --wait --timeout 5m
    vm_stop web
    [ $(($(commands_under '1. Collect the public keys') + $(commands_under '2. Describe the site') +
        $(commands_under '3. Apply it') + $(commands_under 'Fill the inventories') +
        2 * $(commands_under '4. Sign') + $(commands_under '5. Run a VM'))) -le 16 ]
}

@test "site test passes on the site, and reports the TPMs' times without a name or an address" {
    mkdir guest
    ln -s "$programs"/guest/demo/{kernel,initrd,disk.raw} guest/
    ln -s "$programs/guest/demo/cmdline" guest/user-cmdline
    closed_works tc1 n1
    run tccpctl site test guest --customer carol.key --change-leader --out report.json --timeout "${closed_patience_s}s"
    echo "$output"
    [ "$(carol vm list -o name --wait --timeout 5m)" = web ]
    # The site is as it was, so the later tests can run even if this one fails.
    # shellcheck disable=SC2317  # bats calls it
    teardown() {
        [ -n "${BATS_TEST_COMPLETED:-}" ] || logs tc1 n1
    }
    cat report.json
    [ "$status" = 0 ]
    # There is only one node and one member.
    [ "$(jq -r '[.steps[] | select(.result != "passed").step] | join(" ")' report.json)" = 'migration leader' ]
    jq -e '.passed and .strict and all(.hosts[]; .tpm_command_ms > 0) and .hosts.node_1.tpm_quote_ms > 0' report.json
    refute grep -wE 'carol|tc1|n1|example|tccp1|192\.0\.2' report.json
    [ "$(carol image list -o json --wait --timeout 5m | jq length)" = 1 ]
}

@test "a second run changes nothing" {
    run -0 tccpctl site apply site.conf
    [ ! -e approval ]
    [ "$(tccpctl perimeter show -o json | jq .version)" = 1 ]
    tccpctl cluster backup first.backup --wait --timeout 5m
}

@test "a key holder signs nothing without their own build, or with a different one" {
    sed -i 's/^version = .*/version = "2"/' site.conf
    run -2 tccpctl site apply site.conf
    mkdir own
    cp -r images/1 own/
    run -4 tccpctl ete approve approval --key key-3.pem --builds own
    [[ $output == *'appliance/build --perimeter tccp1-'*'--version 2 --out /'*/own/2* ]]
    cp -r images/1 own/2
    run -3 tccpctl ete approve approval --key key-3.pem --builds own
    [ ! -e key-3.pem.ledger ]
}

@test "a month's seven commands renew the endorsement, although a running VM keeps its node on the old image" {
    vm_start web
    guest_has_its_disk web
    before=$(tccpctl perimeter show -o json | jq -r .endorsement.not_after)
    echo "challenge=$(tccpctl ete challenge -o name)" >>"$perimeter/settings"
    apply_begin 'Every month'
    for _ in allow withdraw endorse; do
        holders_sign "Sign the month's approvals"
    done
    apply_end 1
    grep 'older image, which stays allowed: n1' "$run/guide.log"
    [ "$(closed_status tc1 .version) $(closed_status n1 .version)" = '2 1' ]
    [ "$(tccpctl perimeter show -o json | jq -r .strict)" = yes ]
    [[ $(tccpctl perimeter show -o json | jq -r .endorsement.not_after) > "$before" ]]
    [ $(($(commands_under 'Every month') + 3 * $(commands_under "Sign the month's approvals"))) -le 7 ]
    closed_eventually web_is '.state == "running"'
}

@test "after an announced shutdown, the update is finished, the old image is withdrawn, and the VM runs again" {
    run -2 tccpctl site apply site.conf --shutdown-at 20s --grace 30s --yes
    [[ $output == *'web (its shutdown is announced'* ]]
    closed_eventually web_is '.shutdown == "due"'
    apply_begin 'Every month'
    holders_sign "Sign the month's approvals"
    apply_end
    for name in tc1 n1; do
        [ "$(closed_status $name '"\(.version) \(.slot)"')" = '2 1' ]
    done
    [ "$(tccpctl perimeter show -o json | jq -r .strict)" = yes ]
    [ "$(tccpctl perimeter show --text | grep -c 'reference ')" = 1 ]
    closed_eventually web_is '.state == "running" and .shutdown == null'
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
    run -1 tccpctl ete approve approval --key key-2.pem --challenge "$challenge"
    [[ $output == *'already has all its signatures'* ]]
    tccpctl site apply site.conf
}

@test "the node has its zone, and a network with a NIC on it is not changed" {
    tccpctl perimeter show --text | grep -E 'attribute zone += a$'
    sed 's/^range = .*/&\nmtu = 1400/' site.conf >edited.conf
    run -1 tccpctl site apply edited.conf
    [[ $output == *'lan cannot be changed or removed while VMs have NICs on it'* ]]
    run -0 --separate-stderr tccpctl site apply site.conf --dry-run -o json
    [ "$(jq length <<<"$output")" = 0 ]
}

@test "site recover restores a wiped member from a backup that is older than the manifest" {
    audit=$(tccpctl site backup site.conf -o json | jq -r .audit)
    tccpctl host wipe tc1 --yes --timeout 15m
    [ "$(tccpctl cluster status --addr relay:tc1 --wait --timeout 5m -o json | jq -r .phase)" = empty ]
    run -2 tccpctl site apply site.conf
    [[ $output == *'tccpctl site recover site.conf tc1 --backup /'* ]]
    run -2 tccpctl site recover site.conf tc1 --backup first.backup --audit "$audit"
    closed_guide '4. Sign' site.md
    tccpctl site recover site.conf tc1 --backup first.backup --audit "$audit" --yes --wait --timeout 20m
    closed_works tc1 n1
    closed_launch later
    carol vm proof get later --needs-strict --wait --timeout 5m
}
