---
# A web server with a data volume, through tccp-ec2 (docs/guide/ec2.md). It needs the collection amazon.aws and boto3.
# Load the file that `tccp-ec2 --env` has written, and then run:
#
#     ansible-playbook ec2.yml -e image=debian
#     ansible-playbook ec2.yml -e image=debian -e state=absent
- name: Manage a web server through tccp-ec2
  hosts: localhost
  gather_facts: false
  vars:
    state: present
    instance_type: t3.small
    public_key_file: ~/.ssh/id_ed25519.pub
  tasks:
    - name: Create everything
      when: state == "present"
      block:
        - name: Find the image
          amazon.aws.ec2_ami_info:
            filters:
              name: "{{ image }}"
          register: found

        - name: Import the SSH key
          amazon.aws.ec2_key:
            name: www
            key_material: "{{ lookup('file', public_key_file) }}"

        - name: Open SSH and HTTP
          amazon.aws.ec2_security_group:
            name: www
            description: SSH and HTTP
            rules:
              - proto: tcp
                ports: [22, 80]
                cidr_ip: 0.0.0.0/0

        - name: Run the instance
          amazon.aws.ec2_instance:
            name: www
            image_id: "{{ found.images[0].image_id }}"
            instance_type: "{{ instance_type }}"
            key_name: www
            security_group: www
            state: running
          register: server

        - name: Attach a data volume
          amazon.aws.ec2_vol:
            name: www-data
            instance: "{{ server.instance_ids[0] }}"
            volume_size: 1
            device_name: /dev/sdf

    - name: Remove everything
      when: state == "absent"
      block:
        - name: Terminate the instance
          amazon.aws.ec2_instance:
            name: www
            state: absent

        - name: Find the data volume
          amazon.aws.ec2_vol_info:
            filters:
              tag:Name: www-data
          register: data

        - name: Delete the data volume
          amazon.aws.ec2_vol:
            id: "{{ item }}"
            state: absent
          loop: "{{ data.volumes | map(attribute='id') }}"

        - name: Delete the group
          amazon.aws.ec2_security_group:
            name: www
            state: absent

        - name: Delete the SSH key
          amazon.aws.ec2_key:
            name: www
            state: absent
