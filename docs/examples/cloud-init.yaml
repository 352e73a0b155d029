#cloud-config
# User data for one of three hosts. Only the line "member" differs between them. Replace the key: "ttorch key --file KEY" creates one.
packages: [postgresql-common, curl]
write_files:
  - path: /etc/ttorch/cluster.key
    owner: postgres:postgres
    permissions: "0600"
    defer: true # until the package has created the user postgres
    content: |
      REPLACE-THIS-LINE-BY-THE-CONTENT-OF-THE-KEY-FILE
  - path: /etc/ttorch/ttorch.yaml
    owner: postgres:postgres
    permissions: "0644"
    defer: true
    content: |
      cluster: shop
      member: m1
      members:
        m1: {peer: "10.0.0.1:7432", postgres: "10.0.0.1:5432"}
        m2: {peer: "10.0.0.2:7432", postgres: "10.0.0.2:5432"}
        m3: {peer: "10.0.0.3:7432", postgres: "10.0.0.3:5432"}
      postgresql:
        data_directory: /var/lib/postgresql/main
runcmd:
  - sed -i 's/^#*create_main_cluster.*/create_main_cluster = false/' /etc/postgresql-common/createcluster.conf
  - curl --fail --silent --show-error --location --output /var/cache/ttorch.deb https://packages.example.org/ttorch.deb
  - apt-get install --yes /var/cache/ttorch.deb
  - systemctl enable --now ttorchd@ttorch
