#!/usr/bin/env bats
# What users get: a release, and a build from a git URL. Each takes a customer from `join` to `vm ssh`, on
# hosts that never see its sources.
# The tests build on each other: the first one makes the release.

load packages
load customer

# clone DIRECTORY: a checkout of this tree as it stands, with its uncommitted changes.
clone() {
    git clone -q "file://$BATS_FILE_TMPDIR/repository" "$1"
}

setup_file() {
    cd "$BATS_FILE_TMPDIR" || return
    mkdir repository
    "$TOP_SRCDIR/build-aux/copy-sources" "$TOP_SRCDIR" repository
    # The copy names this tree's commit, but the repository has its own.
    : >repository/build-aux/archive-commit
    git -C repository init -q
    git -C repository add .
    git -C repository -c user.name=test -c user.email=test@example.org commit -q -m sources
}

setup() {
    cd "$BATS_FILE_TMPDIR" || return
    version=$("$TOP_BUILDDIR/cli/tccpctl" version -o name)
    commit=$(git -C repository rev-parse --short=12 HEAD)
}

teardown() {
    hosts_finish
}

installation_serves_a_customer() {
    on n1 'tccpctl --version' | grep "$commit\$"
    hosts_configure
    hosts_add_store
    hosts_add_network
    customer_joins_launches_and_logs_in
}

@test "one command makes the tarball, the packages and the images' digests, also without cmocka" {
    clone checkout
    pkg_config_hide cmocka
    checkout/build-aux/release release --allow-newer
    [ -z "$(git -C checkout status --porcelain --ignored)" ]
    cd release
    sha256sum --check --quiet SHA256SUMS
    ls "tccp-$version.tar.xz" packages/tccp-{coordinator,nodeagent,ceph,cli,web,placement}_"$version"_amd64.deb
    ls packages/tccp-doc_"$version"_all.deb
    [ "$(grep -cE '^sha256:[0-9a-f]{64}  (node|member)-(virtual|server)$' images/DIGESTS)" = 4 ]
}

@test "lintian has no complaint" {
    lintian --allow-root --tag-display-limit 0 --fail-on error,warning release/packages/*.changes
}

@test "a build in the checkout reproduces a digest" {
    local built

    # shellcheck disable=SC2046  # the command in the file's first line
    built=$(checkout/$(sed -n '1s/^# \(.*\)VARIANT$/\1virtual/p' release/images/DIGESTS) --allow-newer --out mine member)
    grep -x "${built##* }  member-virtual" release/images/DIGESTS
}

@test "an existing directory, uncommitted changes and disagreeing versions are refused" {
    clone changed
    run changed/build-aux/release release
    [[ $output == *'release exists'* ]]
    sed -i "1s/($version)/(9.9)/" changed/debian/changelog
    run changed/build-aux/release other
    [[ $output == *'uncommitted changes'* ]]
    git -C changed -c user.name=test -c user.email=test@example.org commit -q -a -m version
    run changed/build-aux/release other
    [[ $output == *'debian/changelog begins with another'* ]]
    [ ! -e other ]
}

@test "the release's packages take a customer from join to vm ssh" {
    rm -rf checkout
    TCCP_PACKAGES=$PWD/release/packages hosts_begin laptop
    on tc1 'apt-get install -y ./packages/tccp-{coordinator,cli}_*.deb'
    on n1 'apt-get install -y ./packages/tccp-{nodeagent,cli}_*.deb'
    on laptop 'apt-get install -y ./packages/tccp-cli_*.deb'
    installation_serves_a_customer
}

@test "a build from a git URL takes a customer from join to vm ssh" {
    local host

    clone source
    (cd source && unset MAKEFLAGS MAKELEVEL && autoreconf --install && ./configure --prefix=/usr CFLAGS=-O1 &&
        make -j"$(nproc)" && make install DESTDIR="$BATS_FILE_TMPDIR/installed") >log 2>&1 || { tail -n 30 log; false; }
    rm -rf source
    mkdir no-packages
    TCCP_PACKAGES=$PWD/no-packages hosts_begin laptop
    cp -r installed "$TCCP_LAB/shared"
    for host in tc1 n1 laptop; do
        on $host 'tar -c -C installed usr | tar -x -C /; systemd-sysusers'
    done
    installation_serves_a_customer
}
