---
- name: List the users, unless the cluster is still to be founded
  ansible.builtin.command: "{{ tccp_as_operator }} user list -o json"
  delegate_to: localhost
  become: false
  run_once: true
  check_mode: false
  register: tccp_users
  changed_when: false
  when: tccp_online and tccp_step | default("") != "request"

- name: Stop here without a coordinator
  ansible.builtin.meta: end_play
  when: tccp_users is skipped

- name: Add the services as auditors
  ansible.builtin.include_tasks: auditor.yml
  loop: "{{ group_names | intersect(['tccp_web', 'tccp_backup']) | map('replace', '_', '-') | sort }}"
  loop_control:
    loop_var: tccp_auditor

- name: Give the nodes and each customer a login at the image store
  when: tccp_store_host | length > 0
  no_log: true
  block:
    - name: Update the logins on the store
      tccp_logins:
        directory: /etc/tccp-store/logins
        customers: "{{ tccp_users.stdout | from_json | selectattr('role', 'eq', 'customer') | map(attribute='key_id') | list }}"
        htpasswd: /etc/tccp-store/htpasswd
      delegate_to: "{{ tccp_store_host or 'localhost' }}"
      run_once: true
      register: tccp_store_logins

    - name: Copy the logins to the members
      tccp_logins:
        directory: /etc/tccp/store-logins
        owner: tccp
        logins: "{{ tccp_store_logins.logins }}"
      when: '"tccp_members" in group_names'
