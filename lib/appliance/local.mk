# What the programs of a closed host share with each other and with tccpctl.
noinst_LIBRARIES += lib/appliance/libappliance.a
lib_appliance_libappliance_a_SOURCES = \
	%D%/ceph_names.c %D%/ceph_names.h \
	%D%/dhcp_lease.h \
	%D%/drive.c %D%/drive.h \
	%D%/drive_survey.c %D%/drive_survey.h \
	%D%/host_access.c %D%/host_access.h \
	%D%/host_files.c %D%/host_files.h \
	%D%/host_network.c %D%/host_network.h \
	%D%/host_settings.c %D%/host_settings.h \
	%D%/image_identity.c %D%/image_identity.h \
	%D%/init_link.c %D%/init_link.h \
	%D%/nic_link.c %D%/nic_link.h \
	%D%/signed_variable.c %D%/signed_variable.h \
	%D%/sysfs.c %D%/sysfs.h \
	%D%/volume.c %D%/volume.h
