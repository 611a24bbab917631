#!/usr/bin/env bats
# The packages on hosts with systemd and a running VM, which start with the tarball of 14f753e, the last release that
# had no packages.
# The tests build on each other: they install, upgrade, purge and install again.

load packages

# Lays out the release's files as its `make install` did with --prefix=/usr --sysconfdir=/etc.
release_stage() {
    local release=$1 usr=$2/usr unit

    install -D -t "$usr/bin" "$release/build/cli/tccpctl"
    find "$release"/build/{tcd,nodeagent} -type f -executable -exec install -D -t "$usr/sbin" {} +
    install -D -m 644 -t "$usr/share/man/man8" "$release"/source/docs/man/*.8
    install -D -m 644 -t "$usr/lib/sysusers.d" "$release/source/packaging/systemd/tccp.sysusers.conf"
    install -D -m 644 -t "$usr/lib/sysctl.d" "$release/source/packaging/systemd/60-tccp.conf"
    mkdir -p "$usr/lib/systemd/system"
    for unit in "$release"/source/packaging/systemd/*.in; do
        sed 's|@sbindir@|/usr/sbin|; s|@sysconfdir@|/etc|' "$unit" >"$usr/lib/systemd/system/$(basename "$unit" .in)"
    done
}

setup_file() {
    local commit=14f753e host status=0

    "$TOP_SRCDIR/build-aux/build-release" "$commit" "$TOP_BUILDDIR/releases/$commit" || status=$?
    [ "$status" != 77 ] || skip "the git history does not reach release $commit"
    [ "$status" = 0 ]
    hosts_begin
    release_stage "$TOP_BUILDDIR/releases/$commit" "$TCCP_LAB/shared/release"
    for host in tc1 n1; do
        on $host 'tar -c -C release usr | tar -x -C /; systemd-sysusers'
    done
    hosts_configure
    hosts_add_customer
    carol vm launch image --name web --location file:///srv/tccp/image --wait --timeout 3m
}

teardown_file() {
    hosts_finish
}

install_all() {
    on tc1 'apt-get install -y --reinstall ./packages/tccp-{coordinator,cli,web}_*.deb'
    on n1 'apt-get install -y --reinstall ./packages/tccp-{nodeagent,cli}_*.deb'
}

daemon_pids() {
    on tc1 'pgrep -x tcd' && on n1 'pgrep -x tccp-launcher; pgrep -x nodeagent; pgrep ^qemu'
}

guest_counts() {
    carol vm log web | grep -a 'count [0-9]'
}

@test "packages replace the tarball and then themselves, and neither they nor needrestart restart anything" {
    local before host

    before=$(daemon_pids)
    install_all
    install_all
    for host in tc1 n1; do
        run on $host 'needrestart -l -r a'
        [[ $output == *"being deferred"*"systemctl restart "@(tcd|tccp-launcher).service* ]]
        [ "$(on $host 'tccpctl doctor -o name | uniq')" = restart-pending ]
    done
    [ "$(daemon_pids)" = "$before" ]
    on tc1 'systemctl is-enabled tcd; [ -z "$(dpkg --verify tccp-coordinator)" ]'
    on n1 'systemctl is-enabled tccp-launcher'
}

@test "a service without configuration is not enabled, and does not start on request" {
    refute on tc1 'systemctl is-enabled tccp-web'
    on tc1 'systemctl start tccp-web'
    refute on tc1 'pgrep -x tccp-web'
}

@test "the old launcher starts a VM with the new helpers" {
    carol vm stop web --force --wait --timeout 2m
    carol vm start web --wait --timeout 2m
    wait_until 120 guest_counts
}

@test "support collects the cluster's state and the journal, but no key, password or console output" {
    local host pids

    # The node has the image in its cache, so the location is only recorded.
    carol vm launch image --name other --location 'http://127.0.0.1:1/hunter2' --wait --timeout 3m
    carol vm stop other --force --wait --timeout 2m
    # This puts a URL into the journal of a unit that support reads, and that n1 does not have.
    on n1 'systemd-run --unit=tccp-web --wait true https://carol:hunter2@localhost/; journalctl --sync'
    for host in tc1 n1; do
        on $host "tccpctl support $host.tar.gz -o json | jq -e '.missing == []'
            mkdir -p reports/$host; tar -xf $host.tar.gz --strip-components=1 -C reports/$host"
    done
    cd "$TCCP_LAB/shared"
    jq empty reports/*/*.json
    jq -e 'map(.name) | sort == ["other", "web"]' reports/n1/vms.json
    grep -q 'registered node=n1' reports/n1/journal.txt
    grep -qF 'https://[removed]' reports/n1/journal.txt
    refute grep -rE 'hunter2|PRIVATE KEY|count [0-9]' reports
    refute grep -rF "$(sed -n 3p alice.key)" reports
    cp "$TOP_BUILDDIR/tests/support/tools/secret_scan" .
    for host in tc1 n1; do
        pids=$(on $host 'pgrep -d, -x "tcd|nodeagent"')
        on $host "./secret_scan -k image/vm.key -r image/web.launch $pids reports"
    done
}

@test "the node's package is not removed while a VM runs" {
    local before

    before=$(daemon_pids)
    run on n1 'apt-get purge -y tccp-nodeagent'
    [ "$status" != 0 ]
    [[ $output == *"VMs are running on this node"* ]]
    [ "$(daemon_pids)" = "$before" ]
}

@test "after a purge and a new installation, the VM starts from its disk" {
    carol vm stop web --force --wait --timeout 2m
    on n1 'cp -a /etc/tccp n1.etc; apt-get purge -y tccp-nodeagent'
    on tc1 'cp -a /etc/tccp tc1.etc; apt-get purge -y tccp-coordinator'
    refute on tc1 'pgrep -x tcd'
    refute on n1 'pgrep -x tccp-launcher'
    install_all
    on tc1 'cp tc1.etc/tcd.conf /etc/tccp; systemctl enable --now tcd'
    on n1 'cp n1.etc/*.conf /etc/tccp; systemctl enable --now tccp-launcher'
    wait_until 60 node_is_good
    carol vm start web --wait --timeout 3m
    wait_until 120 guest_counts
}
