---
- name: Find out whether the coordinator answers
  ansible.builtin.command: "{{ tccp_as_operator }} cluster members --timeout 10s"
  delegate_to: localhost
  become: false
  run_once: true
  check_mode: false
  register: tccp_probe
  changed_when: false
  failed_when: false
