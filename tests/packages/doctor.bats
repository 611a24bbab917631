#!/usr/bin/env bats
# `tccpctl doctor` on a member and a node with systemd. Each test makes a mistake, sees it reported with its fix, and
# repairs it. After every test, doctor must be silent again. Each test can run alone.

load packages

setup_file() {
    hosts_begin
    on tc1 'dpkg --install packages/tccp-{coordinator,cli,web}_*.deb'
    on n1 'dpkg --install packages/tccp-{nodeagent,cli}_*.deb'
    hosts_configure
    on tc1 'cp -a /etc/tccp /etc/tccp.good'
    on n1 'cp -a /etc/tccp /etc/tccp.good'
}

teardown_file() {
    hosts_finish
}

setup() {
    host=n1 repair=true
    other_perimeter=tccp1-$(printf 'a%.0s' {1..52})
}

teardown() {
    on $host "rm -r /etc/tccp; cp -a /etc/tccp.good /etc/tccp; $repair" || return
    wait_until 30 is_silent || { on $host 'tccpctl doctor'; false; }
}

is_silent() {
    local said

    said=$(on $host 'tccpctl doctor' 2>&1) && [ -z "$said" ]
}

# mistake SCRIPT [REPAIR]: teardown runs the repair, after it has restored /etc/tccp.
mistake() {
    repair="${2:-true}; $repair"
    on $host "$1"
}

# setting FILE KEY VALUE
setting() {
    on $host "sed -i '/^$2 =/d' /etc/tccp/$1.conf; echo '$2 = $3' >>/etc/tccp/$1.conf"
}

# finds CODE PART-OF-THE-FIX: also checks the exit status, and sets $fix.
finds() {
    run on $host 'tccpctl doctor -o json'
    echo "$output"
    [ "$status" = "$(jq 'if any(.severity == "error") then 1 else 0 end' <<<"$output")" ] || return
    fix=$(jq -er --arg code "$1" 'first(.[] | select(.code == $code)).fix' <<<"$output") || return
    [[ $fix == *"$2"* ]]
}

# Like finds, but then runs the printed command, which begins with these words, and sees the fault gone.
fixes() {
    finds "$1" "$2"
    on $host "$2${fix#*"$2"}"
    run on $host 'tccpctl doctor -o name'
    [[ $output != *"$1"* ]]
}

@test "good hosts" {
    is_silent
    host=tc1
    is_silent
    [ "$(on tc1 'tccpctl doctor -o json')" = '[]' ]
}

@test "no configuration" {
    mistake 'rm /etc/tccp/*'
    finds not-configured 'configure this host'
}

@test "the launcher's file is named like its manual page" {
    mistake 'mv /etc/tccp/{,tccp-}launcher.conf'
    fixes config-misnamed mv
}

@test "a mistyped key" {
    setting nodeagent disk_directory /srv
    finds config-invalid 'man nodeagent.conf'
    setting launcher memory 4096
    finds config-invalid 'man tccp-launcher.conf'
}

@test "an incomplete configuration of tccp-web" {
    host=tc1
    mistake 'touch /etc/tccp/tccp-web.conf'
    finds check-failed tccp-web.conf
}

@test "a file of tccp-web that only root can read" {
    host=tc1
    mistake 'install -m 600 /dev/null /etc/tccp/tccp-web.conf'
    finds check-failed tccp-web.conf
    [[ $output == *'ermission denied'* ]]
}

@test "a change without a reload" {
    setting nodeagent log-level info
    finds config-not-applied 'systemctl reload tccp-launcher'
}

@test "an upgrade without a restart" {
    host=tc1
    mistake 'dpkg --install packages/tccp-coordinator_*.deb'
    fixes restart-pending 'systemctl restart'
}

@test "a role's package is not installed" {
    mistake 'touch /etc/tccp/tcd.conf'
    finds program-missing tccp-coordinator
}

@test "the agent's path is that of another prefix" {
    setting launcher agent '{"/usr/local/sbin/nodeagent"}'
    finds program-missing launcher.conf
}

@test "the service is masked, not enabled and not started" {
    mistake 'systemctl disable --now tccp-launcher; systemctl mask tccp-launcher'
    fixes service-unavailable 'systemctl unmask'
    fixes service-disabled 'systemctl enable'
    fixes service-stopped 'systemctl start'
}

@test "both units of a node are enabled" {
    mistake 'systemctl enable nodeagent'
    fixes service-conflict 'systemctl disable'
}

@test "an override limits locked memory, and systemd has not read it" {
    mistake 'cd /etc/systemd/system; mkdir tccp-launcher.service.d
        printf "[Service]\nLimitMEMLOCK=8M\n" >tccp-launcher.service.d/limit.conf
        touch /lib/systemd/system/tccp-launcher.service' 'systemctl revert tccp-launcher'
    fixes unit-not-reloaded systemctl
    finds memory-lock-limited LimitMEMLOCK=infinity
}

@test "a state directory that the unit may not create" {
    host=tc1
    setting tcd state-directory /opt/state
    mistake 'systemctl restart --no-block tcd' 'systemctl restart tcd'
    wait_until 30 finds service-failing 'journalctl -u tcd'
    wait_until 30 on tc1 '[[ $(tccpctl doctor) == *"/opt/state: Read-only"* ]]'
}

@test "the service's user does not exist" {
    host=tc1
    mistake 'sed -i.good /^tccp:/d /etc/passwd' 'mv /etc/passwd{.good,}'
    finds user-missing systemd-sysusers
}

@test "the bundle is readable only by root, missing, or in a home directory" {
    host=tc1
    mistake 'chmod 600 /etc/tccp/bundle.tccp'
    fixes file-denied chmod
    mistake 'mv /etc/tccp/bundle.tccp /home'
    finds file-missing 'setting bundle'
    setting tcd bundle /home/bundle.tccp
    finds path-hidden 'move it'
}

@test "the manifest was copied instead of the bundle" {
    host=tc1
    mistake 'cp manifest.signed /etc/tccp/bundle.tccp'
    finds bundle-invalid 'tccpctl perimeter bundle'
}

@test "a member's name is wrong" {
    host=tc1
    setting tcd member tc2
    finds member-unknown 'setting member'
    finds state-of-other-member 'setting member'
}

@test "the state was copied by root" {
    host=tc1
    mistake 'chown root: /var/lib/tccp/tcd/member'
    fixes directory-denied chown
}

@test "the launcher has another perimeter" {
    setting launcher perimeter "$other_perimeter"
    finds perimeter-mismatch 'same value'
}

@test "the agent has another perimeter" {
    setting nodeagent perimeter "$other_perimeter"
    setting nodeagent state-directory /var/lib/tccp/nodeagent/new
    mistake 'systemctl reload tccp-launcher' 'systemctl reload tccp-launcher'
    wait_until 30 finds node-not-registered 'setting perimeter'
}

@test "no TPM, and then one that only root may use" {
    setting nodeagent tcti '"device:/dev/tpmrm0"'
    finds tpm-missing firmware
    mistake 'mknod -m 600 /dev/tpmrm0 c 1 3' 'rm /dev/tpmrm0'
    fixes tpm-denied usermod
}

@test "the TPM does not answer" {
    mistake 'systemctl stop tccp-launcher swtpm' 'systemctl start swtpm tccp-launcher'
    finds tpm-unusable tcti
}

@test "a member has booted something else" {
    host=tc1
    mistake 'systemctl stop tcd; tpm2_pcrevent -T swtpm:path=/run/tpm/sock 7 /etc/hostname' 'systemctl restart swtpm tcd'
    finds boot-not-allowed 'approved firmware'
}

@test "a member has a new mainboard" {
    host=tc1
    cp -r "$TCCP_LAB/hosts/n1/disk/var/lib/swtpm" "$TCCP_LAB/shared/other-tpm"
    mistake 'systemctl stop tcd swtpm; mount --bind other-tpm /var/lib/swtpm; systemctl start swtpm' \
        'systemctl stop swtpm; umount /var/lib/swtpm; systemctl start swtpm tcd'
    finds tpm-not-in-manifest 'tcd --show-identity'
}

@test "a node has booted something else" {
    mistake 'systemctl stop tccp-launcher; tpm2_pcrevent -T swtpm:path=/run/tpm/sock 7 /etc/hostname
        systemctl start tccp-launcher' 'systemctl restart swtpm tccp-launcher'
    wait_until 30 finds node-refused 'tccpctl node explain'
}

@test "a member's name or port is mistyped" {
    setting nodeagent coordinators '{"tcl:7440", "tc1:7400"}'
    finds name-unresolved /etc/hosts
    finds member-unreachable 'port 7400'
}

@test "the migration address was copied from another host" {
    setting nodeagent migration-address '"tc1:7442"'
    finds address-unusable migration-address
}

@test "the host's name is 127.0.1.1, as Debian's installer leaves it" {
    host=tc1
    mistake 'echo 127.0.1.1 tc1 >/run/hosts; mount --bind /run/hosts /etc/hosts' 'umount /etc/hosts'
    finds name-is-loopback /etc/hosts
}

@test "another program has the member's port" {
    host=tc1
    mistake 'systemctl stop tcd; systemd-run --unit=other --socket-property=ListenStream=7441 true' \
        'systemctl stop other.socket; systemctl start tcd'
    finds port-in-use 'ss -ltnp'
}

@test "storage is missing, root's, unmarked, nearly full and read-only" {
    setting nodeagent shared-directory /mnt/disks
    finds directory-missing 'mount or create'
    mistake 'mount --mkdir -t tmpfs -o size=8M,mode=755 disks /mnt/disks' 'umount /mnt/disks'
    fixes directory-denied chown
    fixes storage-unmarked runuser
    finds space-low enlarge
    mistake 'mount -o remount,ro /mnt/disks'
    finds directory-read-only read-write
}

@test "a network names a NIC, or a bridge that is down" {
    setting launcher networks '{"lan=host0", "dmz=br1"}'
    mistake 'ip link add br1 type bridge' 'ip link delete br1'
    finds bridge-missing 'create a bridge'
    fixes bridge-down 'ip link'
}

@test "QEMU and OVMF are not installed" {
    mistake 'mv /usr/share/OVMF{,.away}' 'mv /usr/share/OVMF{.away,}'
    finds ovmf-missing 'apt install ovmf'
    mistake 'mv /usr/bin/qemu-system-x86_64{,.away}' 'mv /usr/bin/qemu-system-x86_64{.away,}'
    finds qemu-missing 'apt install qemu-system-x86'
}

@test "QEMU's mode is too open or too strict" {
    mistake 'chmod 755 /usr/bin/qemu-system-x86_64'
    fixes qemu-readable dpkg-statoverride
    mistake 'chmod 700 /usr/bin/qemu-system-x86_64'
    fixes qemu-denied dpkg-statoverride
}

@test "swtpm's mode is too open" {
    mistake 'chmod 755 /usr/bin/swtpm'
    fixes swtpm-readable dpkg-statoverride
}

@test "KVM is required but missing" {
    setting launcher accelerator kvm
    finds kvm-missing 'enable virtualization'
}

# A container cannot change the kernel's setting, so a file covers it.
@test "shared memory gets no huge pages" {
    local path=/sys/kernel/mm/transparent_hugepage/shmem_enabled

    on $host "grep -F $path /usr/lib/tmpfiles.d/tccp-huge-pages.conf"
    setting launcher accelerator kvm
    mistake "echo 'advise [never]' >/run/thp; mount --bind /run/thp $path" "umount $path"
    fixes huge-pages-off 'echo advise'
}

@test "the memory limit is given in GiB" {
    setting launcher memory-mib-max 64
    finds memory-limit-low MiB
}

@test "the agent runs as root" {
    setting launcher agent-user root
    finds agent-is-root agent-user
}

@test "a person has a VM's uid" {
    mistake 'useradd --no-log-init --uid 720005 dave' 'userdel dave'
    finds uid-range-in-use vm-uid-first
}

@test "a production node has swap and no event log" {
    setting nodeagent development false
    # Real swap would be that of the machine which runs this test.
    mistake 'printf "Filename\n/dev/sda2 partition\n" >/run/swaps; mount --bind /run/swaps /proc/swaps' \
        'umount /proc/swaps'
    finds memory-reaches-disk swapoff
    finds event-log-missing UEFI
}

@test "the IMA log is near its limit" {
    mistake 'truncate -s 30M /run/ima'
    setting nodeagent ima-log /run/ima
    finds ima-log-large reboot
}

@test "unattended upgrades are on" {
    # The hosts have no mirror to install the package from.
    mistake 'touch /usr/bin/unattended-upgrade' 'rm /usr/bin/unattended-upgrade'
    is_silent
    mistake 'echo "APT::Periodic::Unattended-Upgrade \"1\";" >/etc/apt/apt.conf.d/20auto-upgrades'
    finds automatic-upgrades 'apt remove'
}

@test "a TPM that hangs does not hang doctor" {
    mistake 'systemctl stop tccp-launcher; systemctl kill --signal=STOP swtpm' \
        'systemctl kill --signal=CONT swtpm; systemctl start tccp-launcher'
    run on n1 'tccpctl doctor --timeout 2s'
    [[ $output == *"did not finish in 2 s"*service-stopped* ]]
}
