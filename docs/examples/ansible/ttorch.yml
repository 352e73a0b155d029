# Installs a ttorch cluster on the hosts of the group "ttorch". A second run changes nothing.
#
#     ansible-playbook -i hosts.ini ttorch.yml -e ttorch_package=ttorch_0.4.0_amd64.deb
- name: Install ttorch
  hosts: ttorch
  become: true
  roles: [ttorch]
