# Shared by quickstart and check; sourced by bash. Expects $top, the root of the source tree.
# shellcheck shell=bash disable=SC2154  # top is the caller's

# Line numbers are enough for a backtrace, and full debug information slows down every compilation and link.
# shellcheck disable=SC2034  # for the callers, which share one build directory
BUILD_CFLAGS='-O2 -g1 -pipe'

# A miss in the cache then costs no second run of the preprocessor. This needs the compiler's option -MD.
export CCACHE_DEPEND=1
# make starts a shell for each file, and configure would choose bash, which starts more slowly.
export CONFIG_SHELL=/bin/sh

# The compiler, through ccache where there is one.
build_compiler()
{
    if command -v ccache >/dev/null 2>&1; then
        printf 'ccache gcc'
    else
        printf 'gcc'
    fi
}

# build_cores [ROOT]: prints how many cores to keep busy. That is $TCCP_CORES if it is set. Otherwise it is as many as
# the machine and the container allow, at most one for every 2 GiB of memory, and at least two. Tests give another ROOT
# for /proc and /sys.
build_cores()
{
    local cgroup=${1:-}/sys/fs/cgroup

    if [[ ${TCCP_CORES:-} =~ ^[1-9][0-9]*$ ]]; then
        printf '%s\n' "$TCCP_CORES"
        return
    fi
    [ -z "${TCCP_CORES:-}" ] || printf 'TCCP_CORES is not a positive number, and is ignored\n' >&2
    # Each line is a limit, as an amount and the amount for one core. A cgroup without a limit says "max" or -1.
    {
        printf '%s 1\n' "$(OMP_NUM_THREADS='' nproc)"
        cat "$cgroup/cpu.max" || true
        paste "$cgroup"/cpu/cpu.cfs_{quota,period}_us || true
        sed -n 's/^MemTotal: *\([0-9]*\) kB$/\1 2097152/p' "${1:-}/proc/meminfo" || true
        sed 's/$/ 2147483648/' "$cgroup/memory.max" "$cgroup/memory/memory.limit_in_bytes" || true
    } 2>/dev/null | awk '
        $1 ~ /^[0-9]+$/ && $2 > 0 && (cores == "" || $1 / $2 < cores) { cores = $1 / $2 }
        END { print (cores < 2 ? 2 : int(cores)) }'
}

# Makes ./configure where it is missing or older than what it is made from.
build_autotools()
{
    local source

    for source in "$top"/configure.ac "$top"/Makefile.am $(find "$top" -name local.mk -not -path '*/build/*'); do
        if [ ! -x "$top/configure" ] || [ ! -f "$top/Makefile.in" ] || [ "$source" -nt "$top/Makefile.in" ]; then
            (cd "$top" && autoreconf --install) || return
            # automake leaves an unchanged Makefile.in as it was; we compare its time.
            touch "$top/Makefile.in"
            return
        fi
    done
}

# build_dependency_files FOLDER: creates the missing ones. configure would start three processes for each of them.
build_dependency_files()
(
    local files

    # shellcheck disable=SC2016  # it is make's variable
    mapfile -t files < <(sed -n 's/^.*@am__quote@\(.*\)$(DEPDIR)\(.*\.Po\)@am__quote@.*/\1.deps\2/p' "$top/Makefile.in")
    [ ${#files[@]} = 0 ] || { cd "$1" && mkdir -p "${files[@]%/*}" && touch "${files[@]}"; }
)

# build_configure FOLDER CFLAGS [option of configure...]: configures FOLDER, unless it is configured so already.
# Objects made with another compiler or other options are thrown away.
build_configure()
{
    local folder=$1 flags=$2 wanted

    shift 2
    wanted="CC=$(build_compiler) $(gcc -dumpfullversion) CFLAGS=$flags $*"
    mkdir -p "$folder" || return
    if [ -f "$folder/config.status" ] && [ "$(cat "$folder/.configured" 2>/dev/null)" = "$wanted" ]; then
        return
    fi
    if [ -f "$folder/Makefile" ]; then
        make -C "$folder" -s clean >/dev/null 2>&1 || true
    fi
    build_dependency_files "$folder" || return
    # GNU ar writes the index of an archive itself.
    (cd "$folder" && "$top/configure" -q CC="$(build_compiler)" RANLIB=: CFLAGS="$flags" "$@") || return
    printf '%s\n' "$wanted" >"$folder/.configured"
}

# build_alone FOLDER COMMAND...: runs the command once nobody else builds there. ./quickstart and ./check share build/.
build_alone()
{
    mkdir -p "$1" && (flock 9 && "${@:2}" 9>&-) 9<"$1"
}

# build_announce_wait FOLDER
build_announce_wait()
{
    [ ! -d "$1" ] || flock --nonblock "$1" true ||
        printf 'Another ./check or ./quickstart is building in %s/. Waiting for it ...\n' "${1##*/}"
}

# build_unpack_dist BUILD FOLDER: makes the tarball in the configured folder BUILD, and unpacks it as FOLDER. A file that
# was there with other content is given the time of now: it may have been edited before its last object was made.
build_unpack_dist()
{
    local build=$1 folder=$2 file

    rm -rf "$build"/tccp-*.tar.xz "$folder.new"
    mkdir -p "$folder.new" && XZ_OPT=-0 make -C "$build" dist &&
        tar -x --strip-components=1 -f "$build"/tccp-*.tar.xz -C "$folder.new" || return
    find "$folder.new" \( -name '*.[ch]' -o -name '*.proto' \) -printf '%P\n' | while read -r file; do
        if [ -e "$folder/$file" ] && cmp -s "$folder/$file" "$folder.new/$file"; then
            touch -r "$folder/$file" "$folder.new/$file"
        else
            printf '%s\0' "$folder.new/$file"
        fi
    done | xargs -0 -r touch
    rm -rf "$folder" && mv "$folder.new" "$folder"
}

# Whether sudo lets this user become root; asks for a password only on a terminal.
may_become_root()
{
    local ask=(-n)

    [ ! -t 0 ] || ask=()
    [ "$(id -u)" != 0 ] && command -v sudo >/dev/null && sudo "${ask[@]}" -- true 2>/dev/null
}

# git in the source tree, which may be another user's: tests run as root.
build_git()
{
    git -c "safe.directory=$top" -C "$top" "$@"
}

# Whether the source tree's own history has this commit. A tarball and a shallow clone lack it.
build_has_commit()
{
    [ -e "$top/.git" ] && build_git cat-file -e "$1^{commit}" 2>/dev/null
}

# build_changed_since COMMIT: prints the files that differ from that commit, whether they are committed or not.
build_changed_since()
{
    build_git diff --name-only "$1" -- && build_git ls-files --others --exclude-standard
}

# The commit in build-aux/last-passed has passed ./check with the linters and the sanitizers. This prints the files that
# differ from it, and fails if the history lacks it.
build_changed_since_last_pass()
{
    local commit

    commit=$(cat "$top/build-aux/last-passed" 2>/dev/null) && build_has_commit "$commit" &&
        build_changed_since "$commit"
}

# Prints those of the files on standard input that a linter has to read. A plain ./check leaves out the files that have
# passed already, unless a linter's settings have changed.
build_files_to_lint()
{
    local changed

    if [ "${TCCP_CHECK_LEVEL:-all}" != all ] && changed=$(build_changed_since_last_pass) &&
        ! grep -qE '(^|/)\.(clang-tidy|clang-format|shellcheckrc)$|^tests/rules/ignored_assertions\.jq$' \
            <<<"$changed"; then
        grep -xFf <(printf '%s\n' "$changed") || [ $? = 1 ]
    else
        cat
    fi
}

# Whether all code and all tests are those that have passed under the sanitizers.
build_has_passed_sanitizers()
{
    local changed

    changed=$(build_changed_since_last_pass) &&
        ! grep -qvE '^$|\.md$|^tests/durations/|^build-aux/last-passed$' <<<"$changed"
}
