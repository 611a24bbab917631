#!/usr/bin/env bats
# What appliance/build puts into the images of closed hosts, what it refuses, and that others get the same digest.
# Nothing boots here. Each test can run alone.
# shellcheck disable=SC2154  # bats sets stderr

setup_file() {
    export images=$BATS_FILE_TMPDIR/images cache=${XDG_CACHE_HOME:-$HOME/.cache}/tccp/appliance
    export id=tccp1-aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa lock=$TOP_SRCDIR/appliance/packages.lock

    cd "$BATS_FILE_TMPDIR" || return
    build --allow-newer --out "$images" >"$images.txt" 2>log || {
        cat log
        return 1
    }
    lock=$(grep -om 1 '/.*/newer-.*\.lock' log || echo "$lock")
}

setup() {
    bats_require_minimum_version 1.5.0
    # shellcheck source=tests/support/claims.sh
    . "$TOP_SRCDIR/tests/support/claims.sh"
    cd "$BATS_TEST_TMPDIR" || return
}

build() {
    "$TOP_SRCDIR/appliance/build" --perimeter "$id" --programs "$TOP_BUILDDIR" --lock "$lock" --out out "$@"
}

# digest_of ROLE: reads the output of a build.
digest_of() {
    grep "/$1.efi " | grep -oE '[0-9a-f]{64}$'
}

# predict DIRECTORY ROLE
predict() {
    "$TOP_BUILDDIR/cli/tccpctl" policy predict --image "$1/$2.efi" --root "$1/$2.root" \
        --like "$TOP_SRCDIR/tests/vectors/boots/secure-boot-off"
}

# Writes other.lock, which pins a version of chrony that no cache has, and points the build to an empty mirror.
other_lock_make() {
    awk '$2 == "chrony" { $4 = sprintf("%064d", 0); $6 = "chrony.deb" } 1' "$lock" >other.lock
    mkdir mirror
    export TCCP_DEBIAN_MIRROR=file:$PWD/mirror TCCP_SECURITY_MIRROR=file:$PWD/mirror
}

# Gives the mirror unsigned lists of the pinned packages. One package of each set depends on the rest of that set.
mirror_lists_make() {
    local suite component list

    awk 'BEGIN { head["ovmf"] = "base"; head["erofs-utils"] = "tools"; head["bash"] = "compiler"
            head["linux-image-cloud-amd64"] = "virtual"; head["linux-image-amd64"] = "server" }
        /^#/ { next }
        NR == FNR { for (i = split($1, sets, ","); i > 0; i--) members[sets[i]] = members[sets[i]] ", " $2; next }
        { printf "Package: %s\nVersion: %s\nArchitecture: amd64\nSHA256: %s\nFilename: %s\nSize: 1\n", $2, $3, $4, $6 }
        $2 in head { print "Depends:" substr(members[head[$2]], 2) }
        { print "" }' "$lock" "$lock" >Packages
    for suite in trixie{,-security}; do
        mkdir -p "mirror/dists/$suite"
        printf 'Codename: %s\nDate: %s\nSHA256:\n' "$suite" "$(date -Ru)" >"mirror/dists/$suite/Release"
        for component in main non-free-firmware; do
            list=$component/binary-amd64/Packages
            install -D Packages "mirror/dists/$suite/$list"
            echo " $(sha256sum <Packages | cut -c 1-64) $(stat -c %s Packages) $list" >>"mirror/dists/$suite/Release"
        done
    done
}

@test "a package with a wrong digest is refused, even with --allow-newer" {
    other_lock_make
    cp "$cache/debs/$(awk '$2 == "chrony" { print $4 }' "$lock").deb" mirror/chrony.deb
    run -1 build --lock other.lock --allow-newer member
    [[ $output == *"The package chrony has the SHA-256 digest "*" but other.lock pins 0000"* ]]
    [ ! -e out/member.efi ]
}

@test "a package that was damaged in the cache is refused" {
    local first

    first=$(awk '$1 ~ /^base/ { print $4; exit }' "$lock").deb
    mkdir -p cache/debs
    ln -s "$cache"/debs/* cache/debs/
    rm "cache/debs/$first"
    echo | cat "$cache/debs/$first" - >"cache/debs/$first"
    run -1 build --cache cache member
    [[ $output == *"Delete "*"/cache/debs/$first"* ]]
}

@test "a package that is gone stops the build, unless --allow-newer finds a successor in trusted lists" {
    other_lock_make
    cp other.lock before
    mirror_lists_make
    mkdir cache
    ln -s "$cache/debs" cache/
    run -1 build --cache cache --lock other.lock member
    [[ $output == *"Cannot download chrony "*"--refresh-lock"*"--allow-newer"* ]]
    run -1 build --cache cache --lock other.lock --allow-newer member
    [[ $output == *"is not signed"* ]]

    echo 'Acquire::AllowInsecureRepositories "true";' >apt.conf
    APT_CONFIG=$PWD/apt.conf run -0 build --cache cache --lock other.lock --allow-newer member
    [ "$(digest_of member <<<"$output")" = "$(digest_of member <"$images.txt")" ]
    diff "$lock" cache/newer-*.lock
    cmp other.lock before
    run -1 build --cache cache --lock other.lock member
}

@test "an image is rebuilt from the packages that were kept with it, without a mirror or a cache" {
    build --packages kept member >first
    mkdir mirror
    export TCCP_DEBIAN_MIRROR=file:$PWD/mirror TCCP_SECURITY_MIRROR=file:$PWD/mirror
    echo >>"$(compgen -G 'kept/chrony_*')"
    run -1 build --cache cache --packages kept member
    [[ $output == *'Delete kept/chrony_'* ]]
    truncate -s -1 kept/chrony_*
    build --cache cache --packages kept member | cmp - first
}

@test "early DMA is a part of the digest, and a diagnostic image never gets the profile" {
    [ "$(build --allow-early-dma node | digest_of node)" != "$(digest_of node <"$images.txt")" ]
    refute grep -qa efi=disable_early_pci_dma\ amd_iommu out/node.efi
    grep -qa efi=disable_early_pci_dma\ amd_iommu "$images/node.efi"
    build --diagnostic node
    grep -qa console=tty0 out/node.efi
    run -0 predict out node
    [[ $output == *'diagnostic image'* ]]
}

# label_of IMAGE KEY
label_of() {
    objcopy -O binary -j .osrel "$1" os-release
    sed -n "s/^$2=//p" os-release
}

@test "an image records its release, its lock file, and a word for each deviation that changes with its input" {
    local option

    [ "$(label_of "$images/member.efi" TCCP_RELEASE)" = "$(label_of "$images/member.efi" VERSION_ID)" ]
    [ "$(label_of "$images/member.efi" TCCP_LOCK)" = "$(sha256sum <"$lock" | cut -c 1-64)" ]
    grep -E '^programs:[0-9a-f]{64}$' "$images/member.deviations"
    refute grep -E '^(add|time):' "$images/member.deviations"
    refute cmp -s "$images"/{member,node}.deviations
    echo 1 >one
    echo 2 >two
    for option in /a=one /a=two /b=two; do
        SOURCE_DATE_EPOCH=7 build --add $option --version 1 member
        grep -x time:7 out/member.deviations
        grep ^add: out/member.deviations >>words
        [ "$(label_of out/member.efi TCCP_DEVIATIONS)" = "$(paste -sd , out/member.deviations)" ]
    done
    [ "$(sort -u words | wc -l)" = 3 ]
    [ "$(label_of out/member.efi TCCP_RELEASE)" = "$(label_of "$images/member.efi" TCCP_RELEASE)" ]
    predict out member
}

@test "a lock file from elsewhere is used only with consent, and is a deviation unless only its line endings differ" {
    local digest

    echo '# from the operator' | cat "$lock" - >other.lock
    digest=$(sha256sum <other.lock | cut -c 1-64)
    run -1 build --lock other.lock member
    [[ $output == *"TCCP_TRUSTED_LOCK=$digest"* ]]
    TCCP_TRUSTED_LOCK=1 run -1 build --lock other.lock member
    TCCP_TRUSTED_LOCK=$digest build --lock other.lock member
    [[ $(label_of out/member.efi TCCP_DEVIATIONS) == "lock:$digest,"* ]]
    sed 's/$/\r/' "$lock" >windows.lock
    [ "$(build --lock windows.lock member | digest_of member)" = "$(digest_of member <"$images.txt")" ]
}

@test "what others have put into the directory of --cache does not reach the image" {
    mkdir cache
    ln -s "$cache/debs" cache/
    build --cache cache member >first
    build --cache cache member 2>log | cmp - first
    refute grep -E 'Unpacking|Packing' log
    echo backdoor | tee -a cache/contents/*/initrd cache/trees/*/boot/vmlinuz-*
    build --cache cache member 2>log | cmp - first
    [ "$(grep -c Replacing log)" = 2 ]
}

@test "an image says whether it requires that a reset clears the memory" {
    objcopy -O binary -j .cmdline "$images/member.efi" cmdline
    grep -w tccp.reset=clears_memory cmdline
    build --allow-uncleared-memory member
    objcopy -O binary -j .cmdline out/member.efi cmdline
    refute grep tccp.reset cmdline
}

@test "options cannot add words to the command line or write outside the root" {
    run -2 build --perimeter "$id init=/x"
    run -2 build --epoch '1 lockdown=none'
    run -2 build --succession '1 lockdown=none'
    run -2 build --version $'1\nID=other'
    run -2 build --add "/../outside=$lock"
    run -2 build --key "$lock"
    [ ! -e out ]
}

ca_make() {
    openssl req -x509 -newkey ed25519 -nodes -subj "/CN=$1" -keyout "$1.key" -out "$1.pem"
    openssl x509 -in "$1.pem" -outform DER -out "$1.der"
}

@test "an unusable NTS server or CA is refused with its cause" {
    ca_make a
    run -2 build --nts-server time.test
    run -2 build --nts-ca a.pem
    run -2 build --nts-ca a.pem --nts-server={a..e}
    for server in 'a init=/x' a,b a:0 a:65536; do
        run -2 build --nts-ca a.pem --nts-server "$server"
    done
    : >empty
    head -n 3 a.pem | cat a.pem - >short
    cat a.der a.der >joined
    for wrong in 'a.key:private key' 'empty:no certificate' 'short:cut short' 'joined:other data' 'none:Cannot read'; do
        run -1 build --nts-server time.test --nts-ca "${wrong%:*}"
        [[ $output == *"${wrong#*:}"* ]]
    done
    [ ! -e out ]
}

@test "an image holds only the certificates of the NTS CA, however their files are encoded" {
    ca_make a
    ca_make b
    openssl x509 -text -in b.pem | cat a.pem a.key - | sed '1s/^/\xef\xbb\xbf/; s/$/\r/' >'a bundle'
    iconv -t UTF-16 b.pem >wide
    build member --nts-server={Time.test,192.0.2.1:99} --nts-ca 'a bundle' >first
    cat a.pem b.pem | cmp - out/member.root/etc/nts-ca.pem
    refute grep ^add: out/member.deviations
    grep -qaF "tccp.nts=time.test,192.0.2.1:99 tccp.nts_ca=$(cat a.der b.der | sha256sum | cut -c 1-64)" out/member.efi
    build member --nts-server={time.test,192.0.2.1:99} --nts-ca a.der --nts-ca wide | cmp - first
}

# The libraries of Ceph are 12 MB of the node's image.
@test "the virtual images keep their size limits" {
    [ "$(stat -c %s "$images/node.efi")" -le 65000000 ]
    [ "$(stat -c %s "$images/member.efi")" -le 31000000 ]
}

@test "the roots have no shell, script or program beyond the known ones" {
    local common=(chronyd ip mke2fs modprobe tccp-host tccp-init tune2fs)

    programs_of() { find "$images/$1.root" -type f -perm /111 ! -name '*.so' ! -name '*.so.*' -printf '%f\n' | sort; }
    diff <(programs_of member) <(printf '%s\n' "${common[@]}" tcd | sort)
    diff <(programs_of node) \
        <(printf '%s\n' "${common[@]}" nodeagent qemu-system-x86_64 swtpm \
            tccp-{disk,fetch,launcher,monitor,port,rbd,tpm} | sort)
    refute grep -rIl '^#!' "$images"/*.root
    [ -z "$(find "$images"/*.root -perm /6000 -o -name '*pstore*')" ]
    [ "$(stat -c %a "$images/node.root/usr/bin/qemu-system-x86_64")" = 711 ]
}

@test "each program finds its libraries in its root" {
    local root program

    for root in "$images"/*.root; do
        for program in $(cd "$root" && find usr/bin usr/sbin -type f); do
            unshare --map-root-user --root="$root" /lib64/ld-linux-x86-64.so.2 --list "/$program" >/dev/null
        done
    done
}

@test "policy predict reads both archives of the initrd, and misses no file that a node needs" {
    objcopy -O binary -j .osrel "$images/node.efi" os-release
    grep -x ID=tccp-node os-release
    run -0 --separate-stderr predict "$images" node
    grep "$(sha256sum <os-release | cut -c 1-64) = /os-release" <<<"$output"
    grep ' = /root.erofs' <<<"$output"
    # The recorded boot had Secure Boot off, so that it accepts any image.
    refute grep -i warning <(grep -v 'Secure Boot' <<<"$stderr")
}

@test "a signed image has the digest of the unsigned one, and the firmware will measure that digest" {
    local digest

    digest=$(digest_of member <"$images.txt")
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=signer -keyout key -out cert 2>/dev/null
    [ "$(build --key key --cert cert member | digest_of member)" = "$digest" ]
    sbverify --cert cert out/member.efi
    predict out member | grep "$digest"
    predict "$images" member | grep "$digest"
}

@test "the key for setup mode has a valid date in January too" {
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=signer -keyout key -out cert 2>/dev/null
    SOURCE_DATE_EPOCH=$(date -u -d '2027-01-31 10:20:30' +%s) build --key key --cert cert member
    [ "$(od -An -tu1 -N7 out/secure-boot.auth | xargs)" = '235 7 1 31 10 20 30' ]
}

@test "perimeter, epoch and version change the digest without packing the root again" {
    local option

    digest_of member <"$images.txt" >digests
    for option in "--perimeter=${id/aaa/bbb}" --epoch=2 --version=2 "--succession=1-$(printf %064d 0)"; do
        build "$option" member 2>>log | digest_of member >>digests
    done
    [ "$(sort -u digests | wc -l)" = 5 ]
    refute grep Packing log
}

@test "--add brings a program's libraries, and a changed file is not taken from the cache" {
    [ ! -e "$images/member.root/usr/lib/x86_64-linux-gnu/libnftables.so.1" ]
    cp "$images/node.root/usr/sbin/tccp-port" program
    build --add /usr/sbin/tcd=program member
    [ -f out/member.root/usr/lib/x86_64-linux-gnu/libnftables.so.1 ]
    echo >>program
    build --add /usr/sbin/tcd=program member
    cmp program out/member.root/usr/sbin/tcd
}

@test "guests with Secure Boot get Microsoft's CAs of 2011 and of 2023" {
    local name

    virt-fw-vars --input "$images/node.root/usr/share/OVMF/OVMF_VARS_4M.ms.fd" --print --verbose >variables
    for name in 'Corporation KEK CA 2011' 'Corporation KEK 2K CA 2023'; do
        sed -n '/^name=KEK /,/^name=/p' variables | grep "subject CN=Microsoft $name"
    done
    for name in 'Microsoft Corporation UEFI CA 2011' 'Microsoft UEFI CA 2023' 'Windows UEFI CA 2023'; do
        sed -n '/^name=db /,/^name=/p' variables | grep "subject CN=$name"
    done
}

@test "the bill of materials names what each image contains, with the pinned digests" {
    contained() {
        jq -r '(.relationships[] | select(.relationshipType == "CONTAINS").relatedSpdxElement) as $id
            | .packages[] | select(.SPDXID == $id and .checksums)
            | "\(.name) \(.versionInfo) \(.checksums[0].checksumValue)"' "$images/$1.spdx.json"
    }
    contained node >node
    contained member >member
    [ "$(grep -cE '^(qemu-system-x86|ovmf|libc6|systemd-boot-efi|linux-image-[^ ]*) ' node)" = 5 ]
    grep '^libssl3t64 ' member
    refute grep qemu member
    refute grep -vxFf <(cut -d ' ' -f 2-4 "$lock") node member
    jq -e '[.SPDXID, .packages[].SPDXID] as $ids | ($ids | sort == unique and all(test("^SPDXRef-[A-Za-z0-9.-]+$")))
        and [.relationships[] | .spdxElementId, .relatedSpdxElement] - $ids == []' "$images/node.spdx.json"
}

@test "the server image fits a slot, and has microcode and the firmware that its network drivers ask for" {
    local name

    build --allow-newer --variant server node
    [ "$(stat -c %s out/node.efi)" -le $((124 << 20)) ]
    objcopy -O binary -j .initrd out/node.efi initrd
    [ "$(cpio -t <initrd | grep -cE '^kernel/x86/microcode/(GenuineIntel|AuthenticAMD).bin$')" = 2 ]
    grep -rahozP '^firmware=\K.+' out/node.root/lib/modules/*/kernel/drivers/net >wanted
    while read -rd '' name; do
        ls "out/node.root/lib/firmware/$name"
    done <wanted
}

# The second build has no git, another umask and time zone, and its cache on another kind of file system. The two share
# only the downloaded packages. Another lock file would change the image, so the later clock enters the compiler's root
# directory through the second user's own cache.
@test "two whole builds in two directories on two dates give the same images" {
    local tree second="$PWD/second build"

    mkdir -p cache "$second"/{source,cache} clock/etc
    "$TOP_SRCDIR/build-aux/copy-sources" "$TOP_SRCDIR" "$second/source"
    ln -s "$cache/debs" cache/
    "$TOP_SRCDIR/appliance/build" --perimeter "$id" --lock "$lock" --allow-newer --cache cache --out out

    gcc -shared -fPIC -o clock/etc/later.so "$TOP_SRCDIR/tests/hosts/later_clock.c"
    echo /etc/later.so >clock/etc/ld.so.preload
    cp "$(compgen -G 'cache/newer-*.lock' || echo "$lock")" used.lock
    tree=$(realpath "$(dirname cache/trees/*/usr/bin/make)/../..")
    second=$second tree=$tree TZ=Pacific/Auckland unshare --mount bash -e <<'END'
        next_year=$(date -d '1 year' +%s)
        mount -t overlay -o lowerdir=clock/etc:/etc overlay /etc
        mount -t tmpfs tmpfs "$second/cache"
        own=$second/cache/tccp/appliance
        mkdir -p "$own/trees"
        cp -rs "$cache/debs" "$own/"
        cp -a "$tree" "$own/trees/"
        cp clock/etc/* "$own/trees/${tree##*/}/etc/"
        export XDG_CACHE_HOME=$second/cache TCCP_TRUSTED_LOCK=$(sha256sum <used.lock | cut -c 1-64)
        umask 077
        "$second/source/appliance/build" --perimeter "$id" --lock used.lock --out "$second/out" </dev/null
        [ "$(env -i date +%s)" -gt "$next_year" ]
        [ "$(unshare --root="$own/trees/${tree##*/}" date +%s)" -gt "$next_year" ]
END
    refute grep -v ^lock: out/*.deviations
    diff -r --no-dereference -x '*.json' out "$second/out"
}
