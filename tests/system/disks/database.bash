# A guest with SQLite, which prints each row that it has committed, and checks its database at each boot.
# shellcheck shell=bash disable=SC2154  # run and output are set by support.bash and bats

MARK=marked-in-the-database

# The demo guest, with this machine's sqlite3 on its disk.
image_make() {
    local demo=$TOP_BUILDDIR/guest/demo sqlite

    outside "$TOP_SRCDIR/guest/build-guest" "$demo" >&2
    sqlite=$(command -v sqlite3)
    mkdir -p root/db
    echo database >root/greeting
    ldd "$sqlite" | grep -o '/[^ ]*' | xargs cp -L -t root/db "$sqlite"
    PATH=$PATH:/usr/sbin:/sbin mkfs.ext4 -q -d root raw 64M
    perimeter_step customer image seal raw --out image --kernel "$demo/kernel" --initrd "$demo/initrd" \
        --append "$(cat "$demo/cmdline")" --memory 96M --vcpu 1
    cat >user-data <<END
#!/bin/sh
# tccp.quiet
sql() {
    /data/db/ld-linux* --library-path /data/db /data/db/sqlite3 -bail \
        -cmd 'pragma synchronous = extra' /data/rows.db "\$@"
}
sql 'create table if not exists rows (n integer primary key, mark text, filler blob)'
echo "db: \$(sql 'pragma integrity_check' 'select count(*), coalesce(max(n), 0) from rows' | xargs) at boot"
inserts() {
    while [ ! -e /run/button ]; do
        read -r size </sys/block/vda/size
        echo "insert into rows (mark, filler) values ('$MARK', randomblob(3000));" || return
        echo "select 'db: committed ' || last_insert_rowid() || ' of \$size sectors';"
        read -r -t 0.3 _ <>/run/never # Its pace: a guest that never rests takes a core from the other tests.
    done
}
# Starting a program is slow in an emulator, so one sqlite3 commits row after row. It ends at its first error.
while [ ! -e /run/button ]; do
    inserts | sql
done
END
}

# --- what is seen ---

disk() {
    customer vm disk list "$1" -o json | jq -r ".[0] | $2"
}

disk_has() {
    [ "$(disk "$@")" = true ]
}

node_of() {
    perimeter_json .node vm get "$1"
}

# The last row that the guest has said it has committed, in this run.
committed() {
    customer vm log "$1" --tail 20 2>/dev/null | whole_lines |
        sed -n 's/^db: committed \([0-9]*\) of.*/\1/p' | tail -n 1
}

has_committed_above() {
    local row

    row=$(committed "$1") && [ "${row:-0}" -gt "$2" ]
}

goes_on() {
    local row

    row=$(committed "$1")
    eventually 60 n1 n2 -- has_committed_above "$1" "${row:-0}"
}

log_has() {
    customer vm log "$1" 2>/dev/null | grep -aq -- "$2"
}

# boots_with NAME ROWS: a sound database without a gap, of so many rows at least. $rows is how many it has.
boots_with() {
    local line

    eventually 120 n1 n2 -- log_has "$1" '^db: .* at boot'
    line=$(customer vm log "$1" | grep -a '^db: .* at boot')
    echo "$line; committed were $2"
    [[ $line =~ ^db:\ ok\ ([0-9]+)\|([0-9]+)\ at ]] || return
    rows=${BASH_REMATCH[1]}
    [ "$rows" = "${BASH_REMATCH[2]}" ] || return
    [ "$rows" -ge "$2" ] || return
    goes_on "$1"
}

runs_after() {
    [ "$(perimeter_json ".state == \"running\" and .generation > $2" vm get "$1")" = true ]
}

# --- what is done ---

launch() {
    customer vm launch image --name "$1" --node n1 --user-data user-data --wait "${@:2}"
    boots_with "$1" 0
}

power_cut() {
    process_signal "$1" -KILL
    process_end "$1"
}

power_on() {
    perimeter_start "$1"
    eventually 30 "$1" tc1 tc2 tc3 -- perimeter_node_serves "$1"
}

# The coordinator waits ever longer before it starts a VM that is lost again and again. Its owner need not.
is_started_after() {
    runs_after "$@" || { customer vm start "$1" && false; }
}

# comes_back NAME HOW: after a power cut of its node; HOW is runs_after for by itself, or is_started_after.
comes_back() {
    local node generation row

    node=$(node_of "$1") generation=$(perimeter_json .generation vm get "$1") row=$(committed "$1")
    power_cut "$node"
    power_on "$node"
    eventually 90 n1 n2 tc1 tc2 tc3 -- "$2" "$1" "$generation"
    boots_with "$1" "$row"
}

snapshots_are() {
    [ "$(customer vm snapshot list web -o json | jq -r '[.[] | .name + " " + .state] | join(", ")')" = "$1" ]
}

# fails_with TEXT COMMAND...
fails_with() {
    run ! "${@:2}"
    echo "$output"
    [[ $output == *"$1"* ]]
}

# refused_as EXIT_CODE NAME: no guest has run.
refused_as() {
    local granted

    granted=$(grep -c vm-granted "$run/n1.log")
    run "-$1" customer vm start web --wait
    echo "$output"
    [[ $output == *"$2"* ]]
    [ "$(disk web .condition)" = "$2" ]
    [ "$(grep -c vm-granted "$run/n1.log")" = "$granted" ]
}

# survives NAME: half of a hundred faults.
survives() {
    local round row seed=${TCCP_SEED:-$RANDOM}

    [ "${TCCP_CHECK_LEVEL:-normal}" = all ] || skip "with --all"
    echo "TCCP_SEED=$seed"
    RANDOM=$seed
    goes_on "$1"
    for ((round = 1; round <= 50; round++)); do
        sleep "0.$RANDOM" # The moment is the fault's.
        row=$(committed "$1")
        case $((RANDOM % 4)) in
        0) customer vm stop "$1" --wait ;;
        1) customer vm stop "$1" --force --wait ;;
        2) comes_back "$1" is_started_after ;;
        3) eventually 60 n1 n2 -- customer vm migrate "$1" --wait ;;
        esac
        if vm_is "$1" stopped; then
            customer vm start "$1" --wait
            boots_with "$1" "$row"
        fi
        goes_on "$1"
        echo "round $round: row $(committed "$1") on $(node_of "$1")"
    done
    comes_back "$1" is_started_after
}
