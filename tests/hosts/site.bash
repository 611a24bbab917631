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
    local request=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes)

    closed_guide '1. Collect the public keys' site.md
    # The page of release 0.4 has no command here.
    [ -z "$(closed_commands '2. Describe the site' site.md)" ] || closed_guide '2. Describe the site' site.md
    store_server_logins "$(base64 -d carol.key.pub | sha256sum | cut -c 1-64)"
    echo "the operator's passphrase" >"$perimeter/passphrase"
    "${request[@]}" -subj /CN=ca -keyout nts-ca.key -out nts-ca.pem
    "${request[@]}" -subj /CN=time -CA nts-ca.pem -CAkey nts-ca.key -keyout nts.key -out nts.pem \
        -addext basicConstraints=CA:false -addext subjectAltName=DNS:time.example
    # A guest under nested emulation can keep its host's only CPU from renewing a short lease.
    sed -n '/^```ini/,/^```$/p' "$page" | sed "/^\`/d; $1; s|^source = .*|source = \"$source\"|
        s/^variant = .*/variant = \"$variant\"\nlease-s = 120/
        s/^name-servers = .*/hosts = {\"time.example=$closed_subnet.1\"}/
        s|^image-store = .*|image-store = \"$store\"|" >site.conf
}

# Starts the site's NTS server, which is the chronyd of its first images. With -x, it leaves this machine's clock alone.
site_time_serve() {
    local tree=$PWD/images/1/member.root libraries=$PWD/images/1/member.root/usr/lib/x86_64-linux-gnu

    process_start nts "$libraries/ld-linux-x86-64.so.2" --library-path "$libraries" "$tree/usr/sbin/chronyd" \
        -x -d -4 -u root 'local stratum 1' "allow $closed_subnet" "bindaddress $closed_subnet.1" 'cmdport 0' \
        'bindcmdaddress /' "pidfile $PWD/nts.pid" 'ntsprocesses 0' \
        "ntsservercert $PWD/nts.pem" "ntsserverkey $PWD/nts.key"
    wait_until 60 bash -c ": </dev/tcp/$closed_subnet.1/4460"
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

# holders_witness NAME...: waits until `site apply` asks for signatures, and has the holders add these hosts.
holders_witness() {
    wait_until "$closed_patience_s" asks_or_has_ended
    rm -rf evidence-*
    echo "hosts='$*'" >>"$perimeter/settings"
    closed_guide 'Fill the inventories' site.md
    tccpctl ete inventory --key key-3.pem tpm-ca.pem evidence-*
}

# holders_sign HEADING: waits until `site apply` asks for signatures, and has the key holders give them.
holders_sign() {
    wait_until "$closed_patience_s" asks_or_has_ended
    [ ! -e applied ] || tail -n 20 "$run/guide.log"
    [ ! -e applied ]
    answered=$((answered + 1))
    closed_guide "$1" site.md
}

# apply_end [1]: with the argument, the command has to end with something left to do.
apply_end() {
    wait_until "$closed_patience_s" [ -e applied ]
    tail -n 20 "$run/guide.log"
    [ "$(<applied)" = "${1:-0}" ]
}
