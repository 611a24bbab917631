#!/usr/bin/env bats
# ./check itself, run by an ordinary user in a small automake project. Each test can run alone.

bats_require_minimum_version 1.5.0
# shellcheck source=demo/processes.sh
. "$TOP_SRCDIR/demo/processes.sh"
# shellcheck source=tests/support/claims.sh
. "$TOP_SRCDIR/tests/support/claims.sh"

# program PATH <SCRIPT
program() {
    { echo '#!/bin/bash' && cat; } >"$1"
    chmod +x "$1"
}

# Each test program notes its run in build/ran, and then runs build/NAME if a test has put one there.
project_make() {
    local name

    mkdir -p bin build-aux tests/{durations,support,unit,system}
    cp "$TOP_SRCDIR/check" .
    cp "$TOP_SRCDIR"/build-aux/{build.sh,check-*,run-test,watch-test,count-results,show-failed} build-aux
    cp "$TOP_SRCDIR"/build-aux/install-{from-conda,seaweedfs} build-aux
    cp "$TOP_SRCDIR/tests/support/releases" tests/support
    for name in build-aux/{install-packages,build-release,lint}; do
        program "$name" </dev/null
    done
    program build-aux/build-sanitized <<<'mkdir -p build/sanitize/build && cd build/sanitize/build && ../../../configure'
    for name in tests/{unit/one,system/two,system/image_store_s3}; do
        program "$name" <<'END'
echo "${0##*/}${SETTING:+=$SETTING}" >>"$TOP_SRCDIR/build/ran"
echo 1..1
[ ! -e "$TOP_SRCDIR/build/${0##*/}" ] || exec bash "$TOP_SRCDIR/build/${0##*/}"
echo "ok 1 - it works with ${TCCP_WEED:-nothing} and $MFLAGS"
END
    done
    cat >configure.ac <<'END'
AC_INIT([tccp], [0])
AC_CONFIG_AUX_DIR([build-aux])
AC_REQUIRE_AUX_FILE([tap-driver.sh])
AM_INIT_AUTOMAKE([foreign])
AC_CONFIG_FILES([Makefile])
AC_OUTPUT
END
    cat >Makefile.am <<'END'
TESTS = tests/unit/one tests/system/two tests/system/image_store_s3
AM_TESTS_ENVIRONMENT = export TOP_SRCDIR=$(abs_top_srcdir);
LOG_COMPILER = timeout 600
list-tests: ; @printf '%s\n' $(TESTS)
list-long-tests: ; @echo tests/system/image_store_s3
list-test-programs: ; @true
END
    cat >tests/plan.sh <<'END'
unit_tests=('tests/unit/*') fast_tests=(one) sanitized_tests=(one) memory_tests=(one)
when_idle() { "$@"; } # The other tests leave no idle time.
part plain First 'SETTING=a b' one two
part rest Second
END
    printf 'It **really**\n[works](page.md).\n' >README.md
    printf 'It really works\n    system/two: it works\n' >tests/claims
    printf '%s\n' 'build 60' 'tests/system/two 240' 'part-1 9000' 'part-2 9000' >tests/durations/all
    head -n 2 tests/durations/all | tee tests/durations/fast >tests/durations/normal
    sed -i 's/^progress_interval_s=.*/progress_interval_s=1/' build-aux/check-progress.sh
    autoreconf --install
}

setup_file() {
    mkdir "$BATS_FILE_TMPDIR"/{project,system}
    cd "$BATS_FILE_TMPDIR/project" || return
    project_make
    ln -s /usr/bin/* ../system
    rm -f ../system/{weed,micromamba}
    program bin/id <<<'echo 1000'
    # Like the real one, it drops the environment.
    program bin/sudo <<'END'
while [[ $1 == -* ]]; do shift; done
exec env -i PATH="$PATH" "$@"
END
}

setup() {
    cp -a "$BATS_FILE_TMPDIR/project" "$BATS_TEST_TMPDIR"
    cd -P "$BATS_TEST_TMPDIR/project" || return
    mkdir build
    run=$BATS_TEST_TMPDIR/run
    as_user=(env -i --default-signal "PATH=$PWD/bin:$BATS_FILE_TMPDIR/system")
}

teardown() {
    processes_end
}

# checks STATUS LAST-LINE OPTION...
checks() {
    : >build/ran
    run "${as_user[@]}" "TCCP_CORES=${cores:-2}" ./check "${@:3}" </dev/null 3>&-
    echo "$output"
    [ "$status" = "$1" ]
    [[ ${lines[-1]} == *"$2" ]]
}

ran() {
    [ "$(sort build/ran | paste -sd,)" = "$1" ]
}

@test "a plain check runs tests in both builds, and fails if a claim's case is skipped" {
    checks 0 '3 passed, 0 failed'
    ran one,one,two
    grep -e -j4 build/check-logs/tests/tests/unit/one.log
    sed -i 's/1\.\.1/1..2/' tests/system/two
    echo 'echo "ok 1 - another"; echo "ok 2 - it works # SKIP with --all"' >build/two
    sed -i 's/^It really works/It flies\n&/' tests/claims
    checks 1 '3 passed, 1 failed'
    [[ $output == *'"It flies" is not in the README'*'"It flies" has no case'*'has not passed: it works'* ]]
}

@test "it gives an estimate and its progress, and shows a failure while that program is still running" {
    mkfifo build/gate
    echo 'echo "not ok 1 - it breaks"; echo "# the reason"; cat gate; exit 1' >build/two
    program build-aux/lint <<<'echo "x.c: error: bad"; exit 1'
    process_start check "${as_user[@]}" TCCP_CORES=2 ./check
    wait_until 120 grep -x '   # the reason' "$run/check.log"
    grep '^This should take about 5 minutes' "$run/check.log"
    grep -x '   FAILED tests/system/two: 1 - it breaks' "$run/check.log"
    grep -x '   To repeat it: ./check tests/system/two' "$run/check.log"
    wait_until 120 grep -xE '   [2-9][0-9]% done, about .* left' "$run/check.log"
    wait_until 120 grep -x '   x.c: error: bad' "$run/check.log"
    : >build/gate
    wait_until 120 sessions_are_empty check
    [ "$(tail -n 1 "$run/check.log")" = '2 passed, 2 failed' ]
    rm build/two
    checks 0 '1 passed, 0 failed' tests/system/two
    ran two
}

@test "a crash names the command that repeats it with the settings of its part, which leaves the part's result" {
    only_with_all
    echo 'kill -KILL $$' >build/two
    checks 1 failed --part 1
    [[ $output == *'about 3 hours'*$'FAILED tests/system/two\n   To repeat it: ./check --part 1 tests/system/two\n'* ]]
    rm build/two
    checks 0 '1 passed, 0 failed' --part 1 tests/system/two
    ran 'two=a b'
    checks 0 min --list --part 1
    [[ $output != *' 0 failed'* ]]
}

@test "programs are chosen by name or directory, and one that cannot run is not left out silently" {
    checks 64 "no test program matches 'three'" two three
    [ ! -e build/Makefile ]
    checks 0 '3 passed, 0 failed' one build/../tests//system/
    [[ $output != *build-release* ]]
    checks 1 '0 passed, 1 failed' image_store_s3
    [[ $output == *"./check --all 'image_store_s3' runs only that"* ]]
    checks 1 '0 passed, 1 failed' --part 1 two image_store_s3
    [[ $output == *'is not in these parts'* ]]
}

@test "a whole run leaves the extended tests out, and fails if a claim needs one of them" {
    echo 'extended_tests=(two)' >>tests/plan.sh
    checks 1 '1 failed'
    [[ $output == *'FAILED claims'* ]]
    ran one,one
    checks 0 '1 passed, 0 failed' --extended
    ran two
    checks 0 '1 passed, 0 failed' two
    ran two
}

@test "a plain check lints what differs from the commit that has passed, and everything after a change of the settings" {
    # shellcheck source=build-aux/build.sh
    . build-aux/build.sh
    top=$PWD
    touch same edited
    git init -q
    git add same edited
    git -c user.name=test -c user.email=test@example.org commit -qm passed
    git rev-parse HEAD >build-aux/last-passed
    echo text | tee edited >added
    candidates=$'added\nedited\nsame'
    [ "$(TCCP_CHECK_LEVEL=normal build_files_to_lint <<<"$candidates")" = $'added\nedited' ]
    [ "$(TCCP_CHECK_LEVEL=all build_files_to_lint <<<"$candidates")" = "$candidates" ]
    touch .clang-tidy
    [ "$(TCCP_CHECK_LEVEL=normal build_files_to_lint <<<"$candidates")" = "$candidates" ]
    rm .clang-tidy
    printf '%040d\n' 1 >build-aux/last-passed
    [ "$(TCCP_CHECK_LEVEL=normal build_files_to_lint <<<"$candidates")" = "$candidates" ]
}

@test "the sanitizers are left out only while nothing but documents differs from the commit that has passed" {
    echo 'sanitized_tests=(one two) memory_tests=(none)' >>tests/plan.sh
    printf '%s\n' build/ autom4te.cache/ '*~' Makefile.in configure aclocal.m4 >.gitignore
    git init -q
    git add .
    git -c user.name=test -c user.email=test@example.org commit -qm passed
    git rev-parse HEAD >build-aux/last-passed
    echo More. >>README.md
    checks 0 '2 passed, 0 failed'
    ran one,two
    [[ $output == *'skipped: sanitizers'* ]]
    [ ! -e build/sanitize ]
    checks 0 '1 passed, 0 failed' --sanitize two
    [ -e build/check-logs/tests-sanitize/tests/system/two.log ]
    checks 64 'includes the sanitizers' --sanitize --all
    touch new.c
    checks 0 '1 passed, 0 failed' one
    [ -e build/check-logs/tests-sanitize/tests/unit/one.log ]
}

@test "a check waits while ./quickstart builds in the same directory" {
    mkfifo gate
    # shellcheck disable=SC2016  # for that shell
    process_start builder bash -c '. build-aux/build.sh && build_alone "$PWD/build" cat gate'
    wait_until 60 refute flock --nonblock build true
    process_start check "${as_user[@]}" ./check two
    wait_until 120 grep 'is building in build/. Waiting' "$run/check.log"
    wait_until 60 grep -x '== build' "$run/check.log"
    [ ! -e build/Makefile ]
    : >gate
    wait_until 120 grep -x '1 passed, 0 failed' "$run/check.log"
}

@test "a large machine runs eight tests at a time" {
    cores=64 checks 0 '1 passed, 0 failed' --fast
    grep -e -j8 build/check-logs/tests/tests/unit/one.log
}

@test "a part repeats only what failed, until the sources change or it is told to" {
    only_with_all
    echo 'echo not ok' >build/two
    checks 1 '1 passed, 1 failed' --part 1
    rm build/two
    checks 0 '2 passed, 0 failed' --all --part=1
    ran 'two=a b'
    checks 0 '2 passed, 0 failed' --part 1 --again
    ran 'one=a b,two=a b'
    echo >>README.md
    checks 0 'not run' --list
    [[ ${lines[0]} == *'outdated: 2 passed, 0 failed'* ]]
    checks 0 '2 passed, 0 failed' --part 1
    ran 'one=a b,two=a b'
}

@test "nothing outlives a test, not even a daemon with its own session and environment, or that daemon's child" {
    # Nothing waits for this sleep: it stands for a process that runs until it is killed.
    cat >build/two <<'END'
mkfifo started
env -i setsid --fork sh -c 'setsid sleep 600 & echo $$ $! >started; wait' </dev/null >/dev/null 2>&1
cat started >daemons
echo "ok 1 - it works"
END
    checks 0 '1 passed, 0 failed' two
    read -r daemon child <build/daemons
    refute pid_alive "$daemon"
    refute pid_alive "$child"
}

@test "an interruption ends the tests and their daemons, and the next run continues" {
    only_with_all
    program bin/weed </dev/null
    echo 'setsid sleep 600 & echo $! >daemon.pid; echo $$ >two.pid; exec sleep 600' >build/two
    process_start check "${as_user[@]}" ./check --all
    wait_until 120 test -s build/two.pid -a -e build/check-all/1/tests/unit/one.trs
    checks 64 'use a second clone' --fast
    kill -INT -- "-$(process_pid check)"
    wait_until 60 sessions_are_empty check
    refute pid_alive "$(cat build/two.pid)"
    wait_until 10 refute pid_alive "$(cat build/daemon.pid)"
    grep 'did not run to its end' "$run/check.log"
    checks 0 'not finished' --list --part 1
    rm build/two
    checks 0 '3 passed, 0 failed' --all
    ran 'image_store_s3,two=a b'
}

@test "wrong options are refused before anything is built" {
    for list in 0 3 2-1 1,,2 one; do
        checks 64 'shows the parts' --part $list
    done
    checks 64 'shows the parts' --part
    checks 64 'or --part' --fast --all
    checks 64 'or --part' --again
    checks 64 'or --sanitize' --extended --fast
    checks 64 'or --sanitize' --extended --sanitize
    checks 64 'lists what does' --sanitize one two
    checks 64 'parts of --all' --list --fast
    checks 64 'did you mean --fast?' fast
    [ ! -e build/Makefile ]
}

@test "SeaweedFS is skipped if it cannot be had, is installed once, and reaches its test through sudo" {
    only_with_all
    sed -i '/^part plain/d' tests/plan.sh
    checks 0 '2 passed, 0 failed' --all
    [[ $output == *'skipped: seaweedfs: image_store_s3.bats needs SeaweedFS'* ]]
    program bin/micromamba <<<'exit 1'
    checks 0 '2 passed, 0 failed' --all
    [[ $output == *'micromamba could not install'* ]]
    program bin/micromamba <<'END'
[[ $* == *" --override-channels --channel conda-forge "* ]] || exit
while [ "$1" != --prefix ]; do shift; done
mkdir -p "$2/bin" && ln -s /bin/true "$2/bin/weed"
END
    checks 0 '3 passed, 0 failed' --all
    rm bin/micromamba
    checks 0 '3 passed, 0 failed' --all
    grep "$PWD/build/seaweedfs/.*/bin/weed" build/check-all/1/tests/system/image_store_s3.log
    program bin/weed </dev/null
    checks 0 '3 passed, 0 failed' --all
    grep "$PWD/bin/weed" build/check-all/1/tests/system/image_store_s3.log
}

@test "the quick lint knows the variables of a script's libraries, and still finds a misspelled one" {
    # shellcheck disable=SC2016  # for those scripts
    {
        program library <<<'given=1; echo "$wanted"'
        printf '%s\n' '# shellcheck source=library' '. "$1"' 'wanted=$given' | program good
    }
    TCCP_CHECK_LEVEL=normal "$TOP_SRCDIR/build-aux/lint-script" good
    for edit in s/wanted/want/ s/given/give/; do
        sed $edit good >bad
        TCCP_CHECK_LEVEL=normal run -1 "$TOP_SRCDIR/build-aux/lint-script" bad
    done
}

@test "a sanitizer's report fails a bats file whose tests pass" {
    cat >faulty.c <<'END'
#include <stdlib.h>
int main(int count, char **arguments)
{
    char *volatile bytes = malloc(1);
    if (count == 1) { free(bytes); return *bytes; }
    if (count == 2) { return 1 << 20 * count; }
    while (count++ < 100) { bytes = malloc(1); }
}
END
    gcc -fsanitize=address,undefined -fno-sanitize-recover=all faulty.c -o faulty
    for arguments in '' overflow 'a leak'; do
        printf '@%s "passes" {\n./faulty %s 2>/dev/null || true\n}\n' test "$arguments" >inner.bats
        run -1 "${as_user[@]}" "$TOP_SRCDIR/tests/support/run-bats" --tap inner.bats
        [[ $output == *$'\nok 1 passes\nnot ok a sanitizer found an error'* ]]
    done
}

@test "the lint's cache holds only files that have passed, and notices a change in a header" {
    export LINT_CACHE=$PWD/cache LINT_TOP=$PWD LINT_SETTINGS=any
    mkdir cache
    cp "$TOP_SRCDIR/.clang-tidy" .
    echo '#define DIVISOR 1' >divisor.h
    printf '%s\n' '#include "divisor.h"' 'int part(int whole) { int divisor = DIVISOR; return whole / divisor; }' >part.c
    "$TOP_SRCDIR/build-aux/lint-c" part.c
    program bin/clang-tidy-22 <<<'exit 9'
    PATH=$PWD/bin:$PATH "$TOP_SRCDIR/build-aux/lint-c" part.c
    LINT_SETTINGS=other PATH=$PWD/bin:$PATH run -9 "$TOP_SRCDIR/build-aux/lint-c" part.c
    echo '#define DIVISOR 0' >divisor.h
    for _ in first second; do
        run -1 "$TOP_SRCDIR/build-aux/lint-c" part.c
        [[ $output == *'Division by zero'* ]]
    done
}
