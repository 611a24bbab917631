#!/usr/bin/env bats
# The command line of tccpctl: usage errors, help, completion, settings, and how the program starts.

# shellcheck source=tests/system/client/offline.bash
. "$TOP_SRCDIR/tests/system/client/offline.bash"

@test "a wrong command line ends with 64 and says what is wrong" {
    t
    expect 64
    t nonsense
    expect 64
    contains "$errors" "unknown command nonsense"
    t ete nonsense -o json
    expect 64
    [ "$(error_code)" = usage ]
    t ete sign
    expect 64
    t ete sign a b --key k
    expect 64
    t ete sign a --colour red
    expect 64
    t ete init --name
    expect 64
    t version --yes=1
    expect 64
    t version -o xml
    expect 64
    t version --timeout soon
    expect 64
    [ -z "$output" ]
}

@test "without arguments, one screen shows the first commands of each role" {
    t
    expect 64
    [[ $errors == *Customers:*"vm launch"*Operators:*"node list"*"Key holders:"*"ete sign"*"tccpctl help"* ]]
    [ "$(wc -l <<<"$errors")" -lt 24 ]
    [ "$(wc -L <<<"$errors")" -lt 80 ]
    t -o json
    [ "$(error_code)" = usage ]
}

@test "every show, get, delete, remove, create and add accepts its counterpart" {
    local -A other=([show]=get [get]=show [delete]=remove [remove]=delete [create]=add [add]=create)
    local commands command

    mapfile -t commands < <("$tccpctl" help | grep -oP '^  \K([a-z]+ )+(show|get|delete|remove|create|add)(?= )')
    [ ${#commands[@]} -ge 17 ]
    for command in "${commands[@]}"; do
        # shellcheck disable=SC2086  # several words
        t ${command% *} "${other[${command##* }]}" --help
        contains "$output" "usage: tccpctl $command "
    done
    perimeter_make
    t config show
    expect 0
    t disk list
    contains "$errors" "tccpctl vm disk"
    t ete get ete -o name
    [ "$output" = "$id" ]
}

@test "with -o json, warnings are part of an error, and text after a success" {
    t user new alice --no-passphrase --out missing/alice.key -o json
    expect 4
    [ "$(jq -c '[.error.code, .warnings[].code]' <<<"$errors")" = '["not-found","key-not-encrypted"]' ]
    t user new alice --no-passphrase --out alice.key -o json
    expect 0
    contains "$errors" "warning: alice.key is not encrypted"
}

@test "help, man page and completion come from the table of commands" {
    t help
    expect 0
    contains "$output" "ete sign MANIFEST"
    t help ete sign
    contains "$output" "--previous FILE"
    t ete --help
    contains "$output" "ete endorse REQUEST"
    t help nonsense
    expect 4
    t help --man
    expect 0
    printf '%s\n' "$output" >page.1
    [ -z "$(man --warnings -l page.1 2>&1 >/dev/null)" ] || [ -z "$(command -v man)" ]
    t completion bash
    printf '%s\n' "$output" | bash -n
    completed() (
        eval "$script"
        COMP_LINE="tccpctl $*"
        COMP_POINT=${#COMP_LINE}
        _tccpctl "$tccpctl" "${COMP_LINE##*[ =]}"
        echo "${COMPREPLY[*]}"
    )
    script=$output
    [ "$(completed per)" = perimeter ]
    [ "$(completed -o json --context=a vm sna)" = snapshot ]
    mkdir -p config/tccp
    # shellcheck disable=SC2016  # a hostile name
    touch config/tccp/{work.conf,work.key,'w$(touch ran).conf'}
    [ "$(completed vm list --context w)" = work ]
    [ "$(completed vm list --context=w)" = work ]
    [ "$(completed vm di)" = disk ]
    [ "$(completed vm disk '')" = "list add attach detach remove resize move accept copies discard" ]
    [ "$(completed vm snapshot '')" = "create list restore cancel-restore delete" ]
    [ "$(completed vm launch image --e)" = --ephemeral ]
    [ "$(completed vm create image --wat)" = --watchdog ]
    [ "$(completed vm disk delete data --er)" = --erase-now ]
    t help vm disk
    contains "$output" "vm disk accept NAME|ID"
    t help vm disk resize
    contains "$output" "usage: tccpctl vm disk resize NAME|ID SIZE"
    t vm disk shrink
    expect 64
    "$tccpctl" completion zsh | zsh -n
    [ "$(PATH=${tccpctl%/*}:$PATH fish -c 'tccpctl completion fish | source; complete -C "tccpctl vm disk at"')" = \
        $'attach\tattach a detached data disk to a VM' ]
    t completion tcsh
    expect 64
}

@test "help groups every command by role, and the options of a launch by subject" {
    t help
    [[ $output == *Customers:*"vm launch"*Operators:*"node list"*"Key holders:"*"ete sign"*Auditors:*"audit verify"* ]]
    [[ $output == *Everyone:*"  status "* ]]
    for verb in launch import copy "backup restore"; do
        # shellcheck disable=SC2086  # several words
        t help vm $verb
        [[ $output == *"The VM:"*--memory*Disks:*--ephemeral*Protection:*--needs-strict*"Other options:"*--validity* ]]
    done
    t help --man
    [[ $output == *"COMMANDS FOR CUSTOMERS"*".I Protection"*"COMMANDS FOR AUDITORS"* ]]
}

@test "a typo in a noun, a verb or an option gets a suggestion" {
    t stauts
    contains "$errors" "did you mean \`tccpctl status\`"
    t lanch
    contains "$errors" "did you mean \`tccpctl vm launch\`"
    t vm disk atach
    contains "$errors" "did you mean \`tccpctl vm disk attach\`"
    t vm launch image --memroy 1G
    contains "$errors" "did you mean --memory?"
    t vm frobnicate
    [[ $errors != *"did you mean"* ]]
}

@test "a message quotes letters as they are, and control characters as text" {
    t $'gr\xc3\xbcn\e[2J\xc2\x9b'
    contains "$errors" $'unknown command gr\xc3\xbcn''\x1b[2J\xc2\x9b'
}

@test "all help fits a terminal of 80 columns, and its examples use options that exist" {
    "$tccpctl" help >all.help
    "$tccpctl" help --man | sed -nE 's/\\-/-/g; s/^\.SS ([a-z -]*[a-z])( .*)?$/\1/p' >commands
    grep -qx 'vm snapshot cancel-restore' commands
    while read -ra words; do
        "$tccpctl" help "${words[@]}" >>all.help
    done <commands
    [ "$(grep -cE '^.{80}' all.help)" = 0 ]
    # Without -r, read joins the lines that end in a backslash. --help stops before any action.
    # shellcheck disable=SC2162
    while read -a words; do
        [ "${words[0]-}" = tccpctl ] || continue
        line=${words[*]:1}
        read -ra words <<<"${line%% [|>&\"]*}"
        "$tccpctl" --help "${words[@]}" >/dev/null
    done < <(grep '^  ' all.help)
}

@test "whoever applies the text instead of the signed file, or asks where no member runs, is told what to do" {
    perimeter_make
    manifest_make 1 1
    t perimeter apply ete/manifest-1.txt
    expect 1
    contains "$errors" "tccpctl ete sign"
    t status --addr "unix:$folder/none"
    expect 2
    contains "$errors" TCCP_ADDR
}

@test "settings come from option, environment, context, default, in this order" {
    t config -o json
    expect 0
    [ "$(json '.addresses[0]')" = unix:/run/tccp/tcd.sock ]
    t config
    grep -E '^NEEDS HOST PROFILE +no$' <<<"$output"
    mkdir -p config/tccp
    printf 'addr = {"a:1", "b:2"}\nformat = "json"\n' >config/tccp/config
    t config
    [ "$(json '.addresses[1]')" = b:2 ]
    TCCP_ADDR=c:3,d:4 t config
    [ "$(json '.addresses[0]')" = c:3 ]
    TCCP_ADDR=c:3 t config --addr e:5 --addr f:6
    [ "$(json '.addresses[1]')" = f:6 ]
    t config --context nowhere
    expect 4
    printf 'colour = "red"\n' >config/tccp/config
    t config
    expect 1
    contains "$errors" "config/tccp/config"
}

@test "a full standard output is a failure" {
    [ -e /dev/full ] || skip "no /dev/full"
    code=0
    "$tccpctl" version >/dev/full 2>errors || code=$?
    expect 1
}

@test "the client starts without libcurl and libarchive, and names a missing one when it needs it" {
    libraries=$(ldd "$tccpctl")
    refute grep -E 'libcurl|libarchive|libp11-kit' <<<"$libraries"
    : >libarchive.so.13
    LD_LIBRARY_PATH=$PWD t version
    expect 0
    LD_LIBRARY_PATH=$PWD t support report.tar.gz
    expect 1
    contains "$errors" "install the package that contains libarchive.so.13"
}

@test "another program of its user cannot read the client's memory" {
    local as=() client

    # Root may read every process. The other user may be unable to enter the build directory.
    [ "$(id -u)" != 0 ] || as=(setpriv --reuid 65534 --regid 65534 --clear-groups)
    HOME=/nonexistent XDG_CONFIG_HOME='' "${as[@]}" /proc/self/fd/9 status --addr unix:/nonexistent --wait --timeout 60s \
        9<"$tccpctl" >/dev/null 2>&1 3>&- &
    client=$!
    is_closed() {
        [ "$(cat "/proc/$client/comm")" = 9 ] && ! "${as[@]}" cat "/proc/$client/environ" >/dev/null
    }
    wait_until 10 is_closed
    kill $client
}
