#!/usr/bin/env bats
# A customer whose laptops share no directory with the node, and nginx with the configuration that docs/operate/image-store.md
# prints. The tests of this file build on each other.
# network: its own

MARK=written-before-the-export

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/images/image_store.bash
    . "$TOP_SRCDIR/tests/system/images/image_store.bash"
    # shellcheck source=demo/store_server.sh
    . "$TOP_SRCDIR/demo/store_server.sh"
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    # A node that is silent for two seconds is not taken to lack an image, and a sync behind another test's writes can
    # take that long. So this perimeter lies in memory, like one with a short lease.
    TCCP_TEST_TMP=${TCCP_TEST_TMP:-$(perimeter_lease=2s perimeter_parent)} store_perimeter_make 764000
    store_server_start
    store_server_config >>tc1/tcd.conf
    printf 'image-ca = "%s/store/certificate.pem"\n' "$perimeter" >>n1/nodeagent.conf
    store_perimeter_start
    seal small 1M
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
    key_id=$(cat key-id)
}

# status_of LOGIN METHOD PATH: LOGIN is a file for curl's --user.
status_of() {
    store_server_curl -o /dev/null -w '%{http_code}' --path-as-is -u "$(cat "$1")" -X "$2" "$(cat store/url)/$3"
}

has_deleted_copies() {
    [ "$(laptop office vm disk copies web2 -o json | jq 'map(select(.status == "deleted")) | length')" = "$1" ]
}

log_has() {
    customer vm log "$1" 2>/dev/null | grep -aq -- "$2"
}

@test "without a login, a launch from a directory that no node has is refused at once, with the remedy" {
    run -1 laptop home vm launch small --name small --dry-run
    [[ $output == *"no node can read /mnt/small"*"login to the image store for the key $key_id"*--location* ]]
    run -1 laptop home vm launch small --name small -o json
    [ "$(jq -r .error.code <<<"$output")" = image-source ]
    [ ! -e home/small/small.launch ]
    [ "$(laptop home vm list -o json)" = "[]" ]
    run -5 laptop home image push small
    # The same directory, under the path that the node has too.
    customer vm launch home/small --name small --dry-run
}

@test "a node that does not answer is not taken to lack the image" {
    local agent

    agent=$(pgrep -P "$(process_pid n1)" -x nodeagent)
    kill -STOP "$agent"
    run laptop home vm launch small --name small --dry-run
    kill -CONT "$agent"
    [ "$status" = 0 ]
}

@test "a login that is malformed or wrong is reported without its secret" {
    echo no-colon >"logins/$key_id"
    run -1 laptop home image push small
    [[ $output == *"cannot read USER:SECRET"* ]]
    [[ $output != *no-colon* ]]
    grep -q "store-login-unusable file=.*logins/$key_id" "$run/tc1.log"
    refute grep -q no-colon "$run/tc1.log"
    : >"logins/$key_id"
    run -1 laptop home image push small
    [[ $output == *"cannot read USER:SECRET"* ]]
    printf '%s:wrong\r\n' "$key_id" | iconv -t UTF-16 >"logins/$key_id"
    run -1 laptop home vm launch small --name small
    [[ $output == *"does not accept the login"* ]]
    [ ! -e home/small/small.launch ]
}

@test "a push uploads what is missing and nothing else, and a dry run nothing" {
    local directory disk

    store_server_logins "$key_id"
    directory=store/objects/$key_id/$(jq -r .image small.json) disk=$(jq -r .disk small.json)
    laptop home vm launch small --name small --dry-run
    [ ! -e "$directory" ]
    [ "$(uploaded small)" = "$(jq .disk_size small.json)" ]
    [ "$(uploaded small)" = 0 ]
    [ "$(ls "$directory")" = "$disk"$'\n'manifest ]
    [ "$(listed small '[.complete, .used_by]')" = '[true,[]]' ]

    truncate -s -1 "$directory/$disk"
    [ "$(listed small .complete)" = false ]
    [ "$(uploaded small)" != 0 ]
    dd if=/dev/zero of="$directory/$disk" count=1 conv=notrunc status=none
    [ "$(uploaded small --replace)" != 0 ]
    cmp "$directory/$disk" "home/small/$disk"
}

@test "the manual's configuration lets nobody change or list another's directory" {
    local manifest

    manifest=$key_id/$(jq -r .image small.json)/manifest
    echo "$key_id:wrong" >wrong
    [ "$(status_of wrong DELETE "$manifest")" = 401 ]
    for method in PUT DELETE MOVE; do
        [ "$(status_of logins/nodes $method "$manifest")" = 403 ]
        [ "$(status_of logins/nodes $method "exports/../$manifest")" = 403 ]
        [ "$(status_of "logins/$key_id" $method exports/x)" = 403 ]
    done
    [ "$(status_of logins/nodes PROPFIND "$key_id/")" = 403 ]
    [ "$(status_of logins/nodes GET "$key_id/")" = 403 ]
    cmp "store/objects/$manifest" home/small/manifest
}

@test "a VM is launched from one laptop, and exported and imported on another that has only the key" {
    local demo=$TOP_BUILDDIR/guest/demo

    outside "$TOP_SRCDIR/guest/build-guest" "$demo"
    customer image seal "$demo/disk.raw" --out home/web --kernel "$demo/kernel" --initrd "$demo/initrd" \
        --append "$(cat "$demo/cmdline")" --memory 96M --vcpu 1 -q -o json >web.json
    printf '#!/bin/sh\n# tccp.quiet\necho %s >/data/greeting && sync && echo it is written\n' $MARK >home/user-data
    laptop home vm launch web --name web --user-data user-data --wait
    laptop home vm disk add web data 16M --wait
    eventually 120 n1 -- log_has web "it is written"

    laptop office vm export web backup -o json >backup.json
    eventually 10 -- grep -q 'GET /exports/' store/requests
    eventually 20 n1 -- is_empty store/objects/exports
    laptop home vm stop web --force --yes --wait
    laptop office vm import backup --name web2 --dry-run
    [ -z "$(listed backup .image)" ]
    laptop office vm import backup --name web2 --wait
    eventually 120 n1 -- log_has web2 "disk mounted: $MARK"
    [ "$(laptop office image inspect backup -q -o json | jq .kernel_profile)" = "$(jq .kernel_profile web.json)" ]
}

@test "the store has no key and no launch record, and no login has gone anywhere else" {
    local login

    refute grep -rqaF $MARK store/objects
    [ -z "$(find store/objects -type f ! -name manifest -regextype egrep ! -regex '.*/[0-9a-f]{64}')" ]
    for login in logins/*; do
        refute grep -rqaF -D skip "$(cut -d: -f2 "$login")" home office "$run" tc1/state n1/state store/requests
    done
}

@test "a store that fails is not taken to lack a file, and a missing profile is reported even with -q" {
    local profile file

    profile=$(jq -r .kernel_profile web.json)
    file=store/objects/$key_id/$(jq -r .image web.json)/$profile
    store_server_restart "location ~ /($profile|manifest) { add_header Retry-After 600 always; return 503; }"
    run -1 laptop office vm export web none
    [[ $output == *"kernel profile"*503* ]]
    run -1 customer vm profile add web "$TOP_BUILDDIR/guest/demo/kernel"
    [[ $output == *"kernel profile"*503* ]]
    run -1 laptop office image list

    store_server_restart "location ~ /($profile)?\$ { return 200 maintenance; }"
    run -3 laptop office vm export web none
    run -1 laptop office image list

    # S3 gives this answer for a missing file too.
    store_server_restart "location ~ /$profile { return 403; }"
    run -1 laptop office vm export web none
    rm "$file"
    run -0 laptop office vm export web without-profile --leave-out data -q
    [[ $output == *"kernel profile is missing"* ]]
    store_server_restart

    echo damage >>"home/web/$profile"
    run -0 laptop home image push web
    [[ $output == *"is not uploaded"* ]]
}

@test "an export fails with the node's reason if its login is wrong, and with status 3 if the image was changed" {
    local disk

    cp logins/nodes nodes.good
    echo exports:wrong >logins/nodes
    run -1 laptop office vm export web none
    cp nodes.good logins/nodes
    [[ $output == *"does not accept the login"* ]]

    disk=store/objects/$key_id/$(jq -r '"\(.image)/\(.disk)"' web.json)
    dd if=/dev/zero of="$disk" count=1 conv=notrunc status=none
    run -3 laptop office vm export web none
    refute compgen -G 'office/none*'
}

@test "an image is not removed while a VM or a data disk needs it" {
    local data deleted copy

    run -1 laptop home image remove web
    [[ $output == *"needed by VM web"* ]]
    [ "$(listed backup .used_by)" = '["VM web2","disk data"]' ]

    laptop office vm stop web2 --force --yes --wait
    laptop office vm disk detach web2 data --wait
    laptop office vm delete web2 --yes
    run -1 laptop office image remove backup
    [[ $output == *"needed by disk data"* ]]

    data=$(laptop office vm disk copies web2 -o json | jq -r '.[] | select(.disk == "data") | .disk_id')
    laptop office vm disk remove "$data" --yes
    eventually 30 n1 -- has_deleted_copies 2
    [ "$(listed backup '.used_by + (.needed_to_rescue | sort)')" = '["data","web2"]' ]
    # The node would set these files aside if a recovery had forgotten them.
    deleted=$(find . -type d -name deleted -print -quit)
    mv "$deleted" "${deleted%/*}/set-aside"
    run -1 laptop office image remove backup
    [[ $output == *"needed by the set-aside copy"*"vm disk discard"* ]]
    for copy in $(laptop office vm disk copies -o json | jq -r '.[] | select(.status == "set-aside") | .copy'); do
        laptop office vm disk discard "$copy" --yes
    done
    run -0 laptop office image remove backup
    [[ $output == *"deleted disks ("*web2*") can now be rescued only with a local copy"* ]]

    laptop office image remove "$(jq -r '.image[:12]' small.json)"
    [ -z "$(listed small .image)" ]
    run -4 laptop home image remove small
}

@test "nor is it removed while a VM needs it that its first owner has left to another" {
    seal ceded 1M
    laptop home vm launch ceded --name ceded --wait
    laptop home vm stop ceded --force --yes --wait
    perimeter_tool user new dave --no-passphrase --out home/dave.key
    laptop home vm owner add ceded dave.key.pub --role admin --yes
    laptop home vm owner remove ceded "$key_id" --yes
    run -1 laptop home image remove ceded
    [[ $output == *"no longer administer (1)"* ]]
    [ -n "$(listed ceded .image)" ]
}

dave() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool "$@" "${addresses[@]}" --perimeter "$(<id)" --identity home/dave.key
}

@test "only force removes an image that another customer's VM reads" {
    seal lent 1M
    laptop home image push lent -q -o json >pushed.json
    perimeter_ctl user add dave --role customer --public-key home/dave.key.pub
    dave user enroll --wait
    dave vm launch home/lent --name lent --signed-by carol.key.pub --location "$(jq -r .location pushed.json)" --no-wait
    run -1 laptop home image remove lent
    [[ $output == *"other customers' VMs (1)"*--force* ]]
    laptop home image remove lent --force
}

@test "only force removes a backup from which a data disk that was left to another may come" {
    seal origin 1M
    laptop home vm launch origin --name origin --wait
    laptop home vm stop origin --force --yes --wait
    laptop home vm disk add origin left 16M --wait
    laptop home vm export origin parts
    laptop home vm delete origin --yes
    laptop home vm disk remove left --yes
    laptop home vm import parts --name parts --wait
    laptop home vm stop parts --force --yes --wait
    laptop home vm owner add parts dave.key.pub --role admin --yes
    laptop home vm owner remove parts "$key_id" --yes
    dave vm disk detach parts left --owner "$key_id" --wait
    dave vm delete parts --owner "$key_id" --yes
    run -1 laptop home image remove parts
    [[ $output == *"data disks that you no longer administer (1)"*--force* ]]
    laptop home image remove origin
    laptop home image remove parts --force
}

@test "a launch puts back what was removed during its upload" {
    seal raced 1M
    store_server_restart "if (\$request ~ \"^PUT .*$(jq -r .disk raced.json)\") { return 503; }"
    client_start vm launch raced --name raced --no-wait
    client_says 'HTTP status 503.*trying again'
    laptop home image remove raced
    # As in a bucket, which has no directories. Without one, WebDAV fails the upload and so the launch.
    mkdir "store/objects/$(<key-id)/$(jq -r .image raced.json)"
    store_server_restart
    client_finish
    [ "$(listed raced .complete)" = true ]
}

@test "a launch and an export wait out an outage and name it, in a store that serves nobody without a login" {
    local private='auth_basic private;'

    seal late 1M
    laptop home image push late -q -o json >pushed.json
    # The node is asked to wait for longer than its image-patience-s.
    store_server_restart 'add_header Retry-After 600 always; return 503;'
    client_start vm launch late --name late --location "$(jq -r .location pushed.json)" --wait
    client_says 'late is launching: its image cannot be downloaded.*503'
    store_server_restart "location / { $private } location /exports/ { return 503; }"
    client_finish
    refute vm_says late downloaded
    eventually 10 -- grep -q "exports .*GET .*$(jq -r .disk late.json) .* 200 " store/requests

    client_start vm export late late-backup
    client_says 'waiting for the image store.*503'
    store_server_restart "location / { $private }"
    client_finish
}
