# What the tests of the packages share.
# shellcheck shell=bash

# shellcheck source=tests/support/claims.sh
. "${TOP_SRCDIR:?}/tests/support/claims.sh"
# shellcheck source=demo/processes.sh
. "$TOP_SRCDIR/demo/processes.sh"

# packages_build DIRECTORY. TCCP_PACKAGES may name a directory with packages that are built already.
packages_build()
{
    if [ -n "${TCCP_PACKAGES:-}" ]; then
        cp -r "$TCCP_PACKAGES" "$1"
    else
        flock "${TOP_BUILDDIR:?}/config.status" "$TOP_SRCDIR/build-aux/build-packages" "$TOP_BUILDDIR" "$1"
    fi
}

# Makes pkg-config find every library but these.
pkg_config_hide()
{
    local name

    export PKG_CONFIG_LIBDIR=$BATS_TEST_TMPDIR/pkgconfig
    mkdir "$PKG_CONFIG_LIBDIR"
    ln -sf /usr/{share,lib/x86_64-linux-gnu}/pkgconfig/*.pc "$PKG_CONFIG_LIBDIR"
    for name; do rm -f "$PKG_CONFIG_LIBDIR/$name.pc"; done
}

# --- A member tc1 and a node n1 in a lab, set up by hand ---

# hosts_begin [FURTHER-HOST...]
hosts_begin()
{
    [ "$(id -u)" = 0 ] || skip "only root can run containers"
    TCCP_LAB=$(mktemp -d /var/tmp/tccp-test-XXXXXX)
    export TCCP_LAB
    "$TOP_SRCDIR/lab/lab" up tc1 n1 "$@"
    packages_build "$TCCP_LAB/shared/packages"
    cp "$TCCP_LAB/tpm-ca.pem" "$TCCP_LAB/shared"
    : >"$TCCP_LAB/shared/environment"
}

hosts_finish()
{
    if [ -n "${TCCP_KEEP:-}" ]; then
        echo "# still running: TCCP_LAB=$TCCP_LAB" >&3
    elif [[ ${TCCP_LAB:-} == /var/tmp/tccp-test-* ]]; then
        "$TOP_SRCDIR/lab/lab" down
    fi
}

# on HOST SCRIPT: runs the script as root, in the directory that the hosts share.
on()
{
    "$TOP_SRCDIR/lab/lab" in "$1" bash -euo pipefail -c "cd /srv/tccp; . ./environment; $2" </dev/null 3>&-
}

node_is_good()
{
    on tc1 'tccpctl node get n1 -o json | jq -e ".verdict == \"good\""'
}

# Follows docs/operate/operations.md. Afterwards tccpctl acts as an operator on both hosts.
hosts_configure()
{
    on n1 'nodeagent --show-identity --tcti=swtpm:path=/run/tpm/sock >n1'
    on tc1 '
        tcd --show-identity --tcti=swtpm:path=/run/tpm/sock >tc1
        tcd --save-evidence=boot --tcti=swtpm:path=/run/tpm/sock
        tccpctl ete init ete --name test --keys 1 --threshold 1 --no-passphrase
        export TCCP_PERIMETER=$(tccpctl ete show ete -o name)
        for name in member node; do tccpctl policy learn --values --name $name --out $name.policy --from boot; done
        tccpctl user new alice --out alice.key --no-passphrase
        tccpctl perimeter draft tc1 n1 --member-policy member.policy --node-policy node.policy \
            --manufacturer-ca tpm-ca.pem --operator alice.key.pub --out manifest
        sed -i "s/^manifest {/&\n    development = yes/" manifest
        tccpctl ete sign manifest --key ete/key-1.pem --yes
        mkdir -p /etc/tccp
        tccpctl perimeter bundle /etc/tccp/bundle.tccp --root ete/perimeter.root --manifest manifest.signed
        printf "%s = \"%s\"\n" perimeter $TCCP_PERIMETER tcti swtpm:path=/run/tpm/sock development true >common.conf
        printf "%s = \"%s\"\n" member tc1 bundle /etc/tccp/bundle.tccp | cat common.conf - >/etc/tccp/tcd.conf
        systemctl enable --now tcd
        tccpctl cluster bootstrap --wait --out request
        tccpctl ete endorse request --manifest manifest.signed --key ete/key-1.pem --yes
        tccpctl cluster bootstrap --endorsement request.endorsement
        export TCCP_ADDR=tc1:7440 TCCP_IDENTITY=$PWD/alice.key
        declare -p TCCP_{ADDR,IDENTITY,PERIMETER} >environment
        tccpctl user enroll --wait'
    on n1 '
        mkdir -p /etc/tccp
        echo "coordinators = {\"tc1:7440\"}" | cat common.conf - >/etc/tccp/nodeagent.conf
        printf "%s = %s\n" perimeter $TCCP_PERIMETER agent "{\"/usr/sbin/nodeagent\"}" agent-user tccp \
            memory-mib-max 1024 >/etc/tccp/launcher.conf
        dpkg-statoverride --update --add root root 0711 /usr/bin/qemu-system-x86_64
        dpkg-statoverride --update --add root root 0711 /usr/bin/swtpm
        systemctl enable --now tccp-launcher'
    wait_until 60 node_is_good
}

# Adds the customer carol, and seals the demo guest as her "image".
hosts_add_customer()
{
    "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo"
    cp "$TOP_BUILDDIR"/guest/demo/{disk.raw,kernel,initrd,cmdline} "$TCCP_LAB/shared"
    on tc1 '
        tccpctl user new carol --out carol.key --no-passphrase
        tccpctl user add carol --role customer --public-key carol.key.pub
        export TCCP_IDENTITY=$PWD/carol.key
        tccpctl user enroll
        tccpctl image seal disk.raw --out image --kernel kernel --initrd initrd --append "$(cat cmdline)" \
            --memory 96M --vcpu 1'
}

carol()
{
    on tc1 "tccpctl --identity carol.key ${*@Q}"
}
