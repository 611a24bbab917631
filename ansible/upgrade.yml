---
# Runs site.yml, but first checks that the perimeter can stand a rolling restart, and keeps a way back.
- name: Prepare the upgrade
  hosts: tccp_members:tccp_nodes
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Check the perimeter and hold the command level
      ansible.builtin.import_role:
        name: tccp
        tasks_from: before_upgrade

- name: Upgrade the hosts
  ansible.builtin.import_playbook: site.yml
