---
- name: Install TCCP
  ansible.builtin.import_tasks: install.yml

- name: Create the key
  ansible.builtin.import_tasks: auditor_key.yml

- name: Configure tccp-web
  tccp_config:
    path: /etc/tccp/tccp-web.conf
    settings:
      perimeter: "{{ tccp_perimeter }}"
      succession-pin: "{{ tccp_succession_pin }}"
      addr: "{{ tccp_coordinators }}"
      identity: /var/lib/tccp-web/auditor.key
      listen: "{{ tccp_web_listen }}"
      # Older releases refuse the key.
      customer-metrics: "{{ true if tccp_web_customer_metrics | bool else '' }}"
      page-listen: "{{ tccp_web_page_listen }}"

- name: Start tccp-web, or restart it if it is out of date
  tccp_service:
    name: tccp-web
    state: current
    files: [/etc/tccp/tccp-web.conf]
