#!/bin/bash
# Debian 13 as a host: in a root that has only apt, ./quickstart installs its packages, builds without a warning, and
# passes. The root has Debian 13's compiler, libraries, QEMU and guest kernel, but this machine's kernel.
#
# The root comes from this machine's own Debian mirror, and is removed at the end. To keep it, and to build only what
# has changed the next time, name a directory for it in TCCP_DEBIAN_13_ROOT.
set -uo pipefail

top=$(cd "${TOP_SRCDIR:-$(dirname "$0")/../../..}" && pwd)
PATH=$PATH:/usr/sbin:/sbin

if [ "$(id -u)" != 0 ]; then
    echo '1..0 # SKIP making a Debian root needs root'
    exit 0
fi

# Not in /tmp, which may be small or have no O_DIRECT.
scratch=$(mktemp -d /var/tmp/tccp-debian-13-XXXXXX) || exit
trap 'rm -rf --one-file-system "$scratch"' EXIT
root=${TCCP_DEBIAN_13_ROOT:-$scratch/root}
count=0

# holds CLAIM COMMAND...: one test. Each needs the ones before it, so the first that fails is the last.
holds()
{
    local claim=$1

    shift
    count=$((count + 1))
    if "$@" >"$scratch/log" 2>&1 </dev/null; then
        printf 'ok %d %s\n' $count "$claim"
        return
    fi
    printf 'not ok %d %s\n' $count "$claim"
    tail -n 60 "$scratch/log" | sed 's/^/# /'
    printf '1..%d\n' $count
    exit 1
}

make_root()
{
    local mirror

    [ ! -e "$root/etc/debian_version" ] || return 0
    # shellcheck disable=SC2016  # apt's own variables
    mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' 'Component: main' 'Identifier: Packages' |
        sed -n 1p)
    mmdebstrap --mode=root --variant=apt --include=mount --dpkgopt=force-unsafe-io --aptopt='Acquire::Retries "8"' \
        --aptopt='Acquire::Check-Valid-Until "false"' --aptopt='Acquire::Languages "none"' \
        trixie "$root" "deb $mirror trixie main"
}

# By way of a directory of its own, since copy-sources replaces no file that a kept root has already.
copy_sources()
{
    mkdir -p "$scratch/src" "$root/src" && "$top/build-aux/copy-sources" "$top" "$scratch/src" &&
        cp -R --preserve=mode,timestamps "$scratch/src/." "$root/src"
}

# in_root [OPTION-OF-UNSHARE...] COMMAND: runs a shell command in the copy of the sources. Its mounts and its processes
# end with it. It does not use chroot, in which the kernel refuses to make user namespaces.
in_root()
{
    # shellcheck disable=SC2016  # for the inner shell
    unshare --mount --pid --kill-child "${@:1:$#-1}" bash -ec '
        mount --bind "$1" "$1"
        cd "$1"
        mount -t proc proc proc
        mount --rbind /dev dev
        mount -t sysfs -o ro sysfs sys
        mount -t tmpfs -o mode=755 tmpfs run
        pivot_root . mnt
        umount --lazy /mnt
        cd /src
        exec env -i PATH=/usr/sbin:/usr/bin HOME=/root MAKEFLAGS=WERROR=-Werror TCCP_OLDEST_GCC=14 \
            bash -ec "$2; exit"' \
        in_root "$root" "${!#}"
}

holds "a Debian 13 root is made" make_root
holds "the sources are copied into it" copy_sources
holds "quickstart installs its packages and builds without a warning" in_root './quickstart build'
# The list is only resolved, since these packages are large and the tests do not run in this root.
# shellcheck disable=SC2016  # for the inner shell
holds "Debian 13 has every package that the tests need" in_root '
    for names in $(sed -n "s/^\(store\|test\)  *\([^ ]*\).*/\2/p" build-aux/packages); do
        apt-cache madison "${names##*|}" | grep . >/dev/null || { echo "no package is called ${names##*|}"; exit 1; }
    done'
holds "quickstart passes, and stops what it started" in_root --net \
    'ip link set lo up; ./quickstart; ./quickstart status; ./quickstart stop'
# What quickstart does not reach: an overlay under QEMU 10, and the erasing of secrets from the memory of tss2 4.1.
programs=(tests/system/vms/test_vm_launch tests/system/migration/test_vm_migration tests/unit/lib/tpm/test_tpm
    tests/unit/lib/tpm/test_secrets_in_memory)
holds "the tests of QEMU and of the TPM are built" in_root "make -C build -j$(nproc) UNIT_OPTIMIZE=-O0 ${programs[*]} \
    tests/support/tools/agent_stub tests/support/tools/launcher_plain"
for program in "${programs[@]}"; do
    holds "${program##*/} passes" in_root --net \
        "ip link set lo up; TOP_SRCDIR=/src TOP_BUILDDIR=/src/build build/$program"
done
printf '1..%d\n' $count
