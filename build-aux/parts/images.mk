# Sources and tests that are on their way into their folders' local.mk.

# nodeagent/local.mk
nodeagent_libregistrant_a_SOURCES += nodeagent/fetch/reach.c nodeagent/fetch/reach.h
nodeagent_libvms_a_SOURCES += \
	nodeagent/vm/image_cache.c nodeagent/vm/image_cache.h \
	nodeagent/vm/image_jobs.c nodeagent/vm/image_jobs.h \
	nodeagent/vm/image_shelf.c nodeagent/vm/image_shelf.h \
	nodeagent/vm/image_source.c nodeagent/vm/image_source.h

# Downloads. The agent looks for the program beside its own, here as where it is installed.
sbin_PROGRAMS += nodeagent/tccp-fetch
nodeagent_tccp_fetch_SOURCES = \
	nodeagent/fetch/download.c nodeagent/fetch/download.h \
	nodeagent/fetch/fetch_call.h \
	nodeagent/fetch/fetch_filter.c nodeagent/fetch/fetch_filter.h \
	nodeagent/fetch/main.c \
	nodeagent/fetch/reach.c nodeagent/fetch/reach.h
nodeagent_tccp_fetch_CFLAGS = $(AM_CFLAGS) $(CURL_CFLAGS)
nodeagent_tccp_fetch_LDADD = $(LINK_BASE) $(CURL_LIBS) $(SECCOMP_LIBS)
dist_man_MANS += docs/man/tccp-fetch.8

# tests/local.mk
# Servers of images on loopback, and a cache that asks them.
check_PROGRAMS += tests/support/image_server
tests_support_image_server_LDADD = $(SSL_LIBS) $(CRYPTO_LIBS)
check_LIBRARIES += tests/support/libimageplace.a
tests_support_libimageplace_a_SOURCES = tests/support/image_place.c tests/support/image_place.h
LINK_IMAGE_PLACE = tests/support/libimageplace.a $(LINK_VMS) $(LINK_TEST)

# tests/unit/nodeagent/local.mk
UNIT_FETCH = \
	tests/unit/nodeagent/fetch/test_download \
	tests/unit/nodeagent/fetch/test_fetch_filter \
	tests/unit/nodeagent/fetch/test_reach \
	tests/unit/nodeagent/vm/test_image_cache \
	tests/unit/nodeagent/vm/test_image_jobs
check_PROGRAMS += $(UNIT_FETCH)
TESTS += $(UNIT_FETCH)
tests_unit_nodeagent_fetch_test_download_LDADD = $(LINK_IMAGE_PLACE)
tests_unit_nodeagent_fetch_test_fetch_filter_SOURCES = nodeagent/fetch/fetch_filter.c \
	tests/unit/nodeagent/fetch/test_fetch_filter.c
tests_unit_nodeagent_fetch_test_fetch_filter_LDADD = $(SECCOMP_LIBS) $(LINK_BASE) $(LINK_TEST)
tests_unit_nodeagent_fetch_test_reach_LDADD = $(LINK_REGISTRANT) $(LINK_TEST)
tests_unit_nodeagent_vm_test_image_cache_LDADD = $(LINK_IMAGE_PLACE)
tests_unit_nodeagent_vm_test_image_jobs_LDADD = $(LINK_IMAGE_PLACE)

# fuzz/local.mk
FUZZ_TARGETS += fuzz/fuzz_reach
fuzz_fuzz_reach_SOURCES = fuzz/fuzz_reach.c $(FUZZ_DRIVER)
fuzz_fuzz_reach_LDADD = $(LINK_REGISTRANT)
fuzz_fuzz_reach_LDFLAGS = $(FUZZ_LDFLAGS)

# lib/image/local.mk
lib_image_libimage_a_SOURCES += lib/image/image_progress.h

# cli/local.mk
cli_libcli_a_SOURCES += \
	cli/image_disk.c cli/image_disk.h \
	cli/image_platform.c cli/image_platform.h \
	cli/image_unpack.c cli/image_unpack.h

# tests/system/local.mk
TESTS += tests/system/cli_image_formats.bats tests/system/image_sources.bats
