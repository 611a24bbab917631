# tests/fault: real processes, killed, stopped, cut off.
check_PROGRAMS += tests/support/tools/replica_driver
tests_support_tools_replica_driver_LDADD = tcd/libreplica.a lib/daemon/libdaemon.a $(LINK_NETTEST) $(RAFT_LIBS)

check_LIBRARIES += tests/support/libcluster.a
tests_support_libcluster_a_SOURCES = \
	tests/support/cluster/cluster.c tests/support/cluster/cluster.h \
	tests/support/transport/proxy.c tests/support/transport/proxy.h
FAULT = tests/fault/test_replica
check_PROGRAMS += $(FAULT)
TESTS += $(FAULT)
tests_fault_test_replica_LDADD = tests/support/libcluster.a $(LINK_NETTEST)
