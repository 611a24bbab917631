#!/usr/bin/env bats
# A file policy has to allow software that a node first uses long after its boot. `nodeagent --save-evidence` lists it,
# `policy learn` adds it, and `policy lint` names what is missing. tests/hosts/whole_boot.bats shows it under real IMA.
# The tests of this file build on each other.

setup_file() {
    local program

    bats_require_minimum_version 1.5.0
    # shellcheck source=demo/swtpm.sh
    . "$TOP_SRCDIR/demo/swtpm.sh"
    work=$(mktemp -d /tmp/tccp-test-XXXXXX)
    export work
    cd "$work" || return
    # Every program that `make install` puts on a node, so that a new one cannot be forgotten.
    mkdir sbin
    for program in $(sed -n 's/^sbin_PROGRAMS += //p' "$TOP_SRCDIR/nodeagent/local.mk"); do
        cp "$TOP_BUILDDIR/$program" sbin/
    done
    swtpm_create "$work/tpm" "$work/ca" p256
    swtpm_start "$work/tpm"
    sbin/nodeagent --save-evidence=saved --tcti="$(swtpm_tcti "$work/tpm")" 2>warnings
    # A recorded boot of a node that has run no VM, as if this machine's software were installed there.
    cp -r "$TOP_SRCDIR/tests/vectors/boots/baseline" boot
    cp saved/software.policy boot/
}

teardown_file() {
    # shellcheck source=demo/swtpm.sh
    . "$TOP_SRCDIR/demo/swtpm.sh"
    swtpm_stop "$work/tpm"
    rm -rf "$work"
}

setup() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/support/claims.sh
    . "$TOP_SRCDIR/tests/support/claims.sh"
    cd "$work" || return
    qemu=/usr/bin/qemu-system-x86_64
}

tccpctl() {
    env -u TCCP_PERIMETER -u TCCP_CONTEXT "HOME=$work" "$TOP_BUILDDIR/cli/tccpctl" "$@"
}

# lists POLICY: it has each file that standard input names, by its real path and with its content.
lists() {
    xargs realpath | sort -u | xargs sha256sum | sed -E 's/^([^ ]+) +/    file \1 = /' >wanted
    [ -s wanted ]
    refute grep -vxFf "$1" wanted
}

missing() {
    tccpctl policy lint "$@" -o json | jq -r '.[] | select(.code == "node-file-missing") | .text'
}

@test "saved evidence lists every program of a node, with the libraries that the loader finds for it" {
    [ ! -s warnings ]
    [ -x sbin/tccp-monitor ]
    { printf '%s\n' sbin/* "$qemu"; ldd sbin/* "$qemu" | grep -oP '/\S+(?= \()'; } | lists saved/software.policy
}

@test "it lists all code that QEMU maps, and the firmware of guests" {
    # QEMU answers once the machine is complete.
    coproc "$qemu" -nodefaults -no-user-config -display none -machine q35 -accel tcg -S -qmp stdio 3>&-
    echo '{"execute": "qmp_capabilities"}' >&"${COPROC[1]}"
    timeout 60 grep -qm 1 return <&"${COPROC[0]}"
    awk '$2 ~ /x/ && $6 ~ /^\/(usr|lib)/ { print $6 }' "/proc/$COPROC_PID/maps" >mapped
    kill "$COPROC_PID"
    lists saved/software.policy <mapped
    printf '%s\n' /usr/share/seabios/{bios-256k,vgabios-stdvga}.bin \
        /usr/share/OVMF/OVMF_{CODE_4M.secboot,VARS_4M.ms}.fd |
        lists saved/software.policy
}

@test "learn allows the software that the node has not used yet" {
    refute grep -aq tccp-monitor boot/ima.bin
    run -0 tccpctl policy learn --from boot --out whole.policy
    [[ $output == *"files that the node has not used yet"* ]]
    printf '%s\n' sbin/* "$qemu" | lists whole.policy
    tccpctl policy try whole.policy boot
    # These programs are not in /usr/sbin, where lint looks for them without evidence.
    missing whole.policy --evidence boot >found
    refute grep -v '^tccp-' found
}

@test "learn says what is missing if the evidence has no list of software" {
    run -0 tccpctl policy learn --from "$TOP_SRCDIR/tests/vectors/boots/baseline" --out partial.policy
    [[ $output == *"tccp-monitor is not listed"*"nodeagent --save-evidence"* ]]
    grep -q '# open: tccp-monitor is not listed' partial.policy
}

@test "lint names a node's missing programs and firmware, in a text and in a compiled set" {
    local policy

    tccpctl policy compile partial.policy
    for policy in partial.policy partial.policy.set; do
        run -0 missing "$policy"
        [[ $output == *"tccp-monitor is not listed. A node would be quarantined when a customer first checks"* ]]
        [[ $output == *qemu-system-x86_64*bios-256k.bin* ]]
        [[ $output != *nodeagent* ]]
    done
}

@test "lint accepts an excepted file, and asks nothing of a policy that is not for nodes" {
    sed 's|files = listed|&\nexcept_file = /usr/sbin/tccp-monitor|' partial.policy >excepted.policy
    run -0 missing excepted.policy
    [[ $output == *tccp-disk* && $output != *tccp-monitor* ]]
    grep -vE 'sbin/(nodeagent|tccp-)' partial.policy >member.policy
    run -0 missing member.policy
    [ -z "$output" ]
}

@test "lint with a node's evidence names a library that is missing or has changed" {
    sed -e '/libcurl/d' -e '/libseccomp/s/file [^ ]*/file '"$(printf 'a%.0s' {1..64})"/ whole.policy >stale.policy
    run -0 missing stale.policy --evidence boot
    [[ $output == *"/libcurl.so"* && $output == *"/libseccomp.so"* && $output != *libcrypto* ]]
}

@test "lint asks for QEMU's TCG module only if the node has one" {
    local module=/usr/lib/x86_64-linux-gnu/qemu/accel-tcg-x86_64.so

    # QEMU 10 has TCG built in, and QEMU 7.2 has the module.
    cp -r boot qemu-10
    cp -r boot qemu-7
    sed -i /accel-tcg/d qemu-10/software.policy
    sed "s|files = listed|&\nfile $(printf 'a%.0s' {1..64}) = $module|" qemu-10/software.policy >qemu-7/software.policy
    run -0 tccpctl policy learn --from qemu-10 --out qemu-10.policy
    [[ $output != *accel-tcg* ]]
    run -0 missing qemu-10.policy --evidence qemu-10
    [[ $output != *accel-tcg* ]]
    run -0 missing qemu-10.policy --evidence qemu-7
    [[ $output == *"$module is not listed"* ]]
}

@test "a list of software that is absent or damaged is an error" {
    run -1 tccpctl policy lint whole.policy --evidence "$TOP_SRCDIR/tests/vectors/boots/baseline"
    [[ $output == *"has no list of a node's software"* ]]
    cp -r boot damaged
    truncate -s -20 damaged/software.policy
    run -1 tccpctl policy learn --from damaged --out damaged.policy
    [[ $output == *"damaged/software.policy, line"* ]]
    [ ! -e damaged.policy ]
}
