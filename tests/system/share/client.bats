#!/usr/bin/env bats
# How tccpctl and tccp-ec2 answer for a key share without the service, and how the requirement follows a VM (SHARE-7).

# shellcheck source=tests/system/share/share.bash
. "$TOP_SRCDIR/tests/system/share/share.bash"

claim='the coordinator alone cannot open this VM'

setup_file() {
    # shellcheck disable=SC2034  # for demo/perimeter.sh
    perimeter_vm_memory_mib=1024
    share_found 980000
}

teardown_file() {
    share_finish
}

setup() {
    share_enter
}

has_share() {
    [ "$(customer_json .key_share vm get "$1")" = true ]
}

lacks_share() {
    [ "$(customer_json .key_share vm get "$1")" = false ]
}

service_of() {
    customer_json .share_service vm get "$1"
}

waits_for_share() {
    [ "$(customer_json .share_waits_since vm get "$1")" != null ]
}

is_denied() {
    [[ $(customer vm get "$1") == *"tccp-share approve"* ]]
}

remove() {
    customer vm stop "$@" --force --yes && customer vm delete "$@" --yes
}

is_long() {
    [ "${TCCP_CHECK_LEVEL:-}" = all ] || skip "only with TCCP_CHECK_LEVEL=all"
}

@test "a launch answers for its own VM, and only its owner is shown the claim" {
    run -0 customer vm launch image --name vault --share --node n1
    [[ $output == *"stays down until"* && $output == *"service is not connected"* && $output == *"$claim"* ]]
    guest_runs vault n1
    customer vm get vault | grep -F "$claim"
    customer vm list | grep -F 'closed, share'
    customer vm proof verify image/vault.proof | grep -F "$claim"
    [ "$(perimeter_json .key_share vm get vault)" = false ]
}

page_has() {
    local url

    url=$(grep '^http://' "$run/web.log") || return
    curl -sS --noproxy "*" --max-time 30 "$url$1" | grep -F "$2" >/dev/null
}

@test "the customer's web page shows the claim" {
    local environment

    customer_environment
    process_start web "${environment[@]}" "$programs/cli/tccp-web" --open --no-browser
    eventually 30 web -- page_has '?view=vms' 'closed, share'
    eventually 30 web -- page_has "?vm=$(customer_json .vm vm get vault)" "$claim"
    process_end web
}

@test "a migration and a console answer too, and an operator is told who is awaited" {
    customer vm migrate vault
    guest_runs vault n2
    process_start operator env "HOME=$perimeter" "$programs/cli/tccpctl" vm migrate vault --wait --addr "$(perimeter_addresses | sed -n 2p)" \
        --perimeter "$(<id)" --identity operator.key
    eventually 30 operator tc1 -- grep -q "only the customer's side" "$run/operator.log"
    customer vm share answer vault
    guest_runs vault n1
    process_end operator
    agent_restart n1
    eventually 30 n1 tc1 -- waits_for_share vault
    perimeter_ctl vm get vault | grep -F 'vm share answer'
    customer vm log vault
    run -1 waits_for_share vault
}

@test "a start without waiting is completed by any administrator's vm share answer" {
    customer_join dave
    customer vm owner add vault dave/.config/tccp/dave.key.pub --role admin --yes
    customer vm stop vault --force --yes
    customer vm get vault | grep -F "$claim"
    customer vm start vault --no-wait
    [ "$(user=dave customer_json .released vm share answer vault --owner carol/.config/tccp/carol.key.pub)" = true ]
    guest_runs vault
    [ "$(customer_json .released vm share answer vault)" = false ]
}

@test "a machine without the service's key or a pin leaves the answer to the service" {
    local vault

    vault=$(customer_json .vm vm get vault)
    customer vm stop vault --force --yes
    # The key of another service does not count.
    user=dave share_tool key
    user=dave run -6 customer vm start "$vault" --timeout 2s
    [[ $output == *"whose key is not on this machine"* && ${lines[-1]} == "hint: "*"vm share answer ${vault:0:8}"* ]]
    service_start --pinned
    eventually 30 share -- is_denied vault
    user=dave run -6 customer vm start "$vault" --if-needed --timeout 2s
    [[ ${lines[-1]} == "hint: "*"tccp-share approve"* ]]
    refute guest_pid vault

    service_stop
    share_tool unpin --yes
    customer perimeter show --out in-force.bundle
    user=dave share_tool approve --bundle in-force.bundle --yes
    user=dave customer vm stop "$vault" --force --yes
    user=dave customer vm start "$vault"
    guest_runs vault
}

@test "a launch with a share reserves its image, and only --no-share lifts that" {
    run -0 customer vm launch image --name second --no-wait
    [[ $output == *"its image is reserved"* ]]
    has_share second
    run -64 customer vm launch image --name third --allow-ordinary-hosts
    [[ $output == *"--no-share"* ]]
    run -0 customer vm launch image --name plain --no-share
    [[ $output == *"the coordinator can read it"* && $output != *"$claim"* ]]
    lacks_share plain
    run -0 customer vm launch image --name third --dry-run
    [[ $output == *"the coordinator can read the image"* ]]
    run -64 customer vm launch image --name plain --again --share
    [[ $output == *"which had no key share"* ]]
    run -1 customer vm share answer plain
    remove second
}

@test "a data disk stays with VMs that are like its first one" {
    customer vm stop vault plain --force --yes
    customer vm disk add vault secret 1M
    customer vm disk add plain known 1M
    customer vm disk detach vault secret
    customer vm disk detach plain known
    run -5 customer vm disk attach plain secret
    [[ $output == *"is for VMs with a key share"* ]]
    run -5 customer vm disk attach vault known
    [[ $output == *"has had the key"* ]]
    customer vm disk attach vault secret
}

@test "an export, a copy and a rescue keep the share and its service" {
    local service disk

    service=$(service_of vault)
    customer vm export vault saved
    customer vm import saved --name imported --no-wait
    customer vm copy vault copied --leave-out secret --no-wait
    disk=$(customer_json .vm vm get vault)
    customer vm rescue "$(find shared -maxdepth 2 -type d -name "$disk")" --image image --out rescued
    customer vm import rescued --name rescued --default-policy --no-wait
    for name in imported copied rescued; do
        has_share $name
        [ "$(service_of $name)" = "$service" ]
    done
    run -1 customer vm start plain --rescue rescued
    [[ $output == *"reserved for VMs with a key share"* ]]
    remove imported copied rescued
}

@test "a context demands a share, and names its service" {
    local config=carol/.config/tccp

    image_seal fresh
    printf 'needs-share = true\nshare-key = "%s"\n' "$PWD/operator.key.pub" | cat $config/config - >$config/strict.conf
    run -0 customer --context strict vm launch fresh --name demanded --no-wait
    [[ $output == *"the context sets needs-share"* ]]
    has_share demanded
    [ "$(service_of demanded)" = "$(base64 -d operator.key.pub | digest -)" ]
    remove demanded
}

@test "a file of vm apply asks for a share, and never drops one" {
    printf 'name = "filed"\nimage = "fresh"\n' >filed.vm
    cat filed.vm - <<<'share = true' >with.vm
    cat filed.vm - <<<'no-share = true' >without.vm
    customer vm apply with.vm
    customer vm apply filed.vm
    run -1 customer vm apply without.vm
    [[ $output == *"share differs"* ]]
    has_share filed
    remove filed
}

@test "a rekey adds a share, and says what stays readable" {
    run -0 customer vm rekey plain --share --yes --grace 1s
    [[ $output == *"STAYS READABLE WITH THE SEED"* ]]
    has_share plain
    [ "$(service_of plain)" = "$(service_of vault)" ]
}

@test "a name follows the user's rename and delete, and is refused after another machine's change" {
    local hint

    customer vm launch image --name named --share --no-wait
    customer vm stop named --force --yes
    customer vm policy set named --name renamed
    [ "$(find carol/.local/state/tccp/names -name "$(customer_json .vm vm get renamed)-*" | wc -l)" = 1 ]
    mkdir -p laptop/.local/state/tccp
    cp -a carol/.config laptop
    cp -a carol/.local/state/tccp/names laptop/.local/state/tccp
    customer vm delete renamed --yes
    user=laptop customer vm launch image --name renamed --no-share --no-wait
    lacks_share renamed
    user=laptop lacks_share renamed
    remove renamed

    customer vm launch image --name named --share --no-wait
    user=laptop remove named
    user=laptop customer vm launch image --name named --no-share --no-wait
    run -3 customer vm console named
    hint=${output##*or remove }
    lacks_share "$(user=laptop customer_json .vm vm get named)"
    rm "$hint"
    remove named
}

@test "a rekey keeps the service, unless it is given another" {
    is_long
    # Nobody runs that service, so this machine needs a pin to answer in its place.
    share_tool approve --bundle in-force.bundle --yes
    customer vm rekey plain --yes --grace 1s --share-key operator.key.pub
    run -0 customer vm rekey plain --yes --grace 1s
    [[ $output == *"goes to the same service"* ]]
    [ "$(service_of plain)" = "$(base64 -d operator.key.pub | digest -)" ]
    customer vm rekey plain --yes --grace 1s --no-share
    lacks_share plain
}

@test "an image from a disk file is sealed apart for VMs with a share" {
    is_long
    customer vm launch fresh.raw --name own --share-key <(share_tool key) --memory 32M --no-wait
    run -64 customer vm launch fresh.raw --name other --memory 32M
    [[ $output == *"was sealed for a VM with a key share before"* ]]
    remove own
}

instance_runs() {
    [ "$(api DescribeInstances | grep -oP '<name>\K[^<]*')" = running ]
}

api() {
    (
        # shellcheck source=/dev/null
        . "$perimeter/ec2.env"
        curl -sS --fail-with-body --max-time 60 --aws-sigv4 "aws:amz:$AWS_REGION:ec2" \
            --user "$AWS_ACCESS_KEY_ID:$AWS_SECRET_ACCESS_KEY" --data "Action=$1" "$AWS_ENDPOINT_URL/"
    )
}

@test "tccp-ec2 answers for its own instances, and for no other VM" {
    local environment image instance

    mkdir amis
    printf 'image = "../image"\nshare = true\n' >amis/safe.vm
    customer vm start vault --no-wait
    eventually 30 n1 n2 tc1 -- waits_for_share vault
    customer_environment
    process_start ec2 "${environment[@]}" "$programs/cli/tccp-ec2" --images amis --env ec2.env --state ec2.state \
        --listen 127.0.0.1:0
    eventually 30 ec2 -- test -s ec2.env
    image=$(api DescribeImages | grep -oP '<imageId>\K[^<]*')
    instance=$(api "RunInstances&ImageId=$image&InstanceType=t2.nano" | grep -oP '<instanceId>\K[^<]*')
    eventually 60 ec2 n1 n2 -- instance_runs
    has_share "$instance"
    waits_for_share vault
    process_end ec2
}

@test "release 0.4 neither imports nor launches an export with a share" {
    local release=$TOP_BUILDDIR/releases/6cb373a0 status=0

    is_long
    "$TOP_SRCDIR/build-aux/build-release" 6cb373a0 "$release" || status=$?
    [ "$status" != 77 ] || skip "the git history does not reach release 0.4.0"
    [ "$status" = 0 ]
    mkdir old
    for verb in import launch; do
        user=old tool=$release/build/cli/tccpctl run -1 customer vm $verb saved --name old --perimeter "$(<id)" \
            --addr "$(perimeter_addresses | sed -n 2p)" --identity carol/.config/tccp/carol.key
        [[ $output == *"is not an image key"* ]]
    done
}
