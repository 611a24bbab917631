# What the tests of the audit log share.
# shellcheck shell=bash disable=SC2154,SC2034  # support.bash and bats set and read these variables

load_support()
{
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
}

teardown_file()
{
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup()
{
    load_support
    cd "$perimeter" || return 1
}

# as USER ARGUMENT...
as()
{
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool "${@:2}" "${addresses[@]}" --perimeter "$(cat id)" --identity "$1.key" </dev/null
}

# Runs tccpctl with nothing but the perimeter id: no address, no identity and no home directory.
offline()
{
    HOME=/nonexistent "$programs/cli/tccpctl" "$@" --perimeter "$(cat id)" </dev/null
}

# field USER FILTER ARGUMENT...
field()
{
    as "$1" -q "${@:3}" -o json | jq -cr "$2"
}

# user_add NAME ROLE
user_add()
{
    perimeter_tool -q user new "$1" --no-passphrase --out "$1.key" >/dev/null
    as operator -q user add "$1" --role "$2" --public-key "$1.key.pub" >/dev/null
    as "$1" -q user enroll >/dev/null
}

# A customer with an empty image, which is enough to have its key released.
customer_add()
{
    user_add "$1" customer
    truncate -s 1M raw
    as "$1" -q image seal raw --out "image-$1" --vcpu 1 --memory 64M >/dev/null
}

# exits STATUS COMMAND...: leaves what it printed in $output.
exits()
{
    run "${@:2}"
    printf '%s\n' "$output"
    [ "$status" = "$1" ]
}

# refused NAME COMMAND...
refused()
{
    exits 3 "${@:2}" -o json
    [[ $output == *"\"$1\""* ]]
}

# releases_are USER VM KIND...: leaves out repetitions, which the leader makes whenever a node is late with its answer.
releases_are()
{
    local found

    found=$(field "$1" '[.complete, .releases[].kind] - ["key-reissued"] | join(" ")' audit verify "$2")
    printf '%s\n' "$found"
    [ "$found" = "true ${*:3}" ]
}

# overwrite FILE TEXT: changes the first byte of each occurrence in place, as another system would.
overwrite()
{
    local offsets offset

    offsets=$(grep -abo "$2" "$1" | cut -d: -f1)
    [ -n "$offsets" ]
    for offset in $offsets; do
        printf '#' | dd of="$1" bs=1 seek="$offset" conv=notrunc status=none
    done
}

# stores MEMBER TEXT
stores()
{
    grep -qa "$2" "$1/state/audit/entries"
}

crash()
{
    local name

    for name in "$@"; do
        process_signal "$name" -KILL
        process_end "$name"
    done
}

start_each()
{
    local name

    for name in "$@"; do
        perimeter_start "$name"
    done
}

# Starts these members, and waits until the cluster serves.
start()
{
    start_each "$@"
    eventually 60 tc1 tc2 tc3 -- cluster_is_whole
}

# Passes the leadership on unless this member has it.
leads()
{
    [ "$(leader)" != "$1" ] || return 0
    as operator -q cluster step-down >/dev/null
    return 1
}

# flood USER: writes notes for two seconds, as fast as the leader takes them.
flood()
{
    openssl x509 -inform DER -in "$1.key.crt" | cat "$1.key" - >"$1.pem"
    "$TOP_BUILDDIR/bench/load_tccp" "$1.pem" 256 2 "127.0.0.1:$(perimeter_port "$(leader)" 3)"
}

# Floods the log unless the leader has taken a snapshot.
has_snapshot()
{
    compgen -G "$(leader)/state/raft/snapshot-*" >/dev/null && return
    flood operator
    return 1
}

log_is_complete()
{
    [ "$(field operator '.complete and .entries == .tree_size' audit verify)" = true ]
}
