# Sources and tests that are on their way into their folders' local.mk.

# lib/base/local.mk
lib_base_libbase_a_SOURCES += lib/base/ip_range.c lib/base/ip_range.h

# cli/local.mk
cli_libcli_a_SOURCES += cli/network.c cli/quota.c

# tests/system/local.mk
# Networks and quotas, without guests.
TESTS += tests/system/networks.bats
