# Build rules that have not moved to their directories yet.

# Closed members, without booting a host.
TESTS += tests/system/closed_member.bats
LONG_TESTS += tests/system/closed_members.bats
check_PROGRAMS += tests/support/tools/member_init
tests_support_tools_member_init_LDADD = $(LINK_TCD)
check_PROGRAMS += tests/unit/tcd/replication/test_replica_macs
TESTS += tests/unit/tcd/replication/test_replica_macs
tests_unit_tcd_replication_test_replica_macs_LDADD = $(LINK_REPLICA_TEST)
