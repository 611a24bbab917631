#!/usr/bin/env bats
# A customer's VMs: what is asked of a coordinator with two nodes, what it refuses, and who sees what. n2 runs no VMs.
# The tests of this file build on each other: one perimeter lives through all of them.

load_support() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    perimeter_lease=20s
    perimeter_accelerator=tcg
}

setup_file() {
    local user node

    load_support
    perimeter_begin
    # The manifest's word for them, which nothing checks.
    for node in n1 n2; do
        mkdir "$perimeter/$node"
        printf 'policy %s {\n    pcr 0 = %s\n    needs_event_log = no\n    needs_ima_log = no\n    host_profile = yes\n}\n' \
            "$node" "$perimeter_pcr_zero" >"$perimeter/$node/policy"
    done
    perimeter_make 1 2
    [ "$(id -u)" != 0 ] || perimeter_launcher n1
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    cd "$perimeter" || return 1
    for user in carol dave; do
        perimeter_tool -q user new "$user" --no-passphrase --out "$perimeter/$user.key" >/dev/null
        perimeter_ctl -q user add "$user" --role customer --public-key "$perimeter/$user.key.pub" >/dev/null
        ctl "$user" -q user enroll >/dev/null
        truncate -s 1M "raw-$user"
        seal "$user" "image-$user"
    done
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return 1
}

# tccpctl as a customer, or the operator.
ctl() {
    local user=$1 addresses

    shift
    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool "$@" "${addresses[@]}" --perimeter "${pinned:-$(cat "$perimeter/id")}" \
        --identity "$perimeter/$user.key"
}

seal() {
    ctl "$1" -q image seal "raw-$1" --out "$2" --vcpu 1 --memory 64M >/dev/null
}

t() {
    code=0
    output=$(ctl "$@" 2>"$perimeter/errors" </dev/null) || code=$?
    errors=$(cat "$perimeter/errors")
}

expect() {
    [ "$code" = "$1" ] || {
        printf 'exit code %s, expected %s\n%s\n%s\n' "$code" "$1" "$output" "$errors"
        return 1
    }
}

# It was refused with this exit code, for this reason.
refused() {
    expect "$1"
    [ "$(error .code)" = "$2" ] || {
        printf '%s\nis not: %s\n' "$errors" "$2"
        return 1
    }
}

error() {
    jq -r ".error$1" "$perimeter/errors"
}

json() {
    printf '%s' "$output" | jq -r "$1"
}

# VMs run on n1, under a launcher.
needs_launcher() {
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
}

# The state has what the node said of itself.
has_reported() {
    [[ $(perimeter_json .accelerator node get "$1") == "$2" ]]
}

node_is_live() {
    [ "$(perimeter_json .state node get "$1")" = live ]
}

@test "without a node that satisfies the policy nothing is launched, and nothing is left" {
    t carol vm launch image-carol --name web -o json
    refused 1 no-placement
    [[ $(error .hint) == *"such a node"* ]]
    [ ! -e image-carol/web.launch ]
    t carol vm list -o json
    expect 0
    [ "$(json length)" = 0 ]
}

@test "what is wrong with a launch shows before anybody is asked" {
    t carol vm launch nowhere --name web
    expect 4
    t carol vm launch image-carol
    expect 64
    t carol vm launch image-carol --name a/b
    expect 64
    t carol vm launch image-carol --name "my vm"
    expect 64
    [[ $errors == *"character 3 is a space"* ]]
    printf 'On-Lost-Lease = Stop\r\nafter = "2 days"\r\n' | iconv -t UTF-16 >policy
    t carol vm launch image-carol --name web --policy policy
    expect 64
    [[ $errors == *"policy:2: after: takes a duration"* ]]
    t carol vm launch image-carol --name web --require zone
    expect 64
    t carol vm launch image-carol --name web --on-lost-lease sleep
    expect 64
    t carol vm launch image-carol --name web --after 8d
    expect 64
    t carol vm launch image-carol --name web --location relative
    expect 64
    for size in "" 0 1.5G 20X 1048577 17T 512K; do
        t carol vm launch image-carol --name web --disk-size "$size"
        expect 64
    done
    [[ $errors == *"less than the image's disk, which has 1M"* ]]
    t carol vm launch image-carol --name web --disk-size 2M --ephemeral
    expect 64
    t carol vm launch image-carol --name web --may-restart --no-restart
    expect 64
    mkdir bare
    cp -p image-carol/{manifest,manifest.sig,vm.key} bare
    t carol vm launch bare --name web --location "$perimeter/image-carol" --disk-size 2M
    expect 1
    [[ $errors == *"its size is not known"* ]]
    t carol vm disk resize web 20
    expect 64
    printf 'on-lost-lease = "stop"\nnonsense = 1\n' >policy
    t carol vm launch image-carol --name web --policy policy
    expect 1
    cp -r image-carol readable
    chmod 644 readable/vm.key
    t carol vm launch readable --name web
    expect 5
    chmod 600 readable/vm.key
    printf x >>"readable/$(ctl carol image inspect readable -o json 2>/dev/null | jq -r .disk)"
    t carol vm launch readable --name web -o json
    refused 3 image-digest
    [ ! -e readable/web.launch ]
}

@test "the key is sealed to nobody but the pinned perimeter's coordinator" {
    perimeter_tool -q ete init other --name other --no-passphrase >/dev/null
    pinned=$(perimeter_tool ete show other -o name)
    t carol vm launch image-carol --name web -o json
    refused 3 wrong-perimeter
    # An image that was signed for another perimeter, or by another customer.
    seal carol image-other
    unset pinned
    t carol vm launch image-other --name web -o json
    refused 3 bad-signature
    t dave vm launch image-carol --name web -o json
    refused 3 bad-signature
    [ ! -e image-carol/web.launch ]
}

# at SECONDS ARGUMENT...: t, on a machine whose clock is ahead by so much.
at() {
    echo "$1" >clock
    TEST_WALL_CLOCK=$PWD/clock LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/wall_clock.so t "${@:2}"
}

@test "what is wrong with a certificate or a port is said in dates and words" {
    at $((40 * 86400)) carol vm list
    expect 3
    [[ $errors == *"valid until 2"???-??-??T*"tccpctl cluster request"* ]]
    at 3600 carol user enroll
    expect 5
    [[ $errors == *"not valid yet by the other side's clock"* ]]
    cp carol.key stranger.key
    openssl req -x509 -key stranger.key -subj /CN=carol -outform DER -out stranger.key.crt
    t stranger vm list
    expect 5
    [[ $errors == *"does not accept our certificate"*"user enroll"* ]]
    run perimeter_tool vm list --addr "127.0.0.1:$(awk '$2 == "tc1" { print $4 }' hosts)" --perimeter "$(cat id)" \
        --identity carol.key
    [[ $output == *"check address and port"* ]]
}

@test "a VM is launched once, and asking again is refused" {
    needs_launcher
    perimeter_start n1
    eventually 20 n1 tc1 -- node_is_live n1
    eventually 10 n1 tc1 -- has_reported n1 tcg
    t carol vm launch image-carol --name far --require zone=elsewhere -o json
    refused 1 no-placement
    t carol vm launch image-carol --name far --needs-host-profile -o json
    refused 1 no-placement
    [[ $(error .message) == *"host profile"* ]]
    printf 'require = {"zone=elsewhere"}\n' >policy
    t carol vm launch image-carol --name far --policy policy -o json
    refused 1 no-placement
    t carol vm launch image-carol --name far --node n9 -o json
    refused 1 no-placement
    t carol vm launch image-carol --name web --require zone=n1,n3 -o json
    expect 0
    vm=$(json .vm)
    [ ${#vm} = 64 ]
    [ "$(json .disk_lasts)" = true ]
    [ "$(stat -c %a image-carol/web.launch)" = 600 ]
    # The key is in none of the files but its own.
    key=$(od -An -v -tx1 image-carol/vm.key | tr -d ' \n')
    refute sh -c "od -An -v -tx1 image-carol/web.launch | tr -d ' \n' | grep -q $key"
    # From this folder the name is taken; the very same request is answered by what became of it.
    t carol vm launch image-carol --name web -o json
    expect 1
    [[ $(error .message) == *"launched from here before"* ]]
    t carol vm launch image-carol --name web --again -o json
    refused 1 already-exists
    [ -e image-carol/web.launch ]
    t carol vm list -o json
    [ "$(json length)" = 1 ]
    [ "$(json '.[0].vm')" = "$vm" ]
    # Nor is it free from another folder.
    seal carol image-again
    t carol vm launch image-again --name web -o json
    refused 1 already-exists
    [ ! -e image-again/web.launch ]
}

@test "a request that was tampered with, or is another customer's, is refused" {
    needs_launcher
    cp -r image-carol tampered
    at=$(($(grep -abo file:// tampered/web.launch | tail -1 | cut -d: -f1) - 10))
    byte=$(dd if=tampered/web.launch bs=1 skip=$at count=1 status=none | od -An -tu1)
    # shellcheck disable=SC2059
    printf "\\$(printf %o $((byte ^ 1)))" | dd of=tampered/web.launch bs=1 seek=$at conv=notrunc status=none
    t carol vm launch tampered --name web --again -o json
    refused 3 ticket
    # Dave shows Carol's request as his own.
    seal dave image-mixed
    cp image-carol/web.launch image-mixed/web.launch
    t dave vm launch image-mixed --name web --again -o json
    refused 5 not-authorized
}

@test "a customer sees its own VMs only" {
    needs_launcher
    t dave vm list -o json
    expect 0
    [ "$(json length)" = 0 ]
    t dave vm get web
    expect 4
    t dave vm stop web
    expect 4
    t carol vm get web -o json
    expect 0
    vm=$(json .vm)
    [ "$(json .node)" = null ]
    t dave vm get "$vm"
    expect 4
    cp image-carol/web.launch image-dave/stolen.launch
    t dave vm proof get image-dave/stolen.launch -o json
    refused 4 not-found
    # The same name is free for another customer; who runs the cloud sees both, and where.
    # Without the image's disk at hand, he is told that his does not last.
    mkdir bare-dave
    cp -p image-dave/{manifest,manifest.sig,vm.key} bare-dave
    t dave vm launch bare-dave --name web --location "$perimeter/image-dave" -o json
    expect 0
    [[ $(json .disk_lasts) == false && $errors == *"is NOT persistent"* ]]
    t operator vm list -o json
    [ "$(json length)" = 2 ]
    [ "$(json '.[0].node')" = n1 ]
    t operator vm get web
    expect 64
    t operator vm get "${vm:0:12}" -o name
    expect 0
    [ "$output" = web ]
}

@test "a lasting disk is its owner's to grow, and nothing is accepted that was not found" {
    needs_launcher
    t carol vm disk list web -o json
    expect 0
    [ "$(json '.[0] | [.size, .lasts, .place, .node] | join(" ")')" = "1048576 true local " ]
    t operator vm disk list "$(ctl carol vm get web -o json | jq -r .vm)" -o json
    [ "$(json '.[0].node')" = n1 ]
    t operator vm disk resize "$(ctl carol vm get web -o json | jq -r .vm)" 2M -o json
    refused 5 not-authorized
    t dave vm disk resize web 2M -o json
    refused 1 wrong-state
    t carol vm disk resize web 512K
    expect 1
    t carol vm disk accept web --yes -o json
    refused 1 wrong-state
    at_terminal n carol vm delete web
    expect 1
    [[ $output == *"is running, so this will be refused"*"its disk of 1M is deleted"*"nothing was done"* ]]
}

@test "snapshots are their owner's, and what cannot be meant is refused" {
    needs_launcher
    vm=$(ctl carol vm get web -o json | jq -r .vm)
    for verb in create restore delete; do
        t carol vm snapshot $verb web
        expect 64
        t carol vm snapshot $verb web "two words" --yes
        expect 64
        t carol vm snapshot $verb nothing first --yes
        expect 4
        t dave vm snapshot $verb "$vm" first --yes
        expect 4
        t dave vm snapshot $verb web first --yes -o json
        refused 1 wrong-state
    done
    t carol vm snapshot restore web first --yes
    expect 4
    t operator vm snapshot create "$vm" first -o json
    refused 5 not-authorized
    t carol vm snapshot create web first -o json
    expect 0
    t carol vm snapshot create web first -o json
    refused 1 already-exists
    t operator vm snapshot list "$vm" -o json
    [ "$(json '.[] | [.name, .state, .size] | join(" ")')" = "first ready 1048576" ]
    for verb in restore delete; do
        t operator vm snapshot $verb "$vm" first --yes -o json
        refused 5 not-authorized
        t carol vm snapshot $verb web first
        expect 64
    done
    at_terminal n carol vm snapshot restore web first
    expect 1
    [[ $output == *"is lost"*"vm snapshot create web"*"stopped by force"*"nothing was done"* ]]
    at_terminal n carol vm delete web
    [[ $output == *"its snapshots: first"* ]]
    # It would not start again.
    perimeter_ctl -q node cordon n1 >/dev/null
    t carol vm snapshot restore web first --yes -o json
    perimeter_ctl -q node uncordon n1 >/dev/null
    refused 1 no-placement
    t carol vm get web -o json
    [ "$(json '[.state, .stop_pending] | join(" ")')" = "running false" ]
    t carol vm snapshot delete web first --yes
    expect 0
    t carol vm snapshot list web -o json
    [ "$(json length)" = 0 ]
}

@test "a file that is no proof is not trusted" {
    printf 'no proof' >image-carol/web.proof
    t carol vm proof verify image-carol/web.proof -o json
    expect 3
    rm image-carol/web.proof
    t carol vm proof verify image-carol/web.proof
    expect 4
    t carol vm proof verify image-carol/web
    expect 64
    t carol vm proof nonsense image-carol/web.proof
    expect 64
}

@test "a launch that fits nowhere is refused at once, with the reason of each node" {
    needs_launcher
    perimeter_start n2
    eventually 20 n2 tc1 -- node_is_live n2
    eventually 10 n2 tc1 -- has_reported n2 none
    ctl carol -q image seal raw-carol --out image-large --vcpu 1 --memory 1T >/dev/null
    t carol vm launch image-large --name large -o json
    refused 1 no-placement
    [[ $(error .message) == *"too little memory left ("*"1 node"*"tccp-launcher"*"1 node"* ]]
    [ ! -e image-large/large.launch ]
    t carol vm launch image-carol --name futile --require zone=n2 -o json
    refused 1 no-placement
    t operator node list -o json
    [ "$(json '.[0].memory_size >= .[0].memory_taken and .[0].memory_taken == 2 * 64 * 1048576')" = true ]
    [ "$(json '.[0].cpu_count > 0 and (.[0].cpu_model | length) > 0')" = true ]
}

@test "a launched VM is proved, and the proof verifies offline and nowhere else" {
    needs_launcher
    t carol vm launch image-carol --name real --ephemeral --require "zone = n3, n1" --after 7d --wait -o json
    expect 0
    [ "$(json .generation)" -ge 1 ]
    [ "$(json .image)" = "$(sha256sum <image-carol/manifest | cut -d' ' -f1)" ]
    [ "$(json .development)" = true ]
    [ "$(json .host_profile)" = false ]
    [ "$(json .tree_size)" -gt "$(json .audit_leaf)" ]
    [[ $errors == *DEVELOPMENT* ]]
    vm=$(json .vm)
    t carol vm get real -o json
    [ "$(json .vm)" = "$vm" ]
    [ "$(json .state)" = running ]
    # Nobody is asked.
    t carol vm proof verify image-carol/real.proof -o json --addr 127.0.0.1:1
    expect 0
    [ "$(json '.[0].vm')" = "$vm" ]
    t carol vm proof get image-carol/real.proof -o json
    expect 0
    # Not with another key, for another perimeter, or changed.
    cp -r image-carol copied
    cp image-dave/vm.key copied/vm.key
    t carol vm proof verify copied/real.proof -o json
    refused 3 proof
    pinned=$(perimeter_tool ete show other -o name)
    t carol vm proof verify image-carol/real.proof -o json
    refused 3 wrong-perimeter
    unset pinned
    cp image-carol/web.launch copied/other.launch
    cp image-carol/real.proof copied/other.proof
    cp image-carol/vm.key copied/vm.key
    t carol vm proof verify copied/real.proof copied/other.proof -o json
    refused 3 proof
    [ "$(json length)" = 1 ]
    printf x >>copied/real.proof
    t carol vm proof verify copied/real.proof
    expect 3
}

# at_terminal ANSWER USER ARGUMENTS...: what was typed and shown there comes with the output.
at_terminal() {
    local answer=$1

    shift
    export -f ctl perimeter_tool perimeter_addresses perimeter_names perimeter_port
    code=0
    output=$(SHELL=$BASH script -qec "$(declare -p perimeter tccpctl programs); ctl $*" /dev/null <<<"$answer") || code=$?
}

@test "who stops a VM at a terminal is asked and told what is lost, a script is told only" {
    needs_launcher
    at_terminal n carol vm stop real
    expect 1
    [[ $output == *"Stop real?"*"is lost"*"nothing was done"* ]]
    t carol vm get real -o json
    [ "$(json .state)" = running ]
    t carol vm stop real --grace 1s
    expect 0
    [[ $errors == *"is lost"* ]]
}

@test "a VM that was stopped is started anew, or deleted for good" {
    needs_launcher
    is() { [ "$(ctl carol vm get real -o json | jq -r .state)" = "$1" ]; }
    eventually 10 n1 tc1 -- is stopped
    t carol vm proof get image-carol/real.launch -o json
    refused 1 wrong-state
    t dave vm start real
    expect 4
    t carol vm start real --node n2 -o json
    refused 1 no-placement
    t carol vm start real
    expect 0
    eventually 20 n1 tc1 -- is running
    t carol vm start real -o json
    refused 1 wrong-state
    # Its guest hears no button, and has half of this time.
    t carol vm stop real --wait --timeout 16s
    expect 0
    is stopped
    t carol vm delete real --yes
    expect 0
    t carol vm get real -o json
    [ "$(json .state)" = deleted ]
    t carol vm list -o name
    expect 0
    [[ $output == *web* && $output != *real* ]]
}

@test "a deleted VM's name is free again in the same directory, and a launch chooses its size" {
    needs_launcher
    old=$(ctl carol vm get real -o json | jq -r .vm)
    t carol vm launch image-carol --name real --memory 96M --vcpu 2 --wait
    expect 0
    t carol vm get real -o json
    [ "$(json '"\(.state) \(.vcpu_count) \(.memory_size)"')" = "running 2 $((96 << 20))" ]
    pgrep -af "^[^ ]*qemu-system" -P "$(process_pid n1)" | grep -Eq -- '-smp (cpus=)?2'
    t carol vm proof verify "image-carol/real.${old:0:16}.proof" image-carol/real.proof -o json
    expect 0
    [ "$(json '.[0].vm')" = "$old" ]
    t carol vm launch image-carol --name other --memory 1.5G
    expect 64
}

@test "a proof is got by a VM's name beside a directory of that name, and from a new leader" {
    needs_launcher
    mkdir real
    process_end tc1
    perimeter_start tc1
    eventually 20 tc1 -- ctl carol vm list
    t carol vm proof get real --timeout 2m -o json
    expect 0
    [ "$(json .name)" = real ]
}

@test "all disks of a VM get one snapshot, and go back to it together" {
    needs_launcher
    ctl carol vm disk add real data 1M --wait
    ctl carol vm snapshot create real alone
    t carol vm snapshot create real both --all-disks -o json
    expect 0
    t carol vm snapshot list real --disk data -o json
    [ "$(json '.[] | "\(.name) \(.state)"')" = "both ready" ]
    t carol vm snapshot list real --all-disks -o json
    [ "$(json '[.[] | "\(.disk)/\(.name)"] | join(" ")')" = "null/alone null/both data/both" ]
    t carol vm snapshot restore real alone --all-disks --yes
    expect 4
    ctl carol vm stop real --force --wait
    t carol vm snapshot restore real both --all-disks --yes
    expect 0
    t carol vm disk list real -o json
    [ "$(json '[.[].restore] | join(" ")')" = "both both" ]
    t carol vm snapshot cancel-restore real --quiet
    expect 0
    [[ $errors == *"the disk data of real still goes back to the snapshot both"* ]]
    t carol vm snapshot delete real both --all-disks --yes
    expect 1
    ctl carol vm disk detach real data
    t carol vm disk attach real data
    [[ $errors == *"cancel-restore real --disk data"* ]]
    ctl carol vm snapshot cancel-restore real --all-disks
    t carol vm disk list real -o json
    [ "$(json '[.[] | .restore // .snapshot_count] | join(" ")')" = "2 1" ]
    t carol vm snapshot cancel-restore real --all-disks
    expect 1
    ctl carol vm snapshot restore real both --all-disks --yes
    ctl carol vm start real --wait
    t carol vm snapshot delete real both --all-disks --yes
    expect 0
    t carol vm disk list real -o json
    [ "$(json '[.[].snapshot_count] | join(" ")')" = "1 0" ]
}

@test "with --if-needed a command succeeds when its goal is reached already" {
    needs_launcher
    twice() {
        t carol vm "$@" --if-needed -o json
        expect 0
        [ "$(json .changed)" = true ]
        t carol vm "$@" --if-needed -o json
        expect 0
        [ "$(json .changed)" = false ]
        t carol vm "$@"
        [ "$code" != 0 ]
    }
    # Two clients find that there is something to do, and wait for a stop. One of them then comes too late.
    # Without -v, JSON output holds their notes back until they end.
    racing() {
        local agent first second

        agent=$(pgrep -P "$(process_pid n1)" -x nodeagent)
        kill -STOP "$agent"
        ctl carol vm stop real --force
        rm -f first.log second.log
        ctl carol vm "$@" --if-needed -v -o json >first.json 2>first.log 3>&- &
        first=$!
        ctl carol vm "$@" --if-needed -v -o json >second.json 2>second.log 3>&- &
        second=$!
        run wait_until 10 grep -qs waiting first.log
        run wait_until 10 grep -qs waiting second.log
        kill -CONT "$agent"
        grep -q waiting first.log
        grep -q waiting second.log
        wait "$first"
        wait "$second"
        [ "$(jq -sc 'map(.changed) | sort' first.json second.json)" = '[false,true]' ]
    }
    racing start real --wait --timeout 30s
    racing disk detach real data
    ctl carol vm start real --wait
    racing disk attach real data
    ctl carol vm start real --wait
    twice stop real --force --wait
    twice disk detach real data
    twice disk attach real data
    twice start real --wait
    ctl carol vm stop real --force --wait
    twice delete real --yes
    [[ $errors != *"without --again"* ]]
    t carol vm delete never-there --if-needed
    expect 0
    t carol vm stop never-there --if-needed
    expect 4
}

@test "a verb of another cloud's tool leads to the right one" {
    for pair in run:launch terminate:delete ls:list logs:log clone:copy; do
        t carol vm "${pair%:*}"
        expect 64
        [[ $errors == *"did you mean \`tccpctl vm ${pair#*:}\`"* ]]
    done
    t carol vm disk rm
    [[ $errors == *"tccpctl vm disk remove"* ]]
}

states() {
    ctl carol vm list -o json | jq -r '[.[] | select(.name == ("alpha", "beta")) | .state] | join(" ")'
}

# completed USER WORD...
completed() {
    perimeter_tool --complete --addr "${address:-127.0.0.1:$(perimeter_port tc1 3)}" --perimeter "$(cat id)" \
        --identity "$perimeter/$1.key" "${@:2}" | cut -f 1 | sort | xargs
}

@test "several VMs are all tried, and all are begun before any is waited for" {
    needs_launcher
    ctl carol vm launch image-carol --name alpha --wait
    ctl carol vm launch image-carol --name beta --wait
    # These guests ignore the power button, so the wait for the first one times out.
    t carol vm stop alpha beta --grace 1h --wait --timeout 1s -o json
    expect 6
    [ "$(json '[.[] | .changed, .error.code] | join(" ")')" = "true timed-out true timed-out" ]
    [[ $(json '.[0].error.message') == *"gave up after 1 s of waiting until alpha has ended"* ]]
    t carol vm stop alpha nothing beta alpha --force --wait
    expect 4
    [ "$output" = $'alpha has stopped\nbeta has stopped' ]
    [[ $errors == *"there is no VM nothing"*"failed for nothing" ]]
    t carol vm start alpha beta --wait -o name
    expect 0
    [ "$output" = $'alpha\nbeta' ]
    [ "$(states)" = "running running" ]
}

@test "a change ends with its result, and JSON has its revision and its audit leaf" {
    t operator node cordon n2
    [ "$output" = 'n2 gets no new VMs: `tccpctl node drain n2` moves those that it has' ]
    t operator node uncordon n2 -o json
    [ "$(json '.revision > 0 and .audit_leaf > 0')" = true ]
}

@test "every default table fits 100 columns, and shows letters but no control character" {
    local words long=a-name-that-is-longer-than-most-people-would-type

    needs_launcher
    export LC_ALL=C.UTF-8
    unset TCCP_WIDTH
    ctl operator network add "${long:0:15}" --range 10.77.100.100-10.77.100.250/24 --gateway 10.77.100.1 \
        --range6 fd00:1234:5678:9abc::1000-fd00:1234:5678:9abc::2000/64 --for carol,dave
    ctl operator quota set carol --vms 1000 --memory 1000G --disk 10000G
    ctl carol vm label alpha "note=$(printf '東京 grün %.0s' {1..12})"$'\xc2\x9b'
    ctl carol vm disk add alpha "${long:0:20}" 1M --wait
    ctl carol vm snapshot create alpha "$long" --all-disks
    ctl carol audit note "$(printf 'a long note %.0s' {1..16})"
    while read -ra words; do
        t "${words[@]}"
        printf '%s\n' "\$ ${words[*]}" "$output"
        expect 0
        [ -n "$output" ]
        [ "$(wc -L <<<"$output")" -le 100 ]
    done <<END
operator status
operator events
operator cluster members
operator perimeter show
operator node list
operator node get n1
operator user list
operator network list
operator quota list
operator audit list
operator vm list --all
carol audit verify alpha
carol vm list
carol vm get alpha
carol vm owner list alpha
carol vm disk list
carol vm disk list alpha
carol vm disk copies
carol vm snapshot list alpha --all-disks
carol vm label alpha
END
    [[ $output == *"東京 grün"*'\xc2\x9b' ]]
    t operator vm list -o yaml
    [[ $output == *'grün \u009B'* ]]
}

@test "names are completed live, or else from memory, and a mistyped one gets a suggestion" {
    needs_launcher
    rm -r "$(dirname "$(find "$perimeter" -name '*.VM' -print -quit)")"
    [ "$(completed carol vm stop beta al)" = alpha ]
    [ "$(completed carol vm ssh debian@be)" = debian@beta ]
    [ "$(completed carol vm disk detach alpha a-)" = a-name-that-is-longe ]
    [ "$(completed operator vm migrate alpha --node n)" = "n1 n2" ]
    [ "$(completed operator network remove a)" = a-name-that-is- ]
    [ "$(completed operator user remove ca)" = carol ]
    [ -z "$(completed dave vm get al)" ]
    # shellcheck disable=SC2016  # a hostile name
    find "$perimeter" -name '*.VM' -exec sh -c 'echo "al\$(id)" >>"$1"' sh {} \;
    [ "$(address=unix:$perimeter/nobody completed carol vm get al)" = alpha ]
    t carol vm get alhpa
    expect 4
    [[ $errors == *"did you mean alpha?"* ]]
    t operator node get n11
    [[ $errors == *"did you mean n1?"* ]]
    t operator network remove a-name-that-is
    [[ $errors == *"did you mean a-name-that-is-?"* ]]
}

@test "several VMs need one passphrase and one confirmation, and completion needs neither" {
    needs_launcher
    openssl pkcs8 -topk8 -scrypt -in carol.key -passout pass:secret -out locked.key
    cp carol.key.crt locked.key.crt
    export TCCP_PASSPHRASE_COMMAND="echo asked >>$perimeter/asked; echo secret"
    ctl locked vm list
    [ "$(completed locked vm delete be)" = beta ]
    ctl locked vm stop alpha beta --force --wait
    [ "$(wc -l <asked)" = 2 ]
    t carol vm delete alpha beta
    expect 64
    at_terminal n carol vm delete alpha beta
    expect 1
    [ "$(states)" = "stopped stopped" ]
    at_terminal y locked vm delete alpha beta
    expect 0
    [[ $output == *"alpha: It can never"*"beta: It can never"*"Delete alpha, beta? "*"beta is deleted"* ]]
    [ "$(wc -l <asked)" = 3 ]
    [ -z "$(states)" ]
    [ -z "$(completed locked vm delete be)" ]
}
