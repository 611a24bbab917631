#!/usr/bin/env bats
# `vm apply` and `--again` with real VMs. The tests of this file build on each other: they change the same VMs.
# network: its own

load apply

web() {
    describe web 'network = {"lan"}' 'user-data = "user-data"' "$@"
}

@test "a mistake in any file is reported before anything is launched" {
    { echo '#cloud-config'; seq -f '# %g' 1500; } >site/user-data
    web 'disk = {"data=1M"}'
    describe bad 'memroy = "1G"'
    refused 64 "site/bad.vm:3: " site/{web,bad}.vm
    describe bad 'memory = "much"'
    refused 64 "site/bad.vm: --memory" site/{web,bad}.vm
    describe bad 'require = {"zone=moon"}'
    refused 1 "site/bad.vm: no node could run" site/{web,bad}.vm
    describe bad 'disk = {"data=1M"}'
    refused 64 "describe data" site/{web,bad}.vm
    refused 64 "describe web" site/{web,web}.vm
    applies "launch add-disk:data" site/web.vm --dry-run
    [ "$(tccpctl vm list -o json | jq length)" = 0 ]
}

@test "a VM is launched and proved, although a stranger shares one of the same name" {
    tccpctl user new mallory --no-passphrase --out mallory.key
    perimeter_ctl user add mallory --role customer --public-key mallory.key.pub
    tccpctl user enroll --identity mallory.key
    tccpctl image seal raw --out image --vcpu 1 --memory 64M --identity mallory.key
    echo 'name = web  image = image  second-key = carol.key.pub  state = stopped' >theirs.vm
    applies "launch stop" theirs.vm --identity mallory.key
    applies "launch add-disk:data" site/web.vm
    vm_has web ".state == \"running\" and [.vm, .addresses[0]] == $(jq '.vms[0] | [.vm, .address]' result.json)"
    tccpctl vm proof verify site/image/web.proof
}

@test "a second run changes nothing, also without the launch record and from a Windows file" {
    mkdir -p other/image
    cp site/image/manifest* other/image
    cp site/user-data other
    sed 's/$/\r/' site/web.vm | iconv -t UTF-16 >other/web.vm
    applies "" other/web.vm
    web 'cpu-share = 50' 'max-pause = 2s' 'after = 300s' 'may-restart = true' 'tokens = {}' 'vtpm = false'
    applies "" site/web.vm
    vm_has web '.generation == 1'
}

@test "rules and disks change while the VM runs, and a change by hand is undone" {
    web 'allow = {"tcp/443", "icmp"}' 'disk-size = "2M"' 'disk = {"data=2M", "logs=1M"}'
    applies "allow grow-disk grow-disk:data add-disk:logs" site/web.vm
    vm_has web '.generation == 1 and .disk_size == 2097152 and (.allow | contains("tcp/443"))'
    tccpctl vm allow web all
    web
    applies allow site/web.vm
    vm_has web '.allow == "tcp/22" and .second_disks == ["data", "logs"]'
}

@test "what would replace a VM or take a disk away is refused" {
    local line

    ssh-keygen -q -t ed25519 -N '' -f site/key
    for line in 'ssh-key = {"key.pub"}' 'hostname = "www"' 'ephemeral = true' 'vtpm = true' \
        'second-key = "../mallory.key.pub"'; do
        web "$line"
        refused 1 "${line%% *} differs" site/web.vm --restart
    done
    describe web
    refused 1 "user-data differs" site/web.vm --restart
    sed -i 's,"image","../image",' site/web.vm
    refused 1 "image differs" site/web.vm --restart
    web 'disk = {"data=1M"}'
    refused 1 "cannot shrink" site/web.vm
    describe bad 'disk = {"data=2M"}'
    refused 1 "attached to another VM" site/bad.vm
    vm_has web '.generation == 1'
}

@test "size, policy, networks and name change only with --restart" {
    local id

    id=$(tccpctl vm get web -o json | jq .vm)
    describe www 'former-name = "web"' 'user-data = "user-data"' 'network = {"lan", "bakc"}' 'memory = "96M"' \
        'may-migrate = true'
    refused 1 "--restart" site/www.vm
    refused 1 "may-migrate: no -> yes" site/www.vm --dry-run
    refused 1 "name: web -> www" site/www.vm --dry-run
    refused 4 "no network bakc" site/www.vm --restart
    sed -i s/bakc/back/ site/www.vm
    refused 1 "--yes" site/www.vm --restart
    vm_has web '.generation == 1'
    applies "stop set-policy resize start" site/www.vm --restart --yes
    vm_has www ".vm == $id"' and .state == "running" and .memory_size == 100663296 and .networks == ["lan", "back"]'
    tccpctl vm policy show www -o json | jq -e '.policy_number == 1 and .may_migrate'
    applies "" site/www.vm
}

@test "a deleted VM is launched again, and gets its data disk back" {
    tccpctl vm stop www --force --wait
    tccpctl vm delete www --yes
    web 'disk = {"data=3M"}'
    applies "launch attach-disk:data grow-disk:data" site/web.vm
}

@test "a VM that its policy has terminated stays down, and the other files are applied" {
    # The empty disk has no kernel to inspect, so the verdict is unknown.
    describe sick 'on-unhealthy = {"runtime-integrity=terminate:3"}' 'attest-every = "1s"' 'unknown-is-bad = true'
    run tccpctl vm apply site/sick.vm # The policy may act before this has ended.
    eventually 60 n1 tc1 -- vm_has sick '.state == "stopped" and .health_response == "terminate"'
    describe sick
    web 'state = "stopped"'
    run -3 --separate-stderr tccpctl vm apply site/{sick,web}.vm --restart --yes --grace 1s -o json
    jq -e '[.vms[] | [.held, .state, .actions]] == [[true, "stopped", []], [false, "stopped", ["stop"]]]' <<<"$output"
}

# records VERB DIR NAME OPTION...: leaves the record of a launch that was never carried out. The coordinator refuses the
# node, and the client is killed before it can remove the record.
records() {
    run strace -o /dev/null -P "$(realpath "$2")/$3.launch" -e inject=/^unlink:signal=KILL \
        tccpctl vm "$1" "$2" --name "$3" --node nowhere "${@:4}"
    echo "$output"
    [ -e "$2/$3.launch" ]
}

@test "--again repeats every setting, and names the options that it ignores" {
    local setting name options lines_of_file
    local settings=(network=lan allow=tcp/443 "ssh-key=$PWD/site/key.pub" "user-data=$PWD/site/user-data" hostname=other
        "second-key=$PWD/mallory.key.pub" memory=80M vcpu=2 disk-size=3M after=7m may-migrate vtpm)

    # The first VM's size and vTPM travel beside its request. The second has every machine option that the help lists.
    for name in full fuller; do
        options=("${settings[@]/#/--}") lines_of_file=()
        for setting in "${settings[@]}"; do
            [[ $setting == *=* ]] || setting+='=true'
            lines_of_file+=("${setting%%=*} = '${setting#*=}'")
        done
        describe "$name" "${lines_of_file[@]}"
        records launch site/image "$name" "${options[@]}"
        run -0 tccpctl vm launch site/image --name "$name" --again --wait -q
        [[ $output != *warning* ]]
        vm_has "$name" '.vtpm and .memory_size == 83886080 and .vcpu_count == 2'
        applies "" "site/$name.vm"
        tccpctl vm stop "$name" --force --wait
        mapfile -t -O "${#settings[@]}" settings < <(tccpctl help vm import | grep -oP '^ {1,6}--no-\K[a-z-]+' |
            grep -vxE 'network|restart|color|vtpm')
    done
    run -1 tccpctl vm launch site/image --name fuller --again "${options[@]:0:9}" --vcpu 1 --hostname else --no-restart -o json
    jq -e '.error.code == "already-exists" and all(.warnings[]; .code == "setting-ignored") and
        [.warnings[].message | capture("so (?<it>[a-z-]+)").it] == ["--hostname", "--vcpu", "policy"]' <<<"$output"
}

@test "an option of --again replaces an unsigned setting, and the record supplies the others" {
    records launch site/image mixed --memory 80M --vcpu 2
    run -0 tccpctl vm launch site/image --name mixed --again --memory 72M --wait -q
    [[ $output != *ignored* ]]
    vm_has mixed '.memory_size == 75497472 and .vcpu_count == 2'
    tccpctl vm stop mixed --force --wait
}

@test "--again warns of a record of an earlier release, and takes the missing settings from its options" {
    records launch site/image old
    # Such a record differs only in that its salt lacks this mark.
    LC_ALL=C sed -i 's/ spec/ salt/' site/image/old.launch
    run -0 tccpctl vm launch site/image --name old --again --memory 72M -q
    [[ $output == *"from an earlier release"* && $output != *ignored* ]]
    vm_has old '.memory_size == 75497472'
}
