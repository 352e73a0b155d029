upgrade_sources += files('offer.c', 'pack.c', 'unpack.c')
