#!/bin/bash
# The tests of network cards once more, on Debian's own kernel in an emulated machine: what nftables does differs
# between kernels. Only with TCCP_CHECK_LEVEL=all.
set -euo pipefail

if [ "${TCCP_CHECK_LEVEL:-normal}" != all ]; then
    echo "1..0 # SKIP with --all"
    exit
fi
PATH=$PATH:/sbin:/usr/sbin
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
root=$scratch/root
programs=(test_port_filter test_port_guests test_port)
# In the order in which they are loaded.
modules=(crc32c-intel libcrc32c llc stp bridge tun veth ifb sch_tbf nfnetlink nf_tables nf_dup_netdev nft_fwd_netdev)

# add PROGRAM PATH: with the libraries that it needs.
add()
{
    install -D "$1" "$root/$2"
    { ldd "$1" 2>/dev/null || true; } | awk '/\// { print $(NF - 1) }' | xargs -r cp -L --parents -t "$root"
}

"${TOP_SRCDIR:?}/guest/fetch-kernel" "$scratch" "${modules[@]}"
mkdir -p "$root"/{proc,dev}
mv "$scratch/modules" "$root/"
for tool in busybox sh ip tc nft pgrep; do
    add "$(command -v $tool)" bin/$tool
done
for program in nodeagent/port/tccp-port "${programs[@]/#/tests/system/networks/}"; do
    add "${TOP_BUILDDIR:?}/$program" "$program"
done
cat >"$root/init" <<END
#!/bin/sh
export PATH=/bin
busybox mount -t proc proc /proc
busybox mount -t devtmpfs dev /dev
busybox --install -s /bin
for module in ${modules[*]}; do insmod /modules/\$module.ko; done
chmod 666 /dev/net/tun
uname -r
for program in ${programs[*]}; do tests/system/networks/\$program && echo "\$program has passed"; done
poweroff -f
END
chmod 755 "$root" "$root/init"
(cd "$root" && find . | cpio --create --format=newc --quiet) >"$scratch/initrd"

timeout 1100 qemu-system-x86_64 -nodefaults -display none -no-reboot -accel tcg -cpu max -m 768 \
    -serial "file:$scratch/console" -kernel "$scratch/kernel" -initrd "$scratch/initrd" \
    -append 'console=ttyS0 quiet loglevel=3 panic=-1 no_timer_check' || echo "# QEMU ended with $?"

sed 's/^/# /' "$scratch/console"
echo "1..${#programs[@]}"
for program in "${programs[@]}"; do
    grep -q "^$program has passed" "$scratch/console" || printf 'not '
    echo "ok - $program on Debian's kernel"
done
