# Tests mirror the tree; each folder says in its local.mk what it tests.
# A program's source is the file of its name, unless it says otherwise; main() comes with LINK_TEST.
check_LIBRARIES += tests/support/libtest.a
tests_support_libtest_a_SOURCES = %D%/support/base/test.c %D%/support/base/test.h
LINK_TEST = tests/support/libtest.a $(CMOCKA_LIBS)

# Emulated TPMs for tests: link it in the place of LINK_TEST.
check_LIBRARIES += tests/support/libswtpm.a
tests_support_libswtpm_a_SOURCES = \
	%D%/support/tpm/swtpm.c %D%/support/tpm/swtpm.h %D%/support/tpm/tpm_commands.c \
	%D%/support/tpm/tpm_relay.c %D%/support/tpm/tpm_relay.h
tests_support_libswtpm_a_CPPFLAGS = $(AM_CPPFLAGS) -DSWTPM_SCRIPT='"$(abs_top_srcdir)/demo/swtpm.sh"'
LINK_SWTPM = tests/support/libswtpm.a $(LINK_TEST)

# Connections in tests: identities, what joins them, and both ends. Link it before LINK_NET.
check_LIBRARIES += tests/support/libnettest.a
tests_support_libnettest_a_SOURCES = \
	%D%/support/transport/credentials.c %D%/support/transport/credentials.h \
	%D%/support/transport/loop.c %D%/support/transport/loop.h \
	%D%/support/transport/net_fixture.c %D%/support/transport/net_fixture.h
LINK_NETTEST = tests/support/libnettest.a $(LINK_NET) $(LINK_TEST)

# Vectors, and the private half of a TPM in software: link it before LINK_ATTEST.
check_LIBRARIES += tests/support/libsofttpm.a
tests_support_libsofttpm_a_SOURCES = \
	%D%/support/tpm/soft_ca.c %D%/support/tpm/soft_ca.h \
	%D%/support/tpm/soft_tpm.c %D%/support/tpm/soft_tpm.h \
	%D%/support/base/vectors.c %D%/support/base/vectors.h
LINK_SOFT_TPM = tests/support/libsofttpm.a $(LINK_ATTEST) $(LINK_TEST)

# A perimeter with its keys and documents. Link it before LINK_PERIMETER.
check_LIBRARIES += tests/support/libperimetertest.a
tests_support_libperimetertest_a_SOURCES = %D%/support/cluster/perimeter.c %D%/support/cluster/perimeter.h
LINK_PERIMETERTEST = tests/support/libperimetertest.a tests/support/libsofttpm.a $(LINK_PERIMETER) $(LINK_TEST)

# A coordinator to register with, over real TLS and TPMs.
check_LIBRARIES += tests/support/libcoordinator.a
tests_support_libcoordinator_a_SOURCES = %D%/support/cluster/coordinator.c %D%/support/cluster/coordinator.h
tests_support_libcoordinator_a_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
LINK_COORDINATOR = tests/support/libcoordinator.a tests/support/libnettest.a tests/support/libperimetertest.a \
	tests/support/libswtpm.a $(LINK_ATTESTER) $(LINK_TEST)

# A member that answers tccpctl as a test wants.
check_LIBRARIES += tests/support/libmembertest.a
tests_support_libmembertest_a_SOURCES = %D%/support/cluster/member.c %D%/support/cluster/member.h
tests_support_libmembertest_a_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
LINK_MEMBERTEST = tests/support/libmembertest.a tests/support/libperimetertest.a $(LINK_CLI) $(LINK_TEST) -lpthread

# Servers of images on loopback, and a cache that asks them.
check_PROGRAMS += tests/support/tools/image_server
tests_support_tools_image_server_LDADD = $(SSL_LIBS) $(CRYPTO_LIBS)
check_LIBRARIES += tests/support/libimageplace.a
tests_support_libimageplace_a_SOURCES = %D%/support/image/image_place.c %D%/support/image/image_place.h
LINK_IMAGE_PLACE = tests/support/libimageplace.a $(LINK_VMS) $(LINK_TEST)

# A store's files in memory, with power cuts and faults.
check_LIBRARIES += tests/support/libstorefolder.a
tests_support_libstorefolder_a_SOURCES = %D%/support/disk/store_folder.c %D%/support/disk/store_folder.h
LINK_STORE_FOLDER = tests/support/libstorefolder.a $(LINK_DISK)

# A guest of a few pages, for lib/scan.
check_LIBRARIES += tests/support/libtoyguest.a
tests_support_libtoyguest_a_SOURCES = %D%/support/health/toy_guest.c %D%/support/health/toy_guest.h
LINK_TOY_GUEST = tests/support/libtoyguest.a $(LINK_SCAN)

# ./check says UNIT_OPTIMIZE=-O0: optimizing such a test takes longer than running it. What it tests is optimized.
UNIT_OPTIMIZE =
tests/unit/%.o: CFLAGS += $(UNIT_OPTIMIZE)
tests/protocol/%.o: CFLAGS += $(UNIT_OPTIMIZE)
tests/system/%.o: CFLAGS += $(UNIT_OPTIMIZE)
if SANITIZE
# The tests' own buffers still get red zones. Checks of their arithmetic would take a third of the time to compile them.
tests/unit/%.o tests/protocol/%.o: AM_CFLAGS += -fno-sanitize=undefined
endif

# For ./check: what `make check` would build, one a line.
.PHONY: list-test-programs
list-test-programs:
	@printf '%s\n' $(check_PROGRAMS)

# What takes longest begins first, and short tests come last: so no core is idle at the end.
include tests/hosts/local.mk
include tests/lab/local.mk
include tests/packages/local.mk
include tests/rules/local.mk
include tests/formal/local.mk
include tests/unit/lib/base/local.mk
include tests/unit/lib/health/local.mk
include tests/unit/lib/crypto/local.mk
include tests/unit/lib/attest/local.mk
include tests/unit/lib/predict/local.mk
include tests/unit/lib/policy/local.mk
include tests/unit/lib/perimeter/local.mk
include tests/unit/lib/profile/local.mk
include tests/unit/lib/scan/local.mk
include tests/unit/lib/protocol/local.mk
include tests/unit/lib/disk/local.mk
include tests/unit/lib/image/local.mk
include tests/unit/lib/tpm/local.mk
include tests/unit/lib/transport/local.mk
include tests/unit/lib/attester/local.mk
include tests/unit/lib/daemon/local.mk
include tests/unit/tcd/core/local.mk
include tests/unit/tcd/local.mk
include tests/unit/nodeagent/local.mk
include tests/unit/cli/local.mk
include tests/unit/web/local.mk
include tests/unit/appliance/local.mk
check_PROGRAMS += tests/unit/test_released_constants
TESTS += tests/unit/test_released_constants
tests_unit_test_released_constants_LDADD = $(LINK_HEALTH) $(LINK_BASE) $(LINK_TEST)
include tests/fault/local.mk
include tests/system/local.mk
include tests/simulation/local.mk
include tests/property/local.mk
include tests/replay/local.mk
include tests/protocol/local.mk
