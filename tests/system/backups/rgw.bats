#!/usr/bin/env bats
# Backups in the buckets of Ceph's RGW. The image store is a tenant's bucket there too. Each test can run alone.
# network: its own

# shellcheck source=tests/system/backups/scheduled.bash
. "$TOP_SRCDIR/tests/system/backups/scheduled.bash"
# shellcheck source=demo/ceph.sh
. "$TOP_SRCDIR/demo/ceph.sh"
# shellcheck source=tests/system/vms/small_guest.bash
. "$TOP_SRCDIR/tests/system/vms/small_guest.bash"
perimeter_lease=60s

RGW=http://127.0.0.1:7480
STRICT=http://127.0.0.1:7481

# A day of a lifecycle rule takes a second, and a page of a listing has two entries.
rgw_start() {
    local pool

    ceph_start || return
    printf '%s\n' '[client]' "rgw_frontends = beast endpoint=${RGW#*//}" 'rgw_dns_name = s3.test' \
        'rgw_thread_pool_size = 8' 'rgw_lc_debug_interval = 1' 'rgw_lc_max_objs = 1' 'rgw_max_listing_results = 2' \
        "rgw_data = $perimeter/ceph" >>ceph/ceph.conf
    for pool in .rgw.root default.rgw.{log,control,meta,buckets.index,buckets.data,buckets.non-ec}; do
        ceph_tool ceph osd pool create "$pool" 1 2>/dev/null || return
    done
    process_start rgw radosgw --conf ceph/ceph.conf --name client.admin --foreground
    eventually 120 rgw -- curl -s -o /dev/null $RGW
}

# Unlike RGW, Amazon refuses an upload without a checksum under Object Lock. This proxy adds that rule.
strict_proxy_start() {
    cat >nginx.conf <<END
daemon off;
user root;
pid $perimeter/nginx.pid;
events {}
http {
    access_log $perimeter/strict.log;
    client_max_body_size 0;
    client_body_temp_path $perimeter/incoming;
    map \$request_method:\$http_content_md5 \$lacks_md5 { PUT: 1; }
    server {
        listen ${STRICT#*//};
        if (\$lacks_md5) { return 400 "<Error><Code>InvalidRequest</Code></Error>"; }
        location / { proxy_pass $RGW; proxy_set_header Host \$http_host; }
    }
}
END
    process_start nginx /usr/sbin/nginx -e stderr -c "$perimeter/nginx.conf"
    eventually 60 nginx -- curl -s -o /dev/null $STRICT
}

# user_make NAME [OPTION...]: its login is in the file NAME.env.
user_make() {
    ceph_tool radosgw-admin user create --uid "$1" --display-name "$1" --access-key "$1" --secret "$1-secret" \
        "${@:2}" >/dev/null &&
        printf 'export AWS_ACCESS_KEY_ID=%s\nexport AWS_SECRET_ACCESS_KEY="%s"\nAWS_REGION=default\n' "$1" "$1-secret" \
            >"$1.env"
}

# s3 USER OPERATION BUCKET [JSON]: calls boto3 with these further arguments, and prints the answer as JSON.
s3() {
    /usr/bin/python3 - $RGW "$@" <<'END'
import boto3, json, sys
url, user, operation, bucket, *more = sys.argv[1:]
client = boto3.client("s3", "us-east-1", endpoint_url=url, aws_access_key_id=user, aws_secret_access_key=user + "-secret")
print(json.dumps(getattr(client, operation)(Bucket=bucket, **json.loads(more[0] if more else "{}")), default=str))
END
}

setup_file() {
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin && perimeter_make 1 1 && cd "$perimeter" || return
    rgw_start && user_make plain && user_make member --tenant project || return
    s3 member create_bucket images >/dev/null || return
    mkdir logins
    printf 'image-store = "%s/images"\nimage-store-region = "default"\nimage-store-logins = "%s/logins"\n' $RGW \
        "$perimeter" >>tc1/tcd.conf
    perimeter_start tc1
    perimeter_bootstrap && perimeter_enroll || return
    perimeter_vm_uid=779000 perimeter_launcher n1
    perimeter_start n1
    customer_user_make || return
    echo member:member-secret |
        tee logins/nodes >"logins/$(perimeter_json '.[] | select(.name == "carol") | .key_id' user list)"
    small_guest_seal idle small && eventually 60 n1 tc1 -- perimeter_node_serves n1
}

setup() {
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
    cd "$perimeter" || return
}

# schedule_to VM URL USER: leaves the messages in $output, and the options for the bucket in $bucket.
schedule_to() {
    bucket=("$2" --login-file "$3.env")
    run -0 customer vm backup schedule "$1" --keep 1 --full-every 2 --to "${bucket[@]}"
}

# restores VM IMAGE [OPTION...]
restores() {
    rm -rf restored plain
    customer vm backup verify "$1" "${@:3}"
    customer vm backup restore "$1" "${@:3}" --out restored
    customer image unseal restored --out plain --format raw
    cmp plain/boot.raw "$2.raw"
}

lists_one_backup() {
    [ "$(customer vm backup list "$1" --from "${bucket[@]}" -o json | jq length)" = 1 ]
}

# chain_expires VM IMAGE: the VM has a full backup and an increment.
chain_expires() {
    restores "$1" "$2"
    [ "$(back_up "$1")" = full ]
    eventually 60 n1 tc1 -- lists_one_backup "$1"
    schedule_has "$1" '.not_removed == 0'
    restores "$1" "$2" --from "${bucket[@]}"
}

@test "a tenant's bucket serves for images and backups, also as TENANT:BUCKET" {
    s3 member create_bucket own
    customer vm launch small --name tenant --wait
    [ "$(customer image list -o json | jq -c 'map(.used_by)')" = '[["VM tenant"]]' ]
    customer vm backup create tenant --wait
    restores tenant small
    customer vm backup delete tenant --yes

    schedule_to tenant $RGW/own/vms member
    [[ $output != *lifecycle* ]]
    [ "$(back_up tenant)" = full ]
    [ "$(back_up tenant)" = increment ]
    chain_expires tenant small
    restores tenant small --from $RGW/project:own/vms --login-file member.env
    customer vm backup delete tenant --yes
    s3 member list_objects_v2 own | jq -e '.KeyCount == 0'
    schedule_to tenant $RGW/project:own member
    [ "$(back_up tenant)" = full ]
}

@test "a login that is refused for a while does not end the chain" {
    user_make late
    s3 late create_bucket late
    customer vm launch small --name late --wait
    schedule_to late $RGW/late late
    [ "$(back_up late)" = full ]
    ceph_tool radosgw-admin user suspend --uid late
    run -1 customer vm backup create late --wait
    [[ $output == *UserSuspended* ]]
    run -1 customer vm backup verify late
    [[ $output == *UserSuspended* && $output != *missing* ]]
    ceph_tool radosgw-admin user enable --uid late
    [ "$(back_up late)" = increment ]
    chain_expires late small
}

@test "a bucket with Object Lock gets checksums, and its backups expire" {
    strict_proxy_start
    s3 plain create_bucket locked '{"ObjectLockEnabledForBucket": true}'
    s3 plain put_object_lock_configuration locked '{"ObjectLockConfiguration": {"ObjectLockEnabled": "Enabled",
        "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}}'
    # An image of this size is uploaded in parts.
    head -c 33M /dev/urandom | cat small.raw - >large.raw
    customer image seal large.raw --format raw --out large --memory 32M --vcpu 1 --no-kernel-profile
    customer vm launch large --name locked --wait
    schedule_to locked $STRICT/locked plain
    schedule_to locked $STRICT/locked plain
    [[ $output != *'cannot delete'* ]]
    [ "$(back_up locked)" = full ]
    grep -q 'PUT .*partNumber=1.*" 400 ' strict.log
    refute grep -q 'PUT .*partNumber=2.*" 400 ' strict.log
    [ "$(back_up locked)" = increment ]
    chain_expires locked large
    [ "$(customer vm backup list --from "${bucket[@]}" -o name)" = locked ]
    customer vm backup delete locked --yes
}

has_no_versions() {
    ceph_tool radosgw-admin lc process &&
        s3 plain list_object_versions versions | jq -e '(.Versions // []) + (.DeleteMarkers // []) == []'
}

@test "a versioned bucket gives deleted backups back, until the rule that is printed frees their space" {
    local rule before

    s3 plain create_bucket versions
    s3 plain put_bucket_versioning versions '{"VersioningConfiguration": {"Status": "Enabled"}}'
    customer vm launch small --name versions --wait
    schedule_to versions $RGW/versions/vms plain
    rule=$(grep -o '{"Status".*}' <<<"$output")
    [ "$(back_up versions)" = full ]
    [ "$(back_up versions)" = increment ]
    chain_expires versions small

    # The time has whole seconds, and must lie between the last upload and the deletion.
    sleep 1
    before=$(date -u +%FT%TZ)
    sleep 1
    run -0 customer vm backup delete versions --yes
    [[ $output == *"$rule"* ]]
    [ "$(customer vm backup list --from "${bucket[@]}" -o json)" = '[]' ]
    env -u AWS_CA_BUNDLE rclone --config /dev/null --s3-provider Ceph --s3-endpoint $RGW --s3-access-key-id plain \
        --s3-secret-access-key plain-secret copy --s3-version-at "$before" :s3:versions/vms copy
    restores versions small --from copy

    s3 plain put_bucket_lifecycle_configuration versions "{\"LifecycleConfiguration\": {\"Rules\": [$rule]}}"
    schedule_to versions $RGW/versions/vms plain
    [[ $output != *lifecycle* ]]
    eventually 180 rgw -- has_no_versions
}
