---
- name: Inspect the members
  tccp_service:
    name: tcd
  register: tccp_service

# Every member has to be asked, because an empty one may be a replacement in a cluster that exists.
- name: Check that all members are running
  ansible.builtin.fail:
    msg: The bootstrap needs all members. Run site.yml first, and do not use --limit.
  when: not tccp_service.phase or ansible_play_hosts | length != groups.tccp_members | length

- name: Choose the next step
  ansible.builtin.set_fact:
    tccp_step: >-
      {{ 'wait' if tccp_phases | difference(['empty', 'awaiting-endorsement']) else
         'deliver' if (tccp_directory ~ '/request.endorsement') is file else 'request' }}
  vars:
    tccp_phases: "{{ groups.tccp_members | map('extract', hostvars, ['tccp_service', 'phase']) | list }}"
  run_once: true

- name: Get the request for the key holders
  when: tccp_step == "request"
  run_once: true
  block:
    - name: Make the cluster's seed
      ansible.builtin.command: "{{ tccp_on_member }} cluster bootstrap --wait --out /var/lib/tccp/request"
      changed_when: true

    - name: Fetch the request
      ansible.builtin.fetch:
        src: /var/lib/tccp/request
        dest: "{{ tccp_directory }}/request"
        flat: true

    - name: Say what comes next
      ansible.builtin.debug:
        msg: Have the key holders run `tccpctl ete endorse` on {{ tccp_directory }}/request, and run this playbook again.

- name: Deliver the endorsement
  when: tccp_step == "deliver"
  run_once: true
  block:
    - name: Copy the endorsement
      ansible.builtin.copy:
        src: "{{ tccp_directory }}/request.endorsement"
        dest: /var/lib/tccp/request.endorsement
        mode: "0644"

    - name: Start the cluster
      ansible.builtin.command: "{{ tccp_on_member }} cluster bootstrap --endorsement /var/lib/tccp/request.endorsement"
      changed_when: true

- name: Wait for the perimeter
  when: tccp_step != "request"
  run_once: true
  delegate_to: localhost
  become: false
  block:
    - name: Get the operator's certificate
      ansible.builtin.command: "{{ tccp_as_operator }} user enroll --wait"
      changed_when: tccp_step == "deliver"

    - name: Wait until all members vote and all nodes are trusted (if it fails, see `tccpctl status`)
      ansible.builtin.command: "{{ tccp_as_operator }} status -o json"
      register: tccp_status
      changed_when: false
      until: >-
        tccp_status.rc == 0 and
        (tccp_status.stdout | from_json).members_answering | default(0) >= groups.tccp_members | length and
        (tccp_status.stdout | from_json).nodes_live >= groups.tccp_nodes | default([]) | length
      retries: "{{ tccp_retries }}"
      delay: 1
