#!/usr/bin/env bats
# The example playbook of docs/guide/apply.md, with a Debian guest.
# The tests of this file build on each other: they use the same guest.
# network: its own

load apply

play() {
    run env LC_ALL=C.UTF-8 ANSIBLE_TIMEOUT=120 ANSIBLE_PIPELINING=1 ANSIBLE_SSH_ARGS='-o ControlMaster=no' \
        ansible-playbook -i inventory --private-key id_ed25519 vms.yml "$@" </dev/null
    echo "$output"
    [ "$status" = 0 ]
}

@test "the playbook launches a VM and configures its guest, and then has nothing to change" {
    local disk

    disk=$(outside "$TOP_SRCDIR/guest/build-cloud-image" --for-tests "$TOP_BUILDDIR/tests/guest/cloud")
    cp -r "$TOP_SRCDIR"/ansible/examples/* site
    cd site
    mkdir inventory
    ssh-keygen -q -t ed25519 -N '' -f id_ed25519
    tccpctl image seal "$disk" --out web --vcpu 1 --memory 512M --no-kernel-profile
    play --check
    grep -E '^localhost .* changed=2 ' <<<"$output"
    run -4 tccpctl vm get web
    play
    tccpctl vm ssh debian@web -i id_ed25519 -F none -- cat /etc/motd | grep "VM $(vm_id web)\."
    play
    [ "$(grep -cE '^(localhost|web) .* changed=0 ' <<<"$output")" = 2 ]
}

@test "with restart=true, it turns on tokens in a guest that cloud-init has already set up" {
    cd site
    echo 'tokens = {"startup-integrity"}' >>web.vm
    play -e restart=true
    grep -E '^web .* changed=0 ' <<<"$output"
    tccpctl vm ssh debian@web -i id_ed25519 -F none -- sudo tccp-token service | grep '^eyJ'
}
