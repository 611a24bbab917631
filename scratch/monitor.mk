# --- nodeagent/local.mk
nodeagent_libvm_a_SOURCES += nodeagent/qemu/registers.c nodeagent/qemu/registers.h
nodeagent_libvms_a_SOURCES += \
	nodeagent/monitor/monitor_client.c nodeagent/monitor/monitor_client.h \
	nodeagent/monitor/monitor_message.c nodeagent/monitor/monitor_message.h \
	nodeagent/vm/host_threads.c nodeagent/vm/host_threads.h \
	nodeagent/vm/kernel_probe.c nodeagent/vm/kernel_probe.h \
	nodeagent/vm/profile_copy.c nodeagent/vm/profile_copy.h \
	nodeagent/vm/vm_probe.c nodeagent/vm/vm_probe.h
# Looking into guests: tccp-monitor, whose parts are a library for tests. The launcher looks for it beside its own program.
noinst_LIBRARIES += nodeagent/monitor/libmonitor.a
nodeagent_monitor_libmonitor_a_SOURCES = \
	nodeagent/monitor/cpu_state.c nodeagent/monitor/cpu_state.h \
	nodeagent/monitor/monitor_filter.c nodeagent/monitor/monitor_filter.h \
	nodeagent/monitor/monitor_message.c nodeagent/monitor/monitor_message.h \
	nodeagent/monitor/monitor_server.c nodeagent/monitor/monitor_server.h
LINK_MONITOR = nodeagent/monitor/libmonitor.a nodeagent/launcher/liblauncher.a lib/daemon/libdaemon.a \
	$(LINK_SCAN) $(LINK_HEALTH) $(LINK_CRYPTO) $(SECCOMP_LIBS)
sbin_PROGRAMS += nodeagent/launcher/tccp-monitor
nodeagent_launcher_tccp_monitor_SOURCES = nodeagent/monitor/main.c
nodeagent_launcher_tccp_monitor_LDADD = $(LINK_MONITOR)
dist_man_MANS += docs/man/tccp-monitor.8

# --- tests/unit/nodeagent/local.mk
UNIT_HEALTH_PROBES = \
	tests/unit/nodeagent/monitor/test_monitor \
	tests/unit/nodeagent/monitor/test_monitor_client \
	tests/unit/nodeagent/vm/test_host_threads
check_PROGRAMS += $(UNIT_HEALTH_PROBES)
TESTS += $(UNIT_HEALTH_PROBES)
tests_unit_nodeagent_monitor_test_monitor_LDADD = $(LINK_MONITOR) $(LINK_TEST)
tests_unit_nodeagent_monitor_test_monitor_client_LDADD = $(LINK_VMS) $(LINK_TEST)
tests_unit_nodeagent_vm_test_host_threads_LDADD = $(LINK_VMS) $(LINK_TEST)

# --- tests/system/local.mk
# A node's answers about health.
check_LIBRARIES += tests/support/libhealthworld.a
tests_support_libhealthworld_a_SOURCES = tests/support/health_world.c tests/support/health_world.h
LINK_HEALTH_WORLD = tests/support/libhealthworld.a tests/support/libnodeworld.a $(LINK_MONITOR) $(LINK_VMS) \
	$(LINK_PROFILE_MAKER) $(LINK_TEST)
check_PROGRAMS += tests/system/test_vm_health
TESTS += tests/system/test_vm_health
tests_system_test_vm_health_LDADD = $(LINK_HEALTH_WORLD)

# --- fuzz/local.mk
FUZZ_TARGETS += fuzz/fuzz_monitor
fuzz_fuzz_monitor_SOURCES = fuzz/fuzz_monitor.c $(FUZZ_DRIVER)
fuzz_fuzz_monitor_LDADD = $(LINK_MONITOR) $(LINK_VMS)
fuzz_fuzz_monitor_LDFLAGS = $(FUZZ_LDFLAGS)

# --- bench/local.mk
# bench/health: see its head
check_PROGRAMS += bench/health
bench_health_LDADD = $(LINK_HEALTH_WORLD)
