# The steps of a recovery from a backup, in the perimeter's directory.
# shellcheck shell=bash

# shellcheck source=tests/system/closed_hosts/closed_member.bash
. "${TOP_SRCDIR:?}/tests/system/closed_hosts/closed_member.bash"

# wipe MEMBER...: kills them, and removes their state, whether they are closed or not.
wipe()
{
    local name

    power_cut "$@"
    for name in "$@"; do
        rm -rf "${perimeter:?}/$name"/{state,drive/*}
        : >"${run:?}/$name.log"
    done
}

# asks MEMBER BACKUP
asks()
{
    rm -f asked.order
    says "$1" " started " && perimeter_local "$1" cluster recover --backup "$2" --out asked
}

# releases KEY [OPTION...]
releases()
{
    perimeter_tool ete recover asked --manifest manifest.signed --key "ete/key-$1.pem" --yes "${@:2}"
}

# is_ordered MEMBER BACKUP
is_ordered()
{
    asks "$1" "$2" && releases 1 && releases 3
}

# restores MEMBER [OPTION...]
restores()
{
    perimeter_local "$1" cluster recover --order asked.order --timeout 60s "${@:2}"
}

# flip FILE OFFSET: changes one byte. A negative offset counts from the end.
flip()
{
    local offset=$(($2 < 0 ? $(stat -c %s "$1") + $2 : $2))

    printf '%b' "\\x$(printf %02x $(($(od -An -tu1 -j "$offset" -N 1 "$1") ^ 1)))" |
        dd of="$1" bs=1 seek="$offset" conv=notrunc status=none
}

has_problem()
{
    [ "$(perimeter_json "any(.problems[]; .code == \"$1\")" status)" = true ]
}

all_is_well()
{
    eventually 60 tc1 tc2 tc3 -- cluster_is_whole && eventually 60 tc1 tc2 tc3 -- digests_agree
}
