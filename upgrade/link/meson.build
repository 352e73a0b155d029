upgrade_sources += files('fence.c', 'identities.c', 'mark.c', 'objects.c', 'subscription.c', 'truncation.c')
