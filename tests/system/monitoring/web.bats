#!/usr/bin/env bats
# tccp-web as a service and on a customer's machine, against three members and a node with VMs.
# The tests of this file build on each other: one perimeter lives through all of them.
# network: its own

bats_require_minimum_version 1.5.0

load_support() {
    # shellcheck source=tests/system/monitoring/web.bash
    . "$TOP_SRCDIR/tests/system/monitoring/web.bash"
    perimeter_lease=19s
    perimeter_accelerator=tcg
    perimeter_vm_uid=826000
    [ "$(id -u)" = 0 ] || skip "the launcher needs root"
}

setup_file() {
    load_support
    perimeter_begin
    perimeter_make 3 1
    cd "$perimeter" || return 1
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_launcher n1
    perimeter_start tc2
    perimeter_start tc3
    perimeter_start n1
    perimeter_web_configure
    customer_user_make
    truncate -s 1M raw
    perimeter_step customer image seal raw --out image --vcpu 1 --memory 64M
    eventually 30 tc1 tc2 tc3 -- cluster_is_whole
    eventually 30 n1 tc1 -- perimeter_node_serves n1
}

teardown_file() {
    load_support
    perimeter_finish
}

setup() {
    load_support
    cd "$perimeter" || return 1
    web=$programs/web/tccp-web
}

# check_with SED-SCRIPT
check_with() {
    sed "$1" web/tccp-web.conf >other.conf
    "$web" --config other.conf --check
}

# other_start SED-SCRIPT: a second service, with its page on page.sock.
other_start() {
    url=http://127.0.0.1:$(free_ports 1)
    sed "s|^listen.*|listen = \"${url#http://}\"|; s|^page-listen.*|page-listen = \"unix:$PWD/page.sock\"|; $1" \
        web/tccp-web.conf >other.conf
    process_end other
    : >"$run/other.log"
    process_start other env "XDG_STATE_HOME=$PWD/other" "$web" --config other.conf
    eventually 20 other -- perimeter_logged other ' connected \| poll-failed '
}

@test "a wrong configuration is refused, and the message names the cause" {
    run -64 check_with 's/^page-listen.*/page-listen = "0.0.0.0:7450"/'
    [[ $output == *"not a loopback address"*"reverse proxy"* ]]
    run -64 check_with 's/^listen/lisen/'
    [[ $output == *"other.conf:4"*lisen* ]]
    run -64 check_with 's/tccp1-/tccp1-x/'
    [[ $output == *"other.conf:2"*"not a valid perimeter id"* ]]
    run -4 check_with 's/auditor.key/absent.key/'
    [[ $output == "tccp-web: "*absent.key* ]]
    run -64 "$web" --identity carol.key
    [[ $output == *"needs --open"* ]]
    TCCP_IDENTITY=absent.key check_with '1s/^/\xef\xbb\xbf/; s/$/\r/'
}

@test "tccpctl does not link the HTTP server" {
    run -0 ldd "$programs/cli/tccpctl"
    [[ $output != *microhttpd* ]]
}

@test "it enrolls by itself once its key is added, and again if its certificate is damaged" {
    # The service ignores the settings of the shell that starts it.
    TCCP_SUCCESSION_PIN=malformed perimeter_web_run
    eventually 20 web -- page_has 'cannot enroll.*tccpctl user add'
    page_has '^ok$' /healthz
    perimeter_web_admit
    eventually 20 web -- page_has 'No problems reported'
    echo damaged >web/auditor.key.crt
    eventually 20 web -- openssl x509 -inform DER -in web/auditor.key.crt -noout
    eventually 20 web -- page_has 'tccp_member_up{member="tc3"} 1' /metrics
}

@test "it only reads, and only under a loopback name" {
    [ "$(code_of --data x "$(perimeter_web_url)/")" = 405 ]
    [ "$(code_of --header 'Host: example.org' "$(perimeter_web_url)/")" = 403 ]
    [ "$(code_of --header 'Host: example.org' "$(perimeter_web_url)/metrics")" = 200 ]
    get --head "$(perimeter_web_url)/" | grep "^Content-Security-Policy: default-src 'none'"
    run -1 "$web" --config web/tccp-web.conf
    [[ $output == *"in use"* ]]
}

@test "a page on a Unix socket is not served with the metrics" {
    other_start ''
    [ "$(stat -c %a page.sock)" = 660 ]
    [ "$(code_of "$url/")" = 404 ]
    get --unix-socket page.sock --header 'Host: example.org' http://localhost/ | grep '>n1<'
    process_end other
    [ ! -e page.sock ]
}

@test "a service shows nothing with a customer's key, or of another perimeter" {
    other_start 's|web/auditor.key|carol.key|'
    [ "$(code_of --unix-socket page.sock http://localhost/)" = 503 ]
    perimeter_step perimeter_tool ete init foreign --name foreign --keys 1 --threshold 1 --no-passphrase
    other_start "s|tccp1-[a-z0-9]*|$(perimeter_tool ete show foreign -o json | jq -r .perimeter)|"
    run -0 get --unix-socket page.sock http://localhost/
    [[ $output == *"cannot trust the coordinator"* ]]
    [[ $output != *"<table"* ]]
    process_end other
}

@test "a customer sees their VM, disk, quota, usage and verified health, but not the node" {
    local view

    perimeter_ctl quota set carol --vms 3
    customer vm launch image --name shop --on-quarantine pause --wait
    customer vm disk add shop orders 1M --wait
    customer vm attest shop --property startup-integrity --wait
    eventually 20 web -- page_has '>shop<.*>running<.*<td>n1<'
    personal_start carol --no-browser
    eventually 20 carol -- personal_has '>shop<.*>healthy<.*startup-integrity'
    personal_has '>orders<.*>attached<'
    personal_has '>vms<.*1 of 3'
    eventually 20 carol -- personal_has ">shop<.*<path class=first d='M0 .*>used [0-9.]*%<"
    get "$url?view=events" | grep '>shop<'
    for view in '' nodes members vms usage disks health events networks quota; do
        get --fail "$url?view=$view" >seen
        refute grep -w n1 seen
    done
    refute page_has '\<\(n1\|shop\|carol\|orders\)\>' /metrics
    [ "$(code_of "${url%/*/}/")" = 404 ]
    [ "$(code_of "${url%/*/}/metrics")" = 404 ]
    [ "$(code_of --header 'Host: example.org' "$url")" = 403 ]
    process_end carol
}

@test "on request, the metrics give what is allocated to each customer" {
    local labels name

    other_start 's/^page-listen.*/customer-metrics = true/'
    get "$url/metrics" >metrics
    process_end other
    promtool check metrics <metrics
    labels='customer="carol",key_id="[0-9a-f]\{64\}"'
    grep -x "tccp_customer_vms{$labels,state=\"running\"} 1" metrics
    grep -x "tccp_customer_vcpus{$labels,state=\"stopped\"} 0" metrics
    grep -x "tccp_customer_memory_bytes{$labels,state=\"running\"} $((64 << 20))" metrics
    grep -x "tccp_customer_disk_bytes{$labels} $((2 << 20))" metrics
    refute grep -E '"(shop|orders|n1)"' metrics
    while read -r name; do
        grep -F "\`$name\`" "$TOP_SRCDIR/docs/operate/monitoring.md"
    done < <(sed -n 's/^# TYPE tccp_\(customer[a-z_]*\).*/\1/p' metrics)
}

@test "a VM's page says who can read it, and shows its chain, key releases, health, disks, backups and usage" {
    local id

    id=$(vm_id shop)
    customer vm label shop 'note=<i>"x"</i>'
    personal_start carol --no-browser
    eventually 20 carol -- personal_has 'VMs can be read by root on their hosts (1)'
    refute personal_has 'No problems reported'
    personal_has '>shop<.*>running<.*>root can read<'
    eventually 20 carol -- vm_page_has shop '>used [0-9.]*%<'
    grep 'id=protection class=warn><h2>shop .*root on its hosts can read it' seen
    chain_is 'Verified,Verified,Verified,Not proved closed,Verified'
    grep 'Verified and complete' seen
    grep ">Launch<td><samp title='$(customer audit verify shop -o json | jq -r '.releases[0].pseudonym')'" seen
    grep '>startup-integrity<.*>healthy<' seen
    grep '>orders<.*>persistent<.*1M' seen
    grep 'Backups.*None is scheduled' seen
    grep -F 'note=&#60;i&#62;&#34;x&#34;' seen
    refute grep -w n1 seen
    [ "$(code_of "${url%/*/}/?vm=$id")" = 404 ]
    [ "$(code_of "$url?vm=shop")" = 404 ]
    process_end carol

    url=$(perimeter_web_url)/
    page_has 'owners can verify who can read it. Closed nodes: 0 of 1'
    refute page_has 'id=problems class=good'
    eventually 20 web -- vm_page_has shop 'Who can read shop is not verified'
    chain_is "Verified,Verified,Verified,Coordinator’s word,Not verified"
}

@test "a VM's page shows a failed verification, a stopped VM and a pruned log for what they are" {
    local memory

    customer vm launch image --name spare --wait
    personal_start carol --no-browser
    eventually 20 carol -- vm_page_has spare 'Not proved closed'
    customer vm stop spare --force --yes --wait
    eventually 20 carol -- vm_page_has spare 'no node runs this VM'
    chain_is 'Verified,Verified,Verified,Not verified,Not verified'

    # Without its record of the last change, the client cannot rule out that the proof is for older settings.
    customer vm policy set spare --may-migrate
    customer vm start spare --wait
    memory=$(echo .local/state/tccp/policies/*-"$(vm_id spare)")
    truncate -s 9 "$memory"
    eventually 20 carol -- vm_page_has spare 'class=bad><h2>spare FAILED verification'
    chain_is "Verified,Verified,Verified,Coordinator’s word,Failed"
    grep 'restore or remove the damaged file' seen
    eventually 20 carol -- personal_has 'urgent</span><b>VMs have failed verification (1)'
    rm "$memory"

    perimeter_ctl audit export --out all.audit
    perimeter_ctl audit prune all.audit --yes
    eventually 30 carol -- vm_page_has spare 'shows 0 of the 2 releases.*An operator pruned'
    refute grep 'and complete' seen
    customer vm stop spare --force --yes --wait
    customer vm delete spare --yes --wait
    process_end carol
}

@test "another customer sees none of it, gives a passphrase once, and gets a browser without the token in sight" {
    echo 'a long passphrase' >passphrase
    perimeter_step perimeter_tool user new dave --passphrase-file passphrase --out dave.key
    perimeter_step perimeter_ctl user add dave --role customer --public-key dave.key.pub
    mkdir bin
    # shellcheck disable=SC2016  # for that script
    printf '#!/bin/sh\nln -s "$1" opened\n' >bin/xdg-open
    chmod +x bin/xdg-open
    DISPLAY=none PATH=$PWD/bin:$PATH TCCP_PASSPHRASE_COMMAND='tee -a asked <passphrase' personal_start dave
    eventually 20 dave -- personal_has 'You have no VMs'
    refute personal_has 'shop\|orders\|carol'
    [ "$(code_of "$url?vm=$(vm_id shop)")" = 404 ]
    cmp asked passphrase
    eventually 20 dave -- grep -qF "$url" opened
    [ "$(stat -L -c %a opened)" = 600 ]
    process_end dave
}

@test "trouble comes with a command that works, and the operator's words stay text" {
    local commands command

    perimeter_ctl node revoke n1 --reason '<script>"n1" & co</script>' --yes
    perimeter_ctl audit note '<script>"n1" & co</script>'
    eventually 20 web -- page_has '&#60;script&#62;&#34;n1&#34; &#38; co'
    eventually 20 web -- page_has '<code>tccpctl vm get shop --owner carol</code>'
    eventually 20 web -- page_has 'class=note.*<code>tccpctl node explain n1</code>'
    refute page_has '<script'
    commands=$(perimeter_web_get / | sed -n 's|.*class=note.*<code>tccpctl \(.*\)</code>|\1|p')
    [ "$(wc -l <<<"$commands")" = 2 ]
    while read -ra command; do
        run perimeter_ctl "${command[@]}"
        # Status 3 is the answer that the node is not trusted.
        [[ $status == [03] ]]
    done <<<"$commands"
    personal_start carol --no-browser
    eventually 20 carol -- personal_has '<code>tccpctl vm get shop</code>'
    personal_has 'needs\? attention'
    refute personal_has '\<n1\>'
    process_end carol
    process_end n1
}

@test "it follows a frozen leader, a lost majority, a dead coordinator and its return" {
    local old name

    old=$(leader)
    process_signal "$old" -STOP
    eventually 40 web -- page_has "member $old has not answered"
    eventually 20 web -- page_has "tccp_member_up{member=\"$old\"} 0" /metrics
    process_signal "$old" -KILL
    process_end "$(leader)"
    eventually 40 web -- page_has 'no member leads'
    refute page_has '>shop<'
    for name in tc1 tc2 tc3; do
        process_end $name
    done
    eventually 40 web -- page_has 'No status from the coordinator'
    [ "$(perimeter_web_get /metrics | grep -c '^tccp_member_up.* 0$')" = 3 ]
    page_has '^ok$' /healthz
    for name in tc1 tc2 tc3; do
        perimeter_start $name
    done
    eventually 40 web -- page_has 'Members up<b>3 '
    eventually 20 web -- page_has '>shop<'
}
