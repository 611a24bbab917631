# Compiles TCCP's programs in a root directory that holds only pinned packages and the sources. The compiler sees
# nothing of the build machine: not its headers, libraries, paths, user or environment.
# shellcheck shell=bash disable=SC2154  # appliance/build sets the variables

# compiler_root_make TREE ROOT: adds the links that the packages' installation scripts would make.
compiler_root_make()
{
    cp -al "$1" "$2"
    mkdir -p "$2"/{dev,tmp}
    touch "$2/dev/null"
    ln -s mawk "$2/usr/bin/awk"
    ln -s aclocal-1.17 "$2/usr/bin/aclocal"
    ln -s automake-1.17 "$2/usr/bin/automake"
}

# compiler_run ROOT COMMAND...
compiler_run()
{
    # shellcheck disable=SC2016  # the inner shell expands it
    env -i PATH=/usr/bin:/usr/sbin:/bin:/sbin SOURCE_DATE_EPOCH=0 unshare --map-root-user --mount --net \
        sh -c 'mount --bind /dev/null "$0/dev/null" && exec chroot "$0" env -C /src "$@"' "$@"
}

# programs_compile TREE TARGETS DIRECTORY
programs_compile()
{
    local root=$work/compiler cores targets

    read -ra targets <<<"$2"
    # shellcheck source=build-aux/build.sh
    cores=$(. "$top/build-aux/build.sh" && build_cores)
    compiler_root_make "$1" "$root"
    mv "$work/src" "$root/src"
    quietly compiler_run "$root" true ||
        die "Compiling needs user namespaces, which this machine or container forbids. Allow them, or use --programs."
    say "Compiling the programs. This takes a few minutes."
    # shellcheck disable=SC2016  # the inner shell and make expand it
    quietly compiler_run "$root" sh -ec '
        autoreconf --force --install
        ./configure --prefix=/usr --sysconfdir=/etc --localstatedir=/var --disable-dependency-tracking CFLAGS=-O2 \
            TCCP_OLDEST_GCC=14
        echo "generated: \$(BUILT_SOURCES)" | make -f Makefile -f - generated
        make "$@"' sh "-j$cores" "${targets[@]}" || die "The programs did not compile."
    (cd "$root/src" && cp --parents "${targets[@]}" "$3")
}

# Prints a directory that has the programs of the wanted roles where a build directory would have them.
programs_get()
{
    local tree targets hash

    tree=$(packages_tree compiler)
    targets=$(rows "$parts/programs" init "${roles[@]}" | xargs)
    mkdir "$work/src"
    "$top/build-aux/copy-sources" "$top" "$work/src"
    hash=$({
        echo "${tree##*/} $targets"
        tar -c -C "$work/src" --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner .
    } | sha256)
    cached programs "$hash" programs_compile "$tree" "$targets"
}
