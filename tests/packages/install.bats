#!/usr/bin/env bats
# network: its own
# The packages, installed by dpkg into a throwaway overlay of this machine's root. No systemd runs there, so a script
# records what is asked of it. running.bats and doctor.bats have real hosts.
# The tests build on each other: they install, upgrade and purge.

load packages

setup_file() {
    local device

    [ -n "${TCCP_OUTER_NETWORK:-}" ] || skip "it needs root, and the mount namespace of tests/support/run-bats"
    export layers=$BATS_FILE_TMPDIR/layers
    export root=$layers/merged
    mount --mkdir -t tmpfs layers "$layers"
    mkdir "$layers"/{upper,scratch,merged}
    mount -t overlay overlay -o "lowerdir=/,upperdir=$layers/upper,workdir=$layers/scratch" "$root"
    mount -t tmpfs dev "$root/dev"
    mount -t tmpfs run "$root/run"
    for device in null urandom; do
        touch "$root/dev/$device"
        mount --bind "/dev/$device" "$root/dev/$device"
    done
    packages_build "$root/run/packages"
    inside 'rm -rf /etc/tccp /var/lib/tccp /usr/sbin/policy-rc.d; mkdir -p /run/systemd/system'
    # Every unit appears to be enabled and running, so that nothing would keep a script from restarting it.
    cat >"$root/usr/bin/systemctl" <<'END'
#!/bin/sh
echo "$*" >>/run/asked
case $* in
*is-enabled*) echo enabled ;;
*MainPID*) cat /run/launcher.pid 2>/dev/null || echo 0 ;;
esac
END
}

teardown_file() {
    [ -z "${layers:-}" ] || umount --recursive "$layers"
}

inside() {
    unshare --pid --fork --mount-proc --root="${root:?}" --wd=/run env -i PATH=/usr/sbin:/usr/bin HOME=/run \
        bash -euo pipefail -c "$1"
}

install_all() {
    inside ': >asked; dpkg --no-triggers --force-unsafe-io --path-include="/usr/share/*" --install packages/*.deb'
}

@test "installing replaces a tarball's files, creates the users, and neither enables nor starts anything" {
    inside 'mkdir -p /usr/share/man/man8; echo old | tee /usr/sbin/tcd >/usr/share/man/man8/tcd.8'
    install_all
    inside 'for program in tcd nodeagent tccp-launcher tccpctl tccp-web tccp-ec2 tccp-share; do $program --version; done'
    [ "$(inside 'ls /usr/share/man/man8/tcd.*')" = /usr/share/man/man8/tcd.8.gz ]
    inside 'runuser -u tccp-placement -- tccp-placement --help'
    inside 'id tccp-web; id -Gn tccp | grep -w tss'
    refute grep -E 'start|enable ' "$root/run/asked"
    [ -z "$(find "$root/etc/systemd" -name tcd.service -o -name nodeagent.service -o -name 'tccp-*')" ]
    is_empty "$root/etc/tccp"
    inside 'for unit in tcd nodeagent tccp-launcher tccp-web tccp-placement; do
        grep ^ConditionPathExists=/etc/tccp/ /lib/systemd/system/$unit.service
    done'
}

@test "the client's package has the status page, and the manual's package has its pages, uncompressed" {
    inside 'dpkg --listfiles tccp-cli | grep -x /usr/bin/tccp-web'
    inside 'grep -x ExecStart=/usr/bin/tccp-share /usr/lib/systemd/user/tccp-share.service'
    inside 'cd /usr/share/doc/tccp-doc/html; ls index.html search-index.js docs/man/tccpctl.1.html LICENSE.txt'
}

@test "an upgrade restarts only tccp-web" {
    run install_all
    [ "$status" = 0 ]
    [[ $output == *"tccpctl node drain"* ]]
    run grep -E 'start|stop|kill|(^| )reload' "$root/run/asked"
    [ "${#lines[@]}" = 1 ]
    [[ $output == *"try-restart tccp-web.service" ]]
}

@test "doctor names the faults of a badly configured node, each with a fix" {
    rmdir "$root/run/systemd/system"
    cat >"$root/etc/tccp/nodeagent.conf" <<END
perimeter = "tccp1-$(printf 'a%.0s' {1..52})"
coordinators = {"127.0.0.1:7440"} # The password is hunter2.
disk-directory = "/run/disks"
export-directory = "/usr"
END
    inside 'head -n 1 /etc/tccp/nodeagent.conf >/etc/tccp/launcher.conf; install -d -o tccp disks'
    cat >>"$root/etc/tccp/launcher.conf" <<'END'
agent = {"/usr/bin/nodeagent"}
agent-user = "tccp"
memory-mib-max = 64
networks = {"lan=br0"}
END
    printf 'image-store = "https://carol:hunter2@localhost/"\r\npassword = hunter2\r\n' >"$root/etc/tccp/tcd.conf"
    chmod 644 "$root"/etc/tccp/*
    run inside 'tccpctl doctor -o json'
    [ "$status" = 1 ]
    jq -e '["config-invalid", "program-missing", "memory-limit-low", "bridge-missing", "tun-missing", "tpm-missing",
        "member-unreachable", "storage-unmarked", "directory-denied"] - map(select(.fix != "").code) == []' <<<"$output"
    run inside 'setpriv --reuid=tccp tccpctl doctor'
    [ "$status" = 5 ]
}

@test "support works on that node without a coordinator, and leaves out its passwords" {
    run inside 'tccpctl support report.tar.gz -q -o json'
    [ "$status" = 0 ]
    jq -e '.missing | index("status.json")' <<<"$output"
    [ "$(stat -c %a "$root/run/report.tar.gz")" = 600 ]
    inside 'tar -xf report.tar.gz; cd tccp-support; grep tpm-missing doctor.json; grep lan=br0 launcher.conf'
    refute grep -r hunter2 "$root/run/tccp-support"
    refute inside 'tccpctl support report.tar.gz'
}

@test "the node's package is not removed while the launcher has a QEMU" {
    mkdir -p "$root/run/systemd/system"
    # QEMU greets once it runs, and ends with the namespace.
    run inside ': >asked; echo $$ >launcher.pid
        coproc qemu-system-x86_64 -machine none -display none -qmp stdio
        read -r _ <&"${COPROC[0]}"
        dpkg --no-triggers --ignore-depends=tccp-nodeagent --remove tccp-nodeagent || exit'
    rm "$root/run/launcher.pid"
    [ "$status" = 1 ]
    [[ $output == *"VMs are running on this node"* ]]
    refute grep stop "$root/run/asked"
}

@test "purging removes programs and configuration, and keeps disks and state" {
    local kept='/var/lib/tccp/{tcd/member,nodeagent/disks/1} /etc/tccp/{bundle.tccp,store-logins/carol}'

    inside "for file in $kept; do install -D /etc/passwd \$file; done"
    inside 'touch /etc/tccp/tccp-placement.conf'
    inside 'dpkg --no-triggers --purge tccp-{doc,web,placement,cli,coordinator,ceph,nodeagent}'
    inside "for file in $kept; do test -s \$file; done"
    [ ! -e "$root/usr/sbin/tcd" ]
    refute compgen -G "$root/etc/tccp/*.conf"
    grep 'stop tcd.service' "$root/run/asked"
    grep 'stop tccp-placement.service' "$root/run/asked"
}

@test "with another prefix, units and manual pages name the installed programs and the same configuration" {
    local stage=$layers/stage path

    env -u MAKEFLAGS make -s -C "$TOP_BUILDDIR" install DESTDIR="$stage" prefix=/opt/cloud
    cd "$stage/opt/cloud"
    run grep -rhoE '/[a-z/]*bin/(tcd|nodeagent|tccp[a-z0-9-]*)' lib/systemd share/man
    [ "${#lines[@]}" -ge 8 ]
    for path in "${lines[@]}"; do
        [ -x "$stage$path" ]
    done
    run grep -rhoE '/[a-z/-]*\.conf' lib/systemd
    [ "${#lines[@]}" -ge 8 ]
    for path in "${lines[@]}"; do
        grep -rqF " $path" share/man
    done
    cd /
    env -u MAKEFLAGS make -s -C "$TOP_BUILDDIR" uninstall DESTDIR="$stage" prefix=/opt/cloud
    [ -z "$(find "$stage" -type f)" ]
}

@test "configure needs neither cmocka nor libmicrohttpd" {
    cd "$BATS_TEST_TMPDIR"
    pkg_config_hide cmocka libmicrohttpd
    run "$TOP_SRCDIR/configure" --disable-dependency-tracking
    [ "$status" = 0 ]
    [[ $output == *"tccp-web will not be built"*"cmocka is missing"* ]]
}
