---
- name: Install nginx
  ansible.builtin.command:
    cmd: bash -s nginx libnginx-mod-http-dav-ext openssl
    stdin: "{{ lookup('ansible.builtin.file', 'install-debs') }}"
  register: tccp_installed
  changed_when: tccp_installed.stdout | length > 0

- name: Describe the store's directories
  ansible.builtin.copy:
    src: tccp-store.tmpfiles
    dest: /etc/tmpfiles.d/tccp-store.conf
    mode: "0644"

- name: Create the store's directories
  ansible.builtin.command:
    cmd: systemd-tmpfiles --create tccp-store.conf
    creates: /srv/tccp-store/objects/exports

- name: Use a self-signed certificate
  when: tccp_store_self_signed | bool
  block:
    - name: Create the certificate
      ansible.builtin.command:
        cmd: >-
          openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 3650 -subj /CN=store
          -addext subjectAltName={{ 'IP' if tccp_store_name is search('^[0-9.]+$|:') else 'DNS' }}:{{ tccp_store_name }}
          -keyout /etc/tccp-store/key.pem -out /etc/tccp-store/certificate.pem
        creates: /etc/tccp-store/certificate.pem

    - name: Fetch the certificate for the members and nodes
      ansible.builtin.fetch:
        src: /etc/tccp-store/certificate.pem
        dest: "{{ tccp_directory }}/store-ca.pem"
        flat: true

- name: Configure nginx
  ansible.builtin.copy:
    src: tccp-store.nginx
    dest: /etc/nginx/sites-enabled/tccp-store
    mode: "0644"

- name: Start nginx, or restart it if it is out of date
  tccp_service:
    name: nginx
    state: current
    files: [/etc/nginx/sites-enabled/tccp-store, /etc/tccp-store/certificate.pem]
