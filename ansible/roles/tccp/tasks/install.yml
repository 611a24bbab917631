---
- name: Create the user tccp with a fixed uid
  ansible.builtin.command: systemd-sysusers --inline 'u tccp {{ tccp_uid | int }} TCCP /var/lib/tccp'
  register: tccp_user
  changed_when: "'Creating' in tccp_user.stderr"
  when: tccp_uid | string | length > 0

- name: Install the programs
  ansible.builtin.include_tasks: >-
    install_{{ 'archive' if tccp_archive and tccp_kind in ['member', 'node'] else 'files' if tccp_packages else 'apt' }}.yml
