#!/usr/bin/env bats
# Programs report their version and commit, by whichever route the sources reached the compiler.
# The version of libraft is fixed.

setup()
{
    export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1
    cd "$BATS_TEST_TMPDIR" || return
    mkdir tree copy
    env -C "$TOP_SRCDIR" cp --parents .gitattributes build-aux/{source-commit,copy-sources} debian/rules "$PWD/tree"
    # shellcheck disable=SC2016  # git expands it
    echo '$Format:%H$' >tree/build-aux/archive-commit
    repository_make tree
    commit=$(git -C tree rev-parse HEAD | cut -c 1-12)
}

repository_make()
{
    git init -q "$1"
    git -C "$1" add .
    git -C "$1" -c user.name=test -c user.email=test@example.org commit -qm sources
}

commit_of()
{
    "$1/build-aux/source-commit" "$1"
}

@test "every program reports the version of the packages and the commit of the build" {
    local number program

    number=$(sed -n '1s/.*(\(.*\)).*/\1/p' "$TOP_SRCDIR/debian/changelog")
    cd "$TOP_BUILDDIR"
    commit=$(sed -n 's/^ *return "\(.*\)";/\1/p' lib/daemon/version_stamp.c)
    [[ $commit =~ ^([0-9a-f]{12}(-dirty)?|unknown)$ ]]
    for program in tcd/tcd nodeagent/nodeagent $(find cli nodeagent appliance/host -name 'tccp-*' -executable); do
        [ "$("$program" --version)" = "${program##*/} $number+$commit" ]
    done
    [ "$(cli/tccpctl version -o json | jq -r '.version + " " + .commit')" = "$number $commit" ]
    [ "$(cli/tccpctl version -o name)" = "$number" ]
    [[ $(cli/tccpctl --version) == *"$number"*"$commit" ]]
}

@test "a checkout and a worktree know their commit" {
    touch tree/untracked
    [ "$(commit_of tree)" = "$commit" ]
    git -C tree worktree add -q ../worktree
    ln -s worktree link
    [ "$(commit_of link)" = "$commit" ]
}

@test "another user's checkout is read and not written" {
    [ "$(id -u)" = 0 ] || skip "needs root"
    chown -R nobody tree
    [ "$(commit_of tree)" = "$commit" ]
    [ -z "$(find tree ! -user nobody)" ]
}

@test "uncommitted changes show, also in a copy" {
    echo >>tree/debian/rules
    tree/build-aux/copy-sources tree copy
    [ "$(commit_of tree)" = "$commit-dirty" ]
    [ "$(commit_of copy)" = "$commit-dirty" ]
}

@test "a checkout and its archive give the same sources for a tarball or an image" {
    mkdir archive second
    git -C tree archive HEAD | tar -x -C archive
    [ "$(commit_of archive)" = "$commit" ]
    tree/build-aux/copy-sources tree copy
    archive/build-aux/copy-sources archive second
    [ "$(commit_of copy)" = "$commit" ]
    diff -r copy second
}

@test "a tarball keeps its commit in a packager's repository" {
    tree/build-aux/copy-sources tree copy
    repository_make copy
    [ "$(commit_of copy)" = "$commit" ]
}

@test "a Debian source package keeps the commit of its checkout" {
    env -u MAKEFLAGS make -C tree -f debian/rules execute_after_dh_clean
    rm -rf tree/.git
    [ "$(commit_of tree)" = "$commit" ]
}

@test "sources without a record do not take the commit of a repository around them" {
    rm -rf tree/.git
    repository_make .
    [ "$(commit_of tree)" = unknown ]
}

@test "configure refuses a libraft against which our corrections are not tested" {
    [ ! -e "$TOP_SRCDIR/config.status" ] || skip "the source tree is configured itself"
    printf '%s\n' 'Name: raft' 'Description: raft' 'Version: 0.22.2' >raft.pc
    PKG_CONFIG_PATH=$PWD run "$TOP_SRCDIR/configure" -q --disable-dependency-tracking --no-create
    [ "$status" != 0 ]
    [[ $output == *"libraft 0.22.1 is needed, but found 0.22.2."* ]]
}

@test "configure refuses Debian's own compiler, and says how to get a newer one" {
    [ ! -e "$TOP_SRCDIR/config.status" ] || skip "the source tree is configured itself"
    run "$TOP_SRCDIR/configure" -q --disable-dependency-tracking --no-create CC=gcc-12
    [ "$status" != 0 ]
    [[ $output == *"GCC 16 or later is needed, but gcc-12 is version 12."*build-aux/install-gcc* ]]
    run "$TOP_SRCDIR/configure" -q --disable-dependency-tracking --no-create CC=gcc-12 TCCP_OLDEST_GCC=14
    [[ $output == *"GCC 14 or later is needed"* ]]
}
