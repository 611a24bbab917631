---
- name: Check that the other members can do without this one
  ansible.builtin.command: "{{ tccp_as_operator }} upgrade-check --member {{ tccp_name }}"
  delegate_to: localhost
  become: false
  changed_when: false
  when: tccp_service.phase not in ["empty", "awaiting-endorsement"]

# If no other member is as fit to lead, the request is refused, and the restart causes an election instead.
- name: Hand over the leadership
  ansible.builtin.command: "{{ tccp_as_operator }} cluster step-down"
  delegate_to: localhost
  become: false
  register: tccp_step_down
  changed_when: tccp_step_down.rc == 0
  failed_when: false
  when: tccp_service.leads

- name: Restart the member
  tccp_service:
    name: tcd
    state: restarted
