# Sources and tests that are on their way into their folders' local.mk.

# lib/base/local.mk
lib_base_libbase_a_SOURCES += lib/base/ip_range.c lib/base/ip_range.h

# cli/local.mk
cli_libcli_a_SOURCES += cli/network.c cli/quota.c cli/value_print.c cli/value_tree.h

# tests/system/local.mk
# Networks and quotas, without guests.
TESTS += tests/system/networks.bats

# bench/local.mk
# bench/vm_list: see its head. It plays the admin server's side of an answer.
check_PROGRAMS += bench/vm_list
bench_vm_list_SOURCES = bench/vm_list.c bench/listed_vms.c bench/listed_vms.h
bench_vm_list_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
bench_vm_list_LDFLAGS = $(AM_LDFLAGS) -Wl,-z,muldefs
bench_vm_list_LDADD = tests/support/libcorefixture.a $(LINK_TCD) $(LINK_MEMBERTEST)

# tests/unit/lib/base/local.mk
check_PROGRAMS += tests/unit/lib/base/test_ip_range
TESTS += tests/unit/lib/base/test_ip_range
tests_unit_lib_base_test_ip_range_LDADD = $(LINK_BASE) $(LINK_TEST)

# fuzz/local.mk
FUZZ_TARGETS += fuzz/fuzz_ip_range
fuzz_fuzz_ip_range_SOURCES = fuzz/fuzz_ip_range.c $(FUZZ_DRIVER)
fuzz_fuzz_ip_range_LDADD = $(LINK_BASE)
fuzz_fuzz_ip_range_LDFLAGS = $(FUZZ_LDFLAGS)
fuzz_fuzz_command_SOURCES += tests/support/guest_fixture.c

# tests/unit/cli/local.mk
check_PROGRAMS += tests/unit/cli/test_table
TESTS += tests/unit/cli/test_table
tests_unit_cli_test_table_LDADD = $(LINK_CLI) $(LINK_TEST)
