# bench

# bench/appraisal: see its head
check_PROGRAMS += bench/appraisal
bench_appraisal_SOURCES = %D%/appraisal.c
bench_appraisal_CPPFLAGS = $(AM_CPPFLAGS) -DAPPRAISAL_INPUTS='"$(abs_top_srcdir)/bench/appraisal-inputs.tar.xz"'
bench_appraisal_LDADD = $(LINK_ATTEST)

# bench/audit: see its head
check_PROGRAMS += bench/audit
bench_audit_SOURCES = %D%/audit.c %D%/meter.c %D%/meter.h
bench_audit_LDADD = $(LINK_TCD)

# bench/commit: see its head
check_PROGRAMS += bench/load_tccp bench/syncs
bench_load_tccp_SOURCES = %D%/load_tccp.c %D%/meter.c %D%/meter.h
bench_load_tccp_LDADD = $(LINK_NETTEST) $(LINK_PROTO)
bench_syncs_SOURCES = %D%/syncs.c %D%/meter.c %D%/meter.h
if HAVE_NGHTTP2
check_PROGRAMS += bench/load_etcd
bench_load_etcd_SOURCES = %D%/load_etcd.c %D%/meter.c %D%/meter.h
bench_load_etcd_LDADD = $(NGHTTP2_LIBS) $(SSL_LIBS) $(CRYPTO_LIBS)
endif

# bench/launch: see its head
check_PROGRAMS += bench/by_hand bench/watch
bench_by_hand_SOURCES = %D%/by_hand.c %D%/sign_of_life.c %D%/sign_of_life.h %D%/hand_guest.c %D%/hand_guest.h
bench_by_hand_LDADD = $(LINK_VM) $(LINK_PROTOCOL)
bench_watch_SOURCES = %D%/watch.c %D%/sign_of_life.c %D%/sign_of_life.h

FLEET_FILES = %D%/fleet.c %D%/fleet.h %D%/fleet_host.c %D%/fleet_host.h %D%/fleet_vms.c \
	%D%/fleet_certificates.c %D%/fleet_tokens.c %D%/soft_node.c %D%/soft_node.h

# bench/renewal: see its head
check_PROGRAMS += bench/agents
bench_agents_SOURCES = %D%/agents.c $(FLEET_FILES) %D%/trickle.c %D%/trickle.h
bench_agents_CPPFLAGS = $(AM_CPPFLAGS) $(LIBUV_CFLAGS)
bench_agents_LDADD = tests/support/libsofttpm.a $(LINK_ATTESTER) $(LINK_TEST)

# bench/vm_list: see its head. It plays the admin server's side of an answer.
check_PROGRAMS += bench/vm_list
bench_vm_list_SOURCES = %D%/vm_list.c %D%/listed_vms.c %D%/listed_vms.h
bench_vm_list_CFLAGS = $(AM_CFLAGS) $(LIBUV_CFLAGS)
bench_vm_list_LDADD = tests/support/libcorefixture.a $(LINK_TCD) $(LINK_MEMBERTEST)

# bench/backup: see its head
check_PROGRAMS += bench/backup
bench_backup_SOURCES = %D%/backup.c tests/support/cluster/backup_fixture.c tests/support/cluster/backup_fixture.h
bench_backup_LDADD = tests/support/libcorefixture.a $(LINK_TCD) $(LINK_MEMBERTEST)

# bench/cards: see its head
check_PROGRAMS += bench/cards
bench_cards_LDADD = $(LINK_PORT_WORLD)

# bench/disk: see its head
check_PROGRAMS += bench/disk
bench_disk_SOURCES = %D%/disk.c %D%/null_nbd.c %D%/null_nbd.h %D%/virtio_disk.c %D%/virtio_disk.h \
	%D%/ceph_disks.c %D%/ceph_disks.h
bench_disk_LDADD = nodeagent/pool/libpool.a nodeagent/libregistrant.a $(LINK_DISK_WORLD) $(LINK_REGISTRANT)

# bench/disk_copy: see its head
check_PROGRAMS += bench/disk_copy
bench_disk_copy_LDADD = $(LINK_DISK_WORLD)

# The baseline of bench/suspend.
check_PROGRAMS += bench/disk_stream
bench_disk_stream_LDADD = $(LINK_DISK_WORLD)

# bench/console_echo: see its head
check_PROGRAMS += bench/console_echo

# bench/store: see its head
check_PROGRAMS += bench/store
bench_store_SOURCES = %D%/store.c
bench_store_LDADD = $(LINK_DISK)

# bench/health: see its head
check_PROGRAMS += bench/health
bench_health_LDADD = $(LINK_HEALTH_WORLD)

# bench/attest: see its head
check_PROGRAMS += bench/vm_hosts
bench_vm_hosts_SOURCES = %D%/vm_hosts.c $(FLEET_FILES)
bench_vm_hosts_CPPFLAGS = $(bench_agents_CPPFLAGS)
bench_vm_hosts_LDADD = $(bench_agents_LDADD)

# bench/scale: see its head
check_PROGRAMS += bench/probed_tcd
bench_probed_tcd_SOURCES = %D%/probed_tcd.c %D%/vm_copies.h $(tcd_tcd_SOURCES)
bench_probed_tcd_CPPFLAGS = $(tcd_tcd_CPPFLAGS)
bench_probed_tcd_LDFLAGS = $(AM_LDFLAGS) -Wl,--wrap=uv_run,--wrap=reconciler_tick
bench_probed_tcd_LDADD = $(tcd_tcd_LDADD)

# bench/image_store: see its head
check_PROGRAMS += bench/store_get
bench_store_get_LDADD = lib/protocol/libprotocol.a lib/owners/libowners.a $(LINK_PROTO) $(LINK_OBJECTS)

# bench/vtpm: see its head
check_PROGRAMS += bench/vtpm
bench_vtpm_SOURCES = %D%/vtpm.c %D%/meter.c %D%/meter.h $(VTPM_WORLD)
bench_vtpm_LDADD = $(LINK_DISK_WORLD)

# bench/verity: see its head
check_PROGRAMS += bench/verity
bench_verity_SOURCES = %D%/verity.c %D%/meter.c %D%/meter.h
bench_verity_LDADD = $(LINK_VMS)
