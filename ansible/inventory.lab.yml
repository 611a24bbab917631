---
# A development perimeter on the hosts of `lab/lab up tc1 tc2 tc3 n1 n2`.
all:
  vars:
    ansible_user: root
    tccp_packages: "{{ inventory_dir }}/packages"
    tccp_development: true
    tccp_tcti: swtpm:path=/run/tpm/sock
  children:
    tccp_members:
      hosts:
        tc1:
        tc2:
        tc3:
    tccp_nodes:
      hosts:
        n1:
        n2:
      vars:
        tccp_migration_address: "{{ inventory_hostname }}:7442"
        tccp_image_networks: [10.77.0.0/24]
        tccp_shared_directory: /srv/tccp
        tccp_uid: 744
        tccp_vm_memory_mib: 2048
    # In production, these services belong on a machine that is neither a member nor a node.
    tccp_store:
      hosts:
        n1:
    tccp_web:
      hosts:
        n1:
      vars:
        tccp_web_page_listen: 127.0.0.1:7450
    tccp_backup:
      hosts:
        n1:
    # site.yml sorts the hosts into these groups. Declaring them only prevents warnings.
    tccp_stopped:
    tccp_running:
    tccp_leading:
