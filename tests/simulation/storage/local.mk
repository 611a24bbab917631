# README.md in this directory says what is real, and how to run it by hand.
check_PROGRAMS += %D%/simulate
TESTS += %D%/simulate
tests_simulation_storage_simulate_SOURCES = \
	%D%/agents.c \
	%D%/bucket.c \
	%D%/coordinator.c \
	%D%/dates.c \
	%D%/drives.c \
	%D%/faults.c \
	%D%/guests.c \
	%D%/main.c \
	%D%/network.c \
	%D%/oracle.c \
	%D%/owner.c \
	%D%/scheduler.c %D%/scheduler.h \
	%D%/world.h \
	tests/support/disk/memory_storage.c tests/support/disk/memory_storage.h
tests_simulation_storage_simulate_CPPFLAGS = $(AM_CPPFLAGS) $(RAFT_CFLAGS)
# Each of these has a REPLACE() in the sources.
tests_simulation_storage_simulate_LDFLAGS = $(AM_LDFLAGS) \
	-Wl,--wrap=entropy_fill,--wrap=time,--wrap=time_boot_ms,--wrap=time_wall_s \
	-Wl,--wrap=timer_new,--wrap=timer_start,--wrap=timer_stop,--wrap=timer_is_running,--wrap=timer_free \
	-Wl,--wrap=worker_open,--wrap=worker_submit,--wrap=worker_submit_long,--wrap=worker_close \
	-Wl,--wrap=migration_port_expect,--wrap=migration_port_forget,--wrap=disk_stream_connect,--wrap=poll \
	-Wl,--wrap=key_release_begin,--wrap=key_release_try_ticket,--wrap=key_release_open_ticket \
	-Wl,--wrap=keyring_signer,--wrap=document_signature_check \
	-Wl,--wrap=key_release_for_backup,--wrap=hpke_open,--wrap=disk_packer_run \
	-Wl,--wrap=image_source_call,--wrap=store_logins_of_nodes,--wrap=store_logins_of_customer
tests_simulation_storage_simulate_LDADD = tests/support/libcorefixture.a tcd/libtcd.a $(LINK_VMS) $(LINK_LEADER_TEST)
