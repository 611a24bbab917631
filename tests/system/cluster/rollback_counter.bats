#!/usr/bin/env bats
# Outside development, a member does not run without the TPM counter that reveals an old copy of its state.

index=0x1817463

setup() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    [ "$(id -u)" = 0 ] || skip "outside development a member has to lock its memory"
    perimeter_begin
    perimeter_make 1 0
    cd "$perimeter" || return 1
    perimeter_manifest 2
    sed -i '/development/d' manifest tc1/tcd.conf
    perimeter_sign
}

teardown() {
    [ -z "${perimeter:-}" ] || perimeter_finish
}

tpm() {
    TPM2TOOLS_TCTI=$(swtpm_tcti "$perimeter/tpm/tc1") "$@"
}

refuses_to_start() {
    run timeout 20 "$programs/tcd/tcd" --config=tc1/tcd.conf
    printf '%s\n' "$output"
    [ "$status" != 0 ]
    [ "$status" != 124 ]
    [[ $output == *"rollback counter cannot be used"*"tpm2_nvundefine $index"* ]]
}

@test "a member does not start if another NV index has taken the place of its counter" {
    perimeter_start tc1
    perimeter_bootstrap
    process_end tc1
    tpm tpm2_nvundefine "$index"
    tpm tpm2_nvdefine "$index" --size 8 --attributes 'ownerread|ownerwrite'
    refuses_to_start
    # The right kind of index, but with a password that tcd does not have.
    tpm tpm2_nvundefine "$index"
    tpm tpm2_nvdefine "$index" --size 8 --attributes 'nt=counter|authread|authwrite|no_da' --index-auth secret
    tpm tpm2_nvincrement "$index" --auth secret
    refuses_to_start
}

@test "no coordinator is founded on a TPM without a counter, until the advice was followed" {
    tpm tpm2_startup --clear || true # Showing its identity may have started it already.
    tpm tpm2_nvdefine "$index" --size 8 --attributes 'ownerread|ownerwrite'
    refuses_to_start
    tpm tpm2_nvundefine "$index"
    perimeter_start tc1
    perimeter_bootstrap
}
