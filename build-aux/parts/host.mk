# Build rules that have not moved to their directories yet.
cli_libcli_a_SOURCES += \
	cli/host/drive_format.c cli/host/drive_format.h \
	cli/host/host_commands.c cli/host/host_commands.h \
	cli/host/host_conf.c cli/host/host_conf.h \
	cli/host/host_image.c \
	cli/host/host_uki.c cli/host/host_uki.h \
	cli/host/known_hosts.c cli/host/known_hosts.h
