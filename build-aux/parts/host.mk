# Build rules that have not moved to their directories yet.
cli_libcli_a_SOURCES += \
	cli/host/drive_format.c cli/host/drive_format.h \
	cli/host/host_client.c cli/host/host_client.h \
	cli/host/host_commands.c cli/host/host_commands.h \
	cli/host/host_conf.c cli/host/host_conf.h \
	cli/host/host_configure.c \
	cli/host/host_dial.c cli/host/host_dial.h \
	cli/host/host_image.c \
	cli/host/host_inspect.c \
	cli/host/host_power.c \
	cli/host/host_uki.c cli/host/host_uki.h \
	cli/host/host_update.c \
	cli/host/known_hosts.c cli/host/known_hosts.h \
	cli/host/update_boot.c cli/host/update_boot.h \
	cli/host/update_check.c \
	cli/host/update_job.c cli/host/update_job.h \
	cli/host/update_roles.c

noinst_LIBRARIES += appliance/host/libhost.a
appliance_host_libhost_a_SOURCES = \
	appliance/host/answers.c appliance/host/answers.h \
	appliance/host/diagnosis.c appliance/host/diagnosis.h \
	appliance/host/history.c appliance/host/history.h \
	appliance/host/machine.c appliance/host/machine.h \
	appliance/host/reconfigure.c appliance/host/reconfigure.h \
	appliance/host/server.c appliance/host/server.h \
	appliance/host/watch.c appliance/host/watch.h
LINK_HOST = appliance/host/libhost.a lib/transport/libtransport.a lib/daemon/libdaemon.a $(LINK_APPLIANCE) \
	$(SSL_LIBS) $(LIBUV_LIBS)
noinst_PROGRAMS += appliance/host/tccp-host
appliance_host_tccp_host_SOURCES = appliance/host/main.c
appliance_host_tccp_host_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
appliance_host_tccp_host_LDADD = $(LINK_HOST)

check_PROGRAMS += tests/support/tools/init_end
tests_support_tools_init_end_LDADD = lib/predict/libpredict.a $(LINK_HOST)
TESTS += tests/system/host.bats
LONG_TESTS += tests/system/host_update.bats
check_PROGRAMS += tests/unit/appliance/test_diagnosis
TESTS += tests/unit/appliance/test_diagnosis
tests_unit_appliance_test_diagnosis_LDADD = $(LINK_TEST) $(LINK_HOST)

FUZZ_TARGETS += fuzz/fuzz_host_settings
fuzz_fuzz_host_settings_SOURCES = fuzz/fuzz_host_settings.c $(FUZZ_DRIVER)
fuzz_fuzz_host_settings_LDADD = $(LINK_APPLIANCE)
fuzz_fuzz_host_settings_LDFLAGS = $(LINK_FLAGS_FUZZ)
FUZZ_TARGETS += fuzz/fuzz_host_history
fuzz_fuzz_host_history_SOURCES = fuzz/fuzz_host_history.c $(FUZZ_DRIVER)
fuzz_fuzz_host_history_LDADD = $(LINK_HOST)
fuzz_fuzz_host_history_LDFLAGS = $(LINK_FLAGS_FUZZ)

dist_man_MANS += docs/man/tccp-host.8 docs/man/tccp-host.conf.5
