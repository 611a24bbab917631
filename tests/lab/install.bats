#!/usr/bin/env bats
# docs/operate/install.md on five empty hosts, and then what happens to a perimeter in service.
# The tests build on each other, because an installation takes minutes.

bats_require_minimum_version 1.5.0

# shellcheck source=tests/lab/lab.bash
. "$TOP_SRCDIR/tests/lab/lab.bash"

setup_file() {
    [ "$EUID" != 0 ] || lab_begin
}

setup() {
    [ "$EUID" = 0 ] || skip "containers need root"
}

teardown_file() {
    lab_finish
}

# host_vars HOST LINE...
host_vars() {
    mkdir -p "$site/host_vars"
    printf '%s\n' "${@:2}" >"$site/host_vars/$1.yml"
}

web_sees_all_members() {
    [ "$(lab in n1 curl -s localhost:7450/metrics | grep -c '^tccp_member_up.* 1$')" = 3 ]
}

@test "the guide leads from five empty hosts to a customer's running VM" {
    lab_install
    holds '.failures_tolerated == 1 and .nodes_live == 2 and .vms_running == 1' status
    carol image list -o json | jq -e '.[0].complete'
    wait_until 300 guest_counts_above web 0
}

@test "a second run changes nothing" {
    run play site.yml "$playbooks/bootstrap.yml" "$playbooks/identities.yml"
    ended_with 0
    refute grep -E 'changed=[1-9]' <<<"$output"
}

@test "tccp-web watches the perimeter, and doctor finds nothing" {
    wait_until 60 web_sees_all_members
    lab in tc1 tccpctl doctor
    lab in n1 tccpctl doctor
}

@test "the timer's job writes backups and deletes old ones" {
    local old=/var/backups/tccp/coordinator-20200101T000000Z.backup

    lab in n1 systemctl is-active tccp-backup.timer
    lab in n1 cp -p "$(lab in n1 find /var/backups/tccp -name '*.backup' | sort | sed -n 1p)" $old
    lab in n1 touch -d '8 days ago' $old
    lab in n1 systemctl start tccp-backup.service
    lab in n1 test ! -e $old
    [ "$(lab in n1 find /var/backups/tccp -name '*.backup' -size +0 | wc -l)" -ge 2 ]
    [ -n "$(lab in n1 find /var/backups/tccp -name '*.audit' -size +0)" ]
}

@test "a disk-directory that was set by hand stays, and a new setting replaces only the agent" {
    local launcher

    launcher=$(invocation n2 tccp-launcher)
    lab in n2 install -d -o tccp -m 700 /srv/disks
    lab in n2 tee -a /etc/tccp/nodeagent.conf <<<'disk-directory = "/srv/disks"'
    lab in n2 runuser -u tccp -- nodeagent --mark-storage /srv/disks
    host_vars n2 'tccp_disk_space_mib: 1024'
    play site.yml --limit n2
    lab in n2 grep -x 'disk-directory = "/srv/disks"' /etc/tccp/nodeagent.conf
    holds '.disk_space == 1024 * 1024 * 1024' node get n2
    [ "$(invocation n2 tccp-launcher)" = "$launcher" ]
}

@test "a setting that the agent would refuse never reaches its file" {
    run play site.yml --limit n2 -e tccp_disk_space_mib=plenty
    ended_with 2 disk-space-mib
    refute lab in n2 grep plenty /etc/tccp/nodeagent.conf
}

@test "upgrade-check names a VM that cannot move, and upgrade.yml does not begin" {
    holds .ready upgrade-check
    run -5 carol upgrade-check
    run -4 operator upgrade-check --member nobody
    carol vm launch web --name pinned --node n2 --wait --timeout 5m
    run play upgrade.yml
    ended_with 2 "VM pinned of carol on n2 may not migrate"
    holds 'all(.level_held | not)' cluster members
    operator node cordon n1
    operator node cordon n2
    holds 'any(.warnings[]; .code == "vm-has-no-destination" and .subject == "web")' upgrade-check --stop-unmovable
    operator node uncordon n1
    operator node uncordon n2
}

@test "after a failed drain, the next run restarts and uncordons the node" {
    local launcher

    launcher=$(invocation n2 tccp-launcher)
    host_vars n2 'tccp_vm_memory_mib: 1024'
    run play site.yml --limit n2
    ended_with 2 "n2 is not empty: pinned"
    [ "$(invocation n2 tccp-launcher)" = "$launcher" ]
    holds '.state == "running"' vm get pinned

    carol vm stop pinned --wait --timeout 5m
    play site.yml --limit n2
    holds '.memory_size == 1024 * 1024 * 1024 and .verdict == "good" and .cordoned == false' node get n2
}

@test "tccp_stop_unmovable restarts the node anyway, and a person's cordon stays" {
    carol vm start pinned --wait --timeout 5m
    operator node cordon n2
    host_vars n2 'tccp_vm_memory_mib: 512'
    play site.yml --limit n2 -e tccp_stop_unmovable=true
    holds '.memory_size == 512 * 1024 * 1024 and .cordoned' node get n2
    operator node uncordon n2
    wait_until 300 holds '.state == "running"' vm get pinned
    carol vm stop pinned --wait --timeout 5m
    carol vm delete pinned --yes
}

@test "no member is restarted while another is down" {
    local before

    before=$(invocation tc2 tcd)
    lab off tc3
    run -2 operator upgrade-check --member tc2
    host_vars tc2 'tccp_log_level: info'
    run play site.yml --limit tc2
    ended_with 2 "member tc3 does not replicate"
    [ "$(invocation tc2 tcd)" = "$before" ]
}

@test "the dead member is replaced as the manual says, and then the postponed restart happens" {
    local before

    lab renew tc3
    lab_continue "$(echo host=tc3 && manual upgrade.md 'Replace a host' && manual upgrade.md 'Admit the machine')"
    wait_until 60 holds '.failures_tolerated == 1 and .manifest_version == 2' status
    lab in tc3 test -s /etc/tccp/store-logins/nodes
    before=$(invocation tc2 tcd)
    play site.yml --limit tc2
    [ "$(invocation tc2 tcd)" != "$before" ]
}

@test "a node is replaced as the manual says, with packages from an apt source" {
    lab renew n2
    cp -r "$site/packages" "$TCCP_LAB/shared/"
    lab in n2 tee /etc/apt/sources.list <<<'deb [trusted=yes] file:/srv/tccp/packages ./'
    host_vars n2 'tccp_packages: ""' 'tccp_vm_memory_mib: ""' "tccp_version: $(dpkg-deb -f "$site"/packages/tccp-cli_* Version)"
    lab_continue "$(echo host=n2 && manual upgrade.md 'Replace a host' && manual upgrade.md 'Admit the machine')"
    operator vm migrate web --node n2 --wait
}

@test "the playbook connects the nodes to a Ceph pool, and a VM migrates with its disk there" {
    local node

    # shellcheck disable=SC2016  # for the shell in the lab
    lab_shell '. "$1/demo/processes.sh"; . "$1/demo/ceph.sh"
        perimeter=$desk run=$desk/run ceph_address=10.77.0.1 ceph_start' "$TOP_SRCDIR"
    cp "$desk/ceph/tccp.key" "$site/ceph.key"
    mkdir -p "$site/group_vars"
    printf '%s\n' 'tccp_ceph_pool: tccp' "tccp_ceph_monitors: ['$(<"$desk/ceph/monitor")']" 'tccp_shared_directory: ""' \
        >"$site/group_vars/tccp_nodes.yml"
    carol vm stop web --wait --timeout 5m
    play site.yml --limit tccp_nodes
    for node in n1 n2; do
        wait_until 60 holds '.storage == "shared" and (.unmarked | length) == 0' node get $node
        lab in $node tccpctl doctor
    done
    carol vm launch web --name pooled --may-migrate --wait --timeout 5m
    [ "$(lab run rbd --conf "$desk/ceph/ceph.conf" ls tccp)" = "$(carol vm get pooled -o json | jq -r .vm)" ]
    operator vm migrate pooled --wait
    wait_until 300 guest_counts_above pooled "$(guest_count pooled)"
}

@test "a removed customer loses the login at the image store" {
    local key_id

    key_id=$(operator user list -o json | jq -er '.[] | select(.name == "carol") | .key_id')
    lab in n1 grep -q "^$key_id:" /etc/tccp-store/htpasswd
    operator user remove carol --yes
    play access.yml
    refute lab in n1 grep -q "^$key_id:" /etc/tccp-store/htpasswd
    [ "$(lab in tc1 ls /etc/tccp/store-logins)" = nodes ]
}
