- name: Install ttorch with apt
  ansible.builtin.apt:
    deb: "{{ ttorch__cached_package }}"
  when: ttorch__is_debian and not ansible_check_mode

# The host of an application needs nothing that the package recommends.
# The package has no signature. The module dnf would accept that only if it checked no signature of a dependency either.
- name: Install ttorch with dnf
  ansible.builtin.command:
    argv: [dnf, install, --assumeyes, --setopt=install_weak_deps=False, "{{ ttorch__cached_package }}"]
  changed_when: true
  when: not ttorch__is_debian and not ansible_check_mode
