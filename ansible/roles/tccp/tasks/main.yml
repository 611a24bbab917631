---
- name: Check what was given
  ansible.builtin.assert:
    that:
      - tccp_kind in ["member", "node"]
      - tccp_perimeter is match("^tccp1-[a-z2-7]{52}$")
      - tccp_name | length > 0
      - tccp_archive | length > 0
      - tccp_kind == "node" or tccp_bundle | length > 0
      - tccp_kind == "member" or tccp_coordinators | length > 0
    fail_msg: >-
      tccp_perimeter, tccp_name and tccp_archive are needed, of a member tccp_bundle, of a node tccp_coordinators;
      see the role's defaults

- name: The bridges of its networks are there
  ansible.builtin.stat:
    path: "/sys/class/net/{{ item }}/bridge"
  loop: "{{ tccp_networks.values() | list }}"
  register: tccp_bridge
  failed_when: not tccp_bridge.stat.exists
  when: tccp_kind == "node"

- name: Folder for the installer of packages
  ansible.builtin.file:
    path: /usr/local/lib/tccp
    state: directory
    owner: root
    group: root
    mode: "0755"

- name: List of packages, and its installer
  ansible.builtin.copy:
    src: "{{ tccp_build_aux }}/{{ item }}"
    dest: "/usr/local/lib/tccp/{{ item }}"
    owner: root
    group: root
    mode: "{{ '0755' if item == 'install-packages' else '0644' }}"
  loop:
    - packages
    - install-packages

# It prints what it does, and nothing when nothing is missing.
- name: Packages
  ansible.builtin.command: /usr/local/lib/tccp/install-packages run
  register: tccp_packages
  changed_when: tccp_packages.stdout | length > 0

- name: The program that a restart would be for, and its unit, as they are
  ansible.builtin.stat:
    path: "{{ item }}"
  loop: "{{ tccp_files }}"
  register: tccp_files_before

- name: Programs and units
  ansible.builtin.unarchive:
    src: "{{ tccp_archive }}"
    dest: /
    owner: root
    group: root
  notify: Replace the agent

- name: The same, as they are now
  ansible.builtin.stat:
    path: "{{ item }}"
  loop: "{{ tccp_files }}"
  register: tccp_files_now
  changed_when: >-
    tccp_files_now.stat.checksum | default('') !=
    (tccp_files_before.results | selectattr('item', 'equalto', item) | first).stat.checksum | default('')
  notify: Restart

# Whoever becomes a VM's user could look into its processes otherwise. Later updates of the package keep the mode.
- name: QEMU, to be run and not to be read
  ansible.builtin.shell: >-
    dpkg-statoverride --list /usr/bin/qemu-system-x86_64 ||
    { dpkg-statoverride --update --add root root 0711 /usr/bin/qemu-system-x86_64 && echo changed; }
  register: tccp_qemu_mode
  changed_when: "'changed' in tccp_qemu_mode.stdout_lines"
  when: tccp_kind == "node"

- name: Settings of the kernel
  ansible.builtin.command: systemctl restart systemd-sysctl.service
  changed_when: false

- name: User
  ansible.builtin.command: systemd-sysusers
  changed_when: false

- name: Folder of the configuration
  ansible.builtin.file:
    path: /etc/tccp
    state: directory
    owner: root
    group: root
    mode: "0755"

- name: Root and manifest of the perimeter
  ansible.builtin.copy:
    src: "{{ tccp_bundle }}"
    dest: /etc/tccp/bundle.tccp
    owner: root
    group: root
    mode: "0644"
  when: tccp_kind == "member"

- name: Configuration
  ansible.builtin.template:
    src: "{{ item }}.conf.j2"
    dest: "/etc/tccp/{{ item }}.conf"
    owner: root
    group: root
    mode: "0644"
  loop: "{{ tccp_configurations[tccp_kind] }}"
  notify: "{{ 'Replace the agent' if item == 'nodeagent' else 'Restart' }}"

# A directory that is not a mount point may be one whose mount is missing, so it is marked only on request.
- name: Marks of the storage
  ansible.builtin.shell: >-
    {{ 'true' if tccp_mark_storage | bool else 'mountpoint -q ' ~ item | quote }} || exit 0;
    before=$(ls -d {{ item | quote }}/.tccp-* 2>/dev/null);
    runuser -u tccp -- /usr/sbin/nodeagent --mark-storage {{ item | quote }} &&
    { [ "$before" = "$(ls -d {{ item | quote }}/.tccp-*)" ] || echo changed; }
  loop: "{{ [tccp_shared_directory, tccp_export_directory] | select | list }}"
  register: tccp_marks
  changed_when: "'changed' in tccp_marks.stdout_lines"
  when: tccp_kind == "node"

- name: At every boot
  ansible.builtin.systemd:
    name: "{{ tccp_unit }}.service"
    daemon_reload: true
    enabled: true
    state: started
  register: tccp_start

- name: What changed takes effect before the next machine's turn
  ansible.builtin.meta: flush_handlers
