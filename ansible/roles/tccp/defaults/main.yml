---
# What this machine is: "member" of the coordinator, or "node".
tccp_kind: member

# The perimeter id that it pins. Required.
tccp_perimeter: ""

# Its name in the manifest.
tccp_name: "{{ inventory_hostname_short }}"

# On the controlling machine: what `make DESTDIR=... install` made, as a tar archive. Required.
tccp_archive: ""

# On the controlling machine: root and signed manifest of the perimeter. Members: required.
tccp_bundle: ""

# Addresses of members, host:port. Nodes: required.
tccp_coordinators: []

# Memory of all VMs of a node together, MiB; the rest is the host's.
tccp_vm_memory_mib: "{{ ((ansible_memtotal_mb | default(4096)) * 0.8) | int }}"
tccp_vm_count_max: 64

# The networks of a node's VMs, each with its bridge, which the role does not make: {lan: br0, dmz: br1}.
tccp_networks: {}

# How long guests have to shut down when their host does, up to 600.
tccp_shutdown_seconds: 30

# Images that a node fetches, as in nodeagent.conf(5): how much of them it keeps, the addresses that it connects to, and
# a file on the host with the CAs of their servers (empty: the system's).
tccp_image_cache_mib: 20480
tccp_image_networks: [public]
tccp_image_ca: ""

# Nodes whose VMs may migrate: the folder that they share, made and mounted before the agent starts and writable for the
# user tccp, which needs one number on all of them; and where this node takes migrations, host:port, open to the others.
tccp_shared_directory: ""
tccp_migration_address: ""

# Where nodes put encrypted disks for `tccpctl vm export`: made and mounted before the agent starts, writable for the user
# tccp, readable for customers, with one path on all nodes (docs/operate/storage.md); empty: no VM is exported.
tccp_export_directory: ""

# A node uses these two directories only with their mark (docs/operate/storage.md). The role marks one that is a mount
# point. For any other, run it once with `-e tccp_mark_storage=true`, while the storage is mounted.
tccp_mark_storage: false

# Its TPM, as tpm2-tss names it.
tccp_tcti: device:/dev/tpmrm0
# A file on the host with certificates that its TPM lacks (docs/operate/tpms.md); empty: none.
tccp_ek_certificate: ""

# Addresses to listen on, host:port; empty: those of the manifest.
tccp_listen: ""
tccp_raft_listen: ""

tccp_log_level: notice

# True only for perimeters whose PCRs protect nothing.
tccp_development: false

# Where the list of packages and its installer lie on the controlling machine.
tccp_build_aux: "{{ playbook_dir }}/../build-aux"

# On the controlling machine: `tccpctl` as an operator (TCCP_ADDR, TCCP_PERIMETER and TCCP_IDENTITY are set, or a context),
# for moving VMs away from a node whose launcher has to be restarted.
tccp_tool: tccpctl
