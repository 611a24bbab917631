---
- name: Create the auditor's key, which never leaves this host
  ansible.builtin.shell:
    cmd: |
      set -e
      user=tccp-{{ tccp_kind }}
      systemd-sysusers --inline "u $user - - /var/lib/$user"
      install -d -o $user -g $user -m 0700 /var/lib/$user
      runuser -u $user -- tccpctl user new auditor --no-passphrase --out /var/lib/$user/auditor.key
    creates: /var/lib/tccp-{{ tccp_kind }}/auditor.key
