# Sets up a cluster on the hosts of the inventory group mha4rdb, which have the packages installed. See docs/automation.md.
#
#   ansible-playbook -i inventory -e mha_vip=10.77.0.100 -e mha_secret_file=$PWD/cluster.secret ansible.yaml
#
# With the tag update, it updates and reboots them in turn instead:
#
#   ansible-playbook -i inventory --tags update -e '{"mha_update_command": "apt-get update && apt-get -y upgrade"}' ansible.yaml
- name: Set up an mha4rdb cluster
  hosts: mha4rdb
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    first: "{{ groups.mha4rdb[0] }}"
    members: >-
      {% for host in groups.mha4rdb %}{{ host }}:{{ hostvars[host].mha_role | default('data') }}={{
      hostvars[host].mha_address | default(hostvars[host].ansible_host) | default(host) }},{% endfor %}
    member_list: /var/lib/mha4rdb/roster/nodes.json
    init: >-
      init --vip {{ mha_vip }} --engine {{ mha_engine | default('postgresql') }} --hosts {{ members }}
      {{ mha_init_options | default('') }}
    join: "join {{ hostvars[first].mha_address | default(hostvars[first].ansible_host) | default(first) }}"
  tasks:
    - name: Check whether the first host is a member
      ansible.builtin.stat:
        path: "{{ member_list }}"
      when: inventory_hostname == first
      register: own

    # mhad init asks the other hosts too, but cannot see a cluster whose nodes are all down. Delegation also works with --limit.
    - name: Look for a cluster on the other hosts
      ansible.builtin.stat:
        path: "{{ member_list }}"
      when: inventory_hostname == first and not own.stat.exists
      loop: "{{ groups.mha4rdb[1:] }}"
      delegate_to: "{{ item }}"
      register: others

    - name: Refuse to create a second cluster
      vars:
        existing: "{{ others.results | selectattr('stat.exists') | map(attribute='item') | list }}"
      ansible.builtin.fail:
        msg: >-
          A cluster already exists on {{ existing | join(', ') }}. To rejoin after a reinstallation, run on a member
          `mha-shell cluster start` (if stopped), `mha-shell node remove {{ first }}` (if listed) and `mha-shell node add {{ first }}`;
          then run `mhad join TOKEN --stop-existing` on {{ first }}.
      when: others is not skipped and existing | length > 0

    # The secret arrives on standard input. no_log keeps it out of the logs, so the next task shows the errors.
    - name: Create or join the cluster
      ansible.builtin.command:
        cmd: >-
          mhad {{ init if inventory_hostname == first else join }} --name {{ inventory_hostname }}
          {{ '--address ' + mha_address if mha_address is defined else '' }} --secret-file /dev/stdin --stop-existing
        stdin: "{{ lookup('ansible.builtin.file', mha_secret_file) }}"
      register: mhad
      no_log: true
      failed_when: false
      changed_when: mhad.stderr is search('^(creating|joining|starting|the secret admits) ', multiline=true)

    - name: Report a failure
      ansible.builtin.fail:
        msg: "{{ mhad.stderr or mhad.msg }}"
      when: mhad is not skipped and mhad.rc != 0

    - name: Add a VIP for reads from replicas
      ansible.builtin.command: mha-shell --format json vip add {{ mha_read_vip }} replica:main --if-not-exists
      when: mha_read_vip is defined
      run_once: true
      register: vip
      changed_when: vip.rc == 0 and 'unchanged' not in vip.stdout | from_json

- name: Update the hosts in turn
  hosts: mha4rdb
  tags: [never, update]
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  vars:
    seconds: "{{ mha_timeout | default(900) }}"
    is_rebooting: "{{ mha_reboot | default(true) }}"
    check: mha-shell cluster check --wait --timeout {{ seconds }}s
    enter: mha-shell -y node maintenance on {{ inventory_hostname }}
    leave: mha-shell node maintenance off {{ inventory_hostname }}
  tasks:
    - name: Wait until the cluster is healthy
      ansible.builtin.command: "{{ check }}"
      changed_when: false

    - name: Prepare the host
      block:
        - name: Enter maintenance
          ansible.builtin.command: "{{ enter }}"

        - name: Update the host
          ansible.builtin.shell: "{{ mha_update_command | default('true') }}"
          register: update

        - name: Check that mhad will start
          ansible.builtin.command: mhad --check
          changed_when: false
          register: startable

        - name: Check that no other host has failed meanwhile
          ansible.builtin.command: "{{ enter }}"
          changed_when: false
      rescue:
        # The cluster may need this node, unless the update has broken it.
        - name: Leave maintenance after a refusal
          ansible.builtin.command: "{{ leave }}"
          when: update.rc | default(0) == 0 and startable.rc | default(0) == 0

        - name: Stop the update
          ansible.builtin.fail:
            msg: "{{ inventory_hostname }} was not restarted, and the remaining hosts were not updated."

    - name: Reboot the host
      ansible.builtin.reboot:
        reboot_timeout: "{{ seconds }}"
      when: is_rebooting | bool

    - name: Restart mhad
      ansible.builtin.command: systemctl restart mhad
      when: not is_rebooting | bool

    - name: Leave maintenance once the node has started
      ansible.builtin.command: "{{ leave }}"
      register: left
      until: left.rc == 0
      retries: "{{ seconds | int // 2 }}"
      delay: 2

    - name: Wait until the cluster is healthy again
      ansible.builtin.command: "{{ check }}"
      changed_when: false
