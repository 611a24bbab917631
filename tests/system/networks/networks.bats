#!/usr/bin/env bats
# `tccpctl network` and `tccpctl quota` with a member and no node: what operators define, who sees what, and wrong input.
# The tests of this file build on each other.

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
}

user_make() {
    perimeter_step perimeter_tool user new "$1" --no-passphrase --out "$perimeter/$2.key"
    perimeter_step perimeter_ctl user add "$1" --role customer --public-key "$perimeter/$2.key.pub"
}

setup_file() {
    load_support
    perimeter_begin
    perimeter_make 1 0
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    customer_user_make
    user_make dave dave
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
}

# refused STATUS WORDS COMMAND...
refused() {
    local expected=$1 words=$2

    shift 2
    run "-$expected" "$@"
    grep -qF -- "$words" <<<"$output" || {
        printf '%s\n' "$output"
        return 1
    }
}

network_json() {
    perimeter_json ".[] | select(.name == \"$1\") | $2" network list
}

@test "an operator defines networks, and sees what each has left" {
    perimeter_ctl network add lan --range 10.9.0.0/24 --gateway 10.9.0.1 --dns 10.9.0.53,2001:db8::53 --rate 100M \
        --range6 2001:db8:9::/64 --gateway6 fe80::1 --mtu 1400
    perimeter_ctl network add plain
    [ "$(network_json lan '"\(.range) \(.gateway) \(.dns | length) \(.rate) \(.mtu) \(.open)"')" = \
        "10.9.0.0/24 10.9.0.1 2 100000000 1400 false" ]
    [ "$(network_json lan '"\(.node_count) \(.cards_used) \(.cards_free)"')" = "0 0 252" ]
    [ "$(network_json plain .range)" = null ]
    [ "$(network_json lan .mac_prefix)" != "$(network_json plain .mac_prefix)" ]
    run -0 perimeter_ctl network list -o wide
    grep -qE '^lan .* \(all\) .* 100Mbit/s ' <<<"$output"
    grep -qE '^plain +\(own DHCP\)' <<<"$output"
}

@test "a network that is open to all customers is added with a warning" {
    run -0 perimeter_ctl network add commons --open
    grep -q "Warning: .*all customers reach each other" <<<"$output"
    run -0 perimeter_ctl network add team --open --for carol,dave --range 10.9.1.10-10.9.1.19/24
    refute grep Warning <<<"$output"
}

@test "a customer sees the networks that it may use, and nothing of other customers" {
    perimeter_ctl network add daves --for dave
    run -0 customer network list -o json
    [ "$(jq -r '[.[].name] | join(" ")' <<<"$output")" = "lan plain commons team" ]
    refute grep -E 'dave|cards_|node_count' <<<"$output"
    [ "$(network_json team '.customers | join(" ")')" = "carol dave" ]
    refused 5 "may be asked by: operator" customer network add mine
    refused 5 "may be asked by: operator" customer network remove lan
    refused 5 "may be asked by: operator" customer quota set carol --vms none
}

@test "a wrong network is refused in one sentence, and nothing is left of it" {
    add() {
        perimeter_ctl network add wrong "$@"
    }
    refused 64 "write a range of IPv4 as" add --range 10.8.0.10-10.8.0.20
    refused 64 "write a range of IPv4 as" add --range 2001:db8::/64
    refused 64 "write a range of IPv6 as" add --range6 10.8.0.0/24
    refused 64 "that is a host's address" add --range 10.8.0.1/24
    refused 64 "higher than its last" add --range 10.8.0.20-10.8.0.10/24
    refused 64 "no host of the range's network" add --range 10.8.0.0/24 --gateway 10.7.0.1
    refused 64 "it needs a range" add --gateway 10.8.0.1
    refused 64 "--dns takes addresses" add --dns resolver
    refused 64 "--dns takes at most 4" add --dns 10.8.0.1,10.8.0.2,10.8.0.3 --dns 10.8.0.4,10.8.0.5
    refused 64 "--rate takes bits per second" add --rate 100
    refused 64 "--rate takes bits per second" add --rate 100MB
    refused 64 "--mtu takes a number" add --mtu 576
    refused 64 "--for takes words" add --for carol,
    refused 64 "space" perimeter_ctl network add "two words"
    refused 4 "no user erin" add --for erin
    refused 4 "only customers have VMs" add --for "$(perimeter_json '.[] | select(.role == "operator") | .name' user list)"
    refused 1 "overlaps 10.9.0.0/24 of network lan" add --range 10.9.0.128/25
    refused 1 "leave no address" add --range 10.8.0.1-10.8.0.1/24 --gateway 10.8.0.1
    refused 1 "a network lan" perimeter_ctl network add lan
    refused 4 "no such network" perimeter_ctl network remove wrong
}

@test "the status names a network that no node has, but not to customers" {
    [ "$(perimeter_json '[.problems[] | select(.code == "network-without-node") | .subject] | first' status)" = lan ]
    run -0 customer status -o json
    refute grep daves <<<"$output"
}

@test "a customer's own limits stand before the default's, one by one" {
    perimeter_ctl quota set --default --vms 2 --memory 4G --disk 100G
    perimeter_ctl quota set carol --vms 10 --disk none
    perimeter_ctl quota set carol --addresses 0
    run -0 customer quota list -o json
    [ "$(jq -r '.[] | "\(.customer) \(.vms.limit) \(.vms.used) \(.memory.limit) \(.disk.limit) \(.addresses.limit)"' \
        <<<"$output")" = "carol 10 0 4294967296 null 0" ]
    run -0 perimeter_ctl quota list
    grep -qE '^\(default\) +2 +4G +- +100G +-' <<<"$output"
    grep -qE '^dave +0 of 2 +0 of 4G +0 +0 of 100G +0' <<<"$output"
    perimeter_ctl quota remove carol
    [ "$(customer quota list -o json | jq '.[0].vms.limit')" = 2 ]
}

@test "a wrong quota is refused in one sentence" {
    refused 64 "but not both" perimeter_ctl quota set --vms 1
    refused 64 "but not both" perimeter_ctl quota remove carol --default
    refused 64 "give a limit" perimeter_ctl quota set carol
    refused 64 "--vms takes a number" perimeter_ctl quota set carol --vms many
    refused 64 "give a unit" perimeter_ctl quota set carol --memory 512
    refused 4 "no user erin" perimeter_ctl quota set erin --vms 1
    refused 4 "no such quota" perimeter_ctl quota remove carol
}

@test "a later user of the same name inherits neither network nor quota" {
    local key_id

    key_id=$(perimeter_json '.[] | select(.name == "dave") | .key_id' user list)
    perimeter_ctl quota set dave --vms 7
    perimeter_ctl user remove dave
    user_make dave other-dave
    [ "$(network_json daves '.customers[0]')" = "$key_id" ]
    [ "$(perimeter_json '.[] | select(.customer == "dave") | .vms.limit' quota list)" = 2 ]
    perimeter_ctl quota remove "$key_id"
    perimeter_ctl network remove daves
    [ -z "$(network_json daves .name)" ]
}

@test "networks and quotas outlive the member's restart" {
    process_end tc1
    perimeter_start tc1
    lan_is_there() {
        [ "$(network_json lan .cards_free)" = 252 ]
    }
    eventually 30 tc1 -- lan_is_there
    [ "$(perimeter_json '.[] | select(.default) | .vms.limit' quota list)" = 2 ]
}
