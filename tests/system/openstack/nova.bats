#!/usr/bin/env bats
# docs/operate/openstack.md with Debian's Nova and Placement. The compute services have Nova's fake hypervisor. The
# hosts n1 and n2 attest, and n3 never does.
# The tests of this file build on each other: they follow the same servers through a quarantine and a revocation.
# network: its own

bats_require_minimum_version 1.5.0
# shellcheck source=tests/system/support.bash
. "$TOP_SRCDIR/tests/system/support.bash"
perimeter_lease=30s

here=$TOP_SRCDIR/tests/system/openstack
nova_root=$TOP_BUILDDIR/nova
first_image=00000000-0000-4000-8000-000000000001
second_image=00000000-0000-4000-8000-000000000002

# client_section SERVICE PORT
client_section() {
    printf '%s\n' "[$1]" 'auth_type = admin_token' 'token = admin' endpoint{,_override}" = http://127.0.0.1:$2"
}

nova_start() {
    cat >nova.conf <<END
[DEFAULT]
state_path = $perimeter
transport_url = fake:/
compute_driver = fake.MediumFakeDriver
my_ip = 127.0.0.1
osapi_compute_listen = 127.0.0.1
osapi_compute_listen_port = $NOVA_PORT
# On a busy machine, no host may count as down merely because its report is late.
service_down_time = 1200
[api]
auth_strategy = noauth2
[wsgi]
api_paste_config = $(find "$nova_root" -path "$nova_root/*nova*/api-paste.ini" -print -quit)
[api_database]
connection = sqlite:///$perimeter/nova-api.db
sqlite_synchronous = false
[database]
connection = sqlite:///$perimeter/nova-cell1.db
sqlite_synchronous = false
[oslo_concurrency]
lock_path = $perimeter
[quota]
driver = nova.quota.NoopQuotaDriver
[vnc]
enabled = false
[glance]
endpoint_override = http://127.0.0.1:$STUB_PORT
$(client_section neutron "$STUB_PORT")
$(client_section placement "$PLACEMENT_PORT")
END
    process_start nova env "PYTHONPATH=$nova_root/usr/lib/python3/dist-packages" \
        /usr/bin/python3 -B "$here/nova_cloud.py" "$perimeter/nova.conf" n{1,2,3}.example
    eventually 300 nova -- nova_serves_or_is_dead
    logs nova
    process_alive nova
}

nova_serves_or_is_dead() {
    ! process_alive nova || nova GET /flavors 2>/dev/null
}

bridge_start() {
    local address

    address=$(perimeter_addresses | tail -n 1)
    perimeter_step perimeter_tool user new placement --no-passphrase --out auditor.key
    perimeter_step perimeter_ctl user add placement --role auditor --public-key auditor.key.pub
    perimeter_step perimeter_tool user enroll --identity auditor.key --perimeter "$(<id)" --addr "$address" --wait
    cat >bridge.conf <<END
[tccp]
addr = $address
perimeter = $(<id)
identity = $perimeter/auditor.key
interval = 2
provider_suffix = .example
$(client_section placement "$PLACEMENT_PORT")
END
    process_start bridge env "HOME=$perimeter" "PATH=$TOP_BUILDDIR/cli:$PATH" \
        "$TOP_SRCDIR/placement/tccp-placement" --config bridge.conf
}

setup_file() {
    local flavor

    outside "$here/fetch-nova" "$nova_root"
    perimeter_begin
    perimeter_make 1 3
    cd "$perimeter" || return 1
    read -r PLACEMENT_PORT NOVA_PORT STUB_PORT < <(free_ports 3 | xargs)
    export PLACEMENT_PORT NOVA_PORT STUB_PORT no_proxy=127.0.0.1
    process_start placement /usr/bin/python3 "$TOP_SRCDIR/tests/support/tools/placement_server.py" "$perimeter" \
        "$PLACEMENT_PORT"
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    perimeter_start n2
    eventually 60 placement -- trait_is_on COMPUTE_NODE
    nova_start
    bridge_start
    for flavor in plain attested; do
        nova POST /flavors "{flavor: {id: \"$flavor\", name: \"$flavor\", vcpus: 1, ram: 64, disk: 1}}"
    done
    nova POST /flavors/attested/os-extra_specs '{extra_specs: {"trait:CUSTOM_TCCP_GOOD": "required"}}'
    good_hosts_become n1 n2
}

teardown_file() {
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    cd "$perimeter" || return 1
}

# nova METHOD PATH [BODY]: a request by $user, or else by the administrator. The body is an expression of jq.
nova() {
    curl -sS --fail-with-body -X "$1" -H "X-Auth-Token: ${user:-admin}:project" -H 'Content-Type: application/json' \
        -H 'OpenStack-API-Version: compute 2.74' ${3:+--data "$(jq -n "$3")"} "http://127.0.0.1:$NOVA_PORT/v2.1$2"
}

# trait_is_on TRAIT HOST...: exactly these hosts have it.
trait_is_on() {
    local answer

    answer=$(curl -fsS -H 'X-Auth-Token: admin' -H 'OpenStack-API-Version: placement 1.20' \
        "http://127.0.0.1:$PLACEMENT_PORT/resource_providers?required=$1") || return
    [ "$(jq -r '[.resource_providers[].name | rtrimstr(".example")] | sort | join(" ")' <<<"$answer")" = "${*:2}" ]
}

good_hosts_become() {
    eventually 60 bridge placement -- trait_is_on CUSTOM_TCCP_GOOD "$@"
}

# service_set HOST BODY
service_set() {
    nova PUT "/os-services/$(nova GET "/os-services?host=$1.example" | jq -r '.services[0].id')" "$2"
}

# server_create NAME FLAVOR [FIELDS]
server_create() {
    nova POST /servers "{server: {name: \"$1\", flavorRef: \"$2\", imageRef: \"$first_image\",
        networks: \"none\"${3:+, $3}}}" | jq -er .server.id >"$1.id"
}

# server_do NAME ACTION [ARGUMENTS]
server_do() {
    nova POST "/servers/$(<"$1.id")/action" "{\"$2\": ${3:-null}}"
}

# server_is NAME PATTERN: Nova has finished with the server, and its status, host and fault match the pattern.
server_is() {
    nova GET "/servers/$(<"$1.id")" >server.json || return
    jq -r '.server | [."OS-EXT-STS:task_state", .status, ."OS-EXT-SRV-ATTR:host", .fault.message | values] | join(" ")' \
        server.json | tee "$run/server.log" | grep "^$2"
}

server_becomes() {
    eventually 60 server nova -- server_is "$@"
}

# finds_no_host [FIELDS]: the scheduler refuses a server of the flavor that requires the trait.
finds_no_host() {
    server_create refused attested "$@"
    server_becomes refused 'ERROR No valid host'
}

# new_servers_go_to PATTERN: Nova spreads servers, so one of these would land on any other host that it could use.
new_servers_go_to() {
    for _ in 1 2 3 4; do
        server_create new attested
        server_becomes new "ACTIVE $1"
    done
}

@test "a host that has never attested is refused, even if the administrator names it" {
    finds_no_host 'host: "n3.example"'
    finds_no_host 'availability_zone: "nova:n3.example"'
}

@test "new servers go only to attested hosts, unless their flavor does not require the trait" {
    new_servers_go_to 'n[12]'
    server_create plain plain 'host: "n3.example"'
    server_becomes plain 'ACTIVE n3'
}

@test "a quarantined host gets no new server, but keeps those that it has" {
    for name in web db; do
        server_create $name attested 'host: "n2.example"'
        server_becomes $name 'ACTIVE n2'
    done
    server_do db os-stop
    server_becomes db 'SHUTOFF n2'
    perimeter_extend n2 7
    eventually 60 n2 tc1 -- node_is n2 quarantined
    good_hosts_become n1
    finds_no_host 'host: "n2.example"'
    new_servers_go_to n1
    server_becomes web 'ACTIVE n2'
}

@test "Nova still starts and rebuilds an existing server on the quarantined host" {
    user=owner server_do db os-start
    server_becomes db 'ACTIVE n2'
    user=owner server_do db rebuild "{imageRef: \"$second_image\"}"
    server_becomes db 'ACTIVE n2'
    [ "$(jq -r .server.image.id server.json)" = $second_image ]
}

@test "Nova does not bring the trait back when it writes the host's other traits" {
    # While it is stopped, tccp-placement cannot hide such a write by removing the trait again.
    process_signal bridge -STOP
    service_set n2 '{status: "disabled"}'
    eventually 120 nova -- trait_is_on COMPUTE_STATUS_DISABLED n2
    trait_is_on CUSTOM_TCCP_GOOD n1
    process_signal bridge -CONT
}

@test "disabling the host does not keep an owner from starting a server there, but a lock does" {
    server_do db os-stop
    server_becomes db 'SHUTOFF n2'
    user=owner server_do db os-start
    server_becomes db 'ACTIVE n2'
    server_do db lock
    server_do db os-stop
    server_becomes db 'SHUTOFF n2'
    user=owner run -22 server_do db os-start
    [[ $output == *"is locked"* ]]
    user=owner run -22 server_do db rebuild "{imageRef: \"$first_image\"}"
    [[ $output == *"is locked"* ]]
}

@test "a migration and an evacuation take the servers to an attested host" {
    good_hosts_become n1
    server_do web migrate
    server_becomes web 'VERIFY_RESIZE n1'
    service_set n2 '{forced_down: true}'
    server_do db evacuate '{}'
    server_becomes db 'SHUTOFF n1'
}

@test "when the last attested host is revoked, no server is scheduled" {
    perimeter_ctl node revoke n1 --yes
    good_hosts_become
    finds_no_host
}
