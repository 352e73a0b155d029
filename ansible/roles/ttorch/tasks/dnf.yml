- name: Trust the keys of the repositories
  ansible.builtin.rpm_key:
    key: "{{ item }}"
  loop: "{{ ttorch_rpm_keys }}"

- name: Add the repositories
  ansible.builtin.dnf:
    name: "{{ item }}"
  loop: "{{ ttorch_rpm_repositories }}"
  when: not ansible_check_mode or ttorch__own.survey.settings is string

# With --check, a new package has not reached the host, so dnf cannot read it. This task installs nothing.
- name: Ask dnf whether the package is new
  ansible.builtin.dnf:
    name: "{{ ttorch__cached_package }}"
    disable_gpg_check: true
  check_mode: true
  when: not (ansible_check_mode and (ttorch__copied is changed or ttorch__fetched is changed))
  register: ttorch__probe

- name: Note whether the package is new
  ansible.builtin.set_fact:
    ttorch__is_outdated: "{{ ttorch__probe.changed or ttorch__probe.skipped | default(false) }}"
