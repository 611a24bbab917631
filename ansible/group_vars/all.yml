---
# These save several round trips for each task. Unlike an ansible.cfg, they apply in any working directory.
ansible_pipelining: true
ansible_python_interpreter: /usr/bin/python3
