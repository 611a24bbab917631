---
# Installs TCCP on new hosts, and fetches what the manifest needs from them. Hosts in service are left alone.
- name: Check the inventory
  ansible.builtin.import_playbook: check_inventory.yml

- name: Collect the identities of new hosts
  hosts: tccp_members:tccp_nodes
  become: true
  gather_facts: false
  tasks:
    - name: Collect the identity
      ansible.builtin.import_role:
        name: tccp
        tasks_from: identity
      vars:
        tccp_kind: "{{ 'member' if 'tccp_members' in group_names else 'node' }}"
