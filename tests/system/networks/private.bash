# Private networks of demo guests, on the simulated closed hosts of share.bash. A test file has the line
# "# network: its own", sources this one, and calls private_found in the place of share_found. On another perimeter, with
# the network `lan` on br0 and a function `customer`, private_prepare is enough.
#
#   private_launch VM OPTION...   launches the demo guest on `lan`; `user=dave private_launch` for another customer
#   private_booted VM...          waits until they run commands
#   in_guest VM COMMAND           has the command's output and exit status
#   private_address VM
#   reaches FROM TO               fetches a page from TO's private address, at a port that its firewall does not open
#   connected FROM TO             waits for that
#   has_peers VM COUNT
#   capture_start, captured WORD, capture_lacks VM WORD      what the operator sees on br0
#
# Commands travel in the clear, so write a secret word as SECRET-'WORD' in them.
# shellcheck shell=bash disable=SC2034,SC2154  # variables are shared with the support files

# shellcheck source=tests/system/share/share.bash
. "${TOP_SRCDIR:?}/tests/system/share/share.bash"
share_network=yes

# private_seal IMAGE
private_seal()
{
    local demo=$TOP_BUILDDIR/guest/demo

    perimeter_step customer image seal "$demo/disk.raw" --out "$perimeter/$1" --kernel "$demo/kernel" \
        --initrd "$demo/initrd" --append "$(cat "$demo/cmdline")" --memory 128M --vcpu 1
}

# The image is `carol.image`. Its guests stop counting, which would keep their emulators busy.
private_prepare()
{
    outside "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo" >&2 || return
    cat >"$perimeter/private-user-data" <<'END'
#!/bin/sh
# tccp.quiet
until grep -qF "$(hostname)" /run/www/index.html; do usleep 50000; done
: >/run/idle
httpd -p 8080 -h /run/www
mkdir /run/www/cgi-bin
printf '%s\n' '#!/bin/sh' 'printf "\r\n"' 'sh -c "$(head -c $CONTENT_LENGTH)" 2>&1' 'echo " $?"' >/run/sh
chmod +x /run/sh
mv /run/sh /run/www/cgi-bin/
END
    private_seal carol.image
}

# private_found FIRST_VM_UID
private_found()
{
    [ "$(id -u)" = 0 ] || return 0
    share_found "$1"
    private_prepare
}

private_launch()
{
    perimeter_step customer vm launch "$perimeter/${user:-carol}.image" --name "$1" --network lan --allow tcp/80 \
        --user-data "$perimeter/private-user-data" --wait --timeout 5m "${@:2}" && private_locate "$1"
}

# private_locate VM: tells in_guest the address of a VM that private_launch did not launch.
private_locate()
{
    customer vm get "$1" -o json | jq -er '.addresses[0]' >"$perimeter/$1.address"
}

private_booted()
{
    local vm

    for vm; do
        eventually 120 n1 n2 -- in_guest "$vm" true || return
    done
}

in_guest()
{
    local answer

    answer=$(curl -sf --noproxy '*' --connect-timeout 3 --max-time 300 --data-binary "$2" \
        "http://$(<"$perimeter/$1.address")/cgi-bin/sh") || return 99
    printf %s "${answer% *}"
    return "${answer##* }"
}

private_address()
{
    sed -E 's/^[0-9]+\.[0-9]+/198.18/' "$perimeter/$1.address"
}

# reaches FROM TO [SECONDS]
reaches()
{
    local page

    page=$(in_guest "$1" "timeout ${3:-10} wget -qO- http://$(private_address "$2"):8080/?PRIVATE-'WORD'") || return
    [[ $page == "Hello from $2,"* ]]
}

connected()
{
    eventually 60 n1 n2 tc1 -- reaches "$1" "$2"
}

has_peers()
{
    local count

    count=$(in_guest "$1" 'wg show tccp0 peers >/run/peers && wc -l </run/peers') && [ "$count" = "$2" ]
}

# capture_start [BRIDGE]
capture_start()
{
    process_start "capture-${1:-br0}" "$TOP_SRCDIR/demo/capture.py" "${1:-br0}" "$perimeter/capture.${1:-br0}" &&
        wait_until 60 test -e "$perimeter/capture.${1:-br0}"
}

captured()
{
    grep -qaiF "$1" "$perimeter"/capture.*
}

# The VM first sends a mark in the clear, so that the capture has all that came before.
capture_lacks()
{
    local mark=$RANDOM$RANDOM

    in_guest "$1" "echo MARK-'$mark'" >/dev/null && eventually 30 -- captured "MARK-$mark" && ! captured "$2"
}
