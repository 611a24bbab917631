# Messages, data files, pinned tools and the cache, for all parts of appliance/build.
# shellcheck shell=bash disable=SC2154  # appliance/build sets the variables

library_directory=/usr/lib/x86_64-linux-gnu

say()
{
    printf 'appliance/build: %s\n' "$*" >&2
}

die()
{
    say "$@"
    exit 1
}

# Runs a command, and shows the end of its output only if it fails.
quietly()
{
    "$@" >"$work/output" 2>&1 || {
        tail -n 20 "$work/output" >&2
        return 1
    }
}

need_tools()
{
    local name

    for name; do
        command -v "$name" >/dev/null || die "$name is missing. Run build-aux/install-packages appliance."
    done
}

need_files()
{
    local file

    for file; do
        [[ -f $file && -r $file ]] || die "Cannot read the file ${file@Q}."
    done
}

# rows FILE WORD...: prints the rest of each line whose first column, a list with commas, has one of the words.
rows()
{
    awk -v words="${*:2}" 'BEGIN { gsub(/ /, "|", words) }
        { sub(/\r$/, "") }
        $1 ~ "(^|,)(" words ")(,|$)" && !/^#/ { $1 = ""; print substr($0, 2) }' <"$1"
}

sha256()
{
    openssl dgst -sha256 -r | cut -c 1-64
}

# pinned TOOL ARGUMENT...: runs a tool from the pinned packages, with their libraries and an empty environment.
pinned()
{
    local program=$tools/usr/bin/$1

    [ -e "$program" ] || program=$tools/usr/sbin/$1
    (exec -c "$tools$library_directory/ld-linux-x86-64.so.2" --inhibit-cache \
        --library-path "$tools$library_directory" "$program" "${@:2}")
}

# seal_make NAME: notes that this user has made something. Seals stay in the user's own cache, whatever --cache says.
# Without a writable home there are none, and so nothing is trusted later.
seal_make()
{
    echo "$1" >"$work/seal-$1"
    install -D "$work/seal-$1" "$own_cache/seals/$1" 2>/dev/null || true
}

# The content counts, because options such as --lock can create a file with any name.
seal_exists()
{
    grep -qsxF -- "$1" "$work/seal-$1" "$own_cache/seals/$1"
}

# entry_seal DIRECTORY: prints the name of the seal for a cache entry with this name and content.
entry_seal()
{
    echo "${1##*/}-$(TAR_OPTIONS='' tar -c -C "$1" --sort=name --mtime=@0 --numeric-owner . | sha256)"
}

# cached KIND HASH COMMAND...: prints the path of a cache entry. If the entry is missing, the command makes it in the
# directory that it gets as its last argument. Builds can share a cache, and a killed build leaves no partial entry.
# The directory of --cache may come from the operator, so an entry there counts only if it is as this user has made it.
cached()
{
    local entry=$cache/$1/$2

    mkdir -p "$cache/$1"
    {
        flock 9
        if [[ $cache != "$own_cache" && -d $entry ]] && ! seal_exists "$(entry_seal "$entry")"; then
            say "Replacing $entry, which was made elsewhere or has changed."
            rm -rf "$entry"
        fi
        if [ ! -d "$entry" ]; then
            mkdir "$work/$2"
            "${@:3}" "$work/$2" >&2
            [ "$cache" = "$own_cache" ] || seal_make "$(entry_seal "$work/$2")"
            mv -T "$work/$2" "$entry"
        fi
        touch "$entry"
    } 9>"$entry.lock"
    echo "$entry"
}

# Each change of a program leaves a large entry. This keeps the latest eight, and any that a build may still be using.
cache_prune()
{
    local entry

    find "$cache/contents" -mindepth 1 -maxdepth 1 -type d -printf '%T@ %p\n' | sort -rn | tail -n +9 |
        while read -r _ entry; do
            flock "$entry.lock" find "$entry" -maxdepth 0 -mmin +30 -exec mv -t "$work" {} + 2>/dev/null || true
        done
}
