#!/bin/bash
# A rule that nothing can break proves nothing: each is broken here once, in a small tree made for it.
set -uo pipefail

# shellcheck source=tests/rules/rules.sh
. "${TOP_SRCDIR:?}/tests/rules/rules.sh"

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
top=$scratch/tree
built=$scratch/tree/build
count=0

# A tree in which every rule holds.
tree_make()
{
    mkdir -p "$top"/{lib/base,lib/transport,tcd/core,nodeagent,fuzz/corpus/fuzz_good,tests} "$built/lib/base"
    printf 'include %s/local.mk\n' lib/base lib/perimeter lib/transport tcd nodeagent >"$top/Makefile.am"
    cp "$TOP_SRCDIR/.clang-format" "$top/"
    printf '/* What it is. */\n#ifndef TCCP_BASE_GOOD_H\n#define TCCP_BASE_GOOD_H\n\n/* Parses. */\nint good_parse(int value);\n\n#endif\n' \
        >"$top/lib/base/good.h"
    printf '#include "lib/base/good.h"\n\n#include <string.h>\n\nint good_parse(int value)\n{\n    return value;\n}\n' \
        >"$top/lib/base/good.c"
    printf '#include "lib/base/good.h"\n\nint main(void)\n{\n    return good_parse(0);\n}\n' >"$top/fuzz/fuzz_good.c"
    printf 'FUZZ_TARGETS += fuzz/fuzz_good\n' >"$top/fuzz/local.mk"
    printf 'x' >"$top/fuzz/corpus/fuzz_good/one"
    printf 'list-tests:\n\t@echo tests/test_listed.sh\n' >"$built/Makefile"
    printf '#!/bin/sh\nexit 0\n' >"$top/tests/test_listed.sh"
    put tests/good.bash 'both() {\n    [ -e c ] && return\n    [ -e a ] || return\n    [ -e b ] && ! [ -e d ]\n}\n'
    put docs/full.md "$(printf '─%.0s' {1..120})\n"
    put docs/reference/compatibility.md 'Older nodes of 0.3 stay at level 7.\n'
    put docs/figures.md 'A pause of 0.3 ms, with 0.8% more space, on libraft 0.22.1 from 0.0.0.0.\n'
    put lib/perimeter/manifest_keys.c 'static const struct key keys[] = {\n    {SECTION_NODE, "ek", 0},\n};\n'
    put docs/man/manifest.5 '.Ss node NAME\n.It Cm ek\n'
    export TCCP_CPPFLAGS="-I$top"
    archive lib/base/good.c
    mkdir -p "$built/${LAUNCHER%/*}"
    cp "$built"/lib/base/*good.o "$built/$LAUNCHER"
}

fresh_tree()
{
    rm -rf "$top"
    cp -a "$scratch/original" "$top"
}

# Compiles one source into the library of lib/base.
archive()
{
    rm -f "$built/lib/base/libbase.a"
    gcc -w -std=gnu23 -D_GNU_SOURCE -I"$top" -c "$top/$1" -o "$built/lib/base/lib_base_libbase_a-${1##*/}.o" &&
        mv "$built/lib/base/lib_base_libbase_a-${1##*/}.o" "$built/lib/base/lib_base_libbase_a-$(basename "$1" .c).o" &&
        ar cr "$built/lib/base/libbase.a" "$built"/lib/base/*.o
}

# Compiles one source, and links the launcher of it and of what it needs of lib/base.
launcher()
{
    put "${LAUNCHER%/*}/main.c" "$1"
    gcc -w -c "$top/${LAUNCHER%/*}/main.c" -o "$built/${LAUNCHER%/*}/main.o" &&
        gcc "$built/${LAUNCHER%/*}/main.o" "$built/lib/base/libbase.a" -o "$built/$LAUNCHER"
}

put()
{
    mkdir -p "$(dirname "$top/$1")"
    printf '%b' "$2" >"$top/$1"
}

result()
{
    count=$((count + 1))
    printf '%s %d - %s\n' "$1" $count "$2"
    [ "$1" = ok ] || printf '%s\n' "$3" | sed 's/^/#   /'
}

# bites RULE CLAIM EXPECTED: the tree as it was just changed must break RULE, with EXPECTED in what it prints.
bites()
{
    local printed

    printed=$("rule_$1")
    if grep -qE "$3" <<<"$printed"; then
        result ok "$2"
    else
        result 'not ok' "$2" "$1 printed: $printed"
    fi
    fresh_tree
}

tree_make
cp -a "$top" "$scratch/original"
for rule in $(declare -F | awk '{print $3}' | grep '^rule_'); do
    printed=$($rule)
    if [ -z "$printed" ]; then
        result ok "${rule#rule_}_accepts_a_tree_that_keeps_it"
    else
        result 'not ok' "${rule#rule_}_accepts_a_tree_that_keeps_it" "$printed"
    fi
done

put lib/base/bad.c '#include "lib/transport/tls.h"\n'
bites includes_point_downwards a_library_may_not_include_what_stands_below_it 'lib/base/bad.c:1: .*below'
put tcd/core/bad.c '#include "tcd/replication/replica.h"\n'
bites includes_point_downwards the_core_may_not_include_its_shell 'tcd/core/bad.c:1: .*below'
put tcd/nodes/bad.c '#include "tcd/reconcile/reconciler.h"\n'
bites includes_point_downwards the_node_server_may_not_include_the_reconciler 'tcd/nodes/bad.c:1: .*below'
put tcd/admin/bad.c '#include "tcd/server/tcd.h"\n'
bites includes_point_downwards a_part_may_not_include_the_whole_member 'tcd/admin/bad.c:1: .*below'
put nodeagent/bad.c '#include "tcd/core/registry.h"\n'
bites includes_point_downwards programs_may_not_include_each_other 'nodeagent/bad.c:1: the program'
put lib/base/bad.c '#include "good.h"\n'
bites includes_point_downwards an_include_is_a_path_of_the_tree 'lib/base/bad.c:1: .*not a path'

put lib/base/bad.c '#include "lib/base/a/a.h"\n'
put lib/base/a/a.h '#include "lib/base/a/b/b.h"\n'
put lib/base/a/b/b.h '#include "lib/base/good.h"\n'
bites no_directories_form_a_circle nested_directories_may_not_include_each_other '^lib/base/a/b -> lib/base: .*good.h'
put lib/base/bad.c 'void back(void);\nvoid bad(void) { back(); }\n'
archive lib/base/bad.c
launcher 'void bad(void);\nvoid back(void) {}\nint main(void) { bad(); }\n'
bites no_directories_form_a_circle a_circle_of_calls_counts_without_includes 'lib/base/bad.c uses back of .*main.c'

put tcd/effects.c '#include <raft.h>\n'
bites one_door_per_library raft_has_one_door 'tcd/effects.c:1'
put nodeagent/bad.c '#include <tss2/tss2_esys.h>\n'
bites one_door_per_library the_tpm_has_one_door 'nodeagent/bad.c:1'
put tcd/bad.c '#include <jansson.h>\n'
bites one_door_per_library json_has_one_door 'tcd/bad.c:1'
put tcd/bad.c '#include <confuse.h>\n'
bites one_door_per_library configuration_has_one_door 'tcd/bad.c:1'
put lib/base/bad.c '#include <uv.h>\n'
bites one_door_per_library the_event_loop_stays_out_of_the_pure_libraries 'lib/base/bad.c:1'
put tcd/bad.c '#include <archive.h>\n'
bites one_door_per_library archives_have_one_door 'tcd/bad.c:1'
put tcd/bad.c '#include <openssl/evp.h>\n'
bites one_door_per_library cryptography_has_one_door 'tcd/bad.c:1'

put lib/base/bad.h '/* x */\n#ifndef TCCP_BASE_BAD_H\n#define TCCP_BASE_BAD_H\n#endif\n'
put lib/base/bad.c '#include <string.h>\n#include "lib/base/bad.h"\n'
bites own_header_first a_file_includes_its_own_header_first 'lib/base/bad.c'

put lib/base/bad.c '#include <unistd.h>\nint bad(void) { return (int)getpid(); }\n'
archive lib/base/bad.c
bites pure_libraries_import_next_to_nothing a_pure_library_may_not_ask_the_system 'libbase.a:bad.o: imports getpid'
put lib/base/bad.c '#include <time.h>\nlong bad(void) { return (long)time(0); }\n'
archive lib/base/bad.c
bites sans_io_libraries_have_no_io a_sans_io_library_may_not_read_a_clock 'libbase.a:bad.o: imports time'
put lib/base/bad.c '#include <sys/socket.h>\nint bad(void) { return socket(1, 1, 0); }\n'
archive lib/base/bad.c
bites sans_io_libraries_have_no_io a_sans_io_library_may_not_open_a_socket 'libbase.a:bad.o: imports socket'
put lib/base/bad.c '#include <stdlib.h>\nint bad(void) { return rand(); }\n'
archive lib/base/bad.c
bites sans_io_libraries_have_no_io a_sans_io_library_may_not_draw_randomness 'libbase.a:bad.o: imports rand'
put lib/client/bad.c '#include <stdio.h>\nint bad(void) { return fputc(1, stderr); }\n'
mkdir -p "$built/lib/client"
gcc -c "$top/lib/client/bad.c" -o "$built/lib/client/bad.o"
bites the_client_library_is_no_command_line the_client_library_may_not_print 'lib/client/bad.c: imports stderr'
put lib/base/bad.c '#include <sys/socket.h>\nint bad(int s) { return connect(s, 0, 0); }\n'
archive lib/base/bad.c
launcher 'int bad(int);\nint main(void) { return bad(0); }\n'
bites the_launcher_has_no_keys_and_no_network the_launcher_may_not_connect 'launcher: links connect'
put lib/base/bad.c 'void bad(void) {}\nvoid private_key_free(void) {}\n'
archive lib/base/bad.c
launcher 'void bad(void);\nint main(void) { bad(); }\n'
bites the_launcher_has_no_keys_and_no_network no_library_may_bring_keys_along 'launcher: links private_key_free'
put lib/base/bad.c 'void secret_new(void) {}\n'
archive lib/base/bad.c
launcher 'void secret_new(void);\nint main(void) { secret_new(); }\n'
bites the_launcher_has_no_keys_and_no_network the_launcher_may_not_hold_secrets 'main.c: imports secret_new'
seq -f '/* %g */' $LAUNCHER_LINES_MAX >"$top/lib/base/bad.h"
put lib/base/bad.c '#include "lib/base/bad.h"\nvoid bad(void) {}\n'
archive lib/base/bad.c
launcher 'void bad(void);\nint main(void) { bad(); }\n'
bites the_launcher_is_small what_the_launcher_links_counts_and_no_more "links $((LAUNCHER_LINES_MAX + 4)) lines"

# large_library LINES: lib/base gets bad(), whose source and header have that many lines together.
large_library()
{
    seq -f '/* %g */' $(($1 - 1)) >"$top/lib/base/bad.h"
    put lib/base/bad.c 'void bad(void) {}\n'
    archive lib/base/bad.c
}

# Links a tccp-share of one line, which calls bad().
share_service()
{
    put cli/share/main.c 'void bad(void); int main(void) { bad(); }\n'
    mkdir -p "$built/cli"
    gcc "$top/cli/share/main.c" "$built/lib/base/libbase.a" -o "$built/cli/tccp-share"
}

large_library 30000
share_service
bites the_holders_of_keys_are_small the_share_service_is_bounded '^tccp-share: links 30001 lines'
large_library 110000
share_service
launcher 'void bad(void); int main(void) { bad(); }\n'
bites the_holders_of_keys_are_small a_file_counts_once_in_the_base '^base-with-share: links 110002 lines'
large_library 18999
put lib/base/between.c 'void bad(void); void between(void) { bad(); }\n'
archive lib/base/between.c
put lib/perimeter/bundle.c 'void between(void); void bundle_check(void) { between(); }\n'
mkdir -p "$built/lib/perimeter"
gcc -c "$top/lib/perimeter/bundle.c" -o "$built/lib/perimeter/bundle.o"
bites the_holders_of_keys_are_small the_decision_counts_all_that_it_reaches '^release-decision: links 19001 lines'

launcher 'void good_parse(void) {}\nint main(void) {}\n'
bites no_function_is_defined_twice a_function_has_one_meaning 'main.c: defines good_parse, as lib/base/good.c'
put tcd/bad.h 'enum vm { VM };\n'
put nodeagent/bad.h 'struct vm {\n};\n'
bites no_type_is_defined_twice a_type_has_one_meaning 'tcd/bad.h: defines vm, as nodeagent/bad.h'
put tcd/bad.h 'typedef void (*vm)(void);\n'
put nodeagent/bad.h 'struct vm;\n'
put nodeagent/bad.c 'struct vm {\n};\n'
bites no_type_is_defined_twice an_opaque_type_has_one_meaning 'tcd/bad.h: defines vm, as nodeagent/bad.c'

put lib/base/bad.c 'int bad_count;\nint bad(void) { return ++bad_count; }\n'
archive lib/base/bad.c
bites no_globals a_library_keeps_no_global 'libbase.a:bad.o: writable data bad_count'
put lib/base/bad.c 'int bad(void) { static int calls; return ++calls; }\n'
archive lib/base/bad.c
bites no_globals a_library_keeps_no_static_state 'libbase.a:bad.o: writable data calls'

put lib/base/bad.c 'int bad(int v)\n{\n    switch (v) {\n    default:\n        return 1;\n    }\n}\n'
bites no_default_over_an_enum a_default_needs_a_reason 'lib/base/bad.c:4'
put lib/base/bad.c 'int   bad( int v ){return v;}\n'
bites clang_format code_is_formatted 'lib/base/bad.c:1'
put docs/x.md 'one\nTODO: two\n'
bites no_unfinished_work no_note_of_unfinished_work 'docs/x.md:2'
put lib/base/bad.c '/* stub */\n'
bites no_unfinished_work no_stub 'lib/base/bad.c:1'
put docs/x.md 'see /home/someone/src\n'
bites no_paths_of_a_developer no_path_of_a_developer 'docs/x.md:1'

put docs/x.md 'see `lib/base/good.h`, `lib/base/*.c`, lib/base/good and lib/base/gone.h.\n'
bites documents_name_what_exists a_document_names_no_file_that_is_gone 'docs/x.md:1: names lib/base/gone.h,'
put docs/x.md "one\n$(printf 'x%.0s' {1..121})\n"
bites markdown_fits_120_columns markdown_is_wrapped 'docs/x.md:2: longer'
put docs/man/manifest.5 '.Ss node NAME\n.It Cm ek_other\n.Ss member NAME\n.It Cm ek\n'
bites manifest_page_names_every_key a_key_is_explained_in_its_own_section 'lacks the key ek of node'
put lib/perimeter/manifest_keys.c 'int moved;\n'
bites manifest_page_names_every_key a_table_of_keys_that_moved_is_missed 'no table of keys'

put fuzz/fuzz_bad.c 'int x;\n'
bites every_fuzz_target_is_built_and_has_a_corpus a_fuzz_target_is_built 'fuzz/fuzz_bad.c: not in'
rm "$top/fuzz/corpus/fuzz_good/one"
bites every_fuzz_target_is_built_and_has_a_corpus a_fuzz_target_has_a_corpus 'fuzz/corpus/fuzz_good: no corpus'
put fuzz/corpus/fuzz_other/x 'x'
bites every_fuzz_target_is_built_and_has_a_corpus a_corpus_has_a_target 'fuzz/corpus/fuzz_other/: a corpus without'
head -c 70000 /dev/zero >"$top/fuzz/corpus/fuzz_good/large"
bites every_fuzz_target_is_built_and_has_a_corpus a_corpus_file_is_small 'fuzz_good/large: larger'
put lib/base/bad.h 'WARN_UNUSED enum status bad_parse(int x);\n'
bites every_parser_is_fuzzed every_parser_is_fuzzed 'lib/base/bad.h: bad_parse'

put lib/base/bad.h '/* x */\n#ifndef TCCP_BASE_BAD_H\n#define TCCP_BASE_BAD_H\n\nint bad_first(void);\n\nint bad(void);\n\n#endif\n'
bites headers_document_their_functions a_public_function_is_documented 'lib/base/bad.h:7'
put lib/base/bad.h '#ifndef TCCP_BASE_BAD_H\n#endif\n'
bites headers_document_their_functions a_header_says_what_it_is_for 'lib/base/bad.h:1'
put lib/base/bad.h '/* x */\n#ifndef TCCP_OTHER_H\n#endif\n'
bites headers_document_their_functions a_header_is_guarded_by_its_path 'lib/base/bad.h: its guard'
put tcd/core/bad.c 'int bad = GUEST_VERSION_SETUP;\n'
bites only_the_edges_name_a_vm_format the_core_asks_for_features 'tcd/core/bad.c: names a VM format'
put tcd/core/bad.c 'int bad = guest_format_has(node->host.guest_version, FEATURE_SETUP);\n'
bites only_the_edges_name_a_vm_format the_core_asks_for_capabilities 'tcd/core/bad.c: asks a node for a feature'
put lib/base/bad.h '/* x */\nuint8_t bad;\n'
bites headers_compile_alone a_header_includes_what_it_uses 'lib/base/bad.h: does not compile'
put tests/test_forgotten.c 'int x;\n'
bites every_test_runs a_test_that_nobody_runs_is_found 'tests/test_forgotten: in no TESTS'
put bad.sh '#!/bin/sh\nfor i in $(ls *.txt); do [ $i == x ]; done\nread unused <x\n'
bites scripts_pass_shellcheck scripts_are_checked 'bad.sh:'

put docs/guide/bad.md 'Nodes before\n  0.3 lack it.\n'
bites only_two_pages_speak_of_earlier_releases a_wrapped_release_number_is_found 'bad.md: "before 0.3"'
put docs/man/bad.8 'Older clients refuse it.\n'
bites only_two_pages_speak_of_earlier_releases a_man_page_names_no_older_program 'bad.8: "Older client"'
put lib/README.md 'It needs command level 8.\n'
bites only_two_pages_speak_of_earlier_releases a_readme_names_no_command_level 'README.md: "level 8"'

put docs/bad.md 'sed -i -e /ek/d \\\n    -e /ak/d manifest\n'
bites no_page_edits_a_manifest_with_a_pattern a_continued_sed_is_found 'bad.md: use tccpctl perimeter edit'

put tests/bad.bats '@test "x" {\n    [ -e a ] && [ -e b ]\n    true\n}\n'
bites no_assertion_is_ignored the_first_of_two_assertions_counts 'tests/bad.bats:2: a failure before &&'
put tests/bad.bats '@test "x" {\n    n=$(count) &&\n        [ "$n" = 1 ]\n    true\n}\n'
bites no_assertion_is_ignored an_assignment_before_an_assertion_counts 'tests/bad.bats:2: a failure before &&'
put tests/bad.bats '@test "x" {\n    if true; then\n        false || ! true\n    fi\n    true\n}\n'
bites no_assertion_is_ignored a_negation_counts_only_at_the_end 'tests/bad.bats:3: the result of'
put tests/bad.bash 'all() {\n    for i in 1 2; do\n        ! test -e $i\n    done\n}\n'
bites no_assertion_is_ignored every_round_of_a_loop_in_a_helper_counts 'tests/bad.bash:3: the result of'
put tests/bad.bash 'both() {\n    [ -e a ]\n    [ -e b ]\n}\n'
put tests/bad.bats 'ready() { both; }\n@test "x" {\n    eventually 5 n1 -- ready\n}\n'
bites no_assertion_is_ignored every_test_in_a_condition_counts 'tests/bad.bash:2: both is called as a condition'
put tests/bad.bats '@test "x" {\n    if\n}\n'
bites no_assertion_is_ignored a_script_that_cannot_be_parsed_is_reported 'tests/bad.bats:[0-9]'

printf '1..%d\n' $count
