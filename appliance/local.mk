# The programs that exist only in the images of closed hosts.
noinst_LIBRARIES += appliance/init/libinit.a
appliance_init_libinit_a_SOURCES = \
	%D%/init/crypt_volume.c %D%/init/crypt_volume.h \
	%D%/init/drive_copy.c %D%/init/drive_copy.h \
	%D%/init/drive_mark.c %D%/init/drive_mark.h \
	%D%/init/drive_set.c %D%/init/drive_set.h \
	%D%/init/efi_boot.c %D%/init/efi_boot.h \
	%D%/init/iommu.c %D%/init/iommu.h \
	%D%/init/kernel.c %D%/init/kernel.h \
	%D%/init/kernel_log.c %D%/init/kernel_log.h \
	%D%/init/kernel_message.c %D%/init/kernel_message.h \
	%D%/init/log_ring.c %D%/init/log_ring.h \
	%D%/init/mapper.c %D%/init/mapper.h \
	%D%/init/memory_reset.c %D%/init/memory_reset.h \
	%D%/init/network.c %D%/init/network.h \
	%D%/init/panel.c %D%/init/panel.h \
	%D%/init/privilege.c %D%/init/privilege.h \
	%D%/init/requests.c %D%/init/requests.h \
	%D%/init/run_files.c %D%/init/run_files.h \
	%D%/init/secure_boot.c %D%/init/secure_boot.h \
	%D%/init/services.c %D%/init/services.h \
	%D%/init/slots.c %D%/init/slots.h \
	%D%/init/spawn.c %D%/init/spawn.h \
	%D%/init/volume_mirror.c %D%/init/volume_mirror.h
LINK_INIT = appliance/init/libinit.a lib/daemon/libdaemon.a $(LINK_APPLIANCE) $(SECCOMP_LIBS)

noinst_PROGRAMS += appliance/init/early-init appliance/init/tccp-init
appliance_init_tccp_init_SOURCES = %D%/init/main.c
appliance_init_tccp_init_LDADD = $(LINK_INIT)
# It is static, and so cannot have the sanitizers that AM_CFLAGS may ask for.
appliance_init_early_init_SOURCES = %D%/init/early.c
appliance_init_early_init_CFLAGS = $(TCCP_LANGUAGE) $(TCCP_WARNINGS) -fstack-protector-strong $(WERROR)
appliance_init_early_init_LDFLAGS = -static

noinst_LIBRARIES += appliance/host/libhost.a
appliance_host_libhost_a_SOURCES = \
	%D%/host/answers.c %D%/host/answers.h \
	%D%/host/dhcp_client.c %D%/host/dhcp_client.h \
	%D%/host/dhcp_socket.c %D%/host/dhcp_socket.h \
	%D%/host/diagnosis.c %D%/host/diagnosis.h \
	%D%/host/history.c %D%/host/history.h \
	%D%/host/inventory.c %D%/host/inventory.h \
	%D%/host/machine.c %D%/host/machine.h \
	%D%/host/nic_survey.c %D%/host/nic_survey.h \
	%D%/host/reconfigure.c %D%/host/reconfigure.h \
	%D%/host/server.c %D%/host/server.h \
	%D%/host/syslog_sender.c %D%/host/syslog_sender.h \
	%D%/host/watch.c %D%/host/watch.h
LINK_HOST = appliance/host/libhost.a lib/transport/libtransport.a lib/daemon/libdaemon.a $(LINK_APPLIANCE) \
	$(SSL_LIBS) $(LIBUV_LIBS)
noinst_PROGRAMS += appliance/host/tccp-host
appliance_host_tccp_host_SOURCES = %D%/host/main.c
appliance_host_tccp_host_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
appliance_host_tccp_host_LDADD = $(VERSION_STAMP) $(LINK_HOST)
dist_man_MANS += docs/man/tccp-host.8 docs/man/tccp-host.conf.5 docs/man/tccp-site.conf.5
