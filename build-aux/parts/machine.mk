# Sources and tests that are on their way into their folders' local.mk.

# nodeagent/local.mk
nodeagent_launcher_liblauncher_a_SOURCES += \
	nodeagent/launcher/launcher_internal.h nodeagent/launcher/launcher_requests.c
nodeagent_libvm_a_SOURCES += \
	nodeagent/qemu/power.c nodeagent/qemu/power.h \
	nodeagent/qemu/power_steps.c nodeagent/qemu/power_steps.h

# tests/unit/nodeagent/local.mk
UNIT_VM += \
	tests/unit/nodeagent/launcher/test_settings \
	tests/unit/nodeagent/qemu/test_power_steps
tests_unit_nodeagent_launcher_test_settings_LDADD = $(LINK_LAUNCHER_PROGRAM) $(LINK_TEST)
tests_unit_nodeagent_qemu_test_power_steps_LDADD = $(LINK_VM) $(LINK_TEST)
UNIT_VMS += tests/unit/nodeagent/vm/test_resources
tests_unit_nodeagent_vm_test_resources_LDADD = $(LINK_VMS) $(LINK_TEST)

# tests/system/local.mk
tests_support_libnodeworld_a_SOURCES += tests/support/node_guest.c tests/support/node_guest.h
SYSTEM_VM += tests/system/test_vm_machine tests/system/test_vm_platform tests/system/test_vm_power
tests_system_test_vm_machine_LDADD = tests/support/libnodeworld.a $(LINK_VM) $(LINK_PROTOCOL) $(LINK_TEST)
tests_system_test_vm_platform_LDADD = tests/support/libnodeworld.a $(LINK_VM) $(LINK_PROTOCOL) $(LINK_TEST)
tests_system_test_vm_power_LDADD = tests/support/libnodeworld.a $(LINK_VM) $(LINK_PROTOCOL) $(LINK_TEST)

# bench/local.mk
bench_by_hand_SOURCES += bench/hand_guest.c bench/hand_guest.h
