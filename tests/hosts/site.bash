# What the tests of `site apply` on booted hosts load.
# shellcheck shell=bash disable=SC2154  # closed_enter sets the variables

# shellcheck source=tests/hosts/closed.bash
. "$TOP_SRCDIR/tests/hosts/closed.bash"

page=$TOP_SRCDIR/docs/operate/site.md

# After a failure, a `site apply` may still be waiting.
teardown_file() {
    pkill --ns $$ --nslist net -f 'tccpctl site apply' || true
    perimeter_finish
}

# site_describe SED-SCRIPT: makes the keys, and writes the page's site file with these changes.
site_describe() {
    closed_guide '1. Collect the public keys' site.md
    store_server_logins "$(base64 -d carol.key.pub | sha256sum | cut -c 1-64)"
    echo "the operator's passphrase" >"$perimeter/passphrase"
    # A guest under nested emulation can keep its host's only CPU from renewing a short lease.
    sed -n '/^```ini/,/^```$/p' "$page" | sed "/^\`/d; $1; s|^source = .*|source = \"$source\"|
        s/^variant = .*/variant = \"$variant\"\nlease-s = 120/
        s|^image-store = .*|image-store = \"$store\"|" >site.conf
}

# drive_boot NAME: writes the drive that the site has made for this host, and switches it on.
drive_boot() {
    cp --sparse=always "drives/$1.img" "$1.img"
    closed_on "$1"
}

# Enrolls the first customer, who seals the demo guest. A cloud image would be too slow under nested emulation.
site_customer() {
    local guest=$programs/guest/demo

    install -D client.conf "$perimeter/.config/tccp/config"
    cat operator.env >>"$perimeter/settings"
    closed_enter
    carol user enroll
    carol image seal "$guest/disk.raw" --out web --kernel "$guest/kernel" --initrd "$guest/initrd" \
        --append "$(cat "$guest/cmdline")" --memory 96M --vcpu 1
}

# apply_begin HEADING: starts the page's `site apply`.
apply_begin() {
    rm -f applied
    answered=$(asked_count)
    { closed_guide "$1" site.md && echo 0 || echo 1; } >applying 3>&- && mv applying applied &
}

asked_count() {
    grep -c '^Waiting: .* has 0 of 2 signatures' "$run/guide.log" || true
}

asks_or_has_ended() {
    [ -e applied ] || [ "$(asked_count)" -gt "$answered" ]
}

# holders_sign HEADING: waits until `site apply` asks for signatures, and has the key holders give them.
holders_sign() {
    wait_until "$closed_patience_s" asks_or_has_ended
    [ ! -e applied ] || tail -n 20 "$run/guide.log"
    [ ! -e applied ]
    answered=$((answered + 1))
    closed_guide "$1" site.md
}

apply_end() {
    wait_until "$closed_patience_s" [ -e applied ]
    tail -n 20 "$run/guide.log"
    [ "$(<applied)" = 0 ]
}
