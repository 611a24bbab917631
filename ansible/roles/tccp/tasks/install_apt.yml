---
- name: Install the packages from the host's apt sources
  ansible.builtin.apt:
    name: >-
      {{ tccp_package_names[tccp_kind] | product(['=' ~ tccp_version if tccp_version else '']) | map('join') | list +
         tccp_extra_packages }}
    allow_downgrade: true
    install_recommends: false
    update_cache: true
    lock_timeout: 300
