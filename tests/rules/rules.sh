# The rules of the architecture (docs/internals/architecture.md, "Rules"), each a function that prints what breaks it, one line
# a violation, and nothing where the rule holds. Sourced by test_rules.sh, which applies them to the source tree ($top)
# and the build tree ($built), and by test_rules_bite.sh, which breaks them one by one.
# shellcheck shell=bash disable=SC2154  # top and built are the caller's

# shellcheck source=build-aux/build.sh
. "${BASH_SOURCE[0]%/*}/../../build-aux/build.sh"
# shellcheck source=tests/rules/sizes.sh
. "${BASH_SOURCE[0]%/*}/sizes.sh"

# A folder uses only itself and what stands above it. Makefile.am has the order; that of a program's own folders, which
# stand above its main(), is here.
SUBFOLDERS="tcd/core tcd/replication tcd/state tcd/keys tcd/audit tcd/backup tcd/members tcd/nodes tcd/reconcile tcd/admin tcd/server
nodeagent/launcher nodeagent/registration nodeagent/rpc nodeagent/qmp nodeagent/qemu nodeagent/common nodeagent/share nodeagent/pool
nodeagent/host nodeagent/storage nodeagent/net nodeagent/image nodeagent/disk nodeagent/health nodeagent/console
nodeagent/migration nodeagent/vm
lib/client/base lib/client/session lib/client/share lib/client/image lib/client/library lib/client/vm
lib/client/health lib/client/disk lib/client/store lib/client/launch lib/client/backup lib/client/audit
cli/common cli/policy cli/inventory cli/perimeter cli/image cli/disk cli/net cli/health cli/console cli/ssh cli/vm
cli/backup cli/apply cli/audit cli/tenant cli/node cli/cluster cli/host cli/site cli/doctor cli/ec2 cli/on_demand"
# The sandboxed programs of a node stand last, so that the agent cannot include them.
HELPERS=nodeagent/helpers
PROGRAMS="tcd nodeagent cli web appliance"

# One door per library: header (a prefix), files or folders that may include it.
DOORS='
raft.h        tcd/replication/ tests/ bench/
raft/         tcd/replication/ tests/ bench/
tss2/         lib/tpm/ tests/
jansson.h     nodeagent/qmp/ nodeagent/helpers/rbd/ tests/
confuse.h     lib/daemon/
archive.h     lib/client/image/ cli/ tests/
archive_entry.h lib/client/image/ cli/ tests/
seccomp.h     lib/daemon/ nodeagent/launcher/ nodeagent/helpers/ appliance/ tests/
lz4.h         lib/profile/ tests/
lzma.h        lib/profile/ tests/
zlib.h        lib/profile/ cli/vm/user_data.c tests/
zstd.h        lib/profile/ tests/
microhttpd.h  web/server.c cli/ec2/server.c
libmnl/       nodeagent/helpers/port/
nftables/     nodeagent/helpers/port/
rbd/          nodeagent/helpers/rbd/
curl/         lib/objects/ nodeagent/helpers/fetch/ cli/on_demand/
p11-kit/      cli/perimeter/hardware_token.c cli/on_demand/
uv.h          lib/client/ lib/transport/ lib/daemon/ tcd/ nodeagent/ cli/ web/ appliance/host/ tests/ bench/
openssl/ssl.h lib/transport/ tests/ fuzz/ bench/
openssl/      lib/base/ lib/crypto/ lib/attest/ lib/predict/ lib/transport/ tests/ fuzz/ bench/
argp.h        tcd/main.c nodeagent/ cli/ web/ appliance/ bench/ tests/
'

# Pure libraries may import nothing but what is named here, or defined by themselves, those before them, the schemas
# and libprotobuf-c's message functions.
PURE_LIBRARIES="lib/base/libbase.a lib/health/libhealth.a lib/owners/libowners.a tcd/core/libcore.a"
PURE_IMPORTS='
abort calloc free malloc realloc reallocarray
memchr memcmp memcpy memmem memmove memset strchr strcmp strcpy strdup strlen strncmp strndup strnlen strrchr strspn strcspn
strcasecmp strncasecmp strstr strtok_r strtoul strtoull strtol stpcpy explicit_bzero __ctype_b_loc __ctype_tolower_loc
inet_pton inet_ntop qsort bsearch snprintf vsnprintf __snprintf_chk __vsnprintf_chk __memcpy_chk __memmove_chk __memset_chk __strcpy_chk
__strncpy_chk __explicit_bzero_chk __stack_chk_fail _GLOBAL_OFFSET_TABLE_ __popcountdi2
SHA256 SHA256_Init SHA256_Update SHA256_Final CRYPTO_memcmp OPENSSL_cleanse
CRYPTO_secure_malloc CRYPTO_secure_zalloc CRYPTO_secure_free CRYPTO_secure_clear_free CRYPTO_secure_malloc_init
CRYPTO_secure_malloc_initialized CRYPTO_secure_malloc_done CRYPTO_malloc CRYPTO_zalloc CRYPTO_free CRYPTO_clear_free
'
# object: what it may import besides. The log's sink and a failed assertion write to standard error, then abort.
PURE_EXCEPTIONS='
libbase.a:status.o fprintf __fprintf_chk stderr
libbase.a:log.o fprintf fputs fputc fwrite __fprintf_chk vfprintf __vfprintf_chk stderr
'

# Sans-I/O libraries get time and entropy as arguments, and touch neither files nor sockets nor threads.
SANS_IO_LIBRARIES="lib/base/libbase.a lib/crypto/libcrypto.a lib/attest/libattest.a lib/predict/libpredict.a
lib/policy/libpolicy.a lib/perimeter/libperimeter.a lib/protocol/libprotocol.a lib/disk/libdisk.a
lib/health/libhealth.a lib/owners/libowners.a lib/profile/libprofile.a lib/scan/libscan.a tcd/core/libcore.a"
SANS_IO_FORBIDDEN='
socket connect bind listen accept accept4 send sendto sendmsg recv recvfrom recvmsg getaddrinfo poll ppoll select epoll_.*
open open64 openat openat64 __open_2 __open64_2 creat fopen fopen64 fdopen freopen popen opendir read write pread.* pwrite.*
unlink rename mkdir mkstemp.* tmpfile.* stat stat64 fstat.* lstat.*
time gettimeofday clock_gettime clock clock_nanosleep nanosleep sleep usleep localtime.* gmtime ftime timer_.*
rand rand_r random srand.* drand48 getrandom getentropy arc4random.* RAND_.*
fork vfork execv.* execl.* system posix_spawn.* clone pthread_create thrd_create uv_.* raft_.* Esys_.* Tss2_.*
BIO_new_file BIO_new_fp BIO_new_connect BIO_new_socket BIO_new_dgram getenv secure_getenv signal sigaction printf puts
__printf_chk putchar
'
# The door to randomness is for the shells that hand entropy in.
SANS_IO_EXCEPTIONS='
libcrypto.a:entropy.o RAND_.*
'

# The client library leaves options, the terminal and signals to its caller.
CLIENT_FORBIDDEN='
stdin stdout stderr printf __printf_chk puts putchar perror isatty getenv secure_getenv getopt.* argp_.* exit
signal sigaction sigprocmask pthread_sigmask sigpending raise uv_signal_.*
'

# The launcher is privileged: it stays small, and holds no key and no connection.
LAUNCHER=nodeagent/launcher/tccp-launcher
LAUNCHER_LINES_MAX=11850
# Nowhere in the linked program.
LAUNCHER_FORBIDDEN='
connect bind listen accept accept4 getaddrinfo SSL_.* BIO_.* uv_.* tls_.* connection_.*
private_key_.* hpke_.* hkdf_.* sign_message aead_.* gcm_.* tpm_.* Esys_.* RAND_.* entropy_fill
EVP_.*(Sign|_sign|crypt|Cipher|derive|keygen|private).*
system popen
'
# Nor in its own code. Libraries have them to check signatures, and for other programs' texts and heaps.
LAUNCHER_OWN_FORBIDDEN='secret_.* EVP_.*'

# The files (prefixes) that encode, decode or negotiate a VM format.
FORMAT_EDGES='lib/protocol/types/guest_format.h lib/protocol/vm/guest_machine.c lib/protocol/order/launch_order.
tcd/core/codec/ tcd/admin/launch_version.c nodeagent/launcher/firmware.c nodeagent/launcher/message.c
lib/protocol/vm/guest_setup.c lib/protocol/vm/vm_spec_forms.c lib/protocol/disk/backup_settings.c
nodeagent/qemu/launcher_ lib/client/launch/launch_compat.c lib/protocol/vm/guest_machine_manifest.c'

# What each program has to define for the C library.
DEFINED_BY_EVERY_PROGRAM='main argp_program_version'

# Writable data that outlives a call: nowhere but in the log's sink, and in the curve, which is written once.
GLOBAL_EXCEPTIONS='libbase.a:log.o libcrypto.a:p256.o'

# Our own C, without what is generated or built.
sources()
{
    find "$top" \( -path "$top/build*" -o -path '*/.*' -o -path "$top/tccp-dev" \) -prune -o \
        -type f \( -name '*.c' -o -name '*.h' \) -printf '%P\n' | grep -E "^(lib|tcd|nodeagent|appliance|cli|web|demo|tests|fuzz|bench)/" |
        LC_ALL=C sort
}

# Everything of ours that is text, scripts and documentation included.
texts()
{
    find "$top" \( -path "$top/build" -o -path "$top/build-*" -a -not -path "$top/build-aux" -o -path "$top/.git" \
        -o -path '*/autom4te.cache' -o -path "$top/tccp-dev" -o -path '*/fuzz/corpus' -o -path '*/tests/vectors' \) -prune -o \
        -type f -printf '%P\n' |
        grep -vE '(^|/)(Makefile\.in|aclocal\.m4|configure~?|config\.h\.in~?|LICENSE)$' |
        grep -vE '^build-aux/(ar-lib|compile|depcomp|install-sh|missing|tap-driver\.sh|test-driver|config\..*|ltmain.sh)$' |
        LC_ALL=C sort
}

scripts()
{
    local file

    texts | build_files_to_lint | while read -r file; do
        case $file in
        *.sh) printf '%s\n' "$file" ;;
        *.[ch] | *.md | *.mk | *.bats) ;;
        *) [ "$(head -c 2 "$top/$file" | tr -d '\0')" != '#!' ] ||
            ! head -n 1 "$top/$file" | grep -qE '[/ ](ba|da)?sh( |$)' || printf '%s\n' "$file" ;;
        esac
    done
}

# The folders in the order of dependence.
folder_order()
{
    local folder subfolder

    sed -n 's|^include \(.*\)/local\.mk$|\1|p' "$top/Makefile.am" | while read -r folder; do
        for subfolder in $SUBFOLDERS; do
            [ "${subfolder%/*}" != "$folder" ] || printf '%s\n' "$subfolder"
        done
        printf '%s\n' "$folder"
        [ "${HELPERS%/*}" != "$folder" ] || printf '%s\n' "$HELPERS"
    done
}

# FILE LINE KIND(quote or angle) HEADER, of every #include.
includes()
{
    (cd "$top" && sources | xargs -d '\n' awk '
        /^[ \t]*#[ \t]*include[ \t]*[<"]/ {
            header = $0
            sub(/^[^<"]*/, "", header)
            kind = substr(header, 1, 1) == "<" ? "angle" : "quote"
            header = substr(header, 2)
            sub(/[>"].*/, "", header)
            print FILENAME, FNR, kind, header
        }')
}

rule_includes_point_downwards()
{
    { folder_order | sed 's/^/ORDER /'; includes; } | awk -v programs="$PROGRAMS" '
        function unit(path,    best, i) {
            best = ""
            for (i in rank) if (index(path, i "/") == 1 && length(i) > length(best)) best = i
            return best
        }
        BEGIN { n = split(programs, p); for (i = 1; i <= n; i++) program[p[i]] = 1 }
        $1 == "ORDER" { rank[$2] = ++count; next }
        $3 == "quote" {
            from = unit($1); to = unit($4)
            if (from == "" || from ~ /^(tests|fuzz|bench)/) next
            if (to == "") { if ($4 !~ /^config\.h$/) print $1 ":" $2 ": includes \"" $4 "\", which is not a path of this tree"; next }
            if (rank[to] > rank[from])
                print $1 ":" $2 ": " from " includes \"" $4 "\", which stands below it"
            topfrom = from; sub(/\/.*/, "", topfrom); topto = to; sub(/\/.*/, "", topto)
            if (topfrom in program && topto in program && topfrom != topto)
                print $1 ":" $2 ": the program " topfrom " includes \"" $4 "\" of the program " topto
        }'
}

rule_one_door_per_library()
{
    { printf '%s\n' "$DOORS" | sed '/^$/d; s/^/DOOR /'; includes; } | awk '
        $1 == "DOOR" { order[++count] = $2; for (i = 3; i <= NF; i++) doors[$2] = doors[$2] " " $i; next }
        $3 == "angle" {
            for (i = 1; i <= count; i++) {
                if (index($4, order[i]) != 1) continue
                n = split(doors[order[i]], allowed, " "); ok = 0
                for (j = 1; j <= n; j++) if (index($1, allowed[j]) == 1) ok = 1
                if (!ok) print $1 ":" $2 ": <" $4 "> is not to be included here, only in" doors[order[i]]
                break
            }
        }'
}

# A file's own header is its first include, so that every header is known to stand alone.
rule_own_header_first()
{
    includes | awk '
        FNR == 1 { }
        $1 ~ /\.c$/ && !($1 in first) { first[$1] = $4 }
        { seen[$1 " " $4] = $2 }
        END {
            for (file in first) {
                own = file; sub(/\.c$/, ".h", own)
                if ((file " " own) in seen && first[file] != own)
                    print file ": its own header is not the first include"
            }
        }'
}

# Undefined symbols of each object of an archive: "ARCHIVE:OBJECT SYMBOL"; objects are named without automake's prefix.
archive_imports()
{
    nm -A -u "$built/$1" 2>/dev/null | awk -v archive="${1##*/}" '
        NF >= 2 { object = $1; sub(/:$/, "", object); sub(/.*:/, "", object); sub(/^[a-z_]*_a-/, "", object)
                  print archive ":" object, $NF }'
}

archive_definitions()
{
    nm --defined-only "$built/$1" 2>/dev/null | awk 'NF == 3 { print $3 }'
}

built_libraries()
{
    local library

    for library in $1; do
        [ ! -f "$built/$library" ] || printf '%s\n' "$library"
    done
}

rule_pure_libraries_import_next_to_nothing()
{
    local library

    for library in $(built_libraries "$PURE_LIBRARIES"); do
        {
            printf '%s\n' "$PURE_IMPORTS" | tr ' ' '\n' | sed '/^$/d; s/^/ALLOW /'
            printf '%s\n' "$PURE_EXCEPTIONS" | sed '/^$/d; s/^/EXCEPT /'
            # Of itself and of what stands above it.
            for above in proto/libproto.a ${PURE_LIBRARIES%%"$library"*} "$library"; do
                [ ! -f "$built/$above" ] || archive_definitions "$above" | sed 's/^/ALLOW /'
            done
            archive_imports "$library"
        } | awk '
            $1 == "ALLOW" { allowed[$2] = 1; next }
            $1 == "EXCEPT" { for (i = 3; i <= NF; i++) excepted[$2 " " $i] = 1; next }
            $2 ~ /^(__asan_|__ubsan_|__sanitizer_|__gcov|__sancov_|protobuf_c_message_|protobuf_c_empty_string$)/ { next }
            !($2 in allowed) && !(($1 " " $2) in excepted) { print $1 ": imports " $2 }'
    done
}

rule_sans_io_libraries_have_no_io()
{
    local library

    for library in $(built_libraries "$SANS_IO_LIBRARIES"); do
        {
            printf '%s\n' "$SANS_IO_FORBIDDEN" | tr ' ' '\n' | sed '/^$/d; s/^/FORBID /'
            printf '%s\n' "$SANS_IO_EXCEPTIONS" | sed '/^$/d; s/^/EXCEPT /'
            archive_imports "$library"
        } | awk '
            $1 == "FORBID" { forbidden = forbidden (forbidden == "" ? "" : "|") $2; next }
            $1 == "EXCEPT" { for (i = 3; i <= NF; i++) excepted[$2] = excepted[$2] "|" $i; next }
            $2 ~ ("^(" forbidden ")$") && !(($1 in excepted) && $2 ~ ("^(" substr(excepted[$1], 2) ")$")) {
                print $1 ": imports " $2
            }'
    done
}

# "SOURCE KIND SYMBOL" of the external symbols of programs and libraries; the kind is nm's, U for an import.
# Objects whose source is gone are left out.
symbols()
{
    {
        sources | grep -E '^(lib|tcd|nodeagent|appliance|cli|web)/' | sed 's/^/SOURCE /'
        (cd "$built" && find lib tcd nodeagent cli web appliance -name '*.o' -exec nm -A -g {} + 2>/dev/null)
    } | awk '
        $1 == "SOURCE" { exists[$2] = 1; next }
        { source = $1; sub(/\.o:.*/, ".c", source); sub(/[^\/]*-/, "", source) }
        source in exists && $NF !~ /^_/ { print source, $(NF - 1), $NF }' | sort -u
}

# "FILE FILE_THAT_IT_USES WHAT" for each include and each imported symbol of the product.
uses()
{
    includes | awk '$3 == "quote" && $1 !~ /^(tests|fuzz|bench)\// { print $1, $4, "#include" }'
    symbols | awk '
        $2 == "U" { importer[NR] = $1; imported[NR] = $3; next }
        { definer[$3] = $1 }
        END { for (i in importer) if (imported[i] in definer) print importer[i], definer[imported[i]], imported[i] }'
}

# Prints each use that is part of a circle. A subdirectory counts as a directory of its own, except in tcd/core, which
# is one state machine. Symbols count because a shared header can hide who calls whom. The edges with the fewest uses
# come first, since one of them is usually the mistake.
rule_no_directories_form_a_circle()
{
    uses | awk '
        function directory(path) {
            sub(/\/[^\/]*$/, "", path)
            return path ~ /^tcd\/core\// ? "tcd/core" : path
        }
        function reach(start, at,    targets, i) {
            for (i = split(edges[at], targets); i > 0; i--) if (!reached[start, targets[i]]++) reach(start, targets[i])
        }
        directory($1) != directory($2) {
            a = from[NR] = directory($1); b = to[NR] = directory($2)
            use[NR] = $1 ($3 == "#include" ? " includes " : " uses " $3 " of ") $2
            if (!count[a, b]++) { edges[a] = edges[a] " " b; starts[a] = 1 }
        }
        END {
            for (a in starts) reach(a, a)
            for (i in use) if (reached[to[i], from[i]]) print count[from[i], to[i]], from[i] " -> " to[i] ": " use[i]
        }' | LC_ALL=C sort -n | cut -d ' ' -f 2-
}

# One expression for any of these words.
any_of()
{
    printf '(%s)' "$(xargs <<<"$1" | tr ' ' '|')"
}

rule_the_client_library_is_no_command_line()
{
    symbols | grep -xE "lib/client/.* U $(any_of "$CLIENT_FORBIDDEN")" | sed 's/ U /: imports /'
}

# launcher_symbols [OPTION OF NM]
launcher_symbols()
{
    nm -g "$@" "$built/$LAUNCHER" | awk '{ sub(/@.*/, ""); print $NF }'
}

rule_the_launcher_has_no_keys_and_no_network()
{
    launcher_symbols | grep -xE "$(any_of "$LAUNCHER_FORBIDDEN")" | sed "s|^|$LAUNCHER: links |"
    symbols | grep -xE "${LAUNCHER%/*}/.* U $(any_of "$LAUNCHER_FORBIDDEN $LAUNCHER_OWN_FORBIDDEN")" |
        sed 's/ U /: imports /'
}

# The sources that are linked into the launcher and all headers that they reach, without what is generated.
launcher_files()
{
    {
        launcher_symbols --defined-only | grep -vxE "$(any_of "$DEFINED_BY_EVERY_PROGRAM")" | sed 's/^/LINKED /'
        includes | sed 's/^/INCLUDE /'
        symbols
    } | awk -v own="${LAUNCHER%/*}/" '
        function reach(file,    headers, i) {
            if (reached[file]++) return
            print file
            for (i = split(included[file], headers); i > 0; i--) reach(headers[i])
        }
        $1 == "LINKED" { linked[$2] = 1; next }
        $1 == "INCLUDE" { if ($4 == "quote") included[$2] = included[$2] " " $5; next }
        index($1, own) == 1 || ($2 != "U" && $3 in linked) { reach($1) }' | grep -xFf <(sources)
}

rule_the_launcher_is_small()
{
    local lines

    lines=$(launcher_files | (cd "$top" && xargs -r cat) | wc -l)
    [ "$lines" -le $LAUNCHER_LINES_MAX ] ||
        printf '%s: links %d lines, more than %d; move what it does not call into other files\n' \
            "$LAUNCHER" "$lines" $LAUNCHER_LINES_MAX
}

# Of lines "NAME FILE", the names that have several files.
defined_twice()
{
    LC_ALL=C sort -u | awk '$1 == name { print $2 ": defines " name ", as " file " does" } { name = $1; file = $2 }'
}

# One word, one meaning: also between programs, where no linker would mind.
rule_no_function_is_defined_twice()
{
    symbols | awk '$2 != "U" { print $3, $1 }' | grep -vE "^$(any_of "$DEFINED_BY_EVERY_PROGRAM") " | defined_twice
}

# Types that a header defines, or declares for a source of its folder to define.
rule_no_type_is_defined_twice()
{
    (cd "$top" && sources | grep -E '^(lib|tcd|nodeagent|appliance|cli|web)/' | xargs -r -d '\n' awk '
        FNR == 1 { folder = FILENAME; sub(/[^\/]*$/, "", folder); is_header = FILENAME ~ /\.h$/ }
        /^(struct|union|enum) [a-z0-9_]+ \{/ { if (is_header) print $2, FILENAME; else hidden[$2 " " FILENAME] = folder $2 ";" }
        is_header && /^(struct|union) [a-z0-9_]+;/ { declared[folder $2] = 1 }
        is_header && /^typedef / && match($0, /\(\*[a-z0-9_]+\)| [a-z0-9_]+[;(]/) {
            name = substr($0, RSTART, RLENGTH); gsub(/[^a-z0-9_]/, "", name); print name, FILENAME
        }
        END { for (type in hidden) if (hidden[type] in declared) print type }') | defined_twice
}

rule_no_globals()
{
    local library

    for library in $(built_libraries "$SANS_IO_LIBRARIES"); do
        objdump -t "$built/$library" 2>/dev/null | awk -v archive="${library##*/}" -v excepted=" $GLOBAL_EXCEPTIONS " '
            / file format / { object = $1; sub(/:$/, "", object); sub(/^[a-z_]*_a-/, "", object); next }
            # Constant tables with pointers lie in .data.rel.ro and are no globals.
            match($0, / O (\.data|\.bss|\*COM\*|\.data\.[a-zA-Z0-9_]+|\.bss\.[a-zA-Z0-9_]+|\.data\.rel\.local)[ \t]/) {
                name = $NF
                if (name ~ /^(__gcov|__asan|__odr_asan|\.L)/ || $0 ~ /\.data\.rel\.ro/) next
                if (index(excepted, " " archive ":" object " ") == 0) print archive ":" object ": writable data " name
            }'
    done
}

# The compiler names a forgotten value of an enum only where there is no `default:`. Where the value switched over is
# not an enum but a number from outside, a comment on that line says so.
rule_no_default_over_an_enum()
{
    (cd "$top" && sources | grep -vE '^(tests|fuzz|bench)/' | xargs -r -d '\n' awk '
        /^[ \t]*default:/ && !/\/\*.*\*\/|\/\// { print FILENAME ":" FNR ": default: in a switch; say in a comment on the line why it is not over an enum" }')
}

rule_only_the_edges_name_a_vm_format()
{
    (cd "$top" && sources | grep -vE "^$(any_of "$FORMAT_EDGES tests/ fuzz/ bench/")" | xargs -r grep -l GUEST_VERSION_ |
        sed 's/$/: names a VM format; ask guest_format_has() for a feature/')
    (cd "$top" && sources | grep '^tcd/' | xargs -r grep -lPz 'guest_format_has\([^;]*host(\.|->)guest_version,' |
        sed 's/$/: asks a node for a feature of VMs; ask node_has() for a capability/')
}

rule_clang_format()
{
    (cd "$top" && sources | build_files_to_lint | xargs -r -d '\n' clang-format --dry-run 2>&1 |
        sed -n 's/^\([^ ]*:[0-9]*:[0-9]*\): .*clang-format.*/\1: not formatted/p' | sort -t: -k1,1 -u)
}

rule_no_unfinished_work()
{
    (cd "$top" && texts | grep -v '^tests/rules/' |
        xargs -r -d '\n' grep -nIHE '\b(TODO|FIXME|XXX|HACK)\b' | sed 's/:\([0-9]*\):.*/:\1: a note of unfinished work/')
    # What tests pretend to be is their business, and the stub of lib/predict is systemd's.
    (cd "$top" && sources | grep -vE '^(tests|lib/predict)/' |
        xargs -r -d '\n' grep -nIHiE '\bstub\b' | grep -viE 'systemd-stub|EFI stub|\bnot a stub\b' |
        sed 's/:\([0-9]*\):.*/:\1: a stub/')
}

rule_no_paths_of_a_developer()
{
    (cd "$top" && texts | grep -v '^tests/rules/' |
        xargs -r -d '\n' grep -nIHE '(^|[^a-zA-Z0-9_.])/(home/[a-z]+|work|root|Users)/[a-zA-Z]|/tmp/tccp/' |
        sed 's/:\([0-9]*\):.*/:\1: an absolute path of a developer/')
}

fuzz_targets()
{
    (cd "$top" && sources | sed -n 's|^fuzz/\(fuzz_[a-z0-9_]*\)\.c$|\1|p')
}

CORPUS_FILE_SIZE_MAX=65536

rule_every_fuzz_target_is_built_and_has_a_corpus()
{
    local target folder

    fuzz_targets | while read -r target; do
        grep -qE "^FUZZ_TARGETS \+=.*fuzz/$target( |\$)|^[[:space:]]+fuzz/$target( |\$)" "$top/fuzz/local.mk" ||
            printf 'fuzz/%s.c: not in FUZZ_TARGETS\n' "$target"
        [ -n "$(find "$top/fuzz/corpus/$target" -type f -size +0 2>/dev/null | head -n 1)" ] ||
            printf 'fuzz/corpus/%s: no corpus\n' "$target"
    done
    for folder in "$top"/fuzz/corpus/*/; do
        [ -d "$folder" ] || continue
        [ -f "$top/fuzz/$(basename "$folder").c" ] || printf '%s: a corpus without a target\n' "${folder#"$top"/}"
    done
    find "$top/fuzz/corpus" -type f -size +${CORPUS_FILE_SIZE_MAX}c -printf 'fuzz/corpus/%P: larger than a corpus file should be\n' 2>/dev/null
}

# The names of functions that read bytes from outside end in _parse, _parse_..., _decode or _unpack.
rule_every_parser_is_fuzzed()
{
    (cd "$top" && sources | grep -E '^(lib|tcd|nodeagent|appliance)/.*\.h$' | xargs -r -d '\n' awk '
        /^[a-zA-Z]/ && match($0, /[a-z0-9_]+_(parse|decode|unpack)(_[a-z0-9_]+)?\(/) {
            print FILENAME, substr($0, RSTART, RLENGTH - 1) }') |
        awk 'NR == FNR { named[$1]; next } !($2 in named) { print $1 ": " $2 " is reached by no fuzz target" }' \
            <(echo && grep -ohsE '\w+' "$top"/fuzz/*.c) -
}

# Each header says first what it is for, and is guarded by its name. In lib/, whose headers are for others, each block
# of prototypes (between blank lines), or the block before it, has a comment; the header's own does for its first
# function, and makers and enders of a type need no words.
rule_headers_document_their_functions()
{
    (cd "$top" && sources | grep -E '^(lib|tcd|nodeagent|appliance|cli|web)/.*\.h$' |
        xargs -r -d '\n' awk '
            FNR == 1 {
                first = commented = blank = 0
                guard = toupper(FILENAME); sub(/.*\//, "", guard); gsub(/[-.]/, "_", guard)
                unguarded[FILENAME] = guard
            }
            /^#ifndef / && $0 ~ "^#ifndef TCCP_([A-Z0-9]+_)*" guard "$" { delete unguarded[FILENAME] }
            FNR == 1 && !/^\/[*\/]/ { print FILENAME ":1: does not say first what it is for" }
            FILENAME !~ /^lib\// { next }
            /^[ \t]*$/ { if (commented > 0 && !blank) commented--; blank = 1; next }
            { blank = 0 }
            /\/\*|\/\// { commented = 2 }
            # A prototype at the left margin, not a macro use, an inline body or a cleanup definition.
            /^[a-zA-Z_].*[a-z0-9_]+\(/ && !first++ { next }
            /_(new|free|open|close|next)\(/ { next }
            /^[a-zA-Z_].*[a-z0-9_]+\(/ && !/^(static|typedef|DEFINE_|extern "C"|#|_Static_assert)/ && !commented {
                print FILENAME ":" FNR ": a function without a word of documentation"
                commented = 2
            }
            END { for (header in unguarded) print header ": its guard is not TCCP_..._" unguarded[header] }')
}

# The build has already shown this for each header that some source includes first.
rule_headers_compile_alone()
{
    (cd "$built" && sources | grep -E '^(lib|tcd|nodeagent|appliance|cli|web)/.*\.h$' |
        grep -vxFf <(includes | awk '$1 ~ /\.c$/ && !seen[$1]++ { print $4 }') | while read -r header; do
        # shellcheck disable=SC2086  # a list of flags
        ${TCCP_CC:-gcc} -std=gnu23 $TCCP_CPPFLAGS -fsyntax-only -x c "$top/$header" >/dev/null 2>&1 ||
            printf '%s: does not compile on its own\n' "$header"
    done)
}

rule_every_test_runs()
{
    local listed

    # Without what an outer make was told, such as a TESTS of its own.
    listed=$(env -u MAKEFLAGS -u MFLAGS -u MAKEOVERRIDES -u MAKELEVEL make -C "$built" -s list-tests 2>/dev/null)
    (cd "$top" && find tests -type f \( -name 'test_*.c' -o -name 'test_*.sh' -o -name '*.bats' \) | sed 's/\.c$//' |
        LC_ALL=C sort) | while read -r test; do
        case $'\n'$listed$'\n' in
        *$'\n'"$test"$'\n'*) ;;
        *) printf '%s: in no TESTS, so it never runs\n' "$test" ;;
        esac
    done
}

# A path of this tree that a document names: a file, a folder, a file without its extension, or a pattern.
rule_documents_name_what_exists()
{
    (cd "$top" && texts | grep -E '\.md$' | while read -r document; do
        grep -noE '(^|[^A-Za-z0-9_./-])(docs|lib|tcd|nodeagent|appliance|cli|proto|tests|fuzz|bench|build-aux|packaging|ansible|demo|lab|placement)/[A-Za-z0-9_./*-]*[A-Za-z0-9_*]' "$document" |
            sed -E 's|^([0-9]+):[^a-z]?|\1 |' | grep -v NAME | while read -r line path; do
            compgen -G "$path" >/dev/null || compgen -G "$path.*" >/dev/null ||
                printf '%s:%s: names %s, which is not there\n' "$document" "$line" "$path"
        done
    done)
}

# Counted in characters, not bytes: diagrams are drawn in UTF-8.
rule_markdown_fits_120_columns()
{
    (cd "$top" && { texts; compgen -G 'tests/vectors/*/*.md'; } | grep '\.md$' |
        LC_ALL=C.UTF-8 xargs -r grep -HnE '^.{121}' | cut -d: -f1,2 | sed 's/$/: longer than 120 columns/')
}

# The manual describes the current release. A phrase may be wrapped, so each page is searched as one line.
rule_only_two_pages_speak_of_earlier_releases()
{
    local page phrases=(
        '(releases?|before|of|from|with|since|by) 0\.[1-9](\.0)?(?!\.?\d| ?%| (ms|µs|s|to)\b)'
        '0\.[1-9] or (later|earlier)'
        '(older|earlier) (release|node|client|agent|launcher|member|leader|coordinator|program|(VM )?format|`tccpctl)'
        'old release|released (program|client|node|member)|level \d|VM format (version )?\d|format \d or'
    )

    texts | grep -E '^docs/(.*\.md|man/.*)$|(^|/)README\.md$' |
        grep -vE '^(docs/reference/compatibility\.md|docs/libraft/|tests/)' | while read -r page; do
        tr -s ' \n' ' ' <"$top/$page" | grep -oiP "\\b($(IFS='|' && echo "${phrases[*]}"))" |
            sed "s|.*|$page: \"&\" belongs in docs/reference/compatibility.md or CHANGELOG.md|"
    done
}

# A pattern fails without a word on a text with another layout or CRLF, and the key holders then sign the wrong one.
rule_no_page_edits_a_manifest_with_a_pattern()
{
    local page file='(\bmanifest\b|identities/)' tool='\b(sed|[gm]?awk|perl)\b'

    texts | grep -E '^docs/(.*\.md|man/.*)$|(^|/)README\.md$' | grep -v '^tests/' | while read -r page; do
        sed -z 's/\\\n//g' "$top/$page" | grep -E "$tool.*$file|$file.*\| *$tool|>> *manifest\b" |
            while read -r line; do
                printf '%s: use tccpctl perimeter edit for: %s\n' "$page" "$line"
            done
    done
}

# Each key in the parser's table is an item of manifest(5), under the heading of its section.
rule_manifest_page_names_every_key()
{
    local parser=lib/perimeter/manifest_keys.c page=docs/man/manifest.5 keys section key

    keys=$(sed -nE 's/^ *\{SECTION_([A-Z_]+), "([^"]+)".*/\L\1 \2/p' "$top/$parser")
    if [ -z "$keys" ]; then
        printf '%s: no table of keys found\n' "$parser"
        return
    fi
    while read -r section key; do
        awk -v section="$section" -v key="$key" '
            /^\.S[hs] / { inside = $2 == section }
            inside && /^\.It Cm / && $3 == key { found = 1 }
            END { exit !found }' "$top/$page" || printf '%s: lacks the key %s of %s\n' "$page" "$key" "$section"
    done <<<"$keys"
}

# The scripts that assert by `set -e`. Those of the rules print what they find instead.
rule_no_assertion_is_ignored()
{
    local file

    texts | grep -E '^(tests|demo|guest)/(.*\.(bats|bash|sh)|system/[a-z_/]+)$' | grep -v '^tests/rules/' |
        build_files_to_lint | while read -r file; do
            [[ $(head -n 1 "$top/$file") != '#!'*python* ]] || continue
            GOGC=off shfmt --to-json --filename "$file" <"$top/$file"
        done 2>&3 | tr -d '\t\n' | GOGC=800 gojq -nr -f "${BASH_SOURCE[0]%/*}/ignored_assertions.jq" 2>&3
} 3>&1

rule_scripts_pass_shellcheck()
{
    local file lint

    lint=$(realpath "${BASH_SOURCE[0]%/*}/../../build-aux/lint-script")
    scripts | while read -r file; do
        (cd "$top" && "$lint" "$file" 2>&1)
    done
}
