---
# An empty value leaves a setting to the program's default, or to a line that you wrote into its file by hand.

# --- On the controlling machine ---

# The directory for the files that the playbooks read and write. None of those files is secret.
tccp_directory: "{{ inventory_dir }}"
# The perimeter's root and signed manifest, from `tccpctl perimeter bundle`.
tccp_bundle: "{{ tccp_directory }}/bundle.tccp"
# The command that acts as an operator. It needs TCCP_ADDR and TCCP_IDENTITY, or a context.
tccp_tool: tccpctl

# These save several round trips for each task.
ansible_pipelining: true
ansible_python_interpreter: /usr/bin/python3

# --- Programs ---

# A directory of .deb files on the controlling machine. If it is empty, the hosts install from their apt sources.
tccp_packages: ""
# The version of the packages. It is needed if the directory holds several, and for an upgrade from apt sources.
tccp_version: ""
# A tar archive of `make install`, for releases that have no packages. Members and nodes then use it instead.
tccp_archive: ""
tccp_build_aux: "{{ role_path }}/../../../build-aux"

# --- Rolling changes ---

# Whether upgrade.yml holds the command level, which keeps the way back open until `tccpctl cluster raise-level`.
tccp_hold_level: true
# Whether to restart a node even if some of its VMs cannot move. That shuts those VMs down.
tccp_stop_unmovable: false
# How many times to ask, one second apart, whether a host is in service again.
tccp_retries: 120

# --- Members and nodes ---

# What the role sets up: member, node, store, web or backup. The playbooks set it.
tccp_kind: member
tccp_perimeter: "{{ lookup('ansible.builtin.env', 'TCCP_PERIMETER') }}"
# Set this once a root key has been replaced (docs/operate/key-holders.md, "Pin the succession").
tccp_succession_pin: ""
# The host's name in the manifest.
tccp_name: "{{ inventory_hostname_short }}"
# The members' addresses.
tccp_coordinators: "{{ groups.tccp_members | default([]) | product(['7440']) | map('join', ':') | list }}"
# The TPM, as tpm2-tss names it, and a file on the host with certificates that the TPM lacks (docs/operate/tpms.md).
tccp_tcti: ""
tccp_ek_certificate: ""
tccp_log_level: ""
# True only for a perimeter with emulated TPMs, which protects nothing.
tccp_development: false

# --- Members: see tcd.conf(5) ---

tccp_listen: ""
tccp_raft_listen: ""
# Set these three only for an image store that the playbook does not manage. The CA is a file on the members.
tccp_image_store: >-
  {{ ('https://[%s]' if ':' in tccp_store_name else 'https://%s') % tccp_store_name if tccp_store_host else '' }}
tccp_image_store_region: ""
tccp_image_store_ca: "{{ tccp_store_ca }}"

# --- Nodes: see nodeagent.conf(5) and tccp-launcher.conf(5) ---

# The memory for all VMs together. Unless the file has a value already, the default is 80% of the host's memory.
tccp_vm_memory_mib: ""
tccp_vm_count_max: ""
tccp_shutdown_seconds: ""
# The VMs' networks and their bridges, which have to exist already: {lan: br0, dmz: br1}.
tccp_networks: {}
# Where the node accepts migrations, as host:port. Without it, no VM can move there.
tccp_migration_address: ""

tccp_image_cache_mib: ""
tccp_image_networks: []
tccp_image_ca: "{{ tccp_store_ca }}"

# Storage, which you have to mount yourself (docs/operate/storage.md).
tccp_disk_directory: ""
tccp_disk_space_mib: ""
tccp_shared_directory: ""
tccp_storage_name: ""
tccp_export_directory: ""
# The role marks a directory that is a mount point, and gives it to the user tccp. For any other directory, run it once
# with `-e tccp_mark_storage=true` while the storage is mounted.
tccp_mark_storage: false
# A Ceph pool in the place of a shared directory (docs/operate/ceph.md). The key file is on this machine.
tccp_ceph_pool: ""
tccp_ceph_monitors: []
tccp_ceph_user: ""
tccp_ceph_key_file: "{{ tccp_directory }}/ceph.key"
# The uid and gid with which the user tccp is created. Nodes that share a directory need the same one.
tccp_uid: ""

# Whether to turn off unattended upgrades. Under a policy that lists files, a new library gets a node quarantined.
tccp_disable_unattended_upgrades: true

# --- The image store: set these for all hosts ---

# The DNS name by which customers and nodes reach the store. It cannot be changed once VMs use it.
tccp_store_name: "{{ tccp_store_host }}"
# If this is false, put your own certificate.pem and key.pem into /etc/tccp-store on the store's host.
tccp_store_self_signed: true

# --- tccp-web: see tccp-web.conf(5) ---

tccp_web_listen: ""
tccp_web_customer_metrics: false
tccp_web_page_listen: unix:/run/tccp-web/page.sock

# --- Backups of the coordinator ---

tccp_backup_directory: /var/backups/tccp
# A calendar event of systemd.time(7).
tccp_backup_schedule: hourly
# Older files stay if they hold what later ones lack, as after a recovery or `tccpctl audit prune`.
tccp_backup_keep_days: 7
