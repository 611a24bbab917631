# What the tests of tccp-web share.
# shellcheck shell=bash

# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
# shellcheck source=demo/web.sh
. "$TOP_SRCDIR/demo/web.sh"

# page_has PATTERN [PATH]
page_has()
{
    local page

    page=$(perimeter_web_get "${2:-/}") || return 2
    grep -q -- "$1" <<<"$page"
}

get()
{
    curl --silent --noproxy '*' --max-time 10 "$@"
}

code_of()
{
    get --output /dev/null --write-out '%{http_code}' "$@"
}

# personal_start USER OPTION...: runs `tccp-web --open` as the process USER, and sets $url.
personal_start()
{
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    : >"$run/$1.log"
    process_start "$1" env "HOME=$perimeter" "TCCP_IDENTITY=$perimeter/$1.key" \
        "TCCP_PERIMETER=$(cat "$perimeter/id")" "$programs/cli/tccp-web" --open "${addresses[@]}" "${@:2}"
    eventually 20 "$1" -- perimeter_logged "$1" '^http://' || return
    url=$(grep '^http://' "$run/$1.log")
}

personal_has()
{
    local page

    page=$(get --fail "$url") || return 2
    grep -q -- "$1" <<<"$page"
}

# vm_page_has VM PATTERN: follows the link to the VM's page, and keeps that page in the file "seen".
vm_page_has()
{
    local link

    link=$(get --fail "$url?view=vms" | sed -n "s|.*<a href='\(?vm=[0-9a-f]*\)'>$1</a>.*|\1|p")
    [ -n "$link" ] || return 2
    get --fail "$url$link" >seen || return 2
    grep -q -- "$2" seen
}

# chain_is MARKS: the marks of the links on the page in "seen", with commas between them.
chain_is()
{
    shown_is "$(sed -n 's|.*</h3><span class=state>[^ ]* \([^<]*\)<.*|\1|p' seen | paste -sd,)" "$1"
}

# --- many VMs without guests, on simulated nodes that speak the real protocol ---

# fleet_make NODES: call it in $perimeter, before the manifest is made.
fleet_make()
{
    mkdir -p ca
    mkfifo fleet.in
    # shellcheck disable=SC2016  # for that shell
    process_start fleet bash -c 'ulimit -n hard && exec "$@" <>fleet.in' - \
        "$programs/bench/vm_hosts" "$1" ca/simulated.der nodes
    eventually 120 fleet -- perimeter_logged fleet ready
}

vms_running_are()
{
    [ "$(perimeter_json .vms_running status)" = "$1" ]
}

# fleet_launch VMS OPTION...: registers the nodes, and launches carol's vm1, vm2 and so on.
fleet_launch()
{
    local address

    address=127.0.0.1:$(perimeter_port "$(leader)" 3)
    echo "$(cat id) $address" >fleet.in
    eventually 300 fleet -- perimeter_logged fleet registered || return
    truncate -s 1M raw
    customer_user_make || return
    perimeter_step customer image seal raw --out image --vcpu 1 --memory 64M --no-kernel-profile || return
    seq "$1" | HOME=$perimeter perimeter_step xargs -P 8 -I {} "$programs/cli/tccpctl" vm launch image --name 'vm{}' \
        "${@:2}" --addr "$address" --perimeter "$(cat id)" --identity carol.key --quiet || return
    eventually 120 fleet -- vms_running_are "$1"
}
