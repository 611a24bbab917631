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
    vm_has web '.generation == 2'
}

@test "rules and disks change while the VM runs, and a change by hand is undone" {
    web 'allow = {"tcp/443", "icmp"}' 'disk-size = "2M"' 'disk = {"data=2M", "logs=1M"}'
    applies "allow grow-disk grow-disk:data add-disk:logs" site/web.vm
    vm_has web '.generation == 2 and .disk_size == 2097152 and (.allow | contains("tcp/443"))'
    tccpctl vm allow web all
    web
    applies allow site/web.vm
    vm_has web '.allow == "tcp/22" and .second_disks == ["data", "logs"]'
}

@test "labels come from a file, a launch or a command, and select VMs" {
    local text='<b> "{{ 7 * 7 }}", ü'

    web 'label = {"env=prod", "old="}'
    applies label site/web.vm
    tccpctl vm label web "note=$text" old- -o json | jq -e '.changed'
    vm_has web '.generation == 2 and (.labels | keys) == ["env", "note"]'
    [ "$(tccpctl vm list -o json | jq -r '.[] | select(.labels.env).labels.note')" = "$text" ]
    tccpctl vm list -o wide | grep -F "env=prod, note=${text%ü}"
    tccpctl vm launch site/image --name canary --network lan --label env=test
    [ "$(tccpctl vm list --label env -o name | sort | xargs)" = "canary web" ]
    [ "$(tccpctl vm list --label env=prod --label note -o name)" = web ]
    [ "$(perimeter_ctl vm list --label env=test -o name)" = canary ]
    run -5 perimeter_ctl vm label canary env=prod
    run -64 tccpctl vm label canary env
    tccpctl vm inventory --label env=prod -o json >inventory.json
    jq -e '.tccp | (.hosts | map_values(.tccp_labels)) == {web: {env: "prod"}} and .children.label_env_prod' inventory.json
    tccpctl vm label canary --replace -o json | jq -e '.changed and .labels == {}'
    web
    applies "" site/web.vm
    web 'label = {}'
    applies label site/web.vm
    vm_has web '.labels == {}'
}

@test "a VM that is deleted during a list raises no alarm about its labels" {
    local list

    tccpctl vm label canary env=test
    tccpctl vm stop canary --force --wait --yes
    # A new client saves its first file between the list and the verification of the labels. It is held there.
    XDG_STATE_HOME=$PWD/new-client strace -o trace -e trace=/^rename -e inject=/^rename:signal=STOP:when=1 \
        tccpctl vm list -o json >list.json 2>list.log 3>&- &
    list=$!
    eventually 60 tc1 -- grep -s 'stopped by SIGSTOP' trace
    tccpctl vm delete canary --yes
    pkill -CONT -P "$list"
    wait "$list"
    jq -e 'map(select(.name == "canary") | [.state, .labels]) == [["stopped", {}]]' list.json
    refute grep . list.log
}

@test "what would replace a VM or take a disk away is refused" {
    local line

    ssh-keygen -q -t ed25519 -N '' -f site/key
    for line in 'hostname = "www"' 'ephemeral = true' 'vtpm = true' 'second-key = "../mallory.key.pub"'; do
        web "$line"
        refused 1 "${line%% *} differs" site/web.vm --restart
    done
    describe web
    sed -i 's,"image","../image",' site/web.vm
    refused 1 "image differs" site/web.vm --restart
    web 'disk = {"data=1M"}'
    refused 1 "cannot shrink" site/web.vm
    describe bad 'disk = {"data=2M"}'
    refused 1 "attached to another VM" site/bad.vm
    vm_has web '.generation == 2'
}

@test "size, policy, networks and name change only with --restart" {
    local id

    id=$(tccpctl vm get web -o json | jq .vm)
    describe www 'former-name = "web"' 'user-data = "user-data"' 'network = {"lan", "bakc"}' 'memory = "96M"' \
        'may-migrate = true' 'tokens = {"startup-integrity"}' 'token-issuer = "https://id.example/a"'
    refused 1 "--restart" site/www.vm
    refused 1 "may-migrate: no -> yes" site/www.vm --dry-run
    refused 1 "name: web -> www" site/www.vm --dry-run
    refused 4 "no network bakc" site/www.vm --restart
    sed -i s/bakc/back/ site/www.vm
    refused 1 "--yes" site/www.vm --restart
    vm_has web '.generation == 2'
    applies "stop set-policy resize start" site/www.vm --restart --yes
    vm_has www ".vm == $id"' and .state == "running" and .memory_size == 100663296 and .networks == ["lan", "back"]'
    tccpctl vm policy show www -o json | jq -e '.policy_number == 1 and .may_migrate'
    tccpctl token discovery www | grep -F '"https://id.example/a/tccp1-'
    applies "" site/www.vm
}

@test "a deleted VM is launched again, and gets its data disk back" {
    tccpctl vm stop www --force --wait
    tccpctl vm delete www --yes
    web 'disk = {"data=3M"}'
    run -0 tccpctl vm apply site/web.vm --dry-run
    [[ $output == *"web gets the existing disk data: "*www* ]]
    applies "launch attach-disk:data grow-disk:data" site/web.vm
}

@test "a plan that does not fit the nodes or the quota stops nothing" {
    local generation

    generation=$(tccpctl vm get web -o json | jq .generation)
    web 'memory = "128G"'
    refused 1 "can get at most 512 MiB" site/web.vm --restart --dry-run
    refused 1 "can get at most 512 MiB" site/web.vm --restart
    web 'require = {"zone=moon"}'
    refused 1 "not what its policy asks for" site/web.vm --restart
    # Each of these fits alone, since a VM that is restarted gives its memory back.
    web 'memory = "512M"'
    describe extra 'disk = {"big=1G"}'
    applies "stop resize start" site/web.vm --restart --dry-run
    refused 1 "extra: it needs 64 MiB" site/{web,extra}.vm --restart
    perimeter_ctl quota set carol --memory 128M --disk 100M
    refused 5 "web: memory" site/web.vm --restart
    refused 5 "extra: disk" site/extra.vm
    perimeter_ctl quota remove carol --yes
    run -1 tccpctl vm resize web --memory 128G
    [[ $output == *"could not start"* ]]
    run -1 tccpctl vm policy set web --require zone=moon
    [[ $output == *"could not start"* ]]
    vm_has web ".state == \"running\" and .generation == $generation"
    run -4 tccpctl vm get extra
}

@test "a change after which the VM does not start is undone" {
    local kind

    # The node still offers this network, so only a start shows that it is broken.
    ip link delete br1
    for kind in 'no-restart = true' 'ephemeral = true'; do
        describe frail 'network = {"lan"}' "$kind"
        applies launch site/frail.vm
        describe frail 'network = {"lan", "back"}' 'memory = "96M"' "$kind"
        [[ $kind == eph* ]] || echo 'disk = {"spare=1M"}' >>site/frail.vm
        run -1 tccpctl vm apply site/frail.vm --restart --grace 1s -o json
        echo "$output"
        jq -es 'length == 1 and (.[0] | .error and [.warnings[].code] == ["change-undone"])' <<<"$output"
        vm_has frail '.state == "running" and .memory_size == 67108864 and .networks == ["lan"] and
            (.second_disks | length) == 0'
        tccpctl vm stop frail --force --wait
        tccpctl vm delete frail --yes
    done
    ip link add br1 up type bridge
}

@test "a new VM has old and new data disks at its first boot, and a size without a unit is pointed out" {
    tccpctl image seal raw --out site/q35 --vcpu 1 --memory 64M --machine q35
    echo 'name = modern  image = q35  disk = {"spare=1M", "tiny=512"}  node = n1  state = stopped' >site/modern.vm
    applies "launch attach-disk:spare add-disk:tiny stop" site/modern.vm -q 2>warnings
    grep 'tiny has no unit, so it means 512 bytes' warnings
    tccpctl vm proof verify site/q35/modern.proof
    perimeter_ctl audit list -o json >entries
    jq -e '[.[].kind | select(test("^(launch-authorized|disk-added|disk-attached|grant-issued)$"))][-4:] ==
        ["launch-authorized", "disk-attached", "disk-added", "grant-issued"]' entries
    tccpctl audit verify modern
    run -0 tccpctl vm disk resize modern 1024 --disk tiny -q
    [[ $output == *"means 1024 bytes"* ]]
}

@test "the order of keys and rules is no difference, but that of networks is, and keys can change" {
    ssh-keygen -q -t ed25519 -N '' -f site/key2
    describe sets 'ssh-key = {"key.pub", "key2.pub"}' 'allow = {"icmp", "tcp/22"}' 'require = {"zone=n1,moon"}' \
        'on-unhealthy = {"startup-integrity=notify", "cpu-availability=notify"}' 'network = {"lan", "back"}'
    applies launch site/sets.vm
    sed -Ei '/^network/! s/\{(.*), (.*)\}/{\2, \1}/; s/n1,moon/moon,n1/' site/sets.vm
    applies "" site/sets.vm
    sed -i 's/"lan", "back"/"back", "lan"/' site/sets.vm
    refused 1 "change its networks" site/sets.vm
    sed -i 's/"key2.pub", //' site/sets.vm
    sed -i 's/"back", "lan"/"lan", "back"/' site/sets.vm
    refused 1 "change its SSH keys" site/sets.vm
    applies "stop set-policy start" site/sets.vm --restart
    [ "$(tccpctl vm policy show sets -o json | jq -r '.ssh_keys[]')" = "$(cat site/key.pub)" ]
    echo 'user-data = "user-data"' >>site/sets.vm
    refused 1 "--yes" site/sets.vm --restart
    applies "stop set-policy start" site/sets.vm --restart --yes
    applies "" site/sets.vm
    tccpctl vm stop sets --force --wait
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
            grep -vxE 'network|restart|color|share|vtpm|wait')
    done
    run -1 tccpctl vm launch site/image --name fuller --again "${options[@]:0:9}" --vcpu 1 --hostname else --no-restart -o json
    jq -e '.error.code == "already-exists" and all(.warnings[]; .code == "setting-ignored") and
        [.warnings[].message | capture("so (?<it>[a-z-]+)").it] == ["--hostname", "--vcpu", "policy"]' <<<"$output"
}

@test "an option of --again replaces an unsigned setting, and the record supplies the others" {
    records launch site/image mixed --memory 80M --vcpu 2 --label env=prod
    run -0 tccpctl vm launch site/image --name mixed --again --memory 72M --wait -q
    [[ $output != *ignored* ]]
    vm_has mixed '.memory_size == 75497472 and .vcpu_count == 2 and .labels.env == "prod"'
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
