---
- name: Install TCCP
  ansible.builtin.import_tasks: install.yml

- name: Copy the bundle and the image store's certificate
  ansible.builtin.copy:
    src: "{{ item.src }}"
    dest: "{{ item.dest }}"
    mode: "0644"
  loop:
    - {src: "{{ tccp_bundle }}", dest: /etc/tccp/bundle.tccp}
    - {src: "{{ tccp_directory }}/store-ca.pem", dest: "{{ tccp_store_ca }}"}
  loop_control:
    label: "{{ item.src | basename }}"
  when: item.dest | length > 0

- name: Configure the member
  tccp_config:
    path: /etc/tccp/tcd.conf
    checked_by: /usr/sbin/tcd
    settings: "{{ tccp_host_settings | combine(tccp_settings) }}"
  vars:
    tccp_settings:
      member: "{{ tccp_name }}"
      bundle: /etc/tccp/bundle.tccp
      listen: "{{ tccp_listen }}"
      raft-listen: "{{ tccp_raft_listen }}"
      image-store: "{{ tccp_image_store }}"
      image-store-region: "{{ tccp_image_store_region }}"
      image-store-ca: "{{ tccp_image_store_ca }}"

- name: Start the member
  tccp_service:
    name: tcd
    state: started
    files: [/etc/tccp/tcd.conf, "{{ tccp_image_store_ca }}"]
  register: tccp_service

- name: Restart the member if it is out of date
  ansible.builtin.include_tasks: member_restart.yml
  when: tccp_service.outdated

- name: Wait until the member serves
  tccp_service:
    name: tcd
  register: tccp_member
  until: tccp_member.serving
  retries: "{{ tccp_retries }}"
  delay: 1
  when: tccp_online and (tccp_service.outdated or not tccp_service.serving) and not ansible_check_mode
