---
# The lease of the previous agent outlasts it, so only a new registration shows that the new one works.
- name: Wait until the node is trusted (if it fails, see `tccpctl node explain`)
  ansible.builtin.command: "{{ tccp_as_operator }} node get {{ tccp_name }} -o json"
  delegate_to: localhost
  become: false
  register: tccp_node
  changed_when: false
  until: >-
    tccp_node.rc != 0 or
    ((tccp_node.stdout | from_json).verdict == "good" and (tccp_node.stdout | from_json).memory_size is number and
     (tccp_node.stdout | from_json).registration != (tccp_node_before.stdout | default("{}") | from_json).get("registration"))
  retries: "{{ tccp_retries }}"
  delay: 1

- name: Find out who cordoned the node
  ansible.builtin.stat:
    path: "{{ tccp_cordon_file }}"
  register: tccp_cordon

- name: Undo the role's own cordon
  when: tccp_cordon.stat.exists
  block:
    - name: Uncordon the node
      ansible.builtin.command: "{{ tccp_as_operator }} node uncordon {{ tccp_name }}"
      delegate_to: localhost
      become: false
      changed_when: true

    - name: Remove the record of the cordon
      ansible.builtin.file:
        path: "{{ tccp_cordon_file }}"
        state: absent
