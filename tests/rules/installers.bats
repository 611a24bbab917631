#!/usr/bin/env bats
# The two scripts that install Debian packages, with the real apt and dpkg under a root directory of their own. Each
# test can run alone.

bats_require_minimum_version 1.5.0
# shellcheck source=demo/processes.sh
. "$TOP_SRCDIR/demo/processes.sh"

setup() {
    cd "$BATS_TEST_TMPDIR" || return
    run=$PWD/run
    mkdir -p bin mirror sample/DEBIAN root/etc/apt/{apt.conf.d,preferences.d} \
        root/var/{cache/apt/archives,lib/apt/lists,lib/dpkg,log/apt}
    touch root/var/lib/dpkg/status
    printf '%s\n' 'Package: sample' 'Version: 1' 'Architecture: all' 'Maintainer: TCCP' 'Description: A sample' \
        >sample/DEBIAN/control
    chmod 755 sample/DEBIAN
    dpkg-deb --build sample mirror
    (cd mirror && dpkg-scanpackages . >Packages)
    echo "deb [trusted=yes] copy:$PWD/mirror ./" >root/etc/apt/sources.list
    cat >apt.conf <<END
Dir "$PWD/root";
Dir::State::status "$PWD/root/var/lib/dpkg/status";
APT::Sandbox::User "$(id -un)";
DPkg::Options { "--root=$PWD/root"; "--log=$PWD/dpkg.log"; "--force-not-root"; };
END
    export APT_CONFIG=$PWD/apt.conf DPKG_ADMINDIR=$PWD/root/var/lib/dpkg TMPDIR=$PWD

    cp "$TOP_SRCDIR"/{build-aux/install-packages,ansible/roles/tccp/files/install-debs} .
    echo 'test sample' >packages
    # Nothing here needs privileges, and sudo would drop the variables that keep apt in its directory.
    cat >bin/sudo <<'END'
#!/bin/bash
while [[ $1 == -* ]]; do shift; done
exec "$@"
END
    chmod +x bin/sudo
    PATH=$PWD/bin:$PATH
}

teardown() {
    processes_end
    [ -n "${BATS_TEST_COMPLETED:-}" ] || cat "$run"/*.log
}

is_installed() {
    [ "$(dpkg-query -W -f '${db:Status-Status}' sample)" = installed ]
}

has_ended() {
    ! process_alive "$1"
}

has_met_the_lock() {
    grep -q 'another program that is using apt' "$run/installer.log" || has_ended installer
}

# installs_after_each_lock COMMAND...: the command waits for each of apt's locks, and installs once that is free.
installs_after_each_lock() {
    local lock

    for lock in lib/apt/lists/lock cache/apt/archives/lock lib/dpkg/lock-frontend; do
        rm -rf "$run"
        process_start holder python3 -c 'import fcntl, signal, sys
file = open(sys.argv[1], "w")
fcntl.lockf(file, fcntl.LOCK_EX)
print("locked", flush=True)
signal.pause()' "root/var/$lock"
        wait_until 60 grep -q locked "$run/holder.log"
        process_start installer bash -c '"$@" && echo succeeded' - "$@"
        wait_until 60 has_met_the_lock
        run ! is_installed
        process_end holder
        wait_until 120 has_ended installer
        grep -qx succeeded "$run/installer.log"
        is_installed
        dpkg --root="$PWD/root" --log=dpkg.log --force-not-root --force-bad-path --purge sample
    done
}

@test "install-packages waits for another program that is using apt" {
    installs_after_each_lock ./install-packages test
}

@test "the playbooks wait for another program that is using apt" {
    # Ansible passes the script on the standard input.
    installs_after_each_lock sh -c 'bash -s sample <install-debs'
}

@test "any other failure of apt is reported without waiting" {
    echo 'test absent' >packages
    run -1 ./install-packages test
    [[ $output == *'Unable to locate package absent'* && $output != *waiting* ]]
    run -100 bash install-debs absent
    [[ $output == *'Unable to locate package absent'* && $output != *Waiting* ]]
}
