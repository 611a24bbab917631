# `./quickstart host`: the same VM on an ordinary and on a closed host, a key share, and then a cloud for the user.
# quickstart sources this after story.sh and closed.sh. The README shows the first three scenes as they are printed.
# shellcheck shell=bash disable=SC2154,SC2034  # the variables are shared with quickstart and its libraries

# The guest draws its password itself, so that it exists only in the guest's memory and on its owner's console.
story_user_data()
{
    cat <<'END'
#!/bin/sh
echo "the password is $(head -c 6 /dev/urandom | xxd -p)" | tee /run/password >/dev/console
END
}
story_secret='the password is [0-9a-f]{12}'

story_read_memory()
{
    find -L "/proc/$(perimeter_qemus n1)/fd" -maxdepth 1 -type f -size $((96 << 20))c \
        -exec env LC_ALL=C grep -m 1 -azoE "$story_secret" {} \; -quit | tr -d '\0' | grep .
}

story_ordinary()
{
    heading "An ordinary host: its operator can log in as root."
    step "Starting a coordinator, a node and a customer's VM"
    perimeter=$dev/host/ordinary run=$dev/host/ordinary/run
    # The plain demo may be running, and its VMs have the usual users.
    perimeter_vm_uid=${perimeter_vm_uid:-780000}
    perimeter_make 1 1
    # This small guest boots in seconds, so the scene need not depend on a working KVM.
    perimeter_accelerator=tcg perimeter_launcher n1
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    customer_add carol
    seal "$perimeter/web"
    wait_until 60 perimeter_node_serves n1
    perimeter_step customer vm launch "$perimeter/web" --name web --user-data "$dev/host/user-data" --wait --timeout 2m
    wait_until 300 story_read_memory >"$run/secret"
    done_step "A customer's VM made up a password. Root ran grep on the VM's memory, and found it:
   \"$(cat "$run/secret")\""
    perimeter_end
}

# A /dev/kvm of the module kvm_pvm runs only modified guests.
story_accelerator()
{
    if [ "$perimeter_accelerator" != auto ]; then
        printf '%s' "$perimeter_accelerator"
    elif [[ -w /dev/kvm && ! -d /sys/module/kvm_pvm ]] && grep -qwE 'vmx|svm' /proc/cpuinfo; then
        printf kvm
    else
        printf tcg
    fi
}

# Chooses a range for the hosts and one for their guests, to which this machine has no routes yet.
story_subnets_choose()
{
    local try number

    for ((try = 0; try < 256; try++)); do
        number=$(((dev_number + try) % 256))
        closed_subnet=10.214.$number guest_subnet=10.215.$number
        if [ -z "$(outside ip -4 route show root "$closed_subnet.0/24" &&
            outside ip -4 route show root "$guest_subnet.0/24")" ]; then
            return
        fi
    done
    echo "this machine has routes to all of 10.214.0.0/15" >&2
    return 1
}

# Connects this machine to the hosts' bridge. The hosts' namespace routes between that bridge and the guests' network,
# which ends at the node's second NIC. Nothing leads from there to the Internet.
story_network_connect()
{
    ip tuntap add n1-guests mode tap
    ip address add "$guest_subnet.1/24" dev n1-guests
    ip link set n1-guests up
    sysctl -q net.ipv4.ip_forward=1
    outside ip link add "$uplink" type veth peer name uplink netns $$
    ip link set uplink master site up
    outside ip address add "$closed_subnet.2/24" dev "$uplink"
    outside ip link set "$uplink" up
    outside ip route add "$guest_subnet.0/24" via "$closed_subnet.1"
}

# The guide's node has its guests on a VLAN, for which not every kernel has a driver. This one gets a second NIC, and a
# sparse drive with room for cloud images.
story_node_equip()
{
    local devices

    sed -i 's/eth0\.7/eth1/' n1.conf
    rm n1.img
    perimeter_step tccpctl host image v1/node.efi --config n1.conf --out n1.img
    truncate -s 64G n1.img
    devices=$(closed_devices n1)
    printf '%s\n' "$devices" -netdev tap,id=guests,ifname=n1-guests,script=no,downscript=no \
        -device virtio-net-pci,netdev=guests,mac=02:00:00:00:02:12,romfile= >"$perimeter/n1.devices"
}

story_host_speaks_or_is_off()
{
    console_shows "$1" '^init: ' || ! process_alive "$1-qemu"
}

# Some hypervisors offer their guests a KVM that cannot run a firmware with Secure Boot.
story_hosts_on()
{
    closed_on tc1
    if [ "$closed_accelerator" = kvm ]; then
        if ! wait_until "$silence_s" story_host_speaks_or_is_off tc1 || ! process_alive tc1-qemu; then
            step_erase
            printf 'KVM does not boot a closed host here, so the hosts are emulated.\n' >&2
            closed_cut tc1
            echo closed_accelerator=tcg >>"$perimeter/settings"
            closed_enter
            closed_on tc1
        fi
    fi
    closed_on n1
}

story_closed()
{
    heading "A closed host: it boots one signed image, which has no shell, no login and no grep."
    step "Building the hosts' images from Debian's packages"
    perimeter=$dev/host run=$dev/host/run
    closed_accelerator=$(story_accelerator)
    # This leaves room for two VMs of the default size.
    closed_node_memory=${closed_node_memory:-3G}
    story_subnets_choose
    closed_site tc1 n1
    story_network_connect
    closed_guide '1. Build the images'
    done_quietly "The images of a coordinator member and of a node are built and signed."
    detail "$(grep ' sha256:' "$run/guide.log")"

    step "Booting two closed hosts, which takes minutes without KVM"
    closed_guide '2. Prepare the drives'
    story_node_equip
    story_hosts_on
    closed_draft
    # The hosts' names resolve only in their own namespace.
    sed -i "s/= tc1:/= $closed_subnet.11:/" manifest
    closed_guide '4. Found the coordinator'
    echo "export TCCP_ADDR=$closed_subnet.11:7440" >>"$perimeter/settings"
    closed_enter
    perimeter_step tccpctl network add lan --range "$guest_subnet.10-$guest_subnet.250/24" \
        --gateway "$guest_subnet.1" --wait
    done_quietly "The key holders approved both images. The hosts booted them and registered."
    detail "$(tccpctl host status n1)"

    step "Booting the same VM on the closed node"
    closed_cmdline=${closed_cmdline:-user-cmdline} closed_customer >>"$run/guide.log" 2>&1
    perimeter_step closed_launch web --user-data "$perimeter/user-data"
    closed_eventually closed_guest_shows web "$story_secret"
    carol vm proof get web >"$run/proof" 2>&1
    closed_proof_says_yes web
    done_step "The same VM runs there. Its owner verified a proof that only closed hosts get its key."
    detail "$(cat "$run/proof")"
}

story_pause()
{
    cat <<END

The demo has paused. To look at the hosts tc1 and n1, open a second terminal:
    $(shown "$perimeter/operator") tccpctl host status n1
    $(shown "$perimeter/operator") tccpctl vm log web --identity $(shown "$perimeter/desk/carol.key")
Press Enter to continue.
END
    read -r || true
}

story_cheat()
{
    local version slot

    heading "The operator adds grep to that image, and boots it."
    step "Building, signing and booting that image"
    # The node may have been updated during the pause, and grep is to be the only difference.
    version=$(closed_status n1 .version)
    slot=$(closed_status n1 .slot)
    closed_cut n1
    closed_unplant n1 approved.efi "$slot"
    perimeter_step closed_build spy --version "$version" --add /usr/bin/grep=/usr/bin/grep node
    closed_plant n1 spy/node.efi "$slot"
    closed_on n1
    closed_await n1 'diagnosis code=boot-refused'
    [ "$(closed_status n1 .volume_mounted)" = false ]
    done_step "Its TPM reported the change, so the host was refused.
   It got neither the VM's key nor the key of its own disk."
    detail "$(closed_status n1 .text)"

    heading "The operator puts the approved image back."
    step "Booting the approved image"
    closed_cut n1
    closed_plant n1 approved.efi "$slot"
    closed_on n1
    perimeter_step closed_works tc1 n1
    story_vm_stop web
    done_step "The host was accepted again."
}

# The story's guests would take the processor from each other, and from the user's VMs.
story_vm_stop()
{
    perimeter_step carol vm stop "$1" --if-needed --force --yes --wait --timeout "${closed_patience_s}s"
}

# story_seed_reads VM: two key holders join the seed, and try it on the VM's image in the operator's image store. Their
# attempt ends with the status 3 if no key opens the disk.
story_seed_reads()
{
    local name copy

    name=$(carol image inspect "$1" -q -o json | jq -r .disk)
    copy=$(find "$perimeter/store/objects" -name "$name" -print -quit)
    "$programs/demo/seed_reader" demo.backup "$1" image "${copy%/*}" ete/key-1.pem ete/key-2.pem >"$run/plaintext" \
        2>>"$details"
}

story_share()
{
    local status=0

    heading "The customer keeps a share of a second VM's key, with tccp-share and \`vm launch --share\`."
    step "Launching that VM"
    closed_share_start
    perimeter_step closed_share_launch safe
    closed_eventually carol vm proof get safe >"$run/proof" 2>&1
    carol vm get safe --timeout "${closed_patience_s}s" >"$run/safe" 2>&1
    grep -q 'coordinator alone cannot open' "$run/safe"
    done_step "The customer's service checked the node itself, and sent it the share. \`tccpctl vm get\` says:
   \"$(grep -o 'With its key share.*' "$run/safe")\""
    detail "$(cat "$run/share.log" "$run/safe")"
    story_vm_stop safe
    process_end share

    heading "Two key holders collude, and take the coordinator's seed from its backup."
    step "Trying the seed on the disk images of both VMs"
    perimeter_step tccpctl cluster backup demo.backup --wait --timeout "${closed_patience_s}s"
    story_seed_reads web
    grep -m 1 -ao 'The contents of an encrypted disk' "$run/plaintext" >"$run/greeting"
    story_seed_reads safe || status=$?
    [ $status = 3 ]
    done_step "They decrypted the first VM's disk image, and read: \"$(cat "$run/greeting")\"
   The image of the VM with a share stayed closed."
    rm demo.backup "$run/plaintext"
    perimeter_step carol vm delete web --yes
    perimeter_step carol vm delete safe --yes
}

# Lets the user act as the operator and as a customer without root.
story_hand_over()
{
    ln -sf "$top/demo/operator" "$perimeter/operator"
    give_to_user -R -h "$perimeter"
}

# A context for each run leaves the user's default one free for a real cloud, and never meets that of an earlier run.
story_context()
{
    printf 'demo-%s' "${TCCP_PERIMETER:6:6}"
}

story_customer_settings()
{
    # The plain demo's settings would take precedence over the context.
    echo 'unset TCCP_ADDR TCCP_PERIMETER TCCP_IDENTITY TCCP_DEFAULTS'
    printf 'export TCCP_CONTEXT=%s\n' "$(story_context)"
    # shellcheck disable=SC2016  # for that shell
    printf 'export no_proxy=%s,${no_proxy:-${NO_PROXY:-}}\n' "$closed_subnet.1"
    path_settings "$perimeter"
}

story_next_steps()
{
    cat <<END

The closed hosts keep running. Join their cloud as a customer:
    . $(shown "$perimeter/customer")
    tccpctl join $TCCP_ADDR $TCCP_PERIMETER
That waits until the operator admits your key. In this demo, do that in a second terminal:
    $(shown "$perimeter/operator") tccpctl user add you --role customer \\
        --public-key ~/.config/tccp/$(story_context)-*.key.pub
Then, in the first terminal:
    tccpctl vm launch debian-12 --name web
    tccpctl vm ssh web
    tccp-web --open
For a VM that the coordinator alone cannot open:
    tccp-share &
    tccpctl vm launch debian-12 --name vault --share
    tccpctl vm get vault

END
    if [ "$closed_accelerator" = tcg ]; then
        cat <<END
The hosts' processors are emulated, without KVM. After Debian's download, expect the launch to take
a few minutes, and the VM's boot about three more.
END
    fi
    cat <<END
These hosts are VMs, so give them no real secrets. Root on your computer could read their memory,
as somebody with a probe on a real server's memory bus could, and their TPMs are software.
docs/operate/closed-hosts.md shows how to set up real ones.
When you are done, run ./quickstart stop.
END
}

story_host()
{
    story_user_data >"$dev/host/user-data"
    story_ordinary
    story_closed
    if [ -n "$pause" ]; then
        story_hand_over
        story_pause
    fi
    story_cheat
    story_share
    story_customer_settings >"$perimeter/customer"
    story_hand_over
    story_next_steps
}
