#!/usr/bin/env bats
# What customers and auditors can read and prove of the audit log. audit_faults.bats has the disasters.
# The tests of this file build on each other: one perimeter lives through all of them.

# shellcheck source=tests/system/audit/audit.bash
. "$TOP_SRCDIR/tests/system/audit/audit.bash"

setup_file() {
    load_support
    cluster_with_launchers 816000
    cd "$perimeter" || return 1
    customer_add carol
    customer_add mallory
    user_add ada auditor
}

@test "an owner proves every release of a VM's key, also offline and after the VM is deleted" {
    as carol vm launch image-carol --name web --node n1 --may-migrate --wait
    as operator vm migrate web --node n2 --wait
    as operator vm stop web --force --wait
    as carol vm start web --wait
    as carol vm stop web --force --wait
    as carol vm delete web --yes
    releases_are carol web launch-authorized migration-authorized restart-authorized
    as carol audit export web --out web.audit
    [ "$(offline audit verify web --file web.audit -o json | jq '[.releases[].pseudonym] | unique | length')" = 3 ]
    exits 0 offline audit list --file web.audit --kind vm-deleted
    [ "${#lines[@]}" = 2 ]
    exits 4 offline audit verify db --file web.audit
    exits 1 as carol audit export web --out web.audit
}

@test "a customer learns nothing about nodes or other customers' VMs" {
    local web other

    as mallory vm launch image-mallory --name other --wait
    as mallory vm stop other --force --wait
    web=$(field carol .vm audit verify web)
    other=$(field mallory .vm audit verify other)
    [ "$(field carol '[.[].vm] | unique | join(" ")' audit list)" = "$web" ]
    exits 0 as carol audit list -o wide
    refute grep -wE 'n1|n2' <<<"$output"
    exits 4 as carol audit verify "$other"
    exits 64 as carol audit export --out all.audit
    exits 5 as carol audit import web.audit
}

@test "an auditor verifies the whole log, in which refusals and notes stand as they were made" {
    as operator audit note 'Replaced "PSU 2" in Zürich'
    exits 5 as operator vm delete other --yes
    exits 1 as operator user add ada --role auditor --public-key ada.key.pub
    as ada audit export --out all.audit
    # A new leader repeats a release that was under way.
    repeated=$(field ada 'map(select(.key_release)) | length' audit list --kind key-reissued)
    [ "$(offline audit verify --file all.audit -o json | jq -c '[.complete, .entries - .tree_size, .key_releases]')" = \
        "[true,0,$((4 + repeated))]" ]
    [ "$(field ada '.[0].fields[0].value' audit list --kind audit-note)" = 'Replaced "PSU 2" in Zürich' ]
    [ "$(field ada '.[-1].refusal' audit list --kind user-added)" = already-exists ]
    as ada audit verify --since web.audit
}

@test "an export that was changed, cut off or converted is refused by name" {
    cp web.audit changed
    overwrite changed migration-authorized
    refused audit-altered offline audit verify --file changed
    head -c -4 web.audit >changed
    refused audit-altered offline audit verify --file changed
    sed 's/$/\r/' web.audit >changed
    refused audit-altered offline audit verify --file changed
    [[ $output == *"line endings"* ]]
}

@test "a leader whose files were edited gets the entries from another member" {
    overwrite "$(leader)/state/audit/entries" migration-authorized
    releases_are carol web launch-authorized migration-authorized restart-authorized
    eventually 20 tc1 tc2 tc3 -- stores "$(leader)" migration-authorized
}

all_have_given_up() {
    [ "$(grep -l audit-entries-missing "$run"/tc[123].log | wc -l)" = 3 ]
}

@test "an entry that all members have lost is named, and an import brings it back" {
    local name index

    index=$(field carol '.releases[] | select(.kind == "restart-authorized") | .index' audit verify web)
    for name in tc1 tc2 tc3; do
        overwrite "$name/state/audit/entries" restart-authorized
    done
    refused audit-gap as carol audit verify web
    [[ $output == *"entry $index "* ]]
    [ "$(field ada .gaps audit verify --allow-gaps)" = "[{\"first\":$index,\"last\":$index}]" ]
    [ "$(field operator 'map(.audit_missing) | max' cluster members)" = 1 ]
    # The next leader has also asked for the entry in vain, and must not go by that answer.
    eventually 60 tc1 tc2 tc3 -- all_have_given_up
    as operator audit import all.audit
    as operator cluster step-down
    releases_are carol web launch-authorized migration-authorized restart-authorized
}

none_stores() {
    refute grep -qa "$1" tc[123]/state/audit/entries
}

@test "pruned entries leave every member, and customers and auditors are told" {
    local size

    size=$(offline audit verify --file all.audit -o json | jq .tree_size)
    as operator audit note not-exported
    exits 5 as ada audit prune all.audit --yes
    exits 1 as operator audit prune web.audit --yes
    exits 64 as operator audit prune all.audit --before $((size + 1)) --yes
    [ "$(field operator .pruned audit prune all.audit --yes)" = "$size" ]
    [ "$(field operator .pruned audit prune all.audit --yes)" = 0 ]
    eventually 60 tc1 tc2 tc3 -- none_stores launch-authorized
    refused audit-gap as carol audit verify web
    [[ $output == *"pruned those before entry $size"* ]]
    refused audit-gap as ada audit verify
    [ "$(field carol '[.complete, .key_releases]' audit verify web --allow-pruned)" = \
        "[false,$(offline audit verify web --file web.audit -o json | jq '.releases | length')]" ]
    as ada audit export --out rest.audit
    [ "$(offline audit verify --file rest.audit --allow-pruned -o json | jq .pruned_before)" = "$size" ]
    [ "$(field operator .stored audit import all.audit)" = 0 ]
    none_stores launch-authorized
}

@test "a member that lost its files fetches the hashes of pruned entries, and --allow-pruned excuses no other gap" {
    local name

    name=$(leader)
    truncate -s 0 "$name/state/audit/tree"
    as carol audit verify web --since web.audit --allow-pruned
    as ada audit verify --allow-pruned
    none_stores launch-authorized
    for name in tc1 tc2 tc3; do
        eventually 30 "$name" -- stores "$name" not-exported
        overwrite "$name/state/audit/entries" not-exported
    done
    refused audit-gap as ada audit verify --allow-pruned
}
