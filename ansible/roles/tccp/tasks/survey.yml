---
- name: Inspect the service
  tccp_service:
    name: "{{ 'tcd' if 'tccp_members' in group_names else 'tccp-launcher' }}"
  register: tccp_service

- name: Sort the host by its state
  ansible.builtin.group_by:
    key: tccp_{{ 'leading' if tccp_service.leads else 'running' if tccp_service.running else 'stopped' }}
  changed_when: false

- name: Probe the coordinator
  ansible.builtin.import_tasks: probe.yml

# A coordinator without a leader is no reason to stop, because starting the stopped members may be the cure.
- name: Check the operator's access
  ansible.builtin.fail:
    msg: >-
      The coordinator is running, but {{ tccp_tool }} cannot use it from this machine. Export TCCP_PERIMETER, TCCP_ADDR
      and an operator's TCCP_IDENTITY. {{ tccp_probe.stderr or tccp_probe.msg }}
  any_errors_fatal: true
  when: tccp_service.leads and tccp_service.serving and not tccp_online
