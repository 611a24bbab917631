#!/usr/bin/env bats
# docs/guide/vtpm.md with Debian: a VM with a vTPM is suspended, resumed and migrated. The tests of this file build on
# each other, because a boot takes minutes.
# network: its own

# shellcheck source=tests/system/vtpm/vtpm.bash
. "$TOP_SRCDIR/tests/system/vtpm/vtpm.bash"

setup_file() {
    local disk

    [ "$(id -u)" = 0 ] || return 0
    disk=$(outside "$TOP_SRCDIR/guest/build-cloud-image" --for-tests "$TOP_BUILDDIR/tests/guest/cloud")
    perimeter_lease=60s vtpm_perimeter 941000
    perimeter_step customer image seal "$disk" --out web --vcpu 1 --memory 384M --no-kernel-profile
    ssh-keygen -q -t ed25519 -N '' -f id_ed25519
}

in_debian() {
    local addresses

    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool vm ssh "${addresses[@]}" --perimeter "$(cat id)" --identity carol.key --timeout 900s -F none \
        -i id_ed25519 debian@safe -- -o BatchMode=yes -o IdentityAgent=none "$@" </dev/null
}

# A reboot would change the boot id and clear PCR 16.
state() {
    in_debian 'sudo tpm2_pcrread sha256:0,7,16 && cat /proc/sys/kernel/random/boot_id ~/file'
}

has_passed() {
    [ "$EPOCHSECONDS" -ge "$1" ]
}

clock_is_right() {
    local time

    time=$(in_debian date +%s) && [ $((EPOCHSECONDS - time)) -le 5 ]
}

@test "Debian finds its TPM, and seals a LUKS key to it" {
    customer vm launch web --name safe --vtpm --network lan --ssh-key id_ed25519.pub --may-migrate --wait
    eventually 900 n1 n2 -- in_debian sudo true
    in_debian sudo tpm2_pcrread sha256:0 | grep '0 *: 0x.*[1-9A-F]'
    in_debian 'set -e; date >file; sudo tpm2_pcrevent 16 file; truncate -s 2M vault
        printf recovery | sudo cryptsetup luksFormat --offset 2048 --pbkdf pbkdf2 --pbkdf-force-iterations 1000 vault -
        sudo PASSWORD=recovery systemd-cryptenroll --tpm2-device=auto --tpm2-pcrs=7 vault'
    state >before
}

@test "after a suspension, memory, disk and TPM are as they were" {
    customer vm suspend safe --wait
    eventually 30 n1 -- refute helper_of n1 tccp-tpm
    eventually 30 n2 -- refute helper_of n2 tccp-tpm
    # The next test needs a clock that has fallen behind.
    eventually 30 n1 -- has_passed $((EPOCHSECONDS + 10))
    customer vm resume safe --wait
    state | diff before -
}

@test "the clock is right after the resume, without a time server" {
    eventually 120 n1 n2 -- clock_is_right
}

@test "so they are after a migration, and systemd unlocks the volume" {
    customer vm migrate safe --wait
    state | diff before -
    in_debian 'sudo /lib/systemd/systemd-cryptsetup attach vault ~/vault - tpm2-device=auto,headless'
    in_debian test -b /dev/mapper/vault
}
