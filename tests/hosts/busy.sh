# Two booted hosts with KVM and a slow link between them, and the image of a guest that writes faster than that link
# carries (tests/guest/busy-guest.s). Sourced by bash, after tests/system/support.bash.
#
#   busy_perimeter_make                     a member, a customer, the guest's image and the hosts' image
#   busy_host_boot NUMBER [QEMU OPTION...]  switches host 1 or 2 on, with all that is in $perimeter/software-NUMBER
#   busy_hosts_admit                        waits until both are nodes
#   busy_launch NAME [OPTION...]            launches the guest on n1, and waits until it writes
#   busy_round HOST                         prints the round of the guest that runs there, once it has changed
#   busy_is_intact HOST                     whether that guest runs through its memory, and misses no write
# shellcheck shell=bash disable=SC2154,SC2034  # The variables are shared with the caller and perimeter.sh.

# shellcheck source=tests/hosts/image.sh
. "$TOP_SRCDIR/tests/hosts/image.sh"
# shellcheck source=tests/hosts/boot.sh
. "$TOP_SRCDIR/tests/hosts/boot.sh"

perimeter_lease=120s
perimeter_address=localhost
busy_link_rate=16mbit

busy_perimeter_make()
{
    perimeter_make 1 2
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    customer_user_make
    "$TOP_SRCDIR/tests/guest/build-busy-guest" "$perimeter/raw"
    perimeter_step customer image seal "$perimeter/raw" --out "$perimeter/image" --memory 32M --vcpu 1
    host_root "$perimeter/root"
    host_image "$perimeter/root" "$perimeter/host.img"
}

busy_host_boot()
{
    local name=n$1 software=$perimeter/software-$1 server=off

    host_vm_software "$software"
    cp "$(host_files)/modules/sch_tbf.ko" "$software/modules/"
    install -D /usr/sbin/tc "$software/usr/sbin/tc"
    host_install_libraries "$software" /usr/sbin/tc
    mkdir -p "$software/etc/tccp"
    install -m 755 "$host_source/busy-host" "$software/etc/rc.local"
    echo "$1 $busy_link_rate" >"$software/etc/busy-host"
    host_configure "$software" "$(cat "$perimeter/id")" "localhost:$(perimeter_port tc1 3)"
    printf 'migration-address = "10.78.0.%d:7442"\n' "$1" >>"$software/etc/tccp/nodeagent.conf"
    # The launcher starts once the link has its address.
    mv "$software"/etc/tccp/launcher{,-after-link}.conf
    cp -r "$perimeter/image" "$software/images"
    rm "$software/images/vm.key"
    chmod -R a+rX "$software/images"
    host_software "$name" "$software"
    [ "$1" != 1 ] || server=on
    host_boot "$name" "$perimeter/host.img" \
        -netdev "stream,id=lan,server=$server,addr.type=unix,addr.path=$perimeter/lan" \
        -device "virtio-net-pci,netdev=lan,romfile=,addr=0x14,mac=52:54:00:78:00:0$1" "${@:2}"
    wait_until 20 [ -S "$perimeter/lan" ]
}

busy_hosts_admit()
{
    local name

    for name in n1 n2; do
        host_ready $name
        console_shows $name '^link: limited'
        host_evidence $name "$perimeter/$name/boot"
        perimeter_step perimeter_tool policy learn --values --name $name --from "$perimeter/$name/boot" \
            --out "$perimeter/$name/policy"
    done
    perimeter_manifest 2
    perimeter_sign
    perimeter_step perimeter_ctl perimeter apply "$perimeter/manifest.signed" --yes
    for name in n1 n2; do
        eventually 90 tc1 -- perimeter_node_serves $name
        console_shows $name ' accelerator use=kvm '
    done
}

busy_rounds_in_memory()
{
    host_memory "$1" 'busy: round [0-9]{7}' | cut -d' ' -f3
}

# busy_new_round HOST ROUNDS
busy_new_round()
{
    local round

    round=$(busy_rounds_in_memory "$1" | grep -vxF -e "$2" -e 1000000 | sed -n 1p)
    [ -n "$round" ] && echo "$round"
}

# The host's memory also holds the last rounds of the guests that have ended.
busy_round()
{
    wait_until 120 busy_new_round "$1" "$(busy_rounds_in_memory "$1")"
}

# A whole round lies between two changes.
busy_is_intact()
{
    busy_round "$1" >/dev/null && busy_round "$1" >/dev/null && ! host_remembers "$1" 'lost writes: 1'
}

busy_launch()
{
    perimeter_step customer vm launch "$perimeter/image" --name "$@" --node n1 --location file:///images \
        --may-migrate --wait --timeout 200s
    busy_is_intact n1
}
