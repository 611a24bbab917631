---
# The role has no handlers, because a run that fails forgets them. Instead, the module tccp_service compares each
# running process with its files, so that the next run finishes whatever this one leaves undone.
- name: Check the perimeter id
  ansible.builtin.fail:
    msg: Export TCCP_PERIMETER or set tccp_perimeter. `tccpctl ete show DIRECTORY` prints the id.
  when: tccp_perimeter is not match("^tccp1-[a-z2-7]{52}$")

- name: Probe the coordinator, unless the playbook has done so
  ansible.builtin.include_tasks: probe.yml
  when: tccp_probe is undefined and tccp_kind in ["member", "node"]

- name: Set up the host
  ansible.builtin.include_tasks: "{{ tccp_kind }}.yml"
