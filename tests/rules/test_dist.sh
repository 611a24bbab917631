#!/bin/bash
# `make dist`, from a folder in which nothing was built. That the tarball builds, ./check shows.
set -uo pipefail

top=${TOP_SRCDIR:?}
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch" || exit

# none NUMBER CLAIM FINDINGS
none()
{
    printf '%sok %d - %s\n' "${3:+not }" "$1" "$2"
    [ -z "$3" ] || printf '%s\n' "$3" | tail -n 20 | sed 's/^/#   /'
}

# configure refuses a second build folder for such a tree; ./check never makes one.
if [ -e "$top/config.status" ]; then
    echo "1..0 # SKIP the source tree is configured itself"
    exit
fi
echo 1..3
none 1 a_tarball_is_made "$({
    "$top/configure" --disable-dependency-tracking && env -u MAKEFLAGS XZ_OPT=-0 make dist
} >log 2>&1 || cat log)"
none 2 nothing_is_compiled_for_it "$(find . -name '*.o')"
none 3 it_has_what_no_list_names "$(
    cd "$top" && printf '%s\n' lib/*/*.h docs/*/*.md ansible/roles/*/tasks/* guest/init fuzz/corpus/fuzz_text/* \
        tests/hosts/ima-policy |
        grep -vxFf <(tar -tf "$scratch"/tccp-*.tar.xz | cut -d/ -f2-)
)"
