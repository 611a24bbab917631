# One Makefile for the whole tree; each folder says in its local.mk what it builds.
# The order below is the order of dependence: a folder may use only what stands above it.

# ./check says WERROR=-Werror.
WERROR =
AM_CFLAGS = -std=gnu11 $(TCCP_WARNINGS) $(TCCP_HARDENING) $(WERROR)
AM_CPPFLAGS = -D_GNU_SOURCE $(TCCP_FORTIFY) -I$(top_srcdir) -isystem $(top_builddir) -isystem $(top_builddir)/proto \
	$(PROTOBUF_C_CFLAGS) $(CRYPTO_CFLAGS)
AM_LDFLAGS = $(TCCP_LDHARDENING)
# For the rule that every header compiles on its own.
TCCP_ALL_CPPFLAGS = $(DEFS) $(AM_CPPFLAGS) $(LIBUV_CFLAGS) $(RAFT_CFLAGS) $(SSL_CFLAGS) $(TSS2_CFLAGS) $(CONFUSE_CFLAGS) \
	$(JANSSON_CFLAGS) $(SECCOMP_CFLAGS) $(ARCHIVE_CFLAGS) $(NFTABLES_CFLAGS) $(MNL_CFLAGS) $(CURL_CFLAGS)

BUILT_SOURCES =
CLEANFILES =
ARFLAGS = cr
noinst_LIBRARIES =
noinst_PROGRAMS =
check_PROGRAMS =
check_LIBRARIES =
check_DATA =
bin_PROGRAMS =
sbin_PROGRAMS =
libexec_PROGRAMS =
dist_man_MANS =
TESTS =

# Every test speaks TAP, and none may hang: after TEST_LIMIT_S seconds it is killed, which the driver counts as an error.
TEST_LIMIT_S = 1200
TEST_LIMIT = timeout --kill-after=10 $(TEST_LIMIT_S)
TEST_EXTENSIONS = .bats .sh
LOG_DRIVER = env AM_TAP_AWK='$(AWK)' $(SHELL) $(top_srcdir)/build-aux/tap-driver.sh
LOG_COMPILER = $(TEST_LIMIT)
BATS_LOG_DRIVER = $(LOG_DRIVER)
BATS_LOG_COMPILER = $(TEST_LIMIT) $(top_srcdir)/tests/support/run-bats
AM_BATS_LOG_FLAGS = --tap
SH_LOG_DRIVER = $(LOG_DRIVER)
SH_LOG_COMPILER = $(TEST_LIMIT) bash
AM_TESTS_ENVIRONMENT = CMOCKA_MESSAGE_OUTPUT=TAP; export CMOCKA_MESSAGE_OUTPUT; \
	TOP_SRCDIR='$(abs_top_srcdir)'; export TOP_SRCDIR; TOP_BUILDDIR='$(abs_top_builddir)'; export TOP_BUILDDIR; \
	TCCP_CC='$(CC)'; export TCCP_CC; TCCP_CPPFLAGS='$(TCCP_ALL_CPPFLAGS)'; export TCCP_CPPFLAGS;

# What a program that uses a library links with it; each set holds the ones above it.
LINK_BASE = lib/base/libbase.a $(CRYPTO_LIBS) $(PROTOBUF_C_LIBS)
LINK_PROTO = proto/libproto.a $(PROTOBUF_C_LIBS)
LINK_CRYPTO = lib/crypto/libcrypto.a $(LINK_BASE)
LINK_ATTEST = lib/attest/libattest.a $(LINK_PROTO) $(LINK_CRYPTO)
LINK_PREDICT = lib/predict/libpredict.a $(LINK_ATTEST)
LINK_POLICY = lib/policy/libpolicy.a $(LINK_ATTEST)
LINK_PERIMETER = lib/perimeter/libperimeter.a $(LINK_ATTEST)
LINK_PROTOCOL = lib/protocol/libprotocol.a lib/health/libhealth.a $(LINK_PERIMETER)
LINK_TPM = lib/tpm/libtpm.a $(LINK_ATTEST) $(TSS2_LIBS)
LINK_NET = lib/transport/libtransport.a $(LINK_CRYPTO) $(SSL_LIBS) $(LIBUV_LIBS)
LINK_DAEMON = lib/daemon/libdaemon.a $(LINK_BASE) $(CONFUSE_LIBS) $(LIBUV_LIBS)
LINK_ATTESTER = lib/attester/libattester.a lib/tpm/libtpm.a lib/transport/libtransport.a lib/daemon/libdaemon.a $(LINK_PROTOCOL) $(TSS2_LIBS) $(SSL_LIBS) $(CONFUSE_LIBS) $(LIBUV_LIBS)
LINK_CORE = tcd/core/libcore.a $(LINK_HEALTH) $(LINK_PROTO)

include proto/local.mk
include lib/base/local.mk
include lib/health/local.mk
include lib/crypto/local.mk
include lib/attest/local.mk
include lib/predict/local.mk
include lib/policy/local.mk
include lib/perimeter/local.mk
include lib/profile/local.mk
include lib/scan/local.mk
include lib/protocol/local.mk
include lib/disk/local.mk
include lib/image/local.mk
include lib/tpm/local.mk
include lib/transport/local.mk
include lib/objects/local.mk
include lib/daemon/local.mk
include lib/attester/local.mk
include tcd/local.mk
include nodeagent/local.mk
include cli/local.mk
include tests/local.mk
include fuzz/local.mk
include packaging/local.mk
include bench/local.mk

# The tarball has every source, whether a list names it or not. No list may name `check`: make would run the tests.
dist-hook:
	$(top_srcdir)/build-aux/copy-sources $(top_srcdir) $(distdir)

# For ./check: what `make check` would run, one a line.
.PHONY: list-tests list-long-tests
list-tests:
	@printf '%s\n' $(TESTS)
list-long-tests:
	@printf '%s\n' $(LONG_TESTS)
