---
- name: Install TCCP
  ansible.builtin.import_tasks: install.yml

- name: Create the key
  ansible.builtin.import_tasks: auditor_key.yml

- name: Create the directory for backups
  ansible.builtin.file:
    path: "{{ tccp_backup_directory }}"
    state: directory
    owner: tccp-backup
    mode: "0700"

- name: Install the backup job and its timer
  ansible.builtin.template:
    src: "{{ item }}.j2"
    dest: /etc/systemd/system/{{ item }}
    mode: "0644"
  loop: [tccp-backup.service, tccp-backup.timer]

- name: Start the timer
  ansible.builtin.systemd:
    name: tccp-backup.timer
    daemon_reload: true
    enabled: true
    state: started
