- name: Copy the package
  ansible.builtin.copy:
    src: "{{ ttorch_package }}"
    dest: "{{ ttorch__cached_package }}"
    mode: "0644"
  when: ttorch_package is not search('://')
  diff: false
  register: ttorch__copied

- name: Fetch the package
  ansible.builtin.get_url:
    url: "{{ ttorch_package }}"
    dest: "{{ ttorch__cached_package }}"
    checksum: "{{ ttorch_package_checksum }}"
    force: "{{ ttorch_package_checksum | length == 0 }}"
    mode: "0644"
  when: ttorch_package is search('://')
  no_log: "{{ ttorch_package is search('[@?]') }}"
  register: ttorch__fetched

- name: Prepare apt
  ansible.builtin.include_tasks: apt.yml
  when: ttorch__is_debian

- name: Prepare dnf
  ansible.builtin.include_tasks: dnf.yml
  when: not ttorch__is_debian

- name: Install ttorch on the hosts that serve nobody
  ansible.builtin.include_tasks: install.yml
  when: ttorch__is_outdated and not ttorch__serves

- name: Install PostgreSQL
  when: ttorch__is_member and not ttorch__own.survey.settings and not ansible_check_mode
  block:
    - name: Ask ttorch for the packages of PostgreSQL
      ansible.builtin.command:
        argv: "{{ ['ttorch', 'platform', '--json'] + (['--postgresql', ttorch__plan.version] if ttorch__plan.version else []) }}"
      changed_when: false
      register: ttorch__platform

    - name: Require a version of PostgreSQL
      ansible.builtin.fail:
        msg: Set ttorch_postgresql_version. The default version of this system can be too old for ttorch.
      when: not (ttorch__is_debian or ttorch__plan.version or (ttorch__platform.stdout | from_json).version)

    - name: Install the packages of PostgreSQL
      ansible.builtin.package:
        name: "{{ (ttorch__platform.stdout | from_json).packages }}"
      when: not (ttorch__platform.stdout | from_json).version

# RHEL has curl in one of two packages, which exclude each other.
- name: Install curl for alerts, and pgBackRest for backups
  ansible.builtin.package:
    name: "{{ ['curl' if ttorch__is_debian else '/usr/bin/curl'] + (['pgbackrest'] if ttorch_backup else []) }}"
  when: ttorch__is_member and not (ansible_check_mode and not ttorch__own.survey.settings)
