---
# A production perimeter. roles/tccp/defaults/main.yml documents every variable.
all:
  vars:
    ansible_user: root
    tccp_packages: "{{ inventory_dir }}/packages"
  children:
    tccp_members:
      hosts:
        tc1.example:
        tc2.example:
        tc3.example:
    tccp_nodes:
      hosts:
        n1.example:
        n2.example:
      vars:
        tccp_migration_address: "{{ inventory_hostname }}:7442"
        # This has to include the address of the image store.
        tccp_image_networks: [public, 192.0.2.10]
        # Uncomment these once the nodes have the bridge and the mount.
        # tccp_networks: {lan: br0}
        # tccp_shared_directory: /srv/tccp
        tccp_uid: 744
    # The remaining groups are optional.
    tccp_store:
      hosts:
        ops.example:
    tccp_web:
      hosts:
        ops.example:
    tccp_backup:
      hosts:
        ops.example:
    # site.yml sorts the hosts into these groups. Declaring them only prevents warnings.
    tccp_stopped:
    tccp_running:
    tccp_leading:
