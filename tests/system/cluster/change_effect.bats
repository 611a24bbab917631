#!/usr/bin/env bats
# What `perimeter apply` and `node revoke` say about a real VM and its local disk.
# The tests of this file build on each other: they share one perimeter and one VM.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/system/vms/small_guest.bash
    . "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
    export perimeter_accelerator=tcg perimeter_unshared=yes perimeter_lease=15s
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    cluster_with_launchers 823000
    customer_user_make
    small_guest_seal idle image
    customer vm launch "$perimeter/image" --name web --node n1 --require zone=n1 --wait
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
}

# Signs the first manifest, edited by this script of sed, under the next version.
sign_edited() {
    perimeter_manifest $(($(sed -n 's/^ *version = //p' "$perimeter/manifest") + 1))
    sed -i "$1" "$perimeter/manifest"
    perimeter_sign
}

apply() {
    perimeter_ctl perimeter apply "$perimeter/manifest.signed" "$@"
}

# The kind, name and change of each item in $output.
items() {
    jq -r '[.effect.items[] | "\(.kind) \(.name) \(.change)"] | join(", ")' <<<"$output"
}

@test "a manifest that drops a node with a local disk is refused, with the command that would go ahead" {
    local command

    sign_edited '/^node n1 /,/^}/d'
    run -1 --separate-stderr apply -o json
    [ "$(items)" = "node n1 dropped, disk web stranded, vm web interrupted" ]
    # shellcheck disable=SC2154  # set by run
    [ "$(jq -r .error.code <<<"$stderr")" = stranded-disks ]
    run -1 apply --accept quorum-loss
    command=${output#*To go ahead anyway: tccpctl }
    eval "perimeter_tool ${command%%$'\n'*} --dry-run"
    run -64 apply --accept everything
    version_is 1
}

@test "so is one that takes away an attribute that the VM requires" {
    sign_edited 's/attribute zone = n1/attribute zone = elsewhere/'
    run -1 --separate-stderr apply -o json
    [ "$(items)" = "node n1 relabeled, disk web stranded" ]
}

@test "so is one whose policy does not allow what the node has booted" {
    local other
    other=$(printf '1%.0s' {1..64})

    # With two values allowed, only the node's last quote tells which one it has.
    sign_edited "/^node n1 /,/^}/s/= any/= own/; \$a policy own {\n pcr 7 = $other\n pcr 7 = ${other//1/0}\n}"
    apply --wait
    eventually 20 tc1 -- version_is 4
    sign_edited "/^node n1 /,/^}/s/= any/= own/; \$a policy own {\n pcr 7 = $other\n}"
    run -1 --separate-stderr apply -o json
    [ "$(items)" = "node n1 excluded, disk web stranded, vm web interrupted" ]
}

@test "a dry run shows the effect, exits as the change would, and changes nothing" {
    sign_edited "/^node n1 /,/^}/s/ek = \(.*\)/ek = 000b$(printf '2%.0s' {1..64})\n replaces = \1/"
    run -0 apply --dry-run
    [[ $output == *"node n1 is replaced: it runs 1 VM and holds 1 local disk; the new host needs the same drives"* ]]
    sign_edited "/^node n1 /,/^}/s/ek = .*/ek = 000b$(printf '2%.0s' {1..64})/"
    run -1 apply --dry-run -o json
    [[ $output == *undeclared-replacement* ]]
    run -0 perimeter_ctl node revoke n1 --dry-run
    [[ $output == *"disk web is stranded"*"nothing was changed"* ]]
    run -4 perimeter_ctl node revoke n9 --dry-run
    version_is 4
    node_is n1 live
}

@test "dropping a node without disks, and a policy value that no node has, needs no consent" {
    sign_edited "/^node n2 /,/^}/d; /^node n1 /,/^}/s/= any/= own/; \$a policy own {\n pcr 7 = $(printf '%064d' 0)\n}"
    run -0 apply -o json
    [ "$(items)" = "node n2 dropped" ]
    [ "$(jq '.applied and .revision > 0' <<<"$output")" = true ]
}

@test "a revocation names the disks that it strands, and goes ahead" {
    run -0 perimeter_ctl node revoke n1 --reason "it's stolen" --yes
    [[ $output == *"disk web is stranded: the VM's boot disk, local to node n1, which is revoked"* ]]
    [ "$(perimeter_json '"\(.state): \(.detail)"' node get n1)" = "revoked: it's stolen" ]
}
