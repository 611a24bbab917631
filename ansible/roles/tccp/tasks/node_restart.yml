---
# Only a node without VMs can do without the coordinator here.
- name: Read the node's registration
  ansible.builtin.command: "{{ tccp_as_operator }} node get {{ tccp_name }} -o json"
  delegate_to: localhost
  become: false
  register: tccp_node_before
  changed_when: false
  when: tccp_online or tccp_service.vms > 0

- name: Drain the node, because its VMs would end with the launcher
  when: tccp_service.outdated and tccp_node_before is not skipped
  block:
    - name: Record that the node has to be uncordoned afterwards
      ansible.builtin.file:
        path: "{{ tccp_cordon_file }}"
        state: touch
        mode: "0644"
      when: not (tccp_node_before.stdout | from_json).cordoned

    # The command prints its table only when it has moved all the VMs that can move.
    - name: Move the VMs away
      ansible.builtin.command: "{{ tccp_as_operator }} node drain {{ tccp_name }} -o table"
      delegate_to: localhost
      become: false
      register: tccp_drain
      changed_when: true
      failed_when: tccp_drain.rc != 0 and not (tccp_stop_unmovable | bool and tccp_drain.stdout)

    - name: Wait until this host has no VM (if it fails, check that tccp_name is right)
      tccp_service:
        name: tccp-launcher
      register: tccp_drained
      until: tccp_drained.vms == 0
      retries: "{{ tccp_retries }}"
      delay: 1
      when: tccp_drain.rc == 0

- name: Restart the launcher, or replace only the agent
  tccp_service:
    name: tccp-launcher
    state: "{{ 'restarted' if tccp_service.outdated else 'reloaded' }}"
