/* Which family of Linux distributions this host belongs to, by its os-release. */
#pragma once

enum family {
    FAMILY_DEBIAN, /* with apt; Ubuntu too */
    FAMILY_RHEL,   /* with dnf; Fedora too */
    FAMILY_OTHER,
};

enum family distribution_find_family(void);
