#!/usr/bin/env bats
# docs/operate/upgrade.md on hosts that release 14f753e has set up with its own role and a tar archive. Two VMs run and
# a customer works throughout. The tests build on each other, because they are the stages of one upgrade.

# shellcheck source=tests/lab/lab.bash
. "$TOP_SRCDIR/tests/lab/lab.bash"

release=$TOP_BUILDDIR/releases/14f753e

setup_file() {
    local status=0

    [ "$EUID" = 0 ] || return 0
    "$TOP_SRCDIR/build-aux/build-release" "${release##*/}" "$release" || status=$?
    [ "$status" != 77 ] || return 0
    [ "$status" = 0 ]
    lab_begin
}

setup() {
    [ -n "${desk:-}" ] || skip "needs root and the git history"
}

teardown_file() {
    lab_finish
}

# The units contain the prefix, so they are made again, in a copy of the build that other tests share.
make_archive() {
    cp -a "$release/." "$desk/release"
    rm -f "$desk"/release/build/packaging/systemd/*.service
    env -u MAKEFLAGS make -s -C "$desk/release/build" install prefix=/usr sysconfdir=/etc DESTDIR="$desk/stage"
    XZ_OPT=-0 tar -C "$desk/stage" -cJf "$site/tccp.tar.xz" usr
}

# This inventory has only variables that the release knew.
write_inventory() {
    cat >"$site/inventory.yml" <<'END'
all:
  vars:
    ansible_user: root
    ansible_pipelining: true
    tccp_archive: "{{ inventory_dir }}/tccp.tar.xz"
    tccp_perimeter: "{{ lookup('env', 'TCCP_PERIMETER') }}"
    tccp_bundle: "{{ inventory_dir }}/bundle.tccp"
    tccp_development: true
    tccp_tcti: swtpm:path=/run/tpm/sock
  children:
    tccp_members:
      hosts: {tc1: {}, tc2: {}, tc3: {}}
    tccp_nodes:
      hosts: {n1: {}, n2: {}}
      vars:
        tccp_coordinators: ["tc1:7440", "tc2:7440", "tc3:7440"]
        tccp_migration_address: "{{ inventory_hostname }}:7442"
        tccp_shared_directory: /srv/tccp
END
}

# The guide up to the sealed image, but with the release's site.yml, and its way to make the root keys.
install_release() {
    lab_start_shell "$(manual install.md | sed -e '/inventory.lab.yml/d; /access.yml/d; /vm launch/,$d' \
        -e '/ete new-key/d; s/--holder=.*/--keys 3 --no-passphrase/' \
        -e "s|\"\$playbooks/site.yml\"|'$release/source/ansible/site.yml'; ansible-playbook|")"
}

launch() {
    carol vm launch web --location file:///srv/tccp/web --may-migrate --wait --timeout 5m --name "$@"
}

# The customer keeps the released client, and never repeats a command. The pause leaves the processor to the upgrade.
start_customer() {
    lab_continue 'round=0; while sleep 0.5; do
        for request in "vm list" "vm resize spare --memory $((128 + ++round % 2))M"; do
            if "$1" --identity carol.key -q $request >/dev/null 2>>customer.errors; then echo ok; else echo "$request"; fi
        done
    done >customer.log' "$release/build/cli/tccpctl" &>/dev/null 3>&- &
}

# hosts_run DIRECTORY: whether the running daemons are the programs below that directory.
hosts_run() {
    local place program

    for place in tc{1,2,3}:tcd n{1,2}:{tccp-launcher,nodeagent}; do
        program=${place#*:}
        lab in "${place%:*}" sh -c 'cmp - "/proc/$(pgrep -ox "$0")/exe"' "$program" <"$1/usr/sbin/$program"
    done
}

nobody_noticed() {
    local name

    cat "$site/customer.errors"
    refute grep -vx ok "$site/customer.log"
    [ -n "$(find "$site/customer.log" -mmin -1 -size +0)" ]
    for name in tc1 tc2 tc3 n1 n2; do
        lab in $name journalctl -o cat -u tcd -u tccp-launcher >"$desk/journal"
        [ -s "$desk/journal" ]
        refute grep -E 'lease-expired|registration-lost|vm-fenced' "$desk/journal"
    done
    holds 'length == 2 and all(.verdict == "good" and .cordoned == false)' node list
    holds '.failures_tolerated == 1 and .vms_running == 2' status
    # A guest that had booted again would say so on its console.
    for name in persistent ephemeral; do
        wait_until 60 guest_counts_above $name "$(guest_count $name)"
        [ "$(carol vm log $name | grep 'guest: ready' | tr -d '\r')" = 'guest: ready, counting from 0' ]
    done
}

@test "the release runs two VMs" {
    make_archive
    write_inventory
    ln -sfn "$release/build" "$desk/build"
    install_release
    cp -r "$site/web" "$TCCP_LAB/shared/"
    lab in n1 chown -R tccp /srv/tccp
    launch spare
    carol vm stop spare --wait --timeout 5m
    launch persistent --node n1
    launch ephemeral --node n2 --ephemeral
    wait_until 300 guest_counts_above persistent 0
    wait_until 300 guest_counts_above ephemeral 0
    hosts_run "$desk/stage"
    start_customer
}

@test "the upgrade to packages loses no lease, stops no VM and fails no request" {
    local package

    for package in "$site"/packages/*.deb; do dpkg-deb -x "$package" "$desk/current"; done
    ln -sfn "$TOP_BUILDDIR" "$desk/build"
    sed -i 's|tccp_archive: .*|tccp_packages: "{{ inventory_dir }}/packages"|' "$site/inventory.yml"
    lab_continue "$(manual upgrade.md Upgrade)"
    hosts_run "$desk/current"
    holds '.level == 6' status
    nobody_noticed
}

@test "the way back works while the level is held" {
    lab_continue "$(manual ../reference/compatibility.md 'Tar archives')"
    hosts_run "$desk/stage"
    nobody_noticed
}

@test "the same packages upgrade the hosts again, and then the level is raised" {
    lab_continue "$(manual upgrade.md Upgrade && manual upgrade.md 'Finish the upgrade')"
    hosts_run "$desk/current"
    wait_until 30 holds '.level > 6' status
    nobody_noticed
}

@test "going back too late stops at the first member, which site.yml then repairs" {
    run play upgrade.yml -e tccp_archive=tccp.tar.xz -e tccp_retries=5
    ended_with 2 halt
    wait_until 30 holds '.members_answering == 2' status
    play site.yml --limit tccp_members
    hosts_run "$desk/current"
    nobody_noticed
}
