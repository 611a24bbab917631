#!/usr/bin/env bats
# When a proof may say `host profile: yes`: policies, key holders, coordinator and customer.
# The tests build on each other, because they follow one perimeter from its founding.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/support/boots.sh
    . "$TOP_SRCDIR/tests/support/boots.sh"
    # shellcheck source=tests/system/closed_hosts/host_profile.bash
    . "$TOP_SRCDIR/tests/system/closed_hosts/host_profile.bash"
    perimeter_lease=15s
    perimeter_accelerator=tcg
    perimeter_vm_uid=813000
    perimeter_exports=yes
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    perimeter_make 2 3
    cd "$perimeter" || return
    # That signed a manifest for development, which this perimeter must never have had.
    cp -rp ete ete-development
    rm ete/*.ledger
    sed -i '/^development/d' ./*/*.conf
    outside "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo" >&2
    perimeter_tool ete init other --name other --no-passphrase
    image_make foreign.efi node 1 "$(perimeter_tool ete show other -o json | jq -r .perimeter)"
    for name in member node; do
        image_make $name.efi $name 1
        image_make ${name}2.efi $name 2
    done
    for name in node node2 foreign; do
        predict --image $name.efi --out $name.policy
    done
    predict --values --name members --image member.efi --out members.policy
    predict --values --name members --image member.efi --image member2.efi --out members2.policy
    predict --values --name members --image member.efi --image node.efi --out opened.policy
    sed 's|^}|except_file = /opt/\n}|; /host_profile/d' node.policy >lax.policy
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

# has_profile NODE true|false, by the policy in force.
has_profile() {
    [ "$(perimeter_json 'select(.state == "live" and .appraised_policy == .policy_digest) |
        any(.traits[]; . == "host-profile")' node get "$1")" = "$2" ]
}

# proves VM true|false
proves() {
    [ "$(customer vm proof get "$1" --wait -o json | jq .host_profile)" = "$2" ]
}

# listed_as VM PROTECTION: in the customer's list, which may use what the client remembers.
listed_as() {
    [ "$(customer vm list -o json | jq -r ".[] | select(.name == \"$1\") | .protection")" = "$2" ]
}

# seal DIRECTORY [OPTION...]
seal() {
    customer image seal idle.raw --vcpu 1 --memory 32M --no-kernel-profile --out "$@"
}

# finds_no_node ARGUMENT...: while the closed nodes are cordoned, this `vm` command does not use the ordinary one.
finds_no_node() {
    run -1 customer vm "$@"
    echo "$output"
    [[ $output == *"no node c"*" run the VM"* ]]
}

# answers ANSWER ARGUMENT...: runs the customer's command on a terminal.
answers() {
    export -f customer perimeter_tool perimeter_addresses perimeter_names perimeter_port
    SHELL=$BASH script -qec "$(declare -p perimeter tccpctl programs); customer ${*:2}" /dev/null <<<"$1"
}

sign_and_apply() {
    sign 2 "$@"
    sign 3 "$@"
    apply
}

request_renewal() {
    rm -f request.endorsement
    perimeter_ctl cluster request --challenge "$(perimeter_tool ete challenge -o name)" --out request
}

@test "only a node image whose boot and files are pinned gets the claim" {
    [ "$(perimeter_tool policy compile node.policy -o json | jq .host_profile)" = true ]
    run -0 predict --image member.efi
    [[ $output != *host_profile* ]]
    run -0 predict --image node.efi --no-files
    [[ $output == *"will not have the host profile: files"* ]]
    [[ $output != *host_profile* ]]
    run -64 predict --image node.efi --image node2.efi
}

@test "predict notices a mix-up of the roles, and does not deny Secure Boot for PCR values" {
    mkdir -p member.root/usr/sbin
    touch member.root/usr/sbin/{tccp-init,tcd}
    run -1 predict --image node.efi --root member.root
    [[ $output == *"not the root of the node image"* ]]
    run -0 predict --image member.efi --root member.root
    run -0 predict --values --image node.efi --out mixed.policy
    [[ $output == *"warning: node.efi is a node image"* && $output != *"SECURE BOOT"* ]]
}

@test "a draft names a predicted policy by its reference set" {
    cp tc1/identity tc1.example
    cp n1/identity n1.example
    perimeter_tool perimeter draft tc1.example n1.example --member-policy members.policy --node-policy node.policy \
        --manufacturer-ca "$baseline/../ca/root.der" --operator operator.key.pub --perimeter "$(cat id)" --out draft 2>hint
    grep -e "--with node.policy --image NODE.efi" hint
    grep "reference $(digest node.policy.set) = enforced" draft
    run -0 perimeter_tool policy enable predicted node2.policy --manifest draft
    [[ $output == *"--image NODE.efi"* ]]
}

@test "lint and ete sign object to a claim in a policy that was widened" {
    for edit in "/ kernel = /a or = $perimeter_pcr_zero" "/ initrd = /a event 9 IPL optional = $perimeter_pcr_zero" \
        '/event 11 /d; /events =/s/,11//' '/^ *\(secure_boot\|pk\|kek\|db\|dbx\|authority\|other\) =/d' \
        '/^ *files\? /d' '/files = /a except_file = /opt/'; do
        sed "$edit" node.policy >edited.policy
        run -0 perimeter_tool policy lint edited.policy
        [[ $output == *host-profile-open* ]]
        closed_manifest 1 members.policy edited.policy
        refuses "approve the host profile" sign 1 --with edited.policy
    done
    # Lint cannot tell a program before the image from the firmware's own events, but a key holder can.
    sed "/ kernel = /i event 4 EFI_ACTION = $perimeter_pcr_zero" node.policy >edited.policy
    refuses "PCR 4 may be" sign 1 --with edited.policy --image node.efi
}

@test "members may boot nothing but member images of this perimeter and epoch" {
    closed_manifest 1 opened.policy
    refuses "PCR 4 may be" sign 1 --image member.efi --image node.efi
    [[ $output == *"lines have no effect"* ]]
    refuses "another perimeter" sign 1 --image foreign.efi
    image_make old.efi member 1 "$(cat id)" 0
    refuses "built for epoch 0" sign 1 --image old.efi
    image_make pinned.efi member 1 "$(cat id)" "1 tccp.succession=1-$perimeter_pcr_zero"
    refuses "succession 1 is missing" sign 1 --image pinned.efi
    closed_manifest 1 <(grep -v 'pcr 9 ' members.policy)
    refuses "any value in PCR 9" sign 1 --image member.efi
    closed_manifest 1 members.policy
    sed -i '/member_policy/a development = yes' manifest
    refuses development sign 1 --image member.efi
}

@test "key holders found a closed epoch, unless their ledgers are empty or know it as open" {
    closed_manifest 1 members.policy
    sign 1
    grep "kernel = $(sign 2 --image member.efi --image node.efi -o json | jq -r '.images[1].digest')" node.policy
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed
    image_boot tc1 member.efi
    perimeter_start tc1
    perimeter_local tc1 cluster bootstrap --out request --wait

    refuses "only a key that has signed the manifest" endorse 3 --image member.efi
    keys_forget
    sign 1 --out scratch.signed
    endorse 1 --out scratch.endorsement
    refuses "endorsed the epoch without" endorse 1 --image member.efi
    sign 2 --out scratch.signed
    grep ^unchecked ete-development/key-2.pem.ledger >>"$keys/key-2.pem.ledger"
    refuses "without a check" endorse 2 --image member.efi

    keys=ete
    endorse 1 --image member.efi
    cp request.endorsement.closed half.closed
    endorse 2
    perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
}

@test "without a complete statement, the client seals and sends nothing" {
    customer_user_make
    truncate -s 1M idle.raw
    printf '0: faf4\n1fe: 55aa\n' | xxd -r - idle.raw
    seal image
    run -1 customer vm launch image --name web --needs-host-profile
    [[ $output == *"have not stated"*"nothing was sent"* ]]
    mkdir -p .config/tccp
    echo 'needs-host-profile = true' >.config/tccp/strict.conf
    run -1 customer vm launch image --name web --context strict
    [[ $output == *"nothing was sent"*"the context sets"* ]]
    # To a client that has seen a statement, the operator is now withholding it.
    touch ".local/state/tccp/$(cat id).closed"
    refuses "nothing was sent" customer vm launch image --name web
    refuses "nothing was sent" customer vm launch image --name web --dry-run
    rm ".local/state/tccp/$(cat id).closed"
    run -1 customer vm launch image --name web
    [[ $output != *"host profile"* && $output != *ordinary* ]]
    [ ! -e image/web.launch ]
    refuses "have not stated" customer perimeter show --closed first.closed
    refuses "1 of 2 signatures" perimeter_ctl perimeter apply --closed half.closed
    perimeter_ctl perimeter apply --closed request.endorsement.closed --wait
    customer perimeter show --closed first.closed
}

@test "a manifest that would open the members is neither signed nor applied" {
    closed_manifest 2 opened.policy
    refuses "PCR 4 may be" sign 1
    refuses "PCR 4 may be" sign 1 --image member.efi
    keys_forget
    sign 1
    sign 2
    refuses "could open the members" apply
    refuses "another manifest" perimeter_ctl perimeter apply manifest.signed --closed first.closed
}

@test "an update adds images for members and nodes, and a third holder joins by the statement" {
    local shown=(--with node.policy --with node2.policy --image node.efi --image node2.efi)
    local members=(--image member.efi --image member2.efi)

    closed_manifest 2 members2.policy node.policy node2.policy
    refuses "has not checked the reference set" sign 2 "${members[@]}"
    refuses "none of the given node images" sign 2 "${members[@]}" "${shown[@]:0:4}"
    sign 2 "${members[@]}" "${shown[@]}"
    refuses "--closed FILE" sign 3 "${members[@]}" "${shown[@]}"
    refuses "1 of 2 signatures" sign 3 "${members[@]}" "${shown[@]}" --closed half.closed
    sign 3 "${members[@]}" "${shown[@]}" --closed first.closed
    perimeter_ctl policy upload node.policy node2.policy lax.policy
    apply
    image_boot n1 node.efi
    image_boot n2 node2.efi
}

@test "only a node with the host profile gets a volume's key, and not from an epoch below its lowest" {
    run -1 unlock n3
    [[ $output == *"sent no key for the volume"* ]]
    [ ! -e n3/drive/label ]
    echo 'epoch-min = 2' >>n1/nodeagent.conf
    run ! unlock n1
    [[ $output == *"epoch 1 is shown"* ]]
    sed -i /^epoch-min/d n1/nodeagent.conf
    eventually 30 tc1 -- unlock n1
    cp -a n1/drive n2
    run -1 unlock n2
    [[ $output == *"belongs to another TPM"* ]]
}

@test "the closed nodes have the trait, and the ordinary one does not" {
    for name in n1 n2 n3; do
        launcher_add $name
        [ $name = n3 ] || echo 'qemu-messages = false' >>$name/launcher.conf
        perimeter_start $name
        eventually 60 tc1 $name -- perimeter_node_serves $name
    done
    has_profile n1 true
    has_profile n2 true
    has_profile n3 false
    [ "$(perimeter_json 'map(.reported_as) | join(" ")' node list)" = "closed closed ordinary" ]
    perimeter_ctl node list | grep -E '^n1 +good +closed '
}

has_ended() {
    [[ $(perimeter_json .state vm get "$1") == @(lost|stopped) ]]
}

@test "a node can withhold what QEMU printed" {
    for name in n1 n3; do
        customer vm launch image --name on-$name --node $name --no-restart --wait
        kill -TERM "$(perimeter_qemus $name)"
        eventually 30 $name -- perimeter_logged $name " vm-ended vm=$(vm_id on-$name | cut -c 1-8)"
        eventually 30 $name tc1 -- has_ended on-$name
        customer vm delete on-$name --yes --wait
    done
    perimeter_logged n3 'terminating on signal'
    refute perimeter_logged n1 'terminating on signal'
}

@test "in a mixed perimeter, a launch without a choice warns a script and asks a person" {
    [ -e ".local/state/tccp/$(cat id).closed" ]
    cp -rp image unreserved
    run -1 answers n vm launch image --name unsure
    [[ $output == *"Allow ordinary hosts?"*"nothing was done"* ]]
    printf 'name = "unsure"\nimage = "image"\n' >unsure.vm
    run -1 answers n vm apply unsure.vm
    [[ $output == *"Allow ordinary hosts?"*"nothing was done"* ]]
    [ ! -e image/unsure.launch ]
    run -0 customer vm launch image --name unsure --dry-run -q
    [[ $output == *"warning: unsure may run on an ordinary node"* ]]
    run -0 customer vm launch image --name unsure --dry-run --allow-ordinary-hosts
    [[ $output != *warning* ]]
    answers y vm launch image --name unsure --node n3 --wait
    refuses "lacks the host profile" customer vm apply unsure.vm --context strict
    echo 'allow-ordinary-hosts = true' >>unsure.vm
    customer vm apply unsure.vm --context strict
    customer vm stop unsure --force --yes --wait
}

@test "the proof says yes only for a VM that required it, and verifies offline" {
    run -1 customer vm launch image --name web --needs-host-profile --node n3
    run -0 customer vm launch image --name web --needs-host-profile --node n1 --may-migrate --wait
    grep -iE '^host profile:? +yes' <<<"$output"
    [[ $output != *"its root can read"* ]]
    [ "$(perimeter_tool vm proof verify image/web.proof --perimeter "$(cat id)" -o json | jq '.[0].host_profile')" = true ]
    customer vm launch image --name plain --allow-ordinary-hosts --node n1 --may-migrate --wait
    proves plain false
    run -64 customer vm launch image --name plain --again --needs-host-profile
    run -64 customer vm launch image --name plain --again
    run -1 customer vm launch image --name plain --again --allow-ordinary-hosts -o json
    [[ $output == *already-exists* ]]
    run -1 customer vm launch image --name web --again -o json
    [[ $output == *already-exists* ]]

    # The record ends with a key holder's signature. Without it, the coordinator's word is not enough.
    cp -rp image forged
    truncate -s -4 forged/web.launch
    printf XXXX >>forged/web.launch
    [ "$(customer vm proof verify forged/web.proof -o json | jq '.[0].host_profile')" = false ]
}

@test "lists and proofs say who can read a VM, but not from a closed node alone, and not to an operator" {
    run -0 customer vm list
    echo "$output"
    grep -E '^web +running +closed hosts' <<<"$output"
    grep -E '^plain +running +root can read' <<<"$output"
    [ "$(wc -L <<<"$output")" -le 100 ]
    # Both run on the same closed node.
    [ "$(perimeter_json '.node + " " + .protection' vm get plain)" = "n1 unverified" ]
    [ "$(perimeter_json '.node + " " + .protection + " " + .protection_reason' vm get web)" = "n1 unverified no-key" ]
    for command in "get web" "proof get web" "proof verify image/web.proof"; do
        # shellcheck disable=SC2086
        run -0 customer vm $command
        echo "$output"
        [[ ${lines[0]} == "web "@(runs|ran)" on closed hosts, which are built to keep their operator out." ]]
        [ ${#lines[@]} -le 25 ]
        [[ $output != *@(PSEUDONYM|LEAF|TREE|"CPU FEATURES")* ]]
    done
    [[ $output == "web ran "* ]]
    [[ $(customer vm proof get web -o wide) == *PSEUDONYM*"AUDIT LEAF"*"TREE HEAD"* ]]
    [[ $(customer vm get plain) == *"assume that root on its hosts can read it"* ]]
    # The coordinator has signed `closed` in this proof, but the record lacks the key holders' statement.
    [ "$(customer vm proof verify forged/web.proof -o json | jq -r '.[0].protection')" = ordinary ]
}

@test "a list remembers its proofs, and survives damage to that file and concurrent runs" {
    local file inode end pids=()

    listed_as web closed
    file=$(echo .local/state/tccp/verified/*)
    inode=$(stat -c %i "$file")
    listed_as web closed
    [ "$(stat -c %i "$file")" = "$inode" ]
    # The last two bytes of an entry have its level. This makes each one `strict`.
    for ((end = $(stat -c %s "$file"); end > 32; end -= 114)); do
        printf '\5' | dd "of=$file" bs=1 seek=$((end - 2)) conv=notrunc status=none
    done
    listed_as plain ordinary
    rm "$file"
    for _ in 1 2 3; do
        listed_as web closed &
        pids+=($!)
    done
    for pid in "${pids[@]}"; do
        wait "$pid"
    done
    [ "$(echo .local/state/tccp/verified/*)" = "$file" ]
}

@test "a VM that fails verification is never shown as protected, whatever was remembered" {
    local file

    listed_as web closed
    file=.local/state/tccp/owners/$(vm_id web)
    mkdir -p "${file%/*}"
    echo damaged >"$file"
    run -0 customer vm list -q
    [[ $output == *"cannot verify web"*"damaged file"* ]]
    grep -E '^web +running +PROOF FAILED' <<<"$output"
    listed_as web failed
    listed_as plain ordinary
    rm "$file"
    listed_as web closed
}

@test "the disk engine serves a protected VM's ephemeral disk even in an older format" {
    local old=$TOP_BUILDDIR/releases/3052f1a/build/cli/tccpctl

    [ -x "$old" ] || skip "release 0.3 is not built"
    tool=$old customer vm launch image --name brief --needs-host-profile --ephemeral --node n1 --wait
    [ "$(perimeter_json .guest_version vm get brief)" = 3 ]
    perimeter_logged n1 "disk-set-up vm=$(vm_id brief | cut -c 1-8)"
    customer vm stop brief --force --yes --wait
}

@test "a proof without the profile fails on request" {
    customer vm proof verify image/plain.proof
    customer vm proof verify image/web.proof --needs-host-profile
    refuses "plain lacks the host profile" customer vm proof verify image/{plain,web}.proof --needs-host-profile -q
    refuses "lacks the host profile" customer vm proof get plain --needs-host-profile
    refuses "lacks the host profile" customer vm proof get image/plain.launch --needs-host-profile
    refuses "lacks the host profile" customer vm proof verify image/plain.proof --context strict
    customer vm proof verify image/plain.proof --context strict --allow-ordinary-hosts
}

@test "migration, restart, data disks and copies stay on closed nodes" {
    run -1 perimeter_ctl vm migrate web --node n3
    perimeter_ctl vm migrate web --node n2 --wait --timeout 90s
    eventually 20 tc1 n2 -- listed_as web closed
    proves web true
    for name in web plain; do
        customer vm stop $name --force --yes --wait
        customer vm disk add $name $name-data 1M
        customer vm disk detach $name $name-data --yes
    done
    # A stopped VM has no proof, so only a client that has seen one can say anything.
    [[ $(customer vm get web) == "When last verified, web ran on closed hosts"* ]]
    listed_as plain ordinary
    rm -r .local/state/tccp/verified
    listed_as web unverified
    refuses "cannot pass between" customer vm disk attach plain web-data
    refuses "cannot pass between" customer vm disk attach web plain-data
    customer vm disk attach web web-data
    run -1 customer vm start web --node n3
    customer vm start web --node n1 --wait
    proves web true
    echo 'may-migrate = true' >vm-policy
    customer vm copy web twin --policy vm-policy --wait --timeout 90s
    proves twin true
    customer vm stop twin --force --yes --wait
    customer vm launch image --name far --node n2 --needs-host-profile --wait --timeout 90s
    customer vm disk add far far-data 1M --wait
    customer vm stop far --force --yes --wait
    customer vm delete far --yes
    eventually 30 n2 -- compgen -G 'n2/state/disks/deleted/*/keys'
    customer vm launch image --name near --node n1 --needs-host-profile --wait --timeout 90s
    customer vm disk attach near far-data --wait
    customer vm stop near --force --yes --wait
    customer vm delete near --yes
}

@test "the page of a protected VM shows a verified chain, and each release of its key" {
    # shellcheck source=tests/system/monitoring/web.bash
    . "$TOP_SRCDIR/tests/system/monitoring/web.bash"
    personal_start carol --no-browser
    eventually 30 carol -- vm_page_has web 'id=protection class=good><h2>web runs on closed hosts'
    chain_is Verified,Verified,Verified,Verified,Verified
    grep 'Verified and complete' seen
    grep '>Migration<' seen
    [ "$(sed -n "s/.*<samp title='\([^']*\)'.*/\1/p" seen | tac)" = \
        "$(customer audit verify web -o json | jq -r '.releases[].pseudonym')" ]
    personal_has '>web<.*>closed hosts<'
    process_end carol
}

@test "with the closed nodes cordoned, a forgotten flag sends no backup to the ordinary node" {
    perimeter_ctl node cordon n1
    perimeter_ctl node cordon n2
    finds_no_node copy web backup --leave-out web-data --timeout 90s
    finds_no_node import backup --name leak
    finds_no_node launch backup --name leak
    echo 'needs-host-profile = false' >off-policy
    finds_no_node launch backup --name leak --policy off-policy
    finds_no_node import backup --name leak --policy off-policy --context strict
    # Nothing but the key is left to say what the backup needs.
    cp -r backup bare
    rm bare/settings bare/vm.key
    finds_no_node launch bare --name leak --key-file - <backup/vm.key
    printf 'name = "leak"\nimage = "bare"\nkey-file = "backup/vm.key"\n' >leak.vm
    finds_no_node apply leak.vm --yes
}

@test "backups keep the requirement between this client and that of release 0.3" {
    local old=$TOP_BUILDDIR/releases/3052f1a/build/cli/tccpctl

    [ -x "$old" ] || skip "release 0.3 is not built"
    tool=$old finds_no_node import backup --name leak
    tool=$old customer vm export web old-backup --leave-out web-data --timeout 90s
    finds_no_node launch old-backup --name leak --dry-run
    [[ $output == *"reserved for closed hosts"* ]]
    printf x >>old-backup/settings
    finds_no_node launch old-backup --name leak --dry-run
}

@test "an image stays reserved by its key, by the file beside that, or by a launch record" {
    finds_no_node launch image --name leak
    finds_no_node launch unreserved --name leak --key-file image/vm.key
    finds_no_node launch unreserved --name leak --context strict --dry-run
    # Release 0.3 left only the record.
    cp image/web.launch unreserved
    finds_no_node launch unreserved --name leak --dry-run
    truncate -s 9 unreserved/web.launch
    finds_no_node launch unreserved --name leak --dry-run
    rm unreserved/web.launch
    customer vm launch unreserved --name leak --dry-run
    seal reserved --needs-host-profile
    finds_no_node launch reserved --name leak
}

@test "an ordinary VM does not boot a reserved rescue image, and under a strict context none" {
    run ! customer vm start plain --rescue reserved --allow-ordinary-hosts
    [[ $output == *"the image is reserved for closed hosts"* ]]
    run ! customer vm start plain --rescue unreserved --context strict
    [[ $output == *"the context sets needs-host-profile"*--allow-ordinary-hosts* ]]
    # The client agrees now, and the coordinator finds that node cordoned.
    finds_no_node start plain --rescue unreserved --context strict --allow-ordinary-hosts --node n1
}

@test "a rescue keeps the requirement, also without the launch record" {
    customer vm rescue "$(find shared -name "$(vm_id twin)")" --image twin --out rescued
    finds_no_node import rescued --name leak
    rm twin/twin.launch
    customer vm rescue "$(find shared -name "$(vm_id twin)")" --image twin --out guessed
    rm guessed/settings
    finds_no_node launch guessed --name leak
    customer vm rescue "$(find shared -name "$(vm_id plain)")" --image image --out ordinary
    customer vm import ordinary --name leak --dry-run
}

@test "an owner can still choose ordinary hosts, for one launch" {
    run -64 customer vm launch image --name chosen --allow-ordinary-hosts --needs-host-profile
    run -0 customer vm import backup --name chosen --policy off-policy --dry-run -q
    [[ $output == *"may run on an ordinary node"* ]]
    customer vm apply leak.vm --allow-ordinary-hosts --dry-run
    customer vm import backup --name chosen --allow-ordinary-hosts --context strict --wait
    [ "$(perimeter_json .node vm get chosen)" = n3 ]
    customer vm stop chosen --force --yes --wait
    finds_no_node launch backup --name leak
    perimeter_ctl node uncordon n1
    perimeter_ctl node uncordon n2
}

@test "the trait follows the set that accepts the node, and a staged set gives none" {
    listed_as web closed
    closed_manifest 3 members2.policy lax.policy node.policy=staged node2.policy
    sign_and_apply --with lax.policy
    eventually 40 tc1 n1 -- has_profile n1 false
    listed_as web ordinary
    proves web false
    closed_manifest 4 members2.policy lax.policy node.policy node2.policy
    refuses "is withdrawn" sign 2
    inventory_restore 2
    inventory_restore 3
    sign_and_apply
    eventually 40 tc1 n1 -- has_profile n1 true
    proves web true
}

@test "another set does not excuse a file on a closed node" {
    ima_measure n2 /opt/reader "$(digest id)"
    eventually 40 tc1 n2 -- perimeter_logged tc1 'file-not-allowed.*/opt/reader'
    process_end n2
    image_boot n2 node2.efi
    perimeter_start n2
    eventually 60 tc1 n2 -- has_profile n2 true
}

@test "renewal and succession keep the statement, but an empty ledger cannot start it" {
    local shown=(--image member.efi --image member2.efi --image node.efi --image node2.efi
        --with node.policy --with node2.policy --with lax.policy)

    request_renewal
    keys_forget
    sign 1 "${shown[@]}" --out scratch-4.signed
    refuses "already running" endorse 1 "${shown[@]}"
    run -0 endorse 2 -q --out unaware.endorsement
    [[ $output == *"checks neither TPMs nor withdrawals"* ]]
    keys=ete
    endorse 2
    endorse 3
    perimeter_ctl perimeter apply --endorsement request.endorsement
    proves web true

    perimeter_tool ete new-key ete/key-4.pem --no-passphrase
    perimeter_tool ete succeed --remove "$(base64 -d ete/key-1.pem.pub | digest -)" --add ete/key-4.pem.pub \
        --key ete/key-2.pem --yes
    perimeter_tool ete succeed --key ete/key-3.pem --yes
    closed_manifest 5 members2.policy lax.policy node.policy node2.policy
    sign 2
    keys_forget
    cp ete/succession-1.signed "$keys"
    refuses "only a new key" sign 3 "${shown[@]}" --closed first.closed
    echo "endorsement 9 $(digest id)" >"$keys/key-4.pem.ledger"
    refuses "only a new key" sign 4 "${shown[@]}" --closed first.closed
    keys=ete
    run -0 sign 4 "${shown[@]}" --closed first.closed
    [[ $output == *"warning: the statement is by the former key holders"* ]]
    [[ $output == *"does not pin succession 1"* ]]
    request_renewal
    endorse 2
    endorse 4
    perimeter_ctl perimeter apply manifest.signed --endorsement request.endorsement --succession ete/succession-1.signed
    proves web true
}

@test "a member that joined in the new image keeps the statement through a recovery" {
    perimeter_ctl perimeter show --out bundle
    image_boot tc2 member2.efi
    perimeter_start tc2
    eventually 60 tc1 tc2 -- has_two_voters
    process_signal tc1 -KILL
    process_end tc1
    eventually 30 tc2 -- perimeter_local tc2 cluster recover --out recovery
    for key in 2 4; do
        perimeter_tool ete recover recovery --manifest manifest.signed --key ete/key-$key.pem --yes
    done
    perimeter_local tc2 cluster recover --order recovery.order --yes --wait
    eventually 90 tc2 n1 -- proves web true
}

@test "where all hosts are closed, the profile is the default, and vm apply leaves it in place" {
    closed_manifest 6 members2.policy node.policy node2.policy lax.policy=staged
    sed -i 's/ policy = any/ policy = compute/' manifest
    sign 2
    sign 4
    perimeter_ctl perimeter apply manifest.signed --accept stranded-disks
    eventually 60 tc2 n1 -- has_profile n1 true
    cp -rp unreserved fresh
    printf 'name = "default"\nimage = "fresh"\nnode = "n1"\n' >default.vm
    run -0 customer vm apply default.vm
    [[ $output == *"the default where all hosts are closed"* ]]
    proves default true
    [ "$(customer vm apply default.vm -o json | jq .changed)" = false ]
    customer vm stop default --force --yes --wait
}

@test "a set for another perimeter gives no trait" {
    local old=$TOP_BUILDDIR/releases/6cb373a0/build/cli/tccpctl

    [ -x "$old" ] || skip "release 0.4 is not built"
    # No key holder would check this set, so their ledgers are forged, which only release 0.4 believes.
    closed_manifest 7 members2.policy foreign.policy
    sed -i 's/ policy = any/ policy = compute/' manifest
    for key in 2 4; do
        echo "checked 1 $(digest foreign.policy.set)" >>ete/key-$key.pem.ledger
        refuses "none of the given node images" sign $key --with foreign.policy
        tool=$old sign $key
    done
    perimeter_ctl perimeter apply manifest.signed --with foreign.policy --accept stranded-disks
    process_end n2
    image_boot n2 foreign.efi
    perimeter_start n2
    eventually 60 tc2 n2 -- has_profile n2 false
    run customer vm launch unreserved --name unsure --dry-run
    [[ $output == *"may run on an ordinary node"* ]]
}
