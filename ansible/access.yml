---
# Adds tccp-web and the backup job as auditors, and gives each customer a login at the image store. Run it after
# `tccpctl user add` or `tccpctl user remove`.
- name: Give services and customers their access
  hosts: tccp_members:tccp_store:tccp_web:tccp_backup
  become: true
  gather_facts: false
  tasks:
    - name: Update the access
      ansible.builtin.import_role:
        name: tccp
        tasks_from: access
