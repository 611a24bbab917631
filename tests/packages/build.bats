#!/usr/bin/env bats
# The packages as a distribution builds them. DEB_BUILD_OPTIONS=noopt makes it faster.

load packages

@test "dpkg-buildpackage builds the source and five packages without cmocka, and lintian has no complaint" {
    cd "$BATS_TEST_TMPDIR"
    mkdir tccp
    "$TOP_SRCDIR/build-aux/copy-sources" "$TOP_SRCDIR" tccp
    pkg_config_hide cmocka
    env -C tccp -u MAKEFLAGS -u MAKELEVEL dpkg-buildpackage --no-sign --compression-level=1 >log 2>&1 ||
        { tail -n 30 log; false; }
    ls tccp-{coordinator,nodeagent,ceph,cli,web,placement}_"$("$TOP_BUILDDIR/cli/tccpctl" version -o name)"_amd64.deb
    lintian --allow-root --tag-display-limit 0 --fail-on error,warning ./*.changes
}
