---
tccp_package_names:
  member: [tccp-cli, tccp-coordinator]
  node: "{{ ['tccp-cli', 'tccp-nodeagent'] + (['tccp-ceph'] if tccp_ceph_pool else []) }}"
  web: [tccp-cli, tccp-web]
  backup: [tccp-cli]
# The packages only recommend these.
tccp_extra_packages: >-
  {{ (['qemu-system-x86', 'ovmf', 'swtpm', 'ca-certificates'] if tccp_kind == 'node' else []) +
     (['libtss2-tcti-swtpm0'] if tccp_tcti is match('swtpm') else []) }}

# Naming the perimeter makes the command fail if the operator's context belongs to another one.
tccp_as_operator: "{{ tccp_tool }} --perimeter {{ tccp_perimeter | quote }}"
tccp_on_member: tccpctl --perimeter {{ tccp_perimeter | quote }} --addr unix:/run/tccp/tcd.sock
# Whether the coordinator answers the operator. It is false before the bootstrap.
tccp_online: "{{ tccp_probe.rc | default(0) == 0 }}"

# This file exists while a node is cordoned by the role, and not by a person.
tccp_cordon_file: /var/lib/tccp/cordoned-by-ansible

tccp_store_host: "{{ groups.tccp_store | default([]) | first | default('') }}"
tccp_store_ca: "{{ '/etc/tccp/store-ca.pem' if tccp_store_host and tccp_store_self_signed | bool else '' }}"

tccp_host_settings:
  perimeter: "{{ tccp_perimeter }}"
  succession-pin: "{{ tccp_succession_pin }}"
  tcti: "{{ tccp_tcti }}"
  ek-certificate: "{{ tccp_ek_certificate }}"
  log-level: "{{ tccp_log_level }}"
  development: "{{ tccp_development | bool }}"
