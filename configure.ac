AC_PREREQ([2.71])
AC_INIT([tccp], [0.5.0])
AC_CONFIG_SRCDIR([lib/base/status.h])
AC_CONFIG_AUX_DIR([build-aux])
AC_CONFIG_HEADERS([config.h])
AC_REQUIRE_AUX_FILE([tap-driver.sh])
AM_INIT_AUTOMAKE([1.16 foreign subdir-objects parallel-tests no-dist-gzip dist-xz tar-ustar -Wall -Wno-portability])
AM_SILENT_RULES([yes])

AC_PROG_CC

# The images of closed hosts are built with the older GCC that appliance/packages.lock pins, and the fuzzers with clang.
AC_ARG_VAR([TCCP_OLDEST_GCC], [the oldest GCC to accept: 16 by default, or 14 for the compiler of Debian 13])
AS_CASE([${TCCP_OLDEST_GCC:-16}], [14 | 15 | 16], [], [AC_MSG_ERROR([TCCP_OLDEST_GCC must be 14, 15 or 16])])
AC_MSG_CHECKING([whether $CC is recent enough])
AC_COMPILE_IFELSE([AC_LANG_PROGRAM([[
#if defined __clang__ ? __clang_major__ < 22 : __GNUC__ < ${TCCP_OLDEST_GCC:-16}
#error The compiler is too old.
#endif
]])], [AC_MSG_RESULT([yes])], [
  AC_MSG_RESULT([no])
  AC_MSG_ERROR([GCC ${TCCP_OLDEST_GCC:-16} or later is needed, but $CC is version $($CC -dumpversion). Put a newer gcc first on PATH, or run build-aux/install-gcc.])])

# Since GCC 15, an initializer leaves the bytes of a union beyond the initialized member as they were, and
# -ftrivial-auto-var-init does not cover what is assigned through a pointer. Compilers without this option clear them.
AC_MSG_CHECKING([whether $CC has -fzero-init-padding-bits])
saved_CFLAGS=$CFLAGS
CFLAGS="$CFLAGS -fzero-init-padding-bits=all"
AC_COMPILE_IFELSE([AC_LANG_PROGRAM()], [TCCP_ZERO_INIT=-fzero-init-padding-bits=all; AC_MSG_RESULT([yes])],
  [TCCP_ZERO_INIT=; AC_MSG_RESULT([no])])
CFLAGS=$saved_CFLAGS
AC_SUBST([TCCP_ZERO_INIT])

AM_PROG_AR
AC_PROG_RANLIB
AC_PROG_AWK
AC_PROG_MKDIR_P
AC_PATH_PROG([PROTOC_C], [protoc-c])
AS_IF([test -z "$PROTOC_C"], [AC_MSG_ERROR([protoc-c is missing: install protobuf-c-compiler])])
PKG_PROG_PKG_CONFIG

AC_ARG_ENABLE([sanitize],
  [AS_HELP_STRING([--enable-sanitize], [build with AddressSanitizer and UndefinedBehaviorSanitizer])])
AC_ARG_ENABLE([coverage],
  [AS_HELP_STRING([--enable-coverage], [build for gcov coverage reports])])
AC_ARG_ENABLE([fuzz],
  [AS_HELP_STRING([--enable-fuzz], [build the fuzz targets with libFuzzer (needs CC=clang-22); without it they replay their corpus])])

PKG_CHECK_MODULES([LIBUV], [libuv >= 1.44])
# tcd corrects libraft from the inside, so another version may compile and still be wrong. This test comes first because
# PKG_CHECK_MODULES skips its own when RAFT_CFLAGS and RAFT_LIBS are set.
PKG_CHECK_EXISTS([raft = 0.22.1], [],
  [AC_MSG_ERROR([libraft 0.22.1 is needed, but found $($PKG_CONFIG --modversion raft 2>/dev/null || echo none).
Install libraft-dev from bookworm-backports or Debian 13, or build 0.22.1 and set PKG_CONFIG_PATH.
TCCP's corrections to libraft are tested only with that version: see docs/libraft/README.md.])])
PKG_CHECK_MODULES([RAFT], [raft])
# Statically, so that some of its inner functions can be ours: tcd/replication/raft_wrap.h.
AS_IF([test ! -f "$($PKG_CONFIG --variable=libdir raft)/libraft.a"],
  [AC_MSG_ERROR([libraft.a is needed: Debian has it in libraft-dev, and libraft's own configure builds it with --enable-static])])
RAFT_LIBS="-Wl,--wrap=UvOsIoDestroy,--wrap=UvOsFallocate,--wrap=byteCrc32,--wrap=membershipUncommittedChange,--wrap=electionVote -Wl,-Bstatic $RAFT_LIBS -Wl,-Bdynamic -llz4 $LIBUV_LIBS"
PKG_CHECK_MODULES([CRYPTO], [libcrypto >= 3.0])
PKG_CHECK_MODULES([SSL], [libssl >= 3.0])
PKG_CHECK_MODULES([TSS2], [tss2-esys >= 3.2 tss2-sys tss2-mu tss2-tctildr tss2-rc])
PKG_CHECK_MODULES([PROTOBUF_C], [libprotobuf-c >= 1.4])
PKG_CHECK_MODULES([CONFUSE], [libconfuse >= 3.3])
PKG_CHECK_MODULES([JANSSON], [jansson >= 2.14])
PKG_CHECK_MODULES([ARCHIVE], [libarchive >= 3.6])
PKG_CHECK_MODULES([UNPACK], [liblz4 >= 1.9 liblzma >= 5.2 libzstd >= 1.4 zlib >= 1.2])
PKG_CHECK_MODULES([SECCOMP], [libseccomp >= 2.5])
PKG_CHECK_MODULES([NFTABLES], [libnftables >= 1.0.6])
PKG_CHECK_MODULES([MNL], [libmnl >= 1.0.4])
PKG_CHECK_MODULES([CURL], [libcurl >= 7.88])
PKG_CHECK_MODULES([P11_KIT], [p11-kit-1 >= 0.24])
AC_ARG_WITH([web],
  [AS_HELP_STRING([--without-web], [do not build tccp-web (by default it is built if libmicrohttpd is installed)])])
AS_IF([test "x$with_web" != xno], [
  PKG_CHECK_MODULES([MICROHTTPD], [libmicrohttpd >= 0.9.75], [with_web=yes], [
    AS_IF([test "x$with_web" = xyes], [AC_MSG_ERROR([tccp-web needs libmicrohttpd: install libmicrohttpd-dev])])
    AC_MSG_NOTICE([tccp-web will not be built, because libmicrohttpd is missing])])])
AM_CONDITIONAL([HAVE_MICROHTTPD], [test "x$with_web" = xyes])
AC_ARG_WITH([ceph],
  [AS_HELP_STRING([--without-ceph], [do not build tccp-rbd (by default it is built if librbd is installed)])])
AS_IF([test "x$with_ceph" != xno], [
  AC_CHECK_LIB([rbd], [rbd_snap_create2], [with_ceph=yes], [
    AS_IF([test "x$with_ceph" = xyes], [AC_MSG_ERROR([tccp-rbd needs librbd 16 or later: install librbd-dev])])
    AC_MSG_NOTICE([tccp-rbd will not be built, because librbd is missing])])])
AM_CONDITIONAL([HAVE_RBD], [test "x$with_ceph" = xyes])
PKG_CHECK_MODULES([CMOCKA], [cmocka >= 1.1.5], [], [
  CMOCKA_LIBS=-lcmocka
  AC_MSG_NOTICE([cmocka is missing: the programs will build, but "make check" needs libcmocka-dev])])
# Only bench/commit's client for etcd needs it.
PKG_CHECK_MODULES([NGHTTP2], [libnghttp2], [have_nghttp2=yes], [have_nghttp2=no])
AM_CONDITIONAL([HAVE_NGHTTP2], [test "$have_nghttp2" = yes])

# One list of strict warnings for every file; they are errors in ./check (CFLAGS gains -Werror there).
TCCP_WARNINGS="-Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes -Wold-style-definition \
-Wpointer-arith -Wcast-qual -Wwrite-strings -Wformat=2 -Wvla -Wundef -Wimplicit-fallthrough \
-Wswitch-enum -Wnull-dereference"
TCCP_HARDENING="-fstack-protector-strong -fstack-clash-protection -fcf-protection -fPIE -ftrivial-auto-var-init=zero"
TCCP_LDHARDENING="-pie -Wl,-z,relro -Wl,-z,now -Wl,-z,noexecstack"
TCCP_FORTIFY="-U_FORTIFY_SOURCE -D_FORTIFY_SOURCE=2"
AS_IF([test "x$enable_sanitize" = xyes], [
  # What the sanitizers put in between makes these two see dangers that are not there.
  TCCP_WARNINGS="$TCCP_WARNINGS -Wno-format-truncation -Wno-null-dereference"
  TCCP_HARDENING="$TCCP_HARDENING -fsanitize=address,undefined -fno-sanitize-recover=all -fno-omit-frame-pointer"
  TCCP_LDHARDENING="$TCCP_LDHARDENING -fsanitize=address,undefined"
  TCCP_FORTIFY=""])
AS_IF([test "x$enable_coverage" = xyes], [
  TCCP_HARDENING="$TCCP_HARDENING --coverage"
  TCCP_LDHARDENING="$TCCP_LDHARDENING --coverage"])
AS_IF([test "x$enable_fuzz" = xyes], [
  # A fuzzer should see what is uninitialized, so this leaves out -ftrivial-auto-var-init.
  TCCP_HARDENING="-fstack-protector-strong -fPIE -fsanitize=fuzzer-no-link,address,undefined \
-fno-sanitize-recover=all -fno-omit-frame-pointer"
  TCCP_LDHARDENING="$TCCP_LDHARDENING -fsanitize=address,undefined"
  TCCP_FORTIFY=""])
AM_CONDITIONAL([FUZZ], [test "x$enable_fuzz" = xyes])
AM_CONDITIONAL([SANITIZE], [test "x$enable_sanitize" = xyes])
AC_SUBST([TCCP_WARNINGS])
AC_SUBST([TCCP_HARDENING])
AC_SUBST([TCCP_LDHARDENING])
AC_SUBST([TCCP_FORTIFY])

AS_CASE([$sysconfdir], ['${prefix}/etc' | /etc], [],
  [AC_MSG_WARN([--sysconfdir has no effect: the configuration is always in /etc/tccp])])

AC_CONFIG_FILES([Makefile])
AC_OUTPUT
