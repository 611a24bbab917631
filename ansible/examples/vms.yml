---
# A customer's playbook: it applies the *.vm files beside it, and then configures their guests. See docs/guide/apply.md.
#
#   mkdir -p inventory
#   ansible-playbook -i inventory --private-key id_ed25519 vms.yml
- name: Make the VMs match their files
  hosts: localhost
  gather_facts: false
  tasks:
    - name: Apply the files
      ansible.builtin.command:
        argv: "{{ ['tccpctl', 'vm', 'apply', '-o', 'json'] + options + files }}"
      vars:
        files: "{{ query('ansible.builtin.fileglob', playbook_dir ~ '/*.vm') | sort }}"
        options: >-
          {{ (['--dry-run'] if ansible_check_mode else []) + (['--restart'] if restart | default(false) | bool else []) }}
      check_mode: false
      register: applied
      changed_when: applied.stdout != '' and (applied.stdout | from_json).changed

    - name: List the VMs with their addresses and host keys
      ansible.builtin.command: tccpctl vm inventory --login debian
      check_mode: false
      register: listed
      changed_when: false

    - name: Save the inventory
      ansible.builtin.copy:
        content: "{{ listed.stdout }}\n"
        dest: "{{ playbook_dir }}/inventory/tccp.yml"
        mode: "0644"

    - name: Load the inventory
      ansible.builtin.meta: refresh_inventory

- name: Configure the guests
  hosts: web:&state_running
  tags: guests
  gather_facts: false
  tasks:
    - name: Wait until the guest has booted
      ansible.builtin.wait_for_connection:

    - name: Write the message of the day
      become: true
      ansible.builtin.copy:
        content: "This is the TCCP VM {{ tccp_vm }}.\n"
        dest: /etc/motd
        mode: "0644"
