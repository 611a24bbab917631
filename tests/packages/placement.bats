#!/usr/bin/env bats
# The package tccp-placement under systemd, set up as docs/operate/openstack.md says. Each test can run alone.

load packages

teardown() {
    on tc1 'journalctl -n 30 -u tccp-placement' || true # There may be no lab.
    hosts_finish
}

# api PATH [CURL-OPTION...]
api() {
    "$TOP_SRCDIR/lab/lab" in tc1 curl -fsS -H 'X-Auth-Token: admin' -H 'OpenStack-API-Version: placement 1.20' \
        "http://127.0.0.1:8778$1" "${@:2}" </dev/null 3>&-
}

marked_count_is() {
    [ "$(api '/resource_providers?required=CUSTOM_TCCP_GOOD' | jq '.resource_providers | length')" = "$1" ]
}

@test "the service sets the trait, systemd removes it after a kill, and the restart sets it again" {
    hosts_begin
    # The hosts have no package source, so they borrow this machine's Python libraries.
    cp -a /usr/lib/python3/dist-packages "$TOP_SRCDIR/tests/support/tools/placement_server.py" "$TCCP_LAB/shared"
    cp -a /usr/share/zoneinfo "$TCCP_LAB/shared"
    on tc1 'mount --mkdir --bind dist-packages /usr/lib/python3/dist-packages
        mount --mkdir --bind zoneinfo /usr/share/zoneinfo
        dpkg --ignore-depends=python3-keystoneauth1 --install packages/tccp-{coordinator,cli,placement}_*.deb
        systemd-run --unit=placement python3 $PWD/placement_server.py /var/tmp 8778'
    on n1 'dpkg --install packages/tccp-{nodeagent,cli}_*.deb'
    hosts_configure
    wait_until 60 api /resource_providers --json '{"name": "n1"}'
    on tc1 '
        install -d -m 700 -o tccp-placement -g tccp-placement /var/lib/tccp-placement
        cd /var/lib/tccp-placement
        runuser -u tccp-placement -- tccpctl user new placement --no-passphrase --out auditor.key
        tccpctl user add placement --role auditor --public-key auditor.key.pub
        runuser -u tccp-placement -- tccpctl user enroll --identity auditor.key
        printf "%s\n" "[tccp]" addr=$TCCP_ADDR perimeter=$TCCP_PERIMETER identity=$PWD/auditor.key \
            "[placement]" auth_type=admin_token endpoint=http://127.0.0.1:8778 token=admin |
            install -m 640 -g tccp-placement /dev/stdin /etc/tccp/tccp-placement.conf
        systemctl enable --now tccp-placement'
    wait_until 60 marked_count_is 1
    on tc1 'systemctl kill --kill-whom=main --signal=KILL tccp-placement'
    wait_until 60 on tc1 'journalctl -u tccp-placement | grep "n1: removed"'
    wait_until 60 marked_count_is 1
    on tc1 'systemctl stop tccp-placement'
    marked_count_is 0
}
