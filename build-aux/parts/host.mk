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
	cli/host/known_hosts.c cli/host/known_hosts.h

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
