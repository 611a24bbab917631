#!/usr/bin/env bats
# tccpctl policy, offline: policies learned from captured boots, compiled, looked at, and tried on every other boot. With
# which exit code, for which reason, and what it says in JSON.
# Each test can run alone.

# shellcheck source=tests/support/tracing.sh
. "$TOP_SRCDIR/tests/support/tracing.sh"
# shellcheck source=demo/processes.sh
. "$TOP_SRCDIR/demo/processes.sh"

setup_file() {
    evidence=$BATS_FILE_TMPDIR/evidence
    export evidence
    for folder in "$TOP_SRCDIR"/tests/vectors/evidence/*/; do
        name=$(basename "$folder")
        mkdir -p "$evidence/$name/quote"
        if [ "$name" = ca ]; then
            cp "$folder"/* "$evidence/$name"
            continue
        fi
        cp "$folder"/eventlog.bin "$folder"/ima.bin "$evidence/$name"
        (cd "$folder" && cp quote.attest quote.sig ak.tpmt qualifying.bin pcrs_quoted.bin ek_rsa.tpmt ek_rsa.crt \
            "$evidence/$name/quote")
    done
}

setup() {
    folder=$(mktemp -d "${TCCP_TEST_TMP:-/tmp}/tccp-test-XXXXXX")
    cd "$folder" || return
    export HOME=$folder XDG_STATE_HOME=$folder/state XDG_CONFIG_HOME=$folder/config
    unset TCCP_ADDR TCCP_PERIMETER TCCP_IDENTITY TCCP_CONTEXT TCCP_FORMAT
    tccpctl=$TOP_BUILDDIR/cli/tccpctl
}

teardown() {
    cd /
    rm -rf "$folder"
}

# Runs tccpctl; its standard output is in $output, its messages in $errors, its exit code in $code.
t() {
    code=0
    output=$("$tccpctl" "$@" 2>"$folder/errors" </dev/null) || code=$?
    errors=$(cat "$folder/errors")
}

expect() {
    [ "$code" = "$1" ] || {
        printf 'exit code %s, expected %s\n%s\n%s\n' "$code" "$1" "$output" "$errors"
        return 1
    }
}

contains() {
    [[ $1 == *"$2"* ]] || {
        printf '%s\nlacks: %s\n' "$1" "$2"
        return 1
    }
}

json() {
    printf '%s' "$output" | jq -r "$1"
}

is() {
    [ "$1" = "$2" ] || {
        printf '%s\nexpected: %s\n' "$1" "$2"
        return 1
    }
}

# A policy of this name, learned from a folder.
learn() {
    t policy learn --name "$1" --from "$evidence/$1" --out "$1.policy" "${@:2}"
    expect 0
}

# tried POLICY FOLDER CODE VERDICT REASONS: the reasons are joined by blanks.
tried() {
    t policy try "$1" "$evidence/$2" -o json
    expect "$3"
    is "$(json .verdict)" "$4"
    is "$(json '[.reasons[].reason] | join(" ")')" "$5"
}

@test "every captured boot gets its verdict, with every reason" {
    learn good
    tried good.policy good 0 accepted ""
    tried good.policy good-reboot 0 accepted ""
    tried good.policy other-node 0 accepted ""
    tried good.policy cmdline 3 refused event-unexpected
    contains "$(json '.reasons[0].subject')" "PCR 9"
    tried good.policy tampered 3 refused file-not-allowed
    is "$(json '.reasons[0].subject')" /payload/agent
    tried good.policy violation 3 refused "file-not-allowed ima-violation file-not-allowed ima-violation"
    is "$(json '.reasons[1].subject')" /payload/conf
    is "$(json '.reasons[1].would_accept')" "except_violation = /payload/conf"
    tried good.policy secureboot 3 refused "event-unexpected event-unexpected event-unexpected event-unexpected"
    tried good.policy uki-sb 3 refused \
        "event-unexpected event-unexpected event-unexpected event-unexpected file-not-allowed"
}

@test "the kernel that was started past Secure Boot is neither accepted nor learned" {
    learn uki-sb
    tried uki-sb.policy uki-sb 0 accepted ""
    sed -E 's/events = .*/events = 0-7,9/; /event 1[0-9] /d' uki-sb.policy >fewer.policy
    t policy try fewer.policy "$evidence/secureboot" -o json
    expect 3
    is "$(json '.reasons[0].reason')" secure-boot
    contains "$(json '.reasons[0].detail')" "no image was verified"
    t policy learn --from "$evidence/secureboot"
    expect 3
    contains "$errors" "cannot learn from $evidence/secureboot: "
    contains "$errors" "missing from the boot (it measures no kernel or boot loader"
}

@test "learn writes what it can, says in the text what is open, and a gap lets nobody in" {
    t policy learn --from "$evidence/secureboot" --out bypass.policy
    expect 3
    contains "$(cat bypass.policy)" "# open: the boot (event-missing): it measures no kernel"
    contains "$(cat bypass.policy)" "= /payload/agent"
    tried bypass.policy secureboot 3 refused policy-missing
    cp -r "$evidence/good" template
    LC_ALL=C sed -i 's/ima-sig/evm-sig/; s/ima-ng/evm-ng/' template/ima.bin
    t policy learn --from template --out template.policy
    expect 3
    contains "$(cat template.policy)" "has the template evm-"
    contains "$(cat template.policy)" "EVENT_TAG initrd = "
    t policy try template.policy "$evidence/good"
    expect 3
    contains "$output" file-not-allowed
}

@test "a host whose firmware's log is full is judged by values, and not told to reboot" {
    cp -r "$evidence/good" full
    truncate -s 1000 full/eventlog.bin
    t policy learn --from full --out full.policy
    expect 3
    contains "$errors" "the firmware's log is full"
    [[ $errors != *reboot* ]]
    t policy try full.policy full
    expect 0
    tried full.policy cmdline 3 refused pcr-not-allowed
    tried full.policy tampered 3 refused file-not-allowed
    t policy learn --values --from full
    expect 0
    contains "$output" "# open: the event log does not explain these values"
    contains "$output" "pcr 9 = "
}

@test "initrd = none is seen by lint and diff, and stands only where it can be checked" {
    learn good
    sed '/ initrd = /d' good.policy >silent.policy
    sed '/ events = /a initrd = none' silent.policy >none.policy
    tried silent.policy good 3 refused policy-missing
    tried none.policy good 3 refused event-unexpected
    t policy lint none.policy
    contains "$output$errors" no-initrd
    t policy diff -v silent.policy none.policy
    contains "$output" "initrd = none"
    sed '/ events = /a initrd = none' good.policy >both.policy
    t policy compile both.policy
    expect 1
    contains "$errors" "take one of them out"
    printf 'policy p {\nevents = 4\ninitrd = none\n}\n' >blind.policy
    t policy compile blind.policy
    expect 1
    contains "$errors" "line 3, column 1: PCR 9"
}

@test "case and tabs change no policy, but for its name and its paths" {
    learn uki-sb
    sed -E '1s/policy/Policy/; 2,$s/^[^/]*/\U&/; s/EFI_[A-Z_]*/\L&/; s/ IPL / 0X0000000d /; s/ +/\t/g' uki-sb.policy >loud.policy
    t policy compile uki-sb.policy
    t policy compile loud.policy
    expect 0
    cmp uki-sb.policy.set loud.policy.set
}

@test "a violation is accepted where the policy excepts its path, and nowhere else" {
    t policy learn --name v --from "$evidence/violation" --out v.policy
    expect 0
    contains "$errors" "2 files were written while they were measured"
    tried v.policy violation 3 refused "ima-violation ima-violation"
    sed '$d' v.policy >excepted.policy
    printf '    except_violation = /payload/conf\n}\n' >>excepted.policy
    tried excepted.policy violation 0 accepted ""
    sed '$d' v.policy >other.policy
    printf '    except_violation = /payload/con\n}\n' >>other.policy
    tried other.policy violation 3 refused "ima-violation ima-violation"
}

@test "what is refused is accepted once the line that is shown is in the policy" {
    learn good
    t policy try good.policy "$evidence/tampered" -o json
    sed '$d' good.policy >mended.policy
    printf '    %s\n}\n' "$(json '.reasons[0].would_accept')" >>mended.policy
    tried mended.policy tampered 0 accepted ""
    tried mended.policy good 0 accepted ""
    t policy try good.policy "$evidence/cmdline" -o json
    sed "/$(json '.reasons[0].expected')/a $(json '.reasons[0].would_accept')" good.policy >mended.policy
    tried mended.policy cmdline 0 accepted ""
    tried mended.policy tampered 3 refused file-not-allowed
}

@test "one event more is accepted by its line before the expected event, and so is a boot without it" {
    local boots=$TOP_SRCDIR/tests/vectors/boots name

    t policy learn --from "$boots/baseline" --out baseline.policy
    t policy try baseline.policy "$boots/option-rom" -o json
    expect 3
    sed "/event 2 .*$(json '.reasons[0].expected')/i $(json '.reasons[0].would_accept')" baseline.policy >mended.policy
    for name in option-rom baseline; do
        t policy try mended.policy "$boots/$name"
        expect 0
    done
}

@test "for people each reason is a line, and the verdict a message" {
    learn good
    t policy try good.policy "$evidence/good"
    expect 0
    is "$output" ""
    contains "$errors" "accepted by policy good"
    contains "$errors" "without --ca, the TPM's manufacturer is not verified"
    t policy try good.policy "$evidence/tampered"
    expect 3
    contains "$output" "file-not-allowed /payload/agent"
    contains "$errors" "refused by policy good"
    # What is about no single thing is told in words.
    cp -r "$evidence/good" worked
    head -c 99 "$evidence/good/ima.bin" >worked/ima.bin
    t policy try good.policy worked
    expect 3
    contains "$output" "ima-log "
}

@test "evidence that does not show what is judged is neither accepted nor refused" {
    local part

    learn good
    learn uki-sb
    t policy try uki-sb.policy "$evidence/good"
    expect 1
    contains "$errors" "the evidence does not show PCRs 11"
    for part in eventlog.bin ima.bin quote/ek_rsa.tpmt quote/ek_rsa.crt; do
        cp -r "$evidence/good" fewer
        rm "fewer/$part"
        t policy try good.policy fewer --ca "$evidence/ca/rootca.der" --ca "$evidence/ca/issuercert.der"
        expect 1
        is "$output" ""
        contains "$errors" "the evidence does not show a"
        rm -r fewer
    done
}

@test "a refusal says which event it is about, or what belongs in its place" {
    learn good
    t policy try good.policy "$evidence/cmdline" -o json
    expect 3
    is "$(json '.reasons[0].subject')" "event 21, PCR 9, EVENT_TAG, in place of the load options"
    is "$(json '.reasons[0].sentence')" "the boot has an event that the policy does not expect"
    t policy try good.policy "$evidence/uki-sb" -o json
    expect 3
    contains "$(json '[.reasons[].subject] | join("\n")')" "event 4, PCR 7, EFI_VARIABLE_DRIVER_CONFIG, variable SecureBoot"
}

@test "with --ca the endorsement key is appraised too" {
    learn good
    t policy try good.policy "$evidence/good" --ca "$evidence/ca/rootca.der" --ca "$evidence/ca/issuercert.der"
    expect 0
    [[ $errors != *"without --ca"* ]]
    t policy try good.policy "$evidence/good" --ca "$evidence/ca/sb-snakeoil.der" -o json
    expect 3
    is "$(json '[.reasons[].reason] | join(" ")')" ek-chain
    # The root alone is not who issued it.
    t policy try good.policy "$evidence/good" --ca "$evidence/ca/rootca.der" -o json
    expect 3
    is "$(json '.reasons[0].reason')" ek-chain
    cp -r "$evidence/good" no-ek
    rm no-ek/quote/ek_rsa.*
    t policy try good.policy no-ek
    expect 0
    cp -r "$evidence/good" their-ek
    cp "$evidence/other-node/quote/ek_rsa.tpmt" their-ek/quote/
    t policy try good.policy their-ek --ca "$evidence/ca/rootca.der" --ca "$evidence/ca/issuercert.der" -o json
    expect 3
    is "$(json '.reasons[0].reason')" ek-mismatch
}

@test "evidence that was worked on is refused, and accuses nobody of what the quote does not cover" {
    learn good
    cp -r "$evidence/good" worked
    cp "$evidence/tampered/ima.bin" worked/
    t policy try good.policy worked -o json
    expect 3
    is "$(json '[.reasons[].reason] | join(" ")')" ima-log
    cp "$evidence/good/ima.bin" worked/
    cp "$evidence/cmdline/eventlog.bin" worked/
    t policy try good.policy worked -o json
    expect 3
    is "$(json '[.reasons[].reason] | join(" ")')" quote-digest
    head -c 99 "$evidence/good/eventlog.bin" >worked/eventlog.bin
    t policy try good.policy worked -o json
    expect 3
    is "$(json '[.reasons[].reason] | join(" ")')" event-log
    cp "$evidence/good/eventlog.bin" worked/
    printf 'another nonce' >worked/quote/qualifying.bin
    t policy try good.policy worked -o json
    expect 3
    is "$(json '[.reasons[].reason] | join(" ")')" quote-binding
    cp "$evidence/good/quote/qualifying.bin" worked/quote/
    cp "$evidence/good-reboot/quote/quote.sig" worked/quote/
    t policy try good.policy worked -o json
    expect 3
    is "$(json '[.reasons[].reason] | join(" ")')" quote-signature
    # PCRs 0 to 10 of two banks: they are shown, and it is for the appraisal to say what is wrong.
    {
        head -c 101 "$evidence/good/quote/quote.attest"
        printf '\0\0\0\2\0\13\3\377\7\0\0\4\3\377\7\0'
        tail -c 34 "$evidence/good/quote/quote.attest"
    } >worked/quote/quote.attest
    t policy try good.policy worked -o json
    expect 3
    is "$(json '[.reasons[].reason] | join(" ")')" quote-signature
    # Nor is anything learned from it.
    t policy learn --from worked
    expect 3
}

@test "what cannot be read ends with 1, and never looks like a verdict" {
    learn good
    for part in quote/quote.attest quote/quote.sig quote/ak.tpmt quote/qualifying.bin quote/pcrs_quoted.bin; do
        cp -r "$evidence/good" broken
        rm "broken/$part"
        t policy try good.policy broken
        expect 1
        contains "$errors" "$part"
        : >"broken/$part"
        for command in "try good.policy broken" "learn --from broken"; do
            # shellcheck disable=SC2086  # words
            t policy $command
            expect 1
            contains "$errors" "$part is empty"
        done
        rm -r broken
    done
    cp -r "$evidence/good" broken
    printf 'no quote' >broken/quote/quote.attest
    t policy try good.policy broken
    expect 1
    contains "$errors" "not a TPM quote"
    t policy try good.policy missing
    expect 1
    t policy try good.policy good.policy
    expect 1
    t policy try missing.policy "$evidence/good"
    expect 1
    t policy try good.policy "$evidence/good" --ca missing.der
    expect 1
    # Not a CA that did not issue the certificate: that would be a verdict.
    openssl x509 -inform DER -in "$evidence/ca/rootca.der" -noout -pubkey >root.pem
    t policy try good.policy "$evidence/good" --ca root.pem
    expect 1
    contains "$errors" "no certificate in DER form"
    printf 'policy p {\n    colour = red\n}\n' >wrong.policy
    t policy try wrong.policy "$evidence/good"
    expect 1
    t policy compile good.policy
    printf 'x' >>good.policy.set
    t policy try good.policy.set "$evidence/good"
    expect 1
    is "$output" ""
    contains "$errors" "cannot read good.policy.set: "
    # Too large to be what it says it is.
    rm -r broken
    cp -r "$evidence/good" broken
    truncate -s 1048577 broken/eventlog.bin
    t policy try good.policy broken
    expect 1
    contains "$errors" "larger than 1048576 bytes"
    # Nobody writes into it, and nobody waits for that.
    rm broken/eventlog.bin
    mkfifo broken/eventlog.bin
    code=0
    errors=$(timeout 20 "$tccpctl" policy try good.policy broken 2>&1) || code=$?
    expect 1
    contains "$errors" "eventlog.bin is not a regular file"
    t policy try good.policy
    expect 64
}

@test "an error in a text is told with its line and column" {
    while IFS='|' read -r text line column message; do
        printf '%b' "$text" >wrong.policy
        for command in compile lint; do
            t policy "$command" wrong.policy
            expect 1
            contains "$errors" "wrong.policy, line $line, column $column: "
            contains "$errors" "$message"
        done
        t policy compile wrong.policy -o json
        expect 1
        is "$(jq -r .error.code errors)" failed
    done <<'TEXTS'
policy p {\n    colour = red\n}\n|2|5|unknown key
policy p {\n    pcr 0 =\n}\n|2|12|a value is missing
policy p {\n    files = listed\n    file 12 = /x\n}\n|3|10|64 are expected
policy p {\n|1|1|is not closed
TEXTS
    : >wrong.policy
    t policy compile wrong.policy
    expect 1
    contains "$errors" "there is no section"
    [ ! -e wrong.policy.set ]
}

@test "a policy that is compiled twice gives the same bytes, and its set the same verdicts" {
    learn good
    t policy compile good.policy --out first.set -o json
    expect 0
    is "$(json .digest)" "$(sha256sum first.set | cut -d' ' -f1)"
    is "$(json .policy)" good
    is "$(json .pcrs)" 0,1,2,3,4,5,6,7,8,9,10
    is "$(json .secure_boot)" false
    is "$(json .size)" "$(stat -c %s first.set)"
    is "$(json '[.open[].code] | join(" ")')" "no-secure-boot ima-rules any-firmware"
    # Files in another order, some of them twice.
    { grep -v '^    file \|^}' good.policy; grep '^    file ' good.policy | tac; grep -m 3 '^    file ' good.policy; echo '}'; } >second.policy
    t policy compile second.policy --out second.set
    expect 0
    cmp first.set second.set
    t policy compile first.set --out third.set
    expect 0
    cmp first.set third.set
    tried first.set good 0 accepted ""
    tried first.set tampered 3 refused file-not-allowed
    t policy compile good.policy
    expect 0
    cmp first.set good.policy.set
}

@test "what a policy leaves open is listed" {
    learn good
    contains "$errors" "Secure Boot will not be required: Secure Boot is off"
    t policy lint good.policy -o json
    expect 0
    is "$(json '[.[].code] | join(" ")')" "no-secure-boot ima-rules any-firmware"
    t policy lint good.policy
    expect 0
    contains "$output" "no-secure-boot"
    contains "$output" "Secure Boot is not required"
    learn uki-sb --firmware --this-machine
    is "$errors" ""
    t policy lint uki-sb.policy -o json
    expect 0
    is "$(json '[.[].code] | join(" ")')" ima-rules
    sed -i '$d' uki-sb.policy
    printf '    except_file = /usr/\n    except_violation = /var/log/\n    pcr 14 = none\n}\n' >>uki-sb.policy
    t policy lint uki-sb.policy -o json
    is "$(json '[.[].code] | join(" ")')" "accepts-nothing ima-rules excepted-executables excepted-violations"
}

@test "files are learned from several boots, the firmware of the TPM where it is asked for" {
    t policy learn --from "$evidence/good" --from "$evidence/tampered" --out two.policy
    expect 0
    tried two.policy good 0 accepted ""
    tried two.policy tampered 0 accepted ""
    tried two.policy cmdline 3 refused event-unexpected
    # Events are the first one's.
    t policy learn --from "$evidence/good" --from "$evidence/cmdline" --out two.policy --force
    expect 0
    tried two.policy good 0 accepted ""
    tried two.policy cmdline 3 refused event-unexpected
    learn good --firmware
    tried good.policy good 0 accepted ""
    sed -i 's/firmware = .*/firmware = 0000000000000001/' good.policy
    tried good.policy good 3 refused firmware
    t policy learn --from "$evidence/good"
    expect 0
    contains "$output" "policy learned {"
    t policy learn --name one --from "$evidence/good" --out one.policy -o json
    expect 0
    is "$(json '"\(.policy) \(.file) \(.secure_boot)"')" "one one.policy false"
    is "$(json '"\(.files) \(.events) \(.size)"')" \
        "$(grep -c '^    file ' one.policy) $(grep -c '^    event ' one.policy) $(stat -c %s one.policy)"
    t policy learn
    expect 64
    t policy learn --from missing
    [ "$code" != 0 ]
    t policy learn --name "a b" --from "$evidence/good"
    expect 64
}

@test "what evidence has no log of is not judged, which is said; without any log there is no policy" {
    cp -r "$evidence/good" fewer
    rm fewer/eventlog.bin
    t policy learn --from fewer --out files.policy
    expect 0
    contains "$errors" "any boot is accepted: the first evidence has no event log"
    [[ $errors != *"any file"* ]]
    rm fewer/ima.bin
    t policy learn --from fewer --out none.policy
    expect 1
    contains "$errors" "there is nothing to learn"
    [ ! -e none.policy ]
    t policy learn --values --from fewer --out values.policy
    expect 0
    cp "$evidence/good/eventlog.bin" fewer
    t policy learn --from fewer --out boot.policy
    expect 0
    contains "$errors" "any file is accepted"
    [[ $errors != *"any boot"* ]]
}

@test "a text that people may have worked on is neither replaced by another one nor by a set" {
    learn good
    printf '# by hand\n' >>good.policy
    cp good.policy before
    ln -s good.policy link
    t policy learn --from "$evidence/good" --out good.policy
    expect 1
    contains "$errors" "--force"
    t policy predict --like "$evidence/good" --image missing --out link
    expect 1
    contains "$errors" "link exists already"
    t policy compile good.policy --out link
    expect 1
    contains "$errors" "cannot write the reference set: link exists already"
    cmp before good.policy
    t policy learn --from "$evidence/good" --out link --force
    expect 0
    [ -L link ]
    is "$(grep -c 'by hand' good.policy)" 0
    # A set is made anew as often as its text changes.
    t policy compile good.policy
    t policy compile before --out good.policy.set
    expect 0
}

# The verdict that the boots' own account names for a folder: "accepted", or the reason of the refusal.
named_verdict() {
    sed -nE "s/^\| \`$1\` \|.*\| (accepted|refused: [a-z-]+).*\|$/\1/p" "$boots/README.md" | sed 's/^refused: //'
}

@test "boots of a machine in ways that its policy has never seen get the verdict of their account" {
    local boots=$TOP_SRCDIR/tests/vectors/boots name reason subjects count=0

    t policy learn --name baseline --from "$boots/baseline" --out baseline.policy
    expect 0
    t policy compile baseline.policy
    expect 0
    while IFS='|' read -r name reason subjects; do
        is "$(named_verdict "$name")" "$reason"
        t policy try baseline.policy.set "$boots/$name" --ca "$boots/ca/root.der" --ca "$boots/ca/issuer.der" -o json
        count=$((count + 1))
        if [ "$reason" = accepted ]; then
            expect 0
            is "$(json .verdict)" accepted
            continue
        fi
        expect 3
        is "$(json .verdict)" refused
        is "$(json '.reasons[0].reason')" "$reason"
        is "$(json '[.reasons[].subject | sub("^event [0-9]+, "; "") | sub("(?<pcr>PCR [0-9]+), .*"; .pcr)] | join(" ")')" \
            "$subjects"
    done <<'BOOTS'
baseline|accepted|
baseline-reboot|accepted|
newer-dbx|accepted|
extended-pcr|quote-digest|PCR 11
changed-file|file-not-allowed|/usr/sbin/nodeagent
added-file|file-not-allowed|/etc/rc.local
other-initrd|event-unexpected|PCR 4 PCR 9 PCR 11
other-load-options|event-unexpected|PCR 4 PCR 9 PCR 11
other-signer|secure-boot|db what an image was verified with
larger-db|secure-boot|db
secure-boot-off|secure-boot|SecureBoot PCR 4
other-firmware|event-unexpected|PCR 0
firmware-without-secure-boot|secure-boot|SecureBoot PCR 0 PCR 4
option-rom|event-unexpected|PCR 2
second-option|event-unexpected|PCR 4
BOOTS
    # None was left out.
    is "$count" "$(find "$boots" -mindepth 1 -maxdepth 1 -type d ! -name ca | wc -l)"
}

@test "values of PCRs are learned alone where nothing else is wanted" {
    local boots=$TOP_SRCDIR/tests/vectors/boots name

    t policy learn --values --name members --from "$boots/baseline" --out members.policy
    expect 0
    # Every PCR of the boot but IMA's and what one machine has alone, and nothing else.
    is "$(grep -c '^    pcr ' members.policy)" 12
    is "$(grep -cvE '^(policy members \{|    pcr [0-9]+ = [0-9a-f]{64}|\})$' members.policy)" 0
    for name in baseline baseline-reboot changed-file; do
        t policy try members.policy "$boots/$name"
        expect 0
    done
    for name in newer-dbx other-initrd other-firmware; do
        t policy try members.policy "$boots/$name" -o json
        expect 3
        is "$(json '.reasons[0].reason')" pcr-not-allowed
    done
    # A second boot adds its values.
    t policy learn --values --from "$boots/baseline" --from "$boots/newer-dbx" --out two.policy
    expect 0
    is "$(grep -c '^    pcr 7 ' two.policy)" 2
    t policy try two.policy "$boots/newer-dbx"
    expect 0
    t policy learn --values --firmware --from "$boots/baseline"
    expect 64
    t policy predict --values --root / --image missing --like "$boots/baseline"
    expect 64
    for name in --root --package; do
        t policy predict --no-files "$name" / --image missing --like "$boots/baseline"
        expect 64
    done
}

@test "what one machine has alone is judged where that is asked for" {
    local boots=$TOP_SRCDIR/tests/vectors/boots

    t policy learn --from "$boots/baseline" --out any.policy
    expect 0
    contains "$errors" "PCRs 1 and 5 (boot options, NICs, disks) differ between machines"
    grep -q 'events = 0,2-4,6,9,11$' any.policy
    t policy learn --this-machine --from "$boots/baseline" --out one.policy
    expect 0
    [[ $errors != *"PCRs 1 and 5"* ]]
    grep -q 'events = 0-6,9,11$' one.policy
    t policy try one.policy "$boots/baseline-reboot"
    expect 0
    t policy try one.policy "$boots/second-option" -o json
    expect 3
    contains "$(json '.reasons[0].subject')" "PCR 1, "
    # IMA's log has to be of the boot that was quoted, and so the quote covers them all the same.
    t policy compile any.policy -o json
    contains "$(json .pcrs)" 0,1,2,3,4,5,6,7,8,9,10
}

@test "a PCR that the running system extends as well is left out of what is learned and predicted" {
    local boots=$TOP_SRCDIR/tests/vectors/boots name

    t policy learn --from "$boots/extended-pcr" --out learned.policy
    expect 0
    contains "$errors" "the running system extended PCR 11, which is not judged"
    grep -q 'events = 0,2-4,6,9$' learned.policy
    for name in extended-pcr baseline-reboot; do
        t policy try learned.policy "$boots/$name"
        expect 0
    done
    t policy try learned.policy "$boots/other-initrd"
    expect 3
}

@test "the document's example compiles, and every statement and finding stands in it" {
    local document=$TOP_SRCDIR/docs/operate/policy.md keys findings name

    awk '/^...$/ { inside = 0 } inside; /^...policy$/ { inside = 1 }' "$document" >example.policy
    t policy compile example.policy -o json
    expect 0
    is "$(json .policy)" compute
    is "$(json .files)" 1
    mapfile -t keys < <(sed -n '/^} keys\[\] = {/,/^};/s/^    {"\([a-z_]*\)".*/\1/p' \
        "$TOP_SRCDIR/lib/policy/policy_text.c")
    mapfile -t findings < <(sed -n 's/^    X(.*, "\([a-z-]*\)").*/\1/p' "$TOP_SRCDIR/lib/policy/policy_lint.h")
    [ "${#keys[@]}" -gt 10 ]
    [ "${#findings[@]}" -gt 10 ]
    for name in "${keys[@]}"; do
        grep -qE "^\|.*[\`]${name}[ \`]" "$document" || {
            printf 'no statement %s\n' "$name"
            return 1
        }
    done
    for name in "${findings[@]}"; do
        grep -q "^| $name |" "$document" || {
            printf 'no finding %s\n' "$name"
            return 1
        }
    done
}
