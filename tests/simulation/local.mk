# tests/simulation: 1,000 seeds with ./check --all, 400 of them with five members; otherwise a twentieth of each.
# By hand: cluster_3 REPLICAS FIRST LAST [--disaster|--rotation|--suspension|--membership] [-v].
# A seed that fails is appended to tests/simulation/seeds.
check_LIBRARIES += tests/simulation/libsimulation.a
tests_simulation_libsimulation_a_CPPFLAGS = $(AM_CPPFLAGS) $(RAFT_CFLAGS)
tests_simulation_libsimulation_a_SOURCES = \
	%D%/client.c \
	%D%/coordinator.c \
	%D%/disaster.c \
	%D%/rotation.c \
	%D%/suspension.c \
	%D%/disks.c \
	%D%/health.c \
	%D%/host.c \
	%D%/indexes.c \
	%D%/membership.c \
	%D%/network.c \
	%D%/oracle.c \
	%D%/owner.c \
	%D%/policies.c \
	%D%/proposals.c \
	%D%/simulate.c \
	%D%/world.h
SIMULATION = tests/simulation/cluster_3 tests/simulation/cluster_5
check_PROGRAMS += $(SIMULATION)
TESTS += $(SIMULATION)
# It repeats the cases of cluster_3 with other seeds, and takes three times as long.
LONG_TESTS += tests/simulation/cluster_5

# libraft is linked as in tcd. docs/libraft/README.md says which of our corrections its fixture reaches.
SIMULATION_LDADD = tests/simulation/libsimulation.a tests/support/libcorefixture.a tcd/libtcd.a tcd/libreplica.a \
	$(LINK_CORE) $(RAFT_LIBS)
tests_simulation_cluster_3_SOURCES = %D%/main.c
tests_simulation_cluster_3_CPPFLAGS = $(AM_CPPFLAGS) $(RAFT_CFLAGS) -DCHECK_REPLICAS=3 -DCHECK_FIRST=1 -DCHECK_LAST=600
tests_simulation_cluster_3_LDADD = $(SIMULATION_LDADD)
tests_simulation_cluster_5_SOURCES = %D%/main.c
tests_simulation_cluster_5_CPPFLAGS = $(AM_CPPFLAGS) $(RAFT_CFLAGS) -DCHECK_REPLICAS=5 -DCHECK_FIRST=601 -DCHECK_LAST=1000
tests_simulation_cluster_5_LDADD = $(SIMULATION_LDADD)

include tests/simulation/storage/local.mk
