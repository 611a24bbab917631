# A customer who has only an installed client, on a third host of the lab that packages.bash has set up.
# shellcheck shell=bash

# store_manual_block LANGUAGE: that block of the manual's page on the image store.
store_manual_block()
{
    sed -n "/^\`\`\`$1\$/,/^\`\`\`\$/{/^\`/!p}" "${TOP_SRCDIR:?}/docs/operate/image-store.md"
}

# Follows docs/operate/image-store.md, with the store on tc1.
hosts_add_store()
{
    store_manual_block nginx >"${TCCP_LAB:?}/shared/store.conf"
    store_manual_block sh >"$TCCP_LAB/shared/store-logins.sh"
    on tc1 '
        install -d -o www-data /srv/tccp-store/{objects,incoming}
        mkdir /etc/tccp-store /etc/tccp/store-logins
        openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=store \
            -addext subjectAltName=DNS:tc1 -keyout /etc/tccp-store/key.pem -out /etc/tccp-store/certificate.pem
        cp /etc/tccp-store/certificate.pem store-ca.pem
        cp store-ca.pem /etc/tccp
        cp store.conf /etc/nginx/sites-enabled/tccp-store
        printf "%s = \"%s\"\n" image-store https://tc1 image-store-ca /etc/tccp/store-ca.pem >>/etc/tccp/tcd.conf
        systemctl restart nginx tcd'
    on n1 '
        cp store-ca.pem /etc/tccp
        printf "%s = %s\n" image-ca \"/etc/tccp/store-ca.pem\" image-networks "{\"10.77.0.0/24\"}" \
            >>/etc/tccp/nodeagent.conf'
}

# Follows docs/guide/networks.md. The node routes between the guests and the laptop.
hosts_add_network()
{
    on n1 '
        ip link add br0 up type bridge forward_delay 0
        ip address add 10.9.0.1/24 dev br0
        echo 1 >/proc/sys/net/ipv4/ip_forward
        echo "networks = {\"lan=br0\"}" >>/etc/tccp/launcher.conf
        systemctl restart tccp-launcher'
    on laptop "ip route add 10.9.0.0/24 via $("$TOP_SRCDIR/lab/lab" address n1)"
    wait_until 60 node_is_good
    on tc1 'tccpctl network add lan --range 10.9.0.10-10.9.0.50/24 --gateway 10.9.0.1'
}

# as_dana COMMAND...: runs it in the home directory of an ordinary user, with none of the operator's settings.
as_dana()
{
    "$TOP_SRCDIR/lab/lab" in laptop runuser --login dana --command "${*@Q}" </dev/null 3>&-
}

dana()
{
    as_dana tccpctl --passphrase-file passphrase "$@"
}

# Plays the operator, who gets the public key and makes a login for the store.
admit_dana()
{
    as_dana cat .config/tccp/dana.key.pub >"$TCCP_LAB/shared/dana.key.pub"
    # shellcheck disable=SC2016  # The host's shell expands these.
    on tc1 '
        key_id=$(base64 -d dana.key.pub | sha256sum | cut -c -64) sh -e store-logins.sh
        chown -R "$(systemctl show --value --property User tcd)" /etc/tccp/store-logins
        tccpctl user add dana --role customer --public-key dana.key.pub'
}

# The three commands of docs/guide/vms.md, with a Debian guest.
customer_joins_launches_and_logs_in()
{
    local id disk

    disk=$("$TOP_SRCDIR/guest/build-cloud-image" --for-tests "${TOP_BUILDDIR:?}/tests/guest/cloud" small)
    install -m 644 "$disk" "$TCCP_LAB/shared/debian.qcow2"
    id=$(on tc1 'tccpctl ete show ete -o name')
    on laptop 'useradd --create-home --shell /bin/bash dana'
    as_dana sh -c 'echo "correct horse" >passphrase'

    dana join tc1:7440 "$id" --allow-ordinary-hosts --no-wait
    admit_dana
    dana join tc1:7440 "$id" --allow-ordinary-hosts
    dana vm launch /srv/tccp/debian.qcow2 --name web --memory 512M
    [ "$(dana vm ssh web -- hostname)" = web ]
}
