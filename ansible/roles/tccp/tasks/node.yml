---
- name: Check that the networks' bridges exist
  ansible.builtin.command: ip link show master {{ item | quote }}
  loop: "{{ tccp_networks.values() | list }}"
  changed_when: false

- name: Install TCCP
  ansible.builtin.import_tasks: install.yml

# Otherwise whoever becomes a VM's user could look into its processes. Updates of the packages keep the mode.
- name: Make the programs of QEMU and swtpm unreadable
  ansible.builtin.shell: >-
    dpkg-statoverride --list {{ item }} ||
    dpkg-statoverride --update --add root root 0711 {{ item }}
  loop: [/usr/bin/qemu-system-x86_64, /usr/bin/swtpm]
  register: tccp_program_mode
  changed_when: not tccp_program_mode.stdout

# The package sets this at each boot. A node outside development starts no VM without it.
- name: Turn off core dumps of QEMU
  ansible.builtin.shell: grep -qx 0 /proc/sys/fs/suid_dumpable || /sbin/sysctl fs.suid_dumpable=0
  register: tccp_dumpable
  changed_when: tccp_dumpable.stdout | length > 0
  when: not tccp_development | bool

- name: Turn off unattended upgrades
  ansible.builtin.lineinfile:
    path: /etc/apt/apt.conf.d/99tccp
    line: APT::Periodic::Unattended-Upgrade "0";
    state: "{{ 'present' if tccp_disable_unattended_upgrades | bool else 'absent' }}"
    create: true
    mode: "0644"

- name: Copy the image store's certificate
  ansible.builtin.copy:
    src: "{{ tccp_directory }}/store-ca.pem"
    dest: "{{ tccp_store_ca }}"
    mode: "0644"
  when: tccp_store_ca | length > 0

- name: Copy the Ceph key
  ansible.builtin.copy:
    src: "{{ tccp_ceph_key_file }}"
    dest: /etc/tccp/ceph.key
    group: tccp
    mode: "0640"
  diff: false
  when: tccp_ceph_pool | length > 0

- name: Configure the agent
  tccp_config:
    path: /etc/tccp/nodeagent.conf
    checked_by: /usr/sbin/nodeagent
    settings: "{{ tccp_host_settings | combine(tccp_settings) }}"
  vars:
    tccp_settings:
      coordinators: "{{ tccp_coordinators }}"
      migration-address: "{{ tccp_migration_address }}"
      disk-directory: "{{ tccp_disk_directory }}"
      disk-space-mib: "{{ tccp_disk_space_mib }}"
      shared-directory: "{{ tccp_shared_directory }}"
      ceph-pool: "{{ tccp_ceph_pool }}"
      ceph-monitors: "{{ tccp_ceph_monitors }}"
      ceph-user: "{{ tccp_ceph_user }}"
      storage-name: "{{ tccp_storage_name }}"
      export-directory: "{{ tccp_export_directory }}"
      image-cache-mib: "{{ tccp_image_cache_mib }}"
      image-networks: "{{ tccp_image_networks }}"
      image-ca: "{{ tccp_image_ca }}"

- name: Read the size of the memory
  ansible.builtin.command: awk '/^MemTotal:/ { print int($2 / 1024) }' /proc/meminfo
  register: tccp_memory
  check_mode: false
  changed_when: false
  when: not tccp_vm_memory_mib

- name: Configure the launcher
  tccp_config:
    path: /etc/tccp/launcher.conf
    settings:
      perimeter: "{{ tccp_perimeter }}"
      agent: [/usr/sbin/nodeagent]
      agent-config: /etc/tccp/nodeagent.conf
      agent-user: tccp
      memory-mib-max: "{{ tccp_vm_memory_mib }}"
      vm-count-max: "{{ tccp_vm_count_max }}"
      networks: "{{ tccp_networks | dictsort | map('join', '=') | list }}"
      shutdown-seconds: "{{ tccp_shutdown_seconds }}"
      log-level: "{{ tccp_log_level }}"
    defaults:
      memory-mib-max: "{{ tccp_memory.stdout | default(0) | int * 8 // 10 }}"

# A directory that is not a mount point may be one whose mount is missing, so it is marked only on request.
- name: Mark the storage
  ansible.builtin.shell:
    cmd: |
      set -e
      directory={{ item.path | quote }}
      if runuser -u tccp -- test -d "$directory"/.tccp-{{ item.mark | quote }}; then exit; fi
      {{ 'true' if tccp_mark_storage | bool else 'mountpoint -q "$directory"' }} || exit 0
      runuser -u tccp -- test -w "$directory" || chown --from=root tccp: "$directory"
      runuser -u tccp -- /usr/sbin/nodeagent --mark-storage "$directory"
      echo marked
  loop:
    - {path: "{{ tccp_disk_directory }}", mark: disks}
    - {path: "{{ tccp_shared_directory }}", mark: "shared-{{ tccp_storage_name or 'shared' }}"}
    - {path: "{{ tccp_export_directory }}", mark: exports}
  loop_control:
    label: "{{ item.path or item.mark }}"
  register: tccp_mark
  changed_when: "'marked' in tccp_mark.stdout_lines"
  when: item.path | length > 0

- name: Start the node
  tccp_service:
    name: tccp-launcher
    state: started
    files: [/etc/tccp/launcher.conf]
    agent_files: [/etc/tccp/nodeagent.conf, "{{ tccp_image_ca }}"]
  register: tccp_service

- name: Restart the launcher or the agent if it is out of date
  ansible.builtin.include_tasks: node_restart.yml
  when: tccp_service.outdated or tccp_service.agent_outdated

- name: Return the node to service
  ansible.builtin.include_tasks: node_return.yml
  when: tccp_online and not ansible_check_mode
