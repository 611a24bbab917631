---
# Brings every host to the state that the inventory describes. Hosts in service are changed one at a time, and the
# first failure among them ends the run.
- name: Check the inventory
  ansible.builtin.import_playbook: check_inventory.yml

- name: Inspect the members and nodes
  hosts: tccp_members:tccp_nodes
  become: true
  gather_facts: false
  tasks:
    - name: Sort the hosts
      ansible.builtin.import_role:
        name: tccp
        tasks_from: survey

- name: Set up the image store
  hosts: tccp_store
  become: true
  gather_facts: false
  roles:
    - {role: tccp, tccp_kind: store}

- name: Set up the members that are not running
  hosts: tccp_members:&tccp_stopped
  become: true
  gather_facts: false
  any_errors_fatal: true
  roles:
    - {role: tccp, tccp_kind: member}

# The leader comes last, so that the leadership changes only once.
- name: Update the running members
  hosts: tccp_running:tccp_leading:&tccp_members
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  roles:
    - {role: tccp, tccp_kind: member}

- name: Set up the nodes that are not running
  hosts: tccp_nodes:&tccp_stopped
  become: true
  gather_facts: false
  any_errors_fatal: true
  roles:
    - {role: tccp, tccp_kind: node}

- name: Update the running nodes
  hosts: tccp_nodes:!tccp_stopped
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  roles:
    - {role: tccp, tccp_kind: node}

- name: Set up tccp-web
  hosts: tccp_web
  become: true
  gather_facts: false
  roles:
    - {role: tccp, tccp_kind: web}

- name: Schedule the coordinator's backups
  hosts: tccp_backup
  become: true
  gather_facts: false
  roles:
    - {role: tccp, tccp_kind: backup}

- name: Give services and customers their access
  ansible.builtin.import_playbook: access.yml
