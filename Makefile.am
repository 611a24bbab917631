# One Makefile for the whole tree; each folder says in its local.mk what it builds.
# The order below is the order of dependence: a folder may use only what stands above it.

# ./check says WERROR=-Werror.
WERROR =
TCCP_LANGUAGE = -std=gnu23 $(TCCP_ZERO_INIT)
AM_CFLAGS = $(TCCP_LANGUAGE) $(TCCP_WARNINGS) $(TCCP_HARDENING) $(WERROR)
AM_CPPFLAGS = -D_GNU_SOURCE $(TCCP_FORTIFY) -I$(top_srcdir) -isystem $(top_builddir) -isystem $(top_builddir)/proto \
	$(PROTOBUF_C_CFLAGS) $(CRYPTO_CFLAGS)
AM_LDFLAGS = $(TCCP_LDHARDENING)
# For the rule that every header compiles on its own.
TCCP_ALL_CPPFLAGS = $(DEFS) $(AM_CPPFLAGS) $(LIBUV_CFLAGS) $(RAFT_CFLAGS) $(SSL_CFLAGS) $(TSS2_CFLAGS) $(CONFUSE_CFLAGS) \
	$(JANSSON_CFLAGS) $(SECCOMP_CFLAGS) $(ARCHIVE_CFLAGS) $(NFTABLES_CFLAGS) $(MNL_CFLAGS) $(CURL_CFLAGS) \
	$(P11_KIT_CFLAGS)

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
# These run only in ./check --all.
LONG_TESTS =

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
LINK_APPLIANCE = lib/appliance/libappliance.a $(LINK_PERIMETER)
LINK_PROTOCOL = lib/protocol/libprotocol.a lib/owners/libowners.a lib/health/libhealth.a $(LINK_APPLIANCE)
LINK_TPM = lib/tpm/libtpm.a $(LINK_ATTEST) $(TSS2_LIBS)
LINK_NET = lib/transport/libtransport.a $(LINK_CRYPTO) $(SSL_LIBS) $(LIBUV_LIBS)
LINK_DAEMON = lib/daemon/libdaemon.a $(LINK_BASE) $(CONFUSE_LIBS) $(LIBUV_LIBS)
LINK_ATTESTER = lib/attester/libattester.a lib/tpm/libtpm.a lib/transport/libtransport.a lib/daemon/libdaemon.a $(LINK_PROTOCOL) $(TSS2_LIBS) $(SSL_LIBS) $(CONFUSE_LIBS) $(LIBUV_LIBS)
# Of the protocols, the core calls only the parser of owner tables.
LINK_CORE = tcd/core/libcore.a lib/protocol/libprotocol.a lib/owners/libowners.a $(LINK_HEALTH) $(LINK_PROTO)

include proto/local.mk
include lib/base/local.mk
include lib/health/local.mk
include lib/crypto/local.mk
include lib/owners/local.mk
include lib/attest/local.mk
include lib/predict/local.mk
include lib/policy/local.mk
include lib/perimeter/local.mk
include lib/appliance/local.mk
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
include lib/checkup/local.mk
include lib/client/local.mk
include lib/settings/local.mk
include tcd/local.mk
include nodeagent/local.mk
include cli/local.mk
include web/local.mk
include appliance/local.mk
include demo/local.mk
include tests/local.mk
include fuzz/local.mk
include packaging/local.mk
include bench/local.mk
include docs/local.mk

# The tarball has every source, whether a list names it or not. No list may name `check`: make would run the tests.
# So automake has to copy only the files that configure needs. It would start a process for each of the others.
override DISTFILES = $(DIST_COMMON)
dist-hook:
	$(top_srcdir)/build-aux/copy-sources $(top_srcdir) $(distdir)

# For ./check: what `make check` would run, one a line.
.PHONY: list-tests list-long-tests
list-tests:
	@printf '%s\n' $(TESTS)
list-long-tests:
	@printf '%s\n' $(LONG_TESTS)

# Targets for developers. CONTRIBUTING.md describes them.
.PHONY: check-unit format compile_commands.json coverage

# check-unit leaves these unit tests to `make check`, because they need:
# swtpm,
UNIT_LEFT_OUT = test_attestation test_authority test_busy_tpm test_custody test_host test_host_evidence test_quoter \
	test_registrant test_registrar test_secrets_in_memory test_tpm
# other programs, such as qemu-img, cpio and openssl, or the demo guest,
UNIT_LEFT_OUT += test_boot test_download test_file_measurements test_image test_qcow2_flatten test_uki
# root or a user namespace,
UNIT_LEFT_OUT += test_agent_config test_dial test_image_cache test_sandbox
# or most of a minute.
UNIT_LEFT_OUT += test_client
UNIT_QUICK = $(filter-out $(addprefix %/,$(UNIT_LEFT_OUT)),$(filter tests/unit/%,$(TESTS)))
CORES = $(shell bash -c '. "$$0" && build_cores' $(top_srcdir)/build-aux/build.sh)

# Many of these tests wait for timers, so twice as many run as there are cores. A -j of the caller takes precedence.
unit_make = $(MAKE) -s $(if $(filter -j%,$(MAKEFLAGS)),,-j$$(($(CORES) * $(1)))) \
	check_PROGRAMS='$(UNIT_QUICK) tests/support/tools/image_server'
check-unit:
	+@$(call unit_make,1) TESTS= check >/dev/null
	+@bash -o pipefail -c '"$$@" | grep -v "^PASS: "' $@ $(call unit_make,2) TESTS='$(UNIT_QUICK)' check-TESTS

# Prints our C sources and headers, relative to the top of the source tree.
find_c_files = cd $(top_srcdir) && find lib tcd nodeagent cli web appliance demo tests fuzz bench -type f -name '*.[ch]'

format:
	$(find_c_files) | xargs -n 100 -P $(CORES) clang-format -i

# Every file gets the same flags, without those for hardening, which clang tools may reject. Editors also need the
# generated headers.
compile_commands.json: $(BUILT_SOURCES)
	$(AM_V_GEN)($(find_c_files)) | LC_ALL=C sort | $(top_srcdir)/build-aux/compile-commands '$(abs_top_srcdir)' \
		$(CC) $(DEFAULT_INCLUDES) $(TCCP_ALL_CPPFLAGS) $(CPPFLAGS) -std=gnu23 $(TCCP_WARNINGS) $(CFLAGS) >$@

# Reports what has run in this directory since it was built. Tests and generated code are not counted.
coverage:
	@$(if $(filter --coverage,$(AM_CFLAGS)),,echo 'Configure this directory with --enable-coverage first.' >&2; exit 1)
	$(MKDIR_P) coverage
	gcovr -j $(CORES) --root '$(abs_top_srcdir)' --filter '$(realpath $(top_srcdir))/(lib|tcd|nodeagent|appliance|cli|web)/' \
		--txt coverage/files.txt --html-details coverage/index.html --print-summary lib tcd nodeagent cli web appliance
