# What the tests of `./quickstart host` share. Source it after tests/system/support.bash. The demo runs in $TCCP_DEV.
# The directory $demo_files has its output in demo.log, the user's home, and a mirror of images.
# shellcheck shell=bash disable=SC2154  # demo_files is the caller's

# demo_commands INTRODUCTION: prints the indented lines below the line that begins with that text.
demo_commands()
{
    awk -v text="$1" '!/^    / { is_wanted = index($0, text) == 1; next } is_wanted' "$demo_files/demo.log" | grep .
}

# Runs standard input in a new terminal of the user $demo_user, in this machine's network.
demo_shell()
{
    local user=${demo_user:-root} commands

    commands=$(cat)
    install -d -o "$user" "$demo_files/home"
    outside setpriv --reuid "$user" --regid "$(id -g "$user")" --clear-groups \
        env -i -C "${TCCP_DEV%/*}" PATH=/usr/bin "HOME=$demo_files/home" "USER=$user" \
        "TCCP_IMAGE_MIRROR=$demo_files/mirror" bash -ec "$commands" </dev/null 3>&-
}

# demo_type INTRODUCTION: runs those commands as they are printed.
demo_type()
{
    local commands

    commands=$(demo_commands "$1") || return
    demo_shell <<<"$commands"
}

# The customer waits in one terminal, while the operator admits the key in another. Nobody types a passphrase.
demo_join()
{
    local commands joining said

    commands=$(demo_commands 'The closed hosts keep running') || return
    demo_shell <<<"$commands --no-passphrase" >"$demo_files/join.log" 2>&1 3>&- &
    joining=$!
    wait_until 120 grep 'tccpctl user add' "$demo_files/join.log" || { cat "$demo_files/join.log" && return 1; }
    said=$(demo_type 'That waits until the operator' 2>&1) || { echo "$said" && return 1; }
    [[ $said == *'is admitted'*'has been made already'* ]] || { echo "$said" && return 1; }
    wait "$joining" || { cat "$demo_files/join.log" && return 1; }
    refute grep 'cannot upload' "$demo_files/join.log"
}

# Runs standard input in the customer's terminal.
demo_as_customer()
{
    { demo_commands 'The closed hosts keep running' | sed -n 1p && cat; } | demo_shell
}

# The README has the first three scenes. Only the password differs, and any text about a pause or a broken KVM.
demo_matches_readme()
{
    local password='s/password is [0-9a-f]{12}/password is RANDOM/' shown printed

    shown=$(sed -n '/^1\. An ordinary host/,/^\(```\|\$ \)/p' "$TOP_SRCDIR/README.md" | sed '$d' | grep .) || return
    printed=$(sed '/^KVM /d; /^The demo has paused/,/^Press Enter/d; /^4\. /,$d' "$demo_files/demo.log" | grep .) ||
        return
    diff <(sed -E "$password" <<<"$shown") <(sed -E "$password" <<<"$printed")
}

# A namespace lives only as long as its processes, because the demo gives it no name.
demo_stops_cleanly()
{
    local member link

    member=$(demo_commands 'The closed hosts keep running' | sed -n 's/.* join \(.*\):7440 .*/\1/p')
    link=$(outside ip -json route get "$member" | jq -r '.[0].dev')
    [[ $link == tccphost* ]]
    outside "$TOP_SRCDIR/quickstart" status | grep '^host/n1-qemu  *running'
    outside "$TOP_SRCDIR/quickstart" stop
    refute pgrep -f "$TCCP_DEV/host"
    refute outside ip link show "$link"
    [ -z "$(outside ip route show root "${member%.*}.0/24")" ]
    refute "$TOP_SRCDIR/quickstart" status
}
