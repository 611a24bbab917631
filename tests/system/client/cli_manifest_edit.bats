#!/usr/bin/env bats
# The commands that edit the host policies in the text of a manifest, and what they and the signers warn of.

# shellcheck source=tests/system/client/offline.bash
. "$TOP_SRCDIR/tests/system/client/offline.bash"

@test "reference sets are staged, enabled, ended and taken out in a manifest's text, each time for the next version" {
    local old mid new text=ete/manifest-1.txt

    perimeter_make
    manifest_make 1 1
    printf 'policy compute {\n    pcr 0 = %s\n}\n' "$(digest pcr)" >>"$text"
    old=$(digest old) mid=$(digest mid) new=$(digest new)
    # named SET WAY VERSION
    named() {
        grep -q "^ *reference $1 = $2\$" "$text" && grep -q "^ *version = $3\$" "$text"
    }
    is_not_there() {
        ! grep -q "$1" "$text"
    }
    t policy stage members "$old" --manifest "$text"
    expect 1
    contains "$errors" "tccpctl: $text: policy members is for members"
    t policy stage compute "$old" --manifest "$text" --dry-run -o json
    expect 0
    [ "$(json .version)" = 2 ]
    is_not_there reference
    t policy stage compute "$old" --manifest "$text"
    expect 0
    named "$old" staged 2
    t policy enable compute "$old" --manifest "$text"
    expect 0
    named "$old" enforced 3
    t policy enable compute "$mid" --manifest "$text" --others-until 2080-01-01
    expect 0
    named "$old" 2080-01-01T00:00:00Z 4
    # What ends earlier does not come back, and however many others there are, it is one version.
    t policy enable compute "$new" --manifest "$text" --others-until 2085-01-01
    expect 0
    named "$old" 2080-01-01T00:00:00Z 5
    named "$mid" 2085-01-01T00:00:00Z 5
    named "$new" enforced 5
    t policy enable compute "$new" --manifest "$text"
    expect 1
    contains "$errors" "cannot edit $text: it exists already"
    t policy enable compute "$(digest more)" --manifest "$text" --others-until 2020-01-01
    expect 64
    contains "$errors" "has passed"
    t policy rollback compute "$old" --manifest "$text" -o json
    expect 0
    [ "$(json .now)" = gone ]
    is_not_there "$old"
    [[ $(json '.next[]') != *--with* ]]
    t policy rollback compute "$old" --manifest "$text"
    expect 4
    # It was enabled and watched for a while; now the others may end.
    t policy enable compute "$(digest newest)" --manifest "$text"
    expect 0
    t policy enable compute "$(digest newest)" --manifest "$text" --others-until 2084-01-01
    expect 0
    named "$new" 2084-01-01T00:00:00Z 8
    named "$(digest newest)" enforced 8
    t policy enable compute "$(digest newest)" --manifest "$text" --others-until 2084-01-01
    expect 1
    contains "$errors" "it exists already"
}

# A manifest's text with a node whose policy enforces the set "old"; lines of the policy besides.
compute_make() {
    perimeter_make
    manifest_make 1 1
    {
        printf 'node n1 {\n    ek = 000b%s\n    policy = compute\n}\n' "$(digest n1)"
        printf 'policy compute {\n    reference %s = enforced\n' "$(digest old)"
        printf '    %s\n' "$@"
        printf '}\n'
    } >>ete/manifest-1.txt
}

@test "who leaves a policy without a set that holds for good is warned, with what mends it, and so are the signers" {
    local text=ete/manifest-1.txt warning

    compute_make
    t policy enable compute "$(digest new)" --manifest "$text" --others-until 2080-01-01 -o json
    expect 0
    [ "$(json '.warnings | length')" = 0 ]
    t policy rollback compute "$(digest new)" --manifest "$text" -o json
    expect 0
    warning=$(json '.warnings[]')
    contains "$warning" "no reference set after 2080-01-01T00:00:00Z: its nodes (1) are refused from then on"
    contains "$errors" "warning: $warning"
    t ete sign "$text" --key ete/key-1.pem --yes -o json
    expect 0
    contains "$(json '.warnings | join("\n")')" "${warning%% --manifest*}"
    # As it is written there.
    [[ $warning =~ \`tccpctl\ ([^\`]*)\` ]]
    # shellcheck disable=SC2086  # words
    t ${BASH_REMATCH[1]} -o json
    expect 0
    [ "$(json '.warnings | length')" = 0 ]
    grep -q "reference $(digest old) = enforced" "$text"
}

@test "signers see what a policy leaves open, and which sets they were not shown" {
    compute_make
    printf 'policy weak {\n    pcr 0 = %s\n}\n' "$(digest pcr)" >weak.policy
    printf 'policy values {\n    pcr 0 = %s\n}\n' "$(digest pcr)" >>ete/manifest-1.txt
    t policy enable compute weak.policy --manifest ete/manifest-1.txt
    expect 0
    t ete sign ete/manifest-1.txt --with weak.policy --key ete/key-1.pem -q
    expect 64
    contains "$errors" "The whole manifest"
    t ete sign ete/manifest-1.txt --with weak.policy --key ete/key-1.pem --yes -q
    expect 0
    [[ $errors != *"The whole manifest"* ]]
    contains "$errors" "warning: policy compute, set weak (no-secure-boot): "
    contains "$errors" "warning: policy compute, set weak (no-files): "
    contains "$errors" "warning: policy compute names the reference set $(digest old), which you were not shown"
    contains "$errors" "warning: policy values does not cover PCR 7"
    [[ $errors != *"policy compute does not cover"* ]]
}

@test "a link to a manifest's text stays one when the text is edited" {
    compute_make
    chmod 640 ete/manifest-1.txt
    ln -s ete/manifest-1.txt link
    t policy enable compute "$(digest new)" --manifest link
    expect 0
    t node replace n1 --ek "000b$(digest n2)" --manifest link
    expect 0
    [ -L link ]
    [ "$(stat -c %a ete/manifest-1.txt)" = 640 ]
    grep -q 'version = 3' ete/manifest-1.txt
}

@test "a policy whose last set is taken out is judged by PCRs alone, which is said" {
    compute_make "pcr 0 = $(digest pcr)"
    cp ete/manifest-1.txt before.txt
    t policy rollback compute "$(digest old)" --manifest ete/manifest-1.txt
    expect 0
    contains "$errors" "enforces no reference set any more: its nodes (1) are judged by the listed values of PCRs alone"
    t ete sign ete/manifest-1.txt --previous before.txt --key ete/key-1.pem --yes
    expect 0
    contains "$errors" "enforces no reference set any more"
    t ete sign ete/manifest-1.txt --key ete/key-2.pem --yes
    expect 0
    [[ $errors != *"any more"* ]]
}

@test "a text is not edited into one that refuses all nodes of a policy, nor is an enforced set staged" {
    local text=ete/manifest-1.txt

    compute_make "reference $(digest ended) = 2020-01-01T00:00:00Z"
    cp "$text" before.txt
    t policy rollback compute "$(digest old)" --manifest "$text"
    expect 1
    contains "$errors" "its nodes (1) are refused"
    t policy stage compute "$(digest old)" --manifest "$text"
    expect 1
    contains "$errors" "--others-until"
    cmp before.txt "$text"
}

# edit ARGUMENT...: runs `perimeter edit` on the text of compute_make.
edit() {
    t perimeter edit ete/manifest-1.txt "$@"
}

@test "perimeter edit changes nothing if one of its changes is wrong" {
    compute_make
    cp ete/manifest-1.txt before.txt
    printf '# Learned.\npolicy members {\n    pcr 0 = %s\n}\n' "$(digest new)" >good
    edit --policy good --epoch 0
    expect 64
    edit --policy <(sed 's/members/member/' good)
    expect 4
    contains "$errors" "that of its members is called members"
    edit --policy <(sed 's/members/compute/' good)
    expect 1
    contains "$errors" "policy enable"
    sed 's/pcr 0 = /&z/' good >bad
    edit --policy bad
    expect 1
    contains "$errors" "bad:3:"
    printf 'operator eve {\n}\n' | cat good - >bad
    edit --policy bad
    expect 1
    contains "$errors" "bad:5:1: expected a single section"
    edit --replace good
    expect 1
    contains "$errors" "is not a machine's identity"
    printf 'node NAME {\n    ek = 000b%s\n    policy = POLICY\n}\n' "$(digest n1)" | tee n1 n2 >tc1
    edit --replace n1
    expect 1
    contains "$errors" "has this TPM already"
    edit --replace n2
    expect 4
    edit --replace tc1
    expect 4
    contains "$errors" "is a member, not a node"
    cmp before.txt ete/manifest-1.txt
    t ete sign ete/manifest-1.txt --key ete/key-1.pem --yes
    t perimeter edit ete/manifest-1.signed
    expect 1
    contains "$errors" "is signed"
}

@test "perimeter edit makes one next version of all its changes, and keeps comments, CRLF and the BOM" {
    local text=ete/manifest-1.txt

    compute_make
    sed -i '1s/^/\xef\xbb\xbf# Ours.\r\n/; s/version = 1/& # Raised by hand./; s/2090-01-01/2021-01-01/; s/$/\r/' "$text"
    cp "$text" before.txt
    printf 'policy members {\r\n    pcr 0 = %s\r\n}' "$(digest new)" >members.policy
    printf 'member NAME {\n    ek = 000b%s\n    ak = 000b%s\n    address = HOST:7440\n}\n' "$(digest a)" "$(digest b)" \
        >tc1.example
    printf 'node n1 {\n    ek = 000b%s\n    policy = POLICY\n}\n' "$(digest c)" >entry
    edit --validity 30d --epoch next --policy members.policy --replace tc1.example --replace entry -o json
    expect 0
    [ "$(json '[.version, .epoch, (.not_after | fromdate - now) / 86400 | round] | @csv')" = 2,2,30 ]
    contains "$errors" "~ member tc1    REPLACED"
    contains "$errors" "~ node n1    REPLACED"
    [ "$(head -n 1 "$text")" = $'\xef\xbb\xbf# Ours.\r' ]
    [ "$(grep -cv $'\r$' "$text")" = 0 ]
    grep -q 'version = 2 # Raised by hand' "$text"
    grep -q 'address = 127.0.0.1:7001' "$text"
    [ "$(grep pcr "$text")" = "    pcr 0 = $(digest new)"$'\r' ]
    t ete sign "$text" --previous before.txt --key ete/key-1.pem --yes
    expect 0
    # The member is replaced once more, and an earlier epoch is restored.
    sed -i "s/$(digest b)/$(digest d)/" tc1.example
    edit --replace tc1.example --epoch 1 -o json
    [ "$(json '[.version, .epoch] | @csv')" = 3,1 ]
    grep -q "replaces = 000b$(digest b)" "$text"
    t perimeter edit before.txt
    expect 0
    contains "$errors" "perimeter edit before.txt --validity"
}
