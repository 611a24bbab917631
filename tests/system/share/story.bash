# What the tests of whole VMs with a key share ask about them.
# shellcheck shell=bash disable=SC2154  # variables are shared with the support files

# shellcheck source=tests/system/share/share.bash
. "${TOP_SRCDIR:?}/tests/system/share/share.bash"

# waits_for_share VM: the VM's status says so.
waits_for_share()
{
    [ "$(perimeter_json .cause vm get "$1")" = waits-for-share ]
}

awaits_share()
{
    eventually 90 n1 n2 tc1 -- waits_for_share "$1"
}

# vm_runs_on VM NODE
vm_runs_on()
{
    [ "$(perimeter_json 'select(.state == "running" and .migration == null).node' vm get "$1")" = "$2" ]
}

# console_has VM PATTERN
console_has()
{
    customer vm log "$1" 2>/dev/null | tr -d '\r' | grep -aE -- "$2" >/dev/null
}

# service_released VM NODE: according to the service's own log.
service_released()
{
    share_tool log --json | jq -es --arg vm "$1" --arg node "$2" \
        'any(.event == "released" and .name == $vm and .node == $node)' >/dev/null
}

# shares_received NODE: prints how many it has received so far.
shares_received()
{
    awk '/ share-received / { count++ } END { print count + 0 }' "$run/$1.log"
}
