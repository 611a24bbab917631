---
- name: Inspect the service
  tccp_service:
    name: "{{ 'tcd' if tccp_kind == 'member' else 'tccp-launcher' }}"
  register: tccp_service

- name: Collect from a host that is not in service
  when: not tccp_service.running
  block:
    - name: Install TCCP
      ansible.builtin.import_tasks: install.yml

    - name: Read the TPM's identity and the evidence of this boot
      ansible.builtin.shell:
        executable: /bin/bash
        cmd: |
          set -euo pipefail
          scratch=$(mktemp -d)
          trap 'rm -r "$scratch"' EXIT
          cd "$scratch"
          {{ tccp_program }} --show-identity >identity
          {{ tccp_program }} --save-evidence=boot >&2
          tar -cz identity boot | base64 -w0
      vars:
        tccp_program: >-
          {{ 'tcd' if tccp_kind == 'member' else 'nodeagent' }} {{ '--tcti=' ~ tccp_tcti | quote if tccp_tcti }}
          {{ '--ek-certificate=' ~ tccp_ek_certificate | quote if tccp_ek_certificate }}
      register: tccp_collected
      changed_when: false

    # The host is not trusted yet, so its archive is unpacked where it cannot replace another host's files.
    - name: Save them in identities/ and evidence/
      ansible.builtin.shell:
        executable: /bin/bash
        chdir: "{{ tccp_directory }}"
        stdin: "{{ tccp_collected.stdout }}"
        cmd: |
          set -euo pipefail
          host={{ inventory_hostname | quote }} evidence=evidence/{{ tccp_kind }}s scratch=$(mktemp -d)
          trap 'rm -r "$scratch"' EXIT
          base64 -d | tar -xz --no-same-owner --no-same-permissions -C "$scratch"
          test -z "$(find "$scratch" ! -type f ! -type d)"
          mkdir -p identities "$evidence"
          rm -rf "$evidence/$host"
          mv -T "$scratch/boot" "$evidence/$host"
          mv -T "$scratch/identity" "identities/$host"
      delegate_to: localhost
      become: false
      changed_when: true
