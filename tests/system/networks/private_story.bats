#!/usr/bin/env bats
# A customer in a context from `join` gets two Debian VMs in a private network with three commands.
# network: its own
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

# shellcheck source=tests/system/share/share.bash
. "$TOP_SRCDIR/tests/system/share/share.bash"
share_network=yes
share_store=yes
perimeter_lease=120s
perimeter_vm_memory_mib=2048

nodes_prepare() {
    echo 'record-tenants = true' | tee -a n?/nodeagent.conf >/dev/null
}

# The image store's server also plays Debian's mirror.
setup_file() {
    local disk mirror=store/objects/mirror/bookworm/latest name=debian-12-genericcloud-amd64.qcow2

    [ "$(id -u)" = 0 ] || return 0
    disk=$(outside "$TOP_SRCDIR/guest/build-cloud-image" --for-tests "$TOP_BUILDDIR/tests/guest/cloud" small)
    share_before_start=nodes_prepare share_found 995200
    mkdir -p $mirror
    cp "$disk" $mirror/$name
    (cd $mirror && sha512sum -b $name >SHA512SUMS)
    perimeter_ctl quota set carol --dedicated 1
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

tccpctl() {
    tool='env' customer "SSL_CERT_FILE=$perimeter/store/certificate.pem" "TCCP_IMAGE_MIRROR=$(<store/url)/mirror" \
        "$programs/cli/tccpctl" "$@"
}

# The small image has no ping, so this reads the greeting of db's SSH server.
db_answers() {
    tccpctl vm ssh web -- "timeout 20 bash -c 'head -n 1 </dev/tcp/db.acme.internal/22'" | grep '^SSH-2.0'
}

@test "a VM reaches a dedicated one by its private name" {
    tccpctl vm launch debian-12 --name db --private acme --dedicated
    tccpctl vm launch debian-12 --name web --private acme
    eventually 600 n1 n2 -- db_answers
    tccpctl vm ssh web -- getent hosts db.acme.internal | grep "^$(customer_json .private_address vm get db) "
    tccpctl vm get web | grep 'web.acme.internal, 1 peer$'
}
