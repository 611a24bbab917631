#!/usr/bin/env bats
# Closed hosts whose firmware measures as that of real servers does (firmware_log.py), and several models side by side.
# The tests build on each other: the later ones follow one perimeter from its policies to its nodes.
# shellcheck disable=SC2034,SC2154  # variables are shared with the support files

load_support() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    # shellcheck source=tests/support/boots.sh
    . "$TOP_SRCDIR/tests/support/boots.sh"
    # shellcheck source=tests/system/closed_hosts/host_profile.bash
    . "$TOP_SRCDIR/tests/system/closed_hosts/host_profile.bash"
    perimeter_lease=15s
    # Model a has an application of its own and tries the network first. Model b has a PCR 0 that does not replay.
    model_a=(vendor network_first option=0001)
    model_b=(other_firmware misplaced late_driver unlogged)
}

# evidence DIRECTORY QUIRK...: a boot of another image than those for which policies are predicted.
evidence() {
    image_boot n3 old.efi "${@:2}"
    perimeter_step "$TOP_BUILDDIR/nodeagent/nodeagent" --config="$perimeter/n3/nodeagent.conf" --save-evidence="$1"
}

setup_file() {
    load_support
    [ "$(id -u)" = 0 ] || return 0
    perimeter_begin
    perimeter_make 2 3
    cd "$perimeter" || return
    rm ete/*.ledger
    sed -i '/^development/d' ./*/*.conf
    outside "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo" >&2
    image_make old.efi node 0
    image_make member.efi member 1
    image_make node.efi node 1
    evidence a "${model_a[@]}"
    evidence b "${model_b[@]}"
}

teardown_file() {
    load_support
    [ ! -f "$perimeter_place" ] || perimeter_finish
}

setup() {
    load_support
    [ "$(id -u)" = 0 ] || skip "host check needs root"
    cd "$perimeter" || return
}

# faults_of QUIRK...: prints what `host check` says of such a log.
faults_of() {
    "$firmware_log" "$@" <"$baseline/eventlog.bin" >checked.log
    perimeter_tool host check checked.log -o json | jq -r '[.suitable, .faults[].code] | join(" ")'
}

# on_server ARGUMENT...: runs tccpctl where /sys is the directory `sys`.
on_server() {
    # shellcheck disable=SC2016  # for the inner shell
    unshare --mount sh -c 'mount --bind sys /sys && exec "$@"' sh "$TOP_BUILDDIR/cli/tccpctl" "$@" \
        --tcti "$(swtpm_tcti "$perimeter/tpm/server")"
}

like() {
    perimeter_tool policy predict --force --like "$@"
}

application() {
    perimeter_tool host check a -o json | jq -r '.firmware_applications[0].digest'
}

# registers HOST: as a closed node does, which gets its volume's key only with the host profile.
registers() {
    rm -rf "$1/drive"
    unlock "$1"
}

@test "host check accepts every firmware that measures enough, and says what to change in the others" {
    [ "$(faults_of)" = true ]
    [ "$(faults_of silent)" = true ]
    [ "$(faults_of misplaced late_driver option=0003)" = true ]
    [ "$(faults_of network_first)" = "true boot-option-failed" ]
    [ "$(faults_of codeless)" = "true firmware-unmeasured" ]
    [ "$(faults_of no_variables)" = "false secure-boot-unmeasured" ]
    [ "$(faults_of secure_boot_off setup)" = "false secure-boot-off boot-attended" ]
    [ "$(faults_of shell)" = "false boot-attended" ]
    [ "$(faults_of network_program)" = "false boot-indirect" ]
    [ "$(faults_of debug)" = "false firmware-debug" ]
    faults_of setup
    run -1 perimeter_tool host check checked.log
    [[ $output == *"fix: boot again without entering the setup"*"cannot be a closed host"* ]]
    run -0 perimeter_tool host check a
    [[ $output == *'\efi\Vendor\Services.efi'*"--firmware-application $(application)"* ]]
    run -0 perimeter_tool host check b
    [[ $output == *"PCR 0 [pcr-unexplained]"* ]]
    run -1 perimeter_tool host check node.efi
    run -1 perimeter_tool host check id
    [[ $output == *"binary_bios_measurements"* ]]
}

@test "host check examines the server on which it runs" {
    local codes='[.faults[].code] | join(" ")' pcr

    mkdir sys
    swtpm_create "$perimeter/tpm/server" "$perimeter/ca"
    swtpm_start "$perimeter/tpm/server"
    [ "$(on_server host check -o json | jq -r "$codes")" = "no-uefi no-tpm no-iommu no-kvm memory-not-cleared" ]
    mkdir -p sys/{firmware/{efi/efivars,acpi/tables},class/{misc/kvm,tpm/tpm0/pcr-sha256},block/nvme0n1/{device,queue}}
    touch sys/firmware/{acpi/tables/IVRS,efi/efivars/MemoryOverwriteRequestControl-e20939be-32d4-41be-a150-897f85d49829}
    [ "$(on_server host check -o json | jq -r "$codes")" = no-event-log ]
    install -D b/eventlog.bin sys/kernel/security/tpm0/binary_bios_measurements
    for pcr in {0..7}; do
        xxd -p -u -c 32 -s $((32 * pcr)) -l 32 b/quote/pcrs_quoted.bin >"sys/class/tpm/tpm0/pcr-sha256/$pcr"
    done
    echo 4096 >sys/block/nvme0n1/queue/logical_block_size
    run -0 on_server host check
    [[ $output == *"[pcr-unexplained]"*"--sector-size 4096"*"This server can be a closed host." ]]
    export TPM2TOOLS_TCTI=swtpm:path=$perimeter/tpm/server/sock
    tpm2_nvundefine -C p 0x1c0000a
    run -0 on_server host check
    [[ $output == *"[tpm-no-certificate]"*tpm2_getekcertificate* ]]
    tpm2_changeauth -c owner earlier
    run -1 on_server host check
    [[ $output == *"owner hierarchy has a password"*"[tpm-password]"* ]]
    tpm2_changeauth -c owner -p earlier
    cp sys/class/tpm/tpm0/pcr-sha256/{0,4}
    run -1 on_server host check
    [[ $output == *"PCR 4 [log-incomplete]"* ]]
    swtpm_stop "$perimeter/tpm/server"
}

@test "no policy is predicted from a boot through the setup, a shell or another program" {
    evidence setup setup
    refuses "boot again without entering the setup" like setup --image node.efi
    refuses "boot again without entering the setup" like setup --image member.efi --values
    evidence shell shell
    refuses "ran a shell" like shell --image node.efi
    evidence network network_program
    refuses "was then given up" like network --image node.efi
    evidence blind no_variables
    refuses "Secure Boot state" like blind --image node.efi
}

@test "policies are predicted for both models, and say what the key holders need" {
    run -0 like a --image node.efi --out a.policy
    [[ $output == *"need --like a "*"--firmware-application $(application)"* ]]
    run -0 like b --image node.efi --out b.policy
    [[ $output == *"does not lead to PCR 0"* && $output != *"need --like"* ]]
    grep -q host_profile a.policy
    grep -q host_profile b.policy
    like a --like b --values --image member.efi --name members --out members.policy
    [ "$(grep -c 'pcr 0 ' members.policy)" = 2 ]
    run -64 like a --like b --image node.efi
    perimeter_tool policy learn --from b --out learned.policy
    perimeter_tool policy try learned.policy b

    cp tc1/identity tc1.example
    cp n1/identity n1.example
    perimeter_tool perimeter draft tc1.example n1.example --member-policy members.policy --node-policy a.policy \
        --node-policy b.policy --manufacturer-ca "$baseline/../ca/root.der" --operator operator.key.pub \
        --perimeter "$(cat id)" --out draft
    [ "$(grep -c 'reference .* = enforced' draft)" = 2 ]
}

@test "a key holder has to approve the firmware's application by its digest" {
    local nodes=(--image node.efi --with a.policy --with b.policy) approval=(--firmware-application "$(application)")

    closed_manifest 1 members.policy a.policy b.policy
    refuses "as --like" sign 1 "${nodes[@]}"
    refuses "as --like" sign 1 --image member.efi
    refuses "$(application), which the log calls" sign 1 "${nodes[@]}" --like a
    refuses "as --firmware-application" sign 1 --image member.efi --like a
    refuses "$(application)" sign 1 --image member.efi --like a --firmware-application "$perimeter_pcr_zero"
    run -64 sign 1 --image member.efi --like a --firmware-application "${approval[1]:0:16}"
    refuses "setup" sign 1 --image member.efi --like a --like setup "${approval[@]}"
    [ ! -e manifest.signed ]
}

@test "neither a log nor an approval lets other code precede the image" {
    local shown=(--image node.efi --like a --firmware-application "$(application)" --with edited.policy) edit

    # Another program poses as a text or stands beside one, and the approved one becomes a boot option.
    for edit in "/ kernel = /i event 4 EFI_ACTION optional = $perimeter_pcr_zero" \
        "/Booting to Boot0001/a or = $perimeter_pcr_zero" \
        "/ kernel = /i event 4 EFI_ACTION optional = $(application)"; do
        sed "$edit" a.policy >edited.policy
        closed_manifest 1 members.policy edited.policy
        refuses "PCR 4 may be" sign 1 "${shown[@]}"
    done
    # The operator's log calls a program an action, but its digest is not that of the text.
    xxd -p a/eventlog.bin | tr -d '\n' | sed "s/$(printf 'Booting to Boot0001 Option' | digest -)/$perimeter_pcr_zero/" |
        xxd -r -p >forged.log
    refuses "not the firmware's" sign 1 "${shown[@]}" --like forged.log
}

@test "members of both models form a closed coordinator" {
    local shown=(--image member.efi --image node.efi --with a.policy --with b.policy --like a/eventlog.bin
        --firmware-application "$(application)")

    closed_manifest 1 members.policy a.policy b.policy
    refuses "which is not in your inventory" sign 1 "${shown[@]}"
    inventory 1 a/eventlog.bin
    refuses "which is not in your inventory" sign 1 "${shown[@]}"
    # The log of model b does not explain its PCR 0, so only the quote shows that value.
    inventory 1 b/eventlog.bin
    refuses "firmware (PCR 0)" sign 1 "${shown[@]}"
    inventory 1 b
    sign 1 "${shown[@]}"
    inventory_begin 2
    inventory 2 a b
    [ "$(sign 2 "${shown[@]}" -o json | jq -r '.firmware_applications[]')" = "$(application)" ]
    perimeter_tool perimeter bundle bundle --root ete/perimeter.root --manifest manifest.signed
    image_boot tc1 member.efi "${model_a[@]}"
    image_boot tc2 member.efi "${model_b[@]}"
    perimeter_start tc1
    perimeter_local tc1 cluster bootstrap --out request --wait
    endorse 1 --image member.efi
    endorse 2 --image member.efi
    perimeter_local tc1 cluster bootstrap --endorsement request.endorsement --wait
    perimeter_enroll
    perimeter_ctl perimeter apply --closed request.endorsement.closed --wait
    perimeter_ctl policy upload a.policy b.policy
    perimeter_start tc2
    eventually 60 tc1 tc2 -- has_two_voters
}

@test "nodes of both models get the profile, also from a slot's boot option, and not after other code" {
    local quirks

    image_boot n2 node.efi "${model_b[@]}"
    eventually 30 tc1 -- registers n2
    for quirks in "${model_a[*]}" "vendor option=7CC0" "vendor network_first option=7CC1"; do
        # shellcheck disable=SC2086  # it is a list
        image_boot n1 node.efi $quirks
        eventually 30 tc1 -- registers n1
    done
    for quirks in "${model_a[*]} setup" "${model_a[*]} shell" "vendor network_program option=0001" "${model_b[*]::3}"; do
        # shellcheck disable=SC2086
        image_boot n1 node.efi $quirks
        run ! registers n1
        echo "$output"
        [[ $output == *@(event-unexpected|event-missing|pcr-not-allowed|secure-boot)* ]]
    done
}

@test "a member opens its seed when it starts from a slot's boot option" {
    process_end tc1
    image_boot tc1 member.efi vendor option=7CC1
    : >tc1.log
    perimeter_start tc1
    eventually 60 tc1 tc2 -- perimeter_ctl audit note "Both members are needed for this."
}
