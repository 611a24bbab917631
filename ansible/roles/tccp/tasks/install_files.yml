---
- name: Send the packages to the host
  vars:
    tccp_pattern: "{{ tccp_packages | realpath }}/{{ item }}_{{ tccp_version or '*' }}_*.deb"
    tccp_found: "{{ query('ansible.builtin.fileglob', tccp_pattern) }}"
  block:
    - name: Check that there is one file for each package
      ansible.builtin.fail:
        msg: "{{ tccp_found | length }} files match {{ tccp_pattern }}. Select one with tccp_packages and tccp_version."
      loop: "{{ tccp_package_names[tccp_kind] }}"
      when: tccp_found | length != 1

    - name: Copy the packages
      ansible.builtin.copy:
        src: "{{ tccp_found[0] }}"
        dest: /var/cache/{{ item }}.deb
        mode: "0644"
      loop: "{{ tccp_package_names[tccp_kind] }}"

- name: Install the packages
  ansible.builtin.command:
    cmd: >-
      bash -s {{ tccp_package_names[tccp_kind] | map('regex_replace', '.+', '/var/cache/\g<0>.deb') | join(' ') }}
      {{ tccp_extra_packages | join(' ') }}
    stdin: "{{ lookup('ansible.builtin.file', 'install-debs') }}"
  register: tccp_installed
  changed_when: tccp_installed.stdout | length > 0
