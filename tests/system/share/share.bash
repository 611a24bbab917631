# A perimeter for VMs with a key share. Its hosts are ordinary processes whose software TPMs were given the boot of closed
# images, so the launcher needs root. A test file sources this one, and then has:
#
#   setup_file() { share_found 971000; }      the VMs' users begin at this number, which no other file may use
#   teardown_file() { share_finish; }
#   setup() { share_enter; }                  changes to $perimeter
#
# The perimeter has the member tc1, and the closed nodes n1 and n2, whose attribute `zone` is their name. The customer
# carol has joined it, and has sealed the image `image`. Set these variables before share_found to get more:
#
#   share_members=3        the members tc1 to tc3; with 2, tc2 stays off, and can take over in a rotation
#   share_ordinary=yes     the ordinary node n3
#   share_store=yes        an image store
#   share_network=yes      the network `lan`; the test file needs the line "# network: its own"
#   share_before_start     a function that runs before any daemon starts, and may change the configurations
#   perimeter_lease, perimeter_unshared and the other variables of demo/perimeter.sh
#
#   customer ARGUMENT...            tccpctl with carol's home directory and context; `user=dave customer` for another's
#   customer_join NAME              admits another customer
#   customer_json FILTER ARGUMENT...
#   share_tool ARGUMENT...          tccp-share in the foreground
#   service_start [OPTION...]       tccp-share in the background; `service=second service_start` for another copy
#   service_stop                    its messages are in $run/share.log
#   image_seal NAME [OPTION...]     a guest that counts, and has $marker in its memory and on its disk
#   guest_pid VM, guest_node VM, guest_count VM, guest_has_marker VM
#   guest_runs VM [NODE]            waits until the guest counts on, without asking any daemon but the leader
#   agent_restart NODE              the node's guests keep running
#   node_power_cut NODE, node_boot NODE, node_reboot NODE
#   manifest_sign                   signs the file `manifest`, which share_manifest VERSION writes; `apply` applies it
# shellcheck shell=bash disable=SC2034,SC2154  # variables are shared with the support files

# A benchmark runs without bats.
[ -z "${BATS_VERSION:-}" ] || bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/keys/rotation.bash
. "${TOP_SRCDIR:?}/tests/system/keys/rotation.bash"
# shellcheck source=tests/support/boots.sh
. "$TOP_SRCDIR/tests/support/boots.sh"
# shellcheck source=tests/system/closed_hosts/host_profile.bash
. "$TOP_SRCDIR/tests/system/closed_hosts/host_profile.bash"
# shellcheck source=tests/system/vms/small_guest.bash
. "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
# shellcheck source=demo/store_server.sh
. "$TOP_SRCDIR/demo/store_server.sh"

perimeter_lease=19s
perimeter_accelerator=tcg
perimeter_exports=yes
marker=only-the-guest-knows-this
unset http_proxy https_proxy all_proxy HTTP_PROXY HTTPS_PROXY ALL_PROXY

# --- the perimeter ---

# Nothing boots the images, so they get the smallest kernel that a prediction accepts.
image_kernel=kernel
kernel_make()
{
    printf 'LOADED_IMAGE::LoadOptions Linux initrd' >texts &&
        objcopy --add-section .strings=texts --change-section-vma .strings=0x20000 \
            /usr/lib/systemd/boot/efi/linuxx64.efi.stub kernel &&
        printf '%x: 01\n' $(($(od -An -tu4 -j60 -N4 kernel) + 68)) | xxd -r - kernel
}

# holders sign|endorse [OPTION...]
holders()
{
    local key

    for key in 2 3; do
        perimeter_step "$1" $key --image member.efi --image node.efi --with node.policy "${@:2}" || return
    done
}

share_manifest()
{
    closed_manifest "$1" members.policy node.policy
}

manifest_sign()
{
    holders sign && perimeter_step perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed
}

share_configure_nodes()
{
    local name first_uid=$1

    for name in $(perimeter_names node); do
        perimeter_vm_uid=$first_uid launcher_add "$name"
        first_uid=$((first_uid + 300))
        [ -z "${share_store:-}" ] ||
            printf 'image-ca = "%s/store/certificate.pem"\nimage-networks = {"127.0.0.1/32"}\n' "$perimeter" \
                >>"$name/nodeagent.conf"
    done
}

# share_found FIRST_VM_UID
share_found()
{
    local name node_count=2

    [ "$(id -u)" = 0 ] || return 0
    [ -z "${share_ordinary:-}" ] || node_count=3
    perimeter_begin
    perimeter_make "${share_members:-1}" $node_count
    cd "$perimeter" || return
    # That signed a manifest for development, which this perimeter must never have had.
    rm ete/*.ledger
    sed -i '/^development/d' ./*/*.conf
    kernel_make
    image_make node.efi node 1
    image_make member.efi member 1
    perimeter_step predict --image node.efi --out node.policy
    perimeter_step predict --values --name members --image member.efi --out members.policy
    share_manifest 1
    manifest_sign
    if [ -n "${share_store:-}" ]; then
        store_server_start
        store_server_config | tee -a tc?/tcd.conf >/dev/null
    fi
    if [ -n "${share_network:-}" ]; then
        ip link add br0 up type bridge
        ip address add 10.9.0.1/24 dev br0
        perimeter_networks='"lan=br0"'
    fi
    share_configure_nodes "$1"
    for name in $(perimeter_names member); do
        image_boot "$name" member.efi
    done
    image_boot n1 node.efi
    image_boot n2 node.efi
    ${share_before_start:-}

    for name in $(perimeter_names member); do
        [ "$name ${share_members:-}" = 'tc2 2' ] || perimeter_start "$name"
    done
    perimeter_step perimeter_local tc1 cluster bootstrap --out request --wait
    holders endorse
    perimeter_step perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    perimeter_step perimeter_ctl perimeter apply --closed request.endorsement.closed --with node.policy --wait --yes
    for name in $(perimeter_names node); do
        perimeter_start "$name"
    done
    [ -z "${share_network:-}" ] || perimeter_step perimeter_ctl network add lan --range 10.9.0.10-10.9.0.200/24
    customer_join carol
    image_seal image
    [ "${share_members:-1}" != 3 ] || eventually 60 tc1 tc2 tc3 -- cluster_is_whole
    eventually 60 tc1 -- level_is_final
    for name in $(perimeter_names node); do
        eventually 60 "$name" tc1 -- perimeter_node_serves "$name"
    done
}

share_finish()
{
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

share_enter()
{
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

# --- customers ---

# Sets the caller's array `environment` to a command prefix, with which a program runs as in that user's shell.
customer_environment()
{
    environment=(env -i "PATH=$PATH" "HOME=$perimeter/${user:-carol}" "USER=${user:-carol}" "TCCP_WIDTH=${TCCP_WIDTH:-}"
        "ASAN_OPTIONS=${ASAN_OPTIONS:-}" "UBSAN_OPTIONS=${UBSAN_OPTIONS:-}")
}

customer()
{
    local environment

    customer_environment
    "${environment[@]}" "${tool:-$programs/cli/tccpctl}" "$@"
}

customer_json()
{
    customer "${@:2}" -o json | jq -r "$1"
}

customer_join()
{
    local user=$1 key=$perimeter/$1/.config/tccp/$1.key.pub join

    join=(join "$(perimeter_addresses | sed -n 2p)" "$(<"$perimeter/id")" --no-passphrase)
    mkdir -p "$perimeter/$user"
    perimeter_step customer "${join[@]}" --no-wait || return
    [ -z "${share_store:-}" ] || store_server_logins "$(base64 -d "$key" | digest -)" || return
    perimeter_step perimeter_ctl user add "$user" --role customer --public-key "$key" && perimeter_step customer "${join[@]}"
}

share_tool()
{
    local environment

    customer_environment
    "${environment[@]}" "$programs/cli/tccp-share" "$@"
}

# shellcheck disable=SC2120  # The tests pass options.
service_start()
{
    local environment

    customer_environment
    process_start "${service:-share}" "${environment[@]}" "$programs/cli/tccp-share" "$@"
}

service_stop()
{
    process_end "${service:-share}"
}

# --- guests ---

# The marker is in the unused end of the boot sector, which the firmware loads into memory.
image_seal()
{
    small_guest_build writer "$perimeter/$1.raw" &&
        printf %s "$marker" | dd "of=$perimeter/$1.raw" bs=1 seek=416 conv=notrunc status=none &&
        perimeter_step customer image seal "$perimeter/$1.raw" --out "$perimeter/$1" --memory 32M --vcpu 1 \
            --no-kernel-profile "${@:2}"
}

guest_node()
{
    perimeter_json .node vm get "$1" | grep .
}

# guest_pid VM [NODE]: its QEMU.
guest_pid()
{
    local id node pid

    read -r id node < <(perimeter_json '.vm + " " + .node' vm get "$1") || return
    for pid in $(perimeter_qemus "${2:-$node}"); do
        ! grep -qsa "tccp-${id:0:8}" "/proc/$pid/cmdline" || { echo "$pid" && return; }
    done
    return 1
}

# The boot sector in a QEMU's memory, which root can read only because these hosts are not really closed.
qemu_boot_sector()
{
    local memory

    memory=$(find -L "/proc/$1/fd" -maxdepth 1 -type f -size $((32 << 20))c -print -quit 2>/dev/null)
    [ -n "$memory" ] && dd "if=$memory" bs=512 skip=$((0x7c00 / 512)) count=1 status=none
}

qemu_guest_count()
{
    local text

    text=$(qemu_boot_sector "$1" | LC_ALL=C grep -aoE 'count [0-9]{6}') && echo $((10#${text#count }))
}

guest_count()
{
    local pid

    pid=$(guest_pid "$@") && qemu_guest_count "$pid"
}

guest_has_marker()
{
    local pid

    pid=$(guest_pid "$@") && qemu_boot_sector "$pid" | grep -aF "$marker" >/dev/null
}

# guest_counts_above COUNT VM [NODE]
guest_counts_above()
{
    local count

    count=$(guest_count "${@:2}") && [ "$count" -gt "$1" ]
}

guest_runs()
{
    local count

    eventually 60 n1 n2 tc1 share -- guest_counts_above 0 "$@" && count=$(wait_until 30 guest_count "$@") &&
        eventually 30 n1 n2 -- guest_counts_above "$count" "$@"
}

# --- faults ---

# Returns when the node's new agent has registered.
agent_restart()
{
    local registration

    registration=$(perimeter_json .registration node get "$1")
    kill -KILL "$(pgrep -P "$(process_pid "$1")" -x nodeagent)" &&
        eventually 60 "$1" tc1 -- node_registered_after "$1" "$registration"
}

node_power_cut()
{
    local launcher pids

    launcher=$(process_pid "$1") || return
    mapfile -t pids < <(process_session "$1" && pgrep -P "$launcher")
    # Some of them end by themselves when the first ones die.
    kill -KILL "${pids[@]}" 2>/dev/null || true
    process_end "$1"
}

node_boot()
{
    local registration

    registration=$(perimeter_json .registration node get "$1")
    image_boot "$1" node.efi && perimeter_start "$1" &&
        eventually 60 "$1" tc1 -- node_registered_after "$1" "$registration"
}

node_reboot()
{
    node_power_cut "$1" && node_boot "$1"
}
