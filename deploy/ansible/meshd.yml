# Installs or upgrades meshd on all hosts: see docs/install.md and docs/upgrade.md.
#
#   ansible-playbook -i hosts.ini -e package=/path/to/meshd_1.2.0_amd64.deb meshd.yml
#
# The first seed invites all other hosts. If that host is down or was installed anew, name another
# host of the mesh: -e inviter=HOST. If there is a file mesh.key beside this one, all hosts get that
# key instead. `ansible-vault encrypt mesh.key` keeps it from other readers of this folder.
- name: Seeds, one after the other
  hosts: seeds
  serial: 1
  any_errors_fatal: true
  become: true
  vars:
    seed: true
    inviting_host: "{{ inviter | default(groups['seeds'][0]) }}"
  tasks:
    - ansible.builtin.import_tasks: host.yml

- name: All other hosts, a tenth at a time
  hosts: nodes
  serial: ["1", "10%"]
  any_errors_fatal: true
  become: true
  vars:
    seed: false
    inviting_host: "{{ inviter | default(groups['seeds'][0]) }}"
  tasks:
    - ansible.builtin.import_tasks: host.yml
