# What meshd.yml does on each host. A run that fails changes no further hosts.
- name: Copy the package
  ansible.builtin.copy:
    src: "{{ package }}"
    dest: "/var/cache/{{ package | basename }}"
    mode: "0644"

- name: Install the package (Debian, Ubuntu)
  ansible.builtin.apt:
    deb: "/var/cache/{{ package | basename }}"
    allow_downgrade: true
  when: package is search('\.deb$')

- name: Install the package (Fedora, RHEL)
  ansible.builtin.dnf:
    name: "/var/cache/{{ package | basename }}"
    disable_gpg_check: true
    allow_downgrade: true
  when: package is search('\.rpm$')

- name: Copy the mesh key, if there is one beside the playbook # meshd reads a new one within seconds
  ansible.builtin.copy:
    src: mesh.key
    dest: /etc/meshd/mesh.key
    owner: meshd
    mode: "0600"
  diff: false
  when: query('fileglob', 'mesh.key') | length > 0

- name: Read the ids of this host's mesh keys, and of the inviting host's # the ids are not secret
  ansible.builtin.command: meshd key show /etc/meshd/mesh.key
  delegate_to: "{{ item }}"
  loop: ["{{ inventory_hostname }}", "{{ inviting_host }}"]
  register: ids
  changed_when: false
  when: query('fileglob', 'mesh.key') | length == 0

- name: Join the mesh, if this host lacks its key
  when:
    - ids is not skipped
    - ids.results[0].stdout_lines | intersect(ids.results[1].stdout_lines) | length == 0
  block:
    - name: Get an invitation
      ansible.builtin.command: "meshd invite --address {{ inviting_host }}"
      delegate_to: "{{ inviting_host }}"
      register: invitation
      changed_when: false
      no_log: true # it is a secret

    - name: Join # waits for a peer, and fails if a port is closed
      ansible.builtin.command:
        cmd: meshd join
        stdin: "{{ invitation.stdout }}"
      register: joined
      no_log: true
  rescue:
    - name: Say why the host has not joined # no_log has hidden it
      ansible.builtin.fail:
        msg: >-
          {{ invitation.stderr | default(invitation.msg) if invitation is failed
             else joined.stdout | default('') ~ ' ' ~ joined.stderr | default('') }}.
          To invite from another host of the mesh, add -e inviter=HOST.

- name: Write the settings that differ between hosts # the other lines of the file stay
  ansible.builtin.lineinfile:
    path: /etc/meshd/meshd.yaml
    regexp: "^#?{{ item.key }}:"
    line: "{{ item.key }}: {{ item.value | to_json }}"
  loop:
    - {key: zone, value: "{{ zone }}"}
    - {key: seed, value: "{{ seed }}"}
    - {key: bootstrap, value: "{{ groups['seeds'] | map('regex_replace', '^', 'dns:') }}"}
  register: settings

- name: Check the settings, before a restart # exit code 1 or 2 if meshd could not start with them
  ansible.builtin.command: >-
    runuser -u meshd -- meshd run --check
    --config /etc/meshd/meshd.yaml --data-dir /var/lib/meshd --mesh-key /etc/meshd/mesh.key
  changed_when: false

- name: Start meshd # returns when clients can pull
  ansible.builtin.systemd:
    name: meshd
    enabled: true
    state: "{{ 'restarted' if settings is changed else 'started' }}"

- name: See which services there are
  ansible.builtin.service_facts:

- name: Make docker pull through meshd
  ansible.builtin.command: meshd setup docker
  when: "'docker.service' in services"
  register: docker
  changed_when: "'nothing to change' not in docker.stdout | default('')"

- name: Reload docker # only if setup has changed daemon.json
  ansible.builtin.systemd:
    name: docker
    state: reloaded
  when: "'then: systemctl reload docker' in docker.stdout | default('')"
