#!/usr/bin/env bats
# docs/operate/operations.md, from empty machines to a running VM: its commands, as they stand there.

setup() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    [ "$(id -u)" = 0 ] || skip "machines are made by root"
    folder=$(mktemp -d "${TCCP_TEST_TMP:-/tmp}/tccp-test-XXXXXX")
}

teardown() {
    [ -z "${folder:-}" ] || rm -rf "$folder"
}

# The blocks that can be pasted are marked as those of a shell. The manifest is changed before it is signed, as the manual
# says: these TPMs are software.
manual() {
    sed -n '/^```sh$/,/^```$/{/^```/!p}' "$TOP_SRCDIR/docs/operate/operations.md" |
        sed "/^tccpctl ete sign manifest /i sed -i 's/^manifest {/&\\\n    development = yes/' manifest"
}

@test "whoever follows the manual has a running VM in the end" {
    local demo=$TOP_BUILDDIR/guest/demo name

    "$TOP_SRCDIR/guest/build-guest" "$demo" >&2
    mkdir "$folder/desk"
    cp "$demo/disk.raw" "$folder/desk"
    manual >"$folder/commands"
    # And then an operator wants to work on the node: a VM that may not migrate is not lost without a word.
    cat >>"$folder/commands" <<'END'
tccpctl vm get web -o json >vm.json
export TCCP_IDENTITY=$PWD/alice.key
node=$(tccpctl vm list -o json | jq -r '.[0].node')
! tccpctl node drain "$node" -o json >drain.json 2>drain.error
END
    run timeout 300 "$TOP_SRCDIR/tests/support/machines.sh" "$folder" "$folder/commands" 3>&-
    printf '%s\n' "$output" | tail -n 40
    for name in tc1 tc2 tc3 n1 n2; do
        printf '== %s\n' "$name"
        tail -n 5 "$folder/$name/log" || true
    done
    [ "$status" = 0 ]
    [ "$(jq -r .state "$folder/desk/vm.json")" = running ]
    [ "$(jq -r '"\(.vms) \(.moved) \(.left[0])"' "$folder/desk/drain.json")" = "1 0 web" ]
    grep -q 'is not empty: web' "$folder/desk/drain.error"
}
