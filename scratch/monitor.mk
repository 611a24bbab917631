# --- nodeagent/local.mk
nodeagent_libvm_a_SOURCES += nodeagent/qemu/registers.c nodeagent/qemu/registers.h
nodeagent_libvms_a_SOURCES += \
	nodeagent/monitor/monitor_client.c nodeagent/monitor/monitor_client.h \
	nodeagent/monitor/monitor_message.c nodeagent/monitor/monitor_message.h \
	nodeagent/vm/host_threads.c nodeagent/vm/host_threads.h \
	nodeagent/vm/kernel_probe.c nodeagent/vm/kernel_probe.h \
	nodeagent/vm/profile_copy.c nodeagent/vm/profile_copy.h \
	nodeagent/vm/vm_probe.c nodeagent/vm/vm_probe.h
