#!/usr/bin/env bats
# The example playbook of docs/guide/apply.md. The VM has an empty disk, so the tasks inside the guest are not run.
# Each test can run alone.
# network: its own

load apply

play() {
    run env LC_ALL=C.UTF-8 ansible-playbook -i inventory vms.yml "$@" </dev/null
    echo "$output"
    [ "$status" = 0 ]
}

@test "the playbook launches a VM and saves the inventory, and then has nothing to change" {
    cp "$TOP_SRCDIR"/ansible/examples/* site
    cd site
    mv image web
    mkdir inventory
    ssh-keygen -q -t ed25519 -N '' -f id_ed25519
    play --check
    grep -E '^localhost .* changed=2 ' <<<"$output"
    run -4 tccpctl vm get web
    play --skip-tags guests
    grep "$(vm_id web)" inventory/tccp.yml
    play --skip-tags guests
    grep -E '^localhost .* changed=0 ' <<<"$output"
}
