---
# Founds the cluster, after site.yml. The first run fetches the file `request` for the key holders. The second delivers
# their `request.endorsement`, and waits until the perimeter is complete.
- name: Check the inventory
  ansible.builtin.import_playbook: check_inventory.yml

- name: Bootstrap the coordinator
  hosts: tccp_members
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Take the next step
      ansible.builtin.import_role:
        name: tccp
        tasks_from: bootstrap

- name: Give services their access
  ansible.builtin.import_playbook: access.yml
