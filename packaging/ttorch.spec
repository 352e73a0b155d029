# build.sh fills the build root, and defines the macros that begin with "ttorch_". rpmbuild finds the libraries that the programs need.
%global __os_install_post %{nil}
%global __requires_exclude_from ^/usr/share/
%global _build_id_links none
%global _binary_filedigest_algorithm 8
%global _binary_payload w6.xzdio
%global _buildhost ttorch.invalid
%global use_source_date_epoch_as_buildtime 1
%global clamp_mtime_to_source_date_epoch 1

Name: ttorch
Version: %{ttorch_version}
Release: 1
Summary: %{ttorch_summary}
License: %{ttorch_licences}
Requires(posttrans): shadow-utils
# No server is recommended: the default one of RHEL 9 is PostgreSQL 13, and each version of PGDG has another name.
# dnf would remove a recommended pgBackRest together with ttorch, although a released PostgreSQL still archives with it.
Suggests: pgbackrest

%description
#DESCRIPTION#

# At an upgrade, rpm runs the old package's preun and postun after the new package's post. Only posttrans comes after
# both, and after the libraries of the same transaction.
%posttrans
#HOOKS#
finish_package

# The argument is the number of versions that remain.
%preun
#HOOKS#
[ "$1" != 0 ] || remove_package

%postun
#HOOKS#
[ "$1" != 0 ] || reload_units

# /etc/ttorch is not listed, because rpm would reset its group and mode at each upgrade.
%files
%defattr(-, root, root, -)
/usr/bin/*
/usr/sbin/*
/usr/lib/systemd/system/*
/usr/share/ansible/roles/ttorch
/usr/share/bash-completion/completions/*
/usr/share/man/man*/*
%dir /usr/share/doc/ttorch
%doc /usr/share/doc/ttorch/*.md
%doc /usr/share/doc/ttorch/docs
%doc /usr/share/doc/ttorch/examples
%license /usr/share/doc/ttorch/copyright
%license /usr/share/doc/ttorch/bundled
