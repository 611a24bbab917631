#!/usr/bin/env bats
# A directory of a private MinIO bucket, with the manual's policy and temporary logins, behind a relay that adds faults.
# The programs `minio` and `mc` are beside $TCCP_WEED, or on PATH.
# The tests of this file build on each other: the later ones use the VM of an earlier one.
# network: its own

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/images/image_store.bash
    . "$TOP_SRCDIR/tests/system/images/image_store.bash"
    # shellcheck source=demo/store_server.sh
    . "$TOP_SRCDIR/demo/store_server.sh"
    PATH=${TCCP_WEED:+${TCCP_WEED%/*}:}$PATH
}

can_run() {
    [ "$(id -u)" = 0 ] && command -v minio >/dev/null && command -v mc >/dev/null
}

admin() {
    MC_HOST_s3=http://admin:admin-secret@127.0.0.1:$(cat minio-port) mc --config-dir "$perimeter/mc" --quiet "$@"
}

# login_make USER DIRECTORY FILE: a temporary login of a new user. It ends when that user is removed.
login_make() {
    store_manual_block json | sed "s,BUCKET,images,; s,DIRECTORY,a/b/$2," >policy.json
    admin admin policy create s3 "$1" policy.json
    admin admin user add s3 "$1" "$1-secret"
    admin admin policy attach s3 "$1" --user "$1"
    curl -s --fail-with-body --aws-sigv4 aws:amz:eu-west-1:sts -u "$1:$1-secret" \
        -d 'Action=AssumeRole&Version=2011-06-15&DurationSeconds=7200' "http://127.0.0.1:$(cat minio-port)/" |
        sed -nE 's,.*<AccessKeyId>([^<]*).*<SecretAccessKey>([^<]*).*<SessionToken>([^<]*).*,\1:\2\r\n\3,p' >login
    [ -s login ]
    mv login "logins/$3"
}

relay_start() {
    process_start relay env -C "$perimeter" "$TOP_SRCDIR/tests/system/images/store_relay" \
        "$(cat store-port)" "$(cat minio-port)"
}

setup_file() {
    load_support
    can_run || return 0
    store_perimeter_make 766000 2
    perimeter_vm_uid=767000 perimeter_launcher n2
    free_ports 1 >store-port
    free_ports 1 >minio-port
    printf 'image-store = "http://127.0.0.1:%s/images/a/b"\n' "$(cat store-port)" >>tc1/tcd.conf
    printf 'image-store-region = "eu-west-1"\nimage-store-logins = "%s/logins"\n' "$perimeter" >>tc1/tcd.conf
    process_start minio env MINIO_ROOT_USER=admin MINIO_ROOT_PASSWORD=admin-secret MINIO_SITE_REGION=eu-west-1 \
        MINIO_UPDATE=off MINIO_BROWSER=off HOME="$perimeter" "$(command -v minio)" server \
        --address "127.0.0.1:$(cat minio-port)" "$perimeter/minio"
    relay_start
    store_perimeter_start
    eventually 60 minio -- admin mb --region eu-west-1 s3/images
    login_make carol "$(cat key-id)" "$(cat key-id)"
    seal small 1M
    seal big 33M
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    can_run || skip "needs root, and MinIO"
    cd "$perimeter" || return
    truncate -s 0 once always requests
}

count() {
    grep -c -- "$1" requests
}

has_parts() {
    [ -n "$(find minio/.minio.sys/multipart -name 'part.*')" ]
}

big_is_whole() {
    admin cat "s3/images/a/b/$(cat key-id)/$(jq -r '"\(.image)/\(.disk)"' big.json)" |
        cmp - "home/big/$(jq -r .disk big.json)"
    [ "$(listed big .complete)" = true ]
    laptop home image remove big
    [ -z "$(listed big .image)" ]
}

@test "a private bucket is refused until the nodes have a login" {
    run -1 laptop home image push big
    [[ $output == *"is private"*"nodes need logins"* ]]
    login_make nodes exports nodes
}

@test "an interrupted upload is discarded or resumed without the right to list uploads" {
    echo 'partNumber=2 answer 403 RequestTimeTooSkewed' >always
    run -1 laptop home image push big
    [[ $output == *clock* ]]
    has_parts
    laptop home image remove big
    refute has_parts
    run -1 laptop home image push big
    truncate -s 0 always requests
    laptop home image push big
    refute count partNumber=1
    big_is_whole
}

@test "errors are retried by their code, and nothing is sent again because its answer was lost" {
    printf '%s\n' 'PUT.*manifest lose' 'partNumber=2 answer 400 RequestTimeout' 'partNumber=2 reset' \
        'POST.*uploadId answer 200 InternalError' 'POST.*uploadId lose' >once
    laptop home image push big
    [ ! -s once ]
    [ "$(count 'PUT.*manifest')" = 1 ]
    echo 'POST.*uploadId lose' >once
    laptop home image push big --replace
    big_is_whole
}

@test "an upload outlasts its temporary login, and a slow completion" {
    printf '%s\n' 'partNumber=2 hold renewed' 'POST.*uploadId delay 40' >once
    client_start image push big
    eventually 60 relay -- count partNumber=2
    login_make carol2 "$(cat key-id)" "$(cat key-id)"
    admin admin user remove s3 carol
    touch renewed
    client_finish
    [ "$(count partNumber=2)" -gt 1 ]
    [ "$(count "HEAD.*$(jq -r .disk big.json)")" = 1 ]
    big_is_whole
}

@test "a launch waits for the renewal of the nodes' temporary login" {
    admin admin user remove s3 nodes
    client_start vm launch small --name small --may-migrate --wait
    client_says 'small is launching.*login'
    login_make nodes2 exports nodes
    client_finish
}

@test "a migration waits for a store that resets connections" {
    perimeter_start n2
    eventually 60 tc1 n2 -- perimeter_node_serves n2
    echo 'GET reset' >always
    client_start vm migrate small --wait
    client_says 'small is migrating.*cannot be downloaded'
    : >always
    client_finish
}

@test "a start waits for a store that refuses connections, also under a new leader, and can be stopped" {
    laptop home vm stop small --force --wait
    rm -f n?/state/images/*
    process_end relay
    laptop home vm start small
    eventually 60 tc1 n2 -- vm_says small 'cannot be downloaded.*connect'
    laptop home vm stop small --force --wait
    client_start vm start small --wait
    client_says 'cannot be downloaded.*connect'
    process_signal tc1 -KILL
    process_end tc1
    perimeter_start tc1
    eventually 60 tc1 n2 -- vm_says small 'cannot be downloaded'
    relay_start
    client_finish
}

@test "an export names the outage, outlasts the nodes' login, and can be imported" {
    echo 'PUT.*exports answer 503 SlowDown' >always
    client_start vm export small backup
    client_says 'waiting for the image store.*SlowDown'
    login_make nodes3 exports nodes
    eventually 60 n1 n2 -- grep -q export-restarts "$run"/n?.log
    admin admin user remove s3 nodes2
    : >always
    client_finish
    laptop home vm import backup --name small2 --wait
    refute grep -rqaF -D skip "$(tail -n 1 logins/nodes)" home "$run" tc1/state n?/state
}

@test "a wrong region is named" {
    process_end tc1
    sed -i s/eu-west-1/eu-north-1/ tc1/tcd.conf
    perimeter_start tc1
    eventually 60 tc1 n1 -- perimeter_node_serves n1
    run -1 laptop home image list
    [[ $output == *image-store-region* ]]
}
