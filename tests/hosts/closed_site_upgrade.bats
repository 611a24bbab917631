#!/usr/bin/env bats
# Release 0.4 installs a site by its own guide. The current release then updates it and makes it strict, under a VM.
# The tests of this file build on each other: the first one boots the hosts.
# network: its own

# shellcheck source=tests/hosts/site.bash
. "$TOP_SRCDIR/tests/hosts/site.bash"

release=$TOP_BUILDDIR/releases/6cb373a0

setup_file() {
    closed_release_build 6cb373a0
    closed_begin tc1 'n1 n2'
}

in_release() {
    TOP_SRCDIR=$release/source page=$release/source/docs/operate/site.md programs=$release/build "$@"
}

# proves VM HOST-PROFILE STRICT
proves() {
    [ "$(carol vm proof get "$1" --wait --timeout 5m -o json | jq -c '[.host_profile, .strict]')" = "[$2,$3]" ]
}

# Emulated hosts encrypt too slowly to migrate a busy guest. This one blocks its loop where it writes its page.
idle_launch() {
    printf '%s\n' '#!/bin/sh' 'until mkfifo /run/page; do :; done; echo idle >/dev/console' >user-data
    closed_launch "$1" --node n1 --user-data user-data --may-migrate
    closed_eventually closed_guest_shows "$1" '^idle'
}

@test "a site of 0.4 has a running VM" {
    in_release closed_wrappers
    in_release site_describe '/^\[member tc[23]\]/,+1d'
    printf '%s\n' '[node n2]' 'addresses = {"192.0.2.13/24"}' >>site.conf
    run -2 tccpctl site apply site.conf
    cp ete/perimeter.root .
    site_time_serve
    for name in tc1 n1 n2; do
        drive_boot $name
    done
    in_release apply_begin '3. Apply it'
    in_release holders_sign '4. Sign'
    in_release holders_sign '4. Sign'
    apply_end
    site_customer
    idle_launch old
    carol vm log old --wait | grep -a 'counting from' >boots
}

@test "the current release finds nothing to change, and the VM is not strict" {
    closed_wrappers
    run -0 --separate-stderr tccpctl site apply site.conf -o json
    [ "$(jq -r .strict <<<"$output")" = no ]
    proves old true false
}

@test "a month's update makes the site strict in its three rounds, and the guest is not restarted" {
    challenge=$(tccpctl ete challenge -o name)
    echo "challenge=$challenge" >>"$perimeter/settings"
    sed -i -e '1i strict = true' -e '1i build-options = {"--nts-server=time.example", "--nts-ca=nts-ca.pem"}' \
        -e 's/^version = .*/version = "2"/' -e "s/^time-servers = .*/hosts = {\"time.example=$closed_subnet.1\"}/" site.conf
    apply_begin 'Every month'
    wait_until "$closed_patience_s" asks_or_has_ended
    answered=$((answered + 1))
    for key in key-{1,2}.pem; do
        tccpctl ete approve approval --key "$key" --challenge "$challenge" --adopt
    done
    closed_patience_s=2400 holders_sign "Sign the month's approvals"
    holders_sign "Sign the month's approvals"
    apply_end
    for name in tc1 n1 n2; do
        [ "$(closed_status $name '"\(.version) \(.slot)"')" = '2 1' ]
    done
    [ "$(tccpctl status -o json | jq -r .strict)" = yes ]
    vm_says old '.state == "running"'
    [ "$(carol vm log old --wait | grep -a 'counting from')" = "$(<boots)" ]
}

@test "the older VM starts again, and only a newer one proves strict" {
    proves old true false
    vm_stop old
    vm_start old
    closed_eventually closed_guest_shows old 'counting from'
    vm_stop old
    cp client.conf "$perimeter/.config/tccp/config"
    closed_launch new
    proves new true true
}
