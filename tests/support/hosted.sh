# Puts the real tccp-host beside the hosts of a perimeter (perimeter.sh), without booting anything. tools/init_end plays
# init, and hosted_machine the firmware. The services keep their ordinary configuration. Sourced after support.bash.
#
# These files in $perimeter/NAME steer a host: "hold" delays its service, "locked" reports its volume as locked,
# "crash" makes it fall back from a trial, and "network-trial" holds a duration.
# shellcheck shell=bash disable=SC2154  # perimeter, programs and run are the caller's

hosted_evidence=$TOP_SRCDIR/tests/vectors/evidence/uki-sb

# hosted_uki ROLE VERSION [PERIMETER] writes $perimeter/ROLE-VERSION.efi. Its boot can be predicted if $hosted_kernel
# names a kernel. It pins $hosted_succession, if that is set.
hosted_uki()
{
    local file=$perimeter/$1-$2.efi kernel=()

    printf 'ID=tccp-%s\nVARIANT_ID=test\nVERSION_ID=%s\nTCCP_TIME=1\n' "$1" "$2" >"$file.osrel"
    printf '%s tccp.epoch=1 tccp.perimeter=%s' "$(grep -v '^#' "$TOP_SRCDIR/appliance/cmdline" | xargs)" \
        "${3:-$(cat "$perimeter/id")}" >"$file.cmdline"
    [ -z "${hosted_succession:-}" ] || printf ' tccp.succession=%s' "$hosted_succession" >>"$file.cmdline"
    [ -z "${hosted_kernel:-}" ] || kernel=(--add-section ".linux=$hosted_kernel" --change-section-vma .linux=0x2000000)
    objcopy --add-section ".osrel=$file.osrel" --change-section-vma .osrel=0x20000 \
        --add-section ".cmdline=$file.cmdline" --change-section-vma .cmdline=0x30000 "${kernel[@]}" \
        /usr/lib/systemd/boot/efi/linuxx64.efi.stub "$file"
    openssl pkey -in /usr/share/ovmf/PkKek-1-snakeoil.key -passin pass:snakeoil -out "$file.key"
    perimeter_step sbsign --key "$file.key" --cert /usr/share/ovmf/PkKek-1-snakeoil.pem --output "$file" "$file"
}

# hosted_make NAME IMAGE
hosted_make()
{
    local home=$perimeter/$1

    mkdir -p "$home"/{proc/sys/kernel/random,sys/class/net/eth0,run/{tccp,etc/store-logins,evidence/saved/quote}}
    echo 52:54:00:00:00:01 >"$home/sys/class/net/eth0/address"
    echo 1 >"$home/sys/class/net/eth0/carrier"
    echo 0 >"$home/default"
    echo 10m >"$home/network-trial"
    ln -s "$home/sock" "$home/run/tccp/tcd.sock"
    cp "$hosted_evidence"/{quote.attest,quote.sig,ak.tpmt,qualifying.bin,pcrs_quoted.bin} "$home/run/evidence/saved/quote"
    echo "127.0.0.1:$(free_ports 1)" >"$home/listen"
    printf 'name = "%s"\noperators = {"../operator.key.pub"}\naddresses = {"192.0.2.5/24"}\n' "$1" >"$home/host.conf"
    perimeter_step perimeter_tool host image "$2" --config "$home/host.conf" --out "$home/drive" \
        --reach "$(cat "$home/listen")"
}

hosted_service()
{
    while [ -e hold ]; do
        sleep 0.1
    done
    if [ -f tcd.conf ]; then
        exec "$1/tcd/tcd" --config="$PWD/tcd.conf" 2> >(sed -u 's/^/tcd: /' >>log)
    fi
    exec 2> >(sed -u 's/^/tccp-launcher: /' >>log)
    [ ! -f launcher.conf ] || exec "$1/nodeagent/launcher/tccp-launcher" --config="$PWD/launcher.conf"
    exec "$1/nodeagent/nodeagent" --config="$PWD/nodeagent.conf"
}

# hosted_machine PROGRAMS EVIDENCE boots the host of the current directory until it powers off.
hosted_machine()
{
    local slot service is_on=true

    trap 'kill 0' EXIT
    while $is_on; do
        rm -f trial
        [ ! -e crash ] || rm -f next
        [ ! -e next ] || mv next trial
        slot=$(cat trial 2>/dev/null || cat default)
        mcopy -n -i "drive@@$((1 + 128 * slot))M" ::/EFI/BOOT/BOOTX64.EFI booted.efi
        tee -a boots </proc/sys/kernel/random/uuid >proc/sys/kernel/random/boot_id
        : >log
        hosted_service "$1" &
        service=$!
        "$1/tests/support/tools/init_end" "$slot" "$2/eventlog.bin" "$1/appliance/host/tccp-host" --root "$PWD" \
            --listen "$(cat listen)" --network-trial "$(cat network-trial)" &
        wait $! || is_on=false
        kill "$service"
        wait "$service"
    done
}

# $run/NAME.log gets the lines of tccp-host, which a real host shows on its console.
hosted_start()
{
    process_start "$1" env -C "$perimeter/$1" bash -c "$(declare -f hosted_service hosted_machine); hosted_machine \"\$@\"" \
        hosted "$programs" "$hosted_evidence"
}

# hosted_is NAME FILTER: whether the filter is true of the host's status.
hosted_is()
{
    [ "$(perimeter_json "$2" host status "$1")" = true ]
}

# hosted_fails STATUS TEXT COMMAND...
hosted_fails()
{
    run "${@:3}"
    echo "$output"
    [ "$status" = "$1" ] || return
    [[ $output == *"$2"* ]]
}
