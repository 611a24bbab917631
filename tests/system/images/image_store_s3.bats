#!/usr/bin/env bats
# An image store that speaks S3: SeaweedFS, which verifies each signature. Its program is $TCCP_WEED, or `weed` on PATH.
# The tests of this file build on each other: they follow one image from sealing to removal.
# network: its own

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/images/image_store.bash
    . "$TOP_SRCDIR/tests/system/images/image_store.bash"
}

can_run() {
    [ "$(id -u)" = 0 ] && command -v "${TCCP_WEED:-weed}" >/dev/null
}

# s3 METHOD PATH [OPTION...]: as the store's administrator.
s3() {
    curl -s --fail-with-body --aws-sigv4 aws:amz:us-east-1:s3 -u admin:admin-secret \
        -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' -X "$1" "${@:3}" "http://127.0.0.1:$(cat store-port)/images$2"
}

# identity NAME PREFIX
identity() {
    jq -n --arg name "$1" --arg prefix "images/$2/*" '{name: $name,
        credentials: [{accessKey: $name, secretKey: "\($name)-secret"}],
        actions: ["Read:images", "List:images", "Write:\($prefix)"]}'
}

setup_file() {
    load_support
    can_run || return 0
    store_perimeter_make 765000
    free_ports 1 >store-port
    printf 'image-store-logins = "%s/logins"\n' "$perimeter" >>tc1/tcd.conf
    printf 'image-store = "http://127.0.0.1:%s/images"\nimage-store-region = "us-east-1"\n' "$(cat store-port)" \
        >>tc1/tcd.conf
    store_perimeter_start
    echo carol:carol-secret >"logins/$(cat key-id)"
    echo nodes:nodes-secret >logins/nodes
    {
        identity carol "$(cat key-id)"
        identity nodes exports
        identity owner own
        identity admin none | jq '.actions = ["Admin", "Read", "List", "Write"]'
        echo '{"name": "anonymous", "actions": ["Read:images"]}'
    } | jq -s '{identities: .}' >s3.json
    mkdir weed
    process_start weed "${TCCP_WEED:-weed}" server -ip=127.0.0.1 -ip.bind=127.0.0.1 -dir="$perimeter/weed" \
        -master.telemetry=false -master.volumeSizeLimitMB=256 -volume.max=40 -s3 -s3.port="$(cat store-port)" \
        -s3.port.grpc=18333 -s3.config="$perimeter/s3.json"
    eventually 60 weed -- s3 PUT ''
    # For its first 15 seconds the server accepts small objects, but it holds up large ones and may then refuse them.
    truncate -s 32M ready
    eventually 120 weed -- s3 PUT /ready -T ready
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    can_run || skip "needs root, and SeaweedFS"
    cd "$perimeter" || return
}

# Bytes that have passed the loopback of this test's network.
traffic() {
    ip -j -s link show lo | jq '.[0].stats64.tx.bytes'
}

# upload_leave IMAGE: what a client leaves that is interrupted after two parts.
upload_leave() {
    local disk path id part

    disk=$(jq -r .disk "$1.json")
    path=/$(cat key-id)/$(jq -r .image "$1.json")/$disk
    id=$(s3 POST "$path?uploads=" | sed -n 's|.*<UploadId>\(.*\)</UploadId>.*|\1|p')
    for part in 1 2; do
        dd if="home/$1/$disk" of=part bs=32M skip=$((part - 1)) count=1 status=none
        s3 PUT "$path?partNumber=$part&uploadId=$id" -T part
    done
}

has_uploads() {
    s3 GET '?uploads=' | grep -q '<Upload>'
}

has_no_exports() {
    s3 GET '?list-type=2&prefix=exports%2F' >exports.xml || return
    ! grep -q '<Key>exports/.' exports.xml
}

has_one_backup() {
    [ "$(s3 GET '?list-type=2&prefix=own%2F' | grep -oE '/2[0-9]{7}T[0-9]{6}Z/' | sort -u | wc -l)" = 1 ]
}

@test "a wrong secret is refused by the signature" {
    seal big 70M
    echo carol:wrong >"logins/$(cat key-id)"
    run -1 laptop home image push big
    echo carol:carol-secret >"logins/$(cat key-id)"
    [[ $output == *SignatureDoesNotMatch* ]]
}

@test "an interrupted upload resumes after its last part" {
    local before

    upload_leave big
    has_uploads
    before=$(traffic)
    laptop home image push big
    [ $(($(traffic) - before)) -lt $((32 << 20)) ]
    refute has_uploads
    s3 GET "/$(cat key-id)/$(jq -r '"\(.image)/\(.disk)"' big.json)" | cmp - "home/big/$(jq -r .disk big.json)"
    [ "$(uploaded big)" = 0 ]
}

@test "a VM is launched, exported and imported through the bucket" {
    laptop home vm launch big --name big --wait
    laptop office vm export big backup -o json >backup.json
    eventually 20 n1 -- has_no_exports
    laptop office vm import backup --name big2 --wait
    [ "$(listed backup '[.complete, .used_by]')" = '[true,["VM big2"]]' ]
}

@test "a VM is backed up to its owner's own prefix, and old chains are removed there" {
    local bucket=("http://127.0.0.1:$(<store-port)/images/own/vms" --region us-east-1 --login-file own.login)

    echo owner:owner-secret | tee home/own.login >office/own.login
    laptop home vm backup schedule big --keep 1 --full-every 2 --to "${bucket[@]}"
    for kind in full increment full; do
        [ "$(laptop home vm backup create big --wait -o json | jq -r .kind)" = $kind ]
        laptop office vm backup verify big --from "${bucket[@]}"
    done
    eventually 20 n1 -- has_one_backup
    laptop home vm backup delete big --yes
    [ "$(laptop office vm backup list --from "${bucket[@]}" -o json)" = '[]' ]
}

@test "removing an image discards its unfinished uploads too" {
    run -1 laptop home image remove big
    laptop home vm stop big --force --yes --wait
    laptop home vm delete big --yes
    upload_leave big
    laptop home image remove big
    refute has_uploads
    [ -z "$(listed big .image)" ]
}
