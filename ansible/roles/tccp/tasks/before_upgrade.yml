---
- name: Check that the perimeter can stand a rolling restart
  ansible.builtin.command: "{{ tccp_as_operator }} upgrade-check {{ '--stop-unmovable' if tccp_stop_unmovable | bool }}"
  delegate_to: localhost
  become: false
  run_once: true
  check_mode: false
  changed_when: false

# Every member holds it, so that the hold survives the loss of any member's disk.
- name: Hold the command level
  ansible.builtin.command: "{{ tccp_on_member }} cluster hold-level"
  changed_when: true
  when: tccp_hold_level | bool and "tccp_members" in group_names
