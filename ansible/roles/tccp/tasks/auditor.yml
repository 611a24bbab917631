---
- name: Read the public key of {{ tccp_auditor }}
  ansible.builtin.fetch:
    src: /var/lib/{{ tccp_auditor }}/auditor.key.pub
    dest: "{{ tccp_directory }}/auditors/{{ tccp_auditor }}@{{ tccp_name }}.key.pub"
    flat: true
  register: tccp_key
  check_mode: false
  changed_when: false

# The name depends on the key, so a host that was replaced gets a new user.
- name: Add an auditor for {{ tccp_auditor }}
  ansible.builtin.command: "{{ tccp_as_operator }} user add {{ tccp_user_name }} --role auditor --public-key {{ tccp_key.dest | quote }}"
  delegate_to: localhost
  become: false
  register: tccp_added
  changed_when: true
  vars:
    tccp_user_name: "{{ tccp_auditor }}.{{ (lookup('ansible.builtin.file', tccp_key.dest) | hash('sha256'))[:8] }}@{{ tccp_name[:40] }}"
  when: tccp_user_name not in tccp_users.stdout | from_json | map(attribute="name")

- name: Take the first backup  # noqa: command-instead-of-module (the module has no `creates`)
  ansible.builtin.command:
    cmd: systemctl start tccp-backup.service
    creates: "{{ tccp_backup_directory }}/*.backup"
  when: tccp_auditor == "tccp-backup"
