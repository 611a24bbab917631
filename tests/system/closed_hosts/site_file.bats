#!/usr/bin/env bats
# What `site apply` and `ete approve` say about wrong files. site_apply.bats installs a site.
# Each test can run alone.

# shellcheck source=tests/support/tracing.sh
. "$TOP_SRCDIR/tests/support/tracing.sh"

setup() {
    bats_require_minimum_version 1.5.0
    cd "$BATS_TEST_TMPDIR" || return
    export HOME=$PWD XDG_CONFIG_HOME='' XDG_STATE_HOME=''
    # shellcheck disable=SC2016  # the page's fences
    sed -n '/^```ini/,/^```$/p' "$TOP_SRCDIR/docs/operate/site.md" | sed '/^`/d' >example.conf
}

tccpctl() {
    "$TOP_BUILDDIR/cli/tccpctl" "$@"
}

# refused SED-SCRIPT TEXT
refused() {
    sed "$1" example.conf >site.conf
    run -1 tccpctl site apply site.conf --no-passphrase
    echo "$output"
    [[ $output == *"$2"* ]]
}

# Makes the files that the example names.
files_make() {
    for n in 1 2 3; do
        tccpctl ete new-key key-$n.pem --no-passphrase
    done
    tccpctl user new carol --out carol.key --no-passphrase
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=ca -keyout ca.key -out tpm-ca.pem
    cp tpm-ca.pem store-ca.pem
    cp tpm-ca.pem nts-ca.pem
    mkdir store-logins
    echo nodes:secret >store-logins/nodes
}

line_of() {
    grep -n -m 1 -- "$1" example.conf | cut -d : -f 1
}

@test "site init writes the keys of the guide's example, and site apply names what is left to fill in" {
    tccpctl site init new/site.conf
    diff <(grep -oE '^([a-z-]+ =|\[.*)' example.conf) <(grep -oE '^([a-z-]+ =|\[.*)' new/site.conf)
    run -1 tccpctl site apply new/site.conf
    [[ $output == *"site.conf:$(grep -n ^name.= new/site.conf | cut -d : -f 1): this line is still to be filled in"* ]]
    [ "$(ls new)" = site.conf ]
    echo '# mine' >new/site.conf
    run ! tccpctl site init new/site.conf
    [ "$(<new/site.conf)" = '# mine' ]
}

@test "a strict file that cannot become strict is refused with its line, before anything is built" {
    local options

    options="site.conf:$(line_of ^build-options): build-options: strict mode"
    refused '/^build-options/d' "site.conf:$(line_of ^strict): strict: strict mode needs images that pin an NTS"
    refused 's/"--nts-server=[^"]*", //' "$options needs images that pin an NTS"
    refused 's/"--nts-ca/"--allow-early-dma", &/' "$options excludes --allow-early-dma"
    refused 's/"--nts-ca/"--allow-uncleared-memory", &/' "$options excludes --allow-uncleared-memory"
    refused '1i threshold = 1' 'site.conf:1: threshold: strict mode needs a majority'
    [ ! -e operator.key ]

    files_make
    run -4 tccpctl site apply example.conf --no-passphrase
    tccpctl ete succeed --key key-1.pem --root ete/perimeter.root --threshold 3 --yes
    tccpctl ete succeed --key key-2.pem --root ete/perimeter.root --yes
    pin=$(tccpctl ete show ete -o json | jq -r .succession_pin)
    refused '' "$options needs images that pin the latest succession"
    [[ $output == *"put \"--succession=$pin\""* ]]
    sed -i "s/\"--nts-ca/\"--succession\", \"$pin\", &/" site.conf
    run -4 tccpctl site apply site.conf
    [[ $output == *'../tccp/appliance/build'* ]]
}

@test "a file without the key strict is not held to strict mode, and a minority root cannot become strict" {
    files_make
    sed '/^strict/d; /^build-options/d; s/^name = .*/name = "<old>"\nthreshold = 1/' example.conf >old.conf
    run -4 tccpctl site apply old.conf --no-passphrase
    [[ $output == *'../tccp/appliance/build'* ]]
    echo 1 >state/issued-version
    refused '' "site.conf:$(line_of ^strict): strict: strict mode needs a majority"
}

@test "a mistake in a site file is named with its line, before anything is created" {
    refused 's/^bridges/brigdes/' "site.conf:$(line_of ^bridges): "
    refused 's/^\[node n1\]/[nodes n1]/' "site.conf:$(line_of 'node n1'): a section is"
    refused 's/^\[node n1\]/[node n1/' 'a section is'
    refused 's/^\[node n1\]/[member tc1]/' 'is there twice'
    refused 's/^\[node n1\]/[node tc1]/' 'has the name of another host'
    refused 's|^version = .*|version = "../1"|' "site.conf:$(line_of ^version): version"
    refused '/^\[member /,+1d' 'no section [member NAME]'
    refused '/^source/d' source
    [ ! -e operator.key ]
}

@test "a mistake in a host's keys, a network or a file is named before the images are built" {
    files_make
    refused 's|192.0.2.12/24|192.0.2.12|' "site.conf:$(line_of 192.0.2.12/24): addresses: "
    refused 's|^bridges.*|bonds = {"bond0=lacp:nic0+nic1"}|; /^networks/d' "site.conf:$(line_of ^bridges): bonds: "
    refused 's|192.0.2.12/24|192.0.2.11/24|' 'tc1 and n1 both have the address 192.0.2.11'
    refused 's|250/24|250|' "site.conf:$(line_of ^range): range: "
    refused 's|^range|mtu = 12\n&|' "site.conf:$(line_of ^range): mtu: "
    refused 's|"198.51.100.1"|"10.1.1.1"|' "site.conf:$(line_of '"198.51.100.1"'): gateway: "
    refused 's|^bridges|sector-size = 4000\n&|' "site.conf:$(line_of ^bridges): sector-size: "
    refused 's/"--nts-ca/"--check", &/' '--check builds no images'
    refused 's/"--nts-ca/"--refresh-lock", &/' "site.conf:$(line_of ^build-options): build-options: "
    refused 's|store-ca.pem|typo.pem|' 'cannot open typo.pem'
    refused 's|tpm-ca.pem|carol.key.pub|' "site.conf:$(line_of ^manufacturer-cas): manufacturer-cas: "
    sed 's/network lan/network lam/; s/carol.key.pub/karol.key.pub/' example.conf >site.conf
    run -4 tccpctl site apply site.conf
    [[ $output == *'no node has the network lam'*karol.key.pub* ]]
    [ ! -e db.key ]
}

@test "settings that cannot work are refused before the images are built" {
    local bare='/^name-servers/d; s/time.example/192.0.2.1/'

    files_make
    tccpctl user new operator --out operator.key --no-passphrase
    refused 's/key-1.pem.pub/operator.key.pub/' "operator.key.pub is the operator's own key"
    refused '/^image-networks/d' 'n1 may not download from the image store at 192.0.2.1'
    refused 's|https://192.0.2.1/|https://[fd00::1]:8443/|' 'n1 may not download from the image store at fd00::1'
    refused '/^image-ca/d' 'n1 does not know the CA of the image store'
    refused '/^name-servers/d' 'tc1 cannot resolve the time server time.example'
    refused "$bare; s|//192.0.2.1/|//store.example/|" 'n1 cannot resolve the image store store.example'
    refused "$bare; s|^.member tc2.|&\nreach = \"tc2.example\"|" 'tc1 cannot resolve the member tc2.example'
    refused '/^strict/d; /^build-options/d; s/^name-servers.*/time-servers = {"ntp.example"}/' 'time server ntp.example'
    refused 's/^zone = .*/zone = "a b"/' "site.conf:$(line_of ^zone): zone: "
    refused 's/^.member tc2./&\nzone = "a"/' 'only nodes have a zone'
}

@test "a dry run checks a new site, and creates no key, root, image or drive" {
    files_make
    sed "s|^source = .*|source = \"$TOP_SRCDIR\"|" example.conf >site.conf
    run -0 tccpctl site apply site.conf --dry-run
    [[ $output == *"operator's key"*perimeter.root*'images of version 1'*drives/n1.img*'found the coordinator'* ]]
    [ -z "$(find . -name 'operator.*' -o -name 'db.*' -o -name client.conf -o -name ete -o -name images -o -name drives)" ]
    for mistake in '/^image-ca/d' s/key-3/key-2/ s/key-3/key-4/ 's/^strict.*/&\nthreshold = 4/' s/=nts-ca/=missing/ \
        's/"--nts-ca/"--bogus", &/'; do
        sed "$mistake" site.conf >wrong.conf
        run ! tccpctl site apply wrong.conf --dry-run
    done
}

@test "two users cannot share a key or a name, and a customer without a login is named" {
    local login

    files_make
    mkdir other
    tccpctl user new carol --out other/carol.key --no-passphrase
    cp other/carol.key.pub other/operator.pub
    cp carol.key.pub dave.key.pub
    refused 's|"carol.key.pub"|&, "dave.key.pub"|' \
        "site.conf:$(line_of ^customers): customers: carol.key.pub and dave.key.pub are the same key"
    refused '1i operators = {"dave.key.pub"}' 'dave.key.pub and carol.key.pub are the same key'
    refused 's|carol.key.pub|operator.key.pub|' 'are the same key'
    refused 's|"carol.key.pub"|&, "other/carol.key.pub"|' 'give two users the same name'
    refused 's|carol.key.pub|other/operator.pub|' 'give two users the same name'
    login=store-logins/$(base64 -d carol.key.pub | sha256sum | cut -c -64)
    run -4 tccpctl site apply example.conf
    [[ $output == *"carol cannot upload images until $login "* ]]
    echo carol:secret >"$login"
    run -4 tccpctl site apply example.conf
    [[ $output != *'cannot upload'* && $output == *'../tccp/appliance/build'* ]]
}

@test "a Secure Boot certificate of another key is refused before the build" {
    files_make
    sed "s|^source = .*|source = \"$TOP_SRCDIR\"|" example.conf >site.conf
    cp tpm-ca.pem db.pem
    openssl genpkey -algorithm ed25519 -out db.key
    run ! tccpctl site apply site.conf --no-passphrase
    [[ $output == *"'db.pem' is not the certificate of the key 'db.key'"* ]]
}

@test "a change of the key holders is not ignored, and the hint starts over" {
    files_make
    sed '/^\[member tc3\]/,+1d' example.conf >site.conf
    run -4 tccpctl site apply site.conf --no-passphrase
    [[ $output == *'fewer than three members'*"site.conf:$(line_of ^source): source: "* ]]
    refused 's/^name = .*/name = "other"/' 'name` has changed'
    refused 's/key-3.pem.pub/carol.key.pub/' 'key-holders` has changed'
    refused 's/, "key-3.pem.pub"//' 'key-holders` has changed'
    refused '1i threshold = 3' 'threshold` has changed'
    rm -r ete/perimeter.root state hosts
    run -4 tccpctl site apply site.conf
    [ "$(tccpctl ete show ete -o json | jq .threshold)" = 3 ]
    mv operator.key lost
    run -4 tccpctl site apply site.conf
    [[ $output == *'operator.key is missing'* ]]
}

@test "the nodes' Ceph pool needs all its settings, and the key of its user" {
    local pool='s|^\[nodes\]|&\nceph-pool = "tccp"\nceph-monitors = {"192.0.2.21"}|'
    local key='s|^bridges|ceph-key-file = "ceph.key"\n&|'

    files_make
    refused "$pool" ceph-key-file
    printf '[client.admin]\n\tkey = %s\n' "$({ printf '\2\0'; head -c 42 /dev/urandom; } | base64)" >ceph.key
    refused "$pool; $key" 'is a keyring without the key of ceph-user'
    sed -i s/admin/tccp/ ceph.key
    refused "$pool; $key" 'has the type aes256k'
    sed -i 's/= Ag/= AQ/' ceph.key
    run ! tccpctl site apply site.conf
    [[ $output == *'../tccp/appliance/build'* ]]
}

@test "a site file from another editor is read alike" {
    sed 's/$/\r/; s/^\[node n1\]/  [ Node n1 ] # a comment/' example.conf | iconv -t UTF-16 >site.conf
    run -4 tccpctl site apply site.conf --no-passphrase
    [[ $output == *key-1.pem.pub* ]]
    files_make
    run ! tccpctl site apply site.conf
    [[ $output == *'../tccp/appliance/build'* ]]
    [ -e ete/perimeter.root ]
}

@test "operator.env sets up a shell for the site, whatever its directory is called" {
    mkdir "a \$site's"
    cd "a \$site's"
    files_make
    cp ../example.conf site.conf
    run ! tccpctl site apply site.conf --no-passphrase
    # shellcheck disable=SC1091  # the command has written it
    . ./operator.env
    [ "$TCCP_HOSTS" = "$(realpath hosts)" ]
    [ "$TCCP_ADDR" = 192.0.2.11:7440,192.0.2.13:7440,192.0.2.14:7440 ]
    [ "$TCCP_PERIMETER" = "$(tccpctl ete show ete -o name)" ]
}

@test "the operator's passphrase reaches each step" {
    run ! tccpctl site apply example.conf </dev/null
    [[ $output == *--passphrase-file* ]]
    echo 'a long passphrase' >passphrase
    run -4 tccpctl site apply example.conf --passphrase-file passphrase
    grep -q ENCRYPTED operator.key
    echo wrong >passphrase
    run -5 tccpctl site apply example.conf --passphrase-file passphrase
}

@test "ete approve refuses what is no approval" {
    run -1 tccpctl ete approve example.conf --key key-1.pem
    [[ $output == *'is not an approval'* ]]
}
