---
# The other playbooks import this one, because Ansible itself accepts a missing inventory and a misspelled variable.
- name: Check the inventory
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Check that the inventory has hosts
      ansible.builtin.fail:
        msg: No host is in tccp_members, tccp_nodes or another group of TCCP. Name your inventory with `-i FILE`.
      when: groups | select('match', 'tccp_') | map('extract', groups) | flatten | length == 0

    - name: Warn about members that have another role
      ansible.builtin.debug:
        msg: "WARNING: a member must not be in tccp_nodes or tccp_backup: {{ both | join(', ') }}."
      when: both | length > 0
      vars:
        others: "{{ groups.tccp_nodes | default([]) + groups.tccp_backup | default([]) }}"
        both: "{{ groups.tccp_members | default([]) | intersect(others) | sort }}"

    - name: Warn about unknown variables
      ansible.builtin.debug:
        msg: "WARNING: unknown variables are ignored: {{ unknown | join(', ') }}. See roles/tccp/defaults/main.yml."
      when: unknown | length > 0
      vars:
        # The tasks count too, because an earlier play may have registered their results.
        sources: "{{ query('fileglob', 'roles/tccp/defaults/*', 'roles/tccp/vars/*', 'roles/tccp/tasks/*') }}"
        known: "{{ lookup('file', *sources) | regex_findall('tccp_[a-z0-9_]+') }}"
        given: "{{ groups.all | map('extract', hostvars) | map('list') | flatten | select('match', 'tccp_') | list }}"
        unknown: "{{ given | difference(known) | sort }}"
