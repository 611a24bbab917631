# The story of `./quickstart`, and the image store that `./quickstart store` adds to its cloud. It uses the functions of
# story.sh and the variables of quickstart.
# shellcheck shell=bash disable=SC2154,SC2034

node_is()
{
    [ "$(perimeter_json .state node get "$1")" = "$2" ]
}

all_voters()
{
    [ "$(perimeter_json '[.[] | select(.role == "voter")] | length' cluster members)" = 3 ]
}

leader()
{
    perimeter_json .leader status
}

other_leads()
{
    local leading

    leading=$(leader)
    [ -n "$leading" ] && [ "$leading" != null ] && [ "$leading" != "$1" ]
}

refused_with()
{
    grep -q "$2" "$run/$1.log"
}

# The words in which a host was told why it was refused.
refusal_of()
{
    sed -n 's/.* refused-by-coordinator .*text="\([^"]*\)" detail="\([^"]*\)".*/\1 (\2)/p' "$run/$1.log" | sed -n 1p
}

# A bridge with the first address of a range that this machine has no route to yet; sets $subnet.
bridge_make()
{
    local number

    for ((number = 0; number < 256; number++)); do
        subnet=10.213.$number
        [ -n "$(ip -4 route show root "$subnet.0/24")" ] || break
    done
    ip link add "$bridge" type bridge forward_delay 0
    ip address add "$subnet.1/24" dev "$bridge"
    ip link set "$bridge" up
}

page()
{
    curl --silent --fail --noproxy '*' --max-time 2 "$url"
}

vm_is()
{
    [ "$(customer vm get "$1" -o json | jq -r .state)" = "$2" ]
}

counts_above()
{
    local count

    count=$(perimeter_guest_count "$1") && [ -n "$count" ] && [ "$count" -gt "$2" ]
}

# move FROM TO: the VM resumes counting on the node that it was moved to, and nowhere else.
move()
{
    local counted

    step "Moving the VM from $1 to $2"
    wait_until "$patience_s" perimeter_node_serves "$2"
    wait_until "$patience_s" counts_above "$1" 0
    counted=$(perimeter_guest_count "$1")
    perimeter_step perimeter_ctl vm migrate demo --node "$2" --wait --timeout "${patience_s}s"
    wait_until "$patience_s" counts_above "$2" "$counted"
    wait_until "$patience_s" is_gone_from "$1"
    wait_until "$patience_s" page >/dev/null
    done_step "The VM moved from $1 to $2 without a restart, and still serves its page."
    detail "It had counted to $counted on $1, and is at $(perimeter_guest_count "$2") on $2. No QEMU is left on $1."
}

is_gone_from()
{
    [ -z "$(perimeter_qemus "$1")" ]
}

# What tccpctl needs to act as this user, for a shell to read.
settings_of()
{
    echo 'unset TCCP_CONTEXT TCCP_DEFAULTS'
    printf 'export TCCP_ADDR=%s\n' "$(perimeter_addresses | grep -v -- --addr | paste -sd,)"
    printf 'export TCCP_PERIMETER=%s\n' "$(cat "$perimeter/id")"
    printf 'export TCCP_IDENTITY=%q\n' "$perimeter/$1.key"
    path_settings "$dev"
}

show_perimeter()
{
    chapter "Decide which machines to trust" <<END
Key holders sign a list of the approved machines and software, called the
perimeter. The cloud's operator cannot change that list.
END
    step "Making five simulated TPMs and the list"
    perimeter_make 3 2
    give_to_user "$dev"
    chmod 755 "$dev/exports"
    done_step "Two of the three key holders signed a list of five machines."
    detail "The list is the manifest, ${dev##*/}/manifest. The keys of the key holders are in ${dev##*/}/ete/."
    detail "Customers pin the perimeter id, $(cat "$perimeter/id")."
}

show_cloud()
{
    chapter "Start the cloud" <<END
Each machine has to prove with its TPM, a security chip, that it is on the
list and that it booted approved software. This is called attestation.
END
    step "Starting the coordinator"
    perimeter_start tc1
    perimeter_start tc2
    perimeter_start tc3
    perimeter_bootstrap
    perimeter_enroll
    wait_until "$patience_s" all_voters
    done_step "Three machines formed the coordinator, which guards the keys of the VMs."
    detail "tc1 made the cluster's seed, and two key holders endorsed it. tc2 and tc3 joined by attestation."

    step "Starting two nodes"
    if has_vms; then
        bridge_make
        perimeter_networks=\"lan=$bridge\"
        perimeter_launcher n1
        perimeter_vm_uid=$((${perimeter_vm_uid:-740000} + 10000)) perimeter_launcher n2
    fi
    perimeter_start n1
    perimeter_start n2
    wait_until "$patience_s" node_is n1 live
    wait_until "$patience_s" node_is n2 live
    done_step "Two nodes, n1 and n2, passed attestation and may now run VMs."
    detail "Each holds a lease of $perimeter_lease, which it has to keep renewing."

    step "Starting the status page"
    perimeter_web_interval_s=2 perimeter_web_start "$(web_port)"
    done_step "You can watch the cloud at $(perimeter_web_url)/"
    detail "tccp-web serves it with an auditor's key. Metrics are at $(perimeter_web_url)/metrics."
}

# The usual port, unless another program has it.
web_port()
{
    if [ -z "$(ss -Htln 'sport = 7450')" ]; then
        printf 7450
    else
        free_ports 1
    fi
}

uses_kvm()
{
    perimeter_logged n1 ' accelerator use=kvm '
}

# boot_failed MESSAGE FILE: shows the message and the end of the file, and does not return. Some hypervisors offer their
# guests a KVM that cannot run an ordinary kernel, so under KVM the demo starts over with emulation.
boot_failed()
{
    step_erase
    printf '%s\n' "$1" >&2
    # A guest must not send control sequences to the user's terminal.
    tail -n 20 "$2" | LC_ALL=C tr -cd '[:print:]\n' | awk '{ print "   | " $0 }' >&2
    uses_kvm || exit 1
    cat >&2 <<END
The node uses KVM, which may not work on this machine. The demo now starts
over with an emulated CPU. To use that from the start, run:
    TCCP_ACCELERATOR=tcg ./quickstart
END
    TCCP_ACCELERATOR=tcg TCCP_BUILD=$build exec "$top/quickstart" ${verbose:+--verbose} run
}

# Waits for the guest's page, for as long as its console shows progress.
wait_for_boot()
{
    local console=$run/console.log started=$SECONDS changed=$SECONDS

    : >"$console"
    until page >"$run/page"; do
        if customer vm log demo >"$console.new" 2>/dev/null && ! cmp -s "$console.new" "$console"; then
            mv "$console.new" "$console"
            changed=$SECONDS
        elif ((SECONDS - changed >= silence_s)); then
            [ -s "$console" ] || boot_failed "The VM has been silent for $silence_s s. Its console is empty." "$console"
            boot_failed "The VM has been silent for $silence_s s. Its console ends with:" "$console"
        fi
        ((SECONDS - started < patience_s)) ||
            boot_failed "The VM does not answer at $url. Its console ends with:" "$console"
        sleep 1
    done
}

show_vm()
{
    chapter "Run a customer's VM" <<END
The customer encrypts the VM's disk image. The coordinator hands the key only
to an attested node, and the customer gets a proof of where the VM runs.
END
    step "Encrypting a disk image"
    "$top/guest/build-guest" "$build/guest/demo" >"$run/guest.log" 2>&1
    customer_add carol
    seal "$perimeter/image"
    done_step "The customer encrypted and signed a small Linux image."
    detail "It has Debian's cloud kernel and BusyBox, and is in ${dev##*/}/image/."

    step "Launching the VM and waiting for it to boot"
    wait_until "$patience_s" perimeter_node_serves n1
    perimeter_step perimeter_ctl network add lan --range "$subnet.10-$subnet.250/24" --gateway "$subnet.1"
    # shellcheck disable=SC2016  # for the guest's shell
    printf '#!/bin/sh\necho "token $(tccp-token demo-service) for the demo"\n' >"$dev/user-data"
    customer vm launch "$perimeter/image" --name demo --node n1 --network lan --allow tcp/80 --may-migrate --wait \
        --tokens "$(token_property)" --private acme --user-data "$dev/user-data" --timeout "${patience_s}s" \
        >"$run/launch.log" 2>&1 ||
        boot_failed "The VM did not start. tccpctl said:" "$run/launch.log"
    url=http://$(customer vm get demo -o json | jq -r '.addresses[0]')/
    wait_for_boot
    done_step "The VM booted on n1. Its web server at $url says:
   \"$(cat "$run/page")\""
    if uses_kvm; then
        detail "It runs under KVM."
    else
        detail "Its CPU is emulated."
    fi

    step "Checking the proof"
    perimeter_step perimeter_tool vm proof verify "$perimeter/image/demo.proof" --perimeter "$(cat "$perimeter/id")"
    done_step "The customer checked the proof offline, without asking the cloud."
    detail "At the launch, tccpctl showed the customer this:"
    detail "$(cat "$run/launch.log")"
}

# Not every kernel yields the profile that runtime-integrity needs.
token_property()
{
    perimeter_tool image inspect "$perimeter/image" -o json --quiet |
        jq -r 'if .kernel_profile then "runtime-integrity" else "startup-integrity" end'
}

guest_token()
{
    customer vm log demo 2>/dev/null | sed -n 's/.*token \(eyJ[^ ]*\) for the demo.*/\1/p' | grep .
}

# service_says PORT TOKEN
service_says()
{
    curl --silent --noproxy '*' --max-time 10 --header "Authorization: Bearer $2" "http://127.0.0.1:$1/"
}

show_token()
{
    local port token answer

    chapter "Let a service trust the VM" <<END
The VM needs no password for other services. While it is healthy, it gets
signed tokens that say which VM it is. Each lasts for five minutes.
END
    step "Presenting the VM's token to a service"
    customer token keys >"$dev/jwks.json"
    customer token role demo --audience demo-service --quiet >"$dev/role.json"
    port=$(free_ports 1)
    process_start service "$top/packaging/tokens/service.py" "$dev/jwks.json" "$dev/role.json" "$port"
    token=$(wait_until "$patience_s" guest_token)
    answer=$(wait_until "$patience_s" service_says "$port" "$token")
    [[ $answer == Welcome* ]]
    done_step "The service accepted the VM's token. It says:
   \"$answer\""
    detail "The guest ran tccp-token demo-service. packaging/tokens/service.py verified these claims:"
    detail "$(cut -d. -f2 <<<"$token" | tr _- /+ | jq -R '@base64d | fromjson')"

    step "Presenting a token that was changed"
    answer=$(service_says "$port" "${token/.eyJ/.ICAgeyJ}")
    [[ $answer == Signature* ]]
    process_end service
    done_step "The service refused a token that was changed."
    detail "It said: $answer"
}

show_private_network()
{
    chapter "Keep traffic from the operator" <<END
The operator can read what crosses the network. Between the members of a
customer's private network, only ciphertext does.
END
    step "Launching a second VM, which sends two words to the first"
    process_start capture "$top/demo/capture.py" "$bridge" "$run/capture"
    wait_until "$patience_s" test -e "$run/capture"
    cat >"$run/sender" <<END
#!/bin/sh
until timeout 5 wget -qO /dev/null http://demo.acme.internal/?swordfish; do sleep 1; done
until timeout 5 wget -qO /dev/null $url?postcard; do sleep 1; done
END
    customer vm launch "$perimeter/image" --name sender --node n2 --network lan --private acme --user-data "$run/sender" \
        >"$run/launch.log" 2>&1 || boot_failed "The VM did not start. tccpctl said:" "$run/launch.log"
    # This word is sent only when the other one has been answered.
    wait_until "$((2 * patience_s))" grep -qa postcard "$run/capture"
    process_end capture
    done_step "The operator's bridge showed \"postcard\", sent to the VM's ordinary address."
    detail "The capture has: $(grep -ao 'GET /?postcard' "$run/capture" | sed -n 1p)"

    step "Looking for the other word"
    [ "$(grep -ca swordfish "$run/capture")" = 0 ]
    perimeter_step customer vm stop sender --force --yes --wait
    perimeter_step customer vm delete sender --yes
    done_step "It never showed \"swordfish\", sent to demo.acme.internal."
    detail "Both VMs were launched with --private acme, which joins them by WireGuard."
}

show_refusals()
{
    chapter "Try to cheat" <<END
Somebody who wants the customer's data might bring in a machine of their own,
change a node's software, or tamper with the image.
END
    step "Starting a machine that is not on the list"
    perimeter_stranger
    perimeter_start stranger
    wait_until "$patience_s" refused_with stranger ek-not-in-manifest
    process_end stranger
    swtpm_stop "$perimeter/tpm/stranger"
    done_step "A machine that is not on the list was refused."
    detail "It was refused: $(refusal_of stranger)"

    step "Booting n2 with software that is not approved"
    process_end n2
    swtpm_reset "$perimeter/tpm/n2"
    perimeter_extend n2 7
    : >"$run/n2.log"
    perimeter_start n2
    wait_until "$patience_s" refused_with n2 pcr-not-allowed
    done_step "Node n2 was refused when its TPM reported software that is not approved."
    detail "It was refused: $(refusal_of n2)"

    step "Booting n2 with the approved software"
    process_end n2
    swtpm_reset "$perimeter/tpm/n2"
    perimeter_start n2
    wait_until "$patience_s" perimeter_logged n2 ' registered '
    wait_until "$patience_s" node_is n2 live
    done_step "After a clean boot, n2 was accepted again."

    ! has_vms || show_changed_image
}

show_changed_image()
{
    local disk

    step "Launching an image that was tampered with"
    wait_until "$patience_s" perimeter_node_serves n2
    seal "$perimeter/changed"
    disk=$(perimeter_tool image inspect "$perimeter/changed" -o json --quiet | jq -r .disk)
    printf 'not as it was sealed' | dd of="$perimeter/changed/$disk" bs=1 seek=100000 conv=notrunc status=none
    customer vm launch "$perimeter/changed" --name changed >/dev/null 2>&1
    wait_until "$patience_s" vm_is changed lost
    done_step "An image that was changed after the customer signed it did not start."
    detail "The node reported: $(customer vm get changed -o json | jq -r .detail)"
    # Otherwise `status` would go on reporting a lost VM.
    customer vm delete changed --yes >/dev/null 2>&1
}

show_operations()
{
    local old

    chapter "Keep the cloud running" <<END
Machines need maintenance, and they crash. A running VM can move between
attested nodes, and the coordinator survives the loss of one of its machines.
END
    ! has_vms || move n1 n2

    step "Killing the coordinator's leader"
    old=$(leader)
    process_signal "$old" -KILL
    wait_until "$patience_s" other_leads "$old"
    perimeter_step perimeter_ctl audit note "the leader was killed" --wait
    done_step "The coordinator's leader, $old, was killed, and $(leader) took over."
    detail "The new leader has committed a change."

    step "Restarting $old"
    process_end "$old"
    perimeter_start "$old"
    wait_until "$patience_s" all_voters
    done_step "$old restarted and rejoined the coordinator."
    detail "Its TPM unsealed the cluster's seed."

    ! has_vms || move n2 n1
}

# For tccp-ec2, which launches only what the customer has sealed.
ec2_image_add()
{
    mkdir "$dev/images"
    seal "$dev/images/demo" dave
    printf '%s\n' 'image = "demo"' 'may-migrate = true' >"$dev/images/demo.vm"
    give_to_user "$dev/images" "$dev"/images/* "$dev"/images/demo/*
}

story_plain()
{
    local report

    cat <<END

TCCP runs virtual machines (VMs) only on machines that can prove that they are
approved. This demo starts a small cloud on your computer to show how. Its
machines and their TPMs are simulated, so do not give it real secrets.
END
    has_vms || printf 'Without root or sudo, the demo leaves out the steps that run a VM.\n'
    show_perimeter
    show_cloud
    ! has_vms || show_vm
    ! has_vms || show_token
    ! has_vms || show_private_network
    show_refusals
    show_operations

    step "Adding a customer for you"
    customer_add dave
    ! has_vms || ec2_image_add
    report=$(perimeter_ctl status 2>&1)
    settings_of operator >"$dev/env"
    settings_of dave >"$dev/customer"
    # This customer gets the defaults of a context from tccpctl join.
    echo 'export TCCP_DEFAULTS=0.5' >>"$dev/customer"
    give_to_user "$dev/env" "$dev/customer" "$dev/details.txt" "$dev"/*.key*
    [ ! -d "$dev/image" ] || give_to_user "$dev/image" "$dev/image"/*
    step_erase
    detail "tccpctl status now shows this:"
    detail "$report"
    next_steps
}

next_steps()
{
    cat <<END

The cloud is still running. Its status page is at $(perimeter_web_url)/
Look around as its operator:
    . ${dev##*/}/env
    tccpctl node list
END
    ! has_vms || cat <<END
    tccpctl vm list
    tccpctl vm migrate demo --wait
    curl $url
Or be a customer, and run Debian's cloud image:
    . ${dev##*/}/customer
    tccpctl vm launch debian-12 --name web
    tccpctl vm ssh web
    tccp-web --open
    tccp-ec2 --images ${dev##*/}/images --env ec2.env    # see docs/guide/ec2.md
END
    ! has_vms || printf 'To upload images as a remote customer would, run ./quickstart store first.\n'
    ! has_vms || printf 'To see hosts that keep even root out of a VM, run ./quickstart host.\n'
    ! has_vms || printf 'To see a VM outlive its node, run ./quickstart ceph.\n'
    printf 'The details of each step are in %s/details.txt.\n' "${dev##*/}"
    printf 'When you are done, run ./quickstart stop.\n'
}

registrations_of()
{
    grep -c ' registered ' "$run/$1.log"
}

# has_registered_again NODE COUNT
has_registered_again()
{
    [ "$(registrations_of "$1")" -gt "$2" ] && perimeter_node_serves "$1"
}

# The steps of docs/operate/image-store.md. Each can be repeated, in case an earlier attempt was interrupted.
store_add()
{
    local name count key_id

    process_alive nginx || store_server_start
    for key_id in $(perimeter_json '.[] | select(.role == "customer") | .key_id' user list); do
        store_server_logins "$key_id"
    done
    for name in tc1 tc2 tc3; do
        sed -i '/^image-store/d' "$dev/$name/tcd.conf"
        store_server_config >>"$dev/$name/tcd.conf"
        process_end "$name"
        perimeter_start "$name"
        wait_until "$patience_s" tolerates_a_failure
    done
    for name in n1 n2; do
        sed -i '/^image-ca/d' "$dev/$name/nodeagent.conf"
        printf 'image-ca = "%s/store/certificate.pem"\n' "$dev" >>"$dev/$name/nodeagent.conf"
        perimeter_node_serves "$name" || continue
        count=$(registrations_of "$name")
        # The launcher restarts the agent, and the VMs keep running.
        process_signal "$name" -HUP
        wait_until "$patience_s" has_registered_again "$name" "$count"
    done
}

tolerates_a_failure()
{
    [ "$(perimeter_json .failures_tolerated status)" = 1 ]
}
