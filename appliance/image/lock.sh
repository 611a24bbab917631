# Turns appliance/image/packages into a lock file. apt verifies Debian's signatures on the package lists. It runs with
# the machine's proxy settings but with sources and state of its own, so the machine does not change.
# shellcheck shell=bash disable=SC2154  # appliance/build sets the variables

private_apt()
{
    "apt-$1" -c "$work/apt/config" "${@:2}"
}

private_apt_prepare()
{
    local apt=$work/apt entry='deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg]' debian security

    debian=$(mirror debian)
    security=$(mirror security)
    mkdir -p "$apt"/{lists/partial,empty}
    touch "$apt/status"
    cat >"$apt/sources.list" <<END
$entry $debian trixie main non-free-firmware
$entry $security trixie-security main non-free-firmware
END
    cat >"$apt/config" <<END
#clear APT::Update;
#clear APT::Architectures;
#clear APT::Default-Release;
APT { Architecture "amd64"; Install-Recommends "false"; Install-Suggests "false"; };
Acquire { Languages "none"; GzipIndexes "false"; };
Dir::State "$apt" { lists "$apt/lists"; status "$apt/status"; };
Dir::Cache "$apt" { pkgcache "packages.bin"; };
Dir::Etc { sourcelist "$apt/sources.list"; sourceparts "$apt/empty"; };
Dir::Etc { preferences "$apt/none"; preferencesparts "$apt/empty"; };
END
    quietly private_apt get update --error-on=any || die "Cannot download Debian's package lists."
}

# lock_resolve SET DEPENDENCIES: prints the lock's lines for a set, with the dependencies whose names match the pattern.
lock_resolve()
{
    local names versions

    names=$(rows "$parts/packages" "$1" | xargs)
    [ "$1" != compiler ] || names+=" $(rows "$top/build-aux/packages" build | sed 's/ .*//; s/.*|//' | xargs)"
    # shellcheck disable=SC2086  # a list of names
    versions=$(private_apt get install --simulate $names | awk -v names=" $names " -v pattern="$2" '
        $1 == "Inst" && (index(names, " " $2 " ") || $2 ~ pattern) { print $2 "=" substr($3, 2) }')
    # shellcheck disable=SC2086  # a list of names
    private_apt cache show $versions | awk -v set="$1" '
        /^[A-Z]/ { field[$1] = $2 }
        /^$/ && !seen[field["Package:"]]++ {
            archive = field["Filename:"] ~ /^pool\/updates\// ? "security" : "debian"
            print set, field["Package:"], field["Version:"], field["SHA256:"], archive, field["Filename:"]
        }'
}

lock_refresh()
{
    say "Pinning today's packages in $lock."
    private_apt_prepare
    {
        echo '# Written by appliance/build --refresh-lock. Columns: sets, package, version, SHA-256, archive, path.'
        {
            lock_resolve base '^z?lib'
            lock_resolve tools '^z?lib'
            lock_resolve virtual '^linux-image-'
            lock_resolve server '^linux-image-'
            lock_resolve compiler .
        } | awk '{ set = $1; $1 = ""; sets[$0] = sets[$0] "," set }
            END { for (line in sets) print substr(sets[line], 2) line }' | sort -k 2
    } >"$work/lock"
    seal_make "lock-$(lock_digest "$work/lock")"
    mv "$work/lock" "$lock"
}

# lock_satisfy SET...: downloads the sets. With --allow-newer, it may point $lock to another file.
lock_satisfy()
{
    local missing newer

    newer=$cache/newer-$(cat "$lock" "$parts/packages" | sha256 | cut -c 1-16).lock
    {
        flock 9
        if [[ $allow_newer == yes && -f $newer ]] && seal_exists "lock-$(lock_digest "$newer")"; then
            lock=$newer
            say "Using the newer packages in $lock."
        fi
        missing=$(packages_download "$@")
        if [[ $allow_newer == yes && -n $missing ]]; then
            say "Cannot download $missing."
            lock=$newer
            lock_refresh
            missing=$(packages_download "$@")
        fi
    } 9>"$cache/debs.lock"
    [ -z "$missing" ] || die "Cannot download $missing.
Debian's mirrors drop a version when a newer one replaces it. If the network is not the cause:
  To reproduce an image, give the packages that were kept with it as --packages, or see appliance/README.md.
  To make a new image, run appliance/build --refresh-lock and commit the lock file.
  For a test or a demo, add --allow-newer."
}
