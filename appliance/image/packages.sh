# Downloads and unpacks pinned packages. Nothing is unpacked unless it has the pinned digest, and no package's
# installation scripts run.
# shellcheck shell=bash disable=SC2154  # appliance/build sets the variables

# mirror debian|security: prints the URL under which this machine's apt reaches that archive.
mirror()
{
    local variable=TCCP_${1^^}_MIRROR label=Debian suffix='' url

    [ "$1" = debian ] || label=Debian-Security suffix=-security
    url=${!variable:-}
    # shellcheck disable=SC2016  # apt expands it
    [ -n "$url" ] || url=$({
        apt-get indextargets --format '$(REPO_URI)' "Label: $label"
        # Labels are unknown until the machine has downloaded its package lists.
        apt-get indextargets --format '$(REPO_URI)' --no-release-info "Release: bookworm$suffix" 'Component: main'
    } | sed -n 1p)
    [ -n "$url" ] || die "This machine's apt sources have no $label archive. Run apt-get update, or set $variable."
    echo "${url%/}"
}

# package_verify FILE NAME DIGEST ADVICE
package_verify()
{
    local found

    found=$(sha256 <"$1")
    [ "$found" = "$3" ] || die "The package $2 has the SHA-256 digest $found, but $lock pins $3. $4"
}

# packages_download SET...: fills the cache. Prints which package is unavailable and why, if one is.
packages_download()
{
    local name version digest archive path
    local -A urls=()

    rows "$lock" "$@" | while read -r name version digest archive path; do
        [[ $digest =~ ^[0-9a-f]{64}$ && $archive =~ ^(debian|security)$ && -n $path ]] ||
            die "The line for ${name@Q} in $lock is damaged."
        [ ! -f "$cache/debs/$digest.deb" ] || continue
        if [[ -n $packages && -f $packages/${path##*/} ]]; then
            cp -- "$packages/${path##*/}" "$work/$digest.deb"
            package_verify "$work/$digest.deb" "$name" "$digest" "Delete $packages/${path##*/}."
            mv "$work/$digest.deb" "$cache/debs/"
            continue
        fi
        [ ${#urls[@]} != 0 ] || say "Downloading packages."
        [ -n "${urls[$archive]:-}" ] || urls[$archive]=$(mirror "$archive")
        if ! /usr/lib/apt/apt-helper -o Acquire::Retries=3 download-file "${urls[$archive]/#file:/copy:}/$path" \
            "$work/$digest.deb" </dev/null >"$work/output" 2>&1; then
            echo "$name $version ($(sed -n '/^E: /{s///p;q}' "$work/output"))"
            cat >/dev/null
            break
        fi
        package_verify "$work/$digest.deb" "$name" "$digest" "Check the mirror and the lock file."
        mv "$work/$digest.deb" "$cache/debs/"
    done
}

# packages_keep SET...: copies the sets from the cache to the directory of --packages.
packages_keep()
{
    local digest path

    mkdir -p -- "$packages"
    rows "$lock" "$@" | while read -r _ _ digest _ path; do
        cmp -s -- "$cache/debs/$digest.deb" "$packages/${path##*/}" ||
            cp --reflink=auto -- "$cache/debs/$digest.deb" "$packages/${path##*/}"
    done
}

usr_merged_make()
{
    local name

    for name in bin sbin lib lib64; do
        mkdir -p "$1/usr/$name"
        ln -s "usr/$name" "$1/$name"
    done
}

# packages_unpack SET TREE: also writes TREE/owners, with a line "PACKAGE PATH" for each file.
packages_unpack()
{
    local tree=$2 name digest link target

    say "Unpacking the $1 packages."
    usr_merged_make "$tree"
    rows "$lock" "$1" | while read -r name _ digest _; do
        package_verify "$cache/debs/$digest.deb" "$name" "$digest" "Delete $cache/debs/$digest.deb."
        dpkg-deb --fsys-tarfile "$cache/debs/$digest.deb" |
            tar -xv -C "$tree" --keep-directory-symlink --no-same-owner --no-same-permissions --quoting-style=literal \
                --exclude=./usr/share/{doc,man,info,locale} |
            sed -E "s,^\./(bin|sbin|lib|lib64)/,./usr/\1/,; s,^\.,$name ,"
    done >"$tree/owners"
    [ -s "$tree/owners" ] || die "$lock pins no $1 packages. Run appliance/build --refresh-lock."
    # An absolute link would lead to the build machine's own files.
    find "$tree" -type l -lname '/*' -printf '%p\t%l\n' | while IFS=$'\t' read -r link target; do
        ln -sfn "$(realpath -ms --relative-to="${link%/*}" "$tree$target")" "$link"
    done
    [ ! -d "$tree/usr/lib/modules" ] || pinned depmod -C /dev/null -b "$tree" "$(ls "$tree/usr/lib/modules")"
}

# packages_tree SET: prints the directory in which the set is unpacked.
packages_tree()
{
    cached trees "$({ rows "$lock" "$1" && declare -f packages_unpack usr_merged_make; } | sha256)" packages_unpack "$1"
}
