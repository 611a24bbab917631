#!/usr/bin/env bats
# `site apply` and `ete approve` in strict mode, on simulated members. The tests build on each other: a test that
# begins a site leaves it to those after it.
# network: its own
# shellcheck disable=SC2154  # perimeter is set by the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/closed_hosts/site_apply.bash
    . "$TOP_SRCDIR/tests/system/closed_hosts/site_apply.bash"
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    [ "$(id -u)" = 0 ] || skip "only root can give the hosts their addresses"
    load_support
    [ ! -f "$perimeter_place" ] || cd "$perimeter/desk" || return
}

teardown() {
    unset LD_PRELOAD
}

another_site() {
    cd /
    [ ! -f "$perimeter_place" ] || perimeter_finish
    site_begin "$1"
}

# month_continue ROUND...: has these rounds signed, after which the site is complete.
month_continue() {
    local challenge

    challenge=$(tccpctl ete challenge -o name)
    for _ in "$@"; do
        round --challenge "$challenge"
    done
    waits_for null --challenge "$challenge"
}

# killed_at_each CALL STATUS ARGUMENT...: kills tccpctl at its first such system call, then at its second, and so on,
# until it ends by itself with that status.
killed_at_each() {
    local count=0 status=137

    while [ $status = 137 ]; do
        count=$((count + 1)) status=0
        HOME=$perimeter strace -o /dev/null -e "trace=$1" -e "inject=$1:signal=KILL:when=$count" \
            "$programs/cli/tccpctl" "${@:3}" || status=$?
    done
    [ "$count" -gt 1 ]
    [ $status = "$2" ]
}

inventory_of() {
    tccpctl ete inventory --key "key-$1.pem" -o json | jq -c '[.[] | [.id, .state]] | sort'
}

# refused TEXT: `site apply` says so, and has asked for no signature.
refused() {
    run -1 site_apply
    cat failure
    grep -qF -- "$1" failure
    [ ! -e approval ]
}

# has_row NOUN NAME FILTER: the list of that noun has this entry, for which the filter is true.
has_row() {
    operator "$1" list -o json | jq -e --arg name "$2" "any(.name == \$name and ($3))"
}

# recover MEMBER [OPTION...]: has the recovery signed, and carries it out.
recover() {
    run -2 tccpctl site recover site.conf "$@"
    [[ $output == *'the recovery has 0 of 2 signatures'* ]]
    approve 1
    approve 2
    # Neither the signatures nor --yes make `site apply` lose data, and `site recover` asks first.
    run -2 site_apply
    grep 'tccpctl site recover' failure
    run -64 tccpctl site recover site.conf "$@"
    [[ $output == *'will be lost'*--yes* ]]
    tccpctl site recover site.conf "$@" --yes || [ $? = 2 ]
}

# clock_follow MEMBER...: restarts them. They and this test's commands then add $perimeter/clock to the date.
clock_follow() {
    local name

    export LD_PRELOAD=$TOP_BUILDDIR/tests/support/tools/wall_clock.so TEST_WALL_CLOCK=$perimeter/clock
    for name in "$@"; do
        process_end "$name"
        member_start "$name"
    done
}

@test "a site from site init is strict after its two approvals" {
    another_site 1
    site_found tc1
    is_strict yes
    grep 'in strict mode from now on' screens
    grep 'These hosts have a new TPM or firmware: tc1\.' failures
    grep -x 'needs-strict = true' client.conf
}

@test "a founding that was interrupted after its last step is completed" {
    mv last.approval approval
    cp approval state/pending
    rm state/founded
    waits_for null
    is_strict yes
    operator cluster backup first.backup --wait
}

@test "a month's update stays strict, in three rounds" {
    site_set version '"2"'
    month_continue allow withdraw endorse
    is_strict yes
    grep 'must be settled .* tc1 has not confirmed' screens
    [ "$(jq -r .endorsement_not_after outcome)" = "$(operator status -o json | jq -r .endorsement_not_after)" ]
}

@test "edits of networks and customers are listed by a dry run, and then applied or refused" {
    tccpctl user new carol --out carol.key --no-passphrase
    tccpctl user new dave --out dave.key --no-passphrase
    site_set customers '{"carol.key.pub", "dave.key.pub"}'
    printf '%s\n' '[network lan]' 'range = "10.9.0.0/24"' 'dns = "2001:DB8::1"' '[network old]' >>site.conf
    site_apply
    site_apply --dry-run
    [ "$(jq length outcome)" = 0 ]

    sed -i '/^\[network old/d; s/^dns = .*/mtu = 1400/; s/^\[member tc1\]/&\ntime-servers = {"192.0.2.1"}/' site.conf
    site_set customers '{"carol.key.pub"}'
    site_apply --dry-run
    jq -r '.[].change' outcome | cut -d , -f 1 | sort | diff - <(printf '%s\n' 'add the network lan' \
        'give tc1 its changed configuration' 'remove the customer dave' 'remove the network '{lan,old})
    has_row network old true
    run -1 tccpctl site apply site.conf
    [[ $output == *'add --yes to revoke'* ]]
    has_row network lan '.mtu == 1400'
    refute has_row network old true
    has_row user dave true
    site_apply
    refute has_row user dave true

    site_set customers '{"new/carol.key.pub"}'
    mkdir new
    cp dave.key.pub new/carol.key.pub
    refused 'the user carol has another key'
    site_set customers '{"carol.key.pub"}'
    operator user remove carol
    site_apply
    grep 'carol was removed by hand' failure
    refute has_row user carol true
    sed -i '/^customers/d; /^\[network lan/,$d' site.conf
    site_apply
    operator user add carol --role customer --public-key carol.key.pub
    site_apply
    has_row user carol true
}

@test "the site fetches backups with an auditor's key, and site recover restores a wiped member from one" {
    site_set backup-directory '"site.conf/backups"'
    site_apply
    grep 'warning: .*site.conf/backups' failure
    is_strict yes
    site_set backup-directory '"backups"'
    site_apply
    grep 'systemctl --user enable --now' failure
    has_row user site-backup '.role == "auditor"'
    mv operator.key withheld
    tccpctl site backup site.conf -o json >fetched
    mv withheld operator.key
    site_apply
    refute grep systemctl failure

    operator network add forgotten
    operator audit export --out later.audit

    operator host wipe tc1 --yes
    eventually 60 tc1 -- operator cluster status --addr relay:tc1
    run -2 site_apply
    backup=$(realpath "$(jq -r .backup fetched)")
    grep -F "site recover site.conf tc1 --backup $backup --audit ${backup%.backup}.audit" failure
    recover tc1 --backup "$backup" --audit later.audit 2>said
    grep -E '^ +repeat .* forgotten' said
    [ ! -e state/manifest-unread ]
    # This is the state of a run that was killed just after it had given the order.
    rm state/lost-decisions.json
    printf 1 >state/recovery-ordered
    printf %s "$PWD/later.audit" >state/recovery-audit
    waits_for null
    is_strict yes
    jq -e '.lost_decisions | any(.subject == "forgotten")' state/lost-decisions.json
    [ "$(operator status -o json | jq .era)" = 1 ]
}

@test "each change of a renewal's approval is refused, named on the screen, or known to be harmless" {
    only_with_all
    challenge=$(tccpctl ete challenge -o name)
    waits_for key-holders --challenge "$challenge"
    mkdir holder
    cp -p key-1.pem* perimeter.root holder
    ln -s "$PWD/images" holder/images
    python3 -B "$TOP_SRCDIR/tests/system/closed_hosts/approval_mutations.py" "${TCCP_SEED:-1}" "$challenge"
    round --challenge "$challenge"
    waits_for null --challenge "$challenge"
}

@test "the site is still strict after a recovery from a backup of an earlier manifest" {
    only_with_all
    operator host wipe tc1 --yes
    cp first.backup state/coordinator.backup
    guide 'Recover from a backup'
    mv state/in-force.strict withheld
    waits_for challenge
    is_strict no
    grep -x 'needs-strict = true' client.conf
    mv withheld state/in-force.strict
    waits_for null
    is_strict yes
}

@test "it also is if the site needs a new manifest after such a recovery" {
    only_with_all
    operator host wipe tc1 --yes
    eventually 60 tc1 -- operator cluster status --addr relay:tc1
    recover tc1 --backup first.backup
    site_set version '"2b"'
    month_continue allow withdraw endorse
    is_strict yes
}

@test "after a succession, the hosts are updated to images that pin it" {
    only_with_all
    cp -p key-?.pem* ete/
    tccpctl ete succeed --remove ete/key-3.pem.pub --key ete/key-1.pem --yes
    tccpctl ete succeed --key ete/key-2.pem --yes
    rm ete/key-*
    cp ete/succession-1.signed .
    operator perimeter show --text | awk '$1 == "version" { $3++ } 1' >manifest
    challenge=$(tccpctl ete challenge -o name)
    operator cluster request --addr relay:tc1 --challenge "$challenge" --out request --wait
    for key in 1 2; do
        tccpctl ete sign manifest --previous state/bundle.tccp --key key-$key.pem --yes
    done
    for key in 1 2; do
        tccpctl ete endorse request --manifest manifest.signed --challenge "$challenge" --key key-$key.pem --yes
    done
    operator perimeter apply manifest.signed --endorsement request.endorsement --succession succession-1.signed \
        --yes --wait
    refused 'build-options: strict mode needs images that pin the latest succession'
    sed -i "s/\"--nts-ca/\"--succession=$(tccpctl ete show ete -o json | jq -r .succession_pin)\", &/" site.conf
    site_set version '"3"'
    month_continue allow withdraw endorse
    is_strict yes
}

@test "strict mode does not lapse by a missing key, but by strict = false" {
    sed -i '/^strict/d' site.conf
    refused 'its file does not say so'
    site_set strict false
    round
    grep 'strict mode has LAPSED' screens
    waits_for null
    is_strict lapsed
    refute grep needs-strict client.conf
    site_set strict true
    waits_for null
    is_strict lapsed
}

@test "an expired endorsement is renewed in one round, although the file already has the next version" {
    clock_follow tc1
    echo $((31 * 86400)) >"$perimeter/clock"
    site_set version '"4"'
    waits_for challenge
    grep 'the endorsement has expired' failure
    challenge=$(tccpctl ete challenge -o name)
    round --challenge "$challenge"
    waits_for key-holders --challenge "$challenge"
    grep 'the manifest has 0 of 2 signatures' failure
    [ "$(jq -r .endorsement_not_after outcome)" = "$(operator status -o json | jq -r .endorsement_not_after)" ]
    # This is the state of a run that was killed just after it had applied the endorsement.
    echo yes >state/renewed-offline
    waits_for key-holders --challenge "$challenge"
}

@test "a site file of 0.4 founds a site that is not strict" {
    another_site 1
    sed -i '/^strict/d; /^build-options/d' site.conf
    image_release='' site_found tc1
    is_strict no
    grep -x 'needs-host-profile = true' client.conf
    refute grep -i strict client.conf screens
    # Release 0.4 writes none of these.
    sed -i -E '/^(member|boot|retired) /d' key-?.pem.ledger
    rm key-?.pem.inventory
}

@test "that site becomes strict in a month's three rounds" {
    site_set strict true
    refused 'site.conf:1: strict: strict mode needs images that pin an NTS server'
    site_set build-options '{"--nts-server=time.test", "--nts-ca=tpm-ca.pem"}'
    site_set version '"1b"'
    image_release='' refused 'site.conf:1: version: strict mode excludes this image, which is from a release before 0.5'
    site_set version '"2"'
    waits_for key-holders
    refuses --adopt approve 1
    approve 1 --adopt
    approve 2 --adopt
    month_continue withdraw endorse
    is_strict yes
    grep 'does not show what earlier releases have signed' screens
    grep -x 'needs-strict = true' client.conf
}

@test "a site becomes strict although the operator and the holders are killed at each step" {
    only_with_all
    another_site 1
    sed -i '/^strict/d' site.conf
    site_found tc1
    site_set strict true
    site_set version '"2"'
    challenge=$(tccpctl ete challenge -o name)
    for _ in allow withdraw endorse; do
        killed_at_each wait4 2 site apply site.conf --yes --challenge "$challenge"
        waits_for key-holders --challenge "$challenge"
        # The second holder is never killed, so both must end with the same inventory.
        killed_at_each /^rename 0 ete approve approval --key key-1.pem --yes --challenge "$challenge"
        approve 2 --challenge "$challenge"
        [ "$(inventory_of 1)" = "$(inventory_of 2)" ]
    done
    killed_at_each wait4 0 site apply site.conf --yes --challenge "$challenge"
    waits_for null
    is_strict yes
}

@test "a member that stays off blocks the renewal until strict mode lapses, and a rotation restores it" {
    only_with_all
    another_site 3
    site_found tc1 tc2 tc3
    sed '/^\[member tc3\]/,+1d' site.conf >fewer.conf
    run -2 tccpctl site apply fewer.conf
    [[ $output == *'tc3 keeps its copy of the seed'* ]]
    challenge=$(tccpctl ete challenge -o name)
    site_set version '"2"'
    # The manifest without tc3 was abandoned, which the holders cannot tell from a withheld one.
    waits_for key-holders
    refuses --allow-unseen approve 1
    approve 1 --allow-unseen
    approve 2 --allow-unseen
    round
    process_end tc3
    waits_for key-holders --challenge "$challenge"
    grep 'not all members work' failure
    refuses 'tc3 has not confirmed the last withdrawal' approve 1 --challenge "$challenge"
    site_set strict false
    round --challenge "$challenge"
    round --challenge "$challenge"
    waits_for hosts
    is_strict lapsed

    member_start tc3
    site_set strict true
    site_set members-epoch 2
    site_set version '"3"'
    round
    waits_for drives
    member_install tc1
    round
    waits_for drives
    member_install tc2
    member_install tc3
    waits_for null
    is_strict yes
}

@test "one of three members continues alone after the endorsement has expired too" {
    only_with_all
    another_site 3
    site_found tc1 tc2 tc3
    operator perimeter show state/bundle.tccp --text >next
    tccpctl perimeter edit next
    tccpctl ete sign next --previous state/bundle.tccp --key key-3.pem --yes
    clock_follow tc1 tc2
    process_end tc3
    echo $((31 * 86400)) >"$perimeter/clock"
    challenge=$(tccpctl ete challenge -o name)
    round --challenge "$challenge"
    process_end tc1
    run -2 site_apply
    grep -F 'tccpctl site recover site.conf tc2`' failure
    run -1 tccpctl site recover site.conf tc1 --backup state/bundle.tccp
    [[ $output == *'tc2 still runs with the seed'* ]]
    run -2 tccpctl site recover site.conf tc2
    refuses 'not the last one that this key has signed' approve 3
    recover tc2
    member_start tc1
    member_start tc3
    waits_for null
    is_strict yes
    [ "$(operator status -o json | jq .era)" = 1 ]
}

@test "a backup is restored on a new server, after a manifest that names it" {
    only_with_all
    another_site 1
    site_set strict false
    site_found tc1
    operator cluster backup last.backup --wait
    process_end tc1
    sed -i 's/member tc1/member tc2/; s/192.0.2.11/192.0.2.12/' site.conf
    run -2 tccpctl site recover site.conf tc2 --backup last.backup
    member_install tc2
    operator host evidence tc2 evidence-tc2 --wait
    run -2 tccpctl site recover site.conf tc2 --backup last.backup
    [[ $output == *'the manifest has 0 of 2 signatures'* ]]
    for key in 1 2; do
        tccpctl ete inventory --key key-$key.pem --yes evidence-tc2
        approve $key
    done
    recover tc2 --backup last.backup
    waits_for null
    operator perimeter show --closed statement
    [ "$(operator status -o json | jq -r .leader)" = tc2 ]
}

@test "a survivor that has missed a manifest gets it, with the consequences that were accepted" {
    only_with_all
    another_site 3
    site_found tc1 tc2 tc3
    operator audit export --out last.audit --wait
    process_end tc2
    site_set lease-s 40
    round
    waits_for hosts
    process_end tc1
    process_end tc3
    member_start tc2
    eventually 60 tc2 -- operator cluster status --addr relay:tc2
    recover tc2 --accept stranded-disks --audit last.audit --verbose 2>said
    grep -E 'perimeter apply state/in-force .*--accept stranded-disks' said
    [ -s state/lost-decisions.json ]
    [ "$(operator status -o json | jq -c '[.manifest_version, .strict]')" = '[2,"yes"]' ]
}
