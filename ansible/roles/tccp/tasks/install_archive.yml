---
- name: Copy the list of dependencies and its installer
  ansible.builtin.copy:
    src: "{{ tccp_build_aux }}/{{ item }}"
    dest: /usr/local/lib/tccp/
    mode: preserve
  loop: [packages, install-packages]

- name: Install the dependencies
  ansible.builtin.command: /usr/local/lib/tccp/install-packages run
  register: tccp_installed
  changed_when: tccp_installed.stdout | length > 0

- name: Unpack the programs
  ansible.builtin.unarchive:
    src: "{{ tccp_archive | realpath }}"
    dest: /
    owner: root
    group: root

- name: Do what a package's scripts would do
  ansible.builtin.shell: >-
    systemd-sysusers && mkdir -p /etc/tccp && systemctl daemon-reload && systemctl restart systemd-sysctl.service
    && systemd-tmpfiles --create --prefix=/sys/kernel/mm
  changed_when: false
