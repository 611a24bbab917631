---
galaxy_info:
  role_name: tccp
  author: TCCP
  description: Members of a trusted coordinator, and compute nodes
  license: Apache-2.0
  min_ansible_version: "2.14"
  platforms:
    - name: Debian
      versions: [all]
dependencies: []
