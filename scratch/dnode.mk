#
# tests/system/local.mk: the agent's VMs under a real launcher; the test plays the coordinator.
check_PROGRAMS += tests/system/test_agent_second_disks
TESTS += tests/system/test_agent_second_disks
tests_system_test_agent_second_disks_SOURCES = tests/system/test_agent_second_disks.c \
	tests/support/agent_world.c tests/support/agent_world.h
tests_system_test_agent_second_disks_LDADD = tests/support/libperimetertest.a tests/support/libnodeworld.a $(LINK_VMS) \
	$(LINK_TEST)
